//! HTTP responses that equal those of Go's library.

use crate::link::Outgoing;
use bytes::Bytes;
use http::header::{
    ALLOW, CONNECTION, CONTENT_TYPE, HeaderName, HeaderValue, X_CONTENT_TYPE_OPTIONS,
};
use http::{Method, Request, Response, StatusCode};
use http_body::{Body, Frame, SizeHint};
use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};

/// A response to a peer.
pub(crate) type ServerResponse = Response<ResponseBody>;

/// The body of a response.
pub(crate) enum ResponseBody {
    /// A complete body.
    Whole(Option<Bytes>),
    /// A stream of messages.
    Stream(Box<Outgoing>),
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        match self.get_mut() {
            ResponseBody::Whole(bytes) => {
                Poll::Ready(bytes.take().map(|bytes| Ok(Frame::data(bytes))))
            }
            ResponseBody::Stream(stream) => Pin::new(stream.as_mut()).poll_frame(cx),
        }
    }

    fn is_end_stream(&self) -> bool {
        matches!(self, ResponseBody::Whole(None))
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            ResponseBody::Whole(bytes) => {
                SizeHint::with_exact(bytes.as_ref().map_or(0, Bytes::len) as u64)
            }
            ResponseBody::Stream(_) => SizeHint::default(),
        }
    }
}

/// A response without a body.
pub(crate) fn empty(status: StatusCode) -> ServerResponse {
    let mut answer = Response::new(ResponseBody::Whole(None));
    *answer.status_mut() = status;
    answer
}

/// A response with a body of the given content type.
pub(crate) fn of_type(
    status: StatusCode,
    kind: &'static str,
    body: impl Into<Bytes>,
) -> ServerResponse {
    let mut answer = Response::new(ResponseBody::Whole(Some(body.into())));
    *answer.status_mut() = status;
    set(&mut answer, CONTENT_TYPE, HeaderValue::from_static(kind));
    answer
}

/// A response with status 200.
pub(crate) fn good(kind: &'static str, body: impl Into<Bytes>) -> ServerResponse {
    of_type(StatusCode::OK, kind, body)
}

/// A response that is a stream of messages.
pub(crate) fn stream(stream: Outgoing) -> ServerResponse {
    Response::new(ResponseBody::Stream(Box::new(stream)))
}

/// An error as text.
pub(crate) fn error(status: StatusCode, text: impl std::fmt::Display) -> ServerResponse {
    let mut answer = of_type(status, "text/plain; charset=utf-8", format!("{text}\n"));
    set(
        &mut answer,
        X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
    answer
}

/// The error for an unknown path.
pub(crate) fn not_found() -> ServerResponse {
    error(StatusCode::NOT_FOUND, "404 page not found")
}

/// The error for a request of a web page.
pub(crate) fn not_for_browsers() -> ServerResponse {
    let text = "this port is for the members of the cluster, and serves no request with an Origin";
    error(StatusCode::FORBIDDEN, text)
}

/// The error for a request with another method than `allowed`; `None` if the method is right.
pub(crate) fn wrong_method<B>(request: &Request<B>, allowed: &Method) -> Option<ServerResponse> {
    if request.method() == allowed {
        return None;
    }
    let mut answer = error(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
    let allowed = HeaderValue::from_str(allowed.as_str()).expect("methods are valid in headers");
    set(&mut answer, ALLOW, allowed);
    Some(answer)
}

/// Sets a header.
pub(crate) fn set(answer: &mut ServerResponse, name: HeaderName, value: HeaderValue) {
    answer.headers_mut().insert(name, value);
}

/// Closes the connection after the response, without reading the rest of the request.
pub(crate) fn last(mut answer: ServerResponse) -> ServerResponse {
    set(&mut answer, CONNECTION, HeaderValue::from_static("close"));
    answer
}
