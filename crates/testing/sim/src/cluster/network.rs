//! The network of a simulated cluster: messages in flight, delays and cut links.
//!
//! Invariant: at most `RAFT_WORLD_MESSAGES_MAX` messages are in flight.

use super::Fault;
use crate::sent_state::SentState;
use tenet_base::Rng;
use tenet_base::sizes::RAFT_WORLD_MESSAGES_MAX;
use tenet_proto::raftpb::{Message, MessageType};

/// Longest delay of a message, in steps.
const DELAY_STEPS_MAX: u64 = 4_000;

/// Percentages of messages with a fault.
#[derive(Clone, Copy, Debug)]
pub(super) struct MessageFaults {
    pub(super) lost: u64,
    pub(super) repeated: u64,
    pub(super) delayed: u64,
}

/// A message in flight, with the positions of sender and receiver.
#[derive(Clone, Debug)]
pub(super) struct Envelope {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) message: Message,
    /// The content of a snapshot.
    pub(super) state: Option<SentState>,
}

#[derive(Debug)]
pub(super) struct Network {
    message_faults: MessageFaults,
    ready: Vec<Envelope>,
    late: Vec<(u64, Envelope)>,
    /// `cut[a][b]`: messages from a to b are lost.
    cut: Vec<Vec<bool>>,
}

impl Network {
    pub(super) fn new(members: usize, message_faults: MessageFaults) -> Self {
        Network {
            message_faults,
            ready: Vec::new(),
            late: Vec::new(),
            cut: vec![vec![false; members]; members],
        }
    }

    /// Sends a message. Returns the fault that it was subject to, if any.
    pub(super) fn send(
        &mut self,
        envelope: Envelope,
        now: u64,
        rng: &mut dyn Rng,
    ) -> Option<Fault> {
        let MessageFaults {
            lost,
            repeated,
            delayed,
        } = self.message_faults;
        if self.cut[envelope.from][envelope.to] {
            return Some(Fault::Cut);
        }
        let full = self.ready.len() + self.late.len() >= RAFT_WORLD_MESSAGES_MAX;
        if full || rng.below(100) < lost {
            return Some(Fault::Lost);
        }
        if rng.below(100) < delayed {
            let at = now + 1 + rng.below(DELAY_STEPS_MAX);
            self.late.push((at, envelope));
            return Some(Fault::Delayed);
        }
        // A forwarded proposal is executed each time it arrives, so transports must not repeat it.
        let is_proposal = envelope.message.msg_type == MessageType::Prop as i32;
        let repeats = rng.below(100) < repeated && !is_proposal;
        if repeats {
            self.ready.push(envelope.clone());
        }
        self.ready.push(envelope);
        repeats.then_some(Fault::Repeated)
    }

    /// Takes a random message that arrives now, mostly an old one, so that the cluster makes
    /// progress.
    pub(super) fn take(&mut self, now: u64, rng: &mut dyn Rng) -> Option<Envelope> {
        let due = self.late.extract_if(.., |(at, _)| *at <= now);
        self.ready.extend(due.map(|(_, envelope)| envelope));
        let count = self.ready.len() as u64;
        let window = if rng.below(6) == 0 {
            count
        } else {
            count.min(2)
        };
        (count > 0).then(|| self.ready.remove(rng.below(window) as usize))
    }

    /// When the next delayed message arrives.
    pub(super) fn next_due(&self) -> Option<u64> {
        self.late.iter().map(|(at, _)| *at).min()
    }

    /// Takes all messages in flight.
    pub(super) fn take_all(&mut self) -> Vec<Envelope> {
        let late = self.late.drain(..).map(|(_, envelope)| envelope);
        self.ready.extend(late);
        std::mem::take(&mut self.ready)
    }

    /// Whether the link between two members works in both directions.
    pub(super) fn reach(&self, one: usize, other: usize) -> bool {
        !self.cut[one][other] && !self.cut[other][one]
    }

    /// Cuts the links for which `apart` is true.
    pub(super) fn cut(&mut self, apart: impl Fn(usize, usize) -> bool) {
        for (from, row) in self.cut.iter_mut().enumerate() {
            for (to, cut) in row.iter_mut().enumerate() {
                *cut |= from != to && apart(from, to);
            }
        }
    }

    /// Whether a call from one member to another would get a response.
    pub(super) fn carries(&self, from: usize, to: usize) -> bool {
        !self.cut[from][to] && !self.cut[to][from]
    }

    /// Restores all links.
    pub(super) fn mend(&mut self) {
        self.cut.iter_mut().for_each(|row| row.fill(false));
    }

    /// Ends all faults of messages.
    pub(super) fn behave(&mut self) {
        self.message_faults = MessageFaults {
            lost: 0,
            repeated: 0,
            delayed: 0,
        };
    }
}
