//! Disk operations on the real file system, run in order on the calling thread.
//!
//! Each actor that writes has its own thread and its own [`RealDisk`], so `submit` blocks until the
//! operations are done, and the completion is fetched afterwards. Files stay open until they are
//! closed or removed.
//!
//! Paths are relative to the data directory, except that paths below `member/wal` are mapped to the
//! WAL directory (`--wal-dir`) if there is one.

mod closer;
mod cores;
mod drafts;
mod late_writes;
mod lock_holder;
mod memory;
mod metrics;
mod pacer;
mod scratch;
mod segment;
mod snapshot_space;
mod system;
#[cfg(test)]
mod tests;
mod view;

pub use closer::remove_large_file;
pub use cores::RealCores;
pub use late_writes::LateWrites;
pub use pacer::Pacer;
pub use scratch::ScratchFile;
pub use snapshot_space::SnapshotSpace;
pub use system::raise_descriptor_limit;
pub use system::{ignore_missing, space, uninterrupted};

pub use lock_holder::lock_holder;
pub use memory::cached_bytes_max;
pub use metrics::DiskMetrics;

use rustix::fs::{Advice, fadvise};
use rustix::io::Errno;
use segment::OpenSegment;
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;
use system::{create_dir, lock, reserve};
use tenet_base::disk::{Completion, Disk, DiskError, DiskOp, DiskView, FilePath, Token};

/// Free space above which old indexes and segments of the WAL are freed in the background: far above the
/// reserve.
const SPACE_AMPLE_BYTES: u64 = 2 * 1024 * 1024 * 1024;

/// The part of the data directory that `--wal-dir` moves elsewhere.
const WAL_DIR: &str = "member/wal";
const MEMBER_DIR: &str = "member";
/// The extension of the store's index files.
const INDEX_ENDING: &str = ".index";

/// Where the files of a member are.
#[derive(Clone, Debug)]
pub struct Roots {
    /// `--data-dir`.
    pub data_dir: PathBuf,
    /// `--wal-dir`.
    pub wal_dir: Option<PathBuf>,
}

impl Roots {
    /// The real path of a file.
    pub fn locate(&self, path: &FilePath) -> PathBuf {
        let text = path.as_str();
        if let (Some(wal_dir), Some(rest)) = (&self.wal_dir, text.strip_prefix(WAL_DIR)) {
            // `rest` is empty or "/name".
            let mut full = wal_dir.clone().into_os_string();
            full.push(rest);
            return PathBuf::from(full);
        }
        self.data_dir.join(text)
    }
}

/// The open files of a member, and the results of completed operations.
#[derive(Debug)]
pub struct RealDisk {
    roots: Roots,
    open: BTreeMap<FilePath, File>,
    completions: Vec<Completion>,
    metrics: Arc<DiskMetrics>,
    sync: bool,
    pacer: Pacer,
    segment: Option<OpenSegment>,
    /// Whether each write to the WAL has only zeros behind it.
    only_appends: bool,
    /// With more free space than this, segments of the WAL and indexes are freed in the background.
    ample_bytes: u64,
}

impl RealDisk {
    /// A disk over `roots`. Without `sync` nothing is made durable (`--unsafe-no-fsync`).
    pub fn new(roots: Roots, metrics: Arc<DiskMetrics>, sync: bool) -> Self {
        RealDisk {
            roots,
            open: BTreeMap::new(),
            completions: Vec::new(),
            metrics,
            sync,
            pacer: Pacer::default(),
            segment: None,
            only_appends: false,
            ample_bytes: SPACE_AMPLE_BYTES,
        }
    }

    /// The same disk for a running member. Its fsyncs of the WAL set the rate of `pacer`, and its
    /// deletions pay there.
    #[must_use]
    pub fn paced_by(self, pacer: Pacer) -> Self {
        RealDisk { pacer, ..self }
    }

    /// The same disk for a WAL that is repaired, so that it has only zeros behind each write.
    pub fn for_appends(self) -> Self {
        RealDisk {
            segment: None,
            only_appends: true,
            ..self
        }
    }

    /// The completions of all submissions so far.
    pub fn take_completions(&mut self) -> Vec<Completion> {
        std::mem::take(&mut self.completions)
    }

