//! Creates the data directory of a member that is restored from a snapshot.
//!
//! The directory appears complete or not at all: everything is written under a temporary name,
//! synced, and renamed at the end. A WAL in a directory of its own (`--wal-dir`) is renamed first;
//! a start rejects it without the rest.
//!
//! A restore holds the lock of the data directory, like a member. So the next one may remove what a killed one
//! has left.

use crate::error::{RestoreError, StartError};
use crate::new_cluster::{NewCluster, NewDirectory};
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tenet_base::disk::{FilePath, Scratch};
use tenet_disk::DiskMetrics;
use tenet_disk::{LateWrites, RealDisk, Roots, ScratchFile, ignore_missing, uninterrupted};
use tenet_member::JobResult;
use tenet_state::State;

/// The temporary name of the directory.
const UNFINISHED: &str = "restore.tmp";
/// The name of the scratch file for values, which is unlinked as soon as it is open.
const UNFINISHED_VALUES: &str = "restore.values.tmp";
const MEMBER: &str = "member";

/// The directory that a new ext file system contains.
const LOST_AND_FOUND: &str = "lost+found";

/// The directories of a restored member.
#[derive(Clone, Debug)]
pub struct RestoreTarget {
    /// The data directory.
    pub data_dir: PathBuf,
    /// Where its WAL goes, if not below the data directory.
    pub wal_dir: Option<PathBuf>,
}

impl RestoreTarget {
    /// Checks that the directories are free. To be called before the snapshot is read.
    ///
    /// # Errors
    /// With etcdutl's texts.
    pub fn check(&self) -> Result<(), RestoreError> {
        let in_use = || RestoreError::DataDirInUse(self.data_dir.clone());
        match uninterrupted(|| fs::read_dir(&self.data_dir)) {
            Ok(mut entries) => {
                if !entries.all(|entry| entry.is_ok_and(|entry| entry.file_name() == UNFINISHED)) {
                    return Err(in_use());
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(_) => return Err(in_use()),
        }
        match &self.wal_dir {
            Some(dir) if !is_fresh(dir) => Err(RestoreError::WalDirExists(dir.clone())),
            _ => Ok(()),
        }
    }

    /// A scratch file for values, on the file system of the data directory. `None` if nothing can
    /// be written there.
    #[must_use]
    pub fn scratch(&self) -> Option<Box<dyn Scratch>> {
        let there = self.data_dir.ancestors().find(|place| place.is_dir());
        let path = there.unwrap_or(Path::new(".")).join(UNFINISHED_VALUES);
        let file = ScratchFile::create(&path).ok()?;
        Some(Box::new(file))
    }

    /// Writes the directory of a state that is complete already.
    ///
    /// # Errors
    /// If a directory is in use or the disk fails; then everything written is removed.
    pub fn write(&self, cluster: &NewCluster, state: &mut State) -> Result<(), RestoreError> {
        self.begin()?.finish(cluster, state)
    }

    /// Creates and locks the data directory, so that values can be written while the snapshot is read.
    ///
    /// # Errors
    /// If a directory is in use or cannot be created.
    pub fn begin(&self) -> Result<Restore<'_>, RestoreError> {
        self.check()?;
        self.begin_beside_others()
    }

    /// Like [`RestoreTarget::begin`], for a server whose data directory has no member. It may have other files,
    /// such as `lost+found` or what a repair has set aside.
    ///
    /// # Errors
    /// If the directory is in use or cannot be created.
    pub fn begin_beside_others(&self) -> Result<Restore<'_>, RestoreError> {
        let new_dirs = self.data_dir.ancestors().take_while(|dir| !dir.exists());
        let new_dirs = new_dirs.collect();
        make_private(&self.data_dir)?;
        let restore = Restore {
            target: self,
            _lock: self.lock()?,
            new_dirs,
            roots: Roots {
                data_dir: self.data_dir.join(UNFINISHED),
                wal_dir: self.wal_dir.clone(),
            },
            writes: LateWrites::default(),
        };
        let unfinished = &restore.roots.data_dir;
        ignore_missing(fs::remove_dir_all(unfinished)).map_err(at(unfinished))?;
        make_private(unfinished)?;
        Ok(restore)
    }

    fn lock(&self) -> Result<File, RestoreError> {
        let dir = File::open(&self.data_dir).map_err(at(&self.data_dir))?;
        let is_free = match uninterrupted(|| Ok(dir.try_lock()?)) {
            Ok(()) => true,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => false,
            // On a file system without locks, a killed restore looks like a running one.
            Err(_) => !self.data_dir.join(UNFINISHED).exists(),
        };
        let in_use = || RestoreError::DataDirInUse(self.data_dir.clone());
        is_free.then_some(dir).ok_or_else(in_use)
    }
}

