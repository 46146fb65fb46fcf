//! Keeps background work from taking the disk from the log.
//!
//! Snapshots and rewrites move gigabytes in small steps. While syncs of the WAL are slow, they rest
//! after each step for a multiple of the time that it took, so the disk is free for the log most of
//! the time, however fast it is. They never stop: on a disk that is always slow they take that
//! multiple longer. Without writes, or beside a WAL that keeps up, they do not rest.
//!
//! Only a backup, which is never urgent, also rests beside writes that are still fast. It keeps two
//! cores and the disk busy, and a limit on those would stop all calls before a sync is slow.

use parking_lot::Mutex;
use std::time::{Duration, Instant};
use tenet_base::limits::{
    BACKGROUND_REST_MS_MAX, BACKGROUND_REST_STEPS, BACKUP_REST_PERCENT, WAL_IN_USE_MS,
    WAL_SYNC_SLOW_MS,
};

/// A slow sync counts for this multiple of the time by which it was too slow. Among a thousand syncs a
/// second, even a healthy disk has one that is a little slow, which must not hold up a backup for long.
const MEMORY_FACTOR: u32 = 100;
/// The longest that a slow sync counts.
const MEMORY_MAX: Duration = Duration::from_secs(1);

/// Until when the syncs of the WAL count.
#[derive(Debug, Default)]
pub struct LogPressure(Mutex<Until>);

#[derive(Debug, Default)]
struct Until {
    in_use: Option<Instant>,
    slow: Option<Instant>,
}

impl LogPressure {
    /// Notes a sync of the WAL that has ended `now`.
    pub fn synced(&self, now: Instant, took: Duration) {
        let mut until = self.0.lock();
        until.in_use = Some(now + Duration::from_millis(WAL_IN_USE_MS));
        if let Some(excess) = took.checked_sub(Duration::from_millis(WAL_SYNC_SLOW_MS)) {
            until.slow = until
                .slow
                .max(Some(now + MEMORY_MAX.min(excess * MEMORY_FACTOR)));
        }
    }

    /// Whether a slow sync of the WAL still counts.
    pub(crate) fn is_log_slow(&self, now: Instant) -> bool {
        self.0.lock().slow.is_some_and(|until| now <= until)
    }

    /// How long background work rests after a step from `began` to `now`.
    pub fn rest(&self, began: Instant, now: Instant) -> Duration {
        if !self.is_log_slow(now) {
            return Duration::ZERO;
        }
        let rest = (now - began) * BACKGROUND_REST_STEPS;
        rest.min(Duration::from_millis(BACKGROUND_REST_MS_MAX))
    }

    /// How long a backup rests after such a step.
    fn backup_rest(&self, began: Instant, now: Instant) -> Duration {
        let is_in_use = self.0.lock().in_use.is_some_and(|until| now <= until);
        let percent = if is_in_use { BACKUP_REST_PERCENT } else { 0 };
        let rest = (now - began) * percent / 100;
        let rest = rest.min(Duration::from_millis(BACKGROUND_REST_MS_MAX));
        rest.max(self.rest(began, now))
    }

    /// Rests between the steps of background work.
    pub fn paced<I: Iterator>(&self, steps: I) -> impl Iterator<Item = I::Item> {
        with_rests(steps, |began, now| self.rest(began, now))
    }

    /// Rests between the steps of a snapshot for a client.
    pub fn paced_backup<I: Iterator>(&self, steps: I) -> impl Iterator<Item = I::Item> {
        with_rests(steps, |began, now| self.backup_rest(began, now))
    }
}

/// A step is the making of an item and its use, since the receiver of a snapshot often writes it to the
/// same disk.
fn with_rests<I: Iterator>(
    mut steps: I,
    rest: impl Fn(Instant, Instant) -> Duration,
) -> impl Iterator<Item = I::Item> {
    let mut began = Instant::now();
    std::iter::from_fn(move || {
        std::thread::sleep(rest(began, Instant::now()));
        began = Instant::now();
        steps.next()
    })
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
    fn a_backup_also_rests_while_the_log_is_in_use() {
        let (start, ms) = (Instant::now(), Duration::from_millis);
        let pressure = LogPressure::default();
        let rest = |began, now| pressure.backup_rest(start + ms(began), start + ms(now));
        assert_eq!(rest(0, 20), Duration::ZERO);
        pressure.synced(start + ms(5_000), ms(1));
        assert_eq!(rest(5_000, 5_020), ms(20));
        assert_eq!(rest(0, 5_020), ms(BACKGROUND_REST_MS_MAX));
        assert_eq!(rest(5_000, 5_001 + WAL_IN_USE_MS), Duration::ZERO);
        pressure.synced(start + ms(6_000), ms(100));
        assert_eq!(rest(6_000, 6_020), ms(20) * BACKGROUND_REST_STEPS);
    }

    #[test]
    fn the_share_of_time_with_rests_grows_with_that_of_slow_syncs() {
        let (start, ms) = (Instant::now(), Duration::from_millis);
        // Syncs of these durations end at these times, in milliseconds.
        let paced_ms = |syncs: &[(u64, u64)]| {
            let pressure = LogPressure::default();
            let is_paced = |now: &u64| {
                for (took, _) in syncs.iter().filter(|(_, end)| end == now) {
                    pressure.synced(start + ms(*now), ms(*took));
                }
                !pressure.rest(start, start + ms(now + 1)).is_zero()
            };
            (0..2_000).filter(is_paced).count()
        };
        assert_eq!(paced_ms(&[(12, 0), (12, 1_000)]), 400);
        assert_eq!(paced_ms(&[(5_000, 0)]), 1_000);
        assert_eq!(paced_ms(&[(18, 0), (12, 20)]), 800);
        let always = Vec::from_iter((0..2_000).step_by(100).map(|end| (12, end)));
        assert_eq!(paced_ms(&always), 2_000);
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
