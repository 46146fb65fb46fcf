//! Applies the [`Budget`] of background work in real time: it reads the clock and sleeps.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};
use tenet_member::Budget;

/// A budget and its clock. Clones share them.
#[derive(Clone, Debug)]
pub struct Pacer {
    budget: Arc<Budget>,
    start: Instant,
}

impl Default for Pacer {
    fn default() -> Self {
        Pacer {
            budget: Arc::default(),
            start: Instant::now(),
        }
    }
}

impl Pacer {
    /// The budget.
    #[must_use]
    pub fn budget(&self) -> &Arc<Budget> {
        &self.budget
    }

    /// The time on the clock of the budget.
    #[must_use]
    pub fn now_us(&self) -> u64 {
        self.start.elapsed().as_micros() as u64
    }

    /// The moment of a time on that clock.
    #[must_use]
    pub fn instant(&self, us: u64) -> Instant {
        self.start + Duration::from_micros(us)
    }

    /// Pays for a step of background work, and rests. See [`Budget::spend`].
    pub fn spend(&self, bytes: u64, took: Duration) {
        let rest_us = self
            .budget
            .spend(self.now_us(), bytes, took.as_micros() as u64);
        thread::sleep(Duration::from_micros(rest_us));
    }

    /// Pays for each of these steps of work that can wait. A step is the making of an item and its
    /// use, since the receiver of a snapshot often writes it to the same disk.
    pub fn paced<T>(
        &self,
        steps: impl Iterator<Item = T>,
        bytes_of: impl Fn(&T) -> u64,
    ) -> impl Iterator<Item = T> {
        let mut began = Instant::now();
        steps.inspect(move |item| {
            self.spend(bytes_of(item), began.elapsed());
            began = Instant::now();
        })
    }

    /// Pays for the deletion of a file, and rests.
    pub(crate) fn spend_to_free(&self, bytes: u64) {
        let rest_us = self.budget.spend_to_free(self.now_us(), bytes, 0);
        thread::sleep(Duration::from_micros(rest_us));
    }

    /// Notes an fsync of the WAL that has just ended.
    pub(crate) fn synced(&self, took: Duration) {
        self.budget.synced(self.now_us(), took.as_micros() as u64);
    }
}
