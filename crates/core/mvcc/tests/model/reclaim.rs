//! Compactions free space and keep everything that can still be read.

use crate::files::{flush, rewrite};
use bytes::Bytes;
use std::ops::ControlFlow;
use std::sync::Arc;
use tenet_base::memory_disk::MemoryDisk;
use tenet_base::world::SplitMix64;
use tenet_base::{Index, LeaseId, Rng, Term};
use tenet_mvcc::{ExportPosition, Import, Mvcc, MvccError, View};
use tenet_proto::etcdserverpb::RangeRequest;

const KEYS: u64 = 2_000;
const VALUE_BYTES: usize = 500;

fn value(mvcc: &Mvcc) -> Bytes {
    let mut value = vec![b'v'; VALUE_BYTES];
    value[..8].copy_from_slice(&mvcc.revision().0.to_be_bytes());
    Bytes::from(value)
}

fn overwrite(mvcc: &mut Mvcc, rng: &mut SplitMix64, writes: usize) {
    for _ in 0..writes {
        let value = value(mvcc);
        let mut txn = mvcc.begin();
        let key = Bytes::from(format!("key/{:06}", rng.below(KEYS)));
        txn.put(&key, &value, LeaseId(0));
        txn.end();
    }
    let index = mvcc.views().load().applied().next();
    mvcc.publish(index, Term(1));
}

fn everything(view: &View, revision: i64) -> Vec<(Bytes, Bytes)> {
    let req = RangeRequest {
        key: Bytes::from_static(&[0]),
        range_end: Bytes::from_static(&[0]),
        revision,
        ..RangeRequest::default()
    };
    let kvs = view.range(&req).expect("readable").kvs;
    kvs.into_iter().map(|kv| (kv.key, kv.value)).collect()
}

#[test]
fn superseded_bytes_are_given_back() {
    let mut rng = SplitMix64::new(1);
    let mut mvcc = Mvcc::default();
    overwrite(&mut mvcc, &mut rng, 12_000);
    let before = mvcc.size();
    assert_eq!(
        before.db_bytes, before.db_in_use_bytes,
        "nothing is superseded for good yet"
    );
    let at = mvcc.revision().0 - 1_000;
    let pinned: Arc<View> = mvcc.views().load();
    let (at_mark, newest) = (everything(&pinned, at), everything(&pinned, 0));

    mvcc.compact(at).expect("not compacted before");
    mvcc.publish(Index(100), Term(1));
    assert!(mvcc.compaction_pending());
    let mut steps = 0;
    while mvcc.step_maintenance(200) {
        steps += 1;
        let view = mvcc.views().load();
        assert_eq!(everything(&view, at), at_mark, "step {steps}");
    }
    assert!(steps > 50, "the budget was not kept: {steps} steps");
    assert!(!mvcc.compaction_pending());

    let mut disk = MemoryDisk::default();
    flush(&mut mvcc, &mut disk, true, |_| {});
    rewrite(&mut mvcc, &mut disk);
    let after = mvcc.size();
    let live = (at_mark.len() + 1_000) as u64 * (VALUE_BYTES as u64 + 80);
    assert!(
        after.db_in_use_bytes <= live,
        "{after:?}, {live} at most live"
    );
    assert!(after.db_bytes * 7 <= after.db_in_use_bytes * 8, "{after:?}");
    let view = mvcc.views().load();
    assert_eq!(everything(&view, 0), newest);
    assert_eq!(view.size(), after);
    let req = RangeRequest {
        key: Bytes::from_static(b"key/000001"),
        revision: at - 1,
        ..RangeRequest::default()
    };
    assert_eq!(view.range(&req), Err(MvccError::Compacted));
    // An older view still shows everything that it showed.
    assert_eq!(everything(&pinned, at), at_mark);
    assert!(pinned.range(&req).is_ok());
}

#[test]
fn compactions_that_come_faster_than_the_work_are_all_done() {
    let mut rng = SplitMix64::new(2);
    let mut mvcc = Mvcc::default();
    for _ in 0..12 {
        overwrite(&mut mvcc, &mut rng, 300);
        mvcc.compact(mvcc.revision().0 - 50)
            .expect("further than before");
        mvcc.step_maintenance(100);
    }
    let newest = everything(&mvcc.views().load(), 0);
    mvcc.publish(Index(100), Term(1));
    while mvcc.step_maintenance(1_000) {}
    let view = mvcc.views().load();
    assert_eq!(everything(&view, 0), newest);
    // The hashes of the ten latest compactions are kept, each with the previous compact revision.
    let marks: Vec<i64> = (1..=12).map(|round| 300 * round + 1 - 50).collect();
    for (at, pair) in marks.windows(2).enumerate() {
        let hash = view.hash_kv(pair[1]);
        if at == 0 {
            assert_eq!(hash, Err(MvccError::Compacted), "the eleventh newest");
        } else {
            assert_eq!(hash.expect("kept").compact_revision, pair[0]);
        }
    }
}

#[test]
fn everything_deleted_and_compacted_leaves_nothing() {
    let (mut mvcc, mut disk) = (Mvcc::default(), MemoryDisk::default());
    for round in 0..3 {
        overwrite(&mut mvcc, &mut SplitMix64::new(round), 3_000);
        let mut txn = mvcc.begin();
        for key in txn.keys(&[0], &[0]) {
            assert!(txn.delete(&key));
        }
        txn.end();
        // Tombstones exactly at the compact revision stay, so compact after them.
        let mut txn = mvcc.begin();
        txn.put(&Bytes::from_static(b"last"), &Bytes::new(), LeaseId(0));
        txn.end();
        mvcc.compact(mvcc.revision().0)
            .expect("further than before");
        while mvcc.step_maintenance(777) {}
        let index = mvcc.views().load().applied().next();
        mvcc.publish(index, Term(1));
        flush(&mut mvcc, &mut disk, true, |_| {});
        rewrite(&mut mvcc, &mut disk);
        let stats = mvcc.index_stats();
        assert_eq!((stats.live_keys, stats.entries, stats.leaves), (1, 1, 1));
        assert!(mvcc.size().db_bytes < 200, "{:?}", mvcc.size());
    }
}

