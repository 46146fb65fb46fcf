//! Runs a cluster in virtual time and records its events.
//!
//! After every input to a consensus core, [`World::tell`] carries out the core's output, describes
//! the event in a sentence and records it. Invariants: only the queue decides what happens next;
//! random numbers are drawn in the order of events; results of canceled work, or from before a
//! restart of a member, are recognized by their number and ignored; what is recorded up to a moment
//! does not depend on later actions or on the length of the run.

mod actions;
mod clients;
mod members;
mod network;

use std::collections::{BTreeMap, VecDeque};
use tenet_base::sizes::LAB_EVENTS_MAX;

use tenet_base::world::SplitMix64;
use tenet_base::{MemberId, Rng};
use tenet_proto::raftpb::{Entry, Message};
use tenet_raft::{Config, DiskWatch, MemoryLog, Raft};
use tenet_sim::raft::{Group, Member};

use crate::entry::Put;
use crate::input::{DiskState, Input, MEMBERS_MAX, Session, Start};
use crate::recorder::Recorder;
use crate::tell::{Cause, Said, Scene};
use crate::trace::{Condition, State, Timer, Trace};
use crate::view::{self, Around};

use clients::Clients;
use members::Removals;
use network::Network;

/// Log entries and keys in the events of a run; a run that reaches this number ends there.
const LAB_CELLS_MAX: usize = 200_000;

/// The length of a tick, which is etcd's heartbeat interval.
const TICK_US: u64 = 100_000;
/// The shortest and longest time of a sync.
const DISK_US: (u64, u64) = (5_000, 10_000);
/// The factor by which a slow disk takes longer.
const SLOW_DISK: u64 = 50;
/// The time to apply a batch of entries.
const APPLY_US: u64 = 2_000;
/// The maximum number of steps before time 0. A healthy cluster needs far fewer.
const PRELUDE_STEPS_MAX: usize = 100_000;

/// A scheduled event.
#[derive(Clone, Copy, Debug)]
enum Due {
    Tick(usize),
    /// A message arrives.
    Arrive(u64),
    /// A message gets lost.
    Vanish(u64),
    /// A disk has finished the sync with this number.
    Synced(usize, u64),
    /// A state machine has applied the batch with this number.
    Applied(usize, u64),
    /// The request of a client times out.
    GiveUp(u64),
    /// An action of the user.
    Act(usize),
}

/// The simulated process and disk of a member.
#[derive(Debug, Default)]
struct Node {
    condition: Condition,
    /// The number of its starts.
    life: u64,
    next_tick_us: u64,
    disk: DiskState,
    watch: DiskWatch,
    /// When each append in `Member::writing` was handed to the disk.
    since_us: VecDeque<u64>,
    /// The number of the current sync, and the number of appends in it.
    syncing: Option<(u64, usize)>,
    /// The number of the batch that is being applied.
    applying: Option<u64>,
    /// Events that came due while it was paused.
    held: Vec<Due>,
    /// The deadline of its shutdown, and its condition after that.
    ending: Option<(u64, Condition)>,
}

/// The state of a run.
struct World<'a> {
    session: &'a Session,
    now_us: u64,
    rng: SplitMix64,
    /// Scheduled events by (time, number), so that events at the same time keep their order.
    queue: BTreeMap<(u64, u64), Due>,
    /// The source of unique numbers for events, syncs and reads. No trace shows them.
    next_number: u64,
    group: Group,
    nodes: Vec<Node>,
    network: Network,
    clients: Clients,
    removals: Removals,
    recorder: Recorder,
}

/// Runs a session.
pub(crate) fn run(session: &Session) -> Trace {
    let mut world = World::new(session);
    world.prelude();
    let start = world.begin();
    let began_us = world.now_us;
    let end_us = began_us + session.end_ms * 1_000;
    let mut cut_short = None;
    while let Some(next_us) = world.next_us().filter(|next| *next <= end_us) {
        if let Some(limit) = world.limit() {
            let seconds = (world.now_us - began_us) / 1_000_000;
            cut_short = Some(format!(
                "The run ends after {seconds} s, because it has {limit}: begin anew from a later \
                 moment or with less to do"
            ));
            break;
        }
        debug_assert!(next_us >= world.now_us);
        world.step();
    }
    let reached_us = match cut_short {
        Some(_) => world.now_us,
        None => end_us,
    };
    Trace {
        input: Input::Session(session.clone()),
        end_us: (reached_us - began_us) as i64,
        cut_short,
        start,
        events: world.recorder.events,
    }
}

