//! Writes a log.
//!
//! Each [`WalWriter::save`] makes one batch: the frames of all its entries and a final hard-state
//! record, in one write with one sync. A hard state in which only the commit index changed is not
//! worth a write of its own; it is written with the next batch, snapshot record or segment head. So
//! at most one batch on disk is not synced, and it is followed by zeros, which makes a torn end
//! recognizable (see `tail`).
//!
//! A batch that does not fit into the reserved space of the segment starts the next one. So a batch
//! needs no new disk space, unless it is larger than a whole segment. Only the next segment needs
//! some, and a caller that prepares it in time ([`WalWriter::wants_next`]) can wait for space with
//! nothing half written.
//!
//! The caller must submit the operations in the order in which they were appended to its lists, and
//! must treat every failure as final.

use crate::error::WalError;
use crate::frame::{Encoder, Kind, frame_bytes_max};
use crate::log_map::{LogMap, Place};
use crate::name::{PREPARED_NAMES, SegmentName, segment_of};
use crate::payload::{
    Metadata, Position, encode_entry_head, encode_metadata, encode_position, encode_state,
    entry_head_len,
};
use crate::read_back::Span;
use crate::replay::INDEX_MAX;
use bytes::Bytes;
use std::collections::VecDeque;
use tenet_base::Index;
use tenet_base::cache_lines::prefetch;
use tenet_base::disk::{DiskOp, FilePath};
use tenet_base::sizes::WAL_SEGMENT_BYTES;
use tenet_proto::raftpb::{Entry, HardState};

/// Largest buffer of a batch that the WAL keeps for the next.
const WAL_KEPT_BUFFER_BYTES_MAX: usize = tenet_base::sizes::LOG_BATCH_BYTES_MAX;
/// Largest Raft term that the WAL accepts: an election every millisecond for 34 years. Member ids
/// are random 64-bit numbers, so a member id in the place of a term is detected.
pub(crate) const TERM_MAX: u64 = 1 << 40;

/// The sizes in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Bytes reserved for a segment. A batch that does not fit starts the next one.
    pub segment_bytes: u64,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            segment_bytes: WAL_SEGMENT_BYTES,
        }
    }
}

/// The maximum size of a frame with a small record, such as metadata or a checksum.
const SMALL_FRAME_BYTES: u64 = 80;
/// The maximum size of a frame with a hard state, whose three fields take at most eleven bytes
/// each.
const STATE_BYTES_MAX: u64 = 56;

/// The maximum size of a batch with these entries.
#[must_use]
pub fn batch_bytes(entries: &[Entry]) -> u64 {
    let frames = entries
        .iter()
        .map(|entry| frame_bytes_max(entry_head_len(entry) + entry.data.len()));
    frames.sum::<u64>() + STATE_BYTES_MAX
}

/// The maximum size of a snapshot record and the hard state after it.
#[must_use]
pub fn position_bytes(position: &Position) -> u64 {
    frame_bytes_max(encode_position(position).len()) + STATE_BYTES_MAX
}

/// A next segment that is being prepared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Preparation {
    path: FilePath,
    /// Bytes reserved for it.
    pub bytes: u64,
}

/// Appends to a log.
#[derive(Debug)]
pub struct WalWriter {
    dir: FilePath,
    metadata: Metadata,
    options: Options,
    /// All segments, oldest first; the last one is being written.
    segments: VecDeque<Segment>,
    /// The path of the last segment.
    path: FilePath,
    /// The offset of the next frame in the last segment.
    offset: u64,
    /// Bytes reserved for the last segment.
    capacity: u64,
    crc: u32,
    state: HardState,
    /// Whether the commit index in `state` is not on disk yet.
    state_behind: bool,
    /// The index of the newest snapshot record.
    position: Index,
    map: LogMap,
    /// The next segment, if it is prepared.
    prepared: Option<Preparation>,
    /// The name for the next prepared segment, by its position in [`PREPARED_NAMES`].
    prepare_next: usize,
    appended_bytes: u64,
    /// The bytes of the last write. Their memory is used again, which saves page faults.
    written: Bytes,
}

