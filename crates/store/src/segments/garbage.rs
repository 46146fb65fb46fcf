//! Chooses the files for a rewrite. It must not know whether one may run.

use super::{FILE_BYTES, Store, joinable};
use std::ops::Range;

/// Maximum bytes read by one rewrite.
const REWRITE_BYTES_MAX: u64 = 4 * FILE_BYTES;
/// Files below this size are small, and neighbouring ones may be merged.
const SMALL_FILE_BYTES: u64 = FILE_BYTES / 4;
/// The number of small neighbours that are merged.
const SMALL_FILES: usize = 8;
/// The number of files from which on small ones are merged: with fewer it would only write
/// everything twice.
const MANY_FILES: usize = if cfg!(test) { 8 } else { 100 };
/// A rewrite needs at least one part in `SHARE` of the bytes to be released, or one in
/// `HURRY_SHARE` if a client waits for space.
const SHARE: u64 = 8;
pub(super) const HURRY_SHARE: u64 = 64;

impl Store {
    /// The run of neighbouring files that is most worth a rewrite.
    pub(super) fn rewrite_range(&self) -> Option<Range<usize>> {
        self.wasteful().or_else(|| self.small())
    }

    /// The files with the most released records, once these are an eighth of all bytes, or less if
    /// a client waits for space.
    pub(super) fn wasteful(&self) -> Option<Range<usize>> {
        let bytes = self.files.total_bytes;
        let gone = bytes - self.files.live_bytes;
        let worth_share = if self.hurry { HURRY_SHARE } else { SHARE };
        if gone == 0 || gone * worth_share < bytes {
            return None;
        }
        let share = |at: &usize| {
            let bytes = self.list.sealed[*at].segment.bytes().max(1);
            (self.released[*at].bytes as u128 * 1_000_000 / u128::from(bytes)) as u64
        };
        let readable = |at: &usize| !self.list.sealed[*at].segment.has_damaged();
        let worst = (0..self.stored).filter(readable).max_by_key(share)?;
        // A little less than the minimum share of the worst file.
        let least = 800_000 / worth_share;
        let worth = |at: usize| share(&at) >= least && readable(&at);
        Some(self.grow(worst, worth))
    }

    /// The newest small files, once there are many files and enough small neighbours.
    fn small(&self) -> Option<Range<usize>> {
        if self.stored < MANY_FILES {
            return None;
        }
        let live = |at: usize| self.list.sealed[at].segment.bytes() - self.released[at].bytes;
        let mut start = self.stored;
        let readable = |at: usize| !self.list.sealed[at].segment.has_damaged();
        while start > 0 && live(start - 1) < SMALL_FILE_BYTES && readable(start - 1) {
            start -= 1;
        }
        let enough = self.stored - start >= SMALL_FILES;
        let range = enough.then(|| self.grow(start, |_| true))?;
        (range.len() >= SMALL_FILES / 2).then_some(range)
    }

    /// The run of files from `at` on that are worth rewriting and fit into one.
    fn grow(&self, at: usize, worth: impl Fn(usize) -> bool) -> Range<usize> {
        let (mut read, mut kept) = (0, 0);
        let mut range = at..at;
        while range.end < self.stored && worth(range.end) {
            let segment = &self.list.sealed[range.end].segment;
            read += segment.bytes();
            kept += segment.bytes() - self.released[range.end].bytes;
            let fits = range.is_empty()
                || (read <= REWRITE_BYTES_MAX
                    && kept <= self.file_bytes
                    && joinable(&self.list.sealed[range.start..=range.end]));
            if !fits {
                break;
            }
            range.end += 1;
        }
        range
    }
}
