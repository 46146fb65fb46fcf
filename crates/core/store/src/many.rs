//! Reads of many records at once, with one call of the system for neighbours in a file.
//!
//! A reader that may wait first asks for several without waiting, so that the disk works on them together.
//!
//! Invariants: no page of a file is read that single reads would not read; only wanted records are
//! checked; the result keeps at most twice its own bytes of a file in memory.

use crate::segment::Segment;
use crate::view::READ_BYTES;
use crate::{ReadError, ReadMode, Rev, View};
use bytes::Bytes;

/// Unwanted bytes between neighbours. Copying them costs less than another call, and they are less than
/// a page.
const GAP_BYTES_MAX: usize = 2 * 1024;

/// A record in a file, and its position in the result.
#[derive(Clone, Copy, Debug)]
struct Wanted {
    segment: usize,
    at: usize,
    position: usize,
}

impl View {
    /// Like [`View::read`] for each of `revs`.
    ///
    /// # Errors
    /// If one of them cannot be read, or not without waiting.
    pub fn read_many(&self, revs: &[Rev], mode: ReadMode) -> Result<Vec<Option<Bytes>>, ReadError> {
        let mut found = vec![None; revs.len()];
        let mut wanted = Vec::with_capacity(revs.len());
        for (position, place) in self.places(revs).enumerate() {
            wanted.extend(place.map(|place| Wanted {
                segment: place.segment as usize,
                at: place.slot as usize,
                position,
            }));
        }
        wanted.sort_unstable_by_key(|one| (one.segment as u64) << 32 | one.at as u64);
        let mut begun = Vec::new();
        let mut runs = self.runs(&wanted).peekable();
        while let Some((segment, run)) = runs.next() {
            let overlaps = mode == ReadMode::Blocking && runs.peek().is_some();
            if overlaps && let Some(permit) = self.overlapped.try_add() {
                match read_run(segment, run, ReadMode::Cached, &mut found) {
                    Err(ReadError::Cold) => begun.push((segment, run, permit)),
                    read => read?,
                }
                continue;
            }
            read_run(segment, run, mode, &mut found)?;
            for (segment, run, _permit) in begun.drain(..) {
                read_run(segment, run, mode, &mut found)?;
            }
        }
        Ok(found)
    }

    /// Splits records, which must ascend, into those that are read together.
    fn runs<'a>(&self, mut rest: &'a [Wanted]) -> impl Iterator<Item = (&Segment, &'a [Wanted])> {
        std::iter::from_fn(move || {
            let segment = &**self.segment(rest.first()?.segment).expect("just found");
            Some((segment, rest.split_off(..neighbours(segment, rest))?))
        })
    }
}

/// How many records at the front of `wanted` are read together, at least one.
fn neighbours(segment: &Segment, wanted: &[Wanted]) -> usize {
    if segment.is_in_memory() {
        return 1;
    }
    let span = |one: Wanted| segment.directory().span(one.at);
    let end_max = span(wanted[0]).start + READ_BYTES.1;
    let pairs = wanted
        .windows(2)
        .take_while(|pair| pair[0].segment == pair[1].segment);
    let near = pairs.take_while(|pair| {
        let next = span(pair[1]);
        next.start <= span(pair[0]).end + GAP_BYTES_MAX && next.end <= end_max
    });
    1 + near.count()
}

fn read_run(
    segment: &Segment,
    run: &[Wanted],
    mode: ReadMode,
    found: &mut [Option<Bytes>],
) -> Result<(), ReadError> {
    let [first, .., last] = run else {
        found[run[0].position] = Some(segment.data(run[0].at, mode)?);
        return Ok(());
    };
    let block = segment.block(first.at..last.at + 1, mode)?;
    let lens = run.iter().map(|one| segment.directory().span(one.at).len());
    let is_sparse = block.len_bytes() > 2 * lens.sum::<usize>() as u64;
    for one in run {
        let data = segment.record_of(one.segment, one.at, &block)?.data;
        found[one.position] = Some(match is_sparse {
            true => Bytes::copy_from_slice(&data),
            false => data,
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::overlap::OVERLAPPED_READS_MAX;
    use crate::tests::cold::{DAMAGED, stored};
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    fn revs(mains: &[i64]) -> Vec<Rev> {
        mains.iter().map(|main| Rev::new(*main, 0)).collect()
    }

    /// Also with records that are missing, empty, damaged or asked for twice.
    #[test]
    fn the_result_is_that_of_single_reads() {
        let mut rng = SplitMix64::new(1);
        for len_max in [3, 300, 3_000] {
            let (view, _) = stored(|| rng.below(len_max) as usize);
            for count in 0..200 {
                let (from, spread) = (rng.below(1_100), 1 + rng.below(300));
                let mains = Vec::from_iter((0..count).map(|_| (from + rng.below(spread)) as i64));
                let (revs, mode) = (revs(&mains), ReadMode::Blocking);
                let single = revs.iter().map(|rev| view.read(*rev, mode)).collect();
                assert_eq!(view.read_many(&revs, mode), single, "{mains:?}");
            }
        }
    }

    #[test]
    fn neighbours_in_a_file_are_read_together() {
        for (mains, reads) in [
            (vec![102, 100, 101], vec![3_000]),
            (vec![100, 103, 107], vec![4_000, 1_000]),
            (vec![599, 600], vec![1_000, 1_000]),
            (vec![DAMAGED - 1, DAMAGED + 1], vec![3_000]),
            (Vec::from_iter(100..400), vec![262_000, 38_000]),
        ] {
            let (view, file) = stored(|| 1_000);
            let cached = view.read_many(&revs(&mains), ReadMode::Cached);
            assert_eq!(cached, Err(ReadError::Cold));
            view.read_many(&revs(&mains), ReadMode::Blocking).unwrap();
            assert_eq!(file.lens(), reads, "{mains:?}");
        }
    }

    #[test]
    fn cold_reads_overlap_as_far_as_other_readers_leave_room() {
        let (view, file) = stored(|| 5_000);
        let (other, far_apart) = (view.clone(), revs(&Vec::from_iter((100..600).step_by(9))));
        for taken in [OVERLAPPED_READS_MAX, 5, 0] {
            let _permits = Vec::from_iter((0..taken).map(|_| other.overlapped.try_add()));
            view.read_many(&far_apart, ReadMode::Blocking).unwrap();
            let waited = std::mem::take(&mut *file.waited.lock().unwrap());
            let most = waited.iter().map(|read| read.1).max();
            assert_eq!(most, Some(OVERLAPPED_READS_MAX - taken));
        }
    }

    #[test]
    fn short_records_do_not_keep_long_gaps_in_memory() {
        let (view, _) = stored(|| 10);
        for (last, is_copy) in [(103, false), (104, true)] {
            let found = view.read_many(&revs(&[100, last]), ReadMode::Blocking);
            assert_eq!(found.unwrap()[0].as_ref().unwrap().is_unique(), is_copy);
        }
    }
}
