//! Tests of connections: pings, keep-alive and shutdown.

use crate::client::{Client, PATIENCE, frame, reply, request};
use crate::{Server, options};
use bytes::Bytes;
use prost::Message;
use std::time::Duration;
use tenet_proto::etcdserverpb as pb;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

const PUT: &str = "/etcdserverpb.KV/Put";

fn put() -> Bytes {
    let put = pb::PutRequest {
        key: Bytes::from_static(b"k"),
        ..Default::default()
    };
    frame(0, &put.encode_to_vec())
}

#[tokio::test]
async fn a_client_that_pings_too_often_gets_goaway() {
    let server = Server::start();
    let mut client = server.client().await;
    for _ in 0..3 {
        let pong = timeout(PATIENCE, client.pings.ping(h2::Ping::opaque()))
            .await
            .expect("in time");
        pong.expect("an answer");
    }
    // The fourth ping is the third strike. It may still get a response.
    let _ = client.pings.ping(h2::Ping::opaque()).await;
    let ended = timeout(PATIENCE, client.connection)
        .await
        .expect("an end")
        .expect("no panic");
    let error = ended.expect_err("it was disconnected");
    assert!(error.is_remote() && error.is_go_away(), "{error}");
    assert_eq!(error.reason(), Some(h2::Reason::ENHANCE_YOUR_CALM));
    assert!(error.to_string().contains("too_many_pings"), "{error}");
}

#[tokio::test]
async fn pings_between_responses_are_allowed() {
    let server = Server::start();
    let mut client = server.client().await;
    for _ in 0..10 {
        assert_eq!(client.send(request(PUT), put()).await.code(), 0);
        client
            .pings
            .ping(h2::Ping::opaque())
            .await
            .expect("an answer");
    }
    assert_eq!(client.send(request(PUT), put()).await.code(), 0);
}

#[tokio::test]
async fn a_client_that_does_not_respond_to_pings_is_disconnected() {
    let mut options = options();
    options.grpc.keepalive_interval = Duration::from_millis(100);
    options.grpc.keepalive_timeout = Duration::from_millis(100);
    let server = Server::with(options);
    // An idle client that responds to pings stays connected.
    let mut alive = server.client().await;
    // One that does not respond is disconnected.
    let mut socket = tokio::net::TcpStream::connect(&server.address)
        .await
        .expect("a server");
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00";
    socket.write_all(preface).await.expect("sent");
    let mut all = Vec::new();
    let _ = timeout(PATIENCE, socket.read_to_end(&mut all))
        .await
        .expect("it is closed");
    assert_eq!(alive.send(request(PUT), put()).await.code(), 0);
}

#[tokio::test]
async fn a_shutdown_waits_for_open_calls() {
    let server = Server::start();
    server.fake.delay_puts(Duration::from_millis(300));
    let mut client = server.client().await;
    let (answer, mut stream) = client.open(request(PUT)).await;
    stream.send_data(put(), true).expect("sent");
    let answer = tokio::spawn(reply(answer));
    tokio::time::sleep(Duration::from_millis(50)).await;
    let stopped = timeout(PATIENCE, server.serving.stop(PATIENCE * 2)).await;
    stopped.expect("it waits only until the call has ended");
    assert_eq!(
        answer.await.expect("no panic").expect("an answer").code(),
        0
    );
    let ended = timeout(PATIENCE, client.connection)
        .await
        .expect("an end")
        .expect("no panic");
    assert!(ended.is_ok(), "a graceful end: {ended:?}");
    assert!(
        tokio::net::TcpStream::connect(&server.address)
            .await
            .is_err(),
        "the listener is closed"
    );
}

#[tokio::test]
async fn a_shutdown_aborts_calls_that_do_not_end() {
    let server = Server::start();
    let mut client = server.client().await;
    let (answer, mut stream) = client.open(request("/grpc.health.v1.Health/Watch")).await;
    stream.send_data(frame(0, b""), true).expect("sent");
    let _body = answer.await.expect("an answer");
    // An incomplete request, a connection without data and an idle HTTP/1.1 connection are open
    // too.
    let _half = client.open(request(PUT)).await;
    let _silent = tokio::net::TcpStream::connect(&server.address)
        .await
        .expect("a server");
    let mut idle = tokio::net::TcpStream::connect(&server.address)
        .await
        .expect("a server");
    idle.write_all(b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n")
        .await
        .expect("sent");
    idle.read_u8().await.expect("an answer");
    let stopped = timeout(PATIENCE, server.serving.stop(Duration::from_millis(200))).await;
    stopped.expect("it waits for none of them");
    timeout(PATIENCE, client.connection)
        .await
        .expect("an end")
        .expect("no panic")
        .ok();
}

#[tokio::test]
async fn streams_over_the_limit_wait() {
    let mut options = options();
    options.grpc.streams_max = 2;
    let server = Server::with(options);
    server.fake.delay_puts(Duration::from_millis(20));
    let mut client = Client::connect(&server.address).await;
    // The client may exceed the limit until it has received the settings. Then it gets
    // REFUSED_STREAM, and tries again.
    let mut answered = 0;
    while answered < 10 {
        let (answer, mut stream) = client.open(request(PUT)).await;
        stream.send_data(put(), true).expect("sent");
        match reply(answer).await {
            Ok(reply) => {
                assert_eq!(reply.code(), 0);
                answered += 1;
            }
            Err(error) => assert_eq!(error.reason(), Some(h2::Reason::REFUSED_STREAM)),
        }
    }
    let (_first, mut one) = client.open(request(PUT)).await;
    one.send_data(put(), false).expect("sent");
    let (_second, mut two) = client.open(request(PUT)).await;
    two.send_data(put(), false).expect("sent");
    // Two streams are open. The client library delays the third until one of them has ended.
    let (third, mut stream) = client.open(request(PUT)).await;
    stream.send_data(put(), true).expect("sent");
    one.send_reset(h2::Reason::CANCEL);
    assert_eq!(reply(third).await.expect("an answer").code(), 0);
}
