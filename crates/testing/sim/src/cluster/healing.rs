//! What running members do for repairs: they fetch values, restart for what that cannot mend, and as
//! leaders promote those that have caught up. Also the script of a run with a single damage.

use super::admission::url_of;
use super::clients::OPERATOR;
use super::damage::Harm;
use super::{Cluster, NodeState};
use bytes::Bytes;
use tenet_base::{Index, MemberId, Rng as _, Term};
use tenet_member::repair::files::Part;
use tenet_member::repair::succession::Seats;
use tenet_member::repair::{Data, Plan, Promise, Standing};
use tenet_proto::raftpb::{Message, MessageType};
use tenet_store::Rev;

/// Steps between two looks of a leader at its learners.
const LOOK: u64 = 100;

/// A run without other faults than one damage, and perhaps one crash during its repair.
#[derive(Clone, Copy, Debug)]
pub struct Script {
    /// The damage.
    pub harm: Harm,
    /// Whether it hits the leader, or else a follower.
    pub hits_leader: bool,
    /// Whether the member restarts at once, or else runs until it finds the damage.
    pub restarts: bool,
    /// The step of the repair, from 1, before which the power fails.
    pub crash_at: Option<u64>,
}

/// The repairs of a run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Healed {
    /// Values that were fetched.
    pub fetched: u64,
    /// Logs that were rid of damage.
    pub logs: u64,
    /// Stores that were rebuilt.
    pub rebuilt: u64,
    /// Members that have rejoined and vote.
    pub rejoined: u64,
    /// Rollbacks that no reachable peer could have told.
    pub unwitnessed: u64,
    /// Steps of repairs: operations on disks, changes of members, and pieces of work.
    pub steps: u64,
    /// Repairs that a crash has cut short.
    pub interrupted: u64,
}

impl Cluster {
    /// Runs the script and the duties of leaders, if they are due.
    pub(super) fn heal(&mut self) {
        if self.heals_at > self.now {
            return;
        }
        self.heals_at = self.now + LOOK;
        self.note_recoveries();
        self.check_fetched();
        self.play_script();
        for at in 0..self.nodes.len() {
            if self.leads(at) && self.nodes[at].paused_until <= self.now {
                self.promote_due(at);
            }
        }
    }

    pub(super) fn leads(&self, at: usize) -> bool {
        let member = self.nodes[at].member.as_ref();
        member
            .is_some_and(|member| member.frontend().progress().leader() == Some(self.nodes[at].id))
    }

    fn play_script(&mut self) {
        let Some(script) = self.settings.script.filter(|_| !self.is_script_played) else {
            return;
        };
        let target = (0..self.nodes.len()).find(|at| self.leads(*at) == script.hits_leader);
        let Some(at) = target.filter(|_| 3 * self.now > self.settings.steps) else {
            return;
        };
        if 2 * self.now < self.settings.steps {
            if self.nodes[at].copy.is_none() {
                self.copy_disk(at);
            }
        } else if self.harm(at, script.harm) {
            self.is_script_played = true;
            if script.restarts {
                self.stop(at, false);
                self.nodes[at].starts_at = self.now + 1;
            }
        }
    }

