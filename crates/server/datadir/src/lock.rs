//! Keeps other members, etcd and etcdutl out of a data directory that is in use.

use crate::error::StartError;
use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use tenet_base::disk::FilePath;
use tenet_disk::{Roots, lock_holder};

/// The locks of a running member, held until dropped.
///
/// One is on the data directory, so that only one member runs in it. The other is on the path of
/// etcd's database, as bbolt takes it, so that etcd and etcdutl do not run on this directory. Closing
/// a file releases its lock, and unlike an unlock that cannot be interrupted.
#[derive(Debug)]
pub(crate) struct DirectoryLock {
    _directory: File,
    database: Option<File>,
}

impl DirectoryLock {
    /// Locks the directory, which must exist, and the path of etcd's database if it exists.
    ///
    /// # Errors
    /// If another process holds one.
    pub(crate) fn take(roots: &Roots) -> Result<Self, StartError> {
        let directory = File::open(&roots.data_dir);
        let directory = lock_exclusively(roots, &roots.data_dir, directory)?;
        let mut lock = DirectoryLock {
            _directory: directory,
            database: None,
        };
        if database_of(roots).exists() {
            lock.take_database(roots)?;
        }
        Ok(lock)
    }

    /// Locks the path of etcd's database, which must exist. A lock on the file that was there
    /// before is released.
    ///
    /// # Errors
    /// If another process holds it.
    pub(crate) fn take_database(&mut self, roots: &Roots) -> Result<(), StartError> {
        self.database = None;
        let path = database_of(roots);
        let file = OpenOptions::new().read(true).write(true).open(&path);
        self.database = Some(lock_exclusively(roots, &path, file)?);
        Ok(())
    }
}

fn database_of(roots: &Roots) -> PathBuf {
    roots.locate(&FilePath::new("member/snap/db"))
}

fn lock_exclusively(
    roots: &Roots,
    path: &Path,
    file: io::Result<File>,
) -> Result<File, StartError> {
    let inaccessible = |error| StartError::Access {
        path: path.to_owned(),
        error,
    };
    let file = file.map_err(inaccessible)?;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::WouldBlock) => {
                return Err(StartError::InUse {
                    path: roots.data_dir.clone(),
                    holder: lock_holder(path),
                });
            }
            Err(TryLockError::Error(error)) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(TryLockError::Error(error)) => return Err(inaccessible(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;
    use std::fs;

    #[test]
    fn a_directory_has_one_member_at_a_time() {
        let dir = tempfile::tempdir().unwrap();
        let roots = Roots {
            data_dir: dir.path().to_owned(),
            wal_dir: None,
        };
        let held = DirectoryLock::take(&roots).unwrap();
        let refused = DirectoryLock::take(&roots).unwrap_err().to_string();
        let own = format!("in use by another process (pid {})", std::process::id());
        assert!(refused.contains(&own), "{refused}");
        drop(held);
        DirectoryLock::take(&roots).unwrap();
    }

    #[test]
    fn a_database_that_etcd_holds_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let roots = Roots {
            data_dir: dir.path().to_owned(),
            wal_dir: None,
        };
        fs::create_dir_all(dir.path().join("member/snap")).unwrap();
        fs::write(database_of(&roots), "x").unwrap();
        let etcd = File::open(database_of(&roots)).unwrap();
        etcd.try_lock().unwrap();
        assert_matches!(DirectoryLock::take(&roots), Err(StartError::InUse { .. }));
    }
}
