//! `snapshot save`: saves a snapshot of one member to a file.
//!
//! The file gets its final name only when it is complete, durable, and matches the SHA-256 that the
//! member sent after it. etcdctl only checks the length.

use rustix::fs::{Advice, fadvise};
use std::fs::{self, File, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path as FilePath;
use std::time::{Duration, Instant};

use ring::digest::{Context, SHA256};
use tenet_base::limits::{SNAPSHOT_SAVE_STEP_BYTES, STORE_UNSYNCED_BYTES_MAX};
use tenet_cli::go::GoDuration;
use tenet_cli::log::{Entry, Level};
use tenet_cli::print::size::bytes_si;
use tenet_client::Client;

use super::{print_line, restore_keys};
use crate::failure::{Exit, Failure, error_text};
use crate::flags::COMMAND_TIMEOUT;
use crate::invocation::{Invocation, Session, log};
use crate::snapshot_file::{SUM_BYTES, digits, go_error, has_sum};
use crate::tree::{Command, Run, Section};

pub(super) static COMMAND: Command = Command {
    commands: &[&SAVE, &restore_keys::COMMAND],
    run: Run::Help,
    ..Command::new(
        "snapshot",
        "<subcommand>",
        "Saves snapshots, and restores keys from them",
        Some(Section::Maintenance),
    )
};

static SAVE: Command = Command {
    run: Run::Now(save),
    ..Command::below(
        "save",
        "<filename>",
        "Saves a snapshot of a member to a file",
    )
};

fn save(invocation: &mut Invocation) -> Result<(), Failure> {
    let args = invocation.text_args();
    let [path] = &args[..] else {
        let text = "snapshot save expects one argument <filename>";
        return Err(Failure::new(Exit::BadArgs, text));
    };
    let session = invocation.session()?;
    if session.config.endpoints.len() != 1 {
        let endpoints = session.config.endpoints.join(" ");
        let text =
            format!("snapshot must be requested to one selected node, not multiple [{endpoints}]");
        return Err(interrupted(text));
    }
    let mut client = session.client().map_err(|failure| Failure {
        exit: Exit::Interrupted,
        ..failure
    })?;
    // Without the flag there is no time limit for a snapshot.
    if invocation.settings.get(&COMMAND_TIMEOUT).is_given() {
        client = client.with_deadline(invocation.deadline());
    }
    let part = format!("{path}.part");
    let saved = fetch(&session, &client, &part).and_then(|version| {
        fs::rename(&part, path).map_err(|error| {
            let error = go_error("rename", &part, &error);
            interrupted(format!("could not rename {part} to {path} ({error})"))
        })?;
        sync_parent(path);
        Ok(version)
    });
    if saved.is_err() {
        let _ = fs::remove_file(&part);
    }
    let version = saved?;
    log(&Entry::new(Level::Info, "saved").with("path", path.as_str()));
    print_line(&format!("Snapshot saved at {path}"))?;
    match version.is_empty() {
        true => Ok(()),
        false => print_line(&format!("Server version {version}")),
    }
}

/// Writes a snapshot to the file `part`, and returns the version of the member.
fn fetch(session: &Session, client: &Client, part: &str) -> Result<String, Failure> {
    let file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(part);
    let file = file.map_err(|error| {
        let error = go_error("open", part, &error);
        interrupted(format!("could not open {part} ({error})"))
    })?;
    log(&Entry::new(Level::Info, "created temporary db file").with("path", part));
    let began = Instant::now();
    let endpoint = session.config.endpoints[0].as_str();
    let mut fetched = Fetched::new(file);
    session.wait(async {
        let mut snapshot = client
            .snapshot()
            .await
            .map_err(|error| interrupted(error_text(&error)))?;
        log(&Entry::new(Level::Info, "fetching snapshot").with("endpoint", endpoint));
        loop {
            match snapshot.next().await {
                Ok(Some(message)) => {
                    fetched.version = message.version;
                    fetched.take(&message.blob).map_err(not_written)?;
                }
                Ok(None) => return Ok(()),
                Err(error) => return Err(not_written(error_text(&error))),
            }
        }
    })?;
    fetched.finish().map(|(bytes, version)| {
        let took = i64::try_from(began.elapsed().as_nanos()).unwrap_or(i64::MAX);
        log(&Entry::new(Level::Info, "fetched snapshot")
            .with("endpoint", endpoint)
            .with("size", bytes_si(bytes))
            .with("took", GoDuration(took).to_string())
            .with("etcd-version", version.as_str()));
        version
    })
}

/// A snapshot that is being received.
struct Fetched {
    file: File,
    bytes: u64,
    synced_bytes: u64,
    fastest_sync: Duration,
    sum: Context,
    /// The last bytes, which may be the checksum.
    tail: Vec<u8>,
    version: String,
}

impl Fetched {
    fn new(file: File) -> Fetched {
        Fetched {
            file,
            bytes: 0,
            synced_bytes: 0,
            fastest_sync: Duration::MAX,
            sum: Context::new(&SHA256),
            tail: Vec::new(),
            version: String::new(),
        }
    }

    fn take(&mut self, blob: &[u8]) -> Result<(), String> {
        self.bytes += blob.len() as u64;
        self.tail.extend_from_slice(blob);
        let summed = self.tail.len().saturating_sub(SUM_BYTES);
        self.sum.update(&self.tail[..summed]);
        self.tail.drain(..summed);
        self.write(blob).map_err(|error| error.to_string())
    }

    /// Writes and syncs in small steps. A backup often shares a disk with a member, whose log would
    /// wait for one sync of the whole file.
    fn write(&mut self, blob: &[u8]) -> std::io::Result<()> {
        self.file.write_all(blob)?;
        if self.bytes - self.synced_bytes >= step_bytes(self.fastest_sync) {
            let began = Instant::now();
            self.file.sync_data()?;
            self.fastest_sync = self.fastest_sync.min(began.elapsed());
            // A backup must not push the member's values out of the page cache. An error is harmless.
            let _ = fadvise(&self.file, 0, None, Advice::DontNeed);
            self.synced_bytes = self.bytes;
        }
        Ok(())
    }

    /// Verifies and syncs the snapshot, and returns its length and version.
    fn finish(self) -> Result<(u64, String), Failure> {
        let bytes = self.bytes;
        if !has_sum(bytes) {
            let text = format!("sha256 checksum not found [bytes: {bytes}]");
            return Err(interrupted(text));
        }
        let found = self.sum.finish();
        if found.as_ref() != &self.tail[..] {
            return Err(interrupted(format!(
                "the snapshot was corrupted in transit, save it again: expected sha256 {}, got {}",
                digits(&self.tail),
                digits(found.as_ref())
            )));
        }
        self.file
            .sync_all()
            .map_err(|error| interrupted(format!("could not fsync snapshot: {error}")))?;
        Ok((bytes, self.version))
    }
}

/// The bytes between two syncs. The log of a member waits behind them, so they are few, unless every
/// sync is so slow that small steps would hold up the backup.
fn step_bytes(fastest_sync: Duration) -> u64 {
    let most = STORE_UNSYNCED_BYTES_MAX / SNAPSHOT_SAVE_STEP_BYTES;
    fastest_sync.as_millis().clamp(1, most.into()) as u64 * SNAPSHOT_SAVE_STEP_BYTES
}

/// Makes the new name durable. Errors are ignored, as some file systems cannot sync directories.
fn sync_parent(path: &str) {
    let parent = FilePath::new(path).parent();
    let parent = parent.filter(|parent| !parent.as_os_str().is_empty());
    if let Ok(dir) = File::open(parent.unwrap_or(FilePath::new("."))) {
        let _ = dir.sync_all();
    }
}

fn not_written(reason: impl std::fmt::Display) -> Failure {
    interrupted(format!("could not write snapshot: {reason}"))
}

fn interrupted(text: impl Into<String>) -> Failure {
    Failure::new(Exit::Interrupted, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_shrink_on_a_fast_disk_and_stay_large_where_each_sync_is_slow() {
        // A sync takes a fixed time, and 1 ms for each MB.
        let settled_kib = |fixed_us: u64| {
            let sync = |before, _| Duration::from_micros(fixed_us + step_bytes(before) / 1_000);
            step_bytes((0..5).fold(Duration::MAX, sync)) / 1024
        };
        assert_eq!([100, 2_000, 20_000].map(settled_kib), [512, 2_048, 4_096]);
    }
}
