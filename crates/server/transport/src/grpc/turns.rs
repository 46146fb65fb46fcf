//! Makes connections that start many calls at once take turns, with the worker's other tasks in between.
//!
//! A worker runs its tasks in order. On an overloaded member, a response or a single request would wait for all
//! requests of all other connections, and thousands of finished calls would leave the processor's cache. So a
//! busy connection needs a part of a budget to read, and keeps it until the tasks that were ready have run.
//! Further requests stay in their sockets meanwhile, and responses are still sent.
//!
//! Invariants: connections get the budget in the order in which they have asked. None keeps it while it waits for
//! a client or a call, and none waits longer than [`WAIT_MAX`].

use futures_util::future::BoxFuture;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// A connection that starts so many calls in one turn is busy.
const BUSY_CALLS_MIN: u32 = 32;
/// The budget for each worker. The calls fit into the cache of a core.
const WORKER_CALLS: u32 = 512;
/// After this a connection goes on without the budget: the tasks between the turns may take far longer than these.
const WAIT_MAX: Duration = Duration::from_millis(250);

/// The budget of all connections, in calls.
#[derive(Debug)]
pub(super) struct Turns(Arc<Semaphore>);

impl Turns {
    /// For the workers of the current runtime.
    pub(super) fn new() -> Turns {
        let workers = Handle::try_current().map_or(1, |all| all.metrics().num_workers());
        Turns(Arc::new(Semaphore::new(workers * WORKER_CALLS as usize)))
    }
}

/// The part of one connection.
#[derive(Default)]
pub(super) struct Turn {
    /// The budget that it needs: the calls of its last turn that had input. Zero unless it is busy.
    calls: u32,
    waiting: Option<BoxFuture<'static, Option<OwnedSemaphorePermit>>>,
    permit: Option<OwnedSemaphorePermit>,
}

impl Turn {
    /// Ready if the connection may read and start requests in this poll of its task. [`Turn::end`] must follow then.
    #[inline]
    pub(super) fn poll_begin(&mut self, all: &Turns, cx: &mut Context<'_>) -> Poll<()> {
        self.permit = None;
        if self.calls == 0 {
            return Poll::Ready(());
        }
        let waiting = self.waiting.get_or_insert_with(|| {
            let permit = timeout(WAIT_MAX, Arc::clone(&all.0).acquire_many_owned(self.calls));
            Box::pin(async { permit.await.ok()?.ok() })
        });
        self.permit = ready!(waiting.as_mut().poll(cx));
        self.waiting = None;
        Poll::Ready(())
    }

    /// Ends a turn in which so many calls have started, and the client has sent bytes or not.
    #[inline]
    pub(super) fn end(&mut self, calls: u32, has_read: bool, cx: &mut Context<'_>) {
        let is_busy = calls >= BUSY_CALLS_MIN;
        if calls > 0 || has_read {
            self.calls = if is_busy { calls.min(WORKER_CALLS) } else { 0 };
        }
        self.permit.take_if(|_| !is_busy);
        if self.permit.is_some() {
            // Unlike a plain wake-up, this lets the worker look at its sockets first.
            let _ = pin!(tokio::task::yield_now()).poll(cx);
        }
    }
}

#[cfg(test)]
#[path = "turns_tests.rs"]
mod tests;
