//! Simulates clusters of one to seven Raft cores on simulated disks and a simulated network.
//!
//! A [`World`] runs one random step at a time: a message arrives, a disk completes a write, a
//! member ticks, a client proposes or reads, a fault starts or ends. After every step the checkers
//! of [`tenet_check::raft`] check the affected members. At the end the faults stop, and the cluster
//! must elect a leader and commit within a limited time.
//!
//! Invariants: equal seeds and settings give equal traces (see [`World::trace`]); the first
//! violation ends the run. There is no storage format: the disk of a member is a copy of what its
//! core has written.

mod changes;
mod disk;
mod events;
mod faults;
mod group;
mod member;
mod network;
mod reads;
mod recovery;
mod settings;
mod trace;

use bytes::Bytes;
use tenet_base::world::SplitMix64;
use tenet_base::{Index, MemberId, Rng};
use tenet_check::raft::{Verdict, Violation};
use tenet_raft::{Config, MemoryLog, Raft};

pub use disk::{Disk, Machine, Writing};
pub use events::{EventKind, SimEvent};
pub use faults::{Counts, Fault};
pub use group::{Group, Turn};
pub use member::Member;
pub use network::Envelope;
pub use settings::{Sabotage, Settings};
pub use trace::Trace;

use network::Network;
use reads::Contacts;
use settings::Rare;

/// Most members of a cluster.
pub const MEMBERS_MAX: u64 = 7;

/// Probability that a slow disk completes a write when it is asked.
const SLOW_DISK_PERCENT: u64 = 8;
/// Rounds in which two members are faster than all others: enough for an election between them.
const HURRIED_ROUNDS: u64 = 12;

/// A simulated cluster with its network and faults.
#[derive(Debug)]
pub struct World {
    rng: SplitMix64,
    settings: Settings,
    group: Group,
    network: Network,
    counts: Counts,
    trace: Trace,
    /// The events since the last call of [`World::events`], if they are recorded.
    events: Option<Vec<SimEvent>>,
    contacts: Contacts,
    proposals: u64,
    steps: u64,
    /// During recovery: whether a leader has accepted a proposal.
    accepted: bool,
}

