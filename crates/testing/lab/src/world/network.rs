//! Simulated network with latency, loss and cut links.
//!
//! Invariants: messages of one link arrive in the order in which they were sent; a lost message is
//! reported to its sender as by the transport of the server, except on a lossy link.

use std::collections::BTreeMap;

use tenet_base::{MemberId, Rng};
use tenet_proto::raftpb::{Message, MessageType};
use tenet_raft::Raft;

use super::{Due, World};
use crate::input::{LinkState, MEMBERS_MAX};
use crate::tell::{self, Cause, said};
use crate::trace::{Condition, Flight, Link};

/// The lowest and highest latency of a message.
const LATENCY_US: (u64, u64) = (25_000, 35_000);
/// The factor by which a slow link takes longer.
const SLOW_LINK: u64 = 10;
/// The share of messages that a lossy link loses.
const LOSS_PERCENT: u64 = 40;
/// The time without a response after which a connection fails, with all messages on it.
const SILENCE_US: u64 = 5_000_000;

const COUNT: usize = MEMBERS_MAX as usize;

/// The links, and the messages in flight.
#[derive(Debug, Default)]
pub(super) struct Network {
    links: [[LinkState; COUNT]; COUNT],
    /// When the last message of a link arrives.
    last_us: [[u64; COUNT]; COUNT],
    flights: BTreeMap<u64, Travelling>,
    /// The id of the last message. The numbers of the queue would not do: they count all actions of
    /// the user, also those to come.
    last_id: u64,
}

#[derive(Debug)]
struct Travelling {
    from: usize,
    to: usize,
    due_us: u64,
    message: Message,
}

impl Network {
    pub(super) fn is_quiet(&self) -> bool {
        self.flights.is_empty()
    }

    /// Whether the link is cut.
    pub(super) fn is_cut(&self, from: usize, to: usize) -> bool {
        self.links[from][to] == LinkState::Cut
    }
}

