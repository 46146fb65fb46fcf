//! The writer's side of the store.
//!
//! A batch of appends becomes one small immutable segment of the [`tail`], which is sealed later. A flush
//! writes the sealed segments that are in memory into files, from which they are read from then
//! on. So the list of sealed segments begins with files and ends with segments that are only in
//! memory. A view is two lists: the sealed segments, which change rarely, and the short tail after
//! them.
//!
//! Released records are counted per sealed segment, outside the segments themselves. Files with
//! many of them are rewritten once a durable index no longer names them: until then a restart would
//! need the records, if only to find that later ones replace them.
//!
//! Only one job runs at a time.

mod garbage;
mod mending;
mod released;
mod spill;
mod tail;
mod unindexed;

pub use mending::Losses;
pub use unindexed::Unindexed;

use crate::buffers::Buffers;
use crate::directory::DATA_BYTES_MAX;
use crate::file::{FileId, FileKind};
use crate::hints::Hints;
use crate::job::{Done, Job, SideContents, Source};
use crate::manifest::Manifest;
use crate::scrub::{Part, Pass, ScrubStep, Scrubbed};
use crate::segment::{Segment, SegmentBuilder};
use crate::view::{Placed, View};
use crate::{ReadError, Records, Rev, StoreSize};
use bytes::{Bytes, BytesMut};
use garbage::{HURRY_SHARE, HalfEmpty};
use released::Released;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use tenet_base::disk::FilePath;
use tenet_base::{ClusterId, MemberId};

/// Target size of a file, if there is space.
pub(crate) const FILE_BYTES: u64 = 32 * 1024 * 1024;

/// What the store remembers of a running job.
#[derive(Debug, Default)]
struct Begun {
    /// If it writes an index: what that does not name, as `droppable` and `half_empty`.
    unnamed: Option<(u64, HalfEmpty)>,
    /// Records that its index includes and the previous one does not.
    behind_index: u64,
}

/// The writer's side of the store.
#[derive(Debug)]
pub struct Store {
    dir: FilePath,
    manifest: Manifest,
    hints: Hints,
    pending: SegmentBuilder,
    buffers: Buffers,
    /// All records that are not pending. The first `stored` sealed segments are files.
    list: View,
    stored: usize,
    /// One entry per sealed segment.
    released: Vec<Released>,
    last: Option<Rev>,
    /// Total size of `list`.
    bytes: u64,
    released_bytes: u64,
    /// What `bytes` was when the last draft was written.
    drafted_bytes: u64,
    /// The size of the files alone, kept because every batch checks whether to rewrite some.
    files: StoreSize,
    /// Records released so far, and how many of them the durable index no longer names.
    releases: u64,
    droppable: u64,
    /// Some of the latter, which can be dropped although more were released since.
    half_empty: HalfEmpty,
    job: Option<Begun>,
    appended_since_index: u64,
    /// The files of another store that the first flush of this one replaces.
    superseded: Option<Vec<(FileKind, FileId)>>,
    hurry: bool,
    /// The files have not changed since the last search for small ones, which is too long for every batch.
    has_searched_small: bool,
    /// Target size of a rewritten file.
    file_bytes: u64,
    /// The current pass of the scrub.
    pass: Option<Pass>,
    /// Segments with a damaged header, directory or footer.
    damaged_frames: BTreeSet<FileId>,
    /// Whether [`Store::losses`] has last found a file with damaged records.
    has_damaged_records: bool,
    /// Whether the manifest or a side file is damaged.
    damaged_sides: bool,
}

impl Records for Store {
    fn get(&self, rev: Rev) -> Result<Option<Bytes>, ReadError> {
        if let Some(data) = self.pending.get(rev) {
            return Ok(Some(Bytes::copy_from_slice(data)));
        }
        self.list.get(rev)
    }

    fn get_many(&self, revs: &[Rev]) -> Result<Vec<Option<Bytes>>, ReadError> {
        let mut all = self.list.get_many(revs)?;
        for (data, rev) in all.iter_mut().zip(revs).filter(|(data, _)| data.is_none()) {
            *data = self.pending.get(*rev).map(Bytes::copy_from_slice);
        }
        Ok(all)
    }

