//! Binary search over positions, for sequences that are not slices.

use std::ops::Range;

/// The first of the positions that is not `is_before`, or their end. Those that are must come first.
#[inline]
pub fn partition_point(mut positions: Range<usize>, is_before: impl Fn(usize) -> bool) -> usize {
    while !positions.is_empty() {
        let middle = usize::midpoint(positions.start, positions.end);
        match is_before(middle) {
            true => positions.start = middle + 1,
            false => positions.end = middle,
        }
    }
    positions.start
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_point_is_found_or_is_an_end_of_the_range() {
        for (end, point) in (3..12).flat_map(|end| (0..14).map(move |point| (end, point))) {
            let found = partition_point(3..end, |at| at < point);
            assert_eq!(found, point.clamp(3, end));
        }
    }
}
