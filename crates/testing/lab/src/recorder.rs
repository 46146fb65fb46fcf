//! Records the events of a run, each with the changes that it made.
//!
//! Nothing is recorded before time 0. If a member changes without an event, the next event includes
//! its changes.

use std::collections::BTreeMap;

use tenet_check::raft::Property;
use tenet_sim::raft::Group;

use crate::tell::Said;
use crate::trace::{Change, ClientOp, Condition, Event, State, Vitals};
use crate::view::{Around, History, Shown};

/// The properties that the lab shows. It leaves out progress, which holds only without faults.
const WATCHED: [Property; 9] = [
    Property::ElectionSafety,
    Property::LeaderAppendOnly,
    Property::LogMatching,
    Property::LeaderCompleteness,
    Property::StateMachineSafety,
    Property::CommittedIsDurable,
    Property::CommitInOwnTerm,
    Property::OneConfigurationChange,
    Property::ReadLinearizability,
];

/// The recorded events, and the last recorded state of each member.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    /// The time that the trace counts from; `None` before it.
    origin_us: Option<u64>,
    shown: Vec<Shown>,
    /// Members that may have changed since they were last recorded.
    touched: Vec<usize>,
    /// Changes since the last event that are not about members.
    pub(crate) change: Change,
    pub(crate) history: History,
    pub(crate) events: Vec<Event>,
    /// The number of log entries and keys in all events.
    pub(crate) cells: usize,
    broken: bool,
}

impl Recorder {
    pub(crate) fn is_on(&self) -> bool {
        self.origin_us.is_some()
    }

    /// Converts a time to one relative to time 0.
    pub(crate) fn time(&self, us: u64) -> i64 {
        us as i64 - self.origin_us.unwrap_or_default() as i64
    }

    /// The last recorded state of a member; `None` before time 0.
    pub(crate) fn shown(&self, at: usize) -> Option<&Shown> {
        self.shown.get(at)
    }

    pub(crate) fn touch(&mut self, at: usize) {
        if !self.touched.contains(&at) {
            self.touched.push(at);
        }
    }

    /// Takes the members whose changes the next event must include.
    pub(crate) fn touched(&mut self) -> Vec<usize> {
        std::mem::take(&mut self.touched)
    }

    /// Sets time 0. From now on everything is recorded.
    pub(crate) fn start_clock(&mut self, now_us: u64) {
        self.origin_us = Some(now_us);
    }

    /// The state at time 0.
    pub(crate) fn begin(&mut self, group: &Group, around: &[Around]) -> State {
        self.change = Change::default();
        self.touched.clear();
        let names = WATCHED.iter().map(|property| format!("{property:?}"));
        let mut state = State {
            verdicts: names.map(|name| (name, None)).collect(),
            ..State::default()
        };
        for (member, around) in group.members.iter().zip(around) {
            let (shown, node) = Shown::whole(member, *around, &self.history);
            self.shown.push(shown);
            if node.vitals.state != Condition::Absent {
                state.nodes.insert(member.id.get(), node);
            }
        }
        state
    }

    /// Records an event at a member or on the network. `now` has the state of the touched members.
    pub(crate) fn record(
        &mut self,
        group: &Group,
        now: BTreeMap<usize, Vitals>,
        event: (u64, Option<usize>, Option<u64>),
        said: Said,
    ) {
        let (now_us, at, message) = event;
        for (at, vitals) in now {
            let (history, change) = (&self.history, &mut self.change);
            let member = &group.members[at];
            self.cells += self.shown[at].follow(member, vitals, history, change);
        }
        if let Some(violation) = group.broken().filter(|_| !self.broken) {
            self.broken = true;
            let name = format!("{:?}", violation.property);
            let verdict = Some(violation.what.clone());
            self.change.verdicts.insert(name, verdict);
        }
        self.events.push(Event {
            at_us: self.time(now_us),
            kind: said.kind,
            node: at.map(|at| at as u64 + 1),
            message,
            text: said.text,
            why: said.why,
            change: std::mem::take(&mut self.change),
        });
    }

    /// Adds the new state of a client request to the next event.
    pub(crate) fn show_client(&mut self, client: ClientOp) {
        let clients = &mut self.change.clients;
        clients.retain(|known| known.id != client.id);
        clients.push(client);
    }
}