    fn len(&self, rev: Rev) -> Option<usize> {
        let pending = self.pending.get(rev).map(<[u8]>::len);
        pending.or_else(|| self.list.len(rev))
    }
}

impl Default for Store {
    /// An empty store that belongs to no member, for tests.
    fn default() -> Self {
        Store::new(FilePath::new("store"), ClusterId(0), MemberId(0))
    }
}

impl Store {
    /// An empty store of a member, whose files go into `dir`.
    #[must_use]
    pub fn new(dir: FilePath, cluster: ClusterId, member: MemberId) -> Store {
        Self::of(dir, Manifest::empty(cluster, member), Vec::new())
    }

    /// A store over existing files.
    pub(crate) fn of(dir: FilePath, manifest: Manifest, segments: Vec<Segment>) -> Store {
        let bytes = segments.iter().map(Segment::bytes).sum();
        let last = segments.last().map(|segment| {
            let directory = segment.directory();
            directory.rev(directory.len() - 1)
        });
        let released = segments.iter().map(|_| Released::default()).collect();
        let sealed: Vec<Placed> = segments.into_iter().map(|s| Placed::new(s, 0)).collect();
        Store {
            dir,
            manifest,
            hints: Hints::default(),
            pending: SegmentBuilder::default(),
            buffers: Buffers::default(),
            stored: sealed.len(),
            list: View::of_sealed(sealed),
            released,
            last,
            bytes,
            released_bytes: 0,
            drafted_bytes: 0,
            files: StoreSize {
                total_bytes: bytes,
                live_bytes: bytes,
            },
            releases: 0,
            droppable: 0,
            half_empty: HalfEmpty::new(),
            job: None,
            appended_since_index: 0,
            superseded: None,
            hurry: false,
            has_searched_small: false,
            file_bytes: FILE_BYTES,
            pass: None,
            damaged_frames: BTreeSet::new(),
            has_damaged_records: false,
            damaged_sides: false,
        }
    }

    /// Appends a record, whose bytes `encode` appends to the buffer.
    ///
    /// # Panics
    /// If `rev` is not above that of the last record: recovery, hashes and watchers rely on the
    /// order.
    pub fn append(&mut self, rev: Rev, tombstone: bool, encode: impl FnOnce(&mut Vec<u8>)) {
        let mut record = Vec::new();
        encode(&mut record);
        self.append_in_place(rev, tombstone, record.len(), |out| {
            out.extend_from_slice(&record)
        });
    }

    /// Like [`Store::append`] for a record of up to `bytes_max`, without a copy.
    ///
    /// # Panics
    /// Like [`Store::append`].
    pub fn append_in_place(
        &mut self,
        rev: Rev,
        tombstone: bool,
        bytes_max: usize,
        encode: impl FnOnce(&mut BytesMut),
    ) {
        if let Some(last) = self.last {
            assert!(
                rev > last,
                "record {rev} appended after {last}: revisions must only grow"
            );
        }
        if !self.pending.has_room(bytes_max) || !self.pending.reaches(rev.main) {
            self.end_batch();
            self.seal_tail();
            self.pending.set_buffer(self.buffers.take(bytes_max));
        }
        self.last = Some(rev);
        self.appended_since_index += 1;
        self.pending.push(rev, tombstone, encode);
    }

    /// Frees the memory that appends have not needed for a while. To be called a few times a second.
    pub fn expire_buffers(&mut self, now_ms: u64) {
        self.buffers.expire(now_ms);
    }

    /// Ends the current batch of appends and returns a view that includes it.
    pub fn view(&mut self) -> View {
        self.end_batch();
        self.list.clone()
    }

    /// The space that the store takes, in total and by records that are not released.
    #[must_use]
    pub fn size(&self) -> StoreSize {
        let total_bytes = self.bytes + self.pending.bytes();
        StoreSize {
            total_bytes,
            live_bytes: total_bytes - self.released_bytes,
        }
    }

