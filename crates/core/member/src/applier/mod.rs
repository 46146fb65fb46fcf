//! The applier actor, which runs committed entries through the state machine, publishes the result
//! and completes the waiters.
//!
//! After every [`PUBLISH_ENTRIES`] entries, and at the end of a batch, the state is published once
//! and the waiters of these entries are completed. The applier never waits for a disk.
//!
//! Invariants: entries are applied in index order, each once, and only if they are durable in this
//! member's log. A waiter is completed after the publication that has its write, so that a later
//! read sees the write. A read that waits for an index runs on a view that has applied it. After a
//! configuration change nothing is applied until the core has returned the new configuration, so
//! that a flush never combines a state with the wrong configuration.

mod alarms;
mod compactions;
mod effects;
mod mending;
mod prefetch;
mod reads;
mod schedule;

use crate::apply_messages::{ApplyInput, ApplyOutputs, StopReason};
use crate::awaited::{AwaitedProposals, STRANDED_PROPOSAL_MS};
use crate::budget::Budget;
use crate::founding::FOUNDING_TERM;
use crate::identity::RequestIds;
use crate::installation::Installation;
use crate::messages::{Committed, Input, JobNews};
use crate::own_proposals::OwnProposals;
use crate::progress::{Permit, Progress};
use crate::proposal::Local;
use crate::space::SpaceReport;
use crate::store_jobs::{Abandoned, StoreJob};
use crate::unread::UnreadValues;
use crate::v2_store;
use crate::waiter::{Outcome, Waiter};
use alarms::Alarms;
use bytes::Bytes;
use compactions::Compactions;
pub(crate) use effects::Effects;
use mending::Mending;
use reads::WaitingReads;
use schedule::Schedule;
use std::collections::VecDeque;
use std::sync::Arc;
use tenet_base::{Index, LeaseId, MemberId, Term};
use tenet_mvcc::PREFETCH_KEYS_MAX;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_proto::nested::decode_entry;
use tenet_proto::prost;
use tenet_proto::raftpb::{
    ConfChange, ConfChangeSingle, ConfChangeV2, ConfState, Entry, EntryType,
};
use tenet_state::{Authorized, Fatal, State};
use tenet_store::Rev;

/// Bytes of committed entries that are being applied at once.
pub(crate) const APPLY_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Most entries applied between two publications.
const PUBLISH_ENTRIES: usize = 512;

/// The options of the applier.
#[derive(Debug)]
pub(crate) struct ApplierOptions {
    pub(crate) member: MemberId,
    pub(crate) ids: Arc<RequestIds>,
    pub(crate) budget: Arc<Budget>,
    /// Entries applied between two flushes, besides the limit on bytes
    /// (`STORE_FLUSH_BYTES`).
    pub(crate) flush_entries: u64,
    /// Timeout of a request.
    pub(crate) request_ms: u64,
    /// Whether damaged values are fetched from peers.
    pub(crate) repairs: bool,
    pub(crate) scrub_pause_ms: u64,
}

/// The applier actor.
#[derive(Debug)]
pub struct Applier<W> {
    state: State,
    progress: Arc<Progress>,
    applied: Index,
    /// Committed entries that are not applied yet, with their local proposals.
    backlog: VecDeque<(Entry, Option<Local<W>>)>,
    /// A configuration change was applied and the core has not returned the configuration yet.
    unconfigured: bool,
    /// The next entry needs a damaged value, so it cannot be applied. Only a copy or a snapshot helps.
    stuck: bool,
    failed: bool,
    /// Bytes of entries applied since the last urgent report to the consensus actor.
    unreported_bytes: u64,
    /// Results to be returned after the next publication.
    results: Vec<(W, Result<Outcome, ApiError>, Option<Permit>)>,
    /// Entries applied since the last publication.
    unpublished: usize,
    /// Waiters found by the id of the request.
    awaited: AwaitedProposals<W>,
    /// Waiters of configuration changes, completed once the core has applied the change, too.
    changed: Vec<(W, Outcome)>,
    lease_keys: Vec<(LeaseId, W)>,
    exports: Vec<W>,
    reads: WaitingReads<W>,
    effects: Effects<W>,
    own_proposals: OwnProposals,
    alarms: Alarms,
    mending: Mending,
    compactions: Compactions<W>,
    schedule: Schedule,
    budget: Arc<Budget>,
    /// The snapshot that is being installed.
    installation: Installation,
}

