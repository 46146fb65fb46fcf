//! Starts the member: as a founder of a new cluster, as a new member of an existing one, or again
//! from its data directory, which it may have to repair first.

use crate::archives::Archives;
use crate::config::{Bootstrap, ClusterState, ServerConfig};
use crate::{discovery, log};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tenet_base::MemberId;
use tenet_cli::go::Url;
use tenet_cli::log::{Entry, Level};
use tenet_cli::members::{self, Members};
use tenet_datadir::NewCluster;
use tenet_disk::Roots;
use tenet_member::Founder;
use tenet_member::repair::Founding;
use tenet_node::{
    Admission, Authenticator, Cleared, Desk, Node, Options, PeerTls, RepairSettings, Repairs,
    open_standby,
};
use tenet_peer::Client;
use tenet_state::bootstrap_member_id;

/// The ids of members with their peer URLs.
type PeerUrls = Vec<(MemberId, Vec<String>)>;

/// A running member, and the peers that it knows before it has applied the log.
pub(crate) struct Started {
    pub node: Node,
    pub founders: PeerUrls,
    pub remotes: PeerUrls,
}

/// Time for a peer to change the members or to prepare its state.
const REPAIR_PATIENCE: Duration = Duration::from_secs(120);

/// Starts the member, after any repair that it needs. `desk` answers for it until then.
///
/// # Errors
/// The log entries of a failed start.
pub(crate) async fn start(
    config: &ServerConfig,
    tls: &PeerTls,
    authenticator: Authenticator,
    desk: &Desk,
) -> Result<Started, Vec<Entry>> {
    let failed = |error: String| config.start_failure(&error);
    let restarting = options(config, authenticator);
    let (mut options, mut founders, mut remotes) = (restarting.clone(), Vec::new(), Vec::new());
    let patience = Duration::from_secs(1) + config.election_timeout();
    let client = |timeout| Client::new(patience, timeout, Some(tls.client.clone()));
    let clients = (client(patience / 2), client(REPAIR_PATIENCE));
    let archives = Archives::open(config).map_err(failed)?;
    let (mut opened, mut origin) = (None, None);
    let followed = archives
        .followed
        .as_ref()
        .map(|archive| (archive, alone(config)));
    let cleared = match open_standby(&restarting, followed, desk)
        .await
        .map_err(failed)?
    {
        Some((locked, followed)) => {
            origin = Some(followed);
            Cleared::Restart(Box::new(locked))
        }
        None => {
            let admission = admission(config, &restarting, desk, clients, &archives);
            admission.run().await.map_err(failed)?
        }
    };
    match cleared {
        Cleared::Restart(locked) => opened = Some(*locked),
        Cleared::Join(joined) => (options.joins, remotes) = (Some(joined.identity), joined.members),
        Cleared::New if config.initial_cluster_state == ClusterState::Existing => {
            remotes = join(config, config.bootstrap()?, &client(patience), &mut options).await?;
        }
        Cleared::New => founders = found(config, config.bootstrap()?, &mut options).await?,
    }
    let initialized = opened.is_some();
    if initialized && config.discovery.is_some() {
        let text = "discovery token is ignored since cluster already initialized; valid logs are \
                    found";
        let entry = Entry::new(Level::Warn, text);
        log::write(&entry.with("wal-dir", wal_dir(config).display().to_string()));
    }
    log::write(&config.start_entry(initialized));
    let opened = opened.map_or_else(|| tenet_node::open(&options), Ok);
    let opened = opened.map_err(|error| failed(error.to_string()))?;
    let (cluster, client) = (opened.identity().cluster, client(2 * patience));
    let checked = tenet_node::check_forced_out(cluster, opened.forced_out(), &client).await;
    checked.map_err(failed)?;
    let node = opened.start().map_err(|error| failed(error.to_string()))?;
    if config.force_new_cluster {
        // Until the removals are applied, it would exchange messages with its former peers.
        node.replayed().await;
    }
    if initialized && config.hash_checks.at_start {
        // This happens before the member sends any message to its peers.
        let checked = tenet_node::check_at_start(&node, &client, &desk.repairs).await;
        checked.map_err(failed)?;
    }
    archives
        .start(config, &node, origin, &desk.repairs)
        .map_err(failed)?;
    Ok(Started {
        node,
        founders,
        remotes,
    })
}

