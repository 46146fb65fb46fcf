//! Checks committed entries: state machine safety, durability on a quorum, and commits only in the
//! leader's own term.

use tenet_base::{Index, MemberId, Term};

use super::log::Log;
use super::{Chain, Property, Verdict, by, require};

/// The committed entries that at least one member knows of.
#[derive(Debug, Default)]
pub struct Commits {
    /// By index, from 1: the chain, and the term in which the entry was committed.
    places: Vec<(Chain, Term)>,
}

impl Commits {
    /// The last committed index.
    #[must_use]
    pub fn last(&self) -> Index {
        Index(self.places.len() as u64)
    }

    /// The term in which an entry was committed.
    #[must_use]
    pub fn term_of(&self, index: Index) -> Option<Term> {
        let (_, term) = self.places.get(index.get().checked_sub(1)? as usize)?;
        Some(*term)
    }

    /// The entries after `base` that were committed in terms before `term`.
    pub(super) fn before(&self, term: Term, base: Index) -> impl Iterator<Item = (Index, Chain)> {
        let positions = (base.get() + 1..).map(Index);
        let places = self.places.iter().skip(base.get() as usize);
        let earlier = move |(_, (_, in_term)): &(Index, &(Chain, Term))| *in_term < term;
        let known = positions.zip(places).filter(earlier);
        known.map(|(index, (chain, _))| (index, *chain))
    }

    /// Records that a member in `term` has the commit index `commit`. Returns the newly committed
    /// entries. The leader that counted the replicas is the first to know, so `term` is the term of
    /// their commit.
    ///
    /// # Errors
    /// If other entries are committed at these indexes, or the log of the member ends before
    /// `commit`.
    pub fn commits(
        &mut self,
        id: MemberId,
        term: Term,
        commit: Index,
        log: &Log,
    ) -> Result<Vec<(Index, Chain)>, super::Violation> {
        let missing = || {
            let last = log.last();
            format!(
                "{} has commit index {commit}, but its log ends at {last}",
                by(id)
            )
        };
        require(commit <= log.last(), Property::StateMachineSafety, missing)?;
        if let Some(chain) = log.chain(commit.min(self.last())) {
            self.known(id, "commits", commit.min(self.last()), chain)?;
        }
        let mut news = Vec::new();
        for index in self.last().get() + 1..=commit.get() {
            let Some(chain) = log.chain(Index(index)) else {
                let what = format!(
                    "{} has entry {index} in a snapshot, but no member has committed it",
                    by(id)
                );
                return Err(super::Violation::new(Property::StateMachineSafety, what));
            };
            self.places.push((chain, term));
            news.push((Index(index), chain));
        }
        Ok(news)
    }

    /// Checks that a member that has applied up to `index` has the state `chain`.
    ///
    /// # Errors
    /// If the committed entries lead to another state.
    pub fn applied(&self, id: MemberId, index: Index, chain: Chain) -> Verdict {
        self.known(id, "has applied", index, chain)
    }

    fn known(&self, id: MemberId, does: &str, index: Index, chain: Chain) -> Verdict {
        let Some(at) = index.get().checked_sub(1) else {
            return Ok(());
        };
        let committed = self.places.get(at as usize).map(|(chain, _)| *chain);
        require(
            committed == Some(chain),
            Property::StateMachineSafety,
            || {
                format!(
                    "{} {does} entry {index} with {chain:x?}, but committed is {committed:x?} (the \
                     last committed index is {})",
                    by(id),
                    self.last()
                )
            },
        )
    }
}

/// Checks the entry `index` of `entry_term` that a leader of `term` has committed by counting
/// replicas.
///
/// # Errors
/// If the entry is of another term: a later leader may still replace it.
pub fn counted(leader: MemberId, term: Term, index: Index, entry_term: Term) -> Verdict {
    require(entry_term == term, Property::CommitInOwnTerm, || {
        format!(
            "{} leads term {term}, but commits entry {entry_term}/{index} by counting replicas",
            by(leader)
        )
    })
}

/// The voters of a configuration, which has two halves while it is joint.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Voters {
    /// The voters of the new configuration.
    pub incoming: Vec<MemberId>,
    /// The voters of the old configuration; empty unless the configuration is joint.
    pub outgoing: Vec<MemberId>,
}

/// What the disk of a member has at an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Durable {
    /// The member.
    pub id: MemberId,
    /// The term of the entry, if it is there.
    pub term: Option<Term>,
    /// Whether the snapshot on the disk covers the index.
    pub in_snapshot: bool,
}

