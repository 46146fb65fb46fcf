//! The archive of this member: it writes one, restores one, reads one for the console, or follows one.
//!
//! The decisions are in `tenet-backup`. These modules give them threads, a clock and the running member.

mod metrics;
mod past;
mod restoring;
mod shipping;
mod source;
mod standby;

pub(crate) use metrics::collect;
pub use restoring::Restoring;
pub(crate) use shipping::Backup;
pub(crate) use standby::Following;
pub use standby::open_standby;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tenet_archive::Location;
use tenet_backup::Archive;

/// An archive that a flag names.
#[derive(Clone, Debug)]
pub struct NamedArchive {
    location: Location,
    key_file: Option<PathBuf>,
    archive: Arc<Archive>,
}

impl NamedArchive {
    /// Reads the keys and the credentials, without a request to the archive.
    ///
    /// # Errors
    /// If they are missing or invalid.
    pub fn open(location: &Location, key_file: Option<PathBuf>) -> Result<NamedArchive, String> {
        Ok(NamedArchive {
            archive: Arc::new(tenet_archive::open(location, key_file.as_deref())?),
            location: location.clone(),
            key_file,
        })
    }

    /// Reads the key file again, so that keys change without a restart.
    fn reload_keys(&self) -> Result<(), String> {
        let Some(keys) = self
            .key_file
            .as_deref()
            .map(tenet_archive::read_keys)
            .transpose()?
        else {
            return Ok(());
        };
        if !keys.ids().eq(self.archive.keys().ids()) {
            let ids = Vec::from_iter(keys.ids().map(|id| id.to_string()));
            tracing::info!(keys = ids.join(","), "reloaded the keys of the archive");
            self.archive.set_keys(keys);
        }
        Ok(())
    }
}

/// The settings of the backup, from flags.
#[derive(Clone, Debug)]
pub struct BackupSettings {
    /// `--backup-url`.
    pub archive: NamedArchive,
    /// `--backup-retention`.
    pub retention: Duration,
    /// `--backup-verify-interval`.
    pub verify_interval: Option<Duration>,
}

/// Logs when a recurring task begins to fail and when it works again, and once a minute in between.
#[derive(Debug)]
struct Trouble {
    task: &'static str,
    told: Option<std::time::Instant>,
}

impl Trouble {
    const REPEATED: Duration = Duration::from_secs(60);

    fn of(task: &'static str) -> Trouble {
        Trouble { task, told: None }
    }

    fn note<T, E: std::fmt::Display>(&mut self, result: &Result<T, E>) {
        let task = self.task;
        match result {
            Ok(_) if self.told.take().is_some() => tracing::info!("able to {task} again"),
            Err(error)
                if self
                    .told
                    .is_none_or(|told| told.elapsed() >= Trouble::REPEATED) =>
            {
                tracing::error!(%error, "failed to {task}; trying again");
                self.told = Some(std::time::Instant::now());
            }
            _ => {}
        }
    }
}
