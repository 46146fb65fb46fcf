//! Granted leases and the keys attached to them.
//!
//! Invariants: a key is attached to at most one lease; the maps agree; the lease of a live key
//! equals the lease in its newest record, as long as that lease exists. There is no clock here: the
//! lessor decides when a lease expires and proposes its revocation.

use crate::later_entries::LaterEntries;
use crate::shared_map::SharedMap;
use bytes::Bytes;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use tenet_base::{LeaseId, limits};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{LeaseCheckpointRequest, LeaseGrantRequest};

/// One lease.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lease {
    /// The granted time to live, raised to the member's minimum, in seconds.
    pub ttl_s: i64,
    /// The time left at the last checkpoint entry, in seconds; zero if there was none.
    pub remaining_s: i64,
    /// The attached keys, ascending.
    pub keys: BTreeSet<Bytes>,
}

/// All leases.
#[derive(Clone, Debug)]
pub(crate) struct Leases {
    min_ttl_s: i64,
    by_id: BTreeMap<LeaseId, Lease>,
    /// The granted and the remaining time of each lease again, by the bytes of its id. This map and
    /// the next are copied for [`LaterEntries`].
    times_s: SharedMap<(i64, i64)>,
    by_key: SharedMap<LeaseId>,
    /// The keys that wait for [`Leases::finish_restore`].
    restored: BTreeMap<LeaseId, Vec<Bytes>>,
}

impl Leases {
    pub(crate) fn new(min_ttl_s: i64) -> Self {
        Leases {
            min_ttl_s,
            by_id: BTreeMap::new(),
            times_s: SharedMap::new(),
            by_key: SharedMap::new(),
            restored: BTreeMap::new(),
        }
    }

    /// Grants a lease and returns its time to live.
    pub(crate) fn grant(&mut self, request: &LeaseGrantRequest) -> Result<i64, ApiError> {
        let id = LeaseId(request.id);
        if id.is_zero() {
            return Err(ApiError::LeaseNotFound);
        }
        if request.ttl > limits::LEASE_TTL_SECONDS_MAX {
            return Err(ApiError::LeaseTtlTooLarge);
        }
        if self.by_id.contains_key(&id) {
            return Err(ApiError::LeaseExist);
        }
        Ok(self.restore(id, request.ttl, 0))
    }

    /// Adds a lease without keys, when it is granted or restored. Returns its time to live.
    pub(crate) fn restore(&mut self, id: LeaseId, ttl_s: i64, remaining_s: i64) -> i64 {
        let ttl_s = ttl_s.max(self.min_ttl_s);
        let lease = Lease {
            ttl_s,
            remaining_s,
            keys: BTreeSet::new(),
        };
        self.by_id.insert(id, lease);
        self.times_s
            .insert(&id.get().to_be_bytes(), (ttl_s, remaining_s));
        ttl_s
    }

    /// Attaches a key at a start or from a snapshot. [`Leases::finish_restore`] must follow the last.
    pub(crate) fn restore_key(&mut self, key: &[u8], id: LeaseId) -> Result<(), String> {
        let keys = match self.restored.entry(id) {
            Entry::Occupied(keys) => keys.into_mut(),
            Entry::Vacant(none) if self.by_id.contains_key(&id) => {
                none.insert(Vec::with_capacity(1))
            }
            Entry::Vacant(_) => {
                return Err(format!(
                    "a key is attached to lease {id}, which does not exist"
                ));
            }
        };
        keys.push(Bytes::copy_from_slice(key));
        match self.by_key.insert(key, id) {
            Some(other) => Err(format!(
                "a key is attached twice, to leases {other} and {id}"
            )),
            None => Ok(()),
        }
    }

    /// Gives each lease all its keys at once, which takes no search for any of them.
    pub(crate) fn finish_restore(&mut self) {
        let mut restored = std::mem::take(&mut self.restored).into_iter().peekable();
        for (id, lease) in &mut self.by_id {
            if let Some((_, keys)) = restored.next_if(|(of, _)| of == id) {
                lease.keys = BTreeSet::from_iter(keys);
            }
        }
    }

    /// Records how much time each lease has left. Unknown leases are skipped.
    pub(crate) fn checkpoint(&mut self, request: &LeaseCheckpointRequest) {
        for checkpoint in &request.checkpoints {
            if let Some(lease) = self.by_id.get_mut(&LeaseId(checkpoint.id)) {
                lease.remaining_s = checkpoint.remaining_ttl;
                let times_s = (lease.ttl_s, lease.remaining_s);
                self.times_s.insert(&checkpoint.id.to_be_bytes(), times_s);
            }
        }
    }

