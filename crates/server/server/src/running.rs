//! The running server: the member, its peers, and what serves the clients.

use crate::audit::AuditLog;
use crate::config::ServerConfig;
use crate::init::{self, Received, Signals};
use crate::listeners::{self, Listeners, Opened, PeerListeners};
use crate::member::{self, Started, texts};
use crate::pages::ServedPages;
use crate::spans::Spans;
use crate::{audit, initial_auth, log, metrics, security};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tenet_api::metrics::Collectors;
use tenet_api::{Audit, Front, Options, Tracer};
use tenet_base::limits;
use tenet_cli::log::{Entry, Level};
use tenet_node::{
    AuthOptions, Authenticator, Desk, Node, PeerSettings, PeerTls, Peers, Repairs, compact_when_due,
};
use tenet_tls::ServerTls;
use tenet_transport::{
    GrpcOptions, ServeOptions, Serving, connections_beside_store, connections_max,
};
use tokio::time::timeout;
#[cfg(feature = "web")]
use {
    crate::config::Console,
    tenet_web::{Audience, Web},
};

/// Time for calls to finish after the process was asked to stop; the remaining ones are cancelled.
pub(crate) const DRAIN_MS: u64 = 2_000;
/// Time for a leadership transfer, before anything else stops.
const LEADERSHIP_TRANSFER_MS: u64 = 5_000;
/// Time for the member to stop after the transfer of leadership; then the process ends in any case.
const STOP_MS: u64 = 2_500;

/// Why the server stops.
pub(crate) enum Ending {
    Signal(Received),
    /// The member was removed from its cluster.
    Removed,
    /// The process has to start again, to repair its member.
    Restart,
}

/// The running server.
pub(crate) struct Running<'a> {
    config: &'a ServerConfig,
    node: Node,
    peers: Arc<Peers>,
    repairs: Arc<Repairs>,
    serving: Serving<Node>,
    /// The listeners for clients, until they are served.
    clients: Option<Vec<Opened>>,
    audit_log: Option<AuditLog>,
    spans: Option<Arc<Spans>>,
    /// The URLs that serve gRPC.
    addresses: Vec<String>,
}

