//! The pages that client listeners serve beside etcd's HTTP paths: those of `tenet-web`, the level
//! of the log, variables and profiles.

use crate::{log_level, profile, vars};
use bytes::Bytes;
use http::header::{ALLOW, CONTENT_TYPE, HeaderValue, X_CONTENT_TYPE_OPTIONS};
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use std::future::ready;
use tenet_api::Caller;
use tenet_transport::{PageBody, PageResponse, Pages};
#[cfg(feature = "web")]
use tenet_web::Web;

/// The content type of a text.
pub(crate) const TEXT: &str = "text/plain; charset=utf-8";

/// The pages, as the transport serves them.
pub(crate) struct ServedPages {
    #[cfg(feature = "web")]
    pub(crate) web: Option<Web>,
    pub(crate) node: tenet_node::Node,
    /// Whether profiles of this process are served.
    pub(crate) profiles: bool,
}

impl Pages for ServedPages {
    fn has(&self, path: &str) -> bool {
        #[cfg(feature = "web")]
        if self.web.is_some() && tenet_web::has(path) {
            return true;
        }
        [log_level::PATH, vars::PATH].contains(&path)
            || self.profiles && path.starts_with(profile::PATH)
    }

    fn needs_root(&self, path: &str) -> bool {
        path == log_level::PATH
    }

    fn answer<'a>(&'a self, request: Request<PageBody>, caller: &'a Caller) -> PageResponse<'a> {
        #[cfg(feature = "web")]
        if let Some(web) = &self.web
            && tenet_web::has(request.uri().path())
        {
            return Box::pin(web.answer(request, caller, self.node.auth_is_enabled()));
        }
        match request.uri().path() {
            log_level::PATH => Box::pin(log_level::answer(request, caller)),
            vars::PATH => Box::pin(ready(vars::answer(request.method(), &self.node))),
            _ => Box::pin(profile::answer(request.uri().clone())),
        }
    }
}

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