impl<W: Waiter> Applier<W> {
    /// Creates the actor for a recovered state.
    pub(crate) fn new(
        state: State,
        progress: Arc<Progress>,
        effects: Effects<W>,
        own_proposals: OwnProposals,
        options: ApplierOptions,
    ) -> Self {
        let applied = state.applied().0;
        progress.set_applied(applied);
        Applier {
            state,
            progress,
            applied,
            backlog: VecDeque::new(),
            unconfigured: false,
            stuck: false,
            failed: false,
            unreported_bytes: 0,
            results: Vec::new(),
            unpublished: 0,
            awaited: AwaitedProposals::new(options.request_ms),
            changed: Vec::new(),
            lease_keys: Vec::new(),
            exports: Vec::new(),
            reads: WaitingReads::new(options.request_ms),
            effects,
            own_proposals,
            alarms: Alarms::new(options.member, options.ids),
            mending: Mending::new(options.repairs),
            compactions: Compactions::new(applied),
            schedule: Schedule::new(options.flush_entries, applied, options.scrub_pause_ms),
            budget: options.budget,
            installation: Installation::default(),
        }
    }

    /// Handles a batch of inputs, leaving it empty, and appends the results to `out`. Waiters are
    /// completed during the call.
    pub fn handle(&mut self, inputs: &mut Vec<ApplyInput<W>>, out: &mut ApplyOutputs<W>) {
        for input in inputs.drain(..) {
            match input {
                ApplyInput::Awaited(proposals) => {
                    proposals.into_iter().for_each(|p| self.awaited.add(p));
                }
                ApplyInput::Stranded(term) => self.awaited.strand(term, STRANDED_PROPOSAL_MS),
                ApplyInput::Orphaned(term) => self.awaited.strand(term, 0),
                ApplyInput::Committed(committed) => self.take(committed),
                ApplyInput::Install(state) => {
                    self.progress.set_installing(true);
                    self.installation.install(state);
                }
                ApplyInput::Switch(index) => self.installation.switch(index),
                ApplyInput::Configured(state) => self.configured(state),
                ApplyInput::Reads(index, waiters) => self.reads.add(index, waiters),
                ApplyInput::Hash(waiter) => {
                    waiter.complete(Ok(Outcome::Hash(self.state.hash_job())));
                }
                ApplyInput::Export(waiter) => self.exports.push(waiter),
                ApplyInput::LeaseKeys(id, waiter) => self.lease_keys.push((id, waiter)),
                ApplyInput::LeaseRights(leases, who, access, waiter) => {
                    let checked = self.effects.check_lease_rights(
                        &self.state,
                        leases.as_deref(),
                        &who,
                        access,
                    );
                    waiter.complete(checked.map(|()| Outcome::Permitted));
                }
                ApplyInput::Settle(waiter) => self.settle(waiter, Outcome::Settled),
                ApplyInput::JobDone(done, snapshot) => {
                    let state = self.installation.job_done().unwrap_or(&mut self.state);
                    state.finished(done);
                    out.inputs.extend(snapshot.map(Input::Stored));
                }
                ApplyInput::JobAbandoned(why) => self.job_abandoned(&why),
                ApplyInput::Scrubbed(found) => {
                    if self.state.scrubbed(&found) {
                        self.found_damage(out);
                    }
                }
                ApplyInput::LogScrubbed(found) => {
                    self.schedule
                        .log_scrubbed(found.rest, self.compactions.now_ms);
                }
                ApplyInput::DamageSeen => self.found_damage(out),
                ApplyInput::Fetched(copies) => self.fetched(copies, out),
                ApplyInput::Space(report) => self.space(report, out),
                ApplyInput::Idle => {}
                ApplyInput::Time(now_ms) => self.time(now_ms, out),
            }
        }
        self.apply_backlog(out);
        if self.failed {
            return;
        }
        if !self.unconfigured
            && let Some(state) = self.installation.take()
        {
            self.replace_state(state, out);
            self.apply_backlog(out);
        }
        for lost in self.awaited.expire_stranded(self.state.applied().1) {
            lost.waiter.complete(Err(ApiError::TimeoutDueToLeaderFail));
        }
        self.release_reads();
        self.answer_lease_keys();
        self.export();
        let hurries = self.hurries();
        self.compactions.step(&mut self.state, hurries, out);
        out.job = self.next_job();
        out.work_left = self.state.compaction_pending();
        self.progress.set_compacting(out.work_left);
        if self.compactions.is_awaited() {
            let is_done = !out.work_left && !self.state.store().has_garbage();
            self.compactions
                .answer(is_done || self.schedule.waits_for_space);
            self.state.set_hurry(self.hurries());
        }
        if out.job.is_some() {
            out.inputs.push(Input::Job(JobNews::Begun));
            self.report_backlog();
        }
    }

