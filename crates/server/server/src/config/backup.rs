//! The settings of the continuous backup and of a stand-by.

use super::flags::{backup, clustering};
use std::path::PathBuf;
use std::time::Duration;
use tenet_archive::{Location, parse_period, parse_target};
use tenet_backup::Target;
use tenet_cli::flag::Flag;
use tenet_cli::settings::Settings;

/// A shorter retention is rather a slip, such as 7s for 7d.
const RETENTION_S_MIN: i64 = 60;

/// The flags about archives.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackupFlags {
    /// `--backup-url`.
    pub url: Option<Location>,
    /// `--backup-key-file`.
    pub key_file: Option<PathBuf>,
    /// `--backup-retention`.
    pub retention: Duration,
    /// `--backup-verify-interval`.
    pub verify_interval: Option<Duration>,
    /// `--backup-restore`.
    pub restore: Option<Target>,
    /// `--standby-url`.
    pub standby_url: Option<Location>,
}

/// The value of a flag that is not empty.
fn parsed<T>(
    settings: &Settings,
    flag: &Flag,
    parse: fn(&str) -> Result<T, String>,
) -> Result<Option<T>, String> {
    let text = Some(settings.text(flag)).filter(|text| !text.is_empty());
    (text.map(parse).transpose()).map_err(|why| format!("--{}: {why}", flag.name))
}

impl BackupFlags {
    /// # Errors
    /// If a value is invalid, or flags contradict each other.
    pub(super) fn new(settings: &Settings) -> Result<BackupFlags, String> {
        let period = |flag: &Flag| {
            let seconds = parsed(settings, flag, parse_period)?;
            seconds.map_or_else(|| parse_period(flag.default), Ok)
        };
        let (retention_s, verify_s) = (
            period(&backup::RETENTION)?,
            period(&backup::VERIFY_INTERVAL)?,
        );
        let flags = BackupFlags {
            url: parsed(settings, &backup::URL, Location::parse)?,
            key_file: parsed(settings, &backup::KEY_FILE, |path| Ok(path.into()))?,
            retention: Duration::from_secs(retention_s as u64),
            verify_interval: (verify_s > 0).then(|| Duration::from_secs(verify_s as u64)),
            restore: parsed(settings, &backup::RESTORE, parse_target)?,
            standby_url: parsed(settings, &backup::STANDBY_URL, Location::parse)?,
        };
        let joins = !settings.urls(&clustering::JOIN).urls.is_empty();
        let (restores, is_standby) = (flags.restore.is_some(), flags.standby_url.is_some());
        let objections = [
            (
                retention_s < RETENTION_S_MIN,
                "--backup-retention must be at least 1m",
            ),
            (
                restores && flags.url.is_none(),
                "--backup-restore needs --backup-url",
            ),
            (
                flags.key_file.is_some() && flags.url.is_none() && !is_standby,
                "--backup-key-file needs --backup-url or --standby-url",
            ),
            (
                is_standby && (restores || joins),
                "--standby-url goes with neither --backup-restore nor --join",
            ),
        ];
        let objection = objections.into_iter().find(|(applies, _)| *applies);
        objection.map_or(Ok(flags), |(_, text)| Err(text.to_owned()))
    }
}
