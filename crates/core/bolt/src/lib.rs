//! bbolt files, etcd's database format: reads any of them, and writes a new one from a sorted
//! stream.
//!
//! Reading ([`Db`]) uses a [`Source`] and reads one page at a time. Writing needs the same stream
//! twice: a [`Planner`] gets the keys and the lengths of the values and computes the layout; then a
//! [`Writer`] returns the bytes of the file in order, so that the file can be sent while it is
//! produced, and holds only the incomplete pages in memory.
//!
//! Invariants: reading any bytes ends with an error that says where, never with a panic, and never
//! holds more than one path of pages; in a written file every page is reachable exactly once, keys
//! are strictly ascending, and bbolt's own check finds no error.
//!
//! This crate does no I/O and knows nothing of etcd's buckets and their contents.

mod error;
mod format;
mod read;
mod write;

pub use error::{BoltError, SourceError, WriteError};
pub use format::PAGE_BYTES;
pub use read::{Bucket, Content, Db, Entry, ReadAhead, Source, Walk};
pub use write::{Plan, Planner, Writer};
