//! Linearizable reads without a log entry (Raft thesis 6.4).
//!
//! A leader that has committed an entry of its own term knows the commit index. If a quorum then
//! confirms that it still leads, no later leader had committed anything at the time of the request.
//! Reads are numbered within a term of leadership. Heartbeats carry the number of the latest read
//! as eight bytes, and a follower that echoes it confirms that read and all earlier ones.
//!
//! [Short reads](Raft::with_short_reads) need no heartbeat if the leader and the follower that asks are a
//! quorum. A follower ignores a response of an earlier term, also one of etcd. So if it accepts one, neither
//! had left the term when the leader responded, and no later leader was elected by then.
//!
//! Invariants: no read is served before the first commit of the term, even by a sole voter, since
//! the commit index on disk may be older than what was acknowledged before a restart. Numbers are
//! never reused within a term, and no read outlasts it.

use std::collections::VecDeque;

use bytes::Bytes;
use tenet_base::limits::READ_INDEX_QUEUE_MAX;
use tenet_base::{Index, MemberId};
use tenet_proto::raftpb::{Entry, Message, MessageType};

use crate::bugs::KnownBug;
use crate::marks::{Mark, mark};
use crate::output::ReadState;
use crate::quorum::VoteResult;
use crate::raft::{Raft, Role};
use crate::store::LogStore;

/// A requested read.
#[derive(Clone, Debug)]
pub(crate) struct Read {
    /// The member that asks: this one or a follower.
    from: MemberId,
    context: Bytes,
}

/// The reads of one term of leadership.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    /// Reads that wait for the first commit of the term.
    waiting: Vec<Read>,
    /// Reads that wait for a quorum, with the commit index at the time of the request. Their
    /// numbers are `confirmed + 1 ..`.
    unconfirmed: VecDeque<(Read, Index)>,
    confirmed: u64,
    /// The highest number that each member has echoed.
    acks: Vec<(MemberId, u64)>,
    are_short: bool,
    /// With short reads: the members that have answered a heartbeat in this tick.
    answered: Vec<MemberId>,
}

impl Reads {
    /// Drops all reads; their requests must be repeated.
    pub(crate) fn reset(&mut self) {
        self.waiting.clear();
        self.unconfirmed.clear();
        self.confirmed = 0;
        self.acks.clear();
        self.answered.clear();
    }

    pub(crate) fn tick(&mut self) {
        self.answered.clear();
    }

    /// Notes a response to a heartbeat. Returns whether it may repeat appends that might be lost. If each
    /// round of reads did, a follower that is probed would get a full message for each.
    pub(crate) fn may_resend(&mut self, from: MemberId) -> bool {
        let is_first = !self.answered.contains(&from);
        if is_first && self.are_short {
            self.answered.push(from);
        }
        is_first
    }

    fn is_full(&self) -> bool {
        self.waiting.len() + self.unconfirmed.len() >= READ_INDEX_QUEUE_MAX
    }

    /// The number of the latest read.
    fn latest(&self) -> u64 {
        self.confirmed + self.unconfirmed.len() as u64
    }

    /// The context for heartbeats; empty if no read needs one.
    pub(crate) fn heartbeat_context(&self) -> Bytes {
        match self.unconfirmed.is_empty() {
            true => Bytes::new(),
            false => Bytes::copy_from_slice(&self.latest().to_le_bytes()),
        }
    }

    /// Parses an echoed context. Numbers that were never sent are ignored.
    fn parse(&self, context: &[u8]) -> Option<u64> {
        let number = u64::from_le_bytes(*context.first_chunk()?);
        (number <= self.latest()).then_some(number)
    }

    fn record_ack(&mut self, from: MemberId, number: u64) {
        match self.acks.iter_mut().find(|(id, _)| *id == from) {
            Some((_, known)) => *known = number.max(*known),
            None => self.acks.push((from, number)),
        }
    }

    fn ack_of(&self, id: MemberId) -> u64 {
        self.acks
            .iter()
            .find(|(member, _)| *member == id)
            .map_or(0, |(_, number)| *number)
    }
}

impl<S: LogStore> Raft<S> {
    /// Makes reads take fewer messages than in etcd's core: a follower counts for the quorum of its own
    /// read, and heartbeats repeat appends once in a tick. The other members need not do the same.
    #[must_use]
    pub fn with_short_reads(mut self) -> Self {
        self.reads.are_short = true;
        self
    }

