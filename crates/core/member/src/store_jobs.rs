//! Runs jobs on the files of the store, step by step: flushes, rewrites and the scrub.
//!
//! A flush makes the state durable up to a cut, a rewrite frees the space of dropped records, and
//! the scrub reads the store and the log back to check them. The ballast file is maintained here too, since its
//! operations share the queue of the disk.
//!
//! There is one job at a time. It works on an immutable view, so the applier continues meanwhile.
//! The log may be truncated to the cut of a flush only once that is durable. A job without enough
//! disk space, or with a record that cannot be read, is abandoned and leaves the store unchanged;
//! the applier decides when to start the next. Any other failure of a write or sync is final.

use crate::directory::Layout;
use crate::progress::Progress;
use crate::space::{Ballast, Space, SpaceReport};
use std::sync::Arc;
use tenet_base::disk::{Completion, DiskError, DiskOp, FilePath, Storage, Token};
use tenet_base::sizes::STORE_SCRUB_STEP_BYTES;
use tenet_state::State;
use tenet_store::{Done, Job, ReadError, ScrubStep, Scrubbed};
use tenet_wal::Position;

/// A job on the files of the store.
#[derive(Debug)]
pub struct StoreJob {
    /// The cut of a flush.
    position: Option<Position>,
    /// The state comes from a snapshot that is not in the log yet.
    received: bool,
    work: Files,
}

#[derive(Debug)]
enum Files {
    Written(Box<Job>),
    Checked(ScrubStep),
    LogChecked(tenet_wal::Scrub),
}

impl StoreJob {
    /// A flush of the current state.
    #[must_use]
    pub fn flush(state: &mut State, with_index: bool) -> StoreJob {
        let (index, term) = state.applied();
        let conf_state = Some(state.conf_state().clone());
        StoreJob {
            position: Some(Position {
                index,
                term,
                conf_state,
            }),
            received: false,
            work: Files::Written(Box::new(state.flush(with_index))),
        }
    }

    /// A flush of a state from a snapshot, which replaces the files of `other`. That must have no
    /// job under way.
    #[must_use]
    pub fn install(state: &mut State, other: &State) -> StoreJob {
        state.supersede(other);
        StoreJob {
            received: true,
            ..StoreJob::flush(state, true)
        }
    }

    /// A rewrite, if it would free enough space.
    #[must_use]
    pub fn rewrite(state: &mut State) -> Option<StoreJob> {
        Some(StoreJob {
            position: None,
            received: false,
            work: Files::Written(Box::new(state.rewrite()?)),
        })
    }

    /// The next step of the scrub; `None` at the end of a pass.
    #[must_use]
    pub fn scrub(state: &mut State) -> Option<StoreJob> {
        Some(StoreJob {
            position: None,
            received: false,
            work: Files::Checked(state.scrub()?),
        })
    }

    /// The next step of the scrub of the log.
    pub(crate) fn scrub_log(scrub: tenet_wal::Scrub) -> StoreJob {
        StoreJob {
            position: None,
            received: false,
            work: Files::LogChecked(scrub),
        }
    }

    pub(crate) fn is_flush(&self) -> bool {
        self.position.is_some()
    }
}

/// The result of a job.
#[derive(Debug)]
pub enum JobResult {
    /// The job is done.
    Done {
        /// The cut of a flush, up to which the log may be truncated.
        position: Option<Position>,
        /// The cut of a flush of a received snapshot, for the consensus actor.
        received: Option<Position>,
        /// For the applier.
        done: Box<Done>,
    },
    /// The job was abandoned; the store is unchanged.
    Abandoned(Abandoned),
    /// A step of the scrub is done.
    Scrubbed(Scrubbed),
    /// A step of the scrub of the log is done.
    LogScrubbed(tenet_wal::Scrubbed),
}

/// Why a job was abandoned.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Abandoned {
    /// There was not enough disk space.
    #[error("no disk space: {0}")]
    NoSpace(DiskError),
    /// A record that had to be copied cannot be read.
    #[error(transparent)]
    Unreadable(#[from] ReadError),
}

