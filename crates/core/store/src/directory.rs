//! The directory of a segment: its records and where each one ends.
//!
//! It takes 8 bytes per record if every revision from the first to the last has exactly one, as
//! single puts do, 12.5 once a rewrite has left some out, and 16.5 with sub-revisions. Main revisions are
//! kept as the distance from the segment's first, so a segment spans at most 2^32 of them.

use crate::Rev;
use crate::buckets::Buckets;
use crate::record_set::bits;
use std::ops::Range;
use tenet_base::cache_lines::prefetch;
use tenet_base::search::partition_point;

/// Bytes counted for each record in addition to its own.
pub(crate) const SLOT_BYTES: usize = 16;
/// Maximum bytes of all records in a segment.
pub(crate) const DATA_BYTES_MAX: usize = (TOMBSTONE - 1) as usize;
/// The most records that are prefetched for one search.
const PREFETCHED_RECORDS_MAX: usize = 32;
/// The bit of [`End::end`] that marks a tombstone.
const TOMBSTONE: u32 = 1 << 31;

/// The end of a record and its checksum.
#[derive(Clone, Copy, Debug)]
struct End {
    end: u32,
    crc: u32,
}

/// The revisions of the records of a segment. A list stays empty as long as it would say nothing.
#[derive(Clone, Debug, Default)]
struct Revs {
    /// The distances from the first main revision; empty if that of record n is n.
    distances: Vec<u32>,
    /// Empty if all are zero.
    subs: Vec<u32>,
}

impl Revs {
    #[inline]
    fn distance(&self, at: usize) -> u32 {
        self.distances.get(at).copied().unwrap_or(at as u32)
    }

    #[inline]
    fn get(&self, first: Rev, at: usize) -> Rev {
        let sub = self.subs.get(at).copied().unwrap_or(0);
        Rev::new(first.main + i64::from(self.distance(at)), sub)
    }

    /// Adds that of record `at`, which is the next.
    #[inline(always)]
    fn push(&mut self, at: usize, distance: u32, sub: u32) {
        push_unusual(&mut self.distances, at, distance, |at| at as u32);
        push_unusual(&mut self.subs, at, sub, |_| 0);
    }
}

/// Adds number `at` to a list that is empty while all its numbers are the usual ones.
#[inline]
fn push_unusual(list: &mut Vec<u32>, at: usize, number: u32, usual: impl Fn(usize) -> u32) {
    if list.is_empty() {
        if number == usual(at) {
            return;
        }
        list.extend((0..at).map(usual));
    }
    list.push(number);
}

/// Like [`push_unusual`], for a list whose length is known: `number` is the first of its `rest`.
#[inline(always)]
fn set_unusual(list: &mut Vec<u32>, rest: Range<usize>, number: u32, usual: impl Fn(usize) -> u32) {
    if number != usual(rest.start) {
        if list.is_empty() {
            *list = (0..rest.end).map(usual).collect();
        }
        list[rest.start] = number;
    }
}

/// The directory of a finished segment.
#[derive(Debug)]
pub struct Directory {
    first: Rev,
    /// The number of main revisions from the first to the last, both included. Kept beside `first`,
    /// so that a search need not read the last slot.
    span: u64,
    ends: Box<[End]>,
    revs: Revs,
    /// Those of the distances.
    buckets: Buckets,
}

impl End {
    #[inline]
    fn new(place: u32, tombstone: bool, crc: u32) -> End {
        let end = place | if tombstone { TOMBSTONE } else { 0 };
        End { end, crc }
    }

    fn place(self) -> usize {
        (self.end & !TOMBSTONE) as usize
    }
}

/// The range of record `at` in the segment's data.
#[inline]
fn span(ends: &[End], at: usize) -> Range<usize> {
    let start = at.checked_sub(1).map_or(0, |before| ends[before].place());
    start..ends[at].place()
}

/// A record, relative to the one before it.
pub(crate) struct Step {
    /// The distance between their main revisions. That of the first record is from zero.
    pub(crate) gap: u64,
    pub(crate) sub: u32,
    pub(crate) tombstone: bool,
    pub(crate) len: u32,
    pub(crate) crc: u32,
}

