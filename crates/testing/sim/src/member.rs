//! One member on a simulated disk, run on one thread.
//!
//! Each actor has an inbox. A step runs one actor, chosen at random, with all messages of its
//! inbox, or one operation of the disk. So actors and disk interleave in every way that the threads
//! of a server could. All results are kept for the checks.

mod calls;
mod repairs;

use crate::disk::{SECTOR_BYTES, SimDisk};
pub use crate::sent_state::SentState;
use bytes::Bytes;
pub use calls::pull_whole;
use calls::{Resumed, Writing};
pub use repairs::Needs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Wake;
use tenet_base::disk::{
    Completion, Disk, DiskError, DiskOp, DiskSpace, DiskView, FilePath, FileReader, Token,
};
use tenet_base::memory_drafts::MemoryDrafts;
use tenet_base::{LeaseId, MemberId, Revision, Rng, Term};
use tenet_member::repair::files::Part;
use tenet_member::{
    Applier, ApplyInput, ApplyOutputs, BootError, Booted, Budget, Change, CompletedJob, Consensus,
    Frontend, Input, Keeper, KeeperInput, KeeperOutputs, Lessor, LogInput, LogOutputs, LogWriter,
    Notice, Options, Outcome, Outputs, Receiver, Remaining, TakeInError, Waiter, WatchHub, boot,
};
use tenet_proto::ApiError;
use tenet_proto::raftpb::{ConfChange, Message};
use tenet_state::{Export, Response, State, Version};
use tenet_store::Damage;

/// The result of a client's request.
#[derive(Clone, Debug)]
pub struct ClientResult {
    /// The number of the request.
    pub request: u64,
    /// The response, if it has one, or the error.
    pub result: Result<Option<Response>, ApiError>,
}

/// All results so far, oldest first.
pub type ClientResults = Arc<Mutex<Vec<ClientResult>>>;

/// Exported states to be sent as snapshots, with their messages.
type Exports = Arc<Mutex<Vec<(Message, Box<Export>)>>>;

/// The waiter of a client's request, or of the export for a snapshot.
#[derive(Debug)]
pub struct Client {
    request: u64,
    answers: ClientResults,
    sends: Option<(Message, Exports)>,
    /// For a write: how it goes on, unless this is its result.
    write: Option<(Writing, Resumed)>,
}

impl Client {
    /// A waiter whose result is dropped.
    fn nobody() -> Client {
        Client {
            request: 0,
            answers: ClientResults::default(),
            sends: None,
            write: None,
        }
    }
}

impl Waiter for Client {
    fn complete(self, result: Result<Outcome, ApiError>) {
        if let Some((message, exports)) = self.sends {
            if let Ok(Outcome::Export(export)) = result {
                let mut exports = exports.lock().expect("no holder panics");
                exports.push((message, export));
            }
            return;
        }
        let result = match (result, self.write) {
            (Ok(Outcome::Applied(response)), _) => Ok(Some(response)),
            (Ok(outcome), Some((writing, resumed))) => {
                let mut resumed = resumed.lock().expect("no holder panics");
                return resumed.push((self.request, writing, outcome));
            }
            (result, _) => result.map(|_| None),
        };
        let answer = ClientResult {
            request: self.request,
            result,
        };
        self.answers.lock().expect("no holder panics").push(answer);
    }
}

/// Whether the router was woken.
#[derive(Debug, Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// So few that the applier and the router take turns with the few watchers of a simulation.
const COSTLY_PLACES: u64 = 2;

/// The lowest bit of a token says which actor a submission belongs to.
pub(crate) const LOG: u64 = 0;
pub(crate) const STORE: u64 = 1;

/// The disk as seen by one of the two actors that write.
struct ActorDisk<'a> {
    disk: &'a mut SimDisk,
    owner: u64,
}

impl Disk for ActorDisk<'_> {
    fn submit(&mut self, token: Token, ops: Vec<DiskOp>) {
        self.disk.submit(Token(token.0 << 1 | self.owner), ops);
    }
}

