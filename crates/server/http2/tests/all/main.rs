//! Tests of a connection: with frames written by hand, and with the client of the `h2` crate. Our own
//! client is tested with its server.

mod client;
mod frames;
mod library;
mod wire;
