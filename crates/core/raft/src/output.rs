//! The work that the core returns to its driver, and the driver's reports.
//!
//! Invariant: messages that must not leave this member before something is durable are in
//! [`Append::responses`], never in [`Output::messages`]. The duties of the caller are listed at the
//! head of the crate.

use bytes::Bytes;
use tenet_base::{Index, MemberId, Term};
use tenet_proto::raftpb::{Entry, HardState, Message, MessageType, Snapshot};

use crate::bugs::KnownBug;
use crate::log::{EntryId, Keep};
use crate::marks::{Mark, mark};
use crate::raft::{Raft, Role};
use crate::store::{LogStore, MemoryLog};

/// The leader and this member's role; lost when it stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SoftState {
    /// The leader of the term; zero if there is none or it is unknown.
    pub leader: MemberId,
    /// This member's role.
    pub role: Role,
}

/// The result of [`Raft::read_index`]: a state machine that has applied `index` reflects everything
/// that was acknowledged before the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadState {
    /// The index that must be applied before the read is served.
    pub index: Index,
    /// The context of the request.
    pub context: Bytes,
}

/// Work for the driver. Further outputs may be taken while earlier work is in progress.
#[derive(Debug, Default)]
pub struct Output {
    /// The leader and the role, if they have changed.
    pub soft_state: Option<SoftState>,
    /// Messages to other members, which may be sent at any time and may be lost.
    pub messages: Vec<Message>,
    /// Work for the log.
    pub append: Option<Append>,
    /// Entries for the state machine: committed and durable here, in order, each entry once.
    pub committed: Vec<Entry>,
    /// Reads that can now be served, in the order of their requests.
    pub read_states: Vec<ReadState>,
}

/// Work for the log. Appends are made durable in the order in which they were returned.
#[derive(Debug)]
pub struct Append {
    /// The hard state, if it has changed.
    pub hard_state: Option<HardState>,
    /// Entries, which replace everything in the log from the first of them on.
    pub entries: Vec<Entry>,
    /// A snapshot that replaces the whole log and the state machine.
    pub snapshot: Option<Snapshot>,
    /// Whether the append must be synced before it counts as done. If not, it is done as soon as
    /// all earlier ones are.
    pub must_sync: bool,
    /// Messages to send once this append and all earlier ones are durable, not before.
    pub responses: Vec<Message>,
    /// The receipt to pass to [`Raft::append_done`] at that moment.
    pub done: AppendDone,
}

/// The receipt of an [`Append`].
#[derive(Debug)]
#[must_use = "the core waits until the append is reported as done"]
pub struct AppendDone {
    pub(crate) sequence: u64,
    /// Messages of the member to itself: its own acknowledgement or vote.
    pub(crate) own: Vec<Message>,
    pub(crate) stable: Stable,
}

/// What is stable once an append and all earlier ones are done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Stable {
    /// The term in which the append was made. A report counts only in that term. In a later one a
    /// newer append may be about to replace the entries again, even by equal ones (the ABA problem
    /// of asynchronous storage); then that append, which has the later term, reports them.
    pub(crate) term: Term,
    /// The end of the log, if part of it was not stable.
    pub(crate) last: Option<EntryId>,
    /// The snapshot in the append.
    pub(crate) snapshot: Option<Snapshot>,
}

/// All work since the last call, with the responses in the order in which they were made. Both
/// forms of output are made from it.
pub(crate) struct Work {
    pub(crate) soft_state: Option<SoftState>,
    pub(crate) hard_state: Option<HardState>,
    pub(crate) entries: Vec<Entry>,
    pub(crate) snapshot: Option<Snapshot>,
    pub(crate) messages: Vec<Message>,
    pub(crate) responses: Vec<Message>,
    pub(crate) stable: Option<Stable>,
    pub(crate) committed: Vec<Entry>,
    pub(crate) read_states: Vec<ReadState>,
    /// Whether it includes a term, a vote or entries.
    pub(crate) must_sync: bool,
}

impl Work {
    pub(crate) fn is_for_log(&self) -> bool {
        !self.entries.is_empty()
            || self.hard_state.is_some()
            || self.snapshot.is_some()
            || !self.responses.is_empty()
    }
}

impl<S: LogStore> Raft<S> {
    /// Whether there is any work for the driver.
    #[must_use]
    pub fn has_output(&self) -> bool {
        self.soft_state() != self.prev_soft_state
            || (self.hard_state() != self.prev_hard_state && !self.hard_state().is_empty())
            || self.log.unstable.has_next()
            || !self.messages.is_empty()
            || !self.after_append.is_empty()
            || self.log.has_next_committed()
            || !self.read_states.is_empty()
    }

