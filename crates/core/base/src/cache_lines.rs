//! Asks the processor to load memory into its cache, without waiting for it.
//!
//! A prefetch never changes a result. Misses overlap if a loop prefetches for many items before any is read.

const LINE_BYTES: usize = 64;
/// The most bytes of one value that are prefetched. The processor reads ahead by itself in a longer one.
const BYTES_MAX: usize = 24 * LINE_BYTES;

/// Prefetches the cache line in which `value` begins.
#[inline(always)]
pub fn prefetch_start<T: ?Sized>(value: &T) {
    prefetch_line(std::ptr::from_ref(value).cast());
}

/// Prefetches `value`, or the beginning of a long one.
#[inline(always)]
pub fn prefetch<T: ?Sized>(value: &T) {
    let start = std::ptr::from_ref(value).cast::<u8>();
    offsets(size_of_val(value)).for_each(|offset| prefetch_line(start.wrapping_add(offset)));
}

/// An offset in each cache line of so many bytes, wherever they begin: a loop that depended on the address
/// would be mispredicted. An empty value has none, since its address may be unmapped.
#[inline(always)]
fn offsets(bytes: usize) -> impl Iterator<Item = usize> {
    let bytes = bytes.min(BYTES_MAX);
    let whole = (0..bytes.div_ceil(LINE_BYTES)).map(|line| line * LINE_BYTES);
    whole.chain(bytes.checked_sub(1))
}

#[inline(always)]
fn prefetch_line(address: *const u8) {
    const FIRST_LEVEL: i32 = 0;
    branches::prefetch_read_data::<u8, FIRST_LEVEL>(address);
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn each_line_of_a_value_is_prefetched_up_to_the_limit() {
        let sizes = (0..200).chain([BYTES_MAX, 1 << 20]);
        for (start, bytes) in sizes.flat_map(|bytes| [0, 1, 63].map(|start| (start, bytes))) {
            let line = |offset: usize| (start + offset) / LINE_BYTES;
            let all = BTreeSet::from_iter((0..bytes.min(BYTES_MAX)).map(line));
            assert_eq!(BTreeSet::from_iter(offsets(bytes).map(line)), all);
        }
    }
}
