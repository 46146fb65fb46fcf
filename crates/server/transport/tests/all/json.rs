//! Tests of calls with JSON. The comparison with etcd is in `interop/go/json`.

use crate::client::{PATIENCE, http, raw};
use crate::{Server, options};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// Posts a body. Returns the status line and the body of the response.
async fn post(server: &Server, path: &str, body: &str) -> (String, String) {
    let request = request(path, body.len(), "Connection: close\r\n") + body;
    let answer = raw(&server.address, request.as_bytes()).await;
    let (head, body) = answer.split_once("\r\n\r\n").expect("a response");
    let status = head.lines().next().unwrap_or_default();
    (status.to_owned(), body.to_owned())
}

fn request(path: &str, length: usize, headers: &str) -> String {
    format!("POST {path} HTTP/1.1\r\nHost: x\r\n{headers}Content-Length: {length}\r\n\r\n")
}

/// Reads until `text` has arrived.
async fn read_until(socket: &mut TcpStream, text: &str) -> String {
    let mut found = Vec::new();
    let reading = async {
        while !String::from_utf8_lossy(&found).contains(text) {
            assert_ne!(socket.read_buf(&mut found).await.expect("data"), 0);
        }
    };
    let arrived = tokio::time::timeout(PATIENCE, reading).await.is_ok();
    let found = String::from_utf8_lossy(&found).into_owned();
    assert!(arrived, "{text} is not in {found}");
    found
}

