//! The scrub: reads files back from disk and checks them, in small steps.
//!
//! A pass covers the manifest and the files that it names when the pass begins, oldest first. In a
//! segment it checks every record against its checksum, then the header, directory and footer; in a
//! side file it checks all bytes against the checksum in the manifest. A step reads a bounded
//! number of bytes, bypassing the page cache where possible. The rest of a file that a job replaces
//! during the pass is skipped.
//!
//! A damaged record is marked, and not returned until a peer has sent a copy. A damaged
//! directory, index, table or manifest is also in memory, and the next job writes it again.
//!
//! A step does not change files, and no job may run meanwhile.

use crate::file::{self, FileId, FileKind, SegmentMeta};
use crate::manifest::{Manifest, NO_FILE, SideFile};
use crate::segment::Segment;
use crate::{ReadError, Rev};
use std::sync::Arc;
use tenet_base::crc;
use tenet_base::disk::{DiskError, DiskView, FilePath, Medium};
use tenet_base::sizes::STORE_SCRUB_STEP_BYTES;

/// The progress of a pass.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pass {
    /// Files from this number on were created after the pass began.
    end: FileId,
    manifest_done: bool,
    /// The file being read, or the last one read.
    file: FileId,
    /// The progress within that file; `None` if it is done.
    within: Option<Within>,
}

/// The progress within a file.
#[derive(Clone, Copy, Debug, Default)]
struct Within {
    /// The next record, in a segment.
    record: usize,
    /// The next byte of a side file, and the checksum of those before.
    offset: u64,
    crc: u32,
}

/// One step of a pass, to be run on a thread that can read files.
#[derive(Debug)]
pub struct ScrubStep {
    dir: FilePath,
    pass: Pass,
    target: Target,
}

#[derive(Debug)]
enum Target {
    Manifest(Box<Manifest>),
    Segment(Arc<Segment>, SegmentMeta, Within),
    Side(FilePath, SideFile, Within),
}

/// The result of a step.
#[derive(Debug)]
pub struct Scrubbed {
    pub(crate) pass: Pass,
    /// Bytes read and checked.
    pub bytes: u64,
    /// The damage found.
    pub damage: Option<Damage>,
}

/// Damage in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The file, the place and what is wrong there.
    pub error: ReadError,
    /// Records that are lost. If there are none, the damaged part is also in memory and will be
    /// written again.
    pub records: Vec<Rev>,
    pub(crate) part: Part,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Records,
    /// A segment's header, directory or footer.
    Frame(FileId),
    /// The manifest or a side file.
    Side,
}

impl Pass {
    pub(crate) fn begin(manifest: &Manifest) -> Pass {
        Pass {
            end: manifest.next_file,
            manifest_done: false,
            file: NO_FILE,
            within: None,
        }
    }

    /// The next step; `None` at the end.
    pub(crate) fn next(
        mut self,
        dir: &FilePath,
        manifest: &Manifest,
        segment: impl Fn(usize) -> Arc<Segment>,
    ) -> Option<ScrubStep> {
        let target = if self.manifest_done {
            let mut left: Vec<(FileId, FileKind)> = manifest
                .files()
                .map(|(kind, id)| (id, kind))
                .filter(|(id, _)| *id < self.end)
                .filter(|(id, _)| *id > self.file || (*id == self.file && self.within.is_some()))
                .collect();
            left.sort_unstable();
            let &(id, kind) = left.first()?;
            let within = self.within.filter(|_| id == self.file).unwrap_or_default();
            self.file = id;
            let side = |file| Target::Side(file::path(dir, kind, id), file, within);
            match kind {
                FileKind::Segment => {
                    let at = manifest.segments.iter().position(|meta| meta.id == id)?;
                    Target::Segment(segment(at), manifest.segments[at], within)
                }
                FileKind::Tables => side(manifest.tables),
                FileKind::Index => side(manifest.index.file),
            }
        } else {
            Target::Manifest(Box::new(manifest.clone()))
        };
        Some(ScrubStep {
            dir: dir.clone(),
            pass: self,
            target,
        })
    }
}

impl ScrubStep {
    /// Reads and checks the bytes of this step.
    #[must_use]
    pub fn run(self, view: &dyn DiskView) -> Scrubbed {
        let ScrubStep {
            dir,
            mut pass,
            target,
        } = self;
        let (bytes, damage, within) = match target {
            Target::Manifest(manifest) => {
                pass.manifest_done = true;
                let (bytes, damage) = check_manifest(view, &dir, &manifest);
                (bytes, damage, None)
            }
            Target::Segment(segment, meta, within) => {
                let path = file::path(&dir, FileKind::Segment, meta.id);
                if within.record < segment.directory().len() {
                    check_records(view, &path, &segment, within)
                } else {
                    let (bytes, damage) = check_frame(view, &dir, &segment, &meta);
                    (bytes, damage, None)
                }
            }
            Target::Side(path, file, within) => check_side(view, &path, file, within),
        };
        pass.within = within;
        Scrubbed {
            pass,
            bytes,
            damage,
        }
    }
}

