//! Runs the actions of the user. An action that is not possible becomes an event with the reason.

use tenet_base::MemberId;
use tenet_proto::raftpb::ConfChangeType;
use tenet_raft::{Raft, Role};

use super::World;
use super::members::reason;
use crate::input::{Action, DiskState, LinkState, MEMBERS_MAX};
use crate::tell::{Cause, said};
use crate::trace::Condition;
use crate::words::{list, nodes};

impl World<'_> {
    pub(super) fn act(&mut self, number: usize) {
        match self.session.actions[number].action.clone() {
            Action::Write { node, key, value } => self.write(node, key, value),
            Action::Read {
                node,
                key,
                linearizable,
            } => self.read(node, key, linearizable),
            Action::Campaign { node } => self.campaign(node),
            Action::Crash { node } => match self.condition(node) {
                Condition::Up | Condition::Paused => self.crash(node as usize - 1),
                _ => self.idle(node, "has nothing to crash"),
            },
            Action::Stop { node } => self.stop(node),
            Action::Restart { node } => self.restart(node),
            Action::Pause { node } => self.pause(node),
            Action::Resume { node } => self.go_on(node),
            Action::Link { from, to, state } => self.link(from, to, state),
            Action::Partition { groups } => self.partition(&groups),
            Action::Heal => self.heal(),
            Action::Disk { node, state } => self.disk(node, state),
            Action::Transfer { to } => self.transfer(to),
            Action::Add { node, learner } => {
                let kind = match learner {
                    true => ConfChangeType::AddLearnerNode,
                    false => ConfChangeType::AddNode,
                };
                self.propose_change(kind, node);
            }
            Action::Promote { node } => self.promote(node),
            Action::Remove { node } => self.propose_change(ConfChangeType::RemoveNode, node),
            Action::Compact { node } => self.compact(node),
        }
    }

    fn condition(&self, node: u64) -> Condition {
        self.nodes[node as usize - 1].condition
    }

    /// Records that an action is not possible in the condition of the member.
    fn idle(&mut self, node: u64, does: &str) {
        let why = reason(self.condition(node), node);
        self.nothing(Some(node as usize - 1), format!("Node {node} {does}"), why);
    }

    fn campaign(&mut self, node: u64) {
        if self.condition(node) != Condition::Up {
            return self.idle(node, "does not campaign");
        }
        let at = node as usize - 1;
        self.core(at, Raft::campaign);
        self.tell(at, &Cause::Campaign, None);
    }

    fn stop(&mut self, node: u64) {
        if self.condition(node) != Condition::Up {
            return self.idle(node, "cannot end by itself");
        }
        let at = node as usize - 1;
        let text = format!("Node {node} is asked to stop");
        let why = "it hands over what it leads and finishes what it writes";
        self.record(Some(at), None, said("stop", text, why));
        self.begin_to_end(at, Condition::Down);
        self.maybe_end(at);
    }

    fn restart(&mut self, node: u64) {
        let at = node as usize - 1;
        match self.condition(node) {
            Condition::Up | Condition::Paused => {
                self.end(at, Condition::Down);
            }
            Condition::Down => {}
            Condition::Absent | Condition::Removed => return self.idle(node, "does not start"),
        }
        if self.nodes[at].disk == DiskState::Hung {
            let why = "its disk does not answer";
            return self.nothing(Some(at), format!("Node {node} does not start"), why);
        }
        self.start(at);
        let disk = &self.group.members[at].disk;
        let why = format!(
            "that is where it finds term {} and entries up to {}; what it had applied since its \
             state was last made durable it applies again",
            disk.hard_state.term,
            disk.last()
        );
        self.record(
            Some(at),
            None,
            said("start", format!("Node {node} starts from its disk"), why),
        );
        self.settle_and_send(at);
        self.disappoint_clients(at);
    }

    fn pause(&mut self, node: u64) {
        if self.condition(node) != Condition::Up {
            return self.idle(node, "cannot be paused");
        }
        self.nodes[node as usize - 1].condition = Condition::Paused;
        let text = format!("Node {node} is paused");
        let why = "as a process that gets no time; it will not know how long it took";
        self.record(Some(node as usize - 1), None, said("pause", text, why));
    }

    fn go_on(&mut self, node: u64) {
        if self.condition(node) != Condition::Paused {
            return self.idle(node, "has nothing to go on with");
        }
        self.resume(node as usize - 1);
        let text = format!("Node {node} goes on");
        let why = "it finds what has come for it in the last 5 s";
        self.record(Some(node as usize - 1), None, said("resume", text, why));
    }

    fn link(&mut self, from: u64, to: u64, state: LinkState) {
        self.set_link(from as usize - 1, to as usize - 1, state);
        let (how, why) = match state {
            LinkState::Up => ("is up", "messages take about 30 ms"),
            LinkState::Cut => ("is cut", "the other direction may still carry messages"),
            LinkState::Slow => ("is slow", "messages take about 300 ms"),
            LinkState::Lossy => ("is bad", "it loses two messages of five"),
        };
        let text = format!("The link from node {from} to node {to} {how}");
        self.record(None, None, said("link", text, why));
    }

    fn partition(&mut self, groups: &[Vec<u64>]) {
        let group = |node: u64| groups.iter().position(|group| group.contains(&node));
        for from in 1..=MEMBERS_MAX {
            for to in 1..=MEMBERS_MAX {
                let apart = group(from).zip(group(to)).is_some_and(|(a, b)| a != b);
                let state = match apart {
                    true => LinkState::Cut,
                    false => LinkState::Up,
                };
                self.set_link(from as usize - 1, to as usize - 1, state);
            }
        }
        let sides: Vec<_> = groups
            .iter()
            .filter(|g| !g.is_empty())
            .map(|g| list(g))
            .collect();
        let text = match sides.as_slice() {
            [] | [_] => "All links are up".to_owned(),
            _ => format!("The network falls apart: {}", sides.join(" | ")),
        };
        let why = "members that cannot talk to a majority can decide nothing";
        self.record(None, None, said("link", text, why));
    }

    fn heal(&mut self) {
        for from in 0..self.nodes.len() {
            for to in 0..self.nodes.len() {
                self.set_link(from, to, LinkState::Up);
            }
        }
        self.record(None, None, said("link", "All links are up".into(), ""));
    }

    fn disk(&mut self, node: u64, state: DiskState) {
        self.set_disk(node as usize - 1, state);
        let (how, why) = match state {
            DiskState::Ok => ("works", "a sync takes 5 to 10 ms"),
            DiskState::Slow => ("is slow", "a sync takes 250 to 500 ms"),
            DiskState::Hung => ("hangs", "what it was given stays unanswered"),
        };
        let text = format!("The disk of node {node} {how}");
        self.record(Some(node as usize - 1), None, said("disk", text, why));
    }

    fn transfer(&mut self, to: u64) {
        let text = format!("Nobody hands leadership to node {to}");
        let Some(leader) = self.reachable_leader() else {
            return self.nothing(None, text, "there is no leader");
        };
        let id = MemberId(to);
        let raft = self.group.members[leader].raft.as_ref();
        let configuration = raft.map(|raft| raft.tracker().configuration.clone());
        let votes = configuration.is_some_and(|c| c.voters.incoming.contains(id));
        if leader as u64 + 1 == to {
            return self.nothing(Some(leader), text, "it leads already");
        }
        if !votes {
            return self.nothing(Some(leader), text, format!("node {to} has no vote"));
        }
        self.core(leader, |raft| raft.transfer_leader(id));
        self.tell(leader, &Cause::Transfer(to), None);
    }

    fn promote(&mut self, node: u64) {
        let leader = self.reachable_leader();
        let raft = leader.and_then(|at| self.group.members[at].raft.as_ref());
        let learners = raft.map(|raft| raft.tracker().configuration.learners.clone());
        if learners.is_some_and(|learners| !learners.contains(MemberId(node))) {
            let text = format!("Node {node} is not promoted");
            return self.nothing(leader, text, "it is no learner");
        }
        self.propose_change(ConfChangeType::AddNode, node);
    }

    fn compact(&mut self, node: u64) {
        if self.condition(node) != Condition::Up {
            return self.idle(node, "drops nothing");
        }
        let at = node as usize - 1;
        let member = &mut self.group.members[at];
        let before = member.disk.base.0;
        member.cut();
        let through = member.disk.cut.applied;
        member.compact(through);
        if member.disk.base.0 == before {
            let why = format!("it has applied nothing beyond entry {before}");
            return self.nothing(Some(at), format!("Node {node} drops nothing"), why);
        }
        let lacks = |(id, matched): (u64, u64)| (matched < through.get()).then_some(id);
        let progress = member.raft.as_ref().map(|raft| raft.status().progress);
        let progress = progress.iter().flat_map(|all| all.iter());
        let all = progress.map(|(id, progress)| (id.get(), progress.matched.get()));
        let behind: Vec<_> = all.filter_map(lacks).collect();
        let leads = member
            .raft
            .as_ref()
            .is_some_and(|raft| raft.role() == Role::Leader);
        let why = match leads && !behind.is_empty() {
            true => format!(
                "its state is on disk; {} will need a snapshot",
                nodes(&behind)
            ),
            false => "its state is on disk, so the entries are not needed here".into(),
        };
        let text = format!("Node {node} drops its log up to entry {through}");
        self.record(Some(at), None, said("compact", text, why));
    }
}