    /// Completes `waiter` when the space of compacted revisions is free, or a lack of disk space stops
    /// that work.
    fn settle(&mut self, waiter: W, outcome: Outcome) {
        self.compactions.wait(waiter, outcome);
        self.state.set_hurry(true);
    }

    /// Whether a client waits for the end of background work, or disk space is low.
    fn hurries(&self) -> bool {
        self.compactions.is_awaited() || self.progress.is_space_low()
    }

    fn report_backlog(&self) {
        self.budget
            .set_backlog(self.schedule.backlog(&self.state, self.hurries()));
    }

    /// Whether the keeper can take a job. A flush needs the configuration of its state.
    fn keeper_is_free(&self) -> bool {
        let is_busy = self.state.store().is_busy() || self.schedule.is_scrubbing_log();
        !is_busy && !self.unconfigured && !self.schedule.waits_for_space
    }

    fn next_job(&mut self) -> Option<StoreJob> {
        match (self.keeper_is_free(), self.installation.is_under_way()) {
            (false, _) => None,
            (true, true) => self.installation.next_job(&self.state),
            (true, false) => self
                .schedule
                .next_job(&mut self.state, self.compactions.now_ms),
        }
    }

    /// A last flush before the process exits, which shortens the next start. `None` if there is
    /// nothing to flush or the keeper is busy.
    pub fn last_flush(&mut self) -> Option<StoreJob> {
        let may_flush = self.keeper_is_free() && !self.failed && !self.installation.is_under_way();
        may_flush.then(|| self.schedule.last_flush(&mut self.state))?
    }

    fn job_abandoned(&mut self, why: &Abandoned) {
        self.schedule.waits_for_space = true;
        if let Some(state) = self.installation.job_abandoned() {
            return state.given_up();
        }
        self.state.given_up();
        // A rewrite reads live records only, so an unreadable one is a loss of data.
        self.alarms.damaged |= matches!(why, Abandoned::Unreadable(_));
        self.schedule.abandoned();
    }

    fn configured(&mut self, state: ConfState) {
        self.state.set_conf_state(state);
        self.unconfigured = false;
        for (waiter, outcome) in self.changed.drain(..) {
            waiter.complete(Ok(outcome));
        }
    }

    /// Exports the state, unless its configuration is not known yet.
    fn export(&mut self) {
        if self.unconfigured {
            return;
        }
        for waiter in self.exports.drain(..) {
            waiter.complete_export(self.state.export_job());
        }
    }

    fn time(&mut self, now_ms: u64, out: &mut ApplyOutputs<W>) {
        self.state.expire_buffers(now_ms);
        self.effects.tick(now_ms);
        self.reads.expire(now_ms);
        for late in self.awaited.expire(now_ms) {
            late.waiter.complete(Err(ApiError::Timeout));
        }
        if self.mending.is_look_due(now_ms) {
            self.mending
                .look(&mut self.state, &self.progress, now_ms, out);
        }
        if self.mending.pushes_log(&self.progress, now_ms) {
            self.schedule.is_flush_wanted = true;
            out.inputs.push(self.alarms.no_op());
        }
        self.progress
            .set_store_bytes(self.state.store().file_size().live_bytes);
        self.compactions.tick(now_ms, self.applied);
        self.report_backlog();
        // The others take a member that has published its attributes for one that has run (see
        // `newcomer`). So it publishes them only after it has applied an entry of a later term,
        // which is durable in its log and survives a loss of power.
        let inputs = &mut out.inputs;
        if self.state.applied().1 > FOUNDING_TERM {
            self.own_proposals
                .publish_in_time(now_ms, &self.progress, inputs);
        }
        self.alarms.check_quota(now_ms, &self.state, inputs);
        let due = self
            .own_proposals
            .due_compaction(now_ms, &self.state, &self.progress);
        // A busy applier gets many times in one batch.
        out.due_compaction = due.or(out.due_compaction);
    }

    fn space(&mut self, report: SpaceReport, out: &mut ApplyOutputs<W>) {
        self.schedule.waits_for_space = false;
        self.state.set_free_bytes(report.free_bytes);
        self.state.set_hurry(self.hurries());
        self.alarms
            .check_space(report.low, &self.state, &mut out.inputs);
        self.alarms.check_damage(&self.state, &mut out.inputs);
    }

