//! The most recent writes of a leaf, which are added in place.
//!
//! A put or a deletion of a live key follows from the entry before it but for its revision, and a new key
//! follows from its revision and its bytes. So the writer stores only these, in a few words of the
//! leaf, although readers share the leaf: nothing is copied, allocated or freed. When the words are used
//! up, the leaf is copied with these writes as entries.
//!
//! ```text
//! overwrite: main u32 | sub u24 | 64 if it deletes + number of the key u8
//! new key:   main u32 | sub u24 | 128 + length u8, then in whole words: position u8 | shared u16 | suffix
//! ```
//! `main` is one for the leaf's base revision, which is renewed by a copy. A new key is stored as its [`KeyPlace`].
//!
//! Invariants: words are filled in order of revision and never change. A tree sees only the writes up to
//! its own newest revision. These were written before it was shared, so no ordering of memory is needed;
//! at the first later one it stops, whether that is visible yet or not. A new key is here only once, and
//! no write of a key follows its tombstone.

use super::atomic::{AtomicU8, AtomicU64, Ordering};
use super::{Delta, Entry, KeyPlace, LEAF_ENTRIES_FULL, LEAF_ENTRIES_MAX, Sole};
use tenet_base::key_head::head;
use tenet_store::Rev;

/// The words of a leaf. Unit tests use few, as they use small leaves.
const WORDS: usize = if cfg!(test) { 7 } else { 24 };
const WORD_BYTES: usize = size_of::<u64>();
/// The most writes of a leaf, and the bytes that they have together.
pub(super) const WRITES_MAX: usize = WORDS;
pub(super) const RECENT_BYTES: usize = WORDS * WORD_BYTES;
/// The most bytes that can follow the first word of a new key.
pub(super) const TAIL_BYTES_MAX: usize = if cfg!(test) { 6 } else { 15 } * WORD_BYTES;
/// Of these, the bytes before the suffix.
const NUMBERS_BYTES: usize = 3;
/// The bit in the last byte of a write's first word that marks a new key.
const NEW_KEY: u8 = 1 << 7;
/// Without that, the bit that marks a tombstone.
const TOMBSTONE: u8 = 1 << 6;

const _: () = assert!(LEAF_ENTRIES_FULL <= TOMBSTONE as usize);
const _: () = assert!(TAIL_BYTES_MAX <= NEW_KEY as usize);

/// A write that was added in place.
#[derive(Clone, Copy, Debug)]
pub(super) enum Write<'a> {
    Overwrite(Overwrite),
    NewKey(NewKey<'a>),
}

/// A new revision of a live key: a put or a tombstone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Overwrite {
    pub(super) rev: Rev,
    /// The number of the key in the leaf.
    pub(super) key: u16,
    pub(super) tombstone: bool,
}

impl Overwrite {
    /// Its entry, if it is the `nth` write after `head`.
    #[inline]
    pub(super) fn entry(self, head: &Entry, nth: usize) -> Entry {
        let entry = match self.tombstone {
            true => Entry::new(self.rev, 0, 0, true),
            false => Entry::new(self.rev, head.create, head.version + nth as i64, false),
        };
        Entry {
            key: self.key,
            ..entry
        }
    }
}

/// The first revision of a key that is not among the keys of the leaf.
#[derive(Clone, Copy, Debug)]
pub(super) struct NewKey<'a> {
    pub(super) rev: Rev,
    suffix_bytes: u8,
    tail: &'a [AtomicU64],
}

impl NewKey<'_> {
    /// The number of the first key of the leaf that is above it.
    #[inline]
    pub(super) fn position(&self) -> usize {
        usize::from(self.tail[0].load(Ordering::Relaxed) as u8)
    }

    /// Its difference from the key before that. The suffix is copied to the beginning of `free`, which is then
    /// the rest. [`RECENT_BYTES`] are enough for all keys of a leaf.
    #[inline]
    pub(super) fn delta<'a>(&self, free: &mut &'a mut [u8]) -> Delta<'a> {
        let tail = free.split_off_mut(..self.tail.len() * WORD_BYTES);
        let tail = tail.expect("the words held it");
        for (bytes, word) in tail.as_chunks_mut().0.iter_mut().zip(self.tail) {
            *bytes = word.load(Ordering::Relaxed).to_le_bytes();
        }
        Delta {
            shared: u16::from_le_bytes([tail[1], tail[2]]).into(),
            suffix: &tail[NUMBERS_BYTES..][..self.suffix_bytes.into()],
        }
    }

    /// Its order to another key of the leaf.
    #[inline]
    pub(super) fn cmp_place(&self, other: KeyPlace<'_>) -> std::cmp::Ordering {
        self.position().cmp(&other.number).then_with(|| {
            let free = &mut [0; TAIL_BYTES_MAX];
            KeyPlace::new_key(other.number, self.delta(&mut &mut free[..])).cmp(&other)
        })
    }
}

