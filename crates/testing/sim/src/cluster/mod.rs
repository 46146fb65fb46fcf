//! Simulates whole clusters: members with their disks, the network, clients with watches, and
//! faults.
//!
//! Each step takes a millisecond and runs one piece of pending work: of a member or its disk, a
//! message, or a read of a watch. Ticks, requests and faults are scheduled; without pending work
//! the time jumps to the next of them. At the end the faults stop, and the cluster must converge:
//! all requests complete, all members have the same state, and each of them accepts a write.
//!
//! Checked during the run: there is one leader per term, and no member exits. Checked at the end:
//! the recorded history is linearizable, no lease expired early, and no watch missed an event
//! ([`tenet_check::history`]); a restore from an archive equals what the members have served.

mod admission;
mod aimed;
mod archive;
mod bucket;
mod clients;
mod convergence;
mod damage;
mod healing;
mod network;
mod newcomers;
mod oversight;
mod recovery;
mod replace;
mod settings;

use crate::disk::{self, Config, SimDisk, Survival};
use crate::member::{ClientResults, SimMember};
use crate::sent_state::SentState;
use archive::Archives;
use clients::{Clients, OPERATOR};
use network::{Envelope, Network};
use oversight::Oversight;
use std::collections::BTreeMap;
use std::panic::catch_unwind;
use tenet_base::world::SplitMix64;
use tenet_base::{ClusterId, MemberId, Rng as _, Term};
use tenet_check::history::{self as h, History, Watch};
use tenet_member::Identity;
use tenet_member::repair::Promise;
use tenet_member::repair::succession::Steward;
use tenet_proto::raftpb::Message;
use tenet_state::{Version, bootstrap_member_id, cluster_id};

pub use archive::{Archived, Archiving};
pub use bucket::Conduct;
pub use damage::Harm;
pub use healing::{Healed, Script};
pub use recovery::lose_quorum;
pub use settings::{Fault, Settings};

/// Heartbeat interval. A step is a millisecond.
const TICK_MS: u64 = 100;
/// The time of an event that is not scheduled.
const NEVER: u64 = u64::MAX;

/// The result of a run.
#[derive(Clone, Debug, Default)]
pub struct Run {
    /// Descriptions of all violations.
    pub violations: Vec<String>,
    /// The check of the history has reached its limit without a result.
    pub undecided: bool,
    /// Requests with a response.
    pub answered: u64,
    /// Requests with an unknown outcome.
    pub lost: u64,
    /// Events that watches received.
    pub events: u64,
    /// Terms that had a leader.
    pub terms: u64,
    /// Snapshots that members have installed.
    pub installed: u64,
    /// Writes and appends that were delayed for the store.
    pub delayed: u64,
    /// Rests of keepers for the budget of background work.
    pub rests: u64,
    /// Members that lost their disks and were rejected by the others.
    pub refused: u64,
    /// Members that were replaced after that.
    pub replaced: u64,
    /// What members have repaired by themselves.
    pub healed: Healed,
    /// Comparisons of the states of the members.
    pub compared: u64,
    /// What was restored from the archives.
    pub archived: Archived,
    /// Number of each fault.
    pub faults: BTreeMap<Fault, u64>,
}

/// The state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NodeState {
    /// It has its data.
    Intact,
    /// Its disk is damaged or lost.
    Damaged,
    /// It was rejected after the loss of its disk and has to be replaced.
    Rejected,
    /// It replaces another member, and is not a voter yet or not known to all members.
    Joining,
}

#[derive(Debug)]
struct Node {
    id: MemberId,
    /// The etcd version that it is compatible with.
    version: Version,
    /// Its ids, if it has joined later.
    joins: Option<Identity>,
    disk: SimDisk,
    /// An earlier copy of the disk, and the flipped bits that are still on it.
    copy: Option<SimDisk>,
    rot: Vec<damage::Rot>,
    steward: Steward,
    member: Option<SimMember>,
    answers: ClientResults,
    /// The end of its pause.
    paused_until: u64,
    /// The end of its disk's hang.
    hangs_until: u64,
    /// A disk operation is going to fail, or has failed.
    disk_fails: bool,
    /// The pieces of work that are left before an aimed fault stops it.
    stops_after: Option<u64>,
    /// When it starts again, if it is down.
    starts_at: u64,
    state: NodeState,
    /// The time of its last start, and of its next tick.
    started_at: u64,
    ticks_at: u64,
}

