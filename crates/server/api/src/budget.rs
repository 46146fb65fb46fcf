//! The one account of the memory that responses hold while they wait for their clients.
//!
//! A call or a connection that cannot send takes a [`Hold`] for what it keeps meanwhile. Nobody ever waits for
//! the budget. Instead:
//!
//! 1. While it is used up, responses keep nothing that can be read again from the store.
//! 2. Other responses can still exceed it. Then the holds whose clients have not read for the longest time are
//!    evicted, which ends their calls.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Waker;
use std::time::Duration;
use tenet_base::sizes::READ_BYTES_MAX;
use tokio::time::Instant;

/// Held bytes above which a hold is evicted, and for how long its client must have read nothing.
const EVICTIONS: [(usize, Duration); 2] = [
    (3 * READ_BYTES_MAX / 2, Duration::from_secs(2)),
    (7 * READ_BYTES_MAX / 4, Duration::from_millis(250)),
];
/// Held bytes above which the oldest large hold is evicted at once.
const HELD_BYTES_MAX: usize = 2 * READ_BYTES_MAX;
/// Bytes of evicted holds whose owners have not freed them yet, above which no further large one is admitted.
const EVICTED_BYTES_MAX: usize = READ_BYTES_MAX / 2;
/// Up to this size a hold is small: all clients that read have such ones for a moment.
const SMALL_BYTES_MAX: usize = 128 * 1024;
/// Added to the number of a small hold.
const SMALL: u64 = 1 << 63;

/// The budget of a server. A clone is another handle to it.
#[derive(Clone, Debug, Default)]
pub struct Budget(Arc<Account>);

#[derive(Debug, Default)]
struct Account {
    /// The sum of all holds. Changed only under the lock.
    held_bytes: AtomicUsize,
    holds: Mutex<Holds>,
}

#[derive(Debug, Default)]
struct Holds {
    /// By their numbers, so the large ones come first, and among each kind the oldest.
    all: BTreeMap<u64, Held>,
    last_number: u64,
    /// The bytes of those that were evicted and still exist, by their numbers, and their sum.
    evicted: BTreeMap<u64, usize>,
    evicted_bytes: usize,
}

#[derive(Debug)]
struct Held {
    bytes: usize,
    since: Instant,
    waker: Waker,
}

impl Budget {
    /// Whether responses should keep as little as they can.
    #[inline]
    #[must_use]
    pub fn is_used_up(&self) -> bool {
        self.held_bytes() >= READ_BYTES_MAX
    }

    /// The sum of all holds.
    #[inline]
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.0.held_bytes.load(Ordering::Relaxed)
    }

    /// Whether a response that holds nothing yet may take a hold. An evicted call frees its memory only when it
    /// runs, and a thousand calls that were woken together may all run before it.
    #[must_use]
    pub fn admits(&self, bytes: usize) -> bool {
        bytes <= SMALL_BYTES_MAX || self.0.holds.lock().evicted_bytes <= EVICTED_BYTES_MAX
    }

    /// Charges bytes for a client that has read until now. `waker` is woken if the hold is evicted.
    #[must_use]
    pub fn hold(&self, bytes: usize, waker: &Waker) -> Hold {
        let mut holds = self.0.holds.lock();
        holds.last_number += 1;
        let number = holds.last_number + if bytes <= SMALL_BYTES_MAX { SMALL } else { 0 };
        let (since, waker) = (Instant::now(), waker.clone());
        holds.all.insert(
            number,
            Held {
                bytes,
                since,
                waker,
            },
        );
        self.0.held_bytes.fetch_add(bytes, Ordering::Relaxed);
        drop(holds);
        self.0.evict();
        Hold {
            account: Arc::clone(&self.0),
            number,
        }
    }
}

