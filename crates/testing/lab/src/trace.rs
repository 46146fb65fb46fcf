//! Trace of a run: its first state and all events after it, in the JSON form that the page reads.
//!
//! Applying the [`Change`] of each event to the first [`State`] gives the state at any time. Times
//! are virtual, in microseconds since the start of the run, and negative before it.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use aws_lc_rs::digest::{SHA256, digest};
use serde::Serialize;

use crate::input::{DiskState, Input, LinkState};

/// The trace of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Trace {
    /// The input of the run.
    pub input: Input,
    /// The end of the run.
    pub end_us: i64,
    /// Why the run ended early, as a sentence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cut_short: Option<String>,
    /// The state at the start.
    pub start: State,
    /// All events after the start, in order.
    pub events: Vec<Event>,
}

/// A serialized trace with its hash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sealed {
    /// The hash of the rest of the trace; equal runs have equal hashes.
    pub hash: String,
    /// The trace, with its hash.
    pub json: Vec<u8>,
}

impl Trace {
    /// Serializes the trace as JSON and adds its hash.
    ///
    /// # Panics
    /// Never: a trace consists of numbers, texts, lists and maps with text keys.
    #[must_use]
    pub fn seal(&self) -> Sealed {
        let rest = serde_json::to_vec(self).expect("a trace has a JSON form");
        let digest = digest(&SHA256, &rest);
        let mut hash = String::new();
        for byte in &digest.as_ref()[..8] {
            let _ = write!(hash, "{byte:02x}");
        }
        let mut json = format!("{{\"hash\":\"{hash}\",").into_bytes();
        json.extend_from_slice(&rest[1..]);
        Sealed { hash, json }
    }
}

/// The state of the cluster at one time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct State {
    /// The members.
    pub nodes: BTreeMap<u64, NodeState>,
    /// The messages in flight.
    pub flights: Vec<Flight>,
    /// The links that are not up.
    pub links: Vec<Link>,
    /// The requests of clients.
    pub clients: Vec<ClientOp>,
    /// The checked properties, each with its violation if there is one.
    pub verdicts: BTreeMap<String, Option<String>>,
}

/// The state of a member, with its log and its keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeState {
    /// The state without log and keys.
    #[serde(flatten)]
    pub vitals: Vitals,
    /// The entries from `first` on.
    pub log: Vec<Cell>,
    /// The applied keys and values.
    pub kv: BTreeMap<String, String>,
}

/// Defines [`Vitals`], and [`VitalsChange`] for the difference between two of them.
macro_rules! vitals {
    ($($(#[$doc:meta])* $name:ident: $type:ty,)+) => {
        /// The state of a member at one time, without its log and its keys.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
        pub struct Vitals {
            $($(#[$doc])* pub $name: $type,)+
        }

        /// The changed fields, and all keys if the member lost applied entries.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
        pub struct VitalsChange {
            $($(#[$doc])* #[serde(skip_serializing_if = "Option::is_none")] pub $name: Option<$type>,)+
            /// Replaces all keys.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub kv: Option<BTreeMap<String, String>>,
        }

        impl Vitals {
            /// The fields that differ in `new`.
            pub(crate) fn change_to(&self, new: &Vitals) -> VitalsChange {
                VitalsChange {
                    $($name: (self.$name != new.$name).then(|| new.$name.clone()),)+
                    kv: None,
                }
            }

            /// All fields, for a member that appears for the first time.
            pub(crate) fn as_change(&self) -> VitalsChange {
                VitalsChange {
                    $($name: Some(self.$name.clone()),)+
                    kv: Some(BTreeMap::new()),
                }
            }

            /// Applies a change.
            pub fn merge(&mut self, change: &VitalsChange) {
                $(if let Some(new) = &change.$name {
                    self.$name = new.clone();
                })+
            }
        }
    };
}

vitals! {
    /// Whether it runs.
    state: Condition,
    /// Its role.
    role: Role,
    /// Its term.
    term: u64,
    /// The member that it voted for in this term, or 0.
    vote: u64,
    /// The leader that it follows, or 0.
    leader: u64,
    /// Its election timer.
    timer: Option<Timer>,
    /// Its commit index.
    commit: u64,
    /// The index of the last applied entry.
    applied: u64,
    /// The index of the last durable entry.
    synced: u64,
    /// The state of its disk.
    disk: DiskState,
    /// The number of appends that are not durable yet.
    writing: u64,
    /// The index of the first entry of its log.
    first: u64,
    /// The index and term before the first entry.
    snapshot: Place,
    /// The progress of each member; only at a leader.
    progress: Option<BTreeMap<u64, Progress>>,
    /// The votes received; only at a candidate.
    votes: Option<BTreeMap<u64, bool>>,
    /// The voters in its configuration.
    voters: Vec<u64>,
    /// The learners in its configuration.
    learners: Vec<u64>,
    /// The voters of the old configuration, while the configuration is joint.
    joint: Option<Vec<u64>>,
}

/// Whether a member runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Condition {
    /// It runs.
    Up,
    /// It does not run. Its state is that of its disk.
    Down,
    /// Its process is paused.
    Paused,
    /// It has never been a member of the cluster.
    #[default]
    Absent,
    /// It was removed permanently.
    Removed,
}

/// The role of a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// A follower, with or without a leader.
    #[default]
    Follower,
    /// A candidate in the pre-vote phase.
    PreCandidate,
    /// A candidate.
    Candidate,
    /// The leader.
    Leader,
    /// A learner.
    Learner,
}

/// A running election timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Timer {
    /// When it started.
    pub from_us: i64,
    /// When it expires.
    pub due_us: i64,
}

/// The index and term of an entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Place {
    /// The index.
    pub index: u64,
    /// The term.
    pub term: u64,
}

/// The replication progress of a member, as the leader knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Progress {
    /// The index of the last entry that is known to be on its disk.
    #[serde(rename = "match")]
    pub matched: u64,
    /// The index of the next entry to send.
    pub next: u64,
    /// How the leader sends entries to it.
    pub state: Sending,
    /// Whether it has responded since the leader's last quorum check.
    pub active: bool,
}

/// How a leader sends entries to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Sending {
    /// One message at a time, to find the last index where the logs agree.
    Probe,
    /// Without waiting for acknowledgements.
    Replicate,
    /// No entries, while a snapshot is sent.
    Snapshot,
}

