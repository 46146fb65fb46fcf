//! The newest segments, one for each batch at first, whose records lie in a buffer that they share.
//!
//! Eight small neighbours of one level are copied into one of the next, which keeps the list short. The
//! tail is sealed when the buffer is full, or when a flush or a release needs its records.
//!
//! Invariant: whatever the sizes of the batches, none waits for the copy of more than a few small
//! segments of each level. All members of a cluster would make that copy for the same write.

use super::{Released, Store, data_bytes, joinable, runs};
use crate::segment::{Segment, SegmentBuilder};
use crate::view::Placed;
use std::sync::Arc;

/// The number of neighbouring segments of one level that are merged.
const MERGE_FANIN: usize = 8;
/// Segments with so many bytes of records on average are not merged: the copy would cost more than the
/// longer list.
const LARGE_SEGMENT_BYTES: usize = 16 * 1024;

impl Store {
    /// Moves the pending records to the tail.
    pub(super) fn end_batch(&mut self) {
        let Some(segment) = self.pending.cut() else {
            return;
        };
        self.bytes += segment.bytes();
        Arc::make_mut(&mut self.list.tail).push(Placed::new(segment, 0));
        self.merge_tail();
    }

    /// Merges the newest segments while there are enough of one level.
    fn merge_tail(&mut self) {
        while let Some(start) = self.list.tail.len().checked_sub(MERGE_FANIN) {
            let level = self.list.tail[start].level;
            let group = &self.list.tail[start..];
            let bytes: usize = group.iter().map(data_bytes).sum();
            let is_large = bytes >= MERGE_FANIN * LARGE_SEGMENT_BYTES;
            let is_mixed = group.iter().any(|placed| placed.level != level);
            if is_large || is_mixed || !joinable(group, bytes) {
                return;
            }
            let merged = Placed::new(merge(group), level + 1);
            let tail = Arc::make_mut(&mut self.list.tail);
            tail.truncate(start);
            tail.push(merged);
        }
    }

    /// Turns the whole tail into sealed segments.
    ///
    /// The small ones at its end are copied, even a single one: they may be all that keeps the buffer. Those
    /// before them have been copied already, or lie beside large ones that keep it anyway.
    pub(super) fn seal_tail(&mut self) {
        let tail = std::mem::take(&mut self.list.tail);
        let is_large = |placed: &Placed| data_bytes(placed) >= LARGE_SEGMENT_BYTES;
        let (kept, small) = tail.split_at(tail.iter().rposition(is_large).map_or(0, |at| at + 1));
        let copies = runs(small).map(|run| Placed::new(merge(run), 0));
        for placed in kept.iter().cloned().chain(copies) {
            Arc::make_mut(&mut self.list.sealed).push(placed);
            self.released.push(Released::default());
        }
    }
}

/// Merges a group of segments in memory into one.
fn merge(group: &[Placed]) -> Segment {
    let records = group.iter().map(|placed| placed.segment.directory().len());
    let bytes = group.iter().map(data_bytes);
    let mut builder = SegmentBuilder::with_capacity(records.sum(), bytes.sum());
    for Placed { segment, .. } in group {
        builder.extend(segment);
    }
    builder.cut().expect("segments have records")
}
