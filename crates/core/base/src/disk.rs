//! The interface to the disk.
//!
//! Writing is completion-based: the caller submits an ordered list of operations with a token and
//! continues; later a [`Completion`] with that token arrives as a message. The operations of one
//! submission run in order and stop at the first failure; the submissions of one caller run in the
//! order of submission. So a simulated disk can be slow, hang, lose un-synced sectors and
//! interleave with everything else, and the real disk can run on its own thread.
//!
//! Reading is synchronous. At start-up and in background work, files are read by name through
//! [`DiskView`]. Requests read from an open file, a [`FileReader`], which can also return only what
//! the system has in memory, so that a thread that must not block does not.
//!
//! What a caller may assume of the medium: bytes survive power loss once a [`DiskOp::SyncData`] of
//! their file completed after they were written; a created, renamed or removed name survives once a
//! [`DiskOp::SyncDir`] of its directory completed; nothing else survives for certain, and un-synced
//! writes may survive in part and in any order, by 512-byte sector.
//!
//! A failed write or sync is final: the caller must stop acknowledging and end the process, since
//! the kernel may have dropped the dirty pages ("Can Applications Recover from fsync Failures?",
//! USENIX ATC 2020). The one exception is a lack of space ([`DiskError::no_space`]) while writing a
//! file that no durable file refers to yet: such a file may be discarded and written again later.

use crate::cores::{Cores, OneCore};
use bytes::Bytes;
use std::fmt;
use std::sync::Arc;

/// A file or directory, relative to the root of the disk, with `/` between the parts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FilePath(Arc<str>);

impl FilePath {
    /// Creates a path from its text.
    ///
    /// # Panics
    /// If it is absolute or leaves the root: paths are built by our code, never from input.
    #[must_use]
    pub fn new(path: &str) -> Self {
        assert!(
            !path.starts_with('/') && !path.split('/').any(|part| part == ".."),
            "path {path:?} leaves the root of the disk"
        );
        FilePath(Arc::from(path))
    }

    /// The entry `name` in this directory. The root directory is the empty path.
    #[must_use]
    pub fn join(&self, name: &str) -> Self {
        if self.0.is_empty() {
            Self::new(name)
        } else {
            Self::new(&format!("{}/{name}", self.0))
        }
    }

    /// The directory of this entry; the root for a path of one part.
    #[must_use]
    pub fn parent(&self) -> Self {
        match self.0.rfind('/') {
            Some(at) => FilePath(Arc::from(&self.0[..at])),
            None => FilePath(Arc::from("")),
        }
    }

    /// The last part.
    #[must_use]
    pub fn name(&self) -> &str {
        self.0.rfind('/').map_or(&*self.0, |at| &self.0[at + 1..])
    }

    /// The whole path as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for FilePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for FilePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&*self.0, f)
    }
}

/// One operation on the disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskOp {
    /// Creates a directory that only its owner can read. Does nothing if it exists.
    CreateDir {
        /// The directory.
        path: FilePath,
    },
    /// Creates an empty file, or truncates an existing one, and reserves `reserve_bytes` for it as
    /// zeros, which becomes its length. If there is no space for them, no file is left behind.
    Create {
        /// The file.
        path: FilePath,
        /// The new length of the file.
        reserve_bytes: u64,
    },
    /// Writes `data` at `offset` and extends the file if necessary.
    Write {
        /// The file, which must exist.
        path: FilePath,
        /// The position of the first byte.
        offset: u64,
        /// The data.
        data: Bytes,
    },
    /// Sets the length; added bytes read as zeros.
    SetLen {
        /// The file, which must exist.
        path: FilePath,
        /// The new length.
        len: u64,
    },
    /// Makes the contents and the length durable (`fdatasync`).
    SyncData {
        /// The file.
        path: FilePath,
    },
    /// Makes the names in a directory durable (`fsync`).
    SyncDir {
        /// The directory.
        path: FilePath,
    },
    /// Renames a file or directory, replacing a file that has the new name.
    Rename {
        /// The old name.
        from: FilePath,
        /// The new name.
        to: FilePath,
    },
    /// Gives a file a second name. A simulated disk needs both in one directory.
    /// Fails if that name is taken.
    Link {
        /// The file.
        from: FilePath,
        /// Its second name.
        to: FilePath,
    },
    /// Removes a file. Does nothing if it does not exist.
    Remove {
        /// The file.
        path: FilePath,
    },
    /// Removes a directory and everything in it. Does nothing if it does not exist.
    RemoveDir {
        /// The directory.
        path: FilePath,
    },
    /// Takes etcd's lock on an open WAL segment (an open-file-description write lock over the
    /// whole file), held until [`DiskOp::Close`] or the end of the process. Fails if another
    /// holder exists.
    Lock {
        /// The file, which must exist.
        path: FilePath,
    },
    /// Closes a file that will not be written again, and releases its lock.
    Close {
        /// The file.
        path: FilePath,
    },
}

