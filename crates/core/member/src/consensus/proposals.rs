//! Queued proposals of writes and configuration changes, and those in the log that are not
//! committed.
//!
//! A leader appends all queued writes as one batch and finds their waiters again by (term, index).
//! A follower forwards them to the leader, and the applier finds the waiters by the ids of the
//! requests. Without a leader that responds, proposals stay queued up to their deadline.
//!
//! Invariants: a waiter is completed at most once; the indexes of pending proposals ascend. A
//! proposal whose index another leader has overwritten fails with an error that leaves its outcome
//! open, since a copy of it may still be on its way in a message.

use crate::messages::{Awaited, Outputs};
use crate::proposal::{Change, Local, Proposal};
use crate::waiter::Waiter;
use bytes::Bytes;
use std::collections::VecDeque;
use tenet_base::incidents::{Incident, planted};
use tenet_base::sizes::RAFT_MESSAGE_BYTES_MAX;
use tenet_base::{Index, Term, limits};
use tenet_proto::ApiError;
use tenet_proto::raftpb::Entry;
use tenet_raft::{MemoryLog, ProposeError, Proposed, Raft, Role};

/// Something that is queued until there is a leader.
#[derive(Debug)]
struct Queued<T> {
    what: T,
    deadline_tick: u64,
}

/// A proposal in this member's log that is not committed yet.
#[derive(Debug)]
struct Pending<W> {
    term: Term,
    index: Index,
    deadline_tick: u64,
    /// `None` after a timeout; the entry then has no waiter.
    local: Option<Local<W>>,
}

/// The proposals of a member.
#[derive(Debug)]
pub(super) struct Proposals<W> {
    /// Writes of clients.
    queued: VecDeque<Queued<Proposal<W>>>,
    /// Writes of the member itself.
    own: Vec<Bytes>,
    /// Writes of the member itself that are dropped unless it leads now.
    led: Vec<Bytes>,
    /// Writes that peers have forwarded and the core could not take, one element per message.
    held: VecDeque<Queued<Vec<Bytes>>>,
    changes: VecDeque<Queued<Change<W>>>,
    pending: VecDeque<Pending<W>>,
}

impl<W: Waiter> Proposals<W> {
    pub(super) fn new() -> Self {
        Proposals {
            queued: VecDeque::new(),
            own: Vec::new(),
            led: Vec::new(),
            held: VecDeque::new(),
            changes: VecDeque::new(),
            pending: VecDeque::new(),
        }
    }

    pub(super) fn push(&mut self, what: Proposal<W>, deadline_tick: u64) {
        self.queued.push_back(Queued {
            what,
            deadline_tick,
        });
    }

    /// Queues a write of the member itself, which has no waiter.
    pub(super) fn push_own(&mut self, data: Bytes) {
        self.own.push(data);
    }

    /// Queues writes that are dropped unless this member leads when the next batch is proposed.
    pub(super) fn push_led(&mut self, data: Vec<Bytes>) {
        self.led.extend(data);
    }

    /// Holds writes that a peer has forwarded until they can be proposed. Writes beyond the limit
    /// are dropped; their clients get a timeout.
    pub(super) fn hold(&mut self, data: Vec<Bytes>, deadline_tick: u64) {
        let held = self.held.iter().flat_map(|held| &held.what);
        let bytes: usize = held.chain(&data).map(Bytes::len).sum();
        let fits = self.held.len() < limits::PROPOSAL_MESSAGES_HELD_MAX
            && bytes <= limits::PROPOSAL_BYTES_MAX;
        if !data.is_empty() && fits {
            self.held.push_back(Queued {
                what: data,
                deadline_tick,
            });
        }
    }

    pub(super) fn push_change(&mut self, what: Change<W>, deadline_tick: u64) {
        self.changes.push_back(Queued {
            what,
            deadline_tick,
        });
    }

