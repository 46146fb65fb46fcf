//! How a member heals, joins and is replaced, and how a cluster recovers from a lost quorum.
//!
//! Damage belongs to one member: it takes itself out of service for what it cannot vouch for, and
//! climbs only as far as it must.
//!
//! | step | when | what happens |
//! |---|---|---|
//! | fetch | a value cannot be read | a peer sends it; the running applier proves and uses the copy |
//! | log | the scrub finds damage in the log | the store is flushed past the damage, and the segment is removed |
//! | rebuild | the store is unusable, or its hash is not the majority's | a peer's state replaces the store; log, votes and id stay |
//! | rejoin | the log is damaged, gone, or older than what the member has acknowledged | it returns under a new id, as a learner, and is promoted |
//!
//! Rebuild and rejoin happen before the member starts. [`diagnose`] says what is left of its data, it
//! asks its peers for their [`Standing`], and [`Applicant::plan`] says what to do next. A running
//! member that needs either step [marks](files::mark) its directory and restarts. The leader's side
//! of a rejoin is in [`succession`].
//!
//! Invariants:
//! - A member that may have forgotten a vote or an acknowledgement never uses its id again.
//! - Every step can be cut short and repeated: what is next follows from the files and from the list
//!   of members alone.
//! - Damaged files are set aside only when a peer is ready to replace them, and are not deleted
//!   before the next repair.
//! - Only a member's own request removes it, and one that an operator has removed stays out.

mod applicant;
#[cfg(test)]
mod applicant_tests;
mod diagnosis;
pub mod files;
#[cfg(test)]
mod fixtures;
pub mod journal;
mod promises;
mod protocol;
pub mod recovery;
#[cfg(test)]
mod recovery_tests;
pub mod succession;
#[cfg(test)]
mod succession_tests;

pub use applicant::{Applicant, Founding, Plan};
pub use diagnosis::{Data, diagnose};
pub use promises::Promise;
pub(crate) use promises::Promises;
pub use protocol::{Entrant, LogStanding, Reach, Reply, Request, Stage, Standing};
