//! Writes the audit log on a thread of its own, so that no call waits for it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, SystemTime};

use tenet_api::metrics::Page;
use tenet_api::{Audit, AuditEvents};
use tenet_base::limits::AUDIT_ENTRIES_WAITING_MAX;
use tenet_cli::log::{Entry, Format, Level, Outputs};

/// The time to write the last entries when the server stops.
const CLOSE_MAX: Duration = Duration::from_secs(2);

/// The entries that are missing in the audit log, since the start.
static LOST: AtomicU64 = AtomicU64::new(0);

/// A message to the thread.
enum Mail {
    Entry(SystemTime, Box<Entry>),
    /// Says when all entries before are written.
    Flush(SyncSender<()>),
}

/// The end of the audit log that the server keeps.
#[derive(Debug)]
pub(crate) struct AuditLog(SyncSender<Mail>);

impl AuditLog {
    /// Waits until all entries so far are written.
    pub(crate) fn flush(&self) {
        let (done, written) = sync_channel(1);
        if self.0.send(Mail::Flush(done)).is_ok() {
            // If the disk hangs, the exit does not.
            let _ = written.recv_timeout(CLOSE_MAX);
        }
    }
}

/// Opens the audit log. Entries that the disk does not take, or not in time, are counted: in a
/// metric, and in the audit log once it can be written.
///
/// # Errors
/// If its thread cannot start.
pub(crate) fn open(events: AuditEvents, outputs: Outputs) -> Result<(Audit, AuditLog), String> {
    let (sender, receiver) = sync_channel(AUDIT_ENTRIES_WAITING_MAX);
    let log = AuditLog(sender.clone());
    thread::Builder::new()
        .name("audit".to_owned())
        .spawn(move || write(&receiver, outputs, &LOST))
        .map_err(|error| format!("failed to start the thread of the audit log: {error}"))?;
    let audit = Audit::new(events, move |entry| send(&sender, &LOST, entry));
    Ok((audit, log))
}

/// Writes the metrics of the audit log.
pub(crate) fn collect(page: &mut Page) {
    page.counter(
        "tenet_audit_entries_lost_total",
        "Entries that are missing in the audit log.",
        LOST.load(Ordering::Relaxed),
    );
}

fn send(to: &SyncSender<Mail>, lost: &AtomicU64, entry: Entry) {
    let mail = Mail::Entry(SystemTime::now(), Box::new(entry));
    if to.try_send(mail).is_err() {
        lost.fetch_add(1, Ordering::Relaxed);
    }
}

/// Writes entries until all senders are gone.
fn write(from: &Receiver<Mail>, outputs: Outputs, lost: &AtomicU64) {
    let mut writer = Writer {
        outputs,
        is_failing: false,
    };
    let mut noted = 0;
    while let Ok(mail) = from.recv() {
        match mail {
            Mail::Entry(at, entry) => {
                if !writer.append(at, &entry) {
                    lost.fetch_add(1, Ordering::Relaxed);
                }
            }
            Mail::Flush(done) => {
                // The server may have stopped waiting.
                let _ = done.send(());
            }
        }
        let total = lost.load(Ordering::Relaxed);
        if total > noted && !writer.is_failing {
            let text = "audit entries were lost: the disk was too slow, or failed";
            let entry = Entry::new(Level::Error, text).with("entries", total - noted);
            if writer.append(SystemTime::now(), &entry) {
                noted = total;
            }
        }
    }
}

/// Writes to the audit log, and tells the server's log when that begins or ceases to fail.
struct Writer {
    outputs: Outputs,
    is_failing: bool,
}

impl Writer {
    /// Returns whether the entry was written.
    fn append(&mut self, at: SystemTime, entry: &Entry) -> bool {
        let mut line = entry.line(Format::Json, at);
        if self.is_failing {
            // A full disk may have taken only the start of a line.
            line.insert(0, '\n');
        }
        let written = self.outputs.write_as(entry.level, &line);
        match (&written, self.is_failing) {
            (Err(error), false) => tracing::error!(
                %error,
                "failed to write the audit log; entries are lost until --audit-log can be written"
            ),
            (Ok(()), true) => tracing::warn!("the audit log is written again"),
            _ => {}
        }
        self.is_failing = written.is_err();
        written.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flush_waits_for_all_entries() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("audit.log");
        let target = path.to_str().expect("text").to_owned();
        let outputs = Outputs::open(&[target], None).expect("a file");
        let (audit, log) = open(AuditEvents::default(), outputs).expect("a thread");
        for _ in 0..100 {
            send(&log.0, &AtomicU64::new(0), Entry::new(Level::Info, "entry"));
        }
        log.flush();
        let text = std::fs::read_to_string(path).expect("written");
        assert_eq!(text.lines().count(), 100);
        drop(audit);
    }

    #[test]
    fn lost_entries_are_counted_in_the_log() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("audit.log");
        let target = path.to_str().expect("text").to_owned();
        let outputs = Outputs::open(&[target], None).expect("a file");
        let (sender, receiver) = sync_channel(2);
        let lost = AtomicU64::new(0);
        for name in ["a", "b", "c", "d"] {
            send(&sender, &lost, Entry::new(Level::Info, name));
        }
        drop(sender);
        write(&receiver, outputs, &lost);
        let text = std::fs::read_to_string(path).expect("written");
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines.len(), 3, "{text}");
        assert!(lines[1].ends_with(r#""entries":2}"#), "{text}");
    }
}
