//! The limits that users can meet. `cargo xtask docs` makes the tables of
//! `docs/reference/limits.md` from this file.
//!
//! A line `// table: NAME` begins a table. Each constant is a row: its comment says what is limited,
//! then what happens at the limit, and for connections what etcd does. A value is a product of
//! numbers, and the name gives its unit. Constants that only tune the code stand beside that code.

// table: connections

/// Bytes sent on a stream that the server has not read.
/// At the limit: the client waits.
/// In etcd: 64 KiB, up to 16 MiB on a fast connection.
pub const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;
/// Bytes sent on a connection that the server has not read.
/// At the limit: the client waits.
/// In etcd: 64 KiB, up to 16 MiB on a fast connection.
pub const CONNECTION_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
/// Open calls, unless `--max-concurrent-streams` is lower.
/// At the limit: the client waits; if it opens more anyway, it gets `REFUSED_STREAM`.
/// In etcd: any number.
pub const STREAMS_PER_CONNECTION_MAX: u32 = 100_000;
/// Bytes of a message beyond `--max-request-bytes`.
/// At the limit: `ResourceExhausted`.
/// In etcd: the same.
pub const GRPC_OVERHEAD_BYTES: usize = 512 * 1024;
/// Incomplete requests, in total.
/// At the limit: `ResourceExhausted`.
/// In etcd: any size.
pub const CONNECTION_PARTIAL_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Unread responses, in total.
/// At the limit: the client's next calls wait.
/// In etcd: 64 KiB per stream, plus the response that each handler holds.
pub const CONNECTION_UNSENT_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Unread responses while the response budget is exhausted.
/// At the limit: the client's next calls wait.
/// In etcd: no such limit.
pub const SCARCE_UNSENT_BYTES: usize = 8 * 1024 * 1024;
/// Bytes queued for the socket that are not charged to the response budget.
/// At the limit: while the budget is exhausted, the client's next calls wait.
/// In etcd: no such limit.
pub const OWN_UNSENT_BYTES: usize = 512 * 1024;
/// Headers of a request; a few compressed bytes can expand to the full limit.
/// At the limit: status 431.
/// In etcd: 16 MiB.
pub const REQUEST_HEADER_BYTES_MAX: u32 = 1024 * 1024;
/// Frames that the headers of a request are split over.
/// At the limit: GOAWAY `too_many_continuations`.
/// In etcd: 16 MiB of them.
pub const REQUEST_HEADER_FRAMES_MAX: usize = 80;
/// Empty data frames that do not end a stream, which no gRPC library sends.
/// At the limit: GOAWAY `too_many_data_frames`.
/// In etcd: any number.
pub const CONNECTION_EMPTY_FRAMES_MAX: usize = 100;
/// Unread acknowledgements and resets.
/// At the limit: the client waits.
/// In etcd: any number.
pub const CONNECTION_CONTROL_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Time for a TLS handshake.
/// At the limit: the connection is closed.
/// In etcd: the same.
pub const TLS_HANDSHAKE_SECONDS: u64 = 10;

// table: responses

/// Compacted data kept for responses whose clients have read nothing for 3 s; at most a quarter of
/// the quota.
/// At the limit: the oldest responses end with `required revision has been compacted`.
pub const STALLED_BYTES_MAX: u64 = 128 * 1024 * 1024;
/// Large messages of JSON streams, buffered so that each is one HTTP chunk.
/// At the limit: a message is sent in several chunks.
pub const JSON_LINES_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Sorts of large ranges at once, each with about 80 bytes per key.
/// At the limit: further sorts wait.
pub const RANGE_SORTS_MAX: usize = 2;
/// Reads that wait for the disk at once.
/// At the limit: further reads wait.
pub const COLD_READS_MAX: usize = 16;
/// Listings of leases, or of a lease's keys, at once.
/// At the limit: further listings wait.
pub const LISTINGS_MAX: usize = 16;
/// Hash computations at once.
/// At the limit: further ones wait.
pub const HASHES_MAX: usize = 4;
/// Snapshots being sent to clients.
/// At the limit: further snapshots wait.
pub const SNAPSHOTS_MAX: usize = 4;
/// Time for which a client reads nothing of its snapshot.
/// At the limit: the snapshot is aborted.
pub const SNAPSHOT_UNREAD_MS: u64 = 300_000;
/// Steps of browse queries at once.
/// At the limit: further steps wait.
pub const BROWSE_STEPS_MAX: usize = 4;
/// Items in one page of a browse query.
/// At the limit: the rest comes in further pages.
pub const BROWSE_PAGE_ITEMS_MAX: usize = 1_000;
/// Steps of a regular expression on one key or value, which take about a second.
/// At the limit: the search returns the matches so far, then `InvalidArgument`.
pub const TEXT_STEPS_MAX: usize = 64 * 1024 * 1024;

