//! The node API, which the transports call.
//!
//! A write is checked and encoded on the calling task, queued for the consensus thread, and
//! awaited. A read runs on the calling task, on one published view. A linearizable read first waits
//! until the consensus actor confirms that the view is recent enough; a sole voter can skip this.

mod start;

pub use start::{Opened, open, start};

use crate::auth::Denials;
use crate::membership::PeerTransport;
use crate::reads::{ColdReads, KeptViews, Watches};
use crate::snapshot::SnapshotPermits;
use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use tenet_base::{Clock as _, MemberId, Revision, limits};
use tenet_datadir::DataDir;
use tenet_disk::{Pacer, Roots};
use tenet_member::{
    ApplyInput, AuthInfo, Frontend, Input, Lessor, Outcome, Progress, Receiver, Tokens,
    WatchCounts, WatchHub, Write,
};
use tenet_mvcc::{DirectorySize, View};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    AlarmMember, AlarmRequest, AlarmResponse, CompactionRequest, CompactionResponse,
    MemberListRequest, MemberListResponse, PutRequest, PutResponse, RangeRequest, RangeResponse,
    ResponseHeader,
};
use tenet_runtime::{Answered, Mailboxes, Metrics, TaskWaiter, Threads};
use tenet_state::{Authorized, Member, ReadFailure, Response, check_range};
use tenet_store::ReadMode;
use tokio::sync::watch;

/// The etcd release whose surface this is.
pub const ETCD_VERSION: &str = "3.7.5";
/// The cluster and storage version of that release.
pub const ETCD_CLUSTER_VERSION: &str = "3.7.0";

/// A handle on a running member; cheap to clone.
#[derive(Clone)]
pub struct Node(Arc<Inner>);

struct Inner {
    frontend: Frontend,
    watches: WatchHub,
    lessor: Arc<Lessor<TaskWaiter>>,
    tokens: Arc<Tokens>,
    denials: Denials,
    threads: Threads,
    transport: OnceLock<Arc<dyn PeerTransport>>,
    cold_reads: ColdReads,
    browsing: ColdReads,
    kept_views: Arc<KeptViews>,
    sorts: ColdReads,
    quota_bytes_shown: i64,
    receiver: Receiver,
    directory: DataDir,
    pacer: Pacer,
    preload_bytes: u64,
    strict_reconfiguration: bool,
    election_timeout: Duration,
    is_newcomer: bool,
    /// Why this member does not take part in its cluster yet, if so.
    held_back: Mutex<Option<String>>,
    snapshot_permits: SnapshotPermits,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node")
            .field("identity", &self.0.frontend.identity())
            .finish()
    }
}

impl Node {
    /// Reads keys.
    ///
    /// # Errors
    /// As etcd's Range.
    pub async fn range(
        &self,
        request: RangeRequest,
        who: &AuthInfo,
    ) -> Result<RangeResponse, ApiError> {
        check_range(&request)?;
        if !request.serializable {
            self.read_barrier().await?;
        }
        let view = self.readable(&request, who)?;
        let begin = Instant::now();
        let cached = self.0.frontend.range_cached(&view, &request);
        let result = match cached.map_err(read_error) {
            Ok(None) => Box::pin(self.range_cold(view, request)).await,
            Ok(Some(response)) => Ok(response),
            Err(error) => Err(error),
        };
        self.0.threads.metrics.read(result.is_ok(), begin);
        result
    }

    /// A range whose values have to be read from the medium, on a thread that may block.
    async fn range_cold(
        &self,
        view: Arc<View>,
        request: RangeRequest,
    ) -> Result<RangeResponse, ApiError> {
        let node = self.clone();
        let read = move |response: &mut RangeResponse, mode| {
            let found = match mode {
                ReadMode::Cached => node.0.frontend.range_cached(&view, &request)?,
                ReadMode::Blocking => Some(node.0.frontend.range_in(&view, &request)?),
            };
            Ok(found.map(|found| *response = found).is_some())
        };
        let cold = self.0.cold_reads.read_cold(RangeResponse::default(), read);
        cold.await
    }

