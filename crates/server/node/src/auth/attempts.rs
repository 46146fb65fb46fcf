//! Slows down addresses from which wrong passwords come.
//!
//! An address has as many passwords checked at once as there are threads for it. Its other attempts
//! wait here, so a burst does not stand before the passwords of other addresses, and is slowed down
//! as soon as its first ones have failed.
//!
//! An address may fail some times. After that its attempts are checked one by one at a low priority,
//! with a pause that grows with each failure and shrinks as time passes. Attempts from other addresses
//! are not affected.

use super::passwords::Priority;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tenet_base::limits::{FAILED_LOGINS_WAITING_MAX, FAILING_ADDRESSES_MAX, PASSWORDS_WAITING_MAX};
use tenet_proto::ApiError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// Failures without a pause.
const FREE_FAILURES: u32 = 5;
/// The pause after the first failure beyond them. It doubles with each further one.
const PAUSE: Duration = Duration::from_millis(50);
/// The longest pause. It must be shorter than the timeouts of clients, which would otherwise report a
/// server that does not respond instead of a wrong password.
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// Time after which one failure is forgotten.
const FORGET_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug)]
struct Address {
    failures: u32,
    last: Instant,
    /// The queue of all its attempts. Each that waits or runs holds a reference.
    places: Arc<Semaphore>,
    /// The queue that follows it while the address is slowed down, with one place.
    turn: Arc<Semaphore>,
}

impl Address {
    /// The failures that are not forgotten yet.
    fn failures(&self, now: Instant) -> u32 {
        let forgotten = now.duration_since(self.last).as_secs() / FORGET_AFTER.as_secs();
        self.failures
            .saturating_sub(u32::try_from(forgotten).unwrap_or(u32::MAX))
    }

    fn fail(&mut self, now: Instant) {
        self.failures = self.failures(now) + 1;
        self.last = now;
    }

    /// The pause before its next attempt, if it is slowed down.
    fn pause(&self, now: Instant) -> Option<Duration> {
        let excess = self.failures(now).checked_sub(FREE_FAILURES + 1)?;
        Some((PAUSE * 2_u32.pow(excess.min(10))).min(PAUSE_MAX))
    }
}

/// The addresses with recent attempts.
#[derive(Debug)]
pub(super) struct Attempts {
    /// Passwords of one address that are checked at the same time.
    at_once: usize,
    addresses: Mutex<HashMap<Box<str>, Arc<Mutex<Address>>>>,
}

impl Attempts {
    pub(super) fn new(at_once: usize) -> Self {
        Attempts {
            at_once,
            addresses: Mutex::default(),
        }
    }

    /// Whether a password from this address is right: as `known` says, or else `verify` in its turn.
    ///
    /// # Errors
    /// If too many wait already, or that of `verify`.
    pub(super) async fn check<F: Future<Output = Result<bool, ApiError>> + Send + 'static>(
        &self,
        address: &str,
        known: impl Fn() -> Option<bool>,
        verify: impl FnOnce(Priority) -> F,
    ) -> Result<bool, ApiError> {
        if let Some(right) = known() {
            return Ok(right);
        }
        let address = self.address(address);
        let places = Arc::clone(&address.lock().places);
        let mut place = wait(places, PASSWORDS_WAITING_MAX).await?;
        let pause = || address.lock().pause(Instant::now());
        if pause().is_some() && known().is_none() {
            drop(place);
            let turn = Arc::clone(&address.lock().turn);
            place = wait(turn, FAILED_LOGINS_WAITING_MAX).await?;
        }
        // An attempt that stood before this one may have had the same password.
        if let Some(right) = known() {
            return Ok(right);
        }
        let verify = if let Some(pause) = pause() {
            tokio::time::sleep(pause).await;
            verify(Priority::Low)
        } else {
            verify(Priority::Normal)
        };
        // In a task, so that the attempt keeps its place and counts though its client gives up.
        let verdict = tokio::spawn(async move {
            let right = verify.await?;
            if !right {
                address.lock().fail(Instant::now());
            }
            drop(place);
            Ok(right)
        });
        verdict.await.map_err(|_| ApiError::Stopped)?
    }

    /// What is known of an address. One for which there is no room is new at each attempt.
    fn address(&self, name: &str) -> Arc<Mutex<Address>> {
        let now = Instant::now();
        let mut addresses = self.addresses.lock();
        if let Some(known) = addresses.get(name) {
            return Arc::clone(known);
        }
        if addresses.len() >= FAILING_ADDRESSES_MAX {
            addresses.retain(|_, old| Arc::strong_count(old) > 1 || old.lock().failures(now) > 0);
        }
        let address = Arc::new(Mutex::new(Address {
            failures: 0,
            last: now,
            places: Arc::new(Semaphore::new(self.at_once)),
            turn: Arc::new(Semaphore::new(1)),
        }));
        if addresses.len() < FAILING_ADDRESSES_MAX {
            addresses.insert(name.into(), Arc::clone(&address));
        }
        address
    }
}

