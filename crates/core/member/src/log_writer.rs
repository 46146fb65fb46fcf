//! The log writer actor, which makes appends durable in order, with one write and one sync per
//! batch.
//!
//! While the disk works on a batch, later appends are collected for the next one. A batch ends with
//! a hard-state record, and the next is written only after its sync, so a torn tail is at most one
//! batch. A new commit index alone is not sent here: it is written with the next batch.
//!
//! The next WAL segment is created before it is needed. Without space for it, smaller sizes are
//! tried; then the actor reports the lack of space and continues in the current segment, which is
//! reserved on disk. Once that is full, appends wait for space: nothing is half written, and
//! nothing is acknowledged.
//!
//! Invariant: an append is reported as done only after the completion of a submission that had all
//! its bytes and a sync after them. A failed write or sync is final: the actor reports it and never
//! submits again.

use crate::messages::LogAppend;
use crate::progress::Progress;
use std::collections::VecDeque;
use std::sync::Arc;
use tenet_base::Index;
use tenet_base::disk::{Completion, Disk, DiskError, DiskOp, Token};
use tenet_base::incidents::{Incident, planted};
use tenet_base::limits::ARCHIVE_LOG_BYTES_MAX;
use tenet_base::sizes::LOG_BATCH_BYTES_MAX;
use tenet_proto::raftpb::{Entry, HardState};
use tenet_wal::{Position, Preparation, Span, WalWriter};

/// An input of the log writer.
#[derive(Debug)]
pub enum LogInput {
    /// Entries and a hard state from the consensus actor.
    Append(LogAppend),
    /// The disk has finished a submission.
    Completed(Completion),
    /// The state of the disk space; there may be space for the next segment again.
    Space {
        /// Whether space is low. Then all segments that the store covers are removed.
        low: bool,
        /// The divisor of the usual segment size.
        segment_parts: u64,
    },
    /// The store is durable at this position: records it in the WAL and removes old segments.
    Truncate {
        /// The cut of the store.
        position: Position,
        /// Segments with no entry above this index may be removed.
        release_through: Index,
    },
}

/// The outputs of the log writer.
#[derive(Debug, Default)]
pub struct LogOutputs {
    /// For the consensus actor: this many more appends are durable.
    pub done: usize,
    /// There is no space for the next segment.
    pub no_space: bool,
    /// The last damaged segment was removed.
    pub is_mended: bool,
    /// The disk failed: the process must exit without acknowledging anything else.
    pub fatal: Option<DiskError>,
}

/// The submission that the disk works on.
#[derive(Debug)]
struct InFlight {
    token: Token,
    work: Work,
}

#[derive(Debug)]
enum Work {
    Batch {
        /// How many appends it holds.
        appends: usize,
        /// The last index in the log once the batch is durable, if it has entries.
        last_index: Option<Index>,
    },
    /// The next segment, with the divisor of the usual size.
    Preparation(Preparation, u64),
}

/// Largest divisor of the usual segment size that is tried when there is no space.
const SEGMENT_PARTS_MAX: u64 = 64;
/// Smallest divisor while space is low.
const SEGMENT_PARTS_LOW: u64 = 8;

/// The log writer actor.
#[derive(Debug)]
pub struct LogWriter {
    wal: WalWriter,
    progress: Arc<Progress>,
    waiting: VecDeque<LogAppend>,
    /// The next batch.
    batch: Batch,
    truncation: Option<(Position, Index)>,
    /// The last truncation. Its record has raised the commit index, which appends that waited do not know.
    truncated: Index,
    in_flight: Option<InFlight>,
    next_token: u64,
    failed: bool,
    /// Least number of segments to keep.
    keep_segments: usize,
    /// Divisor of the segment size for the next attempt, after failures for lack of space.
    smaller: u64,
    /// The last attempt to create a segment failed for lack of space.
    no_space: bool,
    /// Disk space is low.
    low: bool,
    /// Divisor of the segment size that the disk space requires.
    parts: u64,
}

impl LogWriter {
    /// Creates the actor for an open WAL, of which at least `keep_segments` segments are kept.
    pub fn new(wal: WalWriter, progress: Arc<Progress>, keep_segments: usize) -> Self {
        progress.set_log(wal.first_seq(), wal.extent());
        LogWriter {
            wal,
            progress,
            waiting: VecDeque::new(),
            batch: Batch::default(),
            truncation: None,
            truncated: Index::ZERO,
            in_flight: None,
            next_token: 0,
            failed: false,
            keep_segments,
            smaller: 1,
            no_space: false,
            low: false,
            parts: 1,
        }
    }

