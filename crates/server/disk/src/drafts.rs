//! Writes the values of a snapshot as drafts of the store's segments, each while the next is made.
//!
//! Invariants: a draft is read only when it has been written. Whoever flushes the drafts waits for their
//! [`LateWrites`] first. What can be foreseen, a lack of space or of hard links, fails at once, so that the
//! values can go elsewhere.

use crate::closer::ClosedLater;
use crate::system::{create_new, reserve};
use crate::view::OpenFile;
use crate::{LateWrites, Roots, disk_error};
use bytes::Bytes;
use parking_lot::Mutex;
use rustix::fs::{Advice, fadvise};
use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use tenet_base::disk::{DRAFT_ENDING, DiskError, FilePath, FileReader};
use tenet_base::sizes::STORE_UNSYNCED_BYTES_MAX;

/// The newest values of a received snapshot that are left in the page cache. All of a large one would
/// push out everything else that the machine uses.
const SNAPSHOT_CACHED_BYTES_MAX: u64 = 1024 * 1024 * 1024;

/// The number of the next draft. Those of an earlier process are removed at the start.
static NEXT_DRAFT: AtomicU64 = AtomicU64::new(0);

/// The drafts of one snapshot.
#[derive(Debug)]
pub(crate) struct DraftWriter {
    roots: Roots,
    purpose: Purpose,
    writes: LateWrites,
    cached: Arc<Mutex<Cached>>,
}

#[derive(Clone, Debug)]
enum Purpose {
    /// Drafts are synced in small steps, since a log may wait behind each. That takes long, so the
    /// other thread writes them too.
    RunningMember,
    /// Nothing else uses the disk, so a draft is written while the last is synced.
    FirstStore { drafts_dir: FilePath },
}

impl DraftWriter {
    /// For a running member. No more than `cached_bytes_max` stay in the page cache.
    pub(crate) fn of_member(roots: Roots, cached_bytes_max: u64, writes: LateWrites) -> Self {
        DraftWriter {
            roots,
            purpose: Purpose::RunningMember,
            writes,
            cached: Cached::new(cached_bytes_max),
        }
    }

    /// For the first store of a member that is not running. `drafts_dir` is on its file system.
    pub(crate) fn staged(roots: Roots, drafts_dir: FilePath, writes: LateWrites) -> Self {
        DraftWriter {
            roots,
            purpose: Purpose::FirstStore { drafts_dir },
            writes,
            cached: Cached::new(u64::MAX),
        }
    }

    /// Begins a draft for the store in `dir`. Fails also if an earlier one has.
    pub(crate) fn write(&self, dir: &FilePath, pieces: &[Bytes]) -> Result<Arc<Draft>, DiskError> {
        let dir = match &self.purpose {
            Purpose::FirstStore { drafts_dir } => drafts_dir,
            Purpose::RunningMember => dir,
        };
        let number = NEXT_DRAFT.fetch_add(1, Ordering::Relaxed);
        let path = dir.join(&format!("{number}{DRAFT_ENDING}"));
        let created = self.create(path.clone(), pieces);
        let (writer, draft) = created.map_err(|error| disk_error("write", path, &error))?;
        let (writer, draft) = (Arc::new(writer), Arc::new(draft));
        let (purpose, cached) = (self.purpose.clone(), Arc::clone(&self.cached));
        let (pieces, finished) = (pieces.to_vec(), Arc::clone(&draft));
        self.writes.begin(move || {
            finished.finish(&writer, &pieces, &purpose)?;
            cached.lock().add(Arc::clone(&finished));
            Ok(())
        })?;
        Ok(draft)
    }

    /// Waits for the drafts so far, and returns the error of the first that has failed.
    pub(crate) fn wait(&self) -> Result<(), DiskError> {
        self.writes.wait()
    }

