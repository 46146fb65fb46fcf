//! The entries of a leaf, packed into rows of equal length.
//!
//! Each number takes only as many bytes as the largest of its kind in the leaf needs, so a row usually
//! has 5 to 11 bytes, where an [`Entry`] has 32:
//!
//! ```text
//! number of the key * 2 + tombstone u8 | main | main - create | version | sub
//! ```
//! Invariant: every entry comes back as it was added, whatever its numbers are.

use super::{Entry, LEAF_ENTRIES_MAX};
use std::ops::Range;

// A leaf that is about to be split has one entry more.
const _: () = assert!(LEAF_ENTRIES_MAX < 1 << 7);

/// The numbers of a row behind its first byte.
const COLUMNS: usize = 4;
/// A number is read and written as a whole word, so this many bytes follow the last row.
const WORD_BYTES: usize = size_of::<u64>();
/// Rows by which full memory grows. They are few, since leaves live long and unused memory adds up.
const GROWTH: usize = 8;

/// The bytes of each column.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Widths([u8; COLUMNS]);

impl Widths {
    /// The least widths that are no smaller than these, and hold the entries.
    #[inline]
    fn holding<'a>(self, entries: impl IntoIterator<Item = &'a Entry>) -> Widths {
        let mut bits = self.0.map(mask);
        for numbers in entries.into_iter().map(columns) {
            bits = std::array::from_fn(|column| bits[column] | numbers[column]);
        }
        Widths(bits.map(|bits| (u64::BITS - bits.leading_zeros()).div_ceil(8) as u8))
    }

    /// Writes a row. Up to a word behind it is overwritten.
    #[inline(always)]
    fn write(self, entry: &Entry, row: &mut [u8]) {
        row[0] = (entry.key as u8) << 1 | u8::from(entry.tombstone);
        let mut at = 1;
        for (number, width) in columns(entry).into_iter().zip(self.0) {
            row[at..at + WORD_BYTES].copy_from_slice(&number.to_le_bytes());
            at += usize::from(width);
        }
    }

    #[inline(always)]
    fn read(self, row: &[u8]) -> Entry {
        let mut at = 1;
        let mut number = |column: usize| {
            let word = row[at..at + WORD_BYTES].try_into().expect("a whole word");
            at += usize::from(self.0[column]);
            (u64::from_le_bytes(word) & mask(self.0[column])) as i64
        };
        let (main, tombstone) = (number(0), row[0] & 1 != 0);
        Entry {
            main,
            create: usual_create(main, tombstone).wrapping_sub(number(1)),
            version: number(2),
            sub: number(3) as u32,
            key: u16::from(row[0] >> 1),
            tombstone,
        }
    }
}

#[inline(always)]
fn columns(entry: &Entry) -> [u64; COLUMNS] {
    let age = usual_create(entry.main, entry.tombstone).wrapping_sub(entry.create);
    [
        entry.main as u64,
        age as u64,
        entry.version as u64,
        entry.sub.into(),
    ]
}

/// The create revision that takes no bytes: that of a new key, or of a tombstone.
#[inline(always)]
fn usual_create(main: i64, tombstone: bool) -> i64 {
    if tombstone { 0 } else { main }
}

/// The largest number of so many bytes.
#[inline(always)]
fn mask(width: u8) -> u64 {
    !u64::MAX.unbounded_shl(8 * u32::from(width))
}

/// The entries of a leaf.
#[derive(Debug)]
pub(super) struct Entries {
    /// The rows, space for more, and a word.
    bytes: Box<[u8]>,
    widths: Widths,
    row_bytes: u8,
    count: u8,
}

impl Entries {
    /// Packs entries into the least memory.
    pub(super) fn of(entries: &[Entry]) -> Entries {
        let mut packed = Entries::with_capacity(Widths::default().holding(entries), entries.len());
        entries.iter().for_each(|entry| packed.push(entry));
        packed
    }

    #[inline]
    fn with_capacity(widths: Widths, rows: usize) -> Entries {
        let row_bytes = 1 + widths.0.iter().sum::<u8>();
        Entries {
            bytes: vec![0; rows * usize::from(row_bytes) + WORD_BYTES].into(),
            widths,
            row_bytes,
            count: 0,
        }
    }

    /// A copy with more entries, each before the one at its position, and with space for another. The
    /// positions must not descend.
    pub(super) fn with(&self, added: &[(usize, Entry)]) -> Entries {
        let widths = self.widths.holding(added.iter().map(|(_, entry)| entry));
        let mut copy = Entries::with_capacity(widths, self.len() + added.len() + 1);
        let mut copied = 0;
        for (at, entry) in added {
            copy.extend(self, copied..*at);
            copy.push(entry);
            copied = *at;
        }
        copy.extend(self, copied..self.len());
        copy
    }

    /// A copy of some entries, whose keys are numbered from zero.
    pub(super) fn part(&self, part: Range<usize>) -> Entries {
        let mut copy = Entries::with_capacity(self.widths, part.len());
        copy.extend(self, part);
        copy.renumber_keys(0, -(copy.key(0) as i8));
        copy
    }

    /// Inserts an entry before the one at `at`.
    pub(super) fn insert(&mut self, at: usize, entry: &Entry) {
        let widths = self.widths.holding([entry]);
        if widths != self.widths || self.offset(self.len() + 1) + WORD_BYTES > self.bytes.len() {
            let mut grown = Entries::with_capacity(widths, self.len() + GROWTH);
            grown.extend(self, 0..self.len());
            *self = grown;
        }
        let mut row = [0; 1 + COLUMNS * WORD_BYTES];
        widths.write(entry, &mut row);
        let [start, next, end] = [at, at + 1, self.len()].map(|at| self.offset(at));
        self.bytes.copy_within(start..end, next);
        self.bytes[start..next].copy_from_slice(&row[..next - start]);
        self.count += 1;
    }

