//! `snapshot save`: saves a snapshot of one member to a file or a pipe.
//!
//! The file gets its final name only when it is complete, durable, and matches the SHA-256 that the
//! member sent after it. etcdctl only checks the length. A pipe or a device is never replaced, but
//! written; then only the exit code tells whether the snapshot is whole.

use bytes::Bytes;
use rustix::fs::{Advice, fadvise};
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, IsTerminal as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::Path as FilePath;
use std::time::{Duration, Instant};
use tenet_base::sizes::STORE_UNSYNCED_BYTES_MAX;

use aws_lc_rs::digest::{Context, SHA256};
use tenet_cli::go::GoDuration;
use tenet_cli::log::{Entry, Level};
use tenet_cli::print::size::bytes_si;
use tenet_client::Client;
use tenet_proto::etcdserverpb::MemberListRequest;
use tokio::sync::mpsc;

use super::get::is_serializable;
use super::{print_line, restore_keys};
use crate::failure::{Exit, Failure, error_text};
use crate::flags::{COMMAND_TIMEOUT, CONSISTENCY};
use crate::invocation::{Invocation, Session, log};
use crate::snapshot_file::{SUM_BYTES, digits, go_error, has_sum};
use crate::tree::{Command, Run, Section};

/// Bytes of a saved snapshot that are written at once.
const SNAPSHOT_SAVE_STEP_BYTES: u64 = 512 * 1024;
/// Messages of a saved snapshot that wait to be written.
const SNAPSHOT_SAVE_BLOBS_MAX: usize = 16;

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
    long: "The file may be /dev/stdout or a named pipe. Nothing else is printed then, and the exit\n\
           code tells whether the snapshot is whole.\n\
           A member that a quorum does not confirm may have an old state, and is refused.\n\
           --consistency=s saves what it has.",
    flags: &[&CONSISTENCY],
    run: Run::Now(save),
    ..Command::below(
        "save",
        "<filename>",
        "Saves a snapshot of a member to a file",
    )
};

/// How long a member may take to report its status.
const PATIENCE: Duration = Duration::from_secs(1);

fn save(invocation: &mut Invocation) -> Result<(), Failure> {
    let args = invocation.text_args();
    let [path] = &args[..] else {
        let text = "snapshot save expects one argument <filename>";
        return Err(Failure::new(Exit::BadArgs, text));
    };
    let consistency = invocation.settings.text(&CONSISTENCY);
    let serializable = is_serializable(consistency, consistency)?;
    let session = invocation.session()?;
    if session.config.endpoints.len() != 1 {
        let endpoints = session.config.endpoints.join(" ");
        let text =
            format!("snapshot must be requested to one selected node, not multiple [{endpoints}]");
        return Err(interrupted(text));
    }
    // Before the deadline starts, since a named pipe waits for its reader.
    let pipe = open_pipe(path).map_err(|error| not_opened(path, &error))?;
    if pipe.as_ref().is_some_and(File::is_terminal) {
        let text = format!("{path} is a terminal: redirect the snapshot to a pipe or a file");
        return Err(Failure::new(Exit::BadArgs, text));
    }
    let mut client = session.client().map_err(|failure| Failure {
        exit: Exit::Interrupted,
        ..failure
    })?;
    if !serializable {
        confirm_current(
            &session,
            &client.clone().with_deadline(invocation.deadline()),
        )?;
    }
    // Without the flag there is no time limit for a snapshot.
    if invocation.settings.get(&COMMAND_TIMEOUT).is_given() {
        client = client.with_deadline(invocation.deadline());
    }
    match pipe {
        // Log lines would end up within the snapshot after `2>&1`.
        Some(mut pipe) => fetch(&session, &client, || {}, |blob| pipe.write_all(blob)).map(drop),
        None => save_file(&session, &client, path),
    }
}

