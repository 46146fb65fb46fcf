//! The consensus actor, which drives the Raft core and holds the waiters of proposals and reads.
//!
//! Requests are handled in batches: everything that is queued when the actor runs becomes one step
//! of the core, one append for the log writer and one batch for the applier. On a leader, the
//! waiter of a proposal goes to the applier together with the entry, matched by (term, index). For
//! a forwarded proposal, the applier finds the waiter by the id of the request.
//!
//! The actor never waits for the disk, so ticks and heartbeats go on during an fsync. A leader
//! sends entries to its followers while its own log writer still writes them. The leader counts its
//! own copy towards the quorum only after the fsync, even if it is the only voter.
//!
//! Invariants: entries reach the applier in index order, without a gap, each once, and only when
//! they are committed and durable here. A waiter is completed at most once.
//!
//! The actor must not know files, sockets, clocks (it counts ticks), or what a request means, beyond
//! what [`UnappliedLeases`] says.

mod acks;
mod appends;
mod catching_up;
mod failover;
#[cfg(test)]
mod failover_tests;
mod held_commits;
mod leader_contact;
mod proposals;
#[cfg(test)]
mod renewal_tests;
mod retention;
mod store_lag;
#[cfg(test)]
mod tests;
mod unfreed;

use crate::applier::APPLY_BYTES_MAX;
use crate::lease::UnappliedLeases;
use crate::messages::{Committed, Input, Notice, Outputs, Witness};
use crate::progress::Progress;
use crate::proposal::Proposal;
use crate::reads::ReadRounds;
use crate::repair::{LogStanding, Promises};
use crate::waiter::{Outcome, Waiter};
use acks::Acks;
use appends::Appends;
use bytes::Bytes;
use catching_up::CatchingUp;
use failover::Failover;
use held_commits::HeldCommits;
use leader_contact::LeaderContact;
use proposals::Proposals;
use std::sync::Arc;
use store_lag::StoreLag;
use tenet_base::incidents::{Incident, planted};
use tenet_base::{Index, LeaseId, MemberId, limits};
use tenet_proto::ApiError;
use tenet_proto::raftpb::{ConfState, Entry, EntryType, Message, MessageType};
use tenet_raft::{Config, LogStore as _, MemoryLog, Output, ProposeError, Raft, Role, StepError};
use tenet_state::State;
use unfreed::Unfreed;

pub use store_lag::LagLimits;

/// etcd's settings of the core, within the limits of the applier and of the queues to peers.
pub(crate) fn limited_config(member: MemberId) -> Config {
    Config {
        max_committed_bytes_per_output: APPLY_BYTES_MAX,
        max_inflight_bytes: limits::RAFT_INFLIGHT_BYTES_MAX,
        ..Config::new(member)
    }
}

/// The options of the consensus actor.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConsensusOptions {
    pub(crate) tick_ms: u64,
    /// Timeout of a request.
    pub(crate) request_ticks: u64,
    /// Applied entries that are kept for slow followers.
    pub(crate) catchup_entries: u64,
    pub(crate) read_id_seed: u64,
    /// A sole voter campaigns at once.
    pub(crate) eager: bool,
    /// Whether the core runs a pre-vote before an election.
    pub(crate) pre_vote: bool,
    pub(crate) lag: LagLimits,
}

/// A requested transfer of leadership.
#[derive(Debug)]
struct Transfer<W> {
    /// The new leader; `None` until a suitable member is found.
    to: Option<MemberId>,
    deadline_tick: u64,
    waiter: W,
}

/// The consensus actor.
#[derive(Debug)]
pub struct Consensus<W> {
    raft: Raft<MemoryLog>,
    appends: Appends,
    acks: Acks,
    held_commits: HeldCommits,
    /// The last [`Input::Time`]. Without it no commit is held.
    now_us: Option<u64>,
    /// A sole voter campaigns at once instead of waiting for an election timeout.
    eager: bool,
    progress: Arc<Progress>,
    /// Timeout of a request.
    request_ticks: u64,
    tick: u64,
    tick_us: u64,
    pre_vote: bool,
    /// The leader whose process was reported gone in this batch, and the turns that follow.
    gone_leader: Option<MemberId>,
    failover: Option<Failover>,
    promises: Promises,
    proposals: Proposals<W>,
    store_lag: StoreLag<W>,
    contact: LeaderContact,
    transfers: Vec<Transfer<W>>,
    reads: ReadRounds<W>,
    unapplied_leases: UnappliedLeases,
    /// The last index handed to the applier.
    handed_over: Index,
    applied: Index,
    /// The configuration, as of the last change that was applied.
    conf_state: ConfState,
    catchup_entries: u64,
    catching_up: CatchingUp,
    unfreed: Unfreed,
    next_warning_tick: u64,
    /// When the applier got stuck, if it is.
    stuck_tick: Option<u64>,
    /// Whether this member must not vote or acknowledge entries yet: see [`crate::newcomer`].
    holds_back: bool,
    stopped: bool,
}

