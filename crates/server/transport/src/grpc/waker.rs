//! A waker that does not reschedule its task while the task is being polled.
//!
//! A connection and its calls run in one task and wake each other constantly. Each such wake-up
//! would put the running task back into the run queue, and often wake another worker thread for
//! nothing. Here a wake-up during a poll only sets a flag, and the poll is repeated; any other
//! wake-up goes to the runtime. None is lost: the poll ends only if an atomic change from "polling"
//! to "idle" succeeds, which fails if the flag was set.

use futures_util::task::AtomicWaker;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Wake, Waker};

const IDLE: u8 = 0;
const POLLING: u8 = 1;
const NOTED: u8 = 2;

/// The waker of one task.
#[derive(Debug, Default)]
pub(super) struct LocalWaker {
    state: AtomicU8,
    task: AtomicWaker,
}

impl LocalWaker {
    /// Starts a poll, or another round of it, of the task that `task` wakes.
    pub(super) fn begin(&self, task: &Waker) {
        self.task.register(task);
        self.state.store(POLLING, Ordering::SeqCst);
    }

    /// Ends the poll. Returns false if there was a wake-up since it began; then another round is
    /// needed.
    pub(super) fn try_end(&self) -> bool {
        self.state
            .compare_exchange(POLLING, IDLE, Ordering::SeqCst, Ordering::SeqCst)
            .is_ok()
    }

    /// Ends the poll even if there was a wake-up. The caller must wake its task.
    pub(super) fn end(&self) {
        self.state.store(IDLE, Ordering::SeqCst);
    }
}

impl Wake for LocalWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let noted = self
            .state
            .compare_exchange(POLLING, NOTED, Ordering::SeqCst, Ordering::SeqCst);
        if noted == Err(IDLE) {
            self.task.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::AtomicUsize;

    #[derive(Default)]
    struct Count(AtomicUsize);

    impl Wake for Count {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }

    #[test]
    fn wake_ups_during_a_poll_repeat_it_and_later_ones_reach_the_task() {
        let count = Arc::new(Count::default());
        let task = Waker::from(count.clone());
        let local = Arc::new(LocalWaker::default());
        let inner = Waker::from(local.clone());

        local.begin(&task);
        inner.wake_by_ref();
        inner.wake_by_ref();
        assert!(!local.try_end(), "a wake-up was noted");
        local.begin(&task);
        assert!(local.try_end());
        assert_eq!(
            count.0.load(Ordering::SeqCst),
            0,
            "none of it reached the runtime"
        );

        inner.wake_by_ref();
        assert_eq!(count.0.load(Ordering::SeqCst), 1);
    }

    #[test]
    fn no_wake_up_is_lost_between_threads() {
        // The other thread wakes either during the poll or after it. In the second case the task
        // must have been woken.
        let count = Arc::new(Count::default());
        let task = Waker::from(count.clone());
        let local = Arc::new(LocalWaker::default());
        let inner = Waker::from(local.clone());
        for _ in 0..2_000 {
            let before = count.0.load(Ordering::SeqCst);
            local.begin(&task);
            let other = inner.clone();
            let waking = std::thread::spawn(move || other.wake());
            let quiet = local.try_end();
            waking.join().expect("the waking thread does not panic");
            if quiet {
                let woken = count.0.load(Ordering::SeqCst) - before;
                assert_eq!(woken, 1, "the wake-up after the poll was lost");
            }
        }
    }
}