    /// Opens a session for one stream of watches.
    #[must_use]
    pub fn watch(&self) -> Watches {
        Watches::new(self.0.watches.open(), self.clone())
    }

    /// The numbers of watches.
    #[must_use]
    pub fn watch_counts(&self) -> WatchCounts {
        self.0.watches.counts()
    }

    /// The first key of each open watch.
    #[must_use]
    pub fn watched_keys(&self) -> Vec<Bytes> {
        self.0.watches.watched_keys()
    }

    /// Measures the largest directories of keys, on a thread that may be busy for long.
    ///
    /// # Errors
    /// If the member stops meanwhile.
    pub async fn directory_sizes(
        &self,
        depth: usize,
        max: usize,
    ) -> Result<Vec<DirectorySize>, ApiError> {
        let view = self.views().load();
        let measure = move || {
            view.keys(Authorized::internal())
                .directory_sizes(depth, max)
        };
        self.0.cold_reads.run(measure).await
    }

    /// Puts a key.
    ///
    /// # Errors
    /// As etcd's Put.
    pub fn put(
        &self,
        request: PutRequest,
        who: &AuthInfo,
    ) -> impl Future<Output = Result<PutResponse, ApiError>> {
        self.write_and(Write::Put(request), who, |response, _| match response {
            Response::Put(response) => response,
            other => unexpected(&other),
        })
    }

    /// Compacts the history. A physical compaction returns only once this member has freed the
    /// space.
    ///
    /// # Errors
    /// As etcd's Compact.
    pub async fn compact(
        &self,
        request: CompactionRequest,
    ) -> Result<CompactionResponse, ApiError> {
        match self.write_as_member(Write::Compact(request)).await? {
            Response::Compaction(response) => Ok(response),
            other => unexpected(&other),
        }
    }

    /// Receives the revisions at which automatic compactions are due (`--auto-compaction-retention`).
    /// The receiver requests them.
    #[must_use]
    pub fn due_compactions(&self) -> watch::Receiver<Revision> {
        self.0.threads.mailboxes.due_compactions()
    }

    /// Lists, raises or disarms alarms.
    ///
    /// # Errors
    /// As etcd's Alarm.
    pub async fn alarm(&self, request: AlarmRequest) -> Result<AlarmResponse, ApiError> {
        match self.write_as_member(Write::Alarm(request)).await? {
            Response::Alarm(response) => Ok(response),
            other => unexpected(&other),
        }
    }

    /// Waits until background work is done. Space of compacted revisions is freed continuously, so
    /// there is nothing else to defragment.
    ///
    /// # Errors
    /// If the member stops meanwhile.
    pub async fn defragment(&self) -> Result<(), ApiError> {
        let metrics = &self.0.threads.metrics;
        let (_running, begin) = (Arc::clone(&metrics.defragmenting), Instant::now());
        self.ask_applier(ApplyInput::Settle).await?;
        metrics.defragment.record(begin.elapsed());
        Ok(())
    }

    /// Why this member does not take part in its cluster yet, and what to do about it.
    pub fn held_back(&self) -> Option<String> {
        self.0.held_back.lock().clone()
    }

    /// Sets why this member does not take part in its cluster yet; `None` if it does.
    pub fn hold_back(&self, reason: Option<String>) {
        *self.0.held_back.lock() = reason;
    }

    /// The members of the cluster.
    ///
    /// # Errors
    /// If a linearizable list was requested and leadership cannot be confirmed.
    pub async fn member_list(
        &self,
        request: MemberListRequest,
    ) -> Result<MemberListResponse, ApiError> {
        if request.linearizable {
            self.read_barrier().await?;
        }
        let frontend = &self.0.frontend;
        let header = ResponseHeader {
            revision: 0,
            ..frontend.header()
        };
        Ok(MemberListResponse {
            header: Some(header),
            members: frontend
                .views()
                .load()
                .cluster
                .members
                .iter()
                .map(Into::into)
                .collect(),
        })
    }

    /// A header with this member's ids, the term and the newest revision.
    pub fn header(&self) -> ResponseHeader {
        self.0.frontend.header()
    }

