//! The rate limit of rewrites and the schedule of the scrub.
//!
//! A rewrite delays the next flush and shares the disk with the log and with reads, so its rate is
//! limited under load. The limit grows with the share of garbage in the files, and when a flush
//! waits for the rewrite. There is no limit without load, when disk space is low, or when a client
//! waits for the space.

use tenet_base::limits::{
    STORE_REWRITE_BYTES_PER_SECOND, STORE_SCRUB_BYTES_PER_SECOND, STORE_SCRUB_PAUSE_MS,
    STORE_SCRUB_STEP_BYTES,
};
use tenet_store::StoreSize;

/// No rate limit.
pub(crate) const UNBOUNDED: u64 = u64::MAX;

/// Time without an applied entry after which there is no load.
const IDLE_MS: u64 = 1_000;
/// Time from the start of a member to its first scrub.
const FIRST_SCRUB_MS: u64 = 60_000;

/// The conditions that determine the rate limit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pressure {
    /// The size of the store's files.
    pub(crate) files: StoreSize,
    /// A flush waits for the end of the rewrite.
    pub(crate) flush_waits: bool,
    /// A client waits for the space, or disk space is low.
    pub(crate) hurry: bool,
}

/// Measures the load and schedules background work on files.
#[derive(Debug)]
pub(crate) struct Pace {
    now_ms: u64,
    applied: u64,
    /// When the last entry was applied.
    busy_ms: u64,
    next_scrub_ms: u64,
}

impl Pace {
    /// Starts at time zero with this applied index.
    pub(crate) fn new(applied: u64) -> Self {
        Pace {
            now_ms: 0,
            applied,
            busy_ms: 0,
            next_scrub_ms: FIRST_SCRUB_MS,
        }
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Updates the time and the applied index.
    pub(crate) fn tick(&mut self, now_ms: u64, applied: u64) {
        self.now_ms = now_ms;
        if std::mem::replace(&mut self.applied, applied) != applied {
            self.busy_ms = now_ms;
        }
    }

    /// Whether there is no load.
    pub(crate) fn is_idle(&self) -> bool {
        self.now_ms.saturating_sub(self.busy_ms) >= IDLE_MS
    }

    /// Bytes per second that a rewrite may read and write.
    pub(crate) fn rewrite_bytes_per_second(&self, pressure: Pressure) -> u64 {
        if self.is_idle() || pressure.hurry {
            return UNBOUNDED;
        }
        let StoreSize {
            total_bytes,
            live_bytes,
        } = pressure.files;
        // Rewrites start at an eighth of garbage; each further eighth doubles the rate.
        let eighths = (total_bytes - live_bytes).saturating_mul(8) / total_bytes.max(1);
        let doublings = eighths.saturating_sub(1).min(4) as u32;
        let urgent = if pressure.flush_waits { 4 } else { 1 };
        (STORE_REWRITE_BYTES_PER_SECOND << doublings) * urgent
    }

    /// Whether the next step of the scrub is due.
    pub(crate) fn scrub_is_due(&self) -> bool {
        self.now_ms >= self.next_scrub_ms
    }

    /// Schedules the next step after one was started, or after the end of a pass.
    pub(crate) fn scrub_begun(&mut self, pass_ended: bool) {
        const STEP_MS: u64 = STORE_SCRUB_STEP_BYTES as u64 * 1_000 / STORE_SCRUB_BYTES_PER_SECOND;
        // Missed steps are not caught up: the disk was busy with other work.
        let from = self
            .next_scrub_ms
            .max(self.now_ms.saturating_sub(STEP_MS * 4));
        self.next_scrub_ms = if pass_ended {
            self.now_ms + STORE_SCRUB_PAUSE_MS
        } else {
            from + STEP_MS
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pressure(garbage_percent: u64) -> Pressure {
        Pressure {
            files: StoreSize {
                total_bytes: 100_000,
                live_bytes: 100_000 - 1_000 * garbage_percent,
            },
            flush_waits: false,
            hurry: false,
        }
    }

    #[test]
    fn rewriting_is_slow_under_load_and_faster_the_more_garbage_there_is() {
        let mut pace = Pace::new(0);
        pace.tick(100, 5);
        let rate = |percent| pace.rewrite_bytes_per_second(pressure(percent));
        let lowest = STORE_REWRITE_BYTES_PER_SECOND;
        assert_eq!((rate(0), rate(13)), (lowest, lowest));
        assert_eq!((rate(24), rate(26)), (lowest, 2 * lowest));
        assert_eq!((rate(49), rate(51)), (4 * lowest, 8 * lowest));
        assert_eq!((rate(63), rate(100)), (16 * lowest, 16 * lowest));
        let waited_for = Pressure {
            flush_waits: true,
            ..pressure(13)
        };
        assert_eq!(pace.rewrite_bytes_per_second(waited_for), 4 * lowest);
    }

    #[test]
    fn without_load_or_in_a_hurry_there_is_no_limit() {
        let mut pace = Pace::new(0);
        pace.tick(100, 5);
        let hurry = Pressure {
            hurry: true,
            ..pressure(13)
        };
        assert_eq!(pace.rewrite_bytes_per_second(hurry), UNBOUNDED);
        pace.tick(1_000, 5);
        assert_ne!(pace.rewrite_bytes_per_second(pressure(13)), UNBOUNDED);
        pace.tick(1_100, 5);
        assert_eq!(pace.rewrite_bytes_per_second(pressure(13)), UNBOUNDED);
    }

    #[test]
    fn a_scrub_keeps_its_rate_and_pauses_between_passes() {
        let mut pace = Pace::new(0);
        let mut steps = 0;
        for now_ms in (0..FIRST_SCRUB_MS + 10_000).step_by(100) {
            pace.tick(now_ms, 0);
            while pace.scrub_is_due() {
                pace.scrub_begun(false);
                steps += 1;
            }
        }
        let bytes = steps * STORE_SCRUB_STEP_BYTES as u64;
        let most = 10 * STORE_SCRUB_BYTES_PER_SECOND;
        assert!(bytes <= most && bytes > most * 9 / 10, "{bytes} of {most}");
        pace.scrub_begun(true);
        pace.tick(FIRST_SCRUB_MS + STORE_SCRUB_PAUSE_MS, 0);
        assert!(!pace.scrub_is_due());
        pace.tick(FIRST_SCRUB_MS + 10_000 + STORE_SCRUB_PAUSE_MS, 0);
        assert!(pace.scrub_is_due());
    }
}