/// Makes a linearizable read, after which the member has applied every acknowledged write.
fn confirm_current(session: &Session, client: &Client) -> Result<(), Failure> {
    let read = client.member_list(MemberListRequest { linearizable: true });
    let Err(error) = session.wait(read) else {
        return Ok(());
    };
    let mut text = error_text(&error);
    // Another request shows whether the member is there at all, and accepts this client.
    if session
        .wait(client.clone().with_timeout(PATIENCE).status())
        .is_ok()
    {
        text = format!(
            "the member cannot confirm that it has the newest state ({text}): it may be cut off, or be \
             a learner. Ask another member, or save what this one has with --consistency=s"
        );
    }
    Err(interrupted(text))
}

/// Opens `path` if it stands for standard output, a named pipe or a character device.
fn open_pipe(path: &str) -> io::Result<Option<File>> {
    let (Ok(name), Ok(target)) = (fs::symlink_metadata(path), fs::metadata(path)) else {
        return Ok(None);
    };
    // It cannot be opened again if it is a socket, or belongs to another user.
    let output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let identity = |file: &fs::Metadata| (file.dev(), file.ino());
    if !name.is_file() && identity(&target) == identity(&output.metadata()?) {
        return Ok(Some(output));
    }
    let is_pipe = target.file_type().is_fifo() || target.file_type().is_char_device();
    is_pipe
        .then(|| OpenOptions::new().write(true).open(path))
        .transpose()
}

