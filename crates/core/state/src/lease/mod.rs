//! Granted leases and the keys attached to them.
//!
//! Invariants: a key is attached to at most one lease, with its newest revision; the maps agree; the lease of
//! a live key equals the lease in its newest record, as long as that lease exists. There is no clock here: the
//! lessor decides when a lease expires and proposes its revocation.

mod attachments;
mod run_set;
#[cfg(test)]
mod tests;

pub use attachments::LeaseKeys;
pub(crate) use attachments::Run;

use crate::later_entries::LaterEntries;
use attachments::Attachments;
use bytes::Bytes;
use run_set::RunSet;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use tenet_base::cores::{Cores, map_in_order};
use tenet_base::{LeaseId, limits};
use tenet_mvcc::View;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{LeaseCheckpointRequest, LeaseGrantRequest};
use tenet_store::Rev;

/// Keys whose revisions one core looks up at a time.
const RESTORED_TOGETHER: usize = if cfg!(test) { 50 } else { 4_096 };

/// The granted and the remaining time of each lease in seconds, by [`bucket_key`]. A copy for [`LaterEntries`]
/// costs nothing, since it shares the map's chunks. Small chunks waste little when most of their leases have ended.
pub(crate) type Times = immutable_chunkmap::map::Map<u64, (i64, i64), 32>;

/// Orders leases as etcd's bucket does: negative ids come last.
fn bucket_key(id: LeaseId) -> u64 {
    id.get().cast_unsigned()
}

/// The id, the granted and the remaining time of each lease. The map has no iterator that owns it, so each
/// step searches behind the last id.
pub(crate) fn each_lease(times_s: Times) -> impl Iterator<Item = (LeaseId, i64, i64)> {
    let mut after = Bound::Unbounded;
    std::iter::from_fn(move || {
        let (&key, &(ttl_s, remaining_s)) = times_s.range((after, Bound::Unbounded)).next()?;
        after = Bound::Excluded(key);
        Some((LeaseId(key.cast_signed()), ttl_s, remaining_s))
    })
}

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
    by_id: BTreeMap<LeaseId, Keys>,
    times_s: Times,
    attachments: Attachments,
    restored: Restored,
}

/// The keys that wait for [`Leases::finish_restore`].
#[derive(Clone, Debug, Default)]
struct Restored {
    bytes: Vec<u8>,
    /// Where each ends in the bytes, and its lease.
    ends: Vec<(usize, LeaseId)>,
}

impl Restored {
    fn key(&self, at: usize) -> &[u8] {
        let start = at.checked_sub(1).map_or(0, |before| self.ends[before].0);
        &self.bytes[start..self.ends[at].0]
    }

    fn lease(&self, at: usize) -> LeaseId {
        self.ends[at].1
    }
}

/// Where the keys of a lease are.
#[derive(Clone, Debug, Default)]
struct Keys {
    runs: RunSet,
    /// A copy, from the first time that [`Leases::get`] asks for it. The server asks only for the rights of a
    /// user without the role root.
    sorted: OnceCell<Box<Lease>>,
}

