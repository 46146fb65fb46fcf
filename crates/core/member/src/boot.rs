//! Creates a member from its data directory: a new one, one that joins a cluster, or a restart.
//!
//! - In an empty directory, the member is new. Its log begins with the records that etcd writes
//!   first, and with a configuration change for each member of the initial cluster.
//! - A member that joins a running cluster starts with an empty log. It is in no configuration yet,
//!   so it cannot vote or campaign, and gets everything from the leader.
//! - With a log, the member restarts: the store has the state at its cut A = (index, term), the log
//!   is read from A on, and no entry at or below A is applied again.
//!
//! A start fails, without changing the directory, if a part is missing or damaged, or if the parts
//! do not [belong together](crate::directory). A directory of etcd must be
//! taken over first.

use crate::applier::{Applier, ApplierOptions, Effects};
use crate::boot_error::BootError;
use crate::budget::Budget;
use crate::compactor::Retention;
use crate::consensus::{Consensus, ConsensusOptions, LagLimits, limited_config};
use crate::directory::{Layout, create_member_dir, create_store_dir, is_initialized, open_log_of};
use crate::etcd_database::{has_database, is_etcds, leave_note, set_database_aside};
use crate::force_new_cluster::{changes_in, force_once, members_after, remember_flag};
use crate::founding::{FOUNDING_TERM, Founder, founding_entries, founding_identity};
use crate::frontend::{Frontend, Limits};
use crate::identity::{Identity, RequestIds};
use crate::keeper::Keeper;
use crate::lease::{LeaseOptions, Lessor};
use crate::log_writer::LogWriter;
use crate::own_proposals::OwnProposals;
use crate::progress::Progress;
use crate::repair::files::{check_marks, remove_marks};
use crate::repair::{Data, Promise};
use crate::snapshot::Receiver;
use crate::space::first_segment;
use crate::store_jobs::JobRunner;
use crate::tokens::Tokens;
use crate::waiter::Waiter;
use crate::watch::{WatchHub, WatchOptions};
use bytes::Bytes;
use std::sync::Arc;
use tenet_base::disk::{DiskOp, DiskView};
use tenet_base::sizes::SNAPSHOT_COUNT;
use tenet_base::{Index, MemberId, limits};
use tenet_proto::membershippb::Attributes;
use tenet_proto::raftpb::{Entry, HardState};
use tenet_raft::{Config, MemoryLog, Raft};
use tenet_state::{Member, State, bootstrap_member_id};
use tenet_store::Manifest;
use tenet_wal::Position;

/// The options of a member.
#[derive(Clone, Debug)]
pub struct Options {
    /// This member's name.
    pub name: String,
    /// The client URLs it publishes.
    pub client_urls: Vec<String>,
    /// The members of a new cluster, this one among them; ignored at a restart.
    pub initial_cluster: Vec<Founder>,
    /// The token from which the ids of a new cluster are derived.
    pub initial_cluster_token: String,
    /// The ids of this member in the running cluster that it joins, if it joins one; ignored at a
    /// restart.
    pub joins: Option<Identity>,
    /// Remove all other members, which are lost for good (`--force-new-cluster`); ignored by a new
    /// member, and if it was set at the last start too.
    pub force_new_cluster: bool,
    /// Whether the member gets damaged data from its peers (`--repair`).
    pub repairs: bool,
    /// Time from the end of one scrub of all files to the start of the next.
    pub scrub_pause_ms: u64,
    /// Ticks without a message from a leader before an election.
    pub election_ticks: u32,
    /// Length of a tick.
    pub tick_ms: u64,
    /// Skip most of the wait for the first election.
    pub initial_tick_advance: bool,
    /// Run a pre-vote before an election.
    pub pre_vote: bool,
    /// Entries applied between two flushes of the state.
    pub snapshot_count: u64,
    /// The history that automatic compaction keeps; `None` turns it off.
    pub auto_compaction: Option<Retention>,
    /// Entries before a flush that are kept for slow followers.
    pub snapshot_catchup_entries: u64,
    /// Least number of WAL segments to keep.
    pub keep_segments: usize,
    /// Store checkpoints of the remaining TTLs of leases, so that they survive restarts.
    pub lease_checkpoints: bool,
    /// Time to live of a simple token that is not used (`--auth-token-ttl`).
    pub token_ttl_ms: u64,
    /// Sizes of the WAL's files.
    pub wal: tenet_wal::Options,
    /// Limits on requests and space.
    pub limits: Limits,
    /// How far the store may fall behind the log.
    pub lag: LagLimits,
    /// The budget of background work, which the caller shares with its own.
    pub budget: Arc<Budget>,
    /// Options of watches.
    pub watch: WatchOptions,
    /// Learners that a cluster may have.
    pub learners_max: usize,
    /// The cluster version of this release, as `X.Y.0`.
    pub cluster_version: String,
    /// The wall clock, for request ids.
    pub unix_ms: u64,
    /// Seed of the random election timeouts.
    pub seed: u64,
}

