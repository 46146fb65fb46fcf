//! Chooses the files for a rewrite. It must not know whether one may run.

use super::{FILE_BYTES, FileId, Released, Store, data_bytes, joinable};
use std::collections::BTreeMap;
use std::ops::Range;
use tenet_base::sizes::STORE_REWRITE_BYTES_MAX;

/// Files below this size are small, and neighbouring ones may be merged.
const SMALL_FILE_BYTES: u64 = FILE_BYTES / 4;
/// The fewest small neighbours that are merged.
const SMALL_FILES: usize = 8;
/// The number of files from which on small ones are merged: with fewer it would only write
/// everything twice.
const MANY_FILES: usize = if cfg!(test) { 8 } else { 100 };
/// A rewrite needs at least one part in `SHARE` of the bytes to be released, or one in
/// `HURRY_SHARE` if a client waits for space.
const SHARE: u64 = 8;
pub(super) const HURRY_SHARE: u64 = 64;

/// The files of which at least half was released when an index was begun, with those records.
pub(super) type HalfEmpty = BTreeMap<FileId, Released>;

impl Store {
    pub(super) fn half_empty_files(&self) -> HalfEmpty {
        let files =
            (0..self.stored).filter(|at| self.share(*at, self.released[*at].bytes) >= 500_000);
        files
            .map(|at| (self.manifest.segments[at].id, self.released[at].clone()))
            .collect()
    }

    /// What the durable index does not name of a file, if that is at least half.
    pub(super) fn unnamed(&self, at: usize) -> Option<&Released> {
        self.half_empty.get(&self.manifest.segments[at].id)
    }

    /// The run that is most worth a rewrite while the durable index names some released records. With
    /// frequent compactions it always does.
    pub(super) fn half_empty_range(&self) -> Option<Range<usize>> {
        if self.half_empty.is_empty() || !self.has_share(SHARE) {
            return None;
        }
        self.worst_run(1, |at| self.unnamed(at).map_or(0, |some| some.bytes))
    }

    /// The files with the most released records, once these are an eighth of all bytes, or less if
    /// a client waits for space.
    pub(super) fn wasteful(&self) -> Option<Range<usize>> {
        let worth_share = if self.hurry { HURRY_SHARE } else { SHARE };
        // A little less than the minimum share of the worst file.
        let least = 800_000 / worth_share;
        self.has_share(worth_share)
            .then(|| self.worst_run(least, |at| self.released[at].bytes))?
    }

    /// Whether one part in `share` of all files is released.
    fn has_share(&self, share: u64) -> bool {
        let gone = self.files.total_bytes - self.files.live_bytes;
        gone > 0 && gone * share >= self.files.total_bytes
    }

    /// So many bytes, in millionths of a file.
    fn share(&self, at: usize, bytes: u64) -> u64 {
        let all = self.list.sealed[at].segment.bytes().max(1);
        (u128::from(bytes) * 1_000_000 / u128::from(all)) as u64
    }

    /// The file with the largest share of bytes that are `gone`, and those after it with the `least` share.
    fn worst_run(&self, least: u64, gone: impl Fn(usize) -> u64) -> Option<Range<usize>> {
        let share = |at: &usize| self.share(*at, gone(*at));
        let readable = |at: &usize| !self.list.sealed[*at].segment.has_damaged();
        // The first of equal ones, so that empty files go together.
        let worst = (0..self.stored).rev().filter(readable).max_by_key(share)?;
        let range = self.grow(worst, &gone, |at| share(&at) >= least && readable(&at));
        // It is empty if the garbage is in damaged files.
        (!range.is_empty()).then_some(range)
    }

    /// The first run of small files that is long enough, once there are many files. Most rewrites leave one, with
    /// the keys that are seldom written.
    pub(super) fn small(&self) -> Option<Range<usize>> {
        if self.stored < MANY_FILES {
            return None;
        }
        let is_small = |at: usize| {
            let segment = &self.list.sealed[at].segment;
            segment.bytes() < SMALL_FILE_BYTES && !segment.has_damaged()
        };
        let mut runs = (0..self.stored).map(|at| self.grow(at, |_| 0, is_small));
        runs.find(|run| run.len() >= SMALL_FILES)
    }

    /// The run of files from `at` on that are worth rewriting and fit into one.
    fn grow(
        &self,
        at: usize,
        gone: impl Fn(usize) -> u64,
        worth: impl Fn(usize) -> bool,
    ) -> Range<usize> {
        let (mut read, mut kept, mut joined_bytes) = (0, 0, 0);
        let mut range = at..at;
        while range.end < self.stored && worth(range.end) {
            let placed = &self.list.sealed[range.end];
            read += placed.segment.bytes();
            kept += placed.segment.bytes() - gone(range.end);
            joined_bytes += data_bytes(placed);
            let fits = range.is_empty()
                || (read <= STORE_REWRITE_BYTES_MAX
                    && kept <= self.file_bytes
                    && joinable(&self.list.sealed[range.start..=range.end], joined_bytes));
            if !fits {
                break;
            }
            range.end += 1;
        }
        range
    }
}
