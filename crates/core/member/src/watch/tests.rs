//! A state machine with a hub and a list of all events, and single cases in it.

#[path = "backlog_tests.rs"]
mod backlog;
#[path = "crowd_tests.rs"]
mod crowd;
#[path = "fill_tests.rs"]
mod fill;
#[path = "random_tests.rs"]
mod random;
#[path = "router_tests.rs"]
mod router;

use super::{Pulled, WatchHub, WatchOptions, WatchSession};
use crate::auth_info::AuthInfo;
use crate::identity::Identity;
use crate::progress::Progress;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Wake, Waker};
use tenet_base::memory_disk::MemoryDisk;
use tenet_base::world::SplitMix64;
use tenet_base::{ClusterId, Index, MemberId, Rng as _, Term};
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tenet_proto::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, InternalRaftRequest, PutRequest, RequestHeader,
    RequestOp, TxnRequest, WatchCancelRequest, WatchCreateRequest, WatchProgressRequest,
    WatchRequest, WatchResponse, request_op,
};
use tenet_proto::mvccpb::event::EventType;
use tenet_proto::mvccpb::{Event, KeyValue};
use tenet_proto::prost::Message as _;
use tenet_state::{Config, ROOT, State};
use tenet_store::ReadMode;

/// A small limit, so that responses are fragmented.
const RESPONSE_BYTES_MAX: usize = 400;
const INTERVAL_MS: u64 = 700;

/// Whether the router was woken.
#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// A state machine with its hub, and the list of all events.
struct World {
    state: State,
    hub: WatchHub,
    router: Arc<Woken>,
    index: u64,
    now_ms: u64,
    /// Every event, with the previous key-value.
    events: Vec<Event>,
    live: BTreeMap<Bytes, KeyValue>,
    compacted: i64,
    /// The flushed files. Reads of them have to wait.
    disk: MemoryDisk,
}

impl World {
    fn new(seed: u64) -> World {
        let state = State::new(Config {
            member: MemberId(1),
            min_lease_ttl_s: 2,
            quota_bytes: -1,
            learners_max: 1,
        });
        let identity = Identity {
            cluster: ClusterId(7),
            member: MemberId(1),
        };
        let options = WatchOptions {
            response_bytes_max: RESPONSE_BYTES_MAX,
            progress_interval_ms: INTERVAL_MS,
            seed,
        };
        let progress = Arc::new(Progress::default());
        let hub = WatchHub::new(identity, progress, state.views(), options);
        World {
            state,
            hub,
            router: Arc::default(),
            index: 0,
            now_ms: 0,
            events: Vec::new(),
            live: BTreeMap::new(),
            compacted: -1,
            disk: MemoryDisk::default(),
        }
    }

    fn start_router(&self, costly_places: u64) {
        let waker = Arc::clone(&self.router).into();
        self.hub.set_router(waker, costly_places);
    }

    fn run_router(&self) {
        if self.router.0.swap(false, Ordering::Relaxed) {
            self.hub.route_waiting();
        }
    }

    /// Flushes the state, so that published values are in files only.
    fn flush(&mut self) {
        self.disk.set_cold(true);
        let mut job = self.state.flush(true);
        while let Some(ops) = job.step().expect("readable") {
            self.disk.run(ops).expect("possible");
        }
        self.state.finished(job.finish(&self.disk).expect("there"));
    }

    fn revision(&self) -> i64 {
        self.state.views().load().revision().get()
    }

    fn apply(&mut self, mut request: InternalRaftRequest) {
        self.index += 1;
        request.header = Some(RequestHeader {
            id: self.index,
            username: ROOT.into(),
            auth_revision: self.state.auth().revision(),
        });
        let applied = self.state.apply(Index(self.index), Term(1), &request);
        applied.expect("no fatal entries").result.expect("valid");
    }

    /// Publishes what is applied, and routes it.
    fn publish(&mut self) {
        self.state.publish();
        self.hub.route(
            self.state
                .views()
                .load()
                .keys(tenet_state::Authorized::internal()),
        );
    }

    /// One transaction of puts and deletions of different keys.
    fn write(&mut self, revision: i64, ops: &[(Bytes, Option<Bytes>)]) {
        let success = ops.iter().map(|(key, value)| {
            let request = match value.clone() {
                Some(value) => request_op::Request::RequestPut(PutRequest {
                    key: key.clone(),
                    value,
                    ..PutRequest::default()
                }),
                None => request_op::Request::RequestDeleteRange(DeleteRangeRequest {
                    key: key.clone(),
                    ..DeleteRangeRequest::default()
                }),
            };
            RequestOp {
                request: Some(request),
            }
        });
        let txn = TxnRequest {
            success: success.collect(),
            ..TxnRequest::default()
        };
        self.apply(InternalRaftRequest {
            txn: Some(Box::new(txn)),
            ..InternalRaftRequest::default()
        });
        for (key, value) in ops {
            self.note(revision, key, value.as_ref());
        }
    }

