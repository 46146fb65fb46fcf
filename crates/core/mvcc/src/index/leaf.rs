//! The leaves of the index.
//!
//! A leaf holds entries in order of (key ascending, revision descending). Its [`Keys`] are
//! stored separately, each once however many revisions it has. All of it is one block of memory, since
//! each further page costs a search a miss in the TLB, and a copy an allocation.
//!
//! Only its [`Recent`] writes change, and they are not among its entries. Invariant: in a tree, both
//! together are at most [`LEAF_ENTRIES_MAX`].

use super::copy::Split;
use super::entries::{Entries, EntriesLayout, EntriesWriter};
use super::leaf_keys::{Keys, KeysBuilder, KeysLayout, Piece};
use super::recent::{Overwrite, Recent, Write};
use super::seps::Sep;
use super::starts::Starts;
use super::{
    Change, Child, Delta, Entry, KeyPlace, LEAF_ENTRIES_FULL, LEAF_ENTRIES_MAX, LEAF_KEY_BYTES_MAX,
    Sole, Summary, filled,
};
use std::ops::Range;
use tenet_base::cache_lines::{prefetch, prefetch_start};
use tenet_base::search::partition_point;
use tenet_store::Rev;
use triomphe::{Arc, HeaderSlice};

/// A shared pointer to a leaf: its header, then the bytes of its keys and of its entries.
#[derive(Clone, Debug)]
pub(super) struct Leaf(Arc<HeaderSlice<Header, [u8]>>);

#[derive(Debug)]
#[repr(C)] // What every search reads comes first, behind the reference count.
struct Header {
    keys: KeysLayout,
    entries: EntriesLayout,
    continues: bool,
    starts: Starts,
    recent: Recent,
}

impl Leaf {
    pub(super) fn new() -> Self {
        Leaf::of(&[], &[], false)
    }

    /// A leaf with some of the entries of this one, at least one. Keys without any are omitted.
    pub(super) fn with_only(&self, entries: &mut [Entry]) -> Self {
        let continues = self.continues() && entries[0].key == 0;
        let is_same_key = |one: &Entry, next: &Entry| one.key == next.key;
        if entries.chunk_by(is_same_key).count() == self.key_count() {
            return Leaf::of(&[Piece::Many(self.keys())], entries, continues);
        }
        let (mut kept, mut keys) = (KeysBuilder::default(), self.keys());
        let (mut key, mut taken) = (Vec::new(), 0);
        for (of_key, number) in entries.chunk_by_mut(is_same_key).zip(0..) {
            let end = usize::from(of_key[0].key) + 1;
            let mut shared = usize::MAX;
            for next in keys.take(end - taken).iter() {
                next.apply(&mut key);
                shared = shared.min(next.shared);
            }
            kept.push(Delta::of(&key, shared));
            of_key.iter_mut().for_each(|entry| entry.key = number);
            taken = end;
        }
        Leaf::of(&[Piece::Many(kept.keys())], entries, continues)
    }

