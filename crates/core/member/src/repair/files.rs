//! The operations of a repair on the data directory: marks, and setting damaged files aside.
//!
//! ```text
//! member/unusable             the member must not use its id again; the text says why
//! member/store/unusable       the store has to be rebuilt; the text says why
//! member/store/rebuilding     the store is being rebuilt
//! member/store.damaged/       the store before the last rebuild
//! member.damaged/             everything before the last rejoin
//! <--wal-dir>/*.wal.damaged   the log before the last rejoin, if it has a directory of its own
//! ```
//!
//! Invariant: a mark is inside what it condemns, so one rename sets both aside.

use crate::boot::Options;
use crate::boot_error::BootError;
use crate::directory::{Layout, create_member_dir, create_store_dir};
use crate::identity::Identity;
use crate::store_jobs::StoreJob;
use tenet_base::disk::{DiskError, DiskOp, DiskView, FilePath};
use tenet_state::State;

const MARK: &str = "unusable";
const REBUILDING: &str = "rebuilding";
const SET_ASIDE: &str = ".damaged";
/// The longest text of a mark that is read.
const REASON_BYTES_MAX: usize = 4 * 1024;

/// The part of a member's data that a repair replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The store, by a rebuild.
    Store,
    /// Everything, by a rejoin.
    Member,
}

impl Part {
    fn dir(self) -> FilePath {
        match self {
            Part::Store => Layout::new().store,
            Part::Member => Layout::new().member,
        }
    }

    /// Where it is set aside, relative to the data directory.
    #[must_use]
    pub fn aside(self) -> FilePath {
        damaged(&self.dir())
    }
}

fn damaged(path: &FilePath) -> FilePath {
    path.parent().join(&format!("{}{SET_ASIDE}", path.name()))
}

/// Makes the next start replace a part, for this reason.
#[must_use]
pub fn mark(part: Part, reason: &str) -> Vec<DiskOp> {
    write(&part.dir().join(MARK), reason.as_bytes().to_vec())
}

/// Writes a small file, which appears whole or not at all.
#[must_use]
pub fn write(path: &FilePath, data: Vec<u8>) -> Vec<DiskOp> {
    let temporary = path.parent().join(&format!("{}.tmp", path.name()));
    let file = || temporary.clone();
    vec![
        DiskOp::Create {
            path: file(),
            reserve_bytes: 0,
        },
        DiskOp::Write {
            path: file(),
            offset: 0,
            data: data.into(),
        },
        DiskOp::SyncData { path: file() },
        DiskOp::Close { path: file() },
        DiskOp::Rename {
            from: file(),
            to: path.clone(),
        },
        sync_parent(path),
    ]
}

/// Removes a file durably.
#[must_use]
pub fn remove(path: &FilePath) -> Vec<DiskOp> {
    vec![DiskOp::Remove { path: path.clone() }, sync_parent(path)]
}

fn sync_parent(path: &FilePath) -> DiskOp {
    let path = path.parent();
    DiskOp::SyncDir { path }
}

fn reason_in(view: &dyn DiskView, path: &FilePath) -> Result<Option<String>, DiskError> {
    if view.len(path)?.is_none() {
        return Ok(None);
    }
    let text = view.read_at(path, 0, REASON_BYTES_MAX)?;
    Ok(Some(String::from_utf8_lossy(&text).into_owned()))
}

/// Checks the marks of a member that has run before. An operator overrules them by forcing a new
/// cluster, and that of the store also by switching repairs off: it may be the last copy.
///
/// # Errors
/// If a part must not be used.
pub(crate) fn check_marks(view: &dyn DiskView, options: &Options) -> Result<(), BootError> {
    let (member, store) = (Part::Member.dir(), Part::Store.dir());
    let is_forced = options.force_new_cluster;
    if !is_forced && let Some(reason) = reason_in(view, &member.join(MARK))? {
        return Err(BootError::Marked { reason });
    }
    let reason = match view.len(&store.join(REBUILDING))? {
        Some(_) => Some("a rebuild did not finish".to_owned()),
        None => reason_in(view, &store.join(MARK))?.filter(|_| options.repairs && !is_forced),
    };
    reason.map_or(Ok(()), |reason| Err(BootError::StoreMarked { reason }))
}

