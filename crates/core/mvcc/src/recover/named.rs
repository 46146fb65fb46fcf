//! Checks that each entry of an index file names a record of the store, and collects these records.
//!
//! Entries come in the order of their keys, so a search for each record would miss the cache. Most
//! are the first change of a recent revision. These are only marked, by their revision, and are
//! compared with the records in one pass at the end.

use tenet_base::cores::Cores;
use tenet_store::{Place, RecordGroup, RecordSet, Rev, View};

/// Revisions that can be marked, for each record of the store. So marks take at most two bytes for it.
const REVISIONS_PER_RECORD: u64 = 8;

/// Which revisions have a mark.
#[derive(Clone, Copy)]
pub(super) struct Numbering<'a> {
    view: &'a View,
    /// The revision of the first mark. Those of the following marks descend.
    newest: i64,
    marks: u32,
}

impl<'a> Numbering<'a> {
    /// For an index up to revision `newest`, which is positive, of a store with so many records.
    pub(super) fn new(view: &'a View, newest: i64, records: u64) -> Self {
        let marks = (records * REVISIONS_PER_RECORD).min(newest as u64);
        let marks = u32::try_from(marks).unwrap_or(u32::MAX);
        Numbering {
            view,
            newest,
            marks,
        }
    }

    /// The number of the mark of a revision, if it has one.
    #[inline]
    fn number_of(self, rev: Rev) -> Option<u32> {
        let number = u32::try_from(self.newest - rev.main).ok();
        number.filter(|number| rev.sub == 0 && *number < self.marks)
    }

    fn rev_of(self, number: u32) -> Rev {
        Rev::new(self.newest - i64::from(number), 0)
    }
}

/// What some entries name.
#[derive(Default)]
pub(super) struct Names {
    /// The numbers of marks, and those of them that are named as tombstones.
    marked: Vec<u32>,
    marked_tombstones: Vec<u32>,
    /// The records without a mark, whether each is named as a tombstone, and its place.
    searched: Vec<Rev>,
    as_tombstones: Vec<bool>,
    places: Vec<Place>,
}

impl Names {
    pub(super) fn with_capacity(entries: usize) -> Names {
        Names {
            marked: Vec::with_capacity(entries),
            ..Names::default()
        }
    }

    /// Adds what an entry names.
    #[inline]
    pub(super) fn push(
        &mut self,
        numbering: Numbering<'_>,
        rev: Rev,
        tombstone: bool,
    ) -> Result<(), String> {
        let Some(number) = numbering.number_of(rev) else {
            return self.push_unmarked(numbering.newest, rev, tombstone);
        };
        self.marked.push(number);
        if tombstone {
            self.marked_tombstones.push(number);
        }
        Ok(())
    }

    fn push_unmarked(&mut self, newest: i64, rev: Rev, tombstone: bool) -> Result<(), String> {
        if rev.main > newest {
            return Err(format!("entry {rev} is above revision {newest}"));
        }
        self.searched.push(rev);
        self.as_tombstones.push(tombstone);
        Ok(())
    }

    /// Finds the records without a mark, after the last entry.
    pub(super) fn search(&mut self, numbering: Numbering<'_>) -> Result<(), String> {
        self.places.reserve(self.searched.len());
        for (place, rev) in numbering.view.places(&self.searched).zip(&self.searched) {
            self.places.push(place.ok_or_else(|| lacking(*rev))?);
        }
        Ok(())
    }
}

/// A bit for each mark.
struct Marks(Vec<u64>);

impl Marks {
    fn new(len: u32) -> Marks {
        Marks(vec![0; len.div_ceil(64) as usize])
    }

    #[inline]
    fn contains(&self, number: u32) -> bool {
        self.0[number as usize / 64] >> (number % 64) & 1 != 0
    }

    /// Whether any is set in the words of these numbers and of those between them.
    fn has_any_near(&self, low: u32, high: u32) -> bool {
        let words = &self.0[low as usize / 64..=high as usize / 64];
        words.iter().any(|word| *word != 0)
    }

    /// Sets marks, up to the first that was set before. The loop is short, so that its cache misses overlap.
    fn set(&mut self, numbers: &[u32]) -> Result<(), u32> {
        let words = &mut self.0[..];
        for &number in numbers {
            let (word, bit) = (&mut words[number as usize / 64], 1 << (number % 64));
            if *word & bit != 0 {
                return Err(number);
            }
            *word |= bit;
        }
        Ok(())
    }
}

/// Some records of the index: by their mark, or else by their place.
struct Subset {
    marked: Marks,
    found: RecordSet,
}

impl Subset {
    fn new(numbering: Numbering<'_>) -> Subset {
        Subset {
            marked: Marks::new(numbering.marks),
            found: RecordSet::default(),
        }
    }

    /// The bits of those that are in a group.
    fn among(&self, group: &RecordGroup<'_>, numbering: Numbering<'_>) -> u64 {
        if let [Some(high), Some(low)] = group.bounds().map(|rev| numbering.number_of(rev)) {
            // Most groups have no tombstones.
            let has_any = self.marked.has_any_near(low, high);
            let is_marked =
                |main| has_any && self.marked.contains((numbering.newest - main) as u32);
            if let Some(bits) = group.bits_by_main(is_marked) {
                return bits;
            }
        }
        group.bits(|rev, place| match numbering.number_of(rev) {
            Some(number) => self.marked.contains(number),
            None => self.found.contains(place),
        })
    }
}

