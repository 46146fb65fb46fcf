//! `snapshot restore-keys`: puts keys that are gone from a running cluster back from a snapshot.
//!
//! Invariant: a key is only written if it is still as it was when the plan was made. So a key that
//! somebody creates or changes meanwhile is left alone.

use std::collections::BTreeMap;

use bytes::Bytes;
use tenet_cli::flag;
use tenet_cli::print::size::bytes_si;
use tenet_client::{Client, KeyRange};
use tenet_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::{Compare, PutRequest, RangeRequest, RequestOp, TxnRequest};
use tenet_proto::mvccpb::KeyValue;

use super::print_line;
use crate::contents::{Contents, Selection, key_text, owned};
use crate::failure::{Exit, Failure};
use crate::invocation::{Invocation, Session};
use crate::snapshot_file::SnapshotFile;
use crate::tree::{Command, Run};

/// The keys of one transaction; a server accepts 128 by default.
const BATCH_KEYS: usize = 100;
/// Their bytes; a server accepts 1.5 MiB by default.
const BATCH_BYTES: usize = 512 * 1024;
/// The keys of one read.
const PAGE_KEYS: i64 = 1_000;
/// The keys that are listed before the rest is only counted.
const LISTED: usize = 50;

flag!(
    PREFIX,
    "prefix",
    Text,
    "",
    "Restore the keys that begin with this. Required."
);
flag!(
    REV,
    "rev",
    Int64,
    "0",
    "Restore them as of this revision of the snapshot; 0 means the newest."
);
flag!(
    APPLY,
    "apply",
    Bool,
    "false",
    "Write the keys. Without this flag, only what would be written is printed."
);
flag!(
    OVERWRITE,
    "overwrite",
    Bool,
    "false",
    "Also replace keys that the cluster has with another value."
);

pub(super) static COMMAND: Command = Command {
    long: "Prints what it would write, and writes it only with --apply. Keys that the cluster has are\n\
           left alone unless there is --overwrite. Keys with a lease are left out, as their owner\n\
           created them anew or is gone.",
    flags: &[&PREFIX, &REV, &APPLY, &OVERWRITE],
    run: Run::Now(restore),
    ..Command::below(
        "restore-keys",
        "<filename>",
        "Puts deleted keys back into the cluster from a snapshot",
    )
};

/// What is to be done with the keys of the snapshot.
#[derive(Debug, Default)]
struct Plan {
    /// Keys to write, each with the revision that the cluster has of it, or 0.
    write: Vec<(KeyValue, i64)>,
    /// How many the cluster has with the same value.
    same: usize,
    /// How many it has with another value, and keeps.
    other: usize,
    /// How many have a lease.
    leased: usize,
}

fn restore(invocation: &mut Invocation) -> Result<(), Failure> {
    let args = invocation.text_args();
    let [path] = &args[..] else {
        let text = "snapshot restore-keys expects one argument <filename>";
        return Err(Failure::new(Exit::BadArgs, text));
    };
    let prefix = invocation.required(&PREFIX)?.into_bytes();
    let overwrite = invocation.settings.bool(&OVERWRITE);
    let apply = invocation.settings.bool(&APPLY);
    let selection = Selection {
        key: prefix.clone(),
        is_prefix: true,
        revision: invocation.settings.int(&REV),
    };
    let kept = read(path, &selection).map_err(|text| Failure::new(Exit::Error, text))?;
    if kept.is_empty() {
        let text = format!(
            "{path} has no key that begins with {:?}; `snapshot list` of etcdutl shows what it has",
            String::from_utf8_lossy(&prefix)
        );
        return Err(Failure::new(Exit::Error, text));
    }
    let session = invocation.session()?;
    let client = session.client()?;
    let live = session.wait(live(&client, &prefix))?;
    let plan = plan(kept, &live, overwrite);
    show(&plan)?;
    match apply {
        _ if plan.write.is_empty() => print_line("There is nothing to write."),
        false => print_line("Nothing was written. Add --apply to write these keys."),
        true => write(&session, &client, &plan.write),
    }
}