    pub(super) fn with_seats<T>(&self, at: usize, look: impl FnOnce(Seats<'_>) -> T) -> T {
        let is_active = |id| {
            (0..self.nodes.len()).any(|other| self.nodes[other].id == id && self.reaches(at, other))
        };
        let member = self.nodes[at].member.as_ref().expect("it runs");
        look(Seats {
            cluster: &member.frontend().views().load().cluster,
            is_active: &is_active,
            has_room: true,
        })
    }

    fn promote_due(&mut self, at: usize) {
        let matched = self.nodes[at].member.as_ref().expect("it leads").matched();
        let mut steward = std::mem::take(&mut self.nodes[at].steward);
        let due = self.with_seats(at, |seats| {
            steward.due(seats, &matched, self.now, 10 * LOOK)
        });
        self.nodes[at].steward = steward;
        if let (Some((mut change, _)), Some(member)) = (due, &mut self.nodes[at].member) {
            change.id = OPERATOR + self.now + (1 << 41);
            member.change(OPERATOR, change, true);
        }
    }

    /// Serves what the actors of a member have asked for.
    pub(super) fn serve_needs(&mut self, at: usize) {
        let Some(member) = &mut self.nodes[at].member else {
            return;
        };
        let (needs, progress) = (member.take_needs(), member.frontend().progress().clone());
        if progress.leader() == Some(self.nodes[at].id) {
            self.note_promise(self.nodes[at].id, progress.term(), progress.durable());
        }
        if !needs.values.is_empty() {
            self.fetch(at, &needs.values);
        }
        match needs.part {
            Some((Part::Store, _)) if self.survey(at).0.iter().all(|one| one.is_damaged) => {}
            Some((part, reason)) => self.restart(at, Some(part), &reason),
            None => {}
        }
    }

    /// Counts a piece of work as a step of a repair, from when a member knows of damage until that is gone
    /// from its disk.
    pub(super) fn count_mending(&mut self, at: usize) {
        let (node, Some(script)) = (&self.nodes[at], self.settings.script) else {
            return;
        };
        let knows = node.member.as_ref().is_some_and(|member| {
            let progress = member.frontend().progress();
            progress.lost_values() + progress.fetched_values() > 0
                || progress.damaged_segment().is_some()
        });
        if knows && node.state == NodeState::Damaged && node.disk.works() {
            self.healed.steps += 1;
            if script.crash_at == Some(self.healed.steps) {
                self.healed.interrupted += 1;
                self.stop(at, true);
            }
        }
    }

    /// Restarts a member so that it repairs itself.
    pub(super) fn restart(&mut self, at: usize, part: Option<Part>, reason: &str) {
        self.stop(at, false);
        self.give_up(at, part, reason);
        self.nodes[at].starts_at = self.now + 1;
        self.follow_again();
    }

    /// Gives a member the copies of all that it reaches. Some are wrong.
    fn fetch(&mut self, at: usize, wanted: &[Rev]) {
        let mut copies = None;
        for other in (0..self.nodes.len()).filter(|other| *other != at) {
            let Some(peer) = self.nodes[other]
                .member
                .as_ref()
                .filter(|_| self.reaches(at, other))
            else {
                continue;
            };
            let copies = copies.get_or_insert_with(Vec::new);
            for (rev, copy) in wanted
                .iter()
                .filter_map(|rev| Some((*rev, peer.record(*rev)?)))
            {
                self.right_copies.push((at, rev, copy.clone()));
                let mut copy = copy.to_vec();
                if let Some(last) = copy.last_mut().filter(|_| self.rng.below(2) == 0) {
                    *last ^= 1;
                }
                copies.push((rev, Bytes::from(copy)));
            }
        }
        if let Some(member) = &mut self.nodes[at].member {
            member.fetched(copies);
        }
    }

    fn check_fetched(&mut self) {
        for (at, rev, right) in std::mem::take(&mut self.right_copies) {
            let taken = self.nodes[at]
                .member
                .as_ref()
                .and_then(|member| member.record(rev));
            if taken.is_some_and(|taken| taken != right) {
                self.violations
                    .push(format!("member {at} has taken a wrong copy of {rev:?}"));
            }
        }
    }

    fn note_promise(&mut self, member: MemberId, term: Term, index: Index) {
        let known = self.promised.entry(member).or_default();
        *known = Promise { term, index }.max(*known);
    }

    /// Notes what a member promises by a message.
    pub(super) fn note_message(&mut self, message: &Message) {
        let (from, term) = (MemberId(message.from), Term(message.term));
        match message.kind() {
            _ if message.reject => {}
            Some(MessageType::AppResp) if message.index > 0 => {
                self.note_promise(from, term, Index(message.index))
            }
            Some(MessageType::VoteResp) => self.note_promise(from, term, Index::ZERO),
            _ => {}
        }
    }

    /// The successor at the URL of a `replaced` member, if it knows that the node at `from` was removed.
    pub(super) fn rejecter_of(&self, from: usize, replaced: MemberId) -> Option<usize> {
        let cluster = |at: usize| {
            Some(
                self.nodes[at]
                    .member
                    .as_ref()?
                    .frontend()
                    .views()
                    .load()
                    .cluster
                    .clone(),
            )
        };
        let known = cluster(from)?;
        let urls = &known
            .members
            .iter()
            .find(|one| one.id == replaced)?
            .peer_urls;
        let to = (0..self.nodes.len()).find(|at| urls.contains(&url_of(*at)))?;
        cluster(to)?
            .removed
            .contains(&self.nodes[from].id)
            .then_some(to)
    }

    /// Whether `to` rejects a message since its sender was removed. Then the sender asks why.
    pub(super) fn rejects(&mut self, from: usize, to: usize, sender: MemberId) -> bool {
        let Some(receiver) = &mut self.nodes[to].member else {
            return false;
        };
        if !receiver
            .frontend()
            .views()
            .load()
            .cluster
            .removed
            .contains(&sender)
        {
            return false;
        }
        let standing = Standing {
            source: url_of(to),
            ..receiver.standing()
        };
        let member = self.nodes[from]
            .member
            .as_ref()
            .filter(|_| self.nodes[from].id == sender);
        if let Some(identity) = member.map(|member| member.frontend().identity()) {
            let data = Data::Sound {
                identity,
                promise: Promise::default(),
                is_new: false,
            };
            if let Plan::GiveUpData { reason, .. } =
                self.applicant(from, data).plan(&[standing], &[])
            {
                self.restart(from, None, &reason);
            }
        }
        true
    }

    /// Tells the others that a process is gone, if their connections would show that.
    pub(super) fn tell_gone(&mut self, at: usize) {
        let id = self.nodes[at].id;
        for other in 0..self.nodes.len() {
            if let Some(member) = &mut self.nodes[other].member
                && self.network.carries(at, other)
            {
                member.gone(id);
            }
        }
    }
}
