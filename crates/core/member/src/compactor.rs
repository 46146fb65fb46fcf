//! Automatic compaction by time or by number of revisions, as in etcd.
//!
//! Only the leader proposes compactions. A compaction that was rejected or lost is requested again
//! until it is applied. The time comes in by message and counts from the first one, so the first
//! compaction by time is a whole period after the start.
//!
//! In periodic mode, the interval is the period or an hour, whichever is less. The current revision
//! is recorded ten times per interval, and at each interval the store is compacted at the revision
//! of one period ago. In revision mode, all but the newest revisions are compacted every five
//! minutes.

use std::collections::VecDeque;

/// The history that automatic compaction keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retention {
    /// Revisions younger than this.
    PeriodMs(u64),
    /// This many newest revisions.
    Revisions(i64),
}

const HOUR_MS: u64 = 60 * 60 * 1_000;
/// Interval of the revision mode.
const BY_NUMBER_MS: u64 = 5 * 60 * 1_000;
/// Revisions recorded per interval.
const NOTES: u64 = 10;
/// Time after which a compaction that was not applied is requested again.
const RETRY_MS: u64 = 10_000;

/// Determines when and at which revision to compact.
#[derive(Debug)]
pub struct Compactor {
    retention: Retention,
    next_ms: Option<u64>,
    /// Recorded revisions, oldest first.
    notes: VecDeque<i64>,
    /// Earliest time of the next compaction by time.
    due_ms: u64,
    /// The revision of the last compaction.
    last: i64,
    /// When it is requested again, unless it was applied.
    retry_ms: u64,
}

impl Compactor {
    /// A compactor that keeps `retention`.
    #[must_use]
    pub fn new(retention: Retention) -> Self {
        Compactor {
            retention,
            next_ms: None,
            notes: VecDeque::new(),
            due_ms: 0,
            last: 0,
            retry_ms: 0,
        }
    }

    /// Updates the time, from a monotonic clock, and the current revision. Returns the revision to
    /// compact at, if a compaction is due.
    pub fn tick(&mut self, now_ms: u64, revision: i64, leads: bool) -> Option<i64> {
        let step_ms = self.step_ms();
        let Some(next_ms) = self.next_ms else {
            self.next_ms = Some(now_ms + step_ms);
            self.due_ms = now_ms + self.first_ms();
            self.note(revision);
            return None;
        };
        if now_ms < next_ms {
            return None;
        }
        // Intervals that were missed while the process was paused are skipped.
        self.next_ms = Some(now_ms + step_ms);
        let at = match self.retention {
            Retention::Revisions(keep) => revision.saturating_sub(keep),
            Retention::PeriodMs(_) => {
                let oldest = self.notes.front().copied().unwrap_or(0);
                self.note(revision);
                if now_ms < self.due_ms {
                    return None;
                }
                oldest
            }
        };
        if !leads || at <= self.last || at <= 0 {
            return None;
        }
        self.last = at;
        self.due_ms = now_ms + self.interval_ms();
        self.retry_ms = now_ms + RETRY_MS;
        Some(at)
    }

    /// Returns the revision of the last compaction again, if the store is only `compacted` up to an
    /// earlier one after a while.
    pub fn retry(&mut self, now_ms: u64, compacted: i64, leads: bool) -> Option<i64> {
        if !leads || compacted >= self.last || now_ms < self.retry_ms {
            return None;
        }
        self.retry_ms = now_ms + RETRY_MS;
        Some(self.last)
    }

    fn first_ms(&self) -> u64 {
        match self.retention {
            Retention::PeriodMs(period) => period,
            Retention::Revisions(_) => BY_NUMBER_MS,
        }
    }

    fn interval_ms(&self) -> u64 {
        match self.retention {
            Retention::PeriodMs(period) => period.min(HOUR_MS),
            Retention::Revisions(_) => BY_NUMBER_MS,
        }
    }

    fn step_ms(&self) -> u64 {
        match self.retention {
            Retention::PeriodMs(_) => (self.interval_ms() / NOTES).max(1),
            Retention::Revisions(_) => BY_NUMBER_MS,
        }
    }

