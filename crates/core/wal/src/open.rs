//! Opens a log, to continue writing it ([`open`]) or only to read it ([`read`]).

use crate::error::WalError;
use crate::log_map::Place;
use crate::name::{self, SegmentName};
use crate::payload::{Metadata, Position};
use crate::read_back::Span;
use crate::replay::{Replay, Replayed};
use crate::scan::{End, scan};
use crate::tail::Verdict;
use crate::window::zeros;
use crate::writer::{Options, Resume, WalWriter};
use std::fmt;
use tenet_base::disk::{DiskOp, DiskView, FilePath};
use tenet_base::incidents::{Incident, planted};
use tenet_base::{Index, Term};
use tenet_proto::raftpb::{Entry, HardState};

/// Bytes after the end of the WAL that a start fills with zeros: the size of a large batch.
const WAL_ZEROED_BYTES: u64 = 8 * 1024 * 1024;

/// A log that was opened for writing.
#[derive(Debug)]
pub struct Opened {
    /// The member and cluster that the log belongs to.
    pub metadata: Metadata,
    /// The valid snapshot records found, oldest first: those that the last hard state has
    /// committed.
    pub positions: Vec<Position>,
    /// Where `entries` begin: the store's applied index, with the configuration if there is a
    /// snapshot record at that index.
    pub start: Position,
    /// The last hard state. Its term is at least that of the last entry.
    pub hard_state: HardState,
    /// The entries after `start`.
    pub entries: Vec<Entry>,
    /// Continues at the end of the log.
    pub writer: WalWriter,
    /// Operations to be done before the log's contents are used or anything is appended: they take
    /// the locks, write the end of the log again, zero what follows it, and sync.
    pub repair: Vec<DiskOp>,
    /// What was truncated at the end of the log.
    pub cut: Option<Cut>,
    /// The same as text, for the process log.
    pub report: Vec<String>,
}

/// A torn end of the log, which was never acknowledged and is truncated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cut {
    /// The last segment.
    pub file: FilePath,
    /// The offset at which the log was truncated.
    pub offset: u64,
    /// The number of bytes from there to the last non-zero one.
    pub len_bytes: u64,
    /// The last index that is left.
    pub last_index: Index,
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}: truncated {} bytes at offset {}: a batch that was being written when the machine \
             stopped and was never acknowledged; the log now ends at index {}",
            self.file, self.len_bytes, self.offset, self.last_index
        )
    }
}

/// Whether `dir` holds a log.
///
/// # Errors
/// If the directory cannot be read.
pub fn exists(view: &dyn DiskView, dir: &FilePath) -> Result<bool, WalError> {
    Ok(!name::list(view, dir)?.segments.is_empty())
}

/// Opens the log in `dir` for a store that has applied `floor`; `None` means an empty store.
///
/// The log must reach the floor with the same term, and nothing up to it is ever truncated. A torn
/// end is truncated by [`Opened::repair`]; any other damage is an error.
///
/// # Errors
/// If the log is damaged, does not match the store, or cannot be read.
pub fn open(
    view: &dyn DiskView,
    dir: &FilePath,
    floor: Option<(Index, Term)>,
) -> Result<Opened, WalError> {
    open_with(view, dir, floor, Options::default())
}

