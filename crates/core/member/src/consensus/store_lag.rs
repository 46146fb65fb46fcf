//! Back-pressure from a store that is far behind the log.
//!
//! Entries stay in memory until they are flushed, so a slow store would fill the memory. Beyond a
//! limit, the log may grow only by a share of what the keeper's job has moved.
//!
//! At the first limit, the puts and transactions of this member's clients wait before they are
//! proposed, for a time that grows with their size. Other members have clients too, so at the second
//! limit appends wait before they go to the log writer. To Raft that is a slow disk: reads go on, the
//! leader sends less, and leadership may move away.
//!
//! Invariants: nothing waits unless the keeper has a job, and no job waits for the log. Appends
//! keep their order.

use crate::messages::{JobNews, LogAppend, Notice, Outputs};
use crate::proposal::Proposal;
use crate::waiter::Waiter;
use std::collections::VecDeque;
use tenet_base::limits::{STORE_LAG_BYTES, STORE_LAG_BYTES_MAX};
use tenet_base::sizes::STORE_FLUSH_BYTES;

/// Bytes that a flush moves for each that the log may write beyond the limit. With one, the lag
/// would not shrink.
const FLUSHED_BYTES_PER_LOGGED: u64 = 2;
/// The same for a rewrite. It shortens no lag, and several may run between two flushes.
const REWRITTEN_BYTES_PER_LOGGED: u64 = 16;
/// A write waits at most a millisecond for so many of its bytes, so that short ones do not starve.
const WAIT_BYTES_PER_MS: u64 = 10;
/// The longest wait of a write.
const WAIT_MS_MAX: u64 = 3_000;
/// The least time between two warnings.
const WARNING_MS: u64 = 60_000;

/// The bytes of unflushed entries at which back-pressure begins.
#[derive(Clone, Copy, Debug)]
pub struct LagLimits {
    /// Writes of clients wait.
    pub writes_bytes: u64,
    /// Appends to the log wait.
    pub log_bytes: u64,
    /// Nothing waits before so many bytes were logged during the current job.
    pub free_bytes: u64,
}

impl Default for LagLimits {
    fn default() -> Self {
        LagLimits {
            writes_bytes: STORE_LAG_BYTES,
            log_bytes: STORE_LAG_BYTES_MAX,
            free_bytes: STORE_FLUSH_BYTES,
        }
    }
}

#[derive(Debug)]
struct Job {
    /// The unflushed bytes when it began.
    found_bytes: u64,
    /// What the log may write for the bytes that it has moved.
    earned_bytes: u64,
}

/// How far the store is behind, and what waits for it.
#[derive(Debug)]
pub(super) struct StoreLag<W> {
    limits: LagLimits,
    tick_ms: u64,
    now_ms: u64,
    /// Bytes of entries that were logged since the last completed flush began.
    unflushed_bytes: u64,
    job: Option<Job>,
    /// Each with the time at which it is proposed regardless.
    writes: Vec<(Proposal<W>, u64)>,
    appends: VecDeque<LogAppend>,
    next_warning_ms: u64,
}

impl<W: Waiter> StoreLag<W> {
    pub(super) fn new(limits: LagLimits, tick_ms: u64) -> Self {
        StoreLag {
            limits,
            tick_ms,
            now_ms: 0,
            unflushed_bytes: 0,
            job: None,
            writes: Vec::new(),
            appends: VecDeque::new(),
            next_warning_ms: 0,
        }
    }

    pub(super) fn note(&mut self, news: JobNews) {
        match (news, &mut self.job) {
            (JobNews::Begun, job) => {
                *job = Some(Job {
                    found_bytes: self.unflushed_bytes,
                    earned_bytes: 0,
                });
            }
            (JobNews::Moved { bytes, is_flush }, Some(job)) => {
                job.earned_bytes += match is_flush {
                    true => bytes / FLUSHED_BYTES_PER_LOGGED,
                    false => bytes / REWRITTEN_BYTES_PER_LOGGED,
                };
            }
            (JobNews::Ended { has_flushed }, job) => {
                let flushed = job.take().filter(|_| has_flushed);
                self.unflushed_bytes -= flushed.map_or(0, |job| job.found_bytes);
            }
            // The last flush of a member that stops is not announced.
            (JobNews::Moved { .. }, None) => {}
        }
    }

