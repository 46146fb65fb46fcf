//! The simulated network: messages in flight, delayed messages, and partitions.
//!
//! Invariant: at most `RAFT_WORLD_MESSAGES_MAX` messages are in flight; others are dropped, as in
//! any transport.

use tenet_base::sizes::RAFT_WORLD_MESSAGES_MAX;
use tenet_base::{MemberId, Rng};
use tenet_proto::raftpb::{Message, MessageType};

use super::{Fault, MEMBERS_MAX, World};

/// Longest delay of a delayed message, in events. The longer one exceeds an election.
const DELAYS_MAX: [u64; 2] = [100, 2_000];

type Cuts = [[Option<Fault>; MEMBERS_MAX as usize]; MEMBERS_MAX as usize];

/// A message in flight.
#[derive(Clone, Debug)]
pub struct Envelope {
    /// A unique number. The copies of a repeated message have different ones.
    pub number: u64,
    /// The message.
    pub message: Message,
}

#[derive(Debug, Default)]
pub(super) struct Network {
    in_flight: Vec<Envelope>,
    /// Delayed messages with their time of arrival.
    late: Vec<(u64, Envelope)>,
    /// The last number that was assigned.
    count: u64,
    /// The links that are cut, and by which fault.
    cuts: Cuts,
    now: u64,
}

impl Network {
    /// Advances the time by one event. Returns the delayed messages that arrive now, even over a
    /// link that was cut meanwhile.
    pub(super) fn pass(&mut self) -> Vec<Envelope> {
        self.now += 1;
        let now = self.now;
        let due = self.late.extract_if(.., |(at, _)| *at <= now);
        due.map(|(_, envelope)| envelope).collect()
    }

    /// Takes all messages, including delayed ones.
    pub(super) fn take_all(&mut self) -> Vec<Envelope> {
        let late = self.late.drain(..).map(|(_, envelope)| envelope);
        self.in_flight.extend(late);
        std::mem::take(&mut self.in_flight)
    }

    /// Takes a random message, mostly one of the oldest, so that the cluster makes progress. Also
    /// returns whether it overtakes an older one of the same link.
    pub(super) fn take_any(&mut self, rng: &mut impl Rng) -> Option<(Envelope, bool)> {
        let count = self.in_flight.len() as u64;
        if count == 0 {
            return None;
        }
        let window = match rng.below(5) {
            0 => count,
            _ => count.min(3),
        };
        let at = rng.below(window) as usize;
        let envelope = self.in_flight.remove(at);
        let link = |l: &Envelope| (l.message.from, l.message.to);
        let mut older = self.in_flight[..at].iter();
        let overtakes = older.any(|old| link(old) == link(&envelope));
        Some((envelope, overtakes))
    }

    /// Takes the oldest message between two members, in either direction.
    pub(super) fn take_between(&mut self, one: u64, other: u64) -> Option<Envelope> {
        let link = |l: &Envelope| (l.message.from, l.message.to);
        let between = |l: &Envelope| link(l) == (one, other) || link(l) == (other, one);
        let at = self.in_flight.iter().position(between)?;
        Some(self.in_flight.remove(at))
    }

    /// Whether a message can be delivered now.
    pub(super) fn has_messages(&self) -> bool {
        !self.in_flight.is_empty()
    }

    /// All messages, with delayed ones at the end.
    pub(super) fn envelopes(&self) -> impl Iterator<Item = &Envelope> {
        let late = self.late.iter().map(|(_, envelope)| envelope);
        self.in_flight.iter().chain(late)
    }

    /// The number of the latest envelope.
    pub(super) fn last_number(&self) -> u64 {
        self.count
    }

    fn envelope(&mut self, message: Message) -> Envelope {
        self.count += 1;
        Envelope {
            number: self.count,
            message,
        }
    }

    fn put(&mut self, message: Message) {
        let envelope = self.envelope(message);
        self.in_flight.push(envelope);
    }

    fn put_late(&mut self, message: Message, events: u64) {
        let envelope = self.envelope(message);
        self.late.push((self.now + events, envelope));
    }

    fn is_full(&self) -> bool {
        self.in_flight.len() + self.late.len() >= RAFT_WORLD_MESSAGES_MAX
    }

    pub(super) fn cut(&mut self, from: usize, to: usize, why: Fault) {
        self.cuts[from][to] = Some(why);
    }

    /// Restores all links.
    pub(super) fn mend(&mut self) {
        self.cuts = Cuts::default();
    }

    pub(super) fn cut_between(&self, from: u64, to: u64) -> Option<Fault> {
        self.cuts[from as usize - 1][to as usize - 1]
    }
}

impl World {
    pub(super) fn send(&mut self, messages: Vec<Message>) {
        if let Some(event) = self.events.as_mut().and_then(|events| events.last_mut()) {
            event.sends.extend_from_slice(&messages);
        }
        for message in messages {
            self.trace.message("send", &message);
            if self.percent(self.settings.loss_percent) || self.network.is_full() {
                self.count(Fault::Lost);
                self.lose(message);
                continue;
            }
            if self.percent(self.settings.repeat_percent) {
                self.count(Fault::Repeated);
                self.network.put(message.clone());
            }
            if self.percent(self.settings.delay_percent) {
                self.count(Fault::Delayed);
                let most = DELAYS_MAX[self.rng.below(2) as usize];
                let events = 1 + self.rng.below(most);
                self.network.put_late(message, events);
            } else {
                self.network.put(message);
            }
        }
    }

    pub(super) fn lose(&mut self, message: Message) {
        self.snapshot_sent(&message, false);
    }

    /// Reports the result of sending a snapshot to the leader, as a transport has to.
    pub(super) fn snapshot_sent(&mut self, message: &Message, ok: bool) {
        if message.msg_type == MessageType::Snap as i32 {
            let from = message.from as usize - 1;
            // Not through `with`: the sender may be in the middle of its own step.
            if let Some(raft) = &mut self.group.members[from].raft {
                raft.report_snapshot(MemberId(message.to), ok);
            }
        }
    }
}