#[derive(Clone, Copy, Debug)]
struct Segment {
    name: SegmentName,
    /// The length, once the segment is closed.
    len_bytes: u64,
    locked: bool,
}

/// The state from which a writer continues.
#[derive(Debug)]
pub(crate) struct Resume {
    pub(crate) sizes: Vec<(SegmentName, u64)>,
    /// The first segment that `repair` locks.
    pub(crate) locked_from: usize,
    pub(crate) offset: u64,
    pub(crate) crc: u32,
    pub(crate) state: HardState,
    pub(crate) position: Index,
    pub(crate) map: LogMap,
}

/// Creates a new log in `dir` by operations appended to `ops`. The first segment gets its name only
/// when it is complete and durable. `dir` must not contain a log.
pub fn create(dir: &FilePath, metadata: Metadata, ops: &mut Vec<DiskOp>) -> WalWriter {
    create_with(dir, metadata, Options::default(), ops)
}

/// Like [`create`], with other segment sizes than the default.
pub fn create_with(
    dir: &FilePath,
    metadata: Metadata,
    options: Options,
    ops: &mut Vec<DiskOp>,
) -> WalWriter {
    create_founded(dir, metadata, options, &HardState::default(), &[], ops)
}

/// Like [`create_with`], with a first batch: if power fails, the log either does not exist or has
/// these entries.
pub fn create_founded(
    dir: &FilePath,
    metadata: Metadata,
    options: Options,
    hard_state: &HardState,
    entries: &[Entry],
    ops: &mut Vec<DiskOp>,
) -> WalWriter {
    let name = SegmentName { seq: 0, index: 0 };
    let file = name.path(dir);
    // `dir` may already exist, even as the root of a file system, so it cannot be replaced by
    // renaming another directory. Instead the first segment gets its name when it is complete. etcd
    // ignores names that end like this one.
    let building = dir.join("new.tmp");
    let begin = ops.len();
    let mut encoder = Encoder::new(0, 128);
    encoder.record(Kind::Crc, &[]);
    encoder.record(Kind::Metadata, &[encode_metadata(metadata).as_slice()]);
    encoder.record(Kind::Position, &[&encode_position(&Position::default())]);
    let (offset, crc) = (encoder.len(), encoder.crc());
    ops.extend([
        DiskOp::CreateDir { path: dir.clone() },
        DiskOp::Create {
            path: file.clone(),
            reserve_bytes: options.segment_bytes,
        },
        DiskOp::Write {
            path: file.clone(),
            offset: 0,
            data: encoder.finish(),
        },
    ]);
    let resume = Resume {
        sizes: vec![(name, options.segment_bytes)],
        locked_from: 0,
        offset,
        crc,
        state: HardState::default(),
        position: Index::ZERO,
        map: LogMap::after(0),
    };
    let mut writer = WalWriter::resume(dir.clone(), metadata, options, resume);
    writer.appended_bytes = offset;
    if !writer.save(Some(hard_state), entries, ops) {
        ops.push(DiskOp::SyncData { path: file.clone() });
    }
    for op in &mut ops[begin..] {
        match op {
            DiskOp::Create { path, .. }
            | DiskOp::Write { path, .. }
            | DiskOp::SyncData { path }
                if *path == file =>
            {
                *path = building.clone();
            }
            _ => {}
        }
    }
    ops.extend([
        DiskOp::Close {
            path: building.clone(),
        },
        DiskOp::Rename {
            from: building,
            to: file.clone(),
        },
        DiskOp::SyncDir { path: dir.clone() },
        DiskOp::SyncDir { path: dir.parent() },
        DiskOp::Lock { path: file },
    ]);
    writer
}

impl WalWriter {
    /// The same writer, with other sizes for the segments that follow.
    #[must_use]
    pub fn with_options(self, options: Options) -> Self {
        WalWriter { options, ..self }
    }

