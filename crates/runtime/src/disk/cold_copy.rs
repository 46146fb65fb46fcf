//! Tells whether a new segment of the store is a copy of values that were not in the page cache.
//!
//! Such a copy must not stay there: a rewrite of a large store would push out the values that are in use.
//! The thread that writes a segment also reads its sources, so the kernel's counts for that thread tell
//! where they came from. Without these counts no segment is cold.

use tenet_base::disk::FilePath;

/// Fewer bytes than these may be the file system's own reads.
const FETCHED_BYTES_MIN: u64 = 256 * 1024;

/// A segment that the calling thread writes.
#[derive(Debug)]
pub(super) struct NewSegment {
    path: FilePath,
    before: Counts,
}

impl NewSegment {
    /// `None` for other files.
    pub(super) fn begin(path: &FilePath) -> Option<NewSegment> {
        let path = super::is_store_segment(path.name()).then(|| path.clone())?;
        let before = Counts::of_thread()?;
        Some(NewSegment { path, before })
    }

    /// Whether it is the file at `path`, and is cold so far.
    pub(super) fn is_cold(&self, path: &FilePath) -> bool {
        self.path == *path
            && Counts::of_thread().is_some_and(|now| now.since(self.before).is_cold())
    }
}

#[derive(Clone, Copy, Debug)]
struct Counts {
    written_bytes: u64,
    read_bytes: u64,
    /// What came from a disk, including what was read ahead.
    fetched_bytes: u64,
}

/// Reads the counters of this thread's I/O, and returns what finds one by its name.
pub(super) fn io_counters() -> Option<impl Fn(&str) -> Option<u64>> {
    let text = std::fs::read_to_string("/proc/thread-self/io").ok()?;
    Some(move |name: &str| {
        text.lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")?.parse().ok())
    })
}

impl Counts {
    fn of_thread() -> Option<Counts> {
        let count = io_counters()?;
        Some(Counts {
            written_bytes: count("wchar")?,
            read_bytes: count("rchar")?,
            fetched_bytes: count("read_bytes")?,
        })
    }

    fn since(self, before: Counts) -> Counts {
        Counts {
            written_bytes: self.written_bytes.saturating_sub(before.written_bytes),
            read_bytes: self.read_bytes.saturating_sub(before.read_bytes),
            fetched_bytes: self.fetched_bytes.saturating_sub(before.fetched_bytes),
        }
    }

    /// Released records are read too, and may be all that was fetched. So what was cached counts as well.
    fn is_cold(self) -> bool {
        let fetched_bytes = self.fetched_bytes.min(self.read_bytes);
        let half_bytes = self.written_bytes / 2;
        fetched_bytes > half_bytes.max(FETCHED_BYTES_MIN)
            && self.read_bytes - fetched_bytes < half_bytes
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::disk::tests::dir_on_disk;
    use crate::disk::{RealDisk, Roots};
    use rustix::fs::{Advice, fadvise};
    use std::sync::Arc;
    use tenet_base::disk::DiskView as _;

    /// Zero on a system that does not count them.
    pub(crate) fn fetched_bytes() -> usize {
        Counts::of_thread().map_or(0, |counts| counts.fetched_bytes as usize)
    }

    #[test]
    fn a_copy_stays_in_the_page_cache_if_its_source_was_there() {
        const BYTES: usize = 2 << 20;
        let dir = dir_on_disk();
        let (data_dir, wal_dir) = (dir.path().to_owned(), None);
        let mut disk = RealDisk::new(Roots { data_dir, wal_dir }, Arc::default(), true);
        let path = |number: u8| FilePath::new(&format!("{number:016x}.segment"));
        std::fs::write(dir.path().join(path(0).as_str()), vec![1; BYTES]).unwrap();
        let mut was_fetched = Vec::new();
        for number in 0..4 {
            let (from, to) = (path(number), path(number + 1));
            if number == 2 {
                fadvise(&disk.open[&from], 0, None, Advice::DontNeed).unwrap();
            }
            disk.create(to.clone(), 0).unwrap();
            let before = fetched_bytes();
            let values = disk.read_at(&from, 0, BYTES).unwrap();
            was_fetched.push(fetched_bytes() - before > BYTES / 2);
            disk.write(&to, 0, &values).unwrap();
            disk.sync_data(&to).unwrap();
        }
        // Not every system can evict a file, or counts what it fetches.
        let has_counts = std::fs::read("/proc/thread-self/io").is_ok();
        assert_eq!(Counts::of_thread().is_some(), has_counts);
        let is_evicted = was_fetched[2];
        assert_eq!(was_fetched, [false, false, is_evicted, is_evicted]);
    }

    #[test]
    fn a_segment_is_cold_if_most_of_it_must_have_come_from_the_disk() {
        for (case, kib, is_cold) in [
            ("a flush", [8_000, 0, 5_000], false),
            ("a small file", [4, 4, 64], false),
            ("cached values", [8_000, 9_000, 0], false),
            ("most of them cached", [8_000, 8_000, 3_000], false),
            ("cached among released ones", [1_000, 9_000, 8_000], false),
            ("few of them cached", [8_000, 9_000, 6_000], true),
            ("read ahead", [1_000, 1_000, 4_000], true),
        ] {
            let [written_bytes, read_bytes, fetched_bytes] = kib.map(|kib| kib * 1024);
            let counts = Counts {
                written_bytes,
                read_bytes,
                fetched_bytes,
            };
            assert_eq!(counts.is_cold(), is_cold, "{case}");
        }
    }
}
