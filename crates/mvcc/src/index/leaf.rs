//! The leaves of the index.
//!
//! A leaf holds entries in order of (key ascending, revision descending). Its keys are stored
//! separately, each once however many revisions it has, with their common prefix removed. Versions
//! of a leaf share the keys until one is added or removed.
//!
//! Its newest overwrites are not among its entries. Invariant: both together are at most
//! [`LEAF_ENTRIES_MAX`].

use super::overwrites::{Overwrite, Overwrites};
use super::starts::Starts;
use super::{Entry, KeyRef, LEAF_ENTRIES_MAX, LEAF_KEY_BYTES_MAX, Summary};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;
use tenet_base::cache_lines::lines;
use tenet_base::key_head::{HEAD_BYTES, head};
use tenet_store::Rev;

/// How much a full vector grows. It is little, since leaves live long and unused capacity adds up.
const GROWTH: usize = 8;

/// The distinct keys of a leaf, in order.
#[derive(Clone, Debug, Default)]
pub(super) struct Keys {
    /// The common prefix, then the rest of each key.
    bytes: Vec<u8>,
    /// The end of each key's rest in `bytes`.
    ends: Vec<u32>,
    prefix: u32,
}

impl Keys {
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    pub(super) fn prefix(&self) -> &[u8] {
        &self.bytes[..self.prefix as usize]
    }

    fn span(&self, at: usize) -> Range<usize> {
        let start = if at == 0 {
            self.prefix
        } else {
            self.ends[at - 1]
        };
        start as usize..self.ends[at] as usize
    }

    fn rest(&self, at: usize) -> &[u8] {
        &self.bytes[self.span(at)]
    }

    /// The [`head`] of a key's rest, with one load unless it is near the end.
    #[inline]
    fn head(&self, at: usize) -> u64 {
        let span = self.span(at);
        let behind = u64::MAX.unbounded_shr(8 * span.len().min(HEAD_BYTES) as u32);
        head(&self.bytes[span.start..]) & !behind
    }

    pub(super) fn get(&self, at: usize) -> KeyRef<'_> {
        KeyRef {
            prefix: self.prefix(),
            rest: self.rest(at),
        }
    }

    /// The total length of all keys without a shared prefix: an upper bound for a join, whatever
    /// prefix its keys have in common.
    pub(super) fn full_len(&self) -> usize {
        self.bytes.len() + self.len().saturating_sub(1) * self.prefix as usize
    }

    /// The number of bytes stored for all keys.
    pub(super) fn byte_len(&self) -> usize {
        self.bytes.len()
    }

    /// Loads what a search reads into the cache, unless the keys are long. The result has no meaning.
    pub(super) fn load(&self) -> usize {
        let bytes = lines(&self.bytes).take(8).map(|byte| u32::from(*byte));
        let all = bytes.chain(lines(&self.ends).copied());
        all.fold(0, |sum, number| sum ^ number as usize)
    }

    /// The number of `key`, or as an error that of the first key above it.
    pub(super) fn find(&self, key: &[u8]) -> Result<usize, usize> {
        let prefix = self.prefix();
        let Some(rest) = key.strip_prefix(prefix) else {
            // Without the prefix it sorts before or after all keys.
            return Err(if key < prefix { 0 } else { self.len() });
        };
        let wanted = head(rest);
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let middle = usize::midpoint(low, high);
            let by_head = self.head(middle).cmp(&wanted);
            match by_head.then_with(|| self.rest(middle).cmp(rest)) {
                Ordering::Less => low = middle + 1,
                Ordering::Equal => return Ok(middle),
                Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    /// Builds the keys in exactly the memory that they need.
    fn build<'a>(keys: impl Iterator<Item = KeyRef<'a>> + Clone) -> Keys {
        let mut ends = keys.clone();
        let Some(first) = ends.next() else {
            return Keys::default();
        };
        let last = ends.last().unwrap_or(first);
        let prefix = first.common_len(&last);
        let (mut count, mut bytes) = (0, prefix);
        for key in keys.clone() {
            count += 1;
            bytes += key.len() - prefix;
        }
        let mut built = Keys {
            bytes: Vec::with_capacity(bytes),
            ends: Vec::with_capacity(count),
            prefix: prefix as u32,
        };
        first.copy_part(0..prefix, &mut built.bytes);
        for key in keys {
            key.copy_part(prefix..key.len(), &mut built.bytes);
            built.push_end();
        }
        built
    }

    /// The same for whole keys that follow each other in `bytes`, each between two `borders`.
    pub(super) fn of_whole(bytes: &[u8], borders: &[usize]) -> Keys {
        let count = borders.len() - 1;
        let key = |at: usize| &bytes[borders[at]..borders[at + 1]];
        let prefix = KeyRef::of(key(0)).common_with(key(count - 1));
        let mut built = Keys {
            bytes: Vec::with_capacity(bytes.len() - (count - 1) * prefix),
            ends: Vec::with_capacity(count),
            prefix: prefix as u32,
        };
        built.bytes.extend_from_slice(&key(0)[..prefix]);
        for at in 0..count {
            built.bytes.extend_from_slice(&key(at)[prefix..]);
            built.push_end();
        }
        built
    }

    fn push_end(&mut self) {
        let end = u32::try_from(self.bytes.len()).expect("a leaf's keys fit in 4 GB");
        self.ends.push(end);
    }

    /// Adds `key`, which is not present, at position `at`.
    fn insert(self: &mut Arc<Self>, at: usize, key: &[u8]) {
        let Some(rest) = key.strip_prefix(self.prefix()) else {
            let before = (0..at).map(|number| self.get(number));
            let after = (at..self.len()).map(|number| self.get(number));
            let all = before.chain(std::iter::once(KeyRef::of(key))).chain(after);
            *self = Arc::new(Keys::build(all));
            return;
        };
        match Arc::get_mut(self) {
            Some(keys) => keys.insert_here(at, rest),
            None => *self = Arc::new(self.with(at, rest)),
        }
    }

    /// Adds a key that has the prefix, in place.
    fn insert_here(&mut self, at: usize, rest: &[u8]) {
        let start = self.bytes_start(at);
        if self.bytes.capacity() - self.bytes.len() < rest.len() {
            self.bytes.reserve_exact(rest.len() * GROWTH);
        }
        if self.ends.len() == self.ends.capacity() {
            self.ends.reserve_exact(GROWTH);
        }
        self.bytes.extend_from_slice(rest);
        self.bytes[start..].rotate_right(rest.len());
        self.ends.insert(at, start as u32);
        for end in &mut self.ends[at..] {
            *end += rest.len() as u32;
        }
    }

    /// A copy with one more key that has the prefix, in exactly the memory that it needs.
    fn with(&self, at: usize, rest: &[u8]) -> Keys {
        let start = self.bytes_start(at);
        let mut bytes = Vec::with_capacity(self.bytes.len() + rest.len());
        bytes.extend_from_slice(&self.bytes[..start]);
        bytes.extend_from_slice(rest);
        bytes.extend_from_slice(&self.bytes[start..]);
        let mut ends = Vec::with_capacity(self.ends.len() + 1);
        ends.extend_from_slice(&self.ends[..at]);
        ends.push((start + rest.len()) as u32);
        ends.extend(self.ends[at..].iter().map(|end| end + rest.len() as u32));
        Keys {
            bytes,
            ends,
            prefix: self.prefix,
        }
    }

    fn bytes_start(&self, at: usize) -> usize {
        if at == 0 {
            self.prefix as usize
        } else {
            self.ends[at - 1] as usize
        }
    }
}