    /// Handles a batch of inputs, leaving it empty, submits the next operations to `disk`, and
    /// reports results in `out`.
    pub fn handle(
        &mut self,
        inputs: &mut Vec<LogInput>,
        disk: &mut dyn Disk,
        out: &mut LogOutputs,
    ) {
        for input in inputs.drain(..) {
            match input {
                LogInput::Append(append) => self.waiting.push_back(append),
                LogInput::Completed(completion) => self.on_completion(completion, out),
                LogInput::Space { low, segment_parts } => {
                    self.no_space = false;
                    self.low = low;
                    self.parts = match low {
                        true => segment_parts.max(SEGMENT_PARTS_LOW),
                        false => segment_parts,
                    };
                }
                LogInput::Truncate {
                    position,
                    release_through,
                } => {
                    self.truncation = Some((position, release_through));
                }
            }
        }
        if !self.failed && self.in_flight.is_none() {
            self.submit(disk);
        }
        self.progress
            .set_log_waiting(self.no_space && self.in_flight.is_none() && self.has_work());
    }

    fn has_work(&self) -> bool {
        self.batch.appends > 0 || !self.waiting.is_empty()
    }

    /// The last operations of a clean stop: writes the commit index, so that the next start need
    /// not find it out.
    pub fn close(&mut self) -> Vec<DiskOp> {
        let mut ops = Vec::new();
        // Appends that wait for space were never acknowledged, so they can be dropped.
        if !self.failed && self.in_flight.is_none() && self.batch.appends == 0 {
            self.wal.flush(&mut ops);
        }
        ops
    }

    /// Locates the durable entries `lo..hi`, if this process has read or written them all.
    #[must_use]
    pub fn locate(&self, lo: Index, hi: Index) -> Option<Span> {
        self.wal.locate(lo, hi).ok()
    }

    /// The first entry that the archive still needs, unless the log has grown too long to wait for it.
    fn unarchived(&self) -> Index {
        let needed = self.progress.unarchived();
        let needed = needed.filter(|_| self.wal.size_bytes() < ARCHIVE_LOG_BYTES_MAX);
        needed.unwrap_or(Index(u64::MAX))
    }

    /// Whether a submission is in flight.
    pub fn is_busy(&self) -> bool {
        self.in_flight.is_some()
    }

    fn on_completion(&mut self, completion: Completion, out: &mut LogOutputs) {
        let in_flight = self
            .in_flight
            .take()
            .expect("a completion without a submission");
        assert!(
            in_flight.token == completion.token,
            "completion of {:?} while {:?} is in flight",
            completion.token,
            in_flight.token
        );
        match (completion.result, in_flight.work) {
            (
                Ok(()),
                Work::Batch {
                    appends,
                    last_index,
                },
            ) => {
                if let Some(last) = last_index {
                    self.progress.set_durable(last);
                }
                out.is_mended |= self
                    .progress
                    .set_log(self.wal.first_seq(), self.wal.extent());
                out.done += appends;
            }
            (Ok(()), Work::Preparation(preparation, _)) => {
                self.wal.prepared(preparation);
                self.smaller = 1;
            }
            // The new segment is still empty, so nothing is lost.
            (Err(error), Work::Preparation(_, part)) if error.no_space => {
                self.smaller = part * 2;
                if self.smaller > SEGMENT_PARTS_MAX {
                    self.smaller = 1;
                    self.no_space = true;
                    out.no_space = true;
                }
            }
            (Err(error), _) => {
                // From here on it is unknown what the page cache and the disk have of the file.
                self.failed = true;
                out.fatal = Some(error);
            }
        }
    }

    fn submit(&mut self, disk: &mut dyn Disk) {
        if self.batch.appends == 0 {
            self.batch = self.collect();
        }
        let mut bytes = tenet_wal::batch_bytes(&self.batch.entries);
        let truncation = self.truncation.as_ref().map(|(position, _)| position);
        for position in self.batch.position.iter().chain(truncation) {
            bytes += tenet_wal::position_bytes(position);
        }
        let work = self.batch.appends > 0 || self.truncation.is_some();
        let must_prepare = work && !self.wal.has_room(bytes);
        let early = self.ends_segment_early() && !self.wal.has_next();
        if !self.no_space && (must_prepare || early || self.wal.wants_next()) {
            let part = self.smaller.max(self.parts);
            let (preparation, create) = self.wal.prepare(bytes, part);
            self.begin(Work::Preparation(preparation, part), vec![create], disk);
        } else if work && !must_prepare {
            self.write(disk);
        }
    }

