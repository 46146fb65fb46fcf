//! Space on the disk for the values of a snapshot, until they are in the store.

use crate::drafts::DraftWriter;
use crate::system::create_new;
use crate::view::OpenFile;
use crate::{LateWrites, Roots, SnapshotSpace, disk_error};
use bytes::Bytes;
use std::fs;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use tenet_base::disk::{DiskError, Drafts, FilePath, FileReader, Scratch};
use tenet_base::sizes::STORE_UNSYNCED_BYTES_MAX;

/// An unlinked file, which disappears with its last reader or the process.
#[derive(Debug)]
pub struct ScratchFile {
    file: Arc<OpenFile>,
    len_bytes: u64,
    /// What the member can spare, if it is running.
    space: Option<SnapshotSpace>,
    /// What takes the values instead, until it fails.
    drafts: Option<DraftWriter>,
    /// Why it takes no more values in any form: a draft was lost, or the space is used up.
    failed: Option<DiskError>,
}

impl ScratchFile {
    /// Creates a file at `path` and unlinks it.
    ///
    /// # Errors
    /// If the file cannot be created or unlinked.
    pub fn create(path: &Path) -> io::Result<Self> {
        let file = create_new(path)?.into();
        fs::remove_file(path)?;
        let path = FilePath::new("scratch");
        Ok(ScratchFile {
            file: Arc::new(OpenFile { path, file }),
            len_bytes: 0,
            space: None,
            drafts: None,
            failed: None,
        })
    }

    /// For the running member with these files, whose store takes drafts. No more than
    /// `cached_bytes_max` of them stay in the page cache. The caller must wait for `writes` before
    /// the member gets the state.
    pub fn of_member(self, roots: Roots, cached_bytes_max: u64, writes: &LateWrites) -> Self {
        let space = SnapshotSpace::new(roots.data_dir.clone());
        let drafts = DraftWriter::of_member(roots, cached_bytes_max, writes.clone());
        ScratchFile {
            space: Some(space),
            drafts: Some(drafts),
            ..self
        }
    }

    /// For a file in the data directory of a running member, which must not take the space that it needs.
    #[must_use]
    pub fn beside_member(self, data_dir: std::path::PathBuf) -> Self {
        let space = Some(SnapshotSpace::new(data_dir));
        ScratchFile { space, ..self }
    }

    /// For the first store of a member that is not running. Drafts go into `dir`, on the file system of that
    /// store, and the caller must wait for `writes` before it flushes.
    ///
    /// # Errors
    /// If no file can be created there.
    pub fn staged(roots: &Roots, dir: FilePath, writes: &LateWrites) -> io::Result<Self> {
        let file = Self::create(&roots.locate(&dir.join("scratch")))?;
        Ok(ScratchFile {
            drafts: Some(DraftWriter::staged(roots.clone(), dir, writes.clone())),
            ..file
        })
    }

    /// Checks that so many more bytes may be written to `path`.
    fn admit(&mut self, path: &FilePath, bytes: usize) -> Result<(), DiskError> {
        if let (None, Some(space)) = (&self.failed, &mut self.space)
            && let Err(error) = space.take(bytes as u64)
        {
            self.failed = Some(disk_error("write", path.clone(), &error));
        }
        self.failed.clone().map_or(Ok(()), Err)
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let offset = self.len_bytes;
        self.file.file.write_all_at(bytes, offset)?;
        self.len_bytes += bytes.len() as u64;
        let step = |bytes: u64| bytes / STORE_UNSYNCED_BYTES_MAX;
        // Otherwise the system writes gigabytes at once, and a running member's log waits for them.
        if self.space.is_some() && step(self.len_bytes) > step(offset) {
            self.file.file.sync_data()?;
        }
        Ok(())
    }
}

impl Scratch for ScratchFile {
    fn keep(&mut self, bytes: &[u8]) -> Result<(Arc<dyn FileReader>, u64), DiskError> {
        self.admit(&self.file.path.clone(), bytes.len())?;
        let offset = self.len_bytes;
        let written = self.append(bytes);
        written.map_err(|error| disk_error("write", self.file.path.clone(), &error))?;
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
        self.admit(dir, pieces.iter().map(Bytes::len).sum())?;
        let drafts = self.drafts.take().expect("it has offered drafts");
        let draft = drafts.write(dir, pieces).inspect_err(|error| {
            self.failed = drafts.wait().err();
            if self.failed.is_none() {
                tracing::warn!(
                    path = %error.path,
                    error = error.reason,
                    "failed to write values as files of the store; they will be copied, \
                     which needs twice the space"
                );
            }
        })?;
        self.drafts = Some(drafts);
        Ok((draft.path().clone(), draft))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_a_draft_has_failed_values_are_kept_in_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let (data_dir, wal_dir) = (dir.path().to_owned(), None);
        let file = ScratchFile::create(&dir.path().join("scratch")).unwrap();
        let mut scratch = file.of_member(Roots { data_dir, wal_dir }, 0, &LateWrites::default());
        let drafts = scratch.drafts().unwrap();
        assert!(
            drafts
                .write(&FilePath::new("missing"), &["a".into()])
                .is_err()
        );
        assert!(scratch.drafts().is_none());
        let (reader, offset) = scratch.keep(b"ab").unwrap();
        assert_eq!(reader.read(offset, 2).unwrap(), "ab");
    }

    #[test]
    fn after_a_draft_was_lost_nothing_is_kept() {
        let dir = tempfile::tempdir().unwrap();
        let (data_dir, wal_dir) = (dir.path().to_owned(), None);
        let (roots, writes) = (Roots { data_dir, wal_dir }, LateWrites::default());
        let mut scratch = ScratchFile::staged(&roots, FilePath::new(""), &writes).unwrap();
        let error = disk_error("sync", FilePath::new("pipe"), &io::Error::other("broken"));
        writes.begin(move || Err(error.clone())).unwrap();
        let drafts = scratch.drafts().unwrap();
        assert!(drafts.write(&FilePath::new(""), &["a".into()]).is_err());
        assert_eq!(scratch.keep(b"ab").map(drop), writes.wait());
    }
}
