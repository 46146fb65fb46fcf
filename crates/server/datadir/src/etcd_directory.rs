//! The takeover of a data directory that etcd wrote.
//!
//! The log stays as it is, since its format is the same. The state is read from etcd's database
//! into a store beside it, as of the entry that the database names. Then the member restarts from
//! there like any other.
//!
//! Invariants:
//! - The directory is etcd's until the store has a manifest, which appears at once. Up to then no
//!   file that etcd reads has changed, and a takeover that was cut short begins again.
//! - From then on the directory is ours. Before the next start writes to the log, it gives the
//!   database another name and puts a note in its place, so that etcd does not continue an old
//!   state on a newer log.

use crate::new_cluster::NewDirectory;
use tenet_base::Index;
use tenet_base::disk::{DiskOp, DiskView, FilePath, Scratch};
use tenet_bolt::Source;
use tenet_member::directory::{Layout, newest_position, open_log};
use tenet_member::etcd_database::{
    applied_in, is_etcds, knows_member, received_database, unusable,
};
use tenet_member::founding::FOUNDING_TERM;
use tenet_member::{BootError, Identity, JobRunner, Options, StoreJob, take_in};
use tenet_proto::raftpb::ConfState;
use tenet_state::{Import, State};

/// A data directory that is etcd's.
#[derive(Debug)]
pub struct EtcdDirectory {
    /// The member and its cluster.
    pub identity: Identity,
    /// The database with the newest state.
    pub database: FilePath,
    /// The length of the database.
    pub database_bytes: u64,
    /// The last entry in the database.
    pub applied: Index,
}

impl EtcdDirectory {
    /// Looks for a directory of etcd. `None` if it is new or ours.
    ///
    /// # Errors
    /// If its database or log cannot be used.
    pub fn find(view: &dyn DiskView, options: &Options) -> Result<Option<Self>, BootError> {
        let layout = Layout::new();
        if !tenet_wal::exists(view, &layout.wal)? || !is_etcds(view, &layout, options.wal)? {
            return Ok(None);
        }
        let log = tenet_wal::outline(view, &layout.wal)?;
        let in_log = newest_position(&log.positions);
        let mut database = layout.note.clone();
        let mut applied = applied_in(view, &database)?;
        if applied.0 < in_log {
            // etcd was killed between receiving a snapshot and moving it to its place.
            let received = received_database(&layout, in_log);
            if view.len(&received)?.is_none() {
                return Err(BootError::DatabaseBehindLog {
                    database,
                    applied: applied.0,
                    in_log,
                });
            }
            applied = applied_in(view, &received)?;
            database = received;
        }
        // What is wrong with the log is found before anything is written.
        let member = log.metadata.member;
        if !knows_member(view, &database, member)? {
            return Err(BootError::DatabaseOfOtherCluster {
                database,
                log: member,
            });
        }
        let log_term = open_log(view, &layout, applied, true, options.wal)?
            .hard_state
            .term;
        if !in_log.is_zero() && log_term <= FOUNDING_TERM.get() && applied.1 > FOUNDING_TERM {
            return Err(BootError::OfEarlierCluster { path: database });
        }
        Ok(Some(EtcdDirectory {
            identity: log.metadata.into(),
            database_bytes: view.len(&database)?.unwrap_or(0),
            database,
            applied: applied.0,
        }))
    }

    /// Reads the state from `database`, which holds the bytes of [`Self::database`]. Values are kept
    /// in `scratch` until they are in the store.
    ///
    /// # Errors
    /// If an entry is damaged or not known to this version; [`BootError::Disk`] if the values cannot be
    /// written.
    pub fn state(
        &self,
        database: impl Source,
        options: &Options,
        scratch: Box<dyn Scratch>,
    ) -> Result<State, BootError> {
        let config = options.state_config(self.identity.member);
        let store = Layout::new().empty_store(self.identity);
        let mut import = Import::of_leader(config, store).with_scratch(scratch);
        take_in(database, &mut import).map_err(|error| unusable(&self.database, error))?;
        let mut state = import.finish_of_leader();
        // The configuration in the database may be older: `etcdutl snapshot restore` keeps that of
        // the old cluster.
        let conf_state = configuration(&state);
        state.set_conf_state(conf_state);
        Ok(state)
    }

    /// The steps that write the store. The last one makes the directory ours.
    #[must_use]
    pub fn takeover(&self, state: &mut State, options: &Options) -> NewDirectory {
        let layout = Layout::new();
        let config = options.state_config(self.identity.member);
        let nothing = State::over(config, layout.empty_store(self.identity));
        NewDirectory {
            prepare: vec![
                DiskOp::RemoveDir {
                    path: layout.store.clone(),
                },
                DiskOp::CreateDir {
                    path: layout.store.clone(),
                },
                DiskOp::SyncDir {
                    path: layout.store.parent(),
                },
            ],
            runner: JobRunner::of_new_directory(),
            flush: StoreJob::install(state, &nothing),
            log: Vec::new(),
        }
    }
}

/// The configuration that follows from the members, as etcd 3.7 derives it at a start.
fn configuration(state: &State) -> ConfState {
    let ids = |learners: bool| {
        let chosen = state
            .members()
            .filter(|member| member.is_learner == learners);
        chosen.map(|member| member.id.get()).collect()
    };
    ConfState {
        voters: ids(false),
        learners: ids(true),
        ..ConfState::default()
    }
}
