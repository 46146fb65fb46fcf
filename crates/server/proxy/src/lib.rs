//! Another cluster behind the API: the backend of `tenet grpc-proxy`, and the connections of
//! `tenet gateway`.
//!
//! [`Proxy`] runs calls on a cluster through `tenet-client`, as the user of each call. Methods are
//! passed on by their type, so none is spelled out here unless the proxy treats it differently.
//! Watchers of a range share one watch ([`watch`]), and renewals of leases share a stream.
//!
//! Invariants: nothing is answered from a cache, so a response is never older than one of the
//! cluster. No call has other rights than its caller. Sockets and flags are left to the server.

mod backend;
mod callers;
mod gateway;
mod health;
mod members;
mod received;
mod watch;

pub use backend::{Proxy, ProxyOptions};
pub use gateway::{Gateway, Target};
pub use members::Registration;
pub use received::ReceivedChunks;
pub use watch::Watches;