/// A simulated cluster.
#[derive(Debug)]
pub struct Cluster {
    id: ClusterId,
    settings: Settings,
    rng: SplitMix64,
    now: u64,
    nodes: Vec<Node>,
    network: Network,
    mends_at: u64,
    asks_at: u64,
    breaks_at: u64,
    /// When the operator checks next whether members have to be replaced.
    looks_at: u64,
    heals_at: u64,
    is_script_played: bool,
    healed: Healed,
    /// The records that members have just fetched, as their peers have them.
    right_copies: Vec<(usize, tenet_store::Rev, bytes::Bytes)>,
    /// The members that a recovery gives up.
    fenced: Vec<MemberId>,
    /// The highest promise that each member has made.
    promised: BTreeMap<MemberId, Promise>,
    clients: Clients,
    oversight: Oversight,
    archives: Option<Archives>,
    leaders: BTreeMap<Term, usize>,
    installed: u64,
    refused: u64,
    replaced: u64,
    faults: BTreeMap<Fault, u64>,
    violations: Vec<String>,
}

/// Runs the cluster of a seed. A failed assertion of a member counts as a violation.
#[must_use]
pub fn play(seed: u64) -> Run {
    let played = catch_unwind(|| Cluster::new(Settings::from_seed(seed)).run());
    played.unwrap_or_else(|cause| {
        let text = cause.downcast_ref::<String>().map(String::as_str);
        let text = text.or(cause.downcast_ref::<&str>().copied());
        Run {
            violations: vec![format!(
                "a member panicked: {}",
                text.unwrap_or("no message")
            )],
            ..Run::default()
        }
    })
}

