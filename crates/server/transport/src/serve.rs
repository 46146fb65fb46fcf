//! Accepts connections, detects their protocol and serves them until shutdown.
//!
//! TLS, gRPC and HTTP/1.1 can share a port, since the first bytes of a connection identify the
//! protocol:
//! - a TLS handshake, if the listener has TLS; then the first decrypted bytes count;
//! - the HTTP/2 preface: gRPC without TLS; with TLS also HTTP, since browsers and probes use it;
//! - a request line: HTTP/1.1.
//!
//! Anything else is closed without a response, as in etcd, and so is a connection that sends
//! nothing for `CONNECTION_PREFACE_SECONDS`.

use crate::access::AccessRules;
use crate::admission::{Admission, shared_connections};
use crate::grpc::{GrpcOptions, Phase, Server, Web, serve_connection};
use crate::http::{Http, Surface};
use crate::json::JsonCalls;
use crate::listen::{Connection, Listener, Prefixed};
use crate::pages::Pages;
use bytes::{Bytes, BytesMut};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tenet_api::metrics::Collectors;
use tenet_api::{Backend, Caller, Front};
use tenet_tls::ServerTls;
use tokio::io::AsyncReadExt;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::timeout;

/// Time for a new connection to send its protocol preface.
const CONNECTION_PREFACE_SECONDS: u64 = 120;

const PREFACE: &[u8; 24] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The traffic that a listener serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// gRPC and HTTP for clients.
    Client,
    /// gRPC for clients, if HTTP has separate listeners.
    ClientGrpc,
    /// HTTP for clients, on a separate listener.
    ClientHttp,
    /// Health and metrics.
    Metrics,
}

impl Role {
    /// The value of the log field `traffic`.
    #[must_use]
    pub fn traffic(self) -> &'static str {
        match self {
            Role::Client => "grpc+http",
            Role::ClientGrpc => "grpc",
            Role::ClientHttp | Role::Metrics => "http",
        }
    }

    fn serves_grpc(self) -> bool {
        matches!(self, Role::Client | Role::ClientGrpc)
    }

    fn serves_http(self) -> bool {
        self != Role::ClientGrpc
    }

    fn surface(self, secure: bool) -> Surface {
        match self {
            Role::Metrics => Surface::Metrics,
            _ if secure => Surface::SecureClient,
            _ => Surface::Client,
        }
    }
}

/// Options of the transport, most of them from flags.
#[derive(Clone)]
pub struct ServeOptions {
    /// Options of gRPC.
    pub grpc: GrpcOptions,
    /// Maximum number of connections that the listeners share.
    pub connections_max: usize,
    /// The TLS configuration, for listeners with an https URL.
    pub tls: Option<ServerTls>,
    /// The allowed Host headers and origins.
    pub access: AccessRules,
    /// Metrics that belong neither to the backend nor to its calls.
    pub collectors: Collectors,
    /// The pages for browsers, if they are enabled.
    pub pages: Option<Arc<dyn Pages>>,
    /// Whether calls with JSON are served (`--enable-grpc-gateway`).
    pub json: bool,
    /// `--election-timeout`. A stream that requires a leader ends after three of them without one.
    pub election_timeout: Duration,
}

/// The running transport, with all of its listeners and connections.
pub struct Serving<B> {
    grpc: Arc<Server<B>>,
    http: Arc<Http<B>>,
    tls: Option<ServerTls>,
    connections: Arc<Semaphore>,
    phase: watch::Sender<Phase>,
    /// Each connection holds a sender, so the channel closes once all connections have ended.
    alive: (mpsc::Sender<()>, mpsc::Receiver<()>),
}

impl<B: Backend> Serving<B> {
    /// Creates a transport without listeners. Must be called within a Tokio runtime.
    pub fn new(front: Front<B>, mut options: ServeOptions) -> Serving<B> {
        let connections = shared_connections(options.connections_max, &mut options.collectors);
        let message_bytes_max = options.grpc.message_bytes_max;
        let json = options
            .json
            .then(|| JsonCalls::new(front.clone(), message_bytes_max));
        let http = Http::new(
            front.clone(),
            options.access,
            options.collectors,
            options.pages,
            json,
        );
        let grpc = Server::new(front, options.grpc);
        let phase = watch::Sender::new(Phase::Serve);
        tokio::spawn(watch_leader(
            grpc.front.clone(),
            options.election_timeout,
            phase.subscribe(),
        ));
        Serving {
            grpc,
            http: Arc::new(http),
            tls: options.tls,
            connections,
            phase,
            alive: mpsc::channel(1),
        }
    }

