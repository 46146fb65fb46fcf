//! Damaged, truncated and forged index files, and stores whose files do not belong together.

use crate::files::{flush, rewrite};
use bytes::Bytes;
use proptest::prelude::*;
use std::sync::Arc;
use tenet_base::cores::Cores;
use tenet_base::disk::{DiskError, DiskView, FilePath, FileReader};
use tenet_base::memory_disk::MemoryDisk;
use tenet_base::world::SplitMix64;
use tenet_base::{Index, LeaseId, Rng, Term};
use tenet_mvcc::{Mvcc, RangeResult};
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_store::ReadError;
use tenet_store::chunk::{Chunk, ChunkReader, ChunkWriter};

const MAGIC: [u8; 8] = *b"TENETIX\x01";
const HEAD: usize = 0;
const ENTRIES: usize = 1;
const END: usize = 2;

fn put(mvcc: &mut Mvcc, key: &str) {
    let mut txn = mvcc.begin();
    let key = Bytes::copy_from_slice(key.as_bytes());
    txn.put(&key, &Bytes::from_static(b"value"), LeaseId(3));
    txn.end();
}

/// A store with overwrites, a tombstone and a compaction.
fn store() -> Mvcc {
    let mut mvcc = Mvcc::default();
    for key in ["a/one", "a/two", "b", "a/one", "c"] {
        put(&mut mvcc, key);
    }
    mvcc.compact(4).expect("not compacted before");
    let mut txn = mvcc.begin();
    assert!(txn.delete(&Bytes::from_static(b"b")));
    txn.end();
    mvcc.publish(Index(9), Term(2));
    mvcc
}

fn everything() -> RangeRequest {
    RangeRequest {
        key: Bytes::from_static(&[0]),
        range_end: Bytes::from_static(&[0]),
        ..RangeRequest::default()
    }
}

fn flushed(mvcc: &mut Mvcc) -> MemoryDisk {
    let mut disk = MemoryDisk::default();
    flush(mvcc, &mut disk, true, |_| {});
    disk
}

/// A disk of a machine with four cores. The other tests of recovery have one.
struct FourCores<'a>(&'a MemoryDisk);

impl Cores for FourCores<'_> {
    fn helpers(&self) -> usize {
        3
    }

    fn together(&self, helpers: usize, help: &(dyn Fn() + Sync), own: &mut dyn FnMut()) {
        std::thread::scope(|scope| {
            (0..helpers).for_each(|_| drop(scope.spawn(help)));
            own();
        });
    }
}

impl DiskView for FourCores<'_> {
    fn list(&self, dir: &FilePath) -> Result<Option<Vec<String>>, DiskError> {
        self.0.list(dir)
    }

    fn len(&self, path: &FilePath) -> Result<Option<u64>, DiskError> {
        self.0.len(path)
    }

    fn read_at(&self, path: &FilePath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.0.read_at(path, offset, len)
    }

    fn open(&self, path: &FilePath) -> Result<Arc<dyn FileReader>, DiskError> {
        self.0.open(path)
    }

    fn cores(&self) -> &dyn Cores {
        self
    }
}

fn recover(disk: &MemoryDisk) -> Result<Mvcc, ReadError> {
    let disk = &FourCores(disk);
    let found = tenet_store::open(disk, &FilePath::new("store")).expect("intact files");
    Mvcc::recover(disk, found.store.expect("a store"))
}

fn index_path(disk: &MemoryDisk) -> FilePath {
    let mut paths = disk.paths();
    let index = paths.find(|path| path.as_str().ends_with(".index"));
    index.expect("an index").clone()
}

/// The bytes of the index of a flushed store.
fn stream(disk: &mut MemoryDisk) -> Vec<u8> {
    let path = index_path(disk);
    disk.contents(&path).expect("there").clone()
}

