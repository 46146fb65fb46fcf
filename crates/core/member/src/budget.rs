//! The one budget of bytes that all background work on the disk shares.
//!
//! Rewrites, the scrub, snapshots, the preload and deletions each do a small step, pay for it here,
//! and rest as long as they are told. The budget is a token bucket. A slow fsync of the WAL halves
//! its rate, and time without one restores it. Garbage in the store raises the lowest rate, so that
//! rewrites keep up. While nobody writes, there is no limit.
//!
//! Work that can wait also rests as long as its last step took, and longer after slow fsyncs. On a
//! small machine it would otherwise take all cores without ever reaching the rate.
//!
//! Flushes do not pay: writes would soon wait for them.
//!
//! Invariants: work never stops, and no rest is longer than [`REST_US_MAX`]. Nothing here reads a
//! clock; callers pass the time of one monotonic clock.

use parking_lot::Mutex;

/// The highest rate while clients write.
const BYTES_PER_SECOND: u64 = 256 << 20;
/// How often slow fsyncs can halve the rate.
const HALVINGS_MAX: u32 = 4;
/// An fsync is slow if it takes longer than this, and more than twice as long as is usual without
/// background work. Otherwise a slow disk would always get the lowest rate.
const SLOW_SYNC_US: u64 = 10_000;
/// The time without a slow fsync that undoes one halving.
const RECOVERY_US: u64 = 250_000;
/// The time after which the WAL, or background work, counts as idle.
const IDLE_US: u64 = 200_000;
/// Unused tokens are kept for this long, so that the time of a step counts towards its bytes.
const BURST_US: u64 = 10_000;
/// The longest rest. A peer gives a snapshot up after a few seconds of silence.
const REST_US_MAX: u64 = 500_000;

/// How far rewrites are behind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Backlog {
    /// The eighths of the store's files that are garbage. Rewrites begin at one.
    pub(crate) garbage_eighths: u32,
    /// Disk space is low, or a client or an overdue flush waits for the keeper.
    pub(crate) is_urgent: bool,
}

/// The budget of a member, shared by the threads that do background work.
#[derive(Debug)]
pub struct Budget(Mutex<Bucket>);

#[derive(Debug, Default)]
struct Bucket {
    bytes_per_second: u64,
    halvings: u32,
    /// When `halvings` last changed.
    changed_us: u64,
    /// The mean duration of an fsync without background work.
    usual_sync_us: u64,
    /// The WAL counts as in use until this time.
    writes_until_us: u64,
    /// Background work counts as running until this time.
    works_until_us: u64,
    /// The bytes so far are paid for at this time.
    paid_us: u64,
    backlog: Backlog,
}

impl Default for Budget {
    fn default() -> Self {
        Budget::new(BYTES_PER_SECOND)
    }
}

impl Budget {
    /// A budget with this highest rate.
    #[must_use]
    pub fn new(bytes_per_second: u64) -> Self {
        Budget(Mutex::new(Bucket {
            bytes_per_second,
            ..Bucket::default()
        }))
    }

    /// Notes an fsync of the WAL that has just ended.
    pub fn synced(&self, now_us: u64, took_us: u64) {
        let mut bucket = self.0.lock();
        bucket.writes_until_us = now_us + IDLE_US;
        if now_us >= bucket.works_until_us {
            bucket.usual_sync_us = (7 * bucket.usual_sync_us + took_us) / 8;
        }
        bucket.recover(now_us);
        if took_us > SLOW_SYNC_US.max(2 * bucket.usual_sync_us) {
            bucket.halvings = HALVINGS_MAX.min(bucket.halvings + 1);
            bucket.changed_us = now_us;
        }
    }

    /// Pays for a step of background work that has just ended. Returns how long to rest before the
    /// next, in microseconds. Work that cannot wait passes zero for `took_us`.
    #[must_use]
    pub fn spend(&self, now_us: u64, bytes: u64, took_us: u64) -> u64 {
        let mut bucket = self.0.lock();
        bucket.recover(now_us);
        let mut rest_us = 0;
        if now_us < bucket.writes_until_us {
            let cost_us = bytes.saturating_mul(1_000_000) / bucket.rate();
            let from_us = bucket.paid_us.max(now_us.saturating_sub(BURST_US));
            bucket.paid_us = (from_us + cost_us).min(now_us + REST_US_MAX);
            let yielded_us =
                took_us.saturating_mul((1 + bucket.halvings).into()) >> bucket.raises();
            rest_us = bucket
                .paid_us
                .saturating_sub(now_us)
                .max(yielded_us.min(REST_US_MAX));
        }
        bucket.works_until_us = now_us + rest_us + IDLE_US;
        rest_us
    }

