//! The lessor, which keeps the deadlines of leases on the leader.
//!
//! Only the leader expires leases, and only by a committed revoke. A new leader starts all
//! deadlines when it has applied the first entry of its term, with the remaining TTL of the last
//! checkpoint, or the full TTL without one. So an election or a restart never shortens a lease.
//!
//! Renewals are not in the log; they run on the callers' threads. Everything else comes from two
//! threads: the driver of the consensus actor advances the time, and the applier reports applied
//! entries.
//!
//! Revokes are proposed in batches of limited size. The next batch follows as soon as enough of the
//! last is applied, so many expired leases are revoked as fast as the log allows, while a write
//! waits behind one batch at most.
//!
//! Invariants: a revoke is proposed only after the deadline of the lease, by a member that leads
//! and has not renewed it since; a renewal that was acknowledged survives a restart (see
//! [`CheckpointState`]); time never goes back.

use super::renewers::Renewers;
use super::table::{CheckpointState, Phase, Table, Timed};
use super::waits::{Cause, Waits};
use crate::identity::RequestIds;
use crate::messages::Input;
use crate::progress::Progress;
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tenet_base::counters::{Counter, Histogram, doubling};
use tenet_base::sizes::LEASE_REVOKES_IN_FLIGHT_MAX;
use tenet_base::{LeaseId, MemberId, Term};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    InternalRaftRequest, LeaseCheckpoint, LeaseCheckpointRequest, LeaseRevokeRequest,
};
use tenet_proto::prost::Message as _;

/// Time after which a revoke that was not applied is proposed again (etcd: 3 s).
const REVOKE_RETRY_MS: u64 = 3_000;
/// Longest time between two checkpoints of a lease (etcd's fixed interval: 5 min).
const CHECKPOINT_INTERVAL_MS: u64 = 300_000;
/// Shortest time between two checkpoints of a lease.
const CHECKPOINT_INTERVAL_MS_MIN: u64 = 1_000;

/// Bounds of the histogram of granted TTLs, in seconds: powers of two, as in etcd.
static TTL_SECONDS: [f64; 24] = doubling(1.0);

/// The options of the lessor.
#[derive(Clone, Copy, Debug)]
pub struct LeaseOptions {
    /// Added to every TTL when a term begins: one election timeout.
    pub extension_ms: u64,
    /// Timeout of a request that has to wait.
    pub request_ms: u64,
    /// Store checkpoints of the remaining TTLs, so that they survive restarts.
    pub checkpoints: bool,
}

/// The metrics of leases.
#[derive(Debug)]
pub struct LeaseCounts {
    /// Leases granted here.
    pub granted: Counter,
    /// Leases revoked here, expired ones included.
    pub revoked: Counter,
    /// Renewals.
    pub renewed: Counter,
    /// Leases that expired.
    pub expired: Counter,
    /// Granted TTLs, in seconds.
    pub ttl_s: Histogram,
}

/// The result of a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Renewal {
    /// The lease has its full TTL again, in seconds.
    Renewed(i64),
    /// There is no such lease.
    NotFound,
    /// The waiter was registered; retry once it is completed. If `urgent`, it waits for a proposal
    /// that [`Lessor::batch`] returns.
    Waits { urgent: bool },
    /// Another member may lead by now and have revoked the lease: send [`Input::ReadLeases`], then retry
    /// with `confirmed`.
    Unsure,
    /// Rejected, because too many requests wait.
    Refused(ApiError),
}

/// The result of a query for the remaining TTL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Remaining {
    Found { remaining_s: i64, granted_s: i64 },
    NotFound,
    Waits,
    Refused(ApiError),
}

/// The deadlines of leases. Shared by all threads.
#[derive(Debug)]
pub struct Lessor<W> {
    member: MemberId,
    options: LeaseOptions,
    progress: Arc<Progress>,
    ids: Arc<RequestIds>,
    counts: LeaseCounts,
    renewers: Renewers,
    inner: Mutex<Inner<W>>,
}

