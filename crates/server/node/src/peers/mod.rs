//! Connects the member to its peers, for Raft messages and other requests.
//!
//! The published view lists the members, and the transport connects to them. A joining member has
//! no such view yet. It gets the list from a running member ([`join`]), and connects to these
//! members as remotes until it has applied the log.
//!
//! Invariant: no decision about the cluster is made here; the rules are in `tenet-member`.

mod corruption;
mod forced;
mod handler;
mod join;
mod newcomer;
mod outlet;
mod renewals;
mod reports;
mod snapshots;
mod transfer;
mod versions;

pub(crate) use corruption::HASH_DIFFERS;
pub use corruption::check_at_start;
pub use forced::check_forced_out;
pub(crate) use join::members_of;
pub use join::{Joined, join};
pub(crate) use newcomer::already_bootstrapped;
pub(crate) use reports::{out_of_service, own_report};
pub(crate) use snapshots::{Pieces, pass_on};

use crate::Node;
use crate::metrics::collect_peers;
use crate::node::ETCD_VERSION;
use crate::repair::{Repairs, keep_watch};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tenet_api::metrics::{Collectors, Page};
use tenet_base::MemberId;
use tenet_member::Input;
use tenet_member::repair::succession::is_placeholder;
use tenet_peer::{Client, PeerServer, PeerUrl, Transport};
use tenet_tls::{ClientTls, ServerTls};
use tokio::sync::{Notify, watch};
use tokio::time::sleep;

/// The minimum cluster version that this member supports.
const CLUSTER_VERSION_MIN: &str = "3.0.0";
/// Interval at which the number of active peers is checked before the first election, and the
/// maximum number of checks (etcd: 50 ms, for 5 s).
const FIRST_ELECTION_LOOK: Duration = Duration::from_millis(50);
const FIRST_ELECTION_LOOKS: u32 = 100;
/// Time between the removal of this member and its end, in which its peers learn of the removal
/// (etcd: 1 s).
const REMOVED_GRACE: Duration = Duration::from_secs(1);

/// The TLS configuration between members.
#[derive(Clone, Debug)]
pub struct PeerTls {
    /// For connections to peers.
    pub client: ClientTls,
    /// For listeners with an https URL, if there are any.
    pub server: Option<ServerTls>,
}

/// When members compare the hashes of their key spaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HashChecks {
    /// Whether a member compares itself with its peers before it joins the cluster.
    pub at_start: bool,
    /// Interval at which the leader compares the whole key space.
    pub interval: Option<Duration>,
    /// Interval at which the leader compares the hashes of compactions.
    pub compaction_interval: Option<Duration>,
}

/// Settings of the connection to peers, from flags and from the start of the member.
#[derive(Clone, Debug)]
pub struct PeerSettings {
    /// The advertised peer URLs of this member.
    pub advertised: Vec<String>,
    /// `--election-timeout`.
    pub election_timeout: Duration,
    /// Ticks of the first election timeout that are skipped once peers are active; `None` if the
    /// timeout is not shortened.
    pub advance_ticks: Option<u32>,
    /// The directory for snapshots that are being received.
    pub snapshot_dir: PathBuf,
    /// The members of a new cluster, which are not in the log yet.
    pub founders: Vec<(MemberId, Vec<String>)>,
    /// The members of an existing cluster that this member joins.
    pub remotes: Vec<(MemberId, Vec<String>)>,
    /// The TLS configuration.
    pub tls: PeerTls,
    /// When hashes are compared.
    pub hash_checks: HashChecks,
    /// The metrics of the process and its certificates, for the report of its health.
    pub health: Collectors,
    /// What the process knows about its repairs.
    pub repairs: Arc<Repairs>,
}

/// The connection of a member to its peers.
pub struct Peers {
    pub(crate) node: Node,
    pub(crate) client: Client,
    pub(crate) repairs: Arc<Repairs>,
    /// Held while this member changes the members for a repair or a join.
    pub(crate) changing: tokio::sync::Mutex<()>,
    pub(crate) members_changed: Notify,
    lease_clients: outlet::LeaseClients,
    tls: Option<ServerTls>,
    snapshot_dir: PathBuf,
    health: Collectors,
    /// The members that are known before the log is applied.
    initial_members: Vec<(MemberId, Vec<String>)>,
    transport: OnceLock<Transport>,
    /// The peers of the transport, with their URLs.
    peer_urls: Mutex<BTreeMap<MemberId, Vec<String>>>,
    renewals: renewals::Renewals,
    /// The peers that say that this member was removed.
    rejecting: Mutex<BTreeSet<MemberId>>,
    removed: watch::Sender<bool>,
    runtime: tokio::runtime::Handle,
}

