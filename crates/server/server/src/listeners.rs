//! The listening sockets: opened before the member starts, served once it has.

use crate::config::ServerConfig;
use crate::log;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tenet_cli::go::Url;
use tenet_cli::log::{Entry, Level};
use tenet_node::{Desk, Node, Peers};
use tenet_peer::PeerServer;
use tenet_tls::ServerTls;
use tenet_transport::{Connection, ListenError, Listener, Role, Serving, SocketOptions};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Pause after a connection from a peer could not be accepted.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// All listening sockets.
pub(crate) struct Listeners {
    pub clients: Vec<Opened>,
    pub metrics: Vec<Opened>,
    pub peers: PeerListeners,
}

/// The sockets for peers.
pub(crate) struct PeerListeners {
    /// In the order of `--listen-peer-urls`.
    pub sockets: Vec<Listener>,
    /// It polls them, and runs all other work for peers.
    pub runtime: Handle,
}

/// A listening socket and its role.
pub(crate) struct Opened {
    listener: Listener,
    role: Role,
}

impl Listeners {
    /// Listens on all URLs of the flags.
    ///
    /// # Errors
    /// The log entries of a failed start, with the process that uses the port, if it is known.
    pub(crate) fn open(
        config: &ServerConfig,
        peer_runtime: &Handle,
    ) -> Result<Listeners, Vec<Entry>> {
        let failed = |error: ListenError| failure(config, &error);
        let opened = open_for_clients(config).map_err(failed)?;
        let (metrics, clients) = opened
            .into_iter()
            .partition(|opened| opened.role == Role::Metrics);
        // A socket is polled by the runtime within which it was opened.
        let _within = peer_runtime.enter();
        Ok(Listeners {
            clients,
            metrics,
            peers: PeerListeners {
                sockets: open_for_peers(config).map_err(failed)?,
                runtime: peer_runtime.clone(),
            },
        })
    }
}

fn open_for_clients(config: &ServerConfig) -> Result<Vec<Opened>, ListenError> {
    let options = SocketOptions {
        reuse_port: config.socket_reuse_port,
    };
    let client = if config.listen_client_http_urls.is_empty() {
        Role::Client
    } else {
        Role::ClientGrpc
    };
    let all = [
        (&config.listen_client_urls, client),
        (&config.listen_client_http_urls, Role::ClientHttp),
        (&config.listen_metrics_urls, Role::Metrics),
    ];
    let urls = all
        .into_iter()
        .flat_map(|(urls, role)| urls.iter().map(move |url| (url, role)));
    let mut opened: Vec<(&Url, Opened)> = Vec::new();
    for (url, role) in urls {
        let same = opened.iter_mut().find(|(other, opened)| {
            opened.role == role && role != Role::Metrics && is_same_place(other, url)
        });
        match same {
            Some((_, opened)) => opened.listener.schemes.add(url),
            None => {
                let listener = Listener::bind(url, options)?;
                opened.push((url, Opened { listener, role }));
            }
        }
    }
    Ok(opened.into_iter().map(|(_, opened)| opened).collect())
}

fn open_for_peers(config: &ServerConfig) -> Result<Vec<Listener>, ListenError> {
    let options = SocketOptions {
        reuse_port: config.socket_reuse_port,
    };
    let urls = config.listen_peer_urls.iter();
    urls.map(|url| Listener::bind(url, options)).collect()
}

/// Whether two URLs have the same address. They may still differ in the use of TLS.
fn is_same_place(a: &Url, b: &Url) -> bool {
    match (a.is_unix(), b.is_unix()) {
        (true, true) => a.socket_path() == b.socket_path(),
        (false, false) => a.host == b.host,
        _ => false,
    }
}

fn failure(config: &ServerConfig, error: &ListenError) -> Vec<Entry> {
    let entries = config.start_failure(&error.to_string());
    let ListenError::Bind {
        owner: Some(owner), ..
    } = error
    else {
        return entries;
    };
    let entries = entries.into_iter();
    entries
        .map(|entry| entry.with("used-by", owner.as_str()))
        .collect()
}

/// Serves clients. Returns the URLs that serve gRPC.
pub(crate) fn serve_clients(serving: &Serving<Node>, clients: Vec<Opened>) -> Vec<String> {
    let mut addresses = Vec::new();
    for Opened { listener, role } in clients {
        let insecurely = "serving client traffic insecurely; this is strongly discouraged!";
        let messages = [
            (listener.schemes.plain, insecurely),
            (listener.schemes.tls, "serving client traffic securely"),
        ];
        for (_, text) in messages.into_iter().filter(|(applies, _)| *applies) {
            let entry = Entry::new(Level::Info, text)
                .with("traffic", role.traffic())
                .with("address", listener.address.as_str());
            log::write(&entry);
        }
        if role != Role::ClientHttp {
            addresses.push(shown(&listener));
        }
        serving.listen(listener, role);
    }
    addresses
}