    /// Returns a write that may be proposed now, and keeps one that has to wait.
    #[inline]
    pub(super) fn admit(
        &mut self,
        write: Proposal<W>,
        out: &mut Outputs<W>,
    ) -> Option<Proposal<W>> {
        let request = &write.prepared.request;
        if !self.exceeds(self.limits.writes_bytes)
            || (request.put.is_none() && request.txn.is_none())
        {
            return Some(write);
        }
        let wait_ms = write.prepared.data.len() as u64 / WAIT_BYTES_PER_MS;
        self.writes
            .push((write, self.now_ms + wait_ms.min(WAIT_MS_MAX)));
        out.delayed += 1;
        None
    }

    /// Advances the time. Returns the writes whose wait has ended.
    pub(super) fn tick(&mut self) -> Vec<Proposal<W>> {
        self.now_ms += self.tick_ms;
        self.take_writes(self.now_ms)
    }

    /// Returns all waiting writes, if the store has caught up enough.
    pub(super) fn released(&mut self) -> Vec<Proposal<W>> {
        match self.exceeds(self.limits.writes_bytes) {
            true => Vec::new(),
            false => self.take_writes(u64::MAX),
        }
    }

    /// Takes the writes that are due by this time. Canceled ones are dropped: their clients may have
    /// sent newer ones by now.
    pub(super) fn take_writes(&mut self, due_ms: u64) -> Vec<Proposal<W>> {
        let due = self
            .writes
            .extract_if(.., |(_, until_ms)| *until_ms <= due_ms);
        let writes = due.map(|(write, _)| write);
        writes.filter(|write| !write.waiter.is_canceled()).collect()
    }

    /// Holds back the appends of `out` from position `first` on, and passes on those that may be logged.
    pub(super) fn pass_appends(&mut self, first: usize, out: &mut Outputs<W>) {
        let new = out.appends.len() - first;
        self.appends.extend(out.appends.drain(first..));
        while let Some(append) = self.appends.front() {
            let bytes: usize = append.entries.iter().map(|entry| entry.data.len()).sum();
            if bytes > 0 && self.exceeds(self.limits.log_bytes) {
                break;
            }
            self.unflushed_bytes += bytes as u64;
            out.appends.extend(self.appends.pop_front());
        }
        out.delayed += new.min(self.appends.len()) as u64;
        if self.now_ms >= self.next_warning_ms && self.exceeds(self.limits.writes_bytes) {
            self.next_warning_ms = self.now_ms + WARNING_MS;
            let unflushed_bytes = self.unflushed_bytes;
            out.notices.push(Notice::StoreFarBehind { unflushed_bytes });
        }
    }

