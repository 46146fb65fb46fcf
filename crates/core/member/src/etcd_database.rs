//! What a start has to know about the path of etcd's database: whose directory this is.
//!
//! A directory of ours has a note at that path, which etcd's tools fail to open. A database that was
//! taken over gets another name before the member writes to the log, so that etcd does not continue
//! an old state on a newer log.

use crate::boot_error::BootError;
use crate::directory::{Layout, check_same_member, newest_position, open_log};
use crate::snapshot::TakeInError;
use bytes::Bytes;
use std::sync::Arc;
use tenet_base::disk::{DiskError, DiskOp, DiskView, FilePath, FileReader};
use tenet_base::{Index, MemberId, Term};
use tenet_bolt::{Content, Db, Source, SourceError};
use tenet_store::Manifest;

/// The first line of the text at the path of etcd's database in a directory of ours. It must not
/// change: it tells the note from a database.
const NOTE_HEAD: &str = "This is a data directory of Tenet, not of etcd.\n";
const NOTE: &str = "\
This is a data directory of Tenet, not of etcd.
The key-value store is in member/store and the log in member/wal.
Take a snapshot from the running server to move data to etcd.
";

/// The name that etcd's database gets when the directory is ours.
pub const KEPT_DATABASE: &str = "db.etcd";
const NOTE_TEMPORARY: &str = "db.note";

/// Whether a directory with a log is etcd's.
///
/// Beside a store of ours, a database counts only if it is ahead of it in the same log: then etcd
/// has continued a directory whose migration was cut short at the end.
pub fn is_etcds(
    view: &dyn DiskView,
    layout: &Layout,
    options: tenet_wal::Options,
) -> Result<bool, BootError> {
    if !has_database(view, layout)? {
        return Ok(false);
    }
    let Some(manifest) = Manifest::read(view, &layout.store)? else {
        return Ok(true);
    };
    let Ok(applied) = applied_in(view, &layout.note) else {
        return Ok(false);
    };
    let continues = |log: tenet_wal::Opened| check_same_member(layout, log.metadata, &manifest);
    let is_ahead = applied.0 > manifest.cut.applied;
    Ok(is_ahead
        && open_log(view, layout, applied, false, options)
            .and_then(continues)
            .is_ok())
}

/// Whether etcd's database beside a store is left from a takeover or a migration that was cut short
/// at its end. Any other was put there by somebody, who expects it to be served.
pub(crate) fn is_source_of(
    view: &dyn DiskView,
    layout: &Layout,
    manifest: &Manifest,
    log: &tenet_wal::Opened,
) -> Result<bool, DiskError> {
    let received = received_database(layout, newest_position(&log.positions));
    let source = match manifest.received && view.len(&received)?.is_some() {
        true => vec![&layout.note, &received],
        false => vec![&layout.note],
    };
    let cut = (manifest.cut.applied, manifest.cut.term);
    Ok(source.into_iter().any(|path| {
        applied_in(view, path).is_ok_and(|applied| applied == cut)
            && knows_member(view, path, manifest.member).is_ok_and(|knows| knows)
    }))
}

/// Where etcd keeps a snapshot that it has received, until it moves it to the place of its database.
pub fn received_database(layout: &Layout, index: Index) -> FilePath {
    layout.snap.join(&format!("{:016x}.snap.db", index.get()))
}

/// Whether a file that begins with these bytes is the note in the place of etcd's database.
#[must_use]
pub fn is_note(head: &[u8]) -> bool {
    head.starts_with(NOTE_HEAD.as_bytes())
}

/// Whether a database is at the path of etcd's, and not our note.
pub fn has_database(view: &dyn DiskView, layout: &Layout) -> Result<bool, DiskError> {
    if view.len(&layout.note)?.is_none() {
        return Ok(false);
    }
    let found = view.read_at(&layout.note, 0, NOTE_HEAD.len())?;
    // A note that is partially written or has a few damaged bytes is ours, too.
    let wrong = found
        .iter()
        .zip(NOTE_HEAD.bytes())
        .filter(|(a, b)| **a != *b);
    let is_unwritten = found.iter().filter(|byte| **byte != 0).count() <= 1;
    let ours = is_unwritten || wrong.count() <= found.len().div_ceil(4);
    Ok(!ours)
}

/// Writes the note. It is not synced: a start without it writes it again.
pub(crate) fn leave_note(layout: &Layout) -> Vec<DiskOp> {
    let mut ops = vec![DiskOp::CreateDir {
        path: layout.snap.clone(),
    }];
    ops.extend(write_note(&layout.note));
    ops.push(DiskOp::Close {
        path: layout.note.clone(),
    });
    ops
}