impl DiskView for ActorDisk<'_> {
    fn list(&self, dir: &FilePath) -> Result<Option<Vec<String>>, DiskError> {
        self.disk.list(dir)
    }

    fn len(&self, path: &FilePath) -> Result<Option<u64>, DiskError> {
        self.disk.len(path)
    }

    fn read_at(&self, path: &FilePath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.disk.read_at(path, offset, len)
    }

    fn open(&self, path: &FilePath) -> Result<Arc<dyn FileReader>, DiskError> {
        self.disk.open(path)
    }

    fn space(&self, path: &FilePath) -> Result<DiskSpace, DiskError> {
        self.disk.space(path)
    }
}

/// A simulated member.
#[derive(Debug)]
pub struct SimMember {
    consensus: Consensus<Client>,
    log_writer: LogWriter,
    applier: Applier<Client>,
    keeper: Keeper,
    frontend: Frontend,
    watches: WatchHub,
    to_consensus: Vec<Input<Client>>,
    to_log: Vec<LogInput>,
    to_applier: Vec<ApplyInput<Client>>,
    to_keeper: Vec<KeeperInput>,
    budget: Arc<Budget>,
    /// See [`SimMember::pace`].
    is_paced: bool,
    /// When the log writer last submitted something.
    submitted_ms: u64,
    /// Numbers of writes that were delayed for the store, and of rests of the keeper.
    throttled: (u64, u64),
    to_router: Arc<Woken>,
    /// Number of completed flushes and rewrites.
    kept: (u64, u64),
    /// Number of abandoned jobs.
    given_up: u64,
    /// Bytes that the scrub has checked, and the damage that it found.
    scrubbed: (u64, Vec<Damage>),
    maintenance_left: bool,
    due_compaction: Option<Revision>,
    /// The applier takes no step before this time.
    busy_until_ms: u64,
    /// Messages for other members.
    outbox: Vec<Message>,
    exports: Exports,
    receiver: Receiver,
    drafts: MemoryDrafts,
    /// Number of installed snapshots.
    installed: u64,
    /// Terms in which this member has become leader since the last call of [`SimMember::take_led`].
    led: Vec<Term>,
    lessor: Arc<Lessor<Client>>,
    tick_ms: u64,
    /// Time since the start of this member, for leases.
    now_ms: u64,
    answers: ClientResults,
    resumed: Resumed,
    /// Why the member has exited, if it has.
    ended: Option<String>,
    stuck: Option<String>,
    needs: Needs,
    /// Whether it does not vote before [`SimMember::take_part`].
    is_newcomer: bool,
}

impl SimMember {
    /// Starts the member of `disk`, or a new one.
    ///
    /// # Errors
    /// If the member fails to start.
    pub fn start(
        disk: &mut SimDisk,
        options: &Options,
        answers: ClientResults,
    ) -> Result<Self, StartError> {
        let member = Self::begin(disk, options, answers)?;
        for completion in disk.run_to_idle() {
            completion.result?;
        }
        Ok(member)
    }

    /// Like [`SimMember::start`], but leaves the first operations in the queue of the disk. The
    /// caller must run them before the first step.
    ///
    /// # Errors
    /// If the member fails to start.
    pub fn begin(
        disk: &mut SimDisk,
        options: &Options,
        answers: ClientResults,
    ) -> Result<Self, StartError> {
        let mut booted: Booted<Client> = boot(disk, options)?;
        disk.submit(Token(u64::MAX), std::mem::take(&mut booted.prepare));
        Ok(Self::assemble(booted, options, answers))
    }