#[derive(Debug)]
struct Inner<W> {
    table: Table,
    waits: Waits<W>,
    /// The time of the last update.
    now_ms: u64,
    /// The term in which this member leads, once it has applied its first entry.
    led: Option<Term>,
    /// A term has begun, and the next update of the time starts all deadlines.
    begins: bool,
    /// Leases that were granted since the last update of the time.
    fresh: Vec<LeaseId>,
    /// Expired leases whose revokes are not proposed yet.
    due: VecDeque<LeaseId>,
    /// Proposed revokes with their times, oldest first. Applied ones are removed lazily.
    proposed: VecDeque<(LeaseId, u64)>,
    /// Proposed revokes that are not applied.
    proposed_count: usize,
    /// Checkpoints to propose.
    checkpoints: Vec<LeaseCheckpoint>,
    /// Checkpoints to propose that reset earlier ones.
    resets: Vec<LeaseCheckpoint>,
    /// Leases whose reset has timed out, with a request id of that moment. An earlier reset may still be applied,
    /// but proves nothing: a checkpoint may follow it in the log.
    given_up: BTreeMap<LeaseId, u64>,
}

impl<W> Lessor<W> {
    /// Creates the lessor with the leases of the state machine: id, TTL, and remaining TTL of the
    /// last checkpoint.
    pub fn new(
        member: MemberId,
        options: LeaseOptions,
        progress: Arc<Progress>,
        ids: Arc<RequestIds>,
        leases: impl IntoIterator<Item = (LeaseId, i64, i64)>,
    ) -> Self {
        let mut table = Table::new(0);
        for (id, ttl_s, remaining_s) in leases {
            table.insert(Timed {
                remaining_s,
                ..new_lease(id, ttl_s, 0)
            });
        }
        Lessor {
            member,
            options,
            progress,
            ids,
            counts: LeaseCounts {
                granted: Counter::new(),
                revoked: Counter::new(),
                renewed: Counter::new(),
                expired: Counter::new(),
                ttl_s: Histogram::new(&TTL_SECONDS),
            },
            renewers: Renewers::default(),
            inner: Mutex::new(Inner {
                table,
                waits: Waits::new(),
                now_ms: 0,
                led: None,
                begins: false,
                fresh: Vec::new(),
                due: VecDeque::new(),
                proposed: VecDeque::new(),
                proposed_count: 0,
                checkpoints: Vec::new(),
                resets: Vec::new(),
                given_up: BTreeMap::new(),
            }),
        }
    }

    /// Replaces all leases by those of a snapshot. This member does not lead, so no proposals are
    /// under way.
    pub(crate) fn replace(&self, leases: impl IntoIterator<Item = (LeaseId, i64, i64)>) {
        self.renewers.clear();
        let mut inner = self.lock();
        let mut table = Table::new(inner.now_ms);
        for (id, ttl_s, remaining_s) in leases {
            table.insert(Timed {
                remaining_s,
                ..new_lease(id, ttl_s, 0)
            });
        }
        inner.table = table;
        inner.forget_term();
    }

    /// The metrics of leases.
    pub fn counts(&self) -> &LeaseCounts {
        &self.counts
    }

    /// The users that are known to have the rights for leases.
    pub fn renewers(&self) -> &Renewers {
        &self.renewers
    }

    /// The number of leases.
    pub fn len(&self) -> usize {
        self.lock().table.len()
    }

    /// Whether there are no leases.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn lock(&self) -> MutexGuard<'_, Inner<W>> {
        // A panic of the holder exits the process anyway.
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The term that this member leads, if it leads and has all leases of earlier terms.
    fn led(&self, inner: &Inner<W>) -> Option<Term> {
        let leads = self.progress.leader() == Some(self.member);
        inner
            .led
            .filter(|term| leads && *term == self.progress.term())
    }

    /// Whether this member leads and has all leases of earlier terms.
    pub(crate) fn leads(&self) -> bool {
        self.led(&self.lock()).is_some()
    }

    // Requests of clients, on the callers' threads.

