//! Jobs on the files, done in steps: a flush writes the segments that are only in memory, a rewrite
//! merges neighbouring files and drops released records. Both end with a new manifest.
//!
//! A job works on immutable segments and may run on any thread while the store is in use. It
//! returns disk operations, one submission at a time; the caller asks for the next only after the
//! last one succeeded.
//!
//! The order makes it safe: a file is complete and synced before the manifest names it, and an old
//! file is removed only after a manifest without it is durable. So until the new manifest is in
//! place, a job can be abandoned with nothing changed.

use crate::ReadError;
use crate::directory::Directory;
use crate::file::{self, FileId, FileKind, FileWriter, SegmentMeta, SideWriter};
use crate::hints::{self, HintWriter, Hints};
use crate::manifest::{Cut, IndexFile, Manifest, SideFile};
use crate::segment::{Block, Segment, Stored};
use bytes::Bytes;
use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use tenet_base::disk::{DiskError, DiskOp, DiskView, FilePath};
use tenet_base::sizes::STORE_UNSYNCED_BYTES_MAX;

/// Bytes per read.
const READ_BYTES: usize = 256 * 1024;

/// The contents of a side file.
pub type Chunks = Box<dyn Iterator<Item = Bytes> + Send>;

/// The cut of a flush and the contents of its side files.
pub struct SideContents {
    /// The cut after the flush.
    pub cut: Cut,
    /// The small tables at the cut.
    pub tables: Chunks,
    /// The index at the cut; if there is none, the previous index file stays.
    pub index: Option<Chunks>,
}

impl fmt::Debug for SideContents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SideContents")
            .field("cut", &self.cut)
            .field("index", &self.index.is_some())
            .finish_non_exhaustive()
    }
}

/// Segments that are merged into one file.
#[derive(Debug)]
pub(crate) struct Source {
    pub(crate) segments: Vec<Arc<Segment>>,
    /// A bit set of the records to leave out, for each segment; may be empty.
    pub(crate) left_out: Vec<Vec<u64>>,
}

/// A flush or a rewrite in progress.
#[derive(Debug)]
pub struct Job {
    dir: FilePath,
    /// The range in the store's list of segments that the new files replace.
    replaced: Range<usize>,
    sources: VecDeque<Source>,
    writing: Option<Writing>,
    written: Vec<(SegmentMeta, Directory)>,
    hints: Hints,
    /// The hint file of the segment that was written last, until it is complete.
    hint_file: Option<SideWriter>,
    sides: VecDeque<(FileKind, FileId, SideWriter)>,
    /// The new manifest. Until the last step its segments are the old ones.
    manifest: Manifest,
    /// The files that the manifest named before.
    before: Vec<(FileKind, FileId)>,
    wrote_index: bool,
    /// The new cut; `None` if it does not change.
    cut: Option<Cut>,
    stage: Stage,
    /// The files created so far.
    made: Vec<FilePath>,
    /// The drafts that some of them are made of.
    drafts: Vec<FilePath>,
    written_bytes: u64,
    /// The part of it written since the last sync.
    unsynced_bytes: u64,
    read_bytes: u64,
}

/// The progress of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Files,
    /// The new manifest is written under a temporary name.
    Manifest,
    /// It replaces the old one.
    Rename,
    /// The rename is made durable, and old files are removed.
    Ends,
}

#[derive(Debug)]
struct Writing {
    source: Source,
    file: FileWriter,
    hints: Option<HintWriter>,
    segment: usize,
    at: usize,
    /// What was read last from that segment.
    block: Option<Block>,
}

/// The result of a job.
#[derive(Debug)]
pub struct Done {
    pub(crate) replaced: Range<usize>,
    pub(crate) segments: Vec<Segment>,
    pub(crate) manifest: Manifest,
    /// The segments that have a hint file.
    pub(crate) hinted: BTreeSet<FileId>,
    /// Bytes that were written, drafts included.
    pub written_bytes: u64,
    /// Whether the index was written.
    pub wrote_index: bool,
}

impl Done {
    /// Total bytes of the side files.
    #[must_use]
    pub fn side_bytes(&self) -> u64 {
        self.manifest.side_bytes()
    }
}

impl Job {
    pub(crate) fn new(
        dir: FilePath,
        mut manifest: Manifest,
        hints: Hints,
        replaced: Range<usize>,
        sources: Vec<Source>,
        sides: Option<SideContents>,
    ) -> Job {
        let before = manifest.files().collect();
        let mut files = VecDeque::new();
        let mut add = |kind, manifest: &mut Manifest, chunks| {
            let id = manifest.take_id();
            let path = file::path(&dir, kind, id);
            files.push_back((kind, id, SideWriter::new(path, chunks)));
        };
        let mut cut = None;
        if let Some(sides) = sides {
            cut = Some(sides.cut);
            add(FileKind::Tables, &mut manifest, sides.tables);
            if let Some(index) = sides.index {
                add(FileKind::Index, &mut manifest, index);
            }
        }
        Job {
            dir,
            replaced,
            sources: sources.into(),
            writing: None,
            written: Vec::new(),
            hints,
            hint_file: None,
            sides: files,
            manifest,
            before,
            wrote_index: false,
            cut,
            stage: Stage::Files,
            made: Vec::new(),
            drafts: Vec::new(),
            written_bytes: 0,
            unsynced_bytes: 0,
            read_bytes: 0,
        }
    }

