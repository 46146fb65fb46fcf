//! Write transactions.

use crate::index::{Change, KeyRange, PREFETCH_KEYS_MAX, Path};
use crate::range::Reader;
use crate::record::{self, Numbers};
use crate::{KeyMeta, Mvcc, MvccError, RangeResult};
use bytes::{Bytes, BytesMut};
use std::cell::OnceCell;
use tenet_base::{LeaseId, Revision};
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::etcdserverpb::range_request::SortTarget;
use tenet_proto::mvccpb::KeyValue;
use tenet_store::{ReadError, Records, Rev, Store};

const NOT_ALIVE: &str = "a key that is known to be alive is in the index";

/// The effects of one log entry, all at one main revision. Reads see the transaction's own writes.
#[derive(Debug)]
pub struct WriteTxn<'a> {
    mvcc: &'a mut Mvcc,
    /// The number of keys written so far.
    changes: u32,
    ended: bool,
    leaves_placeholders: bool,
}

impl<'a> WriteTxn<'a> {
    pub(crate) fn new(mvcc: &'a mut Mvcc) -> Self {
        WriteTxn {
            changes: 0,
            mvcc,
            ended: false,
            leaves_placeholders: false,
        }
    }

    /// Sets whether reads for the response leave their records to
    /// [`View::read_placeholders`](crate::View::read_placeholders). A range that is sorted by value cannot.
    #[must_use]
    pub fn with_placeholders(mut self, leaves_placeholders: bool) -> Self {
        self.leaves_placeholders = leaves_placeholders;
        self
    }

    /// The revision of the next change.
    fn next_rev(&self) -> Rev {
        Rev::new(self.mvcc.revision + 1, self.changes)
    }

    /// Stores the record of the next change, and counts that.
    #[inline]
    fn append(&mut self, tombstone: bool, key: &[u8], value: &[u8], numbers: &Numbers) {
        let (rev, bytes_max) = (self.next_rev(), record::bytes_max(key, value));
        let encode = |out: &mut BytesMut| record::encode(out, key, value, numbers);
        self.mvcc
            .store
            .append_in_place(rev, tombstone, bytes_max, encode);
        let changes = self.changes.checked_add(1);
        self.changes = changes.expect("a transaction's changes fit in 32 bits");
    }

    fn reader(&self) -> Reader<'_, TrackedStore<'_>> {
        self.reader_tracking(&self.mvcc.read_error)
    }

