//! The decisions of calls that take several steps: when to wait, to retry, to forward or to give up.
//!
//! Each type says what the next step is, given the outcome of the last. The caller only executes
//! the steps: a task in the server, the scheduler in the simulator. Nothing here waits.

mod cause;
mod forward;
mod renewal;
mod write;

pub use cause::Situation;
pub use forward::{ForwardError, Forwarding, OnNewLeader};
pub use renewal::{RenewalStep, Renewals};
pub use write::{WriteRetries, WriteStep};
