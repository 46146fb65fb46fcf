//! The server for peers: accepts connections and routes their requests.
//!
//! Connections are HTTP/1.1 with one request at a time. The response to a request for a stream
//! lasts as long as the stream.

mod calls;
mod raft;
mod response;

use crate::log_limit::LogLimit;
use crate::network;
use crate::transport::Transport;
use crate::write_timeout::WriteTimeout;
use http::Request;
use http::header::ORIGIN;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use parking_lot::Mutex;
use response::ServerResponse;
use std::convert::Infallible;
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::Arc;
use tenet_base::limits::{PEER_CONNECTIONS_MAX, PEER_SNAPSHOTS_RECEIVED_MAX};
use tenet_proto::peer::{RENEWALS_PATH, REPORT_PATH};
use tenet_tls::ServerTls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Semaphore;

/// The server for peers. Clones share their state.
#[derive(Clone, Debug)]
pub struct PeerServer(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    transport: Transport,
    tls: Option<ServerTls>,
    connections: Semaphore,
    snapshots: Semaphore,
    log_limit: Mutex<LogLimit>,
}

impl PeerServer {
    pub(crate) fn new(transport: Transport, tls: Option<ServerTls>) -> PeerServer {
        PeerServer(Arc::new(Inner {
            transport,
            tls,
            connections: Semaphore::new(PEER_CONNECTIONS_MAX),
            snapshots: Semaphore::new(PEER_SNAPSHOTS_RECEIVED_MAX),
            log_limit: Mutex::default(),
        }))
    }

    /// Whether to log a rejection, given who is rejected and why. A peer tries again all the time.
    fn should_log(&self, rejection: impl Hash) -> bool {
        self.0.log_limit.lock().should_log(rejection)
    }

    /// Serves one connection until it ends or the transport stops. `remote` is the address for log
    /// lines; `address` is checked against the certificate of the peer.
    pub async fn serve<S>(&self, socket: S, remote: &str, address: Option<IpAddr>)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let Ok(_permit) = self.0.connections.try_acquire() else {
            if self.should_log(address) {
                tracing::warn!(
                    "remote-addr" = remote,
                    "rejected connection on peer endpoint: the limit of {PEER_CONNECTIONS_MAX} \
                     connections is reached"
                );
            }
            return;
        };
        let mut stopping = self.0.transport.stopping();
        tokio::select! {
            () = self.secured(socket, remote, address) => {}
            // The channel never has a value; it only closes.
            _ = stopping.changed() => {}
        }
    }

    async fn secured<S>(&self, socket: S, remote: &str, address: Option<IpAddr>)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let Some(tls) = &self.0.tls else {
            return self.http(socket, remote, address).await;
        };
        match tls.accept(socket, address).await {
            Ok(socket) => self.http(socket, remote, address).await,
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

    async fn http<S>(&self, socket: S, remote: &str, address: Option<IpAddr>)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let patience = network::silence();
        let service =
            service_fn(|request| async { Ok::<_, Infallible>(self.route(request, remote).await) });
        let served = hyper::server::conn::http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(patience)
            .title_case_headers(true)
            .serve_connection(TokioIo::new(WriteTimeout::new(socket, patience)), service)
            .await;
        if let Err(error) = served {
            // Closed connections are normal; invalid HTTP is worth a warning.
            if error.is_parse() && self.should_log((address, error.to_string())) {
                tracing::warn!("remote-addr" = remote, %error, "rejected request on peer endpoint");
            } else {
                tracing::debug!("remote-addr" = remote, %error, "connection on peer endpoint ended");
            }
        }
    }

    async fn route(&self, request: Request<Incoming>, remote: &str) -> ServerResponse {
        let path = request.uri().path();
        match path {
            // With DNS rebinding, a page could post entries. No member sends this header.
            _ if request.headers().contains_key(ORIGIN) => response::not_for_browsers(),
            "/raft" => self.post(request, remote).await,
            "/raft/snapshot" => self.snapshot(request, remote).await,
            "/raft/probing" => self.probing(),
            "/members" => self.members(&request),
            "/members/hashkv" => self.hash_kv(request).await,
            "/leases" => self.keep_alive(request).await,
            RENEWALS_PATH => self.keep_alive_all(request).await,
            REPORT_PATH => self.self_report(&request).await,
            "/leases/internal" => self.time_to_live(request).await,
            "/downgrade/enabled" => self.downgrade_enabled(&request).await,
            "/version" => self.version(&request),
            _ if path.starts_with("/raft/stream/") => self.stream(&request),
            _ if path.starts_with("/members/promote/") => self.promote(&request).await,
            _ => response::not_found(),
        }
    }
}
