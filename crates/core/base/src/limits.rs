//! All limits of the system. A queue, buffer or request without a line here is a bug. Limits that a
//! flag changes are defaults; the flag's declaration refers to them.

/// Largest request in its Raft encoding (`--max-request-bytes`).
pub const REQUEST_BYTES_MAX: usize = 1_572_864;
/// Bytes that the gRPC layer accepts beyond [`REQUEST_BYTES_MAX`], for framing and metadata.
pub const GRPC_OVERHEAD_BYTES: usize = 512 * 1024;
/// Operations in one transaction (`--max-txn-ops`).
pub const TXN_OPS_MAX: usize = 128;
/// Storage quota if none is set (`--quota-backend-bytes` 0).
pub const QUOTA_BYTES_DEFAULT: i64 = 2 * 1024 * 1024 * 1024;
/// Quota charged for a put in addition to its key and value.
pub const QUOTA_PUT_OVERHEAD_BYTES: usize = 256;
/// Quota charged for granting a lease.
pub const QUOTA_LEASE_GRANT_BYTES: usize = 64;

/// Proposals that have been admitted and have no result yet.
pub const PROPOSAL_QUEUE_MAX: usize = 32_768;
/// Messages with proposals of other members that are held while there is no leader; together they
/// are at most [`PROPOSAL_BYTES_MAX`].
pub const PROPOSAL_MESSAGES_HELD_MAX: usize = 1_024;
/// Bytes of proposals that have been admitted and have no result yet.
pub const PROPOSAL_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Linearizable reads waiting for a read index, with those of the rounds that are under way.
pub const READ_QUEUE_MAX: usize = 131_072;
/// ReadIndex requests of all members that a leader has not answered.
pub const READ_INDEX_QUEUE_MAX: usize = 65_536;
/// ReadIndex rounds of one member that are under way, without retries.
pub const READ_ROUNDS_MAX: u64 = 12;
/// Bytes of entries in one batch for the log.
pub const LOG_BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Bytes of committed entries that are being applied at once.
pub const APPLY_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Bytes of recent entries that the consensus core keeps in memory.
pub const LOG_MEMORY_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// The same on a leader while a follower is away or behind, if the store is at least
/// [`STORE_BYTES_PER_MISSED_BYTE`] times as large. Otherwise a snapshot costs little.
pub const LOG_MISSED_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// See [`LOG_MISSED_BYTES_MAX`].
pub const STORE_BYTES_PER_MISSED_BYTE: u64 = 4;
/// The same on a leader while a follower receives a snapshot and the entries after it.
pub const LOG_CATCH_UP_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// The same while entries wait for the applier. Beyond it a member takes no more from its peers.
pub const LOG_UNAPPLIED_BYTES_MAX: u64 = LOG_CATCH_UP_BYTES_MAX;

/// Exports, lists of a lease's keys and ends of large watch streams that run on blocking threads. The thread that
/// has a further one does it itself.
pub const LONG_WORK_HANDED_OVER_MAX: usize = 64;

/// Entries applied between two truncations of the log (`--snapshot-count`).
pub const SNAPSHOT_COUNT: u64 = 10_000;
/// Entries kept behind the truncation point for slow followers (`--snapshot-catchup-entries`).
pub const SNAPSHOT_CATCHUP_ENTRIES: u64 = 5_000;

/// Part of the request timeout that does not depend on the election timeout.
pub const REQUEST_TIMEOUT_BASE_MS: u64 = 5_000;
/// A call that is canceled at most so long before its deadline counts as timed out: its request may
/// have taken that much longer to arrive than its reset.
pub const DEADLINE_MARGIN_MS: u64 = 50;
/// How long writes that were forwarded to a failed leader are still awaited once an entry of the next is applied.
/// One that has only stepped down passes them on.
pub const STRANDED_PROPOSAL_MS: u64 = 300;

/// Encoded bytes of entries in one Raft message.
pub const RAFT_MESSAGE_BYTES_MAX: u64 = 1024 * 1024;
/// Bytes of messages from other members that wait for the consensus actor. Further messages are
/// dropped, and their senders repeat them.
pub const PEER_WAITING_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Wait before a request to a leader that has not responded is repeated.
pub const LEADER_RETRY_MS: u64 = 50;
/// Time between two checks whether the leader that has not responded still leads.
pub const LEADER_CHECK_MS: u64 = 200;
/// How long a member must have been reachable to count as connected when members are changed (etcd:
/// 5 s).
pub const MEMBER_HEALTHY_MS: u64 = 5_000;
/// Append messages in flight to one follower.
pub const RAFT_INFLIGHT_MAX: usize = 512;
/// Bytes of their entries. With [`PEER_ENTRY_OVERHEAD_BYTES`] for each, even small ones must fit into
/// [`PEER_QUEUE_BYTES_MAX`]: after a dropped message all that are not acknowledged are sent again.
pub const RAFT_INFLIGHT_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// Largest Raft message between members, and bytes of one that have arrived and are not complete.
/// etcd accepts up to 512 MiB, and sends none above 1 MiB and one entry.
pub const PEER_MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Memory counted for each received entry in addition to its bytes.
pub const PEER_ENTRY_OVERHEAD_BYTES: usize = 64;
/// Largest message in front of a snapshot's database, as in etcd.
pub const PEER_SNAPSHOT_MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Largest chunk of a snapshot that is sent as entries: an almost full chunk and one entry of the
/// maximum message size.
pub const PEER_SNAPSHOT_CHUNK_BYTES_MAX: usize = PEER_MESSAGE_BYTES_MAX + SNAPSHOT_STEP_BYTES;

