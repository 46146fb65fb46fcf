//! Carries out [repairs](tenet_member::repair), and helps peers with theirs.
//!
//! [`Admission`] runs before the member starts, while [`Desk`] answers on its ports. A running member
//! [asks](own) for what it lacks, [serves](serve) the requests of others, and as a leader
//! [promotes](steward) those that have caught up. [`Repairs`] is what all of them report to.
//!
//! Invariant: no decision is made here that the simulator would have to repeat.

mod admission;
mod desk;
mod own;
mod serve;
mod status;
mod steward;
mod survey;

pub use admission::{Admission, Cleared};
pub use desk::Desk;
pub use status::{RepairSettings, Repairs};
pub(crate) use steward::keep_watch;
pub use survey::{Survey, survey};
