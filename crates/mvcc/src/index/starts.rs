//! The positions in a leaf at which the entries of its keys start.
//!
//! With them a search reads the one entry that it wants, instead of a cache line for each step of a
//! binary search.

use super::LEAF_ENTRIES_MAX;

const _: () = assert!(LEAF_ENTRIES_MAX <= u64::BITS as usize);

/// A bit for each entry, set if it is the first of its key. A leaf that is about to be split may lack
/// the last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Starts(u64);

impl Starts {
    /// Those of entries with these key numbers.
    pub(super) fn of(keys: impl Iterator<Item = u16>) -> Starts {
        let (mut bits, mut last) = (0, None);
        for (key, at) in keys.zip(0..u64::BITS) {
            bits |= u64::from(last.replace(key) != Some(key)) << at;
        }
        Starts(bits)
    }

    /// The key number of each entry, and of the positions behind them.
    pub(super) fn keys(self) -> impl Iterator<Item = u16> {
        (0..u64::BITS).scan(0, move |starts, at| {
            *starts += (self.0 >> at & 1) as u16;
            Some(*starts - 1)
        })
    }

    /// Notes a new first entry of a key at position `at`.
    pub(super) fn insert(&mut self, at: usize, is_new_key: bool) {
        let bit = 1u64.unbounded_shl(at as u32);
        let before = self.0 & bit.wrapping_sub(1);
        let moved = (self.0 ^ before) & !if is_new_key { 0 } else { bit };
        self.0 = before | bit | moved << 1;
    }

    /// The position of the first entry of key number `key`, which the leaf must have.
    #[inline]
    pub(super) fn of_key(self, key: usize) -> usize {
        let (mut at, mut left) = (0, key as u32);
        for width in [32, 16, 8, 4, 2, 1] {
            let keys = (self.0 >> at & ((1 << width) - 1)).count_ones();
            let is_behind = u32::from(keys <= left);
            (at, left) = (at + is_behind * width, left - is_behind * keys);
        }
        at as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    /// With leaves of the real size, which the other unit tests do not have.
    #[test]
    fn the_starts_are_those_that_a_search_of_the_entries_finds() {
        let mut rng = SplitMix64::new(1);
        for new_of_8 in (0..=8).cycle().take(200) {
            let (mut entries, mut starts, mut keys) = (Vec::<u16>::new(), Starts::default(), 0);
            while entries.len() < u64::BITS as usize {
                let is_new_key = keys == 0 || rng.below(8) < new_of_8;
                keys += u16::from(is_new_key);
                let key = rng.below(keys.into()) as u16;
                let at = entries.partition_point(|its_key| *its_key < key);
                for later in &mut entries[at..] {
                    *later += u16::from(is_new_key);
                }
                entries.insert(at, key);
                starts.insert(at, is_new_key);
                assert_eq!(starts, Starts::of(entries.iter().copied()));
                assert!(starts.keys().take(entries.len()).eq(entries.clone()));
                for key in 0..keys {
                    let first = entries.partition_point(|its_key| *its_key < key);
                    assert_eq!(starts.of_key(key.into()), first);
                }
            }
        }
    }
}
