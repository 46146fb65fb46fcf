//! Runs: entries in the order and the encoding of an index file, in memory.
//!
//! So encoded they take about as much memory as they will in the index. A run knows nothing of other entries.

use super::entries::{take_entry, take_key};
use crate::index::{Delta, Entry, PREFETCH_KEYS_MAX};
use crate::index_file::{put_key, put_numbers};
use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::ops::Range;
use tenet_base::cache_lines::prefetch;
use tenet_base::key_head::{HEAD_BYTES, common_len, head};

/// After so many entries the next key shares no bytes, so that reading can begin there.
const ENTRIES_PER_START: usize = if cfg!(test) { 3 } else { 32 };
/// How far a run is prefetched.
const AHEAD_BYTES: usize = 64;
/// The bytes of the keys that one pass of the sort compares.
const DIGIT_BYTES: usize = HEAD_BYTES - 1;

/// Entries in the order of their revisions, each with its whole key.
pub(super) struct Unsorted {
    bytes: Vec<u8>,
    slots: Vec<Slot>,
}

/// What is sorted in place of an entry.
struct Slot {
    digit: u64,
    span: Range<usize>,
}

impl Unsorted {
    pub(super) fn with_capacity(entries: usize) -> Unsorted {
        Unsorted {
            bytes: Vec::new(),
            slots: Vec::with_capacity(entries),
        }
    }

    #[inline]
    pub(super) fn push(&mut self, key: &[u8], entry: Entry) {
        let start = self.bytes.len();
        put_key(&mut self.bytes, Delta::of(key, 0));
        put_numbers(&mut self.bytes, &entry);
        let span = start..self.bytes.len();
        self.slots.push(Slot { digit: 0, span });
    }

    pub(super) fn into_run(mut self) -> Run {
        self.sort();
        let (mut bytes, mut starts, mut last) = (Vec::new(), Vec::new(), &[][..]);
        for group in self.slots.chunks(ENTRIES_PER_START) {
            let group = group.iter().map(|slot| &self.bytes[slot.span.clone()]);
            group.clone().for_each(prefetch);
            let mut has_start = false;
            for (key, numbers) in group.map(split_key) {
                // Each part of the index seeks, so a long history needs starts too. Its key is repeated once
                // its entries take as many bytes.
                let is_far = || bytes.len() - starts.last().unwrap_or(&0) >= 2 * key.len();
                if !has_start && (key != last || is_far()) {
                    starts.push(bytes.len());
                    (has_start, last) = (true, &[]);
                }
                put_key(&mut bytes, Delta::between(last, key));
                bytes.extend_from_slice(numbers);
                last = key;
            }
        }
        bytes.shrink_to_fit();
        Run { bytes, starts }
    }

    /// Sorts by one [`digit`] at a time, the most significant first, so that no comparison loads a key.
    fn sort(&mut self) {
        let entry = |slot: &Slot| &self.bytes[slot.span.clone()];
        let keys = self.slots.iter().map(|slot| split_key(entry(slot)).0);
        let prefix = keys.reduce(|prefix, key| &prefix[..common_len(prefix, key)]);
        let mut undecided = vec![(&mut self.slots[..], prefix.map_or(0, <[u8]>::len))];
        while let Some((group, equal_bytes)) = undecided.pop() {
            for few in group.chunks_mut(PREFETCH_KEYS_MAX) {
                few.iter().map(entry).for_each(prefetch);
                for slot in few {
                    slot.digit = digit(&split_key(entry(slot)).0[equal_bytes..]);
                }
            }
            group.sort_unstable_by_key(|slot| slot.digit);
            for equal in group.chunk_by_mut(|one, next| one.digit == next.digit) {
                if equal.len() > 1 && usize::from(equal[0].digit as u8) > DIGIT_BYTES {
                    undecided.push((equal, equal_bytes + DIGIT_BYTES));
                } else {
                    equal.sort_unstable_by_key(|slot| Reverse(slot.span.start));
                }
            }
        }
    }
}

/// The key at the beginning of `bytes`, which shares none, and what follows it.
#[inline(always)]
fn split_key(mut bytes: &[u8]) -> (&[u8], &[u8]) {
    let (_, key) = take_key(&mut bytes).expect("this module has encoded it");
    (key, bytes)
}

/// The first [`DIGIT_BYTES`] as a number with the same order. Its last byte counts them, and one more if any follow.
#[inline]
fn digit(bytes: &[u8]) -> u64 {
    head(bytes) & !0xff | bytes.len().min(DIGIT_BYTES + 1) as u64
}

/// Entries in order of (key ascending, revision descending).
pub(super) struct Run {
    bytes: Vec<u8>,
    /// Offsets of entries whose key shares no bytes.
    starts: Vec<usize>,
}

