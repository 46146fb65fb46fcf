//! The progress of one follower, as its leader knows it, and what may be sent to it.
//!
//! Invariants: `matched < next`; outside the replicate state the window of messages in flight is
//! empty. This module knows only indexes, neither entries nor time.

use std::fmt;

use tenet_base::Index;

use super::inflights::Inflights;

/// How a leader sends entries to a follower.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ProgressState {
    /// The end of the follower's log is unknown, so one message is sent at a time.
    #[default]
    Probe,
    /// The end is known, so messages are sent ahead of their acknowledgements.
    Replicate,
    /// The follower needs a snapshot, which is being sent; no messages are sent.
    Snapshot,
}

impl ProgressState {
    /// The name that etcd prints.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            ProgressState::Probe => "StateProbe",
            ProgressState::Replicate => "StateReplicate",
            ProgressState::Snapshot => "StateSnapshot",
        }
    }
}

/// The progress of one follower.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The last entry that the follower is known to share with the leader.
    pub matched: Index,
    /// The next entry to send; the entries between are in flight.
    pub next: Index,
    /// How entries are sent.
    pub state: ProgressState,
    /// In the snapshot state: the last index in the snapshot.
    pub pending_snapshot: Index,
    /// Whether the follower was heard from since the last quorum check.
    pub recent_active: bool,
    /// Whether sending waits for a response: after a probe, or with a full window.
    pub paused: bool,
    /// Messages in flight.
    pub inflights: Inflights,
    /// Whether it is a learner.
    pub learner: bool,
    /// The highest commit index sent to the follower.
    sent_commit: Index,
}

impl Progress {
    /// The progress of a follower about which nothing is known.
    #[must_use]
    pub fn new(next: Index, learner: bool, inflights: Inflights) -> Self {
        assert!(
            next > Index::ZERO,
            "the next entry of a follower is {next}, before the first"
        );
        Progress {
            matched: Index::ZERO,
            next,
            state: ProgressState::Probe,
            pending_snapshot: Index::ZERO,
            recent_active: false,
            paused: false,
            inflights,
            learner,
            sent_commit: Index::ZERO,
        }
    }

    /// Resets the progress for a new term.
    pub fn reset(&mut self, next: Index) {
        self.matched = Index::ZERO;
        self.next = next;
        self.enter(ProgressState::Probe);
        self.recent_active = false;
        self.sent_commit = Index::ZERO;
    }

    fn enter(&mut self, state: ProgressState) {
        self.state = state;
        self.paused = false;
        self.pending_snapshot = Index::ZERO;
        self.inflights.clear();
    }

    /// Returns to one message at a time, starting after the last known match or after a sent
    /// snapshot.
    pub fn become_probe(&mut self) {
        let snapshot = self.pending_snapshot;
        let after_snapshot = self.state == ProgressState::Snapshot && snapshot > self.matched;
        self.enter(ProgressState::Probe);
        self.next = if after_snapshot {
            snapshot.next()
        } else {
            self.matched.next()
        };
        self.sent_commit = self.sent_commit.min(before(self.next));
    }

    /// Starts to send ahead of acknowledgements.
    pub fn become_replicate(&mut self) {
        self.enter(ProgressState::Replicate);
        self.next = self.matched.next();
    }

    /// Notes that a snapshot up to `index` is being sent.
    pub fn become_snapshot(&mut self, index: Index) {
        self.enter(ProgressState::Snapshot);
        self.pending_snapshot = index;
        self.next = index.next();
        self.sent_commit = index;
    }

    /// Notes an append message with `count` entries of `bytes` bytes after `next - 1`.
    ///
    /// # Panics
    /// In the snapshot state, in which nothing may be sent.
    pub fn sent_entries(&mut self, count: usize, bytes: u64) {
        match self.state {
            ProgressState::Replicate => {
                if count > 0 {
                    self.next = Index(self.next.get() + count as u64);
                    self.inflights.add(before(self.next), bytes);
                }
                // A message that fills the window, or is sent with a full one, is a probe.
                self.paused = self.inflights.is_full();
            }
            ProgressState::Probe => self.paused |= count > 0,
            ProgressState::Snapshot => panic!(
                "{count} entries after index {} sent while a snapshot to {} is pending",
                before(self.next),
                self.pending_snapshot
            ),
        }
    }

    /// Notes the commit index in a sent message.
    pub fn sent_commit(&mut self, commit: Index) {
        self.sent_commit = commit;
    }

    /// Whether sending the commit index `commit` would be news to the follower. It is not if the
    /// messages in flight already commit everything that it will have.
    #[must_use]
    pub fn can_bump_commit(&self, commit: Index) -> bool {
        commit > self.sent_commit && self.sent_commit < before(self.next)
    }

    /// Notes that the follower has everything up to `index`. Returns `false` if that was already
    /// known.
    pub fn maybe_update(&mut self, index: Index) -> bool {
        if index <= self.matched {
            return false;
        }
        self.matched = index;
        self.next = self.next.max(index.next());
        self.paused = false;
        true
    }

    /// Notes that the follower has rejected the message after `rejected` and has no match above
    /// `hint`. Returns `false` if the rejection is outdated.
    pub fn maybe_decrease(&mut self, rejected: Index, hint: Index) -> bool {
        if self.state == ProgressState::Replicate {
            if rejected <= self.matched {
                return false;
            }
            self.next = self.matched.next();
        } else {
            // A probe has the entries after `next - 1`, so a rejection of any other index is
            // outdated.
            if before(self.next) != rejected {
                return false;
            }
            self.next = rejected.min(hint.next()).max(self.matched.next());
            self.paused = false;
        }
        self.sent_commit = self.sent_commit.min(before(self.next));
        true
    }

    /// Whether nothing may be sent now.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.state == ProgressState::Snapshot || self.paused
    }
}

/// The index before one that is not the first.
fn before(index: Index) -> Index {
    Index(index.get() - 1)
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} match={} next={}",
            self.state.name(),
            self.matched,
            self.next
        )?;
        if self.learner {
            f.write_str(" learner")?;
        }
        if self.is_paused() {
            f.write_str(" paused")?;
        }
        if !self.pending_snapshot.is_zero() {
            write!(f, " pendingSnap={}", self.pending_snapshot)?;
        }
        if !self.recent_active {
            f.write_str(" inactive")?;
        }
        if self.inflights.count() > 0 {
            write!(f, " inflight={}", self.inflights.count())?;
            if self.inflights.is_full() {
                f.write_str("[full]")?;
            }
        }
        Ok(())
    }
}