/// Like [`open`], with other segment sizes than the default.
///
/// # Errors
/// Like [`open`].
pub fn open_with(
    view: &dyn DiskView,
    dir: &FilePath,
    floor: Option<(Index, Term)>,
    options: Options,
) -> Result<Opened, WalError> {
    let listing = list_segments(view, dir)?;
    let (index, term) = floor.unwrap_or_default();
    let from = choose(dir, &listing.segments, index)?;
    let segments = &listing.segments[from..];
    check_sequence(dir, segments)?;

    let mut replay = Replay::new(base_of(segments[0]), Some(index.get()));
    let mut end = scan(view, dir, segments, &mut replay)?;
    let replayed = replay.finish();
    if let Some(Verdict::Rot(reason)) = &end.damage {
        let file = end.segment.path(dir);
        return Err(WalError::Damaged {
            file,
            offset: end.offset,
            reason: reason.clone(),
        });
    }
    let abandoned = replayed
        .abandoned
        .filter(|place| place.segment == end.segment);
    if let Some(Place { offset, crc, .. }) = abandoned {
        (end.offset, end.crc) = (offset, crc);
    }
    let cut = (end.data_end > end.offset).then(|| Cut {
        file: end.segment.path(dir),
        offset: end.offset,
        len_bytes: end.data_end - end.offset,
        last_index: Index(replayed.map.last()),
    });
    check_floor(dir, index, term, &replayed, cut.as_ref())?;

    let mut repair = Vec::new();
    push_locks(dir, segments, &mut repair);
    push_last_write(view, dir, &end, &mut repair)?;
    push_zeros(view, dir, &end, &mut repair)?;
    push_syncs(dir, &end, &mut repair);
    repair.extend(
        listing
            .prepared
            .iter()
            .map(|path| DiskOp::Remove { path: path.clone() }),
    );

    let metadata = replayed
        .metadata
        .expect("a segment's head was read, which holds it");
    let conf_state = replayed
        .positions
        .iter()
        .rev()
        .find(|position| position.index == index)
        .and_then(|position| position.conf_state.clone());
    let resume = Resume {
        sizes: sizes(view, dir, &listing.segments)?,
        locked_from: from,
        offset: end.offset,
        crc: end.crc,
        state: replayed.state,
        position: replayed
            .positions
            .last()
            .map_or(Index::ZERO, |position| position.index),
        map: replayed.map,
    };
    Ok(Opened {
        metadata,
        positions: replayed.positions,
        start: Position {
            index,
            term,
            conf_state,
        },
        hard_state: replayed.state,
        entries: replayed.entries,
        writer: WalWriter::resume(dir.clone(), metadata, options, resume),
        repair,
        report: cut.iter().map(ToString::to_string).collect(),
        cut,
    })
}

/// Where to begin reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum From {
    /// At the oldest segment.
    Oldest,
    /// At the newest valid snapshot record, as etcd does.
    Newest,
    /// At this valid snapshot record.
    At(Index, Term),
}

/// The contents of a log, including damage at its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Log {
    /// The member and cluster that the log belongs to.
    pub metadata: Metadata,
    /// The valid snapshot records, oldest first.
    pub positions: Vec<Position>,
    /// The position before the first of `entries`.
    pub start: Position,
    /// The last hard state.
    pub hard_state: HardState,
    /// The entries after `start`.
    pub entries: Vec<Entry>,
    /// What follows the last valid record, if it is not empty.
    pub damage: Option<Damage>,
}

/// An unreadable end of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The last segment.
    pub file: FilePath,
    /// The offset at which it begins.
    pub offset: u64,
    /// What is wrong; `None` if it was torn by a power loss.
    pub rot: Option<String>,
}

/// What a log is, without its entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outline {
    /// The member and cluster that the log belongs to.
    pub metadata: Metadata,
    /// The valid snapshot records, oldest first.
    pub positions: Vec<Position>,
}

/// Reads through the log in `dir` without keeping its entries.
///
/// # Errors
/// As [`read`].
pub fn outline(view: &dyn DiskView, dir: &FilePath) -> Result<Outline, WalError> {
    let segments = list_segments(view, dir)?.segments;
    check_sequence(dir, &segments)?;
    outline_of(view, dir, &segments)
}

/// Locates all committed entries of the log in `dir`. A writer knows only the segments that its start
/// has read, and those after them.
///
/// # Errors
/// As [`read`].
pub fn locate_committed(view: &dyn DiskView, dir: &FilePath) -> Result<Span, WalError> {
    let segments = list_segments(view, dir)?.segments;
    check_sequence(dir, &segments)?;
    let mut replay = Replay::new(base_of(segments[0]), None);
    scan(view, dir, &segments, &mut replay)?;
    let Replayed { map, state, .. } = replay.finish();
    let (lo, hi) = (map.base() + 1, state.commit.min(map.last()) + 1);
    let runs = map.runs(lo, hi);
    Ok(Span::new(dir.clone(), Index(lo), Index(hi), runs))
}