impl World {
    /// Creates a cluster: some members are voters, the others may join later.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let mut world = World {
            rng: SplitMix64::new(settings.seed),
            group: Group::new(MEMBERS_MAX, settings.sabotage),
            network: Network::default(),
            counts: Counts::default(),
            trace: Trace::default(),
            events: None,
            contacts: Contacts::default(),
            proposals: 0,
            steps: 0,
            accepted: false,
            settings,
        };
        for at in 0..world.group.members.len() {
            let config = world.config_of(world.group.members[at].id);
            world.group.members[at].start(config);
        }
        let first: Vec<_> = (1..=world.settings.voters)
            .map(|id| (MemberId(id), Bytes::new()))
            .collect();
        for at in 0..first.len() {
            world.with(at, EventKind::Other("begins"), |raft| {
                raft.bootstrap(&first).expect("the log is empty");
            });
            // The first entries are durable before the member starts.
            world.group.members[at].sync_one(None);
            world.settle(at);
        }
        world
    }

    /// Runs the simulation to its end: steps with faults, then recovery.
    ///
    /// # Errors
    /// The first violation.
    pub fn live(&mut self) -> Verdict {
        while self.live_on()? {}
        Ok(())
    }

    /// Runs the next step: an event while there are faults, later a tick of the recovery. Returns
    /// whether there is another.
    ///
    /// # Errors
    /// A violation in this step.
    pub fn live_on(&mut self) -> Result<bool, Violation> {
        let step = self.steps;
        self.steps += 1;
        let Some(tick) = step.checked_sub(self.settings.steps()) else {
            self.step()?;
            return Ok(true);
        };
        if tick == 0 {
            self.end_faults();
        }
        self.recover_on(tick)
    }

    /// One event, chosen at random.
    fn step(&mut self) -> Verdict {
        let at = self.any();
        for envelope in self.network.pass() {
            self.arrive(envelope);
        }
        match self.rng.below(100) {
            choice if choice < self.settings.tick_percent => self.tick(at),
            choice if choice >= 95 => self.rare(at),
            choice if choice >= 93 => self.propose(at),
            choice if choice >= 93 - self.settings.read_percent => self.read(at),
            _ => self.work(at),
        }
        self.verdict()
    }

    /// Runs some pending work: a message, a write or an apply. Without any, a member ticks.
    fn work(&mut self, idle: usize) {
        let to_sync = self.any_that(|m| !m.writing.is_empty() && !m.hangs);
        let to_apply = self.any_that(|m| !m.applying.is_empty());
        match (self.rng.below(8), to_sync, to_apply) {
            (0..2, Some(at), _) => self.sync(at),
            (2..4, _, Some(at)) => self.apply(at),
            _ if self.network.has_messages() => self.deliver_any(),
            (_, Some(at), _) => self.sync(at),
            (_, _, Some(at)) => self.apply(at),
            _ => self.tick(idle),
        }
    }

    /// Draws a rare event, with the weights of this seed.
    fn rare(&mut self, at: usize) {
        match self.settings.rare(&mut self.rng) {
            Rare::Nothing => self.deliver_any(),
            Rare::Campaign => {
                self.with(at, EventKind::Campaign, Raft::campaign);
                let rival = self.any();
                self.with(rival, EventKind::Campaign, Raft::campaign);
            }
            Rare::ConfChange => self.change_configuration(),
            Rare::Transfer => self.transfer(at),
            Rare::ForgetLeader => {
                self.count(Fault::LeaderForgotten);
                self.with(
                    at,
                    EventKind::Other("forgets its leader"),
                    Raft::forget_leader,
                );
            }
            Rare::Crash => self.crash(at),
            Rare::Reboot => self.reboot(at),
            Rare::Calm => self.calm(),
            Rare::Restart => {
                if let Some(at) = self.any_that(|member| member.raft.is_none()) {
                    self.restart(at);
                }
            }
            Rare::Partition => self.partition(),
            Rare::Mend => self.network.mend(),
            Rare::Checkpoint => self.checkpoint(at),
            Rare::Hang => self.hang(at),
            Rare::Recover => {
                if let Some(at) = self.any_that(|member| member.hangs) {
                    self.recover(at);
                }
            }
            Rare::Slow => {
                self.count(Fault::SlowDisk);
                let at = match self.percent(50) {
                    true => self.any_that(|member| member.slow).unwrap_or(at),
                    false => at,
                };
                self.group.members[at].slow = !self.group.members[at].slow;
            }
            Rare::Unreachable => {
                self.count(Fault::Unreachable);
                let other = MemberId(1 + self.rng.below(MEMBERS_MAX));
                self.with(at, EventKind::Other("cannot reach a member"), |raft| {
                    raft.report_unreachable(other);
                });
            }
        }
    }

    /// Restarts a member, preferably one that has just voted, since it could forget its vote. Often
    /// another member that does not know of that election campaigns then.
    fn reboot(&mut self, at: usize) {
        let voted = |m: &Member| {
            let raft = m.raft.as_ref();
            raft.is_some_and(|raft| {
                let durable = m.disk.hard_state.term == raft.term().get();
                let other = !raft.vote().is_zero() && raft.vote() != m.id;
                durable && other && raft.leader().is_zero()
            })
        };
        let voter = self.any_that(voted);
        let at = voter.unwrap_or(at);
        self.crash(at);
        self.restart(at);
        let term = self.group.members[at].raft.as_ref().map(Raft::term);
        let unaware = |m: &Member| {
            let raft = m.raft.as_ref();
            raft.is_some_and(|raft| Some(raft.term().next()) == term)
        };
        if let Some(rival) = self.any_that(unaware).filter(|_| voter.is_some()) {
            self.with(rival, EventKind::Campaign, Raft::campaign);
            if self.percent(50) {
                self.hurry(rival, at);
            }
        }
    }

    /// Makes two members faster than all others for a while.
    fn hurry(&mut self, one: usize, other: usize) {
        for _ in 0..HURRIED_ROUNDS {
            self.sync(one);
            self.sync(other);
            let (from, to) = (
                self.group.members[one].id.get(),
                self.group.members[other].id.get(),
            );
            if let Some(message) = self.network.take_between(from, to) {
                self.deliver(message);
            }
        }
    }

    /// The counts so far.
    #[must_use]
    pub fn counts(&self) -> Counts {
        Counts {
            committed: self.group.committed().get(),
            reads: self.group.reads(),
            ..self.counts.clone()
        }
    }

    /// Number of elections that were won.
    #[must_use]
    pub fn elections(&self) -> u64 {
        self.group.elections()
    }

    /// The trace of all events.
    #[must_use]
    pub fn trace(&self) -> &Trace {
        &self.trace
    }

    /// Records every event as text from now on.
    pub fn record(&mut self) {
        self.trace.record();
    }

    fn verdict(&self) -> Verdict {
        match self.group.broken() {
            Some(violation) => Err(violation.clone()),
            None => Ok(()),
        }
    }

    fn count(&mut self, fault: Fault) {
        self.counts.faults[fault as usize] += 1;
        self.trace.note("fault", &[fault as u64]);
    }

    fn config_of(&self, id: MemberId) -> Config {
        Config {
            id,
            ..self.settings.config.clone()
        }
    }

    fn percent(&mut self, percent: u64) -> bool {
        self.rng.below(100) < percent
    }

    fn any(&mut self) -> usize {
        self.rng.below(self.group.members.len() as u64) as usize
    }

    /// A random member for which `holds` is true. Choosing among all members would mostly give an
    /// idle one.
    fn any_that(&mut self, holds: impl Fn(&Member) -> bool) -> Option<usize> {
        let places = 0..self.group.members.len();
        let fit: Vec<_> = places
            .filter(|at| holds(&self.group.members[*at]))
            .collect();
        (!fit.is_empty()).then(|| fit[self.rng.below(fit.len() as u64) as usize])
    }

    fn with(&mut self, at: usize, what: EventKind, f: impl FnOnce(&mut Raft<MemoryLog>)) {
        if let Some(raft) = &mut self.group.members[at].raft {
            f(raft);
            self.record_event(at, what);
            self.settle(at);
        }
    }

    /// Carries out all outputs of a core, then checks the member.
    fn settle(&mut self, at: usize) {
        while let Some(turn) = self.group.turn(at) {
            if turn.takes_snapshot {
                self.count(Fault::Snapshot);
            }
            self.check_read_quorums(at, &turn);
            self.send(turn.messages);
        }
        self.group.look_at(at);
    }

    fn tick(&mut self, at: usize) {
        if !self.settings.lock_step {
            return self.with(at, EventKind::Tick, Raft::tick);
        }
        // All members tick together, and rarely enough for messages to be exchanged in between.
        if self.rng.below(MEMBERS_MAX) == 0 {
            for at in 0..self.group.members.len() {
                self.with(at, EventKind::Tick, Raft::tick);
            }
        }
    }

    /// Proposes data, mostly at the leader, since forwarded proposals are often lost.
    fn propose(&mut self, mut at: usize) {
        if self.percent(70) {
            at = self.group.leader().unwrap_or(at);
        }
        let count = 1 + self.rng.below(self.settings.batch_max);
        let data = (0..count).map(|_| {
            self.proposals += 1;
            Bytes::from(format!("proposal {}", self.proposals))
        });
        let data = data.collect();
        self.with(at, EventKind::Proposed, |raft| {
            let _ = raft.propose(data);
        });
    }

    fn deliver_any(&mut self) {
        let (envelope, late) = match self.network.take_any(&mut self.rng) {
            Some(taken) => taken,
            None => return,
        };
        if late {
            self.count(Fault::Reordered);
        }
        self.deliver(envelope);
    }

    fn deliver(&mut self, envelope: Envelope) {
        let Envelope { message, .. } = &envelope;
        if let Some(cut) = self.network.cut_between(message.from, message.to) {
            self.count(cut);
            return self.lose(envelope.message);
        }
        self.arrive(envelope);
    }

    fn arrive(&mut self, envelope: Envelope) {
        let to = envelope.message.to as usize - 1;
        if self.group.members[to].raft.is_none() {
            return self.lose(envelope.message);
        }
        self.trace.message("deliver", &envelope.message);
        self.contacts.arrives(&envelope);
        self.snapshot_sent(&envelope.message, true);
        let watched = self.events.as_ref().map(|_| envelope.clone());
        let raft = self.group.members[to].raft.as_mut();
        let refused = raft.and_then(|raft| raft.step(envelope.message).err());
        if let Some(envelope) = watched {
            self.record_event(to, EventKind::Message(envelope, refused.clone()));
        }
        self.settle(to);
        if let Some(error) = refused {
            self.group.refused(error);
        }
    }

    fn sync(&mut self, at: usize) {
        let percent = match self.group.members[at].slow {
            true => SLOW_DISK_PERCENT,
            false => self.settings.disk_percent,
        };
        let slow = !self.percent(percent);
        let member = &self.group.members[at];
        if member.raft.is_none() || member.hangs || slow {
            return;
        }
        let mut messages = Vec::new();
        for _ in 0..=self.rng.below(3) {
            messages.extend(self.group.sync(at));
        }
        self.trace.note("sync", &[at as u64, messages.len() as u64]);
        self.record_event(at, EventKind::Synced);
        self.send(messages);
        self.settle(at);
    }

    fn apply(&mut self, at: usize) {
        if self.group.members[at].raft.is_none() {
            return;
        }
        let batch = |group: &Group| group.members[at].applying.front().cloned();
        let watched = self.events.as_ref().and_then(|_| batch(&self.group));
        if self.group.members[at].apply_one() {
            self.record_event(at, EventKind::Applied(watched.unwrap_or_default()));
            let applied = self.group.members[at].machine.applied;
            self.trace.note("apply", &[at as u64, applied.get()]);
            self.settle(at);
        }
    }

    fn checkpoint(&mut self, at: usize) {
        self.group.members[at].cut();
        if self.percent(50) {
            let index = self.group.members[at].disk.cut.applied;
            let keep = self.rng.below(5);
            self.group.members[at].compact(Index(index.get().saturating_sub(keep)));
        }
    }
}