impl Cluster {
    /// Creates a cluster of new members.
    ///
    /// # Panics
    /// If a new member fails to start.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let nodes = (0..settings.members).map(|at| {
            let founder = &settings.options(at, 0).initial_cluster[at];
            Node {
                id: bootstrap_member_id(&founder.peer_urls, "simulated"),
                version: settings.version_of(at),
                joins: None,
                disk: SimDisk::new(settings.seed ^ at as u64, Config::default()),
                copy: None,
                rot: Vec::new(),
                steward: Steward::default(),
                member: None,
                answers: ClientResults::default(),
                paused_until: 0,
                hangs_until: NEVER,
                disk_fails: false,
                stops_after: None,
                starts_at: 0,
                state: NodeState::Intact,
                started_at: 0,
                ticks_at: 0,
            }
        });
        let nodes: Vec<Node> = nodes.collect();
        let ids: Vec<MemberId> = nodes.iter().map(|node| node.id).collect();
        let mut cluster = Cluster {
            id: cluster_id(&ids),
            rng: SplitMix64::new(settings.seed),
            now: 0,
            nodes,
            network: Network::new(settings.members, settings.message_faults),
            mends_at: NEVER,
            asks_at: 0,
            breaks_at: 0,
            looks_at: 0,
            heals_at: 0,
            is_script_played: false,
            healed: Healed::default(),
            right_copies: Vec::new(),
            fenced: Vec::new(),
            promised: BTreeMap::new(),
            clients: Clients::default(),
            oversight: Oversight::new(settings.seed, settings.members),
            archives: (settings.archiving.clone())
                .map(|one| Archives::new(one, settings.seed, settings.members)),
            leaders: BTreeMap::new(),
            installed: 0,
            refused: 0,
            replaced: 0,
            faults: BTreeMap::new(),
            violations: Vec::new(),
            settings,
        };
        for at in 0..cluster.nodes.len() {
            cluster.start(at);
        }
        for (key, end, no_put) in [("\0", "\0", false), ("key02", "key05", true)] {
            let keys = h::Keys {
                key: key.into(),
                end: end.into(),
            };
            let watch = Watch {
                keys,
                start: 1,
                no_put,
                prev_kv: !no_put,
                ..Watch::default()
            };
            let at = cluster.rng.below(cluster.nodes.len() as u64) as usize;
            cluster.follow(at, watch);
        }
        cluster
    }

    /// Runs the simulation to its end and checks the history.
    #[must_use]
    pub fn run(mut self) -> Run {
        while self.now < self.settings.steps && self.violations.is_empty() {
            self.step();
        }
        if self.violations.is_empty() {
            self.converge();
        }
        let archived = match self.violations.is_empty() {
            true => self.check_archives(),
            false => Archived::default(),
        };
        (0..self.nodes.len()).for_each(|at| self.count_repairs(at));
        let history = History {
            lines: std::mem::take(&mut self.clients.lines),
        };
        let running = self.nodes.iter().filter_map(|node| node.member.as_ref());
        self.installed += running.map(SimMember::installed).sum::<u64>();
        let running = self.nodes.iter().filter_map(|node| node.member.as_ref());
        let (delayed, rests): (Vec<_>, Vec<_>) = running.map(SimMember::throttled).unzip();
        let mut violations = self.violations;
        let mut lost = 0;
        let mut events = 0;
        let mut undecided = false;
        if violations.is_empty() {
            let report = h::check(&history);
            undecided = report.undecided;
            if !undecided {
                violations.extend(report.violations.iter().map(ToString::to_string));
            }
            lost = report.lost as u64;
            events = report.events as u64;
        }
        Run {
            violations,
            undecided,
            answered: self.clients.answered,
            lost,
            events,
            terms: self.leaders.len() as u64,
            installed: self.installed,
            delayed: delayed.iter().sum(),
            rests: rests.iter().sum(),
            refused: self.refused,
            replaced: self.replaced,
            healed: self.healed,
            compared: self.oversight.compared,
            archived,
            faults: self.faults,
        }
    }

    fn step(&mut self) {
        self.now += 1;
        self.end_faults();
        self.introduce_newcomers();
        self.operate();
        self.heal();
        self.oversee();
        self.back_up();
        self.tick_all();
        if self.breaks_at <= self.now {
            self.breaks_at = self.later(10_000 / self.settings.faults);
            self.begin_fault();
        }
        if self.asks_at <= self.now {
            self.asks_at = self.later(1_000 / self.settings.requests);
            if let Some(at) = self.some_voter() {
                self.ask(at);
            }
        }
        let moved = match self.rng.below(100) {
            0 => self.pull_some(),
            1..=39 => self.deliver_some() || self.work_some(),
            _ => self.work_some() || self.deliver_some(),
        };
        if !moved {
            self.now = self.next_event().max(self.now + 1) - 1;
        }
    }

    /// A random time after `steps` on average.
    fn later(&mut self, steps: u64) -> u64 {
        self.now + 1 + self.rng.below(2 * steps)
    }

    /// The time of the next scheduled event.
    fn next_event(&self) -> u64 {
        let nodes = self.nodes.iter().map(|node| match node.member {
            None => node.starts_at,
            Some(_) => node.ticks_at.max(node.paused_until).min(node.hangs_until),
        });
        let others = [self.asks_at, self.breaks_at, self.mends_at];
        let late = self.network.next_due();
        let all = nodes.chain(others).chain(late);
        all.min().expect("there are some")
    }

    /// Ticks all members that are due. Their clocks have the same rate, but different phases.
    fn tick_all(&mut self) {
        for node in &mut self.nodes {
            if node.ticks_at <= self.now
                && node.paused_until <= self.now
                && let Some(member) = &mut node.member
            {
                node.ticks_at = self.now + TICK_MS - 5 + self.rng.below(11);
                member.tick_at(self.now - node.started_at);
                if self.settings.is_throttled {
                    member.pace();
                }
            }
        }
        self.forward_again();
    }

    fn some_running(&mut self) -> Option<usize> {
        self.some(|_| true)
    }

    /// A random running member that is not a learner, since learners reject most requests.
    fn some_voter(&mut self) -> Option<usize> {
        self.some(|node| node.state != NodeState::Joining)
    }

    fn some(&mut self, fits: impl Fn(&Node) -> bool) -> Option<usize> {
        let all = self.nodes.iter().enumerate();
        let able = all.filter(|(_, node)| node.member.is_some() && fits(node));
        let able: Vec<usize> = able.map(|(at, _)| at).collect();
        (!able.is_empty()).then(|| able[self.rng.below(able.len() as u64) as usize])
    }

    /// Runs a piece of work of a random member. Returns whether there was any.
    fn work_some(&mut self) -> bool {
        let count = self.nodes.len();
        let first = self.rng.below(count as u64) as usize;
        let mut places = (first..first + count).map(|at| at % count);
        places.any(|at| self.nodes[at].paused_until <= self.now && self.work(at))
    }

    /// Runs a piece of work of a member or its disk. Returns whether there was any.
    fn work(&mut self, at: usize) -> bool {
        let node = &mut self.nodes[at];
        let Some(member) = &mut node.member else {
            return false;
        };
        let installed = member.installed();
        let worked = member.step(&mut node.disk, &mut self.rng);
        if let Some(archives) = &mut self.archives {
            archives.observe(member.state(), self.now);
            if member.installed() > installed {
                archives.note_snapshot(at, member.state(), self.now);
            }
        }
        let ended = member.ended().map(str::to_owned);
        self.look_at(at);
        if let Some(why) = ended {
            self.ended(at, &why);
        } else if worked {
            self.count_down(at);
            self.count_mending(at);
            self.serve_needs(at);
        }
        worked
    }

    /// Handles the exit of a member, which is a violation except after a disk failure.
    fn ended(&mut self, at: usize, why: &str) {
        if std::mem::take(&mut self.nodes[at].disk_fails) {
            self.stop(at, false);
        } else {
            self.violations.push(format!("member {at} exited: {why}"));
        }
    }

    /// Collects the results and messages of a member.
    fn look_at(&mut self, at: usize) {
        self.collect(at);
        let Some(member) = &mut self.nodes[at].member else {
            return;
        };
        for term in member.take_led() {
            let other = *self.leaders.entry(term).or_insert(at);
            if other != at {
                let words = format!("members {other} and {at} both led term {term}");
                self.violations.push(words);
            }
        }
        let messages = member.take_messages().into_iter();
        let snapshots = member.take_snapshots().into_iter();
        let all = messages
            .map(|message| (message, None))
            .chain(snapshots.map(|(message, state)| (message, Some(state))));
        for (message, state) in all.collect::<Vec<_>>() {
            self.send(at, message, state);
        }
    }

    fn send(&mut self, from: usize, message: Message, state: Option<SentState>) {
        self.note_message(&message);
        let id = MemberId(message.to);
        let is_snapshot = state.is_some();
        let to = self.nodes.iter().position(|node| node.id == id);
        let Some(to) = to.or_else(|| self.rejecter_of(from, id)) else {
            // The receiver was replaced, and the sender does not know it yet.
            if is_snapshot {
                self.snapshot_sent(from, id, false);
            }
            return;
        };
        let envelope = Envelope {
            from,
            to,
            message,
            state,
        };
        let fault = self.network.send(envelope, self.now, &mut self.rng);
        if let Some(fault) = fault {
            *self.faults.entry(fault).or_default() += 1;
        }
        let lost = matches!(fault, Some(Fault::Lost | Fault::Cut));
        if lost && is_snapshot {
            self.snapshot_sent(from, id, false);
        }
    }

    fn snapshot_sent(&mut self, from: usize, to: MemberId, ok: bool) {
        if let Some(sender) = &mut self.nodes[from].member {
            sender.snapshot_sent(to, ok);
        }
    }

    fn deliver_some(&mut self) -> bool {
        let envelope = self.network.take(self.now, &mut self.rng);
        envelope.map(|envelope| self.deliver(envelope)).is_some()
    }

    /// Delivers a message. If the receiver is down, the sender may get a report.
    fn deliver(&mut self, envelope: Envelope) {
        let Envelope {
            from,
            to,
            message,
            state,
        } = envelope;
        let to_id = self.nodes[to].id;
        // The receiver or the sender may have been replaced meanwhile.
        if self.rejects(from, to, MemberId(message.from)) || message.to != to_id.get() {
            if state.is_some() {
                self.snapshot_sent(from, MemberId(message.to), false);
            }
            return;
        }
        self.aim(to, &message);
        if let Some(state) = state {
            let node = &mut self.nodes[to];
            let taken = match &mut node.member {
                Some(member) => member.deliver_snapshot(message, state, &mut node.disk),
                None => return self.snapshot_sent(from, to_id, false),
            };
            if let Err(error) = taken {
                let words = format!("member {to} rejected a snapshot of member {from}: {error}");
                self.violations.push(words);
            }
            self.snapshot_sent(from, to_id, true);
        } else if let Some(member) = &mut self.nodes[to].member {
            member.deliver(message);
        } else if let Some(sender) = &mut self.nodes[from].member
            && self.rng.below(2) == 0
        {
            sender.unreachable(to_id);
        }
    }

    fn newest_revision(&self) -> i64 {
        let members = self.nodes.iter().filter_map(|node| node.member.as_ref());
        let revisions = members.map(|member| member.state().views().load().revision().get());
        revisions.max().unwrap_or(1)
    }

    fn count_repairs(&mut self, at: usize) {
        if let Some(member) = &self.nodes[at].member {
            self.healed.fetched += member.frontend().progress().fetched_values();
            self.healed.logs += member.frontend().progress().mended_logs();
        }
    }

    fn stop(&mut self, at: usize, power_loss: bool) {
        self.strand(at);
        self.oversight.forget(at);
        self.count_repairs(at);
        if !power_loss {
            self.tell_gone(at);
        }
        let node = &mut self.nodes[at];
        let member = node.member.take();
        self.installed += member.map_or(0, |member| member.installed());
        node.disk.resume();
        if power_loss {
            let survival = [Survival::Nothing, Survival::Random][self.rng.below(2) as usize];
            node.disk.crash(survival, &mut self.rng);
        } else {
            node.disk.end_process(&mut self.rng);
        }
        node.hangs_until = NEVER;
        node.paused_until = 0;
        node.starts_at = self.now + 1 + self.rng.below(6_000);
    }

    fn end_faults(&mut self) {
        if self.mends_at <= self.now {
            self.mends_at = NEVER;
            self.network.mend();
        }
        for at in 0..self.nodes.len() {
            let node = &mut self.nodes[at];
            if node.hangs_until <= self.now {
                node.hangs_until = NEVER;
                node.disk.resume();
            }
            if node.member.is_none() && node.starts_at <= self.now {
                self.start(at);
                self.follow_again();
            }
        }
    }

    fn begin_fault(&mut self) {
        let total: u64 = self.settings.weights.iter().sum();
        if total == 0 {
            return;
        }
        let mut drawn = self.rng.below(total);
        let events = Fault::EVENTS.iter().map(|(fault, _)| *fault);
        let fault = events
            .zip(self.settings.weights)
            .find(|(_, weight)| {
                let here = drawn < *weight;
                drawn = drawn.saturating_sub(*weight);
                here
            })
            .map(|(fault, _)| fault);
        let (Some(fault), Some(at)) = (fault, self.some_running()) else {
            return;
        };
        let other = self.rng.below(self.nodes.len() as u64) as usize;
        let until = self.now + 1 + self.rng.below(8_000);
        if !self.damage(at, fault) {
            return;
        }
        let fault = match fault {
            Fault::Killed if self.settings.disks_fail => Fault::DiskFails,
            fault => fault,
        };
        *self.faults.entry(fault).or_default() += 1;
        match fault {
            Fault::Split => {
                let side = self.rng.below(1 << self.nodes.len());
                self.cut(until, |a, b| (side >> a ^ side >> b) & 1 == 1);
            }
            Fault::Mute => self.cut(until, |from, _| from == at),
            Fault::Bridge => self.cut(until, |a, b| (a, b) == (at, other) || (b, a) == (at, other)),
            Fault::Killed => self.stop(at, false),
            Fault::DiskFails if self.nodes[at].disk_fails => {}
            Fault::DiskFails => {
                let later = self.rng.below(8);
                let node = &mut self.nodes[at];
                node.disk_fails = true;
                node.disk.fail_operation(later, disk::Fault::Io);
            }
            Fault::PowerLoss => self.stop(at, true),
            Fault::Wiped | Fault::Rot | Fault::RolledBack => {}
            Fault::Rumour => {
                let id = self.nodes[other].id;
                self.nodes[at]
                    .member
                    .iter_mut()
                    .for_each(|member| member.gone(id));
            }
            Fault::DiskHangs => {
                self.nodes[at].hangs_until = until;
                self.nodes[at].disk.hang();
            }
            Fault::Paused => self.nodes[at].paused_until = until,
            Fault::Transfer => {
                let to = self.nodes[other].id;
                if let Some(member) = &mut self.nodes[at].member {
                    member.transfer(OPERATOR, (other != at).then_some(to));
                }
            }
            Fault::Lost | Fault::Repeated | Fault::Delayed | Fault::Cut => {
                unreachable!("{fault:?} only applies to messages")
            }
        }
    }

    fn cut(&mut self, until: u64, apart: impl Fn(usize, usize) -> bool) {
        self.network.cut(apart);
        self.mends_at = until;
    }
}
