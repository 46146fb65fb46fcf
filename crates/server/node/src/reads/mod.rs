//! Reads of keys, and the limits on their memory and threads.
//!
//! All clients share one [`KeptViews`] and one [`ColdReads`]. Both are per member, not per
//! connection, so a slow or large read takes no more than its share from the others.

mod cold;
mod failure;
mod kept;
mod message;
mod range;
mod txn;

pub(crate) use cold::ColdReads;
pub(crate) use failure::read_error;
pub(crate) use kept::KeptViews;
pub(crate) use message::{LongMessage, Part};
pub(crate) use range::Chunks;