    fn reader_tracking<'n>(
        &'n self,
        read_error: &'n OnceCell<ReadError>,
    ) -> Reader<'n, TrackedStore<'n>> {
        Reader {
            tree: &self.mvcc.tree,
            records: TrackedStore {
                store: &self.mvcc.store,
                read_error,
            },
            leaves_placeholders: false,
            revision: self.revision().0,
            compacted: self.mvcc.compacted,
        }
    }

    /// Writes a key.
    pub fn put(&mut self, key: &Bytes, value: &Bytes, lease: LeaseId) {
        self.replace(key, value, lease);
    }

    /// Like [`WriteTxn::put`]. Returns the revision that the key had if it was alive, and its new one.
    pub fn replace(&mut self, key: &[u8], value: &[u8], lease: LeaseId) -> (Option<Rev>, Rev) {
        let rev = self.next_rev();
        let Change { entry, superseded } = self.mvcc.tree.put(key, rev, self.mvcc.paths.take(key));
        let numbers = Numbers {
            create: entry.create,
            modified: rev.main,
            version: entry.version,
            lease: lease.0,
        };
        self.append(false, key, value, &numbers);
        (superseded, rev)
    }

    /// Deletes a key. Returns whether it existed.
    pub fn delete(&mut self, key: &Bytes) -> bool {
        self.remove(key).is_some()
    }

    /// Like [`WriteTxn::delete`]. Returns the revision that the key had.
    pub fn remove(&mut self, key: &[u8]) -> Option<Rev> {
        self.delete_at(key, None)?.0
    }

    /// Deletes a key that is known to be alive.
    ///
    /// # Panics
    /// If the key is not alive.
    pub fn delete_live(&mut self, key: &[u8]) {
        self.delete_at(key, None).expect(NOT_ALIVE);
    }

    /// The same for many keys. It is fastest if they ascend. Returns the revisions that they had.
    ///
    /// # Panics
    /// If a key is not alive.
    pub fn delete_all_live(&mut self, keys: &[Bytes]) -> Vec<Rev> {
        let mut superseded = Vec::with_capacity(keys.len());
        let (mut next, mut neighbours) = (None, 0);
        for group in keys.chunks(PREFETCH_KEYS_MAX) {
            // Keys that follow each other in the index need no search.
            if std::mem::take(&mut neighbours) < group.len() / 2 {
                self.mvcc.prefetch(group.iter().map(|key| &key[..]));
            }
            for key in group {
                let (old, path) = self.delete_at(key, next).expect(NOT_ALIVE);
                superseded.extend(old);
                neighbours += usize::from(path == next);
                next = path;
            }
        }
        superseded
    }

    /// Returns the revision that the key had, and where it was; `None` if it is not alive. `guess` is for a
    /// key that was not prefetched.
    fn delete_at(
        &mut self,
        key: &[u8],
        guess: Option<Path>,
    ) -> Option<(Option<Rev>, Option<Path>)> {
        let rev = self.next_rev();
        let guess = self.mvcc.paths.take(key).or(guess);
        let (change, path) = self.mvcc.tree.delete(key, rev, guess)?;
        self.append(true, key, &[], &Numbers::default());
        Some((change.superseded, path))
    }

    /// The newest state of a live key, own writes included.
    #[must_use]
    pub fn head(&self, key: &[u8]) -> Option<KeyMeta> {
        let head = self.mvcc.tree.head_by(key, self.mvcc.paths.peek(key))?;
        Some(KeyMeta {
            create_revision: Revision(head.create),
            mod_revision: Revision(head.main),
            version: head.version,
        })
    }

    /// The newest key-value, own writes included. An unreadable record counts as missing, and
    /// [`Mvcc::read_failure`] returns the error.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<KeyValue> {
        self.reader().get(key).ok().flatten()
    }

    /// Whether a read failed that the writer depends on.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.mvcc.read_error.get().is_some()
    }

    /// Like [`WriteTxn::get`], but only for the response: an unreadable record does not stop the
    /// writer, and [`Mvcc::take_response_error`] returns the error.
    #[must_use]
    pub fn get_for_response(&self, key: &[u8]) -> Option<KeyValue> {
        let mut reader = self.reader_tracking(&self.mvcc.response_error);
        reader.leaves_placeholders = self.leaves_placeholders;
        reader.get(key).ok().flatten()
    }

    /// Like [`WriteTxn::range`], but only for the response: see [`WriteTxn::get_for_response`].
    ///
    /// # Errors
    /// As [`WriteTxn::range`].
    pub fn range_for_response(&self, req: &RangeRequest) -> Result<RangeResult, MvccError> {
        let mut reader = self.reader_tracking(&self.mvcc.response_error);
        reader.leaves_placeholders =
            self.leaves_placeholders && req.sort_target() != SortTarget::Value;
        reader.range(req)
    }

    /// The number of live keys in the range of a request whose revision was checked, own writes included.
    #[must_use]
    pub fn count(&self, req: &RangeRequest) -> u64 {
        let at = match req.revision {
            ..=0 => self.revision().0,
            at => at,
        };
        let range = KeyRange::new(&req.key, &req.range_end);
        self.mvcc.tree.count(range, at)
    }

    /// Counts keys that a response lists. Returns the sum since the last publication.
    pub fn count_listed(&mut self, keys: u64) -> u64 {
        self.mvcc.listed_keys += keys;
        self.mvcc.listed_keys
    }

    /// Runs a range that sees own writes.
    ///
    /// # Errors
    /// If the requested revision is compacted or in the future, or a record cannot be read; the
    /// latter is also returned by [`Mvcc::read_failure`].
    pub fn range(&self, req: &RangeRequest) -> Result<RangeResult, MvccError> {
        self.reader().range(req)
    }

    /// Like [`View::all_hold`](crate::View::all_hold), own writes included. Records are read if `whole`.
    ///
    /// # Errors
    /// If a record cannot be read, which [`Mvcc::read_failure`] returns, too.
    pub fn all_hold(
        &self,
        key: &[u8],
        range_end: &[u8],
        whole: bool,
        holds: impl Fn(&KeyValue) -> bool,
    ) -> Result<Option<bool>, MvccError> {
        self.reader()
            .all_hold(KeyRange::new(key, range_end), whole, holds)
    }

    /// The live keys of a range in order, own writes included. An empty `range_end` means one key,
    /// a single zero byte means to the end.
    #[must_use]
    pub fn keys(&self, key: &[u8], range_end: &[u8]) -> Vec<Bytes> {
        self.first_keys(key, range_end, usize::MAX)
    }

    /// At most `limit` of them.
    #[must_use]
    pub fn first_keys(&self, key: &[u8], range_end: &[u8], limit: usize) -> Vec<Bytes> {
        self.reader().keys(KeyRange::new(key, range_end), limit)
    }

    /// Whether anything was written.
    #[must_use]
    pub fn changed(&self) -> bool {
        self.changes > 0
    }

    /// The number of keys written so far.
    #[must_use]
    pub fn changes(&self) -> u32 {
        self.changes
    }

    /// The revision for a response header: that before the transaction, plus one if it has written.
    #[must_use]
    pub fn revision(&self) -> Revision {
        Revision(self.mvcc.revision + i64::from(self.changed()))
    }

    /// Ends the transaction and returns the current revision, which is one more than before if and
    /// only if something was written.
    pub fn end(mut self) -> Revision {
        self.ended = true;
        let revision = self.revision();
        self.mvcc.unpublished |= self.changed();
        self.mvcc.revision = revision.0;
        revision
    }
}

