//! Turns the data directory of a stopped member into one of etcd, on the real file system.

use crate::error::StartError;
use crate::lock::DirectoryLock;
use crate::migration::{MigrateError, Migration, migrate};
use std::path::PathBuf;
use std::sync::Arc;
use tenet_base::disk::{DiskError, DiskOp, FilePath};
use tenet_base::{Index, Revision};
use tenet_disk::DiskMetrics;
use tenet_disk::{RealDisk, Roots};
use tenet_member::SnapshotFile;
use tenet_state::Version;

/// The directories of the member, and the release of etcd that is to use them.
#[derive(Clone, Debug)]
pub struct MigrateTarget {
    /// The data directory.
    pub data_dir: PathBuf,
    /// Its WAL, if that is not below the data directory.
    pub wal_dir: Option<PathBuf>,
    /// The release of etcd.
    pub version: Version,
}

/// What etcd finds in the directory.
#[derive(Clone, Copy, Debug)]
pub struct Migrated {
    /// The newest revision in the database. The log may have more.
    pub revision: Revision,
    /// The last entry in the database.
    pub applied: Index,
}

/// Why a directory was not migrated. It still is one of Tenet.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum MigrateDirectoryError {
    #[error(transparent)]
    Start(#[from] StartError),
    #[error(transparent)]
    Migrate(#[from] MigrateError),
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// Turns a data directory into one of etcd.
///
/// # Errors
/// See [`MigrateDirectoryError`].
pub fn migrate_to_etcd(target: &MigrateTarget) -> Result<Migrated, MigrateDirectoryError> {
    let roots = Roots {
        data_dir: target.data_dir.clone(),
        wal_dir: target.wal_dir.clone(),
    };
    let _lock = DirectoryLock::take(&roots)?;
    let mut disk = RealDisk::new(roots, Arc::new(DiskMetrics::default()), true);
    let Migration {
        prepare,
        file,
        database,
        switch,
        revision,
        applied,
    } = migrate(&disk, target.version, tenet_wal::Options::default())?;
    disk.run(prepare)?;
    if let Err(error) = write(file, &database, &mut disk) {
        // The first error is the one to report.
        let _ = disk.run(vec![DiskOp::Remove { path: database }]);
        return Err(error);
    }
    disk.run(switch)?;
    Ok(Migrated { revision, applied })
}

fn write(
    file: SnapshotFile,
    path: &FilePath,
    disk: &mut RealDisk,
) -> Result<(), MigrateDirectoryError> {
    disk.run(vec![DiskOp::Create {
        path: path.clone(),
        reserve_bytes: 0,
    }])?;
    let mut offset = 0;
    for piece in file {
        let data = piece.map_err(MigrateError::from)?;
        let len_bytes = data.len() as u64;
        let path = path.clone();
        disk.run(vec![DiskOp::Write { path, offset, data }])?;
        offset += len_bytes;
    }
    let path = path.clone();
    disk.run(vec![
        DiskOp::SyncData { path: path.clone() },
        DiskOp::Close { path },
    ])?;
    Ok(())
}
