//! Serves requests that are not gRPC on an HTTP/2 connection.
//!
//! Browsers, probes and metrics collectors that negotiate HTTP/2 over TLS send all their requests
//! over it. Each is served in a separate task: such requests are rare, and would make the future of
//! every call larger.

use super::budget::{Budget, Charge};
use crate::http::{Http, HttpBody, Peer, Surface, discard};
use bytes::Bytes;
use futures_util::stream;
use http::header::CONTENT_LENGTH;
use http::{HeaderName, HeaderValue, Method, Request, Uri, Version};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::{Body, Frame};
use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;
use tenet_api::{Backend, Caller};
use tenet_http2::{Fields, Gone, Reason, RequestBody, RequestHead, Responder};
use tokio::time::timeout;

/// Time for which the end of an HTTP/2 response waits for the rest of an unread body.
const HTTP_DISCARD_MS: u64 = 1_000;

/// Headers of HTTP/1.1 that HTTP/2 forbids.
const OF_A_CONNECTION: [&str; 4] = ["connection", "keep-alive", "transfer-encoding", "upgrade"];

/// The HTTP paths of a listener.
#[derive(Clone)]
pub(crate) struct Web<B> {
    pub(crate) http: Arc<Http<B>>,
    pub(crate) surface: Surface,
    /// Whether the listener serves gRPC too.
    pub(crate) has_grpc: bool,
}

impl<B> Web<B> {
    /// Whether a request is not for gRPC, by the rule of etcd.
    pub(super) fn takes(&self, head: RequestHead<'_>) -> bool {
        const GRPC: &[u8] = b"application/grpc";
        let names_grpc = |value: &[u8]| value.windows(GRPC.len()).any(|part| part == GRPC);
        let content_type = head.fields().find(|(name, _)| *name == b"content-type");
        !(self.has_grpc && content_type.is_some_and(|(_, value)| names_grpc(value)))
    }
}

/// A request without its body.
pub(super) struct WebHead {
    request: Request<()>,
    /// A few bytes on the wire can stand for many fields.
    _charge: Charge,
}

impl WebHead {
    /// Copies the header fields. Fails with the reason for which the stream is reset.
    pub(super) fn read(head: RequestHead<'_>, budget: &Arc<Budget>) -> Result<WebHead, Reason> {
        let mut charge = budget.charge();
        if !charge.add(head.list_bytes()) {
            return Err(Reason::RefusedStream);
        }
        Ok(WebHead {
            request: request(head).ok_or(Reason::Protocol)?,
            _charge: charge,
        })
    }
}

fn request(head: RequestHead<'_>) -> Option<Request<()>> {
    let mut uri = Uri::builder().path_and_query(head.path());
    if !head.authority().is_empty() {
        uri = uri.scheme("https").authority(head.authority());
    }
    let request = Request::builder().version(Version::HTTP_2);
    let request = request.method(head.method()).uri(uri.build().ok()?);
    let mut request = request.body(()).ok()?;
    for (name, value) in head.fields() {
        let name = HeaderName::from_bytes(name).ok()?;
        let value = HeaderValue::from_bytes(value).ok()?;
        request.headers_mut().try_append(name, value).ok()?;
    }
    Some(request)
}

/// Serves one request.
pub(super) async fn answer<B: Backend>(
    web: Web<B>,
    caller: Arc<Caller>,
    head: Box<WebHead>,
    unread: RequestBody,
    mut responder: Responder,
) {
    let WebHead { request, _charge } = *head;
    let is_head = request.method() == Method::HEAD;
    let peer = Peer {
        caller: &caller,
        surface: web.surface,
        upgraded: None,
    };
    let request = request.map(|()| http_body(unread.clone()));
    let answer = tokio::select! {
        answer = web.http.answer(request, peer) => answer,
        Gone = poll_fn(|cx| responder.poll_gone(cx)) => return,
    };
    let (mut parts, body) = answer.into_parts();
    if let Some(len) = body.size_hint().exact() {
        // A client may stop sending when it sees an error, so this comes before the headers.
        await_end(unread.clone()).await;
        parts.headers.insert(CONTENT_LENGTH, HeaderValue::from(len));
    }
    let mut fields = Fields::default().with(":status", parts.status.as_str());
    for (name, value) in &parts.headers {
        if !OF_A_CONNECTION.contains(&name.as_str()) {
            fields = fields.with(name.as_str(), value);
        }
    }
    if is_head || body.is_end_stream() {
        return responder.end_with(fields);
    }
    // This fails only if the client has gone.
    let _ = send(&mut responder, fields, body, unread).await;
}

fn http_body(mut body: RequestBody) -> impl Body<Data = Bytes, Error = Gone> {
    StreamBody::new(stream::poll_fn(move |cx| {
        let piece = body.poll_data(cx);
        piece.map(Result::transpose).map_ok(Frame::data)
    }))
}

/// Receives the rest of a request. A response that ends before its request resets the stream, and
/// curl then reports the reset instead of the response.
async fn await_end(unread: RequestBody) {
    let patience = Duration::from_millis(HTTP_DISCARD_MS);
    // The request of a stream may never end.
    let _ = timeout(patience, discard(http_body(unread))).await;
}

/// Sends a response with its body, as the client's window opens.
async fn send(
    responder: &mut Responder,
    fields: Fields,
    mut body: HttpBody,
    unread: RequestBody,
) -> Result<(), Gone> {
    let is_whole = body.size_hint().exact().is_some();
    responder.headers(fields)?;
    loop {
        let frame = tokio::select! {
            frame = body.frame() => frame,
            gone = poll_fn(|cx| responder.poll_gone(cx)) => return Err(gone),
        };
        let mut data = match frame {
            Some(Ok(frame)) => frame.into_data().unwrap_or_default(),
            Some(Err(_)) => break responder.reset(Reason::Internal),
            None if is_whole => break responder.end(),
            None => {
                await_end(unread).await;
                break responder.end();
            }
        };
        poll_fn(|cx| responder.poll_data(cx, &mut data)).await?;
    }
    Ok(())
}
