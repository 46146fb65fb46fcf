//! The folder of a cluster on the disk.
//!
//! Each file appears whole, by a rename, since a member may be running from the folder. Only the
//! owner can read folders and files.

use crate::cluster::Cluster;
use crate::error::InitError;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// The file with the keys of the authorities.
pub(crate) const CLUSTER_FILE: &str = "authority.json";

/// A file to write.
#[derive(Debug)]
pub(crate) struct NewFile {
    /// Relative to the folder.
    pub(crate) path: String,
    pub(crate) text: String,
    /// Whether the operator may have edited it, so that an existing one stays.
    pub(crate) is_editable: bool,
}

/// A folder that is locked against other runs.
#[derive(Debug)]
pub(crate) struct Folder {
    path: PathBuf,
    _lock: File,
}

impl Folder {
    /// Creates the folder, or takes an empty one.
    pub(crate) fn create(path: &Path) -> Result<Folder, InitError> {
        create_dir(path).map_err(failed(path))?;
        let folder = Folder::lock(path)?;
        if path.join(CLUSTER_FILE).exists() {
            Err(InitError::Exists(path.to_owned()))
        } else if fs::read_dir(path).map_err(failed(path))?.next().is_some() {
            Err(InitError::NotEmpty(path.to_owned()))
        } else {
            Ok(folder)
        }
    }

    /// Opens the folder of an earlier run.
    pub(crate) fn open(path: &Path) -> Result<Folder, InitError> {
        let file = path.join(CLUSTER_FILE);
        match file.try_exists().map_err(failed(&file))? {
            true => Folder::lock(path),
            false => Err(InitError::NoCluster(file)),
        }
    }

    fn lock(path: &Path) -> Result<Folder, InitError> {
        let lock = File::open(path).map_err(failed(path))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => InitError::Busy(path.to_owned()),
            TryLockError::Error(error) => failed(path)(error),
        })?;
        let path = std::path::absolute(path).map_err(failed(path))?;
        Ok(Folder { path, _lock: lock })
    }

    pub(crate) fn absolute(&self) -> &Path {
        &self.path
    }

    pub(crate) fn read_cluster(&self) -> Result<Cluster, InitError> {
        let path = self.path.join(CLUSTER_FILE);
        let bytes = fs::read(&path).map_err(failed(&path))?;
        // Editors on Windows add a byte order mark.
        let json = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&bytes);
        serde_json::from_slice(json).map_err(|error| InitError::Unreadable { path, error })
    }

    /// Checks that a new member or user would not take over the files of an earlier one.
    pub(crate) fn check_free(&self, name: &str) -> Result<(), InitError> {
        let path = self.path.join(name);
        match path.exists() {
            true => Err(InitError::Taken(path)),
            false => Ok(()),
        }
    }

    pub(crate) fn write_cluster(&self, cluster: &Cluster) -> Result<(), InitError> {
        let json = serde_json::to_string_pretty(cluster).expect("it has only text and numbers");
        self.write(&NewFile {
            path: CLUSTER_FILE.to_owned(),
            text: json + "\n",
            is_editable: false,
        })
    }

    pub(crate) fn write(&self, file: &NewFile) -> Result<(), InitError> {
        let path = self.path.join(&file.path);
        let is_same = || fs::read(&path).is_ok_and(|known| known == file.text.as_bytes());
        if (file.is_editable && path.exists()) || is_same() {
            return Ok(());
        }
        replace(&path, &file.text).map_err(failed(&path))
    }
}

fn replace(path: &Path, text: &str) -> io::Result<()> {
    let dir = path.parent().expect("it is in the folder");
    create_dir(dir)?;
    let mut file = NamedTempFile::new_in(dir)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    File::open(dir)?.sync_all()
}

fn create_dir(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

fn failed(path: &Path) -> impl Fn(io::Error) -> InitError {
    move |error| InitError::File {
        path: path.to_owned(),
        error,
    }
}