impl<W: Waiter> Consensus<W> {
    /// Creates the actor for a core whose applied index is `applied`.
    pub(crate) fn new(
        raft: Raft<MemoryLog>,
        conf_state: ConfState,
        progress: Arc<Progress>,
        applied: Index,
        options: ConsensusOptions,
    ) -> Self {
        Consensus {
            contact: LeaderContact::new(raft.election_ticks()),
            raft: raft.with_short_reads(),
            appends: Appends::default(),
            acks: Acks::default(),
            held_commits: HeldCommits::default(),
            now_us: None,
            eager: options.eager,
            progress,
            request_ticks: options.request_ticks,
            tick: 0,
            tick_us: 1_000 * options.tick_ms,
            pre_vote: options.pre_vote,
            gone_leader: None,
            failover: None,
            promises: Promises::default(),
            proposals: Proposals::new(),
            store_lag: StoreLag::new(options.lag, options.tick_ms),
            transfers: Vec::new(),
            reads: ReadRounds::new(options.read_id_seed),
            unapplied_leases: UnappliedLeases::default(),
            handed_over: applied,
            applied,
            conf_state,
            catchup_entries: options.catchup_entries,
            catching_up: CatchingUp::default(),
            unfreed: Unfreed::default(),
            next_warning_tick: 0,
            stuck_tick: None,
            holds_back: false,
            stopped: false,
        }
    }

    /// Keeps the member from voting and acknowledging entries until [`Input::TakePart`].
    #[must_use]
    pub fn holding_back(self) -> Self {
        Consensus {
            holds_back: true,
            ..self
        }
    }

    /// Handles a batch of inputs, leaving it empty, and appends the results to `out`.
    pub fn handle(&mut self, inputs: &mut Vec<Input<W>>, out: &mut Outputs<W>) {
        let (applied_before, messages_before) = (self.applied, out.messages.len());
        let (tick_before, appends_before) = (self.tick, out.appends.len());
        for input in inputs.drain(..) {
            self.take(input, out);
        }
        if self.stopped {
            return;
        }
        self.campaign_alone();
        self.fail_over();
        if self.raft.role() == Role::Leader {
            self.heard_leader(out);
        }
        match self.contact.is_in_doubt() {
            true => self.proposals.wait(),
            false => self.proposals.propose(&mut self.raft, out),
        }
        self.start_read_round(out);
        self.carry_out_all(out);
        self.store_lag.pass_appends(appends_before, out);
        // Only now are the snapshots of this batch known, whose followers need entries. Without writes, a tick
        // drops what they have needed.
        if self.applied > applied_before || self.tick > tick_before {
            self.forget_applied(out);
        }
        if self.tick > tick_before {
            self.promises.update(&self.raft);
            self.promises
                .pass_on(self.tick, &mut out.messages[messages_before..]);
        }
        let is_overfull = self.is_overfull();
        let is_dropped = |message: &mut Message| !self.acks.admit(message, is_overfull);
        let dropped = out.messages.extract_if(messages_before.., is_dropped);
        dropped.for_each(drop);
        self.hold_commits(out);
        self.warn_if_overfull(out);
        let just_applied = self.applied.get() - applied_before.get();
        self.unfreed.free_some(just_applied);
        self.publish_progress();
    }

    fn hold_commits(&mut self, out: &mut Outputs<W>) {
        let Some(now_us) = self.now_us else { return };
        self.held_commits.pass(&mut out.messages, now_us);
        if !out.conf_states.is_empty() {
            out.messages.extend(self.held_commits.clear());
        }
    }

    /// When the actor needs the next [`Input::Time`], if it holds a commit back or awaits its turn at an
    /// election.
    pub fn resumes_us(&self) -> Option<u64> {
        let turn_us = self.failover.as_ref().map(|failover| failover.turn_us);
        self.held_commits
            .deadline()
            .into_iter()
            .chain(turn_us)
            .min()
    }

