//! Streams with many watches, which end together.

use super::*;
use tenet_base::limits::WATCH_STEP_WATCHERS;

fn send(session: &mut WatchSession, request: RequestUnion) {
    let request_union = Some(request);
    session.request(WatchRequest { request_union }, &AuthInfo::Member);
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