// table: requests

/// Size of a request, unless `--max-request-bytes` is set.
/// At the limit: `request is too large`.
pub const REQUEST_BYTES_MAX: usize = 1_572_864;
/// Operations in a transaction, unless `--max-txn-ops` is set.
/// At the limit: `too many operations in txn request`.
pub const TXN_OPS_MAX: usize = 128;
/// Keys, their history, and leases, unless `--quota-backend-bytes` is set.
/// At the limit: the NOSPACE alarm.
pub const QUOTA_BYTES_DEFAULT: i64 = 2 * 1024 * 1024 * 1024;
/// Writes awaiting their response.
/// At the limit: `too many requests`.
pub const PROPOSAL_QUEUE_MAX: usize = 32_768;
/// Bytes of those writes, and separately of forwarded writes held while there is no leader.
/// At the limit: `too many requests`; forwarded writes are dropped.
pub const PROPOSAL_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Linearizable reads waiting for the leader, and separately those waiting for entries to be
/// applied.
/// At the limit: `too many requests`.
pub const READ_QUEUE_MAX: usize = 131_072;
/// Time for a write or for each wait of a read, in addition to two election timeouts.
/// At the limit: `request timed out`.
pub const REQUEST_TIMEOUT_BASE_MS: u64 = 5_000;
/// Written data that has not been flushed to the store.
/// At the limit: puts and transactions wait.
pub const STORE_LAG_BYTES: u64 = 128 * 1024 * 1024;
/// Unflushed data, if other members' clients keep writing.
/// At the limit: the log waits too.
pub const STORE_LAG_BYTES_MAX: u64 = 512 * 1024 * 1024;
/// Time for a defragmentation or a physical compaction.
/// At the limit: the call returns, and space is freed in the background.
pub const DEFRAGMENT_MS: u64 = 30_000;
/// Time to live of a lease.
/// At the limit: `too large lease TTL`.
pub const LEASE_TTL_SECONDS_MAX: i64 = 9_000_000_000;
/// Lease renewals in progress on one stream.
/// At the limit: the stream waits.
pub const LEASE_RENEWALS_TOGETHER_MAX: usize = 4_096;
/// Waiting lease renewals and lease queries.
/// At the limit: `too many requests`.
pub const LEASE_WAITS_MAX: usize = 65_536;
/// Passwords waiting to be hashed.
/// At the limit: `too many requests`.
pub const PASSWORDS_WAITING_MAX: usize = 10_000;
/// Waiting passwords from an address that is being throttled.
/// At the limit: `too many requests`.
pub const FAILED_LOGINS_WAITING_MAX: usize = 100;
/// Runs of the Raft lab at once.
/// At the limit: further runs wait.
pub const LAB_RUNS_MAX: usize = 2;
/// Runs of the Raft lab that wait.
/// At the limit: further runs are rejected.
pub const LAB_RUNS_WAITING_MAX: usize = 64;

// table: watches