/// Recovers with another index file, whose length may differ.
fn recover_with(disk: &MemoryDisk, index: &[u8]) -> Result<Mvcc, ReadError> {
    let mut opened = tenet_store::open(disk, &FilePath::new("store")).expect("intact files");
    let mut disk = disk.clone();
    let path = index_path(&disk);
    *disk.contents(&path).expect("there") = index.to_vec();
    Mvcc::recover(&FourCores(&disk), opened.store.take().expect("a store"))
}

fn chunks(stream: &[u8]) -> Vec<Chunk> {
    let mut reader = ChunkReader::new(MAGIC);
    reader.push(stream);
    std::iter::from_fn(|| reader.next_chunk().expect("intact")).collect()
}

/// A stream with correct checksums, whatever the payloads are.
fn framed(chunks: &[(u8, Vec<u8>)]) -> Vec<u8> {
    let mut writer = ChunkWriter::new(MAGIC);
    let framed = chunks
        .iter()
        .map(|(kind, payload)| writer.frame(*kind, payload));
    framed.collect::<Vec<_>>().concat()
}

fn payloads(disk: &mut MemoryDisk) -> Vec<(u8, Vec<u8>)> {
    let chunks = chunks(&stream(disk));
    chunks
        .into_iter()
        .map(|chunk| (chunk.kind, chunk.payload.to_vec()))
        .collect()
}

