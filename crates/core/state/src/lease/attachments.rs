//! The keys that are attached to leases, in the order of their newest revisions.
//!
//! A write learns from the index which revision it supersedes, so nothing here is searched by key: a new key is
//! appended, and an old one is found by its revision. The keys of a lease are sorted only when they are listed.
//!
//! Invariants: revisions ascend within and across runs; no run is empty or has one below its start; at most
//! half of the places for runs are vacant.

use super::run_set::RunSet;
use arrayvec::ArrayVec;
use bytes::Bytes;
use std::hint::select_unpredictable;
use std::sync::Arc;
use tenet_base::LeaseId;
use tenet_base::cache_lines::{prefetch, prefetch_start};
use tenet_base::key_head::{common_len, head};
use tenet_mvcc::PREFETCH_KEYS_MAX;
use tenet_store::Rev;

/// Keys at which a run is full. Longer runs cost more to change, shorter ones more to find.
const RUN_LEN: usize = if cfg!(test) { 8 } else { 32 };
/// Bytes of keys at which it is full earlier.
const RUN_BYTES: usize = if cfg!(test) { 100 } else { 4 * 1024 };
/// So many runs stay in the processor's cache.
const CACHED_RUNS: usize = if cfg!(test) { 2 } else { 256 };

#[derive(Clone, Debug, Default)]
pub(super) struct Attachments {
    /// The start of each run: the first revision that it has had. They are apart from the runs, so that a
    /// search reads few pages.
    starts: Vec<Rev>,
    /// `None` for one that has lost all its keys. A change copies a run that is shared.
    runs: Vec<Option<Arc<Run>>>,
    vacant: usize,
    /// The numbers of the runs that were prefetched last.
    prefetched: Numbers,
}

/// The numbers of the runs for a group of revisions.
type Numbers = ArrayVec<usize, PREFETCH_KEYS_MAX>;

/// A key that was removed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Detached<'a> {
    pub(super) key: &'a [u8],
    pub(super) lease: LeaseId,
    /// The start of its run, if that has no other key of the lease.
    pub(super) left_run: Option<Rev>,
}

/// Keys that were attached one after the other.
#[derive(Clone, Debug)]
pub(crate) struct Run {
    attachments: Vec<Attachment>,
    keys: Vec<u8>,
}

/// It has the parts of a [`Rev`], since the length fits into their padding.
#[derive(Clone, Copy, Debug)]
struct Attachment {
    main: i64,
    sub: u32,
    key_len: u32,
    lease: LeaseId,
}

/// The keys of one lease at one moment. They share their memory with the state, and any thread can list them.
#[derive(Clone, Debug)]
pub struct LeaseKeys {
    id: LeaseId,
    runs: Vec<Arc<Run>>,
}

impl Attachments {
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// Attaches a key to a lease, which has keys in `its_runs`. `rev` must be above all others.
    pub(super) fn push(&mut self, rev: Rev, key: &[u8], lease: LeaseId, its_runs: &mut RunSet) {
        if !matches!(self.runs.last(), Some(Some(run)) if !run.is_full()) {
            self.starts.push(rev);
            self.runs.push(Some(Arc::new(Run::new())));
        }
        let last = self.runs.len() - 1;
        let run = Arc::make_mut(self.runs[last].as_mut().expect("it has space"));
        if !run.has(lease) {
            its_runs.insert(self.starts[last]);
        }
        run.push(rev, key, lease);
    }

