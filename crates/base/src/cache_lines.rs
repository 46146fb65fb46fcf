//! Finds the cache lines of a slice, for code that loads many of them at once so that their misses overlap.

const LINE_BYTES: usize = 64;

/// An element of each cache line, but for the last if the slice only reaches into that.
#[inline]
pub fn lines<T>(elements: &[T]) -> impl Iterator<Item = &T> {
    elements.iter().step_by(LINE_BYTES / size_of::<T>())
}
