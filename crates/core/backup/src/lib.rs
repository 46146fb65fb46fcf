//! The archive of a cluster, without I/O: its format, what members ship and expire, and the replay that
//! restores any second.
//!
//! An archive has *bases*, which are whole states, and *runs* of committed entries with *marks* that say
//! which entry was the newest at which second. A restore loads a base and replays runs until it stops; a
//! stand-by does not stop. `docs/internals/archive-format.md` has the bytes.
//!
//! ```text
//! member ──▶ Board ──▶ Shipper ──▶ runs  ──┐               ┌──▶ Replay
//!              └─────▶ Upkeep ───▶ bases ──┴──▶ Catalog ───┴──▶ Follower
//! ```
//!
//! Invariants:
//! - Only committed entries are shipped, and those are the same on all members. So any member can
//!   continue another's archive, and runs that overlap do no harm.
//! - No two objects have the same name, so none is ever overwritten.
//! - A replay applies a run only if it names the entry that the replay has applied last.
//! - Nothing here can delay a write: it reads the log and published views.

mod archive;
mod base;
mod board;
mod catalog;
mod changes;
mod error;
mod follower;
mod keys;
mod log;
mod name;
mod object;
mod reader;
mod refound;
mod replay;
mod shipper;
#[cfg(test)]
mod tests;
mod tidy;
mod upkeep;
mod verify;

pub use archive::{Archive, Bucket, MemoryBucket};
pub use board::{Board, Now, Status};
pub use catalog::{Catalog, Listed, Span};
pub use changes::{Change, each_change};
pub use error::{Error, Flaw, Utc};
pub use follower::{ARCHIVE_LEADER, Followed, Follower, Origin};
pub use keys::Keys;
pub use log::{Log, Source};
pub use name::{KeyId, Mark, Name, timeline_of};
pub use reader::{Point, Reader, Target};
pub use refound::Founded;
pub use replay::{InMemory, Replay, Workplace};
pub use shipper::Shipper;
pub use tidy::Policy;
pub use upkeep::Upkeep;
pub use verify::{Scope, Verified, verify, verify_newest};