    /// Removes those of `revs` that have a lease, and calls `removed` for each. It is fastest if they ascend.
    pub(super) fn remove(&mut self, revs: &[Rev], mut removed: impl FnMut(Detached<'_>)) {
        // From the last on, which moves the fewest others.
        for group in revs.rchunks(PREFETCH_KEYS_MAX) {
            if let [rev] = group {
                self.remove_from(self.number_of(*rev), *rev, &mut removed);
                continue;
            }
            let numbers = self.numbers_of(group);
            self.prefetch_numbered(&numbers);
            for (rev, number) in group.iter().zip(numbers).rev() {
                self.remove_from(number, *rev, &mut removed);
            }
        }
        if 2 * self.vacant > self.runs.len() {
            let places = self.starts.drain(..).zip(self.runs.drain(..));
            (self.starts, self.runs) = places.filter(|(_, run)| run.is_some()).unzip();
            self.vacant = 0;
        }
    }

    fn remove_from(&mut self, number: usize, rev: Rev, removed: impl FnOnce(Detached<'_>)) {
        if let Some(Some(run)) = self.runs.get_mut(number)
            && let Ok(at) = run
                .attachments
                .binary_search_by_key(&place(rev), |one| place(one.rev()))
        {
            Arc::make_mut(run).remove(at, self.starts[number], removed);
            if run.attachments.is_empty() {
                self.runs[number] = None;
                self.vacant += 1;
            }
        }
    }

    /// Whether they are too many to stay in the processor's cache.
    pub(super) fn are_many(&self) -> bool {
        self.runs.len() > CACHED_RUNS
    }

    /// Loads the runs of at most [`PREFETCH_KEYS_MAX`] revisions into that cache.
    pub(super) fn prefetch(&mut self, revs: &[Rev]) {
        self.prefetched = self.numbers_of(revs);
        self.prefetch_numbered(&self.prefetched);
    }

    fn prefetch_numbered(&self, numbers: &[usize]) {
        let distinct = numbers.chunk_by(usize::eq);
        prefetch_runs(distinct.filter_map(|same| self.runs.get(same[0])?.as_ref()));
    }

    /// The number of the only run that can have `rev`. It is searched only if it was not prefetched.
    fn number_of(&self, rev: Rev) -> usize {
        let is_begun = |number| self.starts.get(number).is_some_and(|start| *start <= rev);
        let mut guesses = self.prefetched.iter().copied();
        let guess = guesses.find(|number| is_begun(*number) && !is_begun(number + 1));
        guess.unwrap_or_else(|| self.numbers_of(&[rev])[0])
    }

    /// For each revision, the number of the only run that can have it. The binary searches go in step and
    /// without branches, so that their misses overlap.
    fn numbers_of(&self, revs: &[Rev]) -> Numbers {
        let mut numbers = ArrayVec::from_iter(revs.iter().map(|_| 0));
        let mut left = self.starts.len();
        while left > 1 {
            let half = left / 2;
            for (number, rev) in numbers.iter_mut().zip(revs) {
                let is_beyond = place(self.starts[*number + half]) <= place(*rev);
                *number = select_unpredictable(is_beyond, *number + half, *number);
            }
            left -= half;
        }
        numbers
    }

    pub(super) fn of(&self, id: LeaseId, its_runs: &RunSet) -> LeaseKeys {
        let starts = its_runs.to_vec();
        let mut runs = Vec::with_capacity(starts.len());
        for group in starts.chunks(PREFETCH_KEYS_MAX) {
            let numbers = self.numbers_of(group);
            let found = numbers.iter().flat_map(|number| &self.runs[*number]);
            // An atomic operation waits for its cache miss.
            found.clone().for_each(|run| prefetch_start(&**run));
            runs.extend(found.cloned());
        }
        assert!(
            runs.len() == starts.len(),
            "lease {id} has keys in {} runs, of which {} exist: its revocation would leave keys",
            starts.len(),
            runs.len()
        );
        LeaseKeys { id, runs }
    }

    pub(super) fn runs(&self) -> impl Iterator<Item = &Arc<Run>> {
        self.runs.iter().flatten()
    }
}

/// A revision as one number with the same order, which is compared without a branch.
fn place(rev: Rev) -> i128 {
    i128::from(rev.main) << u64::BITS | i128::from(rev.sub)
}

/// Follows one more pointer of all runs with each pass.
fn prefetch_runs<'a>(runs: impl Iterator<Item = &'a Arc<Run>> + Clone) {
    runs.clone().for_each(|run| prefetch(&**run));
    for run in runs {
        prefetch(&run.attachments[..]);
        prefetch(&run.keys[..]);
    }
}

impl Run {
    fn new() -> Run {
        Run {
            attachments: Vec::with_capacity(RUN_LEN),
            keys: Vec::with_capacity(RUN_BYTES / 4),
        }
    }

