//! Moves work that needs no order from the thread of an actor to a worker, of which there are more.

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

/// Gives `work` that would keep a worker from its connections to a blocking thread.
pub(crate) fn hand_over_long(work: impl FnOnce() + Send + 'static) {
    match Handle::try_current() {
        Ok(runtime) => drop(runtime.spawn_blocking(work)),
        Err(_) => work(),
    }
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
}