    fn found_damage(&mut self, out: &mut ApplyOutputs<W>) {
        self.alarms.damaged = true;
        self.look_for_damage(out);
    }

    fn look_for_damage(&mut self, out: &mut ApplyOutputs<W>) {
        self.alarms.check_damage(&self.state, &mut out.inputs);
        let now_ms = self.compactions.now_ms;
        self.mending
            .look(&mut self.state, &self.progress, now_ms, out);
    }

    /// Takes copies of damaged values, and tries again the entry that one of them has held up.
    fn fetched(&mut self, copies: Option<Vec<(Rev, Bytes)>>, out: &mut ApplyOutputs<W>) {
        let mended = self
            .mending
            .take(copies, &self.state, self.compactions.now_ms);
        self.progress.add_fetched_values(mended);
        out.mended += mended;
        if mended > 0 && std::mem::take(&mut self.stuck) {
            self.state.forget_unreadable();
            self.progress.set_stuck(false);
            out.inputs.push(Input::Unstuck);
        }
        self.look_for_damage(out);
    }

    fn take(&mut self, committed: Committed<W>) {
        let Committed { entries, locals } = committed;
        assert!(
            entries.len() == locals.len(),
            "got {} entries with {} slots for local proposals",
            entries.len(),
            locals.len()
        );
        self.backlog.extend(entries.into_iter().zip(locals));
        if self.stuck {
            self.fail_backlog();
        }
    }

    fn apply_backlog(&mut self, out: &mut ApplyOutputs<W>) {
        while !self.unconfigured && !self.failed && !self.stuck {
            if self.unpublished.is_multiple_of(PREFETCH_KEYS_MAX) {
                self.prefetch();
            }
            let Some((entry, local)) = self.backlog.pop_front() else {
                break;
            };
            let added = self.state.added_entries();
            match self.apply(&entry, local, out) {
                Ok(()) => {}
                Err(reason @ StopReason::State(Fatal::Unreadable { .. })) => {
                    self.backlog.push_front((entry, None));
                    self.get_stuck(reason, out);
                    break;
                }
                Err(reason) => {
                    self.failed = true;
                    out.fatal = Some(reason);
                    return;
                }
            }
            self.compactions
                .count(self.state.added_entries().saturating_sub(added));
            self.unpublished += 1;
            if self.unpublished == PUBLISH_ENTRIES {
                self.publish(out);
            }
        }
        if self.unpublished > 0 {
            self.publish(out);
        }
    }

    fn get_stuck(&mut self, reason: StopReason, out: &mut ApplyOutputs<W>) {
        self.stuck = true;
        self.progress.set_stuck(true);
        out.stuck = Some(reason);
        out.inputs.push(Input::Stuck);
        self.found_damage(out);
        self.fail_backlog();
    }

    /// Fails the waiters of committed entries that will not be applied here. Their outcome is
    /// unknown to this member.
    fn fail_backlog(&mut self) {
        for local in self
            .backlog
            .iter_mut()
            .filter_map(|(_, local)| local.take())
        {
            local.waiter.complete(Err(ApiError::TimeoutDueToLeaderFail));
        }
    }

    fn apply(
        &mut self,
        entry: &Entry,
        local: Option<Local<W>>,
        out: &mut ApplyOutputs<W>,
    ) -> Result<(), StopReason> {
        let (index, term) = (entry.index(), entry.term());
        assert!(
            index == self.applied.next(),
            "entry {index} would be applied after {}: an entry was skipped or repeated",
            self.applied
        );
        assert!(
            index <= self.progress.durable(),
            "entry {index} would be applied, but the log is durable only up to {}",
            self.progress.durable()
        );
        self.schedule.applied(entry.data.len());
        self.unreported_bytes += entry.data.len() as u64;
        match EntryType::try_from(entry.entry_type) {
            Ok(EntryType::Normal) if entry.data.is_empty() => self.apply_empty(index, term, out),
            Ok(EntryType::Normal) => self.apply_request(entry, local, out)?,
            Ok(EntryType::ConfChange) => self.apply_conf_change(entry, out)?,
            Ok(EntryType::ConfChangeV2) | Err(_) => {
                return Err(StopReason::EntryType {
                    index,
                    entry_type: entry.entry_type,
                });
            }
        }
        self.applied = index;
        Ok(())
    }