fn outline_of(
    view: &dyn DiskView,
    dir: &FilePath,
    segments: &[SegmentName],
) -> Result<Outline, WalError> {
    let mut replay = Replay::new(base_of(segments[0]), None);
    scan(view, dir, segments, &mut replay)?;
    let replayed = replay.finish();
    Ok(Outline {
        metadata: replayed
            .metadata
            .expect("a segment's head was read, which holds it"),
        positions: replayed.positions,
    })
}

/// Reads the log in `dir` without changing it: for tools, and for etcd's directories.
///
/// # Errors
/// If the log is damaged anywhere but at its end, has no snapshot record to begin at, or cannot be
/// read.
pub fn read(view: &dyn DiskView, dir: &FilePath, from: From) -> Result<Log, WalError> {
    let segments = list_segments(view, dir)?.segments;
    check_sequence(dir, &segments)?;
    let oldest = base_of(segments[0]);
    let start = match from {
        From::Oldest => Position {
            index: Index(oldest),
            ..Position::default()
        },
        From::Newest | From::At(..) => find_position(view, dir, &segments, from)?,
    };
    let chosen = match from {
        From::Oldest => 0,
        From::Newest | From::At(..) => choose(dir, &segments, start.index)?,
    };
    let segments = &segments[chosen..];
    let mut replay = Replay::new(base_of(segments[0]), Some(start.index.get()));
    let end = scan(view, dir, segments, &mut replay)?;
    let replayed = replay.finish();
    let reaches = replayed.after == start.index.get() && replayed.map.last() >= replayed.after;
    if !reaches && from != From::Oldest {
        return Err(WalError::BeginsAfter {
            dir: dir.clone(),
            applied: start.index,
            begins_after: Index(replayed.after),
        });
    }
    Ok(Log {
        metadata: replayed
            .metadata
            .expect("a segment's head was read, which holds it"),
        positions: replayed.positions,
        start: Position {
            index: Index(replayed.after),
            ..start
        },
        hard_state: replayed.state,
        entries: replayed.entries,
        damage: end.damage.map(|damage| Damage {
            file: end.segment.path(dir),
            offset: end.offset,
            rot: match damage {
                Verdict::Torn => None,
                Verdict::Rot(reason) => Some(reason),
            },
        }),
    })
}

/// Finds a snapshot record. This takes a pass of its own, since only the end of the log tells which
/// snapshot records are valid.
fn find_position(
    view: &dyn DiskView,
    dir: &FilePath,
    segments: &[SegmentName],
    from: From,
) -> Result<Position, WalError> {
    let mut positions = outline_of(view, dir, segments)?.positions;
    match from {
        From::At(index, term) => positions
            .into_iter()
            .rev()
            .find(|position| (position.index, position.term) == (index, term))
            .ok_or_else(|| WalError::PositionNotFound {
                dir: dir.clone(),
                index,
                term,
            }),
        From::Newest | From::Oldest => positions
            .pop()
            .ok_or_else(|| WalError::NoPosition { dir: dir.clone() }),
    }
}

fn list_segments(view: &dyn DiskView, dir: &FilePath) -> Result<name::Listing, WalError> {
    let listing = name::list(view, dir)?;
    if listing.segments.is_empty() {
        return Err(WalError::NoSegments { dir: dir.clone() });
    }
    Ok(listing)
}

/// The index before the first entry that a segment was created for.
fn base_of(segment: SegmentName) -> u64 {
    segment.index.saturating_sub(1)
}

fn choose(dir: &FilePath, segments: &[SegmentName], start: Index) -> Result<usize, WalError> {
    name::segment_of(segments, start.get()).ok_or_else(|| WalError::BeginsAfter {
        dir: dir.clone(),
        applied: start,
        begins_after: Index(base_of(segments[0])),
    })
}

fn check_sequence(dir: &FilePath, segments: &[SegmentName]) -> Result<(), WalError> {
    for pair in segments.windows(2) {
        let next = pair[0].seq.saturating_add(1);
        if pair[1].seq != next {
            return Err(WalError::SegmentMissing {
                dir: dir.clone(),
                seq: next,
            });
        }
    }
    Ok(())
}

