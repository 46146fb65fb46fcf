//! Moves long work that needs no order from the thread of an actor to a blocking thread.

use tokio::runtime::Handle;
use tokio::sync::Semaphore;

/// Exports, lists of a lease's keys and ends of large watch streams that run on blocking threads. The thread that
/// has a further one does it itself.
const LONG_WORK_HANDED_OVER_MAX: usize = 64;

/// Gives `work` to a blocking thread, or does it at once if too much is under way.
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
