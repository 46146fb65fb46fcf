//! Runs calls in which both sides stream messages.
//!
//! A method implements a [`Session`]; this module transfers messages between the session and the
//! HTTP/2 stream. Like all calls, sessions run in the task of their connection, so their turns are
//! short: receive a few requests, let the session fill an [`Outbox`], send it, and yield.
//! A session is polled for output only while there is room for it. For a slow client it therefore
//! keeps a position in its source, and no encoded messages are buffered here. A session is woken
//! through its waker only, which adds one entry to the connection's list of ready calls.
//!
//! Invariants: messages of a session are sent in order, and its status after the last of them;
//! nothing is read for a session that takes no requests.

use super::exchange::Exchange;
use super::holding::Holding;
use super::outbox::Outbox;
use super::sides::{Incoming, Outgoing, Received};
use prost::Message;
use std::future::Future;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};
use tenet_api::{Backend, Budget, Call, Front, LeaderLoss, Pieces, Record, Status};
use tenet_proto::Code;
use tokio::time::{Sleep, sleep_until};

/// The implementation of a method in which both sides stream.
pub(super) trait Session {
    /// The type of the client's messages.
    type Request: Message + Default;

    /// Whether [`Session::receive`] may be called. If not, flow control stops the client. It may
    /// become true again only while [`Session::poll`] runs.
    fn takes_requests(&self) -> bool;

    /// The memory of the responses that it has made and that are not sent, also those in the outbox.
    fn held_bytes(&self) -> usize {
        0
    }

    /// Handles a message of the client.
    fn receive(&mut self, request: Self::Request);

    /// Handles the end of the client's side of the stream.
    fn half_close(&mut self);

