//! Calls with JSON over WebSocket, for browsers.
//!
//! As in etcd's gateway, each message of the client is a part of the request's body, and each line
//! of the response is a message. Browsers cannot set headers here, so a token comes as a subprotocol
//! after `Bearer`, or in a cookie.

use super::head::Head;
use super::input::Input;
use super::running::{Running, Sent};
use super::{JsonCalls, body_bytes_max, method_at, status};
use crate::http::{HttpBody, HttpResponse, error};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{BufMut as _, Bytes, BytesMut};
use futures_util::{SinkExt as _, StreamExt as _};
use http::header::{
    AUTHORIZATION, CONNECTION, COOKIE, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY,
    SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode};
use http_body::{Body, Frame};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use sha1::{Digest as _, Sha1};
use std::convert::Infallible;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tenet_api::{Backend, Caller, Kind, Status};
use tenet_proto::Code;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::frame::Frame as SocketFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};

/// Added to the client's key before it is hashed (RFC 6455, section 1.3).
const KEY_SUFFIX: &[u8] = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
/// Size of the buffer for received frames.
const READ_BUFFER_BYTES: usize = 4 * 1024;
/// The subprotocol that announces a token, and the cookie that has one.
const BEARER: &str = "Bearer";
const TOKEN_COOKIE: &str = "token=";

/// The rest of a connection that has become a WebSocket.
pub(crate) type Session = Pin<Box<dyn Future<Output = ()> + Send>>;

type Socket = WebSocketStream<TokioIo<Upgraded>>;

/// Whether a request asks for a WebSocket.
pub(super) fn is_upgrade(headers: &HeaderMap) -> bool {
    has_token(headers, &UPGRADE, "websocket") && has_token(headers, &CONNECTION, "upgrade")
}

fn has_token(headers: &HeaderMap, name: &HeaderName, token: &str) -> bool {
    let values = headers.get_all(name).iter();
    let mut tokens = values
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','));
    tokens.any(|found| found.trim().eq_ignore_ascii_case(token))
}

impl<B: Backend> JsonCalls<B> {
    /// Handles a request for a WebSocket. What follows on the connection is stored in `session`.
    pub(super) fn upgrade<D>(
        &self,
        mut request: Request<D>,
        caller: &Arc<Caller>,
        session: &Mutex<Option<Session>>,
    ) -> HttpResponse {
        let upgrade = hyper::upgrade::on(&mut request);
        let (path, headers) = (request.uri().path(), request.headers());
        let accepted = match accept(request.method(), headers) {
            Ok(accepted) => accepted,
            Err(status) => {
                let reason = status.canonical_reason().unwrap_or_default();
                return error(status, &format!("{reason}\n")).map(HttpBody::Whole);
            }
        };
        let inbox = Arc::<Mutex<Option<Bytes>>>::default();
        let running = self.open_socket(path, headers, inbox.clone(), caller);
        let bytes_max = Some(body_bytes_max(self.message_bytes_max));
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BUFFER_BYTES)
            .max_frame_size(bytes_max)
            .max_message_size(bytes_max);
        let follows = async move {
            // This fails only if the client has gone.
            let Ok(upgraded) = upgrade.await else { return };
            let io = TokioIo::new(upgraded);
            let mut socket = WebSocketStream::from_raw_socket(io, Role::Server, Some(config)).await;
            // Errors mean that the client has gone.
            match running {
                Ok(running) => drop(talk(&mut socket, running, &inbox).await),
                Err(status) => {
                    drop(send(&mut socket, status::json(&status, false), true, true).await);
                }
            }
            let _ = socket.close(None).await;
        };
        *session.lock() = Some(Box::pin(follows));
        accepted
    }

    fn open_socket(
        &self,
        path: &str,
        headers: &HeaderMap,
        inbox: Arc<Mutex<Option<Bytes>>>,
        caller: &Arc<Caller>,
    ) -> Result<Running, Status> {
        let method = method_at(path)?;
        let kind = method.method.description().kind;
        let is_single = matches!(kind, Kind::Unary | Kind::ServerStream);
        let token = authorization(headers).map(|token| (AUTHORIZATION, token));
        let head = Head::new(token.into_iter().collect())?;
        let body = SocketBody(inbox);
        let input = Input::stream(method.request, body, is_single, self.message_bytes_max);
        Ok(self.start(method, head, caller, input))
    }
}