/// A restore under way. If it is dropped unfinished, everything that it has written is removed.
#[derive(Debug)]
pub struct Restore<'a> {
    target: &'a RestoreTarget,
    /// The directories that it has created, the innermost first.
    new_dirs: Vec<&'a Path>,
    /// Where the files are until the end.
    roots: Roots,
    writes: LateWrites,
    _lock: File,
}

impl Restore<'_> {
    /// Space for the values of the state, from which [`Restore::finish`] need not copy them.
    ///
    /// # Errors
    /// If nothing can be written.
    pub fn scratch(&self) -> Result<Box<dyn Scratch>, RestoreError> {
        let file = ScratchFile::staged(&self.roots, FilePath::new(""), &self.writes);
        Ok(Box::new(file.map_err(at(&self.roots.data_dir))?))
    }

    /// Writes the rest, and gives the directory its name.
    ///
    /// # Errors
    /// If a directory is in use or the disk fails; then everything written is removed.
    pub fn finish(self, cluster: &NewCluster, state: &mut State) -> Result<(), RestoreError> {
        let wal_dir = self.target.wal_dir.as_deref();
        let log_was_there = wal_dir.is_some_and(Path::exists);
        let written = self.write(cluster, state);
        if let (Err(_), Some(wal_dir)) = (&written, wal_dir) {
            remove_log(wal_dir, log_was_there);
        }
        written
    }

    fn write(&self, cluster: &NewCluster, state: &mut State) -> Result<(), RestoreError> {
        let RestoreTarget { data_dir, wal_dir } = self.target;
        if let Some(parent) = wal_dir.as_deref().and_then(Path::parent) {
            make_private(parent)?;
        }
        let mut disk = RealDisk::new(self.roots.clone(), Arc::new(DiskMetrics::default()), true);
        let directory = cluster.directory(state, &disk);
        write_files(directory, &self.writes, &mut disk)?;
        drop(disk);
        let (from, to) = (self.roots.data_dir.join(MEMBER), data_dir.join(MEMBER));
        fs::rename(&from, &to).map_err(at(&to))?;
        sync_dir(data_dir)?;
        let parent = data_dir.parent().filter(|p| !p.as_os_str().is_empty());
        sync_dir(parent.unwrap_or(Path::new(".")))
    }
}

impl Drop for Restore<'_> {
    fn drop(&mut self) {
        // Errors are ignored: the first one is the one to report, and after a success these are not empty.
        let _ = fs::remove_dir_all(&self.roots.data_dir);
        let _ = self.new_dirs.iter().try_for_each(fs::remove_dir);
    }
}

/// Rejects the start on a data directory whose restore was killed. It would begin a cluster without any keys.
pub(crate) fn reject_unfinished(data_dir: &Path) -> Result<(), StartError> {
    if !data_dir.join(UNFINISHED).exists() || data_dir.join(MEMBER).exists() {
        return Ok(());
    }
    Err(StartError::Access {
        path: data_dir.to_owned(),
        error: io::Error::other(format!(
            "a restore into it did not finish: run it again, or remove {UNFINISHED} there to start \
             without its keys"
        )),
    })
}

/// Whether a directory is missing, or empty but for `lost+found`. etcdutl accepts only a missing
/// one, which a mount point cannot be.
fn is_fresh(dir: &Path) -> bool {
    match fs::read_dir(dir) {
        Ok(mut entries) => {
            entries.all(|entry| entry.is_ok_and(|entry| entry.file_name() == LOST_AND_FOUND))
        }
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    }
}

/// Removes the WAL of a restore that failed, and its directory unless `keep_dir`.
fn remove_log(dir: &Path, keep_dir: bool) {
    if !keep_dir {
        let _ = fs::remove_dir_all(dir);
        return;
    }
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        if entry.file_name() != LOST_AND_FOUND {
            let path = entry.path();
            let _ = fs::remove_dir_all(&path).or_else(|_| fs::remove_file(&path));
        }
    }
}

