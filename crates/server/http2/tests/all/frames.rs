//! Tests with frames that no library would send, and of the limits.

use crate::wire::*;
use bytes::Bytes;
use proptest::prelude::*;
use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use tenet_base::limits;
use tenet_base::sizes::CONNECTION_FRAMED_BYTES;
use tenet_http2::{Ended, Fields, Gone, RequestBody};

fn ok() -> Fields {
    Fields::default().with(":status", "200")
}

/// The streams that were reset, with the codes.
fn resets(frames: &[Frame]) -> Vec<(u32, u8)> {
    let resets = frames.iter().filter(|frame| frame.kind == RST_STREAM);
    resets
        .map(|frame| (frame.stream, frame.payload[3]))
        .collect()
}

/// The streams of the DATA frames, with their lengths.
fn data(frames: &[Frame]) -> Vec<(u32, usize)> {
    let data = frames.iter().filter(|frame| frame.kind == DATA);
    data.map(|frame| (frame.stream, frame.payload.len()))
        .collect()
}

/// DATA frames with so many bytes, a multiple of their size.
fn flood(stream: u32, bytes: u32) -> Vec<u8> {
    frame(DATA, 0, stream, &[7; 16_384]).repeat(bytes as usize / 16_384)
}

fn read_all(body: &mut RequestBody) -> Vec<u8> {
    let mut all = Vec::new();
    while let Poll::Ready(Ok(Some(piece))) = body.poll_data(&cx()) {
        all.extend(piece);
    }
    all
}

#[test]
fn a_request_is_read_however_its_bytes_are_cut() {
    let path = b"/tmp/some folder/#socket";
    let block = [POST, b"\x41", &[path.len() as u8], path].concat();
    let first = [&[2, 0, 0, 0, 0, 16][..], &block[..5], &[0, 0]].concat();
    let bytes = [
        PREFACE.to_vec(),
        frame(SETTINGS, 0, 0, &[]),
        frame(0x42, 0xff, 9, b"an extension"),
        // With padding and a priority.
        frame(HEADERS, 0x28, 1, &first),
        frame(CONTINUATION, END_HEADERS, 1, &block[5..]),
        frame(DATA, 0x8, 1, b"\x03ab\0\0\0"),
        frame(DATA, 0, 1, b"c"),
        frame(HEADERS, END_HEADERS | END_STREAM, 1, b"\x00\x01a\x01b"),
    ]
    .concat();
    for step in 1..=bytes.len() {
        let mut wire = Wire::fresh();
        bytes.chunks(step).for_each(|part| drop(wire.send(part)));
        let (authority, mut body, _responder) = wire.connection.accept().expect("a request");
        assert_eq!(
            (&authority[..], &read_all(&mut body)[..]),
            (&path[..], &b"abc"[..])
        );
        assert_eq!(body.poll_data(&cx()), Poll::Ready(Ok(None)));
    }
}

#[test]
fn a_violation_ends_the_connection_with_its_reason() {
    let begun = frame(HEADERS, 0, 1, POST);
    let continued = frame(CONTINUATION, 0, 1, &[]).repeat(limits::REQUEST_HEADER_FRAMES_MAX);
    let empty = frame(DATA, 0, 1, &[]).repeat(limits::CONNECTION_EMPTY_FRAMES_MAX + 1);
    let full = |stream| [open(stream), flood(stream, limits::STREAM_WINDOW_BYTES)].concat();
    for (frames, code, text) in [
        (vec![frame(DATA, 0, 1, b"x")], 1, "idle stream"),
        (vec![frame(DATA, 0, 0, b"x")], 1, "idle stream"),
        (vec![number(RST_STREAM, 3, 8)], 1, "idle stream"),
        (vec![open(2)], 1, "even number"),
        (vec![begun.clone(), open(3)], 1, "interrupted"),
        (vec![frame(CONTINUATION, 4, 1, &[])], 1, "out of place"),
        (vec![frame(PING, 0, 1, &[0; 8])], 1, "out of place"),
        (vec![frame(5, 4, 1, &[0; 4])], 1, "cannot push"),
        (vec![frame(HEADERS, 0xc, 1, b"\x09ab")], 1, "padding"),
        (vec![setting(5, 100)], 1, "out of range"),
        (vec![number(WINDOW_UPDATE, 0, 0)], 1, "by zero"),
        (vec![number(WINDOW_UPDATE, 0, !0)], 3, "too large"),
        (vec![setting(4, !0)], 3, "too large"),
        ([1, 3, 5, 7, 9].map(full).into(), 3, "exceeds the window"),
        (vec![frame(PING, 0, 0, &[0; 7])], 6, "wrong length"),
        (vec![frame(DATA, 0, 1, &[0; 16_385])], 6, "wrong length"),
        (vec![frame(HEADERS, 4, 1, b"\xff")], 9, "cannot be decoded"),
        (vec![begun, continued], 11, "too_many_continuations"),
        (vec![open(1), empty], 11, "too_many_data_frames"),
        (vec![frame(PING, 0, 0, &[0; 8]); 4], 11, "too_many_pings"),
    ] {
        let mut wire = Wire::new();
        let last = wire.send(&frames.concat()).pop().expect(text);
        assert_eq!((last.kind, last.payload[7]), (GOAWAY, code), "{text}");
        let said = String::from_utf8_lossy(&last.payload[8..]);
        assert!(said.contains(text), "{said}, not {text}");
        assert_matches!(wire.ended, Some(Ended::Violation(_)), "{text}");
    }
}

