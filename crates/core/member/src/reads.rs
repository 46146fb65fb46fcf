//! Linearizable reads that wait for a ReadIndex round.
//!
//! A single request to the core serves all reads that have arrived before it, so the confirmed index
//! is at least the commit index at their arrival. Ids of rounds are never reused, not even across
//! retries (etcd #20418), and a confirmation with an unknown id is dropped.
//!
//! Rounds overlap, or a read would first wait for the rest of another's round trip. The next is sent when
//! its reads are a certain share of those under way. That spaces rounds evenly at any rate and distance,
//! without a clock.

use crate::messages::{Notice, Outputs};
use crate::waiter::Outcome;
use bytes::Bytes;
use std::collections::VecDeque;
use std::ops::Range;
use tenet_base::incidents::{Incident, planted};
use tenet_base::{Index, limits};
use tenet_proto::ApiError;

/// ReadIndex rounds of one member that are under way, without retries.
const READ_ROUNDS_MAX: u64 = 12;

/// Ticks after which a round is sent again under a new id (etcd: 500 ms).
const RETRY_TICKS: u64 = 5;
/// Reads under way for each that the next round must have. About so many rounds are sent in a round trip.
const SENT_READS_PER_UNSENT: usize = 4;

#[derive(Debug)]
struct Waiting<W> {
    waiter: W,
    /// The first round that is sent after its arrival. That or any later one confirms it.
    round: u64,
    deadline_tick: u64,
    needs_applier: bool,
}

/// The reads that wait, and their rounds.
#[derive(Debug)]
pub(crate) struct ReadRounds<W> {
    /// In the order of their arrival.
    reads: VecDeque<Waiting<W>>,
    /// The ids of the rounds that are under way. The end is the next id.
    sent: Range<u64>,
    /// When those last made progress, or were retried.
    since_tick: u64,
    tick: u64,
}

impl<W> ReadRounds<W> {
    /// `first_id` must differ between runs of a member, so that a late response to an earlier run
    /// confirms nothing.
    pub(crate) fn new(first_id: u64) -> Self {
        ReadRounds {
            reads: VecDeque::new(),
            sent: first_id..first_id,
            since_tick: 0,
            tick: 0,
        }
    }

    pub(crate) fn push(&mut self, waiter: W, deadline_tick: u64, out: &mut Outputs<W>) {
        self.add(waiter, deadline_tick, true, out);
    }

    /// Adds a read that no unapplied entry concerns. It is completed as soon as its round is confirmed.
    pub(crate) fn push_applied(&mut self, waiter: W, deadline_tick: u64, out: &mut Outputs<W>) {
        self.add(waiter, deadline_tick, false, out);
    }

    fn add(&mut self, waiter: W, deadline_tick: u64, needs_applier: bool, out: &mut Outputs<W>) {
        if self.reads.len() >= limits::READ_QUEUE_MAX {
            let error = ApiError::RequestTooManyRequests;
            return out.answers.push((waiter, Err(error)));
        }
        let round = match planted(Incident::ReadJoinsLate) {
            true => self.sent.start,
            false => self.sent.end,
        };
        self.reads.push_back(Waiting {
            waiter,
            round,
            deadline_tick,
            needs_applier,
        });
    }

    /// The context of the request to the core, if a round should be sent now.
    pub(crate) fn next_round(
        &mut self,
        leader_known: bool,
        notices: &mut Vec<Notice>,
    ) -> Option<Bytes> {
        if !leader_known || self.reads.is_empty() {
            return None;
        }
        if self.sent.is_empty() {
            self.since_tick = self.tick;
        } else if self.tick >= self.since_tick + RETRY_TICKS {
            self.since_tick = self.tick;
            notices.push(Notice::ReadIndexRetried);
        } else if !self.is_worth_another_round() {
            return None;
        }
        self.sent.end += 1;
        Some(context(self.sent.end - 1))
    }

