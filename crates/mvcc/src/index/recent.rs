//! The most recent puts of a leaf, which are added in place.
//!
//! An overwrite of a live key follows from the entry before it but for its revision, and a new key
//! follows from its revision and its bytes. So the writer stores only these, in a few words of the
//! leaf, although readers share the leaf: nothing is copied, allocated or freed. When the words are used
//! up, the leaf is copied with these puts as entries.
//!
//! ```text
//! overwrite: main u48 | sub u8 | number of the key u8
//! new key:   main u48 | sub u8 | 128 + length u8, then in whole words: position u8 | rest of the key
//! ```
//! Invariants: words are filled in order of revision and never change. A tree sees only the puts up to
//! its own newest revision. These were written before it was shared, so no ordering of memory is needed;
//! at the first later one it stops, whether that is visible yet or not. A new key is here only once.

use super::LEAF_ENTRIES_MAX;
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use tenet_base::cache_lines::lines;
use tenet_store::Rev;

/// The words of a leaf. Unit tests use few, as they use small leaves.
const WORDS: usize = if cfg!(test) { 7 } else { 16 };
const WORD_BYTES: usize = size_of::<u64>();
/// The most bytes that can follow the first word of a new key.
const TAIL_BYTES_MAX: usize = (WORDS - 1) * WORD_BYTES;
/// The bit in the last byte of a put's first word that marks a new key.
const NEW_KEY: u8 = 1 << 7;

const _: () = assert!(LEAF_ENTRIES_MAX < NEW_KEY as usize);
const _: () = assert!(TAIL_BYTES_MAX <= NEW_KEY as usize);

/// A put that was added in place.
#[derive(Clone, Copy, Debug)]
pub(super) enum Put<'a> {
    Overwrite(Overwrite),
    NewKey(NewKey<'a>),
}

/// A new revision of a live key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Overwrite {
    pub(super) rev: Rev,
    /// The number of the key in the leaf.
    pub(super) key: u16,
}

/// The first revision of a key that is not among the keys of the leaf.
#[derive(Clone, Copy, Debug)]
pub(super) struct NewKey<'a> {
    pub(super) rev: Rev,
    rest_bytes: u8,
    tail: &'a [AtomicU64],
}

impl NewKey<'_> {
    /// The number of the first key of the leaf that is above it.
    #[inline]
    pub(super) fn position(&self) -> usize {
        usize::from(self.tail[0].load(Ordering::Relaxed) as u8)
    }

    /// The key without the prefix of the leaf.
    #[inline]
    pub(super) fn rest(&self) -> Rest {
        let mut tail = [0; TAIL_BYTES_MAX];
        for (bytes, word) in tail.as_chunks_mut().0.iter_mut().zip(self.tail) {
            *bytes = word.load(Ordering::Relaxed).to_le_bytes();
        }
        let len = self.rest_bytes;
        Rest { tail, len }
    }
}

/// The position, the rest and the revision of new keys of one leaf, in the order of the keys.
#[inline]
pub(super) fn in_key_order<'a>(keys: impl Iterator<Item = NewKey<'a>>) -> Vec<(usize, Rest, Rev)> {
    let mut all = Vec::from_iter(keys.map(|key| (key.position(), key.rest(), key.rev)));
    all.sort_unstable_by(|one, other| (one.0, &*one.1).cmp(&(other.0, &*other.1)));
    all
}

/// A copy of the bytes of a new key.
pub(super) struct Rest {
    tail: [u8; TAIL_BYTES_MAX],
    len: u8,
}

impl Deref for Rest {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.tail[1..][..self.len.into()]
    }
}

/// The first word of a put; `None` if the revision does not fit. Never zero, since revisions begin above it.
#[inline]
fn first_word(rev: Rev, last_byte: u8) -> Option<u64> {
    let main = u64::try_from(rev.main).ok();
    let main = main.filter(|main| (1..1 << 48).contains(main))?;
    let sub = u8::try_from(rev.sub).ok()?;
    Some(main << 16 | u64::from(sub) << 8 | u64::from(last_byte))
}

/// The words that follow the first one of a new key.
#[inline]
fn tail_words(rest_bytes: usize) -> usize {
    (1 + rest_bytes).div_ceil(WORD_BYTES)
}

/// The puts of a leaf that are not among its entries.
#[derive(Debug, Default)]
pub(super) struct Recent([AtomicU64; WORDS]);

impl Recent {
    /// Those up to revision `newest`, oldest first.
    #[inline]
    pub(super) fn up_to(&self, newest: Rev) -> Puts<'_> {
        let words = &self.0;
        Puts { words, newest }
    }

    /// All of them, for the writer.
    #[inline]
    pub(super) fn all(&self) -> Puts<'_> {
        self.up_to(Rev::MAX)
    }

    /// Loads the words into the cache. The result has no meaning.
    pub(super) fn load(&self) -> usize {
        let words = lines(&self.0).chain(self.0.last());
        words.fold(0, |sum, word| sum ^ word.load(Ordering::Relaxed) as usize)
    }
}