    /// Drops queued writes that were canceled, as etcd does: their clients may have sent newer ones by now.
    /// Alarms stay, since nobody awaits those of the member itself.
    pub(super) fn drop_canceled(&mut self) {
        let stays =
            |one: &Proposal<W>| !one.waiter.is_canceled() || one.prepared.request.alarm.is_some();
        self.queued.retain(|queued| stays(&queued.what));
    }

    /// Fails proposals whose deadline has passed.
    pub(super) fn tick(&mut self, now_tick: u64, out: &mut Outputs<W>) {
        let timeout = |waiter| (waiter, Err(ApiError::Timeout));
        drop(expired(&mut self.held, now_tick));
        let queued = expired(&mut self.queued, now_tick).map(|proposal| proposal.waiter);
        out.answers.extend(queued.map(timeout));
        let changes = expired(&mut self.changes, now_tick).map(|change| change.waiter);
        out.answers.extend(changes.map(timeout));
        // Deadlines ascend along the queue, so the first that is not due ends the search.
        for pending in &mut self.pending {
            if pending.deadline_tick > now_tick {
                break;
            }
            out.answers
                .extend(pending.local.take().map(|local| timeout(local.waiter)));
        }
    }

    /// Appends all queued proposals to the log, or forwards them to the leader.
    pub(super) fn propose(&mut self, raft: &mut Raft<MemoryLog>, out: &mut Outputs<W>) {
        match raft.role() {
            Role::Leader => self.append(raft, out),
            Role::Follower if !raft.leader().is_zero() => self.forward(raft, out),
            _ => {}
        }
        self.led.clear();
        self.propose_held(raft);
        self.propose_changes(raft, out);
    }

    /// Leaves the proposals queued, on a member that does not lead.
    pub(super) fn wait(&mut self) {
        self.led.clear();
    }

    fn append(&mut self, raft: &mut Raft<MemoryLog>, out: &mut Outputs<W>) {
        let count = self.queued.len() + self.own.len() + self.led.len();
        if count == 0 {
            return;
        }
        let mut data: Vec<Bytes> = Vec::with_capacity(count);
        data.extend(self.queued.iter().map(|q| q.what.prepared.data.clone()));
        data.extend(self.own.iter().cloned());
        data.append(&mut self.led);
        match raft.propose(data) {
            Ok(Proposed::Appended { term, first }) => {
                self.own.clear();
                self.remember_indexes(term, first, out);
            }
            Ok(Proposed::Forwarded) => unreachable!("a leader forwarded its own proposals"),
            // They stay queued during a transfer of leadership, up to their deadline.
            Err(ProposeError::NoLeader(_) | ProposeError::Transferring(_)) => {}
            Err(_) => self.fail_queued(ApiError::RequestTooManyRequests, out),
        }
    }

    fn remember_indexes(&mut self, term: Term, first: Index, out: &mut Outputs<W>) {
        // Proposals of an earlier term at these indexes are no longer in the log.
        while self.pending.back().is_some_and(|last| last.index >= first) {
            let lost = self.pending.pop_back().expect("just seen");
            lose(lost, out);
        }
        let indexes = (first.get()..).map(Index);
        for (queued, index) in self.queued.drain(..).zip(indexes) {
            let Proposal { prepared, waiter } = queued.what;
            let local = Local {
                request: prepared.request,
                waiter,
                permit: prepared.permit,
            };
            self.pending.push_back(Pending {
                term,
                index,
                deadline_tick: queued.deadline_tick,
                local: Some(local),
            });
        }
    }

    /// Forwards queued writes to the leader, in messages of bounded size.
    fn forward(&mut self, raft: &mut Raft<MemoryLog>, out: &mut Outputs<W>) {
        if !self.own.is_empty() && raft.propose(self.own.clone()).is_ok() {
            self.own.clear();
        }
        while !self.queued.is_empty() {
            let count = self.message_len();
            let ahead = self.queued.iter().take(count);
            let data: Vec<Bytes> = ahead.map(|q| q.what.prepared.data.clone()).collect();
            if planted(Incident::SentTwice) {
                // A failure shows at the second attempt.
                let _ = raft.propose(data.clone());
            }
            if raft.propose(data).is_err() {
                return;
            }
            let sent = self.queued.drain(..count);
            out.awaited.extend(sent.map(|q| Awaited::from(q.what)));
        }
    }