impl<'a> Running<'a> {
    /// Starts the member, and serves its peers and metrics.
    ///
    /// # Errors
    /// The log entries of a failed start.
    pub(crate) async fn start(
        config: &'a ServerConfig,
        listeners: Listeners,
    ) -> Result<Running<'a>, Vec<Entry>> {
        let failed = |error: String| config.start_failure(&error);
        let connections_max = connections_max().map_err(failed)?;
        let peer_tls = security::for_peers(config).map_err(|error| failed(error.to_string()))?;
        let client_tls =
            security::for_clients(config).map_err(|error| failed(error.to_string()))?;
        let authenticator = Authenticator::new(&auth_options(config)).map_err(failed)?;
        let repairs = member::repairs(config);
        let desk = Desk::new(repairs.clone());
        let lent = listeners.lend(&desk, peer_tls.server.as_ref(), client_tls.as_ref());
        let started = Box::pin(member::start(config, &peer_tls, authenticator, &desk)).await;
        // After a failure too: a listener removes its Unix socket when it is dropped.
        let listeners = lent.take_back().await;
        let started = started?;
        let node = started.node.clone();
        let settings = peer_settings(config, started, peer_tls, repairs.clone());
        let peers = start_peers(config, &node, settings, listeners.peers).map_err(failed)?;
        desk.hand_over(peers.server(false));
        log_member(config, &node);
        let (audit, audit_log) = open_audit(config).map_err(failed)?.unzip();
        let spans = config.tracing.as_ref().map(Spans::open).transpose();
        let spans = spans.map_err(failed)?.map(Arc::new);
        let calls = Options {
            slow_request: config.warning_unary_request,
            extensive_metrics: config.extensive_metrics,
            audit,
            tracer: spans.clone().map(|spans| spans as Arc<dyn Tracer>),
        };
        tokio::spawn(node.clone().keep_timeline());
        tokio::spawn(crate::expiry::Expiry::of(config).warn_daily());
        let front = Front::new(node.clone(), calls);
        tokio::spawn(compact_when_due(front.clone()));
        let mut options = serve_options(config, &node, connections_max, client_tls);
        metrics::add(config, &peers, &mut options.collectors);
        let serving = Serving::new(front, options);
        listeners::serve_metrics(&serving, listeners.metrics);
        Ok(Running {
            config,
            node,
            peers,
            repairs,
            serving,
            clients: Some(listeners.clients),
            audit_log,
            spans,
            addresses: Vec::new(),
        })
    }

    /// Waits until the member has joined its cluster and applied the log. Returns early if the
    /// server has to stop before.
    pub(crate) async fn ready(&mut self, signals: &mut Signals) -> Option<Ending> {
        let peers = self.peers.clone();
        tokio::spawn(async move { peers.admit_newcomer().await });
        let mut is_waiting = pin!(async {
            tokio::select! {
                () = self.peers.held_back() => {}
                () = self.node.lacks_quorum() => {}
            }
        });
        loop {
            tokio::select! {
                biased;
                () = self.repairs.restart_wanted() => return Some(Ending::Restart),
                () = initial_auth::ready(self.config, &self.node) => return None,
                // Serve clients already: health checks and status report the reason, and a survivor
                // of a lost quorum has the data for serializable reads and a snapshot.
                () = &mut is_waiting, if self.clients.is_some() => {
                    let clients = self.clients.take().unwrap_or_default();
                    self.addresses = listeners::serve_clients(&self.serving, clients);
                }
                () = self.peers.removed() => return Some(Ending::Removed),
                signal = signals.next() => return Some(Ending::Signal(signal)),
            }
        }
    }

    /// Serves clients, if it does not yet. Returns the URLs that serve gRPC.
    pub(crate) fn serve(&mut self) -> &[String] {
        let identity = self.node.identity();
        let published = "published local member to cluster through raft";
        log::write(
            &Entry::new(Level::Info, published)
                .with("local-member-id", identity.member.to_string())
                .with("cluster-id", identity.cluster.to_string()),
        );
        log::write(&Entry::new(Level::Info, "ready to serve client requests"));
        init::notify();
        self.node.preload();
        if let Some(clients) = self.clients.take() {
            self.addresses = listeners::serve_clients(&self.serving, clients);
        }
        log::write(
            &Entry::new(Level::Info, "grpc service status changed")
                .with("service", "")
                .with("status", "SERVING"),
        );
        &self.addresses
    }

    /// Waits until the server has to stop.
    pub(crate) async fn ending(&self, signals: &mut Signals) -> Ending {
        tokio::select! {
            signal = signals.next() => Ending::Signal(signal),
            () = self.peers.removed() => Ending::Removed,
            () = self.repairs.restart_wanted() => Ending::Restart,
        }
    }

    /// Shuts down, with a timeout for each step: transfers leadership, ends calls, stops the member.
    pub(crate) async fn stop(mut self, ending: &Ending) {
        match ending {
            Ending::Signal(signal) => {
                let entry = Entry::new(Level::Info, "received signal; shutting down");
                log::write(&entry.with("signal", signal.name));
            }
            Ending::Removed => {
                let error = "the member has been permanently removed from the cluster";
                log::write(&Entry::new(Level::Error, "server error").with("error", error));
                let text = "data-dir used by this member must be removed";
                log::write(&Entry::new(Level::Warn, text));
            }
            Ending::Restart => {}
        }
        log::write(&self.about("closing etcd server"));
        let transfer = Duration::from_millis(LEADERSHIP_TRANSFER_MS);
        self.peers.transfer_leadership(transfer).await;
        let closed = self.about("closed etcd server");
        self.serving.stop(Duration::from_millis(DRAIN_MS)).await;
        self.node.finish_backup().await;
        let stopped = timeout(Duration::from_millis(STOP_MS), self.node.stop()).await;
        if stopped.is_err() {
            let text = "timed out waiting for the member to stop; exiting anyway";
            log::write(&Entry::new(Level::Warn, text).with("timeout-ms", STOP_MS));
        }
        self.peers.disconnect();
        if let Some(audit_log) = self.audit_log.take() {
            let _ = tokio::task::spawn_blocking(move || audit_log.flush()).await;
        }
        if let Some(spans) = &self.spans {
            spans.close().await;
        }
        log::write(&closed);
    }

    /// A log entry about the server as a whole.
    fn about(&self, message: &str) -> Entry {
        let config = self.config;
        let peer_urls = texts(&config.initial_advertise_peer_urls);
        Entry::new(Level::Info, message)
            .with("name", config.name.as_str())
            .with("data-dir", config.data_dir.display().to_string())
            .with("advertise-peer-urls", peer_urls)
            .with(
                "advertise-client-urls",
                texts(&config.advertise_client_urls),
            )
    }
}

