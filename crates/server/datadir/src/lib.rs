//! The data directory of a member: its lock, and the ways into and out of it.
//!
//! [`DataDir`] opens it for a start, and takes it over if it is etcd's. [`RestoreTarget`] writes a
//! new one from a snapshot, and [`migrate_to_etcd`] hands one back to etcd. Each way has a plan
//! without I/O, which the simulator can crash at every step, and a part that runs the plan.
//! [`inspect()`] only reads.

mod error;
mod etcd_directory;
mod from_etcd;
mod inspect;
mod lock;
mod migration;
mod new_cluster;
mod prepare;
mod repair;
mod restore;
mod to_etcd;

pub use error::{RestoreError, StartError};
pub use etcd_directory::EtcdDirectory;
pub use inspect::{
    Check, Damage, DirectoryKind, Ids, InspectError, Inspection, KnownMember, LogState, Part,
    Replayed, Stored, inspect,
};
pub use migration::MigrateError;
pub use new_cluster::{NewCluster, NewDirectory};
pub use prepare::is_initialized;
pub use repair::RebuildError;
pub use restore::{Restore, RestoreTarget};
pub use to_etcd::{MigrateDirectoryError, MigrateTarget, Migrated, migrate_to_etcd};

use lock::DirectoryLock;
use tenet_base::disk::DiskOp;
use tenet_disk::{RealDisk, Roots};
use tenet_member::{Booted, Options, Waiter};

/// A data directory that is locked for one member until this is dropped.
#[derive(Debug)]
pub struct DataDir {
    roots: Roots,
    lock: DirectoryLock,
}

impl DataDir {
    /// Creates the directory if it is missing, and locks it.
    ///
    /// # Errors
    /// If it is in use, cannot be written, or holds an unfinished restore.
    pub fn lock(roots: Roots) -> Result<DataDir, StartError> {
        prepare::prepare(&roots)?;
        let lock = DirectoryLock::take(&roots)?;
        restore::reject_unfinished(&roots.data_dir)?;
        prepare::reject_hidden_log(&roots)?;
        Ok(DataDir { roots, lock })
    }

    /// Where its files are.
    #[must_use]
    pub fn roots(&self) -> &Roots {
        &self.roots
    }

    /// Reads the member. Nothing but a takeover changes the directory.
    ///
    /// # Errors
    /// If a part is missing or damaged.
    pub fn read<W: Waiter>(
        &self,
        disk: &mut RealDisk,
        options: &Options,
    ) -> Result<Booted<W>, StartError> {
        from_etcd::take_over(&self.roots, disk, options)?;
        Ok(tenet_member::boot(disk, options)?)
    }

    /// Runs the operations of [`Booted::prepare`], after which the member may write.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn prepare(&mut self, disk: &mut RealDisk, ops: Vec<DiskOp>) -> Result<(), StartError> {
        prepare::prepare_log(&self.roots)?;
        disk.run(ops)?;
        self.lock.take_database(&self.roots)?;
        from_etcd::remove_drafts(&self.roots);
        Ok(())
    }
}