    /// Starts to accept connections on a listener.
    pub fn listen(&self, listener: Listener, role: Role) {
        let tls = self.tls.clone().filter(|_| listener.schemes.tls);
        let acceptor = Acceptor {
            grpc: self.grpc.clone(),
            http: self.http.clone(),
            role,
            detector: ProtocolDetector {
                plain: listener.schemes.plain,
                tls: tls.map(|tls| tls.speaking(&["h2", "http/1.1"])),
            },
            phase: self.phase.subscribe(),
            alive: self.alive.0.clone(),
        };
        tokio::spawn(acceptor.accept(listener, Admission::new(self.connections.clone())));
    }

    /// Stops accepting connections and calls, and aborts calls that have not ended after `grace`.
    pub async fn stop(self, grace: Duration) {
        let (alive, mut gone) = self.alive;
        drop(alive);
        self.phase.send_replace(Phase::Drain);
        if timeout(grace, gone.recv()).await.is_err() {
            self.phase.send_replace(Phase::Abort);
            // Each connection ends at its next poll.
            let _ = timeout(grace, gone.recv()).await;
        }
    }
}

async fn watch_leader<B: Backend>(
    front: Front<B>,
    election_timeout: Duration,
    mut phase: watch::Receiver<Phase>,
) {
    tokio::select! {
        () = front.watch_leader(election_timeout) => {}
        // An error means that the transport was dropped.
        _ = phase.wait_for(|phase| *phase > Phase::Serve) => {}
    }
}

/// Accepts the connections of one listener.
struct Acceptor<B> {
    grpc: Arc<Server<B>>,
    http: Arc<Http<B>>,
    role: Role,
    detector: ProtocolDetector,
    phase: watch::Receiver<Phase>,
    alive: mpsc::Sender<()>,
}

impl<B: Backend> Acceptor<B> {
    async fn accept(self, listener: Listener, mut admission: Admission) {
        let mut phase = self.phase.clone();
        let mut pause = Duration::ZERO;
        loop {
            let accepted = tokio::select! {
                biased;
                _ = phase.wait_for(|phase| *phase > Phase::Serve) => return,
                accepted = next(&listener, &mut admission) => accepted,
            };
            let Some((result, permit)) = accepted else {
                return;
            };
            match result {
                Ok((connection, remote)) => {
                    pause = Duration::ZERO;
                    connection.limit_unsent();
                    let serving = self.serve(connection, remote);
                    let alive = self.alive.clone();
                    tokio::spawn(async move {
                        serving.await;
                        drop((permit, alive));
                    });
                }
                Err(error) => {
                    // Usually the process is out of file descriptors; retrying at once would spin.
                    pause = (pause * 2).clamp(Duration::from_millis(5), Duration::from_secs(1));
                    tracing::warn!(
                        address = %listener.address,
                        error = %error,
                        "failed to accept a connection; retrying after a pause"
                    );
                    tokio::time::sleep(pause).await;
                }
            }
        }
    }

