//! Connects the running member to the API and to its peers.
//!
//! [`LocalMember`] is the backend that runs calls on this member. [`Peers`] exchanges messages and
//! requests with the peers, and connects to the current members. Decisions about data or the
//! cluster are not made here but in `tenet-member`, where the simulator runs the same code.

mod auth;
mod auto_compaction;
mod browse;
mod cluster;
mod kv;
mod maintenance;
mod member;
mod metrics;
mod overview;
mod peers;
mod task;

pub use auth::{AuthOptions, Authenticator};
pub use auto_compaction::compact_when_due;
pub use member::{Chunks, LocalMember, RemainingRange, Watches};
pub use peers::{
    HashChecks, PeerSettings, PeerTls, Peers, check_at_start, check_forced_out, check_founder, join,
};