    pub(crate) fn resume(
        dir: FilePath,
        metadata: Metadata,
        options: Options,
        resume: Resume,
    ) -> WalWriter {
        let segments = resume
            .sizes
            .iter()
            .enumerate()
            .map(|(at, (name, len_bytes))| Segment {
                name: *name,
                len_bytes: *len_bytes,
                locked: at >= resume.locked_from,
            });
        let (last, last_bytes) = resume.sizes.last().expect("a log has a segment");
        WalWriter {
            path: last.path(&dir),
            dir,
            metadata,
            options,
            segments: segments.collect(),
            offset: resume.offset,
            capacity: *last_bytes,
            crc: resume.crc,
            state: resume.state,
            state_behind: false,
            position: resume.position,
            map: resume.map,
            prepared: None,
            prepare_next: 0,
            appended_bytes: 0,
            written: Bytes::new(),
        }
    }

    /// Appends a batch: `entries`, which continue the log or replace its uncommitted end, and the
    /// hard state, which ends the batch. Returns whether the operations include a sync, which is
    /// the case if there are entries or if the term or the vote changed. Otherwise there are no
    /// operations: the new commit index is written later.
    ///
    /// # Panics
    /// If the batch contradicts the log: it could never be read again.
    pub fn save(
        &mut self,
        hard_state: Option<&HardState>,
        entries: &[Entry],
        ops: &mut Vec<DiskOp>,
    ) -> bool {
        let state = *hard_state.unwrap_or(&self.state);
        self.check_state(&state);
        let must_sync =
            !entries.is_empty() || (state.term, state.vote) != (self.state.term, self.state.vote);
        if !must_sync {
            assert!(
                state.commit <= self.map.last(),
                "{} is committed in a log that ends at {}",
                state.commit,
                self.map.last()
            );
            self.state_behind |= state.commit != self.state.commit;
            self.state = state;
            return false;
        }
        let bytes = batch_bytes(entries);
        self.make_room(bytes, ops);
        let mut encoder = self.encoder(bytes);
        for (at, entry) in entries.iter().enumerate() {
            // Another thread has written it.
            if let Some(next) = entries.get(at + 1) {
                prefetch(&next.data[..]);
            }
            self.append_entry(entry, &mut encoder);
        }
        self.finish_batch(state, encoder, ops);
        true
    }

    /// Appends a snapshot record with a sync: the state machine is durable elsewhere at `position`.
    /// If that is ahead of the log, the log continues after it. The snapshot's index counts as
    /// committed, and its term as begun.
    ///
    /// # Panics
    /// If the position contradicts the log.
    pub fn save_position(&mut self, position: &Position, ops: &mut Vec<DiskOp>) {
        let mut state = self.state;
        if position.term.get() > state.term {
            // A vote in that term would have been durable before it was sent.
            (state.term, state.vote) = (position.term.get(), 0);
        }
        self.save_position_with(position, state, ops);
    }

    /// Like [`WalWriter::save_position`], for a snapshot received from another member, with the
    /// term and vote of `state`: the message with the snapshot may have been the first of a new
    /// term.
    ///
    /// # Panics
    /// If the position or the state contradicts the log.
    pub fn install(&mut self, position: &Position, state: &HardState, ops: &mut Vec<DiskOp>) {
        self.check_state(state);
        // Any further commit index refers to entries that follow.
        let state = HardState {
            commit: self.state.commit,
            ..*state
        };
        self.save_position_with(position, state, ops);
    }

    fn save_position_with(&mut self, position: &Position, state: HardState, ops: &mut Vec<DiskOp>) {
        let (index, term) = (position.index.get(), position.term.get());
        assert!(
            position.index >= self.position && index > 0 && position.conf_state.is_some(),
            "a snapshot at index {index}, with a configuration, cannot follow one at index {}",
            self.position
        );
        self.make_room(position_bytes(position), ops);
        let known = self.map.term(index);
        let contradicts = known.is_some_and(|known| known != term);
        assert!(
            index > self.state.commit || !contradicts,
            "the snapshot at index {index} has term {term}, but the committed entry there has \
             {known:?}: the state machine does not belong to this log"
        );
        if contradicts || index > self.map.last() {
            self.map.reset(index, term);
        }
        self.position = position.index;
        let state = HardState {
            commit: state.commit.max(index),
            ..state
        };
        let mut encoder = self.encoder(position_bytes(position));
        encoder.record(Kind::Position, &[&encode_position(position)]);
        self.finish_batch(state, encoder, ops);
    }

