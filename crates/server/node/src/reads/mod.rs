//! Reads that return much or wait for the medium, and the limits on their memory and threads.
//!
//! All clients share one [`KeptViews`] and one [`ColdReads`]. Both are per member, not per
//! connection, so a slow or large read takes no more than its share from the others.

mod browse;
mod cold;
mod kept;
mod long;
mod message;
mod txn;
mod watches;

pub(crate) use cold::ColdReads;
pub(crate) use kept::KeptViews;
pub use long::{LongRangeResponse, OpenedRange, RangeStream};
pub use message::LongMessage;
pub(crate) use txn::Unread;
pub use txn::{OpenError, OpenedResponse, UnreadResponse};
pub use watches::Watches;
