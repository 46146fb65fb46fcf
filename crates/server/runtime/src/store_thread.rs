//! The thread of the keeper, which writes, rewrites and scrubs the files of the store.
//!
//! It checks the free disk space at least every second, also between two steps of a job.

use crate::background::lower_priority;
use crate::fatal;
use crate::mailboxes::{Mail, Mailboxes, StoreInput, unpack};
use crate::metrics::Metrics;
use std::time::{Duration, Instant};
use tenet_base::limits::SPACE_LOOK_MS;
use tenet_disk::RealDisk;
use tenet_member::{
    Abandoned, ApplyInput, Input, JobResult, Keeper, KeeperError, LogInput, Progress, SpaceReport,
    StoreJob,
};
use tenet_store::{Damage, Done};
use tenet_wal::Position;

/// Longest sleep between two steps of a rewrite.
const THROTTLE_MAX: Duration = Duration::from_millis(100);

/// Runs the keeper until the member stops.
pub(crate) fn run_keeper(mut thread: StoreThread<'_>) {
    let mailboxes = thread.mailboxes;
    lower_priority();
    let (mut mail, mut inputs) = (Vec::new(), Vec::new());
    loop {
        mailboxes
            .store
            .receive(&mut mail, Some(thread.next_space_check));
        let stop = unpack(&mut mail, &mut inputs);
        for input in inputs.drain(..) {
            match input {
                StoreInput::Job(job) => thread.keep(*job),
                StoreInput::NoSpace => thread.no_space(),
            }
        }
        if stop {
            return;
        }
        thread.check_space();
        thread.settle();
    }
}

/// The keeper, its disk, and the state of the thread.
pub(crate) struct StoreThread<'a> {
    pub(crate) keeper: Keeper,
    pub(crate) disk: RealDisk,
    pub(crate) mailboxes: &'a Mailboxes,
    pub(crate) progress: &'a Progress,
    pub(crate) metrics: &'a Metrics,
    /// Entries before the last flush that stay in the log for slow followers.
    pub(crate) catchup_entries: u64,
    pub(crate) next_space_check: Instant,
    /// The last check of the free space failed; set so that this is logged once.
    pub(crate) space_unknown: bool,
    /// The last job was abandoned for lack of space; set so that this is logged once.
    pub(crate) out_of_space: bool,
}

