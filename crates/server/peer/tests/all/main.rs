//! Tests of the transport over loopback, also with invalid clients.

mod calls;
mod garbage;
mod refusals;
mod secure;
mod snapshots;
mod streams;
mod warnings;
mod world;
