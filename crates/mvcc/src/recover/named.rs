//! Checks that each entry of an index file names a record of the store, and collects these records.
//!
//! Entries come in the order of their keys, so a search for each record would miss the cache. Most
//! are the first change of a recent revision. These are only marked, by their revision, and are
//! compared with the records in one pass at the end.

use tenet_store::{Place, RecordSet, Rev, View};

/// Revisions that can be marked, for each record of the store. So marks take at most two bytes for it.
const REVISIONS_PER_RECORD: u64 = 8;
/// The two bits of a mark.
const NAMED: u8 = 1;
const TOMBSTONE: u8 = 2;
const MARKS_PER_BYTE: usize = 4;
/// Marks that are set together, so that their cache misses overlap.
const WAITING_MAX: usize = if cfg!(test) { 3 } else { 256 };

/// The records that an index names.
pub(super) struct Named<'a> {
    view: &'a View,
    /// The revision of the first mark. Those of the following marks descend.
    newest: i64,
    marks: Vec<u8>,
    /// Marks that are not set yet: the number and the bits of each.
    waiting: Vec<(usize, u8)>,
    /// The records that were found, and those of them that are named as tombstones.
    found: RecordSet,
    tombstones: RecordSet,
    last_found: Option<Place>,
}

impl<'a> Named<'a> {
    /// For an index up to revision `newest` of a store with so many records.
    pub(super) fn new(view: &'a View, newest: i64, records: u64) -> Self {
        let newest = newest.max(0);
        let marks = (records * REVISIONS_PER_RECORD).min(newest as u64) as usize;
        Named {
            view,
            newest,
            marks: vec![0; marks.div_ceil(MARKS_PER_BYTE)],
            waiting: Vec::with_capacity(WAITING_MAX),
            found: RecordSet::default(),
            tombstones: RecordSet::default(),
            last_found: None,
        }
    }

    /// The number of the mark of a revision, if it can be marked.
    #[inline]
    fn number_of(&self, rev: Rev) -> Option<usize> {
        let at = usize::try_from(self.newest - rev.main).ok();
        at.filter(|at| rev.sub == 0 && at / MARKS_PER_BYTE < self.marks.len())
    }

    /// The byte with a mark, and the shift in it.
    #[inline]
    fn mark(&mut self, number: usize) -> (&mut u8, usize) {
        let byte = &mut self.marks[number / MARKS_PER_BYTE];
        (byte, 2 * (number % MARKS_PER_BYTE))
    }

    fn rev_of(&self, number: usize) -> Rev {
        Rev::new(self.newest - number as i64, 0)
    }

    /// Adds what an entry names. An error may be that of an earlier entry.
    #[inline]
    pub(super) fn insert(&mut self, rev: Rev, tombstone: bool) -> Result<(), String> {
        let Some(number) = self.number_of(rev) else {
            return self.search(rev, tombstone);
        };
        let bits = NAMED | (TOMBSTONE * u8::from(tombstone));
        self.waiting.push((number, bits));
        match self.waiting.len() {
            WAITING_MAX => self.set_waiting(),
            _ => Ok(()),
        }
    }

    fn set_waiting(&mut self) -> Result<(), String> {
        while let Some((number, bits)) = self.waiting.pop() {
            let (byte, shift) = self.mark(number);
            if *byte >> shift & NAMED != 0 {
                return Err(mismatch(self.rev_of(number)));
            }
            *byte |= bits << shift;
        }
        Ok(())
    }

    fn search(&mut self, rev: Rev, tombstone: bool) -> Result<(), String> {
        self.last_found = self.view.place_near(rev, self.last_found);
        let place = self.last_found.ok_or_else(|| lacking(rev))?;
        if !self.found.insert(place) {
            return Err(mismatch(rev));
        }
        if tombstone {
            self.tombstones.insert(place);
        }
        Ok(())
    }

    /// Compares all that was added with the records.
    pub(super) fn check(&mut self) -> Result<(), String> {
        self.set_waiting()?;
        let mut wrong = None;
        self.view.for_each_place(|rev, tombstone, place| {
            if self.take(rev, place) == Some(!tombstone) {
                wrong.get_or_insert(rev);
            }
        });
        if let Some(rev) = wrong {
            return Err(mismatch(rev));
        }
        let Some(left) = self.marks.iter().position(|byte| *byte != 0) else {
            return Ok(());
        };
        let at = left * MARKS_PER_BYTE + self.marks[left].trailing_zeros() as usize / 2;
        Err(lacking(self.rev_of(at)))
    }

    /// Whether a record is named as a tombstone; `None` if it is not named. Turns its mark into a find.
    #[inline]
    fn take(&mut self, rev: Rev, place: Place) -> Option<bool> {
        let Some(number) = self.number_of(rev) else {
            let is_named = self.found.contains(place);
            return is_named.then(|| self.tombstones.contains(place));
        };
        let (byte, shift) = self.mark(number);
        let bits = *byte >> shift;
        *byte &= !((NAMED | TOMBSTONE) << shift);
        (bits & NAMED != 0).then(|| {
            self.found.insert(place);
            bits & TOMBSTONE != 0
        })
    }

    /// The records, after [`Named::check`].
    pub(super) fn into_records(self) -> RecordSet {
        self.found
    }
}

fn mismatch(rev: Rev) -> String {
    format!("entry {rev} does not match its record")
}

fn lacking(rev: Rev) -> String {
    format!("entry {rev} names a record that the store lacks")
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;
    use tenet_store::Store;

    /// Entries that are marked and entries that are searched, right ones and wrong ones.
    #[test]
    fn entries_are_judged_as_by_a_list_of_the_records() {
        let mut rng = SplitMix64::new(1);
        let mut verdicts = std::collections::BTreeSet::new();
        for _ in 0..3_000 {
            let all = (2..24).flat_map(|main| [Rev::new(main, 0), Rev::new(main, 1)]);
            let all = Vec::from_iter(all.map(|rev| (rev, rng.below(4) == 0)));
            let records = Vec::from_iter(all.iter().copied().filter(|_| rng.below(2) == 0));
            let mut store = Store::default();
            for &(rev, tombstone) in &records {
                store.append(rev, tombstone, |out| out.push(1));
            }
            let mut entries = Vec::from_iter(records.iter().copied().filter(|_| rng.below(2) == 0));
            let (rev, tombstone) = all[rng.below(all.len() as u64) as usize];
            let last = (rev, tombstone ^ (rng.below(4) == 0));
            let expected = if records.iter().all(|record| record.0 != rev) {
                Err(lacking(rev))
            } else if !records.contains(&last) || entries.iter().any(|entry| entry.0 == rev) {
                Err(mismatch(rev))
            } else {
                Ok(())
            };
            entries.push(last);

            let view = store.view();
            let mut named = Named::new(&view, 23, rng.below(4));
            let is_marked = named.number_of(rev).is_some();
            let mut each = entries.iter();
            let added = each.try_for_each(|&(rev, tombstone)| named.insert(rev, tombstone));
            assert_eq!(added.and_then(|()| named.check()), expected);
            if expected.is_ok() {
                let found = named.into_records();
                let has = |(rev, _): &(Rev, bool)| found.contains(view.info(*rev).unwrap().place);
                assert!(entries.iter().all(has) && found.len() == entries.len());
            }
            verdicts.insert((is_marked, expected.map_err(|why| why == lacking(rev))));
        }
        assert_eq!(verdicts.len(), 6, "{verdicts:?}");
    }
}
