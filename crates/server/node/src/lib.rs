//! This member behind the API, and its duties towards its peers.
//!
//! [`Node`] implements the API's traits, with one file for each subject. [`Peers`] exchanges messages
//! and requests with the peers. Decisions about data or the cluster are not made here but in
//! `tenet-member`, where the simulator runs the same code.

mod auth;
mod auto_compaction;
mod backend;
mod backup;
mod browse;
mod downgrade;
mod forward;
mod hashes;
mod kv;
mod leadership;
mod leases;
mod maintenance;
mod members;
mod metrics;
mod node;
mod options;
mod overview;
mod peers;
mod preload;
mod reads;
mod repair;
mod snapshot;
mod start;
mod status;
mod task;
mod watch;
mod write;

pub use auth::{AuthOptions, Authenticator};
pub use auto_compaction::compact_when_due;
pub use backup::{BackupSettings, NamedArchive, Restoring, open_standby};
pub use node::Node;
pub use options::Options;
pub use peers::{
    HashChecks, Joined, PeerSettings, PeerTls, Peers, check_at_start, check_forced_out, join,
};
pub use repair::{Admission, Cleared, Desk, RepairSettings, Repairs, Survey, survey};
pub use start::{Locked, open, start};
