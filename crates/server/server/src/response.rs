//! The plain responses of the server's own pages.

use bytes::Bytes;
use http::header::{ALLOW, CONTENT_TYPE, HeaderValue, X_CONTENT_TYPE_OPTIONS};
use http::{Response, StatusCode};
use http_body_util::Full;

/// The content type of a text.
pub(crate) const TEXT: &str = "text/plain; charset=utf-8";

pub(crate) fn problem(status: StatusCode, why: &str) -> Response<Full<Bytes>> {
    response(status, TEXT, format!("{why}\n"))
}

/// The response to a method that a page does not have.
pub(crate) fn not_allowed(methods: &'static str) -> Response<Full<Bytes>> {
    let mut refused = problem(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
    let methods = HeaderValue::from_static(methods);
    refused.headers_mut().insert(ALLOW, methods);
    refused
}

/// A page. Browsers must not guess another type for the text of an error.
pub(crate) fn response(
    status: StatusCode,
    kind: &'static str,
    body: impl Into<Bytes>,
) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    if !status.is_success() {
        headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    }
    response
}