/// Why the store cannot be written: the process must exit.
#[derive(Debug, thiserror::Error)]
pub enum KeeperError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A record that had to be copied cannot be read, and the job cannot be undone any more.
    #[error(transparent)]
    Read(#[from] ReadError),
}

/// A flush or a rewrite.
#[derive(Debug)]
struct Writing {
    position: Option<Position>,
    received: bool,
    job: Box<Job>,
}

#[derive(Debug)]
enum Work {
    Job(Box<Writing>),
    /// The files of an abandoned job are being removed.
    Undoing(Abandoned),
    Ballast,
}

/// Runs one job at a time, as fast as the disk completes its steps.
#[derive(Debug)]
pub struct JobRunner {
    space: Space,
    pub(crate) progress: Arc<Progress>,
    log_dir: FilePath,
    store_dir: FilePath,
    /// Submissions that the disk works on, oldest first.
    running: Vec<(Token, Work)>,
    next_token: u64,
    failed: bool,
}

impl JobRunner {
    /// A runner that only writes the first store of a data directory.
    #[must_use]
    pub fn of_new_directory() -> Self {
        JobRunner::new(&Layout::new(), Arc::default(), [0, 0], 0)
    }

    /// `ballasts` are the lengths of the ballast files of the store and of the WAL, `side_bytes` is
    /// the length of the files that a flush writes beside the segments.
    pub(crate) fn new(
        layout: &Layout,
        progress: Arc<Progress>,
        ballasts: [u64; 2],
        side_bytes: u64,
    ) -> Self {
        let ballast = |path: &FilePath, bytes| Ballast {
            path: path.clone(),
            bytes,
        };
        let space = Space::new(
            ballast(&layout.ballast, ballasts[0]),
            ballast(&layout.log_ballast, ballasts[1]),
            side_bytes,
        );
        JobRunner {
            space,
            progress,
            log_dir: layout.wal.clone(),
            store_dir: layout.store.clone(),
            running: Vec::new(),
            next_token: 0,
            failed: false,
        }
    }

    /// Starts a job. A step of the scrub is done at once.
    ///
    /// # Errors
    /// If the job cannot start.
    ///
    /// # Panics
    /// If another job is under way: the applier starts the next only after the result of the last.
    pub fn start(
        &mut self,
        job: StoreJob,
        disk: &mut dyn Storage,
    ) -> Result<Option<JobResult>, KeeperError> {
        let busy = |(_, work): &(Token, Work)| !matches!(work, Work::Ballast);
        assert!(
            !self.running.iter().any(busy),
            "a job was started while another is under way"
        );
        let StoreJob {
            position,
            received,
            work,
        } = job;
        match work {
            Files::Written(job) => self.step(
                Box::new(Writing {
                    position,
                    received,
                    job,
                }),
                disk,
            ),
            Files::Checked(step) => Ok(Some(JobResult::Scrubbed(step.run(disk)))),
            Files::LogChecked(scrub) => {
                let (end, step_bytes) = (self.progress.log_end(), STORE_SCRUB_STEP_BYTES as u64);
                let found = scrub.step(disk, &self.log_dir, end, step_bytes);
                if let Some((seq, _)) = found.damage {
                    self.progress.set_damaged_segment(seq);
                }
                Ok(Some(JobResult::LogScrubbed(found)))
            }
        }
    }

    /// Bytes that the current job has written. A rewrite counts those that it has read too.
    pub(crate) fn moved_bytes(&self) -> u64 {
        self.writings().map(|one| one.job.moved_bytes()).sum()
    }

    pub(crate) fn is_flushing(&self) -> bool {
        self.writings().any(|one| one.position.is_some())
    }

    fn writings(&self) -> impl Iterator<Item = &Writing> {
        self.running.iter().filter_map(|(_, work)| match work {
            Work::Job(writing) => Some(&**writing),
            _ => None,
        })
    }