/// Watches on one stream, which take about 1 kB each.
/// At the limit: a new watch is rejected with `too many requests`.
pub const WATCHES_PER_STREAM_MAX: usize = 1_000_000;
/// Watches of all streams together.
/// At the limit: a new watch is rejected with `too many requests`.
pub const WATCHES_MAX: usize = 4_000_000;
/// Watched keys and range ends, beyond the first 512 bytes of each watch.
/// At the limit: a new watch is rejected with `too many requests`.
pub const WATCHED_KEY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Unsent responses to requests on a watch stream, including progress requests.
/// At the limit: the stream waits.
pub const WATCH_RESPONSES_WAITING_MAX: usize = 64;
/// Unsent responses with events on a stream, in addition to two per watch.
/// At the limit: the watches catch up from the history later, and add no cost to writes meanwhile.
pub const WATCH_CHANGES_WAITING_MAX: usize = 1_024;
/// Time for which a client reads nothing of its watch stream.
/// At the limit: the watches catch up from the history later.
pub const WATCH_UNREAD_MS: u64 = 3_000;
/// Revisions waiting to be routed to watchers.
/// At the limit: writes wait.
pub const WATCH_UNROUTED_REVISIONS_MAX: i64 = 2_048;

// table: caches

/// Frequently read values.
/// At the limit: the oldest are evicted.
pub const HOT_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Free buffers of 1 MiB that the store keeps for a few seconds.
/// At the limit: they are freed.
pub const STORE_BUFFERS_KEPT_MAX: usize = 192;
/// Batches of events, of up to 1 MiB, shared by watches that are catching up.
/// At the limit: the oldest are dropped.
pub const WATCH_KEPT_STEPS_MAX: usize = 32;
/// Signed tokens remembered as valid, and as many as invalid.
/// At the limit: a token is verified again.
pub const JWT_REMEMBERED_MAX: usize = 10_000;
/// Results of password checks.
/// At the limit: a password is checked again.
pub const PASSWORDS_CHECKED_MAX: usize = 20_000;
/// Addresses that have sent wrong passwords.
/// At the limit: further addresses are not tracked.
pub const FAILING_ADDRESSES_MAX: usize = 10_000;
/// Client versions in metrics.
/// At the limit: further versions are counted together.
pub const CLIENT_VERSIONS_MAX: usize = 64;
/// Busiest directories, users and clients, of each kind.
/// At the limit: the least busy are evicted.
pub const ACTIVITY_NAMES_MAX: usize = 256;
/// Records of slow calls, of up to 1 KiB.
/// At the limit: the oldest are dropped.
pub const SLOW_CALLS_MAX: usize = 200;
/// Spans waiting for the trace collector, in addition to one request in flight.
/// At the limit: further spans are dropped.
pub const SPANS_WAITING_BYTES_MAX: usize = 3 * 1024 * 1024;
/// Entries waiting for the audit log.
/// At the limit: further entries are dropped and counted.
pub const AUDIT_ENTRIES_WAITING_MAX: usize = 10_000;

// table: peers

