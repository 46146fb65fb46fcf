//! Our client with the server of the `h2` crate, and with bytes that are no HTTP/2.

use bytes::Bytes;
use futures_util::future::join_all;
use h2::RecvStream;
use h2::server::{Builder, SendResponse};
use http::{HeaderMap, Request, Response};
use proptest::prelude::*;
use std::time::Duration;
use tenet_http2::client::{Client, Failure, Received, ResponseFields, Stream, Windows};
use tokio::io::{AsyncWriteExt as _, DuplexStream, duplex};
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
        assert!(matches!(first, Received::Data(data) if data.len() == 10_000));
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
    assert!(matches!(failure, Err(Failure::Reset(7))), "{failure:?}");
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
    assert!(matches!(refusal, Err(Failure::GoingAway(0))), "{refusal:?}");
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
    assert!(matches!(common, Err(Failure::LongFields)));
    let own = client.open(Some(("own", long.as_bytes()))).await;
    assert!(matches!(own, Err(Failure::LongFields)));
}

/// How a call ends whose server sends its settings and these bytes, and then closes the connection.
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn outcome_after(bytes: &[u8]) -> Result<(Vec<u8>, Vec<String>), Failure> {
    let (near, mut far) = duplex(1 << 20);
    let client = client_on(near);
    far.write_all(&frame(4, 0, 0, &[])).await.unwrap();
    let mut stream = client.open(None).await.unwrap();
    stream.send(&[0; 70_000], true);
    far.write_all(bytes).await.unwrap();
    far.shutdown().await.unwrap();
    response_of(&mut stream).await
}

fn frame(kind: u8, flags: u8, stream: u8, payload: &[u8]) -> Vec<u8> {
    let [high, low] = (payload.len() as u16).to_be_bytes();
    [&[0, high, low, kind, flags, 0, 0, 0, stream], payload].concat()
}

#[test]
fn a_server_that_breaks_the_protocol_is_named_as_the_cause() {
    let text = |bytes: &[u8]| outcome_after(bytes).unwrap_err().to_string();
    assert_eq!(text(b""), "the server has closed the connection");
    assert!(text(b"HTTP/1.1 400 Bad Request").starts_with("the server does not speak HTTP/2"));
    assert!(text(&frame(0, 1, 1, &[0; 10_001])).ends_with("data exceeds a window"));
    let padded = outcome_after(&frame(0, 0x9, 1, b"\x02abc\0\0"));
    assert_eq!(padded.unwrap().0, b"abc");
}

proptest! {
    #[test]
    fn a_call_ends_whatever_frames_arrive(
        frames in prop::collection::vec(
            (0..11_u8, any::<u8>(), 0..3_u8, prop::collection::vec(any::<u8>(), 0..13)),
            0..8,
        ),
    ) {
        let encoded = frames.iter().flat_map(|(kind, flags, id, payload)| frame(*kind, *flags, *id, payload));
        let can_end = frames.iter().any(|(kind, flags, id, _)| *kind < 2 && flags & 1 == 1 && *id == 1);
        prop_assert!(outcome_after(&Vec::from_iter(encoded)).is_err() || can_end);
    }
}
