//! Copies a leaf with its recent writes among its entries, and with the write that did not fit in place.
//!
//! The keys and entries between the new ones are copied as bytes, once, and only the copy is allocated.

use super::entries::EntriesWriter;
use super::recent::{RECENT_BYTES, WRITES_MAX, Write};
use super::{Entry, KeyPlace, LEAF_ENTRIES_MAX, Leaf};
use arrayvec::ArrayVec;
use std::borrow::Cow;
use std::cmp::Reverse;
use tenet_store::Rev;

/// One element for each recent write, and for one more.
type List<T> = ArrayVec<T, { WRITES_MAX + 1 }>;

/// An entry that is added to a leaf.
#[derive(Clone, Copy)]
struct Addition<'a> {
    place: KeyPlace<'a>,
    entry: Entry,
}

/// Sorts additions, which come oldest first, by key and then newest first.
///
/// Each is placed by a count of those before it, which needs no branch. Only new keys between the same two old
/// ones are compared.
#[inline]
fn in_leaf_order<'a, 'k>(added: &'a List<Addition<'k>>) -> List<&'a Addition<'k>> {
    const AGES: usize = (WRITES_MAX + 1).next_power_of_two();
    const _: () = assert!(2 * AGES * (LEAF_ENTRIES_MAX + 1) <= i16::MAX as usize);
    let mut ranks = [i16::MAX; AGES];
    for (at, (one, rank)) in added.iter().zip(&mut ranks).enumerate() {
        // New keys usually ascend.
        let among_equal = one.place.new.map_or(2 * AGES - 1 - at, |_| at);
        *rank = (2 * AGES * one.place.number + among_equal) as i16;
    }
    let mut sorted = List::from_iter(added);
    for (one, rank) in added.iter().zip(ranks) {
        let before: u16 = ranks.iter().map(|other| u16::from(*other < rank)).sum();
        sorted[usize::from(before)] = one;
    }
    let share_gap = |one: &&Addition<'_>, next: &&Addition<'_>| {
        next.place.new.is_some() && one.place.number == next.place.number
    };
    for new_keys in sorted.chunk_by_mut(share_gap) {
        new_keys.sort_unstable_by_key(|one| (&one.place, Reverse(one.entry.rev())));
    }
    sorted
}

impl Leaf {
    /// The leaf with its recent writes up to revision `newest` among its entries.
    #[inline]
    pub(super) fn as_of(&self, newest: Rev) -> Cow<'_, Leaf> {
        match self.recent().up_to(newest).next() {
            None => Cow::Borrowed(self),
            Some(_) => Cow::Owned(self.merged(newest, None)),
        }
    }

    /// The entries that a copy would have, of a leaf whose recent writes are all overwrites.
    #[inline]
    pub(super) fn list_entries(&self, list: &mut Vec<Entry>) {
        let overwrites = || self.recent().all().overwrites();
        let [mut counts, mut heads] = [[0u8; LEAF_ENTRIES_MAX]; 2];
        overwrites().for_each(|one| counts[usize::from(one.key)] += 1);
        list.resize(self.len(), Entry::first(Rev::MIN));
        // From the back, leaving a gap before each key that was overwritten.
        let mut gaps = self.recent().len();
        let mut later_key = None;
        for at in (0..self.entries().len()).rev() {
            let entry = self.entries().at(at);
            let key = usize::from(entry.key);
            let later = later_key.replace(key).unwrap_or(key);
            gaps -= usize::from(counts[later]) * usize::from(later != key);
            (list[at + gaps], heads[key]) = (entry, (at + gaps) as u8);
        }
        for one in overwrites() {
            let head = &mut heads[usize::from(one.key)];
            *head -= 1;
            list[usize::from(*head)] = one.entry(&list[usize::from(*head) + 1], 1);
        }
    }

    /// A copy with all recent writes among its entries, and with a new head for the key at `place`. It may be
    /// too large.
    pub(super) fn with_head(&self, place: KeyPlace<'_>, entry: Entry) -> Leaf {
        self.merged(Rev::MAX, Some(Addition { place, entry }))
    }

    fn merged(&self, newest: Rev, last: Option<Addition<'_>>) -> Leaf {
        let mut suffixes = [0; RECENT_BYTES];
        let mut added = List::new();
        added.extend(self.additions(newest, &mut suffixes));
        added.extend(last);
        let base = added.last().map_or(0, |last| last.entry.main);
        let added = in_leaf_order(&added);
        let by_key = added.chunk_by(|one, next| one.place == next.place);
        let places = by_key.clone().map(|of_key| of_key[0].place);
        let new_keys = places.filter_map(|place| Some((place.number, place.new?)));
        let mut keys = ArrayVec::<_, { 3 * (WRITES_MAX + 1) + 1 }>::new();
        self.keys().with_new(new_keys, |piece| keys.push(piece));
        let old = self.entries();
        let layout = old.layout().with(added.iter().map(|one| &one.entry));
        let write = |rows: &mut EntriesWriter<'_>| {
            let (mut copied, mut new_keys) = (0, 0);
            for of_key in by_key {
                let start = self.start_of(of_key[0].place.number);
                rows.extend(old, copied..start, new_keys);
                let key = of_key[0].place.number as u16 + new_keys as u16;
                of_key
                    .iter()
                    .for_each(|one| rows.push(&Entry { key, ..one.entry }));
                new_keys += i8::from(of_key[0].place.new.is_some());
                copied = start;
            }
            rows.extend(old, copied..old.len(), new_keys);
        };
        Leaf::filled(&keys, (layout, write), self.continues(), base)
    }

    /// The recent writes up to revision `newest`, oldest first. The bytes of new keys are put into `free`.
    #[inline]
    fn additions<'a>(
        &self,
        newest: Rev,
        mut free: &'a mut [u8],
    ) -> impl Iterator<Item = Addition<'a>> {
        let mut overwrites = [0u8; LEAF_ENTRIES_MAX];
        self.recent().up_to(newest).map(move |write| match write {
            Write::Overwrite(one) => {
                let number = usize::from(one.key);
                let head = self.entries().at(self.start_of(number));
                overwrites[number] += 1;
                Addition {
                    place: KeyPlace::present(number),
                    entry: one.entry(&head, overwrites[number].into()),
                }
            }
            Write::NewKey(new) => Addition {
                place: KeyPlace::new_key(new.position(), new.delta(&mut free)),
                entry: Entry::first(new.rev),
            },
        })
    }
}
