//! The pages that client listeners serve beside etcd's HTTP paths: those of `tenet-web`, the level
//! of the log, variables and profiles.

use crate::{log_level, profile, vars};
use http::Request;
use std::future::ready;
use tenet_api::Caller;
use tenet_transport::{PageBody, PageResponse, Pages};
#[cfg(feature = "web")]
use tenet_web::Web;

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