/// Reads puts in order. The writer adds the next one where [`Recent::all`] has ended.
#[derive(Debug)]
pub(super) struct Puts<'a> {
    words: &'a [AtomicU64],
    newest: Rev,
}

impl<'a> Iterator for Puts<'a> {
    type Item = Put<'a>;

    #[inline]
    fn next(&mut self) -> Option<Put<'a>> {
        let (first, behind) = self.words.split_first()?;
        let word = first.load(Ordering::Relaxed);
        let rev = Rev::new((word >> 16) as i64, u32::from((word >> 8) as u8));
        if word == 0 || rev > self.newest {
            return None;
        }
        let Some(rest_bytes) = (word as u8).checked_sub(NEW_KEY) else {
            self.words = behind;
            let key = u16::from(word as u8);
            return Some(Put::Overwrite(Overwrite { rev, key }));
        };
        let tail;
        (tail, self.words) = behind.split_at(tail_words(rest_bytes.into()));
        Some(Put::NewKey(NewKey {
            rev,
            rest_bytes,
            tail,
        }))
    }
}

impl<'a> Puts<'a> {
    #[inline]
    pub(super) fn overwrites(self) -> impl Iterator<Item = Overwrite> + 'a {
        self.filter_map(|put| match put {
            Put::Overwrite(overwrite) => Some(overwrite),
            Put::NewKey(_) => None,
        })
    }

    #[inline]
    pub(super) fn new_keys(self) -> impl Iterator<Item = NewKey<'a>> {
        self.filter_map(|put| match put {
            Put::Overwrite(_) => None,
            Put::NewKey(key) => Some(key),
        })
    }

    /// Adds an overwrite of key number `key`. `None` if it does not fit.
    #[inline]
    pub(super) fn add_overwrite(mut self, rev: Rev, key: u16) -> Option<()> {
        debug_assert!(self.next().is_none() && usize::from(key) < LEAF_ENTRIES_MAX);
        let (free, word) = self.words.first().zip(first_word(rev, key as u8))?;
        free.store(word, Ordering::Relaxed);
        Some(())
    }

    /// Adds a new key. `None` if it does not fit.
    #[inline]
    pub(super) fn add_new_key(mut self, rev: Rev, position: usize, rest: &[u8]) -> Option<()> {
        debug_assert!(self.next().is_none() && position <= LEAF_ENTRIES_MAX);
        let (first, behind) = self.words.split_first()?;
        let free = behind.get(..tail_words(rest.len()))?;
        let word = first_word(rev, NEW_KEY + rest.len() as u8)?;
        let mut tail = [0; TAIL_BYTES_MAX];
        tail[0] = position as u8;
        tail[1..][..rest.len()].copy_from_slice(rest);
        for (word, bytes) in free.iter().zip(tail.as_chunks().0) {
            word.store(u64::from_le_bytes(*bytes), Ordering::Relaxed);
        }
        first.store(word, Ordering::Relaxed);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn end(recent: &Recent) -> Puts<'_> {
        let mut puts = recent.all();
        puts.by_ref().for_each(drop);
        puts
    }

    #[test]
    fn only_revisions_that_fit_into_a_word_are_added() {
        let recent = Recent::default();
        for large in [Rev::new(1 << 48, 0), Rev::new(2, 256), Rev::new(0, 0)] {
            assert_eq!(end(&recent).add_overwrite(large, 0), None, "{large}");
            assert_eq!(end(&recent).add_new_key(large, 0, b"key"), None, "{large}");
        }
        let added = [(2, 0, 0), (2, 1, 7), ((1 << 48) - 1, 255, 1)].map(|(main, sub, key)| {
            let rev = Rev::new(main, sub);
            end(&recent).add_overwrite(rev, key).unwrap();
            Overwrite { rev, key }
        });
        assert_eq!(Vec::from_iter(recent.all().overwrites()), added);
        let first = recent.up_to(Rev::new(2, 0)).overwrites();
        assert_eq!(Vec::from_iter(first), added[..1]);
    }

    /// Zeros look like free words, and ones like the first word of a put.
    #[test]
    fn a_key_of_any_length_comes_back_and_leaves_the_other_words_to_overwrites() {
        for (len, byte) in (0..300).flat_map(|len| [(len, 0), (len, 0xff)]) {
            let (recent, rest) = (Recent::default(), vec![byte; len]);
            let position = usize::from(byte % 8);
            let added = end(&recent).add_new_key(Rev::new(2, 0), position, &rest);
            assert_eq!(added.is_some(), len < TAIL_BYTES_MAX);
            let fits = |main: &i64| end(&recent).add_overwrite(Rev::new(*main, 0), 1).is_some();
            let overwrites = (3..).take_while(fits).count();
            assert_eq!(overwrites, WORDS - added.map_or(0, |()| 2 + len / 8));
            assert_eq!(recent.all().overwrites().count(), overwrites);
            let keys = recent.all().new_keys();
            let keys = Vec::from_iter(keys.map(|key| (key.position(), key.rest().to_vec())));
            assert_eq!(keys, Vec::from_iter(added.map(|()| (position, rest))));
        }
    }
}