    /// Records a revision, and drops those older than a period.
    fn note(&mut self, revision: i64) {
        if let Retention::PeriodMs(period) = self.retention {
            self.notes.push_back(revision);
            let kept = period / self.step_ms();
            while self.notes.len() as u64 > kept.max(1) {
                self.notes.pop_front();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE_MS: u64 = 60 * 1_000;

    /// Advances time in steps of 100 ms, with one revision per second. Returns the time and
    /// revision of each compaction.
    fn run(retention: Retention, until_ms: u64, leads: impl Fn(u64) -> bool) -> Vec<(u64, i64)> {
        let mut compactor = Compactor::new(retention);
        let mut done = Vec::new();
        for now_ms in (0..=until_ms).step_by(100) {
            let revision = 1 + (now_ms / 1_000) as i64;
            if let Some(at) = compactor.tick(now_ms, revision, leads(now_ms)) {
                done.push((now_ms, at));
            }
        }
        done
    }

    #[test]
    fn periodic_mode_compacts_revisions_that_are_a_period_old() {
        let period_ms = 10 * MINUTE_MS;
        let done = run(Retention::PeriodMs(period_ms), 61 * MINUTE_MS, |_| true);
        assert_eq!(done.len(), 6, "{done:?}");
        for (turn, (when, at)) in done.iter().enumerate() {
            assert_eq!(*when, (turn as u64 + 1) * period_ms);
            // Revisions are recorded every minute.
            let age_ms = *when as i64 - (at - 1) * 1_000;
            let most = period_ms as i64;
            assert!(
                age_ms <= most && age_ms > most - MINUTE_MS as i64,
                "{age_ms}"
            );
        }
    }

    #[test]
    fn with_a_long_period_compactions_are_hourly() {
        let done = run(Retention::PeriodMs(5 * HOUR_MS), 8 * HOUR_MS, |_| true);
        let when: Vec<u64> = done.iter().map(|(when, _)| when / HOUR_MS).collect();
        assert_eq!(when, [5, 6, 7, 8]);
        for (when, at) in done {
            let age_ms = when as i64 - (at - 1) * 1_000;
            assert!((4 * HOUR_MS as i64..=5 * HOUR_MS as i64).contains(&age_ms));
        }
    }

    #[test]
    fn revision_mode_keeps_the_newest_revisions_every_five_minutes() {
        let done = run(Retention::Revisions(100), 16 * MINUTE_MS, |_| true);
        assert_eq!(
            done,
            [
                (5 * MINUTE_MS, 201),
                (10 * MINUTE_MS, 501),
                (15 * MINUTE_MS, 801)
            ]
        );
    }

    #[test]
    fn a_compaction_is_requested_again_until_it_is_applied() {
        let mut compactor = Compactor::new(Retention::Revisions(5));
        compactor.tick(0, 50, true);
        assert_eq!(compactor.tick(BY_NUMBER_MS, 50, true), Some(45));
        let mut after = |ms, compacted| compactor.retry(BY_NUMBER_MS + ms, compacted, true);
        assert_eq!(after(RETRY_MS - 1, 0), None);
        assert_eq!(after(RETRY_MS, 0), Some(45));
        assert_eq!(after(RETRY_MS + 1, 0), None);
        assert_eq!(after(2 * RETRY_MS, 45), None);
    }

    #[test]
    fn followers_do_not_compact_and_an_unchanged_store_is_compacted_once() {
        assert_eq!(run(Retention::Revisions(1), HOUR_MS, |_| false), []);
        // A new leader has recorded revisions as a follower.
        let period_ms = 10 * MINUTE_MS;
        let late = run(Retention::PeriodMs(period_ms), 36 * MINUTE_MS, |now| {
            now > 35 * MINUTE_MS + 1
        });
        assert_eq!(late.len(), 1, "{late:?}");
        let mut compactor = Compactor::new(Retention::Revisions(5));
        let asked =
            (0..10u64).filter(|turn| compactor.tick(turn * BY_NUMBER_MS, 50, true).is_some());
        assert_eq!(asked.count(), 1);
    }
}
