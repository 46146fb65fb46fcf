//! The leaves of the index.
//!
//! A leaf holds entries in order of (key ascending, revision descending). Its [`Keys`] are
//! stored separately, each once however many revisions it has.
//!
//! Its [`Recent`] puts are not among its entries. Invariant: both together are at most
//! [`LEAF_ENTRIES_MAX`].

use super::entries::Entries;
use super::leaf_keys::Keys;
use super::recent::{Put, Recent, in_key_order};
use super::starts::Starts;
use super::{Entry, KeyRef, LEAF_ENTRIES_MAX, LEAF_KEY_BYTES_MAX, Summary, filled};
use std::borrow::Cow;
use std::ops::Range;
use tenet_base::search::partition_point;
use tenet_store::Rev;

/// A leaf.
#[derive(Debug)]
pub(super) struct Leaf {
    pub(super) keys: Keys,
    pub(super) entries: Entries,
    pub(super) starts: Starts,
    /// Whether the previous leaf ends with newer entries of the first key, so that its head is not
    /// here.
    pub(super) continues: bool,
    pub(super) recent: Recent,
}

impl Clone for Leaf {
    /// Copies the leaf for the writer, with all recent puts among its entries.
    fn clone(&self) -> Self {
        self.merged(Rev::MAX)
    }
}

impl Leaf {
    pub(super) fn new() -> Self {
        Leaf::of(Keys::default(), Entries::of(&[]), false)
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
        let keys = Keys::build(used.len(), |at| used[at]);
        Leaf::of(keys, Entries::of(&packed), continues)
    }

    /// Builds a leaf of `entries`, whose key numbers refer to `keys`. Each key must have an entry.
    pub(super) fn of(keys: Keys, entries: Entries, continues: bool) -> Self {
        Leaf {
            keys,
            starts: Starts::of(entries.keys()),
            entries,
            continues,
            recent: Recent::default(),
        }
    }

    /// The number of entries and recent puts, for the writer.
    pub(super) fn len(&self) -> usize {
        self.entries.len() + self.recent.all().count()
    }

