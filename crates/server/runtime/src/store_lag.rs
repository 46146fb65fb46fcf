//! Delays writes while the store is far behind the log.
//!
//! What is logged stays in memory until it is flushed, so a slow store would fill the memory. Beyond a limit,
//! the log may grow only by a share of what the keeper's job has moved.
//!
//! At a first limit this member's clients wait, for a bounded time, which Raft does not notice. Other members
//! have clients too, so at a second the log writer waits. That acts like a slow disk: reads go on, the leader
//! sends less, and leadership may move away.
//!
//! Invariant: anybody waits only while the keeper has a job, and then no job rests or waits for the log.

use parking_lot::{Condvar, Mutex};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tenet_base::limits::{
    STORE_FLUSH_BYTES, STORE_LAG_BYTES, STORE_LAG_BYTES_MAX, STORE_LAG_WAIT_BYTES_PER_MS,
    STORE_LAG_WAIT_MS_MAX,
};
use tokio::sync::Notify;

/// Bytes that a job moves for each that the log may write beyond the limit. With one, the lag would not shrink.
const MOVED_BYTES_PER_LOGGED: u64 = 2;
/// A rewrite has to move so many times more: it shortens no lag, and several may run between two flushes.
const REWRITE_FACTOR: u64 = 8;
/// A flush is overdue when so much more was logged than made it due.
const OVERDUE_BYTES: u64 = 3 * STORE_FLUSH_BYTES;
/// The least time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// How far the store is behind, shared by the log writer, the keeper and the calls that write.
#[derive(Debug, Default)]
pub struct StoreLag {
    account: Mutex<Account>,
    changed: Condvar,
    rest_ended: Condvar,
    /// Follows from the account. Every write reads it.
    holds_clients: AtomicBool,
    released: Notify,
}

#[derive(Debug, Default)]
struct Account {
    /// Bytes of entries that were logged since the last completed flush began.
    unflushed_bytes: u64,
    job: Option<Job>,
    /// The lag that ends the rest of a job.
    restless_bytes: u64,
    warned_at: Option<Instant>,
}

#[derive(Debug)]
struct Job {
    /// What was unflushed when it began.
    found_bytes: u64,
    moved_bytes: u64,
}

impl Account {
    /// Few writes never exceed a limit, however long the job is.
    fn exceeds(&self, limit_bytes: u64) -> bool {
        self.job.as_ref().is_some_and(|job| {
            let free_bytes = limit_bytes.max(job.found_bytes + STORE_FLUSH_BYTES);
            self.unflushed_bytes > free_bytes + job.moved_bytes / MOVED_BYTES_PER_LOGGED
        })
    }

    fn may_rest(&self) -> bool {
        self.unflushed_bytes < self.restless_bytes && !self.exceeds(STORE_LAG_BYTES)
    }

    fn warn(&mut self) {
        if self
            .warned_at
            .is_none_or(|at| at.elapsed() >= WARNING_INTERVAL)
        {
            self.warned_at = Some(Instant::now());
            tracing::warn!(
                "unflushed-bytes" = self.unflushed_bytes,
                "delaying writes, since the store is far behind the WAL; check the disk of \
                 --data-dir and the CPU, or write less"
            );
        }
    }
}

impl StoreLag {
    #[inline]
    /// x
    pub fn holds_clients(&self) -> bool {
        self.holds_clients.load(Ordering::SeqCst)
    }

    /// Waits until a request of so many bytes may be proposed.
    pub async fn admit_request(&self, bytes: u64) {
        let released = self.released.notified();
        if self.holds_clients() {
            let most_ms = (bytes / STORE_LAG_WAIT_BYTES_PER_MS).min(STORE_LAG_WAIT_MS_MAX);
            let _ = tokio::time::timeout(Duration::from_millis(most_ms), released).await;
        }
    }

    /// Blocks until entries of so many bytes may be logged. Returns whether they had to wait.
    pub(crate) fn admit_entries(&self, bytes: u64) -> bool {
        let mut account = self.account.lock();
        let must_wait = |account: &mut Account| bytes > 0 && account.exceeds(STORE_LAG_BYTES_MAX);
        let waits = must_wait(&mut account);
        self.changed.wait_while(&mut account, must_wait);
        account.unflushed_bytes += bytes;
        if !account.may_rest() {
            self.rest_ended.notify_one();
        }
        self.announce(&mut account);
        waits
    }

    /// Lets the keeper sleep for so long, or until the flush that is due at `flush_bytes` is overdue:
    /// clients would soon wait for that, longer than for a busy disk.
    pub(crate) fn rest(&self, most: Duration, flush_bytes: u64) {
        let mut account = self.account.lock();
        account.restless_bytes = flush_bytes + OVERDUE_BYTES;
        self.rest_ended
            .wait_while_for(&mut account, |account| account.may_rest(), most);
    }

    pub(crate) fn begin_job(&self) {
        let mut account = self.account.lock();
        account.job = Some(Job {
            found_bytes: account.unflushed_bytes,
            moved_bytes: 0,
        });
    }

    /// Notes the bytes that the job has written and read so far.
    pub(crate) fn set_moved_bytes(&self, bytes: u64, is_rewrite: bool) {
        let mut account = self.account.lock();
        if let Some(job) = &mut account.job {
            job.moved_bytes = bytes / if is_rewrite { REWRITE_FACTOR } else { 1 };
        }
        self.announce(&mut account);
    }

