//! Reads the records that are newer than the index file, and sorts their entries into runs.
//!
//! Each run is made of neighbouring files, on any core.

use super::damaged;
use super::entries::is_possible;
use super::run::{Run, Unsorted};
use crate::import::is_mark;
use crate::index::Entry;
use crate::record;
use tenet_base::cores::{Cores, map_in_order};
use tenet_base::disk::FilePath;
use tenet_store::{ReadError, Rev, Unindexed};

/// Parts in which a start sorts the records behind the index. Each thread holds the keys of one, uncompressed.
const START_RUNS_MAX: usize = 32;

/// The records behind an index file.
pub(super) struct Behind<'a> {
    pub(super) files: &'a [Unindexed<'a>],
    /// The index file, for errors.
    pub(super) path: &'a FilePath,
    pub(super) cut_revision: i64,
}

impl Behind<'_> {
    /// Reads and sorts all. Also returns their number.
    pub(super) fn runs(&self, cores: &dyn Cores) -> Result<(Vec<Run>, u64), ReadError> {
        let per_run = self.files.len().div_ceil(START_RUNS_MAX).max(1);
        let mut runs = Vec::new();
        map_in_order(
            cores,
            self.files.chunks(per_run),
            |files| self.read(files),
            |run| run.map(|run| runs.push(run)),
        )?;
        Ok((runs, records(self.files) as u64))
    }

    fn read(&self, files: &[Unindexed<'_>]) -> Result<Run, ReadError> {
        let mut unsorted = Unsorted::with_capacity(records(files));
        for file in files {
            file.visit(|rev, tombstone, record| {
                let wrong = |what| damaged(self.path, 0, format!("record {rev} is {what}"));
                let (key, entry) = self.entry_of(rev, tombstone, record).map_err(wrong)?;
                unsorted.push(key, entry);
                Ok(())
            })?;
        }
        Ok(unsorted.into_run())
    }

    /// The key and the entry of a record or its hint, or what it is instead.
    #[inline]
    fn entry_of<'a>(
        &self,
        rev: Rev,
        tombstone: bool,
        record: &'a [u8],
    ) -> Result<(&'a [u8], Entry), String> {
        let parts = record::parse(record).ok_or("not a key-value")?;
        let numbers = parts.numbers;
        if rev.main > self.cut_revision {
            return Err(format!("above revision {} of the cut", self.cut_revision));
        }
        if tombstone || is_mark(&parts) {
            return Ok((parts.key, Entry::new(rev, 0, 0, tombstone)));
        }
        let entry = Entry::new(rev, numbers.create, numbers.version, false);
        if numbers.modified != rev.main
            || entry.version == 0
            || !is_possible(parts.key.len(), &entry)
        {
            return Err(format!(
                "version {} of a key created at {} and modified at {}, which is impossible",
                numbers.version, numbers.create, numbers.modified
            ));
        }
        Ok((parts.key, entry))
    }
}

fn records(files: &[Unindexed<'_>]) -> usize {
    files.iter().map(Unindexed::records).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Numbers;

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
            let mut record = Vec::new();
            record::encode(&mut record, b"k", b"v", &numbers);
            let behind = Behind {
                files: &[],
                path: &FilePath::new("index"),
                cut_revision,
            };
            let [whole, by_hint] = [&record[..], record::hint(&record)]
                .map(|bytes| behind.entry_of(Rev::new(5, 0), false, bytes));
            assert_eq!(whole, by_hint);
            match (whole.map(|(_, entry)| entry.version), refusal) {
                (Err(error), Some(why)) => assert!(error.contains(why), "{error}"),
                found => assert_eq!(found, (Ok(2), None)),
            }
        }
    }
}
