//! Tests what the store asks of its disk when it reads.

use super::{Model, World, contents, dir, new_store, reopen, run, sides};
use crate::directory::DirectoryBuilder;
use crate::file::HEADER_BYTES;
use crate::segment::{PAGE_BYTES, Segment, Stored};
use crate::view::{Placed, ReadAhead};
use crate::{Rev, View, open};
use bytes::Bytes;
use std::cell::RefCell;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use tenet_base::disk::{DiskError, DiskView, FilePath, FileReader};
use tenet_base::memory_disk::MemoryDisk;
use tenet_base::world::SplitMix64;
use tenet_base::{Rng as _, crc};

/// A file whose pages can only be read once, in order, unless that was announced.
#[derive(Debug)]
struct Once {
    content: Bytes,
    announced: Vec<Range<u64>>,
    next_page: Mutex<u64>,
    /// Of all files.
    read_bytes: Arc<AtomicUsize>,
}

impl FileReader for Once {
    fn read(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let covers = |range: &Range<u64>| range.start <= offset && offset + len as u64 <= range.end;
        assert!(self.announced.iter().any(covers), "{len} at {offset}");
        Ok(self.content.slice(offset as usize..offset as usize + len))
    }

    fn read_cached(&self, _: u64, _: usize) -> Result<Option<Bytes>, DiskError> {
        Ok(None)
    }

    fn read_once(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let mut next_page = self.next_page.lock().unwrap();
        assert!(offset / PAGE_BYTES >= *next_page, "a page is read again");
        *next_page = (offset + len as u64).div_ceil(PAGE_BYTES);
        self.read_bytes.fetch_add(len, Ordering::Relaxed);
        Ok(self.content.slice(offset as usize..offset as usize + len))
    }
}

/// A disk on which a segment can be read only where that was announced, or else [`Once`].
struct Announced<'a> {
    disk: &'a MemoryDisk,
    ranges: RefCell<Vec<(FilePath, Range<u64>)>>,
}

impl DiskView for Announced<'_> {
    fn list(&self, dir: &FilePath) -> Result<Option<Vec<String>>, DiskError> {
        self.disk.list(dir)
    }

    fn len(&self, path: &FilePath) -> Result<Option<u64>, DiskError> {
        self.disk.len(path)
    }

    fn read_at(&self, path: &FilePath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        assert!(!path.as_str().ends_with(".segment"), "{path} is open");
        self.disk.read_at(path, offset, len)
    }

    fn open(&self, path: &FilePath) -> Result<Arc<dyn FileReader>, DiskError> {
        let len = self.disk.len(path)?.expect("there");
        let ranges = self.ranges.borrow();
        let own = ranges.iter().filter(|(file, _)| file == path);
        Ok(Arc::new(Once {
            announced: own.map(|(_, range)| range.clone()).collect(),
            content: self.disk.read_at(path, 0, len as usize)?,
            next_page: Mutex::default(),
            read_bytes: Arc::default(),
        }))
    }

    fn read_ahead(&self, path: &FilePath, offset: u64, len: u64) {
        let mut ranges = self.ranges.borrow_mut();
        ranges.push((path.clone(), offset..offset + len));
    }
}

#[test]
fn opening_announces_what_it_reads_of_segments_and_little_more() {
    let (mut store, mut disk) = (new_store(), MemoryDisk::default());
    let (flushes, records) = (50, 100);
    for main in (1 << 40..).take(flushes * records) {
        store.append(Rev::new(main, 0), false, |out| out.extend([7; 1_000]));
        if store.appended_since_index() == records as u64 {
            let job = store.flush(sides(&Model::new(), main, true));
            run(job, &mut store, &mut disk);
        }
    }
    let view = Announced {
        disk: &disk,
        ranges: RefCell::default(),
    };
    let opened = open(&view, &dir()).unwrap().store.unwrap();
    assert_eq!(opened.manifest.segments.len(), flushes);
    let ranges = view.ranges.take().into_iter();
    let bytes: u64 = ranges.map(|(_, range)| range.end - range.start).sum();
    assert!(bytes < (flushes * records * 10) as u64, "{bytes}");
}

