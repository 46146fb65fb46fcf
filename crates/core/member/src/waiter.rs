//! The waiter of a request, through which an actor returns its result.
//!
//! The actors must not know about tasks or wake-ups: they call [`Waiter::complete`] once. In the
//! runtime this wakes a task, in the simulator it records a history.

use crate::progress::Permit;
use crate::unread::UnreadValues;
use bytes::Bytes;
use std::sync::Arc;
use tenet_base::{Index, MemberId};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{InternalRaftRequest, Member};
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

    /// Delivers the results of a publication, now or soon on another thread. The applier waits meanwhile.
    fn complete_all(completions: Completions<Self>) {
        completions.deliver(Self::complete);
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

/// What is left to do for applied entries once they are published: to complete their waiters, and to
/// free their requests. None of it needs the applier. The replaced nodes of the index are not among it:
/// freeing them costs another thread more, and the applier as much when it reuses their memory.
#[derive(Debug)]
pub struct Completions<W> {
    pub(crate) results: Vec<(W, Result<Outcome, ApiError>, Option<Permit>)>,
    /// Set if any of the results has placeholders.
    pub(crate) unread: Option<Arc<UnreadValues>>,
    /// The requests that other threads have decoded.
    #[expect(clippy::vec_box, reason = "the boxes are what is to be freed")]
    pub(crate) requests: Vec<Box<InternalRaftRequest>>,
    /// The bytes of their entries, whose reference counts are not in the applier's cache.
    pub(crate) payloads: Vec<Bytes>,
    pub(crate) entries: usize,
}

impl<W> Default for Completions<W> {
    fn default() -> Self {
        Completions {
            results: Vec::new(),
            unread: None,
            requests: Vec::new(),
            payloads: Vec::new(),
            entries: 0,
        }
    }
}

impl<W> Completions<W> {
    /// The number of entries, with and without waiters.
    #[must_use]
    pub fn entries(&self) -> usize {
        self.entries
    }

    /// Calls `complete` with each waiter and its result. It waits for the disk if a response needs that.
    pub fn deliver(self, mut complete: impl FnMut(W, Result<Outcome, ApiError>)) {
        self.deliver_unread(|waiter, mut result, unread| {
            if let (Ok(Outcome::Applied(response)), Some(unread)) = (&mut result, unread)
                && let Err(error) = unread.read_into(response, ReadMode::Blocking)
            {
                result = Err(error.into());
            }
            complete(waiter, result);
        });
    }

    /// The same without waiting: a response that has placeholders comes with their values.
    pub fn deliver_unread(
        self,
        mut complete: impl FnMut(W, Result<Outcome, ApiError>, Option<Arc<UnreadValues>>),
    ) {
        for (waiter, mut result, permit) in self.results {
            let unread = self.unread.as_ref().filter(|_| match &mut result {
                Ok(Outcome::Applied(response)) => response.has_placeholders(),
                _ => false,
            });
            complete(waiter, result, unread.cloned());
            drop(permit);
        }
    }
}

impl<W: Waiter> Completions<W> {
    /// Calls [`Waiter::complete_all`] if there is a waiter. A follower without clients would wake a thread
    /// for nothing after each batch.
    pub(crate) fn complete(self) {
        if !self.results.is_empty() {
            W::complete_all(self);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    static HANDED_OVER: AtomicUsize = AtomicUsize::new(0);

    struct Counted;

    impl Waiter for Counted {
        fn complete(self, _: Result<Outcome, ApiError>) {}

        fn complete_all(completions: Completions<Self>) {
            HANDED_OVER.fetch_add(completions.entries(), Ordering::Relaxed);
        }
    }

    #[test]
    fn entries_without_a_waiter_are_not_handed_over() {
        for (waiter, entries) in [(None, 100), (Some(Counted), 7)] {
            let completions = Completions {
                results: Vec::from_iter(waiter.map(|waiter| (waiter, Ok(Outcome::Retry), None))),
                entries,
                ..Completions::default()
            };
            completions.complete();
        }
        assert_eq!(HANDED_OVER.load(Ordering::Relaxed), 7);
    }
}