/// Checks that the log holds the store's applied index with the same term, and continues without a
/// gap.
fn check_floor(
    dir: &FilePath,
    index: Index,
    term: Term,
    replayed: &Replayed,
    cut: Option<&Cut>,
) -> Result<(), WalError> {
    if replayed.after != index.get() {
        let begins_after = Index(replayed.after);
        return Err(WalError::BeginsAfter {
            dir: dir.clone(),
            applied: index,
            begins_after,
        });
    }
    let last = Index(replayed.map.last());
    if last < index {
        let cut = match cut {
            Some(cut) => format!("{} is damaged at offset {}", cut.file, cut.offset),
            None => "its last file or its last bytes are missing".to_owned(),
        };
        return Err(WalError::EndsBefore {
            dir: dir.clone(),
            applied: index,
            last,
            cut,
        });
    }
    match replayed.map.term(index.get()).map(Term) {
        Some(in_log) if in_log == term => Ok(()),
        Some(in_log) => Err(WalError::TermMismatch {
            index,
            in_log,
            in_store: term,
        }),
        None => Err(WalError::BeginsAfter {
            dir: dir.clone(),
            applied: index,
            begins_after: Index(replayed.map.base()),
        }),
    }
}

fn push_locks(dir: &FilePath, segments: &[SegmentName], ops: &mut Vec<DiskOp>) {
    ops.extend(segments.iter().map(|segment| DiskOp::Lock {
        path: segment.path(dir),
    }));
}

/// Writes the last write of the log again, as it was read. If its sync had failed, the kernel may
/// hold it as clean pages that never reached the disk: readers see them, and another sync succeeds
/// without writing anything. Writing the pages again makes them dirty. Bytes that did reach the
/// disk are replaced by the same bytes, so a power loss in between changes nothing.
fn push_last_write(
    view: &dyn DiskView,
    dir: &FilePath,
    end: &End,
    ops: &mut Vec<DiskOp>,
) -> Result<(), WalError> {
    let path = end.segment.path(dir);
    let len = usize::try_from(end.offset.saturating_sub(end.last_write)).unwrap_or(usize::MAX);
    if len > 0 && !planted(Incident::FailedSyncTrusted) {
        // If the file ends with the last record but without its padding, the padding reads as
        // zeros.
        let data = view.read_at(&path, end.last_write, len)?;
        ops.push(DiskOp::Write {
            path,
            offset: end.last_write,
            data,
        });
    }
    Ok(())
}

/// Overwrites what follows the log with zeros: later batches rely on unwritten space being zero,
/// and the space stays reserved. This covers the truncated part and, even if it looks empty, as
/// much as one batch can take: an earlier start may have truncated it with a sync that failed.
fn push_zeros(
    view: &dyn DiskView,
    dir: &FilePath,
    end: &End,
    ops: &mut Vec<DiskOp>,
) -> Result<(), WalError> {
    let path = end.segment.path(dir);
    let reserved = view.len(&path)?.unwrap_or(0);
    let unseen = end.offset.saturating_add(WAL_ZEROED_BYTES);
    let until = end.data_end.max(unseen.min(reserved));
    let mut offset = end.offset;
    while offset < until {
        let data = zeros(usize::try_from(until - offset).unwrap_or(usize::MAX));
        let len = data.len() as u64;
        ops.push(DiskOp::Write {
            path: path.clone(),
            offset,
            data,
        });
        offset += len;
    }
    Ok(())
}

fn push_syncs(dir: &FilePath, end: &End, ops: &mut Vec<DiskOp>) {
    ops.push(DiskOp::SyncData {
        path: end.segment.path(dir),
    });
    ops.push(DiskOp::SyncDir { path: dir.clone() });
    ops.push(DiskOp::SyncDir { path: dir.parent() });
}

fn sizes(
    view: &dyn DiskView,
    dir: &FilePath,
    segments: &[SegmentName],
) -> Result<Vec<(SegmentName, u64)>, WalError> {
    let size = |segment: &SegmentName| Ok((*segment, view.len(&segment.path(dir))?.unwrap_or(0)));
    segments.iter().map(size).collect()
}