    /// The leader, if one is known.
    pub fn leader(&self) -> Option<MemberId> {
        self.0.frontend.progress().leader()
    }

    /// Whether this member is the leader.
    pub fn is_leader(&self) -> bool {
        self.leader() == Some(self.identity().member)
    }

    /// Whether this member is a learner.
    pub fn is_learner(&self) -> bool {
        self.0.frontend.progress().is_learner()
    }

    /// The active alarms.
    pub fn alarms(&self) -> Vec<AlarmMember> {
        self.0.frontend.views().load().cluster.alarms.clone()
    }

    /// The ids of this member and its cluster.
    pub fn identity(&self) -> tenet_member::Identity {
        self.0.frontend.identity()
    }

    /// The metrics of this member.
    pub fn metrics(&self) -> &Metrics {
        &self.0.threads.metrics
    }

    /// The number of reads that hold a state for long: long responses and snapshots.
    #[must_use]
    pub fn open_reads(&self) -> usize {
        self.0.kept_views.count() + self.0.snapshot_permits.taken()
    }

    /// The indexes, term and role of the running member.
    pub fn progress(&self) -> &Progress {
        self.0.frontend.progress()
    }

    /// See [`Frontend::known_members`].
    #[must_use]
    pub fn known_members(&self) -> Vec<Member> {
        self.0.frontend.known_members()
    }

    /// Whether this member started without data and does not vote before [`Node::take_part`].
    #[must_use]
    pub fn is_newcomer(&self) -> bool {
        self.0.is_newcomer
    }

    pub(crate) fn receiver(&self) -> &Receiver {
        &self.0.receiver
    }

    pub(crate) fn pacer(&self) -> &Pacer {
        &self.0.pacer
    }

    pub(crate) fn roots(&self) -> &Roots {
        self.0.directory.roots()
    }

    pub(crate) fn preload_bytes(&self) -> u64 {
        self.0.preload_bytes
    }

    pub(crate) fn frontend(&self) -> &Frontend {
        &self.0.frontend
    }

    pub(crate) fn quota_bytes_shown(&self) -> i64 {
        self.0.quota_bytes_shown
    }

    pub(crate) fn next_id(&self) -> u64 {
        self.0.frontend.next_id()
    }

    /// Whether changes of members are rejected that could cost the cluster its quorum.
    pub(crate) fn strict_reconfiguration(&self) -> bool {
        self.0.strict_reconfiguration
    }

    /// The timeout of a request.
    pub(crate) fn request_timeout(&self) -> Duration {
        Duration::from_millis(limits::REQUEST_TIMEOUT_BASE_MS) + 2 * self.0.election_timeout
    }

    pub(crate) fn election_timeout(&self) -> Duration {
        self.0.election_timeout
    }

    /// The newest published view of the keys, for a read that goes on after its rights were
    /// checked.
    pub(crate) fn newest(&self) -> Arc<View> {
        let view = self.0.frontend.views().load();
        Arc::clone(view.keys(Authorized::internal()))
    }

    /// A header with `revision`.
    pub(crate) fn header_at(&self, revision: Revision) -> ResponseHeader {
        self.0.frontend.header_at(revision)
    }

    pub(crate) fn browsing(&self) -> &ColdReads {
        &self.0.browsing
    }

    pub(crate) fn cold_reads(&self) -> &ColdReads {
        &self.0.cold_reads
    }

    pub(crate) fn kept_views(&self) -> &Arc<KeptViews> {
        &self.0.kept_views
    }

    pub(crate) fn sorts(&self) -> &ColdReads {
        &self.0.sorts
    }

    pub(crate) fn request_bytes_max(&self) -> usize {
        self.0.frontend.limits().request_bytes_max
    }

    pub(crate) fn snapshot_permits(&self) -> &SnapshotPermits {
        &self.0.snapshot_permits
    }

    pub(crate) fn lessor(&self) -> &Lessor<TaskWaiter> {
        &self.0.lessor
    }

    pub(crate) fn denied_requests(&self) -> &Denials {
        &self.0.denials
    }

    pub(crate) fn tokens(&self) -> &Tokens {
        &self.0.tokens
    }

