//! Removes compacted revisions from the index in steps between batches of entries, and keeps the
//! calls that wait until their space is free.
//!
//! Writes have priority, unless disk space is low or a call waits. Even then a step does enough to
//! keep up with the writes.

use crate::apply_messages::ApplyOutputs;
use crate::waiter::{Outcome, Waiter};
use tenet_base::{Index, limits};
use tenet_state::State;

/// Index entries or segments that one step visits without load.
const STEP_ENTRIES: usize = 2_000;
/// The same under load, unless it takes more to keep up with the writes.
const BUSY_STEP_ENTRIES: usize = 250;
/// Pause after a step under load, as a multiple of the time that it took.
const BUSY_REST: u32 = 8;
/// Time without an applied entry after which there is no load.
const IDLE_MS: u64 = 1_000;

/// The work of compactions, and those who wait for it.
#[derive(Debug)]
pub(super) struct Compactions<W> {
    pub(super) now_ms: u64,
    /// The applied index, and since when it has that value.
    applied: (Index, u64),
    /// Entries of the index that this batch has added, as far as they count for the next step.
    new_entries: u64,
    /// Each with a deadline at which it gets its result regardless.
    waiters: Vec<(W, Outcome, u64)>,
}

impl<W: Waiter> Compactions<W> {
    pub(super) fn new(applied: Index) -> Self {
        Compactions {
            now_ms: 0,
            applied: (applied, 0),
            new_entries: 0,
            waiters: Vec::new(),
        }
    }

    pub(super) fn tick(&mut self, now_ms: u64, applied: Index) {
        self.now_ms = now_ms;
        if self.applied.0 != applied {
            self.applied = (applied, now_ms);
        }
    }

    /// Notes an applied entry that has added so many entries to the index.
    #[inline]
    pub(super) fn count(&mut self, added: u64) {
        // The delete of a large range counts like a full transaction, or its step would be a stall.
        self.new_entries += added.clamp(1, limits::TXN_OPS_MAX as u64);
    }

    /// Runs one step, if a compaction has work left.
    pub(super) fn step(&mut self, state: &mut State, hurries: bool, out: &mut ApplyOutputs<W>) {
        let new_entries = std::mem::take(&mut self.new_entries);
        if !state.compaction_pending() {
            return;
        }
        let mut least = STEP_ENTRIES;
        if self.now_ms.saturating_sub(self.applied.1) < IDLE_MS && !hurries {
            (least, out.rest) = (BUSY_STEP_ENTRIES, BUSY_REST);
        }
        let entries = state.maintenance_budget(new_entries);
        state.step_maintenance(entries.max(least));
        state.publish();
        if !state.compaction_pending() {
            out.compacted = state.views().load().compact_revision();
        }
    }

    /// Keeps `waiter` until the space is free, or for [`limits::DEFRAGMENT_MS`].
    pub(super) fn wait(&mut self, waiter: W, outcome: Outcome) {
        self.waiters
            .push((waiter, outcome, self.now_ms + limits::DEFRAGMENT_MS));
    }

    pub(super) fn is_awaited(&self) -> bool {
        !self.waiters.is_empty()
    }

    /// Completes all waiters if the work `is_done`, and else those whose deadline has passed.
    pub(super) fn answer(&mut self, is_done: bool) {
        let is_over =
            |(_, _, until_ms): &mut (W, Outcome, u64)| is_done || *until_ms <= self.now_ms;
        for (waiter, outcome, _) in self.waiters.extract_if(.., is_over) {
            waiter.complete(Ok(outcome));
        }
    }
}
