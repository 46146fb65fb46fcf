//! Errors of a damaged or unsuitable log, worded for the operator who has to act on them.

use tenet_base::disk::{DiskError, FilePath};
use tenet_base::{Index, Term};

/// Why a log cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WalError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),

    /// The directory has no segment.
    #[error("{dir} holds no log segment: check the directory's name, or start with an empty one")]
    NoSegments {
        /// The log's directory.
        dir: FilePath,
    },

    /// A segment is missing between others.
    #[error(
        "log segment number {seq} is missing from {dir}, although later ones exist: \
         put the file back, or {advice}", advice = REPLACE)]
    SegmentMissing {
        /// The log's directory.
        dir: FilePath,
        /// The sequence number of the missing segment.
        seq: u64,
    },

    /// The log begins after the entries that the store needs next.
    #[error(
        "the log in {dir} begins after index {begins_after}, but the store has applied only up to \
         {applied}: the store is older than the log or was lost; put it back, or {advice}", advice = REPLACE)]
    BeginsAfter {
        /// The log's directory.
        dir: FilePath,
        /// The index that the store has applied.
        applied: Index,
        /// The index before the first one in the log.
        begins_after: Index,
    },

    /// The log ends before the store's applied index, although those entries had been synced.
    #[error(
        "the log in {dir} ends at index {last}, but the store has applied up to {applied}: \
         synced entries were lost ({cut}); put the log back, or {advice}", advice = REPLACE)]
    EndsBefore {
        /// The log's directory.
        dir: FilePath,
        /// The index that the store has applied.
        applied: Index,
        /// The last index of the log.
        last: Index,
        /// What is wrong at the end of the log.
        cut: String,
    },

    /// The log and the store do not belong together.
    #[error(
        "index {index} has term {in_log} in the log and term {in_store} in the store: \
         they come from different histories; put the right one back, or {advice}", advice = REPLACE)]
    TermMismatch {
        /// The index that the store has applied.
        index: Index,
        /// Its term in the log.
        in_log: Term,
        /// Its term in the store.
        in_store: Term,
    },

    /// Damage that a power loss cannot explain, or that affects synced records.
    #[error("{file} is damaged at offset {offset}: {reason}; put a good copy back, or {advice}", advice = REPLACE)]
    Damaged {
        /// The segment.
        file: FilePath,
        /// The offset of the first unusable record.
        offset: u64,
        /// What is wrong there.
        reason: String,
    },

    /// No snapshot record is valid, so the start of the log is unknown.
    #[error(
        "the log in {dir} has no valid snapshot record, so it was never completely created: \
         {advice}", advice = REPLACE)]
    NoPosition {
        /// The log's directory.
        dir: FilePath,
    },

    /// The requested snapshot record does not exist.
    #[error("the log in {dir} has no valid snapshot record at index {index} and term {term}")]
    PositionNotFound {
        /// The log's directory.
        dir: FilePath,
        /// The requested index.
        index: Index,
        /// The requested term.
        term: Term,
    },

    /// The log does not hold the requested entries.
    #[error("entries {lo} to {hi} are not in the log, which holds {first} to {last}")]
    NotHeld {
        /// The first requested index.
        lo: Index,
        /// One after the last requested index.
        hi: Index,
        /// The first index in the log.
        first: Index,
        /// The last index in the log.
        last: Index,
    },
}

impl WalError {
    /// What is wrong, without the remedy for a member that cannot repair itself.
    #[must_use]
    pub fn cause(&self) -> String {
        match self {
            WalError::Damaged {
                file,
                offset,
                reason,
            } => {
                format!("{file} is damaged at offset {offset}: {reason}")
            }
            WalError::SegmentMissing { dir, seq } => {
                format!("log segment number {seq} is missing from {dir}")
            }
            WalError::BeginsAfter { .. } => "the store is older than the log".to_owned(),
            WalError::EndsBefore { .. } => "the log is older than the store".to_owned(),
            WalError::TermMismatch { .. } => "the log does not continue the store".to_owned(),
            WalError::NoPosition { .. } => "the log has no valid snapshot record".to_owned(),
            other => other.to_string(),
        }
    }
}

/// A remedy that always works.
const REPLACE: &str = "remove this member from the cluster and add it again with an empty data \
                       directory (a cluster of one: restore a snapshot)";
