//! Sizes, counts and times on which several crates have to agree.
//!
//! Users do not meet them as limits: those are in [`crate::limits`]. A constant that one module
//! owns stands in that module.

/// Bytes of entries in one batch for the log.
pub const LOG_BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Entries applied between two truncations of the log (`--snapshot-count`).
pub const SNAPSHOT_COUNT: u64 = 10_000;
/// Entries kept behind the truncation point for slow followers (`--snapshot-catchup-entries`).
pub const SNAPSHOT_CATCHUP_ENTRIES: u64 = 5_000;
/// Encoded bytes of entries in one Raft message.
pub const RAFT_MESSAGE_BYTES_MAX: u64 = 1024 * 1024;
/// Wait before a request to a leader that has not responded is repeated.
pub const LEADER_RETRY_MS: u64 = 50;
/// Memory counted for each received entry in addition to its bytes.
pub const PEER_ENTRY_OVERHEAD_BYTES: usize = 64;
/// Messages that wait to be posted one at a time, while there is no stream.
pub const PEER_POSTS_WAITING_MAX: usize = 64;
/// Bytes of messages that a stream collects before it sends them.
pub const PEER_CHUNK_BYTES: usize = 128 * 1024;
/// Silence after which a connection between members is closed.
pub const PEER_SILENCE_MS: u64 = 5_000;
/// Time between two attempts to open a stream.
pub const PEER_DIAL_INTERVAL_MS: u64 = 100;
/// Size at which a WAL segment is closed and the next one begins.
pub const WAL_SEGMENT_BYTES: u64 = 64_000_000;
/// Largest single WAL record that the reader accepts.
pub const WAL_RECORD_BYTES_MAX: u64 = 1 << 30;
/// Learners in a cluster (`--max-learners`).
pub const LEARNERS_MAX: usize = 1;
/// Size of the events at which a response to a watch that is catching up ends.
pub const WATCH_RESPONSE_BYTES: usize = 512 * 1024;
/// Events whose previous values are looked up and read together.
pub const WATCH_GROUP_EVENTS: usize = 32;
/// Bytes of several revisions that a watch gets in one response while changes are routed to it.
pub const WATCH_RUN_BYTES_MAX: usize = 64 * 1024;
/// Watchers that a stream removes or notifies before the applier may route changes again. A stream with more
/// is closed on a thread that may be busy for long.
pub const WATCH_STEP_WATCHERS: usize = 256;
/// Places for watchers that are made at once, from which on the applier leaves routing to the
/// router. Fewer cost less than a wake-up.
pub const WATCH_COSTLY_PLACES_MIN: u64 = 256;
/// Time without events after which a watch gets a progress notification
/// (`--watch-progress-notify-interval`).
pub const WATCH_PROGRESS_INTERVAL_MS: u64 = 600_000;
/// Revokes of expired leases that are proposed and not applied; a put may have to wait for all of
/// them.
pub const LEASE_REVOKES_IN_FLIGHT_MAX: usize = 512;
/// Time that the client allows for a connection, up to the server's first byte.
pub const CLIENT_CONNECT_TIMEOUT_MS: u64 = 20_000;
/// First wait of the client before it opens a broken stream again.
pub const CLIENT_STREAM_WAIT_MS: u64 = 50;
/// Bytes of frames that wait for the socket of a connection before further responses are queued.
pub const CONNECTION_FRAMED_BYTES: usize = 256 * 1024;
/// Bytes that a bidirectional stream collects before it sends them and yields to the other streams
/// of its connection.
pub const STREAM_TURN_BYTES: usize = 16 * 1024;
/// Time for an HTTP/1.1 request's headers to arrive.
pub const HTTP_HEADER_SECONDS: u64 = 300;
/// Largest file of certificates, keys or revoked certificates that is read.
pub const TLS_FILE_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Responses of a range up to about this size are built at once; longer ones are never held in
/// memory, but read and sent in pieces.
pub const RANGE_WHOLE_BYTES: usize = 64 * 1024;
/// Bytes of a piece of a long response, unless one key-value is larger.
pub const RANGE_PIECE_BYTES: usize = 64 * 1024;
/// Key-values in a piece of a long response.
pub const RANGE_PIECE_KEYS: usize = 512;
/// Index entries that a range examines before it yields to other tasks.
pub const RANGE_STEP_ENTRIES: usize = 1_024;
/// Bytes that responses hold while they wait for their clients, of all together. Beyond that they keep nothing
/// that can be read again.
pub const READ_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Bytes of records that the store collects in one buffer.
pub const STORE_SEGMENT_BYTES: usize = 1024 * 1024;
/// Bytes of applied entries that are only in memory before they are flushed to files, or twice the
/// bytes of the small tables, if that is more.
pub const STORE_FLUSH_BYTES: u64 = 8 * 1024 * 1024;
/// Bytes of the files that one rewrite replaces.
pub const STORE_REWRITE_BYTES_MAX: u64 = 128 * 1024 * 1024;
/// Bytes that are written to a file of the store before they are synced. On some file systems,
/// syncs of the WAL wait for the un-synced data of other files.
pub const STORE_UNSYNCED_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// Bytes that the scrub reads at a time.
pub const STORE_SCRUB_STEP_BYTES: usize = 256 * 1024;
/// Longest interval between checks of the free space.
pub const SPACE_LOOK_MS: u64 = 1_000;
/// Pieces of work, each of about a millisecond, for which a helping thread is started.
pub const START_JOBS_PER_HELPER: usize = 32;
/// Bytes of a snapshot in one message to a client, as in etcd.
pub const SNAPSHOT_BLOB_BYTES: usize = 32 * 1024;
/// Values of a snapshot that stay in memory once its disk takes no more, in the hope that there is space
/// by the time of its flush. A snapshot that needs more is given up.
pub const SNAPSHOT_UNWRITTEN_BYTES_MAX: u64 = 128 * 1024 * 1024;
/// The work of one step of browsing, in visited keys. Seeks and values count as several.
pub const BROWSE_STEP_KEYS: usize = 128 * 1024;
/// Largest configuration file.
pub const CONFIG_FILE_BYTES_MAX: usize = 1024 * 1024;
/// Messages in flight in a simulated cluster of consensus cores; further ones are dropped.
pub const RAFT_WORLD_MESSAGES_MAX: usize = 10_000;
/// Actions in a session of the lab.
pub const LAB_ACTIONS_MAX: usize = 1_000;
/// Virtual time of a session of the lab.
pub const LAB_END_MS_MAX: u64 = 600_000;
/// Events of a run; a run that reaches this number ends there.
pub const LAB_EVENTS_MAX: usize = 20_000;
/// Steps of the random simulator that are shown at once.
pub const LAB_WORLD_STEPS_MAX: u64 = 20_000;
/// Bytes of a request to the lab.
pub const LAB_INPUT_BYTES_MAX: usize = 256 * 1024;
/// Bytes of a key or a value in the lab.
pub const LAB_TEXT_BYTES_MAX: usize = 64;