    /// Bytes of the small tables at the durable cut.
    #[must_use]
    pub fn tables_bytes(&self) -> u64 {
        self.manifest.tables.bytes
    }

    /// Whether there is a durable cut.
    #[must_use]
    pub fn has_durable(&self) -> bool {
        self.manifest.index.file.id > FileId(0)
    }

    /// Records that the last index, even if still being written, does not include.
    #[must_use]
    pub fn appended_since_index(&self) -> u64 {
        self.appended_since_index
    }

    /// Bytes of the durable index.
    #[must_use]
    pub fn index_bytes(&self) -> u64 {
        self.manifest.index.file.bytes
    }

    /// Makes the first flush of this store, which has no files, replace the files of another one in
    /// the same directory. The other store must not start another job; its views stay valid.
    ///
    /// # Panics
    /// If this store has files, or the other one has a running job.
    pub fn supersede(&mut self, other: &Store) {
        assert!(
            !self.has_durable() && self.dir == other.dir && other.job.is_none(),
            "the store in {} cannot replace the one in {}: it has files, or the other has a \
             running job",
            self.dir,
            other.dir
        );
        self.manifest.next_file = other.manifest.next_file;
        self.superseded = Some(other.manifest.files().collect());
        self.hints.files.clone_from(&other.hints.files);
    }