    /// Makes the job remove files of another store too.
    pub(crate) fn removing(mut self, files: Vec<(FileKind, FileId)>) -> Job {
        self.before.extend(files);
        self
    }

    /// The next disk operations, in order. `None` at the end.
    ///
    /// # Errors
    /// If a record to be copied cannot be read; nothing has changed then.
    pub fn step(&mut self) -> Result<Option<Vec<DiskOp>>, ReadError> {
        let mut ops = self.work()?;
        for op in ops.iter().flatten() {
            match op {
                DiskOp::Write { data, .. } => {
                    self.written_bytes += data.len() as u64;
                    self.unsynced_bytes += data.len() as u64;
                }
                DiskOp::SyncData { .. } => self.unsynced_bytes = 0,
                DiskOp::Create { path, .. } | DiskOp::Link { to: path, .. } => {
                    self.made.push(path.clone());
                }
                _ => {}
            }
        }
        if let Some(ops) = &mut ops
            && self.unsynced_bytes >= STORE_UNSYNCED_BYTES_MAX
            && let Some(DiskOp::Write { path, .. }) = ops.last()
        {
            let path = path.clone();
            ops.push(DiskOp::SyncData { path });
            self.unsynced_bytes = 0;
        }
        Ok(ops)
    }

    /// Abandons the job after an operation failed or a record could not be read. Returns the
    /// operations that remove its files, or `None` if it is too late because the new manifest may
    /// already be in place.
    #[must_use]
    pub fn give_up(&self) -> Option<Vec<DiskOp>> {
        if self.stage == Stage::Ends {
            return None;
        }
        let made = self.made.iter().cloned();
        Some(made.map(|path| DiskOp::Remove { path }).collect())
    }

    /// Bytes read and written so far, by which the job is throttled.
    #[must_use]
    pub fn moved_bytes(&self) -> u64 {
        self.read_bytes + self.written_bytes
    }

    fn work(&mut self) -> Result<Option<Vec<DiskOp>>, ReadError> {
        if let Some(writing) = self.writing.take() {
            return self.copy(writing).map(Some);
        }
        if let Some(file) = &mut self.hint_file {
            let ops = file.next();
            return Ok(ops.or_else(|| self.hint_file.take().map(|file| file.seal())));
        }
        if let Some(source) = self.sources.pop_front() {
            return Ok(Some(self.begin_file(source)));
        }
        if let Some((kind, id, mut side)) = self.sides.pop_front() {
            let ops = match side.next() {
                Some(ops) => {
                    self.sides.push_front((kind, id, side));
                    ops
                }
                None => {
                    let ops = side.seal();
                    let (bytes, crc) = (side.offset, side.crc);
                    self.sealed(kind, SideFile { id, bytes, crc });
                    ops
                }
            };
            return Ok(Some(ops));
        }
        let (next, ops) = match self.stage {
            Stage::Files => (Stage::Manifest, self.write_manifest()),
            Stage::Manifest => (Stage::Rename, vec![Manifest::put_in_place(&self.dir)]),
            Stage::Rename => (Stage::Ends, self.clear()),
            Stage::Ends => return Ok(None),
        };
        self.stage = next;
        Ok(Some(ops))
    }

    /// Begins the file for a source. A draft keeps all its records, released ones too.
    fn begin_file(&mut self, mut source: Source) -> Vec<DiskOp> {
        let mut file = FileWriter::new(&self.dir, self.manifest.take_id());
        let mut ops = vec![file.create()];
        if let [segment] = &source.segments[..]
            && let Some(draft) = segment.draft()
        {
            ops = file.link(draft, segment.directory());
            self.written_bytes += segment.directory().data_bytes() as u64;
            self.drafts.push(draft.clone());
            source.segments.clear();
        }
        self.writing = Some(Writing {
            hints: self.hints.writer(&source.segments),
            source,
            file,
            segment: 0,
            at: 0,
            block: None,
        });
        ops
    }