#[test]
fn an_entry_of_the_index_takes_at_most_28_bytes_with_its_key() {
    let mut mvcc = Mvcc::default();
    let assert_small = |mvcc: &Mvcc| {
        let stats = mvcc.index_stats();
        assert!(stats.bytes <= 28 * stats.entries, "{stats:?}");
    };
    overwrite(&mut mvcc, &mut SplitMix64::new(1), 20_000);
    assert_small(&mvcc);
    mvcc.compact(mvcc.revision().0).expect("the first");
    while mvcc.step_maintenance(777) {}
    assert_small(&mvcc);
}

/// The compacted value is damaged, so a read of it fails.
#[test]
fn an_export_does_not_read_what_is_compacted() {
    let (mut mvcc, mut disk) = (Mvcc::default(), MemoryDisk::default());
    for value in ["superseded", "newest"] {
        let mut txn = mvcc.begin();
        txn.put(&"key".into(), &value.into(), LeaseId(0));
        txn.end();
    }
    mvcc.publish(Index(1), Term(1));
    let mut job = mvcc.flush(Box::new(std::iter::once("tables".into())), true);
    while let Some(ops) = job.step().unwrap() {
        disk.run(ops).unwrap();
    }
    for path in Vec::from_iter(disk.paths().cloned()) {
        let file = disk.contents(&path).unwrap();
        if let Some(at) = file.windows(10).position(|part| part == b"superseded") {
            file[at] ^= 1;
        }
    }
    mvcc.finished(job.finish(&disk).unwrap());
    let exported = |mvcc: &Mvcc| {
        let (export, mut entries) = (mvcc.views().load().export(), 0);
        let ended = export.entries(ExportPosition::START, |_, _| {
            entries += 1;
            ControlFlow::Continue(())
        });
        ended.ok().map(|_| entries)
    };
    assert_eq!(exported(&mvcc), None);
    mvcc.compact(mvcc.revision().0).unwrap();
    mvcc.publish(Index(2), Term(1));
    assert_eq!(exported(&mvcc), Some(1));
}

/// Compacts at the newest revision in steps of `budget`, and compares its hash with one from the index.
/// Returns the number of steps.
fn compact_and_compare(
    mvcc: &mut Mvcc,
    budget: usize,
    mut between: impl FnMut(&mut Mvcc),
) -> usize {
    let expected = mvcc.views().load().hash_newest().compacting;
    mvcc.compact(expected.hash_revision).expect("further");
    mvcc.publish(mvcc.views().load().applied().next(), Term(1));
    let mut steps = 1;
    while mvcc.step_maintenance(budget) {
        between(mvcc);
        steps += 1;
    }
    assert_eq!(
        mvcc.views().load().compaction_hashes().next(),
        Some(expected)
    );
    steps
}

#[test]
fn writes_and_rewrites_between_its_steps_do_not_change_the_hash_of_a_compaction() {
    let mut rng = SplitMix64::new(3);
    let (mut mvcc, mut disk) = (Mvcc::default(), MemoryDisk::default());
    mvcc.set_hurry(true);
    for writes in [3_000, 10, 3_000, 500] {
        overwrite(&mut mvcc, &mut rng, writes);
        compact_and_compare(&mut mvcc, 333, |mvcc| {
            overwrite(mvcc, &mut rng, 20);
            flush(mvcc, &mut disk, true, |_| {});
            rewrite(mvcc, &mut disk);
        });
    }
}

#[test]
fn a_compaction_after_one_write_examines_each_record_once_and_little_of_the_index() {
    let (mut mvcc, mut rng) = (Mvcc::default(), SplitMix64::new(4));
    overwrite(&mut mvcc, &mut rng, 2_000);
    compact_and_compare(&mut mvcc, 100, |_| {});
    overwrite(&mut mvcc, &mut rng, 1);
    assert!(compact_and_compare(&mut mvcc, 100, |_| {}) <= 23);
}

/// No key is visible there, not even as a tombstone, so what the compaction before has left is hashed.
#[test]
fn a_compaction_in_a_gap_of_an_imported_history_has_the_hash_of_a_request() {
    let mut mvcc = Mvcc::default();
    let mut txn = mvcc.begin();
    txn.replace(b"a", b"", LeaseId(0));
    txn.end();
    let mut txn = mvcc.begin();
    txn.delete_live(b"a");
    txn.end();
    mvcc.publish(Index(1), Term(1));
    let (export, mut import) = (mvcc.views().load().export(), Import::default());
    let exported = export.entries(ExportPosition::START, |key, value| {
        import.entry(key, value).expect("as it was written");
        ControlFlow::Continue(())
    });
    exported.expect("in memory");
    import.bump(10).expect("possible");
    let mut mvcc = import.finish(Some(tenet_base::Revision(2)), Index(1), Term(1));
    let expected = mvcc.views().load().hash_kv(5);
    mvcc.compact(5).expect("further");
    while mvcc.step_maintenance(1) {}
    mvcc.publish(Index(2), Term(1));
    assert_eq!(mvcc.views().load().hash_kv(5), expected);
}
