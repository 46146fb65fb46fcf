//! The duties of a leader beside the log: the cluster version, and the comparison of the members'
//! states ([`tenet_member::corruption`]).
//!
//! Peers are asked one by one, at different times, and answer only if they can be reached, as in a
//! server. All members of a run have the same state, so no comparison may find a difference: the
//! alarm that follows would stop the cluster's writes. The cluster version must become the lowest of
//! the members' versions.

use super::Cluster;
use tenet_base::world::SplitMix64;
use tenet_base::{MemberId, Revision, Rng as _, Term};
use tenet_member::corruption::{CompactionCheck, HashKv, OwnHash, Verdict, compare_all, is_behind};
use tenet_member::next_version;
use tenet_proto::etcdserverpb::HashKvRequest;
use tenet_state::{Authorized, Version};

/// Steps between two rounds, on average.
const ROUND: u64 = 1_000;
/// Steps between two questions of a round, on average.
const QUESTION: u64 = 20;

/// What a comparison is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum What {
    /// The hash of a compaction.
    Compaction,
    /// The whole key space.
    Everything,
}

/// A comparison in progress, with the answers of the peers that were asked so far.
#[derive(Debug)]
struct Round {
    leader: usize,
    term: Term,
    what: What,
    revision: Revision,
    own: OwnHash,
    peers: Vec<(MemberId, Option<HashKv>)>,
    /// The highest index that a peer had applied when it answered.
    applied: u64,
}

/// See the module.
#[derive(Debug)]
pub(super) struct Oversight {
    rng: SplitMix64,
    next_at: u64,
    round: Option<Round>,
    /// By member. A member that restarts has no earlier results.
    checks: Vec<CompactionCheck>,
    /// Completed comparisons.
    pub(super) compared: u64,
}

impl Oversight {
    pub(super) fn new(seed: u64, members: usize) -> Oversight {
        Oversight {
            rng: SplitMix64::new(seed ^ 0x0e5e_e000),
            next_at: 0,
            round: None,
            checks: vec![CompactionCheck::default(); members],
            compared: 0,
        }
    }

    /// The member at this position was stopped.
    pub(super) fn forget(&mut self, at: usize) {
        self.checks[at] = CompactionCheck::default();
        self.round.take_if(|round| round.leader == at);
    }
}

impl Cluster {
    /// Runs the next step of a leader's duties, if one is due.
    pub(super) fn oversee(&mut self) {
        if self.oversight.next_at > self.now {
            return;
        }
        let mut pause = QUESTION;
        match self.oversight.round.take() {
            Some(round) => self.go_on(round),
            None => {
                pause = ROUND;
                if let Some(leader) = self.some_leader() {
                    if self.settings.decides_version {
                        self.decide_version(leader);
                    }
                    let kinds = [What::Everything, What::Compaction];
                    let what = kinds[self.oversight.rng.below(2) as usize];
                    self.begin_round(leader, what);
                }
            }
        }
        self.oversight.next_at = self.now + 1 + self.oversight.rng.below(2 * pause);
    }

    /// Compares everything at once in a cluster that has converged. Among faults, no round may have ended.
    pub(super) fn compare_at_last(&mut self) {
        if let Some(leader) = self.some_leader() {
            self.begin_round(leader, What::Everything);
        }
        // A step for each peer, and one to judge.
        for _ in 0..self.nodes.len() {
            if let Some(round) = self.oversight.round.take() {
                self.go_on(round);
            }
        }
    }

    /// A member that regards itself as the leader. That of an old term may do so, too.
    fn some_leader(&mut self) -> Option<usize> {
        let leads = |at: &usize| {
            let node = &self.nodes[*at];
            let progress = node.member.as_ref().map(|m| m.frontend().progress());
            node.paused_until <= self.now && progress.is_some_and(|p| p.leader() == Some(node.id))
        };
        let leaders: Vec<usize> = (0..self.nodes.len()).filter(leads).collect();
        let count = leaders.len() as u64;
        (count > 0).then(|| leaders[self.oversight.rng.below(count) as usize])
    }

    /// The other members in the view of `at`, with their positions if they can be reached.
    fn peers_of(&self, at: usize) -> Vec<(MemberId, Option<usize>)> {
        let Some(member) = &self.nodes[at].member else {
            return Vec::new();
        };
        let view = member.state().views().load();
        let others = view
            .cluster
            .members
            .iter()
            .filter(|m| m.id != self.nodes[at].id);
        let place = |id: MemberId| {
            let found = self.nodes.iter().position(|node| node.id == id)?;
            let node = &self.nodes[found];
            let answers = node.member.is_some() && node.paused_until <= self.now;
            (answers && self.network.carries(at, found)).then_some(found)
        };
        others.map(|member| (member.id, place(member.id))).collect()
    }