    /// The leaf with its recent puts up to revision `newest` among its entries.
    #[inline]
    pub(super) fn as_of(&self, newest: Rev) -> Cow<'_, Leaf> {
        match self.recent.up_to(newest).next() {
            None => Cow::Borrowed(self),
            Some(_) => Cow::Owned(self.merged(newest)),
        }
    }

    /// Moves the recent puts among the entries.
    pub(super) fn merge_recent(&mut self) {
        if let Cow::Owned(merged) = self.as_of(Rev::MAX) {
            *self = merged;
        }
    }

    /// A copy with the recent puts up to revision `newest` among its entries, and with space for one
    /// more, since a leaf is often copied to be written.
    fn merged(&self, newest: Rev) -> Leaf {
        let (keys, mut added) = self.with_new_keys(newest);
        self.add_overwrites(newest, &mut added);
        // The sort is stable, so a new key stays before the overwrites of the key behind it.
        added.sort_by_key(|(at, _)| *at);
        let mut starts = self.starts;
        for (at, entry) in added.iter().rev() {
            starts.insert(*at, entry.create == entry.main && entry.version == 1);
        }
        let mut entries = self.entries.with(&added);
        if keys.len() > self.keys.len() {
            entries.set_keys(starts.keys());
        }
        Leaf {
            keys,
            starts,
            entries,
            continues: self.continues,
            recent: Recent::default(),
        }
    }

    /// The keys with the new ones up to revision `newest`, and their entries in order, each with its position.
    fn with_new_keys(&self, newest: Rev) -> (Keys, Vec<(usize, Entry)>) {
        let new = in_key_order(self.recent.up_to(newest).new_keys());
        if new.is_empty() {
            return (self.keys.clone(), Vec::new());
        }
        let rests = Vec::from_iter(new.iter().map(|(at, rest, _)| (*at, &rest[..])));
        let entries = new.iter();
        let entries = entries.map(|(at, _, rev)| (self.start_of(*at), Entry::first(*rev)));
        (self.keys.with_rests(&rests), entries.collect())
    }

    /// Appends the entries of the overwrites up to revision `newest` in order, each with its position.
    fn add_overwrites(&self, newest: Rev, added: &mut Vec<(usize, Entry)>) {
        let mut later = Vec::from_iter(self.recent.up_to(newest).overwrites());
        later.sort_unstable_by_key(|one| (one.key, std::cmp::Reverse(one.rev)));
        added.reserve(later.len());
        for of_key in later.chunk_by(|one, next| one.key == next.key) {
            let start = self.start_of(of_key[0].key.into());
            let head = self.entries.at(start);
            let numbered = of_key.iter().zip((1..=of_key.len()).rev());
            added.extend(numbered.map(|(one, nth)| (start, head.overwritten(one.rev, nth))));
        }
    }

    /// The entry of `key`, if it was added in place before key number `above`, up to revision `visible`.
    pub(super) fn find_new_key(&self, above: usize, key: &[u8], visible: Rev) -> Option<Entry> {
        let mut new = self.recent.up_to(visible).new_keys();
        new.find(|new| new.position() == above && self.keys.rest_of(key) == Some(&new.rest()))
            .map(|new| Entry::first(new.rev))
    }

    /// The newest entry of key number `key` up to revision `wanted`. Only overwrites up to revision
    /// `visible` count.
    pub(super) fn find(&self, key: usize, wanted: Rev, visible: Rev) -> Option<Entry> {
        let head = self.entries.at(self.start_of(key));
        if head.rev() > wanted {
            return self.entries.range(self.history_up_to(key, wanted)).next();
        }
        Some(self.with_overwrites(head, visible))
    }

    /// What the first entry of a key has become by its overwrites up to revision `visible`.
    #[inline]
    pub(super) fn with_overwrites(&self, head: Entry, visible: Rev) -> Entry {
        let later = self.recent.up_to(visible).overwrites();
        let last = later.filter(|one| one.key == head.key).zip(1..).last();
        last.map_or(head, |(one, nth)| head.overwritten(one.rev, nth))
    }

    /// The positions of the entries of key number `key` up to revision `newest`.
    fn history_up_to(&self, key: usize, newest: Rev) -> Range<usize> {
        let (start, end) = (self.start_of(key), self.start_of(key + 1));
        partition_point(start..end, |at| self.entries.at(at).rev() > newest)..end
    }

    /// Whether key number `number` is `key`, and its head is here.
    #[inline]
    pub(super) fn has_head(&self, number: usize, key: &[u8]) -> bool {
        (number > 0 || !self.continues) && self.keys.has_at(number, key)
    }

    /// Writes key number `key` in place, and returns the new entry. `None` if the key is not alive, or
    /// there is no space. The leaf must have the head of the key.
    pub(super) fn overwrite(&self, key: usize, rev: Rev) -> Option<Entry> {
        let head = self.entries.at(self.start_of(key));
        let (mut puts, mut len, mut own) = (self.recent.all(), self.entries.len(), 0);
        for put in &mut puts {
            len += 1;
            own += usize::from(matches!(put, Put::Overwrite(one) if one.key == head.key));
        }
        if head.tombstone || len >= LEAF_ENTRIES_MAX {
            return None;
        }
        puts.add_overwrite(rev, head.key)?;
        Some(head.overwritten(rev, own + 1))
    }

    /// Writes `key`, which belongs before key number `above`, in place, and returns its entry. `None` if it
    /// was added in place before, lacks the prefix of the others, or there is no space.
    pub(super) fn add_key(&self, above: usize, key: &[u8], rev: Rev) -> Option<Entry> {
        let rest = self.keys.rest_of(key)?;
        let mut puts = self.recent.all();
        let len = self.entries.len() + puts.by_ref().count();
        if len >= LEAF_ENTRIES_MAX || self.find_new_key(above, key, Rev::MAX).is_some() {
            return None;
        }
        puts.add_new_key(rev, above, rest)?;
        Some(Entry::first(rev))
    }

    pub(super) fn key_of(&self, at: usize) -> KeyRef<'_> {
        self.keys.get(self.entries.key(at) as usize)
    }

    /// The key number of the entry before entry `at`, which may be in the previous leaf.
    pub(super) fn key_number_before(&self, at: usize) -> Option<u16> {
        match at.checked_sub(1) {
            Some(before) => Some(self.entries.key(before)),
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
            Ok(number) => self.history_up_to(number, rev).start,
        }
    }

    /// Inserts a new head for `key`. `make` gets the previous head.
    pub(super) fn insert(&mut self, key: &[u8], make: impl FnOnce(Option<&Entry>) -> Entry) {
        let found = self.keys.find(key);
        let number = found.unwrap_or_else(|above| above);
        let start = self.start_of(number);
        if found.is_err() {
            self.keys = self.keys.with(number, key);
            self.entries.renumber_keys(start, 1);
        }
        let entry = make(found.is_ok().then(|| self.entries.at(start)).as_ref());
        let key = number as u16;
        self.entries.insert(start, &Entry { key, ..entry });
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
        let inside = self.entries.key(at - 1) == self.entries.key(at);
        let right = self.part(at..self.entries.len(), inside);
        *self = self.part(0..at, self.continues);
        right
    }

    /// A leaf of some of the entries.
    fn part(&self, part: Range<usize>, continues: bool) -> Leaf {
        let [first, last] = [part.start, part.end - 1].map(|at| usize::from(self.entries.key(at)));
        let keys = Keys::build(last - first + 1, |at| self.keys.get(first + at));
        Leaf::of(keys, self.entries.part(part), continues)
    }

    /// Where to split: at the border between two keys that is nearest to the middle. If the new entry
    /// belongs to the last key and is its only one, nearer to the end, so that keys in ascending order
    /// nearly fill the leaves instead of halving them. If there is only one key, after its head, for
    /// the same reason: new entries of a key are inserted at its front.
    fn split_point(&self, key: &[u8]) -> usize {
        let len = self.entries.len();
        let last = self.entries.key(len - 1);
        let came_last = self.keys.find(key) == Ok(last as usize);
        let wanted = match came_last && self.entries.key(len - 2) != last {
            true => filled(LEAF_ENTRIES_MAX),
            false => len / 2,
        };
        let border = |at: &usize| self.entries.key(at - 1) != self.entries.key(*at);
        (1..len)
            .filter(border)
            .min_by_key(|at| at.abs_diff(wanted))
            .unwrap_or(1)
    }

    /// Joins this leaf with the next one, which may continue the last key of this one.
    pub(super) fn join(&self, next: &Leaf) -> Leaf {
        let (own, next) = (self.as_of(Rev::MAX), next.as_of(Rev::MAX));
        let shared = usize::from(next.continues);
        let mut keys: Vec<KeyRef<'_>> = (0..own.keys.len()).map(|at| own.keys.get(at)).collect();
        let base = (keys.len() - shared) as u16;
        keys.extend((shared..next.keys.len()).map(|at| next.keys.get(at)));
        let mut entries = Vec::from_iter(own.entries.iter());
        entries.extend(next.entries.iter().map(|entry| Entry {
            key: entry.key + base,
            ..entry
        }));
        Leaf::pack(&keys, &entries, self.continues)
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.entries.heap_bytes() + self.keys.heap_bytes()
    }

    /// The summary with the new keys up to revision `newest`.
    pub(super) fn summary(&self, newest: Rev) -> Summary {
        let mut sum = Summary::of(self.entries.iter(), self.continues);
        for new in self.recent.up_to(newest).new_keys() {
            sum.add_entry(&Entry::first(new.rev), true);
        }
        sum
    }
}
