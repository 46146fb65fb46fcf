//! Copies a leaf with its recent writes among its entries, and with the write that did not fit in place.
//!
//! The keys and entries between the new ones are copied as bytes, once, and only the copy is allocated.

use super::entries::EntriesWriter;
use super::recent::{RECENT_BYTES, WRITES_MAX, Write};
use super::{Entry, KeyRef, LEAF_ENTRIES_MAX, Leaf};
use arrayvec::ArrayVec;
use std::borrow::Cow;
use std::cmp::Reverse;
use tenet_store::Rev;

/// One element for each recent write, and for one more.
type List<T> = ArrayVec<T, { WRITES_MAX + 1 }>;

/// An entry that is added to a leaf.
#[derive(Clone, Copy)]
struct Addition<'a> {
    /// The number of the first key of the leaf that is not below its key.
    number: usize,
    key: AddedKey<'a>,
    entry: Entry,
}

/// The key of an addition, ordered among those with the same number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum AddedKey<'a> {
    /// One that the leaf lacks, without the prefix.
    New(&'a [u8]),
    Present,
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

    /// A copy with all recent writes among its entries, and with a new head for `key`, which belongs at
    /// `place`. It may be too large.
    pub(super) fn with_head(&self, place: Result<usize, usize>, key: &[u8], entry: Entry) -> Leaf {
        let (number, key) = match (place, self.keys().rest_of(key)) {
            (Ok(number), _) => (number, AddedKey::Present),
            (Err(above), Some(rest)) => (above, AddedKey::New(rest)),
            (Err(above), None) => return self.as_of(Rev::MAX).with_edge(above == 0, key, entry),
        };
        self.merged(Rev::MAX, Some(Addition { number, key, entry }))
    }

    /// A copy with a new first or last key, which changes the prefix.
    fn with_edge(&self, is_first: bool, key: &[u8], entry: Entry) -> Leaf {
        let keys = Vec::from_iter(self.keys().iter().chain([KeyRef::of(key)]));
        let key = self.keys().len() as u16;
        let mut entries = Vec::from_iter(self.entries().iter().chain([Entry { key, ..entry }]));
        entries.rotate_right(is_first.into());
        Leaf::pack(&keys, &entries, self.continues())
    }

    fn merged(&self, newest: Rev, last: Option<Addition<'_>>) -> Leaf {
        let mut rests = [0; RECENT_BYTES];
        let mut added = List::new();
        added.extend(self.additions(newest, &mut rests));
        added.extend(last);
        let base = added.last().map_or(0, |last| last.entry.main);
        let mut added = List::from_iter(&added);
        added.sort_unstable_by_key(|one| (one.number, one.key, Reverse(one.entry.rev())));
        let by_key = added.chunk_by(|one, next| (one.number, one.key) == (next.number, next.key));
        let new_keys = List::from_iter(by_key.clone().filter_map(|of_key| match of_key[0].key {
            AddedKey::New(rest) => Some((of_key[0].number, rest)),
            AddedKey::Present => None,
        }));
        let old = self.entries();
        let layout = old.layout().with(added.iter().map(|one| &one.entry));
        let write = |rows: &mut EntriesWriter<'_>| {
            let (mut copied, mut new_keys) = (0, 0);
            for of_key in by_key {
                let start = self.start_of(of_key[0].number);
                rows.extend(old, copied..start, new_keys);
                let key = of_key[0].number as u16 + new_keys as u16;
                of_key
                    .iter()
                    .for_each(|one| rows.push(&Entry { key, ..one.entry }));
                new_keys += i8::from(of_key[0].key != AddedKey::Present);
                copied = start;
            }
            rows.extend(old, copied..old.len(), new_keys);
        };
        let keys = self.keys().with_rests(&new_keys);
        Leaf::filled(keys, (layout, write), self.continues(), base)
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
                    number,
                    key: AddedKey::Present,
                    entry: one.entry(&head, overwrites[number].into()),
                }
            }
            Write::NewKey(new) => {
                let rest = new.rest();
                let copy = free.split_off_mut(..rest.len()).expect("the words held it");
                copy.copy_from_slice(&rest);
                Addition {
                    number: new.position(),
                    key: AddedKey::New(copy),
                    entry: Entry::first(new.rev),
                }
            }
        })
    }
}
