//! The inputs and outputs of the consensus actor.
//!
//! They are plain data. The caller delivers the outputs to the other actors in the order in which
//! they were produced.

use crate::progress::Permit;
use crate::proposal::{Change, Local, Proposal};
use crate::waiter::Outcome;
use bytes::Bytes;
use tenet_base::{Index, LeaseId, MemberId, Term};
use tenet_proto::ApiError;
use tenet_proto::raftpb::{ConfChangeV2, ConfState, Entry, HardState, Message};
use tenet_state::State;
use tenet_wal::Position;

/// An input of the consensus actor.
#[derive(Debug)]
pub enum Input<W> {
    /// Proposes a write.
    Propose(Proposal<W>),
    /// Proposes a write of the member itself, without a waiter.
    ProposeOwn(Bytes),
    /// Proposes writes of the member itself if it leads this term; else they are dropped.
    ProposeInTerm {
        /// The term.
        term: Term,
        /// The encoded requests.
        data: Vec<Bytes>,
    },
    /// Proposes a configuration change.
    ProposeChange(Box<Change<W>>),
    /// Transfers leadership.
    TransferLeader {
        /// The new leader; `None` for the best candidate.
        to: Option<MemberId>,
        /// Completed when that member leads.
        waiter: W,
    },
    /// Asks the leader how far the log of each member matches its own.
    Matched(W),
    /// Asks how far the log goes, and what this member knows of the others' logs.
    Standing(W),
    /// Asks for a ReadIndex round. The waiter is completed when the read may run.
    Read(W),
    /// The same for renewals, which need only the grants and revokes of their leases to be applied.
    ReadLeases {
        /// The leases.
        leases: Vec<LeaseId>,
        /// The follower that has forwarded them.
        witness: Option<Witness>,
        /// Completed when the lessor may renew them.
        waiter: W,
    },
    /// One heartbeat interval has passed.
    Tick,
    /// The time in microseconds on a monotonic clock.
    Time(u64),
    /// Skips this many heartbeat intervals of the wait for the first election.
    Advance(u32),
    /// The member may vote and acknowledge entries from now on (see [`crate::newcomer`]).
    TakePart,
    /// A message from a peer.
    Peer(Box<Message>),
    /// A snapshot from a peer, with its state.
    Snapshot {
        /// The message of the peer's core.
        message: Box<Message>,
        /// The state at the index of the snapshot.
        state: Box<State>,
    },
    /// A message to this member could not be delivered.
    Unreachable(MemberId),
    /// The process of this member is gone: it has closed its connections, and refuses new ones.
    Gone(MemberId),
    /// The result of sending a snapshot.
    SnapshotSent {
        /// The receiver.
        to: MemberId,
        /// Whether it has arrived.
        ok: bool,
    },
    /// The snapshot that is being installed is durable in the store.
    Stored(Position),
    /// The state machine was replaced by that of the snapshot at this index.
    Installed(Index),
    /// The log writer has made this many more appends durable.
    Appended(usize),
    /// The applier has applied and published everything up to here.
    Applied(Index),
    /// The applier has applied this configuration change.
    ConfChanged(ConfChangeV2),
    /// The applier cannot apply the next entry: another member should lead.
    Stuck,
    /// The applier goes on after that.
    Unstuck,
    /// The progress of the keeper, for back-pressure.
    Job(JobNews),
    /// The member stops: fail all waiters.
    Stop,
}

/// The progress of a job of the keeper.
#[derive(Clone, Copy, Debug)]
pub enum JobNews {
    /// The applier has given the keeper a job.
    Begun,
    /// It has read or written more bytes.
    Moved {
        /// The bytes of the last step.
        bytes: u64,
        /// Whether it is a flush.
        is_flush: bool,
    },
    /// It has ended.
    Ended {
        /// Whether it has made everything durable that was applied when it began.
        has_flushed: bool,
    },
}

/// A follower, and its term at a moment after a client had sent a request.
///
/// If the leader of that term has not left it either, and the two are a quorum, no later leader was elected
/// before the request. That is all that a round of heartbeats would show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Witness {
    /// The follower.
    pub member: MemberId,
    /// Its term.
    pub term: Term,
}

/// Committed entries for the applier.
#[derive(Debug)]
pub struct Committed<W> {
    /// The entries, in index order.
    pub entries: Vec<Entry>,
    /// For each entry its local proposal, if it was proposed on this member.
    pub(crate) locals: Vec<Option<Local<W>>>,
}

