//! The keeper actor, which works on the files of the store and watches the disk space.
//!
//! It runs the jobs that the applier gives it, and tells the other actors what they did. Rewrites
//! and the scrub rest between their steps as the [`Budget`] says; flushes never do.
//!
//! Invariants: the log writer is told to truncate only at the cut of a flush that is durable. The
//! caller delivers the outputs for the consensus actor before those for the applier, so that the end
//! of a job arrives there before the beginning of the next.

use crate::apply_messages::ApplyInput;
use crate::budget::Budget;
use crate::log_writer::LogInput;
use crate::messages::{Input, JobNews};
use crate::store_jobs::{JobResult, JobRunner, KeeperError, StoreJob};
use std::collections::VecDeque;
use std::sync::Arc;
use tenet_base::Index;
use tenet_base::disk::{Completion, DiskError, Storage};
use tenet_store::Done;
use tenet_wal::Position;

/// An input of the keeper.
#[derive(Debug)]
pub enum KeeperInput {
    /// The next job, after the result of the last.
    Job(Box<StoreJob>),
    /// The disk has finished a submission.
    Completed(Completion),
    /// The log writer has run out of disk space.
    NoSpace,
}

/// The outputs of the keeper, in the order of their delivery.
#[derive(Debug)]
pub struct KeeperOutputs<W> {
    /// For the consensus actor.
    pub consensus: Vec<Input<W>>,
    /// For the log writer.
    pub log: Vec<LogInput>,
    /// For the applier.
    pub applier: Vec<ApplyInput<W>>,
    /// The job that was completed, for the operator's log.
    pub completed: Option<CompletedJob>,
    /// The ballast was given up: [`Keeper::check_space`] is due at once.
    pub space_changed: bool,
    /// The store cannot be written: the process must exit.
    pub fatal: Option<KeeperError>,
}

impl<W> Default for KeeperOutputs<W> {
    fn default() -> Self {
        KeeperOutputs {
            consensus: Vec::new(),
            log: Vec::new(),
            applier: Vec::new(),
            completed: None,
            space_changed: false,
            fatal: None,
        }
    }
}

/// A job that has written `bytes`. `index` is the new cut of the store.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub enum CompletedJob {
    Flush {
        index: Index,
        bytes: u64,
        wrote_index: bool,
    },
    Snapshot {
        index: Index,
        bytes: u64,
    },
    Rewrite {
        bytes: u64,
    },
}

/// The keeper actor.
#[derive(Debug)]
pub struct Keeper {
    pub(crate) runner: JobRunner,
    budget: Arc<Budget>,
    /// Entries before the last flush that stay in the log for slow followers.
    catchup_entries: u64,
    /// Inputs that wait for the end of a rest.
    waiting: VecDeque<KeeperInput>,
    rests_until_us: u64,
    /// The bytes of the current job that are accounted for.
    moved_bytes: u64,
    /// The bytes of the step of a rewrite that is under way, and when it began.
    unpaid: Option<(u64, u64)>,
}

impl Keeper {
    pub(crate) fn new(runner: JobRunner, budget: Arc<Budget>, catchup_entries: u64) -> Self {
        Keeper {
            runner,
            budget,
            catchup_entries,
            waiting: VecDeque::new(),
            rests_until_us: 0,
            moved_bytes: 0,
            unpaid: None,
        }
    }

    /// Handles a batch of inputs, leaving it empty, and appends the results to `out`. `now_us` is
    /// the time on the clock of the budget.
    pub fn handle<W>(
        &mut self,
        inputs: &mut Vec<KeeperInput>,
        now_us: u64,
        disk: &mut dyn Storage,
        out: &mut KeeperOutputs<W>,
    ) {
        for input in inputs.drain(..) {
            match input {
                KeeperInput::NoSpace => out.space_changed |= self.runner.ran_out(disk),
                KeeperInput::Job(job) if job.is_flush() => {
                    self.rests_until_us = 0;
                    self.waiting.push_back(KeeperInput::Job(job));
                }
                other => {
                    self.pay(now_us);
                    self.waiting.push_back(other);
                }
            }
        }
        while now_us >= self.rests_until_us && out.fatal.is_none() {
            let stepped = match self.waiting.pop_front() {
                Some(KeeperInput::Job(job)) => self.runner.start(*job, disk),
                Some(KeeperInput::Completed(completion)) => self.runner.completed(completion, disk),
                _ => return,
            };
            match stepped {
                Ok(None) => self.account(now_us, out),
                Ok(Some(result)) => self.ended(result, now_us, out),
                Err(error) => out.fatal = Some(error),
            }
        }
    }