    fn on_gone(&mut self, member: MemberId, out: &mut Outputs<W>) {
        if self.pre_vote && self.raft.role() == Role::Follower && self.raft.leader() == member {
            self.raft.forget_leader();
            self.contact.is_gone = true;
            self.gone_leader = Some(member);
            out.notices.push(Notice::LeaderGone(member));
        }
    }

    /// Runs at the end of a batch, since that has the time.
    fn fail_over(&mut self) {
        let now_us = self.now_us.unwrap_or(self.tick * self.tick_us);
        if let Some(leader) = self.gone_leader.take() {
            self.failover = Failover::begin(&self.raft, leader, now_us, self.tick_us);
        }
        self.failover
            .take_if(|turns| turns.go_on(&mut self.raft, now_us));
    }

    /// How far the log goes, and what this member knows of the others' logs.
    pub fn standing(&mut self) -> LogStanding {
        self.promises.update(&self.raft);
        let (log, index) = (self.raft.log(), self.progress.durable());
        let index = index.min(log.last_index());
        LogStanding {
            term: self.raft.term(),
            last: (log.term(index).unwrap_or_default(), index),
            promises: self.promises.all(),
        }
    }

    fn carry_out_all(&mut self, out: &mut Outputs<W>) {
        while self.raft.has_output() {
            let output = self.raft.take_output();
            self.carry_out(output, out);
        }
    }

    /// Starts to install a snapshot. Only one is installed at a time; another is dropped, and the
    /// leader sends it again.
    fn on_snapshot(&mut self, message: Message, state: Box<State>, out: &mut Outputs<W>) {
        if self.appends.is_installing() {
            return;
        }
        if let Err(error) = self.raft.step(message) {
            out.notices.push(Notice::RefusedMessage(error.to_string()));
        }
        self.carry_out_all(out);
        if self.appends.is_installing() {
            out.install = Some(state);
        }
    }

    fn take(&mut self, input: Input<W>, out: &mut Outputs<W>) {
        if self.stopped {
            Self::reject(input, out);
            return;
        }
        let deadline_tick = self.tick + self.request_ticks;
        match input {
            Input::Propose(proposal) => {
                if let Some(proposal) = self.store_lag.admit(proposal, out) {
                    self.proposals.push(proposal, deadline_tick);
                }
            }
            Input::Job(news) => {
                self.store_lag.note(news);
                let released = self.store_lag.released();
                self.queue(released);
            }
            Input::ProposeOwn(data) => self.proposals.push_own(data),
            Input::ProposeInTerm { term, data } => {
                if self.raft.role() == Role::Leader && self.raft.term() == term {
                    self.proposals.push_led(data);
                }
            }
            Input::ProposeChange(change) => self.proposals.push_change(*change, deadline_tick),
            Input::TransferLeader { to, waiter } => self.transfer(to, waiter, out),
            Input::Matched(waiter) => out.answers.push((waiter, self.matched())),
            Input::Standing(waiter) => {
                let standing = Outcome::Standing(Box::new(self.standing()));
                out.answers.push((waiter, Ok(standing)));
            }
            Input::Read(waiter) => self.reads.push(waiter, deadline_tick, out),
            Input::ReadLeases {
                leases,
                witness,
                waiter,
            } => self.read_leases(&leases, witness, waiter, out),
            Input::Tick => self.on_tick(out),
            Input::Time(now_us) => self.now_us = Some(now_us),
            Input::Advance(ticks) => (0..ticks).for_each(|_| self.raft.tick()),
            Input::TakePart => self.holds_back = false,
            // Dropped as if it had been lost.
            Input::Peer(_) | Input::Snapshot { .. } if self.holds_back => {}
            Input::Peer(message) if is_snapshot(&message) => {
                let why = "a snapshot without its state".to_owned();
                out.notices.push(Notice::RefusedMessage(why));
            }
            Input::Peer(message) => self.on_message(*message, deadline_tick, out),
            Input::Unreachable(member) if member == self.raft.leader() => {
                self.contact.unreachable()
            }
            Input::Unreachable(member) => self.raft.report_unreachable(member),
            Input::Gone(member) => self.on_gone(member, out),
            Input::Snapshot { message, state } => self.on_snapshot(*message, state, out),
            Input::SnapshotSent { to, ok } => {
                self.catching_up.sent(to, deadline_tick);
                self.raft.report_snapshot(to, ok);
            }
            Input::Appended(count) => self.appends.written(count, &mut self.raft, out),
            Input::Stored(position) => self.appends.stored(position, out),
            Input::Installed(index) => self.on_installed(index, out),
            Input::Applied(index) => self.on_applied(index),
            Input::ConfChanged(change) => match self.raft.apply_conf_change(&change) {
                Ok(state) => {
                    self.conf_state.clone_from(&state);
                    out.conf_states.push(state);
                }
                Err(error) => out.fatal = Some(error.to_string()),
            },
            Input::Stuck => self.stuck_tick = Some(self.tick),
            Input::Unstuck => self.unstuck(),
            Input::Stop => self.stop(out),
        }
    }

