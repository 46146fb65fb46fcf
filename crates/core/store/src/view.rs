//! The readers' side of the store: an immutable list of segments.

use crate::hot::HotRecords;
use crate::overlap::Overlapped;
use crate::segment::{Block, Place, Record, RecordInfo, Segment};
use crate::{ReadError, ReadMode, RecordGroup, RecordSet, Records, Rev};
use bytes::Bytes;
use std::array::from_fn;
use std::sync::Arc;
use tenet_base::cores::{Cores, map_in_order};

/// The first and the largest read of a scan. The first is small, since often only a few records are
/// needed.
pub(crate) const READ_BYTES: (usize, usize) = (8 * 1024, 256 * 1024);
/// Bytes of unwanted records in a row that a scan reads, since another read would cost more.
const GAP_BYTES_MAX: usize = 32 * 1024;
/// Searches for records whose cache misses overlap.
const SEARCHES_AT_ONCE: usize = 16;

/// A segment in a list, with its first revision close by for searches.
#[derive(Clone, Debug)]
pub(crate) struct Placed {
    pub(crate) first: Rev,
    /// How often its records were merged; matters only in the tail.
    pub(crate) level: u8,
    pub(crate) segment: Arc<Segment>,
}

impl Placed {
    pub(crate) fn new(segment: Segment, level: u8) -> Self {
        Placed {
            first: segment.directory().first(),
            level,
            segment: Arc::new(segment),
        }
    }
}

/// An immutable list of segments.
#[derive(Clone, Debug)]
pub struct View {
    pub(crate) sealed: Arc<Vec<Placed>>,
    pub(crate) tail: Arc<Vec<Placed>>,
    pub(crate) overlapped: Overlapped,
    pub(crate) hot: HotRecords,
}

/// A view that reads only what is in memory.
#[derive(Clone, Copy, Debug)]
pub struct CachedView<'a>(pub &'a View);

impl View {
    pub(crate) fn of_sealed(sealed: Vec<Placed>) -> View {
        View {
            sealed: Arc::new(sealed),
            tail: Arc::default(),
            overlapped: Overlapped::default(),
            hot: HotRecords::default(),
        }
    }

    /// The number of the segment that would hold `rev`. The tail is numbered after the sealed
    /// segments.
    fn segment_of(&self, rev: Rev) -> Option<usize> {
        let (list, base) = match self.tail.first() {
            Some(first) if first.first <= rev => (&self.tail, self.sealed.len()),
            _ => (&self.sealed, 0),
        };
        // A search by one number has no branches. Only a transaction that spans segments steps back.
        let after = list.partition_point(|placed| placed.first.main <= rev.main);
        let at = list[..after].iter().rposition(|placed| placed.first <= rev);
        Some(base + at?)
    }

    #[inline]
    pub(crate) fn segment(&self, number: usize) -> Option<&Arc<Segment>> {
        let placed = match number.checked_sub(self.sealed.len()) {
            None => self.sealed.get(number),
            Some(in_tail) => self.tail.get(in_tail),
        };
        placed.map(|placed| &placed.segment)
    }

    fn segments(&self) -> usize {
        self.sealed.len() + self.tail.len()
    }

    /// The segment of the record at `rev`, and its position there.
    pub(crate) fn place(&self, rev: Rev) -> Option<(usize, usize)> {
        let number = self.segment_of(rev)?;
        let at = self.segment(number)?.directory().find(rev)?;
        Some((number, at))
    }

    /// Reads the bytes of the record at `rev`.
    ///
    /// # Errors
    /// If they cannot be read, or not without waiting.
    pub fn read(&self, rev: Rev, mode: ReadMode) -> Result<Option<Bytes>, ReadError> {
        let Some((number, at)) = self.place(rev) else {
            return Ok(None);
        };
        let segment = self.segment(number).expect("just found");
        segment.data_or_copy(number, at, mode, &self.hot).map(Some)
    }

    /// Borrows the bytes of a record of this view. `None` if they are in a file.
    #[inline]
    #[must_use]
    pub fn in_memory(&self, place: Place) -> Option<&[u8]> {
        let segment = self.segment(place.segment as usize)?;
        segment.data_in_memory(place.slot as usize)
    }

    /// The metadata of the record at `rev`, without reading it.
    #[must_use]
    pub fn info(&self, rev: Rev) -> Option<RecordInfo> {
        let (number, at) = self.place(rev)?;
        Some(self.segment(number)?.info(number, at))
    }

    /// The place of the record at each of `revs`. Faster than single searches, since several run at once.
    pub fn places(&self, revs: &[Rev]) -> impl Iterator<Item = Option<Place>> {
        revs.chunks(SEARCHES_AT_ONCE)
            .flat_map(|group| self.places_of_group(group).into_iter().take(group.len()))
    }

