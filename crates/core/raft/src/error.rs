//! The errors of the core.
//!
//! Bad input from outside (a message, a proposal, settings, a stored log) is an error, never a
//! panic. Panics are for violated invariants of the core itself or of its driver.

use tenet_base::{Index, MemberId, Term};
use thiserror::Error;

/// Why a core cannot be created from the given settings and log.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ConfigError {
    /// Zero and the two highest ids are reserved: for no member, the log and the state machine.
    #[error("member id {0} is reserved: give the member another id")]
    ReservedId(MemberId),
    /// The election timeout must be longer than the heartbeat interval.
    #[error(
        "election timeout of {election} ticks with a heartbeat every {heartbeat}: the heartbeat \
         must be at least 1 tick and the election timeout longer than it"
    )]
    Ticks {
        /// Ticks of the election timeout.
        election: u32,
        /// Ticks between heartbeats.
        heartbeat: u32,
    },
    /// Without messages in flight nothing could be replicated.
    #[error("no append message may be in flight: allow at least 1")]
    NoInflight,
    /// Without bytes to return nothing could be applied.
    #[error("no bytes of committed entries may be handed out: allow at least 1")]
    NoCommittedBytes,
    /// The limit on bytes in flight is below the size of one full message.
    #[error("{inflight} bytes in flight allow less than one message of {message} bytes")]
    InflightBytes {
        /// The bound on bytes in flight.
        inflight: u64,
        /// The bound on one message.
        message: u64,
    },
    /// The stored commit index is not in the stored log.
    #[error(
        "the stored commit index {commit} is outside of the stored log, which covers {first} to \
         {last}: entries were lost, or the log and the state are of different members"
    )]
    CommitOutsideLog {
        /// The stored commit index.
        commit: Index,
        /// The index before the first entry.
        first: Index,
        /// The index of the last entry.
        last: Index,
    },
    /// The state machine is ahead of the commit index, or behind the start of the log.
    #[error(
        "the state machine has applied up to {applied}, but the log holds {first} to {commit} as \
         committed: they do not belong together"
    )]
    AppliedOutsideLog {
        /// The index that the state machine has applied.
        applied: Index,
        /// The index before the first entry of the log.
        first: Index,
        /// The commit index.
        commit: Index,
    },
    /// The stored configuration is invalid.
    #[error("the stored configuration is not valid: {0}")]
    ConfState(#[from] ConfChangeError),
}

/// Why a message was rejected. The sender or the network is at fault; nothing has changed here.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum StepError {
    /// The message type is unknown to this version.
    #[error("message type {0} is unknown here: the sender is of a newer version")]
    UnknownType(i32),
    /// Messages of this type are never sent between members.
    #[error("message type {0:?} is local and cannot come from member {1}")]
    Local(tenet_proto::raftpb::MessageType, MemberId),
    /// The message is for another member.
    #[error("message for member {to} reached member {id}")]
    Misdirected {
        /// The intended receiver.
        to: MemberId,
        /// This member.
        id: MemberId,
    },
    /// The message has no sender, or names this member as its sender.
    #[error("message type {0:?} cannot have member {1} as its sender")]
    BadSender(tenet_proto::raftpb::MessageType, MemberId),
    /// A response from a member that is not in the configuration.
    #[error("response of member {0}, which is not in the configuration")]
    UnknownPeer(MemberId),
    /// The message has no term although it needs one, or a term that no cluster can reach.
    #[error("message type {kind:?} with the impossible term {term}")]
    ImpossibleTerm {
        /// Its type.
        kind: tenet_proto::raftpb::MessageType,
        /// Its term.
        term: Term,
    },
    /// The message has an index that cannot exist.
    #[error("message type {kind:?} from member {from} with the impossible index {index} ({why})")]
    ImpossibleIndex {
        /// Its type.
        kind: tenet_proto::raftpb::MessageType,
        /// Its sender.
        from: MemberId,
        /// The index.
        index: Index,
        /// Why it is impossible.
        why: &'static str,
    },
    /// The contents of the message are inconsistent.
    #[error("malformed message of type {kind:?} from member {from}: {why}")]
    Malformed {
        /// Its type.
        kind: tenet_proto::raftpb::MessageType,
        /// Its sender.
        from: MemberId,
        /// What is wrong.
        why: &'static str,
    },
    /// The leader believes that this member has entries which it lacks.
    #[error(
        "member {from} leads term {term} and says that index {commit} is committed and held here, \
         but the log here ends at {last}: acknowledged entries were lost (a wiped or restored \
         disk?); remove this member and add it anew"
    )]
    LostEntries {
        /// The leader.
        from: MemberId,
        /// Its term.
        term: Term,
        /// The index that the leader says is committed.
        commit: Index,
        /// The last index here.
        last: Index,
    },
    /// A leader tries to replace entries that are committed here.
    #[error(
        "member {from} leads term {term} and sends another entry for index {index}, but entries up \
         to {committed} are committed here: the two are not of one cluster, or one lost entries"
    )]
    ForkedLog {
        /// The leader.
        from: MemberId,
        /// Its term.
        term: Term,
        /// The first index with another entry.
        index: Index,
        /// The commit index here.
        committed: Index,
    },
    /// Another member claims to lead the term that this member leads.
    #[error("member {from} claims to lead term {term}, which is led by this member")]
    SecondLeader {
        /// The other member.
        from: MemberId,
        /// The term.
        term: Term,
    },
    /// A snapshot with an invalid configuration.
    #[error("snapshot from member {from} with an invalid configuration: {why}")]
    SnapshotConfState {
        /// Its sender.
        from: MemberId,
        /// The rule that it breaks.
        why: ConfChangeError,
    },
    /// A forwarded proposal was rejected.
    #[error(transparent)]
    Proposal(#[from] ProposeError),
}