    /// Queues writes that have waited for the store. Their timeout begins now.
    fn queue(&mut self, writes: Vec<Proposal<W>>) {
        for write in writes {
            self.proposals.push(write, self.tick + self.request_ticks);
        }
    }

    /// Steps the core with a message. Proposals that a peer has forwarded are held here while there
    /// is no leader or a transfer is under way: the core would drop them, and their clients would
    /// time out.
    fn on_message(&mut self, mut message: Message, deadline_tick: u64, out: &mut Outputs<W>) {
        self.promises.receive(&mut message);
        self.held_commits.received(&message);
        if proposed_in(&message).next().is_some() && self.is_overfull() {
            return;
        }
        // A later term in the message makes a leader step down before it looks at the entries.
        let (from, term) = (MemberId(message.from), message.term);
        let proposed = match self.raft.is_settled_leader() && term <= self.raft.term().get() {
            true => Vec::new(),
            false => proposed_in(&message).cloned().collect(),
        };
        match self.raft.step(message) {
            Ok(()) if from == self.raft.leader() && term == self.raft.term().get() => {
                self.heard_leader(out);
            }
            Ok(()) => {}
            Err(StepError::Proposal(ProposeError::NoLeader(_) | ProposeError::Transferring(_))) => {
                self.proposals.hold(proposed, deadline_tick)
            }
            Err(StepError::LostEntries { commit, last, .. })
                if !planted(Incident::RollbackUnnoticed) =>
            {
                self.holds_back = true;
                out.forgot = Some(format!(
                    "its disk is older than what it has acknowledged: its log ends at entry {last}, \
                     but leader {from} knows that it had entry {commit}"
                ));
            }
            Err(error) => out.notices.push(Notice::RefusedMessage(error.to_string())),
        }
        if let Some(follower) = self.raft.tracker().progress.get(from) {
            // A log above its usual size is about to lose entries of the window, too.
            let fits = self.raft.log().bytes() <= limits::LOG_MEMORY_BYTES_MAX;
            let window = if fits { self.catchup_entries } else { 0 };
            let first = self.raft.log().first_index().get() - 1;
            let enough = Index(self.applied.get().saturating_sub(window).max(first));
            self.catching_up
                .heard(from, follower.matched, enough, deadline_tick);
        }
    }

    fn heard_leader(&mut self, out: &mut Outputs<W>) {
        let is_gone = self.contact.is_gone;
        if self.contact.heard(self.raft.term()) {
            out.is_leader_gone = is_gone;
            out.stranded_before = Some(self.raft.term());
        }
    }

    fn on_tick(&mut self, out: &mut Outputs<W>) {
        self.tick += 1;
        let due = self.store_lag.tick();
        self.queue(due);
        self.acks.tick();
        self.contact.tick();
        if self.contact.is_in_doubt() {
            self.proposals.drop_canceled();
        }
        if !self.holds_back {
            self.raft.tick();
        }
        self.appends.tick(self.tick, &mut self.raft, out);
        self.catching_up.tick(self.tick);
        self.yield_leadership();
        self.reads.tick(self.tick, out);
        self.unapplied_leases.forget_through(self.applied);
        self.proposals.tick(self.tick, out);
        let now = self.tick;
        self.find_transferees();
        for late in self.transfers.extract_if(.., |t| t.deadline_tick <= now) {
            out.answers
                .push((late.waiter, Err(ApiError::LeaderTransferTimeout)));
        }
    }

    /// Gives up leadership if the applier is stuck. For an election timeout it tries to transfer
    /// it; then the member steps down, as if its disk had stalled. It still votes and appends
    /// entries.
    fn yield_leadership(&mut self) {
        let Some(since) = self.stuck_tick.filter(|_| !self.is_sole_voter()) else {
            return;
        };
        if self.tick - since >= self.raft.election_ticks() {
            self.raft.disk_stalled();
        } else if self.raft.role() == Role::Leader
            && let Some(to) = self.raft.best_transferee()
        {
            self.raft.transfer_leader(to);
        }
    }

