//! Flags for the cluster: initial members, discovery, elections and compaction.

use tenet_cli::flag::{Flag, Kind};

/// Advertised peer URLs.
pub static INITIAL_ADVERTISE_PEER_URLS: Flag = Flag::new(
    "initial-advertise-peer-urls",
    Kind::Urls { also: &[""] },
    "http://localhost:2380",
    "Peer URLs of this member to advertise to the cluster.",
)
.in_file();

/// Initial members.
pub static INITIAL_CLUSTER: Flag = Flag::new(
    "initial-cluster",
    Kind::Text,
    "default=http://localhost:2380",
    "Initial members of the cluster, as name=URL,name=URL. A member with several URLs repeats its name.",
)
.in_file();

/// Bootstrap or join.
pub static INITIAL_CLUSTER_STATE: Flag = Flag::new(
    "initial-cluster-state",
    Kind::Choice(&["new", "existing"]),
    "new",
    "Whether a member without data starts a new cluster or joins an existing one.",
)
.in_file();

/// Token of the cluster.
pub static INITIAL_CLUSTER_TOKEN: Flag = Flag::new(
    "initial-cluster-token",
    Kind::Text,
    "etcd-cluster",
    "Token from which the IDs of the cluster and its members are computed. Each cluster should have its \
     own.",
)
.in_file();

/// Members of the cluster to join. Not a flag of etcd.
pub static JOIN: Flag = Flag::new(
    "join",
    Kind::Urls { also: &[""] },
    "",
    "Peer URLs of a running cluster, which a member without data joins. With --initial-cluster, that \
     cluster is founded if all its members answer that they have no data.",
)
.in_file();

/// The right to join. Not a flag of etcd.
pub static JOIN_TOKEN: Flag = Flag::new(
    "join-token",
    Kind::Text,
    "",
    "Token from \"tenet ctl member token\", for --join without a peer certificate.",
)
.in_file();

/// Whether a member repairs itself. Not a flag of etcd.
pub static REPAIR: Flag = Flag::new(
    "repair",
    Kind::Bool,
    "true",
    "Get damaged or lost data from the other members, and tell them of changed peer URLs.",
)
.in_file();

/// Whether a learner is a read replica. Not a flag of etcd.
pub static LEARNER_READS: Flag = Flag::new(
    "learner-reads",
    Kind::Bool,
    "false",
    "Serve linearizable reads, watches and log-ins as a learner too.",
)
.in_file();

/// Advertised client URLs.
pub static ADVERTISE_CLIENT_URLS: Flag = Flag::new(
    "advertise-client-urls",
    Kind::Urls { also: &[""] },
    "http://localhost:2379",
    "Client URLs of this member to advertise. Required with --listen-client-urls.",
)
.in_file();

/// Discovery token.
pub static DISCOVERY_TOKEN: Flag = Flag::new(
    "discovery-token",
    Kind::Text,
    "",
    "Token of the cluster at the discovery service.",
)
.file_key("discovery-config.token");

/// Endpoints of the discovery service.
pub static DISCOVERY_ENDPOINTS: Flag = Flag::new(
    "discovery-endpoints",
    Kind::Set,
    "",
    "Endpoints of the discovery service.",
)
.file_list("discovery-config.client.endpoints");

static DISCOVERY_DIAL_TIMEOUT: Flag = Flag::new(
    "discovery-dial-timeout",
    Kind::Duration,
    "2s",
    "Timeout for connecting to the discovery service.",
)
.file_key("discovery-config.client.dial-timeout")
.no_effect("--discovery-request-timeout includes the connection");

/// Timeout for a request to the discovery service.
pub static DISCOVERY_REQUEST_TIMEOUT: Flag = Flag::new(
    "discovery-request-timeout",
    Kind::Duration,
    "5s",
    "Timeout for a request to the discovery service.",
)
.file_key("discovery-config.client.request-timeout");

/// Time between pings to the discovery service.
pub static DISCOVERY_KEEPALIVE_TIME: Flag = Flag::new(
    "discovery-keepalive-time",
    Kind::Duration,
    "2s",
    "Time between pings to the discovery service.",
)
.file_key("discovery-config.client.keepalive-time");

/// Timeout for the response to a ping.
pub static DISCOVERY_KEEPALIVE_TIMEOUT: Flag = Flag::new(
    "discovery-keepalive-timeout",
    Kind::Duration,
    "6s",
    "Timeout for the response of the discovery service to a ping.",
)
.file_key("discovery-config.client.keepalive-timeout");

/// Whether connections have no TLS.
pub static DISCOVERY_INSECURE_TRANSPORT: Flag = Flag::new(
    "discovery-insecure-transport",
    Kind::Bool,
    "true",
    "Connect to the discovery service without TLS.",
)
.file_key("discovery-config.client.secure.insecure-transport");

/// Whether certificates are not verified.
pub static DISCOVERY_INSECURE_SKIP_TLS_VERIFY: Flag = Flag::new(
    "discovery-insecure-skip-tls-verify",
    Kind::Bool,
    "false",
    "Do not verify the certificate of the discovery service.",
)
.file_key("discovery-config.client.secure.insecure-skip-tls-verify");