fn save_file(session: &Session, client: &Client, path: &str) -> Result<(), Failure> {
    let part = format!("{path}.part");
    let saved = write_part(session, client, &part).and_then(|version| {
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
    log(&Entry::new(Level::Info, "saved").with("path", path));
    print_line(&format!("Snapshot saved at {path}"))?;
    match version.is_empty() {
        true => Ok(()),
        false => print_line(&format!("Server version {version}")),
    }
}

/// Writes a snapshot to the file `part`, and returns the version of the member.
fn write_part(session: &Session, client: &Client, part: &str) -> Result<String, Failure> {
    let file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(part)
        .map_err(|error| not_opened(part, &error))?;
    let mut file = PartFile {
        file: BufWriter::with_capacity(SNAPSHOT_SAVE_STEP_BYTES as usize, file),
        unsynced_bytes: 0,
    };
    log(&Entry::new(Level::Info, "created temporary db file").with("path", part));
    let began = Instant::now();
    let endpoint = session.config.endpoints[0].as_str();
    let opened = || log(&Entry::new(Level::Info, "fetching snapshot").with("endpoint", endpoint));
    let (bytes, version) = fetch(session, client, opened, |blob| file.write(blob))?;
    file.file.flush().map_err(not_written)?;
    let synced = file.file.get_ref().sync_all();
    synced.map_err(|error| interrupted(format!("could not fsync snapshot: {error}")))?;
    let took = i64::try_from(began.elapsed().as_nanos()).unwrap_or(i64::MAX);
    log(&Entry::new(Level::Info, "fetched snapshot")
        .with("endpoint", endpoint)
        .with("size", bytes_si(bytes))
        .with("took", GoDuration(took).to_string())
        .with("etcd-version", version.as_str()));
    Ok(version)
}

/// Passes a snapshot to `write` and verifies it. Returns its length and the version of the member.
///
/// `write` has a thread of its own, so that the connection stays alive while a disk or a pipe stalls.
fn fetch(
    session: &Session,
    client: &Client,
    opened: impl FnOnce(),
    mut write: impl FnMut(&[u8]) -> io::Result<()> + Send,
) -> Result<(u64, String), Failure> {
    let (blobs, mut waiting) = mpsc::channel::<Bytes>(SNAPSHOT_SAVE_BLOBS_MAX);
    let receive = async move {
        let snapshot = client.snapshot().await;
        let mut snapshot = snapshot.map_err(|error| interrupted(error_text(&error)))?;
        opened();
        let (mut fetched, broken) = (Fetched::new(), |error| not_written(error_text(&error)));
        while let Some(message) = snapshot.next().await.map_err(broken)? {
            fetched.version = message.version;
            fetched.take(&message.blob);
            if blobs.send(message.blob).await.is_err() {
                break;
            }
        }
        fetched.finish()
    };
    std::thread::scope(|scope| {
        let mut blobs = std::iter::from_fn(move || waiting.blocking_recv());
        let writer = scope.spawn(move || blobs.try_for_each(|blob| write(&blob)));
        let fetched = session.wait(receive);
        // A failed write comes first, since it cuts the snapshot short.
        let written = writer.join().expect("writing does not panic");
        written.map_err(not_written).and(fetched)
    })
}

/// A snapshot that is being received.
struct Fetched {
    bytes: u64,
    sum: Context,
    /// The last bytes, which may be the checksum.
    tail: Vec<u8>,
    version: String,
}

impl Fetched {
    fn new() -> Fetched {
        Fetched {
            bytes: 0,
            sum: Context::new(&SHA256),
            tail: Vec::new(),
            version: String::new(),
        }
    }

    fn take(&mut self, blob: &[u8]) {
        self.bytes += blob.len() as u64;
        let (front, end) = blob.split_at(blob.len().saturating_sub(SUM_BYTES));
        let summed = (self.tail.len() + end.len()).saturating_sub(SUM_BYTES);
        self.sum.update(self.tail.drain(..summed).as_slice());
        self.sum.update(front);
        self.tail.extend_from_slice(end);
    }

    /// Verifies the snapshot, and returns its length and version.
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
        Ok((bytes, self.version))
    }
}

/// The file of a snapshot that does not have its final name yet.
struct PartFile {
    /// One large write costs the system less than its pieces.
    file: BufWriter<File>,
    unsynced_bytes: u64,
}

impl PartFile {
    /// Writes and syncs in small steps. A backup often shares a disk with a member, whose log would
    /// wait for one sync of the whole file.
    fn write(&mut self, blob: &[u8]) -> io::Result<()> {
        self.file.write_all(blob)?;
        self.unsynced_bytes += blob.len() as u64;
        if self.unsynced_bytes >= STORE_UNSYNCED_BYTES_MAX {
            self.unsynced_bytes = 0;
            self.file.flush()?;
            let file = self.file.get_ref();
            file.sync_data()?;
            // A backup must not push the member's values out of the page cache. An error is harmless.
            let _ = fadvise(file, 0, None, Advice::DontNeed);
        }
        Ok(())
    }
}

/// Makes the new name durable. Errors are ignored, as some file systems cannot sync directories.
fn sync_parent(path: &str) {
    let parent = FilePath::new(path).parent();
    let parent = parent.filter(|parent| !parent.as_os_str().is_empty());
    if let Ok(dir) = File::open(parent.unwrap_or(FilePath::new("."))) {
        let _ = dir.sync_all();
    }
}

fn not_opened(path: &str, error: &io::Error) -> Failure {
    let error = go_error("open", path, error);
    interrupted(format!("could not open {path} ({error})"))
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
    fn the_checksum_is_found_however_the_snapshot_is_cut() {
        let mut whole = Vec::from_iter((0..512).map(|at| at as u8));
        whole.extend_from_slice(aws_lc_rs::digest::digest(&SHA256, &whole).as_ref());
        let is_whole = |bytes: &[u8], blob_bytes| {
            let mut fetched = Fetched::new();
            bytes.chunks(blob_bytes).for_each(|blob| fetched.take(blob));
            fetched.finish().is_ok()
        };
        let mut flipped = whole.clone();
        flipped[500] ^= 1;
        for blob_bytes in 1..=whole.len() {
            assert!(is_whole(&whole, blob_bytes), "{blob_bytes}");
            assert!(!is_whole(&flipped, blob_bytes), "{blob_bytes}");
        }
    }
}
