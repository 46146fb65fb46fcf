//! Starts a member: reads its data directory, and then runs its actors on their threads.
//!
//! The two steps are apart, so that the caller can still give up when it has seen what the start
//! would do. Until the second, nothing but a takeover has changed the directory.

use crate::node::{ETCD_CLUSTER_VERSION, Node, Parts};
use crate::options::Options;
use crate::reads::{ColdReads, KeptViews};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tenet_base::limits::LISTINGS_MAX;
use tenet_base::{Clock as _, limits};
use tenet_datadir::{DataDir, StartError};
use tenet_disk::{Pacer, RealDisk, Roots};
use tenet_member::repair::Data;
use tenet_member::repair::recovery::Recovery;
use tenet_member::{BootError, Booted, Identity, LagLimits, Limits, WatchOptions};
use tenet_runtime::{Actors, Metrics, SystemClock, TaskWaiter, Threads};
use tenet_state::Member;
use tokio::sync::Semaphore;

/// Opens or creates the data directory of a member and starts its threads. Within a Tokio runtime,
/// that runtime completes the writes, and must run as long as the member does.
///
/// # Errors
/// See [`StartError`].
pub fn start(options: &Options) -> Result<Node, StartError> {
    open(options)?.start()
}

/// A member whose data directory is locked and read.
#[derive(Debug)]
pub struct Locked<'a> {
    options: &'a Options,
    directory: DataDir,
    metrics: Arc<Metrics>,
    pacer: Pacer,
    disk: RealDisk,
    booted: Booted<TaskWaiter>,
}

/// The first step of [`start`].
///
/// # Errors
/// See [`StartError`].
pub fn open(options: &Options) -> Result<Locked<'_>, StartError> {
    let directory = DataDir::lock(Roots {
        data_dir: options.data_dir.clone(),
        wal_dir: options.wal_dir.clone(),
    })?;
    let metrics = Arc::new(Metrics::default());
    let pacer = Pacer::default();
    let mut disk = new_disk(options, directory.roots(), &metrics).paced_by(pacer.clone());
    let booted = directory.read(&mut disk, &member_options(options, &pacer))?;
    Ok(Locked {
        options,
        directory,
        metrics,
        pacer,
        disk,
        booted,
    })
}

fn new_disk(options: &Options, roots: &Roots, metrics: &Metrics) -> RealDisk {
    let sync = !options.unsafe_no_fsync;
    RealDisk::new(roots.clone(), Arc::clone(&metrics.disk), sync)
}

