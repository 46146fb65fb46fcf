//! Decides which HTTP requests are served, by their origin, their host and their caller.

use super::{Http, Peer, Surface, WholeResponse, error};
use crate::grpc::Metadata;
use crate::json::is_call;
use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    AUTHORIZATION, HOST, ORIGIN, VARY,
};
use http::{HeaderMap, HeaderValue, Request, StatusCode};
use std::sync::Arc;
use tenet_api::policy::Rights;
use tenet_api::{Backend, Call, Caller, Method, Origin, Steps};

/// Headers that proxies add to the requests of others.
const OF_PROXIES: [&str; 4] = ["forwarded", "via", "x-forwarded-for", "x-real-ip"];

impl<B: Backend> Http<B> {
    /// The response to a request that is not served.
    pub(super) fn reject<D>(
        &self,
        request: &Request<D>,
        peer: Peer<'_>,
        is_page: bool,
    ) -> Option<WholeResponse> {
        let host = host_of(request);
        let checks_host = peer.surface == Surface::Client || is_page;
        if checks_host && !self.access.allows_host(host) {
            return Some(wrong_host(host));
        }
        let is_secure = peer.surface == Surface::SecureClient;
        if let Some(origin) = request.headers().get(ORIGIN) {
            let origin = String::from_utf8_lossy(origin.as_bytes());
            if !self.access.allows_origin(&origin, host, is_secure) {
                return Some(wrong_origin(&origin, host));
            }
        }
        // etcd does this, so that nobody relies on a name that is ignored.
        let name = peer.caller.common_name.as_deref();
        let ignores_name = is_secure
            && self.json.is_some()
            && is_call(request.uri().path())
            && name.is_some_and(|name| !name.is_empty())
            && self.front.backend().trusts_certificates();
        let text = "CommonName of client sending a request against gateway will be ignored and not \
                    used as expected\n";
        ignores_name.then(|| error(StatusCode::BAD_REQUEST, text))
    }

    /// Rejects a caller without the role root, while authentication is enabled.
    pub(super) async fn reject_user(
        &self,
        headers: &HeaderMap,
        caller: &Arc<Caller>,
    ) -> Option<WholeResponse> {
        let mut metadata = Metadata::default();
        if let Some(token) = headers.get(AUTHORIZATION) {
            metadata.add(b"authorization", token.as_bytes());
        }
        let call = Call {
            // Only the credentials are looked at.
            method: Method::AuthStatus,
            credentials: metadata.parse(caller).credentials,
            caller: Arc::clone(caller),
            deadline: None,
            trace: None,
            origin: Origin::Client,
            steps: Steps::default(),
        };
        let backend = self.front.backend();
        backend.await_credentials(&call).await;
        let status = backend.authorize(&call, Rights::Root).await.err()?;
        let text = format!(
            "{}\n\nThis needs a user with the role root: send its token in the header \
             Authorization, or use its client certificate.\n",
            status.text
        );
        Some(error(StatusCode::FORBIDDEN, &text))
    }

    /// The CORS headers for the response to a request with these headers.
    pub(super) fn cors(&self, request: &HeaderMap) -> HeaderMap {
        let mut cors = HeaderMap::new();
        if !self.access.lists_all() {
            // A browser must not give a page the cached response to a request without an origin.
            cors.insert(VARY, HeaderValue::from_static("Origin"));
        }
        let origin = request.get(ORIGIN).and_then(|origin| origin.to_str().ok());
        let origin = self.access.shares_with(origin.unwrap_or_default());
        if let Some(origin) = origin.and_then(|origin| HeaderValue::from_str(origin).ok()) {
            let methods = HeaderValue::from_static("POST, GET, OPTIONS, PUT, DELETE");
            let names = HeaderValue::from_static("accept, content-type, authorization");
            cors.insert(ACCESS_CONTROL_ALLOW_METHODS, methods);
            cors.insert(ACCESS_CONTROL_ALLOW_HEADERS, names);
            cors.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        }
        cors
    }
}

/// The caller of a page. One behind a proxy on this machine is not local.
pub(super) fn visitor(caller: &Caller, headers: &HeaderMap) -> Caller {
    let is_forwarded = OF_PROXIES.iter().any(|name| headers.contains_key(*name));
    let (address, name) = (caller.address.clone(), caller.common_name.clone());
    Caller::new(address, name, caller.is_local && !is_forwarded)
}

fn host_of<D>(request: &Request<D>) -> &str {
    let header = request.headers().get(HOST);
    let header = header.and_then(|host| host.to_str().ok());
    let authority = request.uri().authority().map(|host| host.as_str());
    authority.or(header).unwrap_or_default()
}

fn wrong_host(host: &str) -> WholeResponse {
    tracing::warn!(
        host,
        "rejecting HTTP request to prevent DNS rebinding attacks"
    );
    let body = format!(
        "The host {host:?} is not allowed.\n\n\
         The server checks host names to prevent DNS rebinding attacks (see CVE-2018-5702).\n\
         To allow this name, add it to --host-whitelist.\n"
    );
    error(StatusCode::MISDIRECTED_REQUEST, &body)
}

fn wrong_origin(origin: &str, host: &str) -> WholeResponse {
    tracing::warn!(origin, host, "rejecting HTTP request from another origin");
    let body = format!(
        "Pages of the origin {origin:?} may not call this server.\n\n\
         To allow them, add the origin with its port to --cors.\n"
    );
    error(StatusCode::FORBIDDEN, &body)
}
