//! Narrows the search in an ascending list of numbers to a few neighbours.
//!
//! The numbers from zero to the last are divided into buckets of equal width, and the position of each is
//! kept. Without that, a search in a rewritten file misses the cache ten times, one after the other.

use std::ops::Range;
use tenet_base::cache_lines::prefetch_start;

/// The mean length of a bucket, which takes four bytes.
const BUCKET_NUMBERS: usize = 8;
/// A shorter list is searched whole.
const NUMBERS_MIN: usize = 4 * BUCKET_NUMBERS;

/// The buckets of one list.
#[derive(Debug, Default)]
pub(crate) struct Buckets {
    /// Buckets for 2^32 numbers.
    scale: u32,
    /// Where each begins, and where the last ends.
    starts: Box<[u32]>,
}

impl Buckets {
    pub(crate) fn of(numbers: &[u32]) -> Buckets {
        let Some(&last) = numbers.last().filter(|_| numbers.len() >= NUMBERS_MIN) else {
            return Buckets::default();
        };
        let scale = (((numbers.len() / BUCKET_NUMBERS) as u64) << 32) / (u64::from(last) + 1);
        let scale = u32::try_from(scale).unwrap_or(u32::MAX);
        let mut starts = vec![0; bucket(last, scale) + 2].into_boxed_slice();
        for (number, end) in numbers.iter().zip(1..) {
            starts[bucket(*number, scale) + 1] = end;
        }
        // An empty bucket ends where the one before does.
        for at in 1..starts.len() {
            starts[at] = starts[at].max(starts[at - 1]);
        }
        Buckets { scale, starts }
    }

    #[inline]
    pub(crate) fn prefetch(&self, number: u32) {
        if let Some(start) = self.starts.get(bucket(number, self.scale)) {
            prefetch_start(start);
        }
    }

    /// Positions before which all numbers are smaller, and behind which all are larger. `None` if any may have it.
    #[inline]
    pub(crate) fn around(&self, number: u32) -> Option<Range<usize>> {
        let [start, end] = *self
            .starts
            .get(bucket(number, self.scale)..)?
            .first_chunk()?;
        Some(start as usize..end as usize)
    }
}

#[inline]
fn bucket(number: u32, scale: u32) -> usize {
    ((u64::from(number) * u64::from(scale)) >> 32) as usize
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    #[test]
    fn few_numbers_are_left_to_search_and_buckets_take_little_memory() {
        let mut rng = SplitMix64::new(1);
        for last in [0, 9, 999, 1 << 20, u32::MAX] {
            let mut draw = || rng.below(u64::from(last) + 1) as u32;
            let mut numbers = Vec::from_iter((0..2_000).map(|_| draw()).chain([0, last]));
            numbers.sort_unstable();
            let buckets = Buckets::of(&numbers);
            assert!(size_of_val(&*buckets.starts) <= numbers.len() / 2 + 4);
            for wanted in numbers.iter().flat_map(|number| [*number, draw()]) {
                let around = buckets.around(wanted).expect("within the list");
                assert!(around.start <= numbers.partition_point(|number| *number < wanted));
                assert!(around.end >= numbers.partition_point(|number| *number <= wanted));
                assert!(numbers[around].chunk_by(u32::eq).count() <= NUMBERS_MIN);
            }
        }
    }
}
