//! Limits the reads that the readers of a store have begun and do not wait for yet.
//!
//! The limit is for all readers together, since a write of the log waits behind all their reads.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Further reads that all cold reads together begin, so that the medium works on several at once.
pub(crate) const OVERLAPPED_READS_MAX: usize = 16;

/// The number of such reads. A clone shares it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Overlapped(Arc<AtomicUsize>);

/// Allows one read until it is dropped.
pub(crate) struct Permit<'a>(&'a AtomicUsize);

impl Overlapped {
    /// `None` at the limit.
    pub(crate) fn try_add(&self) -> Option<Permit<'_>> {
        let before = self.0.fetch_add(1, Relaxed);
        // Also at the limit, where dropping it takes the addition back.
        let permit = Permit(&self.0);
        (before < OVERLAPPED_READS_MAX).then_some(permit)
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}