    fn assemble(booted: Booted<Client>, options: &Options, answers: ClientResults) -> Self {
        let Booted {
            consensus,
            log_writer,
            applier,
            keeper,
            frontend,
            watches,
            lessor,
            receiver,
            is_newcomer,
            ..
        } = booted;
        let to_router = Arc::<Woken>::default();
        watches.set_router(Arc::clone(&to_router).into(), COSTLY_PLACES);
        SimMember {
            consensus,
            log_writer,
            applier,
            keeper,
            frontend,
            watches,
            // The first tick applies entries that were committed before.
            to_consensus: vec![Input::Tick],
            to_log: Vec::new(),
            to_applier: Vec::new(),
            to_keeper: Vec::new(),
            budget: Arc::clone(&options.budget),
            is_paced: false,
            submitted_ms: 0,
            throttled: (0, 0),
            to_router,
            kept: (0, 0),
            given_up: 0,
            scrubbed: (0, Vec::new()),
            maintenance_left: false,
            due_compaction: None,
            busy_until_ms: 0,
            outbox: Vec::new(),
            exports: Exports::default(),
            drafts: MemoryDrafts::default(),
            receiver,
            installed: 0,
            led: Vec::new(),
            lessor,
            tick_ms: options.tick_ms,
            now_ms: 0,
            answers,
            resumed: Resumed::default(),
            ended: None,
            stuck: None,
            needs: Needs::default(),
            is_newcomer,
        }
    }

    /// Requests a linearizable read as request number `request`. Once that completes, the read may
    /// run on the newest published view.
    pub fn ask_read(&mut self, request: u64) {
        self.read_barrier(self.client(request));
    }

    fn read_barrier(&mut self, waiter: Client) {
        if self.frontend.progress().reads_alone() {
            waiter.complete(Ok(Outcome::ReadReady));
        } else {
            self.to_consensus.push(Input::Read(waiter));
        }
    }

    /// Proposes a configuration change as request number `request`: an operator's, or its own decision as leader.
    pub fn change(&mut self, request: u64, change: ConfChange, is_own: bool) {
        let waiter = self.client(request);
        let decided_at = is_own.then(|| self.frontend.views().load().applied().0);
        let change = Box::new(Change {
            change,
            decided_at,
            waiter,
        });
        self.to_consensus.push(Input::ProposeChange(change));
    }

    /// Proposes a version for the cluster.
    pub(crate) fn propose_version(&mut self, version: Version) {
        let proposal = tenet_member::propose_version(&self.frontend, version);
        self.to_consensus.push(proposal);
    }

    /// Requests a transfer of leadership as request number `request`.
    pub fn transfer(&mut self, request: u64, to: Option<MemberId>) {
        let waiter = self.client(request);
        self.to_consensus.push(Input::TransferLeader { to, waiter });
    }

    fn client(&self, request: u64) -> Client {
        Client {
            request,
            answers: Arc::clone(&self.answers),
            sends: None,
            write: None,
        }
    }

    /// Whether it does not vote before [`SimMember::take_part`].
    #[must_use]
    pub fn is_newcomer(&self) -> bool {
        self.is_newcomer
    }

    /// Lets it vote and acknowledge entries.
    pub fn take_part(&mut self) {
        self.is_newcomer = false;
        self.to_consensus.push(Input::TakePart);
    }

    /// Delivers a message of another member.
    pub fn deliver(&mut self, message: Message) {
        self.to_consensus.push(Input::Peer(Box::new(message)));
    }

    /// Reports that a message to another member was lost.
    pub fn unreachable(&mut self, member: MemberId) {
        self.to_consensus.push(Input::Unreachable(member));
    }

    /// Takes the messages for other members.
    pub fn take_messages(&mut self) -> Vec<Message> {
        std::mem::take(&mut self.outbox)
    }

    /// Delivers a snapshot of another member.
    ///
    /// # Errors
    /// If its content is rejected.
    pub fn deliver_snapshot(
        &mut self,
        message: Message,
        sent: SentState,
        disk: &mut SimDisk,
    ) -> Result<(), TakeInError> {
        let snapshot = message.snapshot.as_deref().cloned().unwrap_or_default();
        // Some snapshots are copied, as on a file system without links.
        let room_bytes = match snapshot.index() % 5 {
            0 => 0,
            _ => disk.free_bytes().saturating_sub(SECTOR_BYTES as u64) as usize / 2,
        };
        let scratch = self.drafts.scratch(room_bytes);
        let state = sent.take_in(&self.receiver, &snapshot, scratch)?;
        disk.run_now(&self.drafts.take_ops());
        let message = Box::new(message);
        self.to_consensus.push(Input::Snapshot { message, state });
        Ok(())
    }