/// Messages that wait to be sent on one stream to a member; further ones are dropped.
pub const PEER_QUEUE_MESSAGES_MAX: usize = 4_096;
/// Bytes of these messages.
pub const PEER_QUEUE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Messages that wait to be posted one at a time, while there is no stream.
pub const PEER_POSTS_WAITING_MAX: usize = 64;
/// Messages that are posted to one member at once.
pub const PEER_POSTS_MAX: usize = 4;
/// Bytes of messages that a stream collects before it sends them.
pub const PEER_CHUNK_BYTES: usize = 128 * 1024;
/// Time after which an idle stream sends a heartbeat.
pub const PEER_HEARTBEAT_MS: u64 = 1_666;
/// Threads for the connections between members, if there are as many cores: one for each peer in a
/// cluster of five.
pub const PEER_THREADS_MAX: usize = 4;
/// Silence after which a connection between members is closed.
pub const PEER_SILENCE_MS: u64 = 5_000;
/// Time between two attempts to open a stream.
pub const PEER_DIAL_INTERVAL_MS: u64 = 100;
/// Time after which the same error with a member is logged again.
pub const PEER_LOG_AGAIN_MS: u64 = 30_000;
/// Different errors that are remembered for that. Further ones are logged each time.
pub const PEER_LOG_MESSAGES_MAX: usize = 256;
/// Time between two probes of a member.
pub const PEER_PROBE_INTERVAL_MS: u64 = 4_000;
/// Unknown members that have connected and whose addresses are kept, so that they can be sent
/// responses.
pub const PEER_REMOTES_MAX: usize = 64;
/// Connections to the listeners for members.
pub const PEER_CONNECTIONS_MAX: usize = 1_024;
/// Requests with the renewals of a single stream that a follower has under way to Tenet, each on a connection.
pub const PEER_RENEWAL_CALLS_MAX: usize = 64;
/// The same with those of many streams.
pub const PEER_SHARED_RENEWAL_CALLS_MAX: usize = 32;
/// The same with a query of a lease's time to live, also to etcd.
pub const PEER_QUERY_CALLS_MAX: usize = 32;
// Six followers leave a quarter of the leader's connections to Raft and other requests.
const _: () = assert!(
    6 * (PEER_RENEWAL_CALLS_MAX + PEER_SHARED_RENEWAL_CALLS_MAX + PEER_QUERY_CALLS_MAX)
        <= PEER_CONNECTIONS_MAX / 4 * 3
);
/// Bytes of posted messages that have not arrived completely, of all connections together.
pub const PEER_PARTIAL_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Largest request from one member to another that is not a Raft message.
pub const PEER_REQUEST_BYTES_MAX: usize = 64 * 1024;
/// Largest response to such a request: the keys of a lease.
pub const PEER_RESPONSE_BYTES_MAX: usize = 100 * 1024 * 1024;
/// Idle connections kept for each address of a member.
pub const PEER_IDLE_CONNECTIONS_MAX: usize = 16;
/// Snapshots that are being received at once.
pub const PEER_SNAPSHOTS_RECEIVED_MAX: usize = 2;
/// Time without progress after which a snapshot for a member is broken off by its sender, and one of
/// entries also by its receiver.
pub const PEER_SNAPSHOT_UNREAD_MS: u64 = 30_000;
/// Time after which a pause in the data of a snapshot is logged: a member of etcd's gives up after
/// [`PEER_SILENCE_MS`].
pub const PEER_SNAPSHOT_PAUSE_MS: u64 = 2_000;
/// Time for a member to respond after it has received all of a snapshot.
pub const PEER_SNAPSHOT_ANSWER_MS: u64 = 300_000;

/// Size at which a WAL segment is closed and the next one begins.
pub const WAL_SEGMENT_BYTES: u64 = 64_000_000;
/// Largest buffer of a batch that the WAL keeps for the next.
pub const WAL_KEPT_BUFFER_BYTES_MAX: usize = LOG_BATCH_BYTES_MAX;
/// Bytes of one write to the WAL that bypasses the page cache. A larger batch takes several.
pub const WAL_DIRECT_WRITE_BYTES_MAX: usize = 1024 * 1024;
/// Largest append to the WAL after which zeros are written ahead. Larger ones would gain little, and
/// write every block twice.
pub const WAL_ZEROED_APPEND_BYTES_MAX: usize = 16 * 1024;
/// Zeros that are written ahead at once. An append may have to wait for them.
pub const WAL_ZEROED_AHEAD_BYTES: usize = 128 * 1024;
/// Largest single WAL record that the reader accepts.
pub const WAL_RECORD_BYTES_MAX: u64 = 1 << 30;
/// Largest damaged end of the WAL that is examined; many times the size of a batch.
pub const WAL_TAIL_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// Bytes after the end of the WAL that a start fills with zeros: the size of a large batch.
pub const WAL_ZEROED_BYTES: u64 = 8 * 1024 * 1024;
/// Largest Raft term that the WAL accepts: an election every millisecond for 34 years. Member ids
/// are random 64-bit numbers, so a member id in the place of a term is detected.
pub const TERM_MAX: u64 = 1 << 40;
/// Largest Raft index that the WAL accepts: a billion entries a second for two years.
pub const INDEX_MAX: u64 = 1 << 56;

