//! The server's side of HTTP/2 (RFC 9113), made for many short calls on one connection.
//!
//! A [`Connection`] is polled by one task. It reads frames, shows the header fields of each request
//! to its owner without a map or an allocation, and hands out the two sides of the stream: a
//! [`RequestBody`] and a [`Responder`]. Responses are framed into one buffer, which leaves in one
//! write. Where the standard leaves a choice, the behaviour is that of grpc-go.
//!
//! Tenet has its own HTTP/2 because the `h2` library took two thirds of the CPU time of a get.
//!
//! Invariants: no input causes a panic; what a client can make a connection keep is bounded by the
//! limits in `tenet_base::limits`; a stream exists from its HEADERS frame until its response is
//! framed or it is reset; an idle connection holds no large buffer.
//!
//! It knows nothing of gRPC's messages and methods. Server push and priorities are not used.
//!
//! [`client`] is the other side, for the load generator. The server does not use it.

pub mod client;
mod connection;
mod frame;
mod head;
mod hpack;
mod output;
mod pings;
mod receive;
mod sides;
mod stream_table;
mod streams;
mod window;

pub use connection::{Connection, Ended};
pub use frame::{Reason, Violation};
pub use head::RequestHead;
pub use hpack::{CommonFields, Fields};
pub use receive::Options;
pub use sides::{RequestBody, Responder};
pub use streams::Gone;