    fn unstuck(&mut self) {
        if self.stuck_tick.take().is_some() {
            self.raft.disk_recovered();
        }
    }

    fn matched(&self) -> Result<Outcome, ApiError> {
        if self.raft.role() != Role::Leader {
            return Err(ApiError::NotLeader);
        }
        let progress = self.raft.tracker().progress.iter();
        let matched = progress.map(|(id, progress)| (id, progress.matched));
        Ok(Outcome::Matched(matched.collect()))
    }

    /// Transfers leadership to `to`, or to the best candidate. The waiter is completed once that
    /// member is known to lead.
    fn transfer(&mut self, to: Option<MemberId>, waiter: W, out: &mut Outputs<W>) {
        if self.raft.role() != Role::Leader {
            out.answers.push((waiter, Err(ApiError::NotLeader)));
            return;
        }
        if to == Some(self.raft.id()) {
            // This only cancels a transfer that is under way.
            self.raft.transfer_leader(self.raft.id());
            out.answers.push((waiter, Ok(Outcome::Retry)));
            return;
        }
        self.transfers.push(Transfer {
            to,
            deadline_tick: self.tick + self.request_ticks,
            waiter,
        });
        if let Some(to) = to {
            self.raft.transfer_leader(to);
        }
        self.find_transferees();
    }

    /// Looks for the best candidate of transfers without one. A leader that has just been elected
    /// does not know the progress of its followers yet.
    fn find_transferees(&mut self) {
        let open = self.transfers.iter_mut().filter(|t| t.to.is_none());
        for transfer in open {
            transfer.to = self.raft.best_transferee();
            if let Some(to) = transfer.to {
                self.raft.transfer_leader(to);
            }
        }
    }

    /// Campaigns at once if this member is the only voter: there is no other leader to disturb.
    fn campaign_alone(&mut self) {
        let idle = self.raft.role() == Role::Follower && self.raft.leader().is_zero();
        if self.eager
            && idle
            && self.is_sole_voter()
            && self.applied.get() == self.raft.hard_state().commit
        {
            self.raft.campaign();
        }
    }

    fn is_sole_voter(&self) -> bool {
        self.raft
            .tracker()
            .configuration
            .is_sole_voter(self.raft.id())
    }

    /// Starts a read of leases, without the steps that it does not need.
    fn read_leases(
        &mut self,
        leases: &[LeaseId],
        witness: Option<Witness>,
        waiter: W,
        out: &mut Outputs<W>,
    ) {
        // The applier's own reports may come late.
        let (raft, applied) = (&self.raft, self.progress.applied());
        let confirms = |by: Witness| by.term == raft.term() && raft.is_quorum_with(by.member);
        let deadline_tick = self.tick + self.request_ticks;
        if !self.is_caught_up_leader() || self.unapplied_leases.has_any(leases, raft, applied) {
            self.reads.push(waiter, deadline_tick, out);
        } else if witness.is_some_and(confirms) {
            out.answers.push((waiter, Ok(Outcome::Retry)));
        } else {
            self.reads.push_applied(waiter, deadline_tick, out);
        }
    }

    /// Whether this member leads and has applied an entry of its term, and so all writes that earlier terms
    /// acknowledged.
    fn is_caught_up_leader(&self) -> bool {
        self.raft.role() == Role::Leader
            && self.raft.log().term(self.applied) == Ok(self.raft.term())
    }

    fn start_read_round(&mut self, out: &mut Outputs<W>) {
        let is_led = !self.raft.leader().is_zero();
        if let Some(context) = self.reads.next_round(is_led, &mut out.notices) {
            self.raft.read_index(context);
        }
    }

    fn carry_out(&mut self, output: Output, out: &mut Outputs<W>) {
        if let Some(soft) = output.soft_state {
            self.on_leadership(soft.leader, soft.role, out);
        }
        let (snapshots, messages): (Vec<_>, Vec<_>) =
            output.messages.into_iter().partition(is_snapshot);
        out.messages.extend(messages);
        for message in snapshots {
            let has = Index(
                message
                    .snapshot
                    .as_ref()
                    .map_or(0, |snapshot| snapshot.index()),
            );
            self.catching_up.add(MemberId(message.to), has);
            out.snapshots.push(message);
        }
        if let Some(append) = output.append {
            self.appends.start(append, self.tick, &mut self.raft, out);
        }
        if !output.committed.is_empty() {
            self.hand_over(output.committed, out);
        }
        for state in output.read_states {
            self.reads.confirmed(&state.context, state.index, out);
        }
    }

