//! Tests of the whole configuration.
//!
//! [`recorded`] compares the rules of etcd with recorded output of etcd 3.7.1, and [`own`] tests
//! what is specific to Tenet.

mod own;
mod recorded;
