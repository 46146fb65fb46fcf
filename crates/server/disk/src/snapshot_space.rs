//! Keeps a snapshot that a member receives from taking the space that is reserved for its log and its store.
//!
//! A member that is short of that space raises NOSPACE, which stops the writes of the whole cluster. A new
//! member whose disk is too small must not do that: it rejects the snapshot instead.

use crate::system::space;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use tenet_base::disk::DiskSpace;
use tenet_base::sizes::STORE_FLUSH_BYTES;

/// Bytes of a received snapshot that are written between two looks at the free space.
const SNAPSHOT_SPACE_STEP_BYTES: u64 = 4 * 1024 * 1024;

/// The space that one file or all drafts of a snapshot may take.
#[derive(Debug)]
pub struct SnapshotSpace {
    path: PathBuf,
    /// What may be written before the next look at the free space.
    granted_bytes: u64,
}

impl SnapshotSpace {
    /// On the file system that has `path`.
    #[must_use]
    pub fn new(path: PathBuf) -> SnapshotSpace {
        // The reserve is meant for a flush, so a snapshot of that size may use it.
        let granted_bytes = STORE_FLUSH_BYTES;
        SnapshotSpace {
            path,
            granted_bytes,
        }
    }

    /// Counts bytes that are about to be written.
    ///
    /// # Errors
    /// If they do not fit beside the reserve. Where the free space is not known, they do.
    pub fn take(&mut self, bytes: u64) -> io::Result<()> {
        self.take_with(bytes, space)
    }

    fn take_with(
        &mut self,
        bytes: u64,
        look: impl FnOnce(&Path) -> io::Result<DiskSpace>,
    ) -> io::Result<()> {
        if bytes > self.granted_bytes {
            let wanted_bytes = bytes.max(SNAPSHOT_SPACE_STEP_BYTES);
            // Some file systems report zero for all sizes.
            if let Ok(found) = look(&self.path)
                && found.capacity_bytes > 0
                && tenet_member::spare_bytes(found) < wanted_bytes
            {
                let text = "no space left but the reserve of the member";
                return Err(io::Error::new(ErrorKind::StorageFull, text));
            }
            self.granted_bytes = wanted_bytes;
        }
        self.granted_bytes -= bytes;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// Writes up to a GiB in pieces, and returns how many MiB were admitted.
    fn taken_mib(free_mib: u64, capacity_mib: u64) -> u64 {
        let mut space = SnapshotSpace::new(PathBuf::new());
        let admitted = (0..1_024).take_while(|written_mib| {
            let found = DiskSpace {
                free_bytes: free_mib.saturating_sub(*written_mib) * MIB,
                capacity_bytes: capacity_mib * MIB,
                file_system: 1,
            };
            space.take_with(MIB, |_| Ok(found)).is_ok()
        });
        admitted.count() as u64
    }

    #[test]
    fn a_snapshot_leaves_the_reserve_unless_it_is_as_small_as_a_flush() {
        // Reserve and ballast are an eighth each of so small a file system.
        assert_eq!(taken_mib(160, 160), 120);
        assert_eq!(taken_mib(10, 160), STORE_FLUSH_BYTES / MIB);
    }

    #[test]
    fn a_file_system_of_unknown_size_takes_everything() {
        assert_eq!(taken_mib(0, 0), 1_024);
        let dir = tempfile::tempdir().unwrap();
        let take_all = |path| SnapshotSpace::new(path).take(u64::MAX);
        take_all(dir.path().join("missing")).unwrap();
        let error = take_all(dir.path().to_owned()).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::StorageFull);
    }
}