/// Gives etcd's database its other name and puts the note in its place, in one step.
pub(crate) fn set_database_aside(layout: &Layout) -> Vec<DiskOp> {
    let kept = layout.snap.join(KEPT_DATABASE);
    let temporary = layout.snap.join(NOTE_TEMPORARY);
    let sync_names = || DiskOp::SyncDir {
        path: layout.snap.clone(),
    };
    let mut ops = vec![
        // Left by a start that was cut short here.
        DiskOp::Remove { path: kept.clone() },
        DiskOp::Link {
            from: layout.note.clone(),
            to: kept,
        },
    ];
    ops.extend(write_note(&temporary));
    ops.extend([
        DiskOp::SyncData {
            path: temporary.clone(),
        },
        DiskOp::Close {
            path: temporary.clone(),
        },
        sync_names(),
        DiskOp::Rename {
            from: temporary,
            to: layout.note.clone(),
        },
        sync_names(),
    ]);
    ops
}

fn write_note(path: &FilePath) -> [DiskOp; 2] {
    [
        DiskOp::Create {
            path: path.clone(),
            reserve_bytes: 0,
        },
        DiskOp::Write {
            path: path.clone(),
            offset: 0,
            data: Bytes::from_static(NOTE.as_bytes()),
        },
    ]
}

fn open_database(view: &dyn DiskView, path: &FilePath) -> Result<Db<DatabaseFile>, BootError> {
    let file = DatabaseFile {
        len_bytes: view.len(path)?.unwrap_or(0),
        reader: view.open(path)?,
    };
    Db::open(file).map_err(|error| unusable(path, error.into()))
}

/// Whether a database lists `member` as a present or removed one, or lists nobody yet.
pub fn knows_member(
    view: &dyn DiskView,
    path: &FilePath,
    member: MemberId,
) -> Result<bool, BootError> {
    let db = open_database(view, path)?;
    let ids = member_ids(&db).map_err(|error| unusable(path, error))?;
    Ok(ids.is_empty() || ids.contains(&member.to_string().into()))
}

fn member_ids(db: &Db<DatabaseFile>) -> Result<Vec<Bytes>, TakeInError> {
    let mut ids = Vec::new();
    for name in [&b"members"[..], b"members_removed"] {
        if let Some(entries) = db.bucket(name)? {
            for entry in db.walk(&entries) {
                ids.push(entry?.key);
            }
        }
    }
    Ok(ids)
}

/// The last entry in a database.
pub fn applied_in(view: &dyn DiskView, path: &FilePath) -> Result<(Index, Term), BootError> {
    let db = open_database(view, path)?;
    let meta = read_meta(&db).map_err(|error| unusable(path, error))?;
    let (index, term) = meta;
    if index > 0 && term == 0 {
        return Err(BootError::DatabaseTooOld { path: path.clone() });
    }
    Ok((Index(index), Term(term)))
}

/// Reads `consistent_index` and `term`; zero if they are missing, as in a database without an entry.
fn read_meta(db: &Db<DatabaseFile>) -> Result<(u64, u64), TakeInError> {
    let mut meta = (0, 0);
    let Some(entries) = db.bucket(b"meta")? else {
        return Ok(meta);
    };
    for entry in db.walk(&entries) {
        let entry = entry?;
        let Content::Value(value) = &entry.content else {
            continue;
        };
        let number = || value.first_chunk().map_or(0, |be| u64::from_be_bytes(*be));
        match &entry.key[..] {
            b"consistent_index" => meta.0 = number(),
            b"term" => meta.1 = number(),
            _ => {}
        }
    }
    Ok(meta)
}

/// The error for a database that cannot be read.
pub fn unusable(path: &FilePath, error: TakeInError) -> BootError {
    match error {
        TakeInError::Scratch(error) => BootError::Disk(error),
        error => BootError::Database {
            path: path.clone(),
            error: Box::new(error),
        },
    }
}

/// The database as a source of pages.
struct DatabaseFile {
    reader: Arc<dyn FileReader>,
    len_bytes: u64,
}

impl Source for DatabaseFile {
    fn len_bytes(&self) -> u64 {
        self.len_bytes
    }

    fn read_at(&self, offset: u64, len: usize) -> Result<Bytes, SourceError> {
        let read = self.reader.read(offset, len);
        read.map_err(|error| SourceError(error.reason))
    }
}