    fn note(&mut self, revision: i64, key: &Bytes, value: Option<&Bytes>) {
        let prev_kv = self.live.remove(key);
        let (kind, kv) = match value {
            Some(value) => {
                let kv = KeyValue {
                    key: key.clone(),
                    value: value.clone(),
                    create_revision: prev_kv.as_ref().map_or(revision, |kv| kv.create_revision),
                    mod_revision: revision,
                    version: prev_kv.as_ref().map_or(1, |kv| kv.version + 1),
                    lease: 0,
                };
                self.live.insert(key.clone(), kv.clone());
                (EventType::Put, kv)
            }
            None if prev_kv.is_none() => return,
            None => {
                let kv = KeyValue {
                    key: key.clone(),
                    mod_revision: revision,
                    ..KeyValue::default()
                };
                (EventType::Delete, kv)
            }
        };
        self.events.push(Event {
            r#type: kind.into(),
            kv: Some(kv),
            prev_kv,
        });
    }

    fn compact(&mut self, at: i64) {
        self.apply(InternalRaftRequest {
            compaction: Some(Box::new(CompactionRequest {
                revision: at,
                physical: false,
            })),
            ..InternalRaftRequest::default()
        });
        self.compacted = at;
    }
}

fn watch_key(session: &mut WatchSession, key: &'static str, who: &AuthInfo) {
    let create = WatchCreateRequest {
        key: key.into(),
        prev_kv: true,
        ..WatchCreateRequest::default()
    };
    let request_union = Some(RequestUnion::CreateRequest(create));
    session.request(WatchRequest { request_union }, who);
    assert!(!responses(session)[0].canceled);
}

/// All that a session has to send, pulled in the smallest steps.
fn responses(session: &mut WatchSession) -> Vec<WatchResponse> {
    let mut out = Vec::new();
    while pull_whole(session, 1, ReadMode::Blocking, &mut out) == Pulled::Part {}
    let decode = |bytes| WatchResponse::decode(bytes).expect("a response");
    out.into_iter().map(decode).collect()
}

