//! A member on one thread, whose messages and disk completions are delivered by the test.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use tenet_base::Index;
use tenet_base::disk::{
    Completion, Disk, DiskError, DiskOp, DiskView, FilePath, FileReader, Token,
};
use tenet_base::memory_disk::MemoryDisk;
use tenet_member::{
    Applier, ApplyInput, ApplyOutputs, AuthInfo, Booted, Consensus, Founder, Frontend, Input,
    Keeper, KeeperInput, KeeperOutputs, LogInput, LogOutputs, LogWriter, Options, Outcome, Outputs,
    Proposal, StoreJob, Waiter, Write, boot,
};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::PutRequest;

/// The results so far, by the name of the waiter.
pub(crate) type Answers = Arc<Mutex<Vec<(&'static str, Result<(), ApiError>)>>>;

/// Replaces the name of a waiter that is left to read the values of its response.
pub(crate) const UNREAD: &str = "unread";

/// A waiter with a name.
#[derive(Debug)]
pub(crate) struct Named(&'static str, Answers);

impl Waiter for Named {
    fn complete(self, result: Result<Outcome, ApiError>) {
        self.1.lock().unwrap().push((self.0, result.map(|_| ())));
    }

    fn complete_unread(self, response: tenet_state::Response, _: Arc<tenet_member::UnreadValues>) {
        Named(UNREAD, self.1).complete(Ok(Outcome::Applied(response)));
    }
}

/// An empty data directory.
struct Nothing;

impl DiskView for Nothing {
    fn list(&self, _: &FilePath) -> Result<Option<Vec<String>>, DiskError> {
        Ok(None)
    }
    fn len(&self, _: &FilePath) -> Result<Option<u64>, DiskError> {
        Ok(None)
    }
    fn read_at(&self, _: &FilePath, _: u64, _: usize) -> Result<bytes::Bytes, DiskError> {
        unreachable!("there is nothing to read")
    }
    fn open(&self, _: &FilePath) -> Result<Arc<dyn FileReader>, DiskError> {
        unreachable!("there is nothing to read")
    }
}

/// A disk that keeps submissions until the test finishes them.
#[derive(Default)]
pub(crate) struct HeldDisk {
    pub(crate) submitted: VecDeque<(Token, Vec<DiskOp>)>,
}

impl Disk for HeldDisk {
    fn submit(&mut self, token: Token, ops: Vec<DiskOp>) {
        self.submitted.push_back((token, ops));
    }
}

pub(crate) struct Driver {
    consensus: Consensus<Named>,
    log_writer: LogWriter,
    pub(crate) applier: Applier<Named>,
    pub(crate) frontend: Frontend,
    pub(crate) disk: HeldDisk,
    pub(crate) answers: Answers,
    pub(crate) fatal: Option<String>,
    /// The job that waits for the test to run it.
    pub(crate) job: Option<StoreJob>,
    keeper: Keeper,
    files: MemoryDisk,
    inputs: Vec<Input<Named>>,
}

impl Driver {
    /// A new member of a new cluster of one.
    pub(crate) fn new() -> Self {
        let options = Options {
            name: "default".to_owned(),
            client_urls: Vec::new(),
            initial_cluster: vec![Founder {
                name: "default".to_owned(),
                peer_urls: vec!["http://localhost:2380".to_owned()],
            }],
            initial_cluster_token: "etcd-cluster".to_owned(),
            joins: None,
            force_new_cluster: false,
            repairs: true,
            scrub_pause_ms: 3_600_000,
            election_ticks: 10,
            tick_ms: 100,
            initial_tick_advance: true,
            pre_vote: true,
            snapshot_count: 10_000,
            auto_compaction: None,
            snapshot_catchup_entries: 5_000,
            keep_segments: 5,
            lease_checkpoints: true,
            token_ttl_ms: 300_000,
            wal: tenet_wal::Options::default(),
            limits: tenet_member::Limits::default(),
            lag: Default::default(),
            budget: Default::default(),
            watch: tenet_member::WatchOptions::default(),
            learners_max: 1,
            cluster_version: "3.7.0".to_owned(),
            unix_ms: 0,
            seed: 1,
        };
        let booted: Booted<Named> = boot(&Nothing, &options).unwrap();
        Driver {
            consensus: booted.consensus,
            log_writer: booted.log_writer,
            applier: booted.applier,
            frontend: booted.frontend,
            disk: HeldDisk::default(),
            answers: Answers::default(),
            fatal: None,
            job: None,
            keeper: booted.keeper,
            files: MemoryDisk::default(),
            inputs: Vec::new(),
        }
    }

    /// Runs the actors until they wait for the disk.
    pub(crate) fn run(&mut self) {
        loop {
            let mut out = Outputs::default();
            self.consensus.handle(&mut self.inputs, &mut out);
            for (waiter, result) in out.answers.drain(..) {
                waiter.complete(result);
            }
            let mut appends = out.appends.drain(..).map(LogInput::Append).collect();
            let mut log_out = LogOutputs::default();
            self.log_writer
                .handle(&mut appends, &mut self.disk, &mut log_out);

            let applies = out.take_applies();
            if applies.is_empty() {
                return;
            }
            self.apply(applies);
        }
    }

    pub(crate) fn apply(&mut self, mut inputs: Vec<ApplyInput<Named>>) {
        let mut out = ApplyOutputs::default();
        self.applier.handle(&mut inputs, &mut out);
        self.job = self.job.take().or(out.job);
        self.inputs.extend(out.inputs);
    }

    /// Runs the keeper's job, if there is one.
    pub(crate) fn run_job(&mut self) {
        let Some(job) = self.job.take() else { return };
        let mut inputs = vec![KeeperInput::Job(Box::new(job))];
        let mut out = KeeperOutputs::default();
        while !inputs.is_empty() {
            self.keeper
                .handle(&mut inputs, 0, &mut self.files, &mut out);
            inputs.extend(
                self.files
                    .take_completions()
                    .into_iter()
                    .map(KeeperInput::Completed),
            );
        }
        assert!(out.completed.is_some(), "{out:?}");
        self.inputs.extend(out.consensus);
        self.apply(out.applier);
    }

    /// Finishes the oldest submission.
    pub(crate) fn finish(&mut self, result: Result<(), DiskError>) {
        let (token, _) = self
            .disk
            .submitted
            .pop_front()
            .expect("the disk has nothing to do");
        let mut inputs = vec![LogInput::Completed(Completion { token, result })];
        let mut out = LogOutputs::default();
        self.log_writer
            .handle(&mut inputs, &mut self.disk, &mut out);
        if out.done > 0 {
            self.inputs.push(Input::Appended(out.done));
        }
        self.fatal = self
            .fatal
            .take()
            .or(out.fatal.map(|error| error.to_string()));
        self.run();
    }

    /// Finishes submissions until none is left.
    pub(crate) fn settle(&mut self) {
        self.run();
        while !self.disk.submitted.is_empty() {
            self.finish(Ok(()));
        }
    }

    pub(crate) fn tick(&mut self, count: u64) {
        for _ in 0..count {
            self.inputs.push(Input::Tick);
            self.run();
        }
    }

    pub(crate) fn put(&mut self, who: &'static str, key: &'static str) {
        let put = PutRequest {
            key: key.into(),
            value: "v".into(),
            ..PutRequest::default()
        };
        self.propose(who, put);
    }

    pub(crate) fn propose(&mut self, who: &'static str, put: PutRequest) {
        self.write(who, Write::Put(put));
    }

    pub(crate) fn write(&mut self, who: &'static str, write: Write) {
        let prepared = self.frontend.prepare(write, &AuthInfo::Member).unwrap();
        let waiter = Named(who, Arc::clone(&self.answers));
        self.inputs
            .push(Input::Propose(Proposal { prepared, waiter }));
    }

    pub(crate) fn read(&mut self, who: &'static str) {
        self.inputs
            .push(Input::Read(Named(who, Arc::clone(&self.answers))));
    }

    /// A read that is confirmed, and waits until `index` is applied.
    pub(crate) fn confirmed_read(&self, who: &'static str, index: Index) -> ApplyInput<Named> {
        ApplyInput::Reads(index, vec![Named(who, Arc::clone(&self.answers))])
    }

    /// The bytes of entries that are kept in memory.
    pub(crate) fn log_bytes(&self) -> u64 {
        self.consensus.raft().log().bytes()
    }

    /// The results since the last call.
    pub(crate) fn take_answers(&mut self) -> Vec<(&'static str, Result<(), ApiError>)> {
        std::mem::take(&mut *self.answers.lock().unwrap())
    }
}
