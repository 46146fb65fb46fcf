//! Exports the whole state as etcd's buckets, for a snapshot that both etcd and Tenet can restore.

use crate::members::Member;
use crate::state::State;
use crate::tables::{Bucket, Entries, STORAGE_VERSION, Tables, compaction_entries};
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

impl State {
    /// Publishes the state and exports it.
    pub fn export(&mut self) -> Export {
        self.publish();
        let applied = self.tables.applied;
        if planted(Incident::SnapshotAhead) {
            self.tables.applied = applied.next();
        }
        let compacted = self.mvcc.compact_revision();
        let buckets = |buckets: &[Bucket]| {
            let bucket = |bucket: &Bucket| TableBucket {
                name: bucket.name(),
                entries: entries(&self.tables, *bucket, compacted),
            };
            buckets.iter().map(bucket).collect()
        };
        let export = Export {
            before_keys: buckets(&Bucket::BEFORE_KEYS),
            keys: self.mvcc.views().load(),
            after_keys: buckets(&Bucket::AFTER_KEYS),
            applied: self.applied(),
            conf_state: self.tables.conf_state.clone(),
            members: self.members().cloned().collect(),
            cluster_version: self.cluster_version().unwrap_or(Version::LOWEST),
        };
        self.tables.applied = applied;
        export
    }
}

/// The entries of a bucket, with those that etcd has beyond our tables.
fn entries(tables: &Tables, bucket: Bucket, compacted: Option<Revision>) -> Entries {
    let mut entries = tables.entries(bucket);
    if bucket == Bucket::Meta {
        // As in etcd it follows the cluster version, and does not exist before 3.6. An older member
        // would install a snapshot with a newer one, and then never start again.
        let version = tables.cluster_version.unwrap_or(Version::CLUSTER_MAX);
        if (version.major, version.minor) >= (3, 6) {
            entries.push((STORAGE_VERSION.to_vec(), version.to_string().into()));
        }
        entries.extend(compaction_entries(compacted));
        entries.sort_unstable();
    }
    entries
}