impl World {
    /// Puts each key in a revision of its own, with a value of so many bytes.
    fn put_each(&mut self, keys: &[&'static str], bytes: usize) {
        for key in keys {
            let put = (Bytes::from(*key), Some(vec![b'v'; bytes].into()));
            self.write(self.state.revision().get() + 1, &[put]);
        }
    }

    fn apply_with(&mut self, fill: impl FnOnce(&mut InternalRaftRequest)) {
        let mut request = InternalRaftRequest::default();
        fill(&mut request);
        self.apply(request);
    }

    /// Enables authentication, with the users root and ann, who both have all rights.
    fn enable_auth(&mut self) {
        for name in [ROOT, "ann"] {
            let add = pb::AuthUserAddRequest {
                name: name.to_owned(),
                hashed_password: "aGFzaA==".to_owned(),
                ..pb::AuthUserAddRequest::default()
            };
            self.apply_with(|entry| entry.auth_user_add = Some(add.into()));
            let (user, role) = (name.to_owned(), ROOT.to_owned());
            let grant = pb::AuthUserGrantRoleRequest { user, role };
            self.apply_with(|entry| entry.auth_user_grant_role = Some(grant.into()));
        }
        self.apply_with(|entry| entry.auth_enable = Some(Box::default()));
        self.publish();
    }
}

/// The revision of each response, and the number of its events.
fn shapes(session: &mut WatchSession) -> Vec<(i64, usize)> {
    let shape = |one: WatchResponse| (one.header.unwrap().revision, one.events.len());
    responses(session).into_iter().map(shape).collect()
}

/// Pulls once, and reads the long responses that follow.
fn pull_whole(
    session: &mut WatchSession,
    budget_bytes: usize,
    mode: ReadMode,
    out: &mut Vec<Bytes>,
) -> Pulled {
    let mut parted = Vec::new();
    let pulled = session.pull(Waker::noop(), budget_bytes, mode, &mut parted);
    out.extend(parted.into_iter().map(Bytes::from));
    let Some(long) = session.take_long() else {
        return pulled;
    };
    out.extend(long.read(ReadMode::Blocking).expect("readable"));
    Pulled::Part
}

#[test]
fn revisions_come_together_but_do_not_overtake_those_of_another_watch() {
    let mut world = World::new(1);
    let mut session = world.hub.open();
    watch_key(&mut session, "a", &AuthInfo::Member);
    watch_key(&mut session, "b", &AuthInfo::Member);
    world.put_each(&["a", "a", "a", "b", "a", "c", "a"], 1);
    world.publish();
    assert_eq!(world.hub.counts().waiting, 6);
    assert_eq!(shapes(&mut session), [(4, 3), (5, 1), (8, 2)]);
    for _ in 0..2 {
        world.put_each(&["a", "c", "a"], 1);
        world.publish();
    }
    assert_eq!(shapes(&mut session), [(11, 2), (14, 2)]);
}

#[test]
fn large_values_end_a_response_also_as_previous_ones() {
    let mut world = World::new(1);
    let mut session = world.hub.open();
    watch_key(&mut session, "a", &AuthInfo::Member);
    world.put_each(&["a", "a"], 600_000);
    world.put_each(&["a", "a", "a"], 1);
    world.publish();
    assert_eq!(shapes(&mut session), [(2, 1), (3, 1), (4, 1), (6, 2)]);
}

#[test]
fn a_watcher_that_reads_late_gets_nothing_from_after_its_rights_ended() {
    // Its changes are taken back before the rights end, or after; and it may read before the
    // applier has told the hub.
    for (before_ms, is_told) in [(0, true), (4_000, true), (4_000, false)] {
        let mut world = World::new(1);
        world.enable_auth();
        let mut session = world.hub.open();
        for key in ["lags", "current"] {
            watch_key(&mut session, key, &AuthInfo::User("ann".into()));
        }
        world.put_each(&["lags"], 1);
        world.publish();
        world.hub.tick(before_ms);
        let delete = pb::AuthUserDeleteRequest { name: "ann".into() };
        world.apply_with(|entry| entry.auth_user_delete = Some(delete.into()));
        world.state.publish();
        if is_told {
            world.hub.rights_changed();
            world.hub.tick(8_000);
        }
        world.put_each(&["current", "lags"], 1);
        match is_told {
            true => world.publish(),
            false => world.state.publish(),
        }
        let ends = |one: &WatchResponse| one.canceled && one.events.is_empty();
        let got = responses(&mut session);
        assert!(
            got.len() == 2 && got.iter().all(ends),
            "{before_ms} {is_told}: {got:?}"
        );
    }
}

/// A new session whose watch of the key `a` is created and begins at `start_revision`.
fn watch_of_the_past(world: &World, start_revision: i64, prev_kv: bool) -> WatchSession {
    let create = WatchCreateRequest {
        key: "a".into(),
        start_revision,
        prev_kv,
        ..WatchCreateRequest::default()
    };
    let (mut session, request_union) =
        (world.hub.open(), Some(RequestUnion::CreateRequest(create)));
    session.request(WatchRequest { request_union }, &AuthInfo::Member);
    session
}

#[test]
fn lagging_watches_of_the_same_events_share_one_read_of_the_history() {
    let mut world = World::new(1);
    world.put_each(&["a", "b", "a", "a", "a"], 3_000);
    world.publish();
    world.flush();
    // The values are on the medium, so a watch that must not wait has only what another has read.
    let without_reading = |world: &World, start, prev_kv| {
        let (mut session, mut out) = (watch_of_the_past(world, start, prev_kv), Vec::new());
        let pulled = pull_whole(&mut session, usize::MAX, ReadMode::Cached, &mut out);
        (pulled != Pulled::Cold).then(|| WatchResponse::decode(&out[1][..]).unwrap().events)
    };
    assert_eq!(without_reading(&world, 3, true), None);
    responses(&mut watch_of_the_past(&world, 3, true));
    assert_eq!(without_reading(&world, 3, true).unwrap(), world.events[2..]);
    assert_eq!(without_reading(&world, 5, true).unwrap(), world.events[3..]);
    assert_eq!(without_reading(&world, 2, true), None, "it begins earlier");
    assert_eq!(
        without_reading(&world, 3, false),
        None,
        "it has other events"
    );

    world.hub.tick(100);
    assert!(without_reading(&world, 3, true).is_some());
    (2..4).for_each(|tick| world.hub.tick(100 * tick));
    assert_eq!(
        without_reading(&world, 3, true),
        None,
        "the step is dropped"
    );

    responses(&mut watch_of_the_past(&world, 3, true));
    world.compact(5);
    world.publish();
    assert_eq!(
        without_reading(&world, 5, true),
        None,
        "a previous value is compacted"
    );
}
