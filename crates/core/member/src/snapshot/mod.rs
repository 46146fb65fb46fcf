//! Writes and reads snapshots of the state, as a bbolt file or as a stream of entries.
//!
//! Both forms have the same content at one applied index: etcd's buckets with their entries in
//! order. The [file](file) is for backups and for members that run etcd. The [stream](entries) is
//! for members that run Tenet: the sender need not lay out pages, and the receiver can process each
//! entry as it arrives. Every entry of a received snapshot is validated, and one invalid entry
//! rejects all of it.

mod entries;
mod file;
mod received;
mod walk;

pub use entries::EntryStream;
pub use file::SnapshotFile;
pub use received::{Receiver, StreamImport, TakeInError, take_in};

use tenet_bolt::WriteError;
use tenet_store::ReadError;

/// Why a snapshot cannot be written.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// An entry does not fit into the format.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// A value cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
}
