//! Reads the index of a view key by key, for queries other than ranges.
//!
//! Each revision `at` must have passed [`View::resolve`] on the same view.

use crate::index::{Entry, KeyRange};
use crate::{MvccError, View, plan};
use bytes::Bytes;
use std::ops::ControlFlow;
use tenet_proto::etcdserverpb::RangeRequest;

/// One revision of a key, valid in the view in which it was found.
#[derive(Clone, Copy, Debug)]
pub struct KeyRevision(Entry);

impl KeyRevision {
    /// The revision of the write.
    #[must_use]
    pub fn mod_revision(self) -> i64 {
        self.0.main
    }

    /// The number of writes since the key was created; zero for a tombstone.
    #[must_use]
    pub fn version(self) -> i64 {
        self.0.version
    }

    /// Whether it is no tombstone.
    #[must_use]
    pub fn is_live(self) -> bool {
        !self.0.tombstone
    }
}

impl View {
    /// The revision that a read at `revision` sees; zero means the newest.
    ///
    /// # Errors
    /// If it is compacted or in the future.
    pub fn resolve(&self, revision: i64) -> Result<i64, MvccError> {
        let request = RangeRequest {
            revision,
            ..RangeRequest::default()
        };
        plan::revision_of(&request, self.revision, self.compacted)
    }

    /// Calls `see` with each key from `from` up to but not including `to`, in order, and with its
    /// newest revision up to `at`, tombstones included.
    pub fn walk<B>(
        &self,
        from: &[u8],
        to: Option<&[u8]>,
        at: i64,
        mut see: impl FnMut(&[u8], KeyRevision) -> ControlFlow<B>,
    ) -> ControlFlow<B> {
        self.tree
            .visit_all(KeyRange::From(from, to), at, |key, entry| {
                see(key, KeyRevision(*entry))
            })
    }

    /// The number of live keys that [`View::walk`] would visit, without visiting each.
    #[must_use]
    pub fn count_live(&self, from: &[u8], to: Option<&[u8]>, at: i64) -> u64 {
        self.tree.count(KeyRange::From(from, to), at)
    }

    /// The newest revision of a key up to `at`, tombstones included.
    #[must_use]
    pub fn find(&self, key: &[u8], at: i64) -> Option<KeyRevision> {
        self.tree.find(key, at).map(KeyRevision)
    }

    /// The size of the record of a revision, without reading it.
    #[must_use]
    pub fn stored_bytes(&self, found: KeyRevision) -> u64 {
        self.store
            .info(found.0.rev())
            .map_or(0, |info| info.len as u64)
    }

    /// Reads the value of a live revision. May wait for the disk.
    ///
    /// # Errors
    /// If the record cannot be read.
    pub fn value(&self, found: KeyRevision) -> Result<Bytes, MvccError> {
        Ok(self.reader(&self.store).read(&found.0)?.value)
    }
}