    /// Removes a lease and returns its keys, ascending. All members must delete them in this order.
    pub(crate) fn revoke(&mut self, id: LeaseId) -> Result<Vec<Bytes>, ApiError> {
        let lease = self.by_id.remove(&id).ok_or(ApiError::LeaseNotFound)?;
        self.times_s.remove(&id.get().to_be_bytes());
        let keys = Vec::from_iter(lease.keys);
        self.by_key.remove_all(&keys);
        Ok(keys)
    }

    /// Whether [`Leases::prefetch`] is worth its time.
    pub(crate) fn has_many_keys(&self) -> bool {
        self.by_key.is_large()
    }

    /// See [`SharedMap::prefetch`].
    pub(crate) fn prefetch(&self, keys: &[&[u8]]) {
        self.by_key.prefetch(keys);
    }

    /// Attaches `key` to lease `to`, or to none if that is zero, and detaches it from its old
    /// lease.
    #[inline]
    pub(crate) fn attach_key(&mut self, key: &[u8], to: LeaseId) {
        // The common case: no key has a lease, and this one does not get one.
        if to.is_zero() && self.by_key.is_empty() {
            return;
        }
        self.reattach_key(key, to);
    }

    fn reattach_key(&mut self, key: &[u8], to: LeaseId) {
        // The lease was checked before the write, except for a put that keeps the lease of a record
        // whose lease is gone (in a restored store): such a key is attached to none.
        let new = (!to.is_zero()).then(|| self.by_id.get_mut(&to));
        let from = match new.flatten() {
            Some(new) => {
                let from = self.by_key.insert(key, to);
                if from == Some(to) {
                    return;
                }
                // A copy, since the request's bytes would keep the whole log entry in memory.
                new.keys.insert(Bytes::copy_from_slice(key));
                from
            }
            // A removal would copy shared nodes before it finds nothing.
            None if !self.by_key.contains(key) => return,
            None => self.by_key.remove(key),
        };
        if let Some(old) = from.and_then(|from| self.by_id.get_mut(&from)) {
            old.keys.remove(key);
        }
    }

    /// Detaches all keys from `first` up to and including `last`.
    pub(crate) fn detach_range(&mut self, first: &Bytes, last: &Bytes) {
        let mut ids = self.by_key.remove_range(first, last);
        ids.dedup();
        ids.sort_unstable();
        ids.dedup();
        for id in ids {
            let Some(Lease { keys, .. }) = self.by_id.get_mut(&id) else {
                continue;
            };
            if keys.first() >= Some(first) && keys.last() <= Some(last) {
                keys.clear();
            } else {
                keys.extract_if(first..=last, |_| true).for_each(drop);
            }
        }
    }

    pub(crate) fn contains(&self, id: LeaseId) -> bool {
        self.by_id.contains_key(&id)
    }

