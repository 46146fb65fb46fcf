//! The end of a simulation: without faults, the cluster must converge.

use super::{Cluster, NodeState, TICK_MS};
use tenet_base::Index;
use tenet_state::Authorized;

/// Ticks within which a cluster must converge: enough for some elections and the timeout of
/// requests.
const ROUNDS_MAX: u64 = 300;

/// Most pieces of work within one tick.
const WORK_MAX: u64 = 300_000;

/// The parts of a state that must be equal on all members.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Holds {
    applied: Index,
    revision: i64,
    compact_revision: i64,
    hash: u32,
}

impl Cluster {
    /// Ends all faults, waits until the cluster converges, and compares the members.
    pub(super) fn converge(&mut self) {
        self.network.mend();
        self.network.behave();
        for at in 0..self.nodes.len() {
            let node = &mut self.nodes[at];
            node.disk.resume();
            if node.disk.heal() {
                // Otherwise an operation has failed already, and the member is about to exit.
                node.disk_fails = false;
            }
            node.paused_until = 0;
            if node.member.is_none() && node.state != NodeState::Rejected {
                self.start(at);
            }
        }
        self.follow_again();
        self.rounds("the cluster did not converge", |cluster| {
            cluster.clients.is_idle()
                && cluster.agrees()
                && !cluster.is_replacing()
                && cluster.version_is_settled()
                && cluster.is_healed()
        });
        for at in 0..self.nodes.len() {
            if !self.violations.is_empty() {
                return;
            }
            let answered = self.clients.answered;
            self.ask_put(at);
            self.rounds(
                "after the faults, a write was not applied by all members",
                |cluster| cluster.clients.is_idle() && cluster.agrees(),
            );
            if self.clients.answered == answered {
                self.violations.push(format!(
                    "after the faults, member {at} did not complete a write"
                ));
            }
        }
        self.pull_all();
        let held: Vec<Holds> = (0..self.nodes.len())
            .filter_map(|at| self.holds(at))
            .collect();
        if held.windows(2).any(|two| two[0] != two[1]) {
            self.violations
                .push(format!("members have different states: {held:?}"));
        }
        let members = self.members_at(0);
        if members.len() != self.nodes.len() || members.iter().any(|member| member.is_learner) {
            self.violations
                .push(format!("not all members vote in the end: {members:?}"));
        }
        self.compare_at_last();
    }

    pub(super) fn rounds(&mut self, otherwise: &str, done: impl Fn(&mut Cluster) -> bool) {
        for _ in 0..ROUNDS_MAX {
            self.settle();
            self.introduce_newcomers();
            self.end_faults();
            self.operate();
            self.heal();
            self.oversee();
            self.back_up();
            if !self.violations.is_empty() || done(self) {
                return;
            }
            self.now += TICK_MS;
            for node in &mut self.nodes {
                if let Some(member) = &mut node.member {
                    member.tick_at(self.now - node.started_at);
                    // After an abandoned job the next one waits for this, which a server does all the time.
                    if member.jobs_given_up() > 0 {
                        member.check_space(&mut node.disk);
                    }
                }
            }
            self.forward_again();
        }
        self.violations
            .push(format!("{otherwise}: {}", self.places()));
    }

    /// Runs all pending work without advancing the time.
    fn settle(&mut self) {
        let mut moved = true;
        let mut worked = 0;
        while std::mem::take(&mut moved) {
            for at in 0..self.nodes.len() {
                while worked < WORK_MAX && self.work(at) {
                    moved = true;
                    worked += 1;
                }
                self.look_at(at);
            }
            for envelope in self.network.take_all() {
                moved = true;
                self.deliver(envelope);
            }
            if worked >= WORK_MAX {
                let words = format!("the work of one tick does not end: {}", self.places());
                return self.violations.push(words);
            }
        }
    }

    /// Whether all members have the same leader and the same applied index.
    fn agrees(&self) -> bool {
        let here = self
            .nodes
            .iter()
            .filter(|node| node.state != NodeState::Rejected);
        let mut seen = here.map(|node| {
            let member = node.member.as_ref()?;
            let progress = member.frontend().progress();
            Some((progress.leader()?, progress.committed(), progress.applied()))
        });
        let first = seen.next().flatten();
        first.is_some_and(|(_, committed, applied)| committed == applied)
            && seen.all(|place| place == first)
    }

    fn holds(&self, at: usize) -> Option<Holds> {
        let member = self.nodes[at].member.as_ref()?;
        let view = member.state().views().load();
        let hash = view
            .keys(Authorized::internal())
            .hash_kv(0)
            .expect("the newest revision can be hashed");
        Some(Holds {
            applied: member.state().applied().0,
            revision: view.revision().get(),
            compact_revision: view.compact_revision().map_or(-1, |r| r.get()),
            hash: hash.hash,
        })
    }

    fn places(&self) -> String {
        let place = |at: usize| {
            let Some(member) = &self.nodes[at].member else {
                return format!("{at} is down");
            };
            let progress = member.frontend().progress();
            let waits = if member.is_newcomer() {
                " (waits to be admitted)"
            } else {
                ""
            };
            format!(
                "{at}{waits}: term {} leader {:?} committed {} applied {}",
                progress.term(),
                progress.leader(),
                progress.committed(),
                progress.applied()
            )
        };
        let places: Vec<String> = (0..self.nodes.len()).map(place).collect();
        places.join(", ")
    }
}