    /// Reports whether a snapshot has arrived.
    pub fn snapshot_sent(&mut self, to: MemberId, ok: bool) {
        self.to_consensus.push(Input::SnapshotSent { to, ok });
    }

    /// Takes the snapshots for other members, with their content.
    pub fn take_snapshots(&mut self) -> Vec<(Message, SentState)> {
        let exports = std::mem::take(&mut *self.exports.lock().expect("no holder panics"));
        let states = exports.into_iter().filter_map(|(mut message, export)| {
            let Some((snapshot, state)) = repairs::snapshot_of(*export) else {
                self.snapshot_sent(MemberId(message.to), false);
                return None;
            };
            message.snapshot = Some(Box::new(snapshot));
            Some((message, state))
        });
        states.collect()
    }

    /// Number of installed snapshots.
    pub fn installed(&self) -> u64 {
        self.installed
    }

    /// The terms in which this member has become leader since the last call.
    pub fn take_led(&mut self) -> Vec<Term> {
        std::mem::take(&mut self.led)
    }

    /// Advances the time by a heartbeat interval.
    pub fn tick(&mut self) {
        self.tick_at(self.now_ms + self.tick_ms);
    }

    /// Ticks once at this time since the start, which may be more than an interval later if the
    /// member was paused.
    pub fn tick_at(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        self.to_consensus.push(Input::Tick);
        self.to_applier.push(ApplyInput::Time(self.now_ms));
        let (batch, expired) = self.lessor.advance(self.now_ms);
        self.to_consensus.extend(batch);
        for (waiter, error) in expired {
            waiter.complete(Err(error));
        }
    }

    /// The remaining TTL of a lease in seconds.
    pub fn remaining_s(&self, id: LeaseId) -> Option<i64> {
        match self.lessor.remaining(id, self.now_ms, Client::nobody) {
            Remaining::Found { remaining_s, .. } => Some(remaining_s),
            _ => None,
        }
    }

    /// Checks the disk space and reports it to the actors.
    pub fn check_space(&mut self, disk: &mut SimDisk) {
        let mut share = ActorDisk { disk, owner: STORE };
        let mut out = KeeperOutputs::default();
        match self.keeper.check_space(&mut share, &mut out) {
            Ok(_) => self.kept(out),
            Err(error) => self.end(&error),
        }
    }

    /// Keeps the applier busy for a time, as a long write does.
    pub(crate) fn occupy_applier(&mut self, ms: u64) {
        self.busy_until_ms = self.now_ms + ms;
    }

    /// Runs one actor or one disk operation. Returns whether there was anything to do.
    pub fn step(&mut self, disk: &mut SimDisk, rng: &mut dyn Rng) -> bool {
        let ready = [
            !self.to_consensus.is_empty(),
            !self.to_log.is_empty(),
            (!self.to_applier.is_empty() || self.maintenance_left)
                && self.busy_until_ms <= self.now_ms,
            self.keeper_has_work(),
            self.to_router.0.load(Ordering::Relaxed),
            disk.works(),
        ];
        let count = ready.iter().filter(|ready| **ready).count() as u64;
        if count == 0 || self.ended.is_some() {
            return false;
        }
        let chosen = rng.below(count) as usize;
        let mut able = ready.iter().enumerate().filter(|(_, ready)| **ready);
        match able.nth(chosen).expect("one of those counted").0 {
            0 => self.run_consensus(),
            1 => self.run_log_writer(disk),
            2 => self.run_applier(),
            3 => self.run_keeper(disk),
            4 => self.run_router(),
            _ => {
                if let Some(completion) = disk.perform_next() {
                    self.complete(completion, disk);
                }
            }
        }
        true
    }

    /// Runs all pending work.
    pub fn settle(&mut self, disk: &mut SimDisk, rng: &mut dyn Rng) {
        while self.step(disk, rng) {}
    }