    /// Each key with its lease.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&[u8], LeaseId)> {
        self.attachments.iter().scan(0, |end, one| {
            let start = std::mem::replace(end, *end + one.key_len as usize);
            Some((&self.keys[start..*end], one.lease))
        })
    }

    fn is_full(&self) -> bool {
        self.attachments.len() >= RUN_LEN || self.keys.len() >= RUN_BYTES
    }

    fn has(&self, lease: LeaseId) -> bool {
        self.attachments.iter().rev().any(|one| one.lease == lease)
    }

    fn push(&mut self, rev: Rev, key: &[u8], lease: LeaseId) {
        let last = self.attachments.last().map_or(Rev::MIN, Attachment::rev);
        assert!(
            rev > last,
            "revision {rev} got a lease after {last}: revisions must only grow"
        );
        self.keys.extend_from_slice(key);
        self.attachments.push(Attachment {
            main: rev.main,
            sub: rev.sub,
            key_len: u32::try_from(key.len()).expect("keys are limited"),
            lease,
        });
        if self.is_full() {
            self.free_spare_memory();
        }
    }

    fn remove(&mut self, at: usize, start: Rev, removed: impl FnOnce(Detached<'_>)) {
        let Attachment { key_len, lease, .. } = self.attachments.remove(at);
        let before = self.attachments[..at].iter();
        let offset: usize = before.map(|one| one.key_len as usize).sum();
        let span = offset..offset + key_len as usize;
        removed(Detached {
            key: &self.keys[span.clone()],
            lease,
            left_run: (!self.has(lease)).then_some(start),
        });
        self.keys.drain(span);
        if self.keys.len() < self.keys.capacity() / 3 {
            self.free_spare_memory();
        }
    }

    /// An allocator may leave a shrunk block as it is, but a copy has the exact size.
    fn free_spare_memory(&mut self) {
        *self = self.clone();
    }
}

impl Attachment {
    fn rev(&self) -> Rev {
        Rev::new(self.main, self.sub)
    }
}

impl LeaseKeys {
    /// All of them, ascending.
    #[must_use]
    pub fn to_vec(&self) -> Vec<Bytes> {
        let groups = self
            .runs
            .chunks(PREFETCH_KEYS_MAX)
            .inspect(|runs| prefetch_runs(runs.iter()));
        let entries = groups.flatten().flat_map(|run| run.entries());
        let own = entries.filter(|(_, lease)| *lease == self.id);
        let mut keys = Vec::from_iter(own.map(|(key, _)| (0, key)));
        // Heads behind the common prefix decide most comparisons, without a cache miss.
        let first = keys.first().map_or(&[][..], |(_, key)| key);
        let shorten = |len, (_, key): &(u64, &[u8])| common_len(&first[..len], key);
        let common = keys.iter().fold(first.len(), shorten);
        for (own, key) in &mut keys {
            *own = head(&key[common..]);
        }
        keys.sort_unstable();
        Vec::from_iter(keys.iter().map(|(_, key)| Bytes::copy_from_slice(key)))
    }

