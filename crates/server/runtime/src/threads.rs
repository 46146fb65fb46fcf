//! The threads of the consensus actor, the log writer and the applier.
//!
//! A thread receives all messages of its mailbox, lets its actor handle them, and sends the outputs
//! on. The keeper's thread is in [`crate::store_thread`].

use crate::clock::SystemClock;
use crate::fatal;
use crate::mailboxes::{Mail, Mailboxes, unpack};
use crate::metrics::Metrics;
use crate::steps;
use crate::waiter::TaskWaiter;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenet_base::{Clock as _, MemberId, limits};
use tenet_disk::RealDisk;
use tenet_member::repair::files::Part;
use tenet_member::{
    Applier, ApplyInput, ApplyOutputs, Consensus, Input, KeeperInput, Lessor, LogInput, LogOutputs,
    LogWriter, Notice, Outputs, Waiter,
};
use tenet_proto::ApiError;
use tenet_raft::Role;
use tokio::runtime::Handle;

/// How often the applier gets the time.
const TIME_INTERVAL: Duration = Duration::from_millis(100);

/// A batch that appends more entries counts as load, under which the consensus thread is woken later.
const LIGHT_ENTRIES_MAX: usize = 8;

/// Advances the time of the lessor.
pub(crate) struct LeaseTime {
    pub(crate) lessor: Arc<Lessor<TaskWaiter>>,
    pub(crate) clock: Arc<SystemClock>,
}

impl LeaseTime {
    /// Advances the lessor to the current time. Returns what it wants to propose.
    fn advance(&self) -> Option<Input<TaskWaiter>> {
        let (batch, expired) = self.lessor.advance(self.clock.monotonic_ms());
        for (waiter, error) in expired {
            waiter.complete(Err(error));
        }
        batch
    }

    fn stop(&self) {
        for waiter in self.lessor.stop() {
            waiter.complete(Err(ApiError::Stopped));
        }
    }
}

pub(crate) fn run_consensus(
    mut actor: Consensus<TaskWaiter>,
    mailboxes: &Mailboxes,
    metrics: &Metrics,
    tick: Duration,
    leases: &LeaseTime,
) {
    let mut inputs = Vec::new();
    let start = Instant::now();
    let mut next_tick = start + tick;
    let mut next_time = start;
    // The first call needs no input: committed entries are applied, and a sole voter campaigns.
    let mut out = Outputs::default();
    actor.handle(&mut inputs, &mut out);
    pass_on(out, mailboxes, metrics);
    loop {
        let until = next_tick.min(next_time);
        let resumes = actor
            .resumes_us()
            .map(|us| start + Duration::from_micros(us));
        let until = resumes.map_or(until, |due| due.min(until));
        mailboxes.consensus.receive(&mut inputs, Some(until));
        mailboxes.received(&inputs);
        let now = Instant::now();
        for input in &mut inputs {
            if let Input::Propose(proposal) = input {
                proposal.waiter.propose(now);
            }
        }
        inputs.push(Input::Time((now - start).as_micros() as u64));
        if now >= next_time {
            let now_ms = (now - start).as_millis() as u64;
            mailboxes
                .applier
                .push(Mail::Message(ApplyInput::Time(now_ms)));
            next_time = now + TIME_INTERVAL;
        }
        if now >= next_tick {
            if now - next_tick > tick && actor.raft().role() == Role::Leader {
                metrics.late_heartbeats.add(1);
                tracing::warn!(
                    late = ?(now - next_tick),
                    "leader failed to send out heartbeat on time; this member had too little CPU \
                     time"
                );
            }
            inputs.push(Input::Tick);
            inputs.extend(leases.advance());
            // After a pause of the thread, missed ticks are skipped: they would add up to an
            // election timeout at once.
            next_tick = (next_tick + tick).max(now);
        }
        let stopping = inputs.iter().any(|input| matches!(input, Input::Stop));
        let mut out = Outputs::default();
        actor.handle(&mut inputs, &mut out);
        pass_on(out, mailboxes, metrics);
        if stopping {
            mailboxes.consensus.close();
            leases.stop();
            mailboxes.stop_others();
            return;
        }
    }
}