    /// Runs all pending work except for disk operations.
    pub fn settle_but_disk(&mut self, disk: &mut SimDisk) {
        while self.ended.is_none() {
            if !self.to_consensus.is_empty() {
                self.run_consensus();
            } else if !self.to_log.is_empty() {
                self.run_log_writer(disk);
            } else if !self.to_applier.is_empty() || self.maintenance_left {
                self.run_applier();
            } else if self.keeper_has_work() {
                self.run_keeper(disk);
            } else if self.to_router.0.load(Ordering::Relaxed) {
                self.run_router();
            } else {
                return;
            }
        }
    }

    /// Handles the completion of a submission.
    pub fn complete(&mut self, completion: Completion, disk: &mut SimDisk) {
        let Completion { token, result } = completion;
        let owner = token.0 & 1;
        let completion = Completion {
            token: Token(token.0 >> 1),
            result,
        };
        if owner == LOG {
            if self.is_paced {
                let took_ms = self.now_ms - self.submitted_ms;
                self.budget.synced(1_000 * self.now_ms, 1_000 * took_ms);
            }
            self.to_log.push(LogInput::Completed(completion));
            return;
        }
        self.to_keeper.push(KeeperInput::Completed(completion));
        self.run_keeper(disk);
    }

    fn keeper_has_work(&self) -> bool {
        let resumes = self.keeper.resumes_us();
        !self.to_keeper.is_empty() || resumes.is_some_and(|us| us <= 1_000 * self.now_ms)
    }

    fn kept(&mut self, out: KeeperOutputs<Client>) {
        if let Some(error) = &out.fatal {
            return self.end(error);
        }
        match out.completed {
            Some(CompletedJob::Rewrite { .. }) => self.kept.1 += 1,
            Some(_) => self.kept.0 += 1,
            None => {}
        }
        for input in &out.applier {
            match input {
                ApplyInput::Scrubbed(found) => {
                    self.scrubbed.0 += found.bytes;
                    self.scrubbed.1.extend(found.damage.clone());
                }
                ApplyInput::JobAbandoned(_) => self.given_up += 1,
                _ => {}
            }
        }
        self.to_consensus.extend(out.consensus);
        self.to_log.extend(out.log);
        self.to_applier.extend(out.applier);
    }

    fn run_consensus(&mut self) {
        let mut out = Outputs::default();
        self.consensus.handle(&mut self.to_consensus, &mut out);
        if let Some(why) = out.fatal {
            self.ended = Some(why);
            return;
        }
        for (waiter, result) in out.answers.drain(..) {
            waiter.complete(result);
        }
        if let Some(reason) = out.forgot.take() {
            self.needs.part = Some((Part::Member, reason));
        }
        self.throttled.0 += out.delayed;
        let applies = out.take_applies();
        self.to_log
            .extend(out.appends.into_iter().map(LogInput::Append));
        self.to_applier.extend(applies);
        self.outbox.extend(out.messages);
        for message in out.snapshots {
            let sender = Client {
                sends: Some((message, Arc::clone(&self.exports))),
                ..self.client(0)
            };
            self.to_applier.push(ApplyInput::Export(sender));
        }
        let led = out.notices.iter().filter_map(|notice| match notice {
            Notice::BecameLeader(term) => Some(*term),
            _ => None,
        });
        self.led.extend(led);
        self.resume_writes();
    }

    fn run_log_writer(&mut self, disk: &mut SimDisk) {
        let (mut out, was_busy) = (LogOutputs::default(), self.log_writer.is_busy());
        let mut share = ActorDisk { disk, owner: LOG };
        self.log_writer
            .handle(&mut self.to_log, &mut share, &mut out);
        if !was_busy || out.done > 0 {
            self.submitted_ms = self.now_ms;
        }
        if out.no_space {
            self.to_keeper.push(KeeperInput::NoSpace);
        }
        if let Some(error) = &out.fatal {
            self.end(error);
        } else if out.done > 0 {
            self.to_consensus.push(Input::Appended(out.done));
        }
    }

