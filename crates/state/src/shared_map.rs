//! An ordered map of which a copy is cheap, so that another thread can read it as it was.
//!
//! The entries are in short sorted runs, which copies share. A change copies the one run that it
//! touches, if that is shared.
//!
//! Invariants: no run is empty or longer than [`RUN_ENTRIES_MAX`]; all keys of a run are below the
//! bound of the next, and not below their own bound unless the run is the first.

use std::borrow::Borrow;
use std::sync::Arc;

/// Longer runs cost more to change, shorter ones make a copy of the map cost more.
const RUN_ENTRIES_MAX: usize = if cfg!(test) { 6 } else { 128 };

#[derive(Clone, Debug)]
struct Run<K, V> {
    bound: K,
    entries: Arc<Vec<(K, V)>>,
}

#[derive(Clone, Debug)]
pub(crate) struct SharedMap<K, V> {
    runs: Vec<Run<K, V>>,
    len: usize,
}

impl<K: Ord + Clone, V: Copy> SharedMap<K, V> {
    pub(crate) fn new() -> Self {
        SharedMap {
            runs: Vec::new(),
            len: 0,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The run for a key, and its place there; as an error the place where it would be.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(usize, Result<usize, usize>)>
    where
        K: Borrow<Q>,
    {
        let later = self.runs.get(1..)?;
        let run = later.partition_point(|run| run.bound.borrow() <= key);
        let entries = &self.runs[run].entries;
        Some((
            run,
            entries.binary_search_by(|(own, _)| own.borrow().cmp(key)),
        ))
    }

    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (run, at) = self.find(key)?;
        Some(self.runs[run].entries[at.ok()?].1)
    }

    pub(crate) fn insert(&mut self, key: K, value: V) {
        let Some((run, at)) = self.find(&key) else {
            self.len = 1;
            return self.runs.push(Run::of(vec![(key, value)]));
        };
        let is_last = run + 1 == self.runs.len();
        let entries = Arc::make_mut(&mut self.runs[run].entries);
        let at = match at {
            Ok(at) => return entries[at].1 = value,
            Err(at) => at,
        };
        self.len += 1;
        if entries.len() < RUN_ENTRIES_MAX {
            return entries.insert(at, (key, value));
        }
        // Keys in ascending order fill the runs instead of halving them.
        let middle = if is_last && at == entries.len() {
            at
        } else {
            entries.len() / 2
        };
        let mut right = entries.split_off(middle);
        match at.checked_sub(middle) {
            Some(at) => right.insert(at, (key, value)),
            None => entries.insert(at, (key, value)),
        }
        self.runs.insert(run + 1, Run::of(right));
    }

    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q)
    where
        K: Borrow<Q>,
    {
        let Some((run, Ok(at))) = self.find(key) else {
            return;
        };
        self.len -= 1;
        let entries = Arc::make_mut(&mut self.runs[run].entries);
        entries.remove(at);
        if entries.is_empty() {
            self.runs.remove(run);
        } else if !self.join_with_next(run) && run > 0 {
            self.join_with_next(run - 1);
        }
    }

    /// Joins two runs that fill at most half of one. Returns whether it did.
    fn join_with_next(&mut self, run: usize) -> bool {
        let Some([one, next]) = self.runs.get_mut(run..run + 2) else {
            return false;
        };
        if one.entries.len() + next.entries.len() > RUN_ENTRIES_MAX / 2 {
            return false;
        }
        Arc::make_mut(&mut one.entries).extend_from_slice(&next.entries);
        self.runs.remove(run + 1);
        true
    }

    /// Removes all entries with a value, in one pass.
    pub(crate) fn remove_all(&mut self, value: V)
    where
        V: PartialEq,
    {
        let runs = std::mem::take(&mut self.runs).into_iter();
        let entries = runs.flat_map(|run| Arc::unwrap_or_clone(run.entries));
        let mut kept = entries.filter(|(_, own)| *own != value).peekable();
        self.len = 0;
        while kept.peek().is_some() {
            let entries = Vec::from_iter(kept.by_ref().take(RUN_ENTRIES_MAX));
            self.len += entries.len();
            self.runs.push(Run::of(entries));
        }
    }

    /// What `make` makes of each entry, in order.
    pub(crate) fn into_mapped<T>(self, make: fn(&K, V) -> T) -> impl Iterator<Item = T> {
        self.runs.into_iter().flat_map(move |run| {
            (0..run.entries.len()).map(move |at| make(&run.entries[at].0, run.entries[at].1))
        })
    }
}

impl<K: Clone, V> Run<K, V> {
    fn of(entries: Vec<(K, V)>) -> Self {
        Run {
            bound: entries[0].0.clone(),
            entries: Arc::new(entries),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    fn compare(map: &SharedMap<u64, u64>, twin: &BTreeMap<u64, u64>) {
        let entries = map.clone().into_mapped(|key, value| (*key, value));
        assert_eq!(Vec::from_iter(entries), Vec::from_iter(twin.clone()));
        assert_eq!(map.len(), twin.len());
        let fits = |run: &Run<_, _>| (1..=RUN_ENTRIES_MAX).contains(&run.entries.len());
        assert!(map.runs.iter().all(fits), "{map:?}");
    }

    #[test]
    fn it_behaves_like_a_plain_map_and_copies_never_change() {
        let mut rng = SplitMix64::new(1);
        let (mut map, mut twin) = (SharedMap::new(), BTreeMap::new());
        let mut copies = Vec::new();
        for step in 0..20_000 {
            let (key, value) = (rng.below(100), rng.below(8));
            // The map grows and empties in turns.
            if rng.below(100) < [90, 0, 50][step / 700 % 3] {
                map.insert(key, value);
                twin.insert(key, value);
            } else if rng.below(50) == 0 {
                map.remove_all(value);
                twin.retain(|_, own| *own != value);
            } else {
                map.remove(&key);
                twin.remove(&key);
            }
            let key = rng.below(100);
            assert_eq!(map.get(&key), twin.get(&key).copied());
            if rng.below(30) == 0 {
                copies.push((map.clone(), twin.clone()));
            }
        }
        assert!(copies.iter().any(|(map, _)| map.is_empty()));
        copies.iter().for_each(|(map, twin)| compare(map, twin));
    }

    #[test]
    fn ascending_keys_fill_the_runs_and_thinned_runs_are_joined() {
        let mut map = SharedMap::new();
        let keys = 0..30 * RUN_ENTRIES_MAX;
        keys.clone().for_each(|key| map.insert(key, ()));
        assert_eq!(map.runs.len(), 30);
        keys.filter(|key| key % RUN_ENTRIES_MAX != 0)
            .for_each(|key| map.remove(&key));
        assert_eq!((map.len(), map.runs.len()), (30, 10));
    }
}
