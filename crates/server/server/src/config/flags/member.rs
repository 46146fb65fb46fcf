//! Flags for the member itself: name, directories, listeners and limits.

use tenet_cli::flag::{Flag, Kind};

/// Why the settings of bbolt have no effect.
const NO_BBOLT: &str = "the store is not bbolt and has no such setting";

/// Name of the member.
pub static NAME: Flag = Flag::new(
    "name",
    Kind::Text,
    "default",
    "Human-readable name of this member.",
)
.in_file();

/// Data directory.
pub static DATA_DIR: Flag = Flag::new("data-dir", Kind::Text, "", "Directory for all data.")
    .shown_default("<name>.etcd")
    .in_file()
    .path();

/// Directory of the WAL.
pub static WAL_DIR: Flag = Flag::new(
    "wal-dir",
    Kind::Text,
    "",
    "Directory for the WAL, if it should not be in the data directory.",
)
.in_file()
.path();

/// Entries between two truncations of the log.
pub static SNAPSHOT_COUNT: Flag = Flag::new(
    "snapshot-count",
    Kind::Uint64,
    "10000",
    "Number of applied entries after which the log is truncated. 0 means the default.",
)
.in_file();

/// Entries that a truncation keeps.
pub static SNAPSHOT_CATCHUP_ENTRIES: Flag = Flag::new(
    "snapshot-catchup-entries",
    Kind::Uint64,
    "5000",
    "Number of entries that a truncation keeps in the log for slow followers. 0 means the default.",
)
.in_file();

/// Heartbeat interval.
pub static HEARTBEAT_INTERVAL: Flag = Flag::new(
    "heartbeat-interval",
    Kind::Uint,
    "100",
    "Interval of the leader's heartbeats in milliseconds.",
)
.in_file();

/// Election timeout.
pub static ELECTION_TIMEOUT: Flag = Flag::new(
    "election-timeout",
    Kind::Uint,
    "1000",
    "Time in milliseconds after which a follower without heartbeats starts an election. At least five \
     heartbeat intervals, at most 50000.",
)
.in_file();

/// Shorten the first election timeout.
pub static INITIAL_ELECTION_TICK_ADVANCE: Flag = Flag::new(
    "initial-election-tick-advance",
    Kind::Bool,
    "true",
    "Shorten the first election timeout after a start.",
)
.in_file();

/// Peer listeners.
pub static LISTEN_PEER_URLS: Flag = Flag::new(
    "listen-peer-urls",
    Kind::Urls { also: &[""] },
    "http://localhost:2380",
    "URLs to listen on for peers.",
)
.in_file();

/// Client listeners.
pub static LISTEN_CLIENT_URLS: Flag = Flag::new(
    "listen-client-urls",
    Kind::Urls { also: &[""] },
    "http://localhost:2379",
    "URLs to listen on for clients: gRPC, and HTTP unless --listen-client-http-urls is given.",
)
.in_file();

/// HTTP listeners.
pub static LISTEN_CLIENT_HTTP_URLS: Flag = Flag::new(
    "listen-client-http-urls",
    Kind::Urls { also: &[""] },
    "",
    "URLs to listen on for HTTP only. HTTP is then not served on --listen-client-urls.",
)
.in_file();

/// Listeners for metrics.
pub static LISTEN_METRICS_URLS: Flag = Flag::new(
    "listen-metrics-urls",
    Kind::Urls { also: &[""] },
    "",
    "Additional URLs to listen on for metrics and health.",
)
.in_file();

/// Maximum number of snapshot files.
pub static MAX_SNAPSHOTS: Flag = Flag::new(
    "max-snapshots",
    Kind::Uint,
    "5",
    "Maximum number of snapshot files to keep. Deprecated in etcd.",
)
.in_file()
.no_effect("there is no series of snapshot files");