impl Peers {
    /// Connects to the other members of the cluster. Must be called within a Tokio runtime.
    ///
    /// # Errors
    /// If a URL is invalid.
    pub fn start(node: &Node, settings: PeerSettings) -> Result<Arc<Peers>, String> {
        let dial_timeout = Duration::from_secs(1) + settings.election_timeout;
        let identity = node.identity();
        let urls = parse(&settings.advertised)?;
        snapshots::clean(&settings.snapshot_dir);
        let initial_members = [&settings.founders[..], &settings.remotes].concat();
        let client_tls = Some(settings.tls.client.clone());
        let client = Client::new(dial_timeout, 2 * dial_timeout, client_tls);
        let peers = Arc::new(Peers {
            node: node.clone(),
            lease_clients: outlet::LeaseClients::of(&client),
            client,
            repairs: settings.repairs,
            changing: tokio::sync::Mutex::default(),
            members_changed: Notify::new(),
            tls: settings.tls.server,
            snapshot_dir: settings.snapshot_dir,
            health: settings.health,
            initial_members,
            transport: OnceLock::new(),
            peer_urls: Mutex::default(),
            renewals: renewals::Renewals::default(),
            rejecting: Mutex::default(),
            removed: watch::Sender::new(false),
            runtime: tokio::runtime::Handle::current(),
        });
        let options = tenet_peer::Options {
            local: identity.member,
            cluster: identity.cluster,
            urls,
            server_version: ETCD_VERSION,
            cluster_version_min: CLUSTER_VERSION_MIN,
            dial_timeout,
            tls: Some(settings.tls.client),
        };
        let handler: Arc<dyn tenet_peer::Handler> = peers.clone();
        let transport = Transport::new(options, handler, peers.runtime.clone());
        for (id, urls) in settings.remotes {
            if id != identity.member {
                transport.add_remote(id, &parse(&urls)?);
            }
        }
        let set = peers.transport.set(transport);
        assert!(set.is_ok(), "the transport is set only once");
        for (id, urls) in settings.founders {
            if id != identity.member {
                peers.transport().add_peer(id, &parse(&urls)?);
                peers.peer_urls.lock().insert(id, urls);
            }
        }
        let is_first = node.threads.mailboxes.connect(peers.clone())
            && node.peers.set(Arc::clone(&peers)).is_ok();
        assert!(is_first, "a member is connected only once");
        peers.follow_members();
        peers.spawn_duties(settings.advance_ticks, settings.hash_checks);
        Ok(peers)
    }

    fn spawn_duties(self: &Arc<Self>, advance_ticks: Option<u32>, checks: HashChecks) {
        if let Some(ticks) = advance_ticks {
            tokio::spawn(shorten_first_election(self.clone(), ticks));
        }
        tokio::spawn(versions::monitor(self.clone()));
        tokio::spawn(keep_watch(self.clone()));
        let by_default = self
            .repairs
            .settings
            .is_on
            .then_some(corruption::CHECK_INTERVAL);
        if let Some(interval) = checks.interval.or(by_default) {
            tokio::spawn(corruption::monitor_all(self.clone(), interval));
        }
        if let Some(interval) = checks.compaction_interval {
            tokio::spawn(corruption::monitor_compactions(self.clone(), interval));
        }
    }

