//! Tests the leases beside the store of their keys.

use super::*;
use crate::counts::Counts;
use crate::kv::{Returned, Writer};
use tenet_base::cores::OneCore;
use tenet_base::world::SplitMix64;
use tenet_base::{Index, Rng as _, Term};
use tenet_mvcc::Mvcc;
use tenet_proto::etcdserverpb::{DeleteRangeRequest, LeaseCheckpoint, PutRequest};

struct Store {
    mvcc: Mvcc,
    leases: Leases,
}

impl Store {
    fn with(ids: &[i64]) -> Store {
        let (mvcc, mut leases) = (Mvcc::default(), Leases::new(2));
        for id in ids {
            grant(&mut leases, *id, 60).unwrap();
        }
        Store { mvcc, leases }
    }

    fn write<T>(&mut self, work: impl FnOnce(&mut Writer<'_>) -> T) -> T {
        let (Store { mvcc, leases }, counts) = (self, &mut Counts::default());
        Writer::run(mvcc, leases, counts, Returned::Nothing, |writer| {
            Ok(work(writer))
        })
        .unwrap()
    }

    fn put(&mut self, key: &[u8], lease: i64) {
        self.write(|writer| put(writer, key, lease));
    }

    fn delete(&mut self, key: &[u8], range_end: &[u8]) {
        let request = DeleteRangeRequest {
            key: Bytes::copy_from_slice(key),
            range_end: Bytes::copy_from_slice(range_end),
            prev_kv: false,
        };
        self.write(|writer| writer.delete_range(&request));
    }

    fn revoke(&mut self, id: i64) -> Result<Vec<Bytes>, ApiError> {
        let keys = self.leases.revoke(LeaseId(id))?;
        self.write(|writer| writer.delete_leased(&keys));
        Ok(keys)
    }

    /// Replaces the leases by ones that have these keys.
    fn restore(&mut self, keys: &[(impl AsRef<[u8]>, i64)]) -> Result<(), String> {
        let old = std::mem::replace(&mut self.leases, Leases::new(2));
        for (id, ttl_s, remaining_s) in old.times() {
            self.leases.restore(id, ttl_s, remaining_s);
        }
        for (key, id) in keys {
            self.leases.restore_key(key.as_ref(), LeaseId(*id))?;
        }
        self.mvcc.publish(Index::ZERO, Term::ZERO);
        self.leases
            .finish_restore(&self.mvcc.views().load(), &OneCore)
    }

    fn keys(&self, id: i64) -> Vec<Bytes> {
        self.leases.keys(LeaseId(id)).unwrap().to_vec()
    }

    fn has_no_leased_key(&self) -> bool {
        self.leases.attachments.is_empty()
    }
}

fn put(writer: &mut Writer<'_>, key: &[u8], lease: i64) {
    let request = PutRequest {
        key: Bytes::copy_from_slice(key),
        lease,
        ..PutRequest::default()
    };
    writer.put(&request).unwrap();
}

fn grant(leases: &mut Leases, id: i64, ttl: i64) -> Result<i64, ApiError> {
    leases.grant(&LeaseGrantRequest { ttl, id })
}

#[test]
fn grant_raises_short_times_and_refuses_what_etcd_refuses() {
    let mut leases = Leases::new(2);
    assert_eq!(grant(&mut leases, 1, 60), Ok(60));
    assert_eq!(grant(&mut leases, 2, -5), Ok(2));
    assert_eq!(grant(&mut leases, -3, 0), Ok(2));
    assert_eq!(grant(&mut leases, 4, 9_000_000_000), Ok(9_000_000_000));
    assert_eq!(
        grant(&mut leases, 5, 9_000_000_001),
        Err(ApiError::LeaseTtlTooLarge)
    );
    assert_eq!(grant(&mut leases, 1, 60), Err(ApiError::LeaseExist));
    // The maximum is checked before the id.
    assert_eq!(
        grant(&mut leases, 1, 9_000_000_001),
        Err(ApiError::LeaseTtlTooLarge)
    );
    assert_eq!(grant(&mut leases, 0, 60), Err(ApiError::LeaseNotFound));
    assert_eq!(leases.len(), 4);
}

#[test]
fn key_is_on_one_lease_at_a_time() {
    let mut store = Store::with(&[1, 2]);
    store.put(b"a", 1);
    store.put(b"b", 1);
    store.put(b"a", 2);
    assert_eq!([store.keys(1), store.keys(2)], [["b"], ["a"]]);
    store.put(b"a", 0);
    store.put(b"never leased", 0);
    assert!(store.keys(2).is_empty());
}

#[test]
fn a_range_is_detached_with_both_its_ends_and_nothing_beyond() {
    let mut store = Store::with(&[1, 2, 3]);
    for (key, id) in b"abcdef".iter().zip([1, 1, 2, 2, 3, 3]) {
        store.put(&[*key], id);
    }
    store.delete(b"b", b"f");
    let left = [1, 2, 3].map(|id| store.keys(id).concat());
    assert_eq!(left, [&b"a"[..], b"", b"f"]);
    let entries = store.leases.key_entries().encode();
    assert!(entries.map(|(key, _)| key).eq([b"a", b"f"]));
}

#[test]
fn keys_are_restored_in_any_order_but_only_live_ones_once_and_to_known_leases() {
    let mut store = Store::with(&[-1, 1, 2]);
    for key in b"abcd" {
        store.put(&[*key], 0);
    }
    store.delete(b"d", b"");
    for (wrong, reason) in [
        (("b", -9), "which does not exist"),
        (("a", 2), "attached twice"),
        (("a", 1), "attached twice"),
        (("d", 1), "of lease 1 does not exist"),
    ] {
        let error = store.restore(&[("a", 2), wrong]).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
    store.restore(&[("c", 2), ("b", -1), ("a", 2)]).unwrap();
    let all = [-1, 1, 2].map(|id| store.keys(id).concat());
    assert_eq!(all, [&b"b"[..], b"", b"ac"]);
    assert_eq!(store.leases.key_entries().encode().count(), 3);
}

#[test]
fn revoke_gives_keys_in_ascending_order_and_forgets_them() {
    let mut store = Store::with(&[1]);
    for key in b"cab" {
        store.put(&[*key], 1);
    }
    assert_eq!(store.revoke(1).unwrap(), ["a", "b", "c"]);
    assert_eq!(store.revoke(1), Err(ApiError::LeaseNotFound));
    assert!(store.has_no_leased_key());
}

#[test]
fn key_of_a_missing_lease_hangs_on_nothing() {
    let mut store = Store::with(&[1]);
    store.put(b"a", 1);
    store.put(b"a", 9);
    assert!(store.has_no_leased_key());
}

#[test]
fn checkpoint_sets_what_is_left_and_passes_over_unknown_leases() {
    let mut leases = Leases::new(2);
    grant(&mut leases, 1, 600).unwrap();
    assert_eq!(leases.get(LeaseId(1)).unwrap().remaining_s, 0);
    let left = |id, remaining_ttl| LeaseCheckpoint { id, remaining_ttl };
    leases.checkpoint(&LeaseCheckpointRequest {
        checkpoints: vec![left(9, 1), left(1, 250)],
    });
    assert_eq!(leases.get(LeaseId(1)).unwrap().remaining_s, 250);
    assert_eq!(leases.len(), 1);
}

const IDS: [i64; 6] = [i64::MIN, -1, 1, 255, 256, i64::MAX];

/// Makes a random change to both. `twin` has the lease of each leased key.
fn change(store: &mut Store, twin: &mut BTreeMap<Vec<u8>, i64>, rng: &mut SplitMix64) {
    let key = |rng: &mut SplitMix64| rng.below(300).to_string().into_bytes();
    let (first, end, id) = (key(rng), key(rng), IDS[rng.below(6) as usize]);
    match rng.below(200) {
        0 => {
            let expected = twin.extract_if(.., |_, lease| *lease == id);
            let expected = Vec::from_iter(expected.map(|(key, _)| key));
            assert_eq!(store.revoke(id).unwrap(), expected);
            assert!(store.leases.keys(LeaseId(id)).is_none());
            grant(&mut store.leases, id, 60).unwrap();
        }
        1..3 => {
            store.delete(&first, &end);
            twin.retain(|key, _| *key < first || *key >= end);
        }
        3 => store.restore(&Vec::from_iter(twin.clone())).unwrap(),
        4 => {
            let _ = store.mvcc.compact(store.mvcc.revision().get());
            while store.mvcc.step_maintenance(usize::MAX) {}
        }
        5..25 => {
            store.delete(&first, b"");
            twin.remove(&first);
        }
        25..50 => {
            store.put(&first, 0);
            twin.remove(&first);
        }
        _ => store.write(|writer| {
            for key in BTreeSet::from([first, end]) {
                put(writer, &key, id);
                twin.insert(key, id);
            }
        }),
    }
}

#[test]
fn leases_have_the_keys_of_a_plain_map_through_writes_compactions_and_restores() {
    let (mut store, mut twin) = (Store::with(&IDS), BTreeMap::new());
    let mut rng = SplitMix64::new(1);
    for _ in 0..10_000 {
        change(&mut store, &mut twin, &mut rng);
        for id in IDS {
            let own = twin.iter().filter(|(_, own)| **own == id);
            let expected = Vec::from_iter(own.map(|(key, _)| &key[..]));
            assert_eq!(store.keys(id), expected);
            // Some leases have their sorted keys for a while.
            if rng.below(50) == 0 {
                let sorted = &store.leases.get(LeaseId(id)).unwrap().keys;
                assert!(sorted.iter().eq(&expected));
            }
        }
        assert_eq!(store.leases.all_keys().count(), twin.len());
    }
    store.delete(b"0", b"\0");
    assert!(store.has_no_leased_key());
}
