//! Tests of a connection: with frames written by hand, and with the client of the `h2` crate.

mod frames;
mod library;
mod wire;
