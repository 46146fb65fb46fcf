//! Connects the running member to the API and to its peers.
//!
//! [`LocalMember`] is the backend that runs calls on this member. [`Peers`] exchanges messages and
//! requests with the peers, and connects to the current members. Decisions about data or the
//! cluster are not made here but in `tenet-member`, where the simulator runs the same code.

mod auth;
mod auto_compaction;
mod browse;
mod cause;
mod cluster;
mod downgrade;
mod forward;
mod hashes;
mod kv;
mod leases;
mod maintenance;
mod member;
mod membership;
mod metrics;
mod node;
mod options;
mod overview;
mod peers;
mod preload;
mod reads;
mod snapshot;
mod status;
mod task;
mod write;

pub use auth::{AuthOptions, Authenticator};
pub use auto_compaction::compact_when_due;
pub use member::{Chunks, LocalMember, RemainingRange, StreamWatches};
pub use membership::{
    ForwardError, InstallSnapshotError, Matched, OutgoingSnapshot, PeerTransport, ResponseFuture,
    ttl_or_zero,
};
pub use node::{ETCD_CLUSTER_VERSION, ETCD_VERSION, Node, Opened, open, start};
pub use options::Options;
pub use peers::{
    HashChecks, PeerSettings, PeerTls, Peers, check_at_start, check_forced_out, check_founder, join,
};
pub use reads::{
    LongMessage, LongRangeResponse, OpenError, OpenedRange, OpenedResponse, RangeStream,
    UnreadResponse, Watches,
};
pub use snapshot::SnapshotStream;