impl Directory {
    /// The directory of so many records, of which `next` gives all but the first. `None` if it fails, if the
    /// revisions do not ascend, or if no segment can hold them.
    #[inline]
    pub(crate) fn of_steps(
        first: Step,
        records: usize,
        mut next: impl FnMut() -> Option<Step>,
    ) -> Option<Directory> {
        let (mut distance, mut sub, mut end) = (0u32, first.sub, first.len);
        let mut ends = vec![End::new(end, first.tombstone, first.crc); records].into_boxed_slice();
        let (mut distances, mut subs) = (Vec::new(), Vec::new());
        let later = ends.get_mut(1..)?;
        set_unusual(&mut subs, 0..records, sub, |_| 0);
        for (slot, at) in later.iter_mut().zip(1..) {
            let step = next()?;
            distance = distance.checked_add(u32::try_from(step.gap).ok()?)?;
            end = end.checked_add(step.len)?;
            sub = Some(step.sub).filter(|next| step.gap > 0 || *next > sub)?;
            *slot = End::new(end, step.tombstone, step.crc);
            set_unusual(&mut distances, at..records, distance, |at| at as u32);
            set_unusual(&mut subs, at..records, sub, |_| 0);
        }
        let first = Rev::new(i64::try_from(first.gap).ok()?, first.sub);
        first.main.checked_add(distance.into())?;
        (end as usize <= DATA_BYTES_MAX).then(|| Directory {
            first,
            span: u64::from(distance) + 1,
            ends,
            buckets: Buckets::of(&distances),
            revs: Revs { distances, subs },
        })
    }

    pub(crate) fn first(&self) -> Rev {
        self.first
    }

    pub(crate) fn last_main(&self) -> i64 {
        self.first.main + (self.span - 1) as i64
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.ends.len()
    }

    /// Total bytes of all records.
    pub(crate) fn data_bytes(&self) -> usize {
        self.ends.last().map_or(0, |last| last.place())
    }

    /// The range of record `at` in the segment's data.
    #[inline]
    pub fn span(&self, at: usize) -> Range<usize> {
        span(&self.ends, at)
    }

    /// The revision of record `at`.
    #[inline]
    pub fn rev(&self, at: usize) -> Rev {
        self.revs.get(self.first, at)
    }

    #[inline]
    pub(crate) fn is_tombstone(&self, at: usize) -> bool {
        self.ends[at].end & TOMBSTONE != 0
    }

    /// The CRC-32C of record `at`.
    #[inline]
    pub fn crc(&self, at: usize) -> u32 {
        self.ends[at].crc
    }

    /// A bit for each of up to 64 records, set for tombstones.
    #[inline]
    pub(crate) fn tombstones(&self, slots: Range<usize>) -> u64 {
        let ends = self.ends[slots].iter().map(|end| end.end);
        // Most have none, and that is found for several at once.
        match ends.clone().fold(0, |any, end| any | end) & TOMBSTONE {
            0 => 0,
            _ => bits(ends.map(|end| end & TOMBSTONE != 0)),
        }
    }

    /// A bit for each of up to 64 records, by its main revision. `None` if one has a sub-revision.
    #[inline]
    pub(crate) fn bits_by_main(
        &self,
        slots: Range<usize>,
        bit: impl Fn(i64) -> bool,
    ) -> Option<u64> {
        let subs = self.revs.subs.get(slots.clone()).unwrap_or_default();
        let bit = |distance: u32| bit(self.first.main + i64::from(distance));
        subs.iter()
            .all(|sub| *sub == 0)
            .then(|| match self.revs.distances.get(slots.clone()) {
                Some(distances) => bits(distances.iter().map(|distance| bit(*distance))),
                None => bits(slots.map(|at| bit(at as u32))),
            })
    }

    /// The position of the record at `rev`.
    #[inline]
    pub(crate) fn find(&self, rev: Rev) -> Option<usize> {
        self.find_among(self.candidates(rev), rev)
    }

    /// The second half of [`Directory::find`].
    #[inline]
    pub(crate) fn find_among(&self, candidates: Range<usize>, rev: Rev) -> Option<usize> {
        let at = self.lower_bound_among(candidates.clone(), rev);
        (at < candidates.end && self.rev(at) == rev).then_some(at)
    }

    /// The position of the first record after `rev`.
    pub(crate) fn upper_bound(&self, rev: Rev) -> usize {
        let at = self.lower_bound(rev);
        at + usize::from(at < self.len() && self.rev(at) == rev)
    }

    /// The position of the first record at or after `rev`.
    pub(crate) fn lower_bound(&self, rev: Rev) -> usize {
        self.lower_bound_among(self.candidates(rev), rev)
    }

    /// Prefetches what [`Directory::candidates`] reads.
    #[inline]
    pub(crate) fn prefetch_bucket(&self, rev: Rev) {
        self.buckets
            .prefetch(rev.main.wrapping_sub(self.first.main) as u32);
    }

