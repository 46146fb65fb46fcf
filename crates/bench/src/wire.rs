//! Makes gRPC calls directly over HTTP/2.
//!
//! A general gRPC client builds its request in several layers and hands it to another task. That
//! costs about as much per call as an empty server. Here a call is a prepared header, a frame with
//! the message, and the wait for the trailers.
//!
//! Must not know what the messages mean.

use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use h2::client::{ResponseFuture, SendRequest};
use h2::{RecvStream, SendStream};
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderValue, Method, Request, Uri, Version, header};
use tenet_proto::prost::{DecodeError, Message};
use tenet_tls::{ClientStream, ClientTls, TlsFiles};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use crate::gathered::Gathered;

/// The flow control window of a stream; a page of large values fits.
const STREAM_WINDOW_BYTES: u32 = 4 << 20;
/// The flow control window of a connection.
const CONNECTION_WINDOW_BYTES: u32 = 64 << 20;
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
    Http2(#[from] h2::Error),
    /// The response is not a gRPC response.
    #[error("{0}")]
    Protocol(String),
}

impl CallError {
    /// Whether further calls on the same connection can still succeed.
    pub(crate) fn leaves_connection_usable(&self) -> bool {
        match self {
            CallError::Status { .. } => true,
            CallError::Http2(error) => error.is_reset(),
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
async fn drive<S>(stream: S) -> Result<SendRequest<Bytes>, CallError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (send, connection) = h2::client::Builder::new()
        .initial_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .enable_push(false)
        .handshake::<_, Bytes>(Gathered::new(stream))
        .await?;
    // An error of the connection reaches all its calls, which count it.
    tokio::spawn(async move {
        let _ = connection.await;
    });
    Ok(send)
}

/// A connection, shared by its clones.
#[derive(Clone)]
pub(crate) struct Connection {
    send: SendRequest<Bytes>,
    /// Shared, since a copy for each of thousands of clients would not stay in the cache.
    head: Arc<Head>,
}

/// The header that all calls of a method on a connection have in common.
#[derive(Clone)]
struct Head {
    uri: Uri,
    headers: HeaderMap,
    /// `grpc-timeout`, for unary calls only.
    timeout: Option<HeaderValue>,
}

/// A timeout as gRPC writes it, with at most eight digits.
fn timeout_value(timeout: Duration) -> HeaderValue {
    const NUMBER_MAX: u128 = 99_999_999;
    let text = match (timeout.as_nanos().div_ceil(1_000), timeout.as_millis()) {
        (micros @ ..=NUMBER_MAX, _) => format!("{micros}u"),
        (_, millis @ ..=NUMBER_MAX) => format!("{millis}m"),
        _ => format!("{}S", NUMBER_MAX.min(timeout.as_secs().into())),
    };
    HeaderValue::try_from(text).expect("digits and a letter")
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
        let send = match scheme {
            "https" => drive(secured(stream).await?).await?,
            _ => drive(stream).await?,
        };
        let uri = Uri::builder()
            .scheme(scheme)
            .authority(address)
            .path_and_query(path)
            .build()
            .map_err(|error| CallError::Protocol(format!("endpoint {endpoint}: {error}")))?;
        let mut headers = HeaderMap::with_capacity(2);
        headers.insert(header::TE, HeaderValue::from_static("trailers"));
        headers.insert(
            header::CONTENT_TYPE,
            HeaderValue::from_static("application/grpc"),
        );
        Ok(Connection {
            send,
            head: Arc::new(Head {
                uri,
                headers,
                timeout: None,
            }),
        })
    }

    /// The same connection for calls of another method, which all carry the token.
    pub(crate) fn with_token(
        mut self,
        path: &'static str,
        token: &str,
    ) -> Result<Connection, CallError> {
        let token = HeaderValue::from_str(token)
            .map_err(|error| CallError::Protocol(format!("the server's token: {error}")))?;
        let head = Arc::make_mut(&mut self.head);
        head.headers.insert("token", token);
        let mut parts = head.uri.clone().into_parts();
        parts.path_and_query = Some(PathAndQuery::from_static(path));
        head.uri =
            Uri::from_parts(parts).map_err(|error| CallError::Protocol(error.to_string()))?;
        Ok(self)
    }

    /// The same connection, whose unary calls all carry the timeout.
    pub(crate) fn with_timeout(mut self, timeout: Option<Duration>) -> Connection {
        Arc::make_mut(&mut self.head).timeout = timeout.map(timeout_value);
        self
    }

    /// Opens a bidirectional stream.
    pub(crate) async fn open_stream(mut self) -> Result<Duplex, CallError> {
        let (response, send) = self.request(None).await?;
        Ok(Duplex {
            send,
            answer: Answer::Awaited(response),
            buffer: BytesMut::new(),
        })
    }

    /// Starts a call.
    async fn request(
        &mut self,
        timeout: Option<HeaderValue>,
    ) -> Result<(ResponseFuture, SendStream<Bytes>), CallError> {
        poll_fn(|context| self.send.poll_ready(context)).await?;
        let mut request = Request::new(());
        *request.method_mut() = Method::POST;
        *request.version_mut() = Version::HTTP_2;
        *request.uri_mut() = self.head.uri.clone();
        *request.headers_mut() = self.head.headers.clone();
        if let Some(timeout) = timeout {
            request.headers_mut().insert("grpc-timeout", timeout);
        }
        Ok(self.send.send_request(request, false)?)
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
        self.exchange(framed, |chunk| body.extend_from_slice(&chunk))
            .await?;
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
        mut on_chunk: impl FnMut(Bytes),
    ) -> Result<(), CallError> {
        let (response, mut stream) = self.request(self.head.timeout.clone()).await?;
        stream.send_data(framed, true)?;
        let (parts, mut body) = accepted(response.await?)?.into_parts();
        if parts.headers.contains_key("grpc-status") {
            // A response without a message has its trailers in the header.
            return check_status(&parts.headers);
        }
        while let Some(chunk) = body.data().await {
            let chunk = chunk?;
            body.flow_control().release_capacity(chunk.len())?;
            on_chunk(chunk);
        }
        match body.trailers().await? {
            Some(trailers) => check_status(&trailers),
            None => Err(CallError::Protocol("the response has no trailers".into())),
        }
    }
}

fn accepted(response: http::Response<RecvStream>) -> Result<http::Response<RecvStream>, CallError> {
    match response.status() {
        http::StatusCode::OK => Ok(response),
        status => Err(CallError::Protocol(format!("HTTP status {status}"))),
    }
}

/// A bidirectional stream. Dropping it ends the call.
pub(crate) struct Duplex {
    send: SendStream<Bytes>,
    answer: Answer,
    /// Received data of messages that were not returned yet.
    buffer: BytesMut,
}

enum Answer {
    Awaited(ResponseFuture),
    Begun(RecvStream),
}

impl Duplex {
    /// Sends framed messages. What the server's window does not allow yet is buffered.
    pub(crate) fn send(&mut self, framed: Bytes) -> Result<(), CallError> {
        Ok(self.send.send_data(framed, false)?)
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
            let body = match &mut self.answer {
                Answer::Begun(body) => body,
                Answer::Awaited(response) => {
                    let answer = accepted(response.await?)?;
                    if answer.headers().contains_key("grpc-status") {
                        check_status(answer.headers())?;
                    }
                    self.answer = Answer::Begun(answer.into_body());
                    continue;
                }
            };
            let Some(chunk) = body.data().await else {
                return match body.trailers().await? {
                    Some(trailers) => check_status(&trailers).map(|()| None),
                    None => Err(CallError::Protocol("the response has no trailers".into())),
                };
            };
            let chunk = chunk?;
            body.flow_control().release_capacity(chunk.len())?;
            self.buffer.extend_from_slice(&chunk);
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

fn check_status(headers: &HeaderMap) -> Result<(), CallError> {
    let text = |name: &str| {
        headers
            .get(name)
            .and_then(|value| value.to_str().ok())
            .unwrap_or("")
    };
    match text("grpc-status") {
        "0" => Ok(()),
        status => Err(CallError::Status {
            code: status.parse().unwrap_or(-1),
            text: text("grpc-message").to_owned(),
        }),
    }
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
        assert_eq!(timeout_value(Duration::from_nanos(1)), "1u");
        assert_eq!(timeout_value(Duration::from_secs(34)), "34000000u");
        assert_eq!(timeout_value(Duration::from_secs(100)), "100000m");
        assert_eq!(timeout_value(Duration::MAX), "99999999S");
    }

    #[test]
    fn the_status_of_a_response_is_its_code_and_text() {
        let mut headers = HeaderMap::new();
        headers.insert("grpc-status", HeaderValue::from_static("0"));
        assert!(check_status(&headers).is_ok());
        headers.insert("grpc-status", HeaderValue::from_static("8"));
        headers.insert("grpc-message", HeaderValue::from_static("too much"));
        let error = check_status(&headers).unwrap_err();
        assert_eq!(error.to_string(), "code 8: too much");
        assert!(error.leaves_connection_usable());
        assert!(check_status(&HeaderMap::new()).is_err());
    }
}
