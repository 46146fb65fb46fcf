//! The distinct keys of a leaf, in order, with their common prefix stored once.
//!
//! ```text
//! prefix | the rest of each key | borders: where the prefix and each rest end
//! ```
//! A border has as few bytes as the last one needs. Borders and the heads of keys are read and written as
//! whole words, so at least [`HEAD_BYTES`] of the block must follow, and be written later.

use super::KeyRef;
use bytes::BufMut as _;
use std::cmp::Ordering;
use std::hint::select_unpredictable;
use std::ops::Range;
use tenet_base::key_head::{HEAD_BYTES, head};

/// The most bytes of a border.
const BORDER_BYTES_MAX: usize = size_of::<u32>();

/// Where the parts of the keys are in a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct KeysLayout {
    /// Where the borders begin.
    bytes: u32,
    count: u8,
    border_bytes: u8,
}

impl KeysLayout {
    #[inline]
    fn new(bytes: usize, count: usize) -> KeysLayout {
        let bytes = u32::try_from(bytes).expect("a leaf's keys fit in 4 GB");
        KeysLayout {
            bytes,
            count: count as u8,
            border_bytes: ((bytes | 1).ilog2() / 8 + 1) as u8,
        }
    }

    #[inline(always)]
    pub(super) fn len_bytes(self) -> usize {
        self.offset_of_border(usize::from(self.count) + 1)
    }

    #[inline(always)]
    fn offset_of_border(self, at: usize) -> usize {
        self.bytes as usize + at * usize::from(self.border_bytes)
    }

    /// The keys in a block that was written with this layout.
    #[inline(always)]
    pub(super) fn of(self, block: &[u8]) -> Keys<'_> {
        let layout = self;
        Keys { block, layout }
    }

    /// The place for the bytes of the keys, and a function that appends a border.
    #[inline(always)]
    fn writers(self, block: &mut [u8]) -> (&mut [u8], impl FnMut(usize)) {
        let (bytes, borders) = block.split_at_mut(self.bytes as usize);
        let mut at = 0;
        (bytes, move |border| {
            borders[at..at + BORDER_BYTES_MAX].copy_from_slice(&(border as u32).to_le_bytes());
            at += usize::from(self.border_bytes);
        })
    }
}

/// The keys of a leaf. New ones are returned as a layout and the function that writes them into a block.
#[derive(Clone, Copy, Debug)]
pub(super) struct Keys<'a> {
    block: &'a [u8],
    layout: KeysLayout,
}

impl<'a> Keys<'a> {
    /// Builds `count` keys, which ascend with their numbers.
    #[inline]
    pub(super) fn build(
        count: usize,
        key: impl Fn(usize) -> KeyRef<'a>,
    ) -> (KeysLayout, impl FnOnce(&mut [u8])) {
        let edges = count.checked_sub(1).map(|last| [key(0), key(last)]);
        let [first, last] = edges.unwrap_or([KeyRef::of(&[]); 2]);
        let prefix = first.common_len(&last);
        let rests: usize = (0..count).map(|at| key(at).len() - prefix).sum();
        let layout = KeysLayout::new(prefix + rests, count);
        (layout, move |block: &mut [u8]| {
            let (mut bytes, mut push_border) = layout.writers(block);
            first.copy_part(0..prefix, &mut bytes);
            push_border(prefix);
            for key in (0..count).map(key) {
                key.copy_part(prefix..key.len(), &mut bytes);
                push_border(prefix + rests - bytes.len());
            }
        })
    }

    /// A copy of the keys with these numbers, at least one.
    #[inline]
    pub(super) fn part(self, part: Range<usize>) -> (KeysLayout, impl FnOnce(&mut [u8])) {
        let first = self.rest(part.start);
        let common = KeyRef::of(first).common_with(self.rest(part.end - 1));
        let rests = self.border(part.end) - self.border(part.start);
        let len = self.border(0) + rests - (part.len() - 1) * common;
        let layout = KeysLayout::new(len, part.len());
        (layout, move |block: &mut [u8]| {
            let (mut bytes, mut push_border) = layout.writers(block);
            bytes.put_slice(self.prefix());
            bytes.put_slice(&first[..common]);
            push_border(len - bytes.len());
            for at in part {
                bytes.put_slice(&self.rest(at)[common..]);
                push_border(len - bytes.len());
            }
        })
    }