    /// The first half of a search: the positions that may have `rev`, or between which it belongs. They are
    /// prefetched, so the second half should wait until other searches have begun.
    #[inline]
    pub(crate) fn candidates(&self, rev: Rev) -> Range<usize> {
        if rev.main < self.first.main {
            return 0..0;
        } else if rev.main > self.last_main() {
            return self.len()..self.len();
        }
        let distance = (rev.main - self.first.main) as u32;
        let found = match self.revs.distances.is_empty() {
            true => distance as usize..distance as usize + 1,
            false => self.buckets.around(distance).unwrap_or(0..self.len()),
        };
        if found.len() <= PREFETCHED_RECORDS_MAX {
            prefetch(self.revs.distances.get(found.clone()).unwrap_or_default());
            prefetch(self.revs.subs.get(found.clone()).unwrap_or_default());
            prefetch(&self.ends[found.start.saturating_sub(1)..found.end]);
        }
        found
    }

    #[inline]
    fn lower_bound_among(&self, candidates: Range<usize>, rev: Rev) -> usize {
        // A search by one number has no branches.
        let distances = self
            .revs
            .distances
            .get(candidates.clone())
            .unwrap_or_default();
        let is_older = |distance: &u32| self.first.main + i64::from(*distance) < rev.main;
        let start = candidates.start + distances.partition_point(is_older);
        // Each record of that revision before it has another sub-revision.
        let end = candidates.end.min(start.saturating_add(rev.sub as usize));
        partition_point(start..end, |at| self.rev(at) < rev)
    }
}

/// Builds a [`Directory`].
#[derive(Debug, Default)]
pub(crate) struct DirectoryBuilder {
    first: Option<Rev>,
    ends: Vec<End>,
    revs: Revs,
}

impl DirectoryBuilder {
    pub(crate) fn with_capacity(records: usize) -> Self {
        DirectoryBuilder {
            ends: Vec::with_capacity(records),
            ..DirectoryBuilder::default()
        }
    }

