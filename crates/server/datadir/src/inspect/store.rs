//! Reads and checks the store of an inspected directory of Tenet.
//!
//! Each file that the manifest names is checked on its own, so one damaged file hides no other.

use super::findings::Findings;
use super::{Base, Check, Ids, Part, Stored, state_config};
use tenet_base::crc;
use tenet_base::disk::{DiskError, DiskView, FilePath};
use tenet_member::BootError;
use tenet_member::directory::{Layout, newest_position, open_log_of};
use tenet_state::{Member, State, stored_members};
use tenet_store::{
    FileKind, HEADER_BYTES, Manifest, ReadError, SegmentMeta, SideFile, Store, check_len, path,
    read_directory,
};

/// Bytes of one read.
const PIECE_BYTES: usize = 1024 * 1024;
/// Damaged records of one segment that are listed; the others are counted.
const RECORDS_LISTED_MAX: usize = 10;

pub(super) fn read(
    view: &dyn DiskView,
    layout: &Layout,
    check: Check,
    findings: &mut Findings<'_>,
) -> Base {
    let dir = &layout.store;
    let manifest = match Manifest::read(view, dir) {
        Ok(Some(manifest)) => manifest,
        Ok(None) => return never_flushed(view, layout, findings),
        Err(error) => {
            findings.of_open(dir, error);
            let note = "without the manifest, the other files of the store cannot be checked";
            findings.notes.push(note.to_owned());
            return Base::default();
        }
    };
    let members = members(view, dir, &manifest, findings);
    if check == Check::Full {
        for meta in &manifest.segments {
            if let Err(error) = check_segment(view, dir, meta, findings) {
                findings.of_read(dir, error);
            }
            check_hints(view, dir, meta, findings);
        }
    }
    let state = recover(view, dir, findings);
    if check == Check::Full {
        check_side(view, dir, FileKind::Tables, manifest.tables, findings);
        check_side(view, dir, FileKind::Index, manifest.index.file, findings);
    }
    Base {
        ids: Some(Ids {
            member: manifest.member,
            cluster: manifest.cluster,
        }),
        stored: Some(Stored {
            applied: manifest.cut.applied,
            term: manifest.cut.term,
            revision: manifest.cut.revision,
        }),
        members,
        state,
    }
}

/// Checks that a sound log continues a sound store, as a start does.
pub(super) fn check_fit(view: &dyn DiskView, layout: &Layout, findings: &mut Findings<'_>) {
    let opened = Manifest::read(view, &layout.store)
        .map_err(BootError::from)
        .and_then(|found| open_log_of(view, layout, found.as_ref(), Default::default()));
    match opened {
        Ok(_) => {}
        Err(BootError::Wal(error)) => findings.of_log(&layout.wal, error),
        Err(error) => findings.add(Part::Log, &layout.wal, None, error),
    }
}

/// A store without a manifest is empty, unless the log has the record of a flush.
fn never_flushed(view: &dyn DiskView, layout: &Layout, findings: &mut Findings<'_>) -> Base {
    let dir = &layout.store;
    if !matches!(view.list(dir), Ok(Some(_))) {
        findings.add(Part::Store, dir, None, "the store is missing");
        return Base::default();
    }
    let log = tenet_wal::outline(view, &layout.wal);
    if log.is_ok_and(|log| !newest_position(&log.positions).is_zero()) {
        let reason = "the manifest is missing, although the log has the record of a flush";
        findings.add(Part::Store, dir, None, reason);
        return Base::default();
    }
    Base::of(State::over(state_config(), Store::default()))
}

fn recover(view: &dyn DiskView, dir: &FilePath, findings: &mut Findings<'_>) -> Option<State> {
    let found = tenet_store::open(view, dir).map_err(|error| findings.of_open(dir, error));
    let state = State::recover(state_config(), view, found.ok()?.store?);
    state.map_err(|error| findings.of_recovery(dir, error)).ok()
}

