//! The newest overwrites of a leaf, which are added in place.
//!
//! Most writes replace the value of a live key. That changes no key, no separator and no count of live
//! keys, and the new entry follows from the one before but for its revision. So the writer stores only
//! that revision, in one word of the leaf, although readers share the leaf: nothing is copied, allocated
//! or freed. When the words are used up, the leaf is copied with the overwrites as entries.
//!
//! Invariants: words are filled in order of revision and never change. A tree sees only the words up to
//! its own newest revision. These were written before it was shared, so no ordering of memory is needed;
//! later ones are ignored, whether they are visible yet or not.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use tenet_base::cache_lines::lines;
use tenet_store::Rev;

/// The words of a leaf. Unit tests use few, as they use small leaves.
const WORDS: usize = if cfg!(test) { 3 } else { 16 };

/// A new revision of a live key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Overwrite {
    pub(super) rev: Rev,
    /// The number of the key in the leaf.
    pub(super) key: u16,
}

impl Overwrite {
    /// 48 bits of the main revision, 8 of the sub-revision and 8 of the key; `None` if one of them has
    /// more. Never zero, since revisions begin above it.
    fn to_word(self) -> Option<u64> {
        let main = u64::try_from(self.rev.main).ok();
        let main = main.filter(|main| (1..1 << 48).contains(main))?;
        let (sub, key) = (u8::try_from(self.rev.sub), u8::try_from(self.key));
        Some(main << 16 | u64::from(sub.ok()?) << 8 | u64::from(key.ok()?))
    }

    #[inline]
    fn from_word(word: u64) -> Option<Overwrite> {
        (word != 0).then_some(Overwrite {
            rev: Rev::new((word >> 16) as i64, u32::from((word >> 8) as u8)),
            key: u16::from(word as u8),
        })
    }
}

/// The overwrites of a leaf that are not among its entries.
#[derive(Debug, Default)]
pub(super) struct Overwrites([AtomicU64; WORDS]);

impl Overwrites {
    /// Those up to revision `newest`, oldest first.
    #[inline]
    pub(super) fn up_to(&self, newest: Rev) -> impl Iterator<Item = Overwrite> + '_ {
        let words = self.0.iter().map(|word| word.load(Ordering::Relaxed));
        words.map_while(move |word| Overwrite::from_word(word).filter(|one| one.rev <= newest))
    }

    /// Loads the words into the cache. The result has no meaning.
    pub(super) fn load(&self) -> usize {
        let words = lines(&self.0).chain(self.0.last());
        words.fold(0, |sum, word| sum ^ word.load(Ordering::Relaxed) as usize)
    }

    /// The number of all, for the writer.
    #[inline]
    pub(super) fn count(&self) -> usize {
        self.up_to(Rev::MAX).count()
    }

    /// Adds the newest, after `count` others. Returns false if it does not fit. Only the writer may call it.
    #[inline]
    pub(super) fn set(&self, count: usize, overwrite: Overwrite) -> bool {
        debug_assert_eq!(count, self.count());
        let Some((free, word)) = self.0.get(count).zip(overwrite.to_word()) else {
            return false;
        };
        free.store(word, Ordering::Relaxed);
        true
    }
}

/// A flag that the writer sets in a node that readers share. They never look at it.
#[derive(Debug)]
pub(super) struct Flag(AtomicBool);

impl Flag {
    pub(super) fn new(is_set: bool) -> Flag {
        Flag(AtomicBool::new(is_set))
    }

    #[inline]
    pub(super) fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Writes only if it has to, since a write takes the cache line from the readers.
    pub(super) fn set(&self) {
        if !self.is_set() {
            self.0.store(true, Ordering::Relaxed);
        }
    }
}

impl Clone for Flag {
    fn clone(&self) -> Flag {
        Flag::new(self.is_set())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(main: i64, sub: u32, key: u16) -> Overwrite {
        let rev = Rev::new(main, sub);
        Overwrite { rev, key }
    }

    #[test]
    fn only_what_fits_into_a_word_is_added() {
        let overwrites = Overwrites::default();
        for large in [at(1 << 48, 0, 0), at(2, 256, 0), at(2, 0, 256), at(0, 0, 0)] {
            assert!(!overwrites.set(0, large), "{large:?}");
        }
        let added = [at(2, 0, 0), at(2, 1, 7), at((1 << 48) - 1, 255, 255)];
        assert!((0..3).all(|count| overwrites.set(count, added[count])));
        assert!(!overwrites.set(3, at(3, 0, 0)), "all words are used");
        assert_eq!(Vec::from_iter(overwrites.up_to(Rev::MAX)), added);
        assert_eq!(Vec::from_iter(overwrites.up_to(Rev::new(2, 0))), added[..1]);
    }
}
