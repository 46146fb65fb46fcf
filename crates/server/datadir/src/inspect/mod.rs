//! Reads the data directory of a stopped member, Tenet's or etcd's: who it is, how far it got, and
//! what is damaged.
//!
//! Invariants:
//! - Nothing is written. Files are opened for reading, and the log is applied in memory.
//! - Damage is a finding, not an error: each part is read on its own, as far as it can be.

mod etcd;
mod findings;
mod log;
mod replay;
mod report;
mod store;

pub use report::{
    Check, Damage, DirectoryKind, Ids, Inspection, KnownMember, LogState, Part, Replayed, Stored,
};

use crate::error::StartError;
use crate::{prepare, restore};
use findings::Findings;
use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tenet_base::disk::{DiskError, DiskView};
use tenet_base::{Index, MemberId};
use tenet_disk::{RealDisk, Roots, lock_holder};
use tenet_member::directory::Layout;
use tenet_member::etcd_database::is_etcds;
use tenet_state::{Member, State};

/// Why a directory was not inspected.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum InspectError {
    #[error("cannot read {path}: {error}; check the path, and run as the member's user")]
    Access { path: PathBuf, error: io::Error },
    #[error(
        "the data directory {path} is in use by a running member{}: stop it first, or ask it with \
         \"tenet ctl endpoint status\"",
        holder.map(|pid| format!(" (pid {pid})")).unwrap_or_default()
    )]
    InUse { path: PathBuf, holder: Option<u32> },
    #[error(
        "{path} holds no data of a member: give the member's --data-dir, which has a folder \"member\""
    )]
    NoMember { path: PathBuf },
    #[error("{0}; check the path, and run as the member's user")]
    Disk(#[from] DiskError),
    #[error(transparent)]
    Start(#[from] StartError),
}

/// What could be read of the store, or of etcd's database.
#[derive(Debug, Default)]
struct Base {
    ids: Option<Ids>,
    stored: Option<Stored>,
    /// The members as of `stored`.
    members: Option<Vec<Member>>,
    state: Option<State>,
}

impl Base {
    fn of(state: State) -> Base {
        let (applied, term) = state.applied();
        Base {
            ids: None,
            stored: Some(Stored {
                applied,
                term,
                revision: state.revision(),
            }),
            members: Some(state.members().cloned().collect()),
            state: Some(state),
        }
    }
}

/// Inspects a data directory. No member can start in it meanwhile.
///
/// # Errors
/// If it is locked by a member or by a [`DataDir`](crate::DataDir), cannot be opened, or holds no
/// member. Damage is no error: see [`Inspection::damage`].
pub fn inspect(roots: &Roots, check: Check) -> Result<Inspection, InspectError> {
    let layout = Layout::new();
    let _directory_lock = lock_shared(roots, &roots.data_dir)?;
    let database = roots.locate(&layout.note);
    let database_lock = database.exists().then(|| lock_shared(roots, &database));
    let _database_lock = database_lock.transpose()?;
    restore::reject_unfinished(&roots.data_dir)?;
    prepare::reject_hidden_log(roots)?;

    let disk = RealDisk::new(roots.clone(), Arc::default(), false);
    let kind = kind_of(&disk, &layout)?.ok_or_else(|| InspectError::NoMember {
        path: roots.data_dir.clone(),
    })?;
    let mut findings = Findings::new(roots);
    let base = match kind {
        DirectoryKind::Tenet => store::read(&disk, &layout, check, &mut findings),
        DirectoryKind::Etcd => etcd::read(&disk, &layout, check, &mut findings),
    };
    let applied = base.stored.map_or(Index::ZERO, |stored| stored.applied);
    let log = log::read(&disk, &layout, applied, check, &mut findings)?;
    if findings.allow_a_start() {
        match kind {
            DirectoryKind::Tenet => store::check_fit(&disk, &layout, &mut findings),
            DirectoryKind::Etcd => etcd::check_fit(&disk, &layout, &base, &mut findings),
        }
    }
    let ids = log.as_ref().map(log::Read::ids).or(base.ids);
    let (stored, log_state) = (base.stored, log.as_ref().map(|log| log.state(base.stored)));
    let (members, replayed) = replay::run(base, log.as_ref(), &mut findings);
    let is_own = |member: &&Member| ids.is_some_and(|ids| ids.member == member.id);
    let own = members.iter().find(is_own).cloned().unwrap_or_default();
    let data_dir = std::path::absolute(&roots.data_dir).unwrap_or_else(|_| roots.data_dir.clone());
    Ok(Inspection {
        data_dir: data_dir.display().to_string(),
        kind,
        ids,
        name: own.name,
        peer_urls: own.peer_urls,
        members: members.into_iter().map(known).collect(),
        log: log_state,
        stored,
        replayed,
        check,
        damage: findings.damage,
        notes: findings.notes,
    })
}

/// Takes the shared form of a lock that a running member holds exclusively: Tenet on the directory,
/// etcd on its database.
fn lock_shared(roots: &Roots, path: &Path) -> Result<File, InspectError> {
    let inaccessible = |error| InspectError::Access {
        path: path.to_owned(),
        error,
    };
    let file = File::open(path).map_err(inaccessible)?;
    match file.try_lock_shared() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(InspectError::InUse {
            path: roots.data_dir.clone(),
            holder: lock_holder(path),
        }),
        Err(TryLockError::Error(error)) => Err(inaccessible(error)),
    }
}

/// Whose directory this is; `None` if it has no part of a member.
fn kind_of(view: &dyn DiskView, layout: &Layout) -> Result<Option<DirectoryKind>, DiskError> {
    /// More than the first line of the note.
    const HEAD_BYTES: usize = 256;
    if view.list(&layout.store)?.is_some() {
        // The error is a damaged manifest, which the store's check reports.
        let is_etcds = is_etcds(view, layout, tenet_wal::Options::default()).unwrap_or(false);
        return Ok(Some(match is_etcds {
            true => DirectoryKind::Etcd,
            false => DirectoryKind::Tenet,
        }));
    }
    if view.len(&layout.note)?.is_none() {
        return Ok(view.list(&layout.wal)?.map(|_| DirectoryKind::Etcd));
    }
    let head = view.read_at(&layout.note, 0, HEAD_BYTES)?;
    Ok(Some(match tenet_member::is_note(&head) {
        true => DirectoryKind::Tenet,
        false => DirectoryKind::Etcd,
    }))
}

/// The member's flags are unknown, so no limit may reject an entry that the member accepted.
fn state_config() -> tenet_state::Config {
    tenet_state::Config {
        member: MemberId::ZERO,
        min_lease_ttl_s: 0,
        quota_bytes: -1,
        learners_max: usize::MAX,
    }
}

fn known(member: Member) -> KnownMember {
    KnownMember {
        id: member.id,
        name: member.name,
        peer_urls: member.peer_urls,
        client_urls: member.client_urls,
        is_learner: member.is_learner,
    }
}