/// The cluster that a stand-by becomes.
fn alone(config: &ServerConfig) -> NewCluster {
    let own = Founder {
        name: config.name.clone(),
        peer_urls: members::sorted_texts(&config.initial_advertise_peer_urls),
    };
    // Its ids must differ from those of a cluster with the same flags, such as the one that it follows.
    let token = format!("{} stand-by", config.initial_cluster_token);
    NewCluster::new(vec![own], &config.name, &token).expect("it is the only founder")
}

/// What the flags say about the cluster of a member. If they are invalid, that is reported once it is
/// known that they matter.
fn admission<'a>(
    config: &ServerConfig,
    options: &'a Options,
    desk: &'a Desk,
    (quick, patient): (Client, Client),
    archives: &Archives,
) -> Admission<'a> {
    let (advertised, joining) = (&config.initial_advertise_peer_urls, &config.joining);
    let (members, token) = match &config.discovery {
        Some(service) => (
            [(config.name.clone(), advertised.clone())].into(),
            &service.token,
        ),
        None => (
            members::parse(&config.initial_cluster).unwrap_or_default(),
            &config.initial_cluster_token,
        ),
    };
    let initial = initial_cluster(members);
    let (own, others): (Vec<_>, Vec<_>) = initial.iter().partition(|one| one.name == config.name);
    let joins = !joining.urls.is_empty();
    let may_found = config.initial_cluster_state == ClusterState::New
        && (joining.has_initial_cluster || !joins);
    let cluster = NewCluster::new(initial.clone(), &config.name, token).ok();
    let own = own.iter().map(|founder| founder.peer_urls.clone());
    // A sole founder may have been joined by others since, unless no other machine can reach it.
    let is_reachable = advertised
        .iter()
        .any(|url| !url.is_unix() && !is_loopback(url));
    Admission {
        options,
        desk,
        quick,
        patient,
        listens_first: is_reachable || !others.is_empty() || config.discovery.is_some(),
        seeds: others
            .iter()
            .flat_map(|one| one.peer_urls.clone())
            .chain(texts(&joining.urls))
            .collect(),
        spellings: [members::sorted_texts(advertised)]
            .into_iter()
            .chain(own)
            .collect(),
        restoring: archives.restoring(config, cluster.clone().filter(|_| may_found)),
        founding: cluster.filter(|_| may_found).map(|cluster| Founding {
            identity: cluster.identity(),
            ids: with_ids(&initial, token)
                .into_iter()
                .map(|(id, _)| id)
                .collect(),
        }),
        joins,
        token: joining.token.clone(),
    }
}

fn is_loopback(url: &Url) -> bool {
    let is_address = |address: SocketAddr| address.ip().is_loopback();
    url.host.starts_with("localhost:") || url.host.parse().is_ok_and(is_address)
}

/// What a process knows about its repairs before it has looked at its data.
pub(crate) fn repairs(config: &ServerConfig) -> Arc<Repairs> {
    let clients = &config.client_tls;
    Repairs::new(RepairSettings {
        name: config.name.clone(),
        peer_urls: members::sorted_texts(&config.initial_advertise_peer_urls),
        has_peer_urls: config.joining.has_peer_urls,
        roots: Roots {
            data_dir: config.data_dir.clone(),
            wal_dir: config.wal_dir.clone(),
        },
        is_on: config.joining.repairs,
        learners_max: config.learners_max,
        checks_peers: config.peer_tls.trusted_ca().is_some()
            && config.listen_peer_urls.iter().all(Url::is_tls),
        checks_clients: clients.trusted_ca().is_some() || clients.client_cert_auth,
    })
}

/// Prepares to join an existing cluster. Returns its members.
async fn join(
    config: &ServerConfig,
    bootstrap: Bootstrap,
    client: &Client,
    options: &mut Options,
) -> Result<PeerUrls, Vec<Entry>> {
    let members = bootstrap.members.into_iter();
    let initial = members.map(|(name, urls)| (name, texts(&urls))).collect();
    let joined = tenet_node::join(&initial, &config.name, client, log::write).await;
    let joined = joined.map_err(|error| config.start_failure(&error))?;
    options.joins = Some(joined.identity);
    Ok(joined.members)
}

