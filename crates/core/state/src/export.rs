//! Exports the whole state as etcd's buckets, for a snapshot that both etcd and Tenet can restore.

use crate::later_entries::LaterEntries;
use crate::members::Member;
use crate::state::State;
use crate::tables::{Bucket, STORAGE_VERSION, Tables, compaction_entries};
use crate::version::Version;
use std::sync::Arc;
use tenet_base::incidents::{Incident, planted};
use tenet_base::{Index, Revision, Term};
use tenet_mvcc::View;
use tenet_proto::raftpb::ConfState;

/// An immutable state as of one applied entry. Taking one costs a copy of the small tables; reading
/// the keys is left to a thread that may be busy for long.
#[derive(Debug)]
pub struct Export {
    /// The buckets that sort before the bucket of the keys, in order.
    pub before_keys: Vec<TableBucket>,
    /// The keys.
    pub keys: Arc<View>,
    /// The buckets that sort after the bucket of the keys, in order.
    pub after_keys: Vec<TableBucket>,
    /// The last applied entry.
    pub applied: (Index, Term),
    /// The Raft configuration at that entry.
    pub conf_state: ConfState,
    /// The members at that entry.
    pub members: Vec<Member>,
    /// The version of the cluster at that entry.
    pub cluster_version: Version,
}

/// A bucket made from a small table.
#[derive(Debug)]
pub struct TableBucket {
    /// Its name.
    pub name: &'static str,
    /// Its entries, keys ascending.
    pub entries: Vec<(Vec<u8>, Vec<u8>)>,
}

impl Export {
    /// The name of the bucket of the keys.
    pub const KEYS: &'static str = "key";
}

/// Makes an [`Export`]; belongs on a thread that may be busy for long, since there may be many leases.
#[derive(Debug)]
pub struct ExportJob {
    /// Without its buckets.
    export: Export,
    before_keys: Vec<(Bucket, LaterEntries)>,
    after_keys: Vec<(Bucket, LaterEntries)>,
}

impl ExportJob {
    /// Encodes the small tables.
    #[must_use]
    pub fn run(self) -> Export {
        let encode = |(bucket, entries): (Bucket, LaterEntries)| TableBucket {
            name: bucket.name(),
            entries: entries.encode().collect(),
        };
        Export {
            before_keys: self.before_keys.into_iter().map(encode).collect(),
            after_keys: self.after_keys.into_iter().map(encode).collect(),
            ..self.export
        }
    }
}

impl State {
    /// Publishes the state and exports it.
    pub fn export(&mut self) -> Export {
        self.export_job().run()
    }

    /// Publishes the state and prepares its export.
    pub fn export_job(&mut self) -> ExportJob {
        self.publish();
        let applied = self.tables.applied;
        if planted(Incident::SnapshotAhead) {
            self.tables.applied = applied.next();
        }
        let compacted = self.mvcc.compact_revision();
        let later = |bucket| (bucket, entries(&self.tables, bucket, compacted));
        let job = ExportJob {
            export: Export {
                before_keys: Vec::new(),
                keys: self.mvcc.views().load(),
                after_keys: Vec::new(),
                applied: self.applied(),
                conf_state: self.tables.conf_state.clone(),
                members: self.members().cloned().collect(),
                cluster_version: self.cluster_version().unwrap_or(Version::LOWEST),
            },
            before_keys: Bucket::BEFORE_KEYS.map(later).into(),
            after_keys: Bucket::AFTER_KEYS.map(later).into(),
        };
        self.tables.applied = applied;
        job
    }
}

/// The entries of a bucket, with those that etcd has beyond our tables.
fn entries(tables: &Tables, bucket: Bucket, compacted: Option<Revision>) -> LaterEntries {
    if bucket != Bucket::Meta {
        return tables.entries(bucket);
    }
    let mut entries = Vec::from_iter(tables.entries(bucket).encode());
    // As in etcd it follows the cluster version, and does not exist before 3.6. An older member
    // would install a snapshot with a newer one, and then never start again.
    let version = tables.cluster_version.unwrap_or(Version::CLUSTER_MAX);
    if (version.major, version.minor) >= (3, 6) {
        entries.push((STORAGE_VERSION.to_vec(), version.to_string().into()));
    }
    entries.extend(compaction_entries(compacted));
    entries.sort_unstable();
    LaterEntries::Encoded(entries)
}