/// Hashes of past compactions that are kept.
pub const COMPACTION_HASHES_MAX: usize = 10;
/// Learners in a cluster (`--max-learners`).
pub const LEARNERS_MAX: usize = 1;
/// Largest lease time-to-live, in seconds.
pub const LEASE_TTL_SECONDS_MAX: i64 = 9_000_000_000;

/// Bytes of spans that wait for the collector; further ones are lost. They go in one request, and
/// collectors take 4 MiB.
pub const SPANS_WAITING_BYTES_MAX: usize = 3 * 1024 * 1024;
/// Bytes of spans that are sent without waiting for more.
pub const SPANS_SENT_BYTES: usize = 512 * 1024;
/// Traced calls that are encoded together. For one call in a hundred the encoder is in no cache, which
/// makes it several times as slow.
pub const SPANS_GROUP_CALLS: usize = 128;
/// A traced call with a longer request does not wait for its group, which would keep it in memory.
pub const SPANS_GROUPED_REQUEST_BYTES_MAX: usize = 16 * 1024;
/// Bytes of a key that a span shows.
pub const TRACED_KEY_BYTES_MAX: usize = 1_024;

/// Watches on one stream.
pub const WATCHES_PER_STREAM_MAX: usize = 1_000_000;
/// Responses with events that wait on one watch stream, in addition to two for each of its watches.
/// Beyond that, only the first missing revision is kept for each watch.
pub const WATCH_CHANGES_WAITING_MAX: usize = 1_024;
/// Responses to requests on a watch stream that can wait before the next request is read.
pub const WATCH_RESPONSES_WAITING_MAX: usize = 64;
/// Revisions in one response to a watch that is catching up.
pub const WATCH_RESPONSE_REVISIONS_MAX: usize = 1_000;
/// Size of the events at which a response to a watch that is catching up ends.
pub const WATCH_RESPONSE_BYTES: usize = 512 * 1024;
/// Events whose previous values are looked up and read together.
pub const WATCH_GROUP_EVENTS: usize = 32;
/// Bytes of several revisions that a watch gets in one response while changes are routed to it.
pub const WATCH_RUN_BYTES_MAX: usize = 64 * 1024;
/// Responses with events that wait on a watch stream, from which on the next changes of a watch are
/// added to its last one. Up to here etcd, too, keeps the order among the watches of a stream.
pub const WATCH_BACKLOG_CHANGES_MIN: usize = 128;
/// Revisions by which a stream may be behind for that. Further back, watches read the history in steps,
/// which streams share.
pub const WATCH_BACKLOG_REVISIONS_MAX: i64 = 16_384;
/// Places in the history that are added to one waiting response.
pub const WATCH_BACKLOG_PLACES_MAX: usize = 32;
/// Changes that a watch examines in one step while it catches up.
pub const WATCH_STEP_CHANGES: usize = 10_000;
/// Watchers that a stream removes or notifies before the applier may route changes again. A stream with more
/// is closed on a thread that may be busy for long.
pub const WATCH_STEP_WATCHERS: usize = 256;
/// Watchers of a stream that get their changes under one lock of its inbox, for which the stream may wait.
pub const WATCH_ROUTED_PER_LOCK_MAX: usize = 64;
/// Places for watchers that are made at once, from which on the applier leaves routing to the router. Fewer cost
/// it less than to wake that,
pub const WATCH_COSTLY_PLACES_MIN: u64 = 256;
/// and for how long after the last time.
pub const WATCH_ROUTER_TURN_MS: u64 = 1_000;
/// Revisions that wait for the router. Beyond that the applier routes them,
pub const WATCH_UNROUTED_REVISIONS_MAX: i64 = 2_048;
/// or beyond so many views, of which one more is kept after each flush, compaction or change of rights.
pub const WATCH_UNROUTED_VIEWS_MAX: usize = 8;
/// Steps of watches that catch up which are kept for other watches of the same keys.
pub const WATCH_KEPT_STEPS_MAX: usize = 32;
/// Bytes of the events of such a step. Only a large revision makes one larger, and then it is not kept.
pub const WATCH_KEPT_STEP_BYTES_MAX: usize = 2 * WATCH_RESPONSE_BYTES;
/// Revisions that a watch may still miss when it rejoins the live watches.
pub const WATCH_GAP_REVISIONS_MAX: i64 = 128;
/// Time after which the waiting changes of a watch stream that reads nothing are dropped; a
/// revision is kept for each watch instead.
pub const WATCH_UNREAD_MS: u64 = 3_000;
/// Time without events after which a watch gets a progress notification
/// (`--watch-progress-notify-interval`).
pub const WATCH_PROGRESS_INTERVAL_MS: u64 = 600_000;
/// Revokes of expired leases that are proposed and not applied; a put may have to wait for all of
/// them.
pub const LEASE_REVOKES_IN_FLIGHT_MAX: usize = 512;
/// Leases in one checkpoint entry.
pub const LEASE_CHECKPOINTS_PER_ENTRY_MAX: usize = 1_000;
/// Leases whose remaining time is checkpointed in one tick; the others follow later.
pub const LEASE_CHECKPOINTS_PER_TICK_MAX: usize = 10_000;
/// Renewals of one stream that run at once, and that one member requests from another at once.
pub const LEASE_RENEWALS_TOGETHER_MAX: usize = 4_096;
/// How long renewals wait for the response to the last request before they are forwarded in the next.
pub const LEASE_RENEWALS_GATHER_MS: u64 = 20;
/// How long streams wait for the response to such a shared request before each also asks by itself.
pub const LEASE_RENEWALS_SHARED_MS: u64 = 500;
/// Renewals that one member requests from another in parallel if that member accepts only one in a
/// request, as etcd does.
pub const LEASE_RENEWALS_APART_MAX: usize = 16;
/// Renewals and queries that wait for a lease to end, for a leader or for applied entries.
pub const LEASE_WAITS_MAX: usize = 65_536;

