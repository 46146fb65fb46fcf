//! A gRPC server over HTTP/2 that behaves like grpc-go.
//!
//! All calls of a connection run in the task of the connection: one wake-up for all calls that
//! finish together, and one write for their responses. A call in which both sides stream is a
//! session in that task ([`duplex`]).
//!
//! Where gRPC servers differ, clients of etcd get the behaviour of grpc-go: texts and codes for
//! oversized, undecodable and compressed messages, for unknown methods and malformed headers, and
//! trailers. The tests expect the texts that a running etcd has sent.
//!
//! Invariants: rules about calls are in `tenet-api`, not here; the memory that a client can make a
//! connection use is limited ([`budget`]).

mod budget;
mod calls;
mod connection;
mod dispatch;
mod duplex;
mod exchange;
mod frames;
mod head;
mod holding;
mod inbound;
mod keep_alive;
mod long;
mod outbound;
mod outbox;
mod reflection;
mod sides;
mod trailers;
mod turns;
mod waker;
mod watch;
mod web;

pub use connection::GrpcOptions;
pub(crate) use connection::{Phase, Server, serve_connection};
pub(crate) use dispatch::run;
pub(crate) use exchange::Exchange;
pub(crate) use head::Metadata;
pub(crate) use inbound::{PREFIX_BYTES, too_large};
pub(crate) use sides::{Gone, Incoming, Outgoing, Received};
pub(crate) use web::Web;