/// Maximum number of unneeded WAL files.
pub static MAX_WALS: Flag = Flag::new(
    "max-wals",
    Kind::Uint,
    "5",
    "Maximum number of WAL files to keep that are no longer needed. 0 keeps all.",
)
.in_file();

/// Lock the database in memory.
pub static MEMORY_MLOCK: Flag = Flag::new(
    "memory-mlock",
    Kind::Bool,
    "false",
    "Lock the pages of the database in memory.",
)
.in_file()
.no_effect("there is no memory-mapped database to lock");

/// How much of the store is read ahead after a start. Not a flag of etcd. The default is the largest
/// size that etcd suggests for a database.
pub static PRELOAD_BYTES: Flag = Flag::new(
    "preload-bytes",
    Kind::Uint64,
    "8589934592",
    "Bytes of values to load into the page cache after a start, up to half of the available memory. \
     Also limits what stays there of a snapshot from the leader. 0 disables both.",
)
.in_file();

/// The pause between two scrubs. Not a flag of etcd.
pub static SCRUB_INTERVAL: Flag = Flag::new(
    "scrub-interval",
    Kind::Duration,
    "1h0m0s",
    "Pause between two passes that read the store and the WAL back and check them. The first begins \
     after this time, or after a minute.",
)
.in_file();

/// Storage quota.
pub static QUOTA_BACKEND_BYTES: Flag = Flag::new(
    "quota-backend-bytes",
    Kind::Int64,
    "0",
    "Storage quota in bytes. Above it writes are rejected and the alarm NOSPACE is raised. 0 means \
     2 GiB, and a negative number no quota.",
)
.in_file();

/// Freelist of bbolt.
pub static BACKEND_BBOLT_FREELIST_TYPE: Flag = Flag::new(
    "backend-bbolt-freelist-type",
    Kind::Text,
    "",
    "Type of the freelist of bbolt.",
)
.in_file()
.no_effect(NO_BBOLT);

/// Commit interval of bbolt.
pub static BACKEND_BATCH_INTERVAL: Flag = Flag::new(
    "backend-batch-interval",
    Kind::Duration,
    "0s",
    "Maximum time between two commits of bbolt.",
)
.in_file()
.no_effect(NO_BBOLT);

/// Batch size of bbolt.
pub static BACKEND_BATCH_LIMIT: Flag = Flag::new(
    "backend-batch-limit",
    Kind::Int,
    "0",
    "Maximum number of operations between two commits of bbolt.",
)
.in_file()
.no_effect(NO_BBOLT);

/// Maximum number of operations in a transaction.
pub static MAX_TXN_OPS: Flag = Flag::new(
    "max-txn-ops",
    Kind::Uint,
    "128",
    "Maximum number of operations in a transaction.",
)
.in_file();

/// Maximum size of a request.
pub static MAX_REQUEST_BYTES: Flag = Flag::new(
    "max-request-bytes",
    Kind::Uint,
    "1572864",
    "Maximum size of a request in bytes. More than 10 MiB is not recommended.",
)
.in_file();

/// Maximum number of streams on a connection.
pub static MAX_CONCURRENT_STREAMS: Flag = Flag::new(
    "max-concurrent-streams",
    Kind::Uint32,
    "4294967295",
    "Maximum number of concurrent requests and streams on a client connection.",
)
.in_file();

/// Minimum interval between pings of a client.
pub static GRPC_KEEPALIVE_MIN_TIME: Flag = Flag::new(
    "grpc-keepalive-min-time",
    Kind::Duration,
    "5s",
    "Minimum interval between pings of a client. A client that pings more often is disconnected, \
     except on a port that serves gRPC and HTTP with TLS.",
)
.in_file();

/// Interval of the server's pings.
pub static GRPC_KEEPALIVE_INTERVAL: Flag = Flag::new(
    "grpc-keepalive-interval",
    Kind::Duration,
    "2h0m0s",
    "Ping a client from which nothing was received for this time. 0 disables pings.",
)
.in_file();

