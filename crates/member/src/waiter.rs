//! The waiter of a request, through which an actor returns its result.
//!
//! The actors must not know about tasks or wake-ups: they call [`Waiter::complete`] once. In the
//! runtime this wakes a task, in the simulator it records a history.

use bytes::Bytes;
use tenet_base::{Index, MemberId};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::Member;
use tenet_state::{Export, HashJob, Response};

/// The result of a request to an actor.
#[derive(Debug)]
pub enum Outcome {
    /// A write was committed and applied here, with this response.
    Applied(Response),
    /// The entry of a write had no effect, since users or roles had changed after it was proposed.
    /// This is its data, to be proposed again.
    Outdated(Bytes),
    /// The condition for a retry is met.
    Retry,
    /// The keys on a lease, ascending; `None` if there is no such lease.
    LeaseKeys(Option<Vec<Bytes>>),
    /// The user has the rights in question.
    Permitted,
    /// A linearizable read may run on the newest published view.
    ReadReady,
    /// A configuration change was applied, and these are the members now.
    Members(Vec<Member>),
    /// How far the logs of all members match this leader's, its own among them.
    Matched(Vec<(MemberId, Index)>),
    /// No background work is left.
    Settled,
    /// A hash of the state, to be computed on a blocking thread.
    Hash(HashJob),
    /// The current state, to be turned into a snapshot on a blocking thread.
    Export(Box<Export>),
}

/// Receives the [`Outcome`] of a request. It is completed at most once, and dropped without
/// completion only when the member stops.
pub trait Waiter: Send {
    /// Delivers the result. Must not block.
    fn complete(self, result: Result<Outcome, ApiError>);
}