/// The words that follow the first one of a new key.
#[inline]
fn tail_words(suffix_bytes: usize) -> usize {
    (NUMBERS_BYTES + suffix_bytes).div_ceil(WORD_BYTES)
}

/// The first of them. `None` if the key shares more bytes than it can say.
#[inline]
fn first_of_tail(position: usize, key: Delta<'_>) -> Option<u64> {
    let numbers = u64::from(u16::try_from(key.shared).ok()?) << 8 | position as u64;
    Some(head(key.suffix).swap_bytes() << (8 * NUMBERS_BYTES) | numbers)
}

/// The writes of a leaf that are not among its entries.
#[derive(Debug, Default)]
#[repr(C)] // What every search reads comes first.
pub(super) struct Recent {
    base: i64,
    /// The [`bit`] of each key that was overwritten, or has a new key before it. A search for any other
    /// reads no word. A reader may see bits of later writes.
    touched: AtomicU64,
    /// The number of writes, and of their words. Only for the writer.
    writes: AtomicU8,
    used_words: AtomicU8,
    words: [AtomicU64; WORDS],
}

/// The bit for a key number. Numbers from 64 on share those of the first keys.
#[inline]
fn bit(number: usize) -> u64 {
    1u64.rotate_left(number as u32)
}

impl Recent {
    /// Space for writes from main revision `base` on.
    #[inline]
    pub(super) fn new(base: i64) -> Recent {
        Recent {
            base,
            ..Recent::default()
        }
    }

