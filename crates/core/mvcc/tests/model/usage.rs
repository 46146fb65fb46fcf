//! Sizes of directories, compared with sums over a list of all writes.

use bytes::Bytes;
use proptest::prelude::*;
use std::collections::BTreeMap;
use tenet_base::{Index, LeaseId, Term};
use tenet_mvcc::{DirectorySize, Mvcc};
use tenet_proto::mvccpb::KeyValue;
use tenet_proto::prost::Message as _;

/// Keys with their directories of the depths 1 and 2.
const KEYS: [(&str, [&str; 2]); 6] = [
    ("/a/x", ["/a/", "/a/"]),
    ("/a/b/x", ["/a/", "/a/b/"]),
    ("/a/b/c/x", ["/a/", "/a/b/"]),
    ("/a/z", ["/a/", "/a/"]),
    ("b/x", ["b/", "b/"]),
    ("plain", ["", ""]),
];

proptest! {
    #[test]
    fn sizes_are_sums_over_all_revisions(
        writes in proptest::collection::vec((0..KEYS.len(), any::<bool>(), 0..40_usize), 1..60),
        depth in 1..=2_usize,
    ) {
        let mut mvcc = Mvcc::default();
        let mut live: BTreeMap<&str, KeyValue> = BTreeMap::new();
        let mut expected: BTreeMap<&str, DirectorySize> = BTreeMap::new();
        for (at, deletes, len) in writes {
            let (key, directories) = KEYS[at];
            let bytes = Bytes::from_static(key.as_bytes());
            let mut txn = mvcc.begin();
            let written = if deletes {
                if !txn.delete(&bytes) {
                    txn.end();
                    continue;
                }
                live.remove(key);
                KeyValue { key: bytes, ..KeyValue::default() }
            } else {
                let value = Bytes::from(vec![b'v'; len]);
                txn.put(&bytes, &value, LeaseId(0));
                let kv = txn.get(key.as_bytes()).expect("just put");
                live.insert(key, kv.clone());
                kv
            };
            txn.end();
            let name = directories[depth - 1];
            let size = expected.entry(name).or_default();
            size.name = Bytes::from_static(name.as_bytes());
            size.revisions += 1;
            size.bytes += written.encoded_len() as u64;
        }
        for (key, directories) in KEYS {
            if live.contains_key(key) {
                expected.get_mut(directories[depth - 1]).expect("written").keys += 1;
            }
        }
        mvcc.publish(Index(1), Term(1));
        let mut found = mvcc.views().load().directory_sizes(depth, 9);
        prop_assert!(found.is_sorted_by_key(|size| std::cmp::Reverse(size.bytes)));
        found.sort_by(|a, b| a.name.cmp(&b.name));
        prop_assert_eq!(found, expected.into_values().collect::<Vec<_>>());
    }
}

#[test]
fn of_very_many_directories_the_largest_are_found() {
    let mut mvcc = Mvcc::default();
    let mut txn = mvcc.begin();
    for number in 0..2_000 {
        let value = vec![b'v'; if number % 500 == 7 { 1_000 + number } else { 1 }];
        txn.put(&format!("{number:04}/x").into(), &value.into(), LeaseId(0));
    }
    txn.end();
    mvcc.publish(Index(1), Term(1));
    let found = mvcc.views().load().directory_sizes(1, 4);
    let names: Vec<&[u8]> = found.iter().map(|size| &size.name[..]).collect();
    assert_eq!(names, [b"1507/", b"1007/", b"0507/", b"0007/"]);
}
