//! Writes earlier keys back into a running cluster, for `backup undo` and `snapshot restore-keys`.
//!
//! Invariants: a key is only written if it is still as it was when the plan was made, so one that somebody
//! changes meanwhile is left alone. Keys with a lease, then or now, are left alone too: their owner has
//! created them anew, or is gone. The plan holds no values.

use bytes::Bytes;
use tenet_cli::flag;
use tenet_cli::print::size::bytes_si;
use tenet_client::{Client, KeyRange};
use tenet_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
};
use tenet_proto::mvccpb::KeyValue;

use crate::commands::print_line;
use crate::contents::key_text;
use crate::failure::Failure;
use crate::invocation::Session;

/// The keys of one transaction; a server accepts 128 by default.
const BATCH_KEYS: usize = 100;
/// Their bytes; a server accepts 1.5 MiB by default.
const BATCH_BYTES: usize = 512 * 1024;
/// The keys of one read.
const PAGE_KEYS: i64 = 500;
/// The keys that are listed before the rest is only counted.
const LISTED: usize = 50;

flag!(
    APPLY,
    "apply",
    Bool,
    "false",
    "Write the keys. Without this flag, only what would be written is printed."
);

/// The keys as they were.
pub(crate) trait Kept {
    /// Those with a prefix, ascending.
    fn keys(&self, prefix: &[u8]) -> Vec<Bytes>;
    /// One of these.
    fn get(&self, key: &Bytes) -> Result<KeyValue, Failure>;
}

/// What to do beside putting missing keys back.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rules {
    /// Keys with another value get the old one.
    pub(crate) overwrites: bool,
    /// Keys that did not exist are deleted.
    pub(crate) deletes: bool,
    /// The plan is carried out.
    pub(crate) applies: bool,
}

/// The write of a key.
#[derive(Debug)]
struct Step {
    key: Bytes,
    /// The revision that the cluster has of it, or 0.
    revision: i64,
    /// The length of its old value; `None` if it is deleted.
    len: Option<usize>,
}

#[derive(Debug, Default)]
struct Plan {
    steps: Vec<Step>,
    /// How many keys the cluster has with the same value.
    same: usize,
    /// How many it keeps: with another value, and that did not exist.
    other: usize,
    newer: usize,
    /// How many have a lease.
    leased: usize,
}

/// Shows what differs under a prefix, and writes it if the rules say so.
pub(crate) fn put_back(
    session: &Session,
    client: &Client,
    prefix: &[u8],
    kept: &dyn Kept,
    rules: Rules,
) -> Result<(), Failure> {
    let plan = session.wait(plan(client, prefix, kept, rules))?;
    show(&plan)?;
    match rules.applies {
        _ if plan.steps.is_empty() => print_line("There is nothing to write."),
        false => print_line("Nothing was written. Add --apply to write these keys."),
        true => write(session, client, &plan.steps, kept),
    }
}

/// Each page is read at the newest revision, so that no compaction can end the walk.
async fn plan(
    client: &Client,
    prefix: &[u8],
    kept: &dyn Kept,
    rules: Rules,
) -> Result<Plan, Failure> {
    let (mut plan, mut keys) = (Plan::default(), kept.keys(prefix).into_iter().peekable());
    let mut request = RangeRequest {
        limit: PAGE_KEYS,
        ..KeyRange::prefix(prefix.to_vec()).into()
    };
    loop {
        let page = client.range(request.clone()).await?;
        for now in &page.kvs {
            while let Some(key) = keys.next_if(|key| *key < now.key) {
                plan.add(Some(&kept.get(&key)?), None, rules, key);
            }
            let then = keys
                .next_if_eq(&now.key)
                .map(|key| kept.get(&key))
                .transpose()?;
            plan.add(
                then.as_ref(),
                Some(now),
                rules,
                Bytes::copy_from_slice(&now.key),
            );
        }
        match page.kvs.last().filter(|_| page.more) {
            Some(last) => request.key = [&last.key[..], b"\0"].concat().into(),
            None => break,
        }
    }
    for key in keys {
        plan.add(Some(&kept.get(&key)?), None, rules, key);
    }
    Ok(plan)
}

impl Plan {
    fn add(&mut self, then: Option<&KeyValue>, now: Option<&KeyValue>, rules: Rules, key: Bytes) {
        match (then, now) {
            (Some(then), Some(now)) if then.value == now.value => self.same += 1,
            (None, _) if !rules.deletes => self.newer += 1,
            _ if then.iter().chain(&now).any(|kv| kv.lease != 0) => self.leased += 1,
            (Some(_), Some(_)) if !rules.overwrites => self.other += 1,
            _ => self.steps.push(Step {
                key,
                revision: now.map_or(0, |now| now.mod_revision),
                len: then.map(|then| then.value.len()),
            }),
        }
    }
}