    /// Renews a lease from `now_ms` on. `waiter` is called only if the request has to wait.
    ///
    /// `confirmed` means that [`Input::ReadLeases`] was completed since the last result other than
    /// [`Renewal::Unsure`]. It is needed because a replaced leader notices late: it could renew a
    /// lease that its successor has already revoked.
    pub(crate) fn renew(
        &self,
        id: LeaseId,
        now_ms: u64,
        confirmed: bool,
        waiter: impl FnOnce() -> W,
    ) -> Renewal {
        let mut inner = self.lock();
        let inner = &mut *inner;
        if self.led(inner).is_none() {
            return self.renewal_waits(inner, Cause::Leader, now_ms, waiter);
        }
        if !confirmed && !self.progress.reads_alone() {
            return Renewal::Unsure;
        }
        let Some(lease) = inner.table.get_mut(id) else {
            return Renewal::NotFound;
        };
        let runs = match lease.phase {
            Phase::Fresh => true,
            Phase::Running => now_ms < lease.deadline_ms,
            Phase::Due | Phase::Proposed { .. } => false,
        };
        if !runs {
            // The lease has expired, but exists until its revoke is applied. Propose that now
            // instead of waiting for the timer.
            if lease.phase == Phase::Running {
                lease.phase = Phase::Due;
                inner.due.push_back(id);
                self.counts.expired.add(1);
            }
            return self.renewal_waits(inner, Cause::Lease(id), now_ms, waiter);
        }
        lease.renew(now_ms);
        let fresh = lease.phase == Phase::Fresh;
        lease.phase = Phase::Running;
        let (ttl_s, wake_ms) = (lease.ttl_s, lease.wake_ms(self.options.checkpoints));
        let checkpoint = lease.checkpoint;
        if checkpoint == CheckpointState::Active {
            lease.checkpoint = CheckpointState::Resetting;
            inner.resets.push(LeaseCheckpoint {
                id: id.get(),
                remaining_ttl: 0,
            });
        }
        // A running lease keeps its timer: the new deadline is checked when the old one has passed.
        // A fresh lease has no timer yet.
        if fresh {
            inner.table.wake_at(id, wake_ms);
        }
        if checkpoint != CheckpointState::Clean {
            return self.renewal_waits(inner, Cause::Lease(id), now_ms, waiter);
        }
        self.counts.renewed.add(1);
        Renewal::Renewed(ttl_s)
    }

    fn renewal_waits(
        &self,
        inner: &mut Inner<W>,
        cause: Cause,
        now_ms: u64,
        waiter: impl FnOnce() -> W,
    ) -> Renewal {
        match self.wait(inner, cause, now_ms, waiter) {
            Ok(()) => Renewal::Waits {
                urgent: !(inner.resets.is_empty() && inner.due.is_empty()),
            },
            Err(error) => Renewal::Refused(error),
        }
    }

    fn wait(
        &self,
        inner: &mut Inner<W>,
        cause: Cause,
        now_ms: u64,
        waiter: impl FnOnce() -> W,
    ) -> Result<(), ApiError> {
        if inner.waits.is_full() {
            return Err(ApiError::RequestTooManyRequests);
        }
        let deadline_ms = now_ms + self.options.request_ms;
        inner.waits.push(cause, waiter(), deadline_ms);
        Ok(())
    }

    /// The remaining TTL of a lease, which only the leader knows. Writes that the caller must see
    /// have to be applied already.
    pub fn remaining(&self, id: LeaseId, now_ms: u64, waiter: impl FnOnce() -> W) -> Remaining {
        let mut inner = self.lock();
        if self.led(&inner).is_none() {
            return match self.wait(&mut inner, Cause::Leader, now_ms, waiter) {
                Ok(()) => Remaining::Waits,
                Err(error) => Remaining::Refused(error),
            };
        }
        match inner.table.get(id) {
            None => Remaining::NotFound,
            Some(lease) => Remaining::Found {
                remaining_s: lease.remaining_floor_s(now_ms),
                granted_s: lease.ttl_s,
            },
        }
    }

    /// All leases, ordered by deadline.
    pub fn by_deadline(&self) -> Vec<LeaseId> {
        let mut all: Vec<_> = {
            let inner = self.lock();
            let leases = inner.table.iter();
            leases.map(|lease| (lease.deadline_ms, lease.id)).collect()
        };
        all.sort_unstable();
        all.into_iter().map(|(_, id)| id).collect()
    }

    // Reports of the applier. Waiters that can retry are added to `retries`.

    /// The first entry of a term was applied. If this member leads the term, the next update of the
    /// time starts all deadlines.
    pub(crate) fn term_began(&self, term: Term, retries: &mut Vec<W>) {
        let leads = self.progress.leader() == Some(self.member) && self.progress.term() == term;
        let mut inner = self.lock();
        inner.step_down(retries);
        if leads {
            inner.led = Some(term);
            inner.begins = true;
            inner.waits.take_leader(retries);
        }
    }