/// Accepts a request for a WebSocket if it has the necessary headers.
fn accept(method: &Method, headers: &HeaderMap) -> Result<HttpResponse, StatusCode> {
    if method != Method::GET {
        return Err(StatusCode::METHOD_NOT_ALLOWED);
    }
    let is_known = headers
        .get(SEC_WEBSOCKET_VERSION)
        .is_some_and(|version| version == "13");
    let Some(key) = headers.get(SEC_WEBSOCKET_KEY).filter(|_| is_known) else {
        return Err(StatusCode::BAD_REQUEST);
    };
    let hash = Sha1::new()
        .chain_update(key.as_bytes())
        .chain_update(KEY_SUFFIX)
        .finalize();
    let mut response = Response::new(HttpBody::whole(Bytes::new()));
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let answers = response.headers_mut();
    answers.insert(UPGRADE, HeaderValue::from_static("websocket"));
    answers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
    if let Ok(accepted) = HeaderValue::from_str(&STANDARD.encode(hash)) {
        answers.insert(SEC_WEBSOCKET_ACCEPT, accepted);
    }
    if subprotocols(headers).is_some_and(|names| names.starts_with(BEARER)) {
        answers.insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(BEARER));
    }
    Ok(response)
}

fn subprotocols(headers: &HeaderMap) -> Option<&str> {
    headers.get(SEC_WEBSOCKET_PROTOCOL)?.to_str().ok()
}

/// The token of a client, from the cookie or the subprotocol after `Bearer`.
fn authorization(headers: &HeaderMap) -> Option<HeaderValue> {
    let cookies = headers.get_all(COOKIE).iter();
    let mut cookies = cookies
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(';'));
    let cookie = cookies.find_map(|cookie| cookie.trim().strip_prefix(TOKEN_COOKIE));
    let subprotocol = || {
        let (_, token) = subprotocols(headers)?.split_once("Bearer,")?;
        Some(token.trim_matches(' '))
    };
    let token = cookie.or_else(subprotocol)?;
    HeaderValue::from_str(&format!("{BEARER} {token}")).ok()
}

/// The messages of the client as a body. There is at most one that the call has not received yet.
struct SocketBody(Arc<Mutex<Option<Bytes>>>);

impl Body for SocketBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        // The session polls the call again after it has received a message.
        match self.0.lock().take() {
            Some(message) => Poll::Ready(Some(Ok(Frame::data(message)))),
            None => Poll::Pending,
        }
    }
}

/// The client has gone, or does not follow the protocol.
struct Closed;

/// Transfers messages until the call or the client ends.
async fn talk(
    socket: &mut Socket,
    mut running: Running,
    inbox: &Mutex<Option<Bytes>>,
) -> Result<(), Closed> {
    let mut is_new_line = true;
    loop {
        let sent = poll_fn(|cx| poll_both(socket, &mut running, inbox, cx)).await?;
        let mut json = sent.json;
        if let Some(status) = sent.status.as_ref().filter(|end| end.code != Code::Ok) {
            match running.is_stream {
                true => json.extend(status::last_line(status)),
                // A message that has begun cannot be completed.
                false if !is_new_line => return Err(Closed),
                false => json = status::json(status, false),
            }
        }
        let has_ended = sent.status.is_some();
        is_new_line = send(socket, json, is_new_line, has_ended).await?;
        if has_ended {
            return Ok(());
        }
    }
}