fn pass_on(mut out: Outputs<TaskWaiter>, mailboxes: &Mailboxes, metrics: &Metrics) {
    if let Some(why) = &out.fatal {
        fatal::exit(
            "failed to apply a change of the cluster's configuration",
            why,
        );
    }
    if let Some(reason) = out.forgot.take() {
        mailboxes.outlet(|outlet| outlet.replace(Part::Member, reason));
    }
    if out.delayed > 0 {
        metrics.delayed_writes.add(out.delayed);
    }
    let applies = out.take_applies();
    if !out.appends.is_empty() {
        let entries: usize = out.appends.iter().map(|some| some.entries.len()).sum();
        mailboxes.late_wake.set_loaded(entries > LIGHT_ENTRIES_MAX);
        mailboxes.log.push_all(
            out.appends
                .into_iter()
                .map(|a| Mail::Message(LogInput::Append(a))),
        );
    }
    mailboxes
        .applier
        .push_all(applies.into_iter().map(Mail::Message));
    // The applier has to know the waiters first: a forwarded proposal could be committed before.
    if !out.messages.is_empty() {
        mailboxes.outlet(|outlet| outlet.send(out.messages));
    }
    for message in out.snapshots {
        let to = MemberId(message.to);
        if mailboxes
            .outlet(|outlet| outlet.send_snapshot(message))
            .is_none()
        {
            mailboxes
                .consensus
                .push(Input::SnapshotSent { to, ok: false });
        }
    }
    for (waiter, result) in out.answers {
        waiter.complete(result);
    }
    for notice in out.notices {
        if let Notice::BecameLeader(_) | Notice::FollowsLeader(..) = notice {
            *mailboxes.led_since.lock() = Some(Instant::now());
        }
        if let Notice::ReadIndexRetried = notice {
            metrics.slow_read_indexes.add(1);
        }
        log_notice(&notice);
    }
}

fn log_notice(notice: &Notice) {
    match notice {
        Notice::BecameLeader(term) => {
            tracing::info!(target: "raft", "became leader at term {term}");
        }
        Notice::FollowsLeader(leader, term) => {
            tracing::info!(target: "raft", "elected leader {leader} at term {term}");
        }
        Notice::LostLeader(term) => tracing::warn!(%term, "lost the leader"),
        Notice::LeaderGone(leader) => {
            tracing::warn!(%leader, "the process of the leader is gone; electing another at once");
        }
        Notice::RefusedMessage(why) => tracing::warn!(%why, "rejected a message of a peer"),
        Notice::DiskSlow { ticks } => tracing::warn!(
            ticks,
            "WAL write takes longer than an election timeout; the disk is slow"
        ),
        Notice::DiskHangs { ticks } => tracing::error!(
            ticks,
            "WAL write takes longer than two election timeouts; this member does not lead until it completes"
        ),
        Notice::TooFarBehind(member) => tracing::warn!(
            "remote-peer-id" = %member,
            "kept-bytes" = limits::LOG_CATCH_UP_BYTES_MAX,
            "a member catches up too slowly and needs another snapshot; check its disk and the \
             network, or write less meanwhile"
        ),
        Notice::ApplierFarBehind => tracing::warn!(
            "kept-bytes" = limits::LOG_UNAPPLIED_BYTES_MAX,
            "applying is far behind the log, so this member takes no more entries from its peers; \
             check its CPU and its earlier errors, or write less"
        ),
        Notice::StoreFarBehind { unflushed_bytes } => tracing::warn!(
            "unflushed-bytes" = unflushed_bytes,
            "delaying writes, since the store is far behind the WAL; check the disk of \
             --data-dir and the CPU, or write less"
        ),
        Notice::DiskAnswers => tracing::info!("WAL writes resumed"),
        Notice::ReadIndexRetried => {
            tracing::warn!("waiting for ReadIndex response took too long, retrying");
        }
    }
}

pub(crate) fn run_log_writer(actor: &Mutex<LogWriter>, disk: RealDisk, mailboxes: &Mailboxes) {
    let mut disk = disk.for_appends();
    let (mut mail, mut inputs) = (Vec::new(), Vec::new());
    loop {
        mailboxes.log.receive(&mut mail, None);
        let stop = unpack(&mut mail, &mut inputs);
        let (mut actor, mut out) = (actor.lock(), LogOutputs::default());
        actor.handle(&mut inputs, &mut disk, &mut out);
        // `submit` blocks, so the completions are there already.
        loop {
            let completions = disk.take_completions();
            if completions.is_empty() {
                break;
            }
            inputs.extend(completions.into_iter().map(LogInput::Completed));
            actor.handle(&mut inputs, &mut disk, &mut out);
            report_durable(&mut out, mailboxes);
        }
        report_durable(&mut out, mailboxes);
        if stop {
            if let Err(error) = disk.run(actor.close()) {
                fatal::exit("failed to close the WAL", &error);
            }
            return;
        }
        if let Err(error) = disk.zero_ahead() {
            fatal::exit("failed to write the WAL", &error);
        }
    }
}

fn report_durable(out: &mut LogOutputs, mailboxes: &Mailboxes) {
    if let Some(error) = &out.fatal {
        fatal::exit("failed to write the WAL", error);
    }
    if std::mem::take(&mut out.is_mended) {
        tracing::warn!(
            repair = "log",
            "removed the damaged part of the WAL; the store has all of it"
        );
    }
    if std::mem::take(&mut out.no_space) {
        tracing::warn!("no disk space for the next WAL segment; writes wait until there is");
        mailboxes.store.push(Mail::Message(KeeperInput::NoSpace));
    }
    if out.done > 0 {
        mailboxes
            .consensus
            .push(Input::Appended(std::mem::take(&mut out.done)));
    }
}