/// Identifies a submission; unique for each caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token(pub u64);

/// A failed operation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{operation} {path}: {reason}")]
pub struct DiskError {
    /// The operation, as a verb ("write", "sync").
    pub operation: &'static str,
    /// The file or directory.
    pub path: FilePath,
    /// The error text of the system.
    pub reason: String,
    /// Whether there was no space left, which callers may handle separately.
    pub no_space: bool,
    /// Whether the disk has lost the data, as opposed to a lack of rights or resources.
    pub is_data_lost: bool,
}

impl DiskError {
    /// The error for a file that ends before the end of the requested range.
    #[must_use]
    pub fn short_read(path: &FilePath, offset: u64, len: usize) -> Self {
        DiskError {
            operation: "read",
            path: path.clone(),
            reason: format!("it ends before byte {}", offset + len as u64),
            no_space: false,
            is_data_lost: true,
        }
    }
}

/// The result of a submission.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Completion {
    /// The token of the submission.
    pub token: Token,
    /// Success if all operations succeeded, otherwise the first error.
    pub result: Result<(), DiskError>,
}

/// Accepts operations. Never blocks; the completion arrives as a message.
pub trait Disk {
    /// Queues `ops`, which run in order after all earlier submissions.
    fn submit(&mut self, token: Token, ops: Vec<DiskOp>);
}

/// The space of the file system that a file is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// Free bytes.
    pub free_bytes: u64,
    /// Total bytes.
    pub capacity_bytes: u64,
    /// The number of the file system: paths with the same number share their space.
    pub file_system: u64,
}

impl DiskSpace {
    /// The space of a disk that is never full.
    pub const ENDLESS: DiskSpace = DiskSpace {
        file_system: 0,
        free_bytes: u64::MAX,
        capacity_bytes: u64::MAX,
    };
}

/// Synchronous reading.
pub trait DiskView {
    /// The names in a directory, sorted; `None` if it does not exist.
    ///
    /// # Errors
    /// If the directory exists but cannot be read.
    fn list(&self, dir: &FilePath) -> Result<Option<Vec<String>>, DiskError>;

    /// The length of a file in bytes; `None` if it does not exist.
    ///
    /// # Errors
    /// If the system reports an error.
    fn len(&self, path: &FilePath) -> Result<Option<u64>, DiskError>;

    /// Up to `len` bytes from `offset`; fewer only at the end of the file.
    ///
    /// # Errors
    /// If the file does not exist or cannot be read.
    fn read_at(&self, path: &FilePath, offset: u64, len: usize) -> Result<Bytes, DiskError>;

    /// Opens a file that is not written any more. It can be read until the reader is dropped, even
    /// if its name is removed meanwhile.
    ///
    /// # Errors
    /// If the file does not exist or cannot be opened.
    fn open(&self, path: &FilePath) -> Result<Arc<dyn FileReader>, DiskError>;

    /// Like [`DiskView::read_at`], but reads from the medium instead of the system's cache where it
    /// can, and leaves none of the data in the cache.
    ///
    /// # Errors
    /// As [`DiskView::read_at`].
    fn read_medium(&self, path: &FilePath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.read_at(path, offset, len)
    }