impl Run {
    /// Its first entry, or the first with a key above `floor`.
    fn seek(&self, floor: Option<&[u8]>) -> Option<Cursor<'_>> {
        let key_at = |start: &usize| Some(split_key(&self.bytes[*start..]).0);
        let passed = self.starts.partition_point(|start| key_at(start) <= floor);
        let start = self.starts[..passed].last().copied().unwrap_or(0);
        let (mut rest, mut key) = (&self.bytes[start..], Vec::new());
        loop {
            let entry = take_next(&mut rest, &mut key)?;
            if Some(&key[..]) > floor {
                return Some(Cursor { key, entry, rest });
            }
        }
    }
}

/// Decodes the entry after one of `key`, and changes that to its key. `None` at the end of a run.
#[inline(always)]
fn take_next(bytes: &mut &[u8], key: &mut Vec<u8>) -> Option<Entry> {
    let (shared, suffix) = take_key(bytes)?;
    Delta { shared, suffix }.apply(key);
    take_entry(bytes)
}

/// An entry of a run. The one that comes first in the index is the greatest.
struct Cursor<'a> {
    key: Vec<u8>,
    entry: Entry,
    /// The entries that follow.
    rest: &'a [u8],
}

impl Ord for Cursor<'_> {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let by_key = other.key.cmp(&self.key);
        by_key.then_with(|| self.entry.rev().cmp(&other.entry.rev()))
    }
}

impl PartialOrd for Cursor<'_> {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Cursor<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Cursor<'_> {}

/// The entries of several runs, in the order of the index. The cursors are boxed, since the heap moves them.
pub(super) struct Merged<'a>(BinaryHeap<Box<Cursor<'a>>>);

impl<'a> Merged<'a> {
    /// All, or those with keys above `floor`.
    pub(super) fn above(runs: &'a [Run], floor: Option<&[u8]>) -> Self {
        let cursors = runs.iter().filter_map(|run| run.seek(floor));
        Merged(cursors.map(Box::new).collect())
    }

    #[inline]
    pub(super) fn peek(&self) -> Option<(&[u8], Entry)> {
        let first = self.0.peek()?;
        Some((&first.key, first.entry))
    }

    #[inline]
    pub(super) fn advance(&mut self) {
        if let Some(mut first) = self.0.peek_mut() {
            let Cursor { key, entry, rest } = &mut **first;
            // The processor does not read ahead in so many places.
            prefetch(rest.get(AHEAD_BYTES..=AHEAD_BYTES).unwrap_or_default());
            match take_next(rest, key) {
                Some(next) => *entry = next,
                None => drop(PeekMut::pop(first)),
            }
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;
    use tenet_store::Rev;

    /// Keys that are empty, end with zeros, are prefixes of each other, or differ only in a late digit.
    pub(crate) fn key(rng: &mut SplitMix64) -> Vec<u8> {
        let mut key = vec![0; [0, 0, 5, 12, 40][rng.below(5) as usize]];
        key.extend((0..rng.below(5)).map(|_| [0, 0, 8, 255][rng.below(4) as usize]));
        key
    }

    #[test]
    fn runs_are_read_like_one_sorted_list_from_any_key_on() {
        let mut rng = SplitMix64::new(1);
        for _ in 0..200 {
            let (mut list, mut runs) = (Vec::new(), Vec::new());
            for _ in 0..rng.below(6) {
                let mut unsorted = Unsorted::with_capacity(0);
                for _ in 0..rng.below(80) {
                    let rev = Rev::new(2 + list.len() as i64 / 3, list.len() as u32 % 3);
                    let entries = [Entry::new(rev, 2, 7, false), Entry::new(rev, 0, 0, true)];
                    let (key, entry) = (key(&mut rng), entries[rng.below(2) as usize]);
                    unsorted.push(&key, entry);
                    list.push((key, entry));
                }
                runs.push(unsorted.into_run());
            }
            list.sort_by_key(|(key, entry)| (key.clone(), Reverse(entry.rev())));
            for floor in (0..10).map(|nth| (nth > 0).then(|| key(&mut rng))) {
                let mut merged = Merged::above(&runs, floor.as_deref());
                for (key, entry) in list.iter().filter(|(key, _)| Some(key) > floor.as_ref()) {
                    assert_eq!(merged.peek(), Some((&key[..], *entry)));
                    merged.advance();
                }
                assert_eq!(merged.peek(), None);
            }
        }
    }

    #[test]
    fn a_seek_need_not_read_a_long_history() {
        let mut unsorted = Unsorted::with_capacity(0);
        for main in 2..10_000 {
            unsorted.push(&[7; 50], Entry::new(Rev::new(main, 0), 2, 1, false));
        }
        let Run { bytes, mut starts } = unsorted.into_run();
        starts.push(bytes.len());
        assert!(starts.array_windows().all(|[one, next]| next - one < 200));
    }

    #[test]
    fn a_long_key_is_not_stored_for_each_of_its_entries() {
        let mut unsorted = Unsorted::with_capacity(0);
        for main in 2..102 {
            unsorted.push(&[7; 10_000], Entry::new(Rev::new(main, 0), 2, 1, false));
        }
        assert!(unsorted.into_run().bytes.len() < 11_000);
    }
}
