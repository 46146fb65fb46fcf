//! One member of a cluster as four actors that exchange messages, without any I/O of its own.
//!
//! [`Consensus`] drives the Raft core and holds the waiters of proposals and reads. [`LogWriter`]
//! makes entries durable. [`Applier`] runs committed entries through the state machine and
//! completes the waiters. [`Keeper`] flushes the state so that the log can be truncated. Beside the
//! actors, [`Frontend`] checks and encodes requests on the caller's thread, [`Lessor`] keeps the
//! deadlines of leases, and [`Budget`] paces background work. [`boot`] creates all of them from a new
//! or an existing data directory.
//!
//! ```text
//! Frontend ──▶ Consensus ──▶ LogWriter ──▶ disk
//!                 ▲  │           │
//!                 │  └◀──────────┘ durable
//!                 │  └──▶ Applier ──▶ waiters, published views
//!                 └─────────┘ │
//!                  applied    └──▶ Keeper ──▶ disk
//! ```
//!
//! Invariants: nothing here does I/O, reads a clock, starts a thread or draws a random number, so
//! the simulator runs exactly this code. A write is acknowledged only after it is durable in this
//! member's log, committed, applied and published. The caller must deliver the inputs of each actor
//! in the order in which they were produced, and exit the process on the first `fatal` output.

mod applied_operations;
mod applier;
mod apply_messages;
mod auth_info;
mod awaited;
mod boot;
mod boot_error;
mod budget;
mod calls;
mod cluster_version;
mod compactor;
mod consensus;
pub mod corruption;
pub mod directory;
mod entry_data;
pub mod etcd_database;
pub mod force_new_cluster;
pub mod founding;
mod frontend;
mod identity;
mod installation;
pub mod joining;
mod keeper;
mod lease;
mod log_writer;
mod logged;
mod messages;
pub mod newcomer;
mod own_proposals;
mod progress;
mod proposal;
mod reads;
mod reconfigure;
pub mod repair;
mod slab;
mod snapshot;
mod space;
mod store_jobs;
mod tokens;
mod unread;
mod v2_store;
mod waiter;
mod watch;

pub use applied_operations::{AppliedOperations, OPERATIONS_COUNT, operation_name};
pub use applier::Applier;
pub use apply_messages::{ApplyInput, ApplyOutputs, StopReason};
pub use auth_info::AuthInfo;
pub use boot::{Booted, Options, boot};
pub use boot_error::BootError;
pub use budget::Budget;
pub use calls::{
    ForwardError, Forwarding, OnNewLeader, RenewalStep, Renewals, Situation, WriteRetries,
    WriteStep,
};
pub use cluster_version::{next_version, propose_version};
pub use compactor::{Compactor, Retention};
pub use consensus::{Consensus, LagLimits};
pub use directory::{is_initialized, store_dir};
pub use etcd_database::is_note;
pub use founding::Founder;
pub use frontend::{Frontend, Limits, Write};
pub use identity::{Identity, RequestIds};
pub use keeper::{CompletedJob, Keeper, KeeperInput, KeeperOutputs};
pub use lease::{LeaseCounts, LeaseOptions, Lessor, Remaining, Renewers};
pub use log_writer::{LogInput, LogOutputs, LogWriter};
pub use logged::{Logged, apply_logged};
pub use messages::{Awaited, Committed, Input, JobNews, LogAppend, Notice, Outputs, Witness};
pub use own_proposals::OwnProposals;
pub use progress::{Permit, Progress};
pub use proposal::{Change, Prepared, Proposal};
pub use reconfigure::ClusterHealth;
pub use snapshot::{
    EntryStream, Receiver, SnapshotError, SnapshotFile, StreamImport, TakeInError, take_in,
};
pub use space::{SpaceReport, first_segment, spare_bytes};
pub use store_jobs::{Abandoned, JobResult, JobRunner, KeeperError, StoreJob};
pub use tokens::{IssuedToken, Tokens};
pub use unread::UnreadValues;
pub use v2_store::members_of;
pub use waiter::{Outcome, Waiter};
pub use watch::{
    LongEvents, LongResponses, Pulled, WatchCounts, WatchHub, WatchOptions, WatchSession,
};
