//! The handle on a running member: its parts, its life cycle, and the requests to its actors.
//!
//! A call runs on its own task. It reads from one published view, or sends a request with a waiter
//! to an actor and awaits the result.

use crate::auth::Authenticator;
use crate::backup::{Backup, Following};
use crate::peers::Peers;
use crate::reads::{ColdReads, KeptViews};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tenet_base::{Clock as _, limits};
use tenet_browse::Timeline;
use tenet_datadir::DataDir;
use tenet_disk::Pacer;
use tenet_member::{
    ApplyInput, Frontend, Identity, Input, Lessor, Outcome, Progress, Receiver, Tokens, WatchHub,
};
use tenet_proto::ApiError;
use tenet_runtime::{Answered, TaskWaiter, Threads};
use tenet_state::StateViews;
use tokio::sync::Semaphore;

/// The etcd release whose surface this is.
pub(crate) const ETCD_VERSION: &str = "3.7.5";
/// The cluster and storage version of that release.
pub(crate) const ETCD_CLUSTER_VERSION: &str = "3.7.0";

/// A handle on a running member, and the backend that runs calls on it. Cheap to clone.
#[derive(Clone)]
pub struct Node(pub(crate) Arc<Parts>);

/// What all handles on a member share.
pub struct Parts {
    pub(crate) frontend: Frontend,
    pub(crate) watches: WatchHub,
    pub(crate) lessor: Arc<Lessor<TaskWaiter>>,
    pub(crate) tokens: Arc<Tokens>,
    pub(crate) receiver: Receiver,
    pub(crate) threads: Threads,
    pub(crate) directory: DataDir,
    pub(crate) pacer: Pacer,
    pub(crate) auth: Arc<Authenticator>,
    /// Set by [`Peers::start`]. Until then messages to peers are dropped, as if they were lost.
    pub(crate) peers: OnceLock<Arc<Peers>>,
    /// Set if it writes an archive, and if it is a stand-by.
    pub(crate) backup: OnceLock<Arc<Backup>>,
    pub(crate) following: OnceLock<Following>,

    pub(crate) cold_reads: ColdReads,
    /// Permits of their own, so that searches never hold up the reads of other clients.
    pub(crate) browsing: ColdReads,
    pub(crate) sorts: ColdReads,
    pub(crate) kept_views: Arc<KeptViews>,
    /// Turns for lists of leases and of their keys, which are held until the list has reached its call.
    pub(crate) listings: Semaphore,
    /// Turns for snapshots to clients.
    pub(crate) snapshots: Arc<Semaphore>,

    pub(crate) timeline: Mutex<Timeline>,
    /// The number of denied requests. Anybody may read it, so it names no user.
    pub(crate) denials: AtomicU64,
    /// A read has found a damaged value, and the applier is about to be told.
    pub(crate) reports_damage: AtomicBool,
    /// Why this member does not take part in its cluster yet, and what to do about it.
    pub(crate) held_back: Mutex<Option<String>>,

    pub(crate) quota_bytes_shown: i64,
    pub(crate) preload_bytes: u64,
    /// Whether changes of members are rejected that could cost the cluster its quorum.
    pub(crate) strict_reconfiguration: bool,
    pub(crate) election_timeout: Duration,
    /// Whether it serves linearizable reads and watches as a learner too.
    pub(crate) learner_reads: bool,
    /// Whether this member started without data, and does not vote before [`Node::take_part`].
    pub(crate) is_newcomer: bool,
}

impl std::ops::Deref for Node {
    type Target = Parts;

    #[inline]
    fn deref(&self) -> &Parts {
        &self.0
    }
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node")
            .field("identity", &self.identity())
            .finish()
    }
}

impl Node {
    /// The ids of this member and its cluster.
    #[must_use]
    pub fn identity(&self) -> Identity {
        self.frontend.identity()
    }

    /// The indexes, term and role of the running member.
    #[inline]
    #[must_use]
    pub fn progress(&self) -> &Progress {
        self.frontend.progress()
    }

    /// The published state.
    #[inline]
    #[must_use]
    pub fn views(&self) -> &StateViews {
        self.frontend.views()
    }

    /// The timeout of a request.
    pub(crate) fn request_timeout(&self) -> Duration {
        Duration::from_millis(limits::REQUEST_TIMEOUT_BASE_MS) + 2 * self.election_timeout
    }

    /// The time on the clock of the lessor.
    pub(crate) fn now_ms(&self) -> u64 {
        self.threads.clock.monotonic_ms()
    }

    /// Lets a newcomer vote and acknowledge entries, once it is sure that it has never done so
    /// before (see [`tenet_member::newcomer`]).
    pub fn take_part(&self) {
        self.threads.mailboxes.tell(Input::TakePart);
    }

    /// Resolves when the member has published its attributes and serves requests. Also when it
    /// cannot write, because the disk is full or an entry cannot be applied: then it serves reads.
    pub async fn ready(&self) {
        if self.is_standby() {
            return self.replayed().await;
        }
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
    /// Never for a newcomer, which has nothing to serve.
    pub async fn lacks_quorum(&self) {
        self.replayed().await;
        tokio::time::sleep(2 * self.election_timeout).await;
        self.until(|now| now.leader().is_none() && !self.is_newcomer)
            .await;
    }

    /// Resolves when a condition holds that rarely has to be awaited, or when the member stops.
    pub(crate) async fn until(&self, holds: impl Fn(&Progress) -> bool) {
        while !holds(self.progress()) && !self.threads.mailboxes.is_stopping() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    }

    /// Stops the member: waiters get an error, and the threads end.
    pub async fn stop(&self) {
        self.threads.stop().await;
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
        if self.frontend.progress().reads_alone() {
            return Ok(());
        }
        if self.is_standby() {
            return Err(ApiError::NotSupportedForLearner);
        }
        match self.ask(read).await {
            Ok(_) => Ok(()),
            Err(error) => {
                self.threads.metrics.read_indexes_failed.add(1);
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
        self.threads.mailboxes.request(make(waiter));
        answered
    }

    pub(crate) async fn ask_applier(
        &self,
        make: impl FnOnce(TaskWaiter) -> ApplyInput<TaskWaiter>,
    ) -> Result<Outcome, ApiError> {
        let (waiter, answered) = TaskWaiter::new();
        self.threads.mailboxes.tell_applier(make(waiter));
        answered.result().await
    }
}
