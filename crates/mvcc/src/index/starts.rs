//! The positions in a leaf at which the entries of its keys start.
//!
//! With them a search reads the one entry that it wants, instead of a cache line for each step of a
//! binary search.

use super::LEAF_ENTRIES_MAX;

const _: () = assert!(LEAF_ENTRIES_MAX <= u64::BITS as usize);

/// A bit for each entry, set if it is the first of its key. A leaf that is about to be split may lack
/// the last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Starts(u64);

impl Starts {
    /// Those of entries with these key numbers.
    #[inline]
    pub(super) fn of(keys: impl Iterator<Item = u16>) -> Starts {
        let (mut bits, mut last) = (0, None);
        for (key, at) in keys.zip(0..u64::BITS) {
            bits |= u64::from(last.replace(key) != Some(key)) << at;
        }
        Starts(bits)
    }

    /// Those of so many keys with one entry each.
    #[inline]
    pub(super) fn without_histories(keys: usize) -> Starts {
        Starts(!u64::MAX.unbounded_shl(keys as u32))
    }

    /// Those from a position on.
    #[inline]
    pub(super) fn at_or_behind(self, first: usize) -> impl Iterator<Item = usize> {
        let mut bits = self.0 & u64::MAX.unbounded_shl(first as u32);
        std::iter::from_fn(move || {
            let start = bits.trailing_zeros() as usize;
            bits &= bits.checked_sub(1)?;
            Some(start)
        })
    }

    /// The position of the first entry of key number `key`, which the leaf must have.
    ///
    /// It counts the bits of all bytes at once, and then those of one byte (Vigna, "Broadword
    /// implementation of rank/select queries"). Baseline x86-64 has no instruction that counts bits.
    #[inline]
    pub(super) fn of_key(self, key: usize) -> usize {
        let pairs = self.0 - (self.0 >> 1 & (0x55 * EACH_BYTE));
        let nibbles = (pairs & (0x33 * EACH_BYTE)) + (pairs >> 2 & (0x33 * EACH_BYTE));
        let counts = (nibbles + (nibbles >> 4)) & (0x0f * EACH_BYTE);
        let (byte, left) = byte_with(counts, key as u64);
        // Bit n of that byte becomes the lowest of byte n.
        let spread = ((self.0 >> (8 * byte) & 0xff) * EACH_BYTE) & 0x8040_2010_0804_0201;
        let bits = (spread + 0x7f * EACH_BYTE) >> 7 & EACH_BYTE;
        (8 * byte + byte_with(bits, left).0) as usize
    }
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
            while entries.len() < u64::BITS as usize {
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
                }
            }
        }
    }
}
