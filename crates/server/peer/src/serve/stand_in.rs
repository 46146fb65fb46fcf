//! Serves the ports of a process that runs no member yet.
//!
//! At an ordinary start, requests of peers wait for the member, except those about repairs. While the
//! process is *out of service*, since it repairs its data or waits for a cluster, they are refused
//! with the reason, and probes learn that the process lives but is not ready.

use super::PeerServer;
use super::calls::repair;
use super::port::Port;
use super::raft::snapshot_head;
use super::response::{ServerResponse, empty, error, good, last, set};
use crate::body::Database;
use crate::handler::ResponseFuture;
use crate::headers::{self, PEER_URLS, SERVER_VERSION};
use crate::metrics::Metrics;
use crate::url::PeerUrl;
use http::header::{CONTENT_TYPE, HeaderValue};
use http::{Request, StatusCode};
use hyper::body::Incoming;
use prost::Message as _;
use std::net::IpAddr;
use std::sync::Arc;
use tenet_base::MemberId;
use tenet_member::repair::{Reply, Request as Repair};
use tenet_proto::OUT_OF_SERVICE;
use tenet_proto::etcdserverpb::StatusResponse;
use tenet_proto::peer::{Form, REPAIR_PATH, REPORT_PATH};
use tenet_proto::raftpb::Message;
use tenet_proto::tenetpb::SelfReport;
use tenet_tls::ServerTls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;

/// A process without a member, as its ports show it. Its methods must not block.
pub trait StandIn: Send + Sync + 'static {
    /// Answers a request about repairs.
    fn reply(&self, request: &Repair) -> Reply;

    /// A member at these URLs takes this process for a peer.
    fn called_by(&self, urls: Vec<PeerUrl>);

    /// Takes a snapshot if it has asked for this one.
    fn receive_state(
        &self,
        message: Message,
        state: Database,
    ) -> ResponseFuture<Result<(), String>>;

    /// Its metrics in the text format of Prometheus.
    fn metrics(&self) -> String;
}

/// What a process does.
#[derive(Clone, Debug, Default)]
pub enum Phase {
    /// It starts its member.
    #[default]
    Starting,
    /// It is out of service; the text says what it does or waits for.
    OutOfService(String),
    /// It runs a member, which has this server.
    Serving(PeerServer),
}

/// The server for one port of a [`StandIn`]. Clones share their state.
#[derive(Clone)]
pub struct StandInServer {
    handler: Arc<dyn StandIn>,
    phase: watch::Receiver<Phase>,
    port: Arc<Port>,
    server_version: &'static str,
}

impl std::fmt::Debug for StandInServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StandInServer").finish_non_exhaustive()
    }
}

impl StandInServer {
    /// Creates the server for a port with these certificates.
    #[must_use]
    pub fn new(
        handler: Arc<dyn StandIn>,
        phase: watch::Receiver<Phase>,
        tls: Option<ServerTls>,
        server_version: &'static str,
    ) -> StandInServer {
        StandInServer {
            handler,
            phase,
            port: Arc::new(Port::new(tls)),
            server_version,
        }
    }

    /// Serves one connection of a peer, like [`PeerServer::serve`].
    pub async fn serve<S>(&self, socket: S, remote: &str, address: Option<IpAddr>)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let route = |request| self.route(request, remote);
        self.port.serve(socket, remote, address, route).await;
    }

    /// Serves health and metrics on one connection to a port for clients or for metrics.
    pub async fn serve_probes<S>(&self, socket: S, remote: &str)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let route = |request: Request<Incoming>| {
            std::future::ready(last(match request.uri().path() {
                "/livez" => error(StatusCode::OK, "ok"),
                "/metrics" => good("text/plain; version=0.0.4", self.handler.metrics()),
                _ => error(StatusCode::SERVICE_UNAVAILABLE, self.reason()),
            }))
        };
        self.port.serve(socket, remote, None, route).await;
    }

    fn reason(&self) -> String {
        match &*self.phase.borrow() {
            Phase::OutOfService(why) => format!("{OUT_OF_SERVICE}{why}"),
            _ => format!("{OUT_OF_SERVICE}starting"),
        }
    }

    async fn route(&self, request: Request<Incoming>, remote: &str) -> ServerResponse {
        if let Ok(urls) = PeerUrl::parse_list(headers::text(request.headers(), &PEER_URLS)) {
            self.handler.called_by(urls);
        }
        let is_repair = request.uri().path() == REPAIR_PATH;
        let mut phase = self.phase.clone();
        let known = phase.wait_for(|phase| is_repair || !matches!(phase, Phase::Starting));
        if let Ok(Phase::Serving(server)) = known.await.map(|phase| phase.clone()) {
            return server.route(request, remote).await;
        }
        last(match request.uri().path() {
            REPAIR_PATH => repair(request, async |asked, _| Some(self.handler.reply(&asked))).await,
            REPORT_PATH => self.report(),
            "/raft/snapshot" => self.state(request).await,
            _ => {
                let mut refusal = error(StatusCode::SERVICE_UNAVAILABLE, self.reason());
                set(
                    &mut refusal,
                    SERVER_VERSION,
                    HeaderValue::from_static(self.server_version),
                );
                refusal
            }
        })
    }

    fn report(&self) -> ServerResponse {
        let report = SelfReport {
            status: Some(StatusResponse {
                errors: vec![self.reason()],
                ..StatusResponse::default()
            }),
            metrics: self.handler.metrics(),
            matched: Vec::new(),
        };
        good("application/protobuf", report.encode_to_vec())
    }

    async fn state(&self, request: Request<Incoming>) -> ServerResponse {
        let form = Form::of_content_type(headers::text(request.headers(), &CONTENT_TYPE));
        let mut body = request.into_body();
        let received = async {
            let (message, first) = snapshot_head(&mut body).await?;
            let state = Database::new(form, first, body, Metrics::default().of(MemberId::ZERO));
            self.handler.receive_state(message, state).await
        };
        match received.await {
            Ok(()) => empty(StatusCode::NO_CONTENT),
            Err(why) => error(StatusCode::SERVICE_UNAVAILABLE, why),
        }
    }
}