    /// Runs work that needs this connection, without waiting for it.
    fn spawn<F: Future<Output = ()> + Send + 'static>(&self, work: impl FnOnce(Arc<Peers>) -> F) {
        if let Some(peers) = self.node.peers.get() {
            self.runtime.spawn(work(peers.clone()));
        }
    }

    pub(crate) fn transport(&self) -> &Transport {
        self.transport.get().expect("set before it is shared")
    }

    /// Whether this member leads a cluster with other members.
    fn leads_others(&self) -> bool {
        self.node.is_leader() && self.node.views().load().cluster.members.len() > 1
    }

    /// Writes the metrics of the transport.
    pub fn collect(&self, page: &mut Page) {
        let local = self.node.identity().member;
        collect_peers(page, local, &self.transport().metrics());
    }

    /// The server for connections of peers, with TLS if `secure`.
    #[must_use]
    pub fn server(&self, secure: bool) -> PeerServer {
        self.transport().server(self.tls.clone().filter(|_| secure))
    }

    /// Completes a second after this member was removed from the cluster. Until then it still sends
    /// messages.
    pub async fn removed(&self) {
        let mut removed = self.removed.subscribe();
        // This cannot fail: `self` holds the sender.
        let _ = removed.wait_for(|removed| *removed).await;
        sleep(REMOVED_GRACE).await;
    }

    /// Transfers leadership to another member, if this one leads and has peers. Gives up after
    /// `timeout`.
    pub async fn transfer_leadership(&self, timeout: Duration) {
        if !self.node.is_leader() {
            tracing::info!("skipped leadership transfer; local server is not leader");
        } else if self.peer_urls.lock().is_empty() {
            tracing::info!("skipped leadership transfer for single voting member cluster");
        } else {
            tracing::info!("leadership transfer starting");
            tokio::select! {
                transferred = self.node.transfer_leadership(None) => match transferred {
                    Ok(()) => tracing::info!("leadership transfer finished"),
                    Err(error) => {
                        tracing::warn!(error = error.text(), "leadership transfer failed");
                    }
                },
                () = self.too_few_active_peers() => {
                    tracing::info!("gave up leadership transfer; too few peers are active");
                }
                () = sleep(timeout) => tracing::warn!("leadership transfer timed out"),
            }
        }
    }

    /// Completes once at most one peer is active, since all members may be stopping at the same
    /// time.
    async fn too_few_active_peers(&self) {
        while self.transport().active_count() > 1 {
            sleep(FIRST_ELECTION_LOOK).await;
        }
    }

    /// Closes all connections to peers.
    pub fn disconnect(&self) {
        self.transport().stop();
    }

    /// The peer URLs of a member.
    pub(crate) fn urls_of(&self, id: MemberId) -> Vec<PeerUrl> {
        urls_of(&self.node, id)
    }

    /// Updates the peers of the transport to the current members.
    fn follow_members(&self) {
        let view = self.node.views().load();
        let local = self.node.identity().member;
        let mut peer_urls = self.peer_urls.lock();
        let removed = |id: &&MemberId| view.cluster.removed.binary_search(id).is_ok();
        let gone: Vec<MemberId> = peer_urls.keys().filter(removed).copied().collect();
        for id in gone {
            peer_urls.remove(&id);
            self.transport().remove_peer(id);
        }
        for member in view
            .cluster
            .members
            .iter()
            .filter(|m| m.id != local && !is_placeholder(&m.peer_urls))
        {
            let urls = match parse(&member.peer_urls) {
                Ok(urls) if !urls.is_empty() => urls,
                Ok(_) => continue,
                Err(error) => {
                    tracing::error!(member = %member.id, error, "peer has invalid URLs; not connecting to it");
                    continue;
                }
            };
            match peer_urls.insert(member.id, member.peer_urls.clone()) {
                None => self.transport().add_peer(member.id, &urls),
                Some(before) if before != member.peer_urls => {
                    self.transport().update_peer(member.id, &urls);
                }
                Some(_) => {}
            }
        }
    }
}

fn urls_of(node: &Node, id: MemberId) -> Vec<PeerUrl> {
    let view = node.views().load();
    let found = view.cluster.members.iter().find(|member| member.id == id);
    found.map_or_else(Vec::new, |member| {
        parse(&member.peer_urls).unwrap_or_default()
    })
}

impl std::fmt::Debug for Peers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Peers").finish_non_exhaustive()
    }
}

pub(crate) fn parse(urls: &[String]) -> Result<Vec<PeerUrl>, String> {
    let parsed = urls.iter().map(|url| PeerUrl::parse(url));
    parsed
        .collect::<Result<_, _>>()
        .map_err(|error| error.to_string())
}

/// Shortens the first election timeout once more than one peer is active, since an existing leader
/// would then be heard from soon.
async fn shorten_first_election(peers: Arc<Peers>, ticks: u32) {
    for _ in 0..FIRST_ELECTION_LOOKS {
        if peers.transport().active_count() > 1 {
            peers.node.threads.mailboxes.tell(Input::Advance(ticks));
            return;
        }
        sleep(FIRST_ELECTION_LOOK).await;
    }
}