    /// Adds messages to `out`, checking [`Outbox::has_room`] before each. Pending if there is no
    /// more room, or no message for now; then the session must wake the task when there is one.
    /// Ready ends the call after the added messages are sent.
    fn poll(&mut self, cx: &mut Context<'_>, out: &mut Outbox) -> Poll<Status>;
}

impl<I: Incoming, O: Outgoing> Exchange<'_, I, O> {
    /// Runs a session until the call ends. `make` is called once the call is admitted.
    pub(super) async fn run_session<S: Session, B: Backend>(
        &mut self,
        front: &Front<B>,
        make: impl FnOnce(&Call, &Record<'_>) -> S,
    ) {
        if let Err(status) = self.begin_stream(front) {
            return self.finish(&status);
        }
        front.backend().await_credentials(&self.call).await;
        let mut driver = SessionDriver {
            session: make(&self.call, &self.record),
            outbox: Outbox::new(self.outbound.gzip()),
            input_ended: false,
            ended: None,
            timer: self.call.deadline.map(|at| Box::pin(sleep_until(at))),
            leader_loss: self.leader_loss(front),
            holding: Holding::default(),
        };
        let budget = front.budget();
        let status = loop {
            let long = poll_fn(|cx| match driver.poll(self, budget, cx) {
                Poll::Ready(status) => Poll::Ready(Err(status)),
                Poll::Pending => driver
                    .outbox
                    .take_long()
                    .map_or(Poll::Pending, |long| Poll::Ready(Ok(long))),
            });
            let sent = match long.await {
                Ok(long) => Box::pin(self.send_messages(budget, long)).await,
                Err(status) => Err(status),
            };
            if let Err(status) = sent {
                break status;
            }
        };
        self.finish(&status);
    }

    async fn send_messages(
        &mut self,
        budget: &Budget,
        long: Vec<Box<dyn Pieces>>,
    ) -> Result<(), Status> {
        for mut pieces in long {
            self.send_message(budget, &mut *pieces).await?;
        }
        Ok(())
    }
}

/// Transfers messages between a session and its stream.
struct SessionDriver<S> {
    session: S,
    outbox: Outbox,
    input_ended: bool,
    /// The status of a session that has ended, while its last messages are being sent.
    ended: Option<Status>,
    timer: Option<Pin<Box<Sleep>>>,
    leader_loss: Option<LeaderLoss>,
    holding: Holding,
}

impl<S: Session> SessionDriver<S> {
    /// Ready with the status that ends the call.
    fn poll<I: Incoming, O: Outgoing>(
        &mut self,
        exchange: &mut Exchange<'_, I, O>,
        budget: &Budget,
        cx: &mut Context<'_>,
    ) -> Poll<Status> {
        if let Some(status) = self.poll_outside(exchange, cx) {
            if !self.input_ended {
                // etcd counts the receive operation that the end interrupts.
                exchange.record.received(0);
            }
            return Poll::Ready(status);
        }
        // A session that was not polled for lack of room is polled after sending.
        let held = !self.outbox.has_room();
        let mut more = false;
        self.outbox.is_frugal = budget.is_used_up();
        for _ in 0..STREAM_TURN_MESSAGES {
            let took = match self.take_request(exchange, cx) {
                Ok(took) => took,
                Err(status) => {
                    // Messages that were added before the error are sent before the status.
                    self.ended = Some(status);
                    break;
                }
            };
            let gave = self.poll_session(exchange, cx);
            more = took || gave;
            if !more || !self.outbox.has_room() {
                break;
            }
        }
        let before = self.outbox.unsent_bytes();
        match self.outbox.poll_send(&mut exchange.outbound, cx) {
            Poll::Ready(Err(_)) => return Poll::Ready(Status::CANCELED),
            Poll::Ready(Ok(())) => {
                self.holding.release();
                if let Some(status) = self.ended.take() {
                    return Poll::Ready(status);
                }
                more |= held;
            }
            Poll::Pending => {
                let unsent = self.outbox.unsent_bytes();
                let held = (unsent.max(self.session.held_bytes()), unsent < before);
                if let Err(status) = self.holding.wait(budget, held, cx) {
                    return Poll::Ready(status);
                }
            }
        }
        if more {
            // Other calls run first.
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    }

    /// Checks for events that end the call regardless of its session: a reset by the client, the
    /// deadline, and the loss of the leader.
    fn poll_outside<I: Incoming, O: Outgoing>(
        &mut self,
        exchange: &mut Exchange<'_, I, O>,
        cx: &mut Context<'_>,
    ) -> Option<Status> {
        if exchange.outbound.poll_gone(cx).is_ready() {
            return Some(Status::CANCELED);
        }
        if let Some(timer) = &mut self.timer
            && timer.as_mut().poll(cx).is_ready()
        {
            return Some(Status::DEADLINE);
        }
        if let Some(lost) = &mut self.leader_loss
            && let Poll::Ready(status) = lost.as_mut().poll(cx)
        {
            return Some(status);
        }
        None
    }

    /// Passes one message of the client, or the end of its side, to the session. Returns whether
    /// there was one.
    fn take_request<I: Incoming, O: Outgoing>(
        &mut self,
        exchange: &mut Exchange<'_, I, O>,
        cx: &mut Context<'_>,
    ) -> Result<bool, Status> {
        if self.input_ended || self.ended.is_some() || !self.session.takes_requests() {
            return Ok(false);
        }
        let Poll::Ready(received) = exchange.inbound.poll_next(cx) else {
            return Ok(false);
        };
        // etcd counts receive operations, including the one that returns the end.
        let bytes = match &received {
            Ok(Received::Message(bytes)) => bytes.len(),
            _ => 0,
        };
        exchange.record.received(bytes);
        match received? {
            Received::Message(bytes) => {
                let request = S::Request::decode(bytes).map_err(|_| undecodable())?;
                self.session.receive(request);
            }
            Received::End | Received::TornPrefix => {
                self.input_ended = true;
                self.session.half_close();
            }
            Received::TornMessage => return Err(Status::new(Code::Internal, "unexpected EOF")),
        }
        Ok(true)
    }

    /// Polls the session for output. Returns whether it added any.
    fn poll_session<I: Incoming, O: Outgoing>(
        &mut self,
        exchange: &Exchange<'_, I, O>,
        cx: &mut Context<'_>,
    ) -> bool {
        if self.ended.is_some() || !self.outbox.has_room() {
            return false;
        }
        if let Poll::Ready(status) = self.session.poll(cx, &mut self.outbox) {
            self.ended = Some(status);
        }
        let (messages, bytes) = self.outbox.take_added();
        if messages > 0 {
            exchange.record.sent(messages, bytes);
        }
        messages > 0
    }
}

fn undecodable() -> Status {
    Status::new(
        Code::Internal,
        "grpc: failed to unmarshal the received message: proto: cannot parse invalid wire-format \
         data",
    )
}

#[cfg(test)]
#[path = "duplex_tests.rs"]
mod tests;

/// Messages that a bidirectional stream receives or sends before it yields.
const STREAM_TURN_MESSAGES: usize = 256;
