//! Why a member does not start from its data directory, and what the operator can do.

use crate::identity::Identity;
use crate::snapshot::TakeInError;
use tenet_base::disk::{DiskError, FilePath};
use tenet_base::{Index, MemberId};
use tenet_state::RecoverError;
use tenet_store::OpenError;
use tenet_wal::WalError;

const AFTER_RESTORE: &str = "After a restore, move the old data directory away and put the whole \
                             restored one in its place";

/// Why a member could not be created from its data directory.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum BootError {
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error(transparent)]
    Wal(#[from] WalError),
    #[error(
        "the store cannot be opened: {0}. Restore this member from a snapshot, or remove it and add it again"
    )]
    Store(#[from] OpenError),
    #[error(
        "the store cannot be recovered: {0}. Restore this member from a snapshot, or remove it and add it again"
    )]
    Recover(#[from] RecoverError),
    #[error(
        "there is a log, but neither {store} nor a database of etcd: check --data-dir and --wal-dir, \
         and mount their volumes. If the store is lost, restore a snapshot into an empty directory, \
         or remove this member and add it again"
    )]
    NoStore { store: FilePath },
    #[error(
        "{path}: {error}. Nothing was changed. If etcd starts on this directory, take a snapshot \
         with \"etcdctl snapshot save\" and restore it into an empty directory; if not, restore an \
         earlier one, or remove this member and add it again"
    )]
    Database {
        path: FilePath,
        error: Box<TakeInError>,
    },
    #[error(
        "{path} was written by etcd 3.4 or earlier: start etcd 3.5, 3.6 or 3.7 on this directory once, \
         or restore a snapshot into an empty directory"
    )]
    DatabaseTooOld { path: FilePath },
    #[error(
        "{database} has the state at entry {applied}, but the log has a snapshot record at {in_log}: the \
         database is older than the log; put the right one back, or remove this member and add it again"
    )]
    DatabaseBehindLog {
        database: FilePath,
        applied: Index,
        in_log: Index,
    },
    #[error("the store must be replaced: {reason}")]
    StoreMarked { reason: String },
    #[error("the data of this member must not be used: {reason}")]
    Marked { reason: String },
    #[error(
        "the recovery of the cluster has failed: {0}. Nothing was changed. Remove member/recovery in \
         the data directory, and run \"tenet recover\" without this member"
    )]
    Recovery(String),
    #[error("this data directory is still etcd's: it must be taken over first")]
    StillEtcds,
    #[error(
        "{data} has the data of a member, but its log is missing. Nothing was changed. Set --wal-dir \
         to where the log is (without the flag: member/wal), or mount its volume. If the log is \
         lost, move the data directory away; then restore a snapshot, or remove this member and add \
         it again"
    )]
    NoLog { data: FilePath },
    #[error(
        "the log has entry {in_log} as stored, but {store} is empty: put its files back, or mount its \
         volume. {AFTER_RESTORE}"
    )]
    StoreEmptied { store: FilePath, in_log: Index },
    #[error(
        "the log is that of a new or restored cluster, but {path} is left from an earlier one. \
         Nothing was changed. {AFTER_RESTORE}"
    )]
    OfEarlierCluster { path: FilePath },
    #[error(
        "{database} is a database of etcd that does not belong to {store}, where this member keeps its \
         data. Nothing was changed. To go on with the store, move the database away; to go on with \
         the database, restore it into an empty directory (\"tenet util snapshot restore\")"
    )]
    DatabaseBesideStore { database: FilePath, store: FilePath },
    #[error(
        "the log belongs to member {log}, which {database} does not list: they are of different \
         clusters. Nothing was changed. Put the right one back, or restore the database into an empty \
         directory (\"tenet util snapshot restore\")"
    )]
    DatabaseOfOtherCluster { database: FilePath, log: MemberId },
    #[error("couldn't find local name \"{0}\" in the initial cluster configuration")]
    NotInCluster(String),
    #[error(
        "the log belongs to member {} of cluster {}, but {path} to member {} of cluster {}: use the \
         data directory and the --wal-dir of the same member. {AFTER_RESTORE}",
        log.member, log.cluster, store.member, store.cluster
    )]
    OtherMember {
        path: FilePath,
        log: Identity,
        store: Identity,
    },
    #[error(
        "--force-new-cluster: this member has no data of the cluster, or was removed from it; use \
         another member, or restore a snapshot"
    )]
    NothingToKeep,
    #[error("invalid settings of the Raft core: {0}")]
    Config(String),
}

impl BootError {
    /// What is wrong, without the remedy for a member that cannot repair itself.
    #[must_use]
    pub fn cause(&self) -> String {
        match self {
            BootError::Wal(error) => error.cause(),
            BootError::Store(error) => error.to_string(),
            BootError::Recover(error) => error.to_string(),
            BootError::NoStore { store } | BootError::StoreEmptied { store, .. } => {
                format!("{store} is missing or empty")
            }
            BootError::NoLog { .. } => "its log is missing".to_owned(),
            BootError::StoreMarked { reason } | BootError::Marked { reason } => reason.clone(),
            other => other.to_string(),
        }
    }
}
