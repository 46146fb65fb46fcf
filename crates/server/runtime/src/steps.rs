//! When a write reached its steps, for the log of slow requests, metrics and traces.
//!
//! The actors know no clock. The loops of their threads read it once for each batch, and a waiter
//! takes the time of the batch in which an actor took or completed it. So this costs no clock reads.

use std::cell::Cell;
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
}

/// Notes that the applier, whose thread this is, has taken a batch.
pub(crate) fn begin_batch(now: Instant) {
    TAKEN.set(Some(now));
}

/// When the applier took the current batch, if this is its thread.
pub(crate) fn batch_taken() -> Option<Instant> {
    TAKEN.get()
}
