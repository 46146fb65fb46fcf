//! Streams whose clients read more slowly than changes come.

use super::*;
use crate::watch::inbox::{WATCH_BACKLOG_CHANGES_MIN, WATCH_BACKLOG_REVISIONS_MAX};
use crate::watch::places::WATCH_BACKLOG_PLACES_MAX;
use tenet_base::sizes::{WATCH_RESPONSE_BYTES, WATCH_RUN_BYTES_MAX};
use tenet_state::Authorized;

const WAITING: usize = WATCH_BACKLOG_CHANGES_MIN;

impl World {
    /// Like [`World::put_each`], with a publication after each put.
    fn publish_each(&mut self, keys: &[&'static str], bytes: usize) {
        for key in keys {
            self.put_each(&[key], bytes);
            self.publish();
        }
    }

    /// A session with a backlog of the key `a`, whose last response has one event. It also watches `b`.
    fn backlog(&mut self, who: &AuthInfo) -> WatchSession {
        let mut session = self.hub.open();
        watch_key(&mut session, "a", who);
        watch_key(&mut session, "b", who);
        self.publish_each(&["a"; WAITING], 1);
        session
    }
}

/// The number of events in the last response of the backlog, and in each after it.
fn last_sizes(session: &mut WatchSession) -> Vec<usize> {
    let last = shapes(session).split_off(WAITING - 1);
    last.into_iter().map(|(_, events)| events).collect()
}

#[test]
fn watches_of_a_slow_stream_fall_behind_together() {
    for keys in [&["a"][..], &["a", "unwatched"]] {
        let mut world = World::new(1);
        let mut session = world.hub.open();
        let mut seen = [0_usize; 100];
        for _ in seen {
            watch_key(&mut session, "a", &AuthInfo::Member);
        }
        // The client takes about half of the bytes.
        let mut window_bytes = 0;
        for _ in 0..500 {
            world.publish_each(keys, 2_000);
            window_bytes += 200_000;
            while window_bytes > 0 {
                let mut out = Vec::new();
                pull_whole(&mut session, 16_000, ReadMode::Blocking, &mut out);
                assert!(!out.is_empty(), "the client is behind");
                for bytes in out {
                    window_bytes -= bytes.len() as i64;
                    let response = WatchResponse::decode(bytes).expect("a response");
                    seen[response.watch_id as usize] += response.events.len();
                }
            }
        }
        seen.sort_unstable();
        assert!(seen[99] - seen[0] <= 40, "{keys:?}: {seen:?}");
        assert_eq!(world.hub.counts().lagging, 0);
    }
}

#[test]
fn waiting_changes_keep_only_the_view_before_a_compaction() {
    let mut world = World::new(1);
    let mut session = world.hub.open();
    watch_key(&mut session, "a", &AuthInfo::Member);
    let mut views = Vec::new();
    for number in 0..20 {
        if number == 10 {
            world.compact(world.revision());
        }
        world.publish_each(&["a"], 1);
        let view = world.state.views().load();
        views.push(Arc::downgrade(view.keys(Authorized::internal())));
    }
    let kept = || Vec::from_iter((0..20).filter(|at| views[*at].strong_count() > 0));
    assert_eq!(kept(), [9, 19]);
    assert_eq!(responses(&mut session).len(), 20);
    assert_eq!(kept(), [19]);
}

#[test]
fn compaction_at_the_first_waiting_change_leaves_its_previous_value() {
    let mut world = World::new(1);
    world.publish_each(&["a"], 1);
    let mut session = world.hub.open();
    watch_key(&mut session, "a", &AuthInfo::Member);
    world.publish_each(&["a"], 1);
    world.compact(world.revision());
    world.publish();
    assert_eq!(responses(&mut session)[0].events, world.events[1..]);
}

#[test]
fn last_response_takes_later_changes_of_any_kind() {
    let mut world = World::new(1);
    let mut session = world.backlog(&AuthInfo::Member);
    world.publish_each(&["a", "b", "a", "c"], 1);
    let deletions = [("c".into(), None), ("a".into(), None)];
    world.write(world.revision() + 1, &deletions);
    world.publish();
    assert_eq!(world.hub.counts().waiting, WAITING as u64 + 4);
    assert_eq!(last_sizes(&mut session), [4, 1]);
    assert_eq!(world.hub.counts().waiting, 0);
}

#[test]
fn response_grows_within_its_limits() {
    let places = WATCH_BACKLOG_PLACES_MAX;
    let mut far = vec!["c"; WATCH_BACKLOG_REVISIONS_MAX as usize];
    far.push("a");
    for (keys, bytes, sizes) in [
        (["c", "a"].repeat(places + 1), 1, [places + 1, 1]),
        (vec!["a"; 3], WATCH_RUN_BYTES_MAX / 3, [3, 1]),
        (far, 1, [1, 1]),
    ] {
        let mut world = World::new(1);
        let mut session = world.backlog(&AuthInfo::Member);
        world.publish_each(&keys, bytes);
        assert_eq!(last_sizes(&mut session), sizes);
    }
}

#[test]
fn large_previous_value_splits_a_grown_response() {
    let mut world = World::new(1);
    world.publish_each(&["b"], WATCH_RESPONSE_BYTES);
    let mut session = world.backlog(&AuthInfo::Member);
    world.publish_each(&["b", "b", "c", "b"], 1);
    assert_eq!(last_sizes(&mut session), [1, 1, 2]);
}

#[test]
fn events_do_not_overtake_a_progress_response() {
    let mut world = World::new(1);
    let mut session = world.backlog(&AuthInfo::Member);
    let request_union = Some(RequestUnion::ProgressRequest(WatchProgressRequest {}));
    session.request(WatchRequest { request_union }, &AuthInfo::Member);
    world.publish_each(&["a", "a"], 1);
    assert_eq!(last_sizes(&mut session), [1, 0, 2]);
}

#[test]
fn events_do_not_overtake_the_end_of_rights() {
    let mut world = World::new(1);
    world.enable_auth();
    let mut session = world.backlog(&AuthInfo::User("ann".into()));
    let delete = pb::AuthUserDeleteRequest { name: "ann".into() };
    world.apply_with(|entry| entry.auth_user_delete = Some(delete.into()));
    world.publish();
    world.hub.rights_changed();
    world.publish_each(&["a"], 1);
    assert_eq!(last_sizes(&mut session), [1, 0, 0]);
}

#[test]
fn compaction_takes_nothing_from_a_waiting_response() {
    let mut world = World::new(1);
    let mut session = world.backlog(&AuthInfo::Member);
    world.compact(world.revision());
    while world.state.step_maintenance(usize::MAX) {}
    world.publish_each(&["a"], 1);
    let events = responses(&mut session)
        .into_iter()
        .flat_map(|one| one.events);
    assert_eq!(Vec::from_iter(events), world.events);
}