impl Locked<'_> {
    /// The ids of the member and its cluster.
    #[must_use]
    pub fn identity(&self) -> Identity {
        self.booted.identity
    }

    pub(crate) fn data(&self) -> Data {
        self.booted.data()
    }

    pub(crate) fn members(&self) -> &[Member] {
        &self.booted.members
    }

    /// The order that `tenet recover` has left, if any.
    pub(crate) fn recovery(&self) -> Result<Option<Recovery>, BootError> {
        Recovery::read(&self.disk)
    }

    /// The members that the start removes for `--force-new-cluster`.
    #[must_use]
    pub fn forced_out(&self) -> &[Member] {
        &self.booted.forced_out
    }

    /// The second step of [`start`].
    ///
    /// # Errors
    /// See [`StartError`].
    pub fn start(mut self) -> Result<Node, StartError> {
        let ops = std::mem::take(&mut self.booted.prepare);
        self.directory.prepare(&mut self.disk, ops)?;
        for sentence in &self.booted.report {
            tracing::warn!("{sentence}");
        }
        self.run()
    }

    fn run(self) -> Result<Node, StartError> {
        let (options, booted) = (self.options, self.booted);
        let actors = Actors {
            consensus: booted.consensus,
            log_writer: booted.log_writer,
            log_disk: self.disk,
            applier: booted.applier,
            keeper: booted.keeper,
            store_disk: new_disk(options, self.directory.roots(), &self.metrics)
                .paced_by(self.pacer.clone()),
            watches: booted.watches.clone(),
            lessor: Arc::clone(&booted.lessor),
            pacer: self.pacer.clone(),
            tick: Duration::from_millis(options.heartbeat_ms),
            slow_apply: options.slow_apply,
        };
        let threads = Threads::start(actors, self.metrics).map_err(StartError::Thread)?;
        let quota_bytes_shown = match options.quota_bytes {
            0 => limits::QUOTA_BYTES_DEFAULT,
            given => given,
        };
        let kept_views = KeptViews::new(booted.frontend.views().clone(), quota_bytes_shown);
        Ok(Node(Arc::new(Parts {
            frontend: booted.frontend,
            watches: booted.watches,
            lessor: booted.lessor,
            tokens: booted.tokens,
            denials: AtomicU64::new(0),
            reports_damage: AtomicBool::new(false),
            timeline: Mutex::default(),
            auth: Arc::clone(&options.authenticator),
            listings: Semaphore::new(LISTINGS_MAX),
            threads,
            peers: OnceLock::new(),
            backup: OnceLock::new(),
            following: OnceLock::new(),
            cold_reads: ColdReads::new(limits::COLD_READS_MAX),
            browsing: ColdReads::new(limits::BROWSE_STEPS_MAX),
            kept_views,
            sorts: ColdReads::new(limits::RANGE_SORTS_MAX),
            quota_bytes_shown,
            receiver: booted.receiver,
            directory: self.directory,
            pacer: self.pacer,
            preload_bytes: options.preload_bytes,
            strict_reconfiguration: options.strict_reconfiguration,
            election_timeout: Duration::from_millis(options.election_ms),
            learner_reads: options.learner_reads,
            is_newcomer: booted.is_newcomer,
            held_back: Mutex::default(),
            snapshots: Arc::new(Semaphore::new(limits::SNAPSHOTS_MAX)),
        })))
    }
}

pub(crate) fn member_options(options: &Options, pacer: &Pacer) -> tenet_member::Options {
    let clock = SystemClock::default();
    let unix_ms = clock.unix_ms();
    tenet_member::Options {
        name: options.name.clone(),
        client_urls: options.advertise_client_urls.clone(),
        initial_cluster: options.initial_cluster.clone(),
        initial_cluster_token: options.initial_cluster_token.clone(),
        joins: options.joins,
        force_new_cluster: options.force_new_cluster,
        repairs: options.repairs,
        scrub_pause_ms: options.scrub_pause_ms,
        election_ticks: (options.election_ms / options.heartbeat_ms) as u32,
        tick_ms: options.heartbeat_ms,
        initial_tick_advance: options.initial_election_tick_advance,
        pre_vote: options.pre_vote,
        snapshot_count: options.snapshot_count,
        auto_compaction: options.auto_compaction,
        snapshot_catchup_entries: options.snapshot_catchup_entries,
        keep_segments: options.keep_segments,
        lease_checkpoints: options.lease_checkpoints,
        token_ttl_ms: options.auth_token_ttl_ms,
        wal: tenet_wal::Options::default(),
        limits: Limits {
            request_bytes_max: options.request_bytes_max,
            txn_ops_max: options.txn_ops_max,
            quota_bytes: options.quota_bytes,
        },
        lag: LagLimits::default(),
        budget: Arc::clone(pacer.budget()),
        watch: WatchOptions {
            response_bytes_max: options.request_bytes_max + limits::GRPC_OVERHEAD_BYTES,
            progress_interval_ms: options.watch_progress_interval_ms,
            seed: unix_ms,
        },
        learners_max: options.learners_max,
        cluster_version: ETCD_CLUSTER_VERSION.to_owned(),
        unix_ms,
        // Members that start in the same millisecond still differ: their ids enter the seed too.
        seed: unix_ms,
    }
}