    /// Applies the first entry of a term, or the empty entry that replaces a rejected configuration
    /// change.
    fn apply_empty(&mut self, index: Index, term: Term, out: &mut ApplyOutputs<W>) {
        let begins = term > self.state.applied().1;
        self.state.apply_empty(index, term);
        if !begins {
            return;
        }
        // With several members the cluster version is the lowest of theirs, which the server
        // determines.
        let decides = self.state.cluster_version().is_none() && self.state.member_count() == 1;
        self.own_proposals
            .term_began(decides, &self.progress, &mut out.inputs);
        self.alarms.term_began();
        self.effects.term_began(term);
    }

    fn apply_request(
        &mut self,
        entry: &Entry,
        local: Option<Local<W>>,
        out: &mut ApplyOutputs<W>,
    ) -> Result<(), StopReason> {
        let Some(local) = local else {
            let data = || entry.data.clone();
            let request = decode_entry(data())
                .or_else(|error| v2_store::decode_entry(data()).ok_or(error))
                .map_err(|error| undecodable(entry, &error))?;
            let id = request.header.as_ref().map_or(0, |header| header.id);
            let pending = self.awaited.take(id);
            let waiter = pending.map(|found| (found.waiter, found.permit));
            return self.apply_decoded(entry, &request, waiter, out);
        };
        debug_assert_eq!(
            decode_entry(entry.data.clone()).as_ref(),
            Ok(&*local.request),
            "the proposal kept for entry {} is not the entry",
            entry.index()
        );
        let waiter = Some((local.waiter, Some(local.permit)));
        self.apply_decoded(entry, &local.request, waiter, out)
    }

    fn apply_decoded(
        &mut self,
        entry: &Entry,
        request: &InternalRaftRequest,
        waiter: Option<(W, Option<Permit>)>,
        out: &mut ApplyOutputs<W>,
    ) -> Result<(), StopReason> {
        let (index, term) = (entry.index(), entry.term());
        let applied = match &waiter {
            Some(_) => self.state.apply_unread(index, term, request),
            None => self.state.apply_unasked(index, term, request),
        };
        let applied = match applied {
            Ok(applied) => applied,
            Err(fatal) => {
                if let Some((waiter, _)) = waiter {
                    waiter.complete(Err(ApiError::TimeoutDueToLeaderFail));
                }
                return Err(fatal.into());
            }
        };
        self.own_proposals.applied(request, &self.progress);
        self.alarms.applied(request, &self.state, &mut out.inputs);
        if applied.wants_alarm {
            self.alarms
                .exceeded_quota(waiter.is_some(), &mut out.inputs);
        }
        // As in etcd, a compaction that was done before counts as a success.
        let succeeded = matches!(applied.result, Ok(_) | Err(ApiError::Compacted));
        out.operations.add(request, succeeded);
        self.alarms.damaged |= applied.damaged.is_some();
        self.effects
            .update_lessor(&self.state, request, &applied.result);
        self.effects.update_tokens(request, &applied.result);
        let physical = request
            .compaction
            .as_ref()
            .is_some_and(|compaction| compaction.physical);
        if let Some((waiter, permit)) = waiter {
            let result = match applied.result {
                Err(ApiError::AuthOldRevision) => Ok(Outcome::Outdated(entry.data.clone())),
                result => result.map(Outcome::Applied),
            };
            self.answer(waiter, permit, physical, result);
        }
        Ok(())
    }

    /// Keeps the result of a write until it is published. That of a physical compaction is kept
    /// until this member has freed the space.
    fn answer(
        &mut self,
        waiter: W,
        permit: Option<Permit>,
        physical: bool,
        result: Result<Outcome, ApiError>,
    ) {
        match result {
            Ok(outcome) if physical => self.settle(waiter, outcome),
            result => self.results.push((waiter, result, permit)),
        }
    }

    fn apply_conf_change(
        &mut self,
        entry: &Entry,
        out: &mut ApplyOutputs<W>,
    ) -> Result<(), StopReason> {
        let (index, term) = (entry.index(), entry.term());
        let change = decode::<ConfChange>(entry)?;
        let outcome = self.state.apply_conf_change(index, term, &change)?;
        let pending = self.awaited.take(change.id);
        out.removed |= outcome.removes_self;
        match outcome.result {
            Ok(members) => {
                out.members_changed = true;
                let answer = pending.map(|found| (found.waiter, Outcome::Members(members)));
                self.changed.extend(answer);
            }
            Err(error) => {
                let answer = pending.map(|found| (found.waiter, Err(error), found.permit));
                self.results.extend(answer);
            }
        }
        // A rejected change does not concern the core.
        if outcome.change.node_id != 0 {
            self.unconfigured = true;
            out.inputs
                .push(Input::ConfChanged(simple_change(&outcome.change)));
        }
        Ok(())
    }

