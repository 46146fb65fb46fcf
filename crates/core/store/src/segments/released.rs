//! Keeps track of the records that are released.
//!
//! Invariant: a record stays released when it moves to another file, and only a released one can be left out.

use super::Store;
use crate::job::bit;
use crate::segment::Segment;
use crate::{Place, RecordSet, Rev};
use std::ops::Range;

/// The released records of one sealed segment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Released {
    /// One bit per record; empty while none is released.
    pub(super) bits: Vec<u64>,
    pub(super) records: usize,
    pub(super) bytes: u64,
}

impl Released {
    #[inline]
    fn contains(&self, at: usize) -> bool {
        bit(&self.bits, at)
    }

    /// Marks a record as released. Returns whether it was not yet.
    fn insert(&mut self, at: usize, segment: &Segment) -> bool {
        if self.bits.is_empty() {
            self.bits.resize(segment.directory().len().div_ceil(64), 0);
        }
        if self.contains(at) {
            return false;
        }
        self.bits[at / 64] |= 1 << (at % 64);
        self.records += 1;
        self.bytes += segment.record_bytes(at);
        true
    }
}

impl Store {
    /// Releases a record: no reader of later views needs it, so its space can be freed.
    ///
    /// # Panics
    /// If there is no such record or it was released before: the index and the store disagree.
    pub fn release(&mut self, rev: Rev) {
        self.release_all(&[rev]);
    }

    /// Like [`Store::release`] for each of `revs`, but faster.
    ///
    /// # Panics
    /// Like [`Store::release`].
    pub fn release_all(&mut self, revs: &[Rev]) {
        self.end_batch();
        let tail = self.list.tail.first();
        if tail.is_some_and(|tail| revs.iter().any(|rev| tail.first <= *rev)) {
            self.seal_tail();
        }
        for (place, rev) in self.list.clone().places(revs).zip(revs) {
            let Some(place) = place else {
                panic!(
                    "record {rev} was released but does not exist: the index and the store disagree"
                );
            };
            assert!(
                self.mark_released(place.segment as usize, place.slot as usize),
                "record {rev} was released twice: the index and the store disagree"
            );
        }
    }

    /// Whether the record at a place of a view is released. The store must not have changed since that view.
    #[inline]
    #[must_use]
    pub fn has_released(&self, place: Place) -> bool {
        let released = self.released.get(place.segment as usize);
        released.is_some_and(|released| released.contains(place.slot as usize))
    }

    pub(super) fn is_released(&self, rev: Rev) -> bool {
        self.list
            .place(rev)
            .and_then(|(number, at)| Some(self.released.get(number)?.contains(at)))
            .unwrap_or(true)
    }

    fn mark_released(&mut self, number: usize, at: usize) -> bool {
        let segment = &self.list.sealed[number].segment;
        let new = self.released[number].insert(at, segment);
        if new {
            let bytes = segment.record_bytes(at);
            self.released_bytes += bytes;
            self.releases += 1;
            if number < self.stored {
                self.files.live_bytes -= bytes;
            }
        }
        new
    }

    /// Completes a recovery: `live` holds the places, in the last view, of all records that are
    /// still needed, and `behind_index` is how many of them the durable index lacks. All other
    /// records are released; no durable index names them, so their space can be freed at once.
    pub fn recovered(&mut self, live: &RecordSet, behind_index: u64) {
        for number in 0..self.list.sealed.len() {
            let len = self.list.sealed[number].segment.directory().len();
            for at in live.lacking(number, len) {
                self.mark_released(number, at);
            }
        }
        self.droppable = self.releases;
        self.appended_since_index = behind_index;
    }

    /// Checks that every old record is in the new files or was released, and carries over the
    /// releases made since the job began.
    pub(super) fn carry_over(
        &mut self,
        old: &Range<usize>,
        new: &[Segment],
        released: &mut [Released],
    ) {
        let (mut file, mut at) = (0, 0);
        for number in old.clone() {
            let segment = &self.list.sealed[number].segment;
            for slot in 0..segment.directory().len() {
                let rev = segment.directory().rev(slot);
                let gone = self.released[number].contains(slot);
                if new.get(file).is_some_and(|n| at == n.directory().len()) {
                    file += 1;
                    at = 0;
                }
                let kept = new.get(file).filter(|n| n.directory().rev(at) == rev);
                let Some(kept) = kept else {
                    assert!(
                        gone,
                        "record {rev} is missing in the file that was written for it"
                    );
                    self.released_bytes -= segment.record_bytes(slot);
                    continue;
                };
                if gone {
                    released[file].insert(at, kept);
                }
                at += 1;
            }
        }
        let all = file == new.len() || (file + 1 == new.len() && at == new[file].directory().len());
        assert!(
            all,
            "a new file holds records that are in none of the old ones"
        );
    }
}