    /// Requests the index that the state machine must have applied before a read that starts now is
    /// served. The result is a [`ReadState`] with the same `context`, or never comes. Contexts must
    /// not be reused. Returns whether the request was accepted or forwarded.
    pub fn read_index(&mut self, context: Bytes) -> bool {
        let from = self.id();
        self.on_read_request(Read { from, context })
    }

    /// Handles a follower's request; `message` has exactly one entry.
    pub(crate) fn on_read_message(&mut self, mut message: Message) {
        let context = message
            .entries
            .pop()
            .map(|entry| entry.data)
            .unwrap_or_default();
        self.on_read_request(Read {
            from: MemberId(message.from),
            context,
        });
    }

    fn on_read_request(&mut self, read: Read) -> bool {
        match self.role() {
            Role::Leader if self.reads.is_full() => false,
            Role::Leader
                if !self.has_committed_in_term() && !self.config.has_bug(KnownBug::EarlyRead) =>
            {
                mark(Mark::ReadWaits);
                self.reads.waiting.push(read);
                true
            }
            Role::Leader => {
                self.confirm(read);
                true
            }
            Role::Follower if !self.leader().is_zero() => {
                let message = Message {
                    from: read.from.get(),
                    ..carrying(read.context)
                };
                self.send(MessageType::ReadIndex, self.leader(), message);
                true
            }
            _ => false,
        }
    }

    fn has_committed_in_term(&self) -> bool {
        self.log.term(self.log.committed()) == Ok(self.term())
    }

    /// Continues with waiting reads after the commit index has changed.
    pub(crate) fn release_waiting_reads(&mut self) {
        if !self.reads.waiting.is_empty() && self.has_committed_in_term() {
            for read in std::mem::take(&mut self.reads.waiting) {
                self.confirm(read);
            }
        }
    }

    fn confirm(&mut self, read: Read) {
        let commit = self.log.committed();
        if self.tracker.configuration.is_sole_voter(self.id()) {
            return self.finish_read(read, commit);
        }
        if self.reads.are_short && self.is_quorum_with(read.from) {
            return self.finish_read(read, commit);
        }
        self.reads.unconfirmed.push_back((read, commit));
        self.broadcast_heartbeat();
    }

    /// Whether this member and one other are a quorum.
    #[must_use]
    pub fn is_quorum_with(&self, other: MemberId) -> bool {
        let voters = &self.tracker.configuration.voters;
        voters.vote_result(|id| Some(id == other || self.is_self(id))) == VoteResult::Won
    }

    /// What `id` has confirmed; this member confirms everything to itself.
    fn ack_of(&self, id: MemberId) -> u64 {
        match self.is_self(id) {
            true => self.reads.latest(),
            false => self.reads.ack_of(id),
        }
    }

    /// Handles the context that a follower has echoed.
    pub(crate) fn on_read_ack(&mut self, from: MemberId, context: &[u8]) {
        let Some(number) = self.reads.parse(context) else {
            return;
        };
        self.reads.record_ack(from, number);
        let voters = &self.tracker.configuration.voters;
        let confirmed = voters.committed(|id| self.ack_of(id));
        while self.reads.confirmed < confirmed {
            let Some((read, index)) = self.reads.unconfirmed.pop_front() else {
                break;
            };
            self.reads.confirmed += 1;
            self.finish_read(read, index);
        }
        if self.config.has_bug(KnownBug::ReusedReadIds) && self.reads.unconfirmed.is_empty() {
            self.reads.confirmed = 0;
        }
    }

    fn finish_read(&mut self, read: Read, index: Index) {
        if self.is_self(read.from) {
            self.read_states.push(ReadState {
                index,
                context: read.context,
            });
            return;
        }
        let message = Message {
            index: index.get(),
            ..carrying(read.context)
        };
        self.send(MessageType::ReadIndexResp, read.from, message);
    }

    /// Handles the leader's response; `message` has exactly one entry.
    pub(crate) fn on_read_response(&mut self, mut message: Message) {
        if let Some(entry) = message.entries.pop() {
            let index = Index(message.index);
            self.read_states.push(ReadState {
                index,
                context: entry.data,
            });
        }
    }
}

/// Wraps a read's context in a message, as the data of an entry.
fn carrying(context: Bytes) -> Message {
    let entry = Entry {
        data: context,
        ..Entry::default()
    };
    Message {
        entries: vec![entry],
        ..Message::default()
    }
}