    /// A grant was applied.
    pub(crate) fn granted(&self, id: LeaseId, ttl_s: i64) {
        self.counts.granted.add(1);
        self.counts.ttl_s.record(ttl_s as f64);
        let mut inner = self.lock();
        let lease = new_lease(id, ttl_s, inner.now_ms);
        inner.table.insert(lease);
        // Without leadership no deadlines run; they all start together later.
        if inner.led.is_some() {
            inner.fresh.push(id);
        }
    }

    pub(crate) fn knows(&self, id: LeaseId) -> bool {
        self.lock().table.get(id).is_some()
    }

    /// A revoke was applied.
    pub(crate) fn revoked(&self, id: LeaseId, retries: &mut Vec<W>) {
        let mut inner = self.lock();
        let Some(lease) = inner.table.remove(id) else {
            return;
        };
        self.counts.revoked.add(1);
        inner.given_up.remove(&id);
        if matches!(lease.phase, Phase::Proposed { .. }) {
            inner.proposed_count -= 1;
        }
        inner.waits.take_lease(id, retries);
    }

    /// A checkpoint was applied.
    pub(crate) fn checkpointed(
        &self,
        request_id: u64,
        request: &LeaseCheckpointRequest,
        retries: &mut Vec<W>,
    ) {
        let mut inner = self.lock();
        let inner = &mut *inner;
        for checkpoint in &request.checkpoints {
            let id = LeaseId(checkpoint.id);
            let Some(lease) = inner.table.get_mut(id) else {
                continue;
            };
            lease.remaining_s = checkpoint.remaining_ttl;
            let is_awaited = inner
                .given_up
                .get(&id)
                .is_none_or(|last| request_id > *last);
            match (checkpoint.remaining_ttl, lease.checkpoint) {
                (0, CheckpointState::Resetting) if is_awaited => {
                    inner.given_up.remove(&id);
                    lease.checkpoint = CheckpointState::Clean;
                    inner.waits.take_lease(id, retries);
                }
                (0, _) | (_, CheckpointState::Resetting) => {}
                (_, CheckpointState::Clean | CheckpointState::Active) => {
                    lease.checkpoint = CheckpointState::Active
                }
            }
        }
    }

    // Time.

    /// Advances the time to `now_ms`. Returns proposals, and the waiters whose deadline has passed.
    pub fn advance(&self, now_ms: u64) -> (Option<Input<W>>, Vec<(W, ApiError)>) {
        let mut inner = self.lock();
        assert!(
            now_ms >= inner.now_ms,
            "the clock of the lessor went back from {} ms to {now_ms} ms: it is not monotonic",
            inner.now_ms
        );
        inner.now_ms = now_ms;
        let (expired, leases) = inner.waits.take_expired(now_ms);
        for id in leases {
            // The proposal of its checkpoint may have been lost: the next renewal makes another.
            if let Some(lease) = inner.table.get_mut(id)
                && lease.checkpoint == CheckpointState::Resetting
            {
                lease.checkpoint = CheckpointState::Active;
                inner.resets.retain(|reset| reset.id != id.get());
                inner.given_up.insert(id, self.ids.next());
            }
        }
        if self.led(&inner).is_none() {
            return (None, expired);
        }
        inner.start_clocks(&self.options);
        let Inner {
            table,
            due,
            checkpoints,
            ..
        } = &mut *inner;
        table.each_woken(now_ms, |lease| {
            self.check_lease(lease, now_ms, due, checkpoints)
        });
        inner.retry_revokes();
        (self.take_batch(&mut inner), expired)
    }

    /// Takes all waiters, because the member stops.
    pub fn stop(&self) -> Vec<W> {
        let mut inner = self.lock();
        let mut all = Vec::new();
        inner.waits.take_leader(&mut all);
        inner.waits.take_leases(&mut all);
        all
    }

    /// The next batch of proposals, if there are any and enough of the last batch is applied.
    pub(crate) fn batch(&self) -> Option<Input<W>> {
        self.take_batch(&mut self.lock())
    }