    fn is_worth_another_round(&self) -> bool {
        let sent = self.served_by(self.sent.end - 1);
        (self.reads.len() - sent) * SENT_READS_PER_UNSENT >= sent
            && self.sent.end - self.sent.start < READ_ROUNDS_MAX
    }

    /// How many reads had arrived when a round was sent.
    fn served_by(&self, id: u64) -> usize {
        self.reads.partition_point(|read| read.round <= id)
    }

    /// The core has confirmed `index` for the round with the context `bytes`.
    pub(crate) fn confirmed(&mut self, bytes: &[u8], index: Index, out: &mut Outputs<W>) {
        let id = bytes.try_into().map(u64::from_be_bytes).ok();
        let Some(id) = id.filter(|id| self.sent.contains(id)) else {
            return;
        };
        (self.sent.start, self.since_tick) = (id + 1, self.tick);
        let served = self.reads.drain(..self.served_by(id));
        let mut waiters = Vec::with_capacity(served.len());
        for read in served {
            match read.needs_applier {
                true => waiters.push(read.waiter),
                false => out.answers.push((read.waiter, Ok(Outcome::Retry))),
            }
        }
        if !waiters.is_empty() {
            out.reads.push((index, waiters));
        }
        self.forget_unneeded_rounds();
    }

    /// Makes all reads wait for the next round: a new leader may not answer what the
    /// old one was asked. etcd fails them instead.
    pub(crate) fn leader_changed(&mut self) {
        self.sent.start = self.sent.end;
    }

    pub(crate) fn tick(&mut self, now: u64, out: &mut Outputs<W>) {
        self.tick = now;
        let late = self.reads.partition_point(|read| read.deadline_tick <= now);
        self.fail_first(late, ApiError::Timeout, out);
    }

    pub(crate) fn fail_all(&mut self, error: ApiError, out: &mut Outputs<W>) {
        self.fail_first(self.reads.len(), error, out);
    }

    fn fail_first(&mut self, count: usize, error: ApiError, out: &mut Outputs<W>) {
        let failed = self.reads.drain(..count);
        out.answers
            .extend(failed.map(|read| (read.waiter, Err(error))));
        self.forget_unneeded_rounds();
    }

    fn forget_unneeded_rounds(&mut self) {
        let needed = self.reads.front().map_or(self.sent.end, |read| read.round);
        self.sent.start = self.sent.start.max(needed);
    }

    /// Whether no read waits.
    #[cfg(test)]
    fn is_idle(&self) -> bool {
        self.reads.is_empty() && self.sent.is_empty()
    }
}

