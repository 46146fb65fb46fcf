//! Reads that return much or wait for the medium, and the limits on their memory and threads.
//!
//! All clients share one [`ReadBudget`] and one [`ColdReads`]. Both are per member, not per
//! connection, so a slow or large read takes no more than its share from the others.

mod browse;
mod budget;
mod cold;
mod long;
mod watches;

pub(crate) use budget::{ReadBudget, Share};
pub(crate) use cold::ColdReads;
pub use long::{LongRangeResponse, OpenedRange, RangeStream};
pub use watches::Watches;
