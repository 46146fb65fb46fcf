//! Runs the actors of a member on real threads and clocks.
//!
//! Each actor of `tenet-member` has a named thread that reads from a mailbox. This crate decides
//! nothing: it moves messages, runs disk operations in order, and exits the process after a fatal
//! error.

pub mod background;
mod clock;
mod fatal;
mod hand_over;
mod late_wake;
mod mailbox;
#[cfg(test)]
mod mailbox_tests;
mod mailboxes;
mod metrics;
mod router;
mod start;
mod steps;
mod store_thread;
mod sync;
mod threads;
mod waiter;

pub use clock::SystemClock;
pub use hand_over::hand_over_long;
pub use mailboxes::{Mailboxes, Outlet};
pub use metrics::{Metrics, ReadMetrics};
pub use start::{Actors, Threads};
pub use steps::Steps;
pub use waiter::{Answered, TaskWaiter};
