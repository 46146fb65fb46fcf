//! Reads and checks the WAL of an inspected directory.
//!
//! The reader of the WAL stops at the first damage. Each segment begins with the ids, a checksum and
//! a hard state, so any run of segments is a log of its own, and the others are hidden from the
//! reader to get past the damage.

use super::findings::Findings;
use super::{Check, Ids, LogState, Part, Stored};
use bytes::Bytes;
use std::sync::Arc;
use tenet_base::disk::{DiskError, DiskView, FilePath, FileReader};
use tenet_base::{Index, MemberId, Term};
use tenet_member::directory::Layout;
use tenet_wal::{From, Log};

/// The newest part of the log that can be read.
#[derive(Debug)]
pub(super) struct Read {
    pub(super) log: Log,
    reaches_end: bool,
}

impl Read {
    pub(super) fn ids(&self) -> Ids {
        Ids {
            member: self.log.metadata.member,
            cluster: self.log.metadata.cluster,
        }
    }

    /// The state of Raft. The stored state is committed, and is ahead of the log if it came as a
    /// snapshot just before a crash.
    pub(super) fn state(&self, stored: Option<Stored>) -> LogState {
        let Log {
            hard_state,
            entries,
            positions,
            ..
        } = &self.log;
        let stored = stored.map_or_default(|stored| (stored.term, stored.applied));
        let snapshot = positions.last().map_or_default(|at| (at.term, at.index));
        let entry = entries.last().map_or_default(|at| (at.term(), at.index()));
        let (last_term, last_index) = entry.max(snapshot).max(stored);
        LogState {
            term: Term(hard_state.term).max(last_term),
            vote: MemberId(hard_state.vote),
            commit: Index(hard_state.commit).max(stored.1),
            last_index,
            last_term,
            reaches_end: self.reaches_end,
        }
    }
}

/// Reads the log from the segment that has the entry `applied`; `None` if no segment can be read.
pub(super) fn read(
    view: &dyn DiskView,
    layout: &Layout,
    applied: Index,
    check: Check,
    findings: &mut Findings<'_>,
) -> Result<Option<Read>, DiskError> {
    let dir = &layout.wal;
    let mut names = view.list(dir)?.unwrap_or_default();
    names.retain(|name| parse_name(name).is_some());
    if names.is_empty() {
        let reason = "the log is missing: if the member ran with --wal-dir, give the same here";
        findings.add(Part::Log, dir, None, reason);
        return Ok(None);
    }
    let all = Run {
        view,
        dir,
        names: &names,
    };
    if check == Check::Full {
        check_segments(all, findings);
    }
    let is_before = |name: &String| parse_name(name).is_some_and(|(_, first)| first <= applied);
    let needed = names.iter().rposition(is_before).unwrap_or(0);
    // The newest run of segments that can be read, and the longest of those.
    for end in (1..=names.len()).rev() {
        for start in needed.min(end - 1)..end {
            let Some(log) = all.only(&names[start..end]).read(findings) else {
                continue;
            };
            let is_last = end == names.len();
            let reaches_end = judge_end(&log, is_last, findings) && is_last;
            if let Some(torn) = log.damage.as_ref().filter(|_| reaches_end) {
                findings.notes.push(format!(
                    "{} ends at byte {} with a torn write that was never acknowledged; the next \
                     start truncates it",
                    findings.shown(&torn.file),
                    torn.offset
                ));
            }
            return Ok(Some(Read { log, reaches_end }));
        }
    }
    Ok(None)
}

/// Checks each segment alone, and then that the sound ones continue each other.
fn check_segments(all: Run<'_>, findings: &mut Findings<'_>) {
    for alone in all.names.chunks(1) {
        if let Some(log) = all.only(alone).read(findings) {
            judge_end(&log, all.names.ends_with(alone), findings);
        }
    }
    let sequence = |name: &String| parse_name(name).map_or(0, |(sequence, _)| sequence);
    let is_next =
        |one: &String, next: &String| sequence(one).checked_add(1) == Some(sequence(next));
    let gapless = all.names.chunk_by(is_next);
    let after_gaps = Vec::from_iter(gapless.clone().skip(1).map(|run| run[0].as_str()));
    if !after_gaps.is_empty() {
        let reason = format!("segments are missing before {}", after_gaps.join(", "));
        findings.add(Part::Log, all.dir, None, reason);
    }
    let is_damaged = |name: &String| findings.names(&all.dir.join(name));
    let runs: Vec<_> = gapless.flat_map(|run| run.split(is_damaged)).collect();
    for run in runs.into_iter().filter(|run| run.len() > 1) {
        if let Err(error) = tenet_wal::outline(&all.only(run), all.dir) {
            findings.of_log(all.dir, error);
        }
    }
}

/// Whether nothing acknowledged follows the last valid record. Only the last segment can be torn.
fn judge_end(log: &Log, is_last: bool, findings: &mut Findings<'_>) -> bool {
    let Some(damage) = &log.damage else {
        return true;
    };
    let reason = match &damage.rot {
        Some(reason) => reason,
        None if is_last => return true,
        None => "the record cannot be read, although its segment is closed",
    };
    findings.add(Part::Log, &damage.file, Some(damage.offset), reason);
    false
}

/// The sequence number and the first index in the name of a segment.
fn parse_name(name: &str) -> Option<(u64, Index)> {
    let (sequence, index) = name.strip_suffix(".wal")?.split_once('-')?;
    let number = |digits: &str| {
        u64::from_str_radix(digits, 16)
            .ok()
            .filter(|_| digits.len() == 16)
    };
    number(sequence).zip(number(index).map(Index))
}

/// A disk on which the directory of the log has only some of its segments.
#[derive(Clone, Copy)]
struct Run<'a> {
    view: &'a dyn DiskView,
    dir: &'a FilePath,
    names: &'a [String],
}

impl<'a> Run<'a> {
    fn only(self, names: &'a [String]) -> Self {
        Run { names, ..self }
    }

    fn read(&self, findings: &mut Findings<'_>) -> Option<Log> {
        let log = tenet_wal::read(self, self.dir, From::Oldest);
        log.map_err(|error| findings.of_log(self.dir, error)).ok()
    }
}

impl DiskView for Run<'_> {
    fn list(&self, _: &FilePath) -> Result<Option<Vec<String>>, DiskError> {
        Ok(Some(self.names.to_vec()))
    }

    fn len(&self, path: &FilePath) -> Result<Option<u64>, DiskError> {
        self.view.len(path)
    }

    fn read_at(&self, path: &FilePath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.view.read_at(path, offset, len)
    }

    fn open(&self, path: &FilePath) -> Result<Arc<dyn FileReader>, DiskError> {
        self.view.open(path)
    }
}
