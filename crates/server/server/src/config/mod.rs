//! Loads the configuration of the server from flags, environment variables or a file.
//!
//! [`load`] checks everything that does not need the data directory or the network, with the order,
//! texts and exit codes of etcd. It accesses only the configuration file and the log files. Since
//! the log is not open yet, log entries are returned as [`Notices`], or as part of a [`Stop`] if
//! the process must exit.
//!
//! Invariant: each flag is effective, without effect or refused, as declared in [`flags`]; a
//! [`ServerConfig`] never contains a refused value.

pub use gates::Feature;
use std::path::PathBuf;
use std::time::Duration;

use tenet_api::AuditEvents;
use tenet_cli::go::Url;
use tenet_cli::log::{Entry, Format, Level, Outputs, Rotation};
use tenet_member::Retention;
use tenet_node::HashChecks;
use tenet_transport::AccessRules;

mod backup;
mod cluster;
mod describe;
mod discovery;
mod finish;
pub mod flags;
mod former;
mod from_file;
mod gates;
mod host;
mod load;
mod meta;
mod retention;
mod secrets;
mod stop;
mod tls;
mod validate;

#[cfg(test)]
mod tests;

pub use backup::BackupFlags;
pub use cluster::{Bootstrap, Joining};
pub use discovery::{DiscoveryService, SrvDomain};
pub use host::default_host;
pub use load::{Invocation, load};
pub use meta::{compatibility_markdown, help, usage, version_text};
pub(crate) use secrets::without_secrets;
pub use stop::Stop;
pub use tls::TlsFlags;
pub(crate) use tls::{check_versions, tls_version};

/// The version of etcd that this server is compatible with.
pub const ETCD_VERSION: &str = "3.7.5";

/// The configuration of the server.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// Human-readable name of the member.
    pub name: String,
    /// The data directory.
    pub data_dir: PathBuf,
    /// Directory for the WAL, if it is not in the data directory.
    pub wal_dir: Option<PathBuf>,
    /// Entries between two truncations of the log; not 0.
    pub snapshot_count: u64,
    /// The history that automatic compaction keeps; `None` disables it.
    pub auto_compaction: Option<Retention>,
    /// Entries that a truncation of the log keeps for slow followers; not 0.
    pub snapshot_catchup_entries: u64,
    /// Heartbeat interval in milliseconds; not 0.
    pub heartbeat_ms: u64,
    /// Election timeout in milliseconds: at least five heartbeat intervals, at most 50000.
    pub election_timeout_ms: u64,
    /// Whether the first election timeout after a start is shortened.
    pub initial_election_tick_advance: bool,
    /// Peer listeners.
    pub listen_peer_urls: Vec<Url>,
    /// Client listeners.
    pub listen_client_urls: Vec<Url>,
    /// Listeners for HTTP only. If there are any, [`Self::listen_client_urls`] serve only gRPC.
    pub listen_client_http_urls: Vec<Url>,
    /// Listeners for metrics and health.
    pub listen_metrics_urls: Vec<Url>,
    /// Peer URLs in the member list. The ID of a founding member is computed from them.
    pub initial_advertise_peer_urls: Vec<Url>,
    /// Client URLs in the member list.
    pub advertise_client_urls: Vec<Url>,
    /// The initial members as given; see [`Self::bootstrap`].
    pub initial_cluster: String,
    /// Whether a member without data starts a new cluster or joins an existing one.
    pub initial_cluster_state: ClusterState,
    /// The IDs of the cluster and its founding members are computed from this token.
    pub initial_cluster_token: String,
    /// How it joins a running cluster, and heals in it.
    pub joining: Joining,
    /// The archive that it writes, restores or follows.
    pub backup: BackupFlags,
    /// Where the initial members register themselves, if they are not given.
    pub discovery: Option<DiscoveryService>,
    /// The domain whose SRV records list the initial members, if they are not given.
    pub discovery_srv: Option<SrvDomain>,
    /// The domain that has listed peers with TLS. Their certificates must be for it, unless
    /// `--peer-trusted-ca-file` is given.
    pub peer_domain: Option<String>,
    /// Bytes of values that are loaded into the page cache after the start, or stay there of a
    /// received snapshot, if memory allows.
    pub preload_bytes: u64,
    /// The pause between two scrubs.
    pub scrub_interval: Duration,
    /// Storage quota in bytes, above which writes are rejected; negative for no limit, never 0.
    pub quota_backend_bytes: i64,
    /// Maximum number of operations in a transaction.
    pub max_txn_ops: usize,
    /// Maximum size of a request in its Raft encoding, at most the maximum of a 32-bit length.
    pub max_request_bytes: usize,
    /// Maximum number of concurrent streams on a client connection.
    pub max_concurrent_streams: u32,
    /// Keepalive of client connections.
    pub keepalive: Keepalive,
    /// Whether sockets listen with `SO_REUSEPORT`.
    pub socket_reuse_port: bool,
    /// Whether a pre-vote precedes an election.
    pub pre_vote: bool,
    /// Whether membership changes that could lose the quorum are rejected.
    pub strict_reconfig_check: bool,
    /// Whether the remaining TTLs of leases are checkpointed, so that they survive restarts.
    pub lease_checkpoint: bool,
    /// Maximum number of unneeded WAL files that are kept; `None` keeps all.
    pub max_wals: Option<usize>,
    /// The log.
    pub log: LogSettings,
    /// Whether metrics include the histogram of gRPC handling times.
    pub extensive_metrics: bool,
    /// Whether profiles of the process are served.
    pub enable_pprof: bool,
    /// The audit log, if there is one.
    pub audit: Option<AuditSettings>,
    /// Distributed tracing, if it is enabled.
    pub tracing: Option<TracingSettings>,
    /// The feature gates, for metrics.
    pub features: Vec<Feature>,
    /// Unary requests that take longer are logged.
    pub warning_unary_request: Duration,
    /// Time without events after which a watcher gets a progress notification.
    pub watch_progress_interval: Duration,
    /// Entries that take longer to apply are logged.
    pub warning_apply: Duration,
    /// Maximum number of learners in the cluster.
    pub learners_max: usize,
    /// Whether this member starts a new cluster of its own with the existing data.
    pub force_new_cluster: bool,
    /// Whether writes are acknowledged without a sync to disk.
    pub unsafe_no_fsync: bool,
    /// When members compare their hashes.
    pub hash_checks: HashChecks,
    /// TLS flags for connections between members.
    pub peer_tls: TlsFlags,
    /// TLS flags for connections of clients.
    pub client_tls: TlsFlags,
    /// Tokens and passwords.
    pub auth: AuthSettings,
    /// The allowed Host headers and origins of HTTP requests.
    pub access: AccessRules,
    /// The settings of connections between members.
    pub network: tenet_peer::Network,
    /// Who may open the pages for browsers.
    pub console: Console,
    /// Whether the API is served as JSON (`--enable-grpc-gateway`).
    pub json: bool,
    /// Log entries about the configuration.
    pub notices: Notices,
    /// Values that are only logged.
    described: describe::Described,
}