    fn places_of_group(&self, revs: &[Rev]) -> [Option<Place>; SEARCHES_AT_ONCE] {
        let segments: [_; SEARCHES_AT_ONCE] = from_fn(|at| {
            let number = self.segment_of(*revs.get(at)?)?;
            let directory = self.segment(number)?.directory();
            directory.prefetch_bucket(revs[at]);
            Some((number as u32, directory))
        });
        let candidates: [_; SEARCHES_AT_ONCE] = from_fn(|at| {
            segments[at].map_or(0..0, |(_, directory)| directory.candidates(revs[at]))
        });
        from_fn(|at| {
            let (segment, directory) = segments[at]?;
            let slot = directory.find_among(candidates[at].clone(), revs[at])? as u32;
            Some(Place { segment, slot })
        })
    }

    /// Reads the record at `rev`.
    ///
    /// # Errors
    /// If it cannot be read, or not without waiting.
    pub fn find(&self, rev: Rev, mode: ReadMode) -> Result<Option<Record>, ReadError> {
        let Some((number, at)) = self.place(rev) else {
            return Ok(None);
        };
        let segment = self.segment(number).expect("just found");
        let block = segment.block(at..at + 1, mode)?;
        segment.record_of(number, at, &block).map(Some)
    }

    /// All records from `from` on, oldest first, possibly including released ones. Ends after the
    /// first error.
    #[must_use]
    pub fn scan(&self, from: Rev) -> Scan<'_> {
        self.scan_with(from, ReadMode::Blocking)
    }

    /// Like [`View::scan`], with a choice whether to wait for the disk.
    #[must_use]
    pub fn scan_with(&self, from: Rev, mode: ReadMode) -> Scan<'_> {
        let number = self.segment_of(from).unwrap_or(0);
        let at = self
            .segment(number)
            .map_or(0, |segment| segment.directory().lower_bound(from));
        Scan {
            view: self,
            number,
            at,
            block: None,
            read_bytes: READ_BYTES.0,
            mode: Some(mode),
            last: Rev::MAX,
        }
    }

    /// Like [`View::scan_with`], for the records from `first` to `last`. No others are read.
    #[must_use]
    pub fn scan_between(&self, first: Rev, last: Rev, mode: ReadMode) -> Scan<'_> {
        Scan {
            read_bytes: READ_BYTES.1,
            last,
            ..self.scan_with(first, mode)
        }
    }

    /// Like [`View::scan`], for a pass over much of the store, which must not push what is in use out
    /// of the page cache. `ahead` is from the last part of that pass over this view.
    #[must_use]
    pub fn scan_once(&self, from: Rev, ahead: ReadAhead) -> Scan<'_> {
        let scan = self.scan(from);
        let ahead = ahead.0.filter(|(number, _)| *number == scan.number);
        Scan {
            block: ahead.map(|(_, block)| block),
            read_bytes: READ_BYTES.1,
            mode: None,
            ..scan
        }
    }

    /// The records whose bits are `wanted`. It is asked for all, on any of the `cores`. That is faster than
    /// [`View::scan_infos`].
    ///
    /// # Errors
    /// That of `wanted` for the oldest group.
    #[inline]
    pub fn select<E: Send>(
        &self,
        cores: &dyn Cores,
        wanted: impl Fn(&RecordGroup<'_>) -> Result<u64, E> + Sync,
    ) -> Result<RecordSet, E> {
        let segments = self.sealed.iter().chain(&*self.tail).zip(0..);
        let select = |(placed, segment): (&Placed, u32)| {
            let groups = RecordGroup::all_of(placed.segment.directory(), segment);
            Result::from_iter(groups.map(|group| wanted(&group)))
        };
        let mut set = RecordSet::default();
        map_in_order(cores, segments, select, |words| {
            words.map(|words| set.push_segment(words))
        })?;
        Ok(set)
    }

    /// The bytes of files and buffers that this view keeps, and a `newer` one does not have.
    #[must_use]
    pub fn bytes_missing_in(&self, newer: &View) -> u64 {
        let is_kept = |placed: &Placed| {
            let there = newer
                .segment_of(placed.first)
                .and_then(|n| newer.segment(n));
            there.is_some_and(|there| Arc::ptr_eq(there, &placed.segment))
        };
        let all = self.sealed.iter().chain(&*self.tail);
        all.filter(|placed| !is_kept(placed))
            .map(|placed| placed.segment.directory().data_bytes() as u64)
            .sum()
    }

    /// The bytes of all records from `from` on.
    pub(crate) fn data_bytes_from(&self, from: Rev) -> u64 {
        let all = self.sealed.iter().chain(&*self.tail);
        let later = all.skip(self.segment_of(from).unwrap_or(0)).map(|placed| {
            let directory = placed.segment.directory();
            let before = directory.lower_bound(from).checked_sub(1);
            (directory.data_bytes() - before.map_or(0, |at| directory.span(at).end)) as u64
        });
        later.sum()
    }

    /// Like [`View::scan`], but returns metadata without reading any record.
    pub fn scan_infos(&self, from: Rev) -> impl Iterator<Item = RecordInfo> + '_ {
        let first = self.segment_of(from).unwrap_or(0);
        (first..self.segments()).flat_map(move |number| {
            let segment = self.segment(number).expect("within the list");
            let directory = segment.directory();
            let start = if number == first {
                directory.lower_bound(from)
            } else {
                0
            };
            (start..directory.len()).map(move |at| segment.info(number, at))
        })
    }
}

