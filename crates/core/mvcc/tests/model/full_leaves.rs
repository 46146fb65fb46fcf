//! Writes at every place of index leaves that are about full. Unit tests have small leaves, and random
//! histories rarely fill one with distinct keys.

use bytes::Bytes;
use std::collections::BTreeMap;
use tenet_base::{Index, LeaseId, Term};
use tenet_mvcc::{Mvcc, View};
use tenet_proto::etcdserverpb::RangeRequest;

/// The version of each live key.
type Versions = BTreeMap<Bytes, i64>;

/// The number of the first key, which is too long to be added in place.
const FIRST: usize = 999;

fn write(mvcc: &mut Mvcc, versions: &mut Versions, number: usize, is_delete: bool) {
    let padding = if number == FIRST { 200 } else { 0 };
    let (key, mut txn) = (
        Bytes::from(format!("{number:04}{:padding$}", "")),
        mvcc.begin(),
    );
    if is_delete {
        assert_eq!(txn.delete(&key), versions.remove(&key).is_some());
    } else {
        txn.put(&key, &key, LeaseId::ZERO);
        *versions.entry(key).or_default() += 1;
    }
    let revision = txn.end();
    mvcc.publish(Index(revision.get() as u64), Term(1));
}

fn assert_shows(view: &View, versions: &Versions) {
    let [listed, counted] = [false, true].map(|count_only| {
        let request = RangeRequest {
            key: "0".into(),
            range_end: "9".into(),
            count_only,
            ..RangeRequest::default()
        };
        view.range(&request).unwrap()
    });
    let listed = listed.kvs.iter().map(|kv| (&kv.key, &kv.version));
    assert_eq!(Vec::from_iter(listed), Vec::from_iter(versions));
    assert_eq!(counted.count, versions.len() as i64);
}

/// The writes that a leaf takes in place.
const IN_PLACE: usize = 24;

/// A store whose index is one leaf with so many entries, or has just been split. Only odd numbers are taken.
fn with_entries(keys: usize) -> (Mvcc, Versions) {
    let (mut mvcc, mut versions) = (Mvcc::default(), Versions::new());
    // The first key comes last, so the leaf is copied, and has all keys among its entries.
    for number in (1..keys).map(|key| 1_000 + 2 * key - 1).chain([FIRST]) {
        write(&mut mvcc, &mut versions, number, false);
    }
    (mvcc, versions)
}

#[test]
fn each_view_keeps_its_keys_wherever_a_full_leaf_is_written() {
    let places = (61..=65).flat_map(|keys| (998..1_000 + 2 * keys).map(move |at| (keys, at)));
    for (keys, at) in places {
        for (earlier, deletes) in [
            (0, [true, false, false]),
            (0, [false, true, false]),
            (IN_PLACE - 1, [false, false, true]),
            (IN_PLACE, [true, false, false]),
            (IN_PLACE, [false, true, false]),
        ] {
            let (mut mvcc, mut versions) = with_entries(keys);
            for key in 0..earlier {
                write(&mut mvcc, &mut versions, 1_001 + 4 * key, false);
            }
            let mut views = Vec::new();
            for is_delete in deletes {
                views.push((mvcc.views().load(), versions.clone()));
                write(&mut mvcc, &mut versions, at, is_delete);
            }
            views.push((mvcc.views().load(), versions));
            views
                .iter()
                .for_each(|(view, versions)| assert_shows(view, versions));
            assert!(
                earlier == 0 || mvcc.index_stats().leaves > 1,
                "it was split"
            );
        }
    }
}

#[test]
fn a_full_leaf_is_split_by_the_first_write_that_does_not_fit_in_place() {
    for step in [0, 2] {
        let (mut mvcc, mut versions) = with_entries(64);
        for writes in 1..=IN_PLACE + 1 {
            write(&mut mvcc, &mut versions, 1_125 - step * writes, false);
            assert_eq!(mvcc.index_stats().leaves > 1, writes > IN_PLACE, "{writes}");
            assert_shows(&mvcc.views().load(), &versions);
        }
    }
}

/// A compaction makes entries of the keys that were added in place, and splits no leaf.
#[test]
fn each_key_can_be_written_in_a_leaf_that_is_more_than_full() {
    let numbers = 1_000..1_073;
    for (at, is_delete) in numbers.clone().flat_map(|at| [(at, false), (at, true)]) {
        let (mut mvcc, mut versions) = (Mvcc::default(), Versions::new());
        // The compaction drops the first revision of the key that is written twice.
        for number in (1_000..1_063).chain([FIRST]).chain(1_062..numbers.end) {
            write(&mut mvcc, &mut versions, number, false);
        }
        mvcc.compact(mvcc.revision().get()).unwrap();
        while mvcc.step_maintenance(1_000) {}
        let stats = mvcc.index_stats();
        assert_eq!((stats.leaves, stats.entries), (1, 74));
        for is_delete in [false, is_delete] {
            write(&mut mvcc, &mut versions, at, is_delete);
            assert_shows(&mvcc.views().load(), &versions);
        }
    }
}

#[test]
fn what_neighbours_have_in_common_is_stored_once() {
    let (mut mvcc, keys) = (Mvcc::default(), 12_000);
    let mut txn = mvcc.begin();
    for number in (0..keys).map(|at| at * 7_919 % keys) {
        let key = format!("/pods/{:04}-{:-<100}{:02}", number / 12, "", number % 12);
        txn.put(&key.into(), &Bytes::new(), LeaseId::ZERO);
    }
    txn.end();
    let stats = mvcc.index_stats();
    assert!(
        stats.live_keys == keys && stats.bytes < 32 * keys,
        "{stats:?}"
    );
}