/// Connections from peers.
/// At the limit: rejected.
pub const PEER_CONNECTIONS_MAX: usize = 1_024;
/// Size of a Raft message.
/// At the limit: rejected.
pub const PEER_MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Size of any other request of a peer.
/// At the limit: rejected.
pub const PEER_REQUEST_BYTES_MAX: usize = 64 * 1024;
/// Partly received messages.
/// At the limit: rejected.
pub const PEER_PARTIAL_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Received messages waiting for Raft.
/// At the limit: dropped; Raft resends them.
pub const PEER_WAITING_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Messages queued on one stream to a peer.
/// At the limit: dropped; Raft resends them.
pub const PEER_QUEUE_MESSAGES_MAX: usize = 4_096;
/// Bytes queued on one stream to a peer.
/// At the limit: dropped; Raft resends them.
pub const PEER_QUEUE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Messages with entries in flight to a follower.
/// At the limit: further entries wait.
pub const RAFT_INFLIGHT_MAX: usize = 512;
/// Bytes of entries in flight to a follower, which must fit into its queue.
/// At the limit: further entries wait.
pub const RAFT_INFLIGHT_BYTES_MAX: u64 = 8 * 1024 * 1024;
/// Messages with forwarded writes held while there is no leader.
/// At the limit: dropped.
pub const PROPOSAL_MESSAGES_HELD_MAX: usize = 1_024;
/// ReadIndex requests waiting at the leader.
/// At the limit: dropped.
pub const READ_INDEX_QUEUE_MAX: usize = 65_536;
/// Log entries that a member of a cluster keeps in memory.
/// At the limit: a follower that needs older entries gets a snapshot.
pub const LOG_MEMORY_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Entries kept for a follower that is down; at most a quarter of the store's size.
/// At the limit: the follower gets a snapshot.
pub const LOG_MISSED_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// Entries kept for a follower that is receiving a snapshot.
/// At the limit: the follower gets another snapshot.
pub const LOG_CATCH_UP_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// Entries not yet applied.
/// At the limit: the member acknowledges no more entries.
pub const LOG_UNAPPLIED_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// Snapshots being received.
/// At the limit: rejected.
pub const PEER_SNAPSHOTS_RECEIVED_MAX: usize = 2;
/// Addresses of unknown members.
/// At the limit: further addresses are not kept.
pub const PEER_REMOTES_MAX: usize = 64;
/// Values that a member fetches from a peer with one request, unless a single value is larger.
/// At the limit: it sends further requests.
pub const FETCH_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Times in a day that a member fetches damaged values.
/// At the limit: it rebuilds its store.
pub const FETCHES_PER_DAY_MAX: usize = 100;
/// Times in a day that a member rebuilds its store or rejoins its cluster.
/// At the limit: it stops trying, and says that its disk has to be replaced.
pub const REPAIRS_PER_DAY_MAX: usize = 8;
/// Validity of a token from `tenet ctl member token`.
/// At the limit: `--join` is refused.
pub const JOIN_TOKEN_MS: u64 = 15 * 60 * 1_000;
/// Valid tokens for `--join` that one member has issued.
/// At the limit: the oldest becomes invalid.
pub const JOIN_TOKENS_MAX: usize = 64;

// table: archive

/// Size of the WAL up to which a member keeps entries that the archive lacks, if the disk can spare twice as much.
/// At the limit: the archive gets a gap, which a new base closes.
pub const ARCHIVE_LOG_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// Seconds with a write whose time a member remembers for the archive.
/// At the limit: older entries are shipped, but only by their revision can they be restored.
pub const ARCHIVE_SECONDS_MAX: usize = 50_000;
/// Objects in an archive.
/// At the limit: it is neither read nor written; lower `--backup-retention`.
pub const ARCHIVE_OBJECTS_MAX: usize = 1_000_000;
/// Size of an object of an archive, compressed or not.
/// At the limit: it counts as damaged.
pub const ARCHIVE_OBJECT_BYTES_MAX: usize = 1024 * 1024 * 1024;
/// Free space that an archive in a directory leaves on its file system, or a tenth of a smaller one.
/// At the limit: nothing is shipped; old objects still expire.
pub const ARCHIVE_RESERVE_BYTES: u64 = 4 * 1024 * 1024 * 1024;
/// States from the archive that a member keeps open for the console. It reads one at a time.
/// At the limit: the oldest is closed.
pub const ARCHIVE_VIEWS_MAX: usize = 2;

// table: proxies

/// Size of a request, as in etcd's proxy.
/// At the limit: `ResourceExhausted`.
pub const PROXY_REQUEST_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Tokens for which the proxy keeps a separate client.
/// At the limit: the least recently used is dropped.
pub const PROXY_TOKENS_MAX: usize = 4_096;
/// Watches being created on one stream.
/// At the limit: the stream waits.
pub const PROXY_WATCH_CREATES_MAX: usize = 64;
/// Buffered events for each watched range and token.
/// At the limit: slow watchers read the events from the cluster again.
pub const PROXY_EVENTS_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Events of a range that stay once all its watchers have read them.
/// At the limit: a watcher that resumes earlier reads from the cluster.
pub const PROXY_EVENTS_KEPT_BYTES: usize = 64 * 1024;
