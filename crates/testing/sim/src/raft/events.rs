//! The events of each step, recorded for the lab.

use tenet_proto::raftpb::{Entry, Message};
use tenet_raft::StepError;

use super::{Envelope, Group, World};

/// An event at one member, and the messages that it has sent in response.
#[derive(Clone, Debug)]
pub struct SimEvent {
    /// The position of the member in the group.
    pub at: usize,
    /// The kind of the event.
    pub what: EventKind,
    /// The messages that the member has sent, whether they arrive or not.
    pub sends: Vec<Message>,
}

/// The kind of an event.
#[derive(Clone, Debug)]
pub enum EventKind {
    /// A tick.
    Tick,
    /// A message arrives, with the error if it is rejected.
    Message(Envelope, Option<StepError>),
    /// Appends are durable.
    Synced,
    /// Entries are applied.
    Applied(Vec<Entry>),
    /// The member has to campaign.
    Campaign,
    /// Data is proposed.
    Proposed,
    /// A read is requested.
    Asked,
    /// A configuration change is proposed.
    Change,
    /// The member crashes.
    Crash,
    /// The member starts.
    Start,
    /// Another event, described in a few words.
    Other(&'static str),
}

impl World {
    /// Records the events of each step from now on.
    pub fn watch(&mut self) {
        self.events = Some(Vec::new());
    }

    /// Takes the events since the last call.
    pub fn events(&mut self) -> Vec<SimEvent> {
        self.events.as_mut().map_or_else(Vec::new, std::mem::take)
    }

    /// Number of steps so far.
    #[must_use]
    pub fn steps(&self) -> u64 {
        self.steps
    }

    /// The members.
    #[must_use]
    pub fn group(&self) -> &Group {
        &self.group
    }

    /// The messages in flight.
    pub fn envelopes(&self) -> impl Iterator<Item = &Envelope> {
        self.network.envelopes()
    }

    /// Whether the link from the first to the second member is cut.
    #[must_use]
    pub fn is_cut(&self, (from, to): (u64, u64)) -> bool {
        self.network.cut_between(from, to).is_some()
    }

    /// Records an event.
    pub(super) fn record_event(&mut self, at: usize, what: EventKind) {
        if let Some(events) = &mut self.events {
            events.push(SimEvent {
                at,
                what,
                sends: Vec::new(),
            });
        }
    }
}