    /// The number of keys, also of other leases, that [`LeaseKeys::to_vec`] passes at most.
    #[must_use]
    pub fn cost(&self) -> usize {
        self.runs.len() * RUN_LEN
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    type Twin = BTreeMap<Rev, (Vec<u8>, LeaseId)>;

    /// Keys with zeros and with lengths around that of a head, behind prefixes of all sizes.
    fn random_key(rng: &mut SplitMix64) -> Vec<u8> {
        let mut key = vec![1; [0, 3, 3, 3, 9, 9, 20, RUN_BYTES][rng.below(8) as usize]];
        key.extend((0..=rng.below(11)).map(|_| [0, 0, 0, 1, 255][rng.below(5) as usize]));
        key
    }

    fn keys_of(twin: &Twin, id: LeaseId) -> Vec<Vec<u8>> {
        let own = twin.values().filter(|(_, lease)| *lease == id);
        let mut keys = Vec::from_iter(own.map(|(key, _)| key.clone()));
        keys.sort_unstable();
        keys
    }

    #[test]
    fn they_behave_like_a_plain_map_and_copies_never_change() {
        let mut rng = SplitMix64::new(1);
        let (mut all, mut twin, mut copies) = (Attachments::default(), Twin::new(), Vec::new());
        let mut sets = BTreeMap::<LeaseId, RunSet>::new();
        let rev = |number: u64| Rev::new(2 + number as i64 / 3, number as u32 % 3);
        for next in 1..20_000 {
            let id = LeaseId(next as i64 / 200 - rng.below(4) as i64);
            if rng.below(3) > 0 {
                let key = random_key(&mut rng);
                all.push(rev(next), &key, id, sets.entry(id).or_default());
                twin.insert(rev(next), (key, id));
                continue;
            }
            let (span, count) = (next.min(1 << rng.below(12)), rng.below(12));
            let mut some = Vec::from_iter((0..count).map(|_| rev(next - rng.below(span))));
            some.sort_unstable();
            // Otherwise the guesses are for other revisions, or from before runs were moved.
            if rng.below(2) == 0 {
                all.prefetch(&some);
            }
            let mut expected = some.iter().rev().filter_map(|rev| twin.remove(rev));
            all.remove(&some, |gone| {
                assert_eq!(Some((gone.key.to_vec(), gone.lease)), expected.next());
                if let Some(start) = gone.left_run {
                    sets.entry(gone.lease).or_default().remove(start);
                }
            });
            assert_eq!(expected.next(), None);
            if rng.below(10) == 0 {
                let copy = all.of(id, sets.entry(id).or_default());
                let has_key = |run: &&Arc<Run>| run.has(id);
                assert_eq!(copy.runs.len(), all.runs().filter(has_key).count());
                copies.push((copy, keys_of(&twin, id)));
            }
        }
        assert!(copies.iter().any(|(_, keys)| keys.len() > 2 * RUN_LEN));
        for (copy, keys) in copies {
            assert_eq!(copy.to_vec(), keys);
        }
        let left = all.runs().flat_map(|run| run.entries());
        assert!(left.eq(twin.values().map(|(key, id)| (&key[..], *id))));
        all.remove(&Vec::from_iter(twin.into_keys()), |_| {});
        assert!(all.is_empty());
    }

    #[test]
    fn memory_follows_the_keys_that_are_left() {
        let (mut all, set) = (Attachments::default(), &mut RunSet::default());
        let revs = Vec::from_iter((0..10 * RUN_LEN as u32).map(|sub| Rev::new(2, sub)));
        revs.iter()
            .for_each(|rev| all.push(*rev, b"12345", LeaseId(1), set));
        let bytes = |all: &Attachments| all.runs().map(|run| run.keys.capacity()).sum::<usize>();
        assert_eq!((bytes(&all), set.to_vec().len()), (5 * revs.len(), 10));
        for run in revs.chunks(RUN_LEN) {
            all.remove(&run[1..], |_| {});
        }
        assert!(bytes(&all) <= 3 * 5 * 10);
    }

    #[test]
    fn a_change_moves_no_long_key() {
        let (mut all, set) = (Attachments::default(), &mut RunSet::default());
        for sub in 0..3 {
            all.push(Rev::new(2, sub), &[7; RUN_BYTES], LeaseId(1), set);
        }
        assert_eq!(all.runs().count(), 3);
    }
}
