//! Counts how often rare branches were taken.
//!
//! A random run proves little about a branch that it never takes. With the feature `instrumented`
//! each of these is counted, for all members of the process together; without it nothing is.

/// Generates the enum and the list of its variants.
macro_rules! marks {
    ($($(#[$doc:meta])* $name:ident,)+) => {
        /// A rare branch that random runs must take.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Mark {
            $($(#[$doc])* $name,)+
        }

        #[cfg(feature = "instrumented")]
        impl Mark {
            /// All of them.
            pub const ALL: &[Mark] = &[$(Mark::$name),+];
        }
    };
}

marks! {
    /// A pre-election was lost.
    PreElectionLost,
    /// An election was lost.
    ElectionLost,
    /// A vote request was ignored because of an active leader.
    VoteShielded,
    /// A vote was not granted.
    VoteRefused,
    /// A campaign was skipped because a configuration change was not applied yet.
    CampaignAwaitsChange,
    /// A leader of an earlier term was told about the current term.
    EarlierLeaderTold,
    /// A leader stepped down because a quorum did not respond.
    QuorumLost,
    /// A leader stepped down because its disk hung.
    StalledLeader,
    /// A probe was rejected.
    ProbeRefused,
    /// A message sent ahead of acknowledgements was rejected.
    ReplicateRefused,
    /// An outdated rejection arrived.
    OldRefusal,
    /// Entries replaced others.
    EntriesReplaced,
    /// Entries replaced others that were being written.
    WrittenReplaced,
    /// Entries below the commit index arrived.
    OldAppend,
    /// A follower needed compacted entries and got a snapshot.
    SnapshotSent,
    /// A snapshot was not sent because its receiver had not been heard from.
    SnapshotToNobody,
    /// A snapshot replaced the log.
    SnapshotRestored,
    /// An outdated snapshot arrived.
    OldSnapshot,
    /// A snapshot covered only entries that the log already had.
    SnapshotMatches,
    /// Sending a snapshot failed.
    SnapshotFailed,
    /// A follower continued with entries after a snapshot.
    SnapshotCaughtUp,
    /// The window of messages in flight was full.
    WindowFull,
    /// A quorum held entries of an older term only.
    OlderTermWaits,
    /// A configuration change committed entries.
    ChangeCommits,
    /// A change was rejected because another one was pending.
    ChangePending,
    /// A change was rejected because the configuration was joint.
    ChangeInJoint,
    /// Leaving a joint configuration was rejected because there was none.
    ChangeNotJoint,
    /// A joint configuration was left automatically.
    AutoLeave,
    /// A leader was removed.
    LeaderRemoved,
    /// Too much was uncommitted.
    TooMuchUncommitted,
    /// A proposal was rejected because of a leadership transfer.
    RefusedInTransfer,
    /// Leadership was transferred at once.
    TransferAtOnce,
    /// Leadership was transferred after the other member had caught up.
    TransferLater,
    /// A leadership transfer timed out.
    TransferTimedOut,
    /// A read waited for the first commit of the term.
    ReadWaits,
    /// A report of storage from another term arrived.
    OldReport,
    /// Applying paused because too much was being applied.
    ApplyPaused,
}

/// Counts a branch.
#[cfg(not(feature = "instrumented"))]
#[inline(always)]
pub(crate) fn mark(_mark: Mark) {}

#[cfg(feature = "instrumented")]
mod counts {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::Mark;

    static COUNTS: [AtomicU64; Mark::ALL.len()] = [const { AtomicU64::new(0) }; Mark::ALL.len()];

    pub(crate) fn mark(mark: Mark) {
        COUNTS[mark as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// How often each branch was taken since the process started.
    #[must_use]
    pub fn marks() -> Vec<(Mark, u64)> {
        let counts = COUNTS.iter().map(|count| count.load(Ordering::Relaxed));
        Mark::ALL.iter().copied().zip(counts).collect()
    }
}

#[cfg(feature = "instrumented")]
pub(crate) use counts::mark;
#[cfg(feature = "instrumented")]
pub use counts::marks;