    /// Builds a leaf. Each key must have an entry.
    #[inline]
    pub(super) fn of(keys: &[Piece<'_>], entries: &[Entry], continues: bool) -> Self {
        let layout = EntriesLayout::default().with(entries.iter());
        let write = |rows: &mut EntriesWriter<'_>| entries.iter().for_each(|one| rows.push(one));
        let newest = entries.iter().map(|entry| entry.main).max().unwrap_or(0);
        Leaf::filled(keys, (layout, write), continues, newest)
    }

    /// Allocates a leaf. Its entries come as a layout and the function that writes them. No later write is
    /// below main revision `base`.
    #[inline]
    pub(super) fn filled(
        pieces: &[Piece<'_>],
        (entries, write_entries): (EntriesLayout, impl FnOnce(&mut EntriesWriter<'_>)),
        continues: bool,
        base: i64,
    ) -> Self {
        let keys = KeysLayout::holding(pieces);
        let header = Header {
            keys,
            entries,
            continues,
            starts: Starts::default(),
            recent: Recent::new(base),
        };
        let zeros = std::iter::repeat_n(0, keys.len_bytes() + entries.len_bytes());
        let mut block = Arc::from_header_and_iter(header, zeros);
        let HeaderSlice { header, slice } = Arc::get_mut(&mut block).expect("just allocated");
        keys.write(pieces, slice);
        let rows = entries.write(&mut slice[keys.len_bytes()..], write_entries);
        header.starts = match keys.count() == rows.len() {
            true => Starts::without_histories(rows.len()),
            false => Starts::of(rows.keys()),
        };
        Leaf(block)
    }

    #[inline(always)]
    pub(super) fn keys(&self) -> Keys<'_> {
        self.0.header.keys.of(&self.0.slice)
    }

    #[inline(always)]
    pub(super) fn key_count(&self) -> usize {
        self.0.header.keys.count()
    }

    #[inline(always)]
    pub(super) fn entries(&self) -> Entries<'_> {
        let Header { keys, entries, .. } = &self.0.header;
        entries.of(&self.0.slice[keys.len_bytes()..])
    }

    #[inline(always)]
    pub(super) fn recent(&self) -> &Recent {
        &self.0.header.recent
    }

    /// Whether the previous leaf ends with newer entries of the first key, so that its head is not
    /// here.
    #[inline(always)]
    pub(super) fn continues(&self) -> bool {
        self.0.header.continues
    }

    /// Prefetches the block. Its pointer has the length, so this reads nothing.
    #[inline(always)]
    pub(super) fn prefetch(&self) {
        prefetch(&*self.0);
    }

    /// Prefetches its reference count, which is right before the header.
    #[inline(always)]
    pub(super) fn prefetch_count(&self) {
        prefetch_start(&*self.0);
    }

    /// The same for all pointers to a leaf.
    #[cfg(test)]
    pub(super) fn address(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }

    /// The number of entries and recent writes, for the writer.
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.entries().len() + self.recent().len()
    }

    /// The newest entry of the key at `place` up to revision `visible`, if its head belongs here.
    #[inline]
    pub(super) fn head(&self, place: KeyPlace<'_>, visible: Rev) -> Option<Entry> {
        self.find_at(place, Rev::MAX, visible)
    }

    /// Like [`Leaf::find`], also for a key that was added in place. `visible` must not be above `wanted`.
    #[inline]
    pub(super) fn find_at(&self, place: KeyPlace<'_>, wanted: Rev, visible: Rev) -> Option<Entry> {
        let Some(key) = place.new else {
            return self.find(place.number, wanted, visible);
        };
        let added = self.recent().find_new_key(place.number, key, visible);
        added.map(Entry::first)
    }

    /// The newest entry of key number `key` up to revision `wanted`. Only overwrites up to revision
    /// `visible` count.
    pub(super) fn find(&self, key: usize, wanted: Rev, visible: Rev) -> Option<Entry> {
        self.find_from(self.start_of(key), wanted, visible)
    }

    /// The same for the key whose first entry has this position.
    #[inline(always)]
    pub(super) fn find_from(&self, start: usize, wanted: Rev, visible: Rev) -> Option<Entry> {
        let head = self.entries().at(start);
        if head.rev() > wanted {
            let older = self.history_up_to(head.key.into(), wanted);
            return self.entries().range(older).next();
        }
        Some(self.with_overwrites(head, visible))
    }

    /// What the first entry of a key has become by its overwrites up to revision `visible`.
    #[inline]
    fn with_overwrites(&self, head: Entry, visible: Rev) -> Entry {
        let last = self.recent().last_overwrite(head.key, visible);
        last.map_or(head, |(one, nth)| one.entry(&head, nth))
    }

    /// The positions of the entries of key number `key` up to revision `newest`.
    fn history_up_to(&self, key: usize, newest: Rev) -> Range<usize> {
        let (start, end) = (self.start_of(key), self.start_of(key + 1));
        partition_point(start..end, |at| self.entries().at(at).rev() > newest)..end
    }

    /// Adds an overwrite in place. `None` if the key is not alive, or there is no space. The leaf must have
    /// the head of the key.
    #[inline]
    pub(super) fn overwrite(&self, new: Overwrite, sole: &mut Sole) -> Option<Change> {
        let head = self.entries().at(self.start_of(new.key.into()));
        let head = self.with_overwrites(head, Rev::MAX);
        if head.tombstone || self.len() >= LEAF_ENTRIES_MAX {
            return None;
        }
        self.recent().add_overwrite(new, sole)?;
        Some(Change {
            entry: new.entry(&head, 1),
            superseded: Some(head.rev()),
        })
    }

    /// Writes `key`, which belongs before key number `above`, in place, and returns its entry. `None` if it
    /// was added in place before, or the leaf is empty or has no space.
    pub(super) fn add_key(
        &self,
        above: usize,
        key: Delta<'_>,
        rev: Rev,
        sole: &mut Sole,
    ) -> Option<Entry> {
        let is_added = self.recent().find_new_key(above, key, Rev::MAX).is_some();
        if is_added || !(1..LEAF_ENTRIES_MAX).contains(&self.len()) {
            return None;
        }
        self.recent().add_new_key(rev, above, key, sole)?;
        Some(Entry::first(rev))
    }

    /// Its first key, which it must have.
    pub(super) fn first_key(&self) -> &[u8] {
        self.keys().take_first().expect("a leaf has keys").suffix
    }

    /// Its last key, which it must have.
    pub(super) fn last_key(&self) -> Vec<u8> {
        self.keys().whole(self.key_count() - 1)
    }

    /// The key number of the entry before entry `at`, which may be in the previous leaf.
    pub(super) fn key_number_before(&self, at: usize) -> Option<u16> {
        match at.checked_sub(1) {
            Some(before) => Some(self.entries().key(before)),
            None => self.continues().then_some(0),
        }
    }

    /// The position of the first entry of key number `key`, or where it would be.
    #[inline]
    pub(super) fn start_of(&self, key: usize) -> usize {
        match key == self.key_count() {
            true => self.entries().len(),
            false => self.0.header.starts.of_key(key),
        }
    }

    /// The same for this key and all later ones.
    #[inline]
    pub(super) fn starts_from(&self, key: usize) -> impl Iterator<Item = usize> {
        self.0.header.starts.at_or_behind(self.start_of(key))
    }

    /// The position of the first entry at or after (`key`, `rev`).
    pub(super) fn lower_bound(&self, key: &[u8], rev: Rev) -> usize {
        let KeyPlace { number, new } = self.keys().find(key);
        match new {
            Some(_) => self.start_of(number),
            None => self.history_up_to(number, rev).start,
        }
    }

    /// Whether a copy of it should be split, for the writer.
    pub(super) fn is_too_large(&self) -> bool {
        let len = self.len();
        len > LEAF_ENTRIES_FULL || (self.keys().byte_len() > LEAF_KEY_BYTES_MAX && len > 1)
    }

    /// Whether its last write in place was a new key behind those of its entries.
    pub(super) fn was_appended_to(&self) -> bool {
        let last = self.recent().all().last();
        matches!(last, Some(Write::NewKey(new)) if new.position() == self.key_count())
    }

    /// Splits off the right part of a leaf without recent writes. `came_last` says that its last key was
    /// written last.
    pub(super) fn split_off(&mut self, came_last: bool) -> Split {
        let (at, entries) = (self.split_point(came_last), self.entries());
        let right = self.part(at..entries.len(), entries.key(at - 1) == entries.key(at));
        let shared = match right.continues() {
            true => right.first_key().len(),
            false => self.keys().shared(entries.key(at).into()),
        };
        let sep = Sep::before(right.first_key(), shared, entries.at(at).rev());
        *self = self.part(0..at, self.continues());
        (sep, Child::new(right))
    }

    /// A leaf of some of the entries.
    pub(super) fn part(&self, part: Range<usize>, continues: bool) -> Leaf {
        let entries = self.entries();
        let [first, last] = [part.start, part.end - 1].map(|at| usize::from(entries.key(at)));
        let layout = entries.layout().of_part(part.len());
        let write = |rows: &mut EntriesWriter<'_>| rows.extend(entries, part, -(first as i8));
        let (first_key, mut keys) = (self.keys().whole(first), self.keys());
        keys.take(first + 1);
        let keys = [
            Piece::One(Delta::of(&first_key, 0)),
            Piece::Many(keys.take(last - first)),
        ];
        Leaf::filled(&keys, (layout, write), continues, self.recent().base())
    }

    /// Where to split: between two keys near the middle, those with the shortest separator. If the new entry
    /// belongs to the last key and is its only one, nearer to the end, so that keys in ascending order
    /// nearly fill the leaves instead of halving them. If there is only one key, after its head, for
    /// the same reason: new entries of a key are inserted at its front.
    fn split_point(&self, came_last: bool) -> usize {
        let entries = self.entries();
        let len = entries.len();
        let is_border = |at: &usize| entries.key(at - 1) != entries.key(*at);
        let (wanted, leeway) = match came_last && is_border(&(len - 1)) {
            true => (filled(LEAF_ENTRIES_FULL).min(len - 1), 0),
            false => (len / 2, len / 8),
        };
        let shared = |at| self.keys().shared(entries.key(at).into());
        let near = (wanted - leeway..wanted + leeway + 1).filter(is_border);
        let nearest = || {
            (1..len)
                .filter(is_border)
                .min_by_key(|at| at.abs_diff(wanted))
        };
        let shortest = near.min_by_key(|at| (shared(*at), at.abs_diff(wanted)));
        shortest.or_else(nearest).unwrap_or(1)
    }

    /// Joins this leaf with the next one, which may continue the last key of this one.
    pub(super) fn join(&self, next: &Leaf) -> Leaf {
        let (own, next) = (self.as_of(Rev::MAX), next.as_of(Rev::MAX));
        let (mut keys, mut later) = (vec![Piece::Many(own.keys())], next.keys());
        if let Some(first) = later.take_first().filter(|_| !next.continues()) {
            keys.push(Piece::One(Delta::between(&own.last_key(), first.suffix)));
        }
        keys.push(Piece::Many(later));
        let base = own.key_count() as u16 - u16::from(next.continues());
        let mut entries = Vec::from_iter(own.entries().iter());
        entries.extend(next.entries().iter().map(|entry| Entry {
            key: entry.key + base,
            ..entry
        }));
        Leaf::of(&keys, &entries, self.continues())
    }

    /// The size of its block, with the reference count.
    pub(super) fn heap_bytes(&self) -> usize {
        size_of::<usize>() + size_of_val(&*self.0)
    }

    /// The summary with the keys that were created or deleted in place up to revision `newest`.
    pub(super) fn summary(&self, newest: Rev) -> Summary {
        let mut sum = Summary::of(self.entries().iter(), self.continues());
        for write in self.recent().up_to(newest) {
            match write {
                Write::NewKey(new) => sum.add_entry(&Entry::first(new.rev), true),
                Write::Overwrite(one) if one.tombstone => sum.delete_key(one.rev),
                Write::Overwrite(_) => {}
            }
        }
        sum
    }
}
