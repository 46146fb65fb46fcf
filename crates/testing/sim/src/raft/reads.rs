//! Starts reads, and checks that a leader has heard from a quorum before it confirms one.
//!
//! A wrong quorum gives a stale read only in a rare partition. This check needs no fault: it looks at
//! who has sent a message since the read started, and knows nothing of what the messages say.

use std::collections::BTreeMap;

use bytes::Bytes;
use tenet_base::{MemberId, Rng};
use tenet_check::raft::Reads;
use tenet_proto::raftpb::MessageType;
use tenet_raft::{Raft, Role};

use super::group::read_number;
use super::{Envelope, EventKind, Member, Turn, World};

/// Who has heard from whom. The numbers of envelopes serve as the time.
#[derive(Debug, Default)]
pub(super) struct Contacts {
    /// For each read, from 1: the last envelope that was sent before it.
    before_reads: Vec<u64>,
    /// By receiver and sender: the latest envelope that has arrived.
    latest: BTreeMap<(u64, u64), u64>,
}

impl Contacts {
    /// Returns the number of the read.
    fn read_begins(&mut self, last_envelope: u64) -> u64 {
        self.before_reads.push(last_envelope);
        self.before_reads.len() as u64
    }

    pub(super) fn arrives(&mut self, Envelope { number, message }: &Envelope) {
        let latest = self.latest.entry((message.to, message.from)).or_default();
        *latest = (*latest).max(*number);
    }

    fn has_heard_since(&self, read: u64, to: MemberId, from: MemberId) -> bool {
        let latest = self.latest.get(&(to.get(), from.get()));
        latest.is_some_and(|latest| *latest > self.before_reads[read as usize - 1])
    }
}

impl World {
    /// Starts a read where it is most likely to fail: at a former leader that does not know of its
    /// successor, at a leader, or at any member.
    pub(super) fn read(&mut self, mut at: usize) {
        let latest = self.group.latest_term();
        let leads = |member: &Member| {
            let raft = member.raft.as_ref();
            raft.filter(|raft| raft.role() == Role::Leader)
                .map(Raft::term)
        };
        match self.rng.below(3) {
            0 => {}
            1 => at = self.any_that(|m| leads(m).is_some()).unwrap_or(at),
            _ => {
                let past = |m: &Member| leads(m).is_some_and(|term| term < latest);
                at = self.any_that(past).unwrap_or(at);
            }
        }
        let read = self.contacts.read_begins(self.network.last_number());
        self.group.read_begins(read);
        self.with(at, EventKind::Asked, |raft| {
            raft.read_index(Bytes::copy_from_slice(&read.to_le_bytes()));
        });
    }

    /// Checks the reads that a leader confirms in a turn, its own and those of followers.
    pub(super) fn check_read_quorums(&mut self, at: usize, turn: &Turn) {
        let member = &self.group.members[at];
        let (leader, role) = (member.id, member.raft.as_ref().map(Raft::role));
        if role != Some(Role::Leader) {
            return;
        }
        let of_followers = (turn.messages.iter())
            .filter(|message| message.kind() == Some(MessageType::ReadIndexResp))
            .map(|message| read_number(&message.entries[0].data));
        for read in turn.reads.iter().map(|(read, _)| *read).chain(of_followers) {
            let has_heard = |from| self.contacts.has_heard_since(read, leader, from);
            let verdict = Reads::by_quorum(leader, &self.group.voters_of(at), has_heard);
            self.group.record(verdict);
        }
    }
}