    /// Writes and syncs a commit index that is not on disk yet, before a clean stop. Nothing
    /// depends on it, so it does not start a new segment.
    pub fn flush(&mut self, ops: &mut Vec<DiskOp>) {
        if self.state_behind && !self.needs_next(STATE_BYTES_MAX) {
            let encoder = self.encoder(STATE_BYTES_MAX);
            self.finish_batch(self.state, encoder, ops);
        }
    }

    /// Whether `bytes` more can be written into reserved space.
    #[must_use]
    pub fn has_room(&self, bytes: u64) -> bool {
        self.prepared.is_some() || !self.needs_next(bytes)
    }

    /// Whether the next segment should be prepared now.
    #[must_use]
    pub fn wants_next(&self) -> bool {
        self.prepared.is_none() && self.offset >= self.capacity / 2
    }

    /// Whether the next segment is prepared.
    #[must_use]
    pub fn has_next(&self) -> bool {
        self.prepared.is_some()
    }

    /// Whether the next segment could be started now if it were prepared, which needs an entry in
    /// the last one.
    #[must_use]
    pub fn can_begin_next(&self) -> bool {
        self.map.last() + 1 > self.current().index
    }

    /// Starts the prepared next segment although the last one is not full, so that the last one can
    /// be released.
    pub fn begin_next(&mut self, ops: &mut Vec<DiskOp>) {
        if self.can_begin_next()
            && let Some(next) = self.prepared.take()
        {
            self.start_next(next, ops);
        }
    }

    /// Returns the operation that creates the next segment, with space for `bytes` or the default
    /// size divided by `part`, whichever is more. When it is done, pass the preparation to
    /// [`WalWriter::prepared`].
    pub fn prepare(&mut self, bytes: u64, part: u64) -> (Preparation, DiskOp) {
        let path = self.dir.join(PREPARED_NAMES[self.prepare_next]);
        let head = 3 * SMALL_FRAME_BYTES;
        let preparation = Preparation {
            path: path.clone(),
            bytes: (self.options.segment_bytes / part).max(bytes + head),
        };
        let create = DiskOp::Create {
            path,
            reserve_bytes: preparation.bytes,
        };
        (preparation, create)
    }

    /// Notes that the operation returned by [`WalWriter::prepare`] is done.
    pub fn prepared(&mut self, preparation: Preparation) {
        self.prepare_next = (self.prepare_next + 1) % PREPARED_NAMES.len();
        self.prepared = Some(preparation);
    }

    /// Unlocks the segments that are not needed to read the log from `index` on, and removes them,
    /// oldest first. Keeps at least `keep` segments.
    ///
    /// # Panics
    /// If no snapshot record covers `index`.
    pub fn release(&mut self, index: Index, keep: usize, ops: &mut Vec<DiskOp>) {
        assert!(
            index <= self.position,
            "the log would be released up to {index}, but the newest snapshot record is at {}: \
             the entries between would be lost",
            self.position
        );
        let names: Vec<SegmentName> = self.segments.iter().map(|segment| segment.name).collect();
        let releasable = segment_of(&names, index.get()).unwrap_or(0);
        for segment in self
            .segments
            .range_mut(..releasable)
            .filter(|segment| segment.locked)
        {
            segment.locked = false;
            ops.push(DiskOp::Close {
                path: segment.name.path(&self.dir),
            });
        }
        let removable = releasable.min(self.segments.len().saturating_sub(keep));
        for segment in self.segments.drain(..removable) {
            ops.push(DiskOp::Remove {
                path: segment.name.path(&self.dir),
            });
            // One by one, so that a power loss leaves no gap between segments: etcd reads all that
            // exist and checks their running checksum.
            ops.push(DiskOp::SyncDir {
                path: self.dir.clone(),
            });
        }
        self.map.forget_before(self.segments[0].name.seq);
    }

