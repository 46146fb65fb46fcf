//! The pages that client listeners serve beside etcd's HTTP paths: those of `tenet-web`, the level
//! of the log, and profiles.

use crate::{log_level, profile};
use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderValue, X_CONTENT_TYPE_OPTIONS};
use http::{Request, Response, StatusCode};
use http_body_util::Full;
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
    /// Knows whether authentication is enabled.
    #[cfg(feature = "web")]
    pub(crate) node: tenet_runtime::Node,
    /// Whether profiles of this process are served.
    pub(crate) profiles: bool,
}

impl Pages for ServedPages {
    fn has(&self, path: &str) -> bool {
        #[cfg(feature = "web")]
        if self.web.is_some() && tenet_web::has(path) {
            return true;
        }
        path == log_level::PATH || self.profiles && path.starts_with(profile::PATH)
    }

    fn answer<'a>(&'a self, request: Request<PageBody>, caller: &'a Caller) -> PageResponse<'a> {
        #[cfg(feature = "web")]
        if let Some(web) = &self.web
            && tenet_web::has(request.uri().path())
        {
            return Box::pin(web.answer(request, caller, self.node.auth_is_enabled()));
        }
        if request.uri().path() == log_level::PATH {
            return Box::pin(log_level::answer(request, caller));
        }
        Box::pin(profile::answer(request.uri().clone()))
    }
}

pub(crate) fn problem(status: StatusCode, why: &str) -> Response<Full<Bytes>> {
    response(status, TEXT, format!("{why}\n"))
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