/// Timeout for the response to a ping.
pub static GRPC_KEEPALIVE_TIMEOUT: Flag = Flag::new(
    "grpc-keepalive-timeout",
    Kind::Duration,
    "20s",
    "Close a connection whose client does not respond to a ping within this time. 0 never closes it.",
)
.in_file();

/// `SO_REUSEPORT`.
pub static SOCKET_REUSE_PORT: Flag = Flag::new(
    "socket-reuse-port",
    Kind::Bool,
    "false",
    "Listen with SO_REUSEPORT, so that several processes can use the same port.",
)
.file_key("socket-options.reuse-port");

/// `SO_REUSEADDR`.
pub static SOCKET_REUSE_ADDRESS: Flag = Flag::new(
    "socket-reuse-address",
    Kind::Bool,
    "false",
    "Listen with SO_REUSEADDR, so that an address in the state TIME_WAIT can be used.",
)
.file_key("socket-options.reuse-address")
.no_effect("every listener is opened with SO_REUSEADDR anyway");

/// The JSON gateway.
pub static ENABLE_GRPC_GATEWAY: Flag = Flag::new(
    "enable-grpc-gateway",
    Kind::Bool,
    "true",
    "Serve the API as JSON under /v3.",
)
.in_file();

/// Read timeout of peer connections.
pub static RAFT_READ_TIMEOUT: Flag = Flag::new(
    "raft-read-timeout",
    Kind::Duration,
    "5s",
    "Read timeout of connections between members. At least 5s.",
)
.except("the longer of the two timeouts holds for reads and writes");

/// Write timeout of peer connections.
pub static RAFT_WRITE_TIMEOUT: Flag = Flag::new(
    "raft-write-timeout",
    Kind::Duration,
    "5s",
    "Write timeout of connections between members. At least 5s.",
)
.except("the longer of the two timeouts holds for reads and writes");

/// Feature gates.
pub static FEATURE_GATES: Flag = Flag::new(
    "feature-gates",
    Kind::Custom(crate::config::gates::given),
    "",
    "Feature gates, as Name=true,Name=false.",
)
.in_file()
.except("CompactHashCheck and LeaseCheckpoint are on unless they are switched off; beside these, only InitialCorruptCheck and SetMemberLocalAddr have a meaning");

/// The flags of this group.
pub static FLAGS: &[&Flag] = &[
    &NAME,
    &DATA_DIR,
    &WAL_DIR,
    &SNAPSHOT_COUNT,
    &SNAPSHOT_CATCHUP_ENTRIES,
    &HEARTBEAT_INTERVAL,
    &ELECTION_TIMEOUT,
    &INITIAL_ELECTION_TICK_ADVANCE,
    &LISTEN_PEER_URLS,
    &LISTEN_CLIENT_URLS,
    &LISTEN_CLIENT_HTTP_URLS,
    &LISTEN_METRICS_URLS,
    &MAX_SNAPSHOTS,
    &MAX_WALS,
    &MEMORY_MLOCK,
    &PRELOAD_BYTES,
    &SCRUB_INTERVAL,
    &QUOTA_BACKEND_BYTES,
    &BACKEND_BBOLT_FREELIST_TYPE,
    &BACKEND_BATCH_INTERVAL,
    &BACKEND_BATCH_LIMIT,
    &MAX_TXN_OPS,
    &MAX_REQUEST_BYTES,
    &MAX_CONCURRENT_STREAMS,
    &GRPC_KEEPALIVE_MIN_TIME,
    &GRPC_KEEPALIVE_INTERVAL,
    &GRPC_KEEPALIVE_TIMEOUT,
    &SOCKET_REUSE_PORT,
    &SOCKET_REUSE_ADDRESS,
    &ENABLE_GRPC_GATEWAY,
    &RAFT_READ_TIMEOUT,
    &RAFT_WRITE_TIMEOUT,
    &FEATURE_GATES,
];
