//! The leaves of the index.
//!
//! A leaf holds entries in order of (key ascending, revision descending). Its [`Keys`] are
//! stored separately, each once however many revisions it has.
//!
//! Its newest overwrites are not among its entries. Invariant: both together are at most
//! [`LEAF_ENTRIES_MAX`].

use super::leaf_keys::Keys;
use super::overwrites::{Overwrite, Overwrites};
use super::starts::Starts;
use super::{Entry, KeyRef, LEAF_ENTRIES_MAX, LEAF_KEY_BYTES_MAX, Summary, filled};
use std::borrow::Cow;
use std::ops::Range;
use tenet_store::Rev;

/// How much a full vector grows. It is little, since leaves live long and unused capacity adds up.
const GROWTH: usize = 8;

/// A leaf.
#[derive(Debug)]
pub(super) struct Leaf {
    pub(super) keys: Keys,
    pub(super) entries: Vec<Entry>,
    pub(super) starts: Starts,
    /// Whether the previous leaf ends with newer entries of the first key, so that its head is not
    /// here.
    pub(super) continues: bool,
    pub(super) overwrites: Overwrites,
}

impl Clone for Leaf {
    /// Copies the leaf for the writer, with all overwrites among its entries.
    fn clone(&self) -> Self {
        self.merged(Rev::MAX)
    }
}

impl Leaf {
    pub(super) fn new() -> Self {
        Leaf {
            keys: Keys::default(),
            entries: Vec::new(),
            starts: Starts::default(),
            continues: false,
            overwrites: Overwrites::default(),
        }
    }

    /// Builds a leaf of `entries`, whose key numbers refer to `keys`, in exactly the memory that it
    /// needs. Keys without entries are omitted.
    pub(super) fn pack(keys: &[KeyRef<'_>], entries: &[Entry], continues: bool) -> Self {
        let mut packed: Vec<Entry> = Vec::with_capacity(entries.len());
        let mut used: Vec<KeyRef<'_>> = Vec::with_capacity(keys.len());
        let mut last = None;
        for entry in entries {
            if last != Some(entry.key) {
                last = Some(entry.key);
                used.push(keys[entry.key as usize]);
            }
            packed.push(Entry {
                key: (used.len() - 1) as u16,
                ..*entry
            });
        }
        Leaf::of(Keys::build(used.len(), |at| used[at]), packed, continues)
    }

    /// Builds a leaf of `entries`, whose key numbers refer to `keys`. Each key must have an entry.
    pub(super) fn of(keys: Keys, entries: Vec<Entry>, continues: bool) -> Self {
        Leaf {
            keys,
            starts: Starts::of(&entries),
            entries,
            continues,
            overwrites: Overwrites::default(),
        }
    }

    /// The number of entries and overwrites, for the writer.
    pub(super) fn len(&self) -> usize {
        self.entries.len() + self.overwrites.count()
    }

    /// The leaf with its overwrites up to revision `newest` among its entries.
    #[inline]
    pub(super) fn as_of(&self, newest: Rev) -> Cow<'_, Leaf> {
        match self.overwrites.up_to(newest).next() {
            None => Cow::Borrowed(self),
            Some(_) => Cow::Owned(self.merged(newest)),
        }
    }

    /// Moves the overwrites among the entries.
    pub(super) fn merge_overwrites(&mut self) {
        if self.overwrites.count() > 0 {
            *self = self.merged(Rev::MAX);
        }
    }

    /// A copy with the overwrites up to revision `newest` among its entries, and with space for one
    /// more, since a leaf is often copied to be written.
    fn merged(&self, newest: Rev) -> Leaf {
        let mut later = Vec::from_iter(self.overwrites.up_to(newest));
        later.sort_unstable_by_key(|one| (one.key, std::cmp::Reverse(one.rev)));
        let mut entries = Vec::with_capacity(self.entries.len() + later.len() + 1);
        let mut copied = 0;
        for of_key in later.chunk_by(|one, next| one.key == next.key) {
            let start = self.start_of(of_key[0].key.into());
            entries.extend_from_slice(&self.entries[copied..start]);
            copied = start;
            let numbered = of_key.iter().zip((1..=of_key.len()).rev());
            entries
                .extend(numbered.map(|(one, nth)| self.entries[start].overwritten(one.rev, nth)));
        }
        entries.extend_from_slice(&self.entries[copied..]);
        Leaf {
            keys: self.keys.clone(),
            starts: Starts::of(&entries),
            entries,
            continues: self.continues,
            overwrites: Overwrites::default(),
        }
    }

    /// The newest entry of key number `key` up to revision `wanted`. Only overwrites up to revision
    /// `visible` count.
    pub(super) fn find(&self, key: usize, wanted: Rev, visible: Rev) -> Option<Entry> {
        let history = &self.entries[self.start_of(key)..];
        let head = &history[0];
        if head.rev() > wanted {
            let is_own = |entry: &Entry| usize::from(entry.key) == key;
            let older = history.partition_point(|entry| is_own(entry) && entry.rev() > wanted);
            return history.get(older).copied().filter(is_own);
        }
        let later = self.overwrites.up_to(visible);
        let last = later.filter(|one| one.key == head.key).zip(1..).last();
        Some(last.map_or(*head, |(one, nth)| head.overwritten(one.rev, nth)))
    }

    /// Whether key number `number` is `key`, and its head is here.
    #[inline]
    pub(super) fn has_head(&self, number: usize, key: &[u8]) -> bool {
        (number > 0 || !self.continues) && self.keys.has_at(number, key)
    }

