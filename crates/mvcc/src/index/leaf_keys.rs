//! The distinct keys of a leaf, in order, with their common prefix stored once.
//!
//! They are one block of memory that never changes, so a search has all of it after one cache miss, and
//! versions of a leaf share it until a key is added or removed.

use super::KeyRef;
use bytes::BufMut as _;
use std::cmp::Ordering;
use std::hint::select_unpredictable;
use std::ops::Range;
use std::sync::Arc;
use tenet_base::cache_lines::lines;
use tenet_base::key_head::{HEAD_BYTES, head};

/// A position in the block.
type Border = [u8; size_of::<u32>()];

/// Cache lines of keys that are loaded ahead of a search. Of longer keys it reads too little.
const LINES_MAX: usize = 8;

/// The keys of a leaf.
#[derive(Clone, Debug)]
pub(super) struct Keys {
    /// The common prefix, the rest of each key, and then where each of these ends.
    block: Arc<[u8]>,
    /// Where the borders begin.
    bytes: u32,
    count: u32,
}

impl Default for Keys {
    fn default() -> Self {
        Keys::filled(0, 0, |_, _| {})
    }
}

impl Keys {
    /// Builds `count` keys, which ascend with their numbers.
    #[inline]
    pub(super) fn build<'a>(count: usize, key: impl Fn(usize) -> KeyRef<'a>) -> Keys {
        let Some(last) = count.checked_sub(1) else {
            return Keys::default();
        };
        let prefix = key(0).common_len(&key(last));
        let rests: usize = (0..count).map(|at| key(at).len() - prefix).sum();
        Keys::filled(prefix + rests, count, |mut bytes, borders| {
            key(0).copy_part(0..prefix, &mut bytes);
            borders[0] = border(prefix);
            for (at, end) in borders[1..].iter_mut().enumerate() {
                let key = key(at);
                key.copy_part(prefix..key.len(), &mut bytes);
                *end = border(prefix + rests - bytes.len());
            }
        })
    }

    /// Allocates the block, and lets `fill` write its bytes and its borders.
    #[inline]
    fn filled(bytes: usize, count: usize, fill: impl FnOnce(&mut [u8], &mut [Border])) -> Keys {
        let len = bytes + (count + 1) * size_of::<Border>();
        let mut block: Arc<[u8]> = std::iter::repeat_n(0, len).collect();
        let whole = Arc::get_mut(&mut block).expect("just allocated");
        let (front, borders) = whole.split_at_mut(bytes);
        fill(front, borders.as_chunks_mut().0);
        Keys {
            block,
            bytes: u32::try_from(bytes).expect("a leaf's keys fit in 4 GB"),
            count: count as u32,
        }
    }

    /// A copy with `key`, which is not present, at position `at`.
    pub(super) fn with(&self, at: usize, key: &[u8]) -> Keys {
        let Some(rest) = self.rest_of(key) else {
            return Keys::build(self.len() + 1, |number| match number.cmp(&at) {
                Ordering::Less => self.get(number),
                Ordering::Equal => KeyRef::of(key),
                Ordering::Greater => self.get(number - 1),
            });
        };
        self.with_rests(&[(at, rest)])
    }

    /// A copy with more keys that have the prefix, each before the one at its position. They must ascend.
    #[inline]
    pub(super) fn with_rests(&self, added: &[(usize, &[u8])]) -> Keys {
        let old = self.borders();
        let len = self.byte_len() + added.iter().map(|(_, rest)| rest.len()).sum::<usize>();
        Keys::filled(len, self.len() + added.len(), |mut bytes, borders| {
            bytes.put_slice(self.prefix());
            let (mut from, mut shift) = (0, 0);
            let end = std::iter::once((self.len(), &[][..]));
            for (before, (to, rest)) in added.iter().copied().chain(end).enumerate() {
                bytes.put_slice(&self.block[position(old[from])..position(old[to])]);
                bytes.put_slice(rest);
                for (moved, old) in borders[from + before..].iter_mut().zip(&old[from..=to]) {
                    *moved = border(position(*old) + shift);
                }
                (from, shift) = (to, shift + rest.len());
            }
        })
    }

    /// `key` without the prefix, if there are keys and it has their prefix.
    #[inline]
    pub(super) fn rest_of<'a>(&self, key: &'a [u8]) -> Option<&'a [u8]> {
        key.strip_prefix(self.prefix()).filter(|_| self.count > 0)
    }

    /// The key with this rest.
    #[inline]
    pub(super) fn with_prefix<'a>(&'a self, rest: &'a [u8]) -> KeyRef<'a> {
        let prefix = self.prefix();
        KeyRef { prefix, rest }
    }

    pub(super) fn len(&self) -> usize {
        self.count as usize
    }

    /// The number of bytes stored for all keys.
    pub(super) fn byte_len(&self) -> usize {
        self.bytes as usize
    }

    /// The total length of all keys without a shared prefix: an upper bound for a join, whatever
    /// prefix its keys have in common.
    pub(super) fn full_len(&self) -> usize {
        self.byte_len() + self.len().saturating_sub(1) * self.prefix().len()
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.block.len()
    }

    #[inline]
    fn borders(&self) -> &[Border] {
        self.block[self.byte_len()..].as_chunks().0
    }

    #[inline]
    fn prefix(&self) -> &[u8] {
        &self.block[..position(self.borders()[0])]
    }

    #[inline]
    fn span(&self, at: usize) -> Range<usize> {
        let borders = self.borders();
        position(borders[at])..position(borders[at + 1])
    }

    #[inline]
    fn rest(&self, at: usize) -> &[u8] {
        &self.block[self.span(at)]
    }

    /// The [`head`] of a key's rest. That is one load, since two borders follow even the last key.
    #[inline(always)]
    fn head(&self, at: usize) -> u64 {
        let span = self.span(at);
        let behind = u64::MAX.unbounded_shr(8 * span.len().min(HEAD_BYTES) as u32);
        head(&self.block[span.start..][..HEAD_BYTES]) & !behind
    }

    #[inline]
    pub(super) fn get(&self, at: usize) -> KeyRef<'_> {
        self.with_prefix(self.rest(at))
    }

    /// Whether there is a key number `at`, and it is `key`.
    #[inline]
    pub(super) fn has_at(&self, at: usize, key: &[u8]) -> bool {
        at < self.len() && key.strip_prefix(self.prefix()) == Some(self.rest(at))
    }

    /// Whether `key` is between key number `at` and the one before it, and so belongs to this leaf.
    #[inline]
    pub(super) fn has_gap_at(&self, at: usize, key: &[u8]) -> bool {
        let is_between = |rest| self.rest(at - 1) < rest && rest < self.rest(at);
        (1..self.len()).contains(&at) && self.rest_of(key).is_some_and(is_between)
    }

    /// The first and the last byte of the block.
    #[inline]
    pub(super) fn edges(&self) -> [&u8; 2] {
        [&self.block[0], &self.block[self.block.len() - 1]]
    }

    /// Loads what a search reads into the cache, unless the keys are long. The result has no meaning.
    #[inline]
    pub(super) fn load(&self) -> usize {
        let (bytes, borders) = self.block.split_at(self.byte_len());
        let all = lines(bytes).take(LINES_MAX).chain(lines(borders));
        let all = all.chain(borders.last());
        all.fold(0, |sum, byte| sum ^ usize::from(*byte))
    }

    /// The number of `key`, or as an error that of the first key above it.
    pub(super) fn find(&self, key: &[u8]) -> Result<usize, usize> {
        let prefix = self.prefix();
        let Some(rest) = key.strip_prefix(prefix) else {
            // Without the prefix it sorts before or after all keys.
            return Err(if key < prefix { 0 } else { self.len() });
        };
        let wanted = head(rest);
        // The first key with this head is nearly always the only one.
        let mut low = self.heads_below(wanted);
        let (mut middle, mut high) = (low, self.len());
        while low < high {
            let by_head = self.head(middle).cmp(&wanted);
            match by_head.then_with(|| self.rest(middle).cmp(rest)) {
                Ordering::Less => low = middle + 1,
                Ordering::Equal => return Ok(middle),
                Ordering::Greater => high = middle,
            }
            middle = usize::midpoint(low, high);
        }
        Err(low)
    }

    /// The number of keys with a smaller head. The search has no branch that could be mispredicted.
    #[inline]
    fn heads_below(&self, wanted: u64) -> usize {
        let (mut low, mut candidates) = (0, self.len() + 1);
        while candidates > 1 {
            let half = candidates / 2;
            low = select_unpredictable(self.head(low + half - 1) < wanted, low + half, low);
            candidates -= half;
        }
        low
    }
}

