//! Shared atomic counters and flags of a running member: term, leader, indexes, proposals in
//! flight.
//!
//! Each is written by one actor and read by any thread. They are used for admission, response
//! headers, status, metrics and assertions; the Raft core never reads them back.

use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use tenet_base::{Index, MemberId, Term, limits};
use tenet_proto::ApiError;
use tenet_wal::Extent;

/// The state of a running member that every thread can read. Shared by `Arc`.
#[derive(Debug, Default)]
pub struct Progress {
    term: AtomicU64,
    leader: AtomicU64,
    committed: AtomicU64,
    durable: AtomicU64,
    applied: AtomicU64,
    /// This member is the only voter, leads, and has published an entry of its own term: its newest
    /// view has every acknowledged write.
    alone: AtomicBool,
    is_learner: AtomicBool,
    published: AtomicBool,
    /// Appends to the WAL wait for disk space.
    log_waiting: AtomicBool,
    /// The file system has little space left.
    space_low: AtomicBool,
    /// The applier cannot apply the next entry.
    stuck: AtomicBool,
    /// A snapshot of the leader is being installed.
    installing: AtomicBool,
    /// The size of the store still counts revisions that were compacted.
    compacting: AtomicBool,
    /// Values that cannot be read, and those that peers have sent since the start.
    lost_values: AtomicU64,
    fetched_values: AtomicU64,
    /// The durable end of the WAL.
    log_end: Mutex<Extent>,
    /// One more than the number of the newest damaged segment of the WAL; zero if there is none.
    damaged_segment: AtomicU64,
    /// How often the WAL was rid of damage since the start.
    mended_logs: AtomicU64,
    /// The first entry that the log keeps for the archive; zero if it keeps none.
    unarchived: AtomicU64,
    store_bytes: AtomicU64,
    leader_changes: AtomicU64,
    proposals: AtomicUsize,
    proposal_bytes: AtomicUsize,
}

impl Progress {
    /// The current term.
    pub fn term(&self) -> Term {
        Term(self.term.load(Ordering::Acquire))
    }

    /// The leader, if one is known.
    pub fn leader(&self) -> Option<MemberId> {
        match self.leader.load(Ordering::Acquire) {
            0 => None,
            id => Some(MemberId(id)),
        }
    }

    /// The highest index known to be committed.
    pub fn committed(&self) -> Index {
        Index(self.committed.load(Ordering::Acquire))
    }

    /// The highest index that is durable in this member's log.
    pub fn durable(&self) -> Index {
        Index(self.durable.load(Ordering::Acquire))
    }

    /// The highest index that this member has applied and published.
    pub fn applied(&self) -> Index {
        Index(self.applied.load(Ordering::Acquire))
    }

    /// Whether reads of the newest published view are linearizable without a ReadIndex round.
    pub fn reads_alone(&self) -> bool {
        self.alone.load(Ordering::Acquire)
    }

    /// Whether this member is a learner.
    pub fn is_learner(&self) -> bool {
        self.is_learner.load(Ordering::Acquire)
    }

    /// Whether this member has published its attributes ("ready to serve client requests").
    pub fn is_published(&self) -> bool {
        self.published.load(Ordering::Acquire)
    }

    /// Whether appends to the WAL wait for disk space, so that no write can complete.
    pub fn log_is_waiting(&self) -> bool {
        self.log_waiting.load(Ordering::Acquire)
    }

    /// Whether the applier cannot apply the next entry. Then only serializable reads are served.
    pub fn is_stuck(&self) -> bool {
        self.stuck.load(Ordering::Acquire)
    }

    /// Whether a snapshot of the leader is being installed.
    pub fn is_installing(&self) -> bool {
        self.installing.load(Ordering::Relaxed)
    }

    /// Whether the size of the store still counts revisions that were compacted.
    pub fn is_compacting(&self) -> bool {
        self.compacting.load(Ordering::Acquire)
    }

    /// Whether the file system has so little space left that writes are rejected.
    pub fn is_space_low(&self) -> bool {
        self.space_low.load(Ordering::Acquire)
    }

    /// The number of values that are known to be unreadable and have no copy.
    pub fn lost_values(&self) -> u64 {
        self.lost_values.load(Ordering::Relaxed)
    }

    pub(crate) fn set_lost_values(&self, count: u64) {
        self.lost_values.store(count, Ordering::Relaxed);
    }

    /// The number of damaged values that peers have replaced since the start.
    pub fn fetched_values(&self) -> u64 {
        self.fetched_values.load(Ordering::Relaxed)
    }

    pub(crate) fn add_fetched_values(&self, count: u64) {
        self.fetched_values.fetch_add(count, Ordering::Relaxed);
    }

    pub(crate) fn log_end(&self) -> Extent {
        *self.log_end.lock()
    }

    /// The number of the newest segment of the WAL that is known to be damaged.
    pub fn damaged_segment(&self) -> Option<u64> {
        self.damaged_segment.load(Ordering::Relaxed).checked_sub(1)
    }

    pub(crate) fn set_damaged_segment(&self, seq: u64) {
        self.damaged_segment.fetch_max(seq + 1, Ordering::Relaxed);
    }

    /// How often the last damaged segment of the WAL was removed since the start.
    pub fn mended_logs(&self) -> u64 {
        self.mended_logs.load(Ordering::Relaxed)
    }

