//! Streams with many watches, which are routed to and end together.

use super::super::hub::ROUTED_VISITS_MAX;
use super::*;
use crate::watch::hub::WATCH_ROUTED_PER_LOCK_MAX;
use tenet_base::sizes::WATCH_STEP_WATCHERS;

fn send(session: &mut WatchSession, request: RequestUnion) {
    let request_union = Some(request);
    session.request(WatchRequest { request_union }, &AuthInfo::Member);
}

#[test]
fn each_watch_of_a_key_gets_a_change_once_however_its_stream_alternates_with_others() {
    const MOST: usize = WATCH_ROUTED_PER_LOCK_MAX;
    let mut world = World::new(1);
    let (mut sessions, mut counts) = ([world.hub.open(), world.hub.open()], [0, 0]);
    for (turn, count) in [1, 1, MOST, MOST + 1, 2 * MOST + 1, 1]
        .into_iter()
        .enumerate()
    {
        for _ in 0..count {
            watch_key(&mut sessions[turn % 2], "a", &AuthInfo::Member);
        }
        counts[turn % 2] += count as i64;
    }
    world.put_each(&["a"], 1);
    world.publish();
    for (session, count) in sessions.iter_mut().zip(counts) {
        let all = responses(session);
        let seen = all
            .iter()
            .flat_map(|one| one.events.iter().map(|_| one.watch_id));
        assert!(seen.eq(0..count));
    }
}

#[test]
fn the_other_watches_of_a_key_stay_when_a_stream_with_many_ends() {
    let mut world = World::new(1);
    let [mut ending, mut staying] = [world.hub.open(), world.hub.open()];
    let count = 2 * WATCH_STEP_WATCHERS as i64 + 1;
    for _ in 0..count {
        watch_key(&mut ending, "a", &AuthInfo::Member);
        watch_key(&mut staying, "a", &AuthInfo::Member);
    }
    drop(ending.take());
    assert_eq!(world.hub.counts().watches, count as u64);
    world.put_each(&["a"], 1);
    world.publish();
    let all = responses(&mut staying);
    let mut seen = Vec::from_iter(all.iter().map(|one| (one.watch_id, one.events.len())));
    seen.retain(|(_, events)| *events > 0);
    seen.sort_unstable();
    assert!(seen.into_iter().eq((0..count).map(|id| (id, 1))));
}

#[test]
fn cancelled_lagging_watches_are_forgotten_and_do_not_hold_progress_back() {
    let mut world = World::new(1);
    world.put_each(&["a"], 1);
    world.publish();
    let mut session = world.hub.open();
    watch_key(&mut session, "a", &AuthInfo::Member);
    for watch_id in 1..=100 {
        let create = WatchCreateRequest {
            key: "a".into(),
            start_revision: 1,
            ..WatchCreateRequest::default()
        };
        send(&mut session, RequestUnion::CreateRequest(create));
        send(
            &mut session,
            RequestUnion::CancelRequest(WatchCancelRequest { watch_id }),
        );
        assert!(session.queued_lags() <= 2);
    }
    assert_eq!(session.queued_lags(), 1);
    send(
        &mut session,
        RequestUnion::ProgressRequest(WatchProgressRequest {}),
    );
    let all = responses(&mut session);
    assert!(all.iter().all(|response| response.events.is_empty()));
    assert_eq!(all.last().unwrap().watch_id, -1);
}

#[test]
fn a_crowd_that_overloads_routing_reads_the_history_and_misses_nothing() {
    const WATCHES: usize = 5_000;
    const CHANGES: usize = 1_400;
    // With 7 changes in a revision, the overload begins in the middle of one.
    for per_revision in [1, 7] {
        let mut world = World::new(1);
        let [mut crowd, mut member, mut other] = [(); 3].map(|()| world.hub.open());
        for number in 0..WATCHES {
            let create = WatchCreateRequest {
                key: format!("b{number}").into(),
                range_end: "z".into(),
                ..WatchCreateRequest::default()
            };
            let session = if number == 0 { &mut member } else { &mut crowd };
            send(session, RequestUnion::CreateRequest(create));
        }
        watch_key(&mut other, "a", &AuthInfo::Member);
        let puts = Vec::from_iter((0..CHANGES).map(|n| (format!("m{n}").into(), Some("v".into()))));
        for ops in puts.chunks(per_revision) {
            world.write(world.state.revision().get() + 1, ops);
        }
        world.put_each(&["a"], 1);
        world.publish();
        let visits = || world.hub.0.hub.lock().visits;
        assert!(
            visits() < ROUTED_VISITS_MAX + 4 * WATCHES as u64,
            "{}",
            visits()
        );
        assert_eq!(world.hub.counts().lagging, WATCHES as u64);
        let events =
            |session| Vec::from_iter(responses(session).into_iter().flat_map(|one| one.events));
        assert_eq!(events(&mut member), world.events[..CHANGES]);
        assert_eq!(events(&mut other), world.events[CHANGES..]);
        world.put_each(&["m"], 1);
        world.publish();
        assert!(world.hub.0.hub.lock().visits <= 2, "only one has rejoined");
    }
}

#[test]
fn long_keys_of_all_streams_have_a_limit() {
    let world = World::new(1);
    let create = WatchCreateRequest {
        key: vec![b'k'; 1 << 20].into(),
        ..WatchCreateRequest::default()
    };
    let open = || {
        let mut session = world.hub.open();
        send(&mut session, RequestUnion::CreateRequest(create.clone()));
        (!responses(&mut session)[0].canceled).then_some(session)
    };
    let mut sessions = Vec::from_iter(std::iter::from_fn(open).take(100));
    assert_eq!(sessions.len(), 64);
    watch_key(&mut sessions[0], "short", &AuthInfo::Member);
    sessions.pop();
    assert!(open().is_some());
}