    /// Locates the entries `lo..hi`, which can then be read with [`crate::entries`] on another
    /// thread. They must be durable.
    ///
    /// # Errors
    /// If the log does not hold them all.
    pub fn locate(&self, lo: Index, hi: Index) -> Result<Span, WalError> {
        if lo <= Index(self.map.base()) || hi.get() > self.map.last() + 1 || lo > hi {
            let (first, last) = (self.first_index(), self.last_index());
            return Err(WalError::NotHeld {
                lo,
                hi,
                first,
                last,
            });
        }
        let runs = self.map.runs(lo.get(), hi.get());
        Ok(Span::new(self.dir.clone(), lo, hi, runs))
    }

    /// The first index that can be read back.
    pub fn first_index(&self) -> Index {
        Index(self.map.base() + 1)
    }

    /// The last index: that of the last entry, or of a snapshot record ahead of it.
    pub fn last_index(&self) -> Index {
        Index(self.map.last())
    }

    /// The newest hard state, on disk or waiting for the next batch.
    pub fn hard_state(&self) -> HardState {
        self.state
    }

    /// The end of what was written so far.
    #[must_use]
    pub fn extent(&self) -> crate::Extent {
        crate::Extent {
            seq: self.current().seq,
            offset: self.offset,
        }
    }

    /// The number of the oldest segment.
    #[must_use]
    pub fn first_seq(&self) -> u64 {
        self.segments[0].name.seq
    }

    /// Bytes appended by this writer so far.
    pub fn appended_bytes(&self) -> u64 {
        self.appended_bytes
    }

    /// Total size of all segments, without space that is only reserved.
    pub fn size_bytes(&self) -> u64 {
        let closed = self.segments.len() - 1;
        let closed = self
            .segments
            .range(..closed)
            .map(|segment| segment.len_bytes)
            .sum::<u64>();
        closed + self.offset
    }

    fn append_entry(&mut self, entry: &Entry, encoder: &mut Encoder) {
        assert!(
            entry.index > self.state.commit,
            "entry {} would replace one that is committed (commit {})",
            entry.index,
            self.state.commit
        );
        assert!(
            entry.term > 0 && entry.term <= TERM_MAX && entry.index <= INDEX_MAX,
            "entry {} has term {}, which is out of range (limits {} and {})",
            entry.index,
            entry.term,
            INDEX_MAX,
            TERM_MAX
        );
        let before = self.map.term(entry.index - 1).unwrap_or(0);
        assert!(
            entry.term >= before,
            "entry {} has term {}, but the one before it has term {before}",
            entry.index,
            entry.term
        );
        let segment = self.current();
        let offset = self.offset + encoder.len();
        self.map.append(
            entry.index,
            entry.term,
            Place {
                segment,
                offset,
                crc: encoder.crc(),
            },
        );
        encoder.record(
            Kind::Entry,
            &[encode_entry_head(entry).as_slice(), &entry.data],
        );
    }

    fn check_state(&self, state: &HardState) {
        let known = &self.state;
        assert!(
            state.term >= known.term && state.commit >= known.commit,
            "the hard state goes back from term {} and commit {} to {} and {}",
            known.term,
            known.commit,
            state.term,
            state.commit
        );
        assert!(
            state.term > known.term || known.vote == 0 || state.vote == known.vote,
            "the vote in term {} changes from {:x} to {:x}",
            state.term,
            known.vote,
            state.vote
        );
        assert!(
            state.term <= TERM_MAX && (state.term > 0 || state.vote == 0),
            "term {} with a vote for {:x} is out of range (limit {})",
            state.term,
            state.vote,
            TERM_MAX
        );
    }