#[test]
fn a_rewrite_reads_no_page_twice() {
    let mut world = World::new(3);
    // Many times what a job reads in one step.
    world.append(3_000);
    world.flush(true);
    world.release(2);
    world.flush(true);
    let view = Announced {
        disk: &world.disk,
        ranges: RefCell::default(),
    };
    world.store = reopen(&view).expect("flushed").0;
    assert!(world.rewrite() > 0);
    assert!(contents(&world.store.view()) == world.model);
}

/// Some segments with records of these lengths, and the bytes that were read from them.
fn stored(lens: Range<u64>) -> (View, Vec<Rev>, Arc<AtomicUsize>) {
    let (mut rng, read_bytes) = (SplitMix64::new(lens.end), Arc::default());
    let revs = Vec::from_iter((2..602).map(|main| Rev::new(main, 0)));
    let segment = |revs: &[Rev]| {
        let mut directory = DirectoryBuilder::default();
        let mut content = vec![0; HEADER_BYTES as usize];
        for rev in revs {
            let len = lens.start + rng.below(lens.end - lens.start);
            let record = Vec::from_iter((0..len).map(|_| rng.below(256) as u8));
            let end = directory.end() + record.len();
            directory.push(*rev, false, end, crc::crc32c(&record));
            content.extend(record);
        }
        let file = Once {
            content: content.into(),
            announced: Vec::new(),
            next_page: Mutex::default(),
            read_bytes: Arc::clone(&read_bytes),
        };
        let stored = Stored::new(FilePath::new("once"), Arc::new(file));
        Placed::new(Segment::stored(directory.cut().unwrap(), stored), 0)
    };
    let view = View::of_sealed(revs.chunks(140).map(segment).collect());
    (view, revs, read_bytes)
}

#[test]
fn unwanted_records_are_read_only_in_short_gaps() {
    // Of each so many one is wanted; then so many of the 600 are read, with the rest of their pages.
    for (each, read) in [(1, 600..=600), (3, 550..=599), (8, 75..=136), (300, 2..=3)] {
        let (view, mut revs, read_bytes) = stored(5_000..5_001);
        let mut scan = view.scan_once(Rev::MIN, ReadAhead::default());
        let found = std::iter::from_fn(|| scan.next_wanted(|info| info.rev.main % each == 0));
        revs.retain(|rev| rev.main % each == 0);
        assert_eq!(Vec::from_iter(found.map(|one| one.unwrap().rev)), revs);
        let records = read_bytes.load(Ordering::Relaxed) / 5_000;
        assert!(read.contains(&records), "{records} for one of {each}");
    }
}

#[test]
fn a_pass_in_parts_reads_each_byte_once() {
    let (view, revs, read_bytes) = stored(5_000..5_001);
    let mut ahead = ReadAhead::default();
    for part in revs.chunks(21) {
        let mut scan = view.scan_once(part[0], ahead);
        for rev in part {
            assert_eq!(scan.next().unwrap().unwrap().rev, *rev);
        }
        ahead = scan.pause();
    }
    assert_eq!(read_bytes.load(Ordering::Relaxed), revs.len() * 5_000);
}

/// The checksums tell whether the bytes are the right ones.
#[test]
fn blocks_of_any_length_and_distance_share_their_pages() {
    let mut rng = SplitMix64::new(1);
    for len_max in [50, 700, 3_000, 9_000] {
        let (view, ..) = stored(1..len_max);
        for (number, Placed { segment, .. }) in view.sealed.iter().enumerate() {
            let (mut at, mut before) = (0, None);
            while at < segment.directory().len() {
                let run = segment.run_of(at, rng.below(4 * len_max) as usize);
                let block = segment.block_once(run.clone(), before.as_ref()).unwrap();
                for at in run.clone() {
                    assert_eq!(segment.record_of(number, at, &block).err(), None);
                }
                (at, before) = (run.end + rng.below(3) as usize, Some(block));
            }
        }
    }
}