impl Options {
    /// The settings of the state machine.
    #[must_use]
    pub fn state_config(&self, member: MemberId) -> tenet_state::Config {
        // As in etcd: one and a half election timeouts in whole ticks, rounded up to seconds.
        let ticks = u64::from(self.election_ticks) * 3 / 2;
        tenet_state::Config {
            member,
            min_lease_ttl_s: (ticks * self.tick_ms).div_ceil(1_000) as i64,
            quota_bytes: self.limits.quota_bytes,
            learners_max: self.learners_max,
        }
    }
}

/// A member that is ready to run.
#[derive(Debug)]
pub struct Booted<W> {
    /// Operations to run, in order, before anything else is submitted.
    pub prepare: Vec<DiskOp>,
    /// The ids of the member and its cluster.
    pub identity: Identity,
    /// Whether it must not vote before the others confirm that it is new: see [`crate::newcomer`].
    pub is_newcomer: bool,
    /// How far its log goes.
    pub promise: Promise,
    /// The members, if all changes in its log are accepted.
    pub members: Vec<Member>,
    /// The members that `prepare` removes for `--force-new-cluster`. The caller must ask them
    /// first: see [`crate::force_new_cluster::objection`].
    pub forced_out: Vec<Member>,
    /// The actors.
    pub consensus: Consensus<W>,
    #[allow(missing_docs)]
    pub log_writer: LogWriter,
    #[allow(missing_docs)]
    pub applier: Applier<W>,
    #[allow(missing_docs)]
    pub keeper: Keeper,
    /// The part that runs on the callers' threads.
    pub frontend: Frontend,
    /// Opens watch sessions.
    pub watches: WatchHub,
    /// Builds states from received snapshots.
    pub receiver: Receiver,
    /// Keeps the deadlines of leases.
    pub lessor: Arc<Lessor<W>>,
    /// The simple tokens that this member accepts.
    pub tokens: Arc<Tokens>,
    /// Messages about the recovery for the operator's log.
    pub report: Vec<String>,
}

impl<W> Booted<W> {
    /// What the member has on its disk.
    #[must_use]
    pub fn data(&self) -> Data {
        Data::Sound {
            identity: self.identity,
            promise: self.promise,
            is_new: self.is_newcomer,
        }
    }
}

/// Creates the member of a data directory, or a new one if it is empty.
///
/// # Errors
/// See [`BootError`]. This function changes nothing on the disk.
pub fn boot<W: Waiter>(view: &dyn DiskView, options: &Options) -> Result<Booted<W>, BootError> {
    let layout = Layout::new();
    let mut booted = if is_initialized(view)? {
        check_marks(view, options)?;
        if is_etcds(view, &layout, options.wal)? {
            return Err(BootError::StillEtcds);
        }
        restart(view, &layout, options)?
    } else {
        create(view, &layout, options)?
    };
    booted.prepare.extend(remove_marks(view)?);
    let remembered = remember_flag(view, &layout, options.force_new_cluster)?;
    booted.prepare.extend(remembered);
    Ok(booted)
}

/// Creates a new member, of a new cluster or of a running one.
fn create<W: Waiter>(
    view: &dyn DiskView,
    layout: &Layout,
    options: &Options,
) -> Result<Booted<W>, BootError> {
    let (founders, token) = (&options.initial_cluster, &options.initial_cluster_token);
    let id_of = |founder: &Founder| bootstrap_member_id(&founder.peer_urls, token);
    let (identity, (hard_state, entries)) = match options.joins {
        Some(identity) => (identity, Default::default()),
        None => (
            founding_identity(founders, &options.name, token)?,
            founding_entries(founders, id_of),
        ),
    };
    let mut prepare = create_member_dir(layout);
    // The log appears together with these entries; without them a restart would find no voters.
    let wal = tenet_wal::create_founded(
        &layout.wal,
        identity.into(),
        first_segment(view, layout, options.wal),
        &hard_state,
        &entries,
        &mut prepare,
    );
    prepare.extend(create_store_dir(layout));
    let log = Log {
        hard_state,
        entries,
        wal: wal.with_options(options.wal),
    };
    let config = options.state_config(identity.member);
    let state = State::over(config, layout.empty_store(identity));
    let mut booted = assemble(state, log, identity, options)?;
    booted.prepare = prepare;
    Ok(booted)
}

