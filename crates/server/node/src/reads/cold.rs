//! Runs reads that may wait for the medium on blocking threads, a limited number at a time.

use std::sync::Arc;
use tenet_proto::ApiError;
use tenet_state::ReadFailure;
use tenet_store::ReadMode;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The permits for cold reads, given out in order of arrival.
#[derive(Clone, Debug)]
pub(crate) struct ColdReads(Arc<Semaphore>);

impl ColdReads {
    pub(crate) fn new(count_max: usize) -> ColdReads {
        ColdReads(Arc::new(Semaphore::new(count_max)))
    }

    /// Runs `work` on a blocking thread. The permit is held until `work` is done, even if the
    /// caller is gone: otherwise cancelled calls could occupy more threads than there are permits.
    ///
    /// # Errors
    /// If the member stops meanwhile.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        run_with(self.permit().await?, work).await
    }

    async fn permit(&self) -> Result<OwnedSemaphorePermit, ApiError> {
        let permit = Arc::clone(&self.0).acquire_owned().await;
        permit.map_err(|_| ApiError::Stopped)
    }

    /// Reads the values for `item`: on this task if they are in memory, else on a blocking thread. `read`
    /// returns false if its mode does not allow waiting for them.
    pub(crate) async fn read_for<T: Send + 'static>(
        &self,
        mut item: T,
        read: impl Fn(&mut T, ReadMode) -> Result<bool, ReadFailure> + Send + 'static,
    ) -> Result<T, ReadFailure> {
        if read(&mut item, ReadMode::Cached)? {
            return Ok(item);
        }
        self.read_cold(item, read).await
    }

    /// Like [`ColdReads::read_for`], after a read without waiting has failed.
    ///
    /// The system has then begun to fetch the value. Under load it has often arrived once other calls have had their
    /// turn, and the hand-over to another thread would cost more than the read.
    pub(crate) async fn read_cold<T: Send + 'static>(
        &self,
        mut item: T,
        read: impl Fn(&mut T, ReadMode) -> Result<bool, ReadFailure> + Send + 'static,
    ) -> Result<T, ReadFailure> {
        tokio::task::yield_now().await;
        let permit = self.permit().await?;
        if read(&mut item, ReadMode::Cached)? {
            return Ok(item);
        }
        let work = move || read(&mut item, ReadMode::Blocking).map(|_| item);
        run_with(permit, work).await?
    }
}

async fn run_with<T: Send + 'static>(
    permit: OwnedSemaphorePermit,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ApiError> {
    let done = tokio::task::spawn_blocking(move || {
        let done = work();
        drop(permit);
        done
    });
    match done.await {
        Ok(done) => Ok(done),
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        Err(_) => Err(ApiError::Stopped),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tenet_base::limits::COLD_READS_MAX;

    #[tokio::test]
    async fn a_value_that_arrives_while_other_calls_run_needs_no_thread() {
        use ReadMode::{Blocking, Cached};
        for (arrives, expected) in [(1, &[Cached, Cached][..]), (0, &[Cached, Cached, Blocking])] {
            let (pool, arrived) = (ColdReads::new(1), Arc::new(AtomicUsize::new(0)));
            let in_memory = Arc::clone(&arrived);
            let read = move |modes: &mut Vec<ReadMode>, mode| {
                modes.push(mode);
                Ok(mode == Blocking || in_memory.load(Ordering::SeqCst) > 0)
            };
            let other_call = async { arrived.store(arrives, Ordering::SeqCst) };
            let (modes, ()) = tokio::join!(biased; pool.read_for(Vec::new(), read), other_call);
            assert_eq!(modes.as_deref(), Ok(expected));
            assert_eq!(pool.0.available_permits(), 1);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_permit_is_held_until_the_work_is_done_even_if_the_client_is_gone() {
        let pool = ColdReads::new(COLD_READS_MAX);
        let running = Arc::new(AtomicUsize::new(0));
        let (release, released) = std::sync::mpsc::channel::<()>();
        let released = Arc::new(parking_lot::Mutex::new(released));
        for _ in 0..COLD_READS_MAX {
            let (work, count) = (pool.clone(), Arc::clone(&running));
            let released = Arc::clone(&released);
            let client = tokio::spawn(async move {
                let wait = move || {
                    count.fetch_add(1, Ordering::SeqCst);
                    let _ = released.lock().recv();
                };
                work.run(wait).await
            });
            while running.load(Ordering::SeqCst) == 0 {
                tokio::task::yield_now().await;
            }
            running.store(0, Ordering::SeqCst);
            client.abort();
        }
        assert_eq!(pool.0.available_permits(), 0, "all are still at work");
        let next = tokio::spawn({
            let pool = pool.clone();
            async move { pool.run(|| 7).await }
        });
        release.send(()).expect("somebody waits");
        assert_eq!(next.await.expect("no panic"), Ok(7));
        drop(release);
    }
}