/// Why a proposal was rejected. It can be safely proposed again, except where noted.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ProposeError {
    /// There is no leader.
    #[error("no leader in term {0}: try again when one is elected")]
    NoLeader(Term),
    /// This member is a follower and may not forward proposals.
    #[error("member {0} leads and proposals are not forwarded to it")]
    ForwardingDisabled(MemberId),
    /// This leader is transferring its leadership.
    #[error("leadership is being handed to member {0}: try again in a moment")]
    Transferring(MemberId),
    /// This leader was removed from the configuration.
    #[error("this member leads, but has been removed from the configuration")]
    Removed,
    /// Too much data is waiting to be committed.
    #[error(
        "{uncommitted} bytes are uncommitted and {proposed} more would exceed the limit of {limit}: \
         try again when a quorum has caught up"
    )]
    TooMuchUncommitted {
        /// Uncommitted bytes.
        uncommitted: u64,
        /// Bytes of the proposal.
        proposed: u64,
        /// The limit.
        limit: u64,
    },
    /// The proposal has no entries.
    #[error("a proposal needs at least one entry")]
    Empty,
    /// An entry has a type that members do not propose.
    #[error("entry type {0} is unknown here")]
    UnknownEntryType(i32),
    /// The configuration change cannot be decoded.
    #[error("the configuration change cannot be decoded")]
    UndecodableConfChange,
    /// The leader does not accept the configuration change now. As in etcd, it has appended an
    /// empty entry instead, so that the indexes in a batch stay the same.
    #[error("configuration change refused: {0}")]
    ConfChangeRefused(ConfChangeRefusal),
}

/// Why a leader replaces a proposed configuration change with an empty entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum ConfChangeRefusal {
    /// Only one change at a time: an earlier one may not be applied yet.
    #[error(
        "a change at or before index {pending} may not be applied yet (applied up to {applied})"
    )]
    Pending {
        /// The highest index that the earlier change can have.
        pending: Index,
        /// The applied index.
        applied: Index,
    },
    /// A joint configuration must be left first.
    #[error("the configuration is joint and must be left first")]
    Joint,
    /// There is no joint configuration to leave.
    #[error("the configuration is not joint, so there is nothing to leave")]
    NotJoint,
}

/// Which rule a configuration or a change of it breaks.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ConfChangeError {
    /// A joint configuration cannot be made joint again.
    #[error("config is already joint")]
    AlreadyJoint,
    /// There are no voters for the outgoing half.
    #[error("can't make a zero-voter config joint")]
    NoVoters,
    /// The configuration is not joint.
    #[error("can't leave a non-joint config")]
    NotJoint,
    /// Simple changes are not possible in a joint configuration.
    #[error("can't apply simple config change in joint config")]
    SimpleInJoint,
    /// Changing more than one voter needs a joint configuration.
    #[error("more than one voter changed without entering joint config")]
    TooManyVoters,
    /// No voter would be left.
    #[error("removed all voters")]
    RemovedAllVoters,
    /// The type of change is unknown to this version.
    #[error("unexpected conf type {0}")]
    UnknownType(i32),
    /// The type of transition is unknown to this version.
    #[error("unexpected transition {0}")]
    UnknownTransition(i32),
    /// No series of changes leads to this configuration.
    #[error("the configuration state {given} is not reachable, the nearest is {reached}")]
    Unreachable {
        /// The given configuration.
        given: String,
        /// The configuration that its members lead to.
        reached: String,
    },
}

/// Why the first entries cannot be created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum BootstrapError {
    /// There are no members.
    #[error("a cluster needs at least one member")]
    NoMembers,
    /// The log is not empty.
    #[error("the log is not empty (its last index is {0}): only a new member is bootstrapped")]
    NotEmpty(Index),
}

/// Why the stored log cannot return something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum LogError {
    /// The entries were compacted; a snapshot covers them.
    #[error("compacted")]
    Compacted,
    /// Not in memory at the moment; the core asks again later.
    #[error("unavailable at the moment")]
    Unavailable,
    /// The snapshot is older than the stored one.
    #[error("the snapshot at {given} is older than the stored one at {stored}")]
    OldSnapshot {
        /// The index of the given snapshot.
        given: Index,
        /// The index of the stored one.
        stored: Index,
    },
}
