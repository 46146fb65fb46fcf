//! Disk operations on the real file system, run in order on the calling thread.
//!
//! Each actor that writes has its own thread and its own [`RealDisk`], so `submit` blocks until the
//! operations are done, and the completion is fetched afterwards. Files stay open until they are
//! closed or removed.
//!
//! Paths are relative to the data directory, except that paths below `member/wal` are mapped to the
//! WAL directory (`--wal-dir`) if there is one.

mod closer;
mod cold_copy;
mod late_syncs;
mod pressure;
mod scratch;
mod segment;
mod sync_steps;
mod system;
mod view;

pub use closer::remove_large_file;
pub(crate) use late_syncs::LateSyncs;
pub(crate) use pressure::LogPressure;
pub(crate) use scratch::ScratchFile;
pub use system::raise_descriptor_limit;
pub(crate) use system::{ignore_missing, uninterrupted};

use crate::metrics::DiskMetrics;
use closer::ClosedLater;
use cold_copy::NewSegment;
use rustix::fs::{Advice, fadvise};
use segment::OpenSegment;
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;
use sync_steps::SyncSteps;
use system::{create_dir, lock, reserve};
use tenet_base::disk::{Completion, Disk, DiskError, DiskOp, DiskView, FilePath, Token};
use tenet_base::limits::SPACE_AMPLE_BYTES;

/// The part of the data directory that `--wal-dir` moves elsewhere.
const WAL_DIR: &str = "member/wal";
const MEMBER_DIR: &str = "member";
/// The extension of the store's index files.
const INDEX_ENDING: &str = ".index";

/// Where the files of a member are.
#[derive(Clone, Debug)]
pub(crate) struct Roots {
    pub(crate) data_dir: PathBuf,
    pub(crate) wal_dir: Option<PathBuf>,
}

