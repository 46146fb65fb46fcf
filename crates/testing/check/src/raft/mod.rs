//! Checkers of Raft's safety properties, and the logs that they compare.
//!
//! An entry is identified by its index, its term and its [`Chain`], a hash of all entries up to and
//! including it. Two logs with the same chain at an index have the same entries up to there, so a
//! property of whole logs is checked at one index.
//!
//! The properties are those of figure 3 of the Raft paper (Ongaro and Ousterhout 2014), of Ongaro's
//! thesis for configurations and reads, and of `etcdraft.tla` (the names that end in `Inv`).

mod commit;
mod configuration;
mod election;
mod log;
mod read;

use tenet_base::MemberId;
use tenet_proto::raftpb::Entry;
use thiserror::Error;

pub use commit::{Commits, Durable, Voters, counted};
pub use configuration::OneChange;
pub use election::Elections;
pub use log::{Log, Logs};
pub use read::Reads;

/// A property that every run must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    /// A term has at most one leader (Raft figure 3; `ElectionSafetyInv`).
    ElectionSafety,
    /// A leader never replaces or removes entries of its own log (Raft figure 3).
    LeaderAppendOnly,
    /// Logs with an entry of the same index and term are the same up to there (Raft figure 3;
    /// `LogMatchingInv`).
    LogMatching,
    /// Leaders of later terms have every committed entry (Raft figure 3;
    /// `LeaderCompletenessInv`).
    LeaderCompleteness,
    /// Members apply the same entries in the same order, and only committed ones (Raft figure 3).
    StateMachineSafety,
    /// A committed entry is on the disks of a quorum, of both halves of a joint configuration
    /// (Raft 5.3, thesis 4.3; `CommittedIsDurableInv`).
    CommittedIsDurable,
    /// A leader counts replicas only for entries of its own term, which commit the earlier ones
    /// with them (Raft 5.4.2 and figure 8; the condition in `AdvanceCommitIndex`).
    CommitInOwnTerm,
    /// A log holds at most one change of the configuration that is not committed (thesis 4.1).
    OneConfigurationChange,
    /// A read sees everything that was acknowledged before it began (thesis 6.4).
    ReadLinearizability,
    /// After the faults end, a leader is elected and commits (Raft 5.6, thesis 9).
    Progress,
}

/// A violation of a property.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{property:?}: {what}")]
pub struct Violation {
    /// The violated property.
    pub property: Property,
    /// What happened, with the numbers.
    pub what: String,
}

impl Violation {
    /// `what` violates `property`.
    #[must_use]
    pub fn new(property: Property, what: String) -> Self {
        Violation { property, what }
    }
}

/// The result of a check.
pub type Verdict = Result<(), Violation>;

/// Returns a violation of `property` unless `holds`.
fn require(holds: bool, property: Property, what: impl FnOnce() -> String) -> Verdict {
    match holds {
        true => Ok(()),
        false => Err(Violation::new(property, what())),
    }
}

/// A hash of all entries up to and including one. It also serves as the state of a simulated state
/// machine, since it depends on every applied entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Chain(pub u64);

impl Chain {
    /// The chain after `entry`.
    #[must_use]
    pub fn then(self, entry: &Entry) -> Chain {
        let place = entry.index.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ entry.entry_type as u64;
        let mut hash = self.0 ^ place;
        for byte in &entry.data {
            // FNV-1a.
            hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
        Chain(hash.rotate_left(31) ^ entry.term)
    }
}

/// Names a member in messages.
fn by(id: MemberId) -> String {
    format!("member {id}")
}
