//! Restores an archive in format 1 that a real server has written. It must never be written again.
//!
//! The server put `a` and `b`, put `leased` with a lease, changed `a` and deleted `b` in a transaction,
//! compacted, and enabled authentication. With a key it then put `c`, was restored, and put `d`.

use std::path::Path;
use tenet_archive::Location;
use tenet_backup::{Archive, InMemory, Reader, Replay, Scope, Target, verify};
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::mvccpb::KeyValue;
use tenet_state::{Authorized, State};

fn golden() -> Archive {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    let location = Location::Directory(folder.join("archive"));
    tenet_archive::open(&location, Some(&folder.join("keys"))).unwrap()
}

fn restore(target: Target) -> State {
    let archive = golden();
    let mut reader = Reader::open(&archive).unwrap();
    let point = reader.locate(target).unwrap();
    let replay = Replay::to(&mut reader, &point, &mut InMemory);
    replay.unwrap().state
}

fn keys(state: &State) -> String {
    let all = RangeRequest {
        key: vec![0].into(),
        range_end: vec![0].into(),
        ..RangeRequest::default()
    };
    let view = state.views().load();
    let kvs = view.keys(Authorized::internal()).range(&all).unwrap().kvs;
    let text = |kv: &KeyValue| format!("{}={}", kv.key.escape_ascii(), kv.value.escape_ascii());
    Vec::from_iter(kvs.iter().map(text)).join(" ")
}

#[test]
fn its_seconds_and_revisions_have_their_keys() {
    for (target, wanted) in [
        (Target::Second(1_799_536_388), "a=1"),
        (Target::Revision(3), "a=1 b=2"),
        (Target::Second(1_799_536_389), "a=1 b=2 leased=3"),
        (Target::Second(1_799_536_394), "a=4 leased=3"),
        (Target::Revision(6), "a=4 c=5 leased=3"),
        (Target::Latest, "a=4 c=5 d=6 leased=3"),
    ] {
        assert_eq!(keys(&restore(target)), wanted, "{target:?}");
    }
}

#[test]
fn both_timelines_have_the_lease_and_the_user() {
    for state in [Target::Revision(6), Target::Latest].map(restore) {
        let ttls = state.leases().map(|(id, _)| state.lease_ttl_s(id));
        assert_eq!(Vec::from_iter(ttls), [Some(9_000)]);
        assert!(state.auth().is_enabled() && state.auth().user("root").is_some());
    }
}

#[test]
fn it_has_the_hashes_that_it_has_recorded() {
    let archive = golden();
    let mut reader = Reader::open(&archive).unwrap();
    let verified = verify(&mut reader, Scope::All, &mut InMemory).unwrap();
    assert_eq!((verified.bases, verified.hashes), (2, 2));
    assert!(reader.flaws().is_empty() && reader.gaps().is_empty());
}