fn show(plan: &Plan) -> Result<(), Failure> {
    for step in plan.steps.iter().take(LISTED) {
        let (key, sign) = (
            key_text(&step.key),
            if step.revision == 0 { '+' } else { '~' },
        );
        print_line(&match step.len {
            Some(len) => format!("{sign} {key} ({})", bytes_si(len as u64)),
            None => format!("- {key}"),
        })?;
    }
    if plan.steps.len() > LISTED {
        print_line(&format!("and {} more", plan.steps.len() - LISTED))?;
    }
    let lens = plan.steps.iter().filter_map(|step| step.len);
    let (puts, bytes) = (lens.clone().count(), lens.sum::<usize>());
    print_line(&format!("to write: {puts} ({})", bytes_si(bytes as u64)))?;
    let others = [
        (plan.steps.len() - puts, "to delete"),
        (plan.same, "the same in the cluster"),
        (plan.other, "another value in the cluster, kept"),
        (plan.newer, "only in the cluster, kept"),
        (plan.leased, "with a lease, left out"),
    ];
    for (count, what) in others.into_iter().filter(|(count, _)| *count > 0) {
        print_line(&format!("{what}: {count}"))?;
    }
    Ok(())
}

/// Writes the keys in transactions.
fn write(
    session: &Session,
    client: &Client,
    steps: &[Step],
    kept: &dyn Kept,
) -> Result<(), Failure> {
    let (mut written, mut changed) = (0, Vec::new());
    let mut rest = steps;
    while let Some(batch) = rest.split_off(..batch_len(rest)) {
        let sent = session.wait(write_batch(client, batch, kept, &mut changed));
        written += sent.map_err(|failure| partly(failure, written))?;
    }
    for key in &changed {
        let key = key_text(key);
        print_line(&format!(
            "{key} was changed meanwhile, and is left as it is"
        ))?;
    }
    print_line(&format!("written: {written}"))
}

/// A failure after some keys were written.
fn partly(failure: Failure, written: usize) -> Failure {
    let text = failure.text.unwrap_or_default();
    let text = format!("{text}\nwritten until then: {written}; run the command again for the rest");
    Failure {
        text: Some(text),
        ..failure
    }
}

/// How many of these steps go into one transaction; at least one.
fn batch_len(steps: &[Step]) -> usize {
    let mut bytes = 0;
    let fit = steps.iter().take(BATCH_KEYS).take_while(|step| {
        // A key is in the comparison, too.
        bytes += 2 * step.key.len() + step.len.unwrap_or(0);
        bytes <= BATCH_BYTES
    });
    fit.count().max(1)
}

/// Writes some keys at once or, if one of them was changed meanwhile, the others one by one. Returns
/// how many were written.
async fn write_batch(
    client: &Client,
    batch: &[Step],
    kept: &dyn Kept,
    changed: &mut Vec<Bytes>,
) -> Result<usize, Failure> {
    if batch.len() > 1 && client.txn(txn(batch, kept)?).await?.succeeded {
        return Ok(batch.len());
    }
    let mut written = 0;
    for step in batch.chunks(1) {
        match client.txn(txn(step, kept)?).await?.succeeded {
            true => written += 1,
            false => changed.push(step[0].key.clone()),
        }
    }
    Ok(written)
}

/// Writes the keys if all of them are as the plan says.
fn txn(steps: &[Step], kept: &dyn Kept) -> Result<TxnRequest, Failure> {
    let unchanged = |step: &Step| Compare {
        result: CompareResult::Equal as i32,
        target: CompareTarget::Mod as i32,
        key: step.key.clone(),
        target_union: Some(TargetUnion::ModRevision(step.revision)),
        ..Compare::default()
    };
    let write = |Step { key, len, .. }: &Step| {
        let request = match len {
            Some(_) => Request::RequestPut(PutRequest {
                key: key.clone(),
                value: kept.get(key)?.value,
                ..PutRequest::default()
            }),
            None => Request::RequestDeleteRange(DeleteRangeRequest {
                key: key.clone(),
                ..DeleteRangeRequest::default()
            }),
        };
        Ok(RequestOp {
            request: Some(request),
        })
    };
    Ok(TxnRequest {
        compare: steps.iter().map(unchanged).collect(),
        success: steps.iter().map(write).collect::<Result<_, Failure>>()?,
        failure: Vec::new(),
    })
}
