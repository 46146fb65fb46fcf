//! Our client with the server of the `h2` crate, with frames written by hand, and with bytes that are no HTTP/2.

use crate::wire::{
    CONTINUATION, DATA, END_HEADERS, END_STREAM, GOAWAY, HEADERS, PING, RST_STREAM, SETTINGS,
    WINDOW_UPDATE, frame, number, setting,
};
use bytes::Bytes;
use futures_util::future::join_all;
use h2::RecvStream;
use h2::server::{Builder, SendResponse};
use http::{HeaderMap, Request, Response};
use proptest::prelude::*;
use std::assert_matches;
use std::time::Duration;
use tenet_http2::client::{Client, Failure, Received, ResponseFields, Stream, Windows};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
use tokio::sync::mpsc;
use tokio::time::timeout;

const WINDOWS: Windows = Windows {
    stream_bytes: 10_000,
    connection_bytes: 70_000,
};
/// The clock is paused, so this passes only when nothing else can happen.
const IDLE: Duration = Duration::from_secs(1);

/// All fields, as `name=value`.
#[derive(Debug, Default)]
struct Lines(Vec<String>);

impl ResponseFields for Lines {
    fn add(&mut self, name: &[u8], value: &[u8]) {
        let line = [name, value].join(&b'=');
        self.0.push(String::from_utf8_lossy(&line).into_owned());
    }
}

type Call = (Request<RecvStream>, SendResponse<Bytes>);

fn client_on(socket: DuplexStream) -> Client<Lines> {
    let (client, driver) = Client::new(socket, WINDOWS);
    tokio::spawn(driver);
    let fields = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", "/echo"),
        (":authority", "test"),
    ];
    client.set_fields(&fields).unwrap();
    client
}

/// A client, and the requests that its server gets. The server shuts down once nobody takes them.
fn connect(server: &Builder) -> (Client<Lines>, mpsc::UnboundedReceiver<Call>) {
    let ((near, far), (calls_in, calls)) = (duplex(5_000), mpsc::unbounded_channel());
    let handshake = server.handshake(far);
    tokio::spawn(async move {
        let mut connection = handshake.await.unwrap();
        loop {
            tokio::select! {
                call = connection.accept() => match call {
                    Some(Ok(call)) => calls_in.send(call).unwrap(),
                    _ => return,
                },
                () = calls_in.closed() => break,
            }
        }
        connection.graceful_shutdown();
        while connection.accept().await.is_some() {}
    });
    (client_on(near), calls)
}

/// Sends the body back as it arrives, and the field `own` as a trailer, a hundred times over.
async fn echo((request, mut respond): Call) {
    assert_eq!(request.uri(), "http://test/echo");
    let (head, mut body) = request.into_parts();
    let mut response = respond.send_response(Response::new(()), false).unwrap();
    while let Some(data) = body.data().await {
        let data = data.unwrap();
        body.flow_control().release_capacity(data.len()).unwrap();
        response.send_data(data, false).unwrap();
    }
    let own = head
        .headers
        .get("own")
        .map(|own| own.as_bytes().repeat(100));
    let own = own.map(|own| ("own".try_into().unwrap(), own.try_into().unwrap()));
    response.send_trailers(HeaderMap::from_iter(own)).unwrap();
}

