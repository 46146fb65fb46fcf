//! The monotonic and the wall clock of the machine.

use std::time::{Instant, SystemTime, UNIX_EPOCH};
use tenet_base::Clock;

/// The monotonic and the wall clock of this machine.
#[derive(Debug)]
pub struct SystemClock {
    start: Instant,
}

impl Default for SystemClock {
    fn default() -> Self {
        SystemClock {
            start: Instant::now(),
        }
    }
}

impl Clock for SystemClock {
    fn monotonic_ms(&self) -> u64 {
        self.start.elapsed().as_millis() as u64
    }

    fn unix_ms(&self) -> u64 {
        // A clock before 1970 gives zero. This is harmless: only ids are derived from it.
        SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .map_or(0, |d| d.as_millis() as u64)
    }
}
