//! The positions in a leaf at which the entries of its keys start.
//!
//! With them a search reads the one entry that it wants, instead of a cache line for each step of a
//! binary search.

use super::LEAF_ENTRIES_MAX;

// A leaf that is about to be split has one entry more.
const _: () = assert!(LEAF_ENTRIES_MAX + 1 < u128::BITS as usize);

/// A bit for each entry, set if it is the first of its key. Few leaves need the second word.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Starts([u64; 2]);

impl Starts {
    /// Those of entries with these key numbers.
    #[inline]
    pub(super) fn of(keys: impl ExactSizeIterator<Item = u16>) -> Starts {
        let (unused, mut last) = (u128::BITS - keys.len() as u32, None);
        // Shifting by a constant is cheaper than by the position.
        let bits = keys.fold(0, |bits, key| {
            bits >> 1 | u128::from(last.replace(key) != Some(key)) << (u128::BITS - 1)
        });
        Starts::of_bits(bits.unbounded_shr(unused))
    }

    /// Those of so many keys with one entry each.
    #[inline]
    pub(super) fn without_histories(keys: usize) -> Starts {
        Starts::of_bits(!(u128::MAX << keys))
    }

    #[inline]
    fn of_bits(bits: u128) -> Starts {
        Starts([bits as u64, (bits >> u64::BITS) as u64])
    }

    /// Those from a position on.
    #[inline]
    pub(super) fn at_or_behind(self, first: usize) -> impl Iterator<Item = usize> {
        let [low, high] = self.0.map(u128::from);
        let mut bits = (high << u64::BITS | low) & u128::MAX << first;
        std::iter::from_fn(move || {
            let start = bits.trailing_zeros() as usize;
            bits &= bits.checked_sub(1)?;
            Some(start)
        })
    }

    /// The position of the first entry of key number `key`, which the leaf must have.
    #[inline]
    pub(super) fn of_key(self, key: usize) -> usize {
        let [low, high] = self.0;
        let (word, first, nth) = match high != 0 && key >= low.count_ones() as usize {
            true => (high, u64::BITS as usize, key - low.count_ones() as usize),
            false => (low, 0, key),
        };
        first + nth_bit(word, nth)
    }
}

/// The position of set bit number `nth`, which the word must have.
///
/// It counts the bits of all bytes at once, and then those of one byte (Vigna, "Broadword
/// implementation of rank/select queries"). Baseline x86-64 has no instruction that counts bits.
#[inline(always)]
fn nth_bit(word: u64, nth: usize) -> usize {
    let pairs = word - (word >> 1 & (0x55 * EACH_BYTE));
    let nibbles = (pairs & (0x33 * EACH_BYTE)) + (pairs >> 2 & (0x33 * EACH_BYTE));
    let counts = (nibbles + (nibbles >> 4)) & (0x0f * EACH_BYTE);
    let (byte, left) = byte_with(counts, nth as u64);
    // Bit n of that byte becomes the lowest of byte n.
    let spread = ((word >> (8 * byte) & 0xff) * EACH_BYTE) & 0x8040_2010_0804_0201;
    let bits = (spread + 0x7f * EACH_BYTE) >> 7 & EACH_BYTE;
    (8 * byte + byte_with(bits, left).0) as usize
}

/// A one in each byte.
const EACH_BYTE: u64 = u64::MAX / 0xff;

/// Each byte of `counts` is a number of items, fewer than 128 in all. Returns the byte that has item
/// number `nth`, and its number there.
#[inline]
fn byte_with(counts: u64, nth: u64) -> (u32, u64) {
    let sums = counts.wrapping_mul(EACH_BYTE);
    let above_nth = (sums + (0x7f - nth) * EACH_BYTE) & (0x80 * EACH_BYTE);
    let byte = above_nth.trailing_zeros() / 8;
    (byte, nth - (sums << 8 >> (8 * byte) & 0xff))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    /// With leaves of the real size, which the other unit tests do not have.
    #[test]
    fn the_starts_are_those_that_a_search_of_the_entries_finds() {
        let mut rng = SplitMix64::new(1);
        for new_of_8 in (0..=8).cycle().take(200) {
            let (mut entries, mut keys) = (Vec::<u16>::new(), 0);
            while entries.len() < u128::BITS as usize - 1 {
                let is_new_key = keys == 0 || rng.below(8) < new_of_8;
                keys += u16::from(is_new_key);
                let key = rng.below(keys.into()) as u16;
                let at = entries.partition_point(|its_key| *its_key < key);
                for later in &mut entries[at..] {
                    *later += u16::from(is_new_key);
                }
                entries.insert(at, key);
                let starts = Starts::of(entries.iter().copied());
                for key in 0..keys {
                    let first = entries.partition_point(|its_key| *its_key < key);
                    assert_eq!(starts.of_key(key.into()), first);
                    assert_eq!(starts.at_or_behind(first).next(), Some(first));
                }
                assert_eq!(starts.at_or_behind(0).count(), usize::from(keys));
                assert_eq!(
                    starts == Starts::without_histories(entries.len()),
                    entries.len() == usize::from(keys)
                );
            }
        }
    }
}