/// Changes the store's index, and returns where and why it is rejected.
fn refused(change: impl FnOnce(&mut Vec<(u8, Vec<u8>)>)) -> (u64, String) {
    let mut disk = flushed(&mut store());
    let mut chunks = payloads(&mut disk);
    change(&mut chunks);
    match recover_with(&disk, &framed(&chunks)) {
        Err(ReadError::Damaged {
            path,
            offset,
            reason,
        }) => {
            assert_eq!(path, index_path(&disk));
            (offset, reason)
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_format_is_what_the_documentation_says() {
    let chunks = payloads(&mut flushed(&mut store()));
    let kinds: Vec<u8> = chunks.iter().map(|(kind, _)| *kind).collect();
    assert_eq!(kinds, [1, 2, 3]);
    let mut head = Vec::new();
    for number in [7i64, 4, 9, 2] {
        head.extend_from_slice(&number.to_le_bytes());
    }
    assert_eq!(chunks[HEAD].1, head);
    // a/one at 2 stays, since it is visible at 4.
    let mut index: Vec<u8> = Vec::new();
    index.extend_from_slice(b"\x00\x05a/one\x05\x00\x03\x02");
    index.extend_from_slice(b"\x05\x00\x02\x00\x00\x01");
    index.extend_from_slice(b"\x02\x03two\x03\x00\x00\x01");
    index.extend_from_slice(b"\x00\x01b\x07\x01");
    index.extend_from_slice(b"\x01\x00\x04\x00\x00\x01");
    index.extend_from_slice(b"\x00\x01c\x06\x00\x00\x01");
    assert_eq!(chunks[ENTRIES].1, index);
    assert_eq!(chunks[END].1, 6u64.to_le_bytes());
}

#[test]
fn every_cut_and_every_flipped_bit_of_an_index_is_seen() {
    let mut disk = flushed(&mut store());
    let stream = stream(&mut disk);
    assert!(recover_with(&disk, &stream).is_ok());
    for at in 0..stream.len() {
        assert!(recover_with(&disk, &stream[..at]).is_err(), "cut at {at}");
        for bit in 0..8 {
            let mut damaged = stream.clone();
            damaged[at] ^= 1 << bit;
            match recover_with(&disk, &damaged) {
                // A larger length is detected at the start of the chunk or at the end of the file.
                Err(ReadError::Damaged { offset, .. }) => assert!(offset <= at as u64),
                other => panic!("bit {bit} of byte {at}: {other:?}"),
            }
        }
    }
    let mut longer = stream;
    longer.push(0);
    assert!(recover_with(&disk, &longer).is_err());
}

#[test]
fn contents_that_contradict_each_other_are_refused() {
    let set_number = |chunks: &mut Vec<(u8, Vec<u8>)>, at: usize, number: i64| {
        chunks[HEAD].1[at * 8..at * 8 + 8].copy_from_slice(&number.to_le_bytes());
    };
    let (_, why) = refused(|chunks| chunks[ENTRIES].1[7] = 8);
    assert!(why.contains("is above revision 7"), "{why}");
    let (_, why) = refused(|chunks| set_number(chunks, 0, 9));
    assert!(why.contains("it is of revision 9"), "{why}");
    let (_, why) = refused(|chunks| set_number(chunks, 1, 8));
    assert_eq!(why, "revision 7 cannot be compacted at 8");
    let (_, why) = refused(|chunks| set_number(chunks, 1, -2));
    assert!(why.contains("compacted at -2"), "{why}");
    let (_, why) = refused(|chunks| set_number(chunks, 1, 5));
    assert!(why.contains("compacted at 5"), "{why}");

    // The first entry: its revision, its key.
    let (_, why) = refused(|chunks| chunks[ENTRIES].1[7] = 6);
    assert!(why.contains("does not match its record"), "{why}");
    let (_, why) = refused(|chunks| chunks[ENTRIES].1[0] = 1);
    assert!(why.contains("cannot be decoded"), "{why}");
    // The tombstone as a put.
    let tombstone = b"\x00\x01b\x07\x01";
    let found = |chunks: &[(u8, Vec<u8>)]| {
        let mut windows = chunks[ENTRIES].1.windows(5);
        windows
            .position(|window| window == tombstone)
            .expect("there")
    };
    let (_, why) = refused(|chunks| {
        let at = found(chunks);
        let put = *b"\x00\x01b\x07\x00\x00\x01";
        chunks[ENTRIES].1.splice(at..at + 5, put);
    });
    assert!(why.contains("does not match its record"), "{why}");
    // One entry repeated, and one missing.
    let (_, why) = refused(|chunks| {
        let first = chunks[ENTRIES].1[..11].to_vec();
        chunks[ENTRIES].1.splice(0..0, first);
    });
    assert!(why.contains("out of order"), "{why}");
    let (_, why) = refused(|chunks| {
        let at = found(chunks);
        chunks[ENTRIES].1.truncate(at);
    });
    assert!(
        why.contains("the end says 6 entries, but there are 3"),
        "{why}"
    );
    // Chunks in the wrong place.
    let (_, why) = refused(|chunks| chunks[ENTRIES].0 = 9);
    assert!(why.contains("kind 9 does not belong here"), "{why}");
    let (_, why) = refused(|chunks| chunks.swap(HEAD, ENTRIES));
    assert!(why.contains("does not belong here"), "{why}");
    let (_, why) = refused(|chunks| chunks.push((2, Vec::new())));
    assert!(why.contains("kind 2 does not belong here"), "{why}");
    let (_, why) = refused(|chunks| chunks[END].1.push(0));
    assert!(why.contains("too many"), "{why}");
}

/// Gives each entry of [`store`] a chunk of its own, and adds an empty one.
fn spread_entries(chunks: &mut Vec<(u8, Vec<u8>)>) {
    let entries: [&[u8]; 7] = [
        b"\x00\x05a/one\x05\x00\x03\x02",
        b"\x00\x05a/one\x02\x00\x00\x01",
        b"\x00\x05a/two\x03\x00\x00\x01",
        b"\x00\x01b\x07\x01",
        b"",
        b"\x00\x01b\x04\x00\x00\x01",
        b"\x00\x01c\x06\x00\x00\x01",
    ];
    chunks.splice(ENTRIES..END, entries.map(|entry| (2, entry.to_vec())));
}

#[test]
fn the_history_of_a_key_goes_on_in_the_next_chunk() {
    let mut mvcc = store();
    let mut disk = flushed(&mut mvcc);
    let mut chunks = payloads(&mut disk);
    spread_entries(&mut chunks);
    let recovered = recover_with(&disk, &framed(&chunks)).expect("intact");
    assert_eq!(history_after_puts(mvcc), history_after_puts(recovered));
}

#[test]
fn chunks_that_contradict_each_other_are_refused() {
    for (swapped, rev) in [([0, 1], "5.0"), ([1, 2], "2.0"), ([3, 5], "7.0")] {
        let (_, why) = refused(|chunks| {
            spread_entries(chunks);
            chunks[ENTRIES..].swap(swapped[0], swapped[1]);
        });
        assert_eq!(why, format!("entry {rev} is out of order"));
    }
    // The last entry names the record of the first.
    let (_, why) = refused(|chunks| {
        spread_entries(chunks);
        chunks[ENTRIES + 6].1[3] = 5;
    });
    assert_eq!(why, "entry 5.0 does not match its record");
}

#[test]
fn a_start_reads_no_long_value_behind_the_index() {
    let mut mvcc = store();
    let mut disk = flushed(&mut mvcc);
    // More files than runs.
    for number in 0..70 {
        let mut txn = mvcc.begin();
        txn.put(&"b".into(), &vec![b'#'; 3_000].into(), LeaseId(3));
        txn.put(&(number % 9).to_string().into(), &Bytes::new(), LeaseId(3));
        txn.end();
        delete(&mut mvcc, "b");
        mvcc.publish(Index(10), Term(2));
        flush(&mut mvcc, &mut disk, false, |_| {});
    }
    let recovered = recover(&disk).expect("intact");
    assert_eq!(history_after_puts(recovered), history_after_puts(mvcc));

    let last = |ending| {
        let paths = disk.paths().filter(|path| path.as_str().ends_with(ending));
        paths.last().expect("there").clone()
    };
    let (segment, hints) = (last(".segment"), last(".hints"));
    disk.contents(&segment).expect("there")[1_000] ^= 1;
    let recovered = recover(&disk).expect("no value is read");
    let before_delete = RangeRequest {
        revision: recovered.revision().get() - 1,
        ..everything()
    };
    assert!(recovered.views().load().range(&before_delete).is_err());
    disk.put(&hints, Vec::new());
    assert!(recover(&disk).is_err());
}

#[test]
fn records_behind_the_index_come_back_whatever_their_lengths() {
    let mut mvcc = store();
    let mut disk = flushed(&mut mvcc);
    let mut txn = mvcc.begin();
    let lens = [1; 5_000]
        .into_iter()
        .chain([3 << 20, 0, 900_000, 3 << 20, 1]);
    for (number, len) in lens.enumerate() {
        txn.put(&number.to_string().into(), &vec![7; len].into(), LeaseId(0));
    }
    txn.end();
    mvcc.publish(Index(10), Term(2));
    flush(&mut mvcc, &mut disk, false, |_| {});
    let recovered = recover(&disk).expect("intact");
    assert_eq!(recovered.store().appended_since_index(), 5_005);
    let all = |mvcc: &Mvcc| mvcc.views().load().range(&everything()).expect("readable");
    assert!(all(&mvcc) == all(&recovered));
}

#[test]
fn an_index_that_another_history_wrote_is_refused() {
    let mut mvcc = store();
    let mut disk = flushed(&mut mvcc);
    put(&mut mvcc, "d");
    put(&mut mvcc, "a/one");
    mvcc.publish(Index(11), Term(2));
    flush(&mut mvcc, &mut disk, false, |_| {});
    assert!(recover(&disk).is_ok());
    // The last record claims to be version 3 of its key.
    let mut chunks = payloads(&mut disk);
    let version = chunks[ENTRIES].1[10];
    assert_eq!(version, 2);
    chunks[ENTRIES].1[10] = 1;
    let error = recover_with(&disk, &framed(&chunks)).expect_err("another version");
    assert!(
        error.to_string().contains("record 9.0 is version 3"),
        "{error}"
    );
}

/// Keys below, between, above and at those of [`store`].
const LATER_KEYS: [&str; 8] = ["0", "a", "a/one", "a/one/", "a/two", "b", "c", "d"];

/// With a chunk for each entry, the history of a later record is always in another part than its own.
#[test]
fn later_records_come_back_wherever_the_chunks_end() {
    for seed in 0..200 {
        let (mut mvcc, mut rng) = (store(), SplitMix64::new(seed));
        let mut disk = flushed(&mut mvcc);
        for _ in 0..seed {
            let key = LATER_KEYS[rng.below(1 + seed % 8) as usize ^ (seed / 8 % 8) as usize];
            match rng.below(3) {
                0 => delete(&mut mvcc, key),
                _ => put(&mut mvcc, key),
            }
        }
        mvcc.publish(Index(10), Term(2));
        flush(&mut mvcc, &mut disk, false, |_| {});
        let expected = history_after_puts(mvcc);
        for chunks in joined_and_spread(&mut disk) {
            let recovered = recover_with(&disk, &framed(&chunks)).expect("intact");
            assert_eq!(history_after_puts(recovered), expected, "seed {seed}");
        }
    }
}

fn delete(mvcc: &mut Mvcc, key: &'static str) {
    let mut txn = mvcc.begin();
    txn.delete(&key.into());
    txn.end();
}

fn joined_and_spread(disk: &mut MemoryDisk) -> [Vec<(u8, Vec<u8>)>; 2] {
    let mut both = [payloads(disk), payloads(disk)];
    spread_entries(&mut both[1]);
    both
}

/// Puts each key again, and reads all revisions that [`store`] has not compacted.
fn history_after_puts(mut mvcc: Mvcc) -> Vec<RangeResult> {
    for key in LATER_KEYS {
        put(&mut mvcc, key);
    }
    mvcc.publish(Index(11), Term(2));
    let view = mvcc.views().load();
    let at = |revision| {
        view.range(&RangeRequest {
            revision,
            ..everything()
        })
    };
    Vec::from_iter((4..=view.revision().0).map(|revision| at(revision).expect("not compacted")))
}

#[test]
fn a_later_record_that_does_not_follow_is_refused_wherever_the_chunks_end() {
    type Write = fn(&mut Mvcc, &'static str);
    // The index has this key in place of "c", or another version of it.
    let cases: [(Write, &str, &[u8; 5], &str); 4] = [
        (
            put,
            "c",
            b"c\x06\x00\x00\x02",
            "index before it says 3 and 6",
        ),
        (
            put,
            "c",
            b"d\x06\x00\x00\x01",
            "index before it says 1 and 8",
        ),
        (
            put,
            "d",
            b"d\x06\x00\x00\x01",
            "index before it says 2 and 6",
        ),
        (
            delete,
            "c",
            b"d\x06\x00\x00\x01",
            "a key that does not exist",
        ),
    ];
    for (write, key, forged, why) in cases {
        let mut mvcc = store();
        let mut disk = flushed(&mut mvcc);
        write(&mut mvcc, key);
        mvcc.publish(Index(10), Term(2));
        flush(&mut mvcc, &mut disk, false, |_| {});
        for mut chunks in joined_and_spread(&mut disk) {
            let last = chunks.len() - 2;
            *chunks[last].1.last_chunk_mut().expect("an entry") = *forged;
            let error = recover_with(&disk, &framed(&chunks))
                .expect_err(why)
                .to_string();
            assert!(
                error.contains("record 8.0") && error.contains(why),
                "{error}"
            );
        }
    }
}

/// Has enough keys for several levels of nodes, several files, and an index of many chunks.
#[test]
fn a_large_store_comes_back_from_index_and_records() {
    let mut mvcc = Mvcc::default();
    let mut disk = MemoryDisk::default();
    let mut rng = SplitMix64::new(3);
    for round in 1..=12u64 {
        for _ in 0..4_000 {
            let mut txn = mvcc.begin();
            let key = Bytes::from(format!("key/{:07}", rng.below(30_000)));
            let value = Bytes::from(vec![b'v'; rng.below(300) as usize]);
            if rng.below(6) > 0 {
                txn.put(&key, &value, LeaseId(0));
            } else {
                txn.delete(&key);
            }
            txn.end();
        }
        if round % 4 == 2 {
            mvcc.compact(mvcc.revision().0 - 1_000)
                .expect("further than before");
        }
        mvcc.publish(Index(round), Term(1));
        if round % 3 == 0 {
            while mvcc.step_maintenance(10_000) {}
        }
        flush(&mut mvcc, &mut disk, round % 4 == 1, |_| {});
        rewrite(&mut mvcc, &mut disk);
        let mut recovered = recover(&disk).expect("intact");
        while mvcc.step_maintenance(10_000) {}
        while recovered.step_maintenance(10_000) {}
        let (left, right) = (mvcc.views().load(), recovered.views().load());
        assert_eq!(
            left.range(&everything()),
            right.range(&everything()),
            "round {round}"
        );
        assert_eq!(left.hash_all(1), right.hash_all(1));
        for back in [0, 500] {
            let at = left.revision().0 - back;
            assert_eq!(left.hash_kv(at), right.hash_kv(at));
        }
        let behind = |mvcc: &Mvcc| mvcc.store().appended_since_index();
        assert_eq!(behind(&mvcc), behind(&recovered), "round {round}");
        let (left, right) = (mvcc.size(), recovered.size());
        assert_eq!(left.db_in_use_bytes, right.db_in_use_bytes, "round {round}");
        if round % 5 == 0 {
            mvcc = recovered;
        }
    }
    assert!(chunks(&stream(&mut disk)).len() > 4);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 4_000,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// A payload with changed bytes and correct checksums is rejected or accepted, but never causes
    /// a panic.
    #[test]
    fn no_payload_makes_it_panic(
        chunk in any::<prop::sample::Index>(),
        spread in 0..2usize,
        later in prop::sample::subsequence(&LATER_KEYS[..], 0..4),
        edits in proptest::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
        cut in proptest::option::of(any::<prop::sample::Index>()),
    ) {
        let mut mvcc = store();
        let mut disk = flushed(&mut mvcc);
        for key in later {
            put(&mut mvcc, key);
        }
        mvcc.publish(Index(10), Term(2));
        flush(&mut mvcc, &mut disk, false, |_| {});
        let mut chunks = joined_and_spread(&mut disk)[spread].clone();
        chunks.retain(|(_, payload)| !payload.is_empty());
        let payload = &mut chunk.get_mut(&mut chunks).1;
        for (at, byte) in edits {
            let at = at.index(payload.len());
            payload[at] = byte;
        }
        if let Some(cut) = cut {
            let len = cut.index(payload.len());
            payload.truncate(len);
        }
        if let Ok(mvcc) = recover_with(&disk, &framed(&chunks)) {
            let _ = mvcc.views().load().hash_kv(0);
        }
    }
}

#[test]
fn keys_behind_one_that_the_index_file_leaves_out_are_whole() {
    let mut mvcc = Mvcc::default();
    for key in ["aaaa", "abb1", "abb2"] {
        put(&mut mvcc, key);
    }
    let mut txn = mvcc.begin();
    assert!(txn.delete(&"abb1".into()));
    txn.end();
    put(&mut mvcc, "c");
    mvcc.compact(6).unwrap();
    mvcc.publish(Index(9), Term(2));
    let view = recover(&flushed(&mut mvcc)).unwrap().views().load();
    assert!(view.find(b"abb1", 6).is_none() && view.find(b"abb2", 6).is_some());
}
