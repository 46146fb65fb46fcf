//! Keeps a snapshot that a member receives from taking the space that is reserved for its log and its store.
//!
//! A member that is short of that space raises NOSPACE, which stops the writes of the whole cluster. A new
//! member whose disk is too small must not do that: it rejects the snapshot instead.

use super::system::space;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use tenet_base::limits::{SNAPSHOT_SPACE_STEP_BYTES, STORE_FLUSH_BYTES};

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
        if bytes > self.granted_bytes {
            let wanted_bytes = bytes.max(SNAPSHOT_SPACE_STEP_BYTES);
            if let Ok(found) = space(&self.path)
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

    #[test]
    fn a_disk_without_spare_space_takes_only_as_much_as_a_flush() {
        // This file system has no blocks.
        let mut full = SnapshotSpace::new("/proc".into());
        full.take(STORE_FLUSH_BYTES).unwrap();
        assert_eq!(full.take(1).unwrap_err().kind(), ErrorKind::StorageFull);
    }

    #[test]
    fn a_disk_takes_what_fits() {
        let dir = tempfile::tempdir().unwrap();
        let mut space = SnapshotSpace::new(dir.path().to_owned());
        (0..9).for_each(|_| space.take(STORE_FLUSH_BYTES / 3).unwrap());
        assert!(space.take(u64::MAX).is_err());
    }
}