impl Records for View {
    fn get(&self, rev: Rev) -> Result<Option<Bytes>, ReadError> {
        self.read(rev, ReadMode::Blocking)
    }

    fn get_many(&self, revs: &[Rev]) -> Result<Vec<Option<Bytes>>, ReadError> {
        self.read_many(revs, ReadMode::Blocking)
    }

    fn len(&self, rev: Rev) -> Option<usize> {
        self.info(rev).map(|info| info.len)
    }
}

impl Records for CachedView<'_> {
    fn get(&self, rev: Rev) -> Result<Option<Bytes>, ReadError> {
        self.0.read(rev, ReadMode::Cached)
    }

    fn get_many(&self, revs: &[Rev]) -> Result<Vec<Option<Bytes>>, ReadError> {
        self.0.read_many(revs, ReadMode::Cached)
    }

    fn len(&self, rev: Rev) -> Option<usize> {
        self.0.len(rev)
    }
}

/// An iterator over the records of a view.
#[derive(Debug)]
pub struct Scan<'a> {
    view: &'a View,
    number: usize,
    at: usize,
    /// The records read ahead from the segment.
    block: Option<Block>,
    read_bytes: usize,
    /// `None` for [`View::scan_once`].
    mode: Option<ReadMode>,
    /// It ends behind this revision.
    last: Rev,
}

/// The records that a scan has read ahead, with the number of their segment.
#[derive(Debug, Default)]
pub struct ReadAhead(Option<(usize, Block)>);

impl Scan<'_> {
    /// Ends the scan, so that [`View::scan_once`] can continue it without reading anything again.
    #[must_use]
    pub fn pause(self) -> ReadAhead {
        ReadAhead(self.block.map(|block| (self.number, block)))
    }

    /// The next record that is `wanted`. Others are read only in short gaps between wanted ones, and
    /// never checked.
    pub fn next_wanted(
        &mut self,
        wanted: impl Fn(&RecordInfo) -> bool,
    ) -> Option<Result<Record, ReadError>> {
        loop {
            let (number, segment) = (self.number, self.view.segment(self.number)?);
            let rest = self.at..segment.directory().len();
            let mut infos = rest.map(|at| segment.info(number, at));
            let Some(first) = infos.find(&wanted) else {
                self.leave_segment();
                continue;
            };
            self.at = first.place.slot as usize;
            let ahead = self.block.as_ref();
            if ahead.is_none_or(|block| !block.range.contains(&self.at)) {
                let later = infos.map(|info| (info.len, wanted(&info)));
                self.read_bytes = bytes_worth_reading(first.len, later);
            }
            return self.next();
        }
    }

    fn leave_segment(&mut self) {
        (self.number, self.at, self.block) = (self.number + 1, 0, None);
    }
}

/// The length of a read from a wanted record on. `later` are the lengths of the records behind it, and
/// whether they are wanted.
fn bytes_worth_reading(first_bytes: usize, later: impl Iterator<Item = (usize, bool)>) -> usize {
    let (mut end, mut wanted_end) = (first_bytes, first_bytes);
    for (len, is_wanted) in later {
        if end - wanted_end > GAP_BYTES_MAX || end + len > READ_BYTES.1 {
            break;
        }
        end += len;
        if is_wanted {
            wanted_end = end;
        }
    }
    wanted_end
}

impl Iterator for Scan<'_> {
    type Item = Result<Record, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let segment = self.view.segment(self.number)?;
            if self.at == segment.directory().len() {
                self.leave_segment();
                continue;
            }
            let at = self.at;
            let record = match &self.block {
                Some(block) if block.range.contains(&at) => {
                    segment.record_of(self.number, at, block)
                }
                _ => {
                    let run = segment.run_up_to(at, self.read_bytes, self.last);
                    if run.is_empty() {
                        return None;
                    }
                    self.read_bytes = (self.read_bytes * 4).min(READ_BYTES.1);
                    let block = match self.mode {
                        Some(mode) => segment.block(run, mode),
                        None => segment.block_once(run, self.block.as_ref()),
                    };
                    match block {
                        Ok(block) => {
                            self.block = Some(block);
                            continue;
                        }
                        Err(error) => Err(error),
                    }
                }
            };
            match &record {
                Ok(_) => self.at += 1,
                // An error ends the iteration.
                Err(_) => self.number = usize::MAX,
            }
            return Some(record);
        }
    }
}
