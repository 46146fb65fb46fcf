//! Tests of turns: step by step, and with connections over in-memory pipes.

use super::*;
use crate::fake::Fake;
use crate::grpc::connection::{self, GrpcOptions, Phase, Server};
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::Waker;
use tenet_api::{Caller, Front};
use tenet_http2::client::{Client, ResponseFields, Windows};
use tokio::sync::watch;

fn begins(turn: &mut Turn, all: &Turns) -> bool {
    let cx = &mut Context::from_waker(Waker::noop());
    turn.poll_begin(all, cx).is_ready()
}

fn end(turn: &mut Turn, calls: u32, has_read: bool) {
    turn.end(calls, has_read, &mut Context::from_waker(Waker::noop()));
}

/// Connections whose last turn had so many calls.
fn after<const N: usize>(calls: [u32; N]) -> [Turn; N] {
    calls.map(|calls| {
        let mut turn = Turn::default();
        end(&mut turn, calls, true);
        turn
    })
}

#[tokio::test(start_paused = true)]
async fn busy_connections_get_the_budget_in_their_order_and_others_need_none() {
    let (all, half) = (Turns::new(), WORKER_CALLS / 2);
    let mut turns = after([half, half, 100_000, BUSY_CALLS_MIN, BUSY_CALLS_MIN - 1]);
    let begun = turns.each_mut().map(|turn| begins(turn, &all));
    assert_eq!(begun, [true, true, false, false, true]);
    let [first, second, largest, small, _] = &mut turns;
    // It keeps its part until it is polled again, and is then last in line.
    end(first, half, true);
    end(second, 0, false);
    assert!(!begins(largest, &all) && !begins(small, &all));
    assert!(!begins(first, &all) && !begins(small, &all) && begins(largest, &all));
    end(largest, 0, false);
    assert!(begins(small, &all) && begins(first, &all));
}

#[tokio::test(start_paused = true)]
async fn a_connection_is_busy_until_it_sends_few_calls_and_waits_only_for_a_while() {
    let all = Turns::new();
    let [mut holder, mut silent, mut streaming] = after([WORKER_CALLS; 3]);
    assert!(begins(&mut holder, &all));
    end(&mut silent, 0, false);
    end(&mut streaming, 0, true);
    assert!(begins(&mut streaming, &all) && !begins(&mut silent, &all));
    tokio::time::sleep(WAIT_MAX / 2).await;
    assert!(!begins(&mut silent, &all));
    tokio::time::sleep(WAIT_MAX).await;
    assert!(begins(&mut silent, &all));
}

#[derive(Default)]
struct Ignored;

impl ResponseFields for Ignored {
    fn add(&mut self, _: &[u8], _: &[u8]) {}
}

/// A client of a server that counts its calls, and resets each.
fn connect(server: &Arc<Server<Fake>>, started: &Arc<AtomicU32>) -> Client<Ignored> {
    let (server, started) = (Arc::clone(server), Arc::clone(started));
    let (ours, theirs) = tokio::io::duplex(1 << 20);
    tokio::spawn(async move {
        let (_phase, phases) = watch::channel(Phase::Serve);
        let serve = move |_, _, _, _| {
            started.fetch_add(1, Ordering::Relaxed);
            async {}
        };
        connection::run(server, None, theirs, Caller::default(), phases, serve).await;
    });
    let windows = Windows {
        stream_bytes: 1 << 16,
        connection_bytes: 1 << 16,
    };
    let (client, driver) = Client::new(ours, windows);
    tokio::spawn(driver);
    let fields = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", "/etcdserverpb.KV/Put"),
        ("content-type", "application/grpc"),
    ];
    client.set_fields(&fields).expect("short");
    client
}

/// Makes so many calls at once.
async fn call(client: &Client<Ignored>, calls: u32) {
    let mut streams = Vec::new();
    for _ in 0..calls {
        streams.push(client.open(None).await.expect("a stream"));
    }
    for mut stream in streams {
        assert!(stream.receive().await.is_err());
    }
}

/// The clock is paused, so it would advance only if all tasks waited.
#[tokio::test(start_paused = true)]
async fn a_single_call_does_not_wait_for_all_requests_of_busy_connections() {
    const BUSY: u32 = 30;
    const CALLS: u32 = 200;
    const ROUNDS: u32 = 10;
    let options = tenet_api::Options {
        slow_request: Duration::from_secs(60),
        extensive_metrics: false,
        audit: None,
        tracer: None,
    };
    let server = Server::new(Front::new(Fake::default(), options), GrpcOptions::default());
    let (started, began) = (Arc::default(), tokio::time::Instant::now());
    let busy = Vec::from_iter((0..BUSY).map(|_| {
        let client = connect(&server, &started);
        tokio::spawn(async move {
            for _ in 0..ROUNDS {
                call(&client, CALLS).await;
            }
        })
    }));
    let (single, mut waits) = (connect(&server, &Arc::default()), Vec::new());
    while !busy.iter().all(|task| task.is_finished()) {
        let before = started.load(Ordering::Relaxed);
        call(&single, 1).await;
        waits.push(started.load(Ordering::Relaxed) - before);
    }
    assert_eq!(started.load(Ordering::Relaxed), BUSY * CALLS * ROUNDS);
    assert_eq!(began.elapsed(), Duration::ZERO);
    // No connection is busy before its first calls.
    let longest = waits.iter().skip(2).max().expect("more calls");
    assert!(*longest <= BUSY * CALLS / 2, "{waits:?}");
}
