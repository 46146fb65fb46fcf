//! etcd's write-ahead log and .snap formats, without I/O: writing appends [`DiskOp`]s to the
//! caller's list, reading goes through a [`DiskView`].
//!
//! A log is a directory of numbered segments; a segment is a sequence of frames; a frame holds a
//! record: an entry, a hard state, a snapshot record, or one of the records at the head of a
//! segment. A running checksum covers all records in order, across segments. etcd 3.5 to 3.7 can
//! read what this crate writes, and the other way round.
//!
//! Invariants:
//! - A batch is one write that ends with a hard-state record and is followed by zeros. The next
//!   batch is written only after the sync. So a power loss tears at most the last batch, and any
//!   other damage is an error ([`WalError`]), never truncated.
//! - Entries up to the store's applied index are never truncated.
//! - Memory for reading is bounded by what the files hold, and every record is verified before use.
//!
//! This crate knows nothing of consensus or of the contents of entries.
//!
//! [`DiskOp`]: tenet_base::disk::DiskOp
//! [`DiskView`]: tenet_base::disk::DiskView

mod error;
mod frame;
#[cfg(test)]
mod golden_tests;
mod log_map;
mod name;
mod open;
mod payload;
mod read_back;
mod replay;
mod scan;
mod scrub;
pub mod snap;
mod tail;
mod window;
mod writer;

pub use error::WalError;
pub use open::{
    Cut, Damage, From, Log, Opened, Outline, exists, locate_committed, open, open_with, outline,
    read,
};
pub use payload::{Metadata, Position};
pub use read_back::{Span, entries};
pub use scrub::{Extent, Scrub, Scrubbed};
pub use writer::{
    Options, Preparation, WalWriter, batch_bytes, create, create_founded, create_with,
    position_bytes,
};
