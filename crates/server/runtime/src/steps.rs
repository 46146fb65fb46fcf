//! When a write reached its steps, for the log of slow requests, metrics and traces.
//!
//! The actors know no clock. The loops of their threads read it once for each batch, and a waiter
//! takes the time of the batch in which an actor took or completed it. So this costs no clock reads.

use std::cell::Cell;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::time::Instant;

/// When a write reached its steps.
#[derive(Clone, Copy, Debug)]
pub struct Steps {
    /// The consensus thread took it.
    pub proposed: Instant,
    /// It was committed, and the applier took it.
    pub committed: Instant,
}

thread_local! {
    /// When the applier, if this is its thread, took the current batch.
    static TAKEN: Cell<Option<Instant>> = const { Cell::new(None) };
    /// The steps of the write whose result a task has got in this poll.
    static NOTED: Cell<Option<Steps>> = const { Cell::new(None) };
}

/// Notes that the applier, whose thread this is, has taken a batch.
pub(crate) fn begin_batch(now: Instant) {
    TAKEN.set(Some(now));
}

/// When the applier took the current batch, if this is its thread.
pub(crate) fn batch_taken() -> Option<Instant> {
    TAKEN.get()
}

/// Notes the steps of a write whose result this task has got.
pub(crate) fn note(steps: Option<Steps>) {
    if steps.is_some() {
        NOTED.set(steps);
    }
}

/// Runs `work`, and returns with its result when its last write reached its steps, if it had one.
/// `work` is passed by reference, so that a large future is not moved.
pub async fn with_steps<F: Future>(mut work: Pin<&mut F>) -> (F::Output, Option<Steps>) {
    let mut last = None;
    let done = poll_fn(|cx| {
        // Other tasks of this thread have left theirs.
        NOTED.set(None);
        let polled = work.as_mut().poll(cx);
        last = NOTED.get().or(last);
        polled
    });
    (done.await, last)
}