/// Prepares to found a cluster. Returns all founders.
async fn found(
    config: &ServerConfig,
    bootstrap: Bootstrap,
    options: &mut Options,
) -> Result<PeerUrls, Vec<Entry>> {
    let failed = |error: String| config.start_failure(&error);
    let token = &bootstrap.token;
    let mut initial = initial_cluster(bootstrap.members);
    let mut founders = with_ids(&initial, token);
    let cluster = NewCluster::new(initial.clone(), &config.name, token);
    let own = cluster.map_err(|error| failed(error.to_string()))?;
    if let Some(service) = &config.discovery {
        let urls = &config.initial_advertise_peer_urls;
        let found = discovery::join(service, own.identity().member, &config.name, urls).await?;
        members::check_duplicates(&found)
            .map_err(|error| failed(error.replacen("initial", "discovery", 1)))?;
        initial = initial_cluster(found);
        founders = with_ids(&initial, token);
    }
    options.initial_cluster = initial;
    options.initial_cluster_token = token.clone();
    Ok(founders)
}

fn initial_cluster(members: Members) -> Vec<Founder> {
    let members = members.into_iter();
    let founder = |(name, urls): (String, Vec<Url>)| Founder {
        name,
        peer_urls: texts(&urls),
    };
    members.map(founder).collect()
}

fn with_ids(founders: &[Founder], token: &str) -> PeerUrls {
    let with_id = |founder: &Founder| {
        let id = bootstrap_member_id(&founder.peer_urls, token);
        (id, founder.peer_urls.clone())
    };
    founders.iter().map(with_id).collect()
}

/// Whether a member has run in the data directory. Then flags about the bootstrap are ignored. The start
/// finds out what is wrong with a directory that has only some of its parts.
pub(crate) fn is_initialized(config: &ServerConfig) -> bool {
    tenet_datadir::is_initialized(&config.data_dir, config.wal_dir.as_deref()).unwrap_or(true)
}

fn wal_dir(config: &ServerConfig) -> PathBuf {
    let default = || config.data_dir.join("member").join("wal");
    config.wal_dir.clone().unwrap_or_else(default)
}

/// The options of a member that neither founds nor joins a cluster.
fn options(config: &ServerConfig, authenticator: Authenticator) -> Options {
    Options {
        name: config.name.clone(),
        data_dir: config.data_dir.clone(),
        wal_dir: config.wal_dir.clone(),
        advertise_client_urls: texts(&config.advertise_client_urls),
        initial_cluster: Vec::new(),
        initial_cluster_token: config.initial_cluster_token.clone(),
        joins: None,
        force_new_cluster: config.force_new_cluster,
        repairs: config.joining.repairs,
        scrub_pause_ms: config.scrub_interval.as_millis() as u64,
        learner_reads: config.joining.learner_reads,
        strict_reconfiguration: config.strict_reconfig_check,
        snapshot_count: config.snapshot_count,
        auto_compaction: config.auto_compaction,
        snapshot_catchup_entries: config.snapshot_catchup_entries,
        keep_segments: config.max_wals.unwrap_or(0),
        heartbeat_ms: config.heartbeat_ms,
        election_ms: config.election_timeout_ms,
        initial_election_tick_advance: config.initial_election_tick_advance,
        pre_vote: config.pre_vote,
        quota_bytes: config.quota_backend_bytes,
        lease_checkpoints: config.lease_checkpoint,
        authenticator: Arc::new(authenticator),
        auth_token_ttl_ms: config.auth.token_ttl.as_millis() as u64,
        request_bytes_max: config.max_request_bytes,
        txn_ops_max: config.max_txn_ops,
        learners_max: config.learners_max,
        watch_progress_interval_ms: config.watch_progress_interval.as_millis() as u64,
        slow_apply: config.warning_apply,
        preload_bytes: config.preload_bytes,
        unsafe_no_fsync: config.unsafe_no_fsync,
    }
}

pub(crate) fn texts(urls: &[Url]) -> Vec<String> {
    urls.iter().map(ToString::to_string).collect()
}