    /// Ends the batch in `encoder` with its hard state and writes it.
    fn finish_batch(&mut self, state: HardState, mut encoder: Encoder, ops: &mut Vec<DiskOp>) {
        let last = self.map.last();
        assert!(
            state.commit <= last,
            "{} is committed in a log that ends at {last}",
            state.commit
        );
        let term = self.map.last_term().unwrap_or(0);
        assert!(
            state.term >= term,
            "the last entry has term {term}, but the hard state has {}",
            state.term
        );
        encoder.record(Kind::State, &[encode_state(&state).as_slice()]);
        (self.state, self.state_behind) = (state, false);
        let path = self.path.clone();
        self.write(path.clone(), encoder, ops);
        ops.push(DiskOp::SyncData { path });
    }

    /// Whether a batch of this size must start the next segment. A segment without entries of its
    /// own grows beyond its reserved space instead, since the name of the next one needs a higher
    /// index.
    fn needs_next(&self, bytes: u64) -> bool {
        self.offset + bytes > self.capacity && self.can_begin_next()
    }

    fn make_room(&mut self, bytes: u64, ops: &mut Vec<DiskOp>) {
        if !self.needs_next(bytes) {
            return;
        }
        let next = match self.prepared.take() {
            Some(prepared) => prepared,
            None => {
                let (preparation, create) = self.prepare(bytes, 1);
                ops.push(create);
                self.prepared(preparation.clone());
                self.prepared = None;
                preparation
            }
        };
        self.start_next(next, ops);
    }

    fn encoder(&mut self, bytes: u64) -> Encoder {
        Encoder::reusing(self.crc, bytes as usize, std::mem::take(&mut self.written))
    }

    fn write(&mut self, path: FilePath, encoder: Encoder, ops: &mut Vec<DiskOp>) {
        let (offset, len) = (self.offset, encoder.len());
        self.crc = encoder.crc();
        self.offset += len;
        self.appended_bytes += len;
        let is_kept = encoder.capacity() <= WAL_KEPT_BUFFER_BYTES_MAX;
        let data = encoder.finish();
        if is_kept {
            self.written = data.clone();
        }
        ops.push(DiskOp::Write { path, offset, data });
    }

    /// Closes the segment at its real length and starts the next one, which gets its name only when
    /// its head is durable. Everything in the closed segment is already synced and zeros at its end
    /// are ignored, so its length need not be durable.
    fn start_next(&mut self, next: Preparation, ops: &mut Vec<DiskOp>) {
        let old = self.segments.back_mut().expect("a log has a segment");
        old.len_bytes = self.offset;
        let seq = old.name.seq + 1;
        ops.push(DiskOp::SetLen {
            path: self.path.clone(),
            len: self.offset,
        });

        let Preparation {
            path: prepared,
            bytes: capacity,
        } = next;
        // The head of the new segment includes the hard state.
        self.state_behind = false;
        let mut encoder = self.encoder(3 * SMALL_FRAME_BYTES);
        encoder.record(Kind::Crc, &[]);
        encoder.record(Kind::Metadata, &[encode_metadata(self.metadata).as_slice()]);
        encoder.record(Kind::State, &[encode_state(&self.state).as_slice()]);
        let name = SegmentName {
            seq,
            index: self.map.last() + 1,
        };
        self.segments.push_back(Segment {
            name,
            len_bytes: 0,
            locked: true,
        });
        (self.offset, self.capacity) = (0, capacity);
        self.write(prepared.clone(), encoder, ops);
        self.path = name.path(&self.dir);
        let path = self.path.clone();
        ops.extend([
            DiskOp::SyncData {
                path: prepared.clone(),
            },
            DiskOp::Close {
                path: prepared.clone(),
            },
            DiskOp::Rename {
                from: prepared,
                to: path.clone(),
            },
            DiskOp::SyncDir {
                path: self.dir.clone(),
            },
            DiskOp::Lock { path },
        ]);
    }

    fn current(&self) -> SegmentName {
        self.segments.back().expect("a log has a segment").name
    }
}
