//! Makes gRPC calls directly over HTTP/2.
//!
//! A general gRPC client costs more for a call than Tenet does. Here a call is a prepared header, a
//! frame with the message, and the wait for the trailers. The server gets the header fields of Go's client.
//!
//! Must not know what the messages mean.

use std::fmt::Write as _;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use arrayvec::ArrayString;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use tenet_http2::client::{Client, Failure, Received, ResponseFields, Stream, Windows};
use tenet_proto::prost::{DecodeError, Message};
use tenet_tls::{ClientStream, ClientTls, TlsFiles};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

const WINDOWS: Windows = Windows {
    // A page of large values fits.
    stream_bytes: 4 << 20,
    connection_bytes: 64 << 20,
};
/// The length of a gRPC message's prefix: one byte for the compression, four for the length.
const MESSAGE_HEAD_BYTES: usize = 5;

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    /// The server responded with an error.
    #[error("code {code}: {text}")]
    Status {
        /// The gRPC status code.
        code: i32,
        /// The server's text.
        text: String,
    },
    /// The connection broke or could not be opened.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The HTTP/2 connection or stream failed.
    #[error("{0}")]
    Http2(#[from] Failure),
    /// The response is not a gRPC response.
    #[error("{0}")]
    Protocol(String),
}

impl CallError {
    /// Whether further calls on the same connection can still succeed.
    pub(crate) fn leaves_connection_usable(&self) -> bool {
        match self {
            CallError::Status { .. } => true,
            CallError::Http2(failure) => matches!(failure, Failure::Reset(_)),
            CallError::Io(_) | CallError::Protocol(_) => false,
        }
    }
}

impl From<DecodeError> for CallError {
    fn from(error: DecodeError) -> Self {
        CallError::Protocol(error.to_string())
    }
}

/// Adds TLS. The certificate is not verified, because a benchmark measures a server that its user
/// started.
async fn secured(stream: TcpStream) -> Result<ClientStream<TcpStream>, CallError> {
    let files = TlsFiles {
        skip_server_verification: true,
        ..TlsFiles::default()
    };
    let tls = ClientTls::new(&files).map_err(|error| CallError::Protocol(error.to_string()))?;
    let secured = tls.speaking(&["h2"]).connect(stream, "localhost").await;
    secured.map_err(|error| CallError::Protocol(error.to_string()))
}

/// Starts HTTP/2, and spawns the task that drives the connection.
fn drive(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) -> Client<Status> {
    let (client, driver) = Client::new(stream, WINDOWS);
    tokio::spawn(driver);
    client
}

/// A connection, shared by its clones.
#[derive(Clone)]
pub(crate) struct Connection {
    client: Client<Status>,
    scheme: &'static str,
    address: Arc<str>,
    /// For unary calls only.
    timeout: Option<Arc<Timeout>>,
}

/// The timeout of all calls of a connection.
struct Timeout {
    longest: Duration,
    calls: AtomicU32,
}

impl Timeout {
    /// A client sends the time that is left, which differs from call to call, so the server cannot keep the
    /// field in its table. This one is shorter by less than a millisecond, and less than 1 %.
    fn next(&self) -> Duration {
        let step = (self.longest / 100_000).min(Duration::from_micros(1));
        self.longest - step * (self.calls.fetch_add(1, Ordering::Relaxed) % 1_000)
    }
}

/// A timeout as gRPC writes it, with at most eight digits.
fn timeout_text(timeout: Duration) -> ArrayString<9> {
    const NUMBER_MAX: u128 = 99_999_999;
    let (number, unit) = match (timeout.as_nanos().div_ceil(1_000), timeout.as_millis()) {
        (micros @ ..=NUMBER_MAX, _) => (micros, 'u'),
        (_, millis @ ..=NUMBER_MAX) => (millis, 'm'),
        _ => (NUMBER_MAX.min(timeout.as_secs().into()), 'S'),
    };
    let mut text = ArrayString::new();
    write!(text, "{}{unit}", number as u32).expect("eight digits and a letter");
    text
}

impl Connection {
    /// Connects to `endpoint` (`host:port`, with `https://` for TLS) for calls of the method at
    /// `path`, and spawns the task that drives the connection on the current runtime.
    pub(crate) async fn open(endpoint: &str, path: &'static str) -> Result<Connection, CallError> {
        let (scheme, address) = match endpoint.strip_prefix("https://") {
            Some(address) => ("https", address),
            None => ("http", endpoint),
        };
        let stream = tenet_dial::connect_text(address)
            .await
            .map_err(io::Error::from)?;
        stream.set_nodelay(true)?;
        let client = match scheme {
            "https" => drive(secured(stream).await?),
            _ => drive(stream),
        };
        let connection = Connection {
            client,
            scheme,
            address: address.into(),
            timeout: None,
        };
        connection.with_method(path, None)
    }

