//! The replicated state machine: applies committed entries and returns responses.
//!
//! [`State`] is the writer's side, owned by the applier; [`StateViews`] is the readers' side.
//! Beside them are the checks of a request before it is proposed ([`check_txn`] and the like,
//! [`Quota`]) and reads from a published view ([`read_txn`]).
//!
//! Invariants: the effects of an entry depend only on the entries before it, never on a clock, on
//! randomness or on this member's disk; an entry is applied as a whole or not at all; readers see
//! the state between two entries, never in the middle of one.
//!
//! This crate knows nothing of the Raft protocol, the WAL, threads or sockets.

mod alarm;
mod applied;
mod apply;
mod auth;
mod check;
mod counts;
mod durable;
mod export;
mod failure;
mod identity;
mod import;
mod index_backlog;
mod kv;
mod later_entries;
mod lease;
mod members;
mod outline;
mod placeholders;
mod quota;
mod read;
mod state;
mod tables;
#[cfg(test)]
mod tests;
mod txn;
mod version;
mod views;

pub use applied::{Applied, ConfApplied, Fatal, Response};
pub use auth::{Access, Auth, Authorized, Checks, Grants, ROOT, Requester, logged_out};
pub use check::{check_delete_range, check_put, check_range, check_range_stream, check_txn};
pub use counts::Counts;
pub use durable::{HashJob, RecoverError, stored_members};
pub use export::{Export, ExportJob, TableBucket};
pub use failure::ReadFailure;
pub use identity::{Arrival, added_member_id, bootstrap_member_id, cluster_id};
pub use import::{Import, ImportError, InitialCluster};
pub use lease::{Lease, LeaseKeys};
pub use members::{Member, promotion_json};
pub use outline::{Outlined, outline};
pub use placeholders::{GIVEN_UP, List};
pub use quota::{Quota, lease_grant_cost, put_cost, txn_cost};
pub use read::{needs_records, read_hash_kv, read_needed, read_txn};
pub use state::{Config, State};
pub use txn::{is_read_only, is_serializable};
pub use version::Version;
pub use views::{ClusterView, StateView, StateViews};
