//! Creates, checks and locks the data directory before a member starts.

use crate::disk::{RealDisk, Roots};
use crate::restore::RestoreError;
use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, Read};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tenet_base::disk::{DiskError, FilePath};
use tenet_member::BootError;

/// Why a member could not be started.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum StartError {
    #[error("cannot access data directory: {path}: {error}")]
    Access { path: PathBuf, error: io::Error },
    #[error("cannot write to {what} directory: {path}: {error}")]
    Write {
        what: &'static str,
        path: PathBuf,
        error: io::Error,
    },
    #[error(
        "the data directory {path} is in use by another process{}: stop it, or choose another \
         --data-dir",
        holder.as_ref().map(|pid| format!(" (pid {pid})")).unwrap_or_default()
    )]
    InUse { path: PathBuf, holder: Option<u32> },
    #[error(
        "the data directory {path} is etcd's. To take it over, {needed_bytes} bytes must be free, \
         but only {free_bytes} are: free some space, or make the database smaller with \"etcdutl defrag\". \
         Nothing was changed"
    )]
    NoSpaceForTakeover {
        path: PathBuf,
        needed_bytes: u64,
        free_bytes: u64,
    },
    #[error(
        "cannot take over the data directory {path}: {error}; {remedy}. It is still etcd's",
        remedy = error.remedy()
    )]
    NotTakenOver {
        path: PathBuf,
        error: Box<RestoreError>,
    },
    #[error(
        "{usual} has the log of the data in member/store, but --wal-dir is {given}. Nothing was \
         changed. Start without the flag, or move the files of the log there. If both have a log, \
         remove the one with the older files"
    )]
    HiddenLog { usual: PathBuf, given: PathBuf },
    #[error(transparent)]
    Boot(#[from] BootError),
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error("cannot start a thread: {0}")]
    Thread(io::Error),
}

/// Whether a member has run in a data directory. Then the flags for a new cluster are ignored.
///
/// # Errors
/// If it has data, but its log is not where the flags say.
pub fn is_initialized(data_dir: &Path, wal_dir: Option<&Path>) -> Result<bool, StartError> {
    let roots = Roots {
        data_dir: data_dir.to_owned(),
        wal_dir: wal_dir.map(Path::to_owned),
    };
    reject_hidden_log(&roots)?;
    match tenet_member::is_initialized(&RealDisk::new(roots, Arc::default(), false)) {
        // The start reports that, with etcd's text.
        Err(BootError::Disk(_) | BootError::Wal(_)) => Ok(false),
        found => Ok(found?),
    }
}

/// Rejects a `--wal-dir` while the data directory has a log of its own. If both were used, a start
/// without the flag would go back to the older one, and nothing would show the loss.
pub(crate) fn reject_hidden_log(roots: &Roots) -> Result<(), StartError> {
    let Some(given) = roots.wal_dir.clone() else {
        return Ok(());
    };
    let usual = roots.data_dir.join("member/wal");
    let identity = |dir: &Path| fs::metadata(dir).map(|dir| (dir.dev(), dir.ino())).ok();
    let is_segment = |file: fs::DirEntry| file.path().extension().is_some_and(|end| end == "wal");
    let has_log = fs::read_dir(&usual).is_ok_and(|files| files.flatten().any(is_segment));
    match has_log && identity(&usual) != identity(&given) {
        true => Err(StartError::HiddenLog { usual, given }),
        false => Ok(()),
    }
}

/// Creates the data directory if it is missing, and checks that it is writable.
///
/// # Errors
/// With etcd's texts.
pub(crate) fn prepare(roots: &Roots) -> Result<(), StartError> {
    make_private(&roots.data_dir).map_err(|error| StartError::Access {
        path: roots.data_dir.clone(),
        error,
    })?;
    touch(&roots.data_dir).map_err(|error| StartError::Write {
        what: "data",
        path: roots.data_dir.clone(),
        error,
    })
}

/// The same for the directory of `--wal-dir`.
pub(crate) fn prepare_log(roots: &Roots) -> Result<(), StartError> {
    let Some(wal_dir) = &roots.wal_dir else {
        return Ok(());
    };
    let made = make_private(wal_dir).and_then(|()| touch(wal_dir));
    made.map_err(|error| StartError::Write {
        what: "WAL",
        path: wal_dir.clone(),
        error,
    })
}

fn make_private(path: &Path) -> io::Result<()> {
    if let Ok(metadata) = fs::metadata(path) {
        if !metadata.is_dir() {
            return Err(io::Error::other("not a directory"));
        }
        let mode = metadata.permissions().mode() & 0o777;
        if mode & 0o077 != 0 {
            tracing::warn!(
                directory = %path.display(),
                mode = format!("{mode:o}"),
                "check file permission: other users can access this directory; run \"chmod 700\" on it"
            );
        }
        return Ok(());
    }
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

fn touch(dir: &Path) -> io::Result<()> {
    let probe = dir.join(".touch");
    match File::create(&probe) {
        Ok(_) => fs::remove_file(&probe),
        // Reads do not need free space, so a full disk does not keep the member from starting.
        Err(error) if error.kind() == io::ErrorKind::StorageFull => {
            tracing::warn!(directory = %dir.display(), "no disk space left");
            Ok(())
        }
        Err(error) => Err(error),
    }
}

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
                    holder: holder_of(path),
                });
            }
            Err(TryLockError::Error(error)) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(TryLockError::Error(error)) => return Err(inaccessible(error)),
        }
    }
}

/// The process that holds a lock on a file, from `/proc/locks`. Used for the error message only.
///
/// The list is consistent only within one `read`, so there is one; the rest of a longer list is
/// ignored.
fn holder_of(path: &Path) -> Option<u32> {
    let inode = fs::metadata(path).ok()?.ino();
    let mut locks = vec![0; 64 * 1024];
    let len = File::open("/proc/locks").ok()?.read(&mut locks).ok()?;
    parse_holder(&String::from_utf8_lossy(&locks[..len]), inode)
}

/// Lines are "1: FLOCK ADVISORY WRITE <pid> <major>:<minor>:<inode> 0 EOF".
fn parse_holder(locks: &str, inode: u64) -> Option<u32> {
    locks.lines().find_map(|line| {
        let mut words = line.split_whitespace().skip(1);
        let (kind, pid) = (words.next()?, words.nth(2)?);
        let place = words.next()?;
        let found = kind == "FLOCK" && place.rsplit(':').next()?.parse() == Ok(inode);
        if found { pid.parse().ok() } else { None }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn holder_is_read_from_the_kernels_list() {
        let locks = "1: POSIX  ADVISORY  WRITE 11 fd:00:99 0 EOF\n\
                     2: FLOCK  ADVISORY  WRITE 1234 fd:00:4711 0 EOF\n";
        assert_eq!(parse_holder(locks, 4711), Some(1234));
        assert_eq!(parse_holder(locks, 99), None);
    }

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

    #[test]
    fn the_error_for_an_unwritable_directory_names_it() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("file");
        fs::write(&file, "x").unwrap();
        let roots = Roots {
            data_dir: file.join("data"),
            wal_dir: None,
        };
        let text = prepare(&roots).unwrap_err().to_string();
        assert!(text.starts_with("cannot access data directory: "), "{text}");
    }
}
