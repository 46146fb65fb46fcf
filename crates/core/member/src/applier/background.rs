//! The applier's share of background work: the steps of compactions, and the jobs for the keeper.
//!
//! A flush is due once the log has grown enough. It writes the segments that are only in memory,
//! the small tables (leases, users, members), and now and then the index. The tables are written
//! whole, so a start has no changes of tables to replay. To bound that cost, larger tables make
//! flushes rarer.

use super::Applier;
use crate::apply_messages::ApplyOutputs;
use crate::keeper::{Abandoned, StoreJob};
use crate::pace::Pressure;
use crate::waiter::{Outcome, Waiter};
use tenet_base::limits;
use tenet_store::Scrubbed;

/// Index entries or segments that one step of background work visits without load.
const MAINTENANCE_BUDGET: usize = 2_000;
/// The same under load, unless it takes more to keep up with the writes.
const MAINTENANCE_BUDGET_BUSY: usize = 250;
/// Bytes of a flush for which one rewrite may go before the next: half of what a rewrite can free.
const FLUSHED_BYTES_PER_REWRITE: u64 = limits::STORE_REWRITE_BYTES_MAX / 2;
/// Pause after a step of background work under load, as a multiple of the time that it took.
const REST_BUSY: u32 = 8;

impl<W: Waiter> Applier<W> {
    /// Notes an applied entry for the next step, before which so many were added to the index.
    #[inline]
    pub(super) fn count_new_entries(&mut self, added_before: u64) {
        // The delete of a large range counts like a full transaction, or its step would be a stall.
        let added = self.state.added_entries().saturating_sub(added_before);
        self.new_entries += added.clamp(1, limits::TXN_OPS_MAX as u64);
    }

    /// Runs one step of the background work of compactions. Writes have priority, unless disk space
    /// is low or a client waits for the end of the work.
    pub(super) fn maintain(&mut self, out: &mut ApplyOutputs<W>) {
        let new_entries = std::mem::take(&mut self.new_entries);
        if !self.state.compaction_pending() {
            return;
        }
        let mut least = MAINTENANCE_BUDGET;
        if !self.pace.is_idle() && !self.hurries() {
            (least, out.rest) = (MAINTENANCE_BUDGET_BUSY, REST_BUSY);
        }
        let budget = self.state.maintenance_budget(new_entries);
        self.state.step_maintenance(budget.max(least));
        self.state.publish();
        if !self.state.compaction_pending() {
            out.compacted = self.state.views().load().compact_revision();
        }
    }

    /// Completes `waiter` when all background work is done, after [`limits::DEFRAGMENT_MS`] at the
    /// latest, or as soon as a lack of disk space stops the work.
    pub(super) fn settle(&mut self, waiter: W, outcome: Outcome) {
        let until_ms = self.pace.now_ms() + limits::DEFRAGMENT_MS;
        self.settled.push((waiter, outcome, until_ms));
        self.state.set_hurry(true);
    }

    pub(super) fn answer_settled(&mut self, work_left: bool) {
        if self.settled.is_empty() {
            return;
        }
        let done = !(work_left || self.state.store().has_garbage()) || self.jobs_wait;
        let now_ms = self.pace.now_ms();
        let over = |(_, _, until_ms): &mut (W, Outcome, u64)| done || *until_ms <= now_ms;
        for (waiter, outcome, _) in self.settled.extract_if(.., over) {
            waiter.complete(Ok(outcome));
        }
        self.state.set_hurry(self.hurries());
    }

    /// Whether a client waits for the end of background work, or disk space is low.
    pub(super) fn hurries(&self) -> bool {
        !self.settled.is_empty() || self.progress.is_space_low()
    }

    pub(super) fn set_pace(&mut self) {
        let pressure = Pressure {
            files: self.state.store().file_size(),
            flush_waits: self.flush_is_due(),
            hurry: self.hurries(),
        };
        let rate = self.pace.rewrite_bytes_per_second(pressure);
        self.progress.set_rewrite_bytes_per_second(rate);
        self.progress.set_flush_bytes(self.flush_bytes());
    }

