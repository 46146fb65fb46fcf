//! Decides how a running member mends damage: when to ask peers for values, when that is not enough,
//! and how to get rid of a damaged segment of the log.
//!
//! The member goes on meanwhile: it votes, appends, and serves all that it can read. So two members
//! with damage in different places can help each other.

use crate::apply_messages::ApplyOutputs;
use crate::progress::Progress;
use crate::repair::journal::DAY_MS;
use bytes::Bytes;
use std::collections::VecDeque;
use tenet_base::limits::{FETCH_BYTES_MAX, FETCHES_PER_DAY_MAX};
use tenet_state::State;
use tenet_store::Rev;

/// Time between two attempts.
const RETRY_MS: u64 = 1_000;
/// Time after which a request without a reply counts as lost.
const LOST_MS: u64 = 15_000;
/// Attempts in a row at which peers had none of the values. They may have compacted what this member
/// will compact in a moment.
const FAILURES_MAX: u32 = 5;
/// Most values in one request.
const FETCH_VALUES_MAX: usize = 1_000;

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Mending {
    /// Whether the member may ask its peers.
    repairs: bool,
    due_ms: u64,
    failures: u32,
    /// When values were mended, within the last day.
    mended_ms: VecDeque<u64>,
    look_ms: u64,
    log_due_ms: u64,
}

impl Mending {
    pub(super) fn new(repairs: bool) -> Self {
        Mending {
            repairs,
            ..Mending::default()
        }
    }

    /// Whether to look although nobody has reported damage: not every reader does, and an attempt may have
    /// to be repeated.
    pub(super) fn is_look_due(&self, now_ms: u64) -> bool {
        now_ms >= self.look_ms
    }

    /// Looks for values that cannot be read, and asks for them or for a rebuild if that is due.
    pub(super) fn look<W>(
        &mut self,
        state: &mut State,
        progress: &Progress,
        now_ms: u64,
        out: &mut ApplyOutputs<W>,
    ) {
        self.look_ms = now_ms + RETRY_MS;
        let losses = state.losses();
        let count = losses.records.len().max(losses.is_overrun.into());
        progress.set_lost_values(count as u64);
        if count == 0 {
            self.failures = 0;
        }
        if count == 0 || !self.repairs || state.member_count() < 2 || now_ms < self.due_ms {
            return;
        }
        self.due_ms = now_ms + LOST_MS;
        self.mended_ms.retain(|then_ms| then_ms + DAY_MS > now_ms);
        let lacks = self.failures >= FAILURES_MAX;
        let reasons = [
            (
                losses.is_overrun,
                "a file of its store has too many damaged values",
            ),
            (lacks, "no peer has a copy of a damaged value"),
            (
                self.mended_ms.len() >= FETCHES_PER_DAY_MAX,
                "values in its store are damaged again and again",
            ),
        ];
        out.rebuild = reasons
            .into_iter()
            .find_map(|(holds, why)| holds.then_some(why));
        self.failures %= FAILURES_MAX;
        let mut bytes = 0;
        let wanted = losses.records.iter().take(FETCH_VALUES_MAX);
        let fitting = wanted.take_while(|(_, len)| {
            bytes += len;
            bytes == *len || bytes <= FETCH_BYTES_MAX
        });
        out.fetch = fitting.map(|(rev, _)| *rev).collect();
    }

    /// Takes the copies that peers have sent; `None` if no peer has answered. Returns how many of them
    /// were right.
    pub(super) fn take(
        &mut self,
        copies: Option<Vec<(Rev, Bytes)>>,
        state: &State,
        now_ms: u64,
    ) -> u64 {
        self.failures += u32::from(copies.is_some());
        let copies = copies.into_iter().flatten();
        let mended = copies
            .filter(|(rev, copy)| state.store().mend(*rev, copy.clone()))
            .count();
        self.due_ms = now_ms + RETRY_MS;
        if mended > 0 {
            (self.due_ms, self.failures) = (now_ms, 0);
            // One spell of damage may take many requests.
            if self
                .mended_ms
                .back()
                .is_none_or(|last_ms| last_ms + RETRY_MS <= now_ms)
            {
                self.mended_ms.push_back(now_ms);
            }
        }
        mended as u64
    }

    /// Whether to log an entry without effect and to flush. The log writer removes a damaged segment
    /// once the store has an entry of a later one, which an idle cluster would never write.
    pub(super) fn pushes_log(&mut self, progress: &Progress, now_ms: u64) -> bool {
        let is_due = progress.damaged_segment().is_some() && now_ms >= self.log_due_ms;
        if is_due {
            self.log_due_ms = now_ms + RETRY_MS;
        }
        is_due && progress.leader().is_some()
    }
}
