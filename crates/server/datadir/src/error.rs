//! Why a data directory cannot be used or written, and what the operator can do.

use std::io;
use std::path::PathBuf;
use tenet_base::disk::DiskError;
use tenet_member::{Abandoned, BootError, KeeperError};

/// Why a member could not be started.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum StartError {
    #[error("cannot access data directory: {path}: {error}")]
    Access { path: PathBuf, error: io::Error },
    #[error("cannot write to {what} directory: {path}: {error}")]
    Write {
        what: &'static str,
        path: PathBuf,
        error: io::Error,
    },
    #[error(
        "the data directory {path} is in use by another process{}: stop it, or choose another \
         --data-dir",
        holder.as_ref().map(|pid| format!(" (pid {pid})")).unwrap_or_default()
    )]
    InUse { path: PathBuf, holder: Option<u32> },
    #[error(
        "the data directory {path} is etcd's. To take it over, {needed_bytes} bytes must be free, \
         but only {free_bytes} are: free some space, or make the database smaller with \"etcdutl defrag\". \
         Nothing was changed"
    )]
    NoSpaceForTakeover {
        path: PathBuf,
        needed_bytes: u64,
        free_bytes: u64,
    },
    #[error(
        "cannot take over the data directory {path}: {error}; {remedy}. It is still etcd's",
        remedy = error.remedy()
    )]
    NotTakenOver {
        path: PathBuf,
        error: Box<RestoreError>,
    },
    #[error(
        "{usual} has the log of the data in member/store, but --wal-dir is {given}. Nothing was \
         changed. Start without the flag, or move the files of the log there. If both have a log, \
         remove the one with the older files"
    )]
    HiddenLog { usual: PathBuf, given: PathBuf },
    #[error(
        "cannot recover the cluster: {0}; {remedy}, and start this member again",
        remedy = .0.remedy()
    )]
    NotRecovered(Box<RestoreError>),
    #[error(transparent)]
    Boot(#[from] BootError),
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error("cannot start a thread: {0}")]
    Thread(io::Error),
}

/// Why a directory could not be written. Everything written so far has been removed.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum RestoreError {
    #[error("data-dir {0:?} not empty or could not be read")]
    DataDirInUse(PathBuf),
    #[error("wal-dir {0:?} exists")]
    WalDirExists(PathBuf),
    #[error("{path}: {error}")]
    Io { path: PathBuf, error: io::Error },
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error(transparent)]
    Store(#[from] KeeperError),
    #[error(transparent)]
    Abandoned(#[from] Abandoned),
}

impl RestoreError {
    /// What to do after files could not be written.
    pub(crate) fn remedy(&self) -> &'static str {
        let no_space = match self {
            Self::Io { error, .. } => error.kind() == io::ErrorKind::StorageFull,
            Self::Disk(error) | Self::Store(KeeperError::Disk(error)) => error.no_space,
            Self::Abandoned(Abandoned::NoSpace(_)) => true,
            _ => false,
        };
        match no_space {
            true => "make space on its disk",
            false => "check its disk",
        }
    }
}
