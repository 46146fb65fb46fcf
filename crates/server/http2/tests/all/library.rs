//! Tests with the client of the `h2` crate, which checks frames, windows and header compression. Each
//! request is served by a task of its own, so a lost wake-up hangs a test.

use crate::wire::OPTIONS;
use bytes::Bytes;
use futures_util::future::join_all;
use h2::client::SendRequest;
use proptest::prelude::*;
use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;
use tenet_http2::{CommonFields, Connection, Fields, Gone, RequestBody, RequestHead, Responder};
use tokio::io::DuplexStream;

static OK: CommonFields = &[(":status", "200"), ("server", "echo")];

/// Responds with the fields and the body of each request.
async fn serve(socket: DuplexStream) {
    let copy = |head: RequestHead<'_>| {
        head.fields().fold(Fields::from(OK), |all, (name, value)| {
            all.with(str::from_utf8(name).unwrap(), value)
        })
    };
    let mut connection = Connection::new(socket, &OPTIONS);
    poll_fn(|cx| {
        if connection.poll_read(cx, copy).is_ready() {
            return Poll::Ready(());
        }
        while let Some((fields, body, responder)) = connection.accept() {
            tokio::spawn(echo(fields, body, responder));
        }
        connection.poll_write(cx).map(drop)
    })
    .await;
}

async fn echo(fields: Fields, mut body: RequestBody, mut responder: Responder) -> Result<(), Gone> {
    responder.headers(fields)?;
    while let Some(mut piece) = poll_fn(|cx| body.poll_data(cx)).await? {
        if piece.len() % 2 == 0 {
            poll_fn(|cx| responder.poll_data(cx, &mut piece)).await?;
        } else if responder.data(piece)? > 0 {
            poll_fn(|cx| responder.poll_framed(cx)).await?;
        }
    }
    responder.end_with(Fields::default().with("done", "yes"));
    Ok(())
}

/// Makes a request, and compares the response with it.
async fn call(client: SendRequest<Bytes>, values: Vec<Vec<u8>>, len: usize) {
    let mut request = http::Request::post("http://localhost/");
    for (number, value) in values.iter().enumerate() {
        request = request.header(format!("x-{number}"), &value[..]);
    }
    let mut client = client.ready().await.unwrap();
    let (response, mut stream) = client
        .send_request(request.body(()).unwrap(), false)
        .unwrap();
    let sent: Bytes = (0..len).map(|at| (at % 251) as u8).collect();
    stream.send_data(sent.clone(), true).unwrap();
    let (head, mut body) = response.await.unwrap().into_parts();
    assert_eq!(head.headers["server"], "echo");
    for (number, value) in values.iter().enumerate() {
        assert_eq!(head.headers[format!("x-{number}")].as_bytes(), value);
    }
    let mut received = Vec::new();
    while let Some(piece) = body.data().await.transpose().unwrap() {
        body.flow_control().release_capacity(piece.len()).unwrap();
        received.extend_from_slice(&piece);
    }
    assert!(received == sent, "{} of {len} bytes", received.len());
    assert_eq!(body.trailers().await.unwrap().unwrap()["done"], "yes");
}

fn any_value() -> impl Strategy<Value = Vec<u8>> {
    let byte = || prop_oneof![0x21..0x7f_u8, 0x80..=0xff_u8];
    prop_oneof![
        10 => Just(b"repeated".to_vec()),
        10 => prop::collection::vec(byte(), 0..300),
        1 => Just(vec![b'x'; 40_000]),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn requests_come_back_whatever_the_windows_and_buffers(
        (window, table, buffer) in (2_000..200_000_u32, 0..5_000_u32, 500..100_000_usize),
        calls in prop::collection::vec(
            (prop::collection::vec(any_value(), 0..6), prop_oneof![9 => 0..3_000_usize, 1 => 0..2_500_000_usize]),
            1..30,
        ),
    ) {
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_time().build().unwrap();
        runtime.block_on(async {
            let (ours, theirs) = tokio::io::duplex(buffer);
            tokio::spawn(serve(theirs));
            let mut builder = h2::client::Builder::new();
            builder.initial_window_size(window).header_table_size(table);
            // Small windows make small frames, of which the library allows few by default.
            builder.data_frame_budget(16 << 20);
            let (client, connection) = builder.handshake(ours).await.unwrap();
            tokio::spawn(connection);
            let calls = calls.into_iter().map(|(values, len)| call(client.clone(), values, len));
            tokio::time::timeout(Duration::from_secs(60), join_all(calls)).await.expect("in time");
        });
    }
}