    fn serve(
        &self,
        connection: Connection,
        remote: String,
    ) -> impl Future<Output = ()> + Send + use<B> {
        let (grpc, http, role) = (self.grpc.clone(), self.http.clone(), self.role);
        let detector = self.detector.clone();
        let mut phase = self.phase.clone();
        async move {
            // Boxed, so that the task of a connection does not keep the space that a TLS handshake
            // needs, nor that of the protocol that it does not speak.
            let detecting = Box::pin(detector.detect(connection, &remote));
            let detected = tokio::select! {
                detected = detecting => detected,
                _ = phase.wait_for(|phase| *phase > Phase::Serve) => return,
            };
            let Some((connection, protocol)) = detected else {
                return;
            };
            let name = match &connection {
                Connection::Secure(stream) => tenet_tls::client_name(stream),
                _ => None,
            };
            let caller = Caller::new(remote, name, connection.is_local());
            let secure = matches!(connection, Connection::Secure(_));
            match protocol {
                Protocol::Http2(prefix) if secure || role.serves_grpc() => {
                    let web = (secure && role.serves_http()).then(|| Web {
                        http,
                        surface: role.surface(secure),
                        has_grpc: role.serves_grpc(),
                    });
                    let connection = Prefixed { prefix, connection };
                    Box::pin(serve_connection(grpc, web, connection, caller, phase)).await;
                }
                Protocol::Http1(prefix) if role.serves_http() => {
                    let connection = Prefixed { prefix, connection };
                    Box::pin(http.serve_connection(
                        connection,
                        role.surface(secure),
                        caller,
                        phase,
                    ))
                    .await;
                }
                _ => {}
            }
        }
    }
}

/// Detects the protocol of a connection, and performs the TLS handshake.
#[derive(Clone)]
struct ProtocolDetector {
    /// Whether connections without TLS are accepted.
    plain: bool,
    /// The TLS configuration, if connections with TLS are accepted.
    tls: Option<ServerTls>,
}

impl ProtocolDetector {
    /// Returns the connection, after TLS if it uses that, with its protocol. `None` if it was
    /// rejected.
    async fn detect(
        self,
        mut connection: Connection,
        remote: &str,
    ) -> Option<(Connection, Protocol)> {
        let protocol = sniff_in_time(&mut connection).await?;
        let reason = match (protocol, self.tls) {
            (Protocol::Tls(prefix), Some(tls)) => {
                match tls.accept(Prefixed { prefix, connection }, None).await {
                    Ok(stream) => {
                        let mut connection = Connection::Secure(Box::new(stream));
                        let protocol = sniff_in_time(&mut connection).await?;
                        return Some((connection, protocol));
                    }
                    Err(error) if error.is_end() => {
                        // Port probes and health checks close the connection at once.
                        tracing::debug!(
                            "remote-addr" = remote,
                            %error,
                            "rejected connection on client endpoint"
                        );
                        return None;
                    }
                    Err(error) => error.to_string(),
                }
            }
            (Protocol::Tls(_), None) => return None,
            (protocol, _) if self.plain => return Some((connection, protocol)),
            _ => "tls: first record does not look like a TLS handshake".to_owned(),
        };
        tracing::warn!(
            "remote-addr" = remote,
            error = reason,
            "rejected connection on client endpoint"
        );
        None
    }
}

async fn sniff_in_time(connection: &mut Connection) -> Option<Protocol> {
    let wait = Duration::from_secs(CONNECTION_PREFACE_SECONDS);
    timeout(wait, sniff(connection)).await.ok()?.ok()
}

type Accepted = (
    io::Result<(Connection, String)>,
    tokio::sync::OwnedSemaphorePermit,
);

/// Accepts the next connection once the number of connections is below the maximum.
async fn next(listener: &Listener, admission: &mut Admission) -> Option<Accepted> {
    let permit = admission.permit(&listener.address).await?;
    Some((listener.accept().await, permit))
}

/// The protocol of a connection, with the bytes that were read to detect it.
enum Protocol {
    Http2(Bytes),
    Http1(Bytes),
    Tls(Bytes),
}

/// The content type of a TLS handshake record, which is its first byte.
const TLS_HANDSHAKE: u8 = 22;

async fn sniff(connection: &mut Connection) -> io::Result<Protocol> {
    let mut seen = BytesMut::with_capacity(4096);
    loop {
        if connection.read_buf(&mut seen).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if seen[0] == TLS_HANDSHAKE {
            return Ok(Protocol::Tls(seen.freeze()));
        }
        let compared = seen.len().min(PREFACE.len());
        if seen[..compared] == PREFACE[..compared] {
            if compared == PREFACE.len() {
                return Ok(Protocol::Http2(seen.freeze()));
            }
            continue;
        }
        if seen.starts_with(b"PRI ") || !seen[0].is_ascii_uppercase() {
            return Err(io::ErrorKind::InvalidData.into());
        }
        return Ok(Protocol::Http1(seen.freeze()));
    }
}