/// Removes the marks that a start has overruled.
pub(crate) fn remove_marks(view: &dyn DiskView) -> Result<Vec<DiskOp>, DiskError> {
    let mut ops = Vec::new();
    for path in [Part::Member, Part::Store].map(|part| part.dir().join(MARK)) {
        if view.len(&path)?.is_some() {
            ops.extend(remove(&path));
        }
    }
    Ok(ops)
}

/// Replaces what the last repair has set aside by a directory.
fn put_aside(part: Part) -> Vec<DiskOp> {
    let (from, to) = (part.dir(), part.aside());
    vec![
        DiskOp::RemoveDir { path: to.clone() },
        sync_parent(&to),
        DiskOp::Rename { from, to },
        sync_parent(&part.dir()),
    ]
}

/// Whether a start would replace a part of the data for a mark.
///
/// # Errors
/// If the directory cannot be read.
pub fn is_marked(view: &dyn DiskView) -> Result<bool, DiskError> {
    Ok(!remove_marks(view)?.is_empty() || view.len(&Part::Store.dir().join(REBUILDING))?.is_some())
}

/// Sets the store aside, and makes an empty directory for the new one.
///
/// # Errors
/// If the directory cannot be read.
pub fn begin_rebuild(view: &dyn DiskView) -> Result<Vec<DiskOp>, DiskError> {
    let layout = Layout::new();
    let names = view.list(&layout.store)?.unwrap_or_default();
    let is_own = |name: &String| name.starts_with(REBUILDING);
    let mut ops = create_member_dir(&layout);
    if names.iter().any(is_own) {
        let unfinished = names.iter().filter(|name| !is_own(name));
        ops.extend(unfinished.flat_map(|name| remove(&layout.store.join(name))));
    } else if !names.is_empty() {
        ops.extend(put_aside(Part::Store));
    }
    ops.extend(create_store_dir(&layout));
    ops.extend(write(&layout.store.join(REBUILDING), Vec::new()));
    Ok(ops)
}

/// The flush of a peer's state into the directory of [`begin_rebuild`], and the operations that end
/// the rebuild after it.
#[must_use]
pub fn finish_rebuild(
    state: &mut State,
    identity: Identity,
    options: &Options,
) -> (StoreJob, Vec<DiskOp>) {
    let layout = Layout::new();
    let empty = State::over(
        options.state_config(identity.member),
        layout.empty_store(identity),
    );
    let flush = StoreJob::install(state, &empty);
    (flush, remove(&layout.store.join(REBUILDING)))
}

/// The next operations that set all data of the member aside; none once it has no data.
///
/// # Errors
/// If a directory cannot be read.
pub fn set_member_aside(view: &dyn DiskView) -> Result<Vec<DiskOp>, DiskError> {
    let layout = Layout::new();
    let log = view.list(&layout.wal)?.unwrap_or_default();
    let ending = |end| log.iter().filter(move |name| name.ends_with(end));
    if view
        .list(&layout.member)?
        .is_some_and(|names| !names.is_empty())
    {
        let earlier = ending(SET_ASIDE).flat_map(|name| remove(&layout.wal.join(name)));
        return Ok(earlier.chain(put_aside(Part::Member)).collect());
    }
    // The log has a directory of its own, which may be a mount point.
    let rename = |name: &String| {
        let from = layout.wal.join(name);
        let (to, sync) = (damaged(&from), sync_parent(&from));
        [DiskOp::Rename { from, to }, sync]
    };
    Ok(ending(".wal").flat_map(rename).collect())
}
