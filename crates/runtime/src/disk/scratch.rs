//! Space on the disk for the values of a snapshot, until they are in the store.

use super::closer::ClosedLater;
use super::view::OpenFile;
use super::{LateSyncs, Roots, disk_error};
use bytes::Bytes;
use rustix::fs::{Advice, fadvise};
use std::collections::VecDeque;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tenet_base::disk::{DRAFT_ENDING, DiskError, Drafts, FilePath, FileReader, Scratch};
use tenet_base::limits::{SNAPSHOT_CACHED_BYTES_MAX, STORE_UNSYNCED_BYTES_MAX};

/// The number of the next draft. Those of an earlier process are removed at the start.
static NEXT_DRAFT: AtomicU64 = AtomicU64::new(0);

/// An unlinked file, which disappears with its last reader or the process.
#[derive(Debug)]
pub(crate) struct ScratchFile {
    file: Arc<OpenFile>,
    len_bytes: u64,
    purpose: Purpose,
    /// Where drafts are written instead, until one fails.
    drafts: Option<Roots>,
    /// The drafts that are left in the page cache, oldest first, with their bytes.
    cached: VecDeque<(Arc<OpenFile>, u64)>,
    cached_bytes_max: u64,
}

/// Where the values go in the end.
#[derive(Debug)]
enum Purpose {
    /// They are only read, or copied.
    Temporary,
    RunningMember,
    FirstStore {
        drafts_dir: FilePath,
        syncs: LateSyncs,
    },
}

impl ScratchFile {
    /// Creates a file at `path` and unlinks it.
    ///
    /// # Errors
    /// If the file cannot be created or unlinked.
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let file = create_new(path)?.into();
        fs::remove_file(path)?;
        let path = FilePath::new("scratch");
        Ok(ScratchFile {
            file: Arc::new(OpenFile { path, file }),
            len_bytes: 0,
            purpose: Purpose::Temporary,
            drafts: None,
            cached: VecDeque::new(),
            cached_bytes_max: SNAPSHOT_CACHED_BYTES_MAX,
        })
    }

    /// For the running member with these files, whose store takes drafts. All is synced in small
    /// steps: otherwise the system writes gigabytes at once, and the log waits for them.
    /// No more than `cached_bytes_max` of the drafts stay in the page cache.
    pub(crate) fn of_member(self, roots: Roots, cached_bytes_max: u64) -> Self {
        ScratchFile {
            purpose: Purpose::RunningMember,
            drafts: Some(roots),
            cached_bytes_max: cached_bytes_max.min(SNAPSHOT_CACHED_BYTES_MAX),
            ..self
        }
    }

    /// For the first store of a member that is not running. Drafts go into `dir`, on the file system of that
    /// store, and the caller must wait for `syncs` before it flushes.
    ///
    /// # Errors
    /// If no file can be created there.
    pub(crate) fn staged(roots: &Roots, dir: FilePath, syncs: &LateSyncs) -> io::Result<Self> {
        let file = Self::create(&roots.locate(&dir.join("scratch")))?;
        Ok(ScratchFile {
            drafts: Some(roots.clone()),
            purpose: Purpose::FirstStore {
                drafts_dir: dir,
                syncs: syncs.clone(),
            },
            ..file
        })
    }

    /// Writes a draft and opens it for reading.
    fn write_draft(
        &self,
        roots: &Roots,
        path: &FilePath,
        pieces: &[Bytes],
    ) -> io::Result<ClosedLater> {
        let full = roots.locate(path);
        let writer = create_new(&full)?;
        let reader = ClosedLater::segment(File::open(&full)?, Some(full.clone()))?;
        // The store takes it by a hard link, which not every file system has.
        let link = full.with_extension(format!("link{DRAFT_ENDING}"));
        fs::hard_link(full, &link)?;
        fs::remove_file(link)?;
        let mut len_bytes = 0;
        for piece in pieces {
            append(&writer, &mut len_bytes, piece, &self.purpose)?;
        }
        // No other descriptor would be told of an error once this one is closed.
        match &self.purpose {
            Purpose::FirstStore { syncs, .. } => syncs.begin(path.clone(), writer),
            _ => writer.sync_data()?,
        }
        Ok(reader)
    }

    /// Drops the oldest drafts from the page cache until the rest is within the limit.
    fn limit_cached(&mut self) {
        let mut bytes: u64 = self.cached.iter().map(|(_, bytes)| bytes).sum();
        while bytes > self.cached_bytes_max
            && let Some((oldest, its_bytes)) = self.cached.pop_front()
        {
            // An error is harmless.
            let _ = fadvise(&*oldest.file, 0, None, Advice::DontNeed);
            bytes -= its_bytes;
        }
    }
}

