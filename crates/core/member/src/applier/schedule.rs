//! Decides which job the keeper does next: a flush, a rewrite, or a step of the scrub.
//!
//! A flush is due once the log has grown enough. It writes the segments that are only in memory,
//! the small tables (leases, users, members), and now and then the index. The tables are written
//! whole, so a start has no changes of tables to replay. To bound that cost, larger tables make
//! flushes rarer.

use crate::budget::Backlog;
use crate::store_jobs::StoreJob;
use tenet_base::sizes::{STORE_FLUSH_BYTES, STORE_REWRITE_BYTES_MAX, STORE_SCRUB_STEP_BYTES};
use tenet_base::{Index, limits};
use tenet_state::State;

/// Bytes that the scrub reads from the medium per second.
const STORE_SCRUB_BYTES_PER_SECOND: u64 = 4 * 1024 * 1024;
/// Bytes of a flush for which one rewrite may go before the next: half of what a rewrite can free.
const FLUSHED_BYTES_PER_REWRITE: u64 = STORE_REWRITE_BYTES_MAX / 2;
/// A flush is overdue when so much more was logged than made it due.
const OVERDUE_BYTES: u64 = 3 * STORE_FLUSH_BYTES;
/// Time from the start of a member to its first scrub, unless the pause between two is shorter.
const FIRST_SCRUB_MS: u64 = 60_000;
/// Time between two steps of the scrub.
const SCRUB_STEP_MS: u64 = STORE_SCRUB_STEP_BYTES as u64 * 1_000 / STORE_SCRUB_BYTES_PER_SECOND;

/// What was applied since the last flush.
#[derive(Clone, Copy, Debug)]
struct Unflushed {
    after: Index,
    log_bytes: u64,
}

/// The schedule of the keeper's jobs.
#[derive(Debug)]
pub(super) struct Schedule {
    flush_entries: u64,
    unflushed: Unflushed,
    /// What the current job covers. It is unflushed again if the job is abandoned.
    covered: Unflushed,
    /// A job was abandoned: none is started before the next report of disk space.
    pub(super) waits_for_space: bool,
    /// Rewrites that may still go before the next flush.
    rewrites_ahead: u64,
    next_scrub_ms: u64,
    scrub_pause_ms: u64,
    log_scrub: LogScrub,
    /// The log can lose a damaged segment only after a flush.
    pub(super) is_flush_wanted: bool,
}

/// The scrub of the log, which follows that of the store.
#[derive(Clone, Copy, Debug)]
enum LogScrub {
    Idle,
    Due(tenet_wal::Scrub),
    /// The keeper has a step.
    Running,
}

impl Schedule {
    /// For a store that has everything through `flushed`.
    pub(super) fn new(flush_entries: u64, flushed: Index, scrub_pause_ms: u64) -> Self {
        let nothing = Unflushed {
            after: flushed,
            log_bytes: 0,
        };
        Schedule {
            flush_entries,
            unflushed: nothing,
            covered: nothing,
            waits_for_space: false,
            rewrites_ahead: 0,
            next_scrub_ms: FIRST_SCRUB_MS.min(scrub_pause_ms),
            scrub_pause_ms,
            log_scrub: LogScrub::Idle,
            is_flush_wanted: false,
        }
    }

    #[inline]
    pub(super) fn applied(&mut self, entry_bytes: usize) {
        self.unflushed.log_bytes += entry_bytes as u64;
    }

    /// A snapshot has replaced the store, which now has everything through `index`.
    pub(super) fn replaced(&mut self, index: Index) {
        self.unflushed = Unflushed {
            after: index,
            log_bytes: 0,
        };
        self.covered = self.unflushed;
    }

    pub(super) fn abandoned(&mut self) {
        self.unflushed.after = self.covered.after;
        self.unflushed.log_bytes += self.covered.log_bytes;
    }

    /// How far rewrites are behind.
    pub(super) fn backlog(&self, state: &State, hurries: bool) -> Backlog {
        let files = state.store().file_size();
        let garbage_bytes = files.total_bytes - files.live_bytes;
        let overdue_bytes = limits::STORE_LAG_BYTES.min(flush_bytes(state) + OVERDUE_BYTES);
        Backlog {
            garbage_eighths: (garbage_bytes.saturating_mul(8) / files.total_bytes.max(1)) as u32,
            is_urgent: hurries || self.unflushed.log_bytes >= overdue_bytes,
        }
    }

