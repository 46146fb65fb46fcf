//! Serves connections on a port for peers: their limit, TLS and HTTP. It knows no route.

use super::response::{self, ServerResponse};
use crate::log_limit::LogLimit;
use crate::network;
use crate::write_timeout::WriteTimeout;
use http::Request;
use http::header::ORIGIN;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use parking_lot::Mutex;
use std::convert::Infallible;
use std::hash::Hash;
use std::net::IpAddr;
use tenet_base::limits::PEER_CONNECTIONS_MAX;
use tenet_tls::ServerTls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Semaphore;

/// What the connections of a port share.
#[derive(Debug)]
pub(super) struct Port {
    tls: Option<ServerTls>,
    connections: Semaphore,
    log_limit: Mutex<LogLimit>,
}

impl Port {
    pub(super) fn new(tls: Option<ServerTls>) -> Port {
        Port {
            tls,
            connections: Semaphore::new(PEER_CONNECTIONS_MAX),
            log_limit: Mutex::default(),
        }
    }

    /// Whether to log a rejection, given who is rejected and why. A peer tries again all the time.
    pub(super) fn should_log(&self, rejection: impl Hash) -> bool {
        self.log_limit.lock().should_log(rejection)
    }

    /// Serves one connection until it ends. `remote` is the address for log lines; `address` is checked
    /// against the certificate of the peer.
    pub(super) async fn serve<S, F>(
        &self,
        socket: S,
        remote: &str,
        address: Option<IpAddr>,
        route: impl Fn(Request<Incoming>) -> F,
    ) where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        F: Future<Output = ServerResponse>,
    {
        let Ok(_permit) = self.connections.try_acquire() else {
            if self.should_log(address) {
                tracing::warn!(
                    "remote-addr" = remote,
                    "rejected connection on peer endpoint: the limit of {PEER_CONNECTIONS_MAX} \
                     connections is reached"
                );
            }
            return;
        };
        let Some(tls) = &self.tls else {
            return self.http(socket, remote, address, route).await;
        };
        match tls.accept(socket, address).await {
            Ok(socket) => self.http(socket, remote, address, route).await,
            Err(error) => {
                // Port probes only connect and disconnect, so this is not worth a warning.
                if error.is_end() || !self.should_log((address, error.to_string())) {
                    tracing::debug!("remote-addr" = remote, %error, "rejected connection on peer endpoint");
                } else {
                    tracing::warn!("remote-addr" = remote, %error, "rejected connection on peer endpoint");
                }
            }
        }
    }

    async fn http<S, F>(
        &self,
        socket: S,
        remote: &str,
        address: Option<IpAddr>,
        route: impl Fn(Request<Incoming>) -> F,
    ) where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        F: Future<Output = ServerResponse>,
    {
        let patience = network::silence();
        let service = service_fn(|request: Request<Incoming>| {
            // With DNS rebinding, a page could post entries. No member sends this header.
            let routed = (!request.headers().contains_key(ORIGIN)).then(|| route(request));
            async {
                Ok::<_, Infallible>(match routed {
                    Some(routed) => routed.await,
                    None => response::not_for_browsers(),
                })
            }
        });
        let served = hyper::server::conn::http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(patience)
            .title_case_headers(true)
            .serve_connection(TokioIo::new(WriteTimeout::new(socket, patience)), service)
            .await;
        if let Err(error) = served {
            // Closed connections are normal, and so are gRPC clients of a member that is out of
            // service. Other invalid HTTP is worth a warning.
            let is_invalid = error.is_parse() && !error.is_parse_version_h2();
            if is_invalid && self.should_log((address, error.to_string())) {
                tracing::warn!("remote-addr" = remote, %error, "rejected request on peer endpoint");
            } else {
                tracing::debug!("remote-addr" = remote, %error, "connection on peer endpoint ended");
            }
        }
    }
}