/// The keys of a snapshot. Since they go to a running cluster, the checksum has to be right.
fn read(path: &str, selection: &Selection) -> Result<Vec<(Vec<u8>, KeyValue)>, String> {
    let contents = Contents::open(path)?;
    let file = SnapshotFile::open(path)?;
    if file.has_sum() {
        file.verify()
            .map_err(|error| format!("{path}: {error}; take another snapshot"))?;
    }
    contents.at(selection, owned)
}

/// The keys of the cluster, all from one revision, with the revision and value of each.
async fn live(client: &Client, prefix: &[u8]) -> Result<BTreeMap<Bytes, (i64, Bytes)>, Failure> {
    let mut found = BTreeMap::new();
    let mut request = RangeRequest {
        limit: PAGE_KEYS,
        ..KeyRange::prefix(prefix.to_vec()).into()
    };
    loop {
        let page = client.range(request.clone()).await?;
        request.revision = page.header.map_or(0, |header| header.revision);
        if let (true, Some(last)) = (page.more, page.kvs.last()) {
            request.key = [&last.key[..], b"\0"].concat().into();
        }
        let pairs = page.kvs.into_iter();
        found.extend(pairs.map(|kv| (kv.key, (kv.mod_revision, kv.value))));
        if !page.more {
            return Ok(found);
        }
    }
}

fn plan(
    kept: Vec<(Vec<u8>, KeyValue)>,
    live: &BTreeMap<Bytes, (i64, Bytes)>,
    overwrite: bool,
) -> Plan {
    let mut plan = Plan::default();
    for (_, kv) in kept {
        match live.get(&kv.key) {
            Some((_, value)) if *value == kv.value => plan.same += 1,
            _ if kv.lease != 0 => plan.leased += 1,
            None => plan.write.push((kv, 0)),
            Some((revision, _)) if overwrite => plan.write.push((kv, *revision)),
            Some(_) => plan.other += 1,
        }
    }
    plan
}

fn show(plan: &Plan) -> Result<(), Failure> {
    for (kv, revision) in plan.write.iter().take(LISTED) {
        let sign = if *revision == 0 { '+' } else { '~' };
        let (key, size) = (key_text(&kv.key), bytes_si(kv.value.len() as u64));
        print_line(&format!("{sign} {key} ({size})"))?;
    }
    if plan.write.len() > LISTED {
        let more = plan.write.len() - LISTED;
        print_line(&format!("and {more} more"))?;
    }
    let bytes = plan.write.iter().map(|(kv, _)| kv.value.len() as u64).sum();
    print_line(&format!(
        "to write: {} ({})",
        plan.write.len(),
        bytes_si(bytes)
    ))?;
    let left = [
        (plan.same, "the same in the cluster"),
        (plan.other, "another value in the cluster, kept"),
        (plan.leased, "with a lease, left out"),
    ];
    for (count, why) in left.into_iter().filter(|(count, _)| *count > 0) {
        print_line(&format!("{why}: {count}"))?;
    }
    Ok(())
}

