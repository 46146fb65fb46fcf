//! Connections to the endpoints, and the choice of one for each call.
//!
//! Knows HTTP/2, and nothing of the API.

mod connection;
mod endpoint;
mod failure;
mod page;
mod pool;
mod socket;

pub(crate) use connection::Channel;
pub(crate) use endpoint::Endpoint;
pub(crate) use failure::Failure;
pub(crate) use pool::{Pool, jitter};
pub use socket::Peer;
