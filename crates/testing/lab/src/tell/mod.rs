//! Describes an event of a consensus core in a sentence, with the rule of Raft behind it.
//!
//! A core does not report reasons. The rule is derived from its input, its output and its state
//! before and after; the numbers in a reason are those that the core has compared. A change of the
//! leader or of the commit index is described first, whatever the input was.

mod election;
mod log;
mod message;

pub(crate) use message::{flight, name};

use tenet_proto::raftpb::{Entry, Message, MessageType};
use tenet_raft::{DiskNews, StepError};

use crate::trace::{Cell, Role, Vitals};
use crate::view::Terms;
use crate::words::{capital, duration, entry_with, nodes};

/// The state of a core before and after one input, and its output.
pub(crate) struct Scene<'a> {
    pub(crate) node: u64,
    pub(crate) before: &'a Vitals,
    pub(crate) after: &'a Vitals,
    /// The terms of its log before the input.
    pub(crate) log: &'a Terms,
    /// The entries of its log after the input.
    pub(crate) cell: &'a dyn Fn(u64) -> Option<Cell>,
    /// The messages that it sends now.
    pub(crate) sends: &'a [Message],
    /// The messages that it will send after the next syncs.
    pub(crate) owes: Vec<&'a Message>,
    /// Confirmed reads, with the index that must be applied first.
    pub(crate) reads: &'a [(u64, u64)],
}

/// An input of a core.
pub(crate) enum Cause<'a> {
    Tick(Option<DiskNews>),
    Message(&'a Message, Option<StepError>),
    /// Its disk has finished a sync.
    Synced,
    /// Its state machine has applied these entries.
    Applied(&'a [Entry]),
    /// A write of a client.
    Proposed,
    /// A linearizable read of a client.
    Asked,
    /// The user makes its election timer expire.
    Campaign,
    /// A request to transfer leadership to this member.
    Transfer(u64),
    /// A request to change the configuration.
    Change,
}

/// The description of an event: its kind, a sentence and the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Said {
    pub(crate) kind: &'static str,
    pub(crate) text: String,
    pub(crate) why: Option<String>,
}

pub(crate) fn said(kind: &'static str, text: String, why: impl Into<String>) -> Said {
    let why = why.into();
    Said {
        kind,
        text,
        why: (!why.is_empty()).then_some(why),
    }
}

