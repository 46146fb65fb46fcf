//! The HTTP responses of the pages.

use crate::page;
use bytes::Bytes;
use http::header::{
    ACCEPT_ENCODING, ALLOW, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE,
    ETAG, HeaderName, HeaderValue, IF_NONE_MATCH, LOCATION, REFERRER_POLICY, VARY,
    X_CONTENT_TYPE_OPTIONS,
};
use http::{HeaderMap, Response, StatusCode};
use http_body_util::Full;
use serde_json::json;

/// The content security policy: the page loads only its own files, and no other page can embed it.
/// Inline scripts and styles are not allowed.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
                      font-src 'self'; connect-src 'self'; manifest-src 'self'; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'";

pub(crate) type HttpResponse = Response<Full<Bytes>>;

/// Adds the headers that keep a page apart from other origins.
pub(crate) fn confined(mut answer: HttpResponse) -> HttpResponse {
    for (name, value) in [
        (CONTENT_SECURITY_POLICY, POLICY),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (REFERRER_POLICY, "no-referrer"),
        (
            HeaderName::from_static("cross-origin-resource-policy"),
            "same-origin",
        ),
    ] {
        answer
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    answer
}

/// Returns a file of the page, or an explanation if this build has no page.
pub(crate) fn file(name: &str, headers: &HeaderMap) -> HttpResponse {
    if page::FILES.is_empty() {
        return text(StatusCode::NOT_FOUND, page::MISSING);
    }
    let name = if name.is_empty() { "index.html" } else { name };
    let Some(file) = page::FILES.iter().find(|file| file.name == name) else {
        return text(StatusCode::NOT_FOUND, "file not found\n");
    };
    // The name of an asset changes with its content, so it can be cached. Other files are
    // revalidated.
    let (lasting, tag) = (name.starts_with("assets/"), file.tag());
    let known = headers.get(IF_NONE_MATCH).and_then(|tag| tag.to_str().ok());
    let gzip = takes_gzip(headers);
    let mut answer = if known.is_some_and(|known| known.contains(&tag)) {
        Response::new(Full::default())
    } else {
        let content = if gzip { file.gzip } else { file.plain };
        Response::new(Full::new(Bytes::from_static(content)))
    };
    if known.is_some_and(|known| known.contains(&tag)) {
        *answer.status_mut() = StatusCode::NOT_MODIFIED;
    }
    let caching = if lasting {
        "public, max-age=31536000, immutable"
    } else {
        "no-cache"
    };
    let headers = answer.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(file.kind()));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static(caching));
    if let Ok(tag) = HeaderValue::from_str(&tag) {
        headers.insert(ETAG, tag);
    }
    if gzip {
        packed(headers);
    }
    headers.insert(VARY, HeaderValue::from_static("accept-encoding"));
    answer
}

pub(crate) fn takes_gzip(headers: &HeaderMap) -> bool {
    let accepted = headers.get_all(ACCEPT_ENCODING).iter();
    let mut accepted = accepted.filter_map(|value| value.to_str().ok());
    accepted.any(|value| value.split([',', ';']).any(|part| part.trim() == "gzip"))
}

pub(crate) fn packed(headers: &mut HeaderMap) {
    headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
}

pub(crate) fn api(status: StatusCode, body: impl Into<Bytes>) -> HttpResponse {
    let mut answer = Response::new(Full::new(body.into()));
    *answer.status_mut() = status;
    let headers = answer.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    answer
}

pub(crate) fn refusal(status: StatusCode, why: &str) -> HttpResponse {
    api(status, json!({ "error": why }).to_string())
}

pub(crate) fn not_allowed(method: &'static str) -> HttpResponse {
    let mut answer = refusal(StatusCode::METHOD_NOT_ALLOWED, &format!("use {method}"));
    answer
        .headers_mut()
        .insert(ALLOW, HeaderValue::from_static(method));
    answer
}

/// Redirects to another path.
pub(crate) fn moved(to: &'static str) -> HttpResponse {
    let mut answer = text(StatusCode::PERMANENT_REDIRECT, "");
    answer
        .headers_mut()
        .insert(LOCATION, HeaderValue::from_static(to));
    answer
}

pub(crate) fn text(status: StatusCode, body: &'static str) -> HttpResponse {
    let mut answer = Response::new(Full::new(Bytes::from_static(body.as_bytes())));
    *answer.status_mut() = status;
    let kind = HeaderValue::from_static("text/plain; charset=utf-8");
    answer.headers_mut().insert(CONTENT_TYPE, kind);
    answer
}
