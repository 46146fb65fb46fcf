//! The runs of attachments in which one lease has keys.
//!
//! A tree would cost each change several cache misses. This is a list of changes, which is sorted once half of
//! it is obsolete.
//!
//! Invariant: a run is in the set if the list has it an odd number of times.

use tenet_store::Rev;

/// A set of runs, by their starts.
#[derive(Clone, Debug, Default)]
pub(super) struct RunSet {
    changes: Vec<Rev>,
    len: usize,
}

impl RunSet {
    /// Adds a run that it does not have.
    pub(super) fn insert(&mut self, start: Rev) {
        // Most leases have one key.
        if self.changes.is_empty() {
            self.changes.reserve_exact(1);
        }
        self.changes.push(start);
        self.len += 1;
    }

    /// Removes a run that it has.
    pub(super) fn remove(&mut self, start: Rev) {
        self.len -= 1;
        if self.len == 0 {
            self.changes = Vec::new();
            return;
        }
        self.changes.push(start);
        if self.changes.len() > 2 * self.len {
            self.changes = self.to_vec();
        }
    }

    /// The starts, ascending.
    pub(super) fn to_vec(&self) -> Vec<Rev> {
        let mut changes = self.changes.clone();
        changes.sort();
        let mut starts = Vec::with_capacity(self.len);
        let odd = changes.chunk_by(Rev::eq).filter(|same| same.len() % 2 == 1);
        starts.extend(odd.map(|same| same[0]));
        starts
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    #[test]
    fn it_behaves_like_a_plain_set_and_keeps_few_changes() {
        let mut rng = SplitMix64::new(1);
        for span in [1, 3, 100] {
            let (mut set, mut twin) = (RunSet::default(), BTreeSet::new());
            for _ in 0..2_000 {
                let start = Rev::new(2, rng.below(span) as u32);
                if twin.insert(start) {
                    set.insert(start);
                } else {
                    twin.remove(&start);
                    set.remove(start);
                }
                assert!(twin.iter().eq(&set.to_vec()));
                assert!(set.changes.len() <= 2 * twin.len());
            }
        }
    }
}
