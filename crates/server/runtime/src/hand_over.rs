//! Moves work that needs no order from the thread of an actor to a worker, of which there are more.

use tenet_base::limits::LONG_WORK_HANDED_OVER_MAX;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

/// Gives `work` to a worker, or does it at once if no permit is left.
pub(crate) fn hand_over(permits: &'static Semaphore, work: impl FnOnce() + Send + 'static) {
    let (Ok(workers), Ok(permit)) = (Handle::try_current(), permits.try_acquire()) else {
        return work();
    };
    workers.spawn(async move {
        work();
        drop(permit);
    });
}

/// The same for work that would keep a worker from its connections. It goes to a blocking thread.
pub fn hand_over_long(work: impl FnOnce() + Send + 'static) {
    static PERMITS: Semaphore = Semaphore::const_new(LONG_WORK_HANDED_OVER_MAX);
    hand_over_blocking(&PERMITS, work);
}

fn hand_over_blocking(permits: &'static Semaphore, work: impl FnOnce() + Send + 'static) {
    let (Ok(runtime), Ok(permit)) = (Handle::try_current(), permits.try_acquire()) else {
        return work();
    };
    runtime.spawn_blocking(move || {
        work();
        drop(permit);
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn work_does_not_pile_up_for_busy_workers() {
        static PERMITS: Semaphore = Semaphore::const_new(2);
        let (sender, done) = std::sync::mpsc::channel();
        for _ in 0..2 {
            for number in 0..4 {
                let sender = sender.clone();
                hand_over(&PERMITS, move || sender.send(number).unwrap());
            }
            assert_eq!(Vec::from_iter(done.try_iter()), [2, 3]);
            drop(PERMITS.acquire_many(2).await);
            assert_eq!(done.try_iter().count(), 2);
        }
    }

    #[tokio::test]
    async fn long_work_leaves_the_thread_until_too_much_is_under_way() {
        static PERMITS: Semaphore = Semaphore::const_new(1);
        let (own, (sender, done)) = (std::thread::current().id(), std::sync::mpsc::channel());
        let work = || {
            let sender = sender.clone();
            move || sender.send(std::thread::current().id() == own).unwrap()
        };
        for _ in 0..2 {
            let all = PERMITS.acquire().await;
            hand_over_blocking(&PERMITS, work());
            assert_eq!(done.try_recv(), Ok(true));
            drop(all);
            hand_over_blocking(&PERMITS, work());
            assert_eq!(done.recv(), Ok(false));
        }
    }
}