    /// The next job, if one is due. The keeper must be idle.
    pub(super) fn next_job(&mut self, state: &mut State, now_ms: u64) -> Option<StoreJob> {
        self.covered = Unflushed {
            log_bytes: 0,
            ..self.unflushed
        };
        if !self.flush_is_due(state) {
            return StoreJob::rewrite(state).or_else(|| self.scrub(state, now_ms));
        }
        let with_index = state.wants_index();
        let rewrite = self.rewrite_ahead(state);
        Some(rewrite.unwrap_or_else(|| self.flush(state, with_index)))
    }

    /// The flush of a member that stops, if it has applied anything since the last.
    pub(super) fn last_flush(&mut self, state: &mut State) -> Option<StoreJob> {
        let with_index = state.wants_index_at_stop();
        (state.applied().0 > self.unflushed.after).then(|| self.flush(state, with_index))
    }

    /// A rewrite that goes before a due flush, since half of the files is garbage. While the keeper
    /// is slower than the log a flush is always due, and the files would only grow.
    fn rewrite_ahead(&mut self, state: &mut State) -> Option<StoreJob> {
        self.rewrites_ahead = self.rewrites_ahead.checked_sub(1)?;
        let files = state.store().file_size();
        (files.total_bytes > 2 * files.live_bytes).then(|| StoreJob::rewrite(state))?
    }

    fn scrub(&mut self, state: &mut State, now_ms: u64) -> Option<StoreJob> {
        if now_ms < self.next_scrub_ms {
            return None;
        }
        // Missed steps are not caught up: the disk was busy with other work.
        self.next_scrub_ms = self
            .next_scrub_ms
            .max(now_ms.saturating_sub(4 * SCRUB_STEP_MS))
            + SCRUB_STEP_MS;
        let log_scrub = match self.log_scrub {
            LogScrub::Due(rest) => rest,
            _ => match StoreJob::scrub(state) {
                Some(step) => return Some(step),
                None => tenet_wal::Scrub::default(),
            },
        };
        self.log_scrub = LogScrub::Running;
        Some(StoreJob::scrub_log(log_scrub))
    }

    /// Whether the keeper has a step of the scrub of the log.
    pub(super) fn is_scrubbing_log(&self) -> bool {
        matches!(self.log_scrub, LogScrub::Running)
    }

    /// A step of the scrub of the log has ended; `rest` is `None` at the end of the pass.
    pub(super) fn log_scrubbed(&mut self, rest: Option<tenet_wal::Scrub>, now_ms: u64) {
        self.log_scrub = rest.map_or(LogScrub::Idle, LogScrub::Due);
        if rest.is_none() {
            self.next_scrub_ms = now_ms.saturating_add(self.scrub_pause_ms);
        }
    }

    /// Whether a flush is due. One whose index or tables a rewrite waits for is due at once.
    fn flush_is_due(&self, state: &State) -> bool {
        let Unflushed { after, log_bytes } = self.unflushed;
        let entries = state.applied().0.get() - after.get();
        let store = state.store();
        let waited_for = store.wants_new_sides()
            || (!state.compaction_pending() && (store.wants_index() || store.wants_flush()));
        // Records can be far longer than their entries: those of a range that is deleted, or of a put
        // that keeps its value.
        log_bytes.max(unflushed_record_bytes(state) / 2) >= flush_bytes(state)
            || (entries >= self.flush_entries && log_bytes >= state.tables_bytes())
            || (entries > 0 && self.is_flush_wanted)
            || waited_for
    }

    fn flush(&mut self, state: &mut State, with_index: bool) -> StoreJob {
        self.is_flush_wanted = false;
        self.covered = self.unflushed;
        self.unflushed = Unflushed {
            after: state.applied().0,
            log_bytes: 0,
        };
        self.rewrites_ahead = unflushed_record_bytes(state).div_ceil(FLUSHED_BYTES_PER_REWRITE);
        StoreJob::flush(state, with_index)
    }
}

fn unflushed_record_bytes(state: &State) -> u64 {
    state.store().size().total_bytes - state.store().file_size().total_bytes
}

/// Each flush writes the small tables whole, so the log first has to grow in proportion to them.
fn flush_bytes(state: &State) -> u64 {
    STORE_FLUSH_BYTES.max(2 * state.tables_bytes())
}