/// Serves metrics and health on their own listeners.
pub(crate) fn serve_metrics(serving: &Serving<Node>, metrics: Vec<Opened>) {
    for Opened { listener, role } in metrics {
        let entry = Entry::new(Level::Info, "serving metrics");
        log::write(&entry.with("address", shown(&listener)));
        serving.listen(listener, role);
    }
}

/// Serves the other members of the cluster.
pub(crate) fn serve_peers(config: &ServerConfig, peers: &Peers, listeners: Vec<Listener>) {
    for (listener, url) in listeners.into_iter().zip(&config.listen_peer_urls) {
        let entry = Entry::new(Level::Info, "serving peer traffic");
        log::write(&entry.with("address", listener.address.as_str()));
        let server: PeerServer = peers.server(url.is_tls());
        let serve = move |connection, remote: String| {
            let server = server.clone();
            async move { server.serve(connection, &remote, address_of(&remote)).await }
        };
        tokio::spawn(async move { accept(&listener, serve).await });
    }
}

/// Accepts connections for ever, and serves each on a task of its own.
async fn accept<F>(listener: &Listener, serve: impl Fn(Connection, String) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    loop {
        match listener.accept().await {
            Ok((connection, remote)) => drop(tokio::spawn(serve(connection, remote))),
            Err(error) => {
                tracing::warn!(%error, "failed to accept a connection from a peer");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

fn address_of(remote: &str) -> Option<IpAddr> {
    remote.parse().ok().map(|address: SocketAddr| address.ip())
}

/// The listeners while a [`Desk`] answers on them.
pub(crate) struct Lent {
    /// Dropped to end the loan.
    loan: watch::Sender<()>,
    peers: Vec<JoinHandle<Listener>>,
    others: Vec<(JoinHandle<Listener>, Role)>,
    runtime: Handle,
}

impl Listeners {
    /// Lets a desk answer peers, and also probes once the process is out of service. Before that, clients
    /// wait for the member.
    pub(crate) fn lend(
        self,
        desk: &Arc<Desk>,
        peer_tls: Option<&ServerTls>,
        client_tls: Option<&ServerTls>,
    ) -> Lent {
        let (loan, runtime) = (watch::Sender::new(()), self.peers.runtime);
        let lend = |listener: Listener, is_for_peers: bool| {
            let tls = if is_for_peers { peer_tls } else { client_tls };
            let server = desk.server(tls.filter(|_| !listener.schemes.plain).cloned());
            let serve = move |connection, remote: String| {
                let server = server.clone();
                async move {
                    match is_for_peers {
                        true => server.serve(connection, &remote, address_of(&remote)).await,
                        false => server.serve_probes(connection, &remote).await,
                    }
                }
            };
            let (desk, mut loan) = (desk.clone(), loan.subscribe());
            runtime.spawn(async move {
                let answer = async {
                    if !is_for_peers {
                        desk.out_of_service().await;
                    }
                    accept(&listener, serve).await;
                };
                tokio::select! {
                    () = answer => {}
                    _ = loan.changed() => {}
                }
                listener
            })
        };
        let peers = self
            .peers
            .sockets
            .into_iter()
            .map(|listener| lend(listener, true))
            .collect();
        let others = self.clients.into_iter().chain(self.metrics);
        let others = others
            .map(|Opened { listener, role }| (lend(listener, false), role))
            .collect();
        Lent {
            loan,
            peers,
            others,
            runtime,
        }
    }
}

impl Lent {
    /// Takes the listeners back. Connections that the desk has accepted stay with it.
    pub(crate) async fn take_back(self) -> Listeners {
        drop(self.loan);
        let returned = async |task: JoinHandle<Listener>| task.await.expect("the task only waits");
        let (mut sockets, mut opened) = (Vec::new(), Vec::new());
        for task in self.peers {
            sockets.push(returned(task).await);
        }
        for (task, role) in self.others {
            let listener = returned(task).await;
            opened.push(Opened { listener, role });
        }
        let (metrics, clients) = opened
            .into_iter()
            .partition(|opened| opened.role == Role::Metrics);
        let runtime = self.runtime;
        Listeners {
            clients,
            metrics,
            peers: PeerListeners { sockets, runtime },
        }
    }
}

fn shown(listener: &Listener) -> String {
    let scheme = match (listener.is_unix(), listener.schemes.plain) {
        (true, true) => "unix",
        (true, false) => "unixs",
        (false, true) => "http",
        (false, false) => "https",
    };
    format!("{scheme}://{}", listener.address)
}