    /// Publishes the state, then completes the waiters. This order makes acknowledged writes
    /// visible.
    fn publish(&mut self, out: &mut ApplyOutputs<W>) {
        self.state.publish();
        // Watches come before the waiters: a client may ask for the progress of its watches right
        // after a write. And before maintenance: they get a view with the revisions that a
        // compaction has superseded.
        self.effects.route(&self.state);
        self.progress
            .set_compacting(self.state.compaction_pending());
        self.progress.set_applied(self.applied);
        self.unpublished = 0;
        self.complete_writes();
        self.release_reads();
        out.inputs.push(Input::Applied(self.applied));
        out.inputs.extend(self.effects.resume_leases());
        if self.unreported_bytes >= APPLY_BYTES_MAX / 4 {
            self.unreported_bytes = 0;
            out.urgent = true;
        }
    }

    fn complete_writes(&mut self) {
        // Only made if it is needed: the last holder of a view frees its nodes, which is cheapest here.
        let mut unread = None;
        let values = || {
            let view = Arc::clone(self.state.views().load().keys(Authorized::internal()));
            Arc::new(UnreadValues { view })
        };
        for (waiter, mut result, _permit) in self.results.drain(..) {
            let has_placeholders = match &mut result {
                Ok(Outcome::Applied(response)) => response.has_placeholders(),
                _ => false,
            };
            match result {
                Ok(Outcome::Applied(response)) if has_placeholders => {
                    waiter.complete_unread(response, Arc::clone(unread.get_or_insert_with(values)));
                }
                result => waiter.complete(result),
            }
        }
    }

    fn release_reads(&mut self) {
        self.reads.release(self.applied);
        if self.stuck {
            self.reads.fail_all(ApiError::Corrupt);
        }
    }

    fn answer_lease_keys(&mut self) {
        for (id, waiter) in self.lease_keys.drain(..) {
            match self.state.lease_keys(id) {
                Some(keys) => waiter.complete_lease_keys(keys),
                None => waiter.complete(Ok(Outcome::LeaseKeys(None))),
            }
        }
    }

    /// Replaces the state by that of a snapshot. Waiters of entries that it covers get an error
    /// that leaves their outcome open, since these entries are not applied here.
    fn replace_state(&mut self, mut state: Box<State>, out: &mut ApplyOutputs<W>) {
        let index = state.applied().0;
        assert!(
            index > self.applied && index <= self.progress.durable(),
            "a snapshot at entry {index} cannot replace the state at entry {}, with a log durable up \
             to {}",
            self.applied,
            self.progress.durable()
        );
        state.take_readers(&self.state);
        self.state = *state;
        self.stuck = false;
        self.progress.set_stuck(false);
        self.applied = index;
        self.schedule.replaced(index);
        // The indexes ascend.
        let covered = self
            .backlog
            .partition_point(|(entry, _)| entry.index() <= index);
        for local in self.backlog.drain(..covered).filter_map(|(_, local)| local) {
            local.waiter.complete(Err(ApiError::TimeoutDueToLeaderFail));
        }
        self.effects.replaced(&self.state);
        self.progress.set_applied(index);
        self.progress.set_installing(false);
        out.members_changed = true;
        out.inputs.push(Input::Installed(index));
    }

    /// An export at once, for the simulator; `None` while the configuration of the state is not known.
    pub fn export_now(&mut self) -> Option<tenet_state::ExportJob> {
        (!self.unconfigured).then(|| self.state.export_job())
    }

    /// The state machine, for tests and the simulator.
    pub fn state(&self) -> &State {
        &self.state
    }
}

fn decode<M: prost::Message + Default>(entry: &Entry) -> Result<M, StopReason> {
    M::decode(entry.data.clone()).map_err(|error| undecodable(entry, &error))
}

fn undecodable(entry: &Entry, error: &prost::DecodeError) -> StopReason {
    StopReason::Undecodable {
        index: entry.index(),
        reason: error.to_string(),
    }
}

/// Converts a change to the general form that the core takes. etcd changes one member at a time.
fn simple_change(change: &ConfChange) -> ConfChangeV2 {
    ConfChangeV2 {
        transition: 0,
        changes: vec![ConfChangeSingle {
            change_type: change.change_type,
            node_id: change.node_id,
        }],
        context: Bytes::new(),
    }
}