/// A proposal whose entry is recognized by the id of the request: one that was forwarded to the
/// leader, or a configuration change.
#[derive(Debug)]
pub struct Awaited<W> {
    /// The id of the request, which is also in the entry.
    pub(crate) id: u64,
    pub(crate) waiter: W,
    /// Held until the waiter is completed.
    pub(crate) permit: Option<Permit>,
}

impl<W> From<Proposal<W>> for Awaited<W> {
    fn from(proposal: Proposal<W>) -> Self {
        let Proposal { prepared, waiter } = proposal;
        let header = prepared.request.header.as_ref();
        Awaited {
            id: header.map_or(0, |header| header.id),
            waiter,
            permit: Some(prepared.permit),
        }
    }
}

/// The outputs of the consensus actor.
#[derive(Debug)]
pub struct Outputs<W> {
    /// For the log writer, in order.
    pub appends: Vec<LogAppend>,
    /// For the applier: the leader of this term replaces one that has failed.
    pub stranded_before: Option<Term>,
    /// Whether the process of that one is gone.
    pub is_leader_gone: bool,
    /// The leader has shown that this member has lost entries which it had acknowledged; the text says
    /// how. The member takes no more part, and has to rejoin.
    pub forgot: Option<String>,
    /// For the applier, to be delivered before `messages` are sent.
    pub awaited: Vec<Awaited<W>>,
    /// For the applier, in order.
    pub committed: Vec<Committed<W>>,
    /// For the applier: the state of a snapshot, to be made durable.
    pub install: Option<Box<State>>,
    /// For the applier: the index of that snapshot once it is in the log; its state can be used
    /// now.
    pub switch: Option<Index>,
    /// For the applier: the configuration after each change that it has applied.
    pub conf_states: Vec<ConfState>,
    /// For the applier: reads that may run once this index is applied.
    pub reads: Vec<(Index, Vec<W>)>,
    /// For the peers.
    pub messages: Vec<Message>,
    /// Snapshots for peers, without the state. The transport adds it and sets its metadata.
    pub snapshots: Vec<Message>,
    /// Waiters to be completed, with their results.
    pub answers: Vec<(W, Result<Outcome, ApiError>)>,
    /// The number of writes and appends that were delayed for the store.
    pub delayed: u64,
    /// Events for the operator's log.
    pub notices: Vec<Notice>,
    /// The process must exit; the text says why.
    pub fatal: Option<String>,
}

impl<W> Default for Outputs<W> {
    fn default() -> Self {
        Outputs {
            appends: Vec::new(),
            stranded_before: None,
            is_leader_gone: false,
            forgot: None,
            awaited: Vec::new(),
            committed: Vec::new(),
            conf_states: Vec::new(),
            install: None,
            switch: None,
            reads: Vec::new(),
            messages: Vec::new(),
            snapshots: Vec::new(),
            answers: Vec::new(),
            delayed: 0,
            notices: Vec::new(),
            fatal: None,
        }
    }
}

/// Entries and a hard state for the log writer. Appends become durable in order.
#[derive(Debug)]
pub struct LogAppend {
    /// A snapshot after which the log continues. The store has it already.
    pub position: Option<Position>,
    /// Term, vote and commit index as of this append.
    pub hard_state: HardState,
    /// The entries. They replace everything in the log from the index of the first one on.
    pub entries: Vec<Entry>,
}

/// An event for the operator's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// This member became leader of a term.
    BecameLeader(Term),
    /// Another member is known to lead a term.
    FollowsLeader(MemberId, Term),
    /// No leader is known in a term.
    LostLeader(Term),
    /// The process of the leader is gone, so an election begins at once.
    LeaderGone(MemberId),
    /// A message was rejected; the text says why.
    RefusedMessage(String),
    /// A WAL write has taken longer than an election timeout. A leader tries to transfer leadership,
    /// unless the others are no faster.
    DiskSlow {
        /// Ticks since the write began.
        ticks: u64,
    },
    /// A WAL write has taken longer than two election timeouts: this member does not lead until it
    /// completes.
    DiskHangs {
        /// Ticks since the write began.
        ticks: u64,
    },
    /// WAL writes complete in time again.
    DiskAnswers,
    /// The entries that a follower needs after its snapshot are too many to be kept.
    TooFarBehind(MemberId),
    /// So many entries wait for the applier that this member takes no more from its peers.
    ApplierFarBehind,
    /// The store is so far behind the log that writes are delayed.
    StoreFarBehind {
        /// The bytes of entries that are not flushed.
        unflushed_bytes: u64,
    },
    /// A ReadIndex round was not confirmed in time and is sent again.
    ReadIndexRetried,
}
