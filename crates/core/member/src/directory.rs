//! The parts of a data directory, and the checks that they belong together.
//!
//! ```text
//! member/wal/                 the WAL, in etcd's format; `--wal-dir` moves it
//! member/store/               the state, see `docs/internals/store-format.md`
//! member/ballast              reserved space for a full disk, see `space`
//! member/wal/ballast.tmp      the same, if the WAL is on another file system
//! member/snap/db              a text for operators; etcd's tools fail to open it
//! member/forced               `--force-new-cluster` was set at the last start
//! ```
//!
//! Invariants:
//! - A new member creates its log before `member/store`. So that directory, even if it is empty,
//!   proves that there was a log, which may hold writes that the store does not have yet.
//! - A start serves the newest state of which any part knows, or fails and changes nothing.

use crate::boot_error::BootError;
use crate::etcd_database::{has_database, is_source_of, leave_note};
use crate::force_new_cluster::is_change;
use crate::founding::FOUNDING_TERM;
use crate::identity::Identity;
use tenet_base::disk::{DiskOp, DiskView, FilePath};
use tenet_base::{Index, Term};
use tenet_store::Manifest;
use tenet_wal::WalError;

/// The directories of a member, relative to the root of the disk.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the head of the module lists them")]
pub struct Layout {
    pub member: FilePath,
    pub wal: FilePath,
    pub store: FilePath,
    pub ballast: FilePath,
    pub log_ballast: FilePath,
    pub snap: FilePath,
    /// The path of etcd's database.
    pub note: FilePath,
    pub forced: FilePath,
}

impl Layout {
    /// A store without files.
    #[must_use]
    pub fn empty_store(&self, identity: Identity) -> tenet_store::Store {
        tenet_store::Store::new(self.store.clone(), identity.cluster, identity.member)
    }

    /// The paths below the data directory.
    #[must_use]
    #[expect(clippy::new_without_default, reason = "there is no other layout")]
    pub fn new() -> Self {
        let member = FilePath::new("member");
        let snap = member.join("snap");
        Layout {
            wal: member.join("wal"),
            // etcd ignores files with this extension.
            log_ballast: member.join("wal").join("ballast.tmp"),
            store: member.join("store"),
            ballast: member.join("ballast"),
            note: snap.join("db"),
            forced: member.join("forced"),
            snap,
            member,
        }
    }
}

/// The directory of the store, relative to the root of the disk.
#[must_use]
pub fn store_dir() -> FilePath {
    Layout::new().store
}

/// Whether a member has run in this directory. Then the flags for a new cluster are ignored.
///
/// # Errors
/// If the directory has a member's data, but no log.
pub fn is_initialized(view: &dyn DiskView) -> Result<bool, BootError> {
    let layout = Layout::new();
    if tenet_wal::exists(view, &layout.wal)? {
        Ok(true)
    } else if view.list(&layout.store)?.is_some() {
        Err(BootError::NoLog { data: layout.store })
    } else if has_database(view, &layout)? {
        Err(BootError::NoLog { data: layout.note })
    } else {
        Ok(false)
    }
}

/// Creates the directory of the member, without its log and store.
pub fn create_member_dir(layout: &Layout) -> Vec<DiskOp> {
    create_dir(&layout.member)
}

/// Creates the directory of the store, and the note in the place of etcd's database.
pub fn create_store_dir(layout: &Layout) -> Vec<DiskOp> {
    let mut ops = create_dir(&layout.store);
    ops.extend(leave_note(layout));
    ops
}

fn create_dir(path: &FilePath) -> Vec<DiskOp> {
    let parent = path.parent();
    vec![
        DiskOp::CreateDir { path: path.clone() },
        DiskOp::SyncDir { path: parent },
    ]
}