    pub(crate) fn end_job(&self, has_flushed: bool) {
        let mut account = self.account.lock();
        if let Some(job) = account.job.take().filter(|_| has_flushed) {
            account.unflushed_bytes -= job.found_bytes;
        }
        self.announce(&mut account);
    }

    /// Tells those that wait of a change in the account.
    fn announce(&self, account: &mut Account) {
        self.changed.notify_one();
        let holds = account.exceeds(STORE_LAG_BYTES);
        if holds != self.holds_clients() {
            self.holds_clients.store(holds, Ordering::SeqCst);
            match holds {
                true => account.warn(),
                false => self.released.notify_waiters(),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::limits::STORE_REWRITE_BYTES_MAX;

    const MIB: u64 = 1 << 20;

    /// Logs until clients are held. Returns the bytes.
    fn log_all(lag: &StoreLag) -> u64 {
        let mut bytes = 0;
        while !lag.holds_clients() {
            assert!(!lag.admit_entries(MIB));
            bytes += MIB;
        }
        bytes
    }

    #[test]
    fn endless_writes_go_on_at_each_step_of_a_flush_within_bounded_memory() {
        let lag = StoreLag::default();
        let unflushed_bytes = || lag.account.lock().unflushed_bytes;
        lag.admit_entries(STORE_FLUSH_BYTES);
        for _ in 0..50 {
            let flushed_bytes = unflushed_bytes();
            lag.begin_job();
            log_all(&lag);
            for step in 1..=flushed_bytes / (2 * MIB) {
                lag.set_moved_bytes(step * 2 * MIB, false);
                assert_eq!(log_all(&lag), MIB);
            }
            assert!(unflushed_bytes() <= STORE_LAG_BYTES * 3 / 2 + STORE_FLUSH_BYTES);
            lag.end_job(true);
        }
    }

    #[test]
    fn the_lag_stays_bounded_with_the_longest_rewrites_between_flushes() {
        let lag = StoreLag::default();
        let run = |moved_bytes, is_rewrite| {
            lag.begin_job();
            lag.set_moved_bytes(moved_bytes, is_rewrite);
            log_all(&lag);
            lag.end_job(!is_rewrite);
        };
        for _ in 0..50 {
            let bytes = lag.account.lock().unflushed_bytes;
            assert!(bytes < 2 * STORE_LAG_BYTES, "{bytes}");
            run(bytes, false);
            (0..bytes.div_ceil(STORE_REWRITE_BYTES_MAX / 2)).for_each(|_| run(160 * MIB, true));
        }
    }

    #[test]
    fn only_a_flush_shortens_the_lag_and_some_writes_always_pass() {
        for (has_flushed, free_bytes) in [(true, STORE_LAG_BYTES), (false, STORE_FLUSH_BYTES)] {
            let lag = StoreLag::default();
            lag.admit_entries(10 * STORE_LAG_BYTES_MAX);
            lag.begin_job();
            lag.end_job(has_flushed);
            lag.begin_job();
            assert_eq!(log_all(&lag), free_bytes + MIB);
            assert!(!lag.admit_entries(0), "a vote alone does not wait");
        }
    }

    /// Checks that a job rests at a lag of `bytes`, and is woken by one more.
    fn lag_after_rest(flush_bytes: u64, bytes: u64) -> StoreLag {
        let (lag, began) = (StoreLag::default(), Instant::now());
        let (short, long) = (Duration::from_millis(50), Duration::from_secs(30));
        lag.begin_job();
        lag.admit_entries(bytes);
        std::thread::scope(|threads| {
            threads.spawn(|| lag.rest(long, flush_bytes));
            lag.rest(short, flush_bytes);
            assert!(began.elapsed() >= short);
            lag.admit_entries(1);
        });
        lag.rest(long, flush_bytes);
        assert!(began.elapsed() < long);
        lag
    }

    #[test]
    fn a_job_rests_until_a_flush_is_overdue() {
        for flush_bytes in [STORE_FLUSH_BYTES, 80 * MIB] {
            let lag = lag_after_rest(flush_bytes, flush_bytes + OVERDUE_BYTES - 1);
            assert!(!lag.holds_clients());
        }
    }

    #[test]
    fn a_job_does_not_rest_while_clients_wait_although_no_flush_is_due() {
        assert!(lag_after_rest(2 * STORE_LAG_BYTES, STORE_LAG_BYTES).holds_clients());
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_waits_for_the_store_but_no_longer_than_its_size_allows() {
        let lag = StoreLag::default();
        let waited_ms = async |bytes| {
            let begin = tokio::time::Instant::now();
            lag.admit_request(bytes).await;
            begin.elapsed().as_millis()
        };
        lag.begin_job();
        assert_eq!(waited_ms(MIB).await, 0);
        log_all(&lag);
        assert_eq!(waited_ms(MIB).await, STORE_LAG_WAIT_MS_MAX.into());
        let step = async {
            tokio::time::sleep(Duration::from_millis(700)).await;
            lag.set_moved_bytes(4 * MIB, false);
        };
        assert_eq!(
            tokio::join!(waited_ms(500), waited_ms(MIB), step),
            (50, 700, ())
        );
    }
}