impl Leases {
    pub(crate) fn new(min_ttl_s: i64) -> Self {
        Leases {
            min_ttl_s,
            by_id: BTreeMap::new(),
            times_s: Times::new(),
            attachments: Attachments::default(),
            restored: Restored::default(),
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
        if self.contains(id) {
            return Err(ApiError::LeaseExist);
        }
        Ok(self.restore(id, request.ttl, 0))
    }

    /// Adds a lease without keys, when it is granted or restored. Returns its time to live.
    pub(crate) fn restore(&mut self, id: LeaseId, ttl_s: i64, remaining_s: i64) -> i64 {
        let ttl_s = ttl_s.max(self.min_ttl_s);
        self.by_id.insert(id, Keys::default());
        self.times_s
            .insert_cow(bucket_key(id), (ttl_s, remaining_s));
        ttl_s
    }

    /// Attaches a key at a start or from a snapshot. [`Leases::finish_restore`] must follow the last.
    pub(crate) fn restore_key(&mut self, key: &[u8], id: LeaseId) -> Result<(), String> {
        let follows = self.restored.ends.last().is_some_and(|last| last.1 == id);
        if !follows && !self.contains(id) {
            return Err(format!(
                "a key is attached to lease {id}, which does not exist"
            ));
        }
        let Restored { bytes, ends } = &mut self.restored;
        bytes.extend_from_slice(key);
        ends.push((bytes.len(), id));
        Ok(())
    }

    /// Looks up the revisions of the restored keys.
    pub(crate) fn finish_restore(&mut self, view: &View, cores: &dyn Cores) -> Result<(), String> {
        let restored = std::mem::take(&mut self.restored);
        let count = restored.ends.len();
        let mut found = Vec::with_capacity(count);
        let look_up = |first: usize| {
            let group = (first..count).take(RESTORED_TOGETHER);
            view.revisions_of(&Vec::from_iter(group.map(|at| restored.key(at))))
        };
        let firsts = (0..count).step_by(RESTORED_TOGETHER);
        map_in_order(cores, firsts, look_up, |revs| {
            for rev in revs {
                let at = found.len();
                let missing = || format!("a key of lease {} does not exist", restored.lease(at));
                found.push((rev.ok_or_else(missing)?, at));
            }
            Ok::<(), String>(())
        })?;
        found.sort_unstable();
        if let Some(twice) = found.array_windows().find(|[a, b]| a.0 == b.0) {
            let [one, other] = twice.map(|(_, at)| restored.lease(at));
            return Err(format!(
                "a key is attached twice, to leases {one} and {other}"
            ));
        }
        for same in found.chunk_by(|a, b| restored.lease(a.1) == restored.lease(b.1)) {
            let id = restored.lease(same[0].1);
            let keys = self.by_id.get_mut(&id).expect("it was checked");
            for &(rev, at) in same {
                self.attachments
                    .push(rev, restored.key(at), id, &mut keys.runs);
            }
        }
        Ok(())
    }

    /// Records how much time each lease has left. Unknown leases are skipped.
    pub(crate) fn checkpoint(&mut self, request: &LeaseCheckpointRequest) {
        for checkpoint in &request.checkpoints {
            let (id, remaining_s) = (LeaseId(checkpoint.id), checkpoint.remaining_ttl);
            if let Some(ttl_s) = self.ttl_s(id) {
                self.times_s
                    .insert_cow(bucket_key(id), (ttl_s, remaining_s));
            }
            if let Some(lease) = self
                .by_id
                .get_mut(&id)
                .and_then(|keys| keys.sorted.get_mut())
            {
                lease.remaining_s = remaining_s;
            }
        }
    }

    /// Removes a lease and returns its keys, ascending. All members must delete them in this order, which
    /// detaches them.
    pub(crate) fn revoke(&mut self, id: LeaseId) -> Result<Vec<Bytes>, ApiError> {
        let keys = self.by_id.remove(&id).ok_or(ApiError::LeaseNotFound)?;
        self.times_s.remove_cow(&bucket_key(id));
        Ok(self.attachments.of(id, &keys.runs).to_vec())
    }

    #[inline]
    pub(crate) fn has_keys(&self) -> bool {
        !self.attachments.is_empty()
    }

    /// Whether [`Leases::prefetch`] is worth its time.
    pub(crate) fn has_many_keys(&self) -> bool {
        self.attachments.are_many()
    }

    /// See [`Attachments::prefetch`].
    pub(crate) fn prefetch(&mut self, revs: &[Rev]) {
        self.attachments.prefetch(revs);
    }

    /// Moves `key`, which had revision `old` and was just written at `new`, to lease `to`, or to none if that is
    /// zero.
    #[inline]
    pub(crate) fn reattach(&mut self, mut old: Option<Rev>, new: Rev, key: &[u8], to: LeaseId) {
        let stays = self.detach_except_from(old.as_mut_slice(), to);
        // The lease was checked before the write, except for a put that keeps the lease of a record
        // whose lease is gone (in a restored store): such a key is attached to none.
        if !to.is_zero()
            && let Some(keys) = self.by_id.get_mut(&to)
        {
            self.attachments.push(new, key, to, &mut keys.runs);
            if !stays && let Some(lease) = keys.sorted.get_mut() {
                // A copy, since the request's bytes would keep the whole log entry in memory.
                lease.keys.insert(Bytes::copy_from_slice(key));
            }
        }
    }

    /// Detaches the keys that had these revisions before they were deleted.
    #[inline]
    pub(crate) fn detach(&mut self, superseded: &mut [Rev]) {
        self.detach_except_from(superseded, LeaseId(0));
    }

    /// The same, but keys of lease `kept` stay in its sorted copy. Returns whether there was one.
    #[inline]
    fn detach_except_from(&mut self, superseded: &mut [Rev], kept: LeaseId) -> bool {
        // The common case: no key has a lease.
        if !self.has_keys() {
            return false;
        }
        superseded.sort_unstable();
        let mut any_stays = false;
        self.attachments.remove(superseded, |detached| {
            // The lease is gone if it is being revoked.
            let Some(keys) = self.by_id.get_mut(&detached.lease) else {
                return;
            };
            if let Some(start) = detached.left_run {
                keys.runs.remove(start);
            }
            if detached.lease == kept {
                any_stays = true;
            } else if let Some(lease) = keys.sorted.get_mut() {
                lease.keys.remove(detached.key);
            }
        });
        any_stays
    }

    pub(crate) fn contains(&self, id: LeaseId) -> bool {
        self.by_id.contains_key(&id)
    }

    /// One lease. The first call for it sorts its keys, and from then on writes keep them sorted.
    pub(crate) fn get(&self, id: LeaseId) -> Option<&Lease> {
        let Keys { runs, sorted } = self.by_id.get(&id)?;
        let assemble = || {
            let (ttl_s, remaining_s) = self
                .times_s
                .get(&bucket_key(id))
                .copied()
                .expect("the maps agree");
            let keys = BTreeSet::from_iter(self.attachments.of(id, runs).to_vec());
            Box::new(Lease {
                ttl_s,
                remaining_s,
                keys,
            })
        };
        Some(sorted.get_or_init(assemble))
    }

    /// All leases, each like [`Leases::get`].
    pub(crate) fn iter(&self) -> impl Iterator<Item = (LeaseId, &Lease)> {
        let ids = self.by_id.keys();
        ids.filter_map(|id| Some((*id, self.get(*id)?)))
    }

    pub(crate) fn ttl_s(&self, id: LeaseId) -> Option<i64> {
        self.times_s
            .get(&bucket_key(id))
            .copied()
            .map(|(ttl_s, _)| ttl_s)
    }

    /// The id, the granted and the remaining time of each lease.
    pub(crate) fn times(&self) -> impl Iterator<Item = (LeaseId, i64, i64)> + use<> {
        each_lease(self.times_s.clone())
    }

    pub(crate) fn keys(&self, id: LeaseId) -> Option<LeaseKeys> {
        Some(self.attachments.of(id, &self.by_id.get(&id)?.runs))
    }

    /// The keys of all leases, in any order.
    pub(crate) fn all_keys(&self) -> impl Iterator<Item = &[u8]> {
        let entries = self.attachments.runs().flat_map(|run| run.entries());
        entries.map(|(key, _)| key)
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
        LaterEntries::LeasedKeys(self.attachments.runs().cloned().collect())
    }
}