    fn run_applier(&mut self) {
        let mut out = ApplyOutputs::default();
        if self.to_applier.is_empty() {
            self.to_applier.push(ApplyInput::Idle);
        }
        self.applier.handle(&mut self.to_applier, &mut out);
        if let Some(why) = &out.fatal {
            self.end(why);
        }
        if let Some(why) = out.stuck {
            self.stuck = Some(why.to_string());
        }
        self.needs.values.extend(out.fetch);
        if let Some(reason) = out.rebuild {
            self.needs
                .part
                .get_or_insert((Part::Store, reason.to_owned()));
        }
        let installed = |input: &&Input<Client>| matches!(input, Input::Installed(_));
        self.installed += out.inputs.iter().filter(installed).count() as u64;
        self.to_consensus.extend(out.inputs);
        self.to_keeper
            .extend(out.job.map(|job| KeeperInput::Job(Box::new(job))));
        self.maintenance_left = out.work_left;
        self.due_compaction = out.due_compaction.or(self.due_compaction);
        self.resume_writes();
    }

    /// Takes the revision of the automatic compaction that is due, which the caller requests.
    pub fn take_due_compaction(&mut self) -> Option<Revision> {
        self.due_compaction.take()
    }

    fn run_router(&self) {
        self.to_router.0.store(false, Ordering::Relaxed);
        self.watches.route_waiting();
    }

    fn run_keeper(&mut self, disk: &mut SimDisk) {
        let mut share = ActorDisk { disk, owner: STORE };
        let (mut out, now_us) = (KeeperOutputs::default(), 1_000 * self.now_ms);
        self.keeper
            .handle(&mut self.to_keeper, now_us, &mut share, &mut out);
        self.throttled.1 += u64::from(self.keeper.resumes_us().is_some());
        self.kept(out);
    }

    /// Numbers of writes that were delayed for the store, and of rests of the keeper.
    pub fn throttled(&self) -> (u64, u64) {
        self.throttled
    }

    fn end(&mut self, why: &dyn std::fmt::Display) {
        self.ended = Some(why.to_string());
    }

    /// The hub that opens watch sessions.
    pub fn watches(&self) -> &WatchHub {
        &self.watches
    }

    /// Why the member has exited, if it has.
    pub fn ended(&self) -> Option<&str> {
        self.ended.as_deref()
    }

    /// Why the applier is stuck, if it is.
    pub fn stuck(&self) -> Option<&str> {
        self.stuck
            .as_deref()
            .filter(|_| self.frontend.progress().is_stuck())
    }

    /// Numbers of completed flushes and rewrites.
    pub fn store_jobs(&self) -> (u64, u64) {
        self.kept
    }

    /// Bytes that the scrub has checked, and the damage that it found.
    pub fn scrubbed(&self) -> (u64, &[Damage]) {
        (self.scrubbed.0, &self.scrubbed.1)
    }

    /// To be called after each tick of a member whose time keeps passing. From then on it holds
    /// commits back, and its background work rests.
    pub(crate) fn pace(&mut self) {
        self.is_paced = true;
        self.to_consensus.push(Input::Time(1_000 * self.now_ms));
    }

    /// Advances the time of the applier only.
    pub fn pass_time(&mut self, now_ms: u64) {
        self.to_applier.push(ApplyInput::Time(now_ms));
    }

    /// Number of abandoned jobs.
    pub fn jobs_given_up(&self) -> u64 {
        self.given_up
    }

    /// The state machine.
    pub fn state(&self) -> &State {
        self.applier.state()
    }

    pub(crate) fn log_writer(&self) -> &LogWriter {
        &self.log_writer
    }

    pub(crate) fn export_now(&mut self) -> Option<tenet_state::ExportJob> {
        self.applier.export_now()
    }

    /// The frontend.
    pub fn frontend(&self) -> &Frontend {
        &self.frontend
    }
}

/// Why a simulated member did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Its data directory is not valid.
    #[error(transparent)]
    Boot(#[from] BootError),
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
}