/// Client certificate.
pub static DISCOVERY_CERT: Flag = Flag::new(
    "discovery-cert",
    Kind::Text,
    "",
    "Client certificate for the discovery service.",
)
.file_key("discovery-config.client.secure.cert")
.path();

/// Private key.
pub static DISCOVERY_KEY: Flag = Flag::new(
    "discovery-key",
    Kind::Text,
    "",
    "Private key of --discovery-cert.",
)
.file_key("discovery-config.client.secure.key")
.path();

/// Trusted CA certificates.
pub static DISCOVERY_CACERT: Flag = Flag::new(
    "discovery-cacert",
    Kind::Text,
    "",
    "Trusted CA certificates for the discovery service.",
)
.file_key("discovery-config.client.secure.cacert")
.path();

/// User name.
pub static DISCOVERY_USER: Flag = Flag::new(
    "discovery-user",
    Kind::Text,
    "",
    "User name for the discovery service.",
)
.file_key("discovery-config.client.auth.username");

/// Password.
pub static DISCOVERY_PASSWORD: Flag = Flag::new(
    "discovery-password",
    Kind::Text,
    "",
    "Password for the discovery service.",
)
.file_key("discovery-config.client.auth.password");

/// An obsolete flag for the v2 proxy.
pub static DISCOVERY_FALLBACK: Flag = Flag::new(
    "discovery-fallback",
    Kind::Choice(&["exit", "proxy"]),
    "exit",
    "Obsolete. etcd accepts `exit` and rejects `proxy`.",
)
.no_effect("`exit` means nothing in etcd either; `proxy` stops the start as it does there");

/// Domain for SRV records.
pub static DISCOVERY_SRV: Flag = Flag::new(
    "discovery-srv",
    Kind::Text,
    "",
    "Domain whose SRV records name the initial members.",
)
.in_file();

/// Suffix of SRV service names.
pub static DISCOVERY_SRV_NAME: Flag = Flag::new(
    "discovery-srv-name",
    Kind::Text,
    "",
    "Suffix of the service names for --discovery-srv.",
)
.in_file();

/// Reject unsafe membership changes.
pub static STRICT_RECONFIG_CHECK: Flag = Flag::new(
    "strict-reconfig-check",
    Kind::Bool,
    "true",
    "Reject membership changes that would lose the quorum.",
)
.in_file();

/// Pre-vote.
pub static PRE_VOTE: Flag = Flag::new(
    "pre-vote",
    Kind::Bool,
    "true",
    "Run a pre-vote before each election, so that a member that was partitioned does not disrupt the \
     cluster.",
)
.in_file();

/// History that automatic compaction keeps.
pub static AUTO_COMPACTION_RETENTION: Flag = Flag::new(
    "auto-compaction-retention",
    Kind::Text,
    "0",
    "History that automatic compaction keeps: a number of hours, a duration, or a number of revisions. \
     0 disables automatic compaction.",
)
.in_file();

/// Unit of the history that automatic compaction keeps.
pub static AUTO_COMPACTION_MODE: Flag = Flag::new(
    "auto-compaction-mode",
    Kind::Text,
    "periodic",
    "Whether --auto-compaction-retention is a time (periodic) or a number of revisions (revision).",
)
.in_file();

/// Stage of the v2 store.
pub static V2_DEPRECATION: Flag = Flag::new(
    "v2-deprecation",
    Kind::Choices(&[
        "write-only",
        "write-only-skip-check",
        "write-only-drop-data",
        "gone",
    ]),
    "",
    "Deprecation stage of the v2 store. etcd ignores the value.",
)
.shown_default("write-only")
.in_file()
.no_effect("etcd ignores the value too");

/// The flags of this group.
pub static FLAGS: &[&Flag] = &[
    &INITIAL_ADVERTISE_PEER_URLS,
    &INITIAL_CLUSTER,
    &INITIAL_CLUSTER_STATE,
    &INITIAL_CLUSTER_TOKEN,
    &JOIN,
    &JOIN_TOKEN,
    &REPAIR,
    &LEARNER_READS,
    &ADVERTISE_CLIENT_URLS,
    &DISCOVERY_TOKEN,
    &DISCOVERY_ENDPOINTS,
    &DISCOVERY_DIAL_TIMEOUT,
    &DISCOVERY_REQUEST_TIMEOUT,
    &DISCOVERY_KEEPALIVE_TIME,
    &DISCOVERY_KEEPALIVE_TIMEOUT,
    &DISCOVERY_INSECURE_TRANSPORT,
    &DISCOVERY_INSECURE_SKIP_TLS_VERIFY,
    &DISCOVERY_CERT,
    &DISCOVERY_KEY,
    &DISCOVERY_CACERT,
    &DISCOVERY_USER,
    &DISCOVERY_PASSWORD,
    &DISCOVERY_FALLBACK,
    &DISCOVERY_SRV,
    &DISCOVERY_SRV_NAME,
    &STRICT_RECONFIG_CHECK,
    &PRE_VOTE,
    &AUTO_COMPACTION_RETENTION,
    &AUTO_COMPACTION_MODE,
    &V2_DEPRECATION,
];
