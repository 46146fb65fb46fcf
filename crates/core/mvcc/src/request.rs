//! The results and errors of reads.

use tenet_base::Revision;
use tenet_proto::mvccpb::KeyValue;
use tenet_store::ReadError;

/// The result of a range: etcd's `RangeResponse` without the header.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RangeResult {
    /// The key-values in the requested order, at most `limit`.
    pub kvs: Vec<KeyValue>,
    /// Whether more keys matched than `limit`.
    pub more: bool,
    /// The number of keys in the range at that revision, whatever the limit and the revision
    /// filters.
    pub count: i64,
}

/// Why a revision cannot be read or compacted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MvccError {
    /// The revision is below the compact revision.
    #[error("mvcc: required revision has been compacted")]
    Compacted,
    /// The revision does not exist yet.
    #[error("mvcc: required revision is a future revision")]
    FutureRevision,
    /// The store cannot read a record.
    #[error(transparent)]
    Read(Box<ReadError>),
}

impl MvccError {
    /// Whether the read would succeed if it were allowed to wait for the disk.
    #[must_use]
    pub fn is_cold(&self) -> bool {
        matches!(self, MvccError::Read(error) if **error == ReadError::Cold)
    }
}

impl From<ReadError> for MvccError {
    fn from(error: ReadError) -> Self {
        MvccError::Read(Box::new(error))
    }
}

/// The metadata of a live key, known without reading its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyMeta {
    /// The revision at which the key was created.
    pub create_revision: Revision,
    /// The revision at which it was last written.
    pub mod_revision: Revision,
    /// The number of writes since the key was created, including the first.
    pub version: i64,
}

/// The result of HashKV.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KvHash {
    /// CRC-32C over the key-values visible at the revision.
    pub hash: u32,
    /// The compact revision at the time of the hash; -1 if there was no compaction.
    pub compact_revision: i64,
    /// The revision that was hashed.
    pub hash_revision: i64,
}

/// The space that the store takes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// Total bytes, including those of compacted records that are not freed yet.
    pub db_bytes: u64,
    /// Bytes of key-values that can still be read at some revision.
    pub db_in_use_bytes: u64,
}