    /// The same connection for calls of another method, which all carry the token. Its clones change too.
    pub(crate) fn with_method(
        self,
        path: &'static str,
        token: Option<&str>,
    ) -> Result<Connection, CallError> {
        let mut fields = vec![
            (":method", "POST"),
            (":scheme", self.scheme),
            (":path", path),
            (":authority", &self.address),
            ("content-type", "application/grpc"),
            ("user-agent", "tenet-bench"),
            ("te", "trailers"),
        ];
        fields.extend(token.map(|token| ("token", token)));
        self.client.set_fields(&fields)?;
        Ok(self)
    }

    /// The same connection, whose unary calls all carry the timeout.
    pub(crate) fn with_timeout(self, timeout: Option<Duration>) -> Connection {
        let calls = AtomicU32::new(0);
        let timeout = timeout.map(|longest| Arc::new(Timeout { longest, calls }));
        Connection { timeout, ..self }
    }

    /// Opens a bidirectional stream.
    pub(crate) async fn open_stream(self) -> Result<Duplex, CallError> {
        Ok(Duplex {
            stream: self.client.open(None).await?,
            buffer: BytesMut::new(),
            end: None,
        })
    }

    /// Sends a framed message, and waits for the end of the response. The response is not decoded;
    /// its length is returned.
    pub(crate) async fn call(&mut self, framed: Bytes) -> Result<usize, CallError> {
        let mut length = 0;
        self.exchange(framed, |chunk| length += chunk.len()).await?;
        Ok(length)
    }

    /// Like [`Connection::call`], but decodes the response.
    pub(crate) async fn call_decoded<M: Message + Default>(
        &mut self,
        framed: Bytes,
    ) -> Result<M, CallError> {
        let mut body = BytesMut::new();
        self.exchange(framed, |chunk| body.unsplit(chunk)).await?;
        if body.len() < MESSAGE_HEAD_BYTES {
            return Err(CallError::Protocol(format!(
                "the response has {} bytes, fewer than a message's prefix",
                body.len()
            )));
        }
        body.advance(MESSAGE_HEAD_BYTES);
        Ok(M::decode(body.freeze())?)
    }

    async fn exchange(
        &mut self,
        framed: Bytes,
        mut on_chunk: impl FnMut(BytesMut),
    ) -> Result<(), CallError> {
        let timeout = self.timeout.as_ref().map(|all| timeout_text(all.next()));
        let own = timeout
            .as_ref()
            .map(|text| ("grpc-timeout", text.as_bytes()));
        let mut stream = self.client.open(own).await?;
        stream.send(&framed, true);
        drop(framed);
        loop {
            match stream.receive().await? {
                Received::Data(chunk) => on_chunk(chunk),
                Received::End(chunk, status) => {
                    on_chunk(chunk);
                    return status.check();
                }
            }
        }
    }
}

/// What the headers and trailers of a response say about its outcome.
#[derive(Debug, Default)]
struct Status {
    http: Option<i32>,
    grpc: Option<i32>,
    text: String,
}

impl ResponseFields for Status {
    fn add(&mut self, name: &[u8], value: &[u8]) {
        let number = || str::from_utf8(value).ok()?.parse().ok();
        match name {
            b":status" => self.http = number(),
            b"grpc-status" => self.grpc = number().or(Some(-1)),
            b"grpc-message" => self.text = String::from_utf8_lossy(value).into_owned(),
            _ => {}
        }
    }
}

impl Status {
    fn check(&self) -> Result<(), CallError> {
        let text = match (self.http, self.grpc) {
            (Some(200), Some(0)) => return Ok(()),
            (Some(200), Some(code)) => {
                let text = self.text.clone();
                return Err(CallError::Status { code, text });
            }
            (Some(200), None) => "the response has no trailers".to_owned(),
            (Some(status), _) => format!("HTTP status {status}"),
            (None, _) => "the response has no HTTP status".to_owned(),
        };
        Err(CallError::Protocol(text))
    }
}

/// A bidirectional stream. Dropping it ends the call.
pub(crate) struct Duplex {
    stream: Stream<Status>,
    /// Received data of messages that were not returned yet.
    buffer: BytesMut,
    /// How the server has ended the call.
    end: Option<Status>,
}