    /// Handles the timer of a lease: it may have expired, a checkpoint may be due, or neither,
    /// because it was renewed. Returns the time of its next timer.
    fn check_lease(
        &self,
        lease: &mut Timed,
        now_ms: u64,
        expired: &mut VecDeque<LeaseId>,
        checkpoints: &mut Vec<LeaseCheckpoint>,
    ) -> Option<u64> {
        if lease.phase != Phase::Running {
            return None;
        }
        if lease.deadline_ms <= now_ms {
            lease.phase = Phase::Due;
            expired.push_back(lease.id);
            self.counts.expired.add(1);
            return None;
        }
        let full = checkpoints.len() >= LEASE_CHECKPOINTS_PER_TICK_MAX;
        let due = self.options.checkpoints && lease.checkpoint_ms <= now_ms;
        if due && (lease.checkpoint == CheckpointState::Resetting || full) {
            lease.checkpoint_ms = now_ms + CHECKPOINT_INTERVAL_MS_MIN;
        } else if due {
            lease.checkpoint = CheckpointState::Active;
            lease.checkpoint_ms = now_ms + lease.checkpoint_step_ms();
            // Rounded up, so that a restart never shortens the lease.
            let left_s = (lease.deadline_ms - now_ms).div_ceil(1_000) as i64;
            let remaining_ttl = left_s.min(lease.ttl_s);
            checkpoints.push(LeaseCheckpoint {
                id: lease.id.get(),
                remaining_ttl,
            });
        }
        Some(lease.wake_ms(self.options.checkpoints))
    }

    fn take_batch(&self, inner: &mut Inner<W>) -> Option<Input<W>> {
        let term = self.led(inner)?;
        let mut data = Vec::new();
        // Resets come after the checkpoints that they reset.
        for list in [&mut inner.checkpoints, &mut inner.resets] {
            for part in list.chunks(LEASE_CHECKPOINTS_PER_ENTRY_MAX) {
                let checkpoints = part.to_vec();
                data.push(self.encode(InternalRaftRequest {
                    lease_checkpoint: Some(Box::new(LeaseCheckpointRequest { checkpoints })),
                    ..InternalRaftRequest::default()
                }));
            }
            list.clear();
        }
        // Waits until half of the last batch is applied, which avoids many small batches.
        if inner.proposed_count <= LEASE_REVOKES_IN_FLIGHT_MAX / 2 {
            while inner.proposed_count < LEASE_REVOKES_IN_FLIGHT_MAX
                && let Some(id) = inner.next_due()
            {
                data.push(self.encode(InternalRaftRequest {
                    lease_revoke: Some(Box::new(LeaseRevokeRequest { id: id.get() })),
                    ..InternalRaftRequest::default()
                }));
            }
        }
        (!data.is_empty()).then_some(Input::ProposeInTerm { term, data })
    }

    fn encode(&self, mut request: InternalRaftRequest) -> Bytes {
        request.header = Some(self.ids.member_header());
        request.encode_to_vec().into()
    }
}

impl<W> Inner<W> {
    /// Takes the next lease to revoke and marks it as proposed.
    fn next_due(&mut self) -> Option<LeaseId> {
        let now_ms = self.now_ms;
        loop {
            let id = self.due.pop_front()?;
            // A client may have revoked the lease and granted it again meanwhile.
            if let Some(lease) = self.table.get_mut(id)
                && lease.phase == Phase::Due
            {
                lease.phase = Phase::Proposed { at_ms: now_ms };
                self.proposed.push_back((id, now_ms));
                self.proposed_count += 1;
                return Some(id);
            }
        }
    }

    /// Makes revokes due again that were proposed [`REVOKE_RETRY_MS`] ago and not applied: the
    /// proposal may have been lost, or rejected because of an alarm.
    fn retry_revokes(&mut self) {
        while let Some(&(id, at_ms)) = self.proposed.front() {
            let waits = self
                .table
                .get_mut(id)
                .filter(|lease| lease.phase == Phase::Proposed { at_ms });
            match waits {
                Some(_) if self.now_ms < at_ms + REVOKE_RETRY_MS => return,
                Some(lease) => {
                    lease.phase = Phase::Due;
                    self.due.push_back(id);
                    self.proposed_count -= 1;
                }
                None => {}
            }
            self.proposed.pop_front();
        }
    }

