//! The base of all crates of Tenet: newtypes for numbers that must not be mixed up, limits and
//! shared sizes, checksums, counters, and the traits for time, randomness, cores and the disk.
//!
//! Invariant: nothing here does I/O, reads a clock or draws a random number. Code that only uses
//! these traits behaves the same in the server and in the simulator.

#[cfg(all(feature = "instrumented", not(debug_assertions)))]
compile_error!("known bugs are not for releases: build without the feature `instrumented`");

pub mod cache_lines;
pub mod cores;
pub mod counters;
pub mod crc;
pub mod directory;
pub mod disk;
pub mod ids;
pub mod incidents;
pub mod key_head;
pub mod limits;
pub mod memory_disk;
pub mod memory_drafts;
pub mod search;
pub mod sizes;
pub mod varint;
pub mod world;

pub use ids::{ClusterId, Index, LeaseId, MemberId, Revision, Term};
pub use world::{Clock, Rng};
