//! Crash tests of the WAL, of drafts, and of the takeover of etcd's data, on the simulated disk.

#![allow(clippy::print_stdout, reason = "counts are printed with --nocapture")]

mod drafts;
mod takeover;
mod wal_crashes;
mod wal_scrub;
mod wal_work;