    /// Does the part that is not left to the other thread. Returns the descriptor for writing.
    fn create(&self, path: FilePath, pieces: &[Bytes]) -> io::Result<(File, Draft)> {
        let full = self.roots.locate(&path);
        let mut writer = create_new(&full)?;
        let file = ClosedLater::temporary(File::open(&full)?, full.clone());
        // The store takes it by a hard link, which not every file system has.
        let link = full.with_extension(format!("link{DRAFT_ENDING}"));
        fs::hard_link(full, &link)?;
        fs::remove_file(link)?;
        let len_bytes = pieces.iter().map(|piece| piece.len() as u64).sum();
        match self.purpose {
            Purpose::RunningMember => reserve(&writer, len_bytes)?,
            Purpose::FirstStore { .. } => pieces.iter().try_for_each(|p| writer.write_all(p))?,
        }
        let draft = Draft {
            reader: OpenFile { path, file },
            len_bytes,
            written: OnceLock::new(),
        };
        Ok((writer, draft))
    }
}

/// A draft that may still be on its way to the disk.
#[derive(Debug)]
pub(crate) struct Draft {
    reader: OpenFile,
    len_bytes: u64,
    written: OnceLock<Result<(), DiskError>>,
}

impl Draft {
    pub(crate) fn path(&self) -> &FilePath {
        &self.reader.path
    }

    /// Makes it durable. `writer` must be the descriptor for all its writes, or an error could be missed.
    fn finish(&self, writer: &File, pieces: &[Bytes], purpose: &Purpose) -> Result<(), DiskError> {
        let written = match purpose {
            Purpose::RunningMember => self.write_in_steps(writer, pieces),
            Purpose::FirstStore { .. } => writer.sync_data().map_err(self.failed("sync")),
        };
        self.written.get_or_init(|| written).clone()
    }

    fn write_in_steps(&self, mut writer: &File, pieces: &[Bytes]) -> Result<(), DiskError> {
        let mut unsynced_bytes = 0;
        for piece in pieces {
            if unsynced_bytes >= STORE_UNSYNCED_BYTES_MAX {
                writer.sync_data().map_err(self.failed("sync"))?;
                unsynced_bytes = 0;
            }
            writer.write_all(piece).map_err(self.failed("write"))?;
            unsynced_bytes += piece.len() as u64;
        }
        writer.sync_data().map_err(self.failed("sync"))
    }

    fn failed(&self, operation: &'static str) -> impl Fn(io::Error) -> DiskError {
        move |error| disk_error(operation, self.path().clone(), &error)
    }

    fn wait(&self) -> Result<&OpenFile, DiskError> {
        self.written.wait().clone().map(|()| &self.reader)
    }
}

impl FileReader for Draft {
    fn read(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.wait()?.read(offset, len)
    }

    fn read_once(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.wait()?.read_once(offset, len)
    }

    fn read_cached(&self, offset: u64, len: usize) -> Result<Option<Bytes>, DiskError> {
        match self.written.get() {
            Some(_) => self.wait()?.read_cached(offset, len),
            None => Ok(None),
        }
    }
}

/// The drafts that are left in the page cache.
#[derive(Debug)]
struct Cached {
    oldest_first: VecDeque<Arc<Draft>>,
    bytes_max: u64,
}

impl Cached {
    fn new(bytes_max: u64) -> Arc<Mutex<Cached>> {
        Arc::new(Mutex::new(Cached {
            oldest_first: VecDeque::new(),
            bytes_max: bytes_max.min(SNAPSHOT_CACHED_BYTES_MAX),
        }))
    }

