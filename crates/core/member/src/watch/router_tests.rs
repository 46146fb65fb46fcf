//! Changes that wait for the router.

use super::*;
use crate::watch::unrouted::{WATCH_ROUTER_TURN_MS, WATCH_UNROUTED_VIEWS_MAX};
use tenet_base::limits::WATCH_UNROUTED_REVISIONS_MAX;

/// A world at revision 2 in which it is the router's turn, and a session that watches the key `a`.
fn routers_turn() -> (World, WatchSession) {
    let mut world = World::new(1);
    world.start_router(1);
    let mut session = world.hub.open();
    watch_key(&mut session, "a", &AuthInfo::Member);
    world.put_and_publish("a");
    assert_eq!(shapes(&mut session), [(2, 1)]);
    (world, session)
}

impl World {
    fn put_and_publish(&mut self, key: &'static str) {
        self.put_each(&[key], 1);
        self.publish();
    }
}

fn events(session: &mut WatchSession) -> Vec<Event> {
    Vec::from_iter(responses(session).into_iter().flat_map(|one| one.events))
}

#[test]
fn the_router_takes_over_after_costly_routing_and_only_for_a_while() {
    let mut world = World::new(1);
    world.start_router(3);
    let mut session = world.hub.open();
    for key in ["few", "few", "many", "many", "many"] {
        watch_key(&mut session, key, &AuthInfo::Member);
    }
    for (now_ms, key, is_left) in [
        (0, "few", false),
        (0, "many", false),
        (0, "few", true),
        (WATCH_ROUTER_TURN_MS - 1, "many", true),
        (WATCH_ROUTER_TURN_MS, "few", true),
        (2 * WATCH_ROUTER_TURN_MS, "few", false),
    ] {
        world.hub.tick(now_ms);
        world.put_and_publish(key);
        assert_eq!(events(&mut session).is_empty(), is_left, "{now_ms} {key}");
        world.run_router();
        assert_eq!(events(&mut session).is_empty(), !is_left, "{now_ms} {key}");
    }
}

#[test]
fn publications_that_wait_are_routed_as_one() {
    let (mut world, mut session) = routers_turn();
    (0..100).for_each(|_| world.put_and_publish("a"));
    world.run_router();
    assert_eq!(shapes(&mut session), [(102, 100)]);
}

#[test]
fn neither_a_flush_nor_a_compaction_takes_anything_from_changes_that_wait() {
    for compacted in [None, Some(3), Some(5)] {
        let (mut world, mut session) = routers_turn();
        (3..=5).for_each(|_| world.put_and_publish("a"));
        match compacted {
            Some(at) => world.compact(at),
            None => world.flush(),
        }
        while world.state.step_maintenance(200) {}
        world.put_and_publish("a");
        world.run_router();
        assert_eq!(events(&mut session), world.events[1..], "{compacted:?}");
    }
}

#[test]
fn a_progress_response_covers_the_writes_before_its_request() {
    let (mut world, mut session) = routers_turn();
    world.put_and_publish("a");
    world.put_and_publish("b");
    let request_union = Some(RequestUnion::ProgressRequest(WatchProgressRequest {}));
    session.request(WatchRequest { request_union }, &AuthInfo::Member);
    assert_eq!(shapes(&mut session), [(3, 1), (4, 0)]);
}

#[test]
fn a_watch_of_compacted_revisions_is_cancelled_although_they_still_wait() {
    let (mut world, _session) = routers_turn();
    (3..=5).for_each(|_| world.put_and_publish("a"));
    world.compact(5);
    world.publish();
    let mut late = watch_of_the_past(&world, 3, false);
    world.run_router();
    let got = responses(&mut late);
    assert_eq!((got.len(), got[1].compact_revision), (2, 5));
}

#[test]
fn changes_that_wait_do_not_overtake_the_end_of_rights() {
    let mut world = World::new(1);
    world.start_router(0);
    world.enable_auth();
    let mut session = world.hub.open();
    watch_key(&mut session, "a", &AuthInfo::User("ann".into()));
    world.put_and_publish("a");
    let delete = pb::AuthUserDeleteRequest { name: "ann".into() };
    world.apply_with(|entry| entry.auth_user_delete = Some(delete.into()));
    world.hub.rights_changed();
    world.put_and_publish("a");
    assert_eq!(responses(&mut session), []);
    world.run_router();
    let got = responses(&mut session);
    assert_eq!(got[0].events, world.events[..1]);
    assert!(got.len() == 2 && got[1].canceled, "{got:?}");
}

#[test]
fn the_applier_routes_when_too_much_waits() {
    let (mut world, mut session) = routers_turn();
    (0..WATCH_UNROUTED_REVISIONS_MAX).for_each(|_| world.put_and_publish("a"));
    assert_eq!(events(&mut session), []);
    world.put_and_publish("a");
    assert_eq!(events(&mut session), world.events[1..]);

    for _ in 0..WATCH_UNROUTED_VIEWS_MAX {
        world.put_and_publish("a");
        world.flush();
    }
    assert_eq!(events(&mut session), []);
    world.put_and_publish("a");
    assert_eq!(events(&mut session).len(), WATCH_UNROUTED_VIEWS_MAX + 1);
}
