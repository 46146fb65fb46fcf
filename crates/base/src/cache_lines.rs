//! Loads many cache lines at once, so that their misses overlap.

const LINE_BYTES: usize = 64;

/// An element of each cache line, but for the last if the slice only reaches into that.
#[inline]
pub fn lines<T>(elements: &[T]) -> impl Iterator<Item = &T> {
    elements.iter().step_by(LINE_BYTES / size_of::<T>())
}

/// Reads from all places in a loop that is so short that the processor has many reads under way.
#[inline]
pub fn load<T>(places: impl IntoIterator<Item = T>, read: impl Fn(T) -> usize) {
    std::hint::black_box(places.into_iter().fold(0, |sum, place| sum ^ read(place)));
}

/// The same for bytes.
#[inline]
pub fn load_bytes<'a>(bytes: impl IntoIterator<Item = &'a u8>) {
    load(bytes, |byte| (*byte).into());
}
