//! Waiters of forwarded proposals and of configuration changes, found by the id of the request.
//!
//! Ids are unique, also between members and between runs of one member. A forwarded proposal may be
//! lost with its message, so each waiter has a deadline on the applier's clock.
//! It is earlier if the leader has failed: what that has logged is applied before the next term, or never.
//!
//! Invariant: each waiter is returned once, with its entry or at its deadline.

use crate::messages::Awaited;
use crate::progress::Permit;
use std::collections::{BTreeMap, VecDeque};
use tenet_base::Term;

/// How long writes that were forwarded to a failed leader are still awaited once an entry of the next is applied.
/// One that has only stepped down passes them on.
pub(crate) const STRANDED_PROPOSAL_MS: u64 = 300;

/// A waiter and the admission of its proposal.
#[derive(Debug)]
pub(crate) struct Pending<W> {
    pub(crate) waiter: W,
    pub(crate) permit: Option<Permit>,
}

/// The waiters, by request id.
#[derive(Debug)]
pub(crate) struct AwaitedProposals<W> {
    by_id: BTreeMap<u64, Pending<W>>,
    /// Deadlines and ids in order of arrival. Ids that were taken are skipped.
    deadlines: VecDeque<(u64, u64)>,
    stranded: Option<Stranded>,
    timeout_ms: u64,
    now_ms: u64,
}

/// The proposals that were awaited when a failed leader was replaced.
#[derive(Debug)]
struct Stranded {
    ids: Vec<u64>,
    /// The term of its successor.
    term: Term,
    wait_ms: u64,
    /// Known once an entry of that term is applied.
    deadline_ms: Option<u64>,
}

impl<W> AwaitedProposals<W> {
    /// Each waiter times out after `timeout_ms`.
    pub(crate) fn new(timeout_ms: u64) -> Self {
        AwaitedProposals {
            by_id: BTreeMap::new(),
            deadlines: VecDeque::new(),
            stranded: None,
            timeout_ms,
            now_ms: 0,
        }
    }

    pub(crate) fn add(&mut self, proposal: Awaited<W>) {
        let Awaited { id, waiter, permit } = proposal;
        let twin = self.by_id.insert(id, Pending { waiter, permit });
        assert!(twin.is_none(), "two requests have the id {id:x}");
        self.deadlines
            .push_back((self.now_ms + self.timeout_ms, id));
    }

    /// Takes the waiter of the entry with this request id.
    pub(crate) fn take(&mut self, id: u64) -> Option<Pending<W>> {
        let pending = self.by_id.remove(&id)?;
        // Entries are committed roughly in the order of their proposals, so this loop is short.
        while self
            .deadlines
            .front()
            .is_some_and(|(_, id)| !self.by_id.contains_key(id))
        {
            self.deadlines.pop_front();
        }
        Some(pending)
    }

    /// Notes that all proposals so far went to a leader that has failed before `term`. They are awaited for
    /// `wait_ms` after the first entry of that term.
    pub(crate) fn strand(&mut self, term: Term, wait_ms: u64) {
        self.stranded = Some(Stranded {
            ids: self.by_id.keys().copied().collect(),
            term,
            wait_ms,
            deadline_ms: None,
        });
    }

    /// Takes the stranded waiters whose time is over. `applied` is the term of the last applied entry.
    pub(crate) fn expire_stranded(&mut self, applied: Term) -> Vec<Pending<W>> {
        let is_over = |some: &mut Stranded| {
            let deadline_ms = self.now_ms + some.wait_ms;
            some.term <= applied && *some.deadline_ms.get_or_insert(deadline_ms) <= self.now_ms
        };
        let ids = self
            .stranded
            .take_if(is_over)
            .into_iter()
            .flat_map(|some| some.ids);
        ids.filter_map(|id| self.take(id)).collect()
    }

    /// Sets the time and takes the waiters whose deadline has passed.
    pub(crate) fn expire(&mut self, now_ms: u64) -> Vec<Pending<W>> {
        self.now_ms = now_ms;
        let late = self
            .deadlines
            .iter()
            .take_while(|(deadline_ms, _)| *deadline_ms <= now_ms);
        let count = late.count();
        self.deadlines
            .drain(..count)
            .filter_map(|(_, id)| self.by_id.remove(&id))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proposal(id: u64) -> Awaited<&'static str> {
        Awaited {
            id,
            waiter: "waiter",
            permit: None,
        }
    }

    #[test]
    fn each_waiter_is_returned_once_with_its_entry_or_at_its_deadline() {
        let mut awaited = AwaitedProposals::new(100);
        assert!(awaited.expire(1_000).is_empty());
        (1..=3).for_each(|id| awaited.add(proposal(id)));
        assert!(awaited.take(2).is_some());
        assert!(awaited.take(2).is_none(), "taken once");
        assert!(awaited.expire(1_099).is_empty());
        awaited.add(proposal(4));
        assert_eq!(awaited.expire(1_100).len(), 2, "1 and 3 time out");
        assert_eq!(awaited.deadlines.len(), 1);
        assert_eq!(awaited.expire(9_999).len(), 1);
    }

    #[test]
    fn stranded_waiters_end_soon_after_the_next_term_is_applied_and_later_ones_stay() {
        let mut awaited = AwaitedProposals::new(7_000);
        (1..=3).for_each(|id| awaited.add(proposal(id)));
        awaited.strand(Term(3), STRANDED_PROPOSAL_MS);
        awaited.add(proposal(4));
        assert!(awaited.take(1).is_some());
        let end_ms = 2_000 + STRANDED_PROPOSAL_MS;
        for (now_ms, term, ended) in [(0, 2, 0), (2_000, 3, 0), (end_ms - 1, 3, 0), (end_ms, 3, 2)]
        {
            assert!(awaited.expire(now_ms).is_empty());
            assert_eq!(awaited.expire_stranded(Term(term)).len(), ended);
        }
        assert!(awaited.take(4).is_some());
    }

    #[test]
    fn deadlines_of_taken_waiters_are_dropped() {
        let mut awaited = AwaitedProposals::new(100);
        for id in 0..1_000 {
            awaited.add(proposal(id));
            assert!(awaited.take(id).is_some());
        }
        assert!(awaited.deadlines.is_empty());
    }
}
