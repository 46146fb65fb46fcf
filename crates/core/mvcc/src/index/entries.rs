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
        Widths(bits.map(|bits| bits.bit_width().div_ceil(8) as u8))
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

/// The number and the widths of the rows of a leaf.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct EntriesLayout {
    widths: Widths,
    row_bytes: u8,
    count: u8,
}

impl EntriesLayout {
    /// The smallest layout that holds more entries.
    #[inline]
    pub(super) fn with<'a>(self, added: impl ExactSizeIterator<Item = &'a Entry>) -> Self {
        let count = self.count + added.len() as u8;
        let widths = self.widths.holding(added);
        EntriesLayout {
            widths,
            row_bytes: 1 + widths.0.iter().sum::<u8>(),
            count,
        }
    }

    /// A layout for so many of its entries.
    pub(super) fn of_part(self, count: usize) -> Self {
        let count = count as u8;
        EntriesLayout { count, ..self }
    }

    /// The bytes of the rows, and of a word behind them.
    #[inline]
    pub(super) fn len_bytes(self) -> usize {
        self.offset(self.count.into()) + WORD_BYTES
    }

    #[inline(always)]
    fn offset(self, at: usize) -> usize {
        at * usize::from(self.row_bytes)
    }

    /// The entries in bytes that were written with this layout.
    #[inline(always)]
    pub(super) fn of(self, bytes: &[u8]) -> Entries<'_> {
        let layout = self;
        Entries { bytes, layout }
    }

    /// Lets `fill` write all rows.
    #[inline]
    pub(super) fn write(
        self,
        bytes: &mut [u8],
        fill: impl FnOnce(&mut EntriesWriter<'_>),
    ) -> Entries<'_> {
        let mut rows = EntriesWriter {
            bytes,
            layout: self,
            written: 0,
        };
        fill(&mut rows);
        assert_eq!(
            rows.written,
            usize::from(self.count),
            "a new leaf did not get all its entries"
        );
        self.of(bytes)
    }
}

/// Writes the rows of a new leaf in order. Its layout must hold them.
pub(super) struct EntriesWriter<'a> {
    bytes: &'a mut [u8],
    layout: EntriesLayout,
    written: usize,
}

impl EntriesWriter<'_> {
    #[inline(always)]
    pub(super) fn push(&mut self, entry: &Entry) {
        let row = &mut self.bytes[self.layout.offset(self.written)..];
        self.layout.widths.write(entry, row);
        self.written += 1;
    }

    /// Appends entries of another leaf, and adds `shift` to their key numbers.
    #[inline]
    pub(super) fn extend(&mut self, from: Entries<'_>, part: Range<usize>, shift: i8) {
        let layout = self.layout;
        let offset = |at| layout.offset(at);
        let new = offset(self.written)..offset(self.written + part.len());
        if self.layout.widths == from.layout.widths {
            self.bytes[new.clone()]
                .copy_from_slice(&from.bytes[offset(part.start)..offset(part.end)]);
            self.written += part.len();
        } else {
            part.for_each(|at| self.push(&from.at(at)));
        }
        if shift != 0 {
            for first in self.bytes[new].iter_mut().step_by(offset(1)) {
                *first = first.wrapping_add_signed(shift << 1);
            }
        }
    }
}

/// The entries of a leaf.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entries<'a> {
    bytes: &'a [u8],
    layout: EntriesLayout,
}

impl<'a> Entries<'a> {
    #[inline]
    pub(super) fn layout(self) -> EntriesLayout {
        self.layout
    }

    /// The bytes from a row on.
    #[inline(always)]
    fn row(self, at: usize) -> &'a [u8] {
        assert!(at < self.len(), "a position behind the entries of a leaf");
        &self.bytes[self.layout.offset(at)..]
    }

    #[inline]
    pub(super) fn len(self) -> usize {
        self.layout.count.into()
    }

    /// The entry at a position.
    #[inline(always)]
    pub(super) fn at(self, at: usize) -> Entry {
        self.layout.widths.read(self.row(at))
    }

    /// The key number of the entry at a position.
    #[inline(always)]
    pub(super) fn key(self, at: usize) -> u16 {
        u16::from(self.row(at)[0] >> 1)
    }

    #[inline]
    pub(super) fn range(self, part: Range<usize>) -> impl DoubleEndedIterator<Item = Entry> {
        part.map(
            #[inline(always)]
            move |at| self.at(at),
        )
    }

    #[inline]
    pub(super) fn iter(self) -> impl DoubleEndedIterator<Item = Entry> {
        self.range(0..self.len())
    }

    /// The key numbers of all entries.
    #[inline]
    pub(super) fn keys(self) -> impl ExactSizeIterator<Item = u16> {
        (0..self.len()).map(move |at| self.key(at))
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
        for bits_max in (0..=64).cycle().take(260) {
            let (mut list, mut layout) = (Vec::<Entry>::new(), EntriesLayout::default());
            let mut bytes = Vec::new();
            for len in 1..=65 {
                let (at, mut new) = (rng.below(len) as usize, entry(&mut rng, bits_max));
                new.key = at as u16;
                list[at..].iter_mut().for_each(|later| later.key += 1);
                list.insert(at, new);
                let old = layout.of(&bytes);
                layout = layout.with([new].iter());
                bytes = written(layout, &list, |rows| {
                    rows.extend(old, 0..at, 0);
                    rows.push(&new);
                    rows.extend(old, at..old.len(), 1);
                });

                let mut part = list[at..].to_vec();
                part.iter_mut().for_each(|entry| entry.key -= new.key);
                written(layout.of_part(part.len()), &part, |rows| {
                    rows.extend(layout.of(&bytes), at..list.len(), -(at as i8));
                });
            }
        }
    }

    /// The bytes that `fill` writes, which must hold the expected entries.
    fn written(
        layout: EntriesLayout,
        expected: &[Entry],
        fill: impl FnOnce(&mut EntriesWriter<'_>),
    ) -> Vec<u8> {
        let mut bytes = vec![0xff; layout.len_bytes()];
        assert_eq!(
            Vec::from_iter(layout.write(&mut bytes, fill).iter()),
            expected
        );
        bytes
    }

    #[test]
    fn a_row_has_only_the_bytes_that_its_leaf_needs() {
        let rev = |main| Rev::new(main, 0);
        let entries = [
            Entry::new(rev(10_000_000), 10_000_000, 1, false),
            Entry::new(rev(10_000_001), 0, 0, true),
            Entry::new(rev(4_000_000_000), 2, 60_000, false),
        ];
        let layouts = [1, 2, 3].map(|len| EntriesLayout::default().with(entries[..len].iter()));
        let bytes = layouts.map(|layout| layout.len_bytes() - WORD_BYTES);
        assert_eq!(bytes, [5, 2 * 5, 3 * 11]);
    }
}