    /// Adds to the key numbers of the entries from position `from` on.
    pub(super) fn renumber_keys(&mut self, from: usize, by: i8) {
        let rows = self.offset(from)..self.offset(self.len());
        for first in self.bytes[rows].iter_mut().step_by(self.row_bytes.into()) {
            *first = first.wrapping_add_signed(by << 1);
        }
    }

    /// Replaces the key numbers of all entries.
    pub(super) fn set_keys(&mut self, numbers: impl Iterator<Item = u16>) {
        let rows = ..self.offset(self.len());
        let firsts = self.bytes[rows].iter_mut().step_by(self.row_bytes.into());
        for (first, number) in firsts.zip(numbers) {
            *first = (number as u8) << 1 | *first & 1;
        }
    }

    #[inline(always)]
    fn push(&mut self, entry: &Entry) {
        let end = self.offset(self.len());
        self.widths.write(entry, &mut self.bytes[end..]);
        self.count += 1;
    }

    #[inline]
    fn extend(&mut self, from: &Entries, part: Range<usize>) {
        if self.widths != from.widths {
            return from.range(part).for_each(|entry| self.push(&entry));
        }
        let rows = &from.bytes[from.offset(part.start)..from.offset(part.end)];
        let end = self.offset(self.len());
        self.bytes[end..][..rows.len()].copy_from_slice(rows);
        self.count += part.len() as u8;
    }

    #[inline(always)]
    fn offset(&self, at: usize) -> usize {
        at * usize::from(self.row_bytes)
    }

    /// The bytes from a row on.
    #[inline(always)]
    fn row(&self, at: usize) -> &[u8] {
        assert!(at < self.len(), "a position behind the entries of a leaf");
        &self.bytes[self.offset(at)..]
    }

    #[inline]
    pub(super) fn len(&self) -> usize {
        self.count.into()
    }

    /// The entry at a position.
    #[inline(always)]
    pub(super) fn at(&self, at: usize) -> Entry {
        self.widths.read(self.row(at))
    }

    /// The key number of the entry at a position.
    #[inline(always)]
    pub(super) fn key(&self, at: usize) -> u16 {
        u16::from(self.row(at)[0] >> 1)
    }

    #[inline]
    pub(super) fn range(&self, part: Range<usize>) -> impl DoubleEndedIterator<Item = Entry> {
        part.map(|at| self.at(at))
    }

    #[inline]
    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = Entry> {
        self.range(0..self.len())
    }

    /// The key numbers of all entries.
    #[inline]
    pub(super) fn keys(&self) -> impl Iterator<Item = u16> {
        (0..self.len()).map(|at| self.key(at))
    }

    /// The first and the last byte that are read for the entry at a position, or at the end.
    #[inline]
    pub(super) fn edges(&self, at: usize) -> [&u8; 2] {
        let end = self.bytes.len().min(self.offset(at + 1) + WORD_BYTES);
        [&self.bytes[self.offset(at)], &self.bytes[end - 1]]
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.bytes.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;
    use tenet_store::Rev;

    /// An entry with numbers of up to so many bits, also negative ones.
    fn entry(rng: &mut SplitMix64, bits_max: u64) -> Entry {
        let mut number = || {
            let unused_bits = 64 - rng.below(bits_max + 1) as u32;
            rng.below(u64::MAX).unbounded_shr(unused_bits) as i64
        };
        let rev = Rev::new(number(), number() as u32);
        let (age, version, tombstone) = (number(), number(), number() % 4 == 1);
        let create = usual_create(rev.main, tombstone).wrapping_sub(age);
        Entry::new(rev, create, version, tombstone)
    }

    /// With leaves of the real size, and one entry more.
    #[test]
    fn entries_come_back_as_from_a_list() {
        let mut rng = SplitMix64::new(1);
        let all = |entries: &Entries| Vec::from_iter(entries.iter());
        for bits_max in (0..=64).cycle().take(260) {
            let (mut list, mut packed) = (Vec::<Entry>::new(), Entries::of(&[]));
            for len in 1..=65 {
                let (at, mut new) = (rng.below(len) as usize, entry(&mut rng, bits_max));
                new.key = at as u16;
                list[at..].iter_mut().for_each(|later| later.key += 1);
                list.insert(at, new);
                packed.renumber_keys(at, 1);
                packed.insert(at, &new);
                assert_eq!(all(&packed), list);
                assert_eq!(all(&Entries::of(&list)), list);

                let mut part = list[at..].to_vec();
                part.iter_mut().for_each(|entry| entry.key -= new.key);
                assert_eq!(all(&packed.part(at..list.len())), part);

                let added = [at / 2, at, at, list.len()].map(|at| (at, entry(&mut rng, bits_max)));
                let mut longer = list.clone();
                for (at, entry) in added.into_iter().rev() {
                    longer.insert(at, entry);
                }
                assert_eq!(all(&packed.with(&added)), longer);
            }
        }
    }

    #[test]
    fn a_row_has_only_the_bytes_that_its_leaf_needs() {
        let rev = |main| Rev::new(main, 0);
        let entries = [
            Entry::new(rev(10_000_000), 10_000_000, 1, false),
            Entry::new(rev(10_000_001), 0, 0, true),
            Entry::new(rev(4_000_000_000), 2, 60_000, false),
        ];
        let bytes = [1, 2, 3].map(|len| Entries::of(&entries[..len]).heap_bytes() - WORD_BYTES);
        assert_eq!(bytes, [5, 2 * 5, 3 * 11]);
    }
}