    fn on_leadership(&mut self, leader: MemberId, role: Role, out: &mut Outputs<W>) {
        let term = self.raft.term();
        let before = self.progress.leader();
        self.catching_up = CatchingUp::default();
        self.progress.set_leadership(term, leader);
        if before.is_some_and(|known| known != leader) {
            self.reads.leader_changed();
        }
        for done in self.transfers.extract_if(.., |t| t.to == Some(leader)) {
            out.answers.push((done.waiter, Ok(Outcome::Retry)));
        }
        if role == Role::Leader {
            out.notices.push(Notice::BecameLeader(term));
        } else if !leader.is_zero() {
            out.notices.push(Notice::FollowsLeader(leader, term));
        } else if before.is_some() {
            out.notices.push(Notice::LostLeader(term));
        }
    }

    /// Hands committed entries to the applier, each with its local proposal if there is one.
    fn hand_over(&mut self, entries: Vec<Entry>, out: &mut Outputs<W>) {
        let first = entries[0].index();
        assert!(
            first == self.handed_over.next(),
            "committed entries start at {first}, but {} was the last handed over: an entry would \
             be skipped or applied twice",
            self.handed_over
        );
        let proposals = &mut self.proposals;
        let locals = entries
            .iter()
            .map(|entry| proposals.local_of(entry, out))
            .collect();
        self.handed_over = entries[entries.len() - 1].index();
        out.committed.push(Committed { entries, locals });
    }

    fn on_applied(&mut self, index: Index) {
        assert!(
            self.applied <= index && index <= self.handed_over,
            "applied index went from {} to {index}, with {} handed over",
            self.applied,
            self.handed_over
        );
        self.applied = index;
        self.raft.apply_done(index);
    }

    /// The state machine was replaced by that of a snapshot.
    fn on_installed(&mut self, index: Index, out: &mut Outputs<W>) {
        assert!(
            index > self.handed_over,
            "a snapshot of entry {index} was installed, but {} was handed over already",
            self.handed_over
        );
        self.handed_over = index;
        self.applied = index;
        self.unstuck();
        self.appends.installed(index, &mut self.raft, out);
        self.conf_state = self.raft.tracker().configuration.conf_state();
    }

    fn publish_progress(&self) {
        let raft = &self.raft;
        let commit = Index(raft.hard_state().commit);
        self.progress.set_leadership(raft.term(), raft.leader());
        self.progress.set_committed(commit);
        let alone = self.is_sole_voter() && self.is_caught_up_leader();
        self.progress.set_alone(alone);
        let learners = &raft.tracker().configuration.learners;
        self.progress.set_learner(learners.contains(raft.id()));
    }

    fn stop(&mut self, out: &mut Outputs<W>) {
        self.stopped = true;
        out.messages.extend(self.held_commits.clear());
        let delayed = self.store_lag.take_writes(u64::MAX);
        self.queue(delayed);
        self.proposals.stop(out);
        for transfer in self.transfers.drain(..) {
            out.answers.push((transfer.waiter, Err(ApiError::Stopped)));
        }
        self.reads.fail_all(ApiError::Stopped, out);
    }

    /// Answers requests that arrive after the stop.
    fn reject(input: Input<W>, out: &mut Outputs<W>) {
        match input {
            Input::Propose(proposal) => {
                out.answers.push((proposal.waiter, Err(ApiError::Stopped)));
            }
            Input::ProposeChange(change) => {
                out.answers.push((change.waiter, Err(ApiError::Stopped)));
            }
            Input::Read(waiter)
            | Input::ReadLeases { waiter, .. }
            | Input::Matched(waiter)
            | Input::Standing(waiter)
            | Input::TransferLeader { waiter, .. } => {
                out.answers.push((waiter, Err(ApiError::Stopped)));
            }
            _ => {}
        }
    }

    /// The raft core, for status, tests and the simulator.
    pub fn raft(&self) -> &Raft<MemoryLog> {
        &self.raft
    }
}

/// The writes in a forwarded proposal. Configuration changes are left out: the client has to retry
/// them.
fn proposed_in(message: &Message) -> impl Iterator<Item = &Bytes> {
    let is_proposal = message.msg_type == MessageType::Prop as i32;
    let entries = message.entries.iter().take_while(move |_| is_proposal);
    let writes = entries.filter(|entry| entry.entry_type == EntryType::Normal as i32);
    writes.map(|entry| &entry.data)
}

fn is_snapshot(message: &Message) -> bool {
    message.msg_type == MessageType::Snap as i32
}
