//! Decides which entries stay in memory, and keeps them within their limits.
//!
//! Followers get entries only from memory. One that needs an earlier entry gets a snapshot of the whole store.
//!
//! The same limits give back-pressure: a member whose applier is too far behind its log takes no
//! more entries from its peers.

use super::Consensus;
use crate::messages::{Notice, Outputs};
use crate::waiter::Waiter;
use bytes::Bytes;
use tenet_base::sizes::{PEER_ENTRY_OVERHEAD_BYTES, SNAPSHOT_CATCHUP_ENTRIES};
use tenet_base::{Index, limits};
use tenet_raft::tracker::{Progress, ProgressState};
use tenet_raft::{LogStore as _, Role};

/// Entries are kept for a follower that is down only if the store is so many times as large.
/// Otherwise a snapshot costs little.
const STORE_BYTES_PER_MISSED_BYTE: u64 = 4;

/// Applied entries are dropped from memory in batches of at least this size, or of
/// `catchup_entries` if that is less.
const FORGET_ENTRIES: u64 = 1_024;
/// A sole member drops them earlier if they take this many bytes: nobody will ask for them.
const FORGET_BYTES: u64 = 4 * 1024 * 1024;
/// The least time between two warnings of an applier that is far behind.
const WARNING_TICKS: u64 = 600;

impl<W: Waiter> Consensus<W> {
    /// Whether so many entries wait for the applier that peers must not add more. A follower then
    /// acknowledges nothing, which fills its leader's window, and a leader drops forwarded proposals.
    pub(super) fn is_overfull(&self) -> bool {
        self.raft.log().bytes() > limits::LOG_UNAPPLIED_BYTES_MAX
            && self.applied < self.handed_over
            && self.catching_up.unneeded().is_none()
    }

    pub(super) fn warn_if_overfull(&mut self, out: &mut Outputs<W>) {
        if self.tick >= self.next_warning_tick && self.is_overfull() {
            self.next_warning_tick = self.tick + WARNING_TICKS;
            out.notices.push(Notice::ApplierFarBehind);
        }
    }

    /// Drops applied entries from memory; they are durable on disk. Without followers all are
    /// dropped, else `catchup_entries` and the unsent ones are kept for slow followers, up to
    /// [`limits::LOG_MEMORY_BYTES_MAX`], and all that a follower needs after its snapshot, or in place
    /// of a large one.
    pub(super) fn forget_applied(&mut self, out: &mut Outputs<W>) {
        if self.raft.log().bytes() > limits::LOG_CATCH_UP_BYTES_MAX {
            out.notices
                .extend(self.catching_up.give_up().map(Notice::TooFarBehind));
        }
        let (window, bytes_max) = match self.raft.tracker().progress.len() {
            0 | 1 => (0, FORGET_BYTES),
            _ => (self.catchup_entries, limits::LOG_MEMORY_BYTES_MAX),
        };
        let applied = self.applied.get();
        let forgotten = self.raft.log().first_index().get() - 1;
        let unneeded = self
            .catching_up
            .unneeded()
            .map_or(applied, Index::get)
            .min(applied)
            .min(self.missed_by_none(forgotten));
        let unwanted = applied.saturating_sub(window).min(self.sent_to_all());
        let mut to = unwanted.min(unneeded).max(forgotten);
        // Dropping many at once costs less than one by one.
        let run = FORGET_ENTRIES.min(self.catchup_entries.max(1));
        if to >= forgotten + run || (to > forgotten && self.raft.log().bytes() > bytes_max) {
            self.forget_through(to);
        }
        while self.raft.log().bytes() > limits::LOG_MEMORY_BYTES_MAX && to < unneeded {
            to = to.midpoint(unneeded).max(to + 1);
            self.forget_through(to);
        }
    }

    /// The last entry that was sent to each connected follower. Under load, one that pauses for a second is
    /// beyond the usual window, and a snapshot would cost far more than its entries.
    fn sent_to_all(&self) -> u64 {
        let connected = self
            .followers()
            .filter(|one| one.state == ProgressState::Replicate);
        connected.fold(u64::MAX, |sent, one| sent.min(one.next.get() - 1))
    }

    /// The last entry that each follower has which the log can still serve, also if it is down. No limit
    /// once the log is a large part of the store that would be sent in its place.
    fn missed_by_none(&self, forgotten: u64) -> u64 {
        let log = self.raft.log();
        let entries = log.last_index().get() - forgotten;
        let bytes = log.bytes() + entries * PEER_ENTRY_OVERHEAD_BYTES as u64;
        let worth_bytes = self.progress.store_bytes() / STORE_BYTES_PER_MISSED_BYTE;
        // Whoever lowers the window wants less memory, or to test snapshots.
        let is_lowered = self.catchup_entries < SNAPSHOT_CATCHUP_ENTRIES;
        if is_lowered || bytes > worth_bytes.min(limits::LOG_MISSED_BYTES_MAX) {
            return u64::MAX;
        }
        let has = self.followers().map(|one| match one.matched.get() {
            // It has not answered this leader, so it may lack any entry before the next.
            0 => forgotten.min(one.next.get() - 1),
            matched => matched,
        });
        has.filter(|has| *has >= forgotten).fold(u64::MAX, u64::min)
    }

    /// The other members, if this one leads.
    fn followers(&self) -> impl Iterator<Item = &Progress> {
        let follows = |id| self.raft.role() == Role::Leader && id != self.raft.id();
        let members = self.raft.tracker().progress.iter();
        members.filter_map(move |(id, one)| follows(id).then_some(one))
    }

    /// Drops entries through `index` from memory. A follower that needs them gets a snapshot of the
    /// state that is applied by then, so the one created here has only metadata.
    fn forget_through(&mut self, index: u64) {
        let conf_state = self.conf_state.clone();
        let log = self.raft.log_mut();
        if let Err(error) = log.create_snapshot(Index(index), conf_state, Bytes::new()) {
            unreachable!("no snapshot can be named at {index}: {error}")
        }
        if let Err(error) = self.unfreed.compact(log, Index(index)) {
            // Only applied entries that are in the log are dropped.
            unreachable!("entries through {index} cannot be forgotten: {error}")
        }
    }
}