    /// Like [`Budget::spend`], for work that frees disk space. It does not rest while that is urgent.
    #[must_use]
    pub fn spend_to_free(&self, now_us: u64, bytes: u64, took_us: u64) -> u64 {
        let is_urgent = self.0.lock().backlog.is_urgent;
        if is_urgent {
            0
        } else {
            self.spend(now_us, bytes, took_us)
        }
    }

    pub(crate) fn set_backlog(&self, backlog: Backlog) {
        self.0.lock().backlog = backlog;
    }
}

impl Bucket {
    fn recover(&mut self, now_us: u64) {
        let periods = now_us.saturating_sub(self.changed_us) / RECOVERY_US;
        self.halvings -= periods.min(self.halvings.into()) as u32;
        self.changed_us += periods * RECOVERY_US;
    }

    /// Each eighth of garbage beyond the first doubles the lowest rate, and halves the rest for time.
    fn raises(&self) -> u32 {
        self.backlog.garbage_eighths.saturating_sub(1)
    }

    fn rate(&self) -> u64 {
        let halvings = self
            .halvings
            .min(HALVINGS_MAX.saturating_sub(self.raises()));
        (self.bytes_per_second >> halvings).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RATE: u64 = 16_000_000;
    const STEP_BYTES: u64 = 10_000;
    const FAST_US: u64 = 500;
    const SLOW_US: u64 = 40_000;

    struct Disk {
        budget: Budget,
        now_us: u64,
    }

    impl Disk {
        fn new() -> Self {
            let budget = Budget::new(RATE);
            Disk { budget, now_us: 0 }
        }

        /// Runs workers for ten seconds beside an fsync every 50 ms. Returns the share of the
        /// highest rate that each got, in percent.
        fn run<const WORKERS: usize>(&mut self, sync_us: u64) -> [u64; WORKERS] {
            let mut workers = [(0, 0); WORKERS];
            for _ in 0..100_000 {
                self.now_us += 100;
                if self.now_us % 50_000 == 100 {
                    self.budget.synced(self.now_us, sync_us);
                }
                for (bytes, until_us) in workers.iter_mut().filter(|one| one.1 <= self.now_us) {
                    *until_us = self.now_us + self.budget.spend(self.now_us, STEP_BYTES, 0);
                    *bytes += STEP_BYTES;
                }
            }
            workers.map(|(bytes, _)| (10 * bytes + RATE / 2) / RATE)
        }
    }

    #[test]
    fn workers_share_the_rate_evenly() {
        assert_eq!(Disk::new().run(FAST_US), [100]);
        assert_eq!(Disk::new().run(FAST_US), [25; 4]);
    }

    #[test]
    fn slow_fsyncs_slow_the_work_down_but_never_stop_it_and_it_recovers() {
        let mut disk = Disk::new();
        disk.run::<1>(FAST_US);
        let [[slowed], [recovered]] = [disk.run(SLOW_US), disk.run(FAST_US)];
        assert!(
            (1..10).contains(&slowed) && recovered > 90,
            "{slowed} {recovered}"
        );
    }

    #[test]
    fn a_disk_that_is_always_slow_keeps_the_full_rate() {
        let mut disk = Disk::new();
        disk.run::<0>(SLOW_US);
        assert_eq!(disk.run(SLOW_US), [100]);
    }

    #[test]
    fn garbage_raises_the_lowest_rate() {
        let shares = [1, 3, 5].map(|garbage_eighths| {
            let mut disk = Disk::new();
            disk.budget.set_backlog(Backlog {
                garbage_eighths,
                is_urgent: false,
            });
            disk.run::<1>(SLOW_US)[0]
        });
        assert!(shares[0] < shares[1] && shares[1] < shares[2], "{shares:?}");
    }

    #[test]
    fn beside_writes_a_slow_step_rests_as_long_as_it_took() {
        let budget = Budget::new(RATE);
        assert_eq!(budget.spend(0, 0, 3_000), 0);
        budget.synced(0, FAST_US);
        assert_eq!(budget.spend(0, 0, 3_000), 3_000);
        budget.synced(0, SLOW_US);
        assert_eq!(budget.spend(0, 0, 3_000), 6_000);
        assert_eq!(budget.spend(0, 0, u64::MAX), REST_US_MAX);
    }

    #[test]
    fn there_is_no_rest_without_writes_or_for_urgent_work_and_never_a_long_one() {
        let budget = Budget::new(RATE);
        assert_eq!(budget.spend(0, u64::MAX, 0), 0);
        budget.synced(0, FAST_US);
        assert_eq!(budget.spend_to_free(0, u64::MAX, 0), REST_US_MAX);
        budget.set_backlog(Backlog {
            garbage_eighths: 0,
            is_urgent: true,
        });
        assert_eq!(budget.spend_to_free(0, u64::MAX, 0), 0);
        assert_eq!(budget.spend(0, 1, 0), REST_US_MAX);
        assert_eq!(budget.spend(REST_US_MAX, u64::MAX, 0), 0);
    }
}