    fn exceeds(&self, limit_bytes: u64) -> bool {
        self.job.as_ref().is_some_and(|job| {
            let free_bytes = limit_bytes.max(job.found_bytes + self.limits.free_bytes);
            self.unflushed_bytes > free_bytes + job.earned_bytes
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::progress::Progress;
    use crate::proposal::Prepared;
    use crate::waiter::Outcome;
    use bytes::Bytes;
    use std::sync::Arc;
    use tenet_base::sizes::STORE_REWRITE_BYTES_MAX;
    use tenet_proto::ApiError;
    use tenet_proto::etcdserverpb::{InternalRaftRequest, PutRequest};
    use tenet_proto::raftpb::{Entry, HardState};

    const MIB: u64 = 1 << 20;
    static VALUE: [u8; MIB as usize] = [0; _];

    struct Client {
        is_canceled: bool,
    }

    impl Waiter for Client {
        fn complete(self, _: Result<Outcome, ApiError>) {}

        fn is_canceled(&self) -> bool {
            self.is_canceled
        }
    }

    fn lag() -> StoreLag<Client> {
        StoreLag::new(LagLimits::default(), 100)
    }

    /// Offers an append with so many MiB. Returns the sizes of those that go to the log writer.
    fn append(lag: &mut StoreLag<Client>, mib: u64) -> Vec<usize> {
        let entry = Entry {
            data: Bytes::from_static(&VALUE),
            ..Entry::default()
        };
        let mut out = Outputs::default();
        out.appends.push(LogAppend {
            position: None,
            hard_state: HardState::default(),
            entries: vec![entry; mib as usize],
        });
        lag.pass_appends(0, &mut out);
        out.appends.iter().map(|one| one.entries.len()).collect()
    }

    /// Offers a put. Returns whether it may be proposed.
    fn put(lag: &mut StoreLag<Client>, bytes: u64, is_canceled: bool) -> bool {
        let request = InternalRaftRequest {
            put: Some(PutRequest::default()),
            ..Default::default()
        };
        let prepared = Prepared {
            data: Bytes::from_static(&VALUE[..bytes as usize]),
            request: Box::new(request),
            permit: Arc::new(Progress::default()).admit(0).unwrap(),
        };
        let waiter = Client { is_canceled };
        lag.admit(Proposal { prepared, waiter }, &mut Outputs::default())
            .is_some()
    }

    /// Logs until clients have to wait. Returns the bytes.
    fn fill(lag: &mut StoreLag<Client>) -> u64 {
        let mut bytes = 0;
        while put(lag, MIB, true) {
            assert_eq!(append(lag, 1), [1]);
            bytes += MIB;
        }
        bytes
    }

    #[test]
    fn endless_writes_go_on_at_each_step_of_a_flush_within_bounded_memory() {
        let mut lag = lag();
        append(&mut lag, STORE_FLUSH_BYTES / MIB);
        for _ in 0..50 {
            let flushed_bytes = lag.unflushed_bytes;
            lag.note(JobNews::Begun);
            fill(&mut lag);
            for _ in 0..flushed_bytes / (2 * MIB) {
                lag.note(JobNews::Moved {
                    bytes: 2 * MIB,
                    is_flush: true,
                });
                assert_eq!(fill(&mut lag), MIB);
            }
            assert!(lag.unflushed_bytes <= STORE_LAG_BYTES * 3 / 2 + STORE_FLUSH_BYTES);
            lag.note(JobNews::Ended { has_flushed: true });
        }
    }

    #[test]
    fn the_lag_stays_bounded_with_the_longest_rewrites_between_flushes() {
        let mut lag = lag();
        let run = |lag: &mut StoreLag<Client>, bytes, is_flush| {
            lag.note(JobNews::Begun);
            lag.note(JobNews::Moved { bytes, is_flush });
            fill(lag);
            lag.note(JobNews::Ended {
                has_flushed: is_flush,
            });
        };
        for _ in 0..50 {
            let bytes = lag.unflushed_bytes;
            assert!(bytes < 2 * STORE_LAG_BYTES, "{bytes}");
            run(&mut lag, bytes, true);
            for _ in 0..bytes.div_ceil(STORE_REWRITE_BYTES_MAX / 2) {
                run(&mut lag, 160 * MIB, false);
            }
        }
    }

    #[test]
    fn only_a_flush_shortens_the_lag_and_some_writes_always_pass() {
        for (has_flushed, free_bytes) in [(true, STORE_LAG_BYTES), (false, STORE_FLUSH_BYTES)] {
            let mut lag = lag();
            append(&mut lag, STORE_LAG_BYTES / MIB);
            lag.note(JobNews::Begun);
            lag.note(JobNews::Ended { has_flushed });
            lag.note(JobNews::Begun);
            assert_eq!(fill(&mut lag), free_bytes + MIB);
        }
    }

    #[test]
    fn appends_wait_in_order_until_the_job_ends_but_a_vote_alone_does_not() {
        let mut lag = lag();
        lag.note(JobNews::Begun);
        append(&mut lag, STORE_LAG_BYTES_MAX / MIB + 1);
        assert_eq!(append(&mut lag, 0), [0]);
        assert!(append(&mut lag, 2).is_empty() && append(&mut lag, 0).is_empty());
        lag.note(JobNews::Ended { has_flushed: false });
        assert_eq!(append(&mut lag, 3), [2, 0, 3]);
    }

    #[test]
    fn a_short_write_waits_briefly_a_long_one_for_the_store_and_a_canceled_one_is_dropped() {
        let mut lag = lag();
        lag.note(JobNews::Begun);
        fill(&mut lag);
        assert!(!put(&mut lag, 500, false) && !put(&mut lag, MIB, false));
        assert_eq!(
            (lag.tick().len(), lag.tick().len(), lag.released().len()),
            (1, 0, 0)
        );
        lag.note(JobNews::Moved {
            bytes: 4 * MIB,
            is_flush: true,
        });
        assert_eq!((lag.released().len(), lag.writes.len()), (1, 0));
    }
}
