//! The multi-version key-value store, with one writer and readers that never wait for it.
//!
//! [`Mvcc`] is the writer's side, owned by the applier. [`Views`] is the readers' side: each
//! [`View`] is an immutable, consistent state with the index of the entry that it is as of.
//!
//! Invariants: a view never changes; the result of a read at a revision depends only on the writes
//! and the compact revision, never on the progress of a physical compaction; a write transaction
//! raises the main revision by one if and only if it changed something.
//!
//! This crate knows nothing of Raft, leases, users or sockets.

mod events;
mod export;
mod hash;
mod import;
mod index;
mod index_file;
mod interest;
mod long;
mod maintain;
mod mvcc;
mod placeholder;
mod plan;
mod range;
mod record;
mod recover;
mod request;
mod select;
mod stream;
mod txn;
mod usage;
mod view;
mod walk;

pub use events::{Event, EventHead, History};
pub use export::{Export, ExportPosition};
pub use hash::NewestHash;
pub use import::{Import, ImportError, Imported};
pub use index::{IndexStats, PREFETCH_KEYS_MAX};
pub use index_file::IndexWriter;
pub use interest::{Interest, InterestIndex};
pub use long::{LongRange, Measured, Opened, SortedRange};
pub use mvcc::Mvcc;
pub use placeholder::{are_placeholders, defer, deferred};
pub use request::{KeyMeta, KvHash, MvccError, RangeResult, Size};
pub use stream::{RangeChunk, RangeEnd, RangeStream};
pub use txn::WriteTxn;
pub use usage::DirectorySize;
pub use view::{View, Views};
pub use walk::KeyRevision;