    /// Adds all records of another directory, whose data follows the data so far.
    pub(crate) fn extend(&mut self, from: &Directory) {
        let start = self.end();
        for at in 0..from.len() {
            let end = start + from.span(at).end;
            self.push(from.rev(at), from.is_tombstone(at), end, from.crc(at));
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.ends.len()
    }

    /// Whether a record at `main` is within the span that a segment can address.
    pub(crate) fn reaches(&self, main: i64) -> bool {
        self.first
            .is_none_or(|first| u32::try_from(main - first.main).is_ok())
    }

    /// Bytes of all records so far.
    pub(crate) fn end(&self) -> usize {
        self.ends.last().map_or(0, |last| last.place())
    }

    /// Adds a record whose bytes end at `end` in the segment's data.
    ///
    /// # Panics
    /// If the segment cannot hold the record: it should have been finished before.
    #[inline(always)]
    pub(crate) fn push(&mut self, rev: Rev, tombstone: bool, end: usize, crc: u32) {
        let first = *self.first.get_or_insert(rev);
        let main = u32::try_from(rev.main - first.main);
        let Some(main) = main.ok().filter(|_| end <= DATA_BYTES_MAX) else {
            panic!(
                "segment from {first} cannot hold record {rev} at byte {end}: it should have been \
                 finished before"
            );
        };
        self.revs.push(self.ends.len(), main, rev.sub);
        self.ends.push(End::new(end as u32, tombstone, crc));
    }

    /// The position of the record at `rev`.
    pub(crate) fn find(&self, rev: Rev) -> Option<usize> {
        let first = self.first.filter(|first| *first <= rev)?;
        let at = partition_point(0..self.len(), |at| self.revs.get(first, at) < rev);
        (at < self.len() && self.revs.get(first, at) == rev).then_some(at)
    }

    /// The range of record `at` in the segment's data.
    pub(crate) fn span(&self, at: usize) -> Range<usize> {
        span(&self.ends, at)
    }

    /// Returns the directory in exactly the memory that it needs, and starts a new one with the
    /// same buffers. `None` if it has no records.
    pub(crate) fn cut(&mut self) -> Option<Directory> {
        let first = self.first.take()?;
        let directory = Directory {
            first,
            span: u64::from(self.revs.distance(self.len() - 1)) + 1,
            ends: self.ends.as_slice().into(),
            revs: self.revs.clone(),
            buckets: Buckets::of(&self.revs.distances),
        };
        self.ends.clear();
        self.revs.distances.clear();
        self.revs.subs.clear();
        Some(directory)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Rng;
    use tenet_base::world::SplitMix64;

    #[test]
    fn every_record_is_found_and_no_other() {
        let mut rng = SplitMix64::new(7);
        for round in 0..200 {
            let mut revs = Vec::new();
            let mut main = 2 + rng.below(1 << 40) as i64;
            // Rounds differ in how dense and how skewed the revisions are.
            let gap = [1, 2, 1_000_000][round % 3];
            for _ in 0..1 + rng.below(60) {
                let subs = if rng.below(10) == 0 {
                    rng.below(50) + 1
                } else {
                    1
                };
                revs.extend((0..subs as u32).map(|sub| Rev::new(main, sub)));
                main += 1 + rng.below(gap) as i64;
            }
            let mut builder = DirectoryBuilder::default();
            for (at, rev) in revs.iter().enumerate() {
                assert_eq!(builder.find(*rev), None);
                builder.push(*rev, rev.sub == 1, 3 * at + 3, at as u32);
                assert!((0..=at).all(|at| builder.find(revs[at]) == Some(at)));
            }
            let directory = builder.cut().expect("records");
            assert!(builder.is_empty() && builder.cut().is_none());
            for (at, &rev) in revs.iter().enumerate() {
                assert_eq!(directory.find(rev), Some(at));
                assert_eq!(directory.rev(at), rev);
                assert_eq!(directory.span(at), 3 * at..3 * at + 3);
                assert_eq!(directory.is_tombstone(at), rev.sub == 1);
                assert_eq!(directory.crc(at), at as u32);
            }
            for _ in 0..50 {
                let near = revs[rng.below(revs.len() as u64) as usize];
                let probe = Rev::new(near.main + rng.below(5) as i64 - 2, rng.below(3) as u32);
                let expected = revs.partition_point(|&rev| rev < probe);
                assert_eq!(directory.lower_bound(probe), expected);
                assert_eq!(directory.find(probe).is_some(), revs.contains(&probe));
            }
            assert_eq!(directory.lower_bound(Rev::MAX), revs.len());
            assert_eq!(directory.lower_bound(Rev::MIN), 0);
        }
    }

    /// Steps are a gap, a sub-revision and a length.
    fn of_steps(steps: &[(u64, u32, u32)]) -> Option<Directory> {
        let mut all = steps.iter().map(|&(gap, sub, len)| Step {
            gap,
            sub,
            tombstone: len == 0,
            len,
            crc: !len,
        });
        Directory::of_steps(all.next()?, steps.len(), || all.next())
    }

    #[test]
    fn steps_make_the_directory_of_the_builder_if_their_revisions_ascend() {
        let mut rng = SplitMix64::new(8);
        for _ in 0..3_000 {
            let mut draw = |all: [u32; 4]| all[rng.below(4) as usize];
            let steps = [(); 5].map(|()| {
                (
                    draw([0, 1, 1, 9]).into(),
                    draw([0, 0, 1, 2]),
                    draw([0, 1, 2, 3]),
                )
            });
            let (mut builder, mut main) = (DirectoryBuilder::default(), 0);
            let revs = steps.map(|(gap, sub, len): (u64, _, _)| {
                main += gap as i64;
                let rev = Rev::new(main, sub);
                builder.push(rev, len == 0, builder.end() + len as usize, !len);
                rev
            });
            let expected = builder
                .cut()
                .filter(|_| revs.is_sorted_by(|one, next| one < next));
            assert_eq!(format!("{:?}", of_steps(&steps)), format!("{expected:?}"));
        }
    }

    #[test]
    fn steps_that_no_segment_can_hold_are_rejected() {
        for steps in [
            &[(1 << 63, 0, 0)][..],
            &[(i64::MAX as u64, 0, 0), (1, 0, 0)],
            &[(2, 0, 0), (1 << 32, 1, 0)],
            &[(2, 0, 0), (1 << 31, 0, 0), (1 << 31, 0, 0)],
            &[(2, 0, TOMBSTONE)],
            &[(2, 0, 2), (1, 0, u32::MAX)],
        ] {
            assert!(of_steps(steps).is_none(), "{steps:?}");
        }
    }

    /// The last case begins within a transaction.
    #[test]
    fn only_the_parts_of_revisions_that_do_not_follow_from_positions_are_kept() {
        let mut builder = DirectoryBuilder::default();
        for (revs, kept) in [
            ([(5, 0), (6, 0), (6, 1)], (3, 3)),
            ([(5, 0), (6, 0), (7, 0)], (0, 0)),
            ([(5, 0), (6, 0), (9, 0)], (3, 0)),
            ([(5, 2), (6, 0), (7, 0)], (0, 3)),
        ] {
            let revs = revs.map(|(main, sub)| Rev::new(main, sub));
            revs.iter().for_each(|rev| builder.push(*rev, false, 0, 0));
            let directory = builder.cut().expect("records");
            assert_eq!(revs.map(|rev| directory.find(rev)), [0, 1, 2].map(Some));
            assert_eq!(directory.find(Rev::new(5, 1)), None);
            let Revs { distances, subs } = directory.revs;
            assert_eq!((distances.len(), subs.len()), kept);
        }
    }
}
