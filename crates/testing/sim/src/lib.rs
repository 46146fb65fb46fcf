//! Deterministic simulation of disks, members and clusters.
//!
//! The simulator runs the same `member` and `raft` code as the server, with a simulated disk,
//! network and clock. A run is a pure function of its seed and its settings.
//!
//! Invariant: nothing here reads a real clock, uses another source of randomness than the seed, or
//! starts a thread; equal seeds give equal traces.

pub mod cluster;
pub mod disk;
pub mod history;
pub mod member;
pub mod raft;
mod sent_state;
pub mod workload;