impl StoreThread<'_> {
    fn keep(&mut self, job: StoreJob) {
        let lag = &self.mailboxes.store_lag;
        lag.begin_job();
        let result = self.run(job);
        lag.end_job(result.as_ref().is_some_and(has_flushed));
        if let Some(result) = result {
            self.announce(result);
        }
    }

    /// Runs a job to its end. A rewrite is abandoned without a result when the member stops.
    fn run(&mut self, job: StoreJob) -> Option<JobResult> {
        let is_rewrite = job.is_rewrite();
        let begin = Instant::now();
        let started = self.keeper.start(job, &mut self.disk);
        let mut result = self.or_exit(started);
        loop {
            let step = Instant::now();
            result = result.or_else(|| self.pump());
            if result.is_some() {
                return result;
            }
            let lag = &self.mailboxes.store_lag;
            lag.set_moved_bytes(self.keeper.moved_bytes(), is_rewrite);
            if is_rewrite {
                lag.rest(self.throttle(begin, step), self.progress.flush_bytes());
                if self.mailboxes.is_stopping() {
                    return None;
                }
            }
            self.check_space();
        }
    }

    /// How long a rewrite that began at `begin` rests after a step that began at `step`: while it is ahead
    /// of its permitted rate, or while the log needs the disk.
    fn throttle(&self, begin: Instant, step: Instant) -> Duration {
        let rate = self.progress.rewrite_bytes_per_second().max(1);
        let due_ms = self.keeper.rewritten_bytes().saturating_mul(1_000) / rate;
        let ahead = Duration::from_millis(due_ms).saturating_sub(begin.elapsed());
        // While space is low, writes wait for what the rewrite frees.
        let rest = match self.progress.is_space_low() {
            true => Duration::ZERO,
            false => self.metrics.disk.pressure.rest(step, Instant::now()),
        };
        // Bounded, since the rate may change and other jobs wait for this thread.
        ahead.min(THROTTLE_MAX).max(rest)
    }

    fn or_exit(&self, result: Result<Option<JobResult>, KeeperError>) -> Option<JobResult> {
        match result {
            Ok(result) => result,
            Err(error) => fatal::exit("failed to write the store", &error),
        }
    }

    /// Passes completions of the disk to the keeper. Returns the result of the job, if it has
    /// ended.
    fn pump(&mut self) -> Option<JobResult> {
        let mut result = None;
        for completion in self.disk.take_completions() {
            let completed = self.keeper.completed(completion, &mut self.disk);
            result = result.or(self.or_exit(completed));
        }
        result
    }

    /// Passes on completions while no job is running.
    fn settle(&mut self) {
        let result = self.pump();
        assert!(result.is_none(), "a job ended that was never started");
    }

    /// Logs the result of a job and sends it to the other actors.
    fn announce(&mut self, result: JobResult) {
        let applier = &self.mailboxes.applier;
        match result {
            JobResult::Done {
                position,
                received,
                done,
            } => {
                self.out_of_space = false;
                match received {
                    Some(position) => self.snapshot_stored(position, *done),
                    None => {
                        self.flushed(position, &done);
                        applier.push(Mail::Message(ApplyInput::JobDone(*done)));
                    }
                }
            }
            JobResult::Abandoned(why) => {
                // The job is retried until there is space: only the first failure is logged.
                if !std::mem::replace(&mut self.out_of_space, matches!(why, Abandoned::NoSpace(_)))
                {
                    log_abandoned(&why);
                }
                applier.push(Mail::Message(ApplyInput::JobAbandoned(why)));
            }
            JobResult::Scrubbed(found) => {
                self.metrics.scrubbed_bytes.add(found.bytes);
                if let Some(damage) = &found.damage {
                    self.metrics.damages_found.add(1);
                    log_damage(damage);
                }
                applier.push(Mail::Message(ApplyInput::Scrubbed(found)));
            }
        }
    }

    /// The store holds the snapshot that the leader has sent.
    fn snapshot_stored(&self, position: Position, done: Done) {
        let (index, bytes) = (position.index, done.written_bytes);
        tracing::info!("snapshot-index" = %index, bytes, "applied snapshot");
        let applier = &self.mailboxes.applier;
        applier.push(Mail::Message(ApplyInput::JobDone(done)));
        self.mailboxes.consensus.push(Input::Stored(position));
    }

    /// The store is durable up to `position`, so the log may be truncated there.
    fn flushed(&self, position: Option<Position>, done: &Done) {
        let bytes = done.written_bytes;
        let Some(position) = position else {
            tracing::info!(bytes, "rewrote store files");
            return;
        };
        let index = position.index;
        tracing::info!(
            "snapshot-index" = %index,
            bytes,
            index_written = done.wrote_index,
            "saved snapshot to disk"
        );
        let release_through = index.get().saturating_sub(self.catchup_entries).into();
        self.mailboxes.log.push(Mail::Message(LogInput::Truncate {
            position,
            release_through,
        }));
    }

    /// The log writer has run out of space: removes the ballast file, so that it can try again.
    fn no_space(&mut self) {
        if self.keeper.ran_out(&mut self.disk) {
            self.next_space_check = Instant::now();
        }
        self.settle();
    }

    /// Checks the free space when it is due, and reports it to the applier and the log writer.
    fn check_space(&mut self) {
        let now = Instant::now();
        if now < self.next_space_check {
            return;
        }
        self.next_space_check = now + Duration::from_millis(SPACE_LOOK_MS);
        match self.keeper.check_space(&mut self.disk) {
            Ok(report) => {
                self.next_space_check = now + Duration::from_millis(report.next_check_ms);
                self.space_unknown = false;
                log_space(&report);
                let (applier, log) = (&self.mailboxes.applier, &self.mailboxes.log);
                applier.push(Mail::Message(ApplyInput::Space(report)));
                log.push(Mail::Message(LogInput::Space {
                    low: report.low,
                    segment_parts: report.segment_parts,
                }));
            }
            Err(error) => {
                if !std::mem::replace(&mut self.space_unknown, true) {
                    tracing::error!(%error, "failed to read the free disk space");
                }
            }
        }
    }
}

fn has_flushed(result: &JobResult) -> bool {
    matches!(result, JobResult::Done { position, received, .. } if position.is_some() || received.is_some())
}

fn log_abandoned(why: &Abandoned) {
    match why {
        Abandoned::NoSpace(error) => {
            tracing::warn!(%error, "no disk space to write the store; retrying");
        }
        Abandoned::Unreadable(error) => tracing::error!(
            %error,
            "a store file cannot be rewritten: a value in it is damaged. {DAMAGE_ADVICE}"
        ),
    }
}

/// What to do about damaged values.
const DAMAGE_ADVICE: &str = "Reads of damaged values fail, all others are served. Check the \
                             disk; then restore this member from a snapshot, or remove it and \
                             add it again";

fn log_damage(damage: &Damage) {
    let error = &damage.error;
    match damage.records.first() {
        Some(revision) => tracing::error!(
            %error,
            %revision,
            records = damage.records.len(),
            "found damaged values on disk. {DAMAGE_ADVICE}"
        ),
        None => tracing::error!(
            %error,
            "found a damaged store file. No data is lost: its content is in memory and is written \
             again. Check the disk"
        ),
    }
}

fn log_space(report: &SpaceReport) {
    let free_bytes = report.free_bytes;
    if report.gave_up_ballast {
        tracing::warn!(
            free_bytes,
            "no disk space left; removed the ballast file so that deletes and compactions still work"
        );
    }
    match (report.changed, report.low) {
        (true, true) => tracing::error!(
            free_bytes,
            "disk space is low; rejecting writes. Free space on the disk, or delete keys and \
             compact; then disarm the alarm"
        ),
        (true, false) => tracing::info!(
            free_bytes,
            "disk space is sufficient again; writes are accepted once the alarm is disarmed"
        ),
        (false, _) => {}
    }
}
