//! Known bugs of other implementations, which can be enabled one at a time to check that the tests
//! find them.
//!
//! They exist only with the feature `instrumented`, which does not compile without debug
//! assertions, so no release has them. Each is one condition at the place of the original mistake,
//! or where it would be made. Without the feature that condition is a constant `false`.

/// A bug in the core.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KnownBug {
    /// The vote is not stored: after a crash the member votes again (Raft 5.2).
    VoteForgotten,
    /// Votes are granted without comparing the candidate's log (Raft 5.4.1).
    VoteForShorterLog,
    /// Pre-votes count as votes (thesis 9.6).
    PreVoteCounted,
    /// Entries of an older term are committed by counting replicas (Raft figure 8).
    OlderTermCommitted,
    /// Entries are appended without checking the entry before them (Raft 5.3).
    UnmatchedAppend,
    /// A new leader truncates its log to the commit index (Raft 5.4).
    LeaderTruncates,
    /// Heartbeats carry the leader's commit index to followers that may hold other entries there.
    HeartbeatCommit,
    /// Only the incoming half of a joint configuration decides (thesis 4.3).
    IncomingDecides,
    /// A removed leader still counts itself (thesis 4.2.2).
    RemovedLeaderCounts,
    /// Learners count for the quorum (thesis 4.2.1).
    LearnerCounted,
    /// A second configuration change is accepted before the first is applied (thesis 4.1).
    SecondChange,
    /// Reads are served before the first commit of the term (thesis 6.4; etcd issue 741 and
    /// others).
    EarlyRead,
    /// The numbers of reads restart when all are served, so old echoes confirm a new read (etcd
    /// issue 20418).
    ReusedReadIds,
    /// Reports of asynchronous storage count even if the entries were replaced since (the ABA
    /// problem that a comment in etcd's core describes).
    AppendAba,
    /// A lost snapshot is never sent again.
    SnapshotFailureIgnored,
}

#[cfg(feature = "instrumented")]
impl KnownBug {
    /// All known bugs.
    pub const ALL: [KnownBug; 15] = [
        KnownBug::VoteForgotten,
        KnownBug::VoteForShorterLog,
        KnownBug::PreVoteCounted,
        KnownBug::OlderTermCommitted,
        KnownBug::UnmatchedAppend,
        KnownBug::LeaderTruncates,
        KnownBug::HeartbeatCommit,
        KnownBug::IncomingDecides,
        KnownBug::RemovedLeaderCounts,
        KnownBug::LearnerCounted,
        KnownBug::SecondChange,
        KnownBug::EarlyRead,
        KnownBug::ReusedReadIds,
        KnownBug::AppendAba,
        KnownBug::SnapshotFailureIgnored,
    ];
}
