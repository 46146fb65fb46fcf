//! Runs a member on real threads, clocks and disks.
//!
//! Each actor of `tenet-member` has a named thread that reads from a [`mailbox`]. The transports
//! call [`Node`] from their own tasks. This crate decides nothing about data: it moves messages,
//! runs disk operations in order, and exits the process after a fatal error.
//!
//! It does decide about timing, and the simulator does not run these rules: back-pressure from a
//! slow store (`store_lag`), the pacing of background work (`disk`, `store_thread`), delayed
//! messages and wake-ups (`held_commits`, `late_wake`), and retries (`write`, `leases`, `forward`).

mod auth;
mod background;
mod cause;
mod clock;
mod cores;
mod data_dir;
mod disk;
mod downgrade;
mod fatal;
mod forward;
mod from_etcd;
mod hand_over;
mod hashes;
mod held_commits;
mod late_wake;
mod leases;
mod mailbox;
#[cfg(test)]
mod mailbox_tests;
mod metrics;
mod node;
mod options;
mod page_cache;
mod peers;
mod preload;
mod reads;
mod restore;
mod router;
mod snapshot;
mod status;
mod steps;
mod store_lag;
mod store_thread;
mod sync;
mod threads;
mod to_etcd;
mod waiter;
mod write;

pub use data_dir::{StartError, is_initialized};
pub use disk::{SnapshotSpace, StreamSteps, raise_descriptor_limit, remove_large_file};
pub use metrics::{DiskMetrics, Metrics, ReadMetrics, Timer};
pub use node::{ETCD_CLUSTER_VERSION, ETCD_VERSION, Node, Opened, open, start};
pub use options::Options;
pub use peers::{
    ForwardError, InstallSnapshotError, Matched, OutgoingSnapshot, PeerTransport, ResponseFuture,
    ttl_or_zero,
};
pub use reads::{
    LongMessage, LongRangeResponse, OpenError, OpenedRange, OpenedResponse, RangeStream,
    UnreadResponse, Watches,
};
pub use restore::{Restore, RestoreError, RestoreTarget};
pub use snapshot::SnapshotStream;
pub use steps::{Steps, with_steps};
pub use tenet_member::{
    AuthInfo, BootError, Founder, Identity, NewCluster, Pulled, Retention, TakeInError, is_note,
    take_in,
};
pub use tenet_mvcc::DirectorySize;
pub use to_etcd::{MigrateDirectoryError, MigrateTarget, Migrated, migrate_to_etcd};
