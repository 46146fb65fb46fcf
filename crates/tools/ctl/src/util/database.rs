//! Opens the database of a stopped etcd, and writes it anew.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use tenet_bolt::{BoltError, Content, Db, Planner, Writer};
use tenet_cli::go::error_words;
use tenet_cli::settings::Settings;

use super::flags::TIMEOUT;
use crate::snapshot_file::SnapshotFile;

/// The time between two attempts to take the lock, as in bbolt.
const RETRY: Duration = Duration::from_millis(50);
/// Complete pages are written in pieces of this size.
const PIECE_BYTES: usize = 1024 * 1024;
const PAGE_BYTES: usize = 4096;

/// Entries of a bucket that is small enough for memory.
pub(super) type Entries = Vec<(Vec<u8>, Vec<u8>)>;

/// The database of a data directory, locked against etcd.
#[derive(Debug)]
pub(super) struct Database {
    path: PathBuf,
    _lock: File,
}

/// Whether a data directory is one of Tenet.
pub(super) fn is_ours(data_dir: &str) -> bool {
    Path::new(data_dir).join("member/store/MANIFEST").exists()
}

impl Database {
    /// Opens the database in a data directory, and waits for its lock as long as `--timeout` says.
    ///
    /// # Errors
    /// With etcdutl's texts.
    pub(super) fn open(data_dir: &str, settings: &Settings) -> Result<Database, String> {
        let path = Path::new(data_dir).join("member/snap/db");
        let shown = path.display();
        let file = File::options().read(true).write(true).open(&path);
        let file = file.map_err(|error| format!("stat {shown}: {}", error_words(&error)))?;
        let timeout = settings.duration(&TIMEOUT).to_std();
        let began = Instant::now();
        loop {
            match file.try_lock() {
                Ok(()) => break,
                Err(TryLockError::Error(error)) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(TryLockError::Error(error)) => return Err(format!("{shown}: {error}")),
                Err(TryLockError::WouldBlock) => {
                    if !timeout.is_zero() && began.elapsed() >= timeout {
                        return Err(format!(
                            "{shown}: timeout: a server uses this data directory"
                        ));
                    }
                    thread::sleep(RETRY);
                }
            }
        }
        Ok(Database { path, _lock: file })
    }

    /// Its path, as in log lines.
    pub(super) fn shown(&self) -> String {
        self.path.display().to_string()
    }

    /// The length of the file.
    pub(super) fn len_bytes(&self) -> u64 {
        fs::metadata(&self.path).map_or(0, |found| found.len())
    }

    fn read(&self) -> Result<Db<SnapshotFile>, String> {
        let path = self.shown();
        Db::open(SnapshotFile::open(&path)?).map_err(|error| self.damaged(&error))
    }

    fn damaged(&self, error: &BoltError) -> String {
        format!("{}: {error}", self.path.display())
    }

    /// The entries of the bucket `meta`.
    pub(super) fn meta(&self) -> Result<Entries, String> {
        let db = self.read()?;
        let bucket = db.bucket(b"meta").map_err(|error| error.to_string())?;
        let mut found = Entries::new();
        for entry in bucket.iter().flat_map(|bucket| db.walk(bucket)) {
            let entry = entry.map_err(|error| error.to_string())?;
            let Content::Value(value) = &entry.content else {
                return Err("invalid database".to_owned());
            };
            found.push((entry.key.to_vec(), value.to_vec()));
        }
        Ok(found)
    }

    /// Writes the database anew without its free pages, with these entries in the bucket `meta`.
    /// The new file takes the place of the old one when it is complete.
    pub(super) fn rewrite(&self, mut meta: Entries) -> Result<(), String> {
        meta.sort();
        let db = self.read()?;
        let mut planner = Planner::new();
        let put = |planner: &mut Planner, key: &[u8], value: &[u8]| {
            let added = planner.entry(key, value.len());
            added.map_err(|error| error.to_string())
        };
        each_entry(&db, |bucket, entry| match entry {
            None => {
                planner.bucket(bucket);
                let own = meta.iter().filter(|_| bucket == b"meta");
                own.clone()
                    .try_for_each(|(key, value)| put(&mut planner, key, value))
            }
            Some(_) if bucket == b"meta" => Ok(()),
            Some((key, value)) => put(&mut planner, key, value),
        })?;
        let plan = planner.finish().map_err(|error| error.to_string())?;

        let temporary = self.path.with_file_name("db.tmp.tenet");
        let written = File::create(&temporary)
            .map_err(|error| error.to_string())
            .and_then(|file| write(&db, &meta, Writer::new(plan), file))
            .and_then(|()| self.replace(&temporary).map_err(|error| error.to_string()));
        written.map_err(|error| {
            // The first error is the one to report.
            let _ = fs::remove_file(&temporary);
            format!("{}: {error}", temporary.display())
        })
    }

    fn replace(&self, new: &Path) -> io::Result<()> {
        let mode = fs::metadata(&self.path)?.permissions();
        fs::set_permissions(new, mode)?;
        fs::rename(new, &self.path)?;
        File::open(self.path.parent().unwrap_or(Path::new(".")))?.sync_all()
    }
}

fn write(
    db: &Db<SnapshotFile>,
    meta: &Entries,
    mut writer: Writer,
    mut file: File,
) -> Result<(), String> {
    let text = |error: io::Error| error.to_string();
    each_entry(db, |bucket, entry| {
        let put = |writer: &mut Writer, key: &[u8], value: &[u8]| {
            writer.entry(key, value).map_err(|error| error.to_string())
        };
        match entry {
            None => {
                writer.bucket(bucket).map_err(|error| error.to_string())?;
                if bucket == b"meta" {
                    for (key, value) in meta {
                        put(&mut writer, key, value)?;
                    }
                }
            }
            Some(_) if bucket == b"meta" => {}
            Some((key, value)) => put(&mut writer, key, value)?,
        }
        if writer.ready_bytes() >= PIECE_BYTES {
            file.write_all(&writer.take(PAGE_BYTES)).map_err(text)?;
        }
        Ok(())
    })?;
    let rest = writer.finish().map_err(|error| error.to_string())?;
    file.write_all(&rest).map_err(text)?;
    file.sync_all().map_err(text)
}

/// Calls `see` for each bucket with `None`, and then for each of its entries.
fn each_entry(
    db: &Db<SnapshotFile>,
    mut see: impl FnMut(&[u8], Option<(&[u8], &[u8])>) -> Result<(), String>,
) -> Result<(), String> {
    for bucket in db.walk(&db.root()) {
        let bucket = bucket.map_err(|error| error.to_string())?;
        let Content::Bucket(entries) = &bucket.content else {
            return Err("invalid database".to_owned());
        };
        see(&bucket.key, None)?;
        for entry in db.walk(entries) {
            let entry = entry.map_err(|error| error.to_string())?;
            let Content::Value(value) = &entry.content else {
                return Err("invalid database".to_owned());
            };
            see(&bucket.key, Some((&entry.key, value)))?;
        }
    }
    Ok(())
}
