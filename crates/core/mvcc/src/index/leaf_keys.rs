//! The distinct keys of a leaf, in order, each as its difference from the one before (front coding).
//!
//! ```text
//! for each key: bytes shared with the one before | length of its suffix
//! the suffixes
//! ```
//! The numbers have one byte each, or four if a key is longer than that can count.
//!
//! Invariant: a key shares as many bytes as it can, and the first shares none. So a search passes most keys by
//! that number and one byte, and a new key changes only the one behind it.

use super::key::{Delta, KeyPlace, code};
use bytes::BufMut;
use std::cmp::Ordering;
use tenet_base::key_head::common_len;

/// How the two numbers of a key are stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Width {
    #[default]
    Narrow,
    Wide,
}

impl Width {
    #[inline(always)]
    fn of(key: Delta<'_>) -> Width {
        match key.key_len() > usize::from(u8::MAX) {
            true => Width::Wide,
            false => Width::Narrow,
        }
    }

    #[inline(always)]
    fn row_bytes(self) -> usize {
        match self {
            Width::Narrow => 2,
            Width::Wide => 8,
        }
    }

    #[inline(always)]
    fn put_row(self, key: Delta<'_>, rows: &mut impl BufMut) {
        let (shared, len) = (key.shared, key.suffix.len());
        match self {
            Width::Narrow => rows.put_slice(&[shared as u8, len as u8]),
            Width::Wide => rows.put_u64_le(shared as u64 | (len as u64) << 32),
        }
    }
}

/// The shared bytes and the length of the suffix, from each row of `BYTES`.
#[inline(always)]
fn read_rows<const BYTES: usize>(rows: &[u8]) -> impl ExactSizeIterator<Item = [usize; 2]> {
    rows.as_chunks::<BYTES>().0.iter().map(|row| {
        let number = |bytes: &[u8]| bytes.iter().rfold(0, |high, low| high << 8 | *low as usize);
        [number(&row[..BYTES / 2]), number(&row[BYTES / 2..])]
    })
}

/// Where the parts of the keys are in a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct KeysLayout {
    bytes: u32,
    count: u8,
    width: Width,
}

