//! Reads entries back from the segments while the log is being written, for the archive.

use crate::error::WalError;
use crate::frame::parse_record;
use crate::log_map::Run;
use crate::payload::Payload;
use crate::scan::frame_at;
use crate::window::Window;
use tenet_base::Index;
use tenet_base::disk::{DiskView, FilePath};
use tenet_proto::raftpb::{Entry, entry_bytes};

/// The location of some entries in the log. It is valid until the entries are overwritten or their
/// segments are released; for committed entries that means until the next release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    dir: FilePath,
    lo: Index,
    hi: Index,
    runs: Vec<Run>,
}

impl Span {
    pub(crate) fn new(dir: FilePath, lo: Index, hi: Index, runs: Vec<Run>) -> Span {
        Span { dir, lo, hi, runs }
    }

    /// Its part from `lo` up to `hi` or its own end; `None` if it lacks entry `lo`.
    #[must_use]
    pub fn part(&self, lo: Index, hi: Index) -> Option<Span> {
        let is_needed = |run: &&Run| run.last >= lo.get() && run.first < hi.get();
        (self.lo..self.hi).contains(&lo).then(|| {
            let runs = self.runs.iter().filter(is_needed).copied().collect();
            Span::new(self.dir.clone(), lo, hi.min(self.hi), runs)
        })
    }
}

/// Reads the entries of `span` in order, at most `max_bytes` of encoded length, but at least one.
///
/// # Errors
/// If a record is damaged, or its segment was removed.
pub fn entries(view: &dyn DiskView, span: &Span, max_bytes: u64) -> Result<Vec<Entry>, WalError> {
    let mut reader = EntryReader {
        next: span.lo.get(),
        hi: span.hi.get(),
        bytes: 0,
        max_bytes,
        entries: Vec::new(),
    };
    for runs in span
        .runs
        .chunk_by(|a, b| a.place.segment == b.place.segment)
    {
        let mut window = Window::open(view, runs[0].place.segment.path(&span.dir))?;
        for run in runs {
            if reader.read_run(&mut window, run)? {
                return Ok(reader.entries);
            }
        }
    }
    Ok(reader.entries)
}

struct EntryReader {
    next: u64,
    hi: u64,
    bytes: u64,
    max_bytes: u64,
    entries: Vec<Entry>,
}

impl EntryReader {
    /// Reads the requested entries of one run. Returns whether reading is complete.
    fn read_run(&mut self, window: &mut Window<'_>, run: &Run) -> Result<bool, WalError> {
        let (mut offset, mut crc) = (run.place.offset, run.place.crc);
        while self.next <= run.last && self.next < self.hi {
            let frame = frame_at(window, offset)?;
            let record = frame.as_ref().and_then(|(bytes, _)| parse_record(bytes));
            let record = record.filter(|record| record.follows(crc));
            let (Some((_, len)), Some(record)) = (&frame, record) else {
                return Err(damaged(
                    window,
                    offset,
                    "a record that was valid is now damaged",
                ));
            };
            match Payload::decode(&record) {
                Some(Payload::Entry(entry)) if entry.index == self.next => {
                    let entry = entry.to_entry();
                    self.bytes += entry_bytes(&entry);
                    if self.bytes > self.max_bytes && !self.entries.is_empty() {
                        return Ok(true);
                    }
                    self.entries.push(entry);
                    self.next += 1;
                }
                Some(_) => {}
                None => {
                    return Err(damaged(window, offset, "a record does not match its kind"));
                }
            }
            offset += len.frame();
            crc = record.crc;
        }
        Ok(self.next >= self.hi)
    }
}

fn damaged(window: &Window<'_>, offset: u64, reason: &str) -> WalError {
    WalError::Damaged {
        file: window.path().clone(),
        offset,
        reason: reason.to_owned(),
    }
}