#[inline]
fn border(position: usize) -> Border {
    (position as u32).to_ne_bytes()
}

#[inline]
fn position(border: Border) -> usize {
    u32::from_ne_bytes(border) as usize
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    /// With leaves of the real size, empty keys, zeros, and keys that differ only behind their heads.
    #[test]
    fn keys_are_found_as_in_a_sorted_list() {
        let mut rng = SplitMix64::new(1);
        for _ in 0..300 {
            let stems = [0, 3, 12].map(|len| vec![1; rng.below(len + 1) as usize]);
            let (mut list, mut keys) = (Vec::<Vec<u8>>::new(), Keys::default());
            for _ in 0..100 {
                let mut key = stems[rng.below(3) as usize].clone();
                key.extend((0..rng.below(11)).map(|_| [0, 0, 0, 0, 1, 255][rng.below(6) as usize]));
                let found = list.binary_search(&key);
                assert_eq!(keys.find(&key), found, "{key:?} in {list:?}");
                let at = found.unwrap_or_else(|above| above);
                assert_eq!(keys.has_at(at, &key), found.is_ok());
                let is_gap = |gap: &usize| keys.has_gap_at(*gap, &key);
                let inside = found.err().filter(|at| (1..list.len()).contains(at));
                assert!((0..list.len() + 2).filter(is_gap).eq(inside));
                if found.is_err() {
                    keys = keys.with(at, &key);
                    list.insert(at, key);
                }
                let built = Keys::build(list.len(), |at| KeyRef::of(&list[at]));
                assert_eq!(keys.block, built.block, "the prefix is the longest");
                let all = (0..keys.len()).map(|at| keys.get(at).to_vec());
                assert_eq!(Vec::from_iter(all), list);
            }
        }
    }
}