    fn decide_version(&mut self, leader: usize) {
        let peers = self.peers_of(leader).into_iter();
        let versions = peers.map(|(_, at)| at.map(|at| self.nodes[at].version));
        let versions: Vec<Option<Version>> = versions.collect();
        let own = Some(self.nodes[leader].version);
        let Some(member) = &mut self.nodes[leader].member else {
            return;
        };
        let view = member.state().views().load();
        if let Some(version) = next_version(&view.cluster, versions.into_iter().chain([own])) {
            member.propose_version(version);
        }
    }

    /// Whether all members know the final cluster version.
    pub(super) fn version_is_settled(&self) -> bool {
        let lowest = self.nodes.iter().map(|node| node.version).min();
        let running = self.nodes.iter().filter_map(|node| node.member.as_ref());
        let mut versions = running.map(|m| m.state().views().load().cluster.cluster_version);
        !self.settings.decides_version || versions.all(|version| version == lowest)
    }

    fn begin_round(&mut self, leader: usize, what: What) {
        let Some(member) = &self.nodes[leader].member else {
            return;
        };
        let term = member.frontend().progress().term();
        let revision = if what == What::Everything {
            Revision(0)
        } else {
            let view = member.state().views().load();
            let hashed = view.keys(Authorized::internal()).compaction_hashes();
            let hashed = hashed.map(|hash| Revision(hash.hash_revision));
            let Some(newest) = self.oversight.checks[leader].begin(hashed).first().copied() else {
                return;
            };
            newest
        };
        let own = match what {
            What::Everything => self.own_hash(leader),
            What::Compaction => self.hash_at(leader, revision).map(|hash| OwnHash {
                compacting: hash.hash,
                asked: hash,
            }),
        };
        let Some(own) = own else {
            return;
        };
        self.oversight.round = Some(Round {
            leader,
            term,
            what,
            revision: own.asked.hash_revision,
            own,
            peers: Vec::new(),
            applied: 0,
        });
    }

    fn own_hash(&self, at: usize) -> Option<OwnHash> {
        let mut own = self.nodes[at].member.as_ref()?.frontend().own_hash();
        if self.settings.corrupt == Some(at) {
            own.asked.hash = !own.asked.hash;
            own.compacting = !own.compacting;
        }
        Some(own)
    }

    fn hash_at(&self, at: usize, revision: Revision) -> Option<HashKv> {
        let request = HashKvRequest {
            revision: revision.get(),
        };
        let frontend = self.nodes[at].member.as_ref()?.frontend();
        let mut hash = HashKv::from(frontend.hash_kv(&request).ok()?);
        if self.settings.corrupt == Some(at) {
            hash.hash = !hash.hash;
        }
        Some(hash)
    }

    /// Asks the next peer, or evaluates the round when all were asked.
    fn go_on(&mut self, mut round: Round) {
        let peers = self.peers_of(round.leader);
        let asked = |id: &MemberId| round.peers.iter().any(|(other, _)| other == id);
        if let Some((id, at)) = peers.iter().find(|(id, _)| !asked(id)) {
            let ask = |revision| at.and_then(|at| self.hash_at(at, revision));
            let mut hash = ask(round.revision);
            hash.take_if(|hash| {
                round.what == What::Compaction
                    && hash.hash != round.own.asked.hash
                    && ask(Revision(0)).is_some_and(|newest| is_behind(&newest, round.revision))
            });
            let applied = at.and_then(|at| self.nodes[at].member.as_ref());
            let applied = applied.map_or(0, |member| member.state().applied().0.get());
            round.applied = round.applied.max(applied);
            round.peers.push((*id, hash));
            self.oversight.round = Some(round);
        } else {
            self.judge(round);
        }
    }

    fn judge(&mut self, round: Round) {
        let id = self.nodes[round.leader].id;
        let corrupt = match round.what {
            What::Compaction => {
                let check = &mut self.oversight.checks[round.leader];
                match check.judge(round.revision, (id, &round.own.asked), &round.peers) {
                    Verdict::Different(wrong) => Some(format!("{wrong:?}")),
                    _ => None,
                }
            }
            What::Everything => {
                let Some(member) = &self.nodes[round.leader].member else {
                    return;
                };
                // A server runs a linearizable read here, after which it has applied everything that
                // was committed before. The read fails if the member no longer leads.
                let newest = self.leaders.last_key_value().map(|(term, _)| *term);
                if newest != Some(round.term) || member.frontend().progress().term() != round.term {
                    return;
                }
                if member.state().applied().0.get() < round.applied {
                    self.oversight.round = Some(round);
                    return;
                }
                let Some(after) = self.hash_at(round.leader, Revision(0)) else {
                    return;
                };
                compare_all(id, &round.own, &after, &round.peers).map(|found| format!("{found:?}"))
            }
        };
        self.oversight.compared += 1;
        if let Some(corrupt) = corrupt {
            let words = format!("a comparison found a difference in {corrupt}");
            self.violations.push(words);
        }
    }
}