    /// Takes all pending work.
    pub fn take_output(&mut self) -> Output {
        let mut work = self.take_work();
        let id = self.id().get();
        let mut append = None;
        if work.is_for_log() {
            // A vote request promises that this member has voted for itself in this term and that
            // its log ends where it says, so it waits until that is durable. Otherwise the member
            // could ask again in the same term after a crash, with a shorter log, and responses to
            // the first request would count for the second.
            let is_vote_request = |m: &Message| m.msg_type == MessageType::Vote as i32;
            let mut responses = work.responses;
            if work.messages.iter().any(is_vote_request) {
                responses.extend(work.messages.extract_if(.., |m| is_vote_request(m)));
            }
            let own = if responses.iter().all(|m| m.to == id) {
                std::mem::take(&mut responses)
            } else {
                responses.extract_if(.., |m| m.to == id).collect()
            };
            let stable = work.stable.unwrap_or(Stable {
                term: self.term(),
                last: None,
                snapshot: None,
            });
            let sequence = self.next_append;
            self.next_append += 1;
            append = Some(Append {
                hard_state: work.hard_state,
                must_sync: work.must_sync || work.snapshot.is_some(),
                entries: work.entries,
                snapshot: work.snapshot,
                responses,
                done: AppendDone {
                    sequence,
                    own,
                    stable,
                },
            });
        }
        Output {
            soft_state: work.soft_state,
            messages: work.messages,
            append,
            committed: work.committed,
            read_states: work.read_states,
        }
    }

    pub(crate) fn take_work(&mut self) -> Work {
        let (soft, hard) = (self.soft_state(), self.hard_state());
        let soft_state = (soft != self.prev_soft_state).then_some(soft);
        let hard_state = (hard != self.prev_hard_state && !hard.is_empty()).then_some(hard);
        let (entries, snapshot) = self.log.unstable.take_next();
        let voted =
            (hard.term, hard.vote) != (self.prev_hard_state.term, self.prev_hard_state.vote);
        let must_sync = !entries.is_empty() || voted;
        // Every append requests the report while the end of the log is not stable, even without new
        // entries: an earlier report may not count any more (see `Stable::term`).
        let unstable = !self.log.unstable.is_empty();
        let stable = (unstable || snapshot.is_some()).then(|| Stable {
            term: self.term(),
            last: unstable.then(|| self.log.last_id()),
            snapshot: snapshot.clone(),
        });
        self.prev_soft_state = soft;
        if hard_state.is_some() {
            self.prev_hard_state = hard;
        }
        Work {
            soft_state,
            hard_state,
            entries,
            snapshot,
            messages: std::mem::take(&mut self.messages),
            responses: std::mem::take(&mut self.after_append),
            stable,
            committed: self.log.take_committed(),
            read_states: std::mem::take(&mut self.read_states),
            must_sync,
        }
    }

    /// Reports that an [`Append`] and all earlier ones are durable.
    ///
    /// # Panics
    /// If appends are reported out of order, or before the store can read their entries.
    pub fn append_done(&mut self, done: AppendDone) {
        self.append_done_with(done, |_, _| ());
    }

    fn append_done_with(&mut self, mut done: AppendDone, keep: Keep<S>) {
        assert!(
            done.sequence == self.next_done,
            "append {} is reported as done while append {} is not",
            done.sequence,
            self.next_done
        );
        self.next_done += 1;
        // The member's own acknowledgement comes first, since it is cheapest while the entries are
        // in memory.
        for message in done.own {
            self.step_own(message);
        }
        // A later snapshot has replaced these entries, and the store does not reach that far yet.
        let awaited = self.log.unstable.snapshot().map(Snapshot::index);
        if awaited.is_some() && awaited != done.stable.snapshot.as_ref().map(Snapshot::index) {
            done.stable.last = None;
        }
        self.stable_with(&done.stable, keep);
    }

    /// For a store that has the entries already.
    pub(crate) fn stable(&mut self, stable: &Stable) {
        self.stable_with(stable, |_, _| ());
    }

    fn stable_with(&mut self, stable: &Stable, keep: Keep<S>) {
        let aba = self.config.has_bug(KnownBug::AppendAba);
        if let Some(last) = stable.last {
            if stable.term == self.term() {
                self.log.stable_through(last, keep);
            } else if aba {
                let term = self.log.term(last.index).unwrap_or_default();
                self.log.stable_through(EntryId { term, ..last }, keep);
            } else {
                mark(Mark::OldReport);
            }
        }
        // A snapshot covers committed entries only, so it is valid in every term.
        if let Some(snapshot) = &stable.snapshot {
            self.restored(snapshot);
        }
    }

    /// Reports that the state machine has applied the [committed](Output::committed) entries up to
    /// `through`.
    pub fn apply_done(&mut self, through: Index) {
        self.applied_to(through);
    }

    /// Reports that the store has fetched entries that were
    /// [unavailable](crate::LogError::Unavailable).
    pub fn log_fetched(&mut self) {
        self.log.fetched();
        if self.role() == Role::Leader {
            self.send_what_is_due();
        }
    }
}

impl Raft<MemoryLog> {
    /// Like [`Raft::append_done`], for a driver that has put only the snapshot and the hard state into the
    /// store. The core moves its own entries there once they are stable, which saves a copy of each.
    ///
    /// # Panics
    /// If appends are reported out of order.
    pub fn append_done_and_store(&mut self, done: AppendDone) {
        self.append_done_with(done, |store, entries| store.extend(entries));
    }
}
