//! Starts the member: as a founder of a new cluster, as a new member of an existing one, or again
//! from its data directory.

use crate::config::{Bootstrap, ClusterState, ServerConfig};
use crate::{discovery, log};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tenet_base::MemberId;
use tenet_cli::go::Url;
use tenet_cli::log::{Entry, Level};
use tenet_cli::members::{self, Members};
use tenet_datadir::NewCluster;
use tenet_member::Founder;
use tenet_node::{Authenticator, Node, Options, PeerTls};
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

/// Starts the member.
///
/// # Errors
/// The log entries of a failed start.
pub(crate) async fn start(
    config: &ServerConfig,
    tls: &PeerTls,
    authenticator: Authenticator,
) -> Result<Started, Vec<Entry>> {
    let failed = |error: String| config.start_failure(&error);
    let initialized = is_initialized(config)?;
    let mut options = options(config, authenticator);
    let (mut founders, mut remotes) = (Vec::new(), Vec::new());
    let patience = Duration::from_secs(1) + config.election_timeout();
    let client = |timeout| Client::new(patience, timeout, Some(tls.client.clone()));
    if !initialized {
        let bootstrap = config.bootstrap()?;
        let client = client(patience);
        if config.initial_cluster_state == ClusterState::Existing {
            remotes = join(config, bootstrap, &client, &mut options).await?;
        } else {
            founders = found(config, bootstrap, &client, &mut options).await?;
        }
    } else if config.discovery.is_some() {
        let text = "discovery token is ignored since cluster already initialized; valid logs are \
                    found";
        let entry = Entry::new(Level::Warn, text);
        log::write(&entry.with("wal-dir", wal_dir(config).display().to_string()));
    }
    log::write(&config.start_entry(initialized));
    let opened = tenet_node::open(&options).map_err(|error| failed(error.to_string()))?;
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
        let checked = tenet_node::check_at_start(&node, &client).await;
        checked.map_err(failed)?;
    }
    Ok(Started {
        node,
        founders,
        remotes,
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
    client: &Client,
    options: &mut Options,
) -> Result<PeerUrls, Vec<Entry>> {
    let failed = |error: String| config.start_failure(&error);
    let token = &bootstrap.token;
    let mut initial = initial_cluster(bootstrap.members);
    let mut founders = with_ids(&initial, token);
    let cluster = NewCluster::new(initial.clone(), &config.name, token);
    let own = cluster.map_err(|error| failed(error.to_string()))?;
    let checked = tenet_node::check_founder(own.identity(), &config.name, &founders, client).await;
    checked.map_err(failed)?;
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

/// Whether a member has run in the data directory. Then flags about the bootstrap are ignored.
///
/// # Errors
/// The log entries of a failed start, if the directory has data but no log.
pub(crate) fn is_initialized(config: &ServerConfig) -> Result<bool, Vec<Entry>> {
    tenet_datadir::is_initialized(&config.data_dir, config.wal_dir.as_deref())
        .map_err(|error| config.start_failure(&error.to_string()))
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