/// Writes the keys in transactions.
fn write(session: &Session, client: &Client, keys: &[(KeyValue, i64)]) -> Result<(), Failure> {
    let (mut written, mut changed) = (0, Vec::new());
    let mut rest = keys;
    while !rest.is_empty() {
        let (batch, after) = rest.split_at(batch_len(rest));
        rest = after;
        let sent = session.wait(write_batch(client, batch, &mut changed));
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

/// How many of these keys go into one transaction; at least one.
fn batch_len(keys: &[(KeyValue, i64)]) -> usize {
    let mut bytes = 0;
    let fit = keys.iter().take(BATCH_KEYS).take_while(|(kv, _)| {
        // A key is in the comparison, too.
        bytes += 2 * kv.key.len() + kv.value.len();
        bytes <= BATCH_BYTES
    });
    fit.count().max(1)
}

/// Writes some keys at once or, if one of them was changed meanwhile, the others one by one. Returns
/// how many were written.
async fn write_batch(
    client: &Client,
    batch: &[(KeyValue, i64)],
    changed: &mut Vec<Bytes>,
) -> Result<usize, Failure> {
    if client.txn(txn(batch)).await?.succeeded {
        return Ok(batch.len());
    }
    if let [(kv, _)] = batch {
        changed.push(kv.key.clone());
        return Ok(0);
    }
    let mut written = 0;
    for key in batch.chunks(1) {
        match client.txn(txn(key)).await?.succeeded {
            true => written += 1,
            false => changed.push(key[0].0.key.clone()),
        }
    }
    Ok(written)
}

/// Puts the keys if all of them are as the plan says.
fn txn(keys: &[(KeyValue, i64)]) -> TxnRequest {
    let unchanged = |(kv, revision): &(KeyValue, i64)| Compare {
        result: CompareResult::Equal as i32,
        target: CompareTarget::Mod as i32,
        key: kv.key.clone(),
        target_union: Some(TargetUnion::ModRevision(*revision)),
        ..Compare::default()
    };
    let put = |(kv, _): &(KeyValue, i64)| RequestOp {
        request: Some(Request::RequestPut(PutRequest {
            key: kv.key.clone(),
            value: kv.value.clone(),
            ..PutRequest::default()
        })),
    };
    TxnRequest {
        compare: keys.iter().map(unchanged).collect(),
        success: keys.iter().map(put).collect(),
        failure: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kv(key: &'static str, value: &'static str, lease: i64) -> (Vec<u8>, KeyValue) {
        let (key, value) = (Bytes::from(key), Bytes::from(value));
        let kv = KeyValue {
            key: key.clone(),
            value,
            lease,
            ..KeyValue::default()
        };
        (key.to_vec(), kv)
    }

    #[test]
    fn only_what_is_gone_is_written_and_only_while_it_is_gone() {
        let kept = [
            kv("gone", "1", 0),
            kv("leased", "1", 7),
            kv("other", "1", 0),
            kv("same", "1", 7),
        ];
        let live = [("other", 8, "2"), ("same", 9, "1"), ("new", 10, "1")];
        let live = live.map(|(key, revision, value)| (key.into(), (revision, value.into())));
        for (overwrite, expected) in [
            (false, vec![("gone", 0)]),
            (true, vec![("gone", 0), ("other", 8)]),
        ] {
            let plan = plan(kept.clone().into(), &live.clone().into(), overwrite);
            let keys = plan
                .write
                .iter()
                .map(|(kv, revision)| (&kv.key[..], *revision));
            assert!(
                keys.eq(expected
                    .iter()
                    .map(|(key, revision)| (key.as_bytes(), *revision)))
            );
            assert_eq!(
                (plan.same, plan.leased, plan.other),
                (1, 1, usize::from(!overwrite))
            );
            let txn = txn(&plan.write);
            let guards = txn
                .compare
                .iter()
                .map(|compare| compare.target_union.clone());
            assert!(
                guards.eq(expected
                    .iter()
                    .map(|(_, revision)| Some(TargetUnion::ModRevision(*revision))))
            );
        }
    }

    #[test]
    fn a_transaction_is_within_the_limits_of_a_server() {
        let keys = |count: usize, bytes: usize| {
            let value = Bytes::from(vec![b'x'; bytes]);
            let kv = KeyValue {
                value,
                ..KeyValue::default()
            };
            vec![(kv, 0); count]
        };
        assert_eq!(batch_len(&keys(1_000, 1)), BATCH_KEYS);
        assert_eq!(batch_len(&keys(10, 200 * 1024)), 2);
        assert_eq!(batch_len(&keys(10, 1024 * 1024)), 1);
    }
}
