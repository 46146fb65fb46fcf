//! The two sides of a call's stream.
//!
//! The steps of a call are the same for all clients. The messages of a gRPC client are frames on an
//! HTTP/2 stream ([`super::inbound`], [`super::outbound`]); those of a client with JSON are
//! translated ([`crate::json`]).

use bytes::Bytes;
use std::future::{Future, poll_fn};
use std::task::{Context, Poll};
use tenet_api::Status;
pub(crate) use tenet_http2::Gone;
use tokio::time::Instant;

/// The result of a receive operation.
pub(crate) enum Received {
    /// A decompressed message.
    Message(Bytes),
    /// The client has ended its side of the stream after a complete message.
    End,
    /// The client's side ended within the prefix of a message.
    TornPrefix,
    /// The client's side ended within a message.
    TornMessage,
}

/// The receiving side.
pub(crate) trait Incoming: Send {
    /// The next message.
    fn next(&mut self) -> impl Future<Output = Result<Received, Status>> + Send {
        poll_fn(|cx| self.poll_next(cx))
    }

    /// See [`Incoming::next`].
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Received, Status>>;
}

/// The sending side. Messages have the prefix of gRPC.
pub(crate) trait Outgoing: Send {
    /// Whether messages are compressed.
    fn gzip(&self) -> bool;

    /// Ready once the client has reset the stream or closed the connection.
    fn poll_gone(&mut self, cx: &mut Context<'_>) -> Poll<Gone>;

    /// See [`tenet_http2::Responder::remind_by`].
    fn remind_by(&mut self, _: &Context<'_>, _deadline: Instant) -> bool {
        false
    }

    /// Sends one short message. It waits only if the stream has much queued.
    fn send(&mut self, message: Bytes) -> impl Future<Output = Result<(), Gone>> + Send;

    /// Ready while the client reads.
    fn poll_window(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Gone>>;

    /// Sends as much of `part` as the client reads. Ready once all of it is sent. No part ends within the
    /// prefix of a message.
    fn poll_part(&mut self, cx: &mut Context<'_>, part: &mut Bytes) -> Poll<Result<(), Gone>>;

    /// Ends the response.
    fn finish(&mut self, status: &Status);
}
