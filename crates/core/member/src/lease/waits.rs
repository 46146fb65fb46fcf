//! Waiters of lease requests that cannot be answered yet.
//!
//! A waiter is completed when a retry makes sense, or with an error at its deadline. Invariant:
//! each waiter is returned exactly once.

use std::collections::BTreeMap;
use tenet_base::{LeaseId, limits};
use tenet_proto::ApiError;

/// The event that a waiter waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// The lease is revoked, or its checkpoint is reset.
    Lease(LeaseId),
    /// This member becomes leader and has the leases of its predecessor.
    Leader,
}

#[derive(Debug)]
struct Wait<W> {
    waiter: W,
    deadline_ms: u64,
}

/// The waiters, by the event that they wait for.
#[derive(Debug)]
pub(super) struct Waits<W> {
    by_lease: BTreeMap<LeaseId, Vec<Wait<W>>>,
    for_leader: Vec<Wait<W>>,
    count: usize,
}

impl<W> Waits<W> {
    pub(super) fn new() -> Self {
        Waits {
            by_lease: BTreeMap::new(),
            for_leader: Vec::new(),
            count: 0,
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.count >= limits::LEASE_WAITS_MAX
    }

    pub(super) fn push(&mut self, cause: Cause, waiter: W, deadline_ms: u64) {
        let wait = Wait {
            waiter,
            deadline_ms,
        };
        self.count += 1;
        match cause {
            Cause::Lease(id) => self.by_lease.entry(id).or_default().push(wait),
            Cause::Leader => self.for_leader.push(wait),
        }
    }

    pub(super) fn take_lease(&mut self, id: LeaseId, out: &mut Vec<W>) {
        let waits = self.by_lease.remove(&id).unwrap_or_default();
        self.take(waits, out);
    }

    pub(super) fn take_leader(&mut self, out: &mut Vec<W>) {
        let waits = std::mem::take(&mut self.for_leader);
        self.take(waits, out);
    }

    /// Takes the waiters of all leases, because this member does not lead any more.
    pub(super) fn take_leases(&mut self, out: &mut Vec<W>) {
        for waits in std::mem::take(&mut self.by_lease).into_values() {
            self.take(waits, out);
        }
    }

    fn take(&mut self, waits: Vec<Wait<W>>, out: &mut Vec<W>) {
        self.count -= waits.len();
        out.extend(waits.into_iter().map(|wait| wait.waiter));
    }

    /// Takes the waiters whose deadline has passed, with their error. Also returns the leases that
    /// they waited for.
    pub(super) fn take_expired(&mut self, now_ms: u64) -> (Vec<(W, ApiError)>, Vec<LeaseId>) {
        let (mut out, mut leases) = (Vec::new(), Vec::new());
        if self.count == 0 {
            return (out, leases);
        }
        let expired = |wait: &Wait<W>| wait.deadline_ms <= now_ms;
        self.by_lease.retain(|id, waits| {
            let before = out.len();
            let gone = waits.extract_if(.., |wait| expired(wait));
            out.extend(gone.map(|wait| (wait.waiter, ApiError::Timeout)));
            if out.len() > before {
                leases.push(*id);
            }
            !waits.is_empty()
        });
        let gone = self.for_leader.extract_if(.., |wait| expired(wait));
        out.extend(gone.map(|wait| (wait.waiter, ApiError::Timeout)));
        self.count -= out.len();
        (out, leases)
    }
}
