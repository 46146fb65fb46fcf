//! Replays runs of the random simulator as traces, so that the page can show a failed seed.
//!
//! Each step takes a millisecond in the trace. The simulator delivers messages in any order, so the
//! arrival time of a message is not known in advance. Its members have no clocks, so there are no
//! election timers to show.

use std::collections::BTreeMap;

use tenet_sim::raft::{EventKind, Settings, SimEvent, World};

use crate::input::{DiskState, Input, LinkState, MEMBERS_MAX, Replay};
use crate::recorder::Recorder;
use crate::tell::{self, Cause, Said, Scene, said};
use crate::trace::{Condition, Flight, Link, State, Trace};
use crate::view::{self, Around};

/// The duration of a step in the trace.
const STEP_US: u64 = 1_000;
/// How long the page shows a message as moving.
const FLIGHT_US: i64 = 20 * STEP_US as i64;

struct Shown {
    world: World,
    step: u64,
    recorder: Recorder,
    /// The links that are cut.
    cuts: Vec<(u64, u64)>,
    /// The number of the last recorded message.
    last_message: u64,
    /// The messages in flight after the last step.
    flights: Vec<u64>,
}

pub(crate) fn run(replay: Replay) -> Trace {
    let mut shown = Shown {
        world: World::new(Settings::from_seed(replay.seed)),
        step: 0,
        recorder: Recorder::default(),
        cuts: Vec::new(),
        last_message: 0,
        flights: Vec::new(),
    };
    let mut more = true;
    while more && shown.step < replay.from {
        more = shown.next();
    }
    let start = shown.begin();
    while more && shown.step < replay.from + replay.steps {
        more = shown.next();
        shown.show();
    }
    Trace {
        input: Input::Replay { world: replay },
        end_us: shown.recorder.time(shown.step * STEP_US),
        cut_short: None,
        start,
        events: shown.recorder.events,
    }
}

impl Shown {
    /// Runs the next step. Returns whether the run continues.
    fn next(&mut self) -> bool {
        self.step += 1;
        let more = self.world.live_on().unwrap_or(false);
        for member in &self.world.group().members {
            self.recorder.history.learn(member);
        }
        more
    }

    fn begin(&mut self) -> State {
        self.world.watch();
        self.recorder.start_clock(self.step * STEP_US);
        let group = self.world.group();
        let around: Vec<_> = (0..group.members.len()).map(|at| self.around(at)).collect();
        let mut state = self.recorder.begin(group, &around);
        self.show_network();
        state.flights = std::mem::take(&mut self.recorder.change.sent);
        state.links = std::mem::take(&mut self.recorder.change.links);
        state
    }

    /// Records the events of this step.
    fn show(&mut self) {
        self.show_network();
        let events = self.world.events();
        for (number, event) in events.iter().enumerate() {
            let again = events[number + 1..]
                .iter()
                .any(|later| later.at == event.at);
            let before = events[..number]
                .iter()
                .any(|earlier| earlier.at == event.at);
            // The state of a member between two events of one step is not known.
            let said = match again || before {
                true => in_short(event),
                false => self.tell(event).unwrap_or_else(|| in_short(event)),
            };
            let message = match &event.what {
                EventKind::Message(envelope, _) => Some(envelope.number),
                _ => None,
            };
            self.record(Some(event.at), message, said);
        }
        if let Some(violation) = self.world.group().broken() {
            let text = format!("A promise of Raft is broken: {:?}", violation.property);
            let said = said("broken", text, violation.what.clone());
            self.record(None, None, said);
        }
    }

    fn record(&mut self, at: Option<usize>, message: Option<u64>, said: Said) {
        let group = self.world.group();
        let vitals = |at| view::vitals(&group.members[at], self.around(at));
        let now: BTreeMap<_, _> = at.into_iter().map(|at| (at, vitals(at))).collect();
        let event = (self.step * STEP_US, at, message);
        self.recorder.record(group, now, event, said);
    }

