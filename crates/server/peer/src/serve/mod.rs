//! The server for peers: accepts connections and routes their requests.
//!
//! Connections are HTTP/1.1 with one request at a time. The response to a request for a stream
//! lasts as long as the stream.

mod calls;
mod port;
mod raft;
mod response;
mod stand_in;

pub use stand_in::{Phase, StandIn, StandInServer};

use crate::transport::Transport;
use http::Request;
use hyper::body::Incoming;
use port::Port;
use response::ServerResponse;
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::Arc;
use tenet_base::limits::PEER_SNAPSHOTS_RECEIVED_MAX;
use tenet_proto::peer::{RENEWALS_PATH, REPAIR_PATH, REPORT_PATH};
use tenet_tls::ServerTls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Semaphore;

/// The server for peers. Clones share their state.
#[derive(Clone, Debug)]
pub struct PeerServer(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    transport: Transport,
    port: Port,
    snapshots: Semaphore,
}

impl PeerServer {
    pub(crate) fn new(transport: Transport, tls: Option<ServerTls>) -> PeerServer {
        PeerServer(Arc::new(Inner {
            transport,
            port: Port::new(tls),
            snapshots: Semaphore::new(PEER_SNAPSHOTS_RECEIVED_MAX),
        }))
    }

    fn should_log(&self, rejection: impl Hash) -> bool {
        self.0.port.should_log(rejection)
    }

    /// Serves one connection until it ends or the transport stops. `remote` is the address for log
    /// lines; `address` is checked against the certificate of the peer.
    pub async fn serve<S>(&self, socket: S, remote: &str, address: Option<IpAddr>)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let route = |request| self.route(request, remote);
        let mut stopping = self.0.transport.stopping();
        tokio::select! {
            () = self.0.port.serve(socket, remote, address, route) => {}
            // The channel never has a value; it only closes.
            _ = stopping.changed() => {}
        }
    }

    async fn route(&self, request: Request<Incoming>, remote: &str) -> ServerResponse {
        let path = request.uri().path();
        match path {
            "/raft" => self.post(request, remote).await,
            "/raft/snapshot" => self.snapshot(request, remote).await,
            "/raft/probing" => self.probing(),
            "/members" => self.members(&request),
            "/members/hashkv" => self.hash_kv(request).await,
            "/leases" => self.keep_alive(request).await,
            RENEWALS_PATH => self.keep_alive_all(request).await,
            REPORT_PATH => self.self_report(&request).await,
            REPAIR_PATH => {
                let handler = &self.0.transport.shared().handler;
                calls::repair(request, async |asked, secret| {
                    handler.repair(asked, secret).await
                })
                .await
            }
            "/leases/internal" => self.time_to_live(request).await,
            "/downgrade/enabled" => self.downgrade_enabled(&request).await,
            "/version" => self.version(&request),
            _ if path.starts_with("/raft/stream/") => self.stream(&request),
            _ if path.starts_with("/members/promote/") => self.promote(&request).await,
            _ => response::not_found(),
        }
    }
}
