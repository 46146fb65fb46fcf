//! Access control for the pages (`--console`).

use crate::console;
use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderValue};
use http::{Response, StatusCode};
use http_body_util::Full;
use tenet_api::Caller;

/// The callers that may open the pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// Callers on this machine, and those with a client certificate. While authentication is
    /// enabled, everybody may open the console and gets its log-in.
    Local,
    /// Every caller of a client listener.
    All,
}

impl Audience {
    pub(crate) fn admits(self, caller: &Caller, path: &str, auth_enabled: bool) -> bool {
        self == Audience::All
            || caller.is_near_or_certified()
            || auth_enabled && console::needs(path)
    }
}

/// The response to any other caller.
pub(crate) fn rejection() -> Response<Full<Bytes>> {
    let why = "This page can only be opened on the machine of the server.\n\n\
               To open it from another machine, use a tunnel (ssh -L 2379:localhost:2379 SERVER) \
               or a client certificate, or start the server with --console=all.\n\
               The console also opens from anywhere once authentication is enabled.\n";
    let mut answer = Response::new(Full::new(Bytes::from_static(why.as_bytes())));
    *answer.status_mut() = StatusCode::FORBIDDEN;
    let kind = HeaderValue::from_static("text/plain; charset=utf-8");
    answer.headers_mut().insert(CONTENT_TYPE, kind);
    answer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn authentication_opens_the_console_to_all_but_not_the_lab() {
        let caller = Caller::new("10.0.0.7:5".to_owned(), None, false);
        let admits = |path| Audience::Local.admits(&caller, path, true);
        assert!(
            ["/console", "/console/", "/lab/assets/a.js", "/lab/icon.svg"]
                .into_iter()
                .all(admits)
        );
        assert!(
            !["/lab", "/lab/", "/lab/index.html", "/lab/api/run"]
                .into_iter()
                .any(admits)
        );
    }

    #[test]
    fn remote_callers_need_a_certificate() {
        let admits = |name: Option<&str>, is_local| {
            let caller = Caller::new("10.0.0.7:5".to_owned(), name.map(str::to_owned), is_local);
            assert!(Audience::All.admits(&caller, "/console/", false));
            Audience::Local.admits(&caller, "/console/", false)
        };
        assert!(admits(None, true));
        assert!(admits(Some("admin"), false));
        assert!(!admits(None, false));
    }
}
