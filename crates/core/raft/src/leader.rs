//! What a leader does: it replicates, commits and keeps its leadership (Raft 5.3, 5.4.2, thesis
//! 10.2.1).
//!
//! Invariants: a leader only appends to its own log; it counts itself like any other voter, once an
//! entry is durable in its own log; only entries of its own term are committed by counting
//! replicas, and with them all earlier ones.

use bytes::Bytes;
use tenet_base::{Index, MemberId};
use tenet_proto::raftpb::{Entry, EntryType, Message, MessageType};

use crate::bugs::KnownBug;
use crate::error::LogError;
use crate::log::EntryId;
use crate::marks::{Mark, mark};
use crate::quorum::MemberSet;
use crate::raft::{Raft, Role};
use crate::size::payload_size;
use crate::store::LogStore;
use crate::tracker::{Progress, ProgressState};

impl<S: LogStore> Raft<S> {
    /// Appends entries to this leader's log and returns the index of the first. Like those of other
    /// members, the leader's own acknowledgement waits until they are durable.
    pub(crate) fn append_own(
        &mut self,
        entries: impl Iterator<Item = (EntryType, Bytes)>,
    ) -> Index {
        let last = self.log.last_id();
        let truncates = self.config.has_bug(KnownBug::LeaderTruncates) && last.term < self.term();
        let first = match truncates {
            true => self.log.committed().next(),
            false => last.index.next(),
        };
        let term = self.term().get();
        let entries = entries
            .zip(first.get()..)
            .map(|((entry_type, data), index)| Entry {
                entry_type: entry_type as i32,
                term,
                index,
                data,
            });
        self.log.append(first, entries);
        let index = self.log.last_index().get();
        self.send(
            MessageType::AppResp,
            self.id(),
            Message {
                index,
                ..Message::default()
            },
        );
        first
    }

    /// Sends each member its pending entries, or at least the commit index.
    pub(crate) fn broadcast_append(&mut self) {
        self.for_each_peer(|raft, id| {
            raft.send_append(id, true);
        });
    }

    /// Sends each member its pending entries.
    pub(crate) fn send_what_is_due(&mut self) {
        self.for_each_peer(|raft, id| {
            raft.send_append(id, false);
        });
    }

    pub(crate) fn broadcast_heartbeat(&mut self) {
        let context = self.reads.heartbeat_context();
        self.for_each_peer(|raft, id| raft.send_heartbeat(id, context.clone()));
    }

    fn for_each_peer(&mut self, mut visit: impl FnMut(&mut Self, MemberId)) {
        for at in 0..self.tracker.progress.len() {
            match self.tracker.progress.id_at(at) {
                Some(id) if !self.is_self(id) => visit(self, id),
                _ => {}
            }
        }
    }

    /// Sends one append message, or a snapshot, if the member's progress allows it. A message
    /// without entries carries the commit index and is sent only if `even_if_empty`. Returns
    /// whether anything was sent.
    pub(crate) fn send_append(&mut self, to: MemberId, even_if_empty: bool) -> bool {
        let Some(progress) = self.tracker.progress.get_mut(to) else {
            return false;
        };
        if progress.is_paused() {
            return false;
        }
        let previous = Index(progress.next.get() - 1);
        let term = match self.log.term(previous) {
            Ok(term) => term,
            Err(LogError::Unavailable) => return false,
            Err(_) => return self.send_snapshot(to),
        };
        // With a full window only an empty message is sent. If all messages in the window were
        // lost, the response to this one restarts replication.
        let full = progress.state == ProgressState::Replicate && progress.inflights.is_full();
        if full {
            mark(Mark::WindowFull);
        }
        let mut entries = Vec::new();
        if !full {
            match self
                .log
                .entries_from(progress.next, self.config.max_message_bytes)
            {
                Ok(due) => entries = due,
                Err(LogError::Unavailable) => return false,
                Err(_) => return self.send_snapshot(to),
            }
        }
        if entries.is_empty() && !even_if_empty {
            return false;
        }
        let commit = self.log.committed();
        progress.sent_entries(entries.len(), payload_size(&entries));
        progress.sent_commit(commit);
        let message = Message {
            index: previous.get(),
            log_term: term.get(),
            entries,
            commit: commit.get(),
            ..Message::default()
        };
        self.send(MessageType::App, to, message);
        true
    }

    fn send_snapshot(&mut self, to: MemberId) -> bool {
        let Some(progress) = self.tracker.progress.get_mut(to) else {
            return false;
        };
        // A member that is down would need the snapshot again later.
        if !progress.recent_active {
            mark(Mark::SnapshotToNobody);
            return false;
        }
        let snapshot = match self.log.snapshot() {
            Ok(snapshot) if !snapshot.is_empty() => snapshot,
            _ => return false,
        };
        mark(Mark::SnapshotSent);
        progress.become_snapshot(Index(snapshot.index()));
        let message = Message {
            snapshot: Some(Box::new(snapshot)),
            ..Message::default()
        };
        self.send(MessageType::Snap, to, message);
        true
    }

    fn send_heartbeat(&mut self, to: MemberId, context: Bytes) {
        let Some(progress) = self.tracker.progress.get_mut(to) else {
            return;
        };
        // Never more than the follower is known to hold.
        let commit = match self.config.has_bug(KnownBug::HeartbeatCommit) {
            true => self.log.committed(),
            false => progress.matched.min(self.log.committed()),
        };
        progress.sent_commit(commit);
        let message = Message {
            commit: commit.get(),
            context,
            ..Message::default()
        };
        self.send(MessageType::Heartbeat, to, message);
    }

