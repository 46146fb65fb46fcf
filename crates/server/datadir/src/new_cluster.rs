//! The content of the data directory of a member that is restored from a snapshot.
//!
//! Its log is that of a new cluster (see [`tenet_member::founding`]), with a snapshot record after the entries
//! that add the members. Its store is flushed at that index by a [`JobRunner`], as in a running
//! member. The store is written before the log, so that a member can start from any directory with
//! a log.

use tenet_base::disk::{DiskOp, DiskView};
use tenet_base::{Index, MemberId, Term};
use tenet_member::directory::{Layout, create_member_dir, create_store_dir};
use tenet_member::founding::{founding_conf_state, founding_entries, founding_identity};
use tenet_member::{BootError, Founder, Identity, JobRunner, StoreJob, first_segment};
use tenet_state::{InitialCluster, Member, State, bootstrap_member_id};
use tenet_store::Store;
use tenet_wal::Position;

/// The cluster that a snapshot is restored into.
#[derive(Clone, Debug)]
pub struct NewCluster {
    founders: Vec<Founder>,
    token: String,
    identity: Identity,
    /// Present if the log begins at the state, not with the founders: what else to write.
    without_log: Option<Vec<DiskOp>>,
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
            without_log: None,
        })
    }

    /// The member itself, and the other founders.
    #[must_use]
    pub fn founders(&self) -> (Founder, Vec<Founder>) {
        let mut others = self.founders.clone();
        let own = others
            .iter()
            .position(|one| self.id_of(one) == self.identity.member);
        (
            others.remove(own.expect("it is among the founders")),
            others,
        )
    }

    /// The same cluster, but founded by this member alone and under another id.
    #[must_use]
    pub fn founded_by(mut self, member: MemberId) -> Self {
        self.founders = vec![self.founders().0];
        self.identity.member = member;
        self
    }

    /// For a state that continues the log of another cluster. `last` is run before the directory gets its name.
    #[must_use]
    pub fn without_log(self, last: Vec<DiskOp>) -> Self {
        let without_log = Some(last);
        NewCluster {
            without_log,
            ..self
        }
    }

    fn id_of(&self, founder: &Founder) -> MemberId {
        match self.founders.len() {
            1 => self.identity.member,
            _ => bootstrap_member_id(&founder.peer_urls, &self.token),
        }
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
            id: self.id_of(founder),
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
        let conf_state = state.conf_state().clone();
        let (hard_state, entries) = match self.without_log {
            Some(_) => Default::default(),
            None => {
                let (mut hard_state, entries) =
                    founding_entries(&self.founders, |one| self.id_of(one));
                assert!(
                    (applied.get(), term.get()) == (hard_state.commit, hard_state.term),
                    "the log ends at {}, but the state has applied {applied} of term {term}",
                    hard_state.commit
                );
                // As in etcd's restore.
                hard_state.vote = conf_state.voters.first().copied().unwrap_or(0);
                (hard_state, entries)
            }
        };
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
        log.extend(self.without_log.iter().flatten().cloned());
        NewDirectory {
            prepare: [create_member_dir(&layout), create_store_dir(&layout)].concat(),
            runner: JobRunner::of_new_directory(),
            flush: StoreJob::flush(state, true),
            log,
        }
    }
}
