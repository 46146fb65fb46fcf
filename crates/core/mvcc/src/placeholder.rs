//! Key-values of a response that the writer picks from the index, and that are read later.
//!
//! A placeholder has the numbers of its key-value, so it sorts like that. It has no key, which every real
//! one has, and its field for the lease holds the sub-revision of its record.
//!
//! A range with many keys is *deferred*: one placeholder stands for all of it, and has the encoded request as
//! its value. So the memory of a response does not grow with its keys, and the writer does not visit them.
//!
//! Invariant: a list has only placeholders, or none.

use crate::index::Entry;
use crate::range::from_index;
use crate::{MvccError, View};
use bytes::Bytes;
use std::sync::Arc;
use tenet_base::sizes::RANGE_PIECE_KEYS;
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::mvccpb::KeyValue;
use tenet_proto::prost::Message as _;
use tenet_store::{CachedView, ReadError, ReadMode, Rev};

pub(crate) fn placeholder(entry: &Entry) -> KeyValue {
    KeyValue {
        lease: entry.rev().sub.into(),
        ..from_index(Bytes::new(), entry)
    }
}

/// The record that a placeholder stands for.
pub(crate) fn rev_of(placeholder: &KeyValue) -> Rev {
    Rev::new(placeholder.mod_revision, placeholder.lease as u32)
}

/// The list that stands for the whole result of a request at a positive `revision`.
#[must_use]
pub fn defer(request: &RangeRequest, revision: i64) -> Vec<KeyValue> {
    let request = RangeRequest {
        revision,
        ..request.clone()
    };
    vec![KeyValue {
        mod_revision: revision,
        value: request.encode_to_vec().into(),
        ..KeyValue::default()
    }]
}

/// The request that a list stands for, if it was made by [`defer`].
#[must_use]
pub fn deferred(kvs: &[KeyValue]) -> Option<RangeRequest> {
    let kv = kvs
        .first()
        .filter(|kv| kv.key.is_empty() && !kv.value.is_empty())?;
    RangeRequest::decode(kv.value.clone()).ok()
}

/// Whether the key-values of one operation are yet to be read by [`View::read_placeholders`].
#[must_use]
pub fn are_placeholders(kvs: &[KeyValue]) -> bool {
    kvs.first().is_some_and(|kv| kv.key.is_empty())
}

impl View {
    /// This view, able to read the deferred ranges from `revision` on. A compaction drops nothing before it
    /// is published, so that holds for the first view that is published after they were deferred.
    #[must_use]
    pub fn reaching_back_to(self: &Arc<View>, revision: i64) -> Arc<View> {
        match self.compacted <= revision {
            true => Arc::clone(self),
            false => Arc::new(View {
                compacted: revision,
                ..View::clone(self)
            }),
        }
    }

    /// The bytes of the records that the placeholders of one operation stand for.
    #[must_use]
    pub fn placeholder_bytes(&self, kvs: &[KeyValue]) -> usize {
        let infos = kvs.iter().filter_map(|kv| self.store.info(rev_of(kv)));
        infos.map(|info| info.len).sum()
    }

    /// Replaces the placeholders of one operation by their key-values, if it has any. It must not be
    /// [deferred].
    ///
    /// # Errors
    /// If a record cannot be read. With [`ReadMode::Cached`] also one that [is cold](MvccError::is_cold),
    /// if they would keep the thread waiting or busy. Nothing is changed then.
    ///
    /// # Panics
    /// If a compaction has dropped one. So this view must be the first that was published after they were
    /// made, with no [maintenance](crate::Mvcc::step_maintenance) in between.
    pub fn read_placeholders(&self, kvs: &mut [KeyValue], mode: ReadMode) -> Result<(), MvccError> {
        if !are_placeholders(kvs) {
            return Ok(());
        }
        if mode == ReadMode::Cached && kvs.len() > RANGE_PIECE_KEYS {
            return Err(ReadError::Cold.into());
        }
        let revs = &mut Vec::from_iter(kvs.iter().map(rev_of));
        let read = &mut Vec::with_capacity(kvs.len());
        match mode {
            ReadMode::Blocking => self.reader(&self.store).read_all(revs, read)?,
            ReadMode::Cached => self.reader(CachedView(&self.store)).read_all(revs, read)?,
        }
        kvs.swap_with_slice(read);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Mvcc;
    use tenet_base::world::SplitMix64;
    use tenet_base::{Index, LeaseId, Rng as _, Term};
    use tenet_proto::etcdserverpb::RangeRequest;

    #[test]
    fn a_range_that_is_read_later_equals_one_that_is_read_at_once() {
        let (mut mvcc, mut rng) = (Mvcc::default(), SplitMix64::new(1));
        let mut below = |bound: u64| rng.below(bound) as i64;
        let text = |number: i64| Bytes::from(format!("{number:02}"));
        for _ in 0..1_000 {
            let mut txn = mvcc.begin();
            for _ in 0..3 {
                txn.put(&text(below(20)), &text(below(9)), LeaseId(below(3)));
            }
            let request = RangeRequest {
                key: text(below(20)),
                range_end: ["", "15", "\0"][below(3) as usize].into(),
                revision: txn.revision().0 - below(2),
                limit: below(5),
                sort_order: below(3) as i32,
                sort_target: below(5) as i32,
                keys_only: below(4) == 0,
                min_mod_revision: below(2) * (txn.revision().0 - 4),
                ..RangeRequest::default()
            };
            let expected = txn.range(&request).unwrap();
            let mut txn = txn.with_placeholders(true);
            let mut found = txn.range_for_response(&request).unwrap();
            let is_deferred = !request.keys_only && request.sort_target != 4;
            assert!(found.kvs.is_empty() || are_placeholders(&found.kvs) == is_deferred);
            // Neither of these may take its records away.
            txn.delete(&request.key);
            let revision = txn.end();
            mvcc.compact(revision.0).unwrap();
            mvcc.publish(Index::ZERO, Term::ZERO);
            let view = mvcc.views().load();
            while mvcc.step_maintenance(1_000) {}
            let read = view.read_placeholders(&mut found.kvs, ReadMode::Cached);
            assert_eq!((read, found), (Ok(()), expected), "{request:?}");
        }
    }
}
