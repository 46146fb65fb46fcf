//! The interface of the transport to its member.

use crate::body::Database;
use bytes::Bytes;
use std::pin::Pin;
use tenet_base::{LeaseId, MemberId, Revision};
use tenet_member::Witness;
use tenet_member::corruption::HashKv;
use tenet_member::repair::{Reply, Request};
use tenet_proto::Versions;
use tenet_proto::etcdserverpb::LeaseTimeToLiveResponse;
use tenet_proto::raftpb::Message;
use tenet_proto::tenetpb::SelfReport;

/// The future of a response.
pub type ResponseFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// A message was dropped because the queue of the member is full, or the member is stopping.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the message queue of the member is full")]
pub struct QueueFull;

/// Why a snapshot was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReceiveSnapshotError {
    /// It could not be received or stored.
    #[error("failed to save KV snapshot ({0})")]
    Save(String),
    /// It was stored, but the member rejects the message.
    #[error("failed to process raft message ({0})")]
    Process(String),
}

/// Why a member was not promoted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PromoteError {
    /// There is no such member.
    #[error("membership: ID not found")]
    NotFound,
    /// It is a voter already.
    #[error("membership: can only promote a learner member")]
    NotLearner,
    /// Its log is too far behind.
    #[error("etcdserver: can only promote a learner member which is in sync with leader")]
    NotReady,
    /// Another error, only for the log.
    #[error("{0}")]
    Other(String),
}

/// Why a request for a lease was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LeaseError {
    /// There is no such lease.
    #[error("lease not found")]
    NotFound,
    /// This member does not lead.
    #[error("not a primary lessor")]
    NotPrimary,
    /// This member did not apply all committed entries in time.
    #[error("waiting for node to catch up its applied index has timed out")]
    Timeout,
    /// Another error.
    #[error("{0}")]
    Other(String),
}

/// The member that the transport serves. Methods that do not return an [`ResponseFuture`] must not block.
pub trait Handler: Send + Sync + 'static {
    /// Queues a message of a peer.
    ///
    /// # Errors
    /// If the queue is full; then the message is dropped.
    fn receive(&self, message: Message) -> Result<(), QueueFull>;

    /// Stores the content of a snapshot and then handles its message. The content must be read
    /// without long pauses, or the sender times out. If the connection breaks, the future is
    /// dropped at any await point and has to clean up.
    fn receive_snapshot(
        &self,
        message: Message,
        database: Database,
    ) -> ResponseFuture<Result<(), ReceiveSnapshotError>>;

    /// Whether a member was removed from the cluster.
    fn is_removed(&self, id: MemberId) -> bool;

    /// Reports that messages to a peer were lost.
    fn report_unreachable(&self, id: MemberId);

    /// Reports that no member runs at the URL of a peer: the port is closed, or its process is out of
    /// service.
    fn report_closed(&self, _id: MemberId) {}

    /// Reports whether a snapshot has reached a peer.
    fn report_snapshot(&self, id: MemberId, arrived: bool);

    /// A peer says that this member was removed from the cluster, so it has to stop. Called for
    /// every attempt to reach that peer until the transport is stopped.
    fn report_removed(&self, by: MemberId);

    /// The members as a JSON list.
    fn members(&self) -> Bytes;

    /// The versions.
    fn versions(&self) -> Versions;

    /// The status and health of the member, if it tells them.
    fn self_report(&self) -> ResponseFuture<Option<SelfReport>> {
        Box::pin(async { None })
    }

    /// Answers a request about repairs from the process with this secret, if the member takes part in
    /// them.
    fn repair(&self, _request: Request, _secret: String) -> ResponseFuture<Option<Reply>> {
        Box::pin(async { None })
    }

    /// Promotes a learner, for a client with this auth token. Returns the members as a JSON list.
    fn promote(
        &self,
        id: MemberId,
        token: Option<String>,
    ) -> ResponseFuture<Result<Bytes, PromoteError>>;

    /// Hashes the store up to a revision, zero for the newest. Errors are etcd's texts.
    fn hash_kv(&self, revision: Revision) -> ResponseFuture<Result<HashKv, String>>;

    /// Renews a lease. Returns the TTL in seconds.
    fn keep_alive(&self, lease: LeaseId) -> ResponseFuture<Result<i64, LeaseError>>;

    /// Renews several leases. Returns the TTLs in the same order, zero for leases that do not
    /// exist.
    fn keep_alive_all(&self, leases: Vec<LeaseId>) -> ResponseFuture<Result<Vec<i64>, LeaseError>> {
        let renewals: Vec<_> = leases.into_iter().map(|id| self.keep_alive(id)).collect();
        Box::pin(async move {
            let mut ttls = Vec::with_capacity(renewals.len());
            for renewal in renewals {
                ttls.push(match renewal.await {
                    Err(LeaseError::NotFound) => 0,
                    renewed => renewed?,
                });
            }
            Ok(ttls)
        })
    }

    /// The same, with the sender and its term if it names them.
    fn keep_alive_witnessed(
        &self,
        leases: Vec<LeaseId>,
        _witness: Option<Witness>,
    ) -> ResponseFuture<Result<Vec<i64>, LeaseError>> {
        self.keep_alive_all(leases)
    }

    /// The remaining TTL of a lease, and its keys if `keys` is set.
    fn time_to_live(
        &self,
        lease: LeaseId,
        keys: bool,
    ) -> ResponseFuture<Result<LeaseTimeToLiveResponse, LeaseError>>;

    /// Whether a downgrade is enabled, by a linearizable read.
    fn downgrade_enabled(&self) -> ResponseFuture<Result<bool, String>>;
}