    fn propose_held(&mut self, raft: &mut Raft<MemoryLog>) {
        while let Some(front) = self.held.front() {
            let proposed = raft.propose(front.what.clone());
            if let Err(ProposeError::NoLeader(_) | ProposeError::Transferring(_)) = proposed {
                return;
            }
            self.held.pop_front();
        }
    }

    /// How many queued writes go into the next message; at least one.
    fn message_len(&self) -> usize {
        let mut bytes = 0;
        let within = self.queued.iter().take_while(|queued| {
            bytes += queued.what.prepared.data.len() as u64;
            bytes <= RAFT_MESSAGE_BYTES_MAX
        });
        within.count().max(1)
    }

    /// Proposes queued configuration changes, one at a time.
    fn propose_changes(&mut self, raft: &mut Raft<MemoryLog>, out: &mut Outputs<W>) {
        while let Some(front) = self.changes.front() {
            if raft.role() == Role::Leader && raft.is_changing() {
                return;
            }
            let is_outdated = |index| raft.role() != Role::Leader || raft.has_change_after(index);
            let is_proposed = !front.what.decided_at.is_some_and(is_outdated)
                && match raft.propose_conf_change(front.what.change.clone()) {
                    Err(ProposeError::NoLeader(_) | ProposeError::Transferring(_)) => return,
                    proposed => proposed.is_ok(),
                };
            let Change { change, waiter, .. } = self.changes.pop_front().expect("just seen").what;
            match is_proposed {
                true => out.awaited.push(Awaited {
                    id: change.id,
                    waiter,
                    permit: None,
                }),
                false => out
                    .answers
                    .push((waiter, Err(ApiError::RequestTooManyRequests))),
            }
        }
    }

    fn fail_queued(&mut self, error: ApiError, out: &mut Outputs<W>) {
        let waiters = self.queued.drain(..).map(|q| q.what.waiter);
        out.answers
            .extend(waiters.map(|waiter| (waiter, Err(error))));
    }

    /// Takes the local proposal of a committed entry, if it was proposed here.
    pub(super) fn local_of(&mut self, entry: &Entry, out: &mut Outputs<W>) -> Option<Local<W>> {
        while let Some(front) = self.pending.front() {
            if front.index > entry.index() {
                return None;
            }
            let front = self.pending.pop_front().expect("front was there");
            if front.index == entry.index() && front.term == entry.term() {
                return front.local;
            }
            lose(front, out);
        }
        None
    }

    pub(super) fn stop(&mut self, out: &mut Outputs<W>) {
        self.fail_queued(ApiError::Stopped, out);
        let changes = self.changes.drain(..).map(|queued| queued.what.waiter);
        let pending = self.pending.drain(..).filter_map(|pending| pending.local);
        let waiters = changes.chain(pending.map(|local| local.waiter));
        out.answers
            .extend(waiters.map(|waiter| (waiter, Err(ApiError::Stopped))));
    }
}

/// Fails a proposal that another leader's entry has overwritten. It may still be executed.
fn lose<W>(pending: Pending<W>, out: &mut Outputs<W>) {
    if let Some(local) = pending.local {
        out.answers
            .push((local.waiter, Err(ApiError::TimeoutDueToLeaderFail)));
    }
}

fn expired<T>(queue: &mut VecDeque<Queued<T>>, now_tick: u64) -> impl Iterator<Item = T> {
    let count = queue
        .iter()
        .take_while(|queued| queued.deadline_tick <= now_tick)
        .count();
    queue.drain(..count).map(|queued| queued.what)
}
