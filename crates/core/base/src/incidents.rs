//! Known bugs of whole clusters, mostly from other implementations, which can be enabled one at a
//! time. A simulator that does not find them cannot be trusted to find unknown ones.
//!
//! They exist only with the feature `instrumented`, which does not compile without debug assertions
//! and so is in no release. Each is one condition at the place where the bug was, or would be,
//! made; without the feature that condition is the constant `false`. The numbers in the list are
//! those of etcd's issues.

/// A known bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Incident {
    /// The applied index on disk is older than the data next to it, so a start applies an entry
    /// twice (13514, 13654, 13766).
    AppliedApart,
    /// A restart takes the revision from the live keys, so it goes back after deletions (17780).
    RevisionOfKeys,
    /// A snapshot names a later index than that of its data.
    SnapshotAhead,
    /// Watches do not get the events that a snapshot has brought (15271).
    WatchesPassedOver,
    /// A watch that catches up misses the deletions in the revision of a compaction (19179).
    DeletionsLeftOut,
    /// A progress response says that all watches of a stream are up to date while some are still
    /// catching up (15220).
    ProgressAhead,
    /// Entries are acknowledged before they are synced (14370).
    AcknowledgedUnsynced,
    /// A new file name of the WAL is not synced (6368).
    NamesUnsynced,
    /// A read joins a ReadIndex request that was sent before the read began (741).
    ReadJoinsLate,
    /// A read runs before the entries that were committed when it began are applied.
    ReadBeforeApplied,
    /// A forwarded write is sent twice (a bug of an etcd client, found by Jepsen).
    SentTwice,
    /// After a failed sync, a start trusts the data in the system's cache (PostgreSQL, 2018).
    FailedSyncTrusted,
    /// A member takes a value from a peer without comparing it with its own checksum.
    FetchUnproven,
    /// A member with a damaged log starts over with its old id.
    RejoinKeepsId,
    /// A member does not compare its log with what its peers know that it has acknowledged.
    RollbackUnnoticed,
    /// A member is removed before its successor is added, so that a crash in between looks like a
    /// removal by an operator (bitnami/charts 1640).
    RemovedFirst,
    /// Runs of an archive are deleted before the run that replaces them was read back.
    MergeUnproven,
}

#[cfg(feature = "instrumented")]
mod switch {
    use super::Incident;
    use std::cell::Cell;

    impl Incident {
        /// All known bugs.
        pub const ALL: [Incident; 17] = [
            Incident::AppliedApart,
            Incident::RevisionOfKeys,
            Incident::SnapshotAhead,
            Incident::WatchesPassedOver,
            Incident::DeletionsLeftOut,
            Incident::ProgressAhead,
            Incident::AcknowledgedUnsynced,
            Incident::NamesUnsynced,
            Incident::ReadJoinsLate,
            Incident::ReadBeforeApplied,
            Incident::SentTwice,
            Incident::FailedSyncTrusted,
            Incident::FetchUnproven,
            Incident::RejoinKeepsId,
            Incident::RollbackUnnoticed,
            Incident::RemovedFirst,
            Incident::MergeUnproven,
        ];
    }

    thread_local! {
        static PLANTED: Cell<Option<Incident>> = const { Cell::new(None) };
    }

    /// Enables a bug in everything that this thread runs, in place of the previous one.
    pub fn plant(incident: Option<Incident>) {
        PLANTED.set(incident);
    }

    /// Whether a bug is enabled.
    #[must_use]
    pub fn planted(incident: Incident) -> bool {
        PLANTED.get() == Some(incident)
    }
}

#[cfg(feature = "instrumented")]
pub use switch::{plant, planted};

/// Whether a bug is enabled.
#[cfg(not(feature = "instrumented"))]
#[inline(always)]
#[must_use]
pub const fn planted(_incident: Incident) -> bool {
    false
}