    /// Adds a draft that is synced, and evicts the oldest until the rest is within the limit.
    fn add(&mut self, draft: Arc<Draft>) {
        self.oldest_first.push_back(draft);
        let mut bytes: u64 = self.oldest_first.iter().map(|draft| draft.len_bytes).sum();
        while bytes > self.bytes_max
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            // An error is harmless.
            let _ = fadvise(&*oldest.reader.file, 0, None, Advice::DontNeed);
            bytes -= oldest.len_bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;
    use std::time::{Duration, Instant};

    /// One for each purpose.
    fn writers(dir: &Path) -> [DraftWriter; 2] {
        let (data_dir, wal_dir) = (dir.to_owned(), None);
        let roots = Roots { data_dir, wal_dir };
        [
            DraftWriter::of_member(roots.clone(), 5, LateWrites::default()),
            DraftWriter::staged(roots, FilePath::new(""), LateWrites::default()),
        ]
    }

    #[test]
    fn a_draft_goes_with_its_reader_and_a_link_to_it_stays() {
        let dir = tempfile::tempdir().unwrap();
        for writer in writers(dir.path()) {
            let draft = writer.write(&FilePath::new(""), &["ab".into(), "cd".into()]);
            let draft = draft.unwrap();
            assert_eq!(draft.read(1, 2).unwrap(), "bc");
            let link = dir.path().join("segment");
            fs::hard_link(dir.path().join(draft.path().as_str()), &link).unwrap();
            drop((draft, writer));
            let began = Instant::now();
            while fs::read_dir(dir.path()).unwrap().count() > 1 {
                assert!(began.elapsed() < Duration::from_secs(60), "it stays");
                std::thread::sleep(Duration::from_millis(1));
            }
            assert_eq!(fs::read(&link).unwrap(), b"abcd");
            fs::remove_file(link).unwrap();
        }
    }

    #[test]
    fn a_reader_waits_until_the_draft_is_written() {
        let dir = tempfile::tempdir().unwrap();
        let ([writer, _], pieces) = (writers(dir.path()), ["abcd".into()]);
        let (file, draft) = writer.create(FilePath::new("0.draft"), &pieces).unwrap();
        assert_eq!(draft.read_cached(0, 4), Ok(None));
        std::thread::scope(|scope| {
            let reads = [Draft::read, Draft::read_once].map(|read| {
                let draft = &draft;
                scope.spawn(move || read(draft, 0, 4))
            });
            // A reader that does not wait finds zeros meanwhile.
            std::thread::sleep(Duration::from_millis(20));
            draft.finish(&file, &pieces, &writer.purpose).unwrap();
            for read in reads {
                assert_eq!(read.join().unwrap().unwrap(), "abcd");
            }
        });
    }

    #[test]
    fn a_draft_that_could_not_be_written_cannot_be_read() {
        let dir = tempfile::tempdir().unwrap();
        let ([writer, _], pieces) = (writers(dir.path()), ["abcd".into()]);
        let (_, draft) = writer.create(FilePath::new("0.draft"), &pieces).unwrap();
        let read_only = File::open(dir.path().join("0.draft")).unwrap();
        let failed = draft.finish(&read_only, &pieces, &writer.purpose);
        assert_eq!(failed.clone().unwrap_err().operation, "write");
        assert_eq!(draft.read(0, 4), Err(failed.unwrap_err()));
        assert!(draft.read_cached(0, 4).is_err());
    }

    #[test]
    fn a_failed_sync_is_reported_as_such() {
        let (dir, pieces) = (tempfile::tempdir().unwrap(), ["abcd".into()]);
        // A pipe takes writes, but no sync.
        let (_reader, pipe) = io::pipe().unwrap();
        let pipe = File::from(std::os::fd::OwnedFd::from(pipe));
        for (writer, name) in writers(dir.path()).iter().zip(["0.draft", "1.draft"]) {
            let (_, draft) = writer.create(FilePath::new(name), &pieces).unwrap();
            let error = draft.finish(&pipe, &pieces, &writer.purpose).unwrap_err();
            assert_eq!((error.operation, error.path.as_str()), ("sync", name));
        }
    }

    #[test]
    fn only_the_newest_drafts_are_left_in_the_cache_and_all_can_be_read() {
        let dir = tempfile::tempdir().unwrap();
        let [writer, _] = writers(dir.path());
        let write = |text: &'static str| writer.write(&FilePath::new(""), &[text.into()]);
        let drafts = ["a", "bb", "ccc"].map(|text| write(text).unwrap());
        writer.writes.wait().unwrap();
        let cached = &writer.cached.lock().oldest_first;
        assert!(cached.iter().map(|draft| draft.len_bytes).eq([2, 3]));
        assert_eq!(drafts[0].read(0, 1).unwrap(), "a");
    }
}