    /// A copy with more keys that have the prefix, each before the one at its position. They must ascend.
    #[inline]
    pub(super) fn with_rests(
        self,
        added: &[(usize, &[u8])],
    ) -> (KeysLayout, impl FnOnce(&mut [u8])) {
        let len = self.byte_len() + added.iter().map(|(_, rest)| rest.len()).sum::<usize>();
        let layout = KeysLayout::new(len, self.len() + added.len());
        (layout, move |mut block: &mut [u8]| {
            if added.is_empty() {
                return block.put_slice(&self.block[..layout.len_bytes()]);
            }
            let (mut bytes, mut push_border) = layout.writers(block);
            bytes.put_slice(self.prefix());
            let (mut from, mut shift) = (0, 0);
            for (to, rest) in added.iter().copied().chain([(self.len(), &[][..])]) {
                bytes.put_slice(&self.block[self.border(from)..self.border(to)]);
                bytes.put_slice(rest);
                (from..to + 1).for_each(|at| push_border(self.border(at) + shift));
                (from, shift) = (to, shift + rest.len());
            }
        })
    }

    /// `key` without the prefix, if there are keys and it has their prefix.
    #[inline]
    pub(super) fn rest_of(self, key: &[u8]) -> Option<&[u8]> {
        key.strip_prefix(self.prefix()).filter(|_| self.len() > 0)
    }

    /// The key with this rest.
    #[inline]
    pub(super) fn with_prefix(self, rest: &'a [u8]) -> KeyRef<'a> {
        let prefix = self.prefix();
        KeyRef { prefix, rest }
    }

    pub(super) fn len(self) -> usize {
        self.layout.count.into()
    }

    /// The number of bytes stored for all keys.
    pub(super) fn byte_len(self) -> usize {
        self.layout.bytes as usize
    }

    /// The total length of all keys without a shared prefix: an upper bound for a join, whatever
    /// prefix its keys have in common.
    pub(super) fn full_len(self) -> usize {
        self.byte_len() + self.len().saturating_sub(1) * self.prefix().len()
    }

    /// Where the rest of key number `at` begins.
    #[inline(always)]
    fn border(self, at: usize) -> usize {
        let at = self.layout.offset_of_border(at);
        let word = self.block[at..at + BORDER_BYTES_MAX]
            .try_into()
            .expect("a whole word");
        (u64::from(u32::from_le_bytes(word)) & !(u64::MAX << (8 * self.layout.border_bytes)))
            as usize
    }

    #[inline(always)]
    pub(super) fn prefix(self) -> &'a [u8] {
        &self.block[..self.border(0)]
    }

    #[inline(always)]
    fn span(self, at: usize) -> Range<usize> {
        assert!(at < self.len(), "a leaf has no key of this number");
        self.border(at)..self.border(at + 1)
    }

