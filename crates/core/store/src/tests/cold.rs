//! What a view reads from a file that is not in the page cache.

use crate::directory::DirectoryBuilder;
use crate::file::HEADER_BYTES;
use crate::segment::{Segment, Stored};
use crate::view::Placed;
use crate::{ReadError, ReadMode, Rev, View};
use bytes::Bytes;
use std::sync::{Arc, Mutex};
use tenet_base::crc;
use tenet_base::disk::{DiskError, FilePath, FileReader};

/// The main revision of the record with a wrong checksum.
pub(crate) const DAMAGED: i64 = 900;

/// An endless file that is never cached.
#[derive(Debug, Default)]
pub(crate) struct Counted {
    /// The offsets of reads that were begun without waiting, and not repeated yet.
    begun: Mutex<Vec<u64>>,
    /// The length of each read that has waited, and how many others were under way.
    pub(crate) waited: Mutex<Vec<(usize, usize)>>,
}

impl Counted {
    /// The lengths of the reads, the longest first.
    pub(crate) fn lens(&self) -> Vec<usize> {
        let mut lens = Vec::from_iter(self.waited.lock().unwrap().iter().map(|read| read.0));
        lens.sort_by(|one, next| next.cmp(one));
        lens
    }
}

fn content(offset: u64, len: usize) -> Bytes {
    (offset..).take(len).map(|at| (at % 251) as u8).collect()
}

impl FileReader for Counted {
    fn read(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let mut begun = self.begun.lock().unwrap();
        begun.retain(|other| *other != offset);
        self.waited.lock().unwrap().push((len, begun.len()));
        Ok(content(offset, len))
    }

    fn read_cached(&self, offset: u64, _: usize) -> Result<Option<Bytes>, DiskError> {
        self.begun.lock().unwrap().push(offset);
        Ok(None)
    }
}

/// Two segments with the revisions from 100 and from 600 on, 500 each.
pub(crate) fn stored(mut len: impl FnMut() -> usize) -> (View, Arc<Counted>) {
    let file = Arc::new(Counted::default());
    let sealed = [100, 600].map(|first| {
        let mut directory = DirectoryBuilder::default();
        for main in first..first + 500 {
            let (start, len) = (directory.end(), len());
            let crc = crc::crc32c(&content(HEADER_BYTES + start as u64, len));
            let crc = crc ^ u32::from(main == DAMAGED);
            directory.push(Rev::new(main, 0), false, start + len, crc);
        }
        let stored = Stored::new(FilePath::new("file"), Arc::clone(&file) as _);
        Placed::new(Segment::stored(directory.cut().unwrap(), stored), 0)
    });
    (View::of_sealed(sealed.into()), file)
}

/// As a get does: it first tries without waiting.
#[test]
fn a_record_in_demand_is_read_from_its_file_twice_for_all_views() {
    let ((view, file), rev) = (stored(|| 1_000), Rev::new(101, 0));
    let [first, second] = [(); 2].map(|()| {
        assert_eq!(view.read(rev, ReadMode::Cached), Err(ReadError::Cold));
        view.clone().read(rev, ReadMode::Blocking).unwrap()
    });
    assert_eq!(first, second);
    for mode in [ReadMode::Cached, ReadMode::Blocking] {
        assert_eq!(view.clone().read(rev, mode).unwrap(), first);
    }
    assert_eq!(file.lens(), [1_000; 2]);
}

#[test]
fn the_copy_of_a_damaged_record_is_not_given_out() {
    let ((view, _), rev) = (stored(|| 1_000), Rev::new(101, 0));
    for mode in [ReadMode::Blocking, ReadMode::Blocking, ReadMode::Cached] {
        view.read(rev, mode).unwrap();
    }
    view.sealed[0].segment.mark_damaged(1..2);
    let error = view.read(rev, ReadMode::Blocking).unwrap_err();
    assert!(error.to_string().contains("was found damaged"), "{error}");
}

#[test]
fn a_scan_between_two_revisions_reads_no_other_record() {
    for (first, last, reads) in [
        (105, 105, vec![1_000]),
        (105, 104, vec![]),
        (590, 599, vec![10_000]),
        (590, 602, vec![10_000, 3_000]),
        (100, 399, vec![262_000, 38_000]),
    ] {
        let (view, file) = stored(|| 1_000);
        let scan = view.scan_between(Rev::new(first, 0), Rev::new(last, 0), ReadMode::Blocking);
        assert!(scan.map(|record| record.unwrap().rev.main).eq(first..=last));
        assert_eq!(file.lens(), reads);
    }
}