    /// Starts the deadlines of all leases if a term has begun, else of those granted since the last
    /// update.
    fn start_clocks(&mut self, options: &LeaseOptions) {
        let fresh = std::mem::take(&mut self.fresh);
        let begins = std::mem::take(&mut self.begins);
        let from_ms = self.now_ms + if begins { options.extension_ms } else { 0 };
        let start = |lease: &mut Timed| {
            (lease.phase == Phase::Fresh).then(|| {
                lease.start(from_ms, begins);
                lease.wake_ms(options.checkpoints)
            })
        };
        if begins {
            return self.table.each(start);
        }
        for id in fresh {
            if let Some(wake_ms) = self.table.get_mut(id).and_then(start) {
                self.table.wake_at(id, wake_ms);
            }
        }
    }

    /// Drops everything that is only valid for the leader of a term.
    fn forget_term(&mut self) {
        self.led = None;
        self.begins = false;
        self.fresh.clear();
        self.due.clear();
        self.proposed.clear();
        self.proposed_count = 0;
        self.checkpoints.clear();
        self.resets.clear();
        self.given_up.clear();
    }

    /// The same, and stops the clocks of all leases.
    fn step_down(&mut self, retries: &mut Vec<W>) {
        self.forget_term();
        for lease in self.table.iter_mut() {
            lease.phase = Phase::Fresh;
            lease.checkpoint = match lease.remaining_s {
                0 => CheckpointState::Clean,
                _ => CheckpointState::Active,
            };
        }
        self.waits.take_leases(retries);
    }
}

fn new_lease(id: LeaseId, ttl_s: i64, now_ms: u64) -> Timed {
    Timed {
        id,
        ttl_s,
        remaining_s: 0,
        deadline_ms: now_ms + millis(ttl_s),
        checkpoint_ms: u64::MAX,
        phase: Phase::Fresh,
        checkpoint: CheckpointState::Clean,
    }
}

impl Timed {
    fn renew(&mut self, now_ms: u64) {
        self.deadline_ms = now_ms + millis(self.ttl_s);
        self.checkpoint_ms = now_ms + self.checkpoint_first_ms();
    }

    /// Starts the deadline at `now_ms`. `again` is true after an election or a restart: the time
    /// since the last checkpoint was lost, so the next checkpoint comes early.
    fn start(&mut self, now_ms: u64, again: bool) {
        let left_s = match self.remaining_s {
            0 => self.ttl_s,
            left => left,
        };
        self.deadline_ms = now_ms + millis(left_s);
        self.checkpoint_ms = now_ms
            + if again {
                self.checkpoint_step_ms()
            } else {
                self.checkpoint_first_ms()
            };
        self.phase = Phase::Running;
    }

    /// When the timer has to wake: at the deadline or the next checkpoint.
    fn wake_ms(&self, checkpoints: bool) -> u64 {
        if checkpoints {
            self.deadline_ms.min(self.checkpoint_ms)
        } else {
            self.deadline_ms
        }
    }

    /// Half of the TTL. Clients renew a lease after a third of it, so one that is kept alive never
    /// gets a checkpoint.
    fn checkpoint_first_ms(&self) -> u64 {
        (millis(self.ttl_s) / 2).clamp(CHECKPOINT_INTERVAL_MS_MIN, CHECKPOINT_INTERVAL_MS)
    }

    fn checkpoint_step_ms(&self) -> u64 {
        (millis(self.ttl_s) / 8).clamp(CHECKPOINT_INTERVAL_MS_MIN, CHECKPOINT_INTERVAL_MS)
    }

    /// The remaining TTL in whole seconds, rounded towards zero. It is never the full TTL, since
    /// some time has passed even if a clock of milliseconds does not show it.
    fn remaining_floor_s(&self, now_ms: u64) -> i64 {
        if self.phase == Phase::Fresh {
            let left_s = if self.remaining_s > 0 {
                self.remaining_s
            } else {
                self.ttl_s
            };
            return left_s - 1;
        }
        let left_ms = self.deadline_ms as i64 - now_ms as i64;
        (left_ms - i64::from(left_ms > 0)) / 1_000
    }
}

/// Converts a TTL, which is between one second and [`limits::LEASE_TTL_SECONDS_MAX`].
fn millis(seconds: i64) -> u64 {
    seconds.max(0) as u64 * 1_000
}

#[cfg(test)]
#[path = "lessor_tests.rs"]
mod tests;

/// Leases in one checkpoint entry.
const LEASE_CHECKPOINTS_PER_ENTRY_MAX: usize = 1_000;
/// Leases whose remaining time is checkpointed in one tick; the others follow later.
const LEASE_CHECKPOINTS_PER_TICK_MAX: usize = 10_000;
