//! Writes the metrics of the member and of its connections to peers.

mod durations;
mod member;
mod peers;

pub(crate) use member::collect;
pub(crate) use peers::collect_peers;
