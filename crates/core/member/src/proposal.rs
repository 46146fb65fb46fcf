//! Proposals: requests that are ready for the log, with their waiters.

use crate::progress::Permit;
use bytes::Bytes;
use tenet_base::Index;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_proto::raftpb::ConfChange;

/// A request that was checked, admitted and encoded.
///
/// It is kept both encoded, for the log, and decoded, so that the applier of this member need not
/// decode it again. Both must be the same request; the applier checks that in debug builds.
#[derive(Debug)]
pub struct Prepared {
    /// The encoded `InternalRaftRequest`.
    pub data: Bytes,
    /// The same, decoded.
    pub request: Box<InternalRaftRequest>,
    /// The admission of the proposal.
    pub permit: Permit,
}

/// A prepared request and its waiter.
#[derive(Debug)]
pub struct Proposal<W> {
    /// The request.
    pub prepared: Prepared,
    /// Completed with the response.
    pub waiter: W,
}

/// A configuration change and its waiter.
#[derive(Debug)]
pub struct Change<W> {
    /// The change, with a unique id.
    pub change: ConfChange,
    /// If the change is right only for the members as they were after this entry. Then only a leader proposes
    /// it, and only if they are still the same.
    pub decided_at: Option<Index>,
    /// Completed with the members after the change.
    pub waiter: W,
}

/// A proposal in the log of this member that is not applied yet.
#[derive(Debug)]
pub(crate) struct Local<W> {
    pub(crate) request: Box<InternalRaftRequest>,
    pub(crate) waiter: W,
    /// Held until the waiter is completed.
    pub(crate) permit: Permit,
}
