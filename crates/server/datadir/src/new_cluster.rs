//! The content of the data directory of a member that is restored from a snapshot.
//!
//! Its log is that of a new cluster (see [`tenet_member::founding`]), with a snapshot record after the entries
//! that add the members. Its store is flushed at that index by a [`JobRunner`], as in a running
//! member. The store is written before the log, so that a member can start from any directory with
//! a log.

use tenet_base::disk::{DiskOp, DiskView};
use tenet_base::{Index, Term};
use tenet_member::directory::{Layout, create_member_dir, create_store_dir};
use tenet_member::founding::{founding_conf_state, founding_entries, founding_identity};
use tenet_member::{BootError, Founder, Identity, JobRunner, StoreJob, first_segment};
use tenet_state::{InitialCluster, Member, State, bootstrap_member_id};
use tenet_store::Store;
use tenet_wal::Position;

/// The cluster that a snapshot is restored into.
#[derive(Debug)]
pub struct NewCluster {
    founders: Vec<Founder>,
    token: String,
    identity: Identity,
}

/// The steps that write a data directory, in order.
#[derive(Debug)]
pub struct NewDirectory {
    /// Operations to run first.
    pub prepare: Vec<DiskOp>,
    /// Runs the flush.
    pub runner: JobRunner,
    /// The flush of the state.
    pub flush: StoreJob,
    /// Operations that create the log, to run once the flush is durable.
    pub log: Vec<DiskOp>,
}

impl NewCluster {
    /// The cluster of `founders`, as the member called `name` sees it.
    ///
    /// # Errors
    /// If there is no such member.
    pub fn new(founders: Vec<Founder>, name: &str, token: &str) -> Result<Self, BootError> {
        let identity = founding_identity(&founders, name, token)?;
        Ok(NewCluster {
            founders,
            token: token.to_owned(),
            identity,
        })
    }

    /// The ids of the member and its cluster.
    #[must_use]
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// An empty store for the member.
    #[must_use]
    pub fn store(&self) -> Store {
        Layout::new().empty_store(self.identity)
    }

    /// The members, configuration and applied index of the new cluster.
    #[must_use]
    pub fn beginning(&self) -> InitialCluster {
        let member = |founder: &Founder| Member {
            id: bootstrap_member_id(&founder.peer_urls, &self.token),
            peer_urls: founder.peer_urls.clone(),
            name: founder.name.clone(),
            ..Member::default()
        };
        let members: Vec<Member> = self.founders.iter().map(member).collect();
        InitialCluster {
            conf_state: founding_conf_state(members.iter().map(|member| member.id)),
            applied: (Index(members.len() as u64), Term(1)),
            members,
        }
    }

    /// The data directory for `state`, which must include [`Self::beginning`].
    ///
    /// # Panics
    /// If the applied index or term of the state does not match the log.
    #[must_use]
    pub fn directory(&self, state: &mut State, view: &dyn DiskView) -> NewDirectory {
        let (applied, term) = state.applied();
        let id_of = |founder: &Founder| bootstrap_member_id(&founder.peer_urls, &self.token);
        let (mut hard_state, entries) = founding_entries(&self.founders, id_of);
        assert!(
            (applied.get(), term.get()) == (hard_state.commit, hard_state.term),
            "the log ends at {}, but the state has applied {applied} of term {term}",
            hard_state.commit
        );
        // As in etcd's restore.
        let conf_state = state.conf_state().clone();
        hard_state.vote = conf_state.voters.first().copied().unwrap_or(0);
        let layout = Layout::new();
        let wal = first_segment(view, &layout, tenet_wal::Options::default());
        let metadata = self.identity.into();
        let mut log = Vec::new();
        let mut writer =
            tenet_wal::create_founded(&layout.wal, metadata, wal, &hard_state, &entries, &mut log);
        let position = Position {
            index: applied,
            term,
            conf_state: Some(conf_state),
        };
        writer.save_position(&position, &mut log);
        NewDirectory {
            prepare: [create_member_dir(&layout), create_store_dir(&layout)].concat(),
            runner: JobRunner::of_new_directory(),
            flush: StoreJob::flush(state, true),
            log,
        }
    }
}
