//! Copies of the records that are read again and again, which spare a call of the system each time.
//!
//! A record is kept when it comes from its file a second time, so that a pass over many records pushes
//! none out of the rings. The oldest copies are overwritten; one that is still in demand comes back at
//! its next read.
//!
//! Invariants: the memory has a fixed bound; a reader never waits for another; a copy is returned
//! only for its own revision and checksum. Nothing has to be removed, since a record never changes.
//!
//! It knows nothing of segments, nor whether a record still exists.

use crate::{ReadError, RecordInfo, Rev};
use bytes::Bytes;
use std::fmt;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};
use tenet_base::Rng as _;
use tenet_base::limits::HOT_BYTES_MAX;
use tenet_base::world::SplitMix64;

/// Largest record that is cached. A longer one takes more time to send than to read.
const HOT_RECORD_BYTES_MAX: usize = 8 * 1024;
/// Records whose last read is remembered, at 8 bytes each.
const HOT_RECORDS_MAX: usize = 256 * 1024;

/// Parts with a lock each.
const SHARDS: usize = 64;
const RING_BYTES: usize = HOT_BYTES_MAX / SHARDS;
/// Slots of a bucket, which fill a cache line.
const WAYS: usize = 8;
const BUCKETS: usize = HOT_RECORDS_MAX / SHARDS / WAYS;
/// The revision and the checksum in front of each copy.
const HEADER_BYTES: usize = 16;
const TAG_BITS: u32 = 16;

const _: () = assert!(HEADER_BYTES + HOT_RECORD_BYTES_MAX <= RING_BYTES);

/// The copies of a store. A clone shares them.
#[derive(Clone)]
pub(crate) struct HotRecords(Arc<[Mutex<Shard>]>);

impl HotRecords {
    /// The bytes of a record: a copy, or else the result of `read_file`, which checks them.
    ///
    /// A read that fails does not count, since a get of a cold record begins with one.
    ///
    /// # Panics
    /// If the copy is [damaged](crate::Record::verify).
    pub(crate) fn read(
        &self,
        record: RecordInfo,
        read_file: impl FnOnce() -> Result<Bytes, ReadError>,
    ) -> Result<Bytes, ReadError> {
        if record.len > HOT_RECORD_BYTES_MAX {
            return read_file();
        }
        let (address, header) = (Address::of(record.rev), header(record));
        let shard = self.try_lock(address);
        if let Some(copy) = shard.and_then(|mut shard| shard.find(address, &header, record.len)) {
            let record = record.with_data(copy);
            record.verify();
            return Ok(record.data);
        }
        let data = read_file()?;
        if let Some(mut shard) = self.try_lock(address) {
            shard.offer(address, &header, &data);
        }
        Ok(data)
    }

    /// The applier reads too, and must not wait for a thread that has lost its core.
    fn try_lock(&self, address: Address) -> Option<MutexGuard<'_, Shard>> {
        self.0[address.shard].try_lock().ok()
    }
}

impl Default for HotRecords {
    fn default() -> Self {
        HotRecords((0..SHARDS).map(|_| Mutex::default()).collect())
    }
}

impl fmt::Debug for HotRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HotRecords").finish_non_exhaustive()
    }
}

fn header(record: RecordInfo) -> [u8; HEADER_BYTES] {
    let mut header = [0; HEADER_BYTES];
    header[..8].copy_from_slice(&record.rev.main.to_le_bytes());
    header[8..12].copy_from_slice(&record.rev.sub.to_le_bytes());
    header[12..].copy_from_slice(&record.crc.to_le_bytes());
    header
}

/// Where the slot of a revision is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Address {
    shard: usize,
    bucket: usize,
    /// Tells most revisions of a bucket apart. Never 0, the tag of an unused slot.
    tag: u16,
}

impl Address {
    fn of(rev: Rev) -> Address {
        let mut hash = SplitMix64::new(rev.main as u64 ^ u64::from(rev.sub).reverse_bits());
        Address {
            shard: hash.below(SHARDS as u64) as usize,
            bucket: hash.below(BUCKETS as u64) as usize,
            tag: (hash.next_u64() as u16).max(1),
        }
    }
}

/// A tag, and the start of its copy in the stream of the ring, if it had one.
#[derive(Clone, Copy, Default)]
struct Slot(u64);

impl Slot {
    fn new(tag: u16, start: Option<u64>) -> Slot {
        Slot(start.map_or(0, |start| start + 1) << TAG_BITS | u64::from(tag))
    }

    fn tag(self) -> u16 {
        self.0 as u16
    }

