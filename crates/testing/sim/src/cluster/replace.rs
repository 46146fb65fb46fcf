//! A simulated operator that replaces members after the loss of their disks, if they do not
//! repair themselves.
//!
//! It removes the old member, adds a new one as a learner, starts it without data, and promotes it
//! once it has caught up. At each check it runs the next step for one member. Its requests may be
//! lost or repeated.

use super::clients::OPERATOR;
use super::{Cluster, Node, NodeState};
use crate::disk::{Config, SimDisk};
use tenet_base::{MemberId, Rng as _};
use tenet_member::Identity;
use tenet_proto::raftpb::{ConfChange, ConfChangeType};
use tenet_state::{Member, Version, added_member_id, promotion_json};

/// Average number of steps between two checks.
const LOOK: u64 = 200;
/// Most entries that a learner may be behind when it is promoted.
const BEHIND_MAX: u64 = 20;

impl Node {
    /// Whether its replacement is not complete.
    fn is_due(&self) -> bool {
        matches!(self.state, NodeState::Rejected | NodeState::Joining)
    }
}

impl Cluster {
    /// Whether the replacement of any member is not complete.
    pub(super) fn is_replacing(&self) -> bool {
        self.nodes.iter().any(Node::is_due)
    }

    /// Runs the next step to replace a member, if the next check is due.
    pub(super) fn operate(&mut self) {
        if self.looks_at > self.now {
            return;
        }
        self.looks_at = self.later(LOOK);
        let at = self.rng.below(self.nodes.len() as u64) as usize;
        if !self.nodes[at].is_due() {
            return;
        }
        let Some(asked) = self.some_voter() else {
            return;
        };
        let members = self.members_at(asked);
        let id = self.nodes[at].id;
        let listed = members.iter().find(|member| member.id == id);
        match (self.nodes[at].state == NodeState::Rejected, listed) {
            (true, Some(_)) => self.change(asked, ConfChangeType::RemoveNode, id, Vec::new()),
            (true, None) => self.add(at, asked, &members),
            (false, Some(member)) if member.is_learner && self.settings.repairs => {}
            (false, Some(member)) if member.is_learner => self.promote(at, asked),
            (false, Some(_)) if self.is_known(at) && self.nodes[at].member.is_some() => {
                // It may have been damaged again meanwhile.
                self.nodes[at].state = NodeState::Damaged;
                self.replaced += u64::from(!self.settings.repairs);
                self.healed.rejoined += u64::from(self.settings.repairs);
            }
            (false, _) => {}
        }
    }

    pub(super) fn members_at(&self, at: usize) -> Vec<Member> {
        let member = self.nodes[at].member.as_ref().expect("it runs");
        member.state().views().load().cluster.members.clone()
    }

    /// Adds a new member in place of a removed one, and starts it once its addition is applied.
    fn add(&mut self, at: usize, asked: usize, members: &[Member]) {
        let urls = self.settings.options(at, 0).initial_cluster[at]
            .peer_urls
            .clone();
        if let Some(added) = members.iter().find(|member| member.peer_urls == urls) {
            let node = &mut self.nodes[at];
            node.id = added.id;
            // Without the old member, the cluster version may have gone up. It does not go down for
            // an older newcomer, which a server would refuse to start.
            node.version = Version::CLUSTER_MAX;
            node.joins = Some(Identity {
                member: added.id,
                cluster: self.id,
            });
            node.disk = SimDisk::new(self.settings.seed ^ self.now, Config::default());
            node.disk_fails = false;
            node.state = NodeState::Joining;
            node.starts_at = self.now + 1;
            return;
        }
        let member = Member {
            id: added_member_id(&urls, self.now),
            peer_urls: urls,
            is_learner: true,
            ..Member::default()
        };
        let context = member.to_json();
        self.change(asked, ConfChangeType::AddLearnerNode, member.id, context);
    }

    fn promote(&mut self, at: usize, asked: usize) {
        let applied = |at: usize| {
            let member = self.nodes[at].member.as_ref();
            member.map_or(0, |member| member.state().applied().0.get())
        };
        if applied(at) + BEHIND_MAX >= applied(asked) {
            let id = self.nodes[at].id;
            self.change(asked, ConfChangeType::AddNode, id, promotion_json(id));
        }
    }

    fn change(&mut self, asked: usize, kind: ConfChangeType, id: MemberId, context: Vec<u8>) {
        let change = ConfChange {
            id: OPERATOR + self.now,
            change_type: kind.into(),
            node_id: id.get(),
            context: context.into(),
        };
        if let Some(member) = &mut self.nodes[asked].member {
            member.change(OPERATOR, change, false);
        }
    }
}
