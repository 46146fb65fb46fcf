//! The interface to the pages for browsers, which are served beside etcd's HTTP paths.

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full};
use std::error::Error;
use std::pin::Pin;
use tenet_api::Caller;

/// The body of a request for a page.
pub type PageBody = UnsyncBoxBody<Bytes, Box<dyn Error + Send + Sync>>;

/// The future of a response with a page.
pub type PageResponse<'a> = Pin<Box<dyn Future<Output = Response<Full<Bytes>>> + Send + 'a>>;

/// Serves the pages.
pub trait Pages: Send + Sync {
    /// Whether a path is one of the pages.
    fn has(&self, path: &str) -> bool;
    /// Whether a page is only for the role root while authentication is enabled.
    fn needs_root(&self, _path: &str) -> bool {
        false
    }
    /// Handles a request for a page. The transport has checked its host, origin and user.
    fn answer<'a>(&'a self, request: Request<PageBody>, caller: &'a Caller) -> PageResponse<'a>;
}

pub(crate) fn boxed<D>(body: D) -> PageBody
where
    D: http_body::Body<Data = Bytes> + Send + 'static,
    D::Error: Into<Box<dyn Error + Send + Sync>>,
{
    body.map_err(Into::into).boxed_unsync()
}