    /// Whether to end the last segment early so that it can be removed: the store covers it, and
    /// disk space is low or it is damaged.
    fn ends_segment_early(&self) -> bool {
        let is_damaged = || self.progress.damaged_segment() == Some(self.wal.extent().seq);
        self.truncation.is_some() && (self.low || is_damaged()) && self.wal.can_begin_next()
    }

    fn write(&mut self, disk: &mut dyn Disk) {
        let mut ops = Vec::new();
        if self.ends_segment_early() {
            self.wal.begin_next(&mut ops);
        }
        let mut batch = std::mem::take(&mut self.batch);
        if let Some(state) = &mut batch.hard_state {
            state.commit = state.commit.max(self.truncated.get());
        }
        if let (Some(position), Some(state)) = (&batch.position, &batch.hard_state) {
            // The snapshot has replaced the store of a flush that is not recorded yet.
            self.truncation = None;
            self.wal.install(position, state, &mut ops);
            self.wal
                .save(batch.hard_state.as_ref(), &batch.entries, &mut ops);
        } else if batch.appends > 0 {
            let synced = self
                .wal
                .save(batch.hard_state.as_ref(), &batch.entries, &mut ops);
            assert!(
                synced,
                "a batch that must be durable would be written without a sync"
            );
        }
        if let Some((position, release_through)) = self.truncation.take() {
            self.wal.save_position(&position, &mut ops);
            self.truncated = position.index;
            let (release_through, keep) = if self.low || self.progress.damaged_segment().is_some() {
                (position.index, 1)
            } else {
                (release_through.min(self.unarchived()), self.keep_segments)
            };
            self.wal.release(release_through, keep, &mut ops);
        }
        let position = batch.position.as_ref().map(|position| position.index);
        let work = Work::Batch {
            appends: batch.appends,
            last_index: batch.entries.last().map(Entry::index).or(position),
        };
        self.begin(work, ops, disk);
    }

    fn begin(&mut self, work: Work, mut ops: Vec<DiskOp>, disk: &mut dyn Disk) {
        ops.retain(|op| !omitted(op));
        let token = Token(self.next_token);
        self.next_token += 1;
        self.in_flight = Some(InFlight { token, work });
        disk.submit(token, ops);
    }

    /// Moves waiting appends into one batch, up to a size. The entries of a batch are contiguous,
    /// so an append that overwrites entries starts a new batch. An append after a snapshot is a
    /// batch of its own.
    fn collect(&mut self) -> Batch {
        let mut batch = Batch::default();
        while let Some(append) = self.waiting.front_mut() {
            if append.position.is_some() {
                if batch.appends == 0 {
                    let append = self.waiting.pop_front().expect("front was there");
                    return Batch::of(append);
                }
                break;
            }
            let contiguous = match (batch.entries.last(), append.entries.first()) {
                (Some(last), Some(first)) => first.index() == last.index().next(),
                _ => true,
            };
            if !contiguous || batch.bytes >= LOG_BATCH_BYTES_MAX {
                break;
            }
            batch.hard_state = Some(append.hard_state);
            batch.bytes += append
                .entries
                .iter()
                .map(|entry| entry.data.len())
                .sum::<usize>();
            batch.appends += 1;
            if batch.entries.is_empty() {
                batch.entries = std::mem::take(&mut append.entries);
            } else {
                batch.entries.append(&mut append.entries);
            }
            self.waiting.pop_front();
        }
        batch
    }
}

/// Whether a planted bug omits an operation.
fn omitted(op: &DiskOp) -> bool {
    match op {
        DiskOp::SyncData { .. } => planted(Incident::AcknowledgedUnsynced),
        DiskOp::SyncDir { .. } => planted(Incident::NamesUnsynced),
        _ => false,
    }
}

#[derive(Debug, Default)]
struct Batch {
    /// The position of a snapshot, whose record is written first.
    position: Option<Position>,
    hard_state: Option<HardState>,
    entries: Vec<Entry>,
    bytes: usize,
    appends: usize,
}

impl Batch {
    fn of(append: LogAppend) -> Batch {
        let LogAppend {
            position,
            hard_state,
            entries,
        } = append;
        Batch {
            position,
            hard_state: Some(hard_state),
            bytes: entries.iter().map(|entry| entry.data.len()).sum(),
            entries,
            appends: 1,
        }
    }
}