#[test]
fn a_malformed_request_is_reset_and_its_fields_still_enter_the_table() {
    for block in [
        &b"\x83\x86"[..],
        b"\x83\x86\x84\x84",
        b"\x83\x86\x84\x88",
        b"\x83\x86\x00\x01a\x00\x84",
        b"\x83\x86\x84\x00\x01A\x00",
        b"\x83\x86\x84\x00\x01a\x02\r\n",
        b"\x83\x86\x84\x00\x0aconnection\x00",
    ] {
        let mut wire = Wire::new();
        let block = [b"\x41\x04host", block].concat();
        let frames = wire.send(&frame(HEADERS, END_HEADERS, 1, &block));
        assert_eq!(resets(&frames), [(1, 1)], "{block:?}");
        wire.send(&frame(HEADERS, END_HEADERS, 3, b"\x83\x86\x84\xbe"));
        assert_eq!(wire.connection.accept().expect("a request").0, b"host");
        assert!(!wire.connection.has_requests());
    }
}

#[test]
fn a_few_bytes_that_stand_for_too_many_fields_get_431() {
    let long = [&b"\x40\x01a\x7f\xa1\x1e"[..], &[b'v'; 4_000]].concat();
    let block = [POST, &long, &[0xbe; 300]].concat();
    let mut wire = Wire::new();
    let frames = wire.send(&frame(HEADERS, END_HEADERS | END_STREAM, 1, &block));
    assert!(frames[0].payload.ends_with(b"431") && !wire.connection.has_requests());
    wire.call(3);
}

#[test]
fn streams_above_the_limit_are_refused_and_reset_ones_do_not_pile_up() {
    let mut wire = Wire::new();
    let churn = (0..50_000).flat_map(|n| [open(2 * n + 1), number(RST_STREAM, 2 * n + 1, 8)]);
    assert_eq!(wire.send(&churn.flatten().collect::<Vec<_>>()), []);
    assert!(std::iter::from_fn(|| wire.connection.accept()).count() < 8_000);
    let ids = (50_000..=50_000 + OPTIONS.streams_max).map(|n| 2 * n + 1);
    let frames = wire.send(&ids.clone().flat_map(open).collect::<Vec<_>>());
    assert_eq!(resets(&frames), [(ids.max().unwrap(), 7)]);
}

#[test]
fn unread_and_unwanted_data_is_given_back_to_the_window_of_the_connection() {
    let mut wire = Wire::new();
    let mut given = 0;
    for stream in (1..40).step_by(2) {
        let (mut body, mut responder) = wire.call(stream);
        let mut frames = wire.send(&flood(stream, limits::STREAM_WINDOW_BYTES / 2));
        responder.end_with(ok());
        assert_eq!(body.poll_data(&cx()), Poll::Ready(Err(Gone)));
        frames.extend(wire.send(&flood(stream, limits::STREAM_WINDOW_BYTES / 2)));
        assert_eq!(resets(&frames), [(stream, 0)]);
        for update in frames.iter().filter(|frame| frame.kind == WINDOW_UPDATE) {
            assert_eq!(update.stream, 0);
            given += u32::from_be_bytes(update.payload[..].try_into().unwrap());
        }
    }
    let missing = 20 * limits::STREAM_WINDOW_BYTES - given;
    assert!(missing < limits::CONNECTION_WINDOW_BYTES / 2 && wire.ended.is_none());
}

