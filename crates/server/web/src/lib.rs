//! The pages for browsers: the console and the Raft lab.
//!
//! Only callers in an [`Audience`] may open them: the lab starts computations on this machine. The
//! console is only files; it calls the API like any other client.

mod audience;
mod console;
mod lab;
mod page;
mod program;
mod response;
mod runner;

pub use audience::Audience;
pub use program::main;

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::Full;
use lab::Lab;
use std::error::Error;
use tenet_api::Caller;

/// Whether a path belongs to a page.
#[must_use]
pub fn has(path: &str) -> bool {
    console::has(path) || lab::has(path)
}

/// The pages of a server.
#[derive(Debug)]
pub struct Web {
    lab: Lab,
    audience: Audience,
}

impl Web {
    /// Creates the pages for an audience.
    #[must_use]
    pub fn new(audience: Audience) -> Web {
        Web {
            lab: Lab::default(),
            audience,
        }
    }

    /// Handles a request for a page.
    pub async fn answer<D>(
        &self,
        request: Request<D>,
        caller: &Caller,
        auth_enabled: bool,
    ) -> Response<Full<Bytes>>
    where
        D: http_body::Body<Data = Bytes>,
        D::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        let path = request.uri().path();
        if !self.audience.admits(caller, path, auth_enabled) {
            audience::rejection()
        } else if console::has(path) {
            console::answer(&request)
        } else {
            self.lab.answer(request).await
        }
    }
}