#[tokio::test]
async fn calls_are_translated_both_ways_and_counted() {
    let server = Server::start();
    let put = r#"{"key":"YQ==","value":"MQ=="}"#;
    let header = r#""header":{"cluster_id":"2","member_id":"1","revision":"2","raft_term":"3"}"#;
    let (status, body) = post(&server, "/v3/kv/put", put).await;
    assert_eq!(
        (&*status, body),
        ("HTTP/1.1 200 OK", format!("{{{header}}}"))
    );
    let (_, body) = post(&server, "/v3beta/kv/range", r#"{"key":"YQ=="}"#).await;
    let kv =
        r#"{"key":"YQ==","create_revision":"2","mod_revision":"2","version":"1","value":"MQ=="}"#;
    assert_eq!(body, format!(r#"{{{header},"kvs":[{kv}],"count":"1"}}"#));
    let (status, body) = post(&server, "/v3/kv/put", "{}").await;
    let text = r#"{"code":3,"message":"etcdserver: key is not provided"}"#;
    assert_eq!((&*status, &*body), ("HTTP/1.1 400 Bad Request", text));
    let page = http(&server.address, "GET", "/metrics", "").await;
    let labels = "grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"";
    let line = format!("grpc_server_started_total{{{labels}}} 2\n");
    assert!(page.contains(&line), "{line}");
}

#[tokio::test]
async fn long_responses_are_sent_in_pieces_and_broken_off_after_an_error() {
    let server = Server::start();
    for key in ["a", "b", "c"] {
        server.fake.set(key, vec![0; 300_000]);
    }
    let range = r#"{"key":"YQ==","range_end":"AA=="}"#;
    let request = request("/v3/kv/range", range.len(), "Connection: close\r\n") + range;
    let answer = raw(&server.address, request.as_bytes()).await;
    assert!(answer.contains("\r\nTransfer-Encoding: chunked\r\n"));
    assert_eq!(answer.matches("\"value\":\"AAAA").count(), 3);
    assert!(answer.ends_with("\r\n0\r\n\r\n") && answer.contains("],\"count\":\"3\"}"));

    server.fake.damage_after(2);
    let answer = raw(&server.address, request.as_bytes()).await;
    // What was not sent yet is lost with the connection.
    assert!(answer.starts_with("HTTP/1.1 200 ") && answer.matches("\"value\":\"AAAA").count() < 3);
    assert!(!answer.ends_with("\r\n0\r\n\r\n"), "it looks complete");
}

#[tokio::test]
async fn streams_are_lines_and_continue_while_the_body_arrives() {
    let server = Server::start();
    server.fake.grant(7, 60);
    let mut socket = TcpStream::connect(&server.address).await.expect("a server");
    let body = "{\"ID\":7}";
    let head = request("/v3/lease/keepalive", 2 * body.len(), "");
    for message in [head + body, body.to_owned()] {
        socket.write_all(message.as_bytes()).await.expect("sent");
        let line = read_until(&mut socket, "}}\n").await;
        assert!(line.contains("\"ID\":\"7\",\"TTL\":\"60\"}}\n"), "{line}");
    }
    // The fake snapshot ends with an error after three messages.
    let (status, body) = post(&server, "/v3/maintenance/snapshot", "").await;
    assert_eq!(status, "HTTP/1.1 200 OK");
    assert_eq!(body.matches("{\"result\":{").count(), 3);
    let end = "{\"error\":{\"code\":13,\"message\":\"no more\"}}\n";
    assert!(body.contains(end), "{}", &body[body.len() - 100..]);
    let (status, body) = post(&server, "/v3/watch", "{\"create_request\":5}").await;
    assert_eq!(status, "HTTP/1.1 400 Bad Request");
    assert!(body.contains("Failed to decode request: proto: syntax error (line 1:19)"));
}

#[tokio::test]
async fn bodies_above_the_limit_are_refused_before_they_are_held() {
    let server = Server::start();
    let mut socket = TcpStream::connect(&server.address).await.expect("a server");
    let head = request("/v3/kv/put", 1 << 40, "");
    socket.write_all(head.as_bytes()).await.expect("sent");
    let answer = read_until(&mut socket, "}").await;
    assert!(answer.starts_with("HTTP/1.1 429 "), "{answer}");
    // A stream without a length is refused when it is too long for a single message.
    let mut socket = TcpStream::connect(&server.address).await.expect("a server");
    let chunked =
        "POST /v3/watch HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n";
    socket.write_all(chunked.as_bytes()).await.expect("sent");
    let spaces = format!("10000\r\n{}\r\n", " ".repeat(0x10000));
    let (mut reader, mut writer) = socket.split();
    let sending = async {
        // This fails once the server has closed the connection.
        while writer.write_all(spaces.as_bytes()).await.is_ok() {}
        std::future::pending::<()>().await;
    };
    let mut answer = [0; 13];
    tokio::select! {
        () = sending => {}
        read = tokio::time::timeout(PATIENCE, reader.read_exact(&mut answer)) => {
            read.expect("a response in time").expect("a response");
        }
    }
    assert_eq!(&answer, b"HTTP/1.1 429 ");
}

#[tokio::test]
async fn a_call_ends_when_its_client_goes() {
    let server = Server::start();
    let mut socket = TcpStream::connect(&server.address).await.expect("a server");
    let body = "{\"create_request\":{\"key\":\"MQ==\"}}";
    let watch = request("/v3/watch", body.len(), "") + body;
    socket.write_all(watch.as_bytes()).await.expect("sent");
    read_until(&mut socket, "\"created\":true").await;
    drop(socket);
    let labels = "grpc_code=\"Canceled\",grpc_method=\"Watch\",grpc_service=\"etcdserverpb.Watch\"";
    let waiting = async {
        loop {
            let page = http(&server.address, "GET", "/metrics", "").await;
            if page.contains(&format!("{{{labels},grpc_type=\"bidi_stream\"}} 1\n")) {
                return;
            }
        }
    };
    tokio::time::timeout(PATIENCE, waiting)
        .await
        .expect("the watch is canceled");
}

#[tokio::test]
async fn the_paths_can_be_switched_off() {
    let server = Server::with(crate::ServeOptions {
        json: false,
        ..options()
    });
    let (status, body) = post(&server, "/v3/kv/put", "{}").await;
    assert_eq!(
        (&*status, &*body),
        ("HTTP/1.1 404 Not Found", "404 page not found\n")
    );
}

#[tokio::test]
async fn a_websocket_has_a_message_for_each_line() {
    let server = Server::start();
    let mut socket = TcpStream::connect(&server.address).await.expect("a server");
    let upgrade = "GET /v3/kv/put HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
                   Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
    socket.write_all(upgrade.as_bytes()).await.expect("sent");
    let answer = read_until(&mut socket, "\r\n\r\n").await;
    assert!(answer.starts_with("HTTP/1.1 101 "), "{answer}");
    // A text frame with a mask of zeros.
    let body = b"{\"key\":\"YQ==\"}";
    let frame = [&[0x81, 0x80 | body.len() as u8, 0, 0, 0, 0], &body[..]].concat();
    socket.write_all(&frame).await.expect("sent");
    read_until(&mut socket, "\"revision\":\"2\",\"raft_term\":\"3\"}}").await;
}
