//! Creates and checks the directories of a member before it starts.

use crate::error::StartError;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;
use tenet_disk::{RealDisk, Roots};
use tenet_member::BootError;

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

#[cfg(test)]
mod tests {
    use super::*;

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