    #[inline(always)]
    fn rest(self, at: usize) -> &'a [u8] {
        &self.block[self.span(at)]
    }

    /// The [`head`] of a key's rest, with one load.
    #[inline(always)]
    fn head(self, at: usize) -> u64 {
        let span = self.span(at);
        let behind = u64::MAX.unbounded_shr(8 * span.len().min(HEAD_BYTES) as u32);
        head(&self.block[span.start..][..HEAD_BYTES]) & !behind
    }

    #[inline(always)]
    pub(super) fn get(self, at: usize) -> KeyRef<'a> {
        self.with_prefix(self.rest(at))
    }

    pub(super) fn iter(self) -> impl Iterator<Item = KeyRef<'a>> {
        (0..self.len()).map(move |at| self.get(at))
    }

    /// Whether there is a key number `at`, and it is `key`.
    #[inline]
    pub(super) fn has_at(self, at: usize, key: &[u8]) -> bool {
        at < self.len() && key.strip_prefix(self.prefix()) == Some(self.rest(at))
    }

    /// Whether `key` is between key number `at` and the one before it, and so belongs to this leaf.
    #[inline]
    pub(super) fn has_gap_at(self, at: usize, key: &[u8]) -> bool {
        let is_between = |rest| self.rest(at - 1) < rest && rest < self.rest(at);
        (1..self.len()).contains(&at) && self.rest_of(key).is_some_and(is_between)
    }

    /// The number of `key`, or as an error that of the first key above it.
    pub(super) fn find(self, key: &[u8]) -> Result<usize, usize> {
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
    fn heads_below(self, wanted: u64) -> usize {
        let (mut low, mut candidates) = (0, self.len() + 1);
        while candidates > 1 {
            let half = candidates / 2;
            low = select_unpredictable(self.head(low + half - 1) < wanted, low + half, low);
            candidates -= half;
        }
        low
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    fn written((layout, write): (KeysLayout, impl FnOnce(&mut [u8]))) -> (KeysLayout, Vec<u8>) {
        let mut block = vec![0; layout.len_bytes() + HEAD_BYTES];
        write(&mut block);
        block[layout.len_bytes()..].fill(0xff);
        (layout, block)
    }

    fn built(list: &[Vec<u8>]) -> (KeysLayout, Vec<u8>) {
        written(Keys::build(list.len(), |at| KeyRef::of(&list[at])))
    }

    #[test]
    fn borders_grow_with_the_keys() {
        for (bytes, border_bytes) in [(1 << 8, 1), (1 << 16, 2), (1 << 24, 3)] {
            let list = [vec![1], vec![2], vec![3; bytes - 2]];
            let (before, block) = built(&list[1..]);
            let (after, block) = written(before.of(&block).with_rests(&[(0, &list[0])]));
            assert_eq!(
                [before.border_bytes, after.border_bytes - 1],
                [border_bytes; 2]
            );
            assert!(after.of(&block).iter().map(KeyRef::to_vec).eq(list));
        }
    }

    /// With leaves of the real size, empty keys, zeros, and keys that differ only behind their heads.
    #[test]
    fn keys_are_found_as_in_a_sorted_list() {
        let mut rng = SplitMix64::new(1);
        for _ in 0..300 {
            let stems = [0, 3, 12].map(|len| vec![1; rng.below(len + 1) as usize]);
            let mut list = Vec::<Vec<u8>>::new();
            for _ in 0..100 {
                let (layout, block) = built(&list);
                let keys = layout.of(&block);
                assert_eq!(Vec::from_iter(keys.iter().map(KeyRef::to_vec)), list);
                let mut key = stems[rng.below(3) as usize].clone();
                key.extend((0..rng.below(11)).map(|_| [0, 0, 0, 0, 1, 255][rng.below(6) as usize]));
                let found = list.binary_search(&key);
                assert_eq!(keys.find(&key), found, "{key:?} in {list:?}");
                let at = found.unwrap_or_else(|above| above);
                assert_eq!(keys.has_at(at, &key), found.is_ok());
                let is_gap = |gap: &usize| keys.has_gap_at(*gap, &key);
                let inside = found.err().filter(|at| (1..list.len()).contains(at));
                assert!((0..list.len() + 2).filter(is_gap).eq(inside));
                for part in [0..at, at..list.len()]
                    .into_iter()
                    .filter(|part| !part.is_empty())
                {
                    assert_eq!(written(keys.part(part.clone())), built(&list[part]));
                }
                if found.is_err() {
                    list.insert(at, key);
                    if let Some(rest) = keys.rest_of(&list[at]) {
                        assert_eq!(written(keys.with_rests(&[(at, rest)])), built(&list));
                    }
                }
            }
        }
    }
}