    /// Whether a job is running.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        self.job.is_some()
    }

    /// Starts a job that makes all records so far durable.
    ///
    /// # Panics
    /// If a job is running, or if this is the first flush and has no index.
    pub fn flush(&mut self, sides: SideContents) -> Job {
        assert!(
            self.job.is_none(),
            "a flush was started while another job is running"
        );
        assert!(
            sides.index.is_some() || self.has_durable(),
            "the first flush must write the index"
        );
        self.end_batch();
        self.seal_tail();
        self.job = Some(if sides.index.is_some() {
            Begun {
                unnamed: Some((self.releases, self.half_empty_files())),
                behind_index: std::mem::take(&mut self.appended_since_index),
            }
        } else {
            Begun::default()
        });
        let unflushed = self.stored..self.list.sealed.len();
        let mut at = unflushed.start;
        let sources = runs(&self.list.sealed[unflushed.clone()]).map(|run| {
            let released = &self.released[at..at + run.len()];
            at += run.len();
            // Released records that the new index does not name need not be written.
            let left_out = released.iter().map(|released| released.bits.clone());
            Source {
                segments: segments_of(run),
                left_out: left_out.filter(|_| sides.index.is_some()).collect(),
            }
        });
        let sources = sources.collect();
        let mut manifest = self.manifest.clone();
        manifest.received = self.superseded.is_some();
        let gone = self.superseded.take().unwrap_or_default();
        let hints = self.hints_for_job(sides.index.is_none());
        Job::new(
            self.dir.clone(),
            manifest,
            hints,
            unflushed,
            sources,
            Some(sides),
        )
        .removing(gone)
    }

    /// A job writes hints if the index will lack some of its records, unless space is wanted.
    fn hints_for_job(&self, is_unindexed: bool) -> Hints {
        Hints {
            hint_of: self.hints.hint_of.filter(|_| is_unindexed && !self.hurry),
            files: self.hints.files.clone(),
        }
    }

    /// Whether a rewrite would free much space or drop damaged records, but needs a new durable index first.
    #[must_use]
    pub fn wants_index(&self) -> bool {
        let waits = || self.wasteful().is_some() || self.mendable().is_some_and(|file| file.drops);
        self.droppable < self.releases && waits()
    }

    /// Whether released records take so much space that there is more to do: files to rewrite or,
    /// if a client waits for space, segments to flush first.
    #[must_use]
    pub fn has_garbage(&self) -> bool {
        self.wasteful().is_some() || self.wants_flush()
    }

    /// Sets whether a client waits for space. If so, files are rewritten for a smaller gain.
    pub fn set_hurry(&mut self, hurry: bool) {
        self.hurry = hurry;
    }

    /// Sets how much free space there is for files. A rewrite plans to use at most half of it,
    /// unless a single large file needs more.
    pub fn set_free_bytes(&mut self, bytes: u64) {
        self.file_bytes = FILE_BYTES.min(bytes / 2);
    }

    /// Whether a client waits for space and the segments in memory hold enough released records for
    /// a flush: only files are rewritten.
    #[must_use]
    pub fn wants_flush(&self) -> bool {
        let in_files = self.files.total_bytes - self.files.live_bytes;
        self.hurry && (self.released_bytes - in_files) * HURRY_SHARE >= self.bytes.max(1)
    }

    /// The size of the files.
    #[must_use]
    pub fn file_size(&self) -> StoreSize {
        self.files
    }

    /// Starts a rewrite of small files, or else of those with the most released records. `None` if there is too
    /// little to gain from the records that the durable index no longer names.
    pub fn rewrite(&mut self) -> Option<Job> {
        if self.job.is_some() {
            return None;
        }
        let drops_all = self.droppable >= self.releases;
        if let Some(file) = self.mendable().filter(|file| drops_all || !file.drops) {
            let left_out = file.drops.then(|| self.released[file.number].bits.clone());
            let range = file.number..file.number + 1;
            return Some(self.begin_rewrite(range, Vec::from_iter(left_out)));
        }
        let searches = !self.hurry && !std::mem::replace(&mut self.has_searched_small, true);
        let range = match searches.then(|| self.small()).flatten() {
            Some(small) => small,
            None if drops_all => self.wasteful()?,
            None => self.half_empty_range()?,
        };
        let left_out = range.clone().map(|at| match drops_all {
            true => self.released[at].bits.clone(),
            false => self
                .unnamed(at)
                .map_or(Vec::new(), |some| some.bits.clone()),
        });
        Some(self.begin_rewrite(range, left_out.collect()))
    }

    /// Starts a rewrite. `left_out` may be empty.
    fn begin_rewrite(&mut self, range: Range<usize>, left_out: Vec<Vec<u64>>) -> Job {
        let segments = segments_of(&self.list.sealed[range.clone()]);
        self.job = Some(Begun::default());
        let source = Source { segments, left_out };
        let manifest = self.manifest.clone();
        let newest = source
            .segments
            .last()
            .map(|last| last.directory().last_main());
        let hints = self.hints_for_job(newest > Some(manifest.index.revision.get()));
        Job::new(self.dir.clone(), manifest, hints, range, vec![source], None)
    }

    /// The next step of the scrub; `None` while a job is running, or at the end of a pass, after
    /// which the next call starts another. A step counts as a running job.
    pub fn scrub(&mut self) -> Option<ScrubStep> {
        if self.job.is_some() || !self.has_durable() {
            return None;
        }
        let pass = self.pass.take();
        let pass = pass.unwrap_or_else(|| Pass::begin(&self.manifest));
        let segment = |at: usize| Arc::clone(&self.list.sealed[at].segment);
        let step = pass.next(&self.dir, &self.manifest, segment)?;
        self.job = Some(Begun::default());
        Some(step)
    }

    /// Takes over the result of a scrub step. Returns whether records were lost that are still
    /// needed.
    ///
    /// # Panics
    /// If no step is running.
    pub fn scrubbed(&mut self, found: &Scrubbed) -> bool {
        self.end_job();
        self.pass = Some(found.pass);
        let Some(damage) = &found.damage else {
            return false;
        };
        match damage.part {
            Part::Records => {}
            Part::Frame(id) => drop(self.damaged_frames.insert(id)),
            Part::Side => self.damaged_sides = true,
        }
        damage.records.iter().any(|rev| !self.is_released(*rev))
    }

    /// Whether the manifest and the side files must be written again because one of them is
    /// damaged on disk.
    #[must_use]
    pub fn wants_new_sides(&self) -> bool {
        self.damaged_sides
    }

    /// Takes over the files that a job has written. Older views continue to read what they read
    /// before.
    ///
    /// # Panics
    /// If a record is missing in the new files: continuing would lose it.
    pub fn finished(&mut self, done: Done) {
        if let Some(unnamed) = self.end_job().unnamed {
            (self.droppable, self.half_empty) = unnamed;
        }
        let Done {
            replaced,
            segments,
            manifest,
            hinted,
            wrote_index,
            ..
        } = done;
        let mut new: Vec<Released> = segments.iter().map(|_| Released::default()).collect();
        self.carry_over(&replaced, &segments, &mut new);
        for meta in self
            .manifest
            .segments
            .get(replaced.clone())
            .unwrap_or_default()
        {
            self.half_empty.remove(&meta.id);
        }
        let was_stored = replaced.start.max(self.stored.min(replaced.end)) - replaced.start;
        self.stored = self.stored - was_stored + segments.len();
        let before: u64 = self.list.sealed[replaced.clone()]
            .iter()
            .map(|placed| placed.segment.bytes())
            .sum();
        let after: u64 = segments.iter().map(Segment::bytes).sum();
        self.bytes = self.bytes - before + after;
        let placed = segments.into_iter().map(|segment| Placed::new(segment, 0));
        Arc::make_mut(&mut self.list.sealed).splice(replaced.clone(), placed);
        self.released.splice(replaced, new);
        self.files = self.count_files();
        self.has_searched_small = false;
        self.damaged_sides &= !wrote_index;
        self.manifest = manifest;
        self.hints.files = hinted;
        let named = &self.manifest.segments;
        self.damaged_frames
            .retain(|id| named.iter().any(|meta| meta.id == *id));
        assert!(
            self.manifest.segments.len() == self.stored,
            "the manifest names {} segments, the store has {} in files",
            self.manifest.segments.len(),
            self.stored
        );
    }

    /// Notes that a job was abandoned. The store is as before the job.
    ///
    /// # Panics
    /// If no job is running.
    pub fn given_up(&mut self) {
        self.appended_since_index += self.end_job().behind_index;
    }

    fn end_job(&mut self) -> Begun {
        self.job.take().expect("a job ended, but none is running")
    }

    pub(crate) fn count_files(&self) -> StoreSize {
        let mut files = StoreSize::default();
        for at in 0..self.stored {
            let bytes = self.list.sealed[at].segment.bytes();
            files.total_bytes += bytes;
            files.live_bytes += bytes - self.released[at].bytes;
        }
        files
    }
}

