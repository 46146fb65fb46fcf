//! Checks linearizable reads, which are served by ReadIndex instead of the log.

use std::collections::BTreeMap;

use tenet_base::{Index, MemberId, Term};

use super::{Property, Verdict, Voters, by, require};

/// Pending reads, with the commit index at their start.
#[derive(Debug, Default)]
pub struct Reads {
    open: BTreeMap<u64, Index>,
    answered: u64,
}

impl Reads {
    /// Records that a read starts while the commit index is `committed`.
    pub fn begins(&mut self, read: u64, committed: Index) {
        self.open.insert(read, committed);
    }

    /// Checks that a member may serve a read once it has applied `index`. A repeated result counts
    /// again.
    ///
    /// # Errors
    /// If the read would miss entries that were committed before it started.
    pub fn ends(&mut self, id: MemberId, read: u64, index: Index) -> Verdict {
        let Some(committed) = self.open.get(&read).copied() else {
            return Ok(());
        };
        self.answered += 1;
        require(index >= committed, Property::ReadLinearizability, || {
            format!(
                "{} may serve read {read} at index {index}, but index {committed} was committed \
                 before the read started",
                by(id)
            )
        })
    }

    /// Checks a read that a leader confirms. `has_heard` tells whether it has a
    /// message that a member sent after the read started.
    ///
    /// # Errors
    /// If these members and the leader are no quorum.
    pub fn by_quorum(
        leader: MemberId,
        voters: &Voters,
        has_heard: impl Fn(MemberId) -> bool,
    ) -> Verdict {
        let agrees = |id| id == leader || has_heard(id);
        voters.require_quorum(agrees, Property::ReadLinearizability, |count, half| {
            format!("{} confirms a read with {count} of {half:?}", by(leader))
        })
    }

    /// Checks a read that a member in `term` serves at an index that was committed in `commit_term`.
    ///
    /// # Errors
    /// If that is an earlier term. Its leader may have counted this member for the quorum.
    pub fn in_term(id: MemberId, term: Term, commit_term: Term) -> Verdict {
        require(commit_term >= term, Property::ReadLinearizability, || {
            format!(
                "{} may serve a read in term {term} at a commit of term {commit_term}",
                by(id)
            )
        })
    }

    /// The number of checked results.
    #[must_use]
    pub fn answered(&self) -> u64 {
        self.answered
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_that_misses_a_commit_is_reported() {
        let mut reads = Reads::default();
        reads.begins(1, Index(5));
        assert_eq!(reads.ends(MemberId(1), 1, Index(5)), Ok(()));
        let verdict = reads.ends(MemberId(1), 1, Index(4));
        assert_eq!(verdict.unwrap_err().property, Property::ReadLinearizability);
        assert_eq!(reads.answered(), 2);
    }

    #[test]
    fn a_read_needs_a_majority_of_both_halves() {
        let voters = Voters {
            incoming: [1, 2, 3].map(MemberId).into(),
            outgoing: [3, 4].map(MemberId).into(),
        };
        let suffice = |leader, heard: &[u64]| {
            Reads::by_quorum(MemberId(leader), &voters, |id| heard.contains(&id.get())).is_ok()
        };
        assert!(suffice(1, &[3, 4]));
        assert!(!suffice(1, &[2, 3]) && !suffice(5, &[3, 4]));
    }

    #[test]
    fn a_read_at_a_commit_of_an_earlier_term_is_reported() {
        assert_eq!(Reads::in_term(MemberId(1), Term(2), Term(2)), Ok(()));
        let verdict = Reads::in_term(MemberId(1), Term(3), Term(2));
        assert_eq!(verdict.unwrap_err().property, Property::ReadLinearizability);
    }
}