    pub(crate) fn get(&self, id: LeaseId) -> Option<&Lease> {
        self.by_id.get(&id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (LeaseId, &Lease)> {
        self.by_id.iter().map(|(id, lease)| (*id, lease))
    }

    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// The entries of etcd's bucket of leases.
    pub(crate) fn lease_entries(&self) -> LaterEntries {
        LaterEntries::Leases(self.times_s.clone())
    }

    /// The attached keys, each with the id of its lease.
    pub(crate) fn key_entries(&self) -> LaterEntries {
        LaterEntries::LeasedKeys(self.by_key.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_proto::etcdserverpb::LeaseCheckpoint;

    fn grant(leases: &mut Leases, id: i64, ttl: i64) -> Result<i64, ApiError> {
        leases.grant(&LeaseGrantRequest { ttl, id })
    }

    fn keys(leases: &Leases, id: i64) -> Vec<&[u8]> {
        let lease = leases.get(LeaseId(id)).unwrap();
        lease.keys.iter().map(|key| &key[..]).collect()
    }

    #[test]
    fn grant_raises_short_times_and_refuses_what_etcd_refuses() {
        let mut leases = Leases::new(2);
        assert_eq!(grant(&mut leases, 1, 60), Ok(60));
        assert_eq!(grant(&mut leases, 2, -5), Ok(2));
        assert_eq!(grant(&mut leases, -3, 0), Ok(2));
        assert_eq!(grant(&mut leases, 4, 9_000_000_000), Ok(9_000_000_000));
        assert_eq!(
            grant(&mut leases, 5, 9_000_000_001),
            Err(ApiError::LeaseTtlTooLarge)
        );
        assert_eq!(grant(&mut leases, 1, 60), Err(ApiError::LeaseExist));
        // The maximum is checked before the id.
        assert_eq!(
            grant(&mut leases, 1, 9_000_000_001),
            Err(ApiError::LeaseTtlTooLarge)
        );
        assert_eq!(grant(&mut leases, 0, 60), Err(ApiError::LeaseNotFound));
        assert_eq!(leases.len(), 4);
    }

    #[test]
    fn key_is_on_one_lease_at_a_time() {
        let mut leases = Leases::new(2);
        grant(&mut leases, 1, 60).unwrap();
        grant(&mut leases, 2, 60).unwrap();
        leases.attach_key(b"a", LeaseId(1));
        leases.attach_key(b"b", LeaseId(1));
        leases.attach_key(b"a", LeaseId(2));
        assert_eq!(keys(&leases, 1), [b"b"]);
        assert_eq!(keys(&leases, 2), [b"a"]);
        leases.attach_key(b"a", LeaseId::ZERO);
        leases.attach_key(b"never leased", LeaseId::ZERO);
        assert!(keys(&leases, 2).is_empty());
    }

    #[test]
    fn a_range_is_detached_with_both_its_ends_and_nothing_beyond() {
        let mut leases = Leases::new(2);
        for (id, attached) in [(1, b"ab"), (2, b"cd"), (3, b"ef")] {
            grant(&mut leases, id, 60).unwrap();
            for key in attached {
                leases.attach_key(&[*key], LeaseId(id));
            }
        }
        leases.detach_range(&"b".into(), &"e".into());
        let left = [1, 2, 3].map(|id| keys(&leases, id).concat());
        assert_eq!(left, [&b"a"[..], b"", b"f"]);
        assert!(
            leases
                .key_entries()
                .encode()
                .map(|(key, _)| key)
                .eq([b"a", b"f"])
        );
    }

    #[test]
    fn keys_are_restored_in_any_order_but_only_once_and_to_known_leases() {
        let mut leases = Leases::new(2);
        for id in [-1, 1, 2] {
            leases.restore(LeaseId(id), 60, 0);
        }
        for (key, id) in [(b"c", 2), (b"x", -9), (b"b", -1), (b"a", 2)] {
            assert_eq!(leases.restore_key(key, LeaseId(id)).is_ok(), id != -9);
        }
        assert!(leases.clone().restore_key(b"a", LeaseId(1)).is_err());
        leases.finish_restore();
        let all = [-1, 1, 2].map(|id| keys(&leases, id).concat());
        assert_eq!(all, [&b"b"[..], b"", b"ac"]);
        assert_eq!(leases.key_entries().encode().count(), 3);
    }

    #[test]
    fn revoke_gives_keys_in_ascending_order_and_forgets_them() {
        let mut leases = Leases::new(2);
        grant(&mut leases, 1, 60).unwrap();
        for key in [b"c", b"a", b"b"] {
            leases.attach_key(key, LeaseId(1));
        }
        let keys = leases.revoke(LeaseId(1)).unwrap();
        assert_eq!(keys, [&b"a"[..], b"b", b"c"]);
        assert_eq!(leases.revoke(LeaseId(1)), Err(ApiError::LeaseNotFound));
        assert!(leases.by_key.is_empty());
    }

    #[test]
    fn key_of_a_missing_lease_hangs_on_nothing() {
        let mut leases = Leases::new(2);
        grant(&mut leases, 1, 60).unwrap();
        leases.attach_key(b"a", LeaseId(1));
        leases.attach_key(b"a", LeaseId(9));
        assert!(keys(&leases, 1).is_empty() && leases.by_key.is_empty());
    }

    #[test]
    fn checkpoint_sets_what_is_left_and_passes_over_unknown_leases() {
        let mut leases = Leases::new(2);
        grant(&mut leases, 1, 600).unwrap();
        let left = |id, remaining_ttl| LeaseCheckpoint { id, remaining_ttl };
        leases.checkpoint(&LeaseCheckpointRequest {
            checkpoints: vec![left(9, 1), left(1, 250)],
        });
        assert_eq!(leases.get(LeaseId(1)).unwrap().remaining_s, 250);
        assert_eq!(leases.len(), 1);
    }
}