/// Restarts a member that has run before.
fn restart<W: Waiter>(
    view: &dyn DiskView,
    layout: &Layout,
    options: &Options,
) -> Result<Booted<W>, BootError> {
    let found = tenet_store::open(view, &layout.store)?;
    let manifest = found.store.as_ref().map(|store| &store.manifest);
    let mut opened = open_log_of(view, layout, manifest, options.wal)?;
    let side_bytes = manifest.map_or(0, Manifest::side_bytes);
    let identity = Identity::from(opened.metadata);
    let config = options.state_config(identity.member);
    let state = match found.store {
        Some(store) => State::recover(config, view, store)?,
        None => State::over(config, layout.empty_store(identity)),
    };
    let (index, term) = state.applied();
    if opened.start.index < index {
        // The power was lost while a snapshot was being installed: write its record to the log now.
        let position = Position {
            index,
            term,
            conf_state: Some(state.conf_state().clone()),
        };
        opened.writer.save_position(&position, &mut opened.repair);
        opened.hard_state = opened.writer.hard_state();
        opened.entries.clear();
    }
    let forced_out = match options.force_new_cluster {
        true => force_once(view, layout, &mut opened, &state)?,
        false => Vec::new(),
    };
    let log = Log {
        hard_state: opened.hard_state,
        entries: opened.entries,
        wal: opened.writer,
    };
    let mut booted = assemble(state, log, identity, options)?;
    booted.forced_out = forced_out;
    if has_database(view, layout)? {
        booted.prepare = set_database_aside(layout);
    } else if view.list(&layout.store)?.is_none() {
        booted.prepare = create_member_dir(layout);
        booted.prepare.extend(create_store_dir(layout));
    }
    booted.prepare.append(&mut opened.repair);
    // The previous process may have exited before it synced the directory, so its entries may be
    // lost with the next loss of power. Sync it before the files that the manifest does not name
    // are removed.
    booted.prepare.push(DiskOp::SyncDir {
        path: layout.store.clone(),
    });
    let strays = found.strays.into_iter();
    booted
        .prepare
        .extend(strays.map(|path| DiskOp::Remove { path }));
    if view.len(&layout.note)?.is_none() {
        booted.prepare.extend(leave_note(layout));
    }
    let ballasts = [
        view.len(&layout.ballast)?.unwrap_or(0),
        view.len(&layout.log_ballast)?.unwrap_or(0),
    ];
    let progress = Arc::clone(booted.frontend.progress());
    booted.keeper.runner = JobRunner::new(layout, progress, ballasts, side_bytes);
    booted.report = opened.report;
    Ok(booted)
}

/// The log after the applied index of the state.
struct Log {
    hard_state: HardState,
    entries: Vec<Entry>,
    wal: tenet_wal::WalWriter,
}

