//! Reads the records that are newer than the index file, and sorts their entries into runs.
//!
//! Each run is made of neighbouring records, on any core.

use super::damaged;
use super::entries::is_possible;
use super::run::{Run, Unsorted};
use crate::import::is_mark;
use crate::index::Entry;
use crate::record;
use tenet_base::cores::{Cores, map_in_order};
use tenet_base::disk::FilePath;
use tenet_base::limits::START_RUNS_MAX;
use tenet_store::{ReadError, Record, Rev, View};

/// The records behind an index file.
pub(super) struct Behind<'a> {
    pub(super) view: &'a View,
    /// The index file, for errors.
    pub(super) path: &'a FilePath,
    pub(super) index_revision: i64,
    pub(super) cut_revision: i64,
}

impl Behind<'_> {
    /// Reads and sorts all. Also returns their number.
    pub(super) fn runs(&self, cores: &dyn Cores) -> Result<(Vec<Run>, u64), ReadError> {
        let from = Rev::new(self.index_revision.saturating_add(1), 0);
        let count = self.view.scan_infos(from).count();
        let per_run = count.div_ceil(START_RUNS_MAX).max(1);
        let firsts = self.view.scan_infos(from).step_by(per_run);
        let mut runs = Vec::new();
        map_in_order(
            cores,
            firsts,
            |first| self.read(first.rev, per_run),
            |run| run.map(|run| runs.push(run)),
        )?;
        Ok((runs, count as u64))
    }

    fn read(&self, first: Rev, count_max: usize) -> Result<Run, ReadError> {
        let mut unsorted = Unsorted::with_capacity(count_max);
        for found in self.view.scan(first).take(count_max) {
            let found = found?;
            let wrong = |what| damaged(self.path, 0, format!("record {} is {what}", found.rev));
            let (key, entry) = self.entry_of(&found).map_err(wrong)?;
            unsorted.push(key, entry);
        }
        Ok(unsorted.into_run())
    }

    /// The key and the entry of a record, or what it is instead.
    #[inline]
    fn entry_of<'a>(&self, found: &'a Record) -> Result<(&'a [u8], Entry), String> {
        let parts = record::parse(&found.data).ok_or("not a key-value")?;
        let (rev, numbers) = (found.rev, parts.numbers);
        if rev.main > self.cut_revision {
            return Err(format!("above revision {} of the cut", self.cut_revision));
        }
        if found.tombstone || is_mark(&parts) {
            return Ok((parts.key, Entry::new(rev, 0, 0, found.tombstone)));
        }
        let entry = Entry::new(rev, numbers.create, numbers.version, false);
        if numbers.modified != rev.main || entry.version == 0 || !is_possible(parts.key, &entry) {
            return Err(format!(
                "version {} of a key created at {} and modified at {}, which is impossible",
                numbers.version, numbers.create, numbers.modified
            ));
        }
        Ok((parts.key, entry))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Numbers;
    use tenet_base::cores::OneCore;
    use tenet_store::Store;

    #[test]
    fn a_record_that_no_history_has_is_refused() {
        for ([create, modified, version], cut_revision, refusal) in [
            ([3, 5, 2], 5, None),
            ([3, 5, 2], 4, Some("above revision 4 of the cut")),
            ([3, 4, 2], 5, Some("impossible")),
            ([6, 5, 2], 5, Some("impossible")),
            ([i64::MIN, 5, 2], 5, Some("impossible")),
            ([3, 5, 0], 5, Some("impossible")),
        ] {
            let numbers = Numbers {
                create,
                modified,
                version,
                lease: 0,
            };
            let mut store = Store::default();
            store.append(Rev::new(5, 0), false, |out| {
                record::encode(out, b"k", b"v", &numbers)
            });
            let behind = Behind {
                view: &store.view(),
                path: &FilePath::new("index"),
                index_revision: 3,
                cut_revision,
            };
            match (behind.runs(&OneCore).map(|(_, count)| count), refusal) {
                (Err(error), Some(why)) => assert!(error.to_string().contains(why), "{error}"),
                found => assert_eq!(found, (Ok(1), None)),
            }
        }
    }
}