fn data_bytes(placed: &Placed) -> usize {
    placed.segment.directory().data_bytes()
}

fn segments_of(group: &[Placed]) -> Vec<Arc<Segment>> {
    let segments = group.iter().map(|placed| Arc::clone(&placed.segment));
    segments.collect()
}

/// Splits a list into runs that fit into one segment each. A run ends once it has [`FILE_BYTES`]: a
/// file is rewritten whole, and flushes wait meanwhile. A draft is a run by itself.
fn runs(mut rest: &[Placed]) -> impl Iterator<Item = &[Placed]> {
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let (mut len, mut bytes) = (1, rest[0].segment.bytes());
        let is_draft = |at: usize| rest[at].segment.draft().is_some();
        let mut joined_bytes = data_bytes(&rest[0]);
        while len < rest.len() && bytes < FILE_BYTES && !is_draft(0) && !is_draft(len) {
            joined_bytes += data_bytes(&rest[len]);
            if !joinable(&rest[..=len], joined_bytes) {
                break;
            }
            bytes += rest[len].segment.bytes();
            len += 1;
        }
        let (run, after) = rest.split_at(len);
        rest = after;
        Some(run)
    })
}

/// Whether one segment can hold the group, by the `bytes` of its records and by the span of its revisions.
fn joinable(group: &[Placed], bytes: usize) -> bool {
    let (first, last) = (&group[0], &group[group.len() - 1]);
    let span = last.segment.directory().last_main() - first.first.main;
    bytes <= DATA_BYTES_MAX && u32::try_from(span).is_ok()
}
