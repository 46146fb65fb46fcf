//! Leadership transfer to another member (Raft thesis 3.10).
//!
//! Invariant: during a transfer a leader accepts no proposals; it waits for at most an election
//! timeout.

use std::cmp::Reverse;

use tenet_base::MemberId;
use tenet_proto::raftpb::{Message, MessageType};

use crate::marks::{Mark, mark};
use crate::raft::{Raft, Role};
use crate::store::LogStore;

impl<S: LogStore> Raft<S> {
    /// Requests a transfer of leadership to `to`; a follower forwards the request to the leader.
    /// The transfer may fail, in which case the leader stays.
    pub fn transfer_leader(&mut self, to: MemberId) {
        match self.role() {
            Role::Leader => self.begin_transfer(to),
            Role::Follower if !self.leader().is_zero() => {
                // The sender is the member that is to lead, as in etcd.
                let message = Message {
                    from: to.get(),
                    ..Message::default()
                };
                self.send(MessageType::TransferLeader, self.leader(), message);
            }
            _ => {}
        }
    }

    /// The other voter with the most complete log among those recently heard from: the target for a
    /// [transfer](Raft::transfer_leader) when this member's disk hangs.
    #[must_use]
    pub fn best_transferee(&self) -> Option<MemberId> {
        if self.role() != Role::Leader {
            return None;
        }
        let voters = &self.tracker.configuration.voters.incoming;
        let others = self.tracker.progress.iter().filter(|(id, progress)| {
            !self.is_self(*id) && voters.contains(*id) && progress.recent_active
        });
        others
            .max_by_key(|(id, progress)| (progress.matched, Reverse(*id)))
            .map(|(id, _)| id)
    }

    /// Whether the others have committed entries that this leader's disk has not written. If not,
    /// its disk is no worse than theirs, or they are no quorum.
    pub(crate) fn others_commit_alone(&self) -> bool {
        let own = self.tracker.progress.get(self.id());
        own.is_none_or(|own| own.matched < self.log.committed())
    }

    pub(crate) fn begin_transfer(&mut self, to: MemberId) {
        let Some(progress) = self.tracker.progress.get(to) else {
            return;
        };
        if progress.learner || self.transferee == to {
            return;
        }
        // A new request ends an earlier one, even a request for this member itself.
        self.transferee = MemberId::ZERO;
        if self.is_self(to) {
            return;
        }
        let caught_up = progress.matched == self.log.last_index();
        self.transferee = to;
        self.election_elapsed = 0;
        if caught_up {
            mark(Mark::TransferAtOnce);
            self.send_timeout_now(to);
        } else {
            self.send_append(to, true);
        }
    }

    /// Continues a transfer after member `from` has made progress.
    pub(crate) fn continue_transfer(&mut self, from: MemberId) {
        let caught_up = |id| {
            let progress = self.tracker.progress.get(id);
            progress.is_some_and(|progress| progress.matched == self.log.last_index())
        };
        if from == self.transferee && caught_up(from) {
            mark(Mark::TransferLater);
            self.send_timeout_now(from);
        }
    }

    fn send_timeout_now(&mut self, to: MemberId) {
        self.send(MessageType::TimeoutNow, to, Message::default());
    }
}