    /// Continues after a completion of the disk. Returns the result of the job once it has ended.
    ///
    /// # Errors
    /// If the disk failed or a file is damaged; the caller must exit the process.
    pub fn completed(
        &mut self,
        completion: Completion,
        disk: &mut dyn Storage,
    ) -> Result<Option<JobResult>, KeeperError> {
        if self.failed {
            return Ok(None);
        }
        assert!(!self.running.is_empty(), "a completion without a job");
        let (token, work) = self.running.remove(0);
        assert!(
            token == completion.token,
            "completions arrived out of order"
        );
        match (work, completion.result) {
            (Work::Job(writing), Ok(())) => self.step(writing, disk),
            (Work::Job(writing), Err(error)) if error.no_space => {
                // The ballast is used for flushes, and for rewrites only if space is low: then they
                // are what frees it.
                if writing.position.is_some() || self.progress.is_space_low() {
                    self.ran_out(disk);
                }
                self.give_up(
                    &writing,
                    Abandoned::NoSpace(error.clone()),
                    error.into(),
                    disk,
                )?;
                Ok(None)
            }
            (Work::Undoing(why), Ok(())) => Ok(Some(JobResult::Abandoned(why))),
            (Work::Ballast, result) => {
                // The member can run without ballast, so a failure to create it is not an error.
                if result.is_err() {
                    self.space.not_made();
                }
                Ok(None)
            }
            (Work::Job(_) | Work::Undoing(_), Err(error)) => {
                self.failed = true;
                Err(error.into())
            }
        }
    }

    /// Checks the disk space, and creates the ballast if there is enough.
    ///
    /// # Errors
    /// If the disk space cannot be read.
    pub(crate) fn check_space(&mut self, disk: &mut dyn Storage) -> Result<SpaceReport, DiskError> {
        let (store, log) = (disk.space(&self.store_dir)?, disk.space(&self.log_dir)?);
        let (ops, report) = self.space.check(store, log);
        self.move_ballast(ops, disk);
        self.progress.set_space_low(report.low);
        Ok(report)
    }

    /// Removes the ballast because a write has found no space. Returns whether there was one.
    pub(crate) fn ran_out(&mut self, disk: &mut dyn Storage) -> bool {
        let ops = self.space.ran_out();
        let had_ballast = !ops.is_empty();
        self.move_ballast(ops, disk);
        had_ballast
    }

    fn move_ballast(&mut self, ops: Vec<DiskOp>, disk: &mut dyn Storage) {
        if !ops.is_empty() {
            self.submit(Work::Ballast, ops, disk);
        }
    }

    fn step(
        &mut self,
        mut writing: Box<Writing>,
        disk: &mut dyn Storage,
    ) -> Result<Option<JobResult>, KeeperError> {
        match writing.job.step() {
            Ok(Some(ops)) => self.submit(Work::Job(writing), ops, disk),
            Ok(None) => {
                let Writing {
                    position,
                    received,
                    job,
                } = *writing;
                let done = Box::new(job.finish(disk)?);
                self.space.set_side_bytes(done.side_bytes());
                let (position, received) = match received {
                    true => (None, position),
                    false => (position, None),
                };
                return Ok(Some(JobResult::Done {
                    position,
                    received,
                    done,
                }));
            }
            Err(error) => self.give_up(&writing, error.clone().into(), error.into(), disk)?,
        }
        Ok(None)
    }

    fn give_up(
        &mut self,
        writing: &Writing,
        why: Abandoned,
        too_late: KeeperError,
        disk: &mut dyn Storage,
    ) -> Result<(), KeeperError> {
        let Some(ops) = writing.job.give_up() else {
            self.failed = true;
            return Err(too_late);
        };
        self.submit(Work::Undoing(why), ops, disk);
        Ok(())
    }

    fn submit(&mut self, work: Work, ops: Vec<DiskOp>, disk: &mut dyn Storage) {
        self.next_token += 1;
        let token = Token(self.next_token);
        self.running.push((token, work));
        disk.submit(token, ops);
    }
}
