//! Text forms of etcd's tools beyond the plain values of [`crate::go`]: quoted and hexadecimal
//! bytes, JSON, YAML, rounded sizes, tables, integers in a given base.
//!
//! Each module covers one form, as a Go library prints and parses it, with that parser's errors.
//! They know nothing of etcd's messages, and do no I/O except to the writer that they get.

pub mod json;
pub mod number;
pub mod quote;
pub mod size;
pub mod table;
pub mod yaml;
