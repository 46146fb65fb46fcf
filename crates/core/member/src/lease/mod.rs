//! Deadlines, renewals and checkpoints of leases.
//!
//! The state machine has the leases and the keys attached to them, but no clock. The [`Lessor`] of
//! the leader keeps a deadline for each lease, which renewals extend, and proposes a revoke once it
//! has passed.

mod lessor;
mod renewers;
mod table;
mod unapplied;
mod waits;
mod wheel;

pub(crate) use lessor::Renewal;
pub use lessor::{LeaseCounts, LeaseOptions, Lessor, Remaining};
pub use renewers::Renewers;
pub(crate) use unapplied::UnappliedLeases;