    fn start(self) -> Option<u64> {
        (self.0 >> TAG_BITS).checked_sub(1)
    }
}

/// Slots, the one that was used last first.
#[derive(Clone, Default)]
#[repr(align(64))]
struct Bucket([Slot; WAYS]);

impl Bucket {
    /// The slot with a tag, which becomes the first.
    fn touch(&mut self, tag: u16) -> Option<&mut Slot> {
        let way = self.0.iter().position(|slot| slot.tag() == tag)?;
        Some(self.replace(way, self.0[way]))
    }

    /// Drops the slot at `way` for a new first one.
    fn replace(&mut self, way: usize, slot: Slot) -> &mut Slot {
        self.0.copy_within(..way, 1);
        self.0[0] = slot;
        &mut self.0[0]
    }
}

/// It takes no memory until it is used, and shares no cache line with another.
#[derive(Default)]
#[repr(align(64))]
struct Shard {
    buckets: Vec<Bucket>,
    ring: Ring,
}

impl Shard {
    fn find(&mut self, address: Address, header: &[u8], len: usize) -> Option<Bytes> {
        let slot = self.buckets.get_mut(address.bucket)?.touch(address.tag)?;
        let copy = self.ring.read(slot.start()?, header.len() + len)?;
        copy.strip_prefix(header).map(Bytes::copy_from_slice)
    }

    /// Keeps a copy if the address has a slot. If not, it gets the one that is unused the longest.
    fn offer(&mut self, address: Address, header: &[u8], data: &[u8]) {
        if self.buckets.is_empty() {
            self.buckets = vec![Bucket::default(); BUCKETS];
        }
        let bucket = &mut self.buckets[address.bucket];
        match bucket.touch(address.tag) {
            Some(slot) => *slot = Slot::new(address.tag, Some(self.ring.write(header, data))),
            None => _ = bucket.replace(WAYS - 1, Slot::new(address.tag, None)),
        }
    }
}

/// The last [`RING_BYTES`] of a stream of copies. No copy wraps around.
#[derive(Default)]
struct Ring {
    bytes: Vec<u8>,
    /// The length of the stream.
    end: u64,
}

impl Ring {
    /// Returns the start of the copy in the stream.
    fn write(&mut self, header: &[u8], data: &[u8]) -> u64 {
        let len = header.len() + data.len();
        if span(self.end, len).end > RING_BYTES {
            self.end = self.end.next_multiple_of(RING_BYTES as u64);
        }
        let span = span(self.end, len);
        if self.bytes.len() < span.end {
            self.bytes.reserve_exact(RING_BYTES - self.bytes.len());
            self.bytes.resize(span.end, 0);
        }
        let (front, back) = self.bytes[span].split_at_mut(header.len());
        front.copy_from_slice(header);
        back.copy_from_slice(data);
        let start = self.end;
        self.end += len as u64;
        start
    }

    /// The `len` bytes of the stream from `start` on, unless they are overwritten.
    fn read(&self, start: u64, len: usize) -> Option<&[u8]> {
        let is_whole = self.end - start <= RING_BYTES as u64;
        self.bytes.get(span(start, len)).filter(|_| is_whole)
    }
}