    /// Announces a read, so that the medium can work on many at once. It does not wait for the data,
    /// and changes no result.
    fn read_ahead(&self, path: &FilePath, offset: u64, len: u64) {
        let _ = (path, offset, len);
    }

    /// The cores on which a start decodes what it reads here. They change no result.
    fn cores(&self) -> &dyn Cores {
        &OneCore
    }

    /// The space of the file system that `path` is on, or would be on.
    ///
    /// # Errors
    /// If the system reports an error.
    fn space(&self, path: &FilePath) -> Result<DiskSpace, DiskError> {
        let _ = path;
        Ok(DiskSpace::ENDLESS)
    }
}

/// A view that reads from the disk itself, not from the page cache.
pub struct Medium<'a>(pub &'a dyn DiskView);

impl fmt::Debug for Medium<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Medium").finish_non_exhaustive()
    }
}

impl DiskView for Medium<'_> {
    fn list(&self, dir: &FilePath) -> Result<Option<Vec<String>>, DiskError> {
        self.0.list(dir)
    }

    fn len(&self, path: &FilePath) -> Result<Option<u64>, DiskError> {
        self.0.len(path)
    }

    fn read_at(&self, path: &FilePath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.0.read_medium(path, offset, len)
    }

    fn open(&self, path: &FilePath) -> Result<Arc<dyn FileReader>, DiskError> {
        self.0.open(path)
    }
}

/// An open file that many threads can read at once.
pub trait FileReader: Send + Sync + fmt::Debug {
    /// Exactly `len` bytes from `offset`; blocks as long as the medium takes.
    ///
    /// # Errors
    /// If they cannot be read, or the file ends earlier.
    fn read(&self, offset: u64, len: usize) -> Result<Bytes, DiskError>;

    /// Like [`FileReader::read`], but `None` if the system does not have all of it in memory. It may begin
    /// to load the rest then, as Linux does.
    ///
    /// # Errors
    /// As [`FileReader::read`].
    fn read_cached(&self, offset: u64, len: usize) -> Result<Option<Bytes>, DiskError>;

    /// Like [`FileReader::read`], for bytes that need not stay in the system's memory if they were not
    /// there before.
    ///
    /// # Errors
    /// As [`FileReader::read`].
    fn read_once(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.read(offset, len)
    }
}

/// Temporary space on a disk, for data that is too large for memory and need not outlive the
/// process.
pub trait Scratch: Send + fmt::Debug {
    /// Writes these bytes. Returns a reader for them and the offset of the first one.
    ///
    /// # Errors
    /// If there is no space, or the disk fails.
    fn keep(&mut self, bytes: &[u8]) -> Result<(Arc<dyn FileReader>, u64), DiskError>;

    /// Its way to write drafts instead, if it has one.
    fn drafts(&mut self) -> Option<&mut dyn Drafts> {
        None
    }
}

/// How the name of a draft ends.
pub const DRAFT_ENDING: &str = ".draft";

/// Writes temporary files that [`DiskOp::Link`] can give a lasting name.
pub trait Drafts {
    /// Writes `pieces` as a new file that can be linked into `dir`, not necessarily durably or at once.
    /// Returns its path, which ends with [`DRAFT_ENDING`], and a reader. The path is removed some time
    /// after the reader is gone.
    ///
    /// # Errors
    /// If there is no space, the disk fails, or it has no links.
    fn write(
        &mut self,
        dir: &FilePath,
        pieces: &[Bytes],
    ) -> Result<(FilePath, Arc<dyn FileReader>), DiskError>;
}

/// A disk for writing and reading.
pub trait Storage: Disk + DiskView {}

impl<T: Disk + DiskView> Storage for T {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_join_and_part() {
        let root = FilePath::new("");
        let file = root.join("member").join("wal").join("0.wal");
        assert_eq!(file.as_str(), "member/wal/0.wal");
        assert_eq!(file.name(), "0.wal");
        assert_eq!(file.parent().as_str(), "member/wal");
        assert_eq!(FilePath::new("member").parent(), root);
    }
}