fn members(
    view: &dyn DiskView,
    dir: &FilePath,
    manifest: &Manifest,
    findings: &mut Findings<'_>,
) -> Option<Vec<Member>> {
    let path = path(dir, FileKind::Tables, manifest.tables.id);
    // The recovery reports a missing file.
    let bytes = view
        .read_at(&path, 0, manifest.tables.bytes as usize)
        .ok()?;
    let members = stored_members(&state_config(), &path, &bytes);
    members
        .map_err(|error| findings.of_recovery(dir, error))
        .ok()
}

/// Checks the frame of a segment, and then each record. The error is what prevents the latter.
fn check_segment(
    view: &dyn DiskView,
    dir: &FilePath,
    meta: &SegmentMeta,
    findings: &mut Findings<'_>,
) -> Result<(), ReadError> {
    let path = path(dir, FileKind::Segment, meta.id);
    check_len(view, &path, meta)?;
    let file = view.open(&path)?;
    let directory = read_directory(|offset, len| file.read(offset, len), &path, meta)?;
    let (mut piece, mut held, mut damaged) = (bytes::Bytes::new(), 0..0, 0);
    for at in 0..meta.records as usize {
        let span = directory.span(at);
        let offset = HEADER_BYTES + span.start as u64;
        if span.end > held.end {
            piece = view.read_medium(&path, offset, span.len().max(PIECE_BYTES))?;
            held = span.start..span.start + piece.len();
        }
        let record = piece.get(span.start - held.start..span.end - held.start);
        if record.map(crc::crc32c) == Some(directory.crc(at)) {
            continue;
        }
        damaged += 1;
        if damaged <= RECORDS_LISTED_MAX {
            let reason = format!("record {} does not match its checksum", directory.rev(at));
            findings.add(Part::Store, &path, Some(offset), reason);
        }
    }
    if damaged > RECORDS_LISTED_MAX {
        let reason = format!("{} more records are damaged", damaged - RECORDS_LISTED_MAX);
        findings.add(Part::Store, &path, None, reason);
    }
    Ok(())
}

/// Checks the hints of a segment, if it has any. Their file ends with the checksum of the rest.
fn check_hints(
    view: &dyn DiskView,
    dir: &FilePath,
    meta: &SegmentMeta,
    findings: &mut Findings<'_>,
) {
    let path = dir.join(&format!("{}.hints", meta.id));
    let Ok(Some(len)) = view.len(&path) else {
        return;
    };
    let file = match view.read_medium(&path, 0, len as usize) {
        Ok(file) => file,
        Err(error) => return findings.of_disk(Part::Optional, &error),
    };
    let parts = file.split_last_chunk();
    if parts.is_none_or(|(rest, sum)| crc::crc32c(rest) != u32::from_le_bytes(*sum)) {
        let reason = "it does not match its checksum; a start reads the segment instead";
        findings.add(Part::Optional, &path, None, reason);
    }
}

/// Compares a side file with the manifest, unless its decoder has named the place of the damage.
fn check_side(
    view: &dyn DiskView,
    dir: &FilePath,
    kind: FileKind,
    side: SideFile,
    findings: &mut Findings<'_>,
) {
    let path = path(dir, kind, side.id);
    if findings.names(&path) {
        return;
    }
    match checksum(view, &path) {
        Ok(found) if found == (side.bytes, side.crc) => {}
        Ok(_) => {
            let reason = "it does not match its length and checksum in the manifest";
            findings.add(Part::Store, &path, None, reason);
        }
        Err(error) => findings.of_disk(Part::Store, &error),
    }
}

/// The length and checksum of a file.
fn checksum(view: &dyn DiskView, path: &FilePath) -> Result<(u64, u32), DiskError> {
    let len = view.len(path)?.unwrap_or(0);
    // A missing file is read too, for the system's error.
    let mut offsets = (0..len.max(1)).step_by(PIECE_BYTES);
    let sum = offsets.try_fold(0, |sum, offset| {
        let piece = view.read_medium(path, offset, PIECE_BYTES)?;
        Ok(crc::extend(sum, &piece))
    });
    sum.map(|sum| (len, sum))
}
