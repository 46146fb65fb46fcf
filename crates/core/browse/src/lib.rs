//! Queries for people who look at the data: keys as a tree, searches, and differences between
//! revisions.
//!
//! A query may cover millions of keys, so it runs in steps of bounded work, each on the newest view.
//! Invariants: all steps read the revision of the first, or fail once that is compacted; no key
//! outside the span of the request is read or counted; a response has a bounded size.
//!
//! This crate knows neither users nor threads: the caller checks the rights for the span.

mod across;
mod changes;
mod cursor;
mod page;
mod pattern;
mod read;
mod search;
mod timeline;
mod tree;

pub use across::ChangesAcross;
pub use changes::{Changes, History};
pub use pattern::PatternError;
pub use read::read;
pub use search::Search;
pub use timeline::Timeline;
pub use tree::{Children, Outline};

use tenet_mvcc::{MvccError, View};

/// A query that runs in steps.
pub trait Query: Send + 'static {
    /// What it returns, without a header.
    type Response: Send + 'static;

    /// Does a bounded amount of work, which may wait for the disk. Returns a response once there is
    /// one.
    ///
    /// # Errors
    /// If the revision is compacted or in the future, or a record cannot be read.
    fn step(&mut self, view: &View) -> Result<Option<Self::Response>, MvccError>;
}
