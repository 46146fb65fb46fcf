//! Reads and checks the database and the `.snap` files of an inspected directory of etcd.
//!
//! bbolt has checksums only for its two meta pages. The others are checked for their structure, so
//! a changed byte within a value goes unnoticed.

use super::findings::Findings;
use super::{Base, Check, Part, state_config};
use bytes::Bytes;
use std::ops::Range;
use std::sync::Arc;
use tenet_base::disk::{DiskError, DiskView, FilePath, FileReader};
use tenet_bolt::{BoltError, Content, Db, PAGE_BYTES, ReadAhead, Source, SourceError};
use tenet_member::directory::{Layout, newest_position, open_log};
use tenet_member::etcd_database::{applied_in, knows_member, received_database};
use tenet_member::{BootError, TakeInError, take_in};
use tenet_state::{Import, Member};
use tenet_store::Store;

pub(super) fn read(
    view: &dyn DiskView,
    layout: &Layout,
    check: Check,
    findings: &mut Findings<'_>,
) -> Base {
    let path = newest_database(view, layout);
    if check == Check::Full {
        check_snap_files(view, &layout.snap, findings);
    }
    let file = match Database::open(view, &path) {
        Ok(file) => file,
        Err(error) => {
            findings.of_disk(Part::Store, &error);
            return Base::default();
        }
    };
    if check == Check::Full {
        check_pages(&file, &path, findings);
    }
    if let Err(error @ BootError::DatabaseTooOld { .. }) = applied_in(view, &path) {
        findings.add(Part::Store, &path, None, error);
        return Base::default();
    }
    let mut import = Import::of_leader(state_config(), Store::default());
    match take_in(file.clone(), &mut import) {
        Ok(_) => return Base::of(import.finish_of_leader()),
        Err(TakeInError::File(error)) => add_bolt(error, &path, findings),
        Err(TakeInError::Entry { offset, error }) => {
            findings.add(Part::Store, &path, Some(offset), error);
        }
        Err(error) => findings.add(Part::Store, &path, None, error),
    }
    Base {
        members: members(file),
        ..Base::default()
    }
}

/// Checks that a sound log continues a sound database, as a takeover does.
pub(super) fn check_fit(
    view: &dyn DiskView,
    layout: &Layout,
    base: &Base,
    findings: &mut Findings<'_>,
) {
    let cut = base.stored.map_or_default(|at| (at.applied, at.term));
    let database = newest_database(view, layout);
    let fits = open_log(view, layout, cut, true, Default::default()).and_then(|log| {
        let (member, in_log) = (log.metadata.member, newest_position(&log.positions));
        if !knows_member(view, &database, member)? {
            let log = member;
            Err(BootError::DatabaseOfOtherCluster { database, log })
        } else if cut.0 < in_log {
            Err(BootError::DatabaseBehindLog {
                database,
                applied: cut.0,
                in_log,
            })
        } else {
            Ok(())
        }
    });
    match fits {
        Ok(()) => {}
        Err(BootError::Wal(error)) => findings.of_log(&layout.wal, error),
        Err(error) => findings.add(Part::Store, &layout.note, None, error),
    }
}

/// The usual database, unless etcd was killed between receiving a snapshot and moving it there.
fn newest_database(view: &dyn DiskView, layout: &Layout) -> FilePath {
    let log = tenet_wal::outline(view, &layout.wal);
    let in_log = log.map_or_default(|log| newest_position(&log.positions));
    let received = received_database(layout, in_log);
    let is_behind = applied_in(view, &layout.note).is_ok_and(|(applied, _)| applied < in_log);
    match is_behind && matches!(view.len(&received), Ok(Some(_))) {
        true => received,
        false => layout.note.clone(),
    }
}

fn check_snap_files(view: &dyn DiskView, dir: &FilePath, findings: &mut Findings<'_>) {
    // A directory that cannot be listed is reported with the database in it.
    let names = view.list(dir).ok().flatten().unwrap_or_default();
    for name in names.iter().filter(|name| name.ends_with(".snap")) {
        let path = dir.join(name);
        let file = view.read_at(&path, 0, usize::MAX);
        match file.map(|file| tenet_wal::snap::decode(&file)) {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => findings.add(Part::Optional, &path, None, error),
            Err(error) => findings.of_disk(Part::Optional, &error),
        }
    }
}

fn check_pages(file: &Database, path: &FilePath, findings: &mut Findings<'_>) {
    // The import reports a file that cannot be opened.
    let Ok(db) = Db::open(ReadAhead::new(file.clone())) else {
        return;
    };
    for error in db.check() {
        add_bolt(error, path, findings);
    }
    // bbolt silently falls back to the other meta page, and so to an older transaction.
    let second = PAGE_BYTES as u64;
    for (offset, blank) in [(0, second..u64::MAX), (second, 0..second)] {
        let alone = Database {
            blank,
            ..file.clone()
        };
        if matches!(Db::open(alone), Err(BoltError::NotADatabase)) {
            let reason = "this meta page is invalid; the other one is used, which may be older";
            findings.add(Part::Store, path, Some(offset), reason);
        }
    }
}

fn add_bolt(error: BoltError, path: &FilePath, findings: &mut Findings<'_>) {
    match error {
        BoltError::Damaged { offset, reason } => {
            findings.add(Part::Store, path, Some(offset), reason);
        }
        BoltError::Source { offset, error } => findings.add(Part::Store, path, Some(offset), error),
        error => findings.add(Part::Store, path, None, error),
    }
}

/// The members in a database whose other buckets may be damaged.
fn members(file: Database) -> Option<Vec<Member>> {
    let db = Db::open(file).ok()?;
    let bucket = db.bucket(b"members").ok()??;
    let member = |entry: Result<tenet_bolt::Entry, _>| match entry.ok()?.content {
        Content::Value(json) => Member::from_json(&json).ok(),
        Content::Bucket(_) => None,
    };
    db.walk(&bucket).map(member).collect()
}

/// A database as a source of pages.
#[derive(Clone)]
struct Database {
    reader: Arc<dyn FileReader>,
    len_bytes: u64,
    /// Offsets that read as zeros.
    blank: Range<u64>,
}

impl Database {
    fn open(view: &dyn DiskView, path: &FilePath) -> Result<Self, DiskError> {
        Ok(Database {
            reader: view.open(path)?,
            len_bytes: view.len(path)?.unwrap_or(0),
            blank: 0..0,
        })
    }
}

impl Source for Database {
    fn len_bytes(&self) -> u64 {
        self.len_bytes
    }

    fn read_at(&self, offset: u64, len: usize) -> Result<Bytes, SourceError> {
        if self.blank.contains(&offset) {
            return Ok(vec![0; len].into());
        }
        let read = self.reader.read(offset, len);
        read.map_err(|error| SourceError(error.reason))
    }
}
