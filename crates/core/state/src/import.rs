//! Builds a state from the buckets of a snapshot, etcd's or Tenet's.
//!
//! A restored snapshot starts a new cluster: keys, leases, users, roles and the cluster version
//! are kept; members, Raft configuration and log position are new, and the alarms of the old members
//! are dropped. A snapshot from the
//! leader of the same cluster is taken over entirely. Entries that this version does not understand
//! are rejected, never dropped.

use crate::alarm::Alarms;
use crate::members::{Member, Members};
use crate::state::{Config, State};
use crate::tables::{
    APPLIED, Bucket, CLUSTER_VERSION, CONF_STATE, FINISHED_COMPACTION, SCHEDULED_COMPACTION,
    STORAGE_VERSION, TERM, Tables,
};
use crate::version::Version;
use bytes::Bytes;
use std::collections::BTreeMap;
use tenet_base::cores::OneCore;
use tenet_base::disk::{DiskError, Scratch};
use tenet_base::{Index, LeaseId, MemberId, Revision, Term};
use tenet_mvcc::ImportError as KeyError;
use tenet_proto::raftpb::ConfState;
use tenet_store::Store;

/// Why a snapshot cannot be imported.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImportError {
    /// A bucket that etcd does not have.
    #[error(
        "bucket {0:?} is not known: a newer etcd or another program wrote this file, and restoring \
         it here would lose what is in it"
    )]
    UnknownBucket(String),
    /// A newer version wrote the snapshot.
    #[error(
        "{what} is {found}, and this version supports up to {max}: restore it with a newer version"
    )]
    Newer {
        /// Which version is too new.
        what: &'static str,
        /// The version in the snapshot.
        found: String,
        /// The highest that is supported.
        max: Version,
    },
    /// An entry of a small table is invalid.
    #[error("{0}")]
    Table(String),
    /// An entry of the bucket of keys is invalid.
    #[error("key: {0}")]
    Keys(KeyError),
    /// The values cannot be written, which is no fault of the snapshot.
    #[error(transparent)]
    Scratch(DiskError),
}

impl From<KeyError> for ImportError {
    fn from(error: KeyError) -> Self {
        match error {
            KeyError::Invalid(_) => ImportError::Keys(error),
            KeyError::Scratch(error) => ImportError::Scratch(error),
        }
    }
}

/// An import in progress.
#[derive(Debug)]
pub struct Import {
    config: Config,
    tables: Tables,
    keys: tenet_mvcc::Import,
    /// Whether the snapshot is of the same cluster and log.
    same_log: bool,
    /// The lease of each live key that has one.
    leased: BTreeMap<Bytes, LeaseId>,
    finished: Option<Revision>,
    scheduled: Option<Revision>,
}

/// The initial cluster that a restored snapshot gets.
#[derive(Clone, Debug)]
pub struct InitialCluster {
    /// The members.
    pub members: Vec<Member>,
    /// The Raft configuration.
    pub conf_state: ConfState,
    /// The last entry of the log.
    pub applied: (Index, Term),
}

impl Import {
    /// An import into an empty store.
    #[must_use]
    pub fn new(config: Config, store: Store) -> Self {
        Import {
            tables: Tables::new(&config),
            config,
            keys: tenet_mvcc::Import::new(store),
            same_log: false,
            leased: BTreeMap::new(),
            finished: None,
            scheduled: None,
        }
    }

    /// Like [`Import::new`], for a snapshot from the leader: members, configuration and log
    /// position are kept too.
    #[must_use]
    pub fn of_leader(config: Config, store: Store) -> Self {
        Import {
            same_log: true,
            ..Import::new(config, store)
        }
    }

    /// Keeps values in `scratch` instead of in memory: see [`tenet_mvcc::Import::with_scratch`].
    #[must_use]
    pub fn with_scratch(self, scratch: Box<dyn Scratch>) -> Self {
        Import {
            keys: self.keys.with_scratch(scratch),
            ..self
        }
    }

    /// See [`tenet_mvcc::Import::with_unwritten_bytes_max`].
    #[must_use]
    pub fn with_unwritten_bytes_max(self, bytes_max: u64) -> Self {
        Import {
            keys: self.keys.with_unwritten_bytes_max(bytes_max),
            ..self
        }
    }

    /// See [`tenet_mvcc::Import::take_scratch`].
    ///
    /// # Errors
    /// If it has failed.
    pub fn take_scratch(&mut self) -> Result<Option<Box<dyn Scratch>>, DiskError> {
        self.keys.take_scratch()
    }

