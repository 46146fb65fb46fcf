//! How long the steps of a write took, for metrics, the log of slow requests, and traces.

use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// When the write of a call reached its steps.
#[derive(Debug, Default)]
pub struct Steps(Mutex<Option<(Instant, Instant)>>);

impl Clone for Steps {
    /// A clone belongs to another call.
    fn clone(&self) -> Steps {
        Steps::default()
    }
}

impl Steps {
    /// Sets when the write was proposed, and when it was committed and the member began to apply it.
    pub fn set(&self, proposed: Instant, committed: Instant) {
        *self.0.lock() = Some((proposed, committed));
    }

    /// The durations of the steps of a call that began at `since` and took `took`.
    pub(crate) fn times(&self, since: Instant, took: Duration) -> Option<StepTimes> {
        let (proposed, committed) = (*self.0.lock())?;
        let propose = proposed.saturating_duration_since(since).min(took);
        let commit = committed.saturating_duration_since(proposed);
        let commit = commit.min(took - propose);
        Some(StepTimes {
            propose,
            commit,
            apply: took - propose - commit,
        })
    }
}

/// The durations of the steps of a write, which together are that of the call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepTimes {
    /// Until the consensus thread took it: checks, and waiting for that thread.
    pub propose: Duration,
    /// Until it was in the logs of a majority, and the member came to apply it.
    pub commit: Duration,
    /// Until the response was ready.
    pub apply: Duration,
}

impl StepTimes {
    /// The names of the steps, in order.
    pub const NAMES: [&'static str; 3] = ["propose", "commit", "apply"];

    /// The durations, in the order of [`StepTimes::NAMES`].
    #[must_use]
    pub fn in_order(&self) -> [Duration; 3] {
        [self.propose, self.commit, self.apply]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_steps_add_up_to_the_call() {
        let ms = Duration::from_millis;
        let since = Instant::now();
        let steps = Steps::default();
        assert_eq!(steps.times(since, ms(9)), None);
        steps.set(since + ms(1), since + ms(6));
        let found = steps.times(since, ms(9)).expect("a write");
        assert_eq!(found.in_order(), [ms(1), ms(5), ms(3)]);
        // The clock is read by several threads.
        let short = steps.times(since + ms(2), ms(3)).expect("a write");
        assert_eq!(short.in_order(), [ms(0), ms(3), ms(0)]);
    }
}
