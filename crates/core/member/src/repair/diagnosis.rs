//! Says what is left of a member's data when it cannot start.
//!
//! Only damage and loss are repaired. Parts of different members, a newer format or a lack of rights
//! need an operator, who may want something else than a repair would give.

use super::Promise;
use crate::boot_error::BootError;
use crate::directory::Layout;
use crate::etcd_database::has_database;
use crate::identity::Identity;
use tenet_base::Index;
use tenet_base::disk::DiskView;
use tenet_proto::raftpb::Entry;
use tenet_state::RecoverError;
use tenet_store::{Manifest, OpenError};
use tenet_wal::WalError;

/// What a member has on its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the comments of the variants name the fields")]
pub enum Data {
    /// Nothing.
    Empty,
    /// All that it needs to start. `is_new` if it has neither voted nor acknowledged an entry.
    Sound {
        identity: Identity,
        promise: Promise,
        is_new: bool,
    },
    /// A sound log, which continues any state that has applied the entry `needs`.
    Log {
        identity: Identity,
        promise: Promise,
        needs: Index,
    },
    /// No log that can be trusted; the ids, if any file still tells them.
    Unusable(Option<Identity>),
}

impl Data {
    /// The ids of the member whose data it is.
    #[must_use]
    pub fn identity(&self) -> Option<Identity> {
        match self {
            Data::Empty => None,
            Data::Sound { identity, .. } | Data::Log { identity, .. } => Some(*identity),
            Data::Unusable(identity) => *identity,
        }
    }
}

/// What is left after a start has failed with `error`; `None` if that is not because of damage.
#[must_use]
pub fn diagnose(view: &dyn DiskView, error: &BootError) -> Option<Data> {
    let layout = Layout::new();
    let is_of_store = match error {
        BootError::Store(OpenError::Read(error))
        | BootError::Recover(RecoverError::Keys(error)) => error.is_data_lost().then_some(true),
        BootError::Recover(RecoverError::Disk(error)) => error.is_data_lost.then_some(true),
        BootError::Recover(_)
        | BootError::NoStore { .. }
        | BootError::StoreEmptied { .. }
        | BootError::StoreMarked { .. }
        | BootError::Wal(WalError::BeginsAfter { .. }) => Some(true),
        BootError::Wal(error) => is_damage(error).then_some(false),
        BootError::NoLog { .. } | BootError::Marked { .. } => Some(false),
        _ => None,
    }?;
    // A start would take etcd's database for one that somebody has put beside the rebuilt store.
    if is_of_store && has_database(view, &layout) != Ok(false) {
        return None;
    }
    match tenet_wal::read(view, &layout.wal, tenet_wal::From::Newest) {
        Ok(log) if is_of_store && log.damage.as_ref().is_none_or(|end| end.rot.is_none()) => {
            Some(Data::Log {
                identity: log.metadata.into(),
                promise: Promise {
                    term: log.hard_state.term.into(),
                    index: log.entries.last().map_or(log.start.index, Entry::index),
                },
                needs: log.start.index,
            })
        }
        Ok(log) => Some(Data::Unusable(Some(log.metadata.into()))),
        Err(error) => is_damage(&error).then(|| {
            let manifest = Manifest::read(view, &layout.store).ok().flatten();
            Data::Unusable(manifest.map(
                |Manifest {
                     cluster, member, ..
                 }| Identity { cluster, member },
            ))
        }),
    }
}

fn is_damage(error: &WalError) -> bool {
    !matches!(error, WalError::Disk(error) if !error.is_data_lost)
}