/// Opens the log that continues the store with this manifest, or a store that was never flushed.
///
/// # Errors
/// If the log is damaged, or log, store and etcd's database do not belong together.
pub fn open_log_of(
    view: &dyn DiskView,
    layout: &Layout,
    manifest: Option<&Manifest>,
    options: tenet_wal::Options,
) -> Result<tenet_wal::Opened, BootError> {
    let Some(manifest) = manifest else {
        return open_whole_log(view, layout, options);
    };
    let cut = (manifest.cut.applied, manifest.cut.term);
    let log = open_log(view, layout, cut, manifest.received, options)
        .map_err(|error| mismatch(view, layout, manifest).unwrap_or(error))?;
    check_same_member(layout, log.metadata, manifest)?;
    if has_database(view, layout)? && !is_source_of(view, layout, manifest, &log)? {
        return Err(BootError::DatabaseBesideStore {
            database: layout.note.clone(),
            store: layout.store.clone(),
        });
    }
    Ok(log)
}

/// Opens a log that has to hold the whole state. A snapshot record shows that it does not: that
/// is written only after a flush, and the keys of a restore were never in the log.
fn open_whole_log(
    view: &dyn DiskView,
    layout: &Layout,
    options: tenet_wal::Options,
) -> Result<tenet_wal::Opened, BootError> {
    let store = layout.store.clone();
    let has_store = view.list(&store)?.is_some();
    let log = match tenet_wal::open_with(view, &layout.wal, None, options) {
        Err(WalError::BeginsAfter { .. }) if !has_store => {
            return Err(BootError::NoStore { store });
        }
        opened => opened?,
    };
    let in_log = newest_position(&log.positions);
    // The first start may have ended between the creation of the log and that of the store.
    let is_unused = in_log.is_zero()
        && log.hard_state.term <= FOUNDING_TERM.get()
        && log.entries.iter().all(is_change);
    if !has_store && !is_unused {
        Err(BootError::NoStore { store })
    } else if !in_log.is_zero() {
        Err(BootError::StoreEmptied { store, in_log })
    } else {
        Ok(log)
    }
}

/// The index of the newest snapshot record.
pub fn newest_position(positions: &[tenet_wal::Position]) -> Index {
    positions.last().map_or(Index::ZERO, |last| last.index)
}

/// Opens the log from `cut`. If the state there was received as a snapshot, or read from etcd's
/// database, the log may end before that; then it is opened from its own newest snapshot record.
pub fn open_log(
    view: &dyn DiskView,
    layout: &Layout,
    cut: (Index, Term),
    received: bool,
    options: tenet_wal::Options,
) -> Result<tenet_wal::Opened, BootError> {
    match tenet_wal::open_with(view, &layout.wal, Some(cut), options) {
        Err(WalError::EndsBefore { .. } | WalError::TermMismatch { .. }) if received => {
            let start = tenet_wal::read(view, &layout.wal, tenet_wal::From::Newest)?.start;
            let floor = Some((start.index, start.term));
            Ok(tenet_wal::open_with(view, &layout.wal, floor, options)?)
        }
        opened => Ok(opened?),
    }
}

/// Why a sound log does not continue the store, if it is because they never belonged together.
fn mismatch(view: &dyn DiskView, layout: &Layout, manifest: &Manifest) -> Option<BootError> {
    let log = tenet_wal::read(view, &layout.wal, tenet_wal::From::Newest).ok()?;
    if let Err(error) = check_same_member(layout, log.metadata, manifest) {
        return Some(error);
    }
    let is_unused = log.damage.is_none() && log.hard_state.term <= FOUNDING_TERM.get();
    is_unused.then(|| BootError::OfEarlierCluster {
        path: layout.store.clone(),
    })
}

pub(crate) fn check_same_member(
    layout: &Layout,
    log: tenet_wal::Metadata,
    manifest: &Manifest,
) -> Result<(), BootError> {
    let log = Identity::from(log);
    let store = Identity {
        cluster: manifest.cluster,
        member: manifest.member,
    };
    if log == store {
        return Ok(());
    }
    let path = layout.store.clone();
    Err(BootError::OtherMember { path, log, store })
}
