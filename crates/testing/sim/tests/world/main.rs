//! Tests of simulated members and clusters.

#![allow(clippy::print_stdout)]

mod archive;
mod auto_compaction;
mod cluster;
mod deposed;
mod determinism;
mod faults;
mod follower;
mod full_disk;
mod healing;
mod histories;
mod leases;
mod power_loss;
mod restart;
mod rot;
mod scene;
mod watches;
mod writes;