impl Scene<'_> {
    /// Describes the event. Returns `None` for a tick in which nothing happens.
    pub(crate) fn tell(&self, cause: &Cause<'_>) -> Option<Said> {
        if let Some(turn) = self.turning_point(cause) {
            return Some(turn);
        }
        let node = self.node;
        Some(match cause {
            Cause::Tick(news) => return self.tick(*news),
            Cause::Message(message, error) => self.message(message, error.as_ref()),
            Cause::Synced => self.synced(),
            Cause::Applied(entries) => self.applied(entries),
            Cause::Proposed => self.proposed(),
            Cause::Asked => self.asked(),
            Cause::Campaign => self.campaign_wanted(),
            Cause::Transfer(to) => self.transfer(*to),
            Cause::Change => said(
                "config",
                format!("Node {node} appends {}", self.new_entries()),
                "a change of who votes is an entry like any other, and counts once it is applied",
            ),
        })
    }

    /// Describes a change of the leader or of the commit index, if there is one.
    fn turning_point(&self, cause: &Cause<'_>) -> Option<Said> {
        let (before, after) = (self.before, self.after);
        let led = before.role == Role::Leader;
        let leads = after.role == Role::Leader;
        if leads && !led {
            return Some(self.elected(cause));
        }
        if led && !leads {
            return Some(self.steps_down(cause));
        }
        if leads && after.commit > before.commit {
            return Some(self.commits());
        }
        None
    }

    fn tick(&self, news: Option<DiskNews>) -> Option<Said> {
        let node = self.node;
        match news {
            Some(DiskNews::Slow) => {
                let to = self.sent(MessageType::TimeoutNow).map(|message| message.to);
                let text = match to {
                    Some(to) => format!("Node {node} offers leadership to node {to}"),
                    None => format!("Node {node} waits for its disk"),
                };
                let why = "its disk has not answered for an election timeout (1 s)";
                return Some(said("disk", text, why));
            }
            Some(DiskNews::Hangs) => {
                let text = format!("Node {node} gives up on its disk and does not campaign");
                let why = "it has not answered for two election timeouts (2 s)";
                return Some(said("disk", text, why));
            }
            Some(DiskNews::Answers) => {
                let text = format!("Node {node} may campaign again");
                return Some(said("disk", text, "its disk answers"));
            }
            None => {}
        }
        let asks = self.sent(MessageType::PreVote).is_some();
        if asks || self.after.term > self.before.term {
            return Some(self.timed_out());
        }
        let to: Vec<_> = self.sends.iter().map(|message| message.to).collect();
        if self.sent(MessageType::Heartbeat).is_some() {
            let text = format!("Node {node} sends heartbeats to {}", nodes(&to));
            let why = "whoever hears nothing for an election timeout campaigns";
            return Some(said("heartbeat", text, why));
        }
        (!to.is_empty()).then(|| {
            let text = format!("Node {node} writes to {}", nodes(&to));
            said("message", text, "")
        })
    }

    fn asked(&self) -> Said {
        let node = self.node;
        if !self.reads.is_empty() {
            let text = format!("Node {node} may read at once");
            let why = "it is the only voter, so nobody else can lead";
            return said("read", text, why);
        }
        match self.sent(MessageType::ReadIndex) {
            Some(message) => said(
                "read",
                format!("Node {node} asks node {} how far it must be", message.to),
                "only the leader knows everything that is committed",
            ),
            None if self.after.role != Role::Leader => said(
                "read",
                format!("Node {node} cannot read yet"),
                "it knows no leader, so it cannot find out what is committed",
            ),
            None if self.sent(MessageType::Heartbeat).is_some() => self.confirms(),
            None => said(
                "read",
                format!("Node {node} waits with the read"),
                format!(
                    "it leads term {}, but no entry of that term is committed yet: what earlier \
                     leaders committed may be more than it knows",
                    self.after.term
                ),
            ),
        }
    }

    /// Describes the start of a ReadIndex round.
    fn confirms(&self) -> Said {
        said(
            "read",
            format!("Node {} asks the others whether it still leads", self.node),
            "a leader that was replaced would not know, and would answer with what is old",
        )
    }

    fn transfer(&self, to: u64) -> Said {
        let node = self.node;
        let text = match self.sent(MessageType::TimeoutNow) {
            Some(_) => format!("Node {node} asks node {to} to campaign at once"),
            None => format!("Node {node} sends node {to} what it lacks, then hands over"),
        };
        let why = "whoever leads next must have all that is committed; until then no new \
                   entries are taken";
        said("transfer", text, why)
    }

    fn proposed(&self) -> Said {
        let node = self.node;
        match self.sent(MessageType::Prop) {
            Some(message) => said(
                "forward",
                format!("Node {node} passes the write on to node {}", message.to),
                format!("only the leader of term {} appends", self.after.term),
            ),
            None => said(
                "append",
                format!("Node {node} appends {}", self.new_entries()),
                "it goes to the others and to its own disk at the same time",
            ),
        }
    }

    /// Names the entries that were appended.
    fn new_entries(&self) -> String {
        let first = self.log.last() + 1;
        let last = (first..).take_while(|index| (self.cell)(*index).is_some());
        let last = last.last().unwrap_or(first);
        entry_with(first, last, (self.cell)(first).as_ref())
    }

    fn applied(&self, applied: &[Entry]) -> Said {
        let (first, last) = (applied[0].index, applied[applied.len() - 1].index);
        let cell = crate::entry::cell(&applied[0]);
        let what = entry_with(first, last, Some(&cell));
        said(
            "apply",
            format!("Node {} applies {what}", self.node),
            format!("entries up to {} are committed", self.after.commit),
        )
    }

    /// The first message of this kind that is sent now.
    fn sent(&self, kind: MessageType) -> Option<&Message> {
        self.sends.iter().find(|m| m.kind() == Some(kind))
    }

    /// The last message of this kind to `to`, sent now or after the next syncs.
    fn answer(&self, kind: MessageType, to: u64) -> Option<&Message> {
        let all = self.sends.iter().chain(self.owes.iter().copied());
        let mut fit = all.filter(|m| m.kind() == Some(kind) && m.to == to);
        fit.next_back()
    }

    /// The size of a quorum, and the number of voters.
    fn quorum(&self) -> (usize, usize) {
        let voters = self.after.voters.len();
        (voters / 2 + 1, voters)
    }

    /// `2 of 3 voters`, and both configurations during a joint change.
    fn of_voters(&self, who: &[u64]) -> String {
        let among = |voters: &[u64]| {
            let count = who.iter().filter(|id| voters.contains(id)).count();
            format!("{count} of {}", voters.len())
        };
        let now = among(&self.after.voters);
        match &self.after.joint {
            Some(old) => format!("{now} new voters and {} old ones", among(old)),
            None => format!("{now} voters"),
        }
    }

    /// The election timeout that has passed.
    fn silence(&self) -> Option<String> {
        let timer = self.before.timer?;
        Some(duration(timer.due_us - timer.from_us))
    }

    /// `Entry 7 (x = 1) is`, `Entries 5 to 7 are`.
    fn are(&self, first: u64, last: u64) -> String {
        let what = entry_with(first, last, (self.cell)(first).as_ref());
        let verb = if first == last { "is" } else { "are" };
        format!("{} {verb}", capital(&what))
    }
}
