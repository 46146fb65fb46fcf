//! Linearizable reads whose index is confirmed, and that wait until it is applied.
//!
//! That may never happen, for example while the WAL hangs. So there is a limit to their number, and
//! each has a deadline.

use crate::waiter::{Outcome, Waiter};
use tenet_base::incidents::{Incident, planted};
use tenet_base::{Index, limits};
use tenet_proto::ApiError;

/// The reads of one round of ReadIndex.
#[derive(Debug)]
struct Round<W> {
    index: Index,
    deadline_ms: u64,
    waiters: Vec<W>,
}

/// The reads that wait for the applier.
#[derive(Debug)]
pub(super) struct WaitingReads<W> {
    rounds: Vec<Round<W>>,
    /// The waiters of all rounds.
    count: usize,
    timeout_ms: u64,
    now_ms: u64,
}

impl<W: Waiter> WaitingReads<W> {
    /// Each read times out after `timeout_ms`.
    pub(super) fn new(timeout_ms: u64) -> Self {
        WaitingReads {
            rounds: Vec::new(),
            count: 0,
            timeout_ms,
            now_ms: 0,
        }
    }

    /// Adds reads that may run once `index` is applied, or rejects them if too many wait.
    pub(super) fn add(&mut self, index: Index, waiters: Vec<W>) {
        if self.count >= limits::READ_QUEUE_MAX {
            let reject = |waiter: W| waiter.complete(Err(ApiError::RequestTooManyRequests));
            return waiters.into_iter().for_each(reject);
        }
        self.count += waiters.len();
        self.rounds.push(Round {
            index,
            deadline_ms: self.now_ms + self.timeout_ms,
            waiters,
        });
    }

    /// Lets the reads run whose index is at most `applied`.
    pub(super) fn release(&mut self, applied: Index) {
        let runs =
            |round: &Round<W>| round.index <= applied || planted(Incident::ReadBeforeApplied);
        self.complete(runs, None);
    }

    /// Sets the time, and fails the reads whose deadline has passed.
    pub(super) fn expire(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        self.complete(|round| round.deadline_ms <= now_ms, Some(ApiError::Timeout));
    }

    pub(super) fn fail_all(&mut self, error: ApiError) {
        self.complete(|_| true, Some(error));
    }

    fn complete(&mut self, which: impl Fn(&Round<W>) -> bool, error: Option<ApiError>) {
        for round in self.rounds.extract_if(.., |round| which(round)) {
            self.count -= round.waiters.len();
            for waiter in round.waiters {
                waiter.complete(error.map_or(Ok(Outcome::ReadReady), Err));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::{Sender, channel};

    struct Read(Sender<Option<ApiError>>);

    impl Waiter for Read {
        fn complete(self, result: Result<Outcome, ApiError>) {
            self.0.send(result.err()).unwrap();
        }
    }

    #[test]
    fn reads_beyond_the_limit_are_rejected_until_others_have_ended() {
        let (sender, ended) = channel();
        let some = |count| (0..count).map(|_| Read(sender.clone())).collect();
        let mut reads = WaitingReads::new(7_000);
        reads.add(Index(5), some(limits::READ_QUEUE_MAX));
        reads.add(Index(5), some(1));
        let rejected = Some(ApiError::RequestTooManyRequests);
        assert_eq!(Vec::from_iter(ended.try_iter()), [rejected]);
        reads.expire(7_000);
        assert_eq!(ended.try_iter().count(), limits::READ_QUEUE_MAX);
        reads.add(Index(5), some(1));
        reads.release(Index(5));
        assert_eq!(Vec::from_iter(ended.try_iter()), [None]);
    }
}
