//! Simulates the loss of disks, and the check whether a member that starts without data is new
//! ([`tenet_member::newcomer`]).
//!
//! A member that lost its disk is rejected by the others and replaced ([`super::replace`]). At any
//! time only a minority may have lost its disks, and only members that all others know.

use super::{Cluster, Node, NodeState};
use crate::disk::{Config, SimDisk};
use std::collections::BTreeMap;
use tenet_base::MemberId;
use tenet_member::newcomer::{Bootstrapped, was_bootstrapped};
use tenet_state::Member;

impl Cluster {
    /// Replaces the disk of a member by an empty one and restarts it later. Returns false if this
    /// is not allowed now.
    pub(super) fn wipe(&mut self, at: usize) -> bool {
        let is_whole = |node: &Node| node.state == NodeState::Intact;
        let lost = self.nodes.iter().filter(|node| !is_whole(node)).count();
        let again = !is_whole(&self.nodes[at]);
        if again || lost >= (self.nodes.len() - 1) / 2 || !self.is_known(at) {
            return false;
        }
        // For a member that has not applied a promotion, this one may be more than a minority of the voters.
        if (0..self.nodes.len()).any(|other| other != at && self.knows_learner(other)) {
            return false;
        }
        self.stop(at, false);
        let node = &mut self.nodes[at];
        node.disk = SimDisk::new(self.settings.seed ^ self.now, Config::default());
        node.disk_fails = false;
        node.state = NodeState::DiskLost;
        true
    }

    fn knows_learner(&self, at: usize) -> bool {
        self.members_at(at).iter().any(|member| member.is_learner)
    }

    /// Whether all other members run, may vote, and have applied the URLs that this one has
    /// published.
    pub(super) fn is_known(&self, at: usize) -> bool {
        let id = self.nodes[at].id;
        let mut others = self.nodes.iter().filter(|node| node.id != id);
        others.all(|node| {
            let Some(member) = node.member.as_ref().filter(|m| !m.is_newcomer()) else {
                return false;
            };
            let view = member.state().views().load();
            let mut members = view.cluster.members.iter();
            members.any(|m| m.id == id && !m.client_urls.is_empty())
        })
    }

    /// Lets members without data ask the reachable others, and admits or stops them.
    pub(super) fn introduce_newcomers(&mut self) {
        for at in 0..self.nodes.len() {
            let is_newcomer = self.nodes[at]
                .member
                .as_ref()
                .is_some_and(|m| m.is_newcomer());
            if !is_newcomer {
                continue;
            }
            let told = self.known_by(at);
            let past = if self.settings.trusts_newcomers {
                Bootstrapped::No
            } else {
                was_bootstrapped(self.nodes[at].id, &told)
            };
            match past {
                Bootstrapped::Unknown => {}
                Bootstrapped::No => {
                    if let Some(member) = &mut self.nodes[at].member {
                        member.take_part();
                    }
                }
                Bootstrapped::Yes => {
                    if self.nodes[at].state == NodeState::Intact {
                        let words = format!("member {at} was rejected although it lost no data");
                        self.violations.push(words);
                    }
                    self.stop(at, false);
                    self.nodes[at].starts_at = u64::MAX;
                    self.nodes[at].state = NodeState::Rejected;
                    self.refused += 1;
                    self.follow_again();
                }
            }
        }
    }

    /// The lists of members that the reachable others return.
    fn known_by(&self, at: usize) -> BTreeMap<MemberId, Vec<Member>> {
        let others = self.nodes.iter().enumerate();
        let within_reach = others.filter(|(other, node)| {
            let awake = node.paused_until <= self.now;
            *other != at && awake && self.network.carries(at, *other)
        });
        within_reach
            .filter_map(|(_, node)| {
                let member = node.member.as_ref()?;
                Some((node.id, member.frontend().known_members()))
            })
            .collect()
    }
}