/// The writer's store, which records the first failed read.
#[derive(Debug)]
struct TrackedStore<'a> {
    store: &'a Store,
    read_error: &'a OnceCell<ReadError>,
}

impl TrackedStore<'_> {
    fn track<T>(&self, read: Result<T, ReadError>) -> Result<T, ReadError> {
        read.inspect_err(|error| {
            // Only the first error is kept.
            let _ = self.read_error.set(error.clone());
        })
    }
}

impl Records for TrackedStore<'_> {
    fn get(&self, rev: Rev) -> Result<Option<Bytes>, ReadError> {
        self.track(self.store.get(rev))
    }

    fn get_many(&self, revs: &[Rev]) -> Result<Vec<Option<Bytes>>, ReadError> {
        self.track(self.store.get_many(revs))
    }

    fn len(&self, rev: Rev) -> Option<usize> {
        self.store.len(rev)
    }
}

impl Drop for WriteTxn<'_> {
    fn drop(&mut self) {
        assert!(
            self.ended || std::thread::panicking(),
            "a write transaction after revision {} was dropped with {} changes before its end: its \
             effects would be part of the next entry's",
            self.mvcc.revision,
            self.changes
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    #[test]
    fn a_put_takes_the_path_that_was_prefetched_for_it() {
        let keys = ["a", "b"].map(Bytes::from);
        let mut mvcc = Mvcc::default();
        for _ in 0..2 {
            mvcc.prefetch(keys.iter().map(|key| &key[..]));
            let mut txn = mvcc.begin();
            txn.put(&keys[0], &Bytes::new(), LeaseId(0));
            txn.end();
        }
        let is_left = keys.map(|key| mvcc.paths.take(&key).is_some());
        assert_eq!(is_left, [false, true]);
    }

    #[test]
    fn writes_return_the_revisions_that_a_prefetch_and_a_view_have_found() {
        let keys = ["a", "b", "c", "d"].map(Bytes::from);
        let mut mvcc = Mvcc::default();
        let mut txn = mvcc.begin();
        for key in [0, 1, 2, 0, 1, 2].map(|at| &keys[at]) {
            txn.put(key, &Bytes::new(), LeaseId(0));
        }
        txn.end();
        mvcc.publish(Default::default(), Default::default());
        let [a, b, c] = [3, 4, 5].map(|sub| Rev::new(2, sub));
        let found = mvcc.views().load().revisions_of(&keys);
        assert_eq!(found, [Some(a), Some(b), Some(c), None]);
        assert_eq!(
            mvcc.prefetch_revisions(keys.iter().map(|key| &key[..])),
            [a, b, c]
        );
        let mut txn = mvcc.begin();
        assert_eq!(
            txn.replace(b"a", b"", LeaseId(0)),
            (Some(a), Rev::new(3, 0))
        );
        assert_eq!([b"b", b"b"].map(|key| txn.remove(key)), [Some(b), None]);
        assert_eq!(txn.delete_all_live(&keys[2..3]), [c]);
        assert_eq!(txn.replace(b"b", b"", LeaseId(0)).0, None);
        txn.end();
    }

    #[test]
    fn deleting_many_keys_takes_none_of_their_neighbours() {
        let key = |number: u64| Bytes::from(format!("{number:03}"));
        let (mut mvcc, mut rng) = (Mvcc::default(), SplitMix64::new(1));
        for percent in [5, 50, 90, 100].repeat(10) {
            let mut txn = mvcc.begin();
            for _ in 0..400 {
                txn.put(&key(rng.below(300)), &Bytes::new(), LeaseId(0));
            }
            let all = txn.keys(b"0", b"9").into_iter();
            let (gone, left): (Vec<_>, Vec<_>) = all.partition(|_| rng.below(100) < percent);
            txn.delete_all_live(&gone);
            assert_eq!(txn.keys(b"0", b"9"), left);
            txn.end();
            assert_eq!(mvcc.tree.live(), left.len() as u64);
        }
    }

    #[test]
    fn a_comparison_leaves_the_prefetched_path_and_a_delete_takes_it() {
        let keys = ["a", "b"].map(Bytes::from);
        let mut mvcc = Mvcc::default();
        let mut txn = mvcc.begin();
        txn.put(&keys[0], &Bytes::new(), LeaseId(0));
        txn.mvcc.prefetch(keys.iter().map(|key| &key[..]));
        assert!(txn.head(&keys[0]).is_some() && txn.mvcc.paths.peek(&keys[0]).is_some());
        assert!(txn.delete(&keys[0]) && txn.mvcc.paths.peek(&keys[0]).is_none());
        txn.end();
    }
}