    /// Commits the entries that a quorum holds, if the last one is of this term. Returns whether
    /// the commit index changed.
    pub(crate) fn maybe_commit(&mut self) -> bool {
        let index = self.held_by_quorum();
        if self.config.has_bug(KnownBug::OlderTermCommitted) && index > self.log.committed() {
            self.log.commit_to(index);
            return true;
        }
        let id = EntryId {
            term: self.term(),
            index,
        };
        let commits = self.log.maybe_commit(id);
        if !commits && index > self.log.committed() {
            mark(Mark::OlderTermWaits);
        }
        commits
    }

    /// The last index that a quorum holds.
    fn held_by_quorum(&self) -> Index {
        let configuration = &self.tracker.configuration;
        let also = if self.config.has_bug(KnownBug::IncomingDecides) {
            Vec::new()
        } else if self.config.has_bug(KnownBug::RemovedLeaderCounts) {
            vec![self.id()]
        } else if self.config.has_bug(KnownBug::LearnerCounted) {
            configuration.learners.ids().to_vec()
        } else {
            return self.tracker.committed();
        };
        let counted = configuration.voters.incoming.ids().iter().copied();
        let counted: MemberSet = counted.chain(also).collect();
        let own = self.log.last_index();
        Index(counted.committed(|id| match self.tracker.progress.get(id) {
            Some(progress) => progress.matched.get(),
            None if self.is_self(id) => own.get(),
            None => 0,
        }))
    }

    /// Handles the response to an append message.
    pub(crate) fn on_append_response(&mut self, message: &Message) {
        let from = MemberId(message.from);
        let Some(progress) = self.tracker.progress.get_mut(from) else {
            return;
        };
        progress.recent_active = true;
        if message.reject {
            self.on_append_refused(from, message);
            return;
        }
        let index = Index(message.index);
        // A member known to hold this much may still be in the probe state.
        let found = progress.matched == index && progress.state == ProgressState::Probe;
        if !progress.maybe_update(index) && !found {
            return;
        }
        let reconnected = progress.matched.next() >= self.log.first_index();
        match progress.state {
            ProgressState::Probe => progress.become_replicate(),
            // The follower may have got a snapshot from elsewhere; the log can continue from there.
            ProgressState::Snapshot if reconnected => {
                mark(Mark::SnapshotCaughtUp);
                progress.become_probe();
                progress.become_replicate();
            }
            ProgressState::Snapshot => {}
            ProgressState::Replicate => progress.inflights.free_through(index),
        }
        let commit = self.log.committed();
        let behind = progress.can_bump_commit(commit);
        if self.maybe_commit() {
            self.release_waiting_reads();
            self.broadcast_append();
        } else if behind && !self.is_self(from) {
            self.send_append(from, true);
        }
        if self.is_self(from) {
            return;
        }
        while self.send_append(from, false) {}
        self.continue_transfer(from);
    }

    fn on_append_refused(&mut self, from: MemberId, message: &Message) {
        let (hint, term) = (Index(message.reject_hint), message.log_term.into());
        // The follower's log has `term` at the hinted index. Where this log has a higher term, the
        // entries cannot match, so those are skipped. This takes at most one probe per term.
        let next = match message.log_term {
            0 => hint,
            _ => self.log.conflict_hint(hint, term).index,
        };
        let Some(progress) = self.tracker.progress.get_mut(from) else {
            return;
        };
        if !progress.maybe_decrease(Index(message.index), next) {
            mark(Mark::OldRefusal);
            return;
        }
        if progress.state == ProgressState::Replicate {
            mark(Mark::ReplicateRefused);
            progress.become_probe();
        } else {
            mark(Mark::ProbeRefused);
        }
        self.send_append(from, true);
    }

    /// Handles the response to a heartbeat.
    pub(crate) fn on_heartbeat_response(&mut self, message: &Message) {
        let from = MemberId(message.from);
        let Some(progress) = self.tracker.progress.get_mut(from) else {
            return;
        };
        progress.recent_active = true;
        if self.reads.may_resend(from) {
            progress.paused = false;
            // Also if the follower has everything but is being probed: its response ends the probing.
            if progress.matched < self.log.last_index() || progress.state == ProgressState::Probe {
                self.send_append(from, true);
            }
        }
        self.on_read_ack(from, &message.context);
    }

    /// Steps down unless a quorum was heard from since the last check.
    pub(crate) fn check_quorum(&mut self) {
        if !self.tracker.quorum_active() {
            mark(Mark::QuorumLost);
            self.become_follower(self.term(), MemberId::ZERO);
        }
        let own = self.id();
        for (id, progress) in self.tracker.progress.iter_mut() {
            if id != own {
                progress.recent_active = false;
            }
        }
    }

    /// Notes that the transport could not reach a member, so messages in flight to it are probably
    /// lost.
    pub fn report_unreachable(&mut self, id: MemberId) {
        if let Some(progress) = self.followed(id)
            && progress.state == ProgressState::Replicate
        {
            progress.become_probe();
        }
    }

    /// Notes how sending a snapshot to a member has ended.
    pub fn report_snapshot(&mut self, id: MemberId, ok: bool) {
        if self.config.has_bug(KnownBug::SnapshotFailureIgnored) {
            return;
        }
        if let Some(progress) = self.followed(id)
            && progress.state == ProgressState::Snapshot
        {
            if !ok {
                mark(Mark::SnapshotFailed);
                progress.pending_snapshot = Index::ZERO;
            }
            progress.become_probe();
            // Its acknowledgement or next heartbeat response decides how to continue.
            progress.paused = true;
        }
    }

    fn followed(&mut self, id: MemberId) -> Option<&mut Progress> {
        match self.role() {
            Role::Leader => self.tracker.progress.get_mut(id),
            _ => None,
        }
    }
}
