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

/// The records that an index names.
pub(super) struct Named<'a> {
    view: &'a View,
    /// The revision of the first mark. Those of the following marks descend.
    newest: i64,
    marks: Vec<u8>,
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
            found: RecordSet::default(),
            tombstones: RecordSet::default(),
            last_found: None,
        }
    }

    /// The byte with the mark of a revision and the shift in it, if it can be marked.
    #[inline]
    fn mark_of(&mut self, rev: Rev) -> Option<(&mut u8, usize)> {
        let at = usize::try_from(self.newest - rev.main).ok();
        let at = at.filter(|_| rev.sub == 0)?;
        let byte = self.marks.get_mut(at / MARKS_PER_BYTE)?;
        Some((byte, 2 * (at % MARKS_PER_BYTE)))
    }

    /// Adds what an entry names.
    #[inline]
    pub(super) fn insert(&mut self, rev: Rev, tombstone: bool) -> Result<(), String> {
        let Some((byte, shift)) = self.mark_of(rev) else {
            return self.search(rev, tombstone);
        };
        if *byte >> shift & NAMED != 0 {
            return Err(mismatch(rev));
        }
        *byte |= (NAMED | (TOMBSTONE * u8::from(tombstone))) << shift;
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
        self.view.scan_infos(Rev::MIN).try_for_each(|record| {
            let tombstone = match self.mark_of(record.rev) {
                Some((byte, shift)) if *byte >> shift & NAMED != 0 => {
                    let tombstone = *byte >> shift & TOMBSTONE != 0;
                    *byte &= !((NAMED | TOMBSTONE) << shift);
                    self.found.insert(record.place);
                    tombstone
                }
                Some(_) => return Ok(()),
                None => match self.found.contains(record.place) {
                    true => self.tombstones.contains(record.place),
                    false => return Ok(()),
                },
            };
            let matches = tombstone == record.tombstone;
            matches.then_some(()).ok_or_else(|| mismatch(record.rev))
        })?;
        let Some(left) = self.marks.iter().position(|byte| *byte != 0) else {
            return Ok(());
        };
        let at = left * MARKS_PER_BYTE + self.marks[left].trailing_zeros() as usize / 2;
        Err(lacking(Rev::new(self.newest - at as i64, 0)))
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
            let is_marked = named.mark_of(rev).is_some();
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
