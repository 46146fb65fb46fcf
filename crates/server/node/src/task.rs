//! Tasks that are aborted when the future that awaits them is dropped.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::task::JoinHandle;

/// Runs `work` in a separate task, which is aborted if the returned future is dropped.
pub(crate) fn own_task<F>(work: F) -> OwnTask<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    OwnTask(tokio::spawn(work))
}

/// The future of [`own_task`].
pub(crate) struct OwnTask<T>(JoinHandle<T>);

impl<T> Future for OwnTask<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        match Pin::new(&mut self.0).poll(cx) {
            Poll::Ready(Ok(done)) => Poll::Ready(done),
            // Only this handle aborts the task, so it panicked.
            Poll::Ready(Err(error)) => std::panic::resume_unwind(error.into_panic()),
            Poll::Pending => Poll::Pending,
        }
    }
}

impl<T> Drop for OwnTask<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