pub(crate) fn run_applier(
    mut actor: Applier<TaskWaiter>,
    mailboxes: &Mailboxes,
    metrics: &Metrics,
    slow: Duration,
) {
    let _workers = mailboxes.workers.as_ref().map(Handle::enter);
    let (mut mail, mut inputs) = (Vec::new(), Vec::new());
    // When background work continues if no message arrives before. It gets at most half of the
    // time, and less under load.
    let mut deadline = None;
    loop {
        mailboxes.applier.receive(&mut mail, deadline);
        let stop = unpack(&mut mail, &mut inputs);
        if inputs.is_empty() {
            inputs.push(ApplyInput::Idle);
        }
        let begin = Instant::now();
        steps::begin_batch(begin);
        let was_left = deadline.is_some();
        let mut out = ApplyOutputs::default();
        actor.handle(&mut inputs, &mut out);
        let took = begin.elapsed();
        metrics.applied(&out.operations, took);
        if was_left || out.compacted.is_some() {
            metrics.compaction.step(took, out.work_left);
        }
        if took > slow {
            metrics.slow_applies.add(1);
            tracing::warn!(
                took = ?took,
                "expected-duration" = ?slow,
                "apply request took too long"
            );
        }
        if let Some(fatal) = &out.fatal {
            fatal::exit("failed to apply a committed entry", fatal);
        }
        pass_damage_on(&mut out, mailboxes);
        deadline = out
            .work_left
            .then(|| Instant::now() + begin.elapsed() * out.rest);
        if !out.inputs.is_empty() {
            send_inputs(out.inputs, out.urgent, mailboxes);
        }
        if out.members_changed {
            mailboxes.outlet(|outlet| outlet.members_changed());
        }
        if out.removed {
            mailboxes.outlet(|outlet| outlet.removed());
        }
        if let Some(revision) = out.due_compaction {
            mailboxes.due_compaction.send_replace(revision);
        }
        if let Some(revision) = out.compacted {
            tracing::info!(
                "compact-revision" = revision.get(),
                "finished scheduled compaction"
            );
        }
        let job = if stop && out.job.is_none() {
            actor.last_flush()
        } else {
            out.job
        };
        if let Some(job) = job {
            mailboxes
                .store
                .push(Mail::Message(KeeperInput::Job(Box::new(job))));
        }
        if stop {
            mailboxes.applier.close();
            mailboxes.store.push(Mail::Stop);
            mailboxes.router.stop();
            return;
        }
    }
}

fn pass_damage_on(out: &mut ApplyOutputs<TaskWaiter>, mailboxes: &Mailboxes) {
    if out.mended > 0 {
        tracing::warn!(
            repair = "fetch",
            values = out.mended,
            "replaced damaged values by the copies of a peer; check the disk"
        );
    }
    if let Some(why) = &out.stuck {
        tracing::error!(
            error = %why,
            "kept-bytes" = limits::LOG_UNAPPLIED_BYTES_MAX,
            "stopped applying entries until a peer sends the value; only serializable reads are \
             served. This member still votes, and acknowledges entries until they fill kept-bytes"
        );
    }
    if !out.fetch.is_empty() {
        mailboxes.outlet(|outlet| outlet.fetch(std::mem::take(&mut out.fetch)));
    }
    if let Some(reason) = out.rebuild {
        mailboxes.outlet(|outlet| outlet.replace(Part::Store, reason.to_owned()));
    }
}

/// Sends inputs of the applier to the consensus actor. Reports of applied entries do not wake its
/// thread unless they are `urgent`.
fn send_inputs(inputs: Vec<Input<TaskWaiter>>, urgent: bool, mailboxes: &Mailboxes) {
    let only_reports = inputs
        .iter()
        .all(|input| matches!(input, Input::Applied(_)));
    if only_reports && !urgent {
        for input in inputs {
            mailboxes.consensus.push_quietly(input, || true);
        }
    } else {
        mailboxes.consensus.push_all(inputs);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_member::LogAppend;
    use tenet_proto::raftpb::{Entry, HardState};

    #[test]
    fn a_member_is_under_load_while_its_last_append_is_long() {
        let (mailboxes, metrics) = (Mailboxes::new(), Metrics::default());
        let long = Some(LIGHT_ENTRIES_MAX + 1);
        for (count, is_loaded) in [(None, false), (long, true), (None, true), (Some(1), false)] {
            let mut out = Outputs::default();
            out.appends.extend(count.map(|count| LogAppend {
                position: None,
                hard_state: HardState::default(),
                entries: vec![Entry::default(); count],
            }));
            pass_on(out, &mailboxes, &metrics);
            assert_eq!(mailboxes.late_wake.is_loaded(), is_loaded);
        }
    }
}