fn assemble<W: Waiter>(
    state: State,
    log: Log,
    identity: Identity,
    options: &Options,
) -> Result<Booted<W>, BootError> {
    let (applied, term) = state.applied();
    // Applied entries are committed, even if the last hard state on disk has a lower commit index.
    let mut hard_state = log.hard_state;
    hard_state.commit = hard_state.commit.max(applied.get());
    let last = log.entries.last().map_or(applied, Entry::index);
    let recovered = (log.entries.last().map_or(term, Entry::term), last);
    assert!(
        hard_state.commit <= last.get(),
        "the log ends at {last}, but {} was committed: entries were lost",
        hard_state.commit
    );
    // A member that has voted or acknowledged entries has seen a later term. A commit index of 1
    // means a single founding member, which has no others to ask.
    let is_newcomer = hard_state.term <= FOUNDING_TERM.get() && hard_state.commit != 1;
    let members = members_after(
        &state.views().load().cluster.members,
        &changes_in(&log.entries),
    );
    let conf_state = state.conf_state().clone();
    let base = (applied, term);
    let mut memory = MemoryLog::with_state(hard_state, conf_state.clone(), base, log.entries);
    if !applied.is_zero() {
        // Followers that need earlier entries get a snapshot.
        let named = memory.create_snapshot(applied, conf_state.clone(), Bytes::new());
        named.map_err(|error| BootError::Config(error.to_string()))?;
    }
    let raft = Raft::new(raft_config(options, identity.member, applied), memory)
        .map_err(|error| BootError::Config(error.to_string()))?;
    let progress = Arc::new(Progress::default());
    progress.set_durable(last);
    progress.set_committed(Index(hard_state.commit));

    let ids = Arc::new(RequestIds::new(identity.member, options.unix_ms));
    let views = state.views();
    let watches = WatchHub::new(
        identity,
        Arc::clone(&progress),
        views.clone(),
        options.watch,
    );
    let attributes = Attributes {
        name: options.name.clone(),
        client_urls: options.client_urls.clone(),
    };
    let own_proposals = OwnProposals::new(
        identity.member,
        attributes,
        &options.cluster_version,
        Arc::clone(&ids),
        options.auto_compaction,
    );
    let lessor = Arc::new(Lessor::new(
        identity.member,
        lease_options(options),
        Arc::clone(&progress),
        Arc::clone(&ids),
        state.lease_times(),
    ));
    let tokens = Arc::new(Tokens::new(options.token_ttl_ms));
    let effects = Effects::new(
        &state,
        watches.clone(),
        Arc::clone(&lessor),
        Arc::clone(&tokens),
    );
    let applier_options = applier_options(options, identity.member, &ids);
    let consensus = Consensus::new(
        raft,
        conf_state,
        Arc::clone(&progress),
        applied,
        consensus_options(options, ids.next()),
    );
    let runner = JobRunner::new(&Layout::new(), Arc::clone(&progress), [0, 0], 0);
    Ok(Booted {
        prepare: Vec::new(),
        identity,
        is_newcomer,
        promise: Promise {
            term: hard_state.term.into(),
            index: last,
        },
        members,
        forced_out: Vec::new(),
        consensus: if is_newcomer {
            consensus.holding_back()
        } else {
            consensus
        },
        log_writer: LogWriter::new(log.wal, Arc::clone(&progress), options.keep_segments),
        applier: Applier::new(
            state,
            Arc::clone(&progress),
            effects,
            own_proposals,
            applier_options,
        ),
        keeper: Keeper::new(
            runner,
            Arc::clone(&options.budget),
            options.snapshot_catchup_entries,
        ),
        frontend: Frontend::new(identity, options.limits, progress, views, ids, recovered),
        watches,
        receiver: Receiver::new(options.state_config(identity.member), identity),
        lessor,
        tokens,
        report: Vec::new(),
    })
}

fn lease_options(options: &Options) -> LeaseOptions {
    LeaseOptions {
        extension_ms: u64::from(options.election_ticks) * options.tick_ms,
        request_ms: request_ticks(options) * options.tick_ms,
        checkpoints: options.lease_checkpoints,
    }
}

/// Five seconds and two election timeouts, as in etcd.
fn request_ticks(options: &Options) -> u64 {
    let election_ms = u64::from(options.election_ticks) * options.tick_ms;
    (limits::REQUEST_TIMEOUT_BASE_MS + 2 * election_ms).div_ceil(options.tick_ms.max(1))
}

/// With etcd's default `--snapshot-count`, only bytes make a flush due: one for every 10,000 small
/// entries would cost many syncs for little data. A smaller count is respected.
fn applier_options(options: &Options, member: MemberId, ids: &Arc<RequestIds>) -> ApplierOptions {
    let count = Some(options.snapshot_count);
    ApplierOptions {
        member,
        ids: Arc::clone(ids),
        budget: Arc::clone(&options.budget),
        flush_entries: count
            .filter(|count| *count < SNAPSHOT_COUNT)
            .unwrap_or(u64::MAX),
        request_ms: request_ticks(options) * options.tick_ms,
        repairs: options.repairs,
        scrub_pause_ms: options.scrub_pause_ms,
    }
}

fn consensus_options(options: &Options, read_id_seed: u64) -> ConsensusOptions {
    ConsensusOptions {
        tick_ms: options.tick_ms,
        request_ticks: request_ticks(options),
        catchup_entries: options.snapshot_catchup_entries,
        read_id_seed,
        eager: options.initial_tick_advance,
        pre_vote: options.pre_vote,
        lag: options.lag,
    }
}

fn raft_config(options: &Options, member: MemberId, applied: Index) -> Config {
    Config {
        election_ticks: options.election_ticks,
        pre_vote: options.pre_vote,
        applied,
        seed: options.seed,
        ..limited_config(member)
    }
}