    pub(super) fn scrubbed(&mut self, found: &Scrubbed, out: &mut ApplyOutputs<W>) {
        if self.state.scrubbed(found) {
            self.damaged = true;
            self.raise_corrupt_alarm(out);
        }
    }

    pub(super) fn job_abandoned(&mut self, why: &Abandoned) {
        self.jobs_wait = true;
        if let Some(state) = self.installation.job_abandoned() {
            return state.given_up();
        }
        self.state.given_up();
        // A rewrite reads live records only, so an unreadable one is a loss of data.
        self.damaged |= matches!(why, Abandoned::Unreadable(_));
        let (flushed, log_bytes) = self.before;
        self.flushed = flushed;
        self.log_bytes += log_bytes;
    }

    /// The next job for the keeper, if it is idle and one is due.
    pub(super) fn next_job(&mut self) -> Option<StoreJob> {
        if self.state.store().is_busy() || self.unconfigured || self.jobs_wait {
            return None;
        }
        if self.installation.is_under_way() {
            return self.installation.next_job(&self.state);
        }
        self.before = (self.flushed, 0);
        if self.flush_is_due() {
            return self
                .rewrite_ahead()
                .or_else(|| Some(self.flush(self.state.wants_index())));
        }
        StoreJob::rewrite(&mut self.state).or_else(|| self.next_scrub())
    }

    /// A rewrite that goes before a due flush, since half of the files is garbage. While the keeper
    /// is slower than the log a flush is always due, and the files would only grow.
    fn rewrite_ahead(&mut self) -> Option<StoreJob> {
        self.rewrites_ahead = self.rewrites_ahead.checked_sub(1)?;
        let files = self.state.store().file_size();
        (files.total_bytes > 2 * files.live_bytes).then(|| StoreJob::rewrite(&mut self.state))?
    }

    fn unflushed_record_bytes(&self) -> u64 {
        let store = self.state.store();
        store.size().total_bytes - store.file_size().total_bytes
    }

    fn next_scrub(&mut self) -> Option<StoreJob> {
        if !self.pace.scrub_is_due() || !self.state.store().has_durable() {
            return None;
        }
        let step = StoreJob::scrub(&mut self.state);
        self.pace.scrub_begun(step.is_none());
        step
    }

    /// Each flush writes the small tables whole, so the log first has to grow in proportion to them.
    fn flush_bytes(&self) -> u64 {
        limits::STORE_FLUSH_BYTES.max(2 * self.state.tables_bytes())
    }

    /// Whether a flush is due. One whose index or tables a rewrite waits for is due at once.
    fn flush_is_due(&self) -> bool {
        let entries = self.applied.get() - self.flushed.get();
        let store = self.state.store();
        let waited_for = store.wants_new_sides()
            || (!self.state.compaction_pending() && (store.wants_index() || store.wants_flush()));
        // Records can be far longer than their entries: those of a range that is deleted, or of a put
        // that keeps its value.
        let record_bytes = self.unflushed_record_bytes();
        self.log_bytes.max(record_bytes / 2) >= self.flush_bytes()
            || (entries >= self.flush_entries && self.log_bytes >= self.state.tables_bytes())
            || waited_for
    }

    fn flush(&mut self, with_index: bool) -> StoreJob {
        self.before = (self.flushed, self.log_bytes);
        self.flushed = self.applied;
        self.log_bytes = 0;
        self.rewrites_ahead = self
            .unflushed_record_bytes()
            .div_ceil(FLUSHED_BYTES_PER_REWRITE);
        StoreJob::flush(&mut self.state, with_index)
    }

    /// A last flush before the process exits, which shortens the next start. `None` if there is
    /// nothing to flush or the keeper is busy.
    pub fn last_flush(&mut self) -> Option<StoreJob> {
        let idle = !self.state.store().is_busy()
            && !self.unconfigured
            && !self.failed
            && !self.jobs_wait
            && !self.installation.is_under_way();
        let changed = self.applied > self.flushed;
        let with_index = self.state.wants_index_at_stop();
        (idle && changed).then(|| self.flush(with_index))
    }
}