    /// Copies records until there is something to write.
    fn copy(&mut self, mut writing: Writing) -> Result<Vec<DiskOp>, ReadError> {
        while let Some(segment) = writing.source.segments.get(writing.segment) {
            if writing.at == segment.directory().len() {
                writing.segment += 1;
                (writing.at, writing.block) = (0, None);
                continue;
            }
            if writing.file.is_full() {
                let ops = vec![writing.file.write()];
                self.writing = Some(writing);
                return Ok(ops);
            }
            let run = segment.run_of(writing.at, READ_BYTES);
            // A segment in memory is one run; this bounds what is written at a time.
            let run = run.start..run.end.min(run.start + 1_000);
            let left_out = writing.source.left_out.get(writing.segment);
            let gone = |at: usize| left_out.is_some_and(|bits| bit(bits, at));
            if run.clone().any(|at| !gone(at)) {
                // Unreadable records are marked, since the job would fail on them again and again.
                let block = segment.block_once(run.clone(), writing.block.as_ref());
                let block = block.inspect_err(|_| drop(segment.mark_damaged(run.clone())))?;
                if !segment.is_in_memory() {
                    self.read_bytes += block.len_bytes();
                }
                for at in run.clone().filter(|&at| !gone(at)) {
                    let record = segment.record_of(writing.segment, at, &block);
                    let record = record.inspect_err(|_| drop(segment.mark_damaged(at..at + 1)))?;
                    // A record from a file was verified a moment ago.
                    if segment.is_in_memory() {
                        record.verify();
                    }
                    writing.file.push(&record);
                    if let Some(hints) = &mut writing.hints {
                        hints.push(&record.data);
                    }
                }
                writing.block = Some(block);
            }
            writing.at = run.end;
        }
        Ok(self.end_file(writing))
    }

    fn end_file(&mut self, writing: Writing) -> Vec<DiskOp> {
        let path = writing.file.path().clone();
        let Some((ops, meta, directory)) = writing.file.finish() else {
            // A file without records is not kept.
            return vec![
                DiskOp::Close { path: path.clone() },
                DiskOp::Remove { path },
            ];
        };
        self.hint_file = writing.hints.and_then(|all| all.finish(&self.dir, &meta));
        if self.hint_file.is_some() {
            self.hints.files.insert(meta.id);
        }
        self.written.push((meta, directory));
        ops
    }

    fn sealed(&mut self, kind: FileKind, file: SideFile) {
        match (kind, self.cut) {
            (FileKind::Index, Some(cut)) => {
                self.wrote_index = true;
                self.manifest.index = IndexFile {
                    file,
                    revision: cut.revision,
                };
            }
            _ => self.manifest.tables = file,
        }
    }

    fn write_manifest(&mut self) -> Vec<DiskOp> {
        let metas = self.written.iter().map(|(meta, _)| *meta);
        let stored = self.manifest.segments.len();
        let range = self.replaced.start.min(stored)..self.replaced.end.min(stored);
        self.manifest.segments.splice(range, metas);
        if let Some(cut) = self.cut {
            self.manifest.cut = cut;
        }
        self.manifest.write(&self.dir)
    }

    /// Makes the new manifest's name durable, then removes the files that it no longer names. A
    /// removed file stays readable for those who have it open: see `DiskView::open`.
    fn clear(&mut self) -> Vec<DiskOp> {
        let mut ops = vec![DiskOp::SyncDir {
            path: self.dir.clone(),
        }];
        let after: Vec<_> = self.manifest.files().collect();
        let gone = self.before.iter().filter(|file| !after.contains(file));
        let gone = gone.map(|(kind, id)| file::path(&self.dir, *kind, *id));
        let is_stale = |id: &FileId| self.wrote_index || !after.contains(&(FileKind::Segment, *id));
        let stale = self.hints.files.extract_if(.., is_stale);
        let gone = gone.chain(stale.map(|id| hints::path(&self.dir, id)));
        let gone = gone.chain(self.drafts.iter().cloned());
        ops.extend(gone.map(|path| DiskOp::Remove { path }));
        ops
    }

    /// Completes a job whose operations are all done.
    ///
    /// # Errors
    /// If a file that was just written cannot be opened.
    pub fn finish(self, view: &dyn DiskView) -> Result<Done, DiskError> {
        assert!(
            self.stage == Stage::Ends,
            "a job was finished before its last step"
        );
        let mut segments = Vec::with_capacity(self.written.len());
        for (meta, directory) in self.written {
            let path = file::path(&self.dir, FileKind::Segment, meta.id);
            let reader = view.open(&path)?;
            segments.push(Segment::stored(directory, Stored::new(path, reader)));
        }
        Ok(Done {
            replaced: self.replaced,
            segments,
            manifest: self.manifest,
            hinted: self.hints.files,
            written_bytes: self.written_bytes,
            wrote_index: self.wrote_index,
        })
    }
}

/// Whether a bit is set, in a set that may be shorter.
#[inline]
pub(crate) fn bit(bits: &[u64], at: usize) -> bool {
    bits.get(at / 64)
        .is_some_and(|word| word & (1 << (at % 64)) != 0)
}