    /// When [`Keeper::handle`] has to be called again, if work waits for the end of a rest.
    #[must_use]
    pub fn resumes_us(&self) -> Option<u64> {
        (!self.waiting.is_empty()).then_some(self.rests_until_us)
    }

    /// Whether a flush is under way. Other jobs may be left unfinished when the member stops.
    #[must_use]
    pub fn is_flushing(&self) -> bool {
        self.runner.is_flushing()
    }

    /// Checks the disk space and reports it. Returns the milliseconds until the next check.
    ///
    /// # Errors
    /// If the disk space cannot be read.
    pub fn check_space<W>(
        &mut self,
        disk: &mut dyn Storage,
        out: &mut KeeperOutputs<W>,
    ) -> Result<u64, DiskError> {
        let report = self.runner.check_space(disk)?;
        out.applier.push(ApplyInput::Space(report));
        out.log.push(LogInput::Space {
            low: report.low,
            segment_parts: report.segment_parts,
        });
        Ok(report.next_check_ms)
    }

    /// Reports the step of the job that has just begun.
    fn account<W>(&mut self, now_us: u64, out: &mut KeeperOutputs<W>) {
        let bytes = self.runner.moved_bytes().saturating_sub(self.moved_bytes);
        if bytes == 0 {
            return;
        }
        self.moved_bytes += bytes;
        let is_flush = self.runner.is_flushing();
        out.consensus
            .push(Input::Job(JobNews::Moved { bytes, is_flush }));
        self.unpaid = (!is_flush).then_some((bytes, now_us));
    }

    /// Pays for the step of a rewrite once the disk has completed it.
    fn pay(&mut self, now_us: u64) {
        if let Some((bytes, began_us)) = self.unpaid.take() {
            self.rests_until_us =
                now_us + self.budget.spend_to_free(now_us, bytes, now_us - began_us);
        }
    }

    fn ended<W>(&mut self, result: JobResult, now_us: u64, out: &mut KeeperOutputs<W>) {
        self.moved_bytes = 0;
        let mut has_flushed = false;
        let for_applier = match result {
            JobResult::Done {
                position,
                received,
                done,
            } => {
                has_flushed = position.is_some() || received.is_some();
                out.completed = Some(self.completed(position, received.as_ref(), &done, out));
                ApplyInput::JobDone(*done, received)
            }
            JobResult::Abandoned(why) => ApplyInput::JobAbandoned(why),
            JobResult::Scrubbed(found) => {
                self.rests_until_us = now_us + self.budget.spend(now_us, found.bytes, 0);
                ApplyInput::Scrubbed(found)
            }
            JobResult::LogScrubbed(found) => {
                self.rests_until_us = now_us + self.budget.spend(now_us, found.bytes, 0);
                ApplyInput::LogScrubbed(found)
            }
        };
        out.consensus
            .push(Input::Job(JobNews::Ended { has_flushed }));
        out.applier.push(for_applier);
    }

    fn completed<W>(
        &self,
        flushed: Option<Position>,
        received: Option<&Position>,
        done: &Done,
        out: &mut KeeperOutputs<W>,
    ) -> CompletedJob {
        let bytes = done.written_bytes;
        if let Some(position) = received {
            let index = position.index;
            return CompletedJob::Snapshot { index, bytes };
        }
        let Some(position) = flushed else {
            return CompletedJob::Rewrite { bytes };
        };
        let (index, wrote_index) = (position.index, done.wrote_index);
        let durable = self.runner.progress.durable();
        assert!(
            index <= durable,
            "the store was flushed through entry {index}, but the log is durable only up to {durable}"
        );
        let release_through = Index(index.get().saturating_sub(self.catchup_entries));
        out.log.push(LogInput::Truncate {
            position,
            release_through,
        });
        CompletedJob::Flush {
            index,
            bytes,
            wrote_index,
        }
    }
}