impl<'a> World<'a> {
    fn new(session: &'a Session) -> Self {
        let mut world = World {
            session,
            now_us: 0,
            rng: SplitMix64::new(session.seed.into()),
            queue: BTreeMap::new(),
            next_number: 1,
            group: Group::new(MEMBERS_MAX, None),
            nodes: (0..MEMBERS_MAX).map(|_| Node::default()).collect(),
            network: Network::default(),
            clients: Clients::default(),
            removals: Removals::new(),
            recorder: Recorder::default(),
        };
        for at in 0..world.nodes.len() {
            let phase_us = world.rng.below(TICK_US);
            world.nodes[at].next_tick_us = phase_us;
            world.schedule(phase_us, Due::Tick(at));
        }
        let first: Vec<_> = (1..=session.members)
            .map(|id| (MemberId(id), Default::default()))
            .collect();
        for at in 0..first.len() {
            world.start(at);
            if let Some(raft) = &mut world.group.members[at].raft {
                raft.bootstrap(&first).expect("the log is empty");
            }
            world.settle(at);
        }
        world
    }

    /// Brings the cluster to its state at time 0.
    fn prelude(&mut self) {
        self.step_until(World::is_idle);
        if self.session.start == Start::Fresh {
            return;
        }
        self.core(0, Raft::campaign);
        self.settle_and_send(0);
        for (key, value) in [("x", "1"), ("y", "2")] {
            self.step_until(|world| world.group.leader() == Some(0) && world.is_idle());
            let put = Put {
                client: 0,
                key: key.into(),
                value: value.into(),
            };
            self.core(0, |raft| raft.propose(vec![put.encode().into()]));
            self.settle_and_send(0);
        }
        self.step_until(World::is_idle);
    }

    fn settle_and_send(&mut self, at: usize) {
        let (sends, _) = self.settle(at);
        self.launch(at, sends);
    }

    fn step_until(&mut self, holds: impl Fn(&Self) -> bool) {
        for _ in 0..PRELUDE_STEPS_MAX {
            if holds(self) {
                return;
            }
            self.step();
        }
        unreachable!("a cluster without faults comes to rest");
    }

    /// Whether every voter has applied its whole log, and no messages are in flight.
    fn is_idle(&self) -> bool {
        let committed = self.group.committed();
        let voters = &self.group.members[..self.session.members as usize];
        let done = |member: &Member| {
            let last = member.log.last();
            member.writing.is_empty() && member.machine.applied == committed && last == committed
        };
        self.network.is_quiet() && voters.iter().all(done)
    }

    fn next_us(&self) -> Option<u64> {
        self.queue.first_key_value().map(|((at_us, _), _)| *at_us)
    }

    /// The limit that the run has reached, if any.
    fn limit(&self) -> Option<String> {
        if self.recorder.events.len() >= LAB_EVENTS_MAX {
            return Some(format!("{LAB_EVENTS_MAX} events"));
        }
        (self.recorder.cells >= LAB_CELLS_MAX)
            .then(|| format!("changed {LAB_CELLS_MAX} log entries and keys"))
    }

    /// Runs the next scheduled event.
    fn step(&mut self) {
        let Some(((at_us, _), due)) = self.queue.pop_first() else {
            return;
        };
        self.now_us = at_us;
        match due {
            Due::Tick(at) => self.tick(at),
            Due::Arrive(id) => self.arrive(id),
            Due::Vanish(id) => self.vanish(id),
            Due::Synced(at, number) => self.synced(at, number),
            Due::Applied(at, number) => self.applied(at, number),
            Due::GiveUp(client) => self.give_up(client),
            Due::Act(action) => self.act(action),
        }
    }

