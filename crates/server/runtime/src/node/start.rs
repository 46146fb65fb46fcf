//! Starts a member: reads its data directory, and then runs its actors on their threads.
//!
//! The two steps are apart, so that the caller can still give up when it has seen what the start
//! would do. Until the second, nothing but a takeover has changed the directory.

use super::{ETCD_CLUSTER_VERSION, Inner, Node};
use crate::auth::Denials;
use crate::clock::SystemClock;
use crate::data_dir::{self, DirectoryLock, StartError};
use crate::disk::{RealDisk, Roots};
use crate::from_etcd;
use crate::metrics::Metrics;
use crate::options::Options;
use crate::reads::{ColdReads, KeptViews};
use crate::router::run_router;
use crate::snapshot::SnapshotPermits;
use crate::store_thread::{StoreThread, run_keeper};
use crate::threads::{self, LeaseTime, Mailboxes};
use crate::waiter::TaskWaiter;
use parking_lot::Mutex;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};
use tenet_base::{Clock as _, limits};
use tenet_member::{Booted, Identity, Limits, WatchOptions};
use tenet_state::Member;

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
pub struct Opened<'a> {
    options: &'a Options,
    roots: Roots,
    lock: DirectoryLock,
    metrics: Arc<Metrics>,
    disk: RealDisk,
    booted: Booted<TaskWaiter>,
}

/// The first step of [`start`].
///
/// # Errors
/// See [`StartError`].
pub fn open(options: &Options) -> Result<Opened<'_>, StartError> {
    let roots = Roots {
        data_dir: options.data_dir.clone(),
        wal_dir: options.wal_dir.clone(),
    };
    data_dir::prepare(&roots)?;
    let lock = DirectoryLock::take(&roots)?;
    crate::restore::reject_unfinished(&roots.data_dir)?;
    data_dir::reject_hidden_log(&roots)?;
    let metrics = Arc::new(Metrics::default());
    let mut disk = new_disk(options, &roots, &metrics);
    let member_options = member_options(options);
    from_etcd::take_over(&roots, &mut disk, &member_options)?;
    let booted = tenet_member::boot(&disk, &member_options)?;
    Ok(Opened {
        options,
        roots,
        lock,
        metrics,
        disk,
        booted,
    })
}

fn new_disk(options: &Options, roots: &Roots, metrics: &Metrics) -> RealDisk {
    let sync = !options.unsafe_no_fsync;
    RealDisk::new(roots.clone(), Arc::clone(&metrics.disk), sync)
}

impl Opened<'_> {
    /// The ids of the member and its cluster.
    #[must_use]
    pub fn identity(&self) -> Identity {
        self.booted.identity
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
        data_dir::prepare_log(&self.roots)?;
        self.disk.run(std::mem::take(&mut self.booted.prepare))?;
        self.lock.take_database(&self.roots)?;
        from_etcd::remove_drafts(&self.roots);
        for sentence in &self.booted.report {
            tracing::warn!("{sentence}");
        }
        self.run()
    }

    fn run(self) -> Result<Node, StartError> {
        let Opened {
            options,
            roots,
            lock,
            metrics,
            disk,
            booted,
        } = self;
        let Booted {
            consensus,
            log_writer,
            applier,
            keeper,
            frontend,
            watches,
            lessor,
            tokens,
            receiver,
            is_newcomer,
            ..
        } = booted;
        let clock = Arc::new(SystemClock::new());
        let mailboxes = Arc::new(Mailboxes::new());
        let mut threads = Vec::new();
        let mut spawn = |name: &str, body: Box<dyn FnOnce() + Send>| {
            let handle = thread::Builder::new().name(name.to_owned()).spawn(body);
            handle
                .map(|handle| threads.push(handle))
                .map_err(StartError::Thread)
        };
        let tick = Duration::from_millis(options.heartbeat_ms);
        let (to, counts) = (Arc::clone(&mailboxes), Arc::clone(&metrics));
        let time = LeaseTime {
            lessor: Arc::clone(&lessor),
            clock: Arc::clone(&clock),
        };
        spawn(
            "consensus",
            Box::new(move || threads::run_consensus(consensus, &to, &counts, tick, &time)),
        )?;
        let (to, counts) = (Arc::clone(&mailboxes), Arc::clone(&metrics));
        spawn(
            "log",
            Box::new(move || threads::run_log_writer(log_writer, disk, &to, &counts)),
        )?;
        let (to, counts) = (Arc::clone(&mailboxes), Arc::clone(&metrics));
        let slow_apply = options.slow_apply;
        spawn(
            "applier",
            Box::new(move || threads::run_applier(applier, &to, &counts, slow_apply)),
        )?;
        let (to, counts, disk) = (
            Arc::clone(&mailboxes),
            Arc::clone(&metrics),
            new_disk(options, &roots, &metrics),
        );
        let progress = Arc::clone(frontend.progress());
        let catchup_entries = options.snapshot_catchup_entries;
        let keep = move || {
            run_keeper(StoreThread {
                keeper,
                disk,
                mailboxes: &to,
                progress: &progress,
                metrics: &counts,
                catchup_entries,
                next_space_check: Instant::now(),
                space_unknown: false,
                out_of_space: false,
            });
        };
        spawn("store", Box::new(keep))?;
        let (hub, mailbox) = (watches.clone(), Arc::clone(&mailboxes.router));
        spawn("router", Box::new(move || run_router(&hub, &mailbox)))?;
        let quota_bytes_shown = match options.quota_bytes {
            0 => limits::QUOTA_BYTES_DEFAULT,
            given => given,
        };
        let kept_views = KeptViews::new(frontend.views().clone(), quota_bytes_shown);
        Ok(Node(Arc::new(Inner {
            frontend,
            watches,
            lessor,
            tokens,
            denials: Denials::default(),
            clock,
            mailboxes,
            metrics,
            cold_reads: ColdReads::new(limits::COLD_READS_MAX),
            browsing: ColdReads::new(limits::BROWSE_STEPS_MAX),
            kept_views,
            sorts: ColdReads::new(limits::RANGE_SORTS_MAX),
            quota_bytes_shown,
            receiver,
            roots,
            preload_bytes: options.preload_bytes,
            strict_reconfiguration: options.strict_reconfiguration,
            election_timeout: Duration::from_millis(options.election_ms),
            is_newcomer,
            held_back: Mutex::default(),
            snapshot_permits: SnapshotPermits::new(),
            threads: Mutex::new(threads),
            _lock: lock,
        })))
    }
}

fn member_options(options: &Options) -> tenet_member::Options {
    let clock = SystemClock::new();
    let unix_ms = clock.unix_ms();
    tenet_member::Options {
        name: options.name.clone(),
        client_urls: options.advertise_client_urls.clone(),
        initial_cluster: options.initial_cluster.clone(),
        initial_cluster_token: options.initial_cluster_token.clone(),
        joins: options.joins,
        force_new_cluster: options.force_new_cluster,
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