    /// Writes key number `key` in place, and returns the new entry. `None` if the key is not alive, or
    /// there is no space. The leaf must have the head of the key.
    pub(super) fn overwrite(&self, key: usize, rev: Rev) -> Option<Entry> {
        let head = &self.entries[self.start_of(key)];
        let (mut all, mut own) = (0, 0);
        for one in self.overwrites.up_to(Rev::MAX) {
            all += 1;
            own += usize::from(one.key == head.key);
        }
        let is_added = !head.tombstone
            && self.entries.len() + all < LEAF_ENTRIES_MAX
            && self.overwrites.set(all, Overwrite { rev, key: head.key });
        is_added.then(|| head.overwritten(rev, own + 1))
    }

    pub(super) fn key_of(&self, at: usize) -> KeyRef<'_> {
        self.keys.get(self.entries[at].key as usize)
    }

    /// The key number of the entry before entry `at`, which may be in the previous leaf.
    pub(super) fn key_number_before(&self, at: usize) -> Option<u16> {
        match at.checked_sub(1) {
            Some(before) => Some(self.entries[before].key),
            None => self.continues.then_some(0),
        }
    }

    /// The position of the first entry of key number `key`, or where it would be.
    pub(super) fn start_of(&self, key: usize) -> usize {
        match key {
            0 => 0,
            _ if key == self.keys.len() => self.entries.len(),
            _ => self.starts.of_key(key),
        }
    }

    /// The position of the first entry at or after (`key`, `rev`).
    pub(super) fn lower_bound(&self, key: &[u8], rev: Rev) -> usize {
        match self.keys.find(key) {
            Err(above) => self.start_of(above),
            Ok(number) => self.entries.partition_point(|entry| {
                let own = entry.key as usize;
                own < number || (own == number && entry.rev() > rev)
            }),
        }
    }

    /// Inserts a new head for `key`. `make` gets the previous head.
    pub(super) fn insert(&mut self, key: &[u8], make: impl FnOnce(Option<&Entry>) -> Entry) {
        let found = self.keys.find(key);
        let number = found.unwrap_or_else(|above| above);
        let start = self.start_of(number);
        if found.is_err() {
            self.keys = self.keys.with(number, key);
            for entry in &mut self.entries[start..] {
                entry.key += 1;
            }
        }
        let before = self.entries.get(start);
        let entry = make(before.filter(|entry| entry.key as usize == number));
        if self.entries.len() == self.entries.capacity() {
            self.entries.reserve_exact(GROWTH);
        }
        let key = number as u16;
        self.entries.insert(start, Entry { key, ..entry });
        self.starts.insert(start, found.is_err());
    }

    pub(super) fn is_too_large(&self) -> bool {
        self.entries.len() > LEAF_ENTRIES_MAX
            || (self.keys.byte_len() > LEAF_KEY_BYTES_MAX && self.entries.len() > 1)
    }

    /// Splits a leaf that became too large by an entry of `key`. Returns the right part and keeps
    /// the left one.
    pub(super) fn split(&mut self, key: &[u8]) -> Leaf {
        let at = self.split_point(key);
        let inside = self.entries[at - 1].key == self.entries[at].key;
        let right = self.part(at..self.entries.len(), inside);
        *self = self.part(0..at, self.continues);
        right
    }

    /// A leaf of some of the entries, in exactly the memory that it needs.
    fn part(&self, part: Range<usize>, continues: bool) -> Leaf {
        let entries = &self.entries[part];
        let (first, last) = (entries[0].key, entries[entries.len() - 1].key);
        let key = |at| self.keys.get(usize::from(first) + at);
        let renumbered = entries.iter().map(|entry| Entry {
            key: entry.key - first,
            ..*entry
        });
        let keys = Keys::build(usize::from(last - first) + 1, key);
        Leaf::of(keys, renumbered.collect(), continues)
    }

    /// Where to split: at the border between two keys that is nearest to the middle. If the new entry
    /// belongs to the last key and is its only one, nearer to the end, so that keys in ascending order
    /// nearly fill the leaves instead of halving them. If there is only one key, after its head, for
    /// the same reason: new entries of a key are inserted at its front.
    fn split_point(&self, key: &[u8]) -> usize {
        let len = self.entries.len();
        let last = self.entries[len - 1].key;
        let came_last = self.keys.find(key) == Ok(last as usize);
        let wanted = match came_last && self.entries[len - 2].key != last {
            true => filled(LEAF_ENTRIES_MAX),
            false => len / 2,
        };
        let border = |at: &usize| self.entries[at - 1].key != self.entries[*at].key;
        (1..len)
            .filter(border)
            .min_by_key(|at| at.abs_diff(wanted))
            .unwrap_or(1)
    }

    /// Joins this leaf with the next one, which may continue the last key of this one.
    pub(super) fn join(&self, next: &Leaf) -> Leaf {
        let (own, next) = (self.as_of(Rev::MAX), next.as_of(Rev::MAX));
        let shared = usize::from(next.continues);
        let mut keys: Vec<KeyRef<'_>> = (0..self.keys.len()).map(|at| self.keys.get(at)).collect();
        let base = (keys.len() - shared) as u16;
        keys.extend((shared..next.keys.len()).map(|at| next.keys.get(at)));
        let mut entries = own.entries.clone();
        entries.extend(next.entries.iter().map(|entry| Entry {
            key: entry.key + base,
            ..*entry
        }));
        Leaf::pack(&keys, &entries, self.continues)
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.entries.capacity() * size_of::<Entry>() + self.keys.heap_bytes()
    }

    pub(super) fn summary(&self) -> Summary {
        let mut sum = Summary::default();
        let mut last = self.key_number_before(0);
        for entry in &self.entries {
            let head = last != Some(entry.key);
            last = Some(entry.key);
            sum.add_entry(entry, head);
        }
        sum
    }
}