/// Some of the keys of a new leaf.
#[derive(Clone, Copy, Debug)]
pub(super) enum Piece<'a> {
    One(Delta<'a>),
    /// These are copied as bytes.
    Many(Keys<'a>),
}

impl KeysLayout {
    /// The smallest that holds these.
    #[inline]
    pub(super) fn holding(pieces: &[Piece<'_>]) -> KeysLayout {
        let (mut count, mut bytes, mut width) = (0, 0, Width::Narrow);
        for piece in pieces {
            let (keys, suffixes, its_width) = match *piece {
                Piece::One(key) => (1, key.suffix, Width::of(key)),
                Piece::Many(keys) => (keys.len(), keys.suffixes, keys.least_width()),
            };
            (count, bytes, width) = (count + keys, bytes + suffixes.len(), width.max(its_width));
        }
        let bytes = u32::try_from(bytes + count * width.row_bytes());
        KeysLayout {
            bytes: bytes.expect("a leaf's keys fit in 4 GB"),
            count: count as u8,
            width,
        }
    }

    #[inline(always)]
    pub(super) fn count(self) -> usize {
        self.count.into()
    }

    #[inline(always)]
    pub(super) fn len_bytes(self) -> usize {
        self.bytes as usize
    }

    /// Writes the pieces that it was made for.
    #[inline]
    pub(super) fn write(self, pieces: &[Piece<'_>], block: &mut [u8]) {
        let (mut rows, mut suffixes) = block.split_at_mut(self.count() * self.width.row_bytes());
        for piece in pieces {
            match *piece {
                Piece::One(key) => {
                    self.width.put_row(key, &mut rows);
                    suffixes.put_slice(key.suffix);
                }
                Piece::Many(keys) => {
                    keys.put_rows(self.width, &mut rows);
                    suffixes.put_slice(keys.suffixes);
                }
            }
        }
    }

    /// The keys in a block that was written with this layout.
    #[inline(always)]
    pub(super) fn of(self, block: &[u8]) -> Keys<'_> {
        let (width, block) = (self.width, &block[..self.len_bytes()]);
        let (rows, suffixes) = block.split_at(self.count() * width.row_bytes());
        Keys {
            rows,
            suffixes,
            width,
        }
    }
}

/// The keys of a leaf, or some that follow each other.
#[derive(Clone, Copy, Debug)]
pub(super) struct Keys<'a> {
    rows: &'a [u8],
    suffixes: &'a [u8],
    width: Width,
}

impl<'a> Keys<'a> {
    #[inline(always)]
    pub(super) fn len(self) -> usize {
        self.rows.len() >> self.width.row_bytes().ilog2()
    }

    /// The number of bytes stored for their suffixes.
    #[inline]
    pub(super) fn byte_len(self) -> usize {
        self.suffixes.len()
    }

    #[inline(always)]
    fn row(self, at: usize) -> Option<[usize; 2]> {
        match self.width {
            Width::Narrow => read_rows::<2>(self.rows.get(2 * at..)?).next(),
            Width::Wide => read_rows::<8>(self.rows.get(8 * at..)?).next(),
        }
    }

    /// The bytes that key number `at` shares with the one before.
    #[inline]
    pub(super) fn shared(self, at: usize) -> usize {
        self.row(at).expect("a leaf has this key")[0]
    }

    /// Removes the first key.
    #[inline(always)]
    pub(super) fn take_first(&mut self) -> Option<Delta<'a>> {
        let [shared, len] = self.row(0)?;
        let (suffix, later) = self.suffixes.split_at(len);
        (self.rows, self.suffixes) = (&self.rows[self.width.row_bytes()..], later);
        Some(Delta { shared, suffix })
    }

    /// Removes so many of the first keys.
    #[inline]
    pub(super) fn take(&mut self, count: usize) -> Keys<'a> {
        let mut first = *self;
        (first.rows, self.rows) = self.rows.split_at(count * self.width.row_bytes());
        let bytes = match self.width {
            Width::Narrow => read_rows::<2>(first.rows).map(|[_, len]| len).sum(),
            Width::Wide => read_rows::<8>(first.rows).map(|[_, len]| len).sum(),
        };
        (first.suffixes, self.suffixes) = self.suffixes.split_at(bytes);
        first
    }

    #[inline]
    pub(super) fn iter(mut self) -> impl Iterator<Item = Delta<'a>> {
        std::iter::from_fn(move || self.take_first())
    }

    #[inline(always)]
    fn least_width(self) -> Width {
        match self.width {
            Width::Narrow => Width::Narrow,
            Width::Wide => self.iter().map(Width::of).max().unwrap_or_default(),
        }
    }

    #[inline(always)]
    fn put_rows(self, width: Width, rows: &mut impl BufMut) {
        match width == self.width {
            true => rows.put_slice(self.rows),
            false => self.iter().for_each(|key| width.put_row(key, rows)),
        }
    }

    /// Key number `at` of a leaf. It is filled from its end, so that each byte is copied once.
    pub(super) fn whole(mut self, at: usize) -> Vec<u8> {
        let [shared, len] = self.row(at).expect("a leaf has this key");
        let (keys, mut key) = (self.take(at + 1), vec![0; shared + len]);
        let (mut start, mut missing) = (keys.byte_len(), key.len());
        for [shared, len] in (0..at + 1).rev().filter_map(|at| keys.row(at)) {
            start -= len;
            if shared < missing {
                key[shared..missing].copy_from_slice(&keys.suffixes[start..][..missing - shared]);
                missing = shared;
            }
        }
        key
    }

    /// Passes the pieces of a leaf's keys with new ones between them to `push`: at most three for each new key,
    /// and one more. These must ascend, each with the number and the difference of its [`KeyPlace`].
    #[inline]
    pub(super) fn with_new(
        mut self,
        new: impl Iterator<Item = (usize, Delta<'a>)>,
        mut push: impl FnMut(Piece<'a>),
    ) {
        let (mut new, mut taken) = (new.peekable(), 0);
        while let Some((number, mut last)) = new.next() {
            if number > taken {
                push(Piece::Many(self.take(number - taken)));
            }
            push(Piece::One(last));
            while let Some((_, next)) = new.next_if(|(its_number, _)| *its_number == number) {
                push(Piece::One(next.after(last)));
                last = next;
            }
            taken = number;
            let mut behind = self;
            if let Some(next) = behind.take_first()
                && let changed = next.after(last)
                && changed.shared != next.shared
            {
                push(Piece::One(changed));
                (self, taken) = (behind, number + 1);
            }
        }
        push(Piece::Many(self));
    }

    /// The place of `key` among those of a leaf.
    #[inline]
    pub(super) fn find(self, key: &[u8]) -> KeyPlace<'_> {
        let (number, shared) = match self.width {
            Width::Narrow => search::<2>(self.rows, self.suffixes, key),
            Width::Wide => search::<8>(self.rows, self.suffixes, key),
        };
        match shared {
            Some(shared) => KeyPlace::new_key(number, Delta::of(key, shared)),
            None => KeyPlace::present(number),
        }
    }
}