/// Keys in the first message of a RangeStream.
pub const RANGE_STREAM_FIRST_CHUNK_KEYS: usize = 10;

/// Largest request that the client sends (etcdctl's `--max-request-bytes` 0).
pub const CLIENT_SEND_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Largest response that the client accepts (etcdctl's `--max-recv-bytes` 0).
pub const CLIENT_RECEIVE_BYTES_MAX: usize = (1 << 31) - 1;
/// Attempts of the client for one call.
pub const CLIENT_ATTEMPTS_MAX: u32 = 100;
/// Wait of the client between two rounds of attempts.
pub const CLIENT_RETRY_WAIT_MS: u64 = 25;
/// Time that the client allows for a connection, up to the server's first byte.
pub const CLIENT_CONNECT_TIMEOUT_MS: u64 = 20_000;
/// Largest response of a name server over UDP; larger ones come over TCP.
pub const DNS_UDP_BYTES_MAX: usize = 1_232;
/// Bytes of `/etc/resolv.conf` that are read.
pub const RESOLVER_FILE_BYTES_MAX: u64 = 1024 * 1024;
/// Longest wait of the client between two attempts to connect to one endpoint.
pub const CLIENT_CONNECT_WAIT_MS_MAX: u64 = 5_000;
/// Bytes that a server may send on one connection before the client has read them. Unread small
/// messages may take half as much memory in addition to their bytes, by the rules of the library,
/// and a stream, which may have 2 MiB in flight, must be able to be full of them.
pub const CLIENT_CONNECTION_WINDOW_BYTES: u32 = 64 * 1024 * 1024;
/// Bytes of updates that a watch of the client keeps for a caller that does not read. Beyond that
/// the watch is cancelled on the server, and continued where it stopped once half of them are read.
pub const CLIENT_WATCH_BUFFER_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Watches on one stream of the client that were requested and not confirmed by the server yet.
pub const CLIENT_WATCH_CREATES_MAX: usize = 64;
/// Requests on a stream of the client that are not written yet.
pub const CLIENT_STREAM_QUEUE_MAX: usize = 64;
/// First wait of the client before it opens a broken stream again.
pub const CLIENT_STREAM_WAIT_MS: u64 = 50;
/// Longest wait of the client before it opens a broken stream again.
pub const CLIENT_STREAM_WAIT_MS_MAX: u64 = 5_000;
/// Time that the client allows for the first renewal of a lease whose time to live it does not
/// know.
pub const CLIENT_KEEP_ALIVE_FIRST_MS: u64 = 5_000;
/// Responses of one lease's keep-alive that the client keeps for a caller that does not read. Later
/// ones are dropped; the lease is still renewed.
pub const CLIENT_KEEP_ALIVE_RESPONSES_MAX: usize = 16;

/// Time without renewals after which the client closes the stream for those that callers ask for.
pub const CLIENT_RENEWALS_IDLE_MS: u64 = 10_000;
/// Time without a leader on any endpoint after which the client reports that there is none.
pub const CLIENT_LEADER_LOST_MS: u64 = 3_000;
/// Largest page that the client fetches by HTTP, such as the metrics of a member.
pub const CLIENT_PAGE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Time for such a page.
pub const CLIENT_PAGE_TIMEOUT_MS: u64 = 10_000;

/// Largest request to the reflection service of gRPC, which has only a name.
pub const REFLECTION_REQUEST_BYTES_MAX: usize = 4 * 1024;

/// Bytes of an HTTP request's body that are received although nobody reads them, as in Go.
pub const HTTP_DISCARDED_BYTES_MAX: usize = 256 * 1024;
/// Time for which the end of an HTTP/2 response waits for the rest of such a body.
pub const HTTP_DISCARD_MS: u64 = 1_000;
/// Bytes of a JSON request for each byte of the largest message: base64 needs a third more, and there
/// may be names and spaces.
pub const JSON_BYTES_PER_MESSAGE_BYTE: usize = 2;
/// Bytes of a JSON response that are translated before the client has taken them.
pub const JSON_UNSENT_BYTES: usize = 64 * 1024;
/// Bytes of longer messages that all JSON streams hold, so that each is sent as one HTTP chunk.
pub const JSON_LINES_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Lists and objects inside one another in a JSON request, as in Go.
pub const JSON_SYNTAX_DEPTH_MAX: usize = 10_000;
/// Messages inside one another in a JSON request or response: more than the deepest transaction has,
/// which are two for each of its 128 levels.
pub const JSON_MESSAGE_DEPTH_MAX: usize = 300;

/// Streams that one client connection may have open (`--max-concurrent-streams` lowers it).
pub const STREAMS_PER_CONNECTION_MAX: u32 = 100_000;
/// Bytes of responses that one client connection may leave unread before its next requests wait.
pub const CONNECTION_UNSENT_BYTES_MAX: usize = 32 * 1024 * 1024;
/// A stream that has queued more than this waits for its client before it sends another message.
pub const STREAM_QUEUED_BYTES_MAX: usize = 16 * 1024;
/// Bytes of incomplete requests on one client connection.
pub const CONNECTION_PARTIAL_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Bytes that a client may send on one stream before the server has read them.
pub const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;
/// Bytes that a client may send on one connection before the server has read them.
pub const CONNECTION_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
/// Bytes that are read from a connection before its calls run.
pub const CONNECTION_TURN_BYTES: usize = 64 * 1024;
/// Bytes that the socket of a client's connection takes beyond those that it can send at once.
pub const SOCKET_UNSENT_BYTES: u32 = 128 * 1024;
/// Bytes of frames that wait for the socket of a connection before further responses are queued.
pub const CONNECTION_FRAMED_BYTES: usize = 256 * 1024;
/// The same with the acknowledgements and resets that a client leaves unread, before nothing more is
/// read from it.
pub const CONNECTION_CONTROL_BYTES_MAX: usize = 4 * 1024 * 1024;
/// DATA frames of one connection that neither have data nor end their stream.
pub const CONNECTION_EMPTY_FRAMES_MAX: usize = 100;
/// Frames that the header fields of a request may be spread over.
pub const REQUEST_HEADER_FRAMES_MAX: usize = 80;
/// Largest header list of a request; a larger one gets status 431.
pub const REQUEST_HEADER_BYTES_MAX: u32 = 1024 * 1024;
/// Responses above this size are encoded and sent in pieces of about this size.
pub const RESPONSE_PIECE_BYTES: usize = 64 * 1024;
/// Bytes that a bidirectional stream collects before it sends them and yields to the other streams
/// of its connection.
pub const STREAM_TURN_BYTES: usize = 16 * 1024;
/// Messages that such a stream receives or sends before it yields.
pub const STREAM_TURN_MESSAGES: usize = 256;
/// Different `client-api-version` values that are counted separately; later ones are counted
/// together.
pub const CLIENT_VERSIONS_MAX: usize = 64;
/// Descriptors for which the kernel's table has room from the start, at 8 bytes each. It can grow further.
pub const DESCRIPTOR_TABLE_ENTRIES: u64 = 32 * 1024;
/// File descriptors reserved for the member itself; the store and client connections share the rest.
pub const DESCRIPTORS_RESERVED: u64 = 150;
/// Bytes of the quota for which the store gets a descriptor: half a file, since old and new files are
/// open together while a snapshot is sent or received.
pub const DESCRIPTOR_QUOTA_BYTES: u64 = STORE_FLUSH_BYTES / 2;
/// At most one in so many descriptors is reserved for the store.
pub const DESCRIPTORS_STORE_SHARE: u64 = 4;
/// Connections of each listener beyond those that all share; part of [`DESCRIPTORS_RESERVED`].
pub const LISTENER_OWN_CONNECTIONS: usize = 8;
/// Time after which a full listener is logged again.
pub const CONNECTIONS_LOG_AGAIN_SECONDS: u64 = 30;
/// Time for a new connection to send its protocol preface.
pub const CONNECTION_PREFACE_SECONDS: u64 = 120;
/// Time for an HTTP/1.1 request's headers to arrive.
pub const HTTP_HEADER_SECONDS: u64 = 300;
/// Time for a TLS handshake, as in etcd.
pub const TLS_HANDSHAKE_SECONDS: u64 = 10;
/// Time for a rejected caller to read the reason and to close the connection.
pub const TLS_REFUSED_SECONDS: u64 = 1;
/// Bytes that it may have sent meanwhile.
pub const TLS_REFUSED_BYTES_MAX: u64 = 1024 * 1024;
/// Largest file of certificates, keys or revoked certificates that is read.
pub const TLS_FILE_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Time for calls to finish after the process was asked to stop; the remaining ones are cancelled.
pub const DRAIN_MS: u64 = 2_000;
/// Time for a leadership transfer, before anything else stops.
pub const LEADERSHIP_TRANSFER_MS: u64 = 5_000;
/// Time for the member to stop after that; then the process ends in any case.
pub const STOP_MS: u64 = 2_500;

/// Responses of a range up to about this size are built at once; longer ones are never held in
/// memory, but read and sent in pieces.
pub const RANGE_WHOLE_BYTES: usize = 64 * 1024;
/// Bytes of such a piece, unless one key-value is larger.
pub const RANGE_PIECE_BYTES: usize = 64 * 1024;
/// Key-values in such a piece.
pub const RANGE_PIECE_KEYS: usize = 512;
/// Index entries that a range examines before it yields to other tasks.
pub const RANGE_STEP_ENTRIES: usize = 1_024;
/// Bytes of values that are compared at once to order a range by value; 16 bytes of each value if
/// that is more.
pub const RANGE_SORT_BYTES: usize = 8 * 1024 * 1024;
/// Ranges that are sorted by something other than their keys at the same time.
pub const RANGE_SORTS_MAX: usize = 2;
/// Bytes that responses hold while they wait for their clients, of all together. Beyond that they keep nothing
/// that can be read again.
pub const READ_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Reads that wait for the medium at the same time; further ones wait for these.
pub const COLD_READS_MAX: usize = 16;
/// Further reads that they begin meanwhile, all together, so that the medium works on several at once.
pub const OVERLAPPED_READS_MAX: usize = 16;
/// Bytes of the copies of records that are read again and again,
pub const HOT_BYTES_MAX: usize = 32 * 1024 * 1024;
/// of one of them (a longer one takes more time to send than to read),
pub const HOT_RECORD_BYTES_MAX: usize = 8 * 1024;
/// and the records whose last read is remembered, at 8 bytes each.
pub const HOT_RECORDS_MAX: usize = 256 * 1024;
/// Files that wait to be closed in the background; further ones are closed at once.
pub const FILES_CLOSING_MAX: usize = 1_024;
/// Bytes of records that the store collects in one buffer.
pub const STORE_SEGMENT_BYTES: usize = 1024 * 1024;
/// Such buffers that are kept to be used again,
pub const STORE_BUFFERS_KEPT_MAX: usize = 192;
/// and for how long while they are free.
pub const STORE_BUFFER_KEPT_MS: u64 = 3_000;
/// Bytes of applied entries that are only in memory before they are flushed to files, or twice the
/// bytes of the small tables, if that is more.
pub const STORE_FLUSH_BYTES: u64 = 8 * 1024 * 1024;
/// Bytes of entries that are not flushed, from which on puts and transactions wait for the store.
pub const STORE_LAG_BYTES: u64 = 128 * 1024 * 1024;
/// Such bytes from which on the log waits too, for as long as it takes.
pub const STORE_LAG_BYTES_MAX: u64 = 512 * 1024 * 1024;
/// Bytes of the files that one rewrite replaces.
pub const STORE_REWRITE_BYTES_MAX: u64 = 128 * 1024 * 1024;
/// Bytes that are written to a file of the store before they are synced. On some file systems,
/// syncs of the WAL wait for the un-synced data of other files.
pub const STORE_UNSYNCED_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// The preload after a start and a received snapshot put at most `--preload-bytes` into the page cache, and
/// at most one in so many bytes of the available memory.
pub const PRELOAD_MEMORY_SHARE: u64 = 2;
/// Bytes that are loaded at a time. A sync of the WAL may wait for them.
pub const PRELOAD_STEP_BYTES: u64 = 512 * 1024;
/// Bytes that the scrub reads from the medium per second.
pub const STORE_SCRUB_BYTES_PER_SECOND: u64 = 4 * 1024 * 1024;
/// Bytes that the scrub reads at a time.
pub const STORE_SCRUB_STEP_BYTES: usize = 256 * 1024;
/// Time from the end of one scrub of all files to the start of the next.
pub const STORE_SCRUB_PAUSE_MS: u64 = 3_600_000;
/// Damaged records of one file that are listed; beyond that the whole file counts as damaged.
pub const STORE_DAMAGES_PER_FILE_MAX: usize = 1_000;
/// Time after which a Defragment returns although more space could be freed.
pub const DEFRAGMENT_MS: u64 = 30_000;
/// Free space of the file system below which writes are rejected, in addition to the size of the
/// next flush: the next segment of the WAL. An eighth of a small file system.
pub const SPACE_RESERVE_BYTES: u64 = WAL_SEGMENT_BYTES;
/// Size of the ballast file, which is removed when there is no space left, in addition to the size
/// of a flush. An eighth of a small file system.
pub const BALLAST_BYTES: u64 = 16 * 1024 * 1024;
/// Free space above which old indexes and segments of the WAL are freed in the background: far above the
/// reserve.
pub const SPACE_AMPLE_BYTES: u64 = 2 * 1024 * 1024 * 1024;
/// The reserve and the ballast each take at most one part in so many of a file system.
pub const SPACE_PARTS_MIN: u64 = 8;
/// Longest interval between checks of the free space.
pub const SPACE_LOOK_MS: u64 = 1_000;
/// Shortest interval between these checks, however little is left.
pub const SPACE_LOOK_MS_MIN: u64 = 10;
/// Bytes that a fast disk can write in a millisecond: the next check comes before the free space
/// can be used up.
pub const SPACE_TAKEN_PER_MS_MAX: u64 = 1024 * 1024;
/// Records that a start may have to add to the stored index; a quarter of the index if that is
/// more.
pub const STORE_RECORDS_BEHIND_INDEX_MIN: u64 = 100_000;
/// Bytes of such records for each entry of the index, about four times what the index takes in its
/// file. Reading long records would otherwise be most of a start.
pub const STORE_BYTES_BEHIND_INDEX_PER_ENTRY: u64 = 64;
/// Bytes of long records after which the index is written although they are few,
pub const STORE_BYTES_BEHIND_INDEX_MIN: u64 = 64 * 1024 * 1024;
/// and for each byte of its last file, so that it adds little to what is written.
pub const STORE_BYTES_BEHIND_INDEX_PER_BYTE: u64 = 16;
/// Records behind the index from which on a member writes it when it stops,
pub const STOP_RECORDS_BEHIND_INDEX_MIN: u64 = 10_000;
/// unless it has more entries than this,
pub const STOP_INDEX_ENTRIES_MAX: u64 = 2_500_000;
/// or its last file more bytes: then it may not be written within [`STOP_MS`].
pub const STOP_INDEX_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Mean bytes of the records of a segment from which on it gets a hint file,
pub const STORE_HINTED_RECORD_BYTES_MIN: usize = 512;
/// if the segment has so many bytes for each of that file.
pub const STORE_BYTES_PER_HINT_BYTE_MIN: u64 = 4;
/// Threads that decode the store at a start. More would wait for the one that joins their results.
pub const START_THREADS_MAX: usize = 8;
/// Pieces of work, each of about a millisecond, for which such a thread is started.
pub const START_JOBS_PER_HELPER: usize = 32;
/// Parts in which a start sorts the records behind the index. Each thread holds the keys of one, uncompressed.
pub const START_RUNS_MAX: usize = 32;
/// Largest manifest of a store that the reader accepts.
pub const STORE_MANIFEST_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Target size of a chunk of a checkpoint.
pub const CHECKPOINT_CHUNK_BYTES: usize = 256 * 1024;
/// Largest chunk of a checkpoint: one that holds the largest record.
pub const CHECKPOINT_CHUNK_BYTES_MAX: usize = 1 << 30;

/// Bytes of a snapshot in one message to a client, as in etcd.
pub const SNAPSHOT_BLOB_BYTES: usize = 32 * 1024;
/// Bytes of such messages that are sent before other calls of the connection get a turn.
pub const SNAPSHOT_TURN_BYTES: usize = 4 * SNAPSHOT_BLOB_BYTES;
/// Bytes of a snapshot that are produced in one step.
pub const SNAPSHOT_STEP_BYTES: usize = 8 * SNAPSHOT_BLOB_BYTES;
/// Such pieces that wait to be sent to a client.
pub const SNAPSHOT_STEPS_WAITING_MAX: usize = 2;
/// Bytes of a saved snapshot that are written at once.
pub const SNAPSHOT_SAVE_STEP_BYTES: u64 = 512 * 1024;
/// Messages of a saved snapshot that wait to be written.
pub const SNAPSHOT_SAVE_BLOBS_MAX: usize = 16;
/// The newest values of a received snapshot that are left in the page cache. All of a large one would
/// push out everything else that the machine uses.
pub const SNAPSHOT_CACHED_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// Values of a snapshot that stay in memory once its disk takes no more, in the hope that there is space
/// by the time of its flush. A snapshot that needs more is given up.
pub const SNAPSHOT_UNWRITTEN_BYTES_MAX: u64 = 128 * 1024 * 1024;
/// Bytes of a received snapshot that are written between two looks at the free space.
pub const SNAPSHOT_SPACE_STEP_BYTES: u64 = 4 * 1024 * 1024;
/// Snapshots that are sent at once; further ones wait. Each keeps the view that it sends alive.
pub const SNAPSHOTS_MAX: usize = 4;
/// Time after which a snapshot is broken off if its client reads nothing.
pub const SNAPSHOT_UNREAD_MS: u64 = 300_000;

/// Largest page of a bbolt file, overflow included, that the reader accepts: one with the largest
/// record and its neighbours.
pub const BOLT_PAGE_BYTES_MAX: usize = 1 << 30;
/// Pages from the root of a bucket to an entry, and nested buckets, in a bbolt file. The tree of a
/// billion entries has 8 levels.
pub const BOLT_DEPTH_MAX: usize = 32;
/// Depth of nested parts of an object of Kubernetes that is decoded.
pub const KUBERNETES_DEPTH_MAX: usize = 100;
/// Errors in a bbolt file after which its check stops.
pub const BOLT_ERRORS_MAX: usize = 1_000;

/// Directories, users and clients whose requests are counted, of each kind.
pub const ACTIVITY_NAMES_MAX: usize = 256;
/// Bytes at the beginning of a key that count for its directory then.
pub const ACTIVITY_NAME_BYTES_MAX: usize = 256;
/// Parts of a key that make a directory, in counts of requests and bytes.
pub const DIRECTORY_DEPTH_MAX: usize = 4;
/// Length of the lists in a response about activity.
pub const TOP_ENTRIES_MAX: usize = 1_000;
/// Slow calls that a member remembers.
pub const SLOW_CALLS_MAX: usize = 200;
/// Bytes of the description of a slow call that is remembered.
pub const SLOW_CALL_TEXT_BYTES_MAX: usize = 1024;
/// Time for a peer to report its status.
pub const PEER_REPORT_MS: u64 = 2_000;

/// Steps of browsing that run at the same time; further ones wait for these.
pub const BROWSE_STEPS_MAX: usize = 4;
/// The work of one step of browsing, in visited keys. Seeks and values count as several.
pub const BROWSE_STEP_KEYS: usize = 128 * 1024;
/// Children, matches, revisions or changes in one response.
pub const BROWSE_PAGE_ITEMS_MAX: usize = 1_000;
/// Bytes of keys after which such a response is full.
pub const BROWSE_PAGE_BYTES: usize = 1024 * 1024;
/// Marks in the outline of a branch.
pub const OUTLINE_MARKS_MAX: usize = 4_096;
/// Bytes of the separator of a tree of keys.
pub const SEPARATOR_BYTES_MAX: usize = 64;
/// Bytes of the pattern of a search.
pub const SEARCH_PATTERN_BYTES_MAX: usize = 1024;
/// Bytes of a compiled pattern, which bound the work for each byte that is searched.
pub const SEARCH_PROGRAM_BYTES_MAX: usize = 1024 * 1024;
/// Bytes of a match that are shown, and of the text on each side of it.
pub const SEARCH_EXCERPT_BYTES: usize = 48;
/// Seconds for which the revision of each second is remembered.
pub const TIMELINE_SECONDS: i64 = 600;
/// Earlier minutes with a write whose revision is remembered: a week of them.
pub const TIMELINE_MINUTES_MAX: usize = 7 * 24 * 60;

/// Addresses whose logins are queued, and whose wrong passwords are remembered.
pub const FAILING_ADDRESSES_MAX: usize = 10_000;
/// Passwords from one address that is slowed down that wait to be checked; further ones are rejected.
pub const FAILED_LOGINS_WAITING_MAX: usize = 100;
/// Passwords that wait to be hashed, and those of one address that wait before them; further ones are rejected.
pub const PASSWORDS_WAITING_MAX: usize = 10_000;
/// Results of password checks that are remembered.
pub const PASSWORDS_CHECKED_MAX: usize = 20_000;
/// Signed tokens that are remembered as valid, and as many as invalid.
pub const JWT_REMEMBERED_MAX: usize = 10_000;
/// Length of the longest token that is remembered; longer ones are verified for each call. One with
/// an RSA key of 4,096 bits has 800 bytes.
pub const JWT_REMEMBERED_LEN_MAX: usize = 2_048;

/// Largest configuration file.
pub const CONFIG_FILE_BYTES_MAX: usize = 1024 * 1024;
/// Values in a configuration file, counted after its aliases are expanded.
pub const CONFIG_FILE_VALUES_MAX: usize = 10_000;
/// Text in a configuration file, counted after its aliases are expanded.
pub const CONFIG_FILE_TEXT_BYTES_MAX: usize = 4 * CONFIG_FILE_BYTES_MAX;
/// Nesting depth of lists and maps in a configuration file.
pub const CONFIG_FILE_DEPTH_MAX: usize = 32;

/// Messages in flight in a simulated cluster of consensus cores; further ones are dropped.
pub const RAFT_WORLD_MESSAGES_MAX: usize = 10_000;

/// Steps that the checker of a history takes back before it gives up.
pub const CHECK_STEPS_BACK_MAX: usize = 100_000;
/// Configurations that the checker of a history remembers (32 bytes each) before it gives up.
pub const CHECK_CONFIGURATIONS_MAX: usize = 8_000_000;

/// Members of a local cluster (`tenet up`): each is named by one digit.
pub const UP_MEMBERS_MAX: usize = 9;
/// Commands of a person or a script that wait for the supervisor of the cluster.
pub const UP_COMMANDS_MAX: usize = 16;

/// Actions in a session of the lab.
pub const LAB_ACTIONS_MAX: usize = 1_000;
/// Virtual time of a session of the lab.
pub const LAB_END_MS_MAX: u64 = 600_000;
/// Events of a run; a run that reaches this number ends there.
pub const LAB_EVENTS_MAX: usize = 20_000;
/// Log entries and keys in the events of a run; the run ends there as well.
pub const LAB_CELLS_MAX: usize = 200_000;
/// Steps of the random simulator that are shown at once.
pub const LAB_WORLD_STEPS_MAX: u64 = 20_000;
/// Runs of the lab that a server computes at once, each in its own process.
pub const LAB_RUNS_MAX: usize = 2;
/// Runs that wait for one of these processes; further ones are rejected.
pub const LAB_RUNS_WAITING_MAX: usize = 64;
/// Time limit for computing a run.
pub const LAB_RUN_SECONDS: u64 = 10;
/// Connections to the lab when it runs without a server.
pub const LAB_CONNECTIONS_MAX: usize = 100;
/// Bytes of a request to the lab.
pub const LAB_INPUT_BYTES_MAX: usize = 256 * 1024;
/// Bytes of a key or a value in the lab.
pub const LAB_TEXT_BYTES_MAX: usize = 64;

/// Callers with a token of their own for which a proxy keeps a client.
pub const PROXY_TOKENS_MAX: usize = 4_096;
/// Watches of one stream to a proxy that are being created.
pub const PROXY_WATCH_CREATES_MAX: usize = 64;
/// Events of a watched range that a proxy keeps for watchers that resume.
pub const PROXY_EVENTS_KEPT_BYTES: usize = 64 * 1024;
/// Events of a watched range that a proxy keeps for watchers that have not read them yet.
pub const PROXY_EVENTS_BYTES_MAX: usize = 8 * 1024 * 1024;
/// How long a proxy then waits for these watchers. Later they read the events from the cluster again.
pub const PROXY_SLOW_WATCHER_MS: u64 = 100;
/// Time for the read of a proxy's health check.
pub const PROXY_HEALTH_READ_MS: u64 = 1_000;
/// Time for the watch of a proxy's health check.
pub const PROXY_HEALTH_WATCH_MS: u64 = 3_000;
/// Pause before a proxy registers itself again, or looks for other proxies again.
pub const PROXY_REGISTER_WAIT_MS: u64 = 1_000;
/// Largest request to a proxy, as in etcd's, which has the default of gRPC.
pub const PROXY_REQUEST_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Time between two checks of a proxy whether the cluster has a leader.
pub const PROXY_LEADER_CHECK_MS: u64 = 100;

/// Entries of the audit log that wait to be written.
pub const AUDIT_ENTRIES_WAITING_MAX: usize = 10_000;

/// Bytes of a request to change the level of the log.
pub const LOG_LEVEL_BYTES_MAX: usize = 1024;

/// The call stacks that a profile of the memory tells apart.
pub const HEAP_STACKS_MAX: usize = 16_384;

/// The frames of a call stack in a profile of the memory.
pub const HEAP_STACK_FRAMES_MAX: usize = 64;

/// The longest profile.
pub const PROFILE_SECONDS_MAX: u64 = 600;
