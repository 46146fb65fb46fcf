//! Serves requests that are not gRPC on an HTTP/2 connection.
//!
//! Browsers, probes and metrics collectors that negotiate HTTP/2 over TLS send all their requests
//! over it. Each is served in a separate task: such requests are rare, and would make the future of
//! every call larger.

use super::budget::{Budget, Charge};
use crate::http::{Http, HttpBody, Peer, Surface};
use futures_util::stream;
use http::header::CONTENT_LENGTH;
use http::{HeaderName, HeaderValue, Request, Uri, Version};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::{Body as _, Frame};
use std::future::poll_fn;
use std::sync::Arc;
use tenet_api::{Backend, Caller};
use tenet_http2::{Fields, Gone, Reason, RequestBody, RequestHead, Responder};

/// Headers of HTTP/1.1 that HTTP/2 forbids.
const OF_A_CONNECTION: [&str; 4] = ["connection", "keep-alive", "transfer-encoding", "upgrade"];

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

/// Whether a request is gRPC, by the rule of etcd.
pub(super) fn is_grpc(head: RequestHead<'_>) -> bool {
    const GRPC: &[u8] = b"application/grpc";
    let content_type = head.fields().find(|(name, _)| *name == b"content-type");
    content_type.is_some_and(|(_, value)| value.windows(GRPC.len()).any(|part| part == GRPC))
}

/// Serves one request.
pub(super) async fn answer<B: Backend>(
    web: Arc<Http<B>>,
    caller: Arc<Caller>,
    head: Box<WebHead>,
    mut body: RequestBody,
    mut responder: Responder,
) {
    let WebHead { request, _charge } = *head;
    let pieces = stream::poll_fn(move |cx| {
        let piece = body.poll_data(cx);
        piece.map(Result::transpose).map_ok(Frame::data)
    });
    let peer = Peer {
        caller: &caller,
        surface: Surface::SecureClient,
        upgraded: None,
    };
    let answer = tokio::select! {
        answer = web.answer(request.map(|()| StreamBody::new(pieces)), peer) => answer,
        Gone = poll_fn(|cx| responder.poll_gone(cx)) => return,
    };
    let (mut parts, body) = answer.into_parts();
    if let Some(len) = body.size_hint().exact() {
        parts.headers.insert(CONTENT_LENGTH, HeaderValue::from(len));
    }
    let mut fields = Fields::default().with(":status", parts.status.as_str());
    for (name, value) in &parts.headers {
        if !OF_A_CONNECTION.contains(&name.as_str()) {
            fields = fields.with(name.as_str(), value);
        }
    }
    if body.is_end_stream() {
        return responder.end_with(fields);
    }
    // This fails only if the client has gone.
    let _ = send(&mut responder, fields, body).await;
}

/// Sends a response with its body, as the client's window opens.
async fn send(responder: &mut Responder, fields: Fields, mut body: HttpBody) -> Result<(), Gone> {
    responder.headers(fields)?;
    loop {
        let frame = tokio::select! {
            frame = body.frame() => frame,
            gone = poll_fn(|cx| responder.poll_gone(cx)) => return Err(gone),
        };
        let mut data = match frame {
            Some(Ok(frame)) => frame.into_data().unwrap_or_default(),
            Some(Err(_)) => break responder.reset(Reason::Internal),
            None => break responder.end(),
        };
        poll_fn(|cx| responder.poll_data(cx, &mut data)).await?;
    }
    Ok(())
}