/// Runs the call, and receives a message for it once it has taken the last one.
fn poll_both(
    socket: &mut Socket,
    running: &mut Running,
    inbox: &Mutex<Option<Bytes>>,
    cx: &mut Context<'_>,
) -> Poll<Result<Sent, Closed>> {
    loop {
        if let Poll::Ready(sent) = running.poll(cx) {
            return Poll::Ready(Ok(sent));
        }
        if inbox.lock().is_some() {
            return Poll::Pending;
        }
        let payload = match socket.poll_next_unpin(cx) {
            Poll::Ready(Some(Ok(Message::Text(text)))) => Bytes::from(text),
            Poll::Ready(Some(Ok(Message::Binary(bytes)))) => bytes,
            Poll::Ready(Some(Ok(Message::Ping(_) | Message::Pong(_)))) => continue,
            Poll::Ready(_) => return Poll::Ready(Err(Closed)),
            Poll::Pending => return Poll::Pending,
        };
        // Numbers may end with a message.
        let mut line = BytesMut::with_capacity(payload.len() + 1);
        line.put(payload);
        line.put_u8(b'\n');
        *inbox.lock() = Some(line.freeze());
    }
}

/// Sends each line as a message; one that is incomplete continues the next time. Returns whether the
/// last line was complete.
async fn send(
    socket: &mut Socket,
    json: Vec<u8>,
    mut is_new_line: bool,
    has_ended: bool,
) -> Result<bool, Closed> {
    let mut rest = Bytes::from(json);
    while !rest.is_empty() || (has_ended && !is_new_line) {
        let end = rest.iter().position(|byte| *byte == b'\n');
        let part = rest.split_to(end.unwrap_or(rest.len()));
        let _ = rest.split_to(usize::from(end.is_some()));
        let kind = match is_new_line {
            true => Data::Text,
            false => Data::Continue,
        };
        is_new_line = end.is_some() || has_ended;
        let frame = SocketFrame::message(part, OpCode::Data(kind), is_new_line);
        let fed = socket.feed(Message::Frame(frame)).await;
        fed.map_err(|_| Closed)?;
    }
    socket.flush().await.map_err(|_| Closed)?;
    Ok(is_new_line)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(HeaderName, &'static str)]) -> HeaderMap {
        let pair = |(name, value): &(HeaderName, &'static str)| {
            (name.clone(), HeaderValue::from_static(value))
        };
        pairs.iter().map(pair).collect()
    }

    #[test]
    fn requests_are_accepted_as_the_standard_says() {
        let mut request = headers(&[
            (UPGRADE, "WebSocket"),
            (CONNECTION, "keep-alive, Upgrade"),
            (SEC_WEBSOCKET_KEY, "dGhlIHNhbXBsZSBub25jZQ=="),
            (SEC_WEBSOCKET_VERSION, "13"),
        ]);
        assert!(is_upgrade(&request));
        let accepted = accept(&Method::GET, &request).expect("accepted");
        let hash = &accepted.headers()[SEC_WEBSOCKET_ACCEPT];
        assert_eq!(hash, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
        assert!(accept(&Method::POST, &request).is_err());
        request.remove(SEC_WEBSOCKET_KEY);
        assert!(accept(&Method::GET, &request).is_err());
        request.remove(UPGRADE);
        assert!(!is_upgrade(&request));
    }

    #[test]
    fn tokens_come_as_subprotocol_or_cookie() {
        let subprotocol = (SEC_WEBSOCKET_PROTOCOL, "Bearer, a.5");
        let found = authorization(&headers(std::slice::from_ref(&subprotocol)));
        assert_eq!(found.expect("a token"), "Bearer a.5");
        let both = [subprotocol, (COOKIE, "x=1; token=b.6")];
        let found = authorization(&headers(&both));
        assert_eq!(found.expect("a token"), "Bearer b.6");
        assert!(authorization(&headers(&[(COOKIE, "x=1")])).is_none());
    }
}
