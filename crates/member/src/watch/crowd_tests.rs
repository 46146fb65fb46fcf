//! Streams with many watches, which are routed to and end together.

use super::*;
use tenet_base::limits::{WATCH_ROUTED_PER_LOCK_MAX, WATCH_STEP_WATCHERS};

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
