//! Plans, without I/O, how the data directory of a stopped member becomes one of etcd.
//!
//! The log stays, since its format is etcd's, and gets a snapshot record at the cut of the store.
//! The state of that cut is written as a database. Once the database has its name the directory is
//! etcd's, and the store is removed. Before that, it is still ours.
//!
//! etcd 3.5 and 3.6 also need the members in a `.snap` file.

use tenet_base::disk::{DiskOp, DiskView, FilePath};
use tenet_base::sizes::LEARNERS_MAX;
use tenet_base::{Index, Revision};
use tenet_member::directory::{Layout, open_log_of};
use tenet_member::etcd_database::{KEPT_DATABASE, has_database};
use tenet_member::{BootError, SnapshotError, SnapshotFile, members_of};
use tenet_proto::raftpb::{Snapshot, SnapshotMetadata};
use tenet_state::{Config, Export, State, TableBucket, Version};
use tenet_wal::Position;

/// The name of the database until it is complete.
const DATABASE_TEMPORARY: &str = "db.tmp.tenet";

/// Why a directory cannot be turned into one of etcd.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum MigrateError {
    #[error(transparent)]
    Boot(#[from] BootError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error("this is a data directory of etcd already")]
    Etcds,
    #[error("there is no data of a member here")]
    Nothing,
    #[error(
        "the cluster has the version {found}, which etcd {target} does not accept: start the cluster, run \
         \"etcdctl downgrade enable {target}\", wait until all members have that version, and stop \
         this member again"
    )]
    ClusterVersion { found: Version, target: String },
}

/// The steps, in order.
#[derive(Debug)]
pub(crate) struct Migration {
    /// Operations on the log and the `.snap` file. They change nothing that matters to us.
    pub(crate) prepare: Vec<DiskOp>,
    /// The bytes of the database.
    pub(crate) file: SnapshotFile,
    /// Where they must be written and synced.
    pub(crate) database: FilePath,
    /// Operations that make the directory etcd's.
    pub(crate) switch: Vec<DiskOp>,
    /// The newest revision.
    pub(crate) revision: Revision,
    /// The last entry in the database.
    pub(crate) applied: Index,
}

/// Plans the migration to the etcd release `target`, of which only major and minor count.
///
/// # Errors
/// See [`MigrateError`]. Nothing is changed.
pub(crate) fn migrate(
    view: &dyn DiskView,
    target: Version,
    wal: tenet_wal::Options,
) -> Result<Migration, MigrateError> {
    let layout = Layout::new();
    let found = tenet_store::open(view, &layout.store).map_err(BootError::from)?;
    let Some(store) = found.store else {
        return Err(
            match has_database(view, &layout).map_err(BootError::from)? {
                true => MigrateError::Etcds,
                false => MigrateError::Nothing,
            },
        );
    };
    let mut log = open_log_of(view, &layout, Some(&store.manifest), wal)?;
    let config = Config {
        member: log.metadata.member,
        min_lease_ttl_s: 0,
        quota_bytes: 0,
        learners_max: LEARNERS_MAX,
    };
    let mut state = State::recover(config, view, store).map_err(BootError::from)?;
    let version = check_version(&state, target)?;

    let (applied, term) = state.applied();
    let position = Position {
        index: applied,
        term,
        conf_state: Some(state.conf_state().clone()),
    };
    log.writer.save_position(&position, &mut log.repair);
    let mut export = state.export();
    set_versions(&mut export, target, version);
    let snapshot = Snapshot {
        data: members_of(&export),
        metadata: Some(SnapshotMetadata {
            conf_state: position.conf_state,
            index: applied.get(),
            term: term.get(),
        }),
    };
    let mut prepare = log.repair;
    tenet_wal::snap::save(&layout.snap, &snapshot, &mut prepare);
    let database = layout.snap.join(DATABASE_TEMPORARY);
    Ok(Migration {
        prepare,
        file: SnapshotFile::plan(export)?,
        switch: switch(&layout, &database),
        database,
        revision: state.revision(),
        applied,
    })
}

/// The cluster version that the database gets.
///
/// A cluster of one member may be lowered here, since nobody else has to agree.
fn check_version(state: &State, target: Version) -> Result<Version, MigrateError> {
    let found = state.cluster_version().unwrap_or(target);
    if found <= target {
        return Ok(found);
    }
    match state.members().count() {
        1 => Ok(target),
        _ => Err(MigrateError::ClusterVersion {
            found,
            target: format!("{}.{}", target.major, target.minor),
        }),
    }
}

/// Sets the versions of the database and of the cluster. Before 3.6, a database has none.
fn set_versions(export: &mut Export, target: Version, cluster: Version) {
    export.cluster_version = cluster;
    let has_storage_version = (target.major, target.minor) >= (3, 6);
    let buckets = export.before_keys.iter_mut().chain(&mut export.after_keys);
    for TableBucket { name, entries } in buckets {
        entries.retain(|(key, _)| {
            has_storage_version || (*name, &key[..]) != ("meta", b"storageVersion")
        });
        for (key, value) in entries {
            match (*name, &key[..]) {
                ("meta", b"storageVersion") => *value = target.to_string().into(),
                ("cluster", b"clusterVersion") => *value = cluster.to_string().into(),
                _ => {}
            }
        }
    }
}

fn switch(layout: &Layout, database: &FilePath) -> Vec<DiskOp> {
    let remove = |path: &FilePath| DiskOp::Remove { path: path.clone() };
    let sync = |path: &FilePath| DiskOp::SyncDir { path: path.clone() };
    vec![
        DiskOp::Rename {
            from: database.clone(),
            to: layout.note.clone(),
        },
        sync(&layout.snap),
        DiskOp::RemoveDir {
            path: layout.store.clone(),
        },
        remove(&layout.snap.join(KEPT_DATABASE)),
        remove(&layout.ballast),
        remove(&layout.forced),
        remove(&layout.log_ballast),
        sync(&layout.store.parent()),
    ]
}