    /// The time on the clock of the lessor.
    pub(crate) fn now_ms(&self) -> u64 {
        self.0.threads.clock.monotonic_ms()
    }

    pub(crate) fn transport(&self) -> &OnceLock<Arc<dyn PeerTransport>> {
        &self.0.transport
    }

    /// How long a member has been connected; `None` if it is not.
    pub(crate) fn connected_for(&self, id: MemberId) -> Option<Duration> {
        self.0.transport.get()?.connected_for(id)
    }

    pub(crate) fn mailboxes(&self) -> &Mailboxes {
        &self.0.threads.mailboxes
    }

    /// The published state, for metrics.
    pub fn views(&self) -> &tenet_state::StateViews {
        self.0.frontend.views()
    }

    /// Resolves when the member has published its attributes and serves requests. Also when it
    /// cannot write, because the disk is full or an entry cannot be applied: then it serves reads.
    pub async fn ready(&self) {
        self.until(|now| now.is_published() || now.log_is_waiting() || now.is_stuck())
            .await;
    }

    /// Resolves when the member has applied what it knows to be committed now, or cannot.
    pub async fn replayed(&self) {
        let committed = self.progress().committed();
        self.until(|now| now.applied() >= committed || now.is_stuck())
            .await;
    }

    /// Resolves when the member has applied its log, and has no leader two election timeouts later.
    /// Never for a [newcomer](Node::is_newcomer), which has nothing to serve.
    pub async fn lacks_quorum(&self) {
        self.replayed().await;
        tokio::time::sleep(2 * self.election_timeout()).await;
        self.until(|now| now.leader().is_none() && !self.is_newcomer())
            .await;
    }

    /// Resolves when a condition holds that rarely has to be awaited, or when the member stops.
    pub(crate) async fn until(&self, holds: impl Fn(&Progress) -> bool) {
        while !holds(self.progress()) && !self.0.threads.mailboxes.is_stopping() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    }

    /// Stops the member: waiters get an error, and the threads end.
    pub async fn stop(&self) {
        self.0.threads.stop().await;
    }

    /// Waits until the newest published view has every write that was acknowledged before this
    /// call.
    pub(crate) fn read_barrier(&self) -> impl Future<Output = Result<(), ApiError>> {
        self.barrier(Input::Read)
    }

    pub(crate) async fn barrier(
        &self,
        read: impl FnOnce(TaskWaiter) -> Input<TaskWaiter>,
    ) -> Result<(), ApiError> {
        if self.0.frontend.progress().reads_alone() {
            return Ok(());
        }
        match self.ask(read).await {
            Ok(_) => Ok(()),
            Err(error) => {
                self.0.threads.metrics.read_indexes_failed.add(1);
                Err(error)
            }
        }
    }

    pub(crate) async fn ask(
        &self,
        make: impl FnOnce(TaskWaiter) -> Input<TaskWaiter>,
    ) -> Result<Outcome, ApiError> {
        self.send(make).result().await
    }

    /// Sends a request to the consensus thread. If the member stops, its result is [`ApiError::Stopped`].
    pub(crate) fn send(&self, make: impl FnOnce(TaskWaiter) -> Input<TaskWaiter>) -> Answered {
        let (waiter, answered) = TaskWaiter::new();
        self.0.threads.mailboxes.request(make(waiter));
        answered
    }

    pub(crate) async fn ask_applier(
        &self,
        make: impl FnOnce(TaskWaiter) -> ApplyInput<TaskWaiter>,
    ) -> Result<Outcome, ApiError> {
        let (waiter, answered) = TaskWaiter::new();
        self.0.threads.mailboxes.tell_applier(make(waiter));
        answered.result().await
    }
}

/// The error that a client gets for a failed read. An error of the store is logged, since the
/// client does not get its text.
pub(crate) fn read_error(error: ReadFailure) -> ApiError {
    if let ReadFailure::Store(error) = &error {
        tracing::error!(%error, "failed to read a value from the store");
    }
    error.into()
}

pub(crate) fn unexpected(response: &Response) -> ! {
    unreachable!("the state machine returned the response of another request: {response:?}")
}