/// Keepalive of client connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keepalive {
    /// Minimum interval between pings of a client. Clients that ping more often are disconnected.
    pub min_time: Duration,
    /// Time without received data after which a client is pinged; `None` disables pings.
    pub interval: Option<Duration>,
    /// Time after which a connection without a response to a ping is closed; `None` never closes.
    pub timeout: Option<Duration>,
}

/// The settings of tokens and passwords.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthSettings {
    /// The type of token, with its options.
    pub token: String,
    /// Time after which an unused simple token ends.
    pub token_ttl: Duration,
    /// Cost of new password hashes.
    pub bcrypt_cost: u32,
    /// Whether authentication is enabled at the start, unless it ever was.
    pub is_initial: bool,
}

/// Who may open the pages for browsers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Console {
    /// Callers on this machine, and those with a client certificate.
    Local,
    /// Every caller of a client listener.
    All,
    /// Nobody: the pages are not served.
    Off,
}

/// The cluster that a member without data starts in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterState {
    /// A new cluster.
    New,
    /// An existing cluster, which the member joins.
    Existing,
}

impl ClusterState {
    /// The value of the flag.
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Existing => "existing",
        }
    }
}

/// The settings of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogSettings {
    /// The minimum level of entries.
    pub level: Level,
    /// The format of a line.
    pub format: Format,
    /// Targets for [`tenet_cli::log::Outputs::open`], which were opened once as a check.
    pub outputs: Vec<String>,
    /// How the file among them is rotated.
    pub rotation: Option<Rotation>,
    /// Whether any flag about the log was given. Then log lines are written on a terminal, too.
    pub is_given: bool,
}

impl Default for LogSettings {
    fn default() -> Self {
        Self {
            level: Level::Info,
            format: Format::Json,
            outputs: vec!["stderr".to_owned()],
            rotation: None,
            is_given: false,
        }
    }
}

/// The settings of distributed tracing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TracingSettings {
    /// The address of the collector.
    pub address: String,
    /// The name of the service in spans.
    pub service_name: String,
    /// The ID of this instance in spans; may be empty.
    pub instance_id: String,
    /// Traced calls in a million, of those whose client has not decided.
    pub samples_per_million: u64,
}

/// The settings of the audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditSettings {
    /// What it has.
    pub events: AuditEvents,
    output: String,
    rotation: Rotation,
}

impl AuditSettings {
    /// Opens its output.
    ///
    /// # Errors
    /// If that cannot be opened.
    pub fn open(&self) -> Result<Outputs, String> {
        let output = std::slice::from_ref(&self.output);
        Outputs::open(output, Some(&self.rotation)).map_err(|error| format!("--audit-log: {error}"))
    }
}

impl LogSettings {
    /// Opens the outputs.
    ///
    /// # Errors
    /// If one of them cannot be opened.
    pub fn open(&self) -> Result<Outputs, String> {
        Outputs::open(&self.outputs, self.rotation.as_ref())
    }
}

/// Log entries about the configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Notices {
    /// Entries from before the log settings are known. They go to standard error as JSON.
    pub early: Vec<Entry>,
    /// Entries for the log with its settings.
    pub late: Vec<Entry>,
}
