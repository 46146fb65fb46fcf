//! A bit set of records of one view.

use crate::Place;

/// A set of [`Place`]s of one view.
#[derive(Clone, Debug, Default)]
pub struct RecordSet {
    segments: Vec<Vec<u64>>,
    len: usize,
}

impl RecordSet {
    /// Adds the next segment, with a bit for each of its slots.
    pub(crate) fn push_segment(&mut self, words: Vec<u64>) {
        self.len += words
            .iter()
            .map(|word| word.count_ones() as usize)
            .sum::<usize>();
        self.segments.push(words);
    }

    /// Adds a place. Returns whether it was new.
    #[inline]
    pub fn insert(&mut self, place: Place) -> bool {
        let (word, bit) = (place.slot as usize / 64, 1 << (place.slot % 64));
        let segment = place.segment as usize;
        if self.segments.len() <= segment {
            self.segments.resize_with(segment + 1, Vec::new);
        }
        let words = &mut self.segments[segment];
        if words.len() <= word {
            words.resize(word + 1, 0);
        }
        let new = words[word] & bit == 0;
        words[word] |= bit;
        self.len += usize::from(new);
        new
    }

    /// Whether the set has this place.
    #[inline]
    #[must_use]
    pub fn contains(&self, place: Place) -> bool {
        self.segments
            .get(place.segment as usize)
            .and_then(|words| words.get(place.slot as usize / 64))
            .is_some_and(|word| word & (1 << (place.slot % 64)) != 0)
    }

    /// The slots below `len` that the set lacks in a segment.
    pub(crate) fn lacking(&self, segment: usize, len: usize) -> impl Iterator<Item = usize> {
        let words = self.segments.get(segment).into_iter().flatten().copied();
        let words = words.chain(std::iter::repeat(0)).zip((0..len).step_by(64));
        words.flat_map(move |(word, first)| {
            let without_lowest = |bits: &u64| Some(bits & bits.wrapping_sub(1));
            let bits = std::iter::successors(Some(!word), without_lowest);
            let slots = bits.map(move |bits| first + bits.trailing_zeros() as usize);
            slots.take_while(move |slot| *slot < len.min(first + 64))
        })
    }

    /// The number of places in the set.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether the set is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }
}

/// A word of up to 64 bits, the lowest first.
#[inline(always)]
pub(crate) fn bits(bits: impl DoubleEndedIterator<Item = bool>) -> u64 {
    bits.rfold(0, |word, bit| word << 1 | u64::from(bit))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    #[test]
    fn the_lacking_slots_are_those_that_it_does_not_contain() {
        let mut rng = SplitMix64::new(1);
        for (len, of_4) in (0..200).zip((0..=4).cycle()) {
            let (mut set, place) = (RecordSet::default(), |slot| Place { segment: 1, slot });
            for slot in (0..rng.below(260) as u32).filter(|_| rng.below(4) < of_4) {
                set.insert(place(slot));
            }
            let expected = (0..len).filter(|slot| !set.contains(place(*slot as u32)));
            assert_eq!(
                Vec::from_iter(set.lacking(1, len)),
                Vec::from_iter(expected)
            );
            assert!(set.lacking(2, len).eq(0..len));
        }
    }
}