async fn response_of(stream: &mut Stream<Lines>) -> Result<(Vec<u8>, Vec<String>), Failure> {
    let mut body = Vec::new();
    loop {
        match timeout(IDLE, stream.receive()).await.expect("it hangs")? {
            Received::Data(data) => body.extend(data),
            Received::End(data, fields) => return Ok(([&body, &data[..]].concat(), fields.0)),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn calls_are_answered_whatever_the_limits_of_the_server() {
    let all = [(1_000, 1_000, 4_096), (3, 700, 0), (1_000, 1 << 20, 200)];
    for (streams_max, window_bytes, table_bytes) in all {
        let mut server = Builder::new();
        server
            .max_concurrent_streams(streams_max)
            .initial_window_size(window_bytes);
        server
            .header_table_size(table_bytes)
            .max_header_list_size(1 << 20);
        let (client, mut calls) = connect(&server);
        tokio::spawn(async move {
            while let Some(call) = calls.recv().await {
                tokio::spawn(echo(call));
            }
        });
        let call = async |number: usize| {
            // The longest trailers need several frames.
            let own = number.to_string().repeat(number * 4);
            let body = Vec::from_iter((0..number * number * 40).map(|at| (at % 251) as u8));
            let mut stream = client.open(Some(("own", own.as_bytes()))).await.unwrap();
            let (first, last) = body.split_at(body.len() * (number % 3) / 2);
            stream.send(first, false);
            stream.send(last, true);
            let fields = [":status=200".to_owned(), format!("own={}", own.repeat(100))];
            assert!(response_of(&mut stream).await.unwrap() == (body, fields.into()));
        };
        timeout(IDLE, join_all((0..50).map(call))).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_is_not_read_gets_only_its_window_and_holds_up_no_other() {
    let (client, mut calls) = connect(&Builder::new());
    let mut streams = Vec::new();
    // Together they have more than the window of the connection.
    for _ in 0..10 {
        let mut stream = client.open(None).await.unwrap();
        stream.send(&[7; 50_000], true);
        tokio::spawn(echo(calls.recv().await.unwrap()));
        streams.push(stream);
    }
    tokio::time::sleep(IDLE).await;
    for stream in streams.iter_mut().rev() {
        let first = stream.receive().await.unwrap();
        assert_matches!(first, Received::Data(data) if data.len() == 10_000);
        assert_eq!(response_of(stream).await.unwrap().0.len(), 40_000);
    }
}

#[tokio::test(start_paused = true)]
async fn a_reset_from_either_side_ends_only_its_stream() {
    let (client, mut calls) = connect(Builder::new().max_concurrent_streams(1));
    let mut refused = client.open(None).await.unwrap();
    let (_, mut respond) = calls.recv().await.unwrap();
    respond.send_reset(h2::Reason::REFUSED_STREAM);
    let failure = response_of(&mut refused).await;
    assert_matches!(failure, Err(Failure::Reset(7)));
    drop(refused);

    let canceled = client.open(None).await.unwrap();
    let (mut request, _respond) = calls.recv().await.unwrap();
    drop(canceled);
    let error = timeout(IDLE, request.body_mut().data()).await.unwrap();
    assert_eq!(
        error.unwrap().unwrap_err().reason(),
        Some(h2::Reason::CANCEL)
    );

    let mut answered = client.open(None).await.unwrap();
    answered.send(b"a", true);
    echo(calls.recv().await.unwrap()).await;
    assert_eq!(response_of(&mut answered).await.unwrap().0, b"a");
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_refuses_new_streams_and_lets_open_ones_end() {
    let (client, mut calls) = connect(Builder::new().max_concurrent_streams(1));
    let mut open = client.open(None).await.unwrap();
    let call = calls.recv().await.unwrap();
    drop(calls);
    let refusal = timeout(IDLE, client.open(None)).await.unwrap();
    assert_matches!(refusal, Err(Failure::GoingAway(0)));
    open.send(b"a", true);
    echo(call).await;
    assert_eq!(response_of(&mut open).await.unwrap().0, b"a");
}

#[tokio::test(start_paused = true)]
async fn the_connection_is_closed_with_its_last_stream() {
    let (client, mut calls) = connect(&Builder::new());
    let stream = client.open(None).await.unwrap();
    let _call = calls.recv().await.unwrap();
    drop(client);
    assert!(timeout(IDLE, calls.recv()).await.is_err());
    drop(stream);
    assert!(timeout(IDLE, calls.recv()).await.unwrap().is_none());
}

#[tokio::test(start_paused = true)]
async fn fields_beyond_a_frame_are_rejected() {
    let (client, _calls) = connect(&Builder::new());
    let long = "x".repeat(9_000);
    let common = client.set_fields(&[("token", &long)]);
    assert_matches!(common, Err(Failure::LongFields));
    let own = client.open(Some(("own", long.as_bytes()))).await;
    assert_matches!(own, Err(Failure::LongFields));
}

const ACK: u8 = 1;
const PADDED: u8 = 8;

/// A server whose frames are written by hand.
struct ByHand(DuplexStream);

impl ByHand {
    /// With the default settings, and a client that has opened the streams 1 and 3.
    async fn new() -> (ByHand, [Stream<Lines>; 2]) {
        let (near, far) = duplex(1 << 21);
        let (mut server, client) = (ByHand(far), client_on(near));
        server.exchange(&frame(SETTINGS, 0, 0, &[])).await;
        let streams = [client.open(None).await, client.open(None).await];
        server.exchange(&[]).await;
        (server, streams.map(Result::unwrap))
    }

    /// Sends bytes, and returns what the client has sent until it is idle.
    async fn exchange(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.0.write_all(bytes).await.unwrap();
        let mut sent = Vec::new();
        let _ = timeout(IDLE, self.0.read_to_end(&mut sent)).await;
        sent
    }
}

#[tokio::test(start_paused = true)]
async fn a_ping_is_answered_and_an_answer_is_not() {
    let (mut server, _streams) = ByHand::new().await;
    let [ping, answer] = [0, ACK].map(|flags| frame(PING, flags, 0, b"12345678"));
    assert_eq!(server.exchange(&ping).await, answer);
    assert_eq!(server.exchange(&answer).await, b"");
}

#[tokio::test(start_paused = true)]
async fn new_settings_change_the_windows_of_open_streams() {
    let (mut server, [mut stream, _other]) = ByHand::new().await;
    let window = |bytes| setting(4, bytes);
    let acknowledged = frame(SETTINGS, ACK, 0, &[]);
    assert_eq!(server.exchange(&window(2)).await, acknowledged);
    stream.send(b"abcde", true);
    assert_eq!(server.exchange(&[]).await, frame(DATA, 0, 1, b"ab"));
    let rest = [acknowledged, frame(DATA, END_STREAM, 1, b"cde")].concat();
    assert_eq!(server.exchange(&window(5)).await, rest);
}

#[tokio::test(start_paused = true)]
async fn the_next_request_announces_a_smaller_table() {
    let (near, far) = duplex(1 << 10);
    let (mut server, client) = (ByHand(far), client_on(near));
    let no_table = setting(1, 0);
    server.exchange(&no_table).await;
    let _stream = client.open(None).await.unwrap();
    let sent = server.exchange(&[]).await;
    assert_eq!((sent[3], sent[9]), (HEADERS, 0x20));
}

#[tokio::test(start_paused = true)]
async fn padding_does_not_use_up_the_window_of_a_stream() {
    let (mut server, _streams) = ByHand::new().await;
    let padding = frame(DATA, PADDED, 1, &[&[249][..], &[0; 249]].concat());
    let update = number(WINDOW_UPDATE, 1, 3_500);
    assert_eq!(server.exchange(&padding.repeat(14)).await, update);
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_fails_the_streams_that_the_server_has_not_taken() {
    let (mut server, [mut taken, mut later]) = ByHand::new().await;
    let last = [0, 0, 0, 1, 0, 0, 0, 11];
    server.exchange(&frame(GOAWAY, 0, 0, &last)).await;
    let outcome = response_of(&mut later).await;
    assert_matches!(outcome, Err(Failure::GoingAway(11)));
    server.exchange(&frame(DATA, END_STREAM, 1, b"a")).await;
    assert_eq!(response_of(&mut taken).await.unwrap().0, b"a");
}

#[tokio::test(start_paused = true)]
async fn bytes_before_a_reset_are_delivered_first() {
    let (mut server, [mut stream, _other]) = ByHand::new().await;
    let frames = [frame(DATA, 0, 1, b"a"), number(RST_STREAM, 1, 0)];
    server.exchange(&frames.concat()).await;
    assert_matches!(stream.receive().await, Ok(Received::Data(data)) if data == b"a"[..]);
    assert_matches!(stream.receive().await, Err(Failure::Reset(0)));
}

#[tokio::test(start_paused = true)]
async fn a_request_that_outlasts_its_response_sends_nothing_but_a_reset() {
    let (mut server, [mut stream, _other]) = ByHand::new().await;
    server.exchange(&frame(DATA, END_STREAM, 1, &[])).await;
    stream.send(b"a", true);
    drop(stream);
    let canceled = number(RST_STREAM, 1, 8);
    assert_eq!(server.exchange(&[]).await, canceled);
}

#[tokio::test(start_paused = true)]
async fn the_fields_of_a_dropped_stream_enter_the_table() {
    let (mut server, [dropped, mut stream]) = ByHand::new().await;
    drop(dropped);
    let ends = END_HEADERS | END_STREAM;
    let entered = frame(HEADERS, ends, 1, b"\x40\x01a\x01b");
    let newest_entry = frame(HEADERS, ends, 3, &[0x80 | 62]);
    server.exchange(&[entered, newest_entry].concat()).await;
    assert_eq!(response_of(&mut stream).await.unwrap().1, ["a=b"]);
}

/// How a call ends whose server sends these bytes, and then closes the connection.
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn outcome_after(bytes: &[u8]) -> Result<(Vec<u8>, Vec<String>), Failure> {
    let (ByHand(mut socket), [mut stream, _other]) = ByHand::new().await;
    stream.send(&[0; 70_000], true);
    socket.write_all(bytes).await.unwrap();
    socket.shutdown().await.unwrap();
    response_of(&mut stream).await
}

#[test]
fn a_server_that_breaks_the_protocol_is_named_as_the_cause() {
    let text = |bytes: &[u8]| outcome_after(bytes).unwrap_err().to_string();
    assert_eq!(text(b""), "the server has closed the connection");
    assert!(text(b"HTTP/1.1 400 Bad Request").starts_with("the server does not speak HTTP/2"));
    assert!(text(&frame(DATA, END_STREAM, 1, &[0; 10_001])).ends_with("data exceeds a window"));
    let in_block = |rest: Vec<u8>| text(&[frame(HEADERS, 0, 1, &[]), rest].concat());
    for other in [frame(DATA, 0, 1, &[]), frame(CONTINUATION, 0, 3, &[])] {
        assert!(in_block(other).ends_with("a header block is interrupted"));
    }
    let endless = frame(CONTINUATION, 0, 1, &[0; 16_384]).repeat(100);
    assert!(in_block(endless).ends_with("a header block is too long"));
    assert!(text(&frame(CONTINUATION, 0, 1, &[])).ends_with("a frame is out of place"));
    let padded = outcome_after(&frame(DATA, PADDED | END_STREAM, 1, b"\x02abc\0\0"));
    assert_eq!(padded.unwrap().0, b"abc");
}

proptest! {
    #[test]
    fn a_call_ends_whatever_frames_arrive(
        frames in prop::collection::vec(
            (0..11_u8, any::<u8>(), 0..3_u32, prop::collection::vec(any::<u8>(), 0..13)),
            0..8,
        ),
    ) {
        let encoded = frames.iter().flat_map(|(kind, flags, id, payload)| frame(*kind, *flags, *id, payload));
        let can_end = frames.iter().any(|(kind, flags, id, _)| *kind < 2 && flags & 1 == 1 && *id == 1);
        prop_assert!(outcome_after(&Vec::from_iter(encoded)).is_err() || can_end);
    }
}