/// One entry of a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Cell {
    /// The index.
    pub index: u64,
    /// The term.
    pub term: u64,
    /// The kind of the entry.
    pub kind: CellKind,
    /// A readable description of its content.
    pub label: String,
}

/// The kind of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum CellKind {
    /// The empty entry that a leader appends at the start of its term.
    Empty,
    /// A write.
    Write,
    /// A configuration change.
    Config,
}

/// A message in flight.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Flight {
    /// Unique in the run.
    pub id: u64,
    /// The sender.
    pub from: u64,
    /// The receiver.
    pub to: u64,
    /// The kind of message.
    #[serde(rename = "type")]
    pub kind: &'static str,
    /// A short description of its content.
    pub label: String,
    /// When it was sent.
    pub sent_us: i64,
    /// When it arrives or gets lost.
    pub due_us: i64,
    /// Whether it gets lost.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lost: bool,
}

/// A link in one direction: sender, receiver and state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Link(pub u64, pub u64, pub LinkState);

/// A request of a client and its result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClientOp {
    /// Its number, from 1.
    pub id: u64,
    /// The member that got the request.
    pub node: u64,
    /// A readable description of the request.
    pub what: String,
    /// When it was sent.
    pub at_us: i64,
    /// Its outcome.
    pub state: Outcome,
    /// The answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answer: Option<String>,
    /// Whether a read returned an old value.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stale: bool,
    /// When it got its outcome.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub done_us: Option<i64>,
}

/// The outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// It has no answer yet.
    Waiting,
    /// It succeeded.
    Done,
    /// It failed and has no effect.
    Refused,
    /// It may have taken effect, or may do so later.
    Unknown,
}

/// An event of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Event {
    /// When it happened.
    pub at_us: i64,
    /// Its kind.
    pub kind: &'static str,
    /// The member where it happened.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<u64>,
    /// The message that arrived or got lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<u64>,
    /// What happened, as a sentence.
    pub text: String,
    /// The rule of Raft that decided it, with the numbers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The changes of the state.
    pub change: Change,
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = self.at_us / 1_000;
        write!(f, "{:>4}.{:03} s  {}", ms / 1_000, ms % 1_000, self.text)?;
        match &self.why {
            Some(why) => write!(f, ": {why}"),
            None => Ok(()),
        }
    }
}

/// The changes that an event made.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Change {
    /// Changed fields of members.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub nodes: BTreeMap<u64, VitalsChange>,
    /// Changed ends of logs.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub logs: BTreeMap<u64, LogChange>,
    /// Keys and values that members have applied.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub puts: BTreeMap<u64, BTreeMap<String, String>>,
    /// Messages that were sent.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sent: Vec<Flight>,
    /// Messages that are no longer in flight.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub gone: Vec<u64>,
    /// Changed links.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<Link>,
    /// New and changed requests of clients.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<ClientOp>,
    /// Properties that were violated.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub verdicts: BTreeMap<String, Option<String>>,
}

/// The changed end of a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LogChange {
    /// The index of the first changed entry. It and all later entries are removed.
    pub from: u64,
    /// The entries that replace them.
    pub cells: Vec<Cell>,
}