    /// The number of writes, for the writer.
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.writes.load(Ordering::Relaxed).into()
    }

    /// Whether two thirds of the words are used, for the writer.
    #[inline]
    pub(super) fn is_mostly_used(&self) -> bool {
        3 * usize::from(self.used_words.load(Ordering::Relaxed)) >= 2 * WORDS
    }

    pub(super) fn base(&self) -> i64 {
        self.base
    }

    /// Those up to revision `newest`, oldest first.
    #[inline]
    pub(super) fn up_to(&self, newest: Rev) -> Writes<'_> {
        let (base, words) = (self.base, &self.words);
        Writes {
            base,
            words,
            newest,
        }
    }

    /// All of them, for the writer.
    #[inline]
    pub(super) fn all(&self) -> Writes<'_> {
        self.up_to(Rev::MAX)
    }

    /// The last overwrite of key number `key` up to revision `newest`, and how many there are.
    #[inline]
    pub(super) fn last_overwrite(&self, key: u16, newest: Rev) -> Option<(Overwrite, usize)> {
        if !self.is_touched(key.into()) {
            return None;
        }
        let later = self.up_to(newest).overwrites();
        later.filter(|one| one.key == key).zip(1..).last()
    }

    /// The revision of the new key with this position and difference, if that is at most `newest`.
    #[inline]
    pub(super) fn find_new_key(&self, position: usize, key: Delta<'_>, newest: Rev) -> Option<Rev> {
        if !self.is_touched(position) {
            return None;
        }
        let mut all = self.up_to(newest).new_keys();
        // Keys in ascending order have one position, but nearly always differ in their first word.
        let (word, place) = (
            first_of_tail(position, key)?,
            KeyPlace::new_key(position, key),
        );
        let found = all.find(|new| {
            new.tail[0].load(Ordering::Relaxed) == word && new.cmp_place(place).is_eq()
        });
        found.map(|new| new.rev)
    }

    #[inline]
    fn is_touched(&self, number: usize) -> bool {
        self.touched.load(Ordering::Relaxed) & bit(number) != 0
    }

    /// Adds an overwrite. `None` if it does not fit, as for the last keys of a leaf that is more than full.
    #[inline]
    pub(super) fn add_overwrite(&self, new: Overwrite, _: &mut Sole) -> Option<()> {
        let number = Some(new.key).filter(|key| usize::from(*key) < LEAF_ENTRIES_FULL)?;
        let last_byte = number as u8 | if new.tombstone { TOMBSTONE } else { 0 };
        self.add(new.key.into(), self.first_word(new.rev, last_byte)?, 0)
            .map(drop)
    }

    /// Adds a new key. `None` if it does not fit.
    #[inline]
    pub(super) fn add_new_key(
        &self,
        rev: Rev,
        position: usize,
        key: Delta<'_>,
        _: &mut Sole,
    ) -> Option<()> {
        debug_assert!(position <= LEAF_ENTRIES_MAX);
        let len = Some(key.suffix.len()).filter(|len| NUMBERS_BYTES + len <= TAIL_BYTES_MAX)?;
        let first = self.first_word(rev, NEW_KEY + len as u8)?;
        let second = first_of_tail(position, key)?;
        let tail = self.add(position, first, tail_words(len))?;
        tail[0].store(second, Ordering::Relaxed);
        for (at, word) in tail.iter().enumerate().skip(1) {
            let bytes = &key.suffix[at * WORD_BYTES - NUMBERS_BYTES..];
            word.store(head(bytes).swap_bytes(), Ordering::Relaxed);
        }
        Some(())
    }

    /// The first word of a write, which is never zero. `None` if the revision does not fit.
    #[inline]
    fn first_word(&self, rev: Rev, last_byte: u8) -> Option<u64> {
        let distance = u32::try_from(rev.main.checked_sub(self.base)?).ok()?;
        let (main, sub) = (distance.checked_add(1)?, rev.sub.checked_mul(1 << 8)?);
        Some(u64::from(main) << 32 | u64::from(sub) | u64::from(last_byte))
    }

    /// Adds a write, and returns so many further words for it. There is one writer, so nothing has to be changed
    /// atomically.
    #[inline(always)]
    fn add(&self, number: usize, first: u64, tail_words: usize) -> Option<&[AtomicU64]> {
        let start = usize::from(self.used_words.load(Ordering::Relaxed));
        let end = start + 1 + tail_words;
        let free = self.words.get(start..end)?;
        free[0].store(first, Ordering::Relaxed);
        let touched = self.touched.load(Ordering::Relaxed) | bit(number);
        self.touched.store(touched, Ordering::Relaxed);
        self.writes.store(self.len() as u8 + 1, Ordering::Relaxed);
        self.used_words.store(end as u8, Ordering::Relaxed);
        Some(&free[1..])
    }
}

/// Reads writes in order.
#[derive(Debug)]
pub(super) struct Writes<'a> {
    base: i64,
    words: &'a [AtomicU64],
    newest: Rev,
}

impl<'a> Iterator for Writes<'a> {
    type Item = Write<'a>;

    #[inline]
    fn next(&mut self) -> Option<Write<'a>> {
        let (first, behind) = self.words.split_first()?;
        let word = first.load(Ordering::Relaxed);
        let distance = (word >> 32).checked_sub(1)?;
        let rev = Rev::new(self.base + distance as i64, word as u32 >> 8);
        if rev > self.newest {
            return None;
        }
        let Some(suffix_bytes) = (word as u8).checked_sub(NEW_KEY) else {
            self.words = behind;
            let (key, tombstone) = (
                u16::from(word as u8 & !TOMBSTONE),
                word as u8 & TOMBSTONE != 0,
            );
            return Some(Write::Overwrite(Overwrite {
                rev,
                key,
                tombstone,
            }));
        };
        let tail;
        (tail, self.words) = behind.split_at(tail_words(suffix_bytes.into()));
        Some(Write::NewKey(NewKey {
            rev,
            suffix_bytes,
            tail,
        }))
    }
}

impl<'a> Writes<'a> {
    #[inline]
    pub(super) fn overwrites(self) -> impl Iterator<Item = Overwrite> + 'a {
        self.filter_map(|write| match write {
            Write::Overwrite(overwrite) => Some(overwrite),
            Write::NewKey(_) => None,
        })
    }

    #[inline]
    pub(super) fn new_keys(self) -> impl Iterator<Item = NewKey<'a>> {
        self.filter_map(|write| match write {
            Write::Overwrite(_) => None,
            Write::NewKey(key) => Some(key),
        })
    }
}