impl Duplex {
    /// Sends framed messages. What the server's window does not allow yet is buffered. If the call has failed,
    /// [`Duplex::next`] says why.
    pub(crate) fn send(&mut self, framed: &[u8]) {
        self.stream.send(framed, false);
    }

    /// The next message; `None` when the server has ended the call without an error.
    pub(crate) async fn next<M: Message + Default>(&mut self) -> Result<Option<M>, CallError> {
        Ok(self.next_encoded().await?.map(M::decode).transpose()?)
    }

    /// Like [`Duplex::next`], without decoding.
    pub(crate) async fn next_encoded(&mut self) -> Result<Option<Bytes>, CallError> {
        loop {
            if let Some(message) = self.buffered() {
                return Ok(Some(message));
            }
            if let Some(status) = &self.end {
                return status.check().map(|()| None);
            }
            let (chunk, end) = match self.stream.receive().await? {
                Received::Data(chunk) => (chunk, None),
                Received::End(chunk, status) => (chunk, Some(status)),
            };
            self.buffer.unsplit(chunk);
            self.end = end;
        }
    }

    fn buffered(&mut self) -> Option<Bytes> {
        let length = self.buffer.get(1..MESSAGE_HEAD_BYTES)?;
        let length = u32::from_be_bytes(length.try_into().expect("four bytes")) as usize;
        if self.buffer.len() < MESSAGE_HEAD_BYTES + length {
            return None;
        }
        self.buffer.advance(MESSAGE_HEAD_BYTES);
        Some(self.buffer.split_to(length).freeze())
    }
}

/// A message as a frame of a gRPC body.
pub(crate) fn frame(message: &impl Message) -> Bytes {
    let length = message.encoded_len();
    let mut out = BytesMut::with_capacity(MESSAGE_HEAD_BYTES + length);
    out.put_u8(0);
    out.put_u32(u32::try_from(length).expect("a request is far below 4 GiB"));
    message
        .encode(&mut out)
        .expect("the buffer was made large enough");
    out.freeze()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_proto::etcdserverpb::PutRequest;

    #[test]
    fn a_frame_is_a_plain_flag_a_length_and_the_message() {
        let put = PutRequest {
            key: Bytes::from_static(b"k"),
            ..Default::default()
        };
        assert_eq!(frame(&put).as_ref(), [0, 0, 0, 0, 3, 0x0a, 1, b'k']);
    }

    #[test]
    fn a_timeout_has_at_most_eight_digits_and_is_never_zero() {
        assert_eq!(&timeout_text(Duration::from_nanos(1)), "1u");
        assert_eq!(&timeout_text(Duration::from_secs(34)), "34000000u");
        assert_eq!(&timeout_text(Duration::from_secs(100)), "100000m");
        assert_eq!(&timeout_text(Duration::MAX), "99999999S");
    }

    #[test]
    fn each_call_has_another_timeout_which_is_hardly_shorter() {
        for (longest, shortest) in [(30_000_000, 29_999_001), (10_000, 9_900)] {
            let (longest, calls) = (Duration::from_micros(longest), AtomicU32::new(0));
            let timeout = Timeout { longest, calls };
            let all = Vec::from_iter((0..1_001).map(|_| timeout.next()));
            assert!(all[..1_000].is_sorted_by(|one, next| one > next));
            let ends = (all[0], all[999].as_micros(), all[1_000]);
            assert_eq!(ends, (longest, shortest, longest));
        }
    }

    #[test]
    fn the_status_of_a_response_is_its_code_and_text() {
        let outcome = |fields: &[(&str, &str)]| {
            let mut status = Status::default();
            for (name, value) in fields {
                status.add(name.as_bytes(), value.as_bytes());
            }
            let error = status.check().err()?;
            Some((error.to_string(), error.leaves_connection_usable()))
        };
        let ok = (":status", "200");
        assert_eq!(outcome(&[ok, ("grpc-status", "0")]), None);
        let refused = [ok, ("grpc-status", "8"), ("grpc-message", "too much")];
        assert_eq!(outcome(&refused), Some(("code 8: too much".into(), true)));
        let other = [(":status", "404"), ("grpc-status", "0")];
        assert_eq!(outcome(&other), Some(("HTTP status 404".into(), false)));
        assert!(outcome(&[ok]).is_some() && outcome(&[ok, ("grpc-status", "")]).is_some());
    }
}
