//! Collections of values by small numbers, for watchers and leases.
//!
//! They grow in chunks. A vector of millions would be copied under a lock that the applier needs.

use std::ops::{Index, IndexMut};
use tenet_base::cache_lines::prefetch;

const CHUNK_LEN: usize = if cfg!(test) { 4 } else { 1_024 };

/// A list that only grows.
#[derive(Debug)]
pub(crate) struct Chunks<T> {
    chunks: Vec<Vec<T>>,
    len: u32,
}

impl<T> Default for Chunks<T> {
    fn default() -> Self {
        Chunks {
            chunks: Vec::new(),
            len: 0,
        }
    }
}

impl<T> Chunks<T> {
    pub(crate) fn len(&self) -> u32 {
        self.len
    }

    /// Returns the number of the value.
    pub(crate) fn push(&mut self, value: T) -> u32 {
        match self.chunks.last_mut() {
            Some(last) if last.len() < CHUNK_LEN => last.push(value),
            _ => self.chunks.push(vec![value]),
        }
        let len = self.len.checked_add(1);
        let len = len.expect("fewer than 2^32 values fit into memory");
        std::mem::replace(&mut self.len, len)
    }
}

impl<T> Index<u32> for Chunks<T> {
    type Output = T;

    fn index(&self, at: u32) -> &T {
        &self.chunks[at as usize / CHUNK_LEN][at as usize % CHUNK_LEN]
    }
}

impl<T> IndexMut<u32> for Chunks<T> {
    fn index_mut(&mut self, at: u32) -> &mut T {
        &mut self.chunks[at as usize / CHUNK_LEN][at as usize % CHUNK_LEN]
    }
}

/// A collection that assigns reusable numbers to its values.
#[derive(Debug)]
pub(crate) struct Slab<T> {
    places: Chunks<Option<T>>,
    free: Vec<u32>,
}

impl<T> Default for Slab<T> {
    fn default() -> Self {
        Slab {
            places: Chunks::default(),
            free: Vec::new(),
        }
    }
}

impl<T> Slab<T> {
    pub(crate) fn len(&self) -> usize {
        self.places.len() as usize - self.free.len()
    }

    pub(crate) fn insert(&mut self, value: T) -> u32 {
        let at = self.free.pop().unwrap_or_else(|| self.places.push(None));
        self.places[at] = Some(value);
        at
    }

    /// # Panics
    /// If there is no value, as in the other methods: a number was used after its value was
    /// removed.
    pub(crate) fn remove(&mut self, at: u32) -> T {
        let value = self.places[at].take();
        self.free.push(at);
        value.unwrap_or_else(|| panic!("no value has number {at}"))
    }

    pub(crate) fn get(&self, at: u32) -> &T {
        let value = self.places[at].as_ref();
        value.unwrap_or_else(|| panic!("no value has number {at}"))
    }

    pub(crate) fn get_mut(&mut self, at: u32) -> &mut T {
        let value = self.places[at].as_mut();
        value.unwrap_or_else(|| panic!("no value has number {at}"))
    }

    /// Prefetches a value. [`Slab::get`] would read whether it is there.
    pub(crate) fn prefetch(&self, at: u32) {
        prefetch(&self.places[at]);
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.places.chunks.iter().flatten().flatten()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.places.chunks.iter_mut().flatten().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_used_again_and_growth_moves_no_full_chunk() {
        let mut slab = Slab::default();
        (0..5).for_each(|value| assert_eq!(slab.insert(value), value));
        let first = std::ptr::from_ref(slab.get(0));
        (5..100_000).for_each(|value| assert_eq!(slab.insert(value), value));
        assert!(std::ptr::eq(first, slab.get(0)));
        assert_eq!((slab.remove(7), slab.len()), (7, 99_999));
        assert_eq!(slab.insert(7), 7);
        assert!(slab.iter().copied().eq(0..100_000));
    }
}