    fn tell(&self, event: &SimEvent) -> Option<Said> {
        let member = &self.world.group().members[event.at];
        let cause = match &event.what {
            EventKind::Tick => Cause::Tick(None),
            EventKind::Message(envelope, error) => Cause::Message(&envelope.message, error.clone()),
            EventKind::Synced => Cause::Synced,
            EventKind::Applied(entries) if !entries.is_empty() => Cause::Applied(entries),
            EventKind::Campaign => Cause::Campaign,
            EventKind::Proposed => Cause::Proposed,
            EventKind::Asked => Cause::Asked,
            EventKind::Change => Cause::Change,
            _ => return None,
        };
        let after = view::vitals(member, self.around(event.at));
        let shown = self.recorder.shown(event.at)?;
        let writing = member.writing.iter();
        let scene = Scene {
            node: member.id.get(),
            before: &shown.vitals,
            after: &after,
            log: &shown.log,
            cell: &|index| view::cell(member, index),
            sends: &event.sends,
            owes: writing.flat_map(|writing| &writing.responses).collect(),
            reads: &[],
        };
        scene.tell(&cause)
    }

    fn around(&self, at: usize) -> Around {
        let member = &self.world.group().members[at];
        Around {
            condition: match member.raft {
                Some(_) => Condition::Up,
                None => Condition::Down,
            },
            disk: match (member.hangs, member.slow) {
                (true, _) => DiskState::Hung,
                (false, true) => DiskState::Slow,
                (false, false) => DiskState::Ok,
            },
            timer: None,
        }
    }

    /// Adds the changes of the network to the next event.
    fn show_network(&mut self) {
        let now_us = self.recorder.time(self.step * STEP_US);
        let change = &mut self.recorder.change;
        let under_way: Vec<_> = self
            .world
            .envelopes()
            .map(|envelope| envelope.number)
            .collect();
        let gone = self.flights.iter().filter(|id| !under_way.contains(id));
        change.gone.extend(gone);
        for envelope in self.world.envelopes() {
            if envelope.number <= self.last_message {
                continue;
            }
            let (kind, label) = tell::flight(&envelope.message);
            change.sent.push(Flight {
                id: envelope.number,
                from: envelope.message.from,
                to: envelope.message.to,
                kind,
                label,
                sent_us: now_us,
                due_us: now_us + FLIGHT_US,
                lost: false,
            });
        }
        self.last_message = under_way.iter().copied().fold(self.last_message, u64::max);
        self.flights = under_way;
        let links = (1..=MEMBERS_MAX).flat_map(|from| (1..=MEMBERS_MAX).map(move |to| (from, to)));
        let cuts: Vec<_> = links.filter(|link| self.world.is_cut(*link)).collect();
        let changed = |link: &(u64, u64)| cuts.contains(link) != self.cuts.contains(link);
        for (from, to) in self.cuts.iter().chain(&cuts).copied().filter(changed) {
            let state = match cuts.contains(&(from, to)) {
                true => LinkState::Cut,
                false => LinkState::Up,
            };
            change.links.push(Link(from, to, state));
        }
        self.cuts = cuts;
    }
}

/// Describes an event of a member without its reason.
fn in_short(event: &SimEvent) -> Said {
    let node = event.at + 1;
    let (kind, does) = match &event.what {
        EventKind::Tick => ("tick", "counts a tick"),
        EventKind::Message(envelope, _) => {
            let (kind, _) = tell::flight(&envelope.message);
            let text = format!(
                "Node {node} gets a message from node {}",
                envelope.message.from
            );
            return said("message", text, kind);
        }
        EventKind::Synced => ("synced", "has something on disk"),
        EventKind::Applied(_) => ("apply", "applies something"),
        EventKind::Campaign => ("timeout", "is to campaign"),
        EventKind::Proposed => ("append", "is given something to write"),
        EventKind::Asked => ("read", "is asked for a read"),
        EventKind::Change => ("config", "is asked for another configuration"),
        EventKind::Crash => ("crash", "crashes"),
        EventKind::Start => ("start", "starts"),
        EventKind::Other(does) => ("message", *does),
    };
    said(kind, format!("Node {node} {does}"), "")
}
