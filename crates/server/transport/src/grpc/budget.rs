//! A budget for the bytes of unfinished requests that a connection keeps in memory.
//!
//! Each connection has its own, so a client that exhausts it harms only that connection. A charge
//! is released when it is dropped.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tenet_base::limits::CONNECTION_PARTIAL_BYTES_MAX;

/// Bytes in use.
#[derive(Debug, Default)]
pub(super) struct Budget(AtomicUsize);

/// A part of a budget, released when dropped.
#[derive(Debug)]
pub(super) struct Charge {
    budget: Arc<Budget>,
    bytes: usize,
}

impl Budget {
    /// A part of this budget, empty at first.
    pub(super) fn charge(self: &Arc<Self>) -> Charge {
        Charge {
            budget: self.clone(),
            bytes: 0,
        }
    }
}

impl Charge {
    /// Charges `bytes` more. Returns whether the budget has room for them.
    #[must_use]
    pub(super) fn add(&mut self, bytes: usize) -> bool {
        self.bytes += bytes;
        self.budget.0.fetch_add(bytes, Ordering::Relaxed) + bytes <= CONNECTION_PARTIAL_BYTES_MAX
    }

    /// Reduces the charge to `bytes`, if it is larger.
    pub(super) fn shrink_to(&mut self, bytes: usize) {
        if bytes < self.bytes {
            let released = self.bytes - bytes;
            self.budget.0.fetch_sub(released, Ordering::Relaxed);
            self.bytes = bytes;
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_charge_grows_shrinks_and_is_released_when_dropped() {
        let budget = Arc::new(Budget::default());
        let used = || budget.0.load(Ordering::Relaxed);
        let mut charge = budget.charge();
        assert!(charge.add(5) && charge.add(6));
        charge.shrink_to(20);
        assert_eq!(used(), 11);
        charge.shrink_to(4);
        assert_eq!(used(), 4);
        assert!(!budget.charge().add(CONNECTION_PARTIAL_BYTES_MAX - 3));
        drop(charge);
        assert_eq!(used(), 0);
    }
}