#[test]
fn data_beyond_the_window_or_the_end_of_a_stream_resets_only_that() {
    let mut wire = Wire::new();
    let too_much = flood(1, limits::STREAM_WINDOW_BYTES + 16_384);
    let late = frame(DATA, END_STREAM, 3, b"x").repeat(2);
    let frames = wire.send(&[open(1), open(3), too_much, late].concat());
    assert_eq!(resets(&frames), [(1, 3), (3, 5)]);
    assert!(wire.ended.is_none());
}

#[test]
fn a_response_follows_both_windows_and_a_new_setting() {
    let mut wire = Wire::new();
    wire.send(&setting(4, 10));
    let (_, mut responder) = wire.call(1);
    responder.headers(ok()).unwrap();
    assert_eq!(responder.data(vec![7; 70_000].into()), Ok(69_990));
    responder.end_with(Fields::default());
    assert_eq!(data(&wire.send(&[])), [(1, 10)]);
    // The window is now 5 below zero.
    assert_eq!(data(&wire.send(&setting(4, 5))), []);
    assert_eq!(data(&wire.send(&number(WINDOW_UPDATE, 1, 8))), [(1, 3)]);
    let rest = data(&wire.send(&setting(4, 1 << 20)));
    assert_eq!(rest.iter().map(|(_, len)| len).sum::<usize>(), 65_535 - 13);
    // A response without data does not wait for the window of the connection.
    wire.call(3).1.end_with(ok());
    assert_eq!(wire.send(&[])[0].stream, 3);
    let last = wire.send(&number(WINDOW_UPDATE, 0, 10_000));
    assert_eq!(data(&last), [(1, 70_000 - 65_535)]);
    assert_eq!((last[1].kind, last[1].flags & END_STREAM), (HEADERS, 1));
    assert_eq!(wire.connection.unsent_bytes(), 0);
}

#[test]
fn a_response_that_is_broken_off_ends_without_a_window() {
    let mut wire = Wire::new();
    wire.send(&setting(4, 1 << 20));
    let (_, mut responder) = wire.call(1);
    responder.data(vec![7; 100_000].into()).unwrap();
    wire.send(&[]);
    responder.break_off_with(Fields::default());
    let frames = wire.send(&[]);
    assert_eq!((frames[0].kind, frames[0].flags & END_STREAM), (HEADERS, 1));
    assert_eq!(wire.connection.unsent_bytes(), 0);
}

#[test]
fn streams_wait_while_much_is_queued_and_are_woken_when_it_has_left() {
    let mut wire = Wire::new();
    wire.send(&setting(4, 1 << 30));
    let [mut first, mut second] = [1, 3].map(|stream| wire.call(stream).1);
    let much = limits::CONNECTION_UNSENT_BYTES_MAX * 3 / 4;
    first.data(vec![7; much].into()).unwrap();
    let woken = Arc::new(Woken::default());
    let waker = Waker::from(woken.clone());
    assert!(second.poll_room(&Context::from_waker(&waker)).is_pending());
    wire.send(&number(WINDOW_UPDATE, 0, 1 << 20));
    assert!(!woken.0.load(Ordering::SeqCst));
    wire.send(&number(WINDOW_UPDATE, 0, 1 << 30));
    assert!(woken.0.load(Ordering::SeqCst) && second.poll_room(&cx()).is_ready());
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::SeqCst);
    }
}

#[test]
fn long_responses_take_turns() {
    let mut wire = Wire::new();
    wire.send(&setting(4, 1 << 30));
    let mut calls = [1, 3, 5].map(|stream| wire.call(stream).1);
    for responder in &mut calls {
        responder.data(vec![7; 4 << 20].into()).unwrap();
    }
    let frames = data(&wire.send(&number(WINDOW_UPDATE, 0, 3 << 20)));
    for stream in [1, 3, 5] {
        let own = frames.iter().filter(|(id, _)| *id == stream);
        assert!(
            own.map(|(_, len)| len).sum::<usize>() >= 900_000,
            "{stream}"
        );
    }
}