impl Voters {
    /// Checks that the entry `index` of `term`, which a leader has committed, is durable. `disk`
    /// returns what the disk of a member has at `index`.
    ///
    /// # Errors
    /// If the entry is not on the disks of a quorum.
    pub fn hold(
        &self,
        leader: MemberId,
        index: Index,
        term: Term,
        mut disk: impl FnMut(MemberId) -> Durable,
    ) -> Verdict {
        let holds = |id| {
            let found = disk(id);
            found.in_snapshot || found.term == Some(term)
        };
        self.require_quorum(holds, Property::CommittedIsDurable, |count, half| {
            format!(
                "{} commits entry {term}/{index}, which is on {count} disks of {half:?}",
                by(leader)
            )
        })
    }

    /// Requires that a majority of each half agrees. `describe` gets the count of one that falls short.
    pub(super) fn require_quorum(
        &self,
        mut agrees: impl FnMut(MemberId) -> bool,
        property: Property,
        describe: impl Fn(usize, &[MemberId]) -> String,
    ) -> Verdict {
        for half in [&self.incoming, &self.outgoing] {
            let count = half.iter().filter(|id| agrees(**id)).count();
            let is_majority = half.is_empty() || count > half.len() / 2;
            require(is_majority, property, || describe(count, half))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tenet_proto::raftpb::Entry;

    use super::*;

    fn log(data: &[&'static str]) -> Log {
        let entries: Vec<_> = (1..)
            .zip(data)
            .map(|(index, data)| Entry {
                term: 1,
                index,
                data: (*data).into(),
                ..Entry::default()
            })
            .collect();
        Log::new(Index::ZERO, Term::ZERO, Chain::default()).with_entries(&entries)
    }

    #[test]
    fn committed_entries_cannot_be_replaced() {
        let mut commits = Commits::default();
        let news = commits.commits(MemberId(1), Term(1), Index(2), &log(&["a", "b"]));
        assert_eq!(news.map(|news| news.len()), Ok(2));
        let news = commits.commits(MemberId(2), Term(1), Index(3), &log(&["a", "b", "c"]));
        assert_eq!(news.map(|news| news.len()), Ok(1));
        for other in [log(&["a", "x", "c"]), log(&["a"])] {
            let verdict = commits.commits(MemberId(3), Term(1), Index(2), &other);
            assert_eq!(verdict.unwrap_err().property, Property::StateMachineSafety);
        }
    }

    #[test]
    fn applying_other_or_uncommitted_entries_breaks_state_machine_safety() {
        let (mut commits, known) = (Commits::default(), log(&["a", "b"]));
        commits
            .commits(MemberId(1), Term(1), Index(1), &known)
            .unwrap();
        let right = known.chain(Index(1)).unwrap();
        assert_eq!(commits.applied(MemberId(2), Index(1), right), Ok(()));
        let early = known.chain(Index(2)).unwrap();
        for (index, chain) in [(1, Chain(7)), (2, early)] {
            let verdict = commits.applied(MemberId(2), Index(index), chain);
            assert_eq!(verdict.unwrap_err().property, Property::StateMachineSafety);
        }
    }

    #[test]
    fn a_leader_counts_replicas_only_for_entries_of_its_term() {
        let count = |entry_term| counted(MemberId(1), Term(4), Index(7), Term(entry_term));
        assert_eq!(count(4), Ok(()));
        let verdict = count(2);
        assert_eq!(verdict.unwrap_err().property, Property::CommitInOwnTerm);
    }

    #[test]
    fn a_commit_needs_a_quorum_of_disks_in_both_halves() {
        let disk = |holders: &'static [u64]| {
            move |id: MemberId| Durable {
                id,
                term: holders.contains(&id.get()).then_some(Term(2)),
                in_snapshot: false,
            }
        };
        let voters = Voters {
            incoming: [1, 2, 3].map(MemberId).to_vec(),
            outgoing: vec![MemberId(4)],
        };
        let commit = |holders, term| voters.hold(MemberId(1), Index(5), Term(term), disk(holders));
        assert_eq!(commit(&[1, 2, 4], 2), Ok(()));
        for (holders, term) in [(&[1, 2][..], 2), (&[1, 4], 2), (&[1, 2, 4], 1)] {
            let verdict = commit(holders, term);
            assert_eq!(verdict.unwrap_err().property, Property::CommittedIsDurable);
        }
    }
}