impl World<'_> {
    pub(super) fn launch(&mut self, from: usize, sends: Vec<Message>) {
        for message in sends {
            let to = message.to as usize - 1;
            let link = self.network.links[from][to];
            let mut takes_us = self.between(LATENCY_US);
            if link == LinkState::Slow {
                takes_us *= SLOW_LINK;
            }
            let lossy = link == LinkState::Lossy && self.rng.below(100) < LOSS_PERCENT;
            let lost = lossy || link == LinkState::Cut;
            self.network.last_id += 1;
            let id = self.network.last_id;
            let due_us = if lost {
                self.now_us + takes_us / 2
            } else {
                let last_us = &mut self.network.last_us[from][to];
                *last_us = (self.now_us + takes_us).max(*last_us + 1);
                *last_us
            };
            let due = if lost {
                Due::Vanish(id)
            } else {
                Due::Arrive(id)
            };
            self.schedule(due_us, due);
            if self.recorder.is_on() {
                let (kind, label) = tell::flight(&message);
                let flight = Flight {
                    id,
                    from: from as u64 + 1,
                    to: message.to,
                    kind,
                    label,
                    sent_us: self.recorder.time(self.now_us),
                    due_us: self.recorder.time(due_us),
                    lost,
                };
                self.recorder.change.sent.push(flight);
            }
            let travelling = Travelling {
                from,
                to,
                due_us,
                message,
            };
            self.network.flights.insert(id, travelling);
        }
    }

    pub(super) fn arrive(&mut self, id: u64) {
        let Some(flight) = self.network.flights.get(&id) else {
            return;
        };
        let (from, to) = (flight.from, flight.to);
        match self.nodes[to].condition {
            Condition::Up => {}
            Condition::Paused if self.now_us < flight.due_us + SILENCE_US => {
                // The message stays until the connection fails or the member resumes.
                let until_us = flight.due_us + SILENCE_US;
                self.schedule(until_us, Due::Arrive(id));
                return;
            }
            Condition::Paused => return self.lose(id, "node {} has been silent for 5 s"),
            Condition::Down => return self.lose(id, "node {} is down"),
            Condition::Absent => return self.lose(id, "there is no node {}"),
            Condition::Removed => return self.lose(id, "node {} was removed"),
        }
        let Some(flight) = self.network.flights.remove(&id) else {
            return;
        };
        self.recorder.change.gone.push(id);
        if self.tells_off(from, to, id) {
            return;
        }
        let message = flight.message;
        if is_snapshot(&message) {
            self.report(from, |raft| {
                raft.report_snapshot(MemberId(message.to), true)
            });
        }
        let error = self.core(to, |raft| raft.step(message.clone()).err());
        let error = error.flatten();
        if let Some(error) = &error {
            self.group.refused(error.clone());
        }
        self.tell(to, &Cause::Message(&message, error), Some(id));
    }

    /// Delivers the messages that arrived while a member was paused.
    pub(super) fn deliver_waiting(&mut self, to: usize) {
        let now_us = self.now_us;
        let flights = self.network.flights.iter();
        let waiting = flights.filter(|(_, f)| f.to == to && f.due_us <= now_us);
        let waiting: Vec<_> = waiting.map(|(id, flight)| (flight.due_us, *id)).collect();
        for (_, id) in std::collections::BTreeSet::from_iter(waiting) {
            self.schedule(now_us, Due::Arrive(id));
        }
    }

    pub(super) fn vanish(&mut self, id: u64) {
        let Some(flight) = self.network.flights.get(&id) else {
            return;
        };
        match self.network.links[flight.from][flight.to] {
            LinkState::Lossy => {
                let gone = self.network.flights.remove(&id);
                self.recorder.change.gone.push(id);
                if let Some(gone) = gone {
                    self.record_loss(id, &gone, "the link loses two messages of five");
                }
            }
            _ => self.lose(id, "the link is cut"),
        }
    }

    /// Loses a message and reports that to its sender. `{}` in `why` stands for the receiver.
    fn lose(&mut self, id: u64, why: &str) {
        let Some(flight) = self.network.flights.remove(&id) else {
            return;
        };
        self.recorder.change.gone.push(id);
        self.report_loss(&flight);
        self.record_loss(
            id,
            &flight,
            &why.replace("{}", &(flight.to + 1).to_string()),
        );
    }

    fn report_loss(&mut self, flight: &Travelling) {
        let to = MemberId(flight.to as u64 + 1);
        let snapshot = is_snapshot(&flight.message);
        self.report(flight.from, |raft| match snapshot {
            true => raft.report_snapshot(to, false),
            false => raft.report_unreachable(to),
        });
    }

    fn record_loss(&mut self, id: u64, flight: &Travelling, why: &str) {
        let what = tell::name(&flight.message);
        let (from, to) = (flight.from + 1, flight.to + 1);
        let text = format!("{what} from node {from} to node {to} is lost");
        self.record(None, Some(id), said("lost", text, why));
    }

    /// Reports a result of the transport to a core.
    fn report(&mut self, at: usize, f: impl FnOnce(&mut Raft<tenet_raft::MemoryLog>)) {
        self.core(at, f);
        self.recorder.touch(at);
    }

    /// Changes a link. If it is cut, the messages on it are lost.
    pub(super) fn set_link(&mut self, from: usize, to: usize, state: LinkState) {
        if from == to || self.network.links[from][to] == state {
            return;
        }
        self.network.links[from][to] = state;
        let link = Link(from as u64 + 1, to as u64 + 1, state);
        self.recorder.change.links.push(link);
        if state != LinkState::Cut {
            return;
        }
        let flights = self.network.flights.iter();
        let on_it = flights.filter(|(_, f)| (f.from, f.to) == (from, to));
        let on_it: Vec<_> = on_it.map(|(id, _)| *id).collect();
        for id in on_it {
            if let Some(flight) = self.network.flights.remove(&id) {
                self.recorder.change.gone.push(id);
                self.report_loss(&flight);
            }
        }
    }
}

fn is_snapshot(message: &Message) -> bool {
    message.kind() == Some(MessageType::Snap)
}
