//! Errors of reading, and whether a read may wait for the disk.

use tenet_base::disk::{DiskError, FilePath};

/// Why a record or a file cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The operating system reported an error.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The bytes are not those that were written.
    #[error("{path} is damaged at byte {offset}: {reason}")]
    Damaged {
        /// The file.
        path: FilePath,
        /// The offset in the file.
        offset: u64,
        /// What is wrong there.
        reason: String,
    },
    /// The read may not wait for the disk, and the bytes are not in memory.
    #[error("not in memory")]
    Cold,
}

impl ReadError {
    /// Whether data is lost, as opposed to a lack of rights or resources.
    #[must_use]
    pub fn is_data_lost(&self) -> bool {
        match self {
            ReadError::Disk(error) => error.is_data_lost,
            ReadError::Damaged { .. } => true,
            ReadError::Cold => false,
        }
    }

    pub(crate) fn damaged(path: &FilePath, offset: u64, reason: impl Into<String>) -> ReadError {
        ReadError::Damaged {
            path: path.clone(),
            offset,
            reason: reason.into(),
        }
    }
}

/// Whether a read may wait for the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadMode {
    /// It may.
    Blocking,
    /// It fails with [`ReadError::Cold`] instead of waiting.
    Cached,
}