/// Connects to the peers and accepts their connections, on the threads of `runtime`.
fn start_peers(
    config: &ServerConfig,
    node: &Node,
    settings: PeerSettings,
    listeners: PeerListeners,
) -> Result<Arc<Peers>, String> {
    let _within = listeners.runtime.enter();
    let peers = Peers::start(node, settings)?;
    listeners::serve_peers(config, &peers, listeners.sockets);
    Ok(peers)
}

fn peer_settings(
    config: &ServerConfig,
    started: Started,
    tls: PeerTls,
    repairs: Arc<Repairs>,
) -> PeerSettings {
    let ticks = (config.election_timeout_ms / config.heartbeat_ms.max(1)) as u32;
    let alone = started.node.views().load().cluster.members.len() == 1;
    let hurries = config.initial_election_tick_advance && !alone;
    PeerSettings {
        advertised: texts(&config.initial_advertise_peer_urls),
        election_timeout: config.election_timeout(),
        advance_ticks: hurries.then(|| ticks.saturating_sub(2)),
        snapshot_dir: config.data_dir.join("member").join("snap"),
        founders: started.founders,
        remotes: started.remotes,
        tls,
        hash_checks: config.hash_checks,
        health: metrics::health(config),
        repairs,
    }
}

fn auth_options(config: &ServerConfig) -> AuthOptions {
    AuthOptions {
        token: config.auth.token.clone(),
        bcrypt_cost: config.auth.bcrypt_cost,
        by_certificate: config.client_tls.client_cert_auth,
    }
}

fn open_audit(config: &ServerConfig) -> Result<Option<(Audit, AuditLog)>, String> {
    let Some(settings) = &config.audit else {
        return Ok(None);
    };
    audit::open(settings.events, settings.open()?).map(Some)
}

fn serve_options(
    config: &ServerConfig,
    node: &Node,
    connections_max: usize,
    tls: Option<ServerTls>,
) -> ServeOptions {
    let quota_bytes = u64::try_from(config.quota_backend_bytes).ok();
    ServeOptions {
        grpc: GrpcOptions {
            message_bytes_max: config.max_request_bytes + limits::GRPC_OVERHEAD_BYTES,
            streams_max: config.max_concurrent_streams,
            ping_interval_min: config.keepalive.min_time,
            keepalive_interval: config.keepalive.interval.unwrap_or_default(),
            keepalive_timeout: config.keepalive.timeout.unwrap_or(Duration::MAX),
        },
        connections_max: connections_beside_store(connections_max, quota_bytes),
        access: config.access.clone(),
        tls,
        collectors: Collectors::default(),
        pages: Some(Arc::new(pages(config, node))),
        json: config.json,
        election_timeout: config.election_timeout(),
    }
}

fn pages(config: &ServerConfig, node: &Node) -> ServedPages {
    ServedPages {
        node: node.clone(),
        #[cfg(feature = "web")]
        web: match config.console {
            Console::Local => Some(Web::new(Audience::Local)),
            Console::All => Some(Web::new(Audience::All)),
            Console::Off => None,
        },
        profiles: config.enable_pprof,
    }
}

