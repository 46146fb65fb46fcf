//! Tests the store against a simple twin: a map with the full history of every key.
mod bucket;
mod files;
mod full_leaves;
mod harness;
mod histories;
mod long;
mod reclaim;
mod recorded;
mod recovery;
mod streams;
mod threads;
mod twin;
mod usage;