/// The result of a check: bytes read, damage, and the progress within the file.
type Checked = (u64, Option<Damage>, Option<Within>);

fn check_manifest(view: &dyn DiskView, dir: &FilePath, known: &Manifest) -> (u64, Option<Damage>) {
    let read = Manifest::read(&Medium(view), dir);
    let damage = match read {
        Ok(Some(found)) if found == *known => None,
        Ok(_) => {
            let reason = "it is not the last one written";
            Some(ReadError::damaged(&Manifest::path(dir), 0, reason))
        }
        Err(error) => Some(error.into_read_error()),
    };
    let damage = damage.map(|error| repairable(error, Part::Side));
    (known.encoded_bytes(), damage)
}

fn repairable(error: ReadError, part: Part) -> Damage {
    Damage {
        error,
        records: Vec::new(),
        part,
    }
}

fn check_records(
    view: &dyn DiskView,
    path: &FilePath,
    segment: &Segment,
    mut within: Within,
) -> Checked {
    let run = segment.run_of(within.record, STORE_SCRUB_STEP_BYTES);
    within.record = run.end;
    let directory = segment.directory();
    let start = directory.span(run.start).start;
    let len = directory.span(run.end - 1).end - start;
    let offset = file::HEADER_BYTES + start as u64;
    let bytes = match view.read_medium(path, offset, len) {
        Ok(bytes) if bytes.len() == len => bytes,
        Ok(_) => {
            let error = DiskError::short_read(path, offset, len);
            let lost = segment.mark_damaged(run);
            return (0, Some(lost_records(error.into(), lost)), Some(within));
        }
        Err(error) => {
            let lost = segment.mark_damaged(run);
            return (0, Some(lost_records(error.into(), lost)), Some(within));
        }
    };
    let mut damage: Option<Damage> = None;
    for at in run {
        let span = directory.span(at);
        let Err(error) = segment.check(at, &bytes[span.start - start..span.end - start]) else {
            continue;
        };
        let lost = segment.mark_damaged(at..at + 1);
        damage
            .get_or_insert_with(|| lost_records(error, Vec::new()))
            .records
            .extend(lost);
    }
    (len as u64, damage, Some(within))
}

fn lost_records(error: ReadError, records: Vec<Rev>) -> Damage {
    Damage {
        error,
        records,
        part: Part::Records,
    }
}

fn check_frame(
    view: &dyn DiskView,
    dir: &FilePath,
    segment: &Segment,
    meta: &SegmentMeta,
) -> (u64, Option<Damage>) {
    let path = file::path(dir, FileKind::Segment, meta.id);
    let read = file::check_len(view, &path, meta).and_then(|()| {
        file::read_directory(
            |offset, len| view.read_medium(&path, offset, len),
            &path,
            meta,
        )
    });
    let bytes = meta.bytes - segment.directory().data_bytes() as u64;
    let damage = read
        .err()
        .map(|error| repairable(error, Part::Frame(meta.id)));
    (bytes, damage)
}

fn check_side(view: &dyn DiskView, path: &FilePath, file: SideFile, mut within: Within) -> Checked {
    let left = file.bytes - within.offset;
    let len = left.min(STORE_SCRUB_STEP_BYTES as u64) as usize;
    let bytes = match view.read_medium(path, within.offset, len) {
        Ok(bytes) if bytes.len() == len => bytes,
        Ok(_) => {
            let error = DiskError::short_read(path, within.offset, len);
            return (0, Some(repairable(error.into(), Part::Side)), None);
        }
        Err(error) => return (0, Some(repairable(error.into(), Part::Side)), None),
    };
    within.crc = crc::extend(within.crc, &bytes);
    within.offset += len as u64;
    if within.offset < file.bytes {
        return (len as u64, None, Some(within));
    }
    let damage = (within.crc != file.crc).then(|| {
        let reason = format!(
            "its {} bytes have checksum {:08x} instead of {:08x}",
            file.bytes, within.crc, file.crc
        );
        repairable(ReadError::damaged(path, 0, reason), Part::Side)
    });
    (len as u64, damage, None)
}
