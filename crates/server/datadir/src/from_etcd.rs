//! Takes over the data directory of etcd at the first start on it.
//!
//! What is read and written is in [`EtcdDirectory`]. This module has the files, checks
//! the free space, and logs the progress.

use crate::error::{RestoreError, StartError};
use crate::etcd_directory::EtcdDirectory;
use crate::restore::write_files;
use bytes::Bytes;
use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::time::{Duration, Instant};
use tenet_base::disk::{DiskOp, DiskView as _, FilePath};
use tenet_bolt::{Source, SourceError};
use tenet_disk::{LateWrites, RealDisk, Roots, ScratchFile};
use tenet_member::{BootError, Options};

/// The time between two messages about the progress.
const PROGRESS: Duration = Duration::from_secs(1);
/// Holds the values until the store takes them.
const DRAFTS_DIR: &str = "member/takeover.tmp";

/// Takes over the data directory if it is etcd's.
///
/// # Errors
/// If that is not possible. Then the directory is still etcd's.
pub(crate) fn take_over(
    roots: &Roots,
    disk: &mut RealDisk,
    options: &Options,
) -> Result<(), StartError> {
    let Some(directory) = EtcdDirectory::find(disk, options)? else {
        return Ok(());
    };
    remove_drafts(roots);
    let taken = write_store(&directory, roots, disk, options);
    remove_drafts(roots);
    taken
}

/// Removes the drafts of a takeover, also of one that was killed. They only take space, so an error is
/// harmless.
pub(crate) fn remove_drafts(roots: &Roots) {
    let _ = fs::remove_dir_all(roots.data_dir.join(DRAFTS_DIR));
}

fn write_store(
    directory: &EtcdDirectory,
    roots: &Roots,
    disk: &mut RealDisk,
    options: &Options,
) -> Result<(), StartError> {
    let began = Instant::now();
    let path = roots.locate(&directory.database);
    tracing::info!(
        database = %path.display(),
        "database-bytes" = directory.database_bytes,
        "local-member-id" = %directory.identity.member,
        "cluster-id" = %directory.identity.cluster,
        "taking over the data directory of etcd"
    );
    check_space(roots, disk, directory)?;
    let source = Database::open(&path, began).map_err(|error| StartError::Access {
        path: path.clone(),
        error,
    })?;
    let writes = LateWrites::default();
    let scratch = scratch(roots, disk, &writes).map_err(|error| not_taken(roots, error))?;
    let state = directory.state(source, options, Box::new(scratch));
    let mut state = state.map_err(|error| match error {
        BootError::Disk(error) => not_taken(roots, error.into()),
        error => error.into(),
    })?;
    let revision = state.revision();
    tracing::info!(revision = revision.get(), "writing the store");
    let written = write_files(directory.takeover(&mut state, options), &writes, disk);
    if let Err(error) = written {
        // The first error is the one to report.
        let _ = disk.run(vec![DiskOp::RemoveDir {
            path: tenet_member::store_dir(),
        }]);
        return Err(not_taken(roots, error));
    }
    tracing::info!(
        revision = revision.get(),
        "applied-index" = directory.applied.get(),
        took = ?began.elapsed(),
        "took over the data directory of etcd; its database stays in member/snap/db.etcd until you \
         remove it"
    );
    Ok(())
}

fn scratch(
    roots: &Roots,
    disk: &mut RealDisk,
    writes: &LateWrites,
) -> Result<ScratchFile, RestoreError> {
    let drafts = FilePath::new(DRAFTS_DIR);
    let path = roots.locate(&drafts);
    disk.run(vec![DiskOp::CreateDir {
        path: drafts.clone(),
    }])?;
    ScratchFile::staged(roots, drafts, writes).map_err(|error| RestoreError::Io { path, error })
}

fn check_space(
    roots: &Roots,
    disk: &RealDisk,
    directory: &EtcdDirectory,
) -> Result<(), StartError> {
    // The values take less than the database. Index and tables repeat the keys.
    let needed_bytes = directory.database_bytes + directory.database_bytes / 4;
    let free_bytes = disk.space(&directory.database)?.free_bytes;
    if free_bytes >= needed_bytes {
        return Ok(());
    }
    Err(StartError::NoSpaceForTakeover {
        path: roots.data_dir.clone(),
        needed_bytes,
        free_bytes,
    })
}

fn not_taken(roots: &Roots, error: RestoreError) -> StartError {
    StartError::NotTakenOver {
        path: roots.data_dir.clone(),
        error: Box::new(error),
    }
}

/// etcd's database, which logs how much of it was read.
struct Database {
    file: File,
    len_bytes: u64,
    read_bytes: Cell<u64>,
    told: Cell<Instant>,
}

impl Database {
    fn open(path: &std::path::Path, began: Instant) -> io::Result<Self> {
        let file = File::open(path)?;
        Ok(Database {
            len_bytes: file.metadata()?.len(),
            file,
            read_bytes: Cell::new(0),
            told: Cell::new(began),
        })
    }

    /// An estimate: free pages are skipped, and some are read again with their overflow.
    fn log_progress(&self) {
        if self.told.get().elapsed() < PROGRESS {
            return;
        }
        self.told.set(Instant::now());
        let percent = (self.read_bytes.get() * 100 / self.len_bytes.max(1)).min(99);
        tracing::info!(
            done = format!("{percent} %"),
            "reading the database of etcd"
        );
    }
}

impl Source for Database {
    fn len_bytes(&self) -> u64 {
        self.len_bytes
    }

    fn read_at(&self, offset: u64, len: usize) -> Result<Bytes, SourceError> {
        let mut bytes = vec![0; len];
        let read = self.file.read_exact_at(&mut bytes, offset);
        read.map_err(|error| SourceError(error.to_string()))?;
        self.read_bytes.set(self.read_bytes.get() + len as u64);
        self.log_progress();
        Ok(bytes.into())
    }
}