#[test]
fn a_client_that_reads_nothing_holds_bounded_memory_and_is_not_read() {
    let mut wire = Wire::new();
    wire.send(&[setting(4, 1 << 30), number(WINDOW_UPDATE, 0, 1 << 30)].concat());
    let (_, mut responder) = wire.call(1);
    wire.pipes.lock().unwrap().is_full = true;
    let mut part = Bytes::from(vec![7; 8 << 20]);
    assert!(responder.poll_data(&cx(), &mut part).is_pending());
    assert!(wire.connection.unsent_bytes() < 2 * CONNECTION_FRAMED_BYTES);
    let asked = limits::CONNECTION_CONTROL_BYTES_MAX / 8;
    wire.send(&frame(SETTINGS, 0, 0, &[]).repeat(asked));
    assert!(!wire.pipes.lock().unwrap().input.is_empty());
    wire.pipes.lock().unwrap().is_full = false;
    let frames = wire.send(&[]);
    let acknowledged = frames.iter().filter(|frame| frame.kind == SETTINGS);
    assert_eq!(acknowledged.count(), asked);
}

#[test]
fn a_shutdown_serves_the_streams_that_were_on_their_way() {
    let mut wire = Wire::new();
    wire.connection.drain();
    let [notice, ping] = &wire.send(&[])[..] else {
        panic!("two frames")
    };
    assert_eq!(notice.payload[..4], i32::MAX.to_be_bytes());
    let (_, responder) = wire.call(1);
    let frames = wire.send(&[frame(PING, 1, 0, &ping.payload), open(3)].concat());
    assert_eq!((frames[0].kind, frames[0].payload[3]), (GOAWAY, 1));
    assert_eq!(resets(&frames), [(3, 7)]);
    assert!(wire.ended.is_none());
    drop(responder);
    assert_eq!(resets(&wire.send(&[])), [(1, 8)]);
    assert_matches!(wire.ended, Some(Ended::Drained));
}

/// Frames that are mostly valid, so that a connection lives long enough to get somewhere.
fn any_frame() -> impl Strategy<Value = Vec<u8>> {
    let stream = || (0..8_u32).prop_map(|n| 2 * n + 1);
    let bytes = |len| prop::collection::vec(any::<u8>(), 0..len);
    prop_oneof![
        20 => (stream(), 0..2_u8, bytes(40)).prop_map(|(id, end, data)| frame(DATA, end, id, &data)),
        20 => (0..4_u32, 1..100_000_u32).prop_map(|(id, n)| number(WINDOW_UPDATE, id * id % 8, n)),
        10 => (1..5_u16, 0..2_u32).prop_map(|(id, n)| setting(id, if id == 4 { n << 16 } else { n })),
        5 => stream().prop_map(|id| number(RST_STREAM, id, 8)),
        2 => bytes(20).prop_map(|block| frame(HEADERS, END_HEADERS, 17, &block)),
        2 => (0..11_u8, any::<u8>(), 0..20_u32, bytes(12))
            .prop_map(|(kind, flags, id, payload)| frame(kind, flags, id, &payload)),
    ]
}

proptest! {
    #[test]
    fn no_frames_cause_a_panic_or_leave_bytes_counted(
        steps in prop::collection::vec((any_frame(), 0..8_usize, 0..40_000_usize), 1..60),
    ) {
        let mut wire = Wire::new();
        let mut calls: Vec<_> = (0..8).map(|n| wire.call(2 * n + 1)).collect();
        for (frame, call, len) in steps {
            let (body, responder) = &mut calls[call];
            match len % 8 {
                0 => responder.end(),
                1 => drop(read_all(body)),
                3 if len % 3 == 0 => responder.break_off_with(ok()),
                2 => drop(responder.poll_data(&cx(), &mut vec![7; len].into())),
                _ => drop(responder.data(vec![7; len].into())),
            }
            wire.send(&frame);
        }
        calls.iter_mut().for_each(|(_, responder)| responder.reset(tenet_http2::Reason::Cancel));
        wire.send(&[]);
        prop_assert_eq!(wire.connection.unsent_bytes(), 0);
    }
}