/// A leaf.
#[derive(Debug)]
pub(super) struct Leaf {
    pub(super) keys: Arc<Keys>,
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
            keys: Arc::new(Keys::default()),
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
        Leaf::of(Keys::build(used.into_iter()), packed, continues)
    }

    /// Builds a leaf of `entries`, whose key numbers refer to `keys`. Each key must have an entry.
    pub(super) fn of(keys: Keys, entries: Vec<Entry>, continues: bool) -> Self {
        Leaf {
            keys: Arc::new(keys),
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
            keys: Arc::clone(&self.keys),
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
        number < self.keys.len()
            && (number > 0 || !self.continues)
            && key.strip_prefix(self.keys.prefix()) == Some(self.keys.rest(number))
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
            self.keys.insert(number, key);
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
        let keys: Vec<KeyRef<'_>> = (0..self.keys.len()).map(|at| self.keys.get(at)).collect();
        let inside = self.entries[at - 1].key == self.entries[at].key;
        let left = Leaf::pack(&keys, &self.entries[..at], self.continues);
        let right = Leaf::pack(&keys, &self.entries[at..], inside);
        *self = left;
        right
    }

    /// Where to split. If the new entry belongs to the last key and is its only one, before it, so
    /// that keys in ascending order fill the leaves instead of halving them. Otherwise at the
    /// border between two keys that is nearest to the middle. If there is only one key, after its
    /// head, for the same reason: new entries of a key are inserted at its front.
    fn split_point(&self, key: &[u8]) -> usize {
        let len = self.entries.len();
        let last = self.entries[len - 1].key;
        let came_last = self.keys.find(key) == Ok(last as usize);
        if came_last && self.entries[len - 2].key != last {
            return len - 1;
        }
        let border = |at: &usize| self.entries[at - 1].key != self.entries[*at].key;
        let middle = len / 2;
        (1..len)
            .filter(border)
            .min_by_key(|at| at.abs_diff(middle))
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
        self.entries.capacity() * size_of::<Entry>()
            + size_of::<Keys>()
            + self.keys.bytes.capacity()
            + self.keys.ends.capacity() * size_of::<u32>()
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