/// Waits for a place, unless `limit` others wait or have one.
async fn wait(queue: Arc<Semaphore>, limit: usize) -> Result<OwnedSemaphorePermit, ApiError> {
    // One reference is that of the address.
    if Arc::strong_count(&queue) - 1 > limit {
        return Err(ApiError::RequestTooManyRequests);
    }
    queue.acquire_owned().await.map_err(|_| ApiError::Stopped)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU32, Ordering};
    use tokio::task::JoinHandle;
    use tokio::time::sleep;

    const HASH: Duration = Duration::from_millis(60);
    const BAD: &str = "10.0.0.1";
    const GOOD: &str = "10.0.0.2";

    /// A member with one thread for passwords.
    struct Member {
        attempts: Attempts,
        thread: Semaphore,
        hashes: AtomicU32,
    }

    impl Member {
        fn new() -> Arc<Self> {
            Arc::new(Member {
                attempts: Attempts::new(1),
                thread: Semaphore::new(1),
                hashes: AtomicU32::new(0),
            })
        }

        fn hashes(&self) -> u32 {
            self.hashes.load(Ordering::Relaxed)
        }

        async fn hash(self: Arc<Self>, right: bool) -> Result<bool, ApiError> {
            let _thread = self.thread.acquire().await;
            self.hashes.fetch_add(1, Ordering::Relaxed);
            sleep(HASH).await;
            Ok(right)
        }

        /// Begins an attempt with a password that was not seen before.
        fn attempt(
            self: &Arc<Self>,
            address: &'static str,
            right: bool,
        ) -> JoinHandle<Result<bool, ApiError>> {
            let member = Arc::clone(self);
            let verify = Arc::clone(self).hash(right);
            tokio::spawn(async move { member.attempts.check(address, || None, |_| verify).await })
        }

        /// How long a right password takes.
        async fn login(self: &Arc<Self>, address: &'static str) -> Duration {
            let start = Instant::now();
            assert_eq!(self.attempt(address, true).await.unwrap(), Ok(true));
            start.elapsed()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_failing_address_waits() {
        let member = Member::new();
        for _ in 0..FREE_FAILURES {
            assert_eq!(member.attempt(BAD, false).await.unwrap(), Ok(false));
            assert_eq!(member.login(BAD).await, HASH);
        }
        for _ in 0..20 {
            assert_eq!(member.attempt(BAD, false).await.unwrap(), Ok(false));
        }
        assert_eq!(member.login(GOOD).await, HASH);
        let (first, second) = tokio::join!(member.login(BAD), member.login(BAD));
        assert_eq!((first, second), (PAUSE_MAX + HASH, 2 * (PAUSE_MAX + HASH)));
        // It recovers with time.
        tokio::time::advance(FORGET_AFTER * 30).await;
        assert_eq!(member.login(BAD).await, HASH);
    }

    #[tokio::test(start_paused = true)]
    async fn only_an_address_that_is_slowed_down_has_a_low_priority() {
        let attempts = Attempts::new(1);
        let fail = async |address, expected| {
            let verify = |priority| {
                assert_eq!(priority, expected);
                std::future::ready(Ok(false))
            };
            assert_eq!(attempts.check(address, || None, verify).await, Ok(false));
        };
        for _ in 0..=FREE_FAILURES {
            fail(BAD, Priority::Normal).await;
        }
        fail(BAD, Priority::Low).await;
        fail(GOOD, Priority::Normal).await;
        tokio::time::advance(FORGET_AFTER * 2).await;
        fail(BAD, Priority::Normal).await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_burst_is_slowed_down_and_does_not_stand_before_others() {
        let member = Member::new();
        let burst: Vec<_> = (0..500).map(|_| member.attempt(BAD, false)).collect();
        sleep(HASH / 2).await;
        assert!(member.login(GOOD).await <= 2 * HASH);
        let mut wrong = 0;
        for attempt in burst {
            match attempt.await.unwrap() {
                Ok(false) => wrong += 1,
                other => assert_eq!(other, Err(ApiError::RequestTooManyRequests)),
            }
        }
        assert_eq!(
            wrong,
            FREE_FAILURES as usize + 1 + FAILED_LOGINS_WAITING_MAX
        );
    }

    #[tokio::test(start_paused = true)]
    async fn the_pause_grows_for_attempts_that_wait_already() {
        let member = Member::new();
        let _burst: Vec<_> = (0..100).map(|_| member.attempt(BAD, false)).collect();
        sleep(10 * PAUSE_MAX).await;
        assert!(member.hashes() < 20, "{}", member.hashes());
    }

    #[tokio::test(start_paused = true)]
    async fn an_attempt_counts_though_its_client_gives_up() {
        let member = Member::new();
        for _ in 0..=FREE_FAILURES {
            let attempt = member.attempt(BAD, false);
            sleep(HASH / 2).await;
            attempt.abort();
            sleep(HASH).await;
        }
        assert_eq!(member.login(BAD).await, PAUSE + HASH);
    }

    #[tokio::test(start_paused = true)]
    async fn a_crowd_with_one_password_costs_one_hash() {
        for right in [true, false] {
            let member = Member::new();
            let crowd = (0..PASSWORDS_WAITING_MAX).map(|_| {
                let member = Arc::clone(&member);
                tokio::spawn(async move {
                    let known = || (member.hashes() > 0).then_some(right);
                    let verify = Arc::clone(&member).hash(right);
                    member.attempts.check(GOOD, known, |_| verify).await
                })
            });
            for attempt in crowd.collect::<Vec<_>>() {
                assert_eq!(attempt.await.unwrap(), Ok(right));
            }
            assert_eq!(member.hashes(), 1);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_queue_of_an_address_has_a_limit() {
        let member = Member::new();
        let _full = Vec::from_iter((0..PASSWORDS_WAITING_MAX).map(|_| member.attempt(BAD, true)));
        sleep(HASH / 2).await;
        let rejected = member.attempt(BAD, true).await.unwrap();
        assert_eq!(rejected, Err(ApiError::RequestTooManyRequests));
        assert!(member.login(GOOD).await <= 2 * HASH);
    }

    #[test]
    fn a_full_table_forgets_only_idle_addresses_without_failures() {
        let attempts = Attempts::new(1);
        let is_known = |name: &str| attempts.addresses.lock().contains_key(name);
        let _busy = attempts.address("busy");
        attempts.address("idle");
        for number in 2..FAILING_ADDRESSES_MAX {
            attempts
                .address(&number.to_string())
                .lock()
                .fail(Instant::now());
        }
        attempts.address(BAD).lock().fail(Instant::now());
        attempts.address(GOOD);
        let known = ["busy", "2", BAD, "idle", GOOD].map(is_known);
        assert_eq!(known, [true, true, true, false, false]);
    }
}