impl Roots {
    /// The real path of a file.
    pub(crate) fn locate(&self, path: &FilePath) -> PathBuf {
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
pub(crate) struct RealDisk {
    roots: Roots,
    open: BTreeMap<FilePath, File>,
    completions: Vec<Completion>,
    metrics: Arc<DiskMetrics>,
    sync: bool,
    steps: SyncSteps,
    /// The last file that was created, if it is a segment of the store.
    created: Option<NewSegment>,
    segment: Option<OpenSegment>,
    /// Whether each write to the WAL has only zeros behind it.
    only_appends: bool,
    /// With more free space than this, segments of the WAL and indexes are freed in the background.
    ample_bytes: u64,
    /// Such a segment and its directory. It must not shrink before that is synced: a loss of power could
    /// bring its name back.
    removed: Option<(File, FilePath)>,
}

impl RealDisk {
    /// A disk over `roots`. Without `sync` nothing is made durable (`--unsafe-no-fsync`).
    pub(crate) fn new(roots: Roots, metrics: Arc<DiskMetrics>, sync: bool) -> Self {
        RealDisk {
            roots,
            open: BTreeMap::new(),
            completions: Vec::new(),
            metrics,
            sync,
            steps: SyncSteps::default(),
            created: None,
            segment: None,
            only_appends: false,
            ample_bytes: SPACE_AMPLE_BYTES,
            removed: None,
        }
    }

    /// The same disk for a WAL that is repaired, so that it has only zeros behind each write. Nothing
    /// may read a segment that it removes.
    pub(crate) fn for_appends(self) -> Self {
        RealDisk {
            segment: None,
            only_appends: true,
            ..self
        }
    }

    /// The completions of all submissions so far.
    pub(crate) fn take_completions(&mut self) -> Vec<Completion> {
        std::mem::take(&mut self.completions)
    }

    /// Prepares the space behind the last append to the WAL. Called when no waiter depends on it.
    pub(crate) fn zero_ahead(&mut self) -> Result<(), DiskError> {
        let Some(segment) = &mut self.segment else {
            return Ok(());
        };
        let zeroed = segment.zero_ahead();
        zeroed.map_err(|error| disk_error("write", segment.path().clone(), &error))
    }

    /// Runs operations and returns their result, for the start of a member.
    pub(crate) fn run(&mut self, ops: Vec<DiskOp>) -> Result<(), DiskError> {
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
            DiskOp::Write { path, offset, data } => self.write(&path, offset, &data),
            DiskOp::SetLen { path, len } => {
                // Zeros would make the file longer again.
                if let Some(segment) = self.segment.take_if(|segment| *segment.path() == path) {
                    segment.cache_last_block(self.file(&path)?)?;
                }
                self.file(&path)?.set_len(len)
            }
            DiskOp::SyncData { path } => self.sync_data(&path),
            DiskOp::SyncDir { path } => {
                self.sync_dir(&path)?;
                if let Some((file, _)) = self.removed.take_if(|(_, dir)| *dir == path) {
                    drop(ClosedLater::from(file));
                }
                Ok(())
            }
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
        self.created = NewSegment::begin(&path);
        self.open.insert(path, file);
        Ok(())
    }

    fn remove(&mut self, path: &FilePath) -> io::Result<()> {
        self.open.remove(path);
        let full = self.roots.locate(path);
        if is_index(path) && self.has_ample_space(path) {
            // It may shrink at once: the durable manifest does not name it, and no view reads it.
            return ignore_missing(remove_large_file(&full));
        }
        if self.only_appends && self.has_ample_space(path) {
            // While it is open, only its name goes. Freeing a whole segment can take 40 ms.
            let file = File::options().write(true).open(&full);
            self.removed = file.ok().map(|file| (file, path.parent()));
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
        let is_cold = self.created.as_ref().is_some_and(|new| new.is_cold(path));
        let begin = Instant::now();
        let file = self.file(path)?;
        file.sync_data()?;
        if is_cold || is_index(path) {
            // An index is not read before the next start. An error is harmless.
            let _ = fadvise(file, 0, None, Advice::DontNeed);
        }
        if path.as_str().starts_with(WAL_DIR) {
            let (now, segment) = (Instant::now(), self.segment.as_mut());
            let waited = segment.map(|segment| segment.synced(path, &self.open[path]));
            let took = now - begin + waited.unwrap_or_default();
            self.metrics.wal_sync.record(took);
            self.metrics.pressure.synced(now, took);
        } else if tenet_store::is_commit(path) {
            let took = begin.elapsed();
            self.metrics.commit.record(took);
            self.steps.measured(took);
            self.steps.logged(begin, self.metrics.wal_bytes.get());
        }
        self.steps.synced();
        Ok(())
    }

    fn write(&mut self, path: &FilePath, offset: u64, data: &[u8]) -> io::Result<()> {
        // Before the write, since the caller may sync after it.
        if offset > 0 && self.steps.is_due() {
            self.sync_data(path)?;
        }
        self.steps.wrote(data.len());
        self.file(path)?.write_all_at(data, offset)
    }

    fn write_wal(&mut self, path: &FilePath, offset: u64, data: &[u8]) -> io::Result<()> {
        self.file(path)?;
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

pub(crate) fn is_store_segment(name: &str) -> bool {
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
    DiskError {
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

#[cfg(test)]
mod tests {
    use super::cold_copy::tests::fetched_bytes;
    use super::*;
    use bytes::Bytes;
    use tenet_base::limits::WAL_SEGMENT_BYTES;

    fn disk(dir: &Path) -> RealDisk {
        let roots = Roots {
            data_dir: dir.to_owned(),
            wal_dir: None,
        };
        RealDisk::new(roots, Arc::default(), true)
    }

    #[test]
    fn operations_are_done_in_order_and_read_back() {
        let dir = tempfile::tempdir().unwrap();
        let mut disk = disk(dir.path());
        let (a, b) = (FilePath::new("d/a"), FilePath::new("d/b"));
        disk.submit(
            Token(1),
            vec![
                DiskOp::CreateDir { path: a.parent() },
                DiskOp::Create {
                    path: a.clone(),
                    reserve_bytes: 8,
                },
                DiskOp::Write {
                    path: a.clone(),
                    offset: 2,
                    data: Bytes::from_static(b"xy"),
                },
                DiskOp::SyncData { path: a.clone() },
                DiskOp::Rename {
                    from: a.clone(),
                    to: b.clone(),
                },
                DiskOp::SyncDir { path: a.parent() },
            ],
        );
        assert_eq!(
            disk.take_completions(),
            vec![Completion {
                token: Token(1),
                result: Ok(())
            }]
        );
        assert_eq!(disk.list(&a.parent()).unwrap(), Some(vec!["b".to_owned()]));
        assert_eq!(
            disk.read_at(&b, 1, 100).unwrap(),
            Bytes::from_static(b"\0xy\0\0\0\0")
        );
        assert_eq!(
            (disk.len(&a).unwrap(), disk.len(&b).unwrap()),
            (None, Some(8))
        );
    }

    #[test]
    fn a_failure_stops_the_submission_and_names_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let mut disk = disk(dir.path());
        let path = FilePath::new("missing");
        disk.submit(
            Token(2),
            vec![
                DiskOp::SetLen {
                    path: path.clone(),
                    len: 1,
                },
                DiskOp::Create {
                    path: FilePath::new("never"),
                    reserve_bytes: 0,
                },
            ],
        );
        let error = disk.take_completions().remove(0).result.unwrap_err();
        assert!(
            error.to_string().starts_with("set length of missing: "),
            "{error}"
        );
        assert_eq!(disk.len(&FilePath::new("never")).unwrap(), None);
    }

    #[test]
    fn a_locked_file_is_refused_to_a_second_holder() {
        let dir = tempfile::tempdir().unwrap();
        let path = FilePath::new("segment");
        let mut first = disk(dir.path());
        let create = DiskOp::Create {
            path: path.clone(),
            reserve_bytes: 0,
        };
        first
            .run(vec![create, DiskOp::Lock { path: path.clone() }])
            .unwrap();
        let mut second = disk(dir.path());
        assert!(
            second
                .run(vec![DiskOp::Lock { path: path.clone() }])
                .is_err()
        );
        first
            .run(vec![DiskOp::Close { path: path.clone() }])
            .unwrap();
        second.run(vec![DiskOp::Lock { path }]).unwrap();
    }

    #[test]
    fn what_is_read_past_the_cache_is_what_was_written() {
        let dir = tempfile::tempdir().unwrap();
        let mut disk = disk(dir.path());
        let path = FilePath::new("file");
        let data: Vec<u8> = (0..300_000u32).map(|n| (n / 7) as u8).collect();
        let ops = vec![
            DiskOp::Create {
                path: path.clone(),
                reserve_bytes: 0,
            },
            DiskOp::Write {
                path: path.clone(),
                offset: 0,
                data: data.clone().into(),
            },
            DiskOp::SyncData { path: path.clone() },
        ];
        disk.run(ops).unwrap();
        for (offset, len) in [
            (0, 1),
            (0, 4_096),
            (1, 4_096),
            (4_095, 3),
            (100_000, 150_000),
            (299_000, 5_000),
            (300_000, 5),
            (400_000, 5),
        ] {
            let expected = &data[data.len().min(offset)..data.len().min(offset + len)];
            let found = disk.read_medium(&path, offset as u64, len).unwrap();
            assert!(found == expected, "{len} bytes from {offset}");
        }
        assert!(disk.read_medium(&FilePath::new("none"), 0, 1).is_err());
    }

    #[test]
    fn an_announcement_longer_than_a_request_of_the_disk_is_read() {
        const BYTES: usize = 48 << 20;
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("index"), vec![1; BYTES]).unwrap();
        let file = File::open(dir.path().join("index")).unwrap();
        file.sync_data().unwrap();
        fadvise(file, 0, None, Advice::DontNeed).unwrap();

        let (disk, path) = (disk(dir.path()), FilePath::new("index"));
        disk.read_ahead(&path, 0, u64::MAX);
        let before = fetched_bytes();
        assert_eq!(disk.read_at(&path, 0, BYTES).unwrap().len(), BYTES);
        assert!(fetched_bytes() - before < BYTES / 2);
    }

    /// On the file system of temporary files, and on one that lacks `DONT_CACHE`.
    #[test]
    fn every_way_of_reading_gives_the_same_bytes_and_none_reads_past_the_end() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("ostype"), "Linux\n").unwrap();
        for dir in [dir.path(), Path::new("/proc/sys/kernel")] {
            let file = disk(dir).open(&FilePath::new("ostype")).unwrap();
            assert_eq!(file.read(1, 4).unwrap(), "inux");
            assert_eq!(file.read_once(1, 4).unwrap(), "inux");
            assert!(file.read(1, 6).is_err() && file.read_once(1, 6).is_err());
        }
    }

    #[test]
    fn a_repair_of_the_wal_keeps_what_follows_and_appends_go_on_behind_it() {
        let dir = tempfile::tempdir().unwrap();
        let mut disk = disk(dir.path());
        let path = FilePath::new(WAL_DIR).join("0.wal");
        let write = |offset, data: &'static str| DiskOp::Write {
            path: path.clone(),
            offset,
            data: data.into(),
        };
        let create = DiskOp::Create {
            path: path.clone(),
            reserve_bytes: 8_192,
        };
        let wal_dir = DiskOp::CreateDir {
            path: path.parent(),
        };
        let repair = [write(0, "abcd"), write(1, "B"), write(2, "C")];
        disk.run([wal_dir, create].into_iter().chain(repair).collect())
            .unwrap();
        let mut disk = disk.for_appends();
        disk.run(vec![write(4, "ef"), write(6, "g")]).unwrap();
        assert_eq!(disk.read_at(&path, 0, 9).unwrap(), "aBCdefg\0\0");
        assert_eq!(disk.len(&path).unwrap(), Some(8_192));
    }

    #[test]
    fn a_segment_is_continued_under_its_own_new_name() {
        let dir = tempfile::tempdir().unwrap();
        let mut disk = disk(dir.path()).for_appends();
        let path = |name: &str| FilePath::new(WAL_DIR).join(name);
        fs::create_dir_all(dir.path().join(WAL_DIR)).unwrap();
        for name in ["0.tmp", "1.tmp"] {
            disk.create(path(name), 8_192).unwrap();
        }
        disk.write_wal(&path("0.tmp"), 0, b"ab").unwrap();
        disk.rename(&path("0.tmp"), path("0.wal")).unwrap();
        disk.rename(&path("1.tmp"), path("1.wal")).unwrap();
        let segment = disk.segment.as_ref().unwrap();
        assert!(segment.is_continued_by(&path("0.wal"), 2));
        disk.write_wal(&path("0.wal"), 2, b"c").unwrap();
        assert_eq!(disk.read_at(&path("0.wal"), 0, 4).unwrap(), "abc\0");
    }

    #[test]
    fn a_segment_that_is_cut_gets_its_last_block_from_memory() {
        let dir = tempfile::tempdir_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap();
        let (mut disk, path) = (
            disk(dir.path()).for_appends(),
            FilePath::new(WAL_DIR).join("0.wal"),
        );
        fs::create_dir_all(dir.path().join(WAL_DIR)).unwrap();
        disk.create(path.clone(), 8_192).unwrap();
        disk.write_wal(&path, 0, b"memory").unwrap();
        let is_direct = disk.segment.as_ref().unwrap().is_direct();
        let full = disk.roots.locate(&path);
        fs::write(&full, b"medium").unwrap();
        disk.perform(DiskOp::SetLen { path, len: 6 }).unwrap();
        assert_eq!(fs::read(&full).unwrap() == b"memory", is_direct);
    }

    fn shrinks(file: &File, patience_ms: u32) -> bool {
        (0..patience_ms).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(1));
            file.metadata().unwrap().len() < WAL_SEGMENT_BYTES
        })
    }

    /// Makes a large file, removes it, and returns it, still open.
    fn removed(disk: &mut RealDisk, path: &str) -> File {
        let path = FilePath::new(path);
        let full = disk.roots.locate(&path);
        fs::create_dir_all(parent(&full)).unwrap();
        let file = File::create(&full).unwrap();
        file.set_len(WAL_SEGMENT_BYTES).unwrap();
        disk.run(vec![DiskOp::Remove { path }]).unwrap();
        assert!(!full.exists());
        file
    }

    #[test]
    fn a_segment_is_freed_in_steps_once_its_removal_is_durable() {
        let dir = tempfile::tempdir().unwrap();
        let mut disk = disk(dir.path()).for_appends();
        disk.ample_bytes = 0;
        let segment = removed(&mut disk, "member/wal/0.wal");
        let mut shrinks_after_sync = |dir: &str, patience_ms: u32| {
            let path = FilePath::new(dir);
            disk.run(vec![DiskOp::SyncDir { path }]).unwrap();
            shrinks(&segment, patience_ms)
        };
        assert!(!shrinks_after_sync(MEMBER_DIR, 100));
        assert!(shrinks_after_sync(WAL_DIR, 30_000));
    }

    #[test]
    fn a_segment_is_freed_at_once_if_space_is_short() {
        let dir = tempfile::tempdir().unwrap();
        let mut disk = disk(dir.path()).for_appends();
        disk.ample_bytes = u64::MAX;
        removed(&mut disk, "member/wal/0.wal");
        assert!(disk.removed.is_none());
    }

    #[test]
    fn an_old_index_is_freed_in_steps_and_values_stay_readable() {
        let dir = tempfile::tempdir().unwrap();
        let mut disk = disk(dir.path());
        disk.ample_bytes = 0;
        let values = removed(&mut disk, "store/1.segment");
        let path = FilePath::new("store");
        disk.run(vec![DiskOp::SyncDir { path }]).unwrap();
        assert!(shrinks(&removed(&mut disk, "store/2.index"), 30_000));
        // The closer works in order.
        assert!(!shrinks(&values, 1));
    }

    #[test]
    fn removed_values_are_freed_in_steps_after_their_last_reader() {
        let dir = tempfile::tempdir().unwrap();
        let mut disk = disk(dir.path());
        disk.ample_bytes = 0;
        let path = FilePath::new("store/0000000000000001.segment");
        fs::create_dir(dir.path().join("store")).unwrap();
        let values = File::create(disk.roots.locate(&path)).unwrap();
        values.set_len(WAL_SEGMENT_BYTES).unwrap();
        let (first, last) = (disk.open(&path).unwrap(), disk.open(&path).unwrap());
        disk.run(vec![DiskOp::Remove { path }]).unwrap();
        drop(first);
        // The closer works in order.
        assert!(shrinks(&removed(&mut disk, "store/2.index"), 30_000));
        assert_eq!(last.read(WAL_SEGMENT_BYTES - 1, 1).unwrap(), [0][..]);
        drop(last);
        assert!(shrinks(&values, 30_000));
    }

    /// Reserves more than any file may have: reserving all free space would take it from every
    /// other user of this disk for a moment.
    #[test]
    fn a_file_for_which_there_is_no_space_is_not_left_behind() {
        let dir = tempfile::tempdir().unwrap();
        let mut disk = disk(dir.path());
        let path = FilePath::new("file");
        let room = disk.space(&path).unwrap();
        assert!(room.free_bytes > 0 && room.free_bytes <= room.capacity_bytes);
        let create = DiskOp::Create {
            path: path.clone(),
            reserve_bytes: i64::MAX as u64,
        };
        let error = disk.run(vec![create]).unwrap_err();
        assert_eq!(error.operation, "create");
        assert_eq!(disk.len(&path).unwrap(), None);
    }

    #[test]
    fn a_full_disk_and_a_full_quota_are_distinguished_from_other_failures() {
        for (errno, no_space) in [
            (nix::libc::ENOSPC, true),
            (nix::libc::EDQUOT, true),
            (nix::libc::EIO, false),
        ] {
            let error = io::Error::from_raw_os_error(errno);
            let error = disk_error("write", FilePath::new("file"), &error);
            assert_eq!(error.no_space, no_space, "{error}");
        }
    }

    #[test]
    fn paths_of_the_wal_are_mapped_to_its_own_directory() {
        let roots = Roots {
            data_dir: "/data".into(),
            wal_dir: Some(PathBuf::from("/fast/log")),
        };
        let at = |path: &str| {
            roots
                .locate(&FilePath::new(path))
                .to_str()
                .unwrap()
                .to_owned()
        };
        assert_eq!(at("member/wal/0.wal"), "/fast/log/0.wal");
        assert_eq!(at("member/wal.tmp/0.wal"), "/fast/log.tmp/0.wal");
        assert_eq!(at("member/store/x"), "/data/member/store/x");
    }
}
