//! Keeps background work from taking the disk from the log.
//!
//! Snapshots and rewrites move gigabytes in small steps. While syncs of the WAL are slow, they rest
//! after each step for a multiple of the time that it took, so the disk is free for the log most of
//! the time, however fast it is. They never stop: on a disk that is always slow they take that
//! multiple longer. Without writes, or beside a WAL that keeps up, they run at full speed.

use parking_lot::Mutex;
use std::time::{Duration, Instant};
use tenet_base::limits::{BACKGROUND_REST_MS_MAX, BACKGROUND_REST_STEPS, WAL_SYNC_SLOW_MS};

/// How long a slow sync counts.
const MEMORY: Duration = Duration::from_secs(1);

/// When a sync of the WAL was last slow.
#[derive(Debug, Default)]
pub(crate) struct LogPressure(Mutex<Option<Instant>>);

impl LogPressure {
    /// Notes a sync of the WAL that has ended `now`.
    pub(crate) fn synced(&self, now: Instant, took: Duration) {
        if took >= Duration::from_millis(WAL_SYNC_SLOW_MS) {
            *self.0.lock() = Some(now);
        }
    }

    /// How long background work rests after a step from `began` to `now`.
    pub(crate) fn rest(&self, began: Instant, now: Instant) -> Duration {
        let slow = *self.0.lock();
        if slow.is_none_or(|slow| now > slow + MEMORY) {
            return Duration::ZERO;
        }
        let rest = (now - began) * BACKGROUND_REST_STEPS;
        rest.min(Duration::from_millis(BACKGROUND_REST_MS_MAX))
    }

    /// Rests between the items of an iterator. A step is the making of an item and its use, since the
    /// receiver of a snapshot often writes it to the same disk.
    pub(crate) fn paced<I: Iterator>(&self, mut steps: I) -> impl Iterator<Item = I::Item> {
        let mut began = Instant::now();
        std::iter::from_fn(move || {
            std::thread::sleep(self.rest(began, Instant::now()));
            began = Instant::now();
            steps.next()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn background_work_rests_only_after_a_slow_sync_and_never_for_long() {
        let (start, ms) = (Instant::now(), Duration::from_millis);
        let pressure = LogPressure::default();
        let rest = |began, now| pressure.rest(start + ms(began), start + ms(now));
        pressure.synced(start, ms(WAL_SYNC_SLOW_MS - 1));
        assert_eq!(rest(100, 120), Duration::ZERO);
        pressure.synced(start + ms(100), ms(100));
        assert_eq!(rest(100, 120), ms(20) * BACKGROUND_REST_STEPS);
        assert_eq!(rest(0, 1_000), ms(BACKGROUND_REST_MS_MAX));
        assert_eq!(rest(1_100, 1_120), Duration::ZERO);
    }

    #[test]
    fn a_paced_iterator_rests_between_its_items() {
        let (pressure, step) = (LogPressure::default(), Duration::from_millis(5));
        let far_ahead = Instant::now() + Duration::from_secs(3_600);
        pressure.synced(far_ahead, Duration::from_millis(WAL_SYNC_SLOW_MS));
        let steps = (0..2).map(|_| {
            let began = Instant::now();
            std::thread::sleep(step);
            began
        });
        let began = Vec::from_iter(pressure.paced(steps));
        // A sleep is never shorter than it was asked to be.
        assert!(began[1] - began[0] >= step * (1 + BACKGROUND_REST_STEPS));
    }
}
