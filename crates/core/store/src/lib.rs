//! A log-structured store of records in revision order.
//!
//! **The revision is the address.** A record is found by its revision alone, so records can be
//! moved without updating the index. Records are opaque bytes here; each gets a CRC-32C when it is
//! appended, and bytes from a file are returned only if they match it.
//!
//! [`Store`] is the writer's side and [`View`] the readers': an immutable state that never blocks
//! the writer. An append writes nothing to disk: a [`Job`], run elsewhere, makes appended records
//! durable (a *flush*, up to a *cut*) or frees the space of released ones (a *rewrite*). The WAL
//! makes a write durable; the store only has to be complete up to its cut.
//!
//! Invariants: revisions only grow; a record keeps its bytes until it is released; a view never
//! changes; the files on disk always form one complete cut.
//!
//! This crate knows nothing of keys, of their versions, or of when a record is superseded.

mod buckets;
mod buffers;
pub mod chunk;
mod damaged;
mod directory;
mod error;
mod file;
mod hints;
mod hot;
mod job;
mod manifest;
mod many;
mod open;
mod overlap;
mod record_group;
mod record_set;
mod rev;
mod scrub;
mod segment;
mod segments;
#[cfg(test)]
mod tests;
mod view;

use bytes::Bytes;
pub use error::{ReadError, ReadMode};
pub use file::{FileId, FileKind, SegmentMeta, parse_name, path};
pub use file::{HEADER_BYTES, check_len, read_directory};
pub use hints::HintOf;
pub use job::{Chunks, Done, Job, SideContents};
pub use manifest::{Cut, IndexFile, Manifest, SideFile, is_commit};
pub use open::{Found, OpenError, Opened, open};
pub use record_group::RecordGroup;
pub use record_set::RecordSet;
pub use rev::Rev;
pub use scrub::{Damage, ScrubStep, Scrubbed};
pub use segment::{Place, Record, RecordInfo};
pub use segments::{Losses, Store, Unindexed};
pub use tenet_base::varint;
pub use view::{CachedView, ReadAhead, Scan, View};

/// Reads records.
pub trait Records {
    /// The record at `rev`; `None` if there is none.
    ///
    /// # Errors
    /// If it cannot be read.
    fn get(&self, rev: Rev) -> Result<Option<Bytes>, ReadError>;

    /// Like [`Records::get`] for each of `revs`.
    ///
    /// # Errors
    /// If one of them cannot be read.
    fn get_many(&self, revs: &[Rev]) -> Result<Vec<Option<Bytes>>, ReadError> {
        revs.iter().map(|rev| self.get(*rev)).collect()
    }

    /// The length of the record at `rev`, without reading it.
    fn len(&self, rev: Rev) -> Option<usize>;
}

/// The space that a store takes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreSize {
    /// Bytes of all records and their directories.
    pub total_bytes: u64,
    /// The part that is not released.
    pub live_bytes: u64,
}

impl<R: Records> Records for &R {
    fn get(&self, rev: Rev) -> Result<Option<Bytes>, ReadError> {
        (**self).get(rev)
    }

    fn get_many(&self, revs: &[Rev]) -> Result<Vec<Option<Bytes>>, ReadError> {
        (**self).get_many(revs)
    }

    fn len(&self, rev: Rev) -> Option<usize> {
        (**self).len(rev)
    }
}