fn context(id: u64) -> Bytes {
    Bytes::copy_from_slice(&id.to_be_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(
        answers: &[(&'static str, Result<Outcome, ApiError>)],
    ) -> Vec<(&'static str, &'static str)> {
        answers
            .iter()
            .map(|(w, r)| (*w, r.as_ref().unwrap_err().text()))
            .collect()
    }

    #[test]
    fn a_read_never_joins_a_round_that_was_sent() {
        let (mut rounds, mut out) = (ReadRounds::new(9), Outputs::default());
        rounds.push("a", 70, &mut out);
        assert_eq!(rounds.next_round(true, &mut Vec::new()), Some(context(9)));
        rounds.push("b", 70, &mut out);
        rounds.confirmed(&9u64.to_be_bytes(), Index(5), &mut out);
        assert_eq!(out.reads, vec![(Index(5), vec!["a"])]);
        assert_eq!(
            rounds.next_round(true, &mut Vec::new()),
            Some(context(10)),
            "b has a round of its own"
        );
        rounds.confirmed(&9u64.to_be_bytes(), Index(6), &mut out);
        assert_eq!(out.reads.len(), 1, "an id confirms once");
    }

    /// Reads arrive at each of 2,000 steps, and a round takes 100. Every `lost`-th gets no response.
    /// Returns the mean steps that a read waits, and the rounds in a round trip.
    fn steady(reads_per_step: usize, lost: u64) -> (u64, u64) {
        let (mut rounds, mut out) = (ReadRounds::new(0), Outputs::default());
        let (mut sent, mut waits) = (VecDeque::new(), Vec::new());
        for now in 0..2_000u64 {
            (0..reads_per_step).for_each(|_| rounds.push(now, 1, &mut out));
            let round = rounds.next_round(true, &mut Vec::new());
            sent.push_back(round.filter(|_| !rounds.sent.end.is_multiple_of(lost)));
            if now >= 100
                && let Some(Some(context)) = sent.pop_front()
            {
                rounds.confirmed(&context, Index(1), &mut out);
            }
            let served = out.reads.drain(..).flat_map(|(_, reads)| reads);
            waits.extend(served.map(|arrival| now - arrival));
        }
        assert!(waits.iter().all(|steps| *steps >= 100), "a stale index");
        assert!(waits.len() > 1_800 * reads_per_step);
        (
            waits.iter().sum::<u64>() / waits.len() as u64,
            rounds.sent.end / 20,
        )
    }

    #[test]
    fn at_any_rate_a_few_rounds_overlap_so_that_a_read_takes_about_one_round_trip() {
        for reads_per_step in [1, 50] {
            let (steps, rounds) = steady(reads_per_step, u64::MAX);
            assert!(steps < 120 && rounds <= 6, "{steps} {rounds}");
        }
    }

    #[test]
    fn the_next_round_serves_the_reads_of_one_that_is_lost() {
        assert!(steady(1, 3).0 < 130);
    }

    #[test]
    fn rounds_that_get_no_response_have_a_limit() {
        let (mut rounds, mut out) = (ReadRounds::new(0), Outputs::default());
        for _ in 0..=limits::READ_QUEUE_MAX {
            rounds.push("read", 70, &mut out);
            rounds.next_round(true, &mut Vec::new());
        }
        assert_eq!(rounds.sent.end, READ_ROUNDS_MAX);
        assert_eq!(
            texts(&out.answers),
            [("read", "etcdserver: too many requests")]
        );
        rounds.tick(70, &mut out);
        assert!(rounds.is_idle());
    }

    #[test]
    fn retries_use_new_ids_and_any_of_them_confirms() {
        let (mut rounds, mut out) = (ReadRounds::new(1), Outputs::default());
        rounds.push("a", 70, &mut out);
        assert_eq!(rounds.next_round(true, &mut Vec::new()), Some(context(1)));
        rounds.tick(RETRY_TICKS, &mut out);
        assert_eq!(rounds.next_round(true, &mut Vec::new()), Some(context(2)));
        rounds.confirmed(&1u64.to_be_bytes(), Index(3), &mut out);
        assert_eq!(out.reads, vec![(Index(3), vec!["a"])]);
        assert!(rounds.is_idle());
    }

    #[test]
    fn a_new_leader_is_asked_again_until_the_deadline() {
        let (mut rounds, mut out) = (ReadRounds::new(1), Outputs::default());
        rounds.push("early", 20, &mut out);
        rounds.push("late", 30, &mut out);
        rounds.next_round(true, &mut Vec::new());
        rounds.push("waiting", 40, &mut out);
        rounds.leader_changed();
        rounds.confirmed(&1u64.to_be_bytes(), Index(5), &mut out);
        assert!(out.reads.is_empty(), "the old leader's answer is late");
        rounds.tick(20, &mut out);
        let expected = vec![("early", "etcdserver: request timed out")];
        assert_eq!(texts(&out.answers), expected);
        assert_eq!(rounds.next_round(true, &mut Vec::new()), Some(context(2)));
        rounds.confirmed(&2u64.to_be_bytes(), Index(6), &mut out);
        assert_eq!(out.reads, vec![(Index(6), vec!["late", "waiting"])]);
        assert!(rounds.is_idle());
    }
}