/// Runs the steps that write a data directory, whose drafts are finished by `writes`.
pub(crate) fn write_files(
    directory: NewDirectory,
    writes: &LateWrites,
    disk: &mut RealDisk,
) -> Result<(), RestoreError> {
    let NewDirectory {
        prepare,
        mut runner,
        flush,
        log,
    } = directory;
    writes.wait()?;
    disk.run(prepare)?;
    runner.start(flush, disk)?;
    loop {
        for completion in disk.take_completions() {
            match runner.completed(completion, disk)? {
                None | Some(JobResult::Scrubbed(_) | JobResult::LogScrubbed(_)) => {}
                Some(JobResult::Done { .. }) => return Ok(disk.run(log)?),
                Some(JobResult::Abandoned(why)) => return Err(why.into()),
            }
        }
    }
}

fn make_private(path: &Path) -> Result<(), RestoreError> {
    if path.as_os_str().is_empty() {
        return Ok(());
    }
    let made = DirBuilder::new().recursive(true).mode(0o700).create(path);
    made.map_err(at(path))
}

fn sync_dir(path: &Path) -> Result<(), RestoreError> {
    File::open(path)
        .and_then(|dir| dir.sync_all())
        .map_err(at(path))
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> RestoreError + use<> {
    let path = path.to_owned();
    move |error| RestoreError::Io { path, error }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;
    use std::os::unix::fs::MetadataExt as _;
    use tenet_member::Founder;
    use tenet_state::{Config, Import};

    fn target(dir: &Path) -> RestoreTarget {
        RestoreTarget {
            data_dir: dir.join("new/data"),
            wal_dir: None,
        }
    }

    /// Imports one key.
    fn imported(restore: &Restore<'_>) -> (NewCluster, State) {
        let founder = Founder {
            name: "a".to_owned(),
            peer_urls: vec!["http://localhost:2380".to_owned()],
        };
        let cluster = NewCluster::new(vec![founder], "a", "token").unwrap();
        let config = Config {
            member: cluster.identity().member,
            min_lease_ttl_s: 0,
            quota_bytes: 0,
            learners_max: 1,
        };
        let mut import =
            Import::new(config, cluster.store()).with_scratch(restore.scratch().unwrap());
        let revision = b"\0\0\0\0\0\0\0\x02_\0\0\0\0\0\0\0\0";
        let record = b"\x0a\x01k\x10\x02\x18\x02\x20\x01";
        import.entry(b"key", revision, record).unwrap();
        let state = import.finish(cluster.beginning());
        (cluster, state)
    }

    fn inodes(dir: &Path) -> Vec<u64> {
        let files = fs::read_dir(dir).unwrap();
        Vec::from_iter(files.map(|file| file.unwrap().metadata().unwrap().ino()))
    }

    #[test]
    fn the_file_that_the_import_has_written_becomes_one_of_the_store() {
        let dir = tempfile::tempdir().unwrap();
        let target = target(dir.path());
        let restore = target.begin().unwrap();
        let (cluster, mut state) = imported(&restore);
        let drafts = inodes(&target.data_dir.join(UNFINISHED));
        restore.finish(&cluster, &mut state).unwrap();
        assert!(inodes(&target.data_dir.join("member/store")).contains(&drafts[0]));
        assert_eq!(inodes(&target.data_dir).len(), 1);
    }

    #[test]
    fn a_draft_that_could_not_be_synced_ends_the_restore_and_leaves_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let target = target(dir.path());
        let restore = target.begin().unwrap();
        let error = tenet_base::disk::DiskError {
            operation: "sync",
            path: FilePath::new("pipe"),
            reason: String::new(),
            no_space: false,
            is_data_lost: false,
        };
        restore.writes.begin(move || Err(error.clone())).unwrap();
        let (cluster, mut state) = imported(&restore);
        let error = restore.finish(&cluster, &mut state).unwrap_err();
        assert!(error.to_string().starts_with("sync pipe"), "{error}");
        assert!(inodes(dir.path()).is_empty());
    }

    #[test]
    fn a_killed_restore_prevents_a_start_and_only_a_running_one_prevents_a_restore() {
        let dir = tempfile::tempdir().unwrap();
        let target = target(dir.path());
        let file = target.data_dir.join(UNFINISHED).join("0.draft");
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, "left").unwrap();
        let started = crate::DataDir::lock(Roots {
            data_dir: target.data_dir.clone(),
            wal_dir: None,
        });
        assert!(started.is_err_and(|error| error.to_string().contains("did not finish")));
        let running = target.begin().unwrap();
        assert!(!file.exists());
        fs::write(&file, "in use").unwrap();
        assert_matches!(target.begin(), Err(RestoreError::DataDirInUse(_)));
        assert!(file.exists());
        drop(running);
        assert!(inodes(&target.data_dir).is_empty());
    }
}
