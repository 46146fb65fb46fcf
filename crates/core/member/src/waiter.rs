//! The waiter of a request, through which an actor returns its result.
//!
//! The actors must not know about tasks or wake-ups: they call [`Waiter::complete`] once. In the
//! runtime this wakes a task, in the simulator it records a history.

use crate::unread::UnreadValues;
use bytes::Bytes;
use std::sync::Arc;
use tenet_base::{Index, MemberId};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::Member;
use tenet_state::{Export, ExportJob, HashJob, LeaseKeys, Response};
use tenet_store::ReadMode;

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
    /// What the consensus actor knows about logs.
    Standing(Box<crate::repair::LogStanding>),
    /// No background work is left.
    Settled,
    /// A hash of the state, to be computed on a blocking thread.
    Hash(HashJob),
    /// The current state, to be turned into a snapshot on a blocking thread.
    Export(Box<Export>),
}

/// Receives the [`Outcome`] of a request. It is completed at most once, and dropped without
/// completion only when the member stops.
pub trait Waiter: Send + Sized {
    /// Delivers the result. Must not block.
    fn complete(self, result: Result<Outcome, ApiError>);

    /// Whether its caller no longer wants the result.
    fn is_canceled(&self) -> bool {
        false
    }

    /// Delivers the response to a write that still has placeholders for `unread` values. This default
    /// reads them at once; a server leaves that to the call, since it may wait for the disk.
    fn complete_unread(self, mut response: Response, unread: Arc<UnreadValues>) {
        let read = unread.read_into(&mut response, ReadMode::Blocking);
        self.complete(read.map(|_| Outcome::Applied(response)).map_err(Into::into));
    }

    /// Runs `job` and delivers its export, now or soon on another thread. The applier waits meanwhile.
    fn complete_export(self, job: ExportJob) {
        self.complete(Ok(Outcome::Export(Box::new(job.run()))));
    }

    /// Lists and delivers the keys of a lease, now or soon on another thread. The applier waits meanwhile.
    fn complete_lease_keys(self, keys: LeaseKeys) {
        self.complete(Ok(Outcome::LeaseKeys(Some(keys.to_vec()))));
    }
}