    fn schedule(&mut self, at_us: u64, due: Due) {
        let number = self.number();
        self.queue.insert((at_us, number), due);
    }

    fn number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number
    }

    fn between(&mut self, (from, to): (u64, u64)) -> u64 {
        from + self.rng.below(to - from)
    }

    /// Holds back an event if the member is paused. Returns whether it is.
    fn hold(&mut self, at: usize, due: Due) -> bool {
        let paused = self.nodes[at].condition == Condition::Paused;
        if paused {
            self.nodes[at].held.push(due);
        }
        paused
    }

    fn core<T>(&mut self, at: usize, f: impl FnOnce(&mut Raft<MemoryLog>) -> T) -> Option<T> {
        self.group.members[at].raft.as_mut().map(f)
    }

    fn tick(&mut self, at: usize) {
        let next_us = self.now_us + TICK_US;
        self.nodes[at].next_tick_us = next_us;
        self.schedule(next_us, Due::Tick(at));
        let node = &mut self.nodes[at];
        if node.condition != Condition::Up {
            return;
        }
        let member = &mut self.group.members[at];
        let installing = member.writing.front().is_some_and(|w| w.snapshot.is_some());
        let oldest = node.since_us.front().filter(|_| !installing);
        let age = oldest.map_or(0, |since| (self.now_us - since) / TICK_US);
        let mut news = None;
        if let Some(raft) = &mut member.raft {
            raft.tick();
            news = node.watch.tick(age, raft);
        }
        self.tell(at, &Cause::Tick(news), None);
        self.ask_again(at);
        self.maybe_end(at);
    }

    fn synced(&mut self, at: usize, number: u64) {
        let Some((_, count)) = self.nodes[at].syncing.filter(|(n, _)| *n == number) else {
            return;
        };
        if self.hold(at, Due::Synced(at, number)) {
            return;
        }
        self.nodes[at].syncing = None;
        let mut sends = Vec::new();
        for _ in 0..count {
            sends.extend(self.sync_one(at));
        }
        self.tell_with(at, &Cause::Synced, None, sends);
        self.maybe_end(at);
    }

    fn sync_one(&mut self, at: usize) -> Vec<Message> {
        self.nodes[at].since_us.pop_front();
        self.group.sync(at)
    }

    fn applied(&mut self, at: usize, number: u64) {
        if self.nodes[at].applying != Some(number) || self.hold(at, Due::Applied(at, number)) {
            return;
        }
        self.nodes[at].applying = None;
        let member = &mut self.group.members[at];
        let from = member.machine.applied;
        let batch = member.applying.front().cloned().unwrap_or_default();
        member.apply_one();
        self.recorder.history.learn(&self.group.members[at]);
        // Some of them may be covered by a snapshot that was installed meanwhile.
        let applied: Vec<Entry> = batch.into_iter().filter(|e| e.index() > from).collect();
        if self.group.members[at].disk.base.0.get() > 0 {
            // A member may need a snapshot, which should have the newest configuration.
            self.group.members[at].offer();
        }
        if applied.is_empty() {
            self.settle(at);
            return;
        }
        self.tell(at, &Cause::Applied(&applied), None);
        self.answer_clients(at, &applied);
        self.change_members(at, &applied);
    }

    /// Handles the output of a core after an input, and records the event.
    fn tell(&mut self, at: usize, cause: &Cause<'_>, message: Option<u64>) {
        self.tell_with(at, cause, message, Vec::new());
    }

    fn tell_with(
        &mut self,
        at: usize,
        cause: &Cause<'_>,
        message: Option<u64>,
        mut sends: Vec<Message>,
    ) {
        let (sent, reads) = self.settle(at);
        sends.extend(sent);
        let member = &self.group.members[at];
        let after = view::vitals(member, self.around(at));
        let writing = member.writing.iter();
        let said = self.recorder.shown(at).and_then(|shown| {
            let scene = Scene {
                node: member.id.get(),
                before: &shown.vitals,
                after: &after,
                log: &shown.log,
                cell: &|index| view::cell(member, index),
                sends: &sends,
                owes: writing.flat_map(|writing| &writing.responses).collect(),
                reads: &reads,
            };
            scene.tell(cause)
        });
        self.launch(at, sends);
        self.recorder.touch(at);
        if let Some(said) = said {
            self.record(Some(at), message, said);
        }
        self.may_read(at, &reads);
    }

    /// Starts the recording at time 0 and schedules the actions of the user.
    fn begin(&mut self) -> State {
        self.recorder.start_clock(self.now_us);
        let around: Vec<_> = (0..self.nodes.len()).map(|at| self.around(at)).collect();
        for (action, timed) in self.session.actions.iter().enumerate() {
            self.schedule(self.now_us + timed.at_ms * 1_000, Due::Act(action));
        }
        self.recorder.begin(&self.group, &around)
    }

    /// Records an event at a member or on the network.
    fn record(&mut self, at: Option<usize>, message: Option<u64>, said: Said) {
        if !self.recorder.is_on() {
            return;
        }
        let touched = self.recorder.touched().into_iter().chain(at);
        let vitals = |at| view::vitals(&self.group.members[at], self.around(at));
        let now = touched.map(|at| (at, vitals(at))).collect();
        let event = (self.now_us, at, message);
        self.recorder.record(&self.group, now, event, said);
    }

    /// Handles the output of a core until there is none left. Returns the messages to send now and
    /// the confirmed reads.
    fn settle(&mut self, at: usize) -> (Vec<Message>, Vec<(u64, u64)>) {
        let (mut sends, mut reads) = (Vec::new(), Vec::new());
        while let Some(turn) = self.group.turn(at) {
            sends.extend(turn.messages);
            let turn = turn.reads.into_iter();
            reads.extend(turn.map(|(number, index)| (number, index.get())));
            let count = self.group.members[at].writing.len();
            self.nodes[at].since_us.resize(count, self.now_us);
            // An append that needs no sync is done as soon as all earlier ones are.
            let done = |member: &Member| member.writing.front().is_some_and(|w| !w.must_sync);
            while done(&self.group.members[at]) {
                sends.extend(self.sync_one(at));
            }
        }
        self.group.look_at(at);
        self.use_disk(at);
        if self.nodes[at].applying.is_none() && !self.group.members[at].applying.is_empty() {
            let number = self.number();
            self.nodes[at].applying = Some(number);
            self.schedule(self.now_us + APPLY_US, Due::Applied(at, number));
        }
        (sends, reads)
    }

    /// Starts a sync if the disk is idle. Like on the server, one sync covers all waiting appends.
    fn use_disk(&mut self, at: usize) {
        let count = self.group.members[at].writing.len();
        let node = &self.nodes[at];
        if count == 0 || node.syncing.is_some() || node.disk == DiskState::Hung {
            return;
        }
        let slow = node.disk == DiskState::Slow;
        let takes_us = self.between(DISK_US) * if slow { SLOW_DISK } else { 1 };
        let number = self.number();
        self.nodes[at].syncing = Some((number, count));
        self.schedule(self.now_us + takes_us, Due::Synced(at, number));
    }

    fn around(&self, at: usize) -> Around {
        let node = &self.nodes[at];
        let raft = self.group.members[at].raft.as_ref();
        let runs = raft.filter(|_| node.condition == Condition::Up);
        let timer = runs.and_then(Raft::election_timer);
        Around {
            condition: node.condition,
            disk: node.disk,
            timer: timer.map(|(elapsed, timeout)| {
                let left = u64::from(timeout.saturating_sub(elapsed + 1));
                let due_us = self.recorder.time(node.next_tick_us + left * TICK_US);
                Timer {
                    from_us: due_us - (u64::from(timeout) * TICK_US) as i64,
                    due_us,
                }
            }),
        }
    }

    fn config(&self, at: usize) -> Config {
        let seed = u64::from(self.session.seed) | self.nodes[at].life << 32;
        Config {
            seed,
            ..Config::new(MemberId(at as u64 + 1))
        }
    }
}