impl Scratch for ScratchFile {
    fn keep(&mut self, bytes: &[u8]) -> Result<(Arc<dyn FileReader>, u64), DiskError> {
        let offset = self.len_bytes;
        let OpenFile { path, file } = &*self.file;
        let written = append(file, &mut self.len_bytes, bytes, &self.purpose);
        written.map_err(|error| disk_error("write", path.clone(), &error))?;
        Ok((Arc::clone(&self.file) as _, offset))
    }

    fn drafts(&mut self) -> Option<&mut dyn Drafts> {
        self.drafts.is_some().then_some(self)
    }
}

impl Drafts for ScratchFile {
    fn write(
        &mut self,
        dir: &FilePath,
        pieces: &[Bytes],
    ) -> Result<(FilePath, Arc<dyn FileReader>), DiskError> {
        let roots = self.drafts.take().expect("it has offered drafts");
        let number = NEXT_DRAFT.fetch_add(1, Ordering::Relaxed);
        let dir = match &self.purpose {
            Purpose::FirstStore { drafts_dir, .. } => drafts_dir,
            _ => dir,
        };
        let path = dir.join(&format!("{number}{DRAFT_ENDING}"));
        let file = self.write_draft(&roots, &path, pieces).map_err(|error| {
            tracing::warn!(
                %path,
                %error,
                "failed to write values as files of the store; they will be copied, \
                 which needs twice the space"
            );
            disk_error("write", path.clone(), &error)
        })?;
        self.drafts = Some(roots);
        let draft = Arc::new(OpenFile { path, file });
        let bytes = pieces.iter().map(|piece| piece.len() as u64).sum();
        self.cached.push_back((Arc::clone(&draft), bytes));
        self.limit_cached();
        Ok((draft.path.clone(), draft))
    }
}

fn create_new(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    let options = options.read(true).write(true).create_new(true);
    options.mode(0o600).open(path)
}

fn append(file: &File, len_bytes: &mut u64, bytes: &[u8], purpose: &Purpose) -> io::Result<()> {
    let offset = *len_bytes;
    file.write_all_at(bytes, offset)?;
    *len_bytes += bytes.len() as u64;
    let step = |bytes: u64| bytes / STORE_UNSYNCED_BYTES_MAX;
    if matches!(purpose, Purpose::RunningMember) && step(*len_bytes) > step(offset) {
        file.sync_data()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, Instant};

    fn scratch(dir: &Path) -> ScratchFile {
        let file = ScratchFile::create(&dir.join("scratch")).unwrap();
        let roots = Roots {
            data_dir: dir.to_owned(),
            wal_dir: None,
        };
        file.of_member(roots, 5)
    }

    #[test]
    fn a_draft_goes_with_its_reader_and_a_link_to_it_stays() {
        let dir = tempfile::tempdir().unwrap();
        let mut scratch = scratch(dir.path());
        let drafts = scratch.drafts().unwrap();
        let written = drafts.write(&FilePath::new(""), &["ab".into(), "cd".into()]);
        let (path, reader) = written.unwrap();
        assert_eq!(reader.read(1, 2).unwrap(), "bc");
        let link = dir.path().join("segment");
        fs::hard_link(dir.path().join(path.as_str()), &link).unwrap();
        drop((reader, scratch));
        let began = Instant::now();
        while fs::read_dir(dir.path()).unwrap().count() > 1 {
            assert!(began.elapsed() < Duration::from_secs(60), "it stays");
            std::thread::sleep(Duration::from_millis(1));
        }
        assert_eq!(fs::read(link).unwrap(), b"abcd");
    }

    #[test]
    fn only_the_newest_drafts_are_left_in_the_cache_and_all_can_be_read() {
        let dir = tempfile::tempdir().unwrap();
        let mut scratch = scratch(dir.path());
        let readers = ["a", "bb", "ccc"].map(|text| {
            let written = scratch.write(&FilePath::new(""), &[text.into()]);
            written.unwrap().1
        });
        assert!(scratch.cached.iter().map(|(_, bytes)| *bytes).eq([2, 3]));
        assert_eq!(readers[0].read(0, 1).unwrap(), "a");
    }

    #[test]
    fn after_a_draft_has_failed_values_are_kept_in_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let mut scratch = scratch(dir.path());
        let drafts = scratch.drafts().unwrap();
        assert!(drafts.write(&FilePath::new("missing"), &[]).is_err());
        assert!(scratch.drafts().is_none());
        let (reader, offset) = scratch.keep(b"ab").unwrap();
        assert_eq!(reader.read(offset, 2).unwrap(), "ab");
    }
}
