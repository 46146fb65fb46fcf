//! What a member knows that its peers have on their disks, by which one of them learns that its disk
//! was rolled back.
//!
//! An older copy of a data directory is sound in itself. But its member has forgotten entries that
//! it has acknowledged, so it could help to elect a leader that lacks them. Only the leader sees
//! acknowledgements, so each of its heartbeats passes on one member's. etcd ignores the two fields
//! that this takes.
//!
//! Invariant: the [`Promise`] of a member that keeps its disk is never below one that a peer knows of
//! it. A log becomes shorter only in a later term.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use tenet_base::{Index, MemberId, Term};
use tenet_proto::raftpb::{Message, MessageType};
use tenet_raft::{MemoryLog, Raft, Role};

/// A term that is durable in a member's log, and an index that the log has reached in that term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Promise {
    pub term: Term,
    pub index: Index,
}

/// The highest promise of each member that this process has learned of.
#[derive(Debug, Default)]
pub(crate) struct Promises(BTreeMap<MemberId, Promise>);

impl Promises {
    fn note(&mut self, member: MemberId, term: Term, index: Index) {
        let known = self.0.entry(member).or_default();
        *known = Promise { term, index }.max(*known);
    }

    /// Notes what a leader knows now, and forgets members that are gone.
    pub(crate) fn update(&mut self, raft: &Raft<MemoryLog>) {
        let members = &raft.tracker().progress;
        self.0.retain(|id, _| members.get(*id).is_some());
        if raft.role() == Role::Leader {
            for (id, progress) in members.iter().filter(|(_, one)| !one.matched.is_zero()) {
                self.note(id, raft.term(), progress.matched);
            }
        }
    }

    /// Takes what a message tells out of it.
    #[inline]
    pub(crate) fn receive(&mut self, message: &mut Message) {
        let term = Term(message.term);
        if message.msg_type == MessageType::Heartbeat as i32 && message.vote != 0 {
            let member = MemberId(std::mem::take(&mut message.vote));
            self.note(member, term, Index(std::mem::take(&mut message.index)));
        } else if message.msg_type == MessageType::VoteResp as i32 && !message.reject {
            self.note(MemberId(message.from), term, Index::ZERO);
        }
    }

    /// Adds the promise of a third member to each heartbeat, another one at each `tick`.
    pub(crate) fn pass_on(&self, tick: u64, messages: &mut [Message]) {
        let is_heartbeat = |one: &&mut Message| one.msg_type == MessageType::Heartbeat as i32;
        for heartbeat in messages.iter_mut().filter(is_heartbeat) {
            let (to, term) = (MemberId(heartbeat.to), Term(heartbeat.term));
            let mut others = self
                .0
                .iter()
                .filter(|(id, one)| **id != to && one.term == term);
            let turn = tick.checked_rem(others.clone().count() as u64);
            if let Some((id, promise)) = turn.and_then(|turn| others.nth(turn as usize)) {
                (heartbeat.vote, heartbeat.index) = (id.get(), promise.index.get());
            }
        }
    }

    pub(crate) fn all(&self) -> BTreeMap<MemberId, Promise> {
        self.0.clone()
    }
}
