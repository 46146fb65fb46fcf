//! Starts, stops, adds and removes members like the server does.
//!
//! A member that stops first transfers leadership and finishes its writes, for at most an election
//! timeout. A removed member stops permanently when it applies its removal, or when it sends a
//! message to a member that has applied it.

use std::collections::BTreeMap;

use tenet_base::MemberId;
use tenet_proto::raftpb::{ConfChange, ConfChangeType, Entry};
use tenet_raft::{DiskWatch, ProposeError, Raft, Role};

use super::{TICK_US, World};
use crate::entry;
use crate::input::DiskState;
use crate::tell::{Cause, said};
use crate::trace::Condition;
use crate::words::entries;

/// The maximum time that a member takes to stop.
const PATIENCE_US: u64 = 10 * TICK_US;

/// The removed members, with the index of the entry that removed them.
pub(super) type Removals = BTreeMap<usize, u64>;

impl World<'_> {
    /// Starts a member from its disk.
    pub(super) fn start(&mut self, at: usize) {
        self.nodes[at].life += 1;
        let config = self.config(at);
        self.group.members[at].start(config);
        let node = &mut self.nodes[at];
        node.condition = Condition::Up;
        node.watch = DiskWatch::default();
        self.recorder.touch(at);
    }

    /// Ends a member at once. Returns the first and last entry that it lost. The caller must fail
    /// the requests of its clients.
    pub(super) fn end(&mut self, at: usize, condition: Condition) -> Option<(u64, u64)> {
        let last = self.group.members[at].log.last().get();
        self.group.members[at].stop();
        let node = &mut self.nodes[at];
        node.condition = condition;
        node.since_us.clear();
        node.syncing = None;
        node.applying = None;
        node.held.clear();
        node.ending = None;
        self.recorder.touch(at);
        let durable = self.group.members[at].disk.last().get();
        (durable < last).then_some((durable + 1, last))
    }

    pub(super) fn crash(&mut self, at: usize) {
        let lost = self.end(at, Condition::Down);
        let id = at + 1;
        let why = match lost {
            Some((first, last)) if first == last => {
                "it had not reached the disk, so nobody was promised that it would last"
            }
            Some(_) => "they had not reached the disk, so nobody was promised that they would last",
            None => "everything that it had was on its disk",
        };
        let text = match lost {
            Some((first, last)) => format!("Node {id} crashes and loses {}", entries(first, last)),
            None => format!("Node {id} crashes and loses nothing"),
        };
        self.record(Some(at), None, said("crash", text, why));
        self.disappoint_clients(at);
    }

    /// Begins to stop a member, temporarily or permanently.
    pub(super) fn begin_to_end(&mut self, at: usize, condition: Condition) {
        let deadline_us = self.now_us + PATIENCE_US;
        self.nodes[at]
            .ending
            .get_or_insert((deadline_us, condition));
    }

    /// Ends a stopping member if it has finished, or if its deadline has passed.
    pub(super) fn maybe_end(&mut self, at: usize) {
        let Some((deadline_us, condition)) = self.nodes[at].ending else {
            return;
        };
        let removed = condition == Condition::Removed;
        let heir = self.core(at, |raft| raft.best_transferee()).flatten();
        if let Some(to) = heir {
            // The new leader cannot campaign before it has applied the removal, so wait a tick.
            let since_us = self.now_us + PATIENCE_US - deadline_us;
            let asked = self.core(at, |raft| !raft.status().transferee.is_zero());
            if asked == Some(false) && (!removed || since_us >= TICK_US) {
                self.core(at, |raft| raft.transfer_leader(to));
                self.tell(at, &Cause::Transfer(to.get()), None);
            }
        }
        let busy = heir.is_some() || !self.group.members[at].writing.is_empty();
        if busy && self.now_us < deadline_us {
            return;
        }
        let lost = self.end(at, condition);
        let id = at + 1;
        let said = match (condition, lost) {
            (Condition::Removed, _) => said(
                "removed",
                format!("Node {id} ends for good"),
                "it has applied its own removal",
            ),
            (_, None) => said(
                "stop",
                format!("Node {id} has stopped"),
                "everything that it had is on its disk",
            ),
            (_, Some((first, last))) => said(
                "stop",
                format!("Node {id} has stopped without {}", entries(first, last)),
                "its disk did not answer within an election timeout",
            ),
        };
        self.record(Some(at), None, said);
        self.disappoint_clients(at);
    }

    /// Ends `from` if it was removed and `to`, which got a message from it, knows that. Returns
    /// whether it did.
    pub(super) fn tells_off(&mut self, from: usize, to: usize, message: u64) -> bool {
        let applied = self.group.members[to].machine.applied.get();
        let removed = self.removals.get(&from).is_some_and(|by| *by <= applied);
        let hears = !self.network.is_cut(to, from);
        let knows = self.nodes[from].ending.is_some();
        if !removed || !hears || knows || self.nodes[from].condition != Condition::Up {
            return false;
        }
        self.end(from, Condition::Removed);
        let (from_id, to_id) = (from + 1, to + 1);
        let text = format!("Node {to_id} tells node {from_id} that it was removed, and it ends");
        let why = "whoever is not in the configuration any more must not disturb it";
        self.record(Some(from), Some(message), said("removed", text, why));
        self.disappoint_clients(from);
        true
    }

    /// Starts the members that were added by applied entries, and stops the removed ones.
    pub(super) fn change_members(&mut self, at: usize, applied: &[Entry]) {
        for entry in applied {
            let Some(change) = entry::conf_change(entry) else {
                continue;
            };
            for single in &change.changes {
                let other = single.node_id as usize - 1;
                let removes = single.change_type == ConfChangeType::RemoveNode as i32;
                if removes {
                    self.removals.entry(other).or_insert(entry.index);
                    if other == at {
                        self.begin_to_end(at, Condition::Removed);
                    }
                } else if self.nodes[other].condition == Condition::Absent {
                    self.start(other);
                    let text = format!("Node {} starts with an empty log", other + 1);
                    let why = "it is part of the configuration now, and the leader sends it the \
                               log";
                    self.record(Some(other), None, said("start", text, why));
                }
            }
        }
    }

    /// Proposes a configuration change to the leader.
    pub(super) fn propose_change(&mut self, kind: ConfChangeType, node: u64) {
        let wish = match kind {
            ConfChangeType::RemoveNode => format!("remove node {node}"),
            ConfChangeType::AddLearnerNode => format!("add node {node} as a learner"),
            _ => format!("give node {node} a vote"),
        };
        let Some(leader) = self.reachable_leader() else {
            return self.nothing(None, format!("Nobody can {wish}"), "there is no leader");
        };
        if let Err(why) = self.check_change(leader, kind, node) {
            let text = format!("Node {} does not {wish}", leader + 1);
            return self.nothing(Some(leader), text, why);
        }
        let change = ConfChange {
            change_type: kind as i32,
            node_id: node,
            ..ConfChange::default()
        };
        let proposed = self.core(leader, |raft| raft.propose_conf_change(change));
        match proposed {
            Some(Err(ProposeError::ConfChangeRefused(refusal))) => {
                // The core has appended an empty entry instead.
                self.tell(leader, &Cause::Proposed, None);
                let text = format!("Node {} does not {wish}", leader + 1);
                self.nothing(Some(leader), text, refusal.to_string());
            }
            Some(Err(error)) => {
                let text = format!("Node {} does not {wish}", leader + 1);
                self.nothing(Some(leader), text, error.to_string());
            }
            _ => self.tell(leader, &Cause::Change, None),
        }
    }

    /// Checks a configuration change by the rules of the server.
    fn check_change(&self, leader: usize, kind: ConfChangeType, node: u64) -> Result<(), String> {
        let Some(raft) = &self.group.members[leader].raft else {
            return Err("it does not run".into());
        };
        let (id, configuration) = (MemberId(node), &raft.tracker().configuration);
        let voters = &configuration.voters.incoming;
        let learns = configuration.learners.contains(id);
        let known = voters.contains(id) || learns;
        let condition = self.nodes[node as usize - 1].condition;
        match kind {
            ConfChangeType::RemoveNode if !known => Err(format!("node {node} is not part of it")),
            ConfChangeType::RemoveNode if voters.ids() == [id] => {
                Err(format!("nobody would vote without node {node}"))
            }
            ConfChangeType::RemoveNode => Ok(()),
            _ if self.removals.contains_key(&(node as usize - 1)) => Err(format!(
                "node {node} was removed, and an id is never used again: its old votes could count \
                 twice"
            )),
            ConfChangeType::AddLearnerNode if known => Err(format!("node {node} is part of it")),
            _ if voters.contains(id) => Err(format!("node {node} has a vote")),
            _ if learns => self.check_promotion(raft, node),
            _ if condition != Condition::Absent => Err(format!("node {node} is there already")),
            _ => Ok(()),
        }
    }

    fn check_promotion(&self, raft: &Raft<tenet_raft::MemoryLog>, node: u64) -> Result<(), String> {
        let progress = &raft.tracker().progress;
        let matched = |id| {
            progress
                .get(id)
                .map_or(0, |progress| progress.matched.get())
        };
        let (learner, leader) = (matched(MemberId(node)), matched(raft.id()));
        // Like etcd, which requires nine tenths.
        if learner * 10 < leader * 9 {
            return Err(format!(
                "it has the log up to {learner} of {leader}, and a voter that lacks so much could \
                 only be waited for"
            ));
        }
        Ok(())
    }

    /// The running leader of the latest term.
    pub(super) fn reachable_leader(&self) -> Option<usize> {
        let leads = |at: &usize| {
            let raft = self.group.members[*at].raft.as_ref();
            self.nodes[*at].condition == Condition::Up
                && raft.is_some_and(|raft| raft.role() == Role::Leader)
        };
        let term = |at: &usize| self.group.members[*at].raft.as_ref().map(Raft::term);
        (0..self.nodes.len()).filter(leads).max_by_key(term)
    }

    pub(super) fn resume(&mut self, at: usize) {
        self.nodes[at].condition = Condition::Up;
        for due in std::mem::take(&mut self.nodes[at].held) {
            self.schedule(self.now_us, due);
        }
        self.deliver_waiting(at);
    }

    pub(super) fn set_disk(&mut self, at: usize, state: DiskState) {
        self.nodes[at].disk = state;
        // A running sync starts again with the new state, or hangs.
        self.nodes[at].syncing = None;
        if self.group.members[at].raft.is_some() {
            self.use_disk(at);
        }
    }

    /// Records an action that was not possible and changed nothing.
    pub(super) fn nothing(&mut self, at: Option<usize>, text: String, why: impl Into<String>) {
        self.record(at, None, said("ignored", text, why));
    }
}

/// Describes the condition of a member as the reason why an action is not possible.
pub(super) fn reason(condition: Condition, node: u64) -> String {
    match condition {
        Condition::Up => format!("node {node} is up"),
        Condition::Down => format!("node {node} is down"),
        Condition::Paused => format!("node {node} is paused"),
        Condition::Absent => format!("there is no node {node} yet: add it first"),
        Condition::Removed => format!("node {node} was removed for good"),
    }
}
