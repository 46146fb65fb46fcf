//! Folds the events of a trace into the state at any time, like the page does.

use std::collections::{BTreeMap, BTreeSet};
use tenet_lab::{Cell, ClientOp, Condition, Event, Outcome, Role, Trace, Vitals, VitalsChange};

/// The state of a member at one time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Node {
    pub(crate) vitals: Vitals,
    pub(crate) log: BTreeMap<u64, Cell>,
    pub(crate) kv: BTreeMap<String, String>,
}

/// The state of a run at one time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Moment {
    pub(crate) nodes: BTreeMap<u64, Node>,
    pub(crate) flights: BTreeSet<u64>,
    pub(crate) clients: BTreeMap<u64, ClientOp>,
    pub(crate) verdicts: BTreeMap<String, Option<String>>,
}

impl Moment {
    pub(crate) fn start_of(trace: &Trace) -> Moment {
        let start = &trace.start;
        let node = |state: &tenet_lab::NodeState| Node {
            vitals: state.vitals.clone(),
            log: state.log.iter().map(|c| (c.index, c.clone())).collect(),
            kv: state.kv.clone(),
        };
        Moment {
            nodes: start.nodes.iter().map(|(id, s)| (*id, node(s))).collect(),
            flights: start.flights.iter().map(|flight| flight.id).collect(),
            clients: start.clients.iter().map(|c| (c.id, c.clone())).collect(),
            verdicts: start.verdicts.clone(),
        }
    }

    pub(crate) fn end_of(trace: &Trace) -> Moment {
        let mut moment = Moment::start_of(trace);
        for event in &trace.events {
            moment.add(event);
        }
        moment
    }

    /// Applies an event.
    pub(crate) fn add(&mut self, event: &Event) {
        let change = &event.change;
        for (id, vitals) in &change.nodes {
            let node = self.nodes.entry(*id).or_default();
            node.add(vitals);
        }
        for (id, log) in &change.logs {
            let node = self.nodes.get_mut(id).expect("a member that is shown");
            node.log.split_off(&log.from);
            node.log
                .extend(log.cells.iter().map(|c| (c.index, c.clone())));
        }
        for (id, puts) in &change.puts {
            let node = self.nodes.get_mut(id).expect("a member that is shown");
            node.kv.extend(puts.clone());
        }
        for flight in &change.sent {
            assert!(self.flights.insert(flight.id), "{event:?}");
            assert!(flight.due_us > flight.sent_us, "{event:?}");
        }
        for id in &change.gone {
            assert!(self.flights.remove(id), "{id} was not under way: {event:?}");
        }
        for client in &change.clients {
            self.clients.insert(client.id, client.clone());
        }
        self.verdicts.extend(change.verdicts.clone());
    }

    /// Checks the invariants that hold at every time.
    pub(crate) fn check(&self) {
        for (name, verdict) in &self.verdicts {
            assert_eq!(*verdict, None, "{name} is broken");
        }
        for (id, node) in &self.nodes {
            let vitals = &node.vitals;
            let expected = vitals.first..vitals.first + node.log.len() as u64;
            let indexes: Vec<_> = node.log.keys().copied().collect();
            assert_eq!(
                indexes,
                expected.collect::<Vec<_>>(),
                "log of node {id}: {vitals:?}"
            );
            let last = vitals.first + node.log.len() as u64 - 1;
            assert!(vitals.commit <= last, "node {id}: {vitals:?}");
            assert!(vitals.applied <= vitals.commit, "node {id}: {vitals:?}");
            assert!(vitals.synced <= last, "node {id}: {vitals:?}");
        }
        // Members with the same applied index have the same keys.
        for one in self.nodes.values() {
            for other in self.nodes.values() {
                if one.vitals.applied == other.vitals.applied {
                    assert_eq!(one.kv, other.kv);
                }
            }
        }
    }

    /// The leader, if exactly one member leads.
    pub(crate) fn leader(&self) -> Option<u64> {
        let leads =
            |node: &&Node| node.vitals.role == Role::Leader && node.vitals.state == Condition::Up;
        let count = self.nodes.values().filter(leads).count();
        let mut leaders = self.nodes.iter().filter(|(_, node)| leads(node));
        leaders.next().map(|(id, _)| *id).filter(|_| count == 1)
    }

    pub(crate) fn kv(&self, node: u64, key: &str) -> Option<&str> {
        self.nodes[&node].kv.get(key).map(String::as_str)
    }

    /// The outcome of a request and its answer.
    pub(crate) fn client(&self, id: u64) -> (Outcome, &str) {
        let client = &self.clients[&id];
        (client.state, client.answer.as_deref().unwrap_or_default())
    }
}

impl Node {
    fn add(&mut self, change: &VitalsChange) {
        self.vitals.merge(change);
        if let Some(kv) = &change.kv {
            self.kv.clone_from(kv);
        }
        let first = self.vitals.first;
        self.log.retain(|index, _| *index >= first);
    }
}