    /// Notes that the WAL is durable from segment `first_seq` up to `end`. Returns whether it has just
    /// lost its last damaged segment.
    pub(crate) fn set_log(&self, first_seq: u64, end: Extent) -> bool {
        *self.log_end.lock() = end;
        let clear = |damaged| (1..=first_seq).contains(&damaged).then_some(0);
        let cleared =
            (self.damaged_segment).try_update(Ordering::Relaxed, Ordering::Relaxed, clear);
        if cleared.is_ok() {
            self.mended_logs.fetch_add(1, Ordering::Relaxed);
        }
        cleared.is_ok()
    }

    pub(crate) fn unarchived(&self) -> Option<Index> {
        Some(Index(self.unarchived.load(Ordering::Relaxed))).filter(|index| !index.is_zero())
    }

    /// Asks the log to keep the entries from this one on, as far as its limit and the disk allow.
    pub fn set_unarchived(&self, first: Option<Index>) {
        let first = first.map_or(0, |index| index.get().max(1));
        self.unarchived.store(first, Ordering::Relaxed);
    }

    /// About the size of a snapshot.
    pub(crate) fn store_bytes(&self) -> u64 {
        self.store_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn set_store_bytes(&self, bytes: u64) {
        self.store_bytes.store(bytes, Ordering::Relaxed);
    }

    /// How often the leader has changed since the start.
    pub fn leader_changes(&self) -> u64 {
        self.leader_changes.load(Ordering::Relaxed)
    }

    /// Proposals that were admitted and have no result yet.
    pub fn proposals_in_flight(&self) -> usize {
        self.proposals.load(Ordering::Relaxed)
    }

    pub(crate) fn set_leadership(&self, term: Term, leader: MemberId) {
        self.term.store(term.get(), Ordering::Release);
        let before = self.leader.swap(leader.get(), Ordering::AcqRel);
        if before != leader.get() && !leader.is_zero() {
            self.leader_changes.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(crate) fn set_committed(&self, index: Index) {
        self.committed.store(index.get(), Ordering::Release);
    }

    pub(crate) fn set_durable(&self, index: Index) {
        self.durable.store(index.get(), Ordering::Release);
    }

    pub(crate) fn set_applied(&self, index: Index) {
        self.applied.store(index.get(), Ordering::Release);
    }

    pub(crate) fn set_alone(&self, alone: bool) {
        self.alone.store(alone, Ordering::Release);
    }

    pub(crate) fn set_learner(&self, learner: bool) {
        self.is_learner.store(learner, Ordering::Release);
    }

    pub(crate) fn set_stuck(&self, stuck: bool) {
        self.stuck.store(stuck, Ordering::Release);
    }

    pub(crate) fn set_compacting(&self, compacting: bool) {
        self.compacting.store(compacting, Ordering::Release);
    }

    pub(crate) fn set_installing(&self, installing: bool) {
        self.installing.store(installing, Ordering::Relaxed);
    }

    pub(crate) fn set_log_waiting(&self, waiting: bool) {
        self.log_waiting.store(waiting, Ordering::Release);
    }

    pub(crate) fn set_space_low(&self, low: bool) {
        self.space_low.store(low, Ordering::Release);
    }

    pub(crate) fn set_published(&self) {
        self.published.store(true, Ordering::Release);
    }

    /// Admits a proposal, which counts as in flight until the permit is dropped.
    ///
    /// # Errors
    /// `RequestTooManyRequests` when the count or the bytes in flight are at their limit.
    pub(crate) fn admit(self: &Arc<Self>, bytes: usize) -> Result<Permit, ApiError> {
        let permit = Permit {
            progress: Arc::clone(self),
            bytes,
        };
        let count = self.proposals.fetch_add(1, Ordering::Relaxed) + 1;
        let total = self.proposal_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        // A single request is always admitted: its size has a limit of its own.
        let crowded =
            count > limits::PROPOSAL_QUEUE_MAX || (count > 1 && total > limits::PROPOSAL_BYTES_MAX);
        if crowded {
            Err(ApiError::RequestTooManyRequests)
        } else {
            Ok(permit)
        }
    }
}

/// Counts a proposal as in flight until it is dropped.
#[derive(Debug)]
pub struct Permit {
    progress: Arc<Progress>,
    bytes: usize,
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.progress.proposals.fetch_sub(1, Ordering::Relaxed);
        self.progress
            .proposal_bytes
            .fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn admission_is_limited_by_count_and_bytes_of_proposals_in_flight() {
        let progress = Arc::new(Progress::default());
        let permits: Vec<_> = (0..limits::PROPOSAL_QUEUE_MAX)
            .map(|_| progress.admit(1).unwrap())
            .collect();
        assert_eq!(
            progress.admit(1).unwrap_err(),
            ApiError::RequestTooManyRequests
        );
        assert_eq!(progress.proposals_in_flight(), limits::PROPOSAL_QUEUE_MAX);
        drop(permits);
        assert_eq!(progress.proposals_in_flight(), 0);

        let large = progress.admit(limits::PROPOSAL_BYTES_MAX + 1).unwrap();
        assert_eq!(
            progress.admit(1).unwrap_err(),
            ApiError::RequestTooManyRequests
        );
        drop(large);
        assert!(progress.admit(1).is_ok());
    }

    #[test]
    fn leader_changes_count_new_leaders_only() {
        let progress = Progress::default();
        progress.set_leadership(Term(1), MemberId(7));
        progress.set_leadership(Term(2), MemberId(7));
        progress.set_leadership(Term(3), MemberId(0));
        assert_eq!((progress.leader_changes(), progress.leader()), (1, None));
    }
}
