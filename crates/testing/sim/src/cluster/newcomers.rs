//! The check whether a member that starts without data is new ([`tenet_member::newcomer`]).
//!
//! One that has lost its disk restarts and repairs itself. If repairs are off, it is rejected, and an
//! operator [replaces](super::replace) it.

use super::{Cluster, NodeState};
use std::collections::BTreeMap;
use tenet_base::MemberId;
use tenet_member::newcomer::{Bootstrapped, was_bootstrapped};
use tenet_state::Member;

impl Cluster {
    /// Whether all other intact members run, may vote, and have applied the URLs that this one has
    /// published.
    pub(super) fn is_known(&self, at: usize) -> bool {
        let id = self.nodes[at].id;
        let mut others = self
            .nodes
            .iter()
            .filter(|node| node.id != id && node.state == NodeState::Intact);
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
                Bootstrapped::Yes => self.restart(at, None, "it has run before"),
            }
        }
    }

    /// Keeps a member down until an operator has replaced it.
    pub(super) fn reject(&mut self, at: usize) {
        self.nodes[at].starts_at = u64::MAX;
        self.nodes[at].state = NodeState::Rejected;
        self.refused += 1;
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
