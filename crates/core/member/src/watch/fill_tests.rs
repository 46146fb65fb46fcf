//! Where responses end, whatever groups their events are taken in.

use super::*;
use tenet_base::sizes::{WATCH_GROUP_EVENTS, WATCH_RESPONSE_BYTES};

/// A session that watches all keys, with previous values.
fn watch_all(world: &World, start_revision: i64) -> WatchSession {
    let request_union = Some(RequestUnion::CreateRequest(WatchCreateRequest {
        range_end: "\0".into(),
        prev_kv: true,
        start_revision,
        ..WatchCreateRequest::default()
    }));
    let mut session = world.hub.open();
    session.request(WatchRequest { request_union }, &AuthInfo::Member);
    session
}

#[test]
fn a_response_ends_with_the_revision_that_fills_it() {
    const KEYS: usize = 90;
    let group = WATCH_GROUP_EVENTS;
    for (filling, per_revision) in [
        (group - 1, 1),
        (group, 1),
        (group + 1, 1),
        (group, 5),
        (9, 45),
    ] {
        let mut world = World::new(1);
        let long = Bytes::from(vec![b'v'; WATCH_RESPONSE_BYTES / filling]);
        let write_all = |world: &mut World, value: Option<Bytes>| {
            let all = Vec::from_iter((0..KEYS).map(|key| (key.to_string().into(), value.clone())));
            for ops in all.chunks(per_revision) {
                world.write(world.state.revision().get() + 1, ops);
            }
            world.publish();
        };
        write_all(&mut world, Some(long));
        world.flush();
        let first = world.revision() + 1;
        let live = watch_all(&world, first);
        write_all(&mut world, None);
        let wanted = world.events[KEYS..].chunks(filling.next_multiple_of(per_revision));
        for mut session in [live, watch_all(&world, first)] {
            let found = responses(&mut session).split_off(1);
            let found = found.iter().map(|one| &one.events[..]);
            assert!(found.eq(wanted.clone()), "{filling}, {per_revision}");
        }
    }
}

#[test]
fn a_long_revision_is_sent_and_cut_as_a_short_one() {
    let mut world = World::new(1);
    let write_all = |world: &mut World, value: Option<Bytes>| {
        let all = Vec::from_iter((0..120).map(|key| (key.to_string().into(), value.clone())));
        world.write(world.state.revision().get() + 1, &all);
        world.publish();
    };
    write_all(&mut world, Some(vec![b'v'; 150].into()));
    for fragment in [false, true] {
        let open = |world: &World, is_frugal| {
            let request_union = Some(RequestUnion::CreateRequest(WatchCreateRequest {
                key: "1".into(),
                range_end: "9".into(),
                prev_kv: true,
                fragment,
                ..WatchCreateRequest::default()
            }));
            let mut session = world.hub.open();
            session.set_frugal(is_frugal);
            session.request(WatchRequest { request_union }, &AuthInfo::Member);
            responses(&mut session);
            session
        };
        let [mut short, mut long] = [false, true].map(|is_frugal| open(&world, is_frugal));
        write_all(&mut world, Some(vec![b'w'; 150].into()));
        let pulled = long.pull(Waker::noop(), 1, ReadMode::Cached, &mut Vec::new());
        assert_eq!(pulled, Pulled::Long);
        assert_eq!(responses(&mut long), responses(&mut short));
    }
}