/// The records that an index names.
pub(super) struct Named<'a> {
    numbering: Numbering<'a>,
    all: Subset,
    tombstones: Subset,
    entries: u64,
}

impl<'a> Named<'a> {
    pub(super) fn new(numbering: Numbering<'a>) -> Self {
        Named {
            numbering,
            all: Subset::new(numbering),
            tombstones: Subset::new(numbering),
            entries: 0,
        }
    }

    /// How many were added.
    pub(super) fn entries(&self) -> u64 {
        self.entries
    }

    /// Adds what some entries name. No record may be named twice.
    pub(super) fn add(&mut self, names: &Names) -> Result<(), String> {
        let set = self.all.marked.set(&names.marked);
        let set = set.and_then(|()| self.tombstones.marked.set(&names.marked_tombstones));
        set.map_err(|number| mismatch(self.numbering.rev_of(number)))?;
        for (at, &place) in names.places.iter().enumerate() {
            if !self.all.found.insert(place) {
                return Err(mismatch(names.searched[at]));
            }
            if names.as_tombstones[at] {
                self.tombstones.found.insert(place);
            }
        }
        self.entries += (names.marked.len() + names.searched.len()) as u64;
        Ok(())
    }

    /// Compares all that was added with the records, of which so many are `behind` the index.
    pub(super) fn check(&mut self, behind: u64, cores: &dyn Cores) -> Result<(), String> {
        let numbering = self.numbering;
        let found = numbering.view.select(cores, |group| self.live_among(group));
        self.all.found = found.map_err(mismatch)?;
        // No two entries name the same record, so the count tells whether each has one.
        if self.all.found.len() as u64 == self.entries + behind {
            return Ok(());
        }
        let marked = (0..numbering.marks).filter(|number| self.all.marked.contains(*number));
        let mut revs = marked.map(|number| numbering.rev_of(number));
        let left = revs.find(|rev| numbering.view.info(*rev).is_none());
        Err(lacking(left.expect("entries without a mark were searched")))
    }

    /// The bits of the records that are named, or newer than the index. The error is the oldest one that is
    /// named as a tombstone but is none, or the reverse.
    fn live_among(&self, group: &RecordGroup<'_>) -> Result<u64, Rev> {
        let numbering = self.numbering;
        let is_newer = |rev: Rev| rev.main > numbering.newest;
        let newer = match group.bounds().map(is_newer) {
            [true, _] => return Ok(group.bits(|_, _| true)),
            [_, true] => group.bits(|rev, _| is_newer(rev)),
            _ => 0,
        };
        let named = self.all.among(group, numbering);
        let wrong = named & (group.tombstones() ^ self.tombstones.among(group, numbering));
        if wrong != 0 {
            return Err(group.rev(wrong.trailing_zeros()));
        }
        Ok(named | newer)
    }

    /// The records, and all that are newer than the index, after [`Named::check`].
    pub(super) fn into_records(self) -> RecordSet {
        self.all.found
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
    use tenet_base::cores::OneCore;
    use tenet_base::world::SplitMix64;
    use tenet_store::Store;

    /// Entries that are marked and entries that are searched, right ones and wrong ones.
    #[test]
    fn entries_are_judged_as_by_a_list_of_the_records() {
        let mut rng = SplitMix64::new(1);
        let mut verdicts = std::collections::BTreeSet::new();
        for _ in 0..3_000 {
            let mut pick = |all: [u64; 3]| all[rng.below(3) as usize];
            let (newest, subs) = (pick([23, 65, 200]) as i64, pick([1, 1, 2]) as u32);
            let (per_tombstone, per_record) = (pick([4, 4, 200]), pick([1, 2, 2]));
            let all = (2..=newest).flat_map(|main| (0..subs).map(move |sub| Rev::new(main, sub)));
            let all = Vec::from_iter(all.map(|rev| (rev, rng.below(per_tombstone) == 0)));
            let records =
                Vec::from_iter(all.iter().copied().filter(|_| rng.below(per_record) == 0));
            let later = (1..=rng.below(70) as i64).map(|nth| (Rev::new(newest + nth, 0), nth == 2));
            let later = Vec::from_iter(later);
            let mut store = Store::default();
            for &(rev, tombstone) in records.iter().chain(&later) {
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
            let numbering = Numbering::new(&view, newest, rng.below(newest as u64 / 5));
            let mut named = Named::new(numbering);
            let is_marked = numbering.number_of(rev).is_some();
            let added = entries.chunks(3).try_for_each(|chunk| {
                let mut names = Names::default();
                for &(rev, tombstone) in chunk {
                    names.push(numbering, rev, tombstone)?;
                }
                names.search(numbering)?;
                named.add(&names)
            });
            let checked = added.and_then(|()| named.check(later.len() as u64, &OneCore));
            assert_eq!(checked, expected);
            if expected.is_ok() {
                entries.extend(later);
                let found = named.into_records();
                let has = |(rev, _): &(Rev, bool)| found.contains(view.info(*rev).unwrap().place);
                assert!(entries.iter().all(has) && found.len() == entries.len());
            }
            verdicts.insert((is_marked, expected.map_err(|why| why == lacking(rev))));
        }
        assert_eq!(verdicts.len(), 6, "{verdicts:?}");
    }
}
