//! Finds the watches that are interested in a key.
//!
//! Each interest has a *stem*, a prefix of all its keys, and is stored there in a radix tree. Most are for one key
//! or for all with a prefix, so that reaching the stem decides. Other ranges with one stem are in an interval tree.
//! So the cost of a change depends on the interests in its key, hardly on how many others there are.
//!
//! This module does not know what an interest belongs to.

mod intervals;
mod trie;

use bytes::Bytes;
use intervals::Intervals;
use tenet_base::key_head::common_len;
use trie::{Trie, Value};

/// The keys that a watch covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Interest {
    /// One key.
    Key(Bytes),
    /// All keys from the first one up to but not including the second; to the end if there is none.
    Range(Bytes, Option<Bytes>),
}

impl Interest {
    /// Whether it includes `key`.
    #[must_use]
    pub fn covers(&self, key: &[u8]) -> bool {
        match self {
            Interest::Key(wanted) => wanted == key,
            Interest::Range(start, end) => {
                &start[..] <= key && end.as_ref().is_none_or(|end| key < &end[..])
            }
        }
    }
}

/// Whether a range has exactly the keys that begin with `start`. It says no if that ends with byte 255.
fn is_prefix(start: &[u8], end: &[u8]) -> bool {
    let (Some((last, before)), Some((next, same))) = (start.split_last(), end.split_last()) else {
        return false;
    };
    before == same && last.checked_add(1) == Some(*next)
}

/// The values of the interests with one stem.
#[derive(Debug)]
struct AtStem<T> {
    key: Vec<T>,
    prefix: Vec<T>,
    ranges: Intervals<T>,
}

impl<T> Default for AtStem<T> {
    fn default() -> Self {
        AtStem {
            key: Vec::new(),
            prefix: Vec::new(),
            ranges: Intervals::new(),
        }
    }
}

impl<T> Value for AtStem<T> {
    fn is_empty(&self) -> bool {
        self.key.is_empty() && self.prefix.is_empty() && self.ranges.is_empty()
    }
}

/// An index of interests by key. Each has a small value chosen by the caller.
#[derive(Debug)]
pub struct InterestIndex<T>(Trie<AtStem<T>>);

impl<T> Default for InterestIndex<T> {
    fn default() -> Self {
        InterestIndex(Trie::default())
    }
}

impl<T: Copy + PartialEq> InterestIndex<T> {
    /// Adds an interest.
    pub fn add(&mut self, interest: &Interest, value: T) {
        self.push(interest, value);
    }

    /// The same. Returns its position among the equal interests.
    pub fn push(&mut self, interest: &Interest, value: T) -> usize {
        self.change(interest, |values| {
            values.push(value);
            values.len() - 1
        })
    }

    /// Removes an interest, after a search among the equal ones.
    ///
    /// # Panics
    /// If it was not added: its watch would then miss events, or get them for ever.
    pub fn remove(&mut self, interest: &Interest, value: T) {
        let position = self.change(interest, |values| {
            values.iter().position(|there| *there == value)
        });
        self.swap_remove(interest, value, position.unwrap_or(usize::MAX));
    }

    /// Removes an interest without that search. Returns the value that has taken its position.
    ///
    /// # Panics
    /// If it is not at this position.
    pub fn swap_remove(&mut self, interest: &Interest, value: T, position: usize) -> Option<T> {
        self.change(interest, |values| {
            assert!(
                values.get(position) == Some(&value),
                "an interest in {interest:?} was removed, but does not exist"
            );
            values.swap_remove(position);
            // Its stem may stay for others.
            if values.is_empty() {
                values.shrink_to_fit();
            }
            values.get(position).copied()
        })
    }

    /// Lets `edit` change the values of an interest, of which there may be none before or after.
    fn change<R>(&mut self, interest: &Interest, edit: impl FnOnce(&mut Vec<T>) -> R) -> R {
        match interest {
            Interest::Key(key) => self.0.change(key, |at| edit(&mut at.key)),
            Interest::Range(start, Some(end)) if is_prefix(start, end) => {
                self.0.change(start, |at| edit(&mut at.prefix))
            }
            Interest::Range(start, end) => {
                let stem = &start[..end.as_ref().map_or(0, |end| common_len(start, end))];
                self.0.change(stem, |at| {
                    at.ranges.change(start.clone(), end.clone(), edit)
                })
            }
        }
    }

    /// Calls `see` with the value of every interest that covers `key`.
    pub fn each(&self, key: &[u8], mut see: impl FnMut(T)) {
        self.each_group(key, |values| values.iter().copied().for_each(&mut see));
    }

    /// Like [`InterestIndex::each`], but once for all equal interests. No group is empty.
    pub fn each_group<'a>(&'a self, key: &[u8], mut see: impl FnMut(&'a [T])) {
        self.0.along(key, |at, is_whole| {
            if is_whole && !at.key.is_empty() {
                see(&at.key);
            }
            if !at.prefix.is_empty() {
                see(&at.prefix);
            }
            at.ranges.each(key, &mut see);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(index: &InterestIndex<u32>) {
        index.0.check().iter().for_each(|at| at.ranges.check());
    }

    fn any_key() -> impl Strategy<Value = Bytes> {
        let byte = proptest::sample::select(&[0, 0, 0, 1, 127, 128, 255][..]);
        proptest::collection::vec(byte, 0..6).prop_map(Bytes::from)
    }

    fn any_interest() -> impl Strategy<Value = Interest> {
        prop_oneof![
            any_key().prop_map(Interest::Key),
            (any_key(), 0..3u8).prop_map(|(start, step)| {
                let mut end = start.to_vec();
                if let Some(last) = end.last_mut() {
                    *last = last.wrapping_add(step);
                }
                Interest::Range(start, Some(end.into()))
            }),
            (any_key(), proptest::option::of(any_key()))
                .prop_map(|(start, end)| Interest::Range(start, end)),
        ]
    }

    proptest! {
        #[test]
        fn it_finds_what_a_list_finds(
            interests in proptest::collection::vec(any_interest(), 1..80),
            gone in proptest::collection::vec(any::<proptest::sample::Index>(), 0..80),
            keys in proptest::collection::vec(any_key(), 200),
        ) {
            let mut index = InterestIndex::default();
            let mut list = Vec::new();
            for (number, interest) in (0u32..).zip(&interests) {
                index.add(interest, number);
                check(&index);
                list.push((number, interest.clone()));
            }
            for gone in gone {
                if list.is_empty() { break; }
                let (number, interest) = list.swap_remove(gone.index(list.len()));
                index.remove(&interest, number);
                check(&index);
            }
            for key in keys {
                let mut found = Vec::new();
                index.each(&key, |number| found.push(number));
                found.sort_unstable();
                let mut wanted: Vec<u32> = list
                    .iter()
                    .filter(|(_, interest)| interest.covers(&key))
                    .map(|(number, _)| *number)
                    .collect();
                wanted.sort_unstable();
                prop_assert_eq!(found, wanted);
            }
            for (number, interest) in list.drain(..) {
                index.remove(&interest, number);
            }
            prop_assert!(index.0.check().is_empty());
        }
    }

    #[test]
    #[should_panic(expected = "does not exist")]
    fn what_was_not_added_cannot_be_removed() {
        let mut index = InterestIndex::default();
        index.add(&Interest::Key(Bytes::from("a")), 1u32);
        index.remove(&Interest::Key(Bytes::from("a")), 2);
    }
}
