//! Puts keys with JSON over HTTP/1.1, as scripts and Patroni do.
//!
//! A connection has one call at a time; clients that share it take turns.

use std::fmt::Write as _;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Buf as _, Bytes, BytesMut};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::Mutex;

use crate::wire::CallError;

/// A connection, shared by its clones.
#[derive(Clone)]
pub(crate) struct Line(Arc<Mutex<Socket>>);

struct Socket {
    stream: TcpStream,
    received: BytesMut,
}

/// The whole request for a put.
pub(crate) fn put(key: &[u8], value: &[u8]) -> Bytes {
    let (key, value) = (STANDARD.encode(key), STANDARD.encode(value));
    let body = format!("{{\"key\":\"{key}\",\"value\":\"{value}\"}}");
    let mut request = String::with_capacity(body.len() + 128);
    let _ = write!(
        request,
        "POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    );
    request.into()
}

impl Line {
    /// Connects to `endpoint` (`host:port`).
    pub(crate) async fn open(endpoint: &str) -> Result<Line, CallError> {
        let stream = tenet_dial::connect_text(endpoint)
            .await
            .map_err(std::io::Error::from)?;
        stream.set_nodelay(true)?;
        Ok(Line(Arc::new(Mutex::new(Socket {
            stream,
            received: BytesMut::new(),
        }))))
    }

    /// Sends a request, and waits for the end of the response. Returns the length of its body.
    pub(crate) async fn call(&self, request: &[u8]) -> Result<usize, CallError> {
        let mut socket = self.0.lock().await;
        socket.stream.write_all(request).await?;
        let head = loop {
            let found = socket
                .received
                .windows(4)
                .position(|end| end == b"\r\n\r\n");
            match found {
                Some(end) => break socket.received.split_to(end + 4),
                None => socket.receive().await?,
            }
        };
        let (status, length) = parse(&head)?;
        while socket.received.len() < length {
            socket.receive().await?;
        }
        let body = socket.received.split_to(length);
        match status {
            200 => Ok(length),
            code => Err(CallError::Status {
                code,
                text: String::from_utf8_lossy(body.chunk()).into_owned(),
            }),
        }
    }
}

impl Socket {
    async fn receive(&mut self) -> Result<(), CallError> {
        match self.stream.read_buf(&mut self.received).await? {
            0 => Err(CallError::Protocol("the connection ended".into())),
            _ => Ok(()),
        }
    }
}

/// The status of a response, and the length of its body.
fn parse(head: &[u8]) -> Result<(i32, usize), CallError> {
    let text = String::from_utf8_lossy(head);
    let status = text
        .split(' ')
        .nth(1)
        .and_then(|status| status.parse().ok());
    let length = text.lines().find_map(|line| {
        let (name, value) = line.split_once(':')?;
        let is_length = name.eq_ignore_ascii_case("content-length");
        is_length.then(|| value.trim().parse().ok())?
    });
    status
        .zip(length)
        .ok_or_else(|| CallError::Protocol(format!("a response without its length: {text}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_has_the_length_of_its_body() {
        let request = String::from_utf8(put(b"foo", b"bar").to_vec()).unwrap();
        let (head, body) = request.split_once("\r\n\r\n").unwrap();
        assert_eq!(body, r#"{"key":"Zm9v","value":"YmFy"}"#);
        assert!(head.ends_with(&format!("Content-Length: {}", body.len())));
    }

    #[test]
    fn a_response_needs_a_status_and_a_length() {
        let head = b"HTTP/1.1 200 OK\r\ncontent-length: 12\r\n\r\n";
        assert_eq!(parse(head).unwrap(), (200, 12));
        assert!(parse(b"HTTP/1.1 200 OK\r\n\r\n").is_err());
    }
}