/// Where a part of the stream is in the ring.
fn span(start: u64, len: usize) -> Range<usize> {
    let start = (start % RING_BYTES as u64) as usize;
    start..start + len
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Place;
    use std::collections::BTreeMap;
    use tenet_base::crc;

    fn info(rev: Rev, data: &[u8]) -> RecordInfo {
        RecordInfo {
            rev,
            tombstone: false,
            len: data.len(),
            crc: crc::crc32c(data),
            place: Place {
                segment: 0,
                slot: 0,
            },
        }
    }

    /// Returns whether the record came from a copy.
    fn read(hot: &HotRecords, rev: Rev, data: &[u8]) -> bool {
        let mut is_copy = true;
        let found = hot.read(info(rev, data), || {
            is_copy = false;
            Ok(Bytes::copy_from_slice(data))
        });
        assert_eq!(found.unwrap(), data, "{rev}");
        is_copy
    }

    fn with_copy_of(rev: Rev, data: &[u8]) -> HotRecords {
        let hot = HotRecords::default();
        assert_eq!(
            [(); 3].map(|()| read(&hot, rev, data)),
            [false, false, true]
        );
        hot
    }

    fn held_bytes(hot: &HotRecords) -> usize {
        let shards = hot.0.iter().map(|shard| shard.lock().unwrap());
        shards.map(|shard| shard.ring.bytes.capacity()).sum()
    }

    fn in_one_shard(revs: impl Iterator<Item = Rev>) -> impl Iterator<Item = Rev> {
        revs.filter(|rev| Address::of(*rev).shard == 0)
    }

    #[test]
    fn a_record_is_kept_at_its_second_read_unless_it_is_long() {
        let (long, rev) = (HOT_RECORD_BYTES_MAX, Rev::new(5, 1));
        for (len, is_kept) in [(0, true), (300, true), (long, true), (long + 1, false)] {
            let hot = HotRecords::default();
            let reads = [(); 4].map(|()| read(&hot, rev, &vec![7; len]));
            assert_eq!(reads, [false, false, is_kept, is_kept], "{len}");
        }
    }

    #[test]
    fn records_that_fit_are_found_however_their_revisions_are_spread() {
        let count = HOT_RECORDS_MAX as i64 / 4;
        let spreads: [fn(i64) -> Rev; 4] = [
            |at| Rev::new(at, 0),
            |at| Rev::new(at << 12, 0),
            |at| Rev::new(at / 128, at as u32 % 128),
            |at| Rev::new(9, at as u32),
        ];
        for (number, spread) in spreads.into_iter().enumerate() {
            let hot = HotRecords::default();
            let pass = |()| {
                (0..count)
                    .filter(|at| read(&hot, spread(*at), b"v"))
                    .count()
            };
            let [.., found] = [(); 3].map(pass);
            assert!(found as i64 > count * 99 / 100, "{number}: {found}");
        }
    }

    #[test]
    fn a_long_pass_pushes_out_no_record_that_is_in_demand() {
        let (hot, popular) = (HotRecords::default(), Rev::new(1, 0));
        for main in 2..3 * HOT_RECORDS_MAX as i64 {
            assert_eq!(read(&hot, popular, b"popular"), main > 3);
            read(&hot, Rev::new(main, 0), &[7; 300]);
        }
    }

    /// The rings wrap many times, with records that look like the header of another.
    #[test]
    fn a_copy_is_whole_or_gone_and_the_memory_has_its_bound() {
        let mut rng = SplitMix64::new(1);
        let revs = Vec::from_iter(in_one_shard((1..).map(|main| Rev::new(main, 0))).take(300));
        let records = Vec::from_iter(revs.iter().map(|_| {
            let other = header(info(revs[rng.below(300) as usize], b""));
            other.repeat(rng.below((HOT_RECORD_BYTES_MAX / HEADER_BYTES) as u64) as usize)
        }));
        let hot = HotRecords::default();
        let reads = (0..50_000).map(|_| rng.below(300) as usize);
        let found = reads.filter(|at| read(&hot, revs[*at], &records[*at]));
        assert!((10_000..30_000).contains(&found.count()));
        assert_eq!(held_bytes(&hot), RING_BYTES);
    }

    #[test]
    fn revisions_that_share_a_slot_do_not_get_each_others_copy() {
        let (mut seen, mut rng) = (BTreeMap::new(), SplitMix64::new(1));
        let mut shared = std::iter::repeat_with(|| {
            let rev = Rev::new(rng.below(1 << 40) as i64, rng.below(100) as u32);
            Some((seen.insert(Address::of(rev), rev)?, rev))
        });
        let (one, other) = shared.find_map(|pair| pair).unwrap();
        assert!(!read(&with_copy_of(one, b"v"), other, b"v"));
        let [first, second] = [0, 1].map(|sub| header(info(Rev::new(5, sub), b"v")));
        assert_ne!(first, second);
    }

    #[test]
    fn other_bytes_at_the_same_revision_are_not_taken_for_damage() {
        let rev = Rev::new(5, 0);
        assert!(!read(&with_copy_of(rev, b"one"), rev, b"two"));
    }

    #[test]
    #[should_panic(expected = "the memory of this process is damaged")]
    fn a_damaged_copy_ends_the_process() {
        let rev = Rev::new(5, 0);
        let hot = with_copy_of(rev, b"v");
        hot.try_lock(Address::of(rev)).unwrap().ring.bytes[HEADER_BYTES] ^= 1;
        read(&hot, rev, b"v");
    }

    #[test]
    fn a_reader_does_not_wait_for_another() {
        let rev = Rev::new(5, 0);
        let hot = with_copy_of(rev, b"v");
        let other = hot.try_lock(Address::of(rev));
        assert!(!read(&hot, rev, b"v"));
        drop(other);
        assert!(read(&hot, rev, b"v"));
    }
}