impl Account {
    fn evict(&self) {
        let held_bytes = || self.held_bytes.load(Ordering::Relaxed);
        while held_bytes() > EVICTIONS[0].0 {
            let mut holds = self.holds.lock();
            let is_due = |(number, held): &(&u64, &Held)| {
                let stalled = held.since.elapsed();
                let exceeds =
                    |(bytes, time): &(usize, Duration)| held_bytes() > *bytes && stalled >= *time;
                EVICTIONS.iter().any(exceeds) || (held_bytes() > HELD_BYTES_MAX && **number < SMALL)
            };
            let oldest = [0, SMALL]
                .into_iter()
                .filter_map(|from| holds.all.range(from..).next());
            let due = oldest.filter(is_due).map(|(number, _)| *number).next();
            let Some((number, oldest)) = due.and_then(|due| holds.all.remove_entry(&due)) else {
                return;
            };
            holds.evicted.insert(number, oldest.bytes);
            holds.evicted_bytes += oldest.bytes;
            self.held_bytes.fetch_sub(oldest.bytes, Ordering::Relaxed);
            drop(holds);
            oldest.waker.wake();
        }
    }
}

/// A part of the budget, released when dropped. Once its client has read, it is replaced by a new one.
#[derive(Debug)]
pub struct Hold {
    account: Arc<Account>,
    number: u64,
}

impl Hold {
    /// Changes the bytes, although the client has not read. Returns false if the hold was evicted: then its
    /// owner has to free them.
    #[must_use]
    pub fn renew(&self, bytes: usize) -> bool {
        let mut holds = self.account.holds.lock();
        let Some(held) = holds.all.get_mut(&self.number) else {
            return false;
        };
        let before = std::mem::replace(&mut held.bytes, bytes);
        // The difference wraps if it is negative.
        (self.account.held_bytes).fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
        drop(holds);
        if bytes > before {
            self.account.evict();
        }
        true
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let mut holds = self.account.holds.lock();
        let evicted = holds.evicted.remove(&self.number);
        holds.evicted_bytes -= evicted.unwrap_or(0);
        let held = holds.all.remove(&self.number);
        let bytes = held.as_ref().map_or(0, |held| held.bytes);
        self.account.held_bytes.fetch_sub(bytes, Ordering::Relaxed);
        // The waker may be the last reference to a task.
        drop(holds);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PART: usize = READ_BYTES_MAX / 4;

    fn holds(budget: &Budget, count: usize) -> Vec<Hold> {
        Vec::from_iter((0..count).map(|_| budget.hold(PART, Waker::noop())))
    }

    fn kept(holds: &[Hold]) -> Vec<bool> {
        holds.iter().map(|hold| hold.renew(PART)).collect()
    }

    #[test]
    fn a_hold_counts_until_it_is_dropped() {
        let budget = Budget::default();
        let mut all = holds(&budget, 4);
        assert!(budget.is_used_up());
        assert!(all[0].renew(1));
        assert_eq!(budget.held_bytes(), 3 * PART + 1);
        all.clear();
        assert_eq!(budget.held_bytes(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn the_longest_stalled_are_evicted_and_sooner_the_more_is_held() {
        for (stalled, left) in [
            (Duration::ZERO, 8),
            (EVICTIONS[1].1, 7),
            (EVICTIONS[0].1, 6),
        ] {
            let budget = Budget::default();
            let old = holds(&budget, 8);
            tokio::time::advance(stalled).await;
            let new = holds(&budget, 1);
            assert_eq!(budget.held_bytes(), left * PART);
            assert_eq!(kept(&old), Vec::from_iter((0..8).map(|at| at > 8 - left)));
            assert_eq!(kept(&new), [true]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn large_holds_are_not_admitted_until_the_evicted_ones_are_freed() {
        let budget = Budget::default();
        let small = budget.hold(0, Waker::noop());
        let mut all = holds(&budget, 11);
        assert!(small.renew(0), "its client has just read");
        assert!(!budget.admits(PART) && budget.admits(SMALL_BYTES_MAX));
        all.retain(|hold| hold.renew(PART));
        assert!(budget.admits(PART));
    }
}
