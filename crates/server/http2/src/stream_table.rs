//! The streams of a connection by their id.
//!
//! Ids are consecutive, and most streams end in about the order in which they began. So a stream lies in a
//! ring, at the position of its id: a lookup needs no hash, and a processor that serves many connections
//! reads the ring in order instead of missing its cache for each stream. A stream that is still open when
//! its position is needed again moves to a map.
//!
//! Invariants: an id is in the ring or in the map, never in both; whatever the ids, the ring has fewer
//! than three positions for each stream that was open at once.

use crate::frame::StreamId;
use foldhash::HashMap;

/// An empty ring or map with room for more streams than this is freed.
const KEPT_STREAMS_MAX: usize = 512;

/// A map from stream ids to `T`.
#[derive(Debug)]
pub(crate) struct StreamTable<T> {
    /// Its length is zero or a power of two.
    ring: Vec<Option<(StreamId, T)>>,
    ring_count: usize,
    older: HashMap<StreamId, T>,
}

impl<T> Default for StreamTable<T> {
    fn default() -> Self {
        StreamTable {
            ring: Vec::new(),
            ring_count: 0,
            older: HashMap::default(),
        }
    }
}

impl<T> StreamTable<T> {
    pub(crate) fn len(&self) -> usize {
        self.ring_count + self.older.len()
    }

    pub(crate) fn contains(&self, id: StreamId) -> bool {
        self.get(id).is_some()
    }

    #[inline]
    pub(crate) fn get(&self, id: StreamId) -> Option<&T> {
        match self.ring.get(self.position(id)) {
            Some(Some((found, stream))) if *found == id => Some(stream),
            _ => self.older.get(&id),
        }
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, id: StreamId) -> Option<&mut T> {
        let position = self.position(id);
        match self.ring.get_mut(position) {
            Some(Some((found, stream))) if *found == id => Some(stream),
            _ => self.older.get_mut(&id),
        }
    }

    /// Adds a stream whose id is new.
    #[inline]
    pub(crate) fn insert(&mut self, id: StreamId, stream: T) {
        debug_assert!(!self.contains(id), "{id:?} is used twice");
        if !matches!(self.ring.get(self.position(id)), Some(None)) {
            self.free_position(id);
        }
        let position = self.position(id);
        self.ring[position] = Some((id, stream));
        self.ring_count += 1;
    }

    #[inline]
    pub(crate) fn remove(&mut self, id: StreamId) -> Option<T> {
        let position = self.position(id);
        let place = self.ring.get_mut(position);
        match place.and_then(|place| place.take_if(|(found, _)| *found == id)) {
            Some((_, stream)) => {
                self.ring_count -= 1;
                Some(stream)
            }
            None => self.older.remove(&id),
        }
    }

    /// All streams, in no particular order.
    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (StreamId, &mut T)> {
        let ring = self.ring.iter_mut().flatten();
        let older = self.older.iter_mut().map(|(id, stream)| (*id, stream));
        older.chain(ring.map(|(id, stream)| (*id, stream)))
    }

    /// Frees what a burst has left behind.
    pub(crate) fn trim(&mut self) {
        if self.ring_count == 0 && self.ring.len() > KEPT_STREAMS_MAX {
            self.ring = Vec::new();
        }
        if self.older.is_empty() && self.older.capacity() > KEPT_STREAMS_MAX {
            self.older.shrink_to_fit();
        }
    }

    /// Out of bounds only if the ring has no length.
    #[inline]
    fn position(&self, id: StreamId) -> usize {
        // The ids of a client are odd.
        (id.0 as usize / 2) & self.ring.len().wrapping_sub(1)
    }

    /// Doubles a ring that is nearly full, and moves the stream to the map that has the position of `id` then.
    #[cold]
    fn free_position(&mut self, id: StreamId) {
        if 4 * self.ring_count >= 3 * self.ring.len() {
            let longer = Vec::from_iter((0..(2 * self.ring.len()).max(1)).map(|_| None));
            for one in std::mem::replace(&mut self.ring, longer)
                .into_iter()
                .flatten()
            {
                let position = self.position(one.0);
                self.ring[position] = Some(one);
            }
        }
        let position = self.position(id);
        if let Some((old, stream)) = self.ring[position].take() {
            self.ring_count -= 1;
            self.older.insert(old, stream);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::sample::Index;
    use std::collections::BTreeMap;

    /// Opens the streams with these numbers, and closes each when `open_max` later ones were opened.
    fn pass(table: &mut StreamTable<u32>, numbers: std::ops::Range<u32>, open_max: u32) {
        for number in numbers.start..numbers.end + open_max {
            if let Some(old) = number.checked_sub(open_max)
                && numbers.contains(&old)
            {
                assert_eq!(table.remove(StreamId(2 * old + 1)), Some(old));
            }
            if numbers.contains(&number) {
                table.insert(StreamId(2 * number + 1), number);
            }
        }
    }

    #[test]
    fn only_a_stream_that_outlives_the_others_moves_to_the_map() {
        let mut table = StreamTable::default();
        pass(&mut table, 0..10_000, 200);
        assert_eq!((table.ring.len(), table.older.capacity()), (256, 0));
        table.insert(StreamId(20_001), 0);
        pass(&mut table, 10_001..20_000, 100);
        assert_eq!((table.ring.len(), table.older.len()), (256, 1));
    }

    #[test]
    fn the_memory_of_a_burst_is_freed_although_an_old_stream_is_open() {
        let mut table = StreamTable::default();
        table.insert(StreamId(1), 0);
        pass(&mut table, 1..10_000, 1_000);
        table.trim();
        assert_eq!((table.ring.capacity(), table.len()), (0, 1));
        assert_eq!(table.get(StreamId(1)), Some(&0));
    }

    proptest! {
        #[test]
        fn it_is_a_map_whose_ring_stays_short(
            steps in prop::collection::vec((0..12u32, any::<Index>()), 0..400),
        ) {
            let (mut table, mut twin) = (StreamTable::default(), BTreeMap::new());
            let (mut last, mut most) = (StreamId(1), 1);
            for (kind, pick) in steps {
                let open = Vec::from_iter(twin.keys().copied());
                let id = match kind {
                    // Gaps that are powers of two make ids share a position.
                    0..7 => StreamId(last.0 + (2 << kind.saturating_sub(3).pow(2))),
                    7..11 if !open.is_empty() => *pick.get(&open),
                    _ => StreamId(pick.index(last.0 as usize) as u32),
                };
                prop_assert_eq!(table.get(id), twin.get(&id));
                prop_assert_eq!(table.get_mut(id), twin.get_mut(&id));
                if id > last {
                    last = id;
                    table.insert(id, id.0);
                    twin.insert(id, id.0);
                } else {
                    prop_assert_eq!(table.remove(id), twin.remove(&id));
                }
                most = most.max(twin.len());
                prop_assert!(table.len() == twin.len() && table.ring.len() < 3 * most);
            }
            let all = BTreeMap::from_iter(table.iter_mut().map(|(id, stream)| (id, *stream)));
            prop_assert_eq!(all, twin);
        }
    }
}
