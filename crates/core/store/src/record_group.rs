//! Neighbouring records that are judged together, each as a bit of a word.
//!
//! Invariant: a group has 1 to 64 records of one segment. The oldest has the lowest bit.

use crate::directory::Directory;
use crate::record_set::bits;
use crate::{Place, Rev};
use std::ops::Range;

/// Up to 64 records that follow each other.
#[derive(Debug)]
pub struct RecordGroup<'a> {
    directory: &'a Directory,
    segment: u32,
    slots: Range<usize>,
}

impl<'a> RecordGroup<'a> {
    /// All those of a segment.
    pub(crate) fn all_of(directory: &'a Directory, segment: u32) -> impl Iterator<Item = Self> {
        (0..directory.len())
            .step_by(64)
            .map(move |first| RecordGroup {
                directory,
                segment,
                slots: first..directory.len().min(first + 64),
            })
    }

    /// The revision of the record with this bit.
    #[must_use]
    pub fn rev(&self, bit: u32) -> Rev {
        self.directory.rev(self.slots.start + bit as usize)
    }

    /// The revisions of the oldest and the newest record.
    #[inline]
    #[must_use]
    pub fn bounds(&self) -> [Rev; 2] {
        [self.slots.start, self.slots.end - 1].map(|at| self.directory.rev(at))
    }

    /// The bits of the tombstones.
    #[inline]
    #[must_use]
    pub fn tombstones(&self) -> u64 {
        self.directory.tombstones(self.slots.clone())
    }

    /// Asks for the bit of each record.
    #[inline]
    pub fn bits(&self, bit: impl Fn(Rev, Place) -> bool) -> u64 {
        bits(self.slots.clone().map(|at| {
            let (segment, slot) = (self.segment, at as u32);
            bit(self.directory.rev(at), Place { segment, slot })
        }))
    }

    /// The same by main revisions alone, which is faster. `None` if a record has a sub-revision.
    #[inline]
    pub fn bits_by_main(&self, bit: impl Fn(i64) -> bool) -> Option<u64> {
        self.directory.bits_by_main(self.slots.clone(), bit)
    }
}
