//! The options of a member, from its flags.

use crate::auth::{AuthOptions, Authenticator};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tenet_base::limits;
use tenet_base::sizes::{SNAPSHOT_CATCHUP_ENTRIES, SNAPSHOT_COUNT, WATCH_PROGRESS_INTERVAL_MS};
use tenet_member::{Founder, Identity, Retention};

/// The options of a member, already validated.
#[derive(Clone, Debug)]
pub struct Options {
    /// The member's name (`--name`).
    pub name: String,
    /// Where its data lives (`--data-dir`).
    pub data_dir: PathBuf,
    /// Where its WAL lives, if elsewhere (`--wal-dir`).
    pub wal_dir: Option<PathBuf>,
    /// The client URLs it publishes (`--advertise-client-urls`).
    pub advertise_client_urls: Vec<String>,
    /// The members of a new cluster, this one among them (`--initial-cluster`).
    pub initial_cluster: Vec<Founder>,
    /// The token from which the ids of a new cluster are derived (`--initial-cluster-token`).
    pub initial_cluster_token: String,
    /// The ids of this member in a running cluster that it joins.
    pub joins: Option<Identity>,
    /// Go on without the other members (`--force-new-cluster`).
    pub force_new_cluster: bool,
    /// `--repair`.
    pub repairs: bool,
    /// `--scrub-interval`.
    pub scrub_pause_ms: u64,
    /// `--learner-reads`.
    pub learner_reads: bool,
    /// Whether changes of members that could cost the quorum are refused
    /// (`--strict-reconfig-check`).
    pub strict_reconfiguration: bool,
    /// Entries applied between two flushes of the state (`--snapshot-count`).
    pub snapshot_count: u64,
    /// The history that automatic compaction keeps (`--auto-compaction-mode`,
    /// `--auto-compaction-retention`).
    pub auto_compaction: Option<Retention>,
    /// Entries kept for slow followers (`--snapshot-catchup-entries`).
    pub snapshot_catchup_entries: u64,
    /// WAL segments kept at least (`--max-wals`, 0 for all).
    pub keep_segments: usize,
    /// Length of a tick (`--heartbeat-interval`).
    pub heartbeat_ms: u64,
    /// Time without a leader before an election (`--election-timeout`).
    pub election_ms: u64,
    /// Skip most of the wait for the first election (`--initial-election-tick-advance`).
    pub initial_election_tick_advance: bool,
    /// Run a pre-vote before an election (`--pre-vote`).
    pub pre_vote: bool,
    /// Storage quota in bytes: zero for the default, negative for none
    /// (`--quota-backend-bytes`).
    pub quota_bytes: i64,
    /// Store checkpoints of the remaining TTLs of leases, so that they survive restarts
    /// (`--feature-gates LeaseCheckpoint`).
    pub lease_checkpoints: bool,
    /// How clients prove who they are.
    pub authenticator: Arc<Authenticator>,
    /// Time to live of a simple token that is not used, in milliseconds (`--auth-token-ttl`).
    pub auth_token_ttl_ms: u64,
    /// Largest request (`--max-request-bytes`).
    pub request_bytes_max: usize,
    /// Operations in a transaction (`--max-txn-ops`).
    pub txn_ops_max: usize,
    /// Learners that a cluster may have (`--max-learners`).
    pub learners_max: usize,
    /// How long a watch is silent before it gets a progress notification
    /// (`--watch-progress-notify-interval`).
    pub watch_progress_interval_ms: u64,
    /// Batches of entries that take longer to apply are counted as slow
    /// (`--warning-apply-duration`).
    pub slow_apply: Duration,
    /// Bytes of values that are loaded into the page cache after the start, or stay there of a
    /// received snapshot, if memory allows (`--preload-bytes`).
    pub preload_bytes: u64,
    /// Make nothing durable (`--unsafe-no-fsync`).
    pub unsafe_no_fsync: bool,
}

impl Options {
    /// The defaults of the flags, for the only member of a new cluster.
    #[must_use]
    pub fn alone(data_dir: PathBuf) -> Options {
        let authenticator = Authenticator::new(&AuthOptions::default());
        Options {
            name: "default".to_owned(),
            data_dir,
            wal_dir: None,
            advertise_client_urls: vec!["http://localhost:2379".to_owned()],
            initial_cluster: vec![Founder {
                name: "default".to_owned(),
                peer_urls: vec!["http://localhost:2380".to_owned()],
            }],
            initial_cluster_token: "etcd-cluster".to_owned(),
            joins: None,
            force_new_cluster: false,
            repairs: true,
            scrub_pause_ms: 3_600_000,
            learner_reads: false,
            strict_reconfiguration: true,
            snapshot_count: SNAPSHOT_COUNT,
            auto_compaction: None,
            snapshot_catchup_entries: SNAPSHOT_CATCHUP_ENTRIES,
            keep_segments: 5,
            heartbeat_ms: 100,
            election_ms: 1_000,
            initial_election_tick_advance: true,
            pre_vote: true,
            quota_bytes: 0,
            lease_checkpoints: true,
            authenticator: Arc::new(authenticator.expect("the defaults are valid")),
            auth_token_ttl_ms: 300_000,
            request_bytes_max: limits::REQUEST_BYTES_MAX,
            txn_ops_max: limits::TXN_OPS_MAX,
            learners_max: 1,
            watch_progress_interval_ms: WATCH_PROGRESS_INTERVAL_MS,
            slow_apply: Duration::from_millis(100),
            preload_bytes: 8 * 1024 * 1024 * 1024,
            unsafe_no_fsync: false,
        }
    }
}