/// Logs the member's addresses, and adds its position in the log to all later entries that have it.
fn log_member(config: &ServerConfig, node: &Node) {
    let member = node.identity().member;
    let own = node.clone();
    log::set_position(Box::new(move || {
        let progress = own.progress();
        (member, progress.term(), progress.applied())
    }));
    let urls = [
        (
            "initial-advertise-peer-urls",
            &config.initial_advertise_peer_urls,
        ),
        ("listen-peer-urls", &config.listen_peer_urls),
        ("advertise-client-urls", &config.advertise_client_urls),
        ("listen-client-urls", &config.listen_client_urls),
        ("listen-metrics-urls", &config.listen_metrics_urls),
    ];
    let entry = Entry::new(Level::Info, "now serving peer/client/metrics")
        .with("local-member-id", member.to_string());
    let entry = urls
        .into_iter()
        .fold(entry, |entry, (name, urls)| entry.with(name, texts(urls)));
    log::write(&entry);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{self, Invocation};
    use std::path::Path;
    use tenet_api::{Call, LeaseService as _, Method, Origin};
    use tenet_proto::etcdserverpb::LeaseGrantRequest;
    use tokio::runtime::{Builder, Runtime};

    /// The configuration of member `a` or `b`.
    fn config(folder: &Path, name: &str) -> ServerConfig {
        let url = |name: &str, side: &str| format!("unix://{}/{name}.{side}", folder.display());
        let (peer, client) = (url(name, "peer"), url(name, "client"));
        let args = vec![
            format!("--name={name}"),
            format!("--data-dir={}", folder.join(name).display()),
            format!("--listen-peer-urls={peer}"),
            format!("--initial-advertise-peer-urls={peer}"),
            format!("--listen-client-urls={client}"),
            format!("--advertise-client-urls={client}"),
            format!(
                "--initial-cluster=a={},b={}",
                url("a", "peer"),
                url("b", "peer")
            ),
        ];
        let mut invocation = Invocation::of_process(args);
        invocation.variables.clear();
        config::load(&invocation).unwrap()
    }

    /// A member without clients: [`Running::start`] would compile all methods again for this test.
    struct Member {
        node: Node,
        peers: Arc<Peers>,
    }

    async fn start(config: &ServerConfig, peer_runtime: &Runtime) -> Member {
        let listeners = Listeners::open(config, peer_runtime.handle()).unwrap();
        let tls = security::for_peers(config).unwrap();
        let authenticator = Authenticator::new(&auth_options(config)).unwrap();
        let desk = Desk::new(member::repairs(config));
        let started = Box::pin(member::start(config, &tls, authenticator, &desk))
            .await
            .unwrap();
        let node = started.node.clone();
        let settings = peer_settings(config, started, tls, desk.repairs.clone());
        let peers = start_peers(config, &node, settings, listeners.peers).unwrap();
        node.take_part();
        Member { node, peers }
    }

    #[test]
    fn a_member_whose_workers_have_no_time_accepts_peers_and_replicates() {
        let folder = tempfile::tempdir().unwrap();
        let [a, b] = ["a", "b"].map(|name| config(folder.path(), name));
        let peer_runtime = init::peer_runtime().unwrap();
        // Such workers run only within `block_on`.
        let workers = || Builder::new_current_thread().enable_all().build().unwrap();
        let (stuck, free) = (workers(), workers());
        let a = stuck.block_on(start(&a, &peer_runtime));
        free.block_on(async {
            let b = start(&b, &peer_runtime).await;
            let written = timeout(Duration::from_secs(60), async {
                b.node.ready().await;
                let call = Call::of_server(Method::LeaseGrant, Origin::Client);
                // A slow machine may hold an election meanwhile.
                while b
                    .node
                    .lease_grant(&call, LeaseGrantRequest { ttl: 60, id: 0 })
                    .await
                    .is_err()
                {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
            });
            let written = written.await;
            for member in [a, b] {
                member.node.stop().await;
                member.peers.disconnect();
            }
            written.expect("two members make a quorum");
        });
    }
}