    /// Prepares the space behind the last append to the WAL. Called when no waiter depends on it.
    pub fn zero_ahead(&mut self) -> Result<(), DiskError> {
        let Some(segment) = &mut self.segment else {
            return Ok(());
        };
        let zeroed = segment.zero_ahead();
        zeroed.map_err(|error| disk_error("write", segment.path().clone(), &error))
    }

    /// Runs operations and returns their result, for the start of a member.
    pub fn run(&mut self, ops: Vec<DiskOp>) -> Result<(), DiskError> {
        ops.into_iter().try_for_each(|op| self.execute(op))
    }

    fn execute(&mut self, op: DiskOp) -> Result<(), DiskError> {
        let (operation, path) = describe(&op);
        self.perform(op)
            .map_err(|error| disk_error(operation, path, &error))
    }

    fn perform(&mut self, op: DiskOp) -> io::Result<()> {
        match op {
            DiskOp::CreateDir { path } => create_dir(&self.roots.locate(&path)),
            DiskOp::Create {
                path,
                reserve_bytes,
            } => self.create(path, reserve_bytes),
            DiskOp::Write { path, offset, data } if path.as_str().starts_with(WAL_DIR) => {
                self.write_wal(&path, offset, &data)
            }
            DiskOp::Write { path, offset, data } => self.file(&path)?.write_all_at(&data, offset),
            DiskOp::SetLen { path, len } => {
                // Zeros would make the file longer again.
                if let Some(segment) = self.segment.take_if(|segment| *segment.path() == path) {
                    segment.cache_last_block(self.file(&path)?)?;
                }
                self.file(&path)?.set_len(len)
            }
            DiskOp::SyncData { path } => self.sync_data(&path),
            DiskOp::SyncDir { path } => self.sync_dir(&path),
            DiskOp::Rename { from, to } => self.rename(&from, to),
            DiskOp::Link { from, to } => {
                fs::hard_link(self.roots.locate(&from), self.roots.locate(&to))
            }
            DiskOp::Remove { path } => self.remove(&path),
            DiskOp::RemoveDir { path } => {
                ignore_missing(fs::remove_dir_all(self.roots.locate(&path)))
            }
            DiskOp::Lock { path } => lock(self.file(&path)?),
            DiskOp::Close { path } => {
                self.open.remove(&path);
                Ok(())
            }
        }
    }