/// The number of the first key that is not below `key`. If that is another, also the bytes that `key` shares with
/// the one before.
///
/// Of two keys above a third, that one is lower which shares more with it, or else has the lower byte behind
/// that (Conner's offset-value coding). Only where both are equal are the keys compared, from there on.
fn search<const BYTES: usize>(rows: &[u8], suffixes: &[u8], key: &[u8]) -> (usize, Option<usize>) {
    let mut rows = read_rows::<BYTES>(rows);
    let (count, mut start, mut matched) = (rows.len(), 0, 0);
    let Some([_, mut len]) = rows.next() else {
        return (0, Some(0));
    };
    loop {
        let (suffix, rest) = (&suffixes[start..start + len], &key[matched..]);
        let common = common_len(suffix, rest);
        match rest.get(common).cmp(&suffix.get(common)) {
            Ordering::Less => return (count - rows.len() - 1, Some(matched)),
            Ordering::Equal => return (count - rows.len() - 1, None),
            Ordering::Greater => matched += common,
        }
        let wanted = code(matched, rest[common]);
        let reached = rows.find_map(|[shared, next_len]| {
            start += std::mem::replace(&mut len, next_len);
            Some(code(shared, suffixes[start])).filter(|code| *code >= wanted)
        });
        if reached != Some(wanted) {
            return (
                count - rows.len() - usize::from(reached.is_some()),
                Some(matched),
            );
        }
    }
}

/// Collects the keys of a new leaf.
#[derive(Debug, Default)]
pub(super) struct KeysBuilder {
    rows: Vec<u8>,
    suffixes: Vec<u8>,
    width: Width,
}

impl KeysBuilder {
    #[inline(always)]
    pub(super) fn push(&mut self, key: Delta<'_>) {
        if Width::of(key) > self.width {
            self.widen();
        }
        self.width.put_row(key, &mut self.rows);
        key.append_suffix(&mut self.suffixes);
    }

    #[cold]
    fn widen(&mut self) {
        let mut rows = Vec::new();
        self.keys().put_rows(Width::Wide, &mut rows);
        (self.rows, self.width) = (rows, Width::Wide);
    }

    #[inline(always)]
    pub(super) fn keys(&self) -> Keys<'_> {
        Keys {
            rows: &self.rows,
            suffixes: &self.suffixes,
            width: self.width,
        }
    }

    pub(super) fn clear(&mut self) {
        self.rows.clear();
        self.suffixes.clear();
        self.width = Width::Narrow;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    fn written(pieces: &[Piece<'_>]) -> (KeysLayout, Vec<u8>) {
        let layout = KeysLayout::holding(pieces);
        let mut block = vec![0xff; layout.len_bytes()];
        layout.write(pieces, &mut block);
        (layout, block)
    }

    fn built(list: &[Vec<u8>]) -> (KeysLayout, Vec<u8>) {
        let (mut builder, mut last) = (KeysBuilder::default(), &[][..]);
        for key in list {
            builder.push(Delta::between(last, key));
            last = key;
        }
        written(&[Piece::Many(builder.keys())])
    }

    #[test]
    fn only_a_leaf_with_a_long_key_has_wide_numbers() {
        let list = [
            vec![1; 255],
            vec![1; 256],
            vec![1; 1 << 17],
            vec![2; 1 << 17],
        ];
        let (layout, block) = built(&list);
        assert!((0..4).all(|at| layout.of(&block).find(&list[at]) == KeyPlace::present(at)));
        let bytes = [1, 2].map(|count| written(&[Piece::Many(layout.of(&block).take(count))]).1);
        assert_eq!(bytes.map(|block| block.len()), [2 + 255, 2 * 8 + 256]);
    }

    /// With leaves of the real size, empty keys, zeros, and lengths around what a byte can count.
    #[test]
    fn keys_are_found_and_added_as_in_a_sorted_list() {
        let mut rng = SplitMix64::new(1);
        for longest_stem in [12, 246].into_iter().cycle().take(600) {
            let stems = [0, rng.below(4), longest_stem].map(|len| vec![1; len as usize]);
            let mut list = Vec::<Vec<u8>>::new();
            while list.len() < 65 {
                let (layout, block) = built(&list);
                let keys = layout.of(&block);
                assert_eq!(
                    Vec::from_iter((0..keys.len()).map(|at| keys.whole(at))),
                    list
                );
                let drawn = BTreeSet::from_iter((0..rng.below(9)).map(|_| {
                    let mut key = stems[rng.below(3) as usize].clone();
                    let len = rng.below(11);
                    key.extend((0..len).map(|_| [0, 0, 0, 0, 1, 255][rng.below(6) as usize]));
                    key
                }));
                let places = Vec::from_iter(drawn.iter().map(|key| keys.find(key)));
                assert!(places.is_sorted_by(|one, next| one < next));
                for (key, place) in drawn.iter().zip(&places) {
                    let found = place.new.map_or(Ok(place.number), |_| Err(place.number));
                    assert_eq!(found, list.binary_search(key), "{key:?} in {list:?}");
                }
                let mut pieces = Vec::new();
                let new = places.iter().filter_map(|at| Some((at.number, at.new?)));
                keys.with_new(new, |piece| pieces.push(piece));
                list = Vec::from_iter(&drawn | &BTreeSet::from_iter(list));
                assert_eq!(written(&pieces), built(&list));
            }
        }
    }
}