    /// Prepares for the next entries, which have these values: see [`tenet_mvcc::Import::prefetch`].
    pub fn prefetch<'a>(&mut self, bucket: &[u8], values: impl Iterator<Item = &'a [u8]>) {
        if bucket == crate::Export::KEYS.as_bytes() {
            self.keys.prefetch(values);
        }
    }

    /// Adds an entry. Those of a bucket must come in key order.
    ///
    /// # Errors
    /// If this version does not understand it, or the values cannot be written.
    pub fn entry(&mut self, bucket: &[u8], key: &[u8], value: &[u8]) -> Result<(), ImportError> {
        if bucket == crate::Export::KEYS.as_bytes() {
            return self.key(key, value);
        }
        let Some(known) = Bucket::of_etcd(bucket) else {
            let name = bucket.escape_ascii().to_string();
            return Err(ImportError::UnknownBucket(name));
        };
        match (known, key) {
            (Bucket::Members | Bucket::MembersRemoved, _) if !self.same_log => return Ok(()),
            (Bucket::Meta, _) => return self.meta(key, value),
            (Bucket::Cluster, CLUSTER_VERSION) => refuse_newer("its cluster version", value)?,
            _ => {}
        }
        let taken = self.tables.restore(known, key, value);
        taken.map_err(ImportError::Table)
    }

    fn key(&mut self, key: &[u8], value: &[u8]) -> Result<(), ImportError> {
        let imported = self.keys.entry(key, value)?;
        match imported.lease {
            Some(lease) => {
                self.leased
                    .insert(Bytes::copy_from_slice(imported.key), lease);
            }
            None => {
                self.leased.remove(imported.key);
            }
        }
        Ok(())
    }

    fn meta(&mut self, key: &[u8], value: &[u8]) -> Result<(), ImportError> {
        match key {
            STORAGE_VERSION => refuse_newer("its storage version", value)?,
            FINISHED_COMPACTION => self.finished = Some(main_revision(key, value)?),
            SCHEDULED_COMPACTION => self.scheduled = Some(main_revision(key, value)?),
            APPLIED | TERM | CONF_STATE if self.same_log => {
                let taken = self.tables.restore(Bucket::Meta, key, value);
                taken.map_err(ImportError::Table)?;
            }
            // These belong to the log of the old cluster.
            APPLIED | TERM | CONF_STATE => {}
            _ => {
                let text = format!("meta: unknown key {}", key.escape_ascii());
                return Err(ImportError::Table(text));
            }
        }
        Ok(())
    }

    /// Raises the revision by `by` and compacts up to there, so that no client sees a revision go
    /// back.
    ///
    /// # Errors
    /// If there is no such revision.
    pub fn bump(&mut self, by: u64) -> Result<Revision, ImportError> {
        let revision = self.keys.bump(by)?;
        self.scheduled = Some(revision);
        Ok(revision)
    }

    /// Counts an id as that of a removed member.
    pub fn bar(&mut self, id: MemberId) {
        self.tables.members.restore_removed(id);
    }

    /// Completes the import as the start of a new cluster.
    #[must_use]
    pub fn finish(mut self, beginning: InitialCluster) -> State {
        for member in beginning.members {
            self.tables.members.restore(member);
        }
        self.tables.alarms = Alarms::default();
        self.tables.conf_state = beginning.conf_state;
        (self.tables.applied, self.tables.term) = beginning.applied;
        self.finish_of_leader()
    }

    /// Completes the import of a leader's snapshot, as of the entry that it names.
    #[must_use]
    pub fn finish_of_leader(self) -> State {
        let Import {
            config,
            mut tables,
            keys,
            leased,
            finished,
            scheduled,
            same_log: _,
        } = self;
        let mvcc = keys.finish(finished.max(scheduled), tables.applied, tables.term);
        for (key, lease) in leased {
            // As in etcd, a key whose lease is gone stays without one.
            let _ = tables.leases.restore_key(&key, lease);
        }
        let restored = tables.leases.finish_restore(&mvcc.views().load(), &OneCore);
        restored.expect("each of these keys was taken once, from its newest record");
        State::of(config, mvcc, tables)
    }
}

impl State {
    /// Moves values out of memory before the first flush: see [`tenet_mvcc::Mvcc::spill`].
    ///
    /// # Errors
    /// If they cannot be written.
    pub fn spill(&mut self, scratch: &mut dyn Scratch) -> Result<(), DiskError> {
        self.mvcc.spill(scratch)
    }

    /// Gives a state that was never flushed other members and another log. The ids in `barred` count as
    /// removed. With `raised_by` it is the start of a new cluster, as after [`Import::bump`] and
    /// [`Import::finish`]. Otherwise later entries have the same effects on it as before.
    ///
    /// # Errors
    /// If there is no such revision.
    pub fn refound(
        self,
        beginning: InitialCluster,
        barred: &[MemberId],
        raised_by: Option<u64>,
    ) -> Result<State, ImportError> {
        let (mut tables, mut compacted) = (self.tables, self.mvcc.compact_revision());
        let mut keys = tenet_mvcc::Import::resume(self.mvcc);
        if let Some(by) = raised_by {
            compacted = Some(keys.bump(by)?);
            tables.alarms = Alarms::default();
        }
        tables.members = Members::default();
        for member in beginning.members {
            tables.members.restore(member);
        }
        for id in barred {
            tables.members.restore_removed(*id);
        }
        tables.conf_state = beginning.conf_state;
        (tables.applied, tables.term) = beginning.applied;
        let mvcc = keys.finish(compacted, tables.applied, tables.term);
        Ok(State::of(self.config, mvcc, tables))
    }
}

fn refuse_newer(what: &'static str, value: &[u8]) -> Result<(), ImportError> {
    let max = Version::CLUSTER_MAX;
    let text = String::from_utf8_lossy(value);
    match Version::parse(&text) {
        Some(version) if version <= max => Ok(()),
        _ => Err(ImportError::Newer {
            what,
            found: text.into_owned(),
            max,
        }),
    }
}

/// The main part of a revision in etcd's encoding.
fn main_revision(key: &[u8], value: &[u8]) -> Result<Revision, ImportError> {
    let main = value.first_chunk().map(|main| i64::from_be_bytes(*main));
    let whole = value.len() == 17 && value[8] == b'_';
    let revision = main.filter(|main| whole && (0..i64::MAX).contains(main));
    revision.map(Revision).ok_or_else(|| {
        let (key, value) = (key.escape_ascii(), value.escape_ascii());
        ImportError::Table(format!("meta: {key} is {value}, which is not a revision"))
    })
}