    fn create(&mut self, path: FilePath, reserve_bytes: u64) -> io::Result<()> {
        let mut options = OpenOptions::new();
        options
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600);
        let full = self.roots.locate(&path);
        let file = options.open(&full)?;
        if reserve_bytes > 0
            && let Err(error) = reserve(&file, reserve_bytes)
        {
            // Part of the space may have been reserved: give it back.
            self.open.remove(&path);
            ignore_missing(fs::remove_file(full))?;
            return Err(error);
        }
        self.open.insert(path, file);
        Ok(())
    }

    fn remove(&mut self, path: &FilePath) -> io::Result<()> {
        self.open.remove(path);
        let full = self.roots.locate(path);
        // Freeing a whole segment of the WAL can take 40 ms.
        if (is_index(path) || self.only_appends) && self.has_ample_space(path) {
            return ignore_missing(remove_large_file(&full, &self.pacer));
        }
        ignore_missing(fs::remove_file(full))
    }

    fn has_ample_space(&self, path: &FilePath) -> bool {
        let space = self.space(path);
        space.is_ok_and(|space| space.free_bytes > self.ample_bytes)
    }

    fn file(&mut self, path: &FilePath) -> io::Result<&File> {
        if !self.open.contains_key(path) {
            let full = self.roots.locate(path);
            let file = OpenOptions::new().read(true).write(true).open(full)?;
            self.open.insert(path.clone(), file);
        }
        Ok(&self.open[path])
    }

    fn sync_data(&mut self, path: &FilePath) -> io::Result<()> {
        if !self.sync {
            return Ok(());
        }
        let begin = Instant::now();
        let file = self.file(path)?;
        file.sync_data()?;
        if is_index(path) {
            // An index is not read before the next start. An error is harmless.
            let _ = fadvise(file, 0, None, Advice::DontNeed);
        }
        if path.as_str().starts_with(WAL_DIR) {
            let (now, segment) = (Instant::now(), self.segment.as_mut());
            let waited = segment.map(|segment| segment.synced(path, &self.open[path]));
            let took = now - begin + waited.unwrap_or_default();
            self.metrics.wal_sync.record(took);
            self.pacer.synced(took);
        } else if tenet_store::is_commit(path) {
            self.metrics.commit.record(begin.elapsed());
        }
        Ok(())
    }

    fn write_wal(&mut self, path: &FilePath, offset: u64, data: &[u8]) -> io::Result<()> {
        self.file(path)?;
        let overwrites = |segment: &OpenSegment| segment.is_overwritten_by(path, offset);
        assert!(
            !(self.only_appends && self.segment.as_ref().is_some_and(overwrites)),
            "a write at byte {offset} of {path} would replace records that may be acknowledged"
        );
        let segment = match self.segment.take() {
            Some(segment) if segment.is_continued_by(path, offset) => segment,
            _ if self.only_appends && self.sync => {
                OpenSegment::direct(path.clone(), &self.roots.locate(path), offset)?
            }
            _ => OpenSegment::cached(path.clone(), offset),
        };
        let took = self
            .segment
            .insert(segment)
            .append(&self.open[path], data)?;
        self.metrics.wal_bytes.add(data.len() as u64);
        self.metrics.wal_write.record(took);
        Ok(())
    }

    fn sync_dir(&mut self, path: &FilePath) -> io::Result<()> {
        if !self.sync {
            return Ok(());
        }
        File::open(self.roots.locate(path))?.sync_all()?;
        // The name of a separate WAL directory is an entry of that directory's parent.
        if let (MEMBER_DIR, Some(wal_dir)) = (path.as_str(), &self.roots.wal_dir) {
            File::open(parent(wal_dir))?.sync_all()?;
        }
        Ok(())
    }

    fn rename(&mut self, from: &FilePath, to: FilePath) -> io::Result<()> {
        fs::rename(self.roots.locate(from), self.roots.locate(&to))?;
        if let Some(segment) = &mut self.segment {
            segment.follow_rename(from, &to);
        }
        // Open files stay open under their new names, so they keep their locks. This includes files
        // below a renamed directory.
        let below = format!("{from}/");
        let moved: Vec<FilePath> = self
            .open
            .keys()
            .filter(|path| *path == from || path.as_str().starts_with(&below))
            .cloned()
            .collect();
        for path in moved {
            let file = self.open.remove(&path).expect("just listed");
            let rest = &path.as_str()[from.as_str().len()..];
            self.open
                .insert(FilePath::new(&format!("{to}{rest}")), file);
        }
        Ok(())
    }
}

impl Disk for RealDisk {
    fn submit(&mut self, token: Token, ops: Vec<DiskOp>) {
        let result = self.run(ops);
        self.completions.push(Completion { token, result });
    }
}

/// Whether a file of the store holds values.
pub fn is_store_segment(name: &str) -> bool {
    matches!(
        tenet_store::parse_name(name),
        Some((tenet_store::FileKind::Segment, _))
    )
}

fn is_index(path: &FilePath) -> bool {
    path.as_str().ends_with(INDEX_ENDING)
}

fn describe(op: &DiskOp) -> (&'static str, FilePath) {
    let (operation, path) = match op {
        DiskOp::CreateDir { path } => ("create directory", path),
        DiskOp::Create { path, .. } => ("create", path),
        DiskOp::Write { path, .. } => ("write", path),
        DiskOp::SetLen { path, .. } => ("set length of", path),
        DiskOp::SyncData { path } => ("sync", path),
        DiskOp::SyncDir { path } => ("sync directory", path),
        DiskOp::Rename { from, .. } => ("rename", from),
        DiskOp::Link { from, .. } => ("link", from),
        DiskOp::Remove { path } => ("remove", path),
        DiskOp::RemoveDir { path } => ("remove directory", path),
        DiskOp::Lock { path } => ("lock", path),
        DiskOp::Close { path } => ("close", path),
    };
    (operation, path.clone())
}

fn disk_error(operation: &'static str, path: FilePath, error: &io::Error) -> DiskError {
    let no_space = matches!(
        error.kind(),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded
    );
    // File systems report their own failed checksums with the last two.
    let lost = [Errno::IO, Errno::BADMSG, Errno::UCLEAN];
    DiskError {
        is_data_lost: Errno::from_io_error(error).is_some_and(|number| lost.contains(&number)),
        operation,
        path,
        reason: error.to_string(),
        no_space,
    }
}

fn parent(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    }
}
