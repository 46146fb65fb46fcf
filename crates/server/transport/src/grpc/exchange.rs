//! The steps of a call, from its headers to its trailers, that all methods share.
//!
//! The code for a kind of method receives the request ([`Exchange::receive`]), runs the work until
//! it is done, the deadline passes or the client has gone ([`race`]), and responds
//! ([`Exchange::answer`]). Missing, truncated, undecodable and extra messages get the errors of
//! grpc-go.

use super::connection::Link;
use super::frames;
use super::head::{CallMetadata, Encoding, Head};
use super::inbound::Inbound;
use super::outbound::Outbound;
use super::sides::{Incoming, Outgoing, Received};
use bytes::Bytes;
use prost::Message;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tenet_api::{
    Backend, Budget, Call, Caller, Front, Kind, LeaderLoss, Method, Origin, Record, Rpc, Status,
    Steps,
};
use tenet_http2::{RequestBody, Responder};
use tenet_proto::Code;
use tokio::time::{Instant, sleep_until};

/// A call that is canceled at most so long before its deadline counts as timed out: its request may
/// have taken that much longer to arrive than its reset.
const DEADLINE_MARGIN_MS: u64 = 50;
/// A stream that has queued more than this waits for its client before it sends another message.
pub(crate) const STREAM_QUEUED_BYTES_MAX: usize = 16 * 1024;

/// Maximum size of a message that etcd sends.
const MESSAGE_BYTES_MAX: u64 = i32::MAX as u64;

/// A call with both directions of its stream.
pub(crate) struct Exchange<'a, I = Inbound, O = Outbound> {
    pub(super) call: Call,
    pub(super) record: Record<'a>,
    pub(super) inbound: I,
    pub(super) outbound: O,
    /// The header `client-api-version`.
    api_version: Option<Box<[u8]>>,
    /// Whether the client requires a leader (`hasleader`).
    requires_leader: bool,
}

/// Starts a call of a gRPC client.
#[inline]
pub(super) fn open<B: Backend>(
    link: &Link<B>,
    head: Head,
    body: RequestBody,
    responder: Responder,
) -> Exchange<'_> {
    let Link { server, caller, .. } = link;
    let gzip = head.encoding == Encoding::Gzip;
    let outbound = Outbound::new(responder, head.content_type, gzip);
    let message_bytes_max = server.options.message_bytes_max;
    let inbound = Inbound::new(body, head.encoding, message_bytes_max, &link.partial);
    Exchange::new(
        &server.front,
        head.method,
        caller.clone(),
        head.deadline,
        head.metadata,
        (inbound, outbound),
    )
}

impl<'a, I: Incoming, O: Outgoing> Exchange<'a, I, O> {
    /// Starts a call whose headers were accepted.
    pub(crate) fn new<B: Backend>(
        front: &'a Front<B>,
        method: Method,
        caller: Arc<Caller>,
        deadline: Option<Instant>,
        metadata: CallMetadata,
        (inbound, outbound): (I, O),
    ) -> Exchange<'a, I, O> {
        Exchange {
            call: Call {
                method,
                credentials: metadata.credentials,
                caller,
                deadline,
                trace: metadata.trace,
                origin: Origin::Client,
                steps: Steps::default(),
            },
            record: front.record(method),
            inbound,
            outbound,
            api_version: metadata.api_version,
            requires_leader: metadata.requires_leader,
        }
    }

    pub(super) fn is_unary(&self) -> bool {
        self.call.method.description().kind == Kind::Unary
    }

    fn admit<B: Backend>(&self, front: &Front<B>) -> Result<(), Status> {
        let api_version = self.api_version.as_deref();
        front.admit(&self.call, api_version, self.requires_leader)
    }

    /// Receives the request of a method that has only one. `None` if the call has ended.
    pub(super) async fn receive<M: Rpc, B: Backend>(
        &mut self,
        front: &Front<B>,
    ) -> Option<M::Request> {
        if !self.is_unary() {
            self.record.start();
            if let Err(status) = self.admit(front) {
                self.finish(&status);
                return None;
            }
        }
        let bytes = match self.receive_only().await {
            Ok(bytes) => bytes,
            Err(status) => return self.reject_request(&status),
        };
        self.record.request(&bytes);
        let Ok(request) = M::decode(bytes) else {
            let text = if self.is_unary() {
                "grpc: error unmarshalling request: proto: cannot parse invalid wire-format data"
            } else {
                "grpc: failed to unmarshal the received message: proto: cannot parse invalid \
                 wire-format data"
            };
            return self.reject_request(&Status::new(Code::Internal, text));
        };
        self.record.set_only_reads(M::only_reads(&request));
        if self.is_unary() {
            self.record.start();
            if let Err(status) = self.admit(front) {
                self.fail(&status);
                return None;
            }
        } else if let Err(status) = self.expect_end().await {
            self.finish(&status);
            return None;
        }
        front.backend().await_credentials(&self.call).await;
        self.record.observe(&self.call, front.backend());
        Some(request)
    }

    /// Receives the only message, or returns the error of grpc-go if there is none.
    async fn receive_only(&mut self) -> Result<Bytes, Status> {
        let unary = self.is_unary();
        let deadline = self.call.deadline;
        let next = pin!(self.inbound.next());
        match race(&mut self.outbound, deadline, next).await?? {
            Received::Message(bytes) => Ok(bytes),
            Received::TornMessage if unary => Err(Status::new(Code::Unknown, "unexpected EOF")),
            Received::TornMessage => Err(Status::new(Code::Internal, "unexpected EOF")),
            _ if unary => Err(Status::new(Code::Unknown, "EOF")),
            _ => Err(Status::new(
                Code::Internal,
                "cardinality violation: received no request message from non-client-streaming RPC",
            )),
        }
    }

    /// Waits until the client has ended its side, which starts a call that streams only responses.
    async fn expect_end(&mut self) -> Result<(), Status> {
        let deadline = self.call.deadline;
        let next = pin!(self.inbound.next());
        match race(&mut self.outbound, deadline, next).await?? {
            Received::Message(_) => Err(Status::new(
                Code::Internal,
                "cardinality violation: received multiple request messages for \
                 non-client-streaming RPC",
            )),
            Received::TornMessage => Err(Status::new(Code::Internal, "unexpected EOF")),
            Received::End | Received::TornPrefix => Ok(()),
        }
    }

    /// Starts a call in which the client streams.
    pub(super) fn begin_stream<B: Backend>(&mut self, front: &Front<B>) -> Result<(), Status> {
        self.record.start_stream();
        self.admit(front)
    }

    /// A future that completes when the call must end because there is no leader. `None` if the
    /// client does not require one.
    pub(super) fn leader_loss<B: Backend>(&self, front: &Front<B>) -> Option<LeaderLoss> {
        self.requires_leader.then(|| front.leader_loss())
    }

    /// See [`race`].
    pub(super) async fn race<F: Future>(&mut self, work: Pin<&mut F>) -> Result<F::Output, Status> {
        race(&mut self.outbound, self.call.deadline, work).await
    }

    /// Ends a unary call with its response or an error. It encodes at once, so that the future stores
    /// only bytes.
    pub(super) fn answer<M: Rpc>(
        &mut self,
        budget: &Budget,
        result: Result<M::Response, Status>,
    ) -> impl Future<Output = ()> {
        let response = result.inspect_err(|status| self.fail(status)).ok();
        let framed = response.and_then(|response| self.frame_response::<M>(&response));
        async move {
            if let Some(framed) = framed {
                let sent = self.send_whole(budget, framed).await;
                self.outbound.finish(&sent.err().unwrap_or(Status::OK));
            }
        }
    }

    /// Ends a unary call with an error.
    pub(super) fn fail(&mut self, status: &Status) {
        self.record.log_if_slow(&self.call, || None);
        self.finish_unary(status);
    }

    /// Records and encodes the response of a unary call. `None` if the call has ended.
    fn frame_response<M: Rpc>(&mut self, response: &M::Response) -> Option<Bytes> {
        let len = response.encoded_len();
        let described = || Some((M::key_count(response), len as i64));
        self.record.log_if_slow(&self.call, described);
        if let Err(status) = fits(len as u64, self.call.method) {
            self.finish_unary(&status);
            return None;
        }
        self.record.sent(1, len as u64);
        self.record.response(response);
        self.record.handled(Code::Ok);
        Some(self.frame(response, len))
    }

    /// Sends one message of a streamed response, and returns its length.
    pub(super) async fn send(
        &mut self,
        budget: &Budget,
        message: impl Message,
    ) -> Result<usize, Status> {
        let len = message.encoded_len();
        self.record.sent(1, len as u64);
        let framed = self.frame(&message, len);
        drop(message);
        self.send_whole(budget, framed).await.map(|()| len)
    }

    /// A short message is queued, and then the connection is charged for it.
    #[inline]
    async fn send_whole(&mut self, budget: &Budget, framed: Bytes) -> Result<(), Status> {
        match framed.len() <= STREAM_QUEUED_BYTES_MAX {
            true => self
                .outbound
                .send(framed)
                .await
                .map_err(|_| Status::CANCELED),
            false => Box::pin(self.send_framed(budget, framed)).await,
        }
    }

    fn frame(&self, message: &impl Message, len: usize) -> Bytes {
        if self.outbound.gzip() {
            frames::gzipped(message)
        } else {
            frames::framed(message, len)
        }
    }

    /// Ends a unary call without a response. As in etcd, it counts as one sent message.
    pub(super) fn finish_unary(&mut self, status: &Status) {
        self.record.sent(1, 0);
        self.finish(status);
    }

    /// Ends the call.
    pub(super) fn finish(&mut self, status: &Status) {
        self.record.handled(match status.code {
            Code::Canceled if self.has_timed_out() => Code::DeadlineExceeded,
            code => code,
        });
        self.outbound.finish(status);
    }

    /// Whether the deadline is why a call was canceled. A client resets its stream then, mostly
    /// before the timer here expires, and alerts about failed requests ignore canceled calls.
    fn has_timed_out(&self) -> bool {
        let soon = Instant::now() + Duration::from_millis(DEADLINE_MARGIN_MS);
        // For other streams, a deadline is an ordinary way to end.
        let ends_by_itself = self.is_unary() || self.call.method == Method::KvRangeStream;
        ends_by_itself && self.call.deadline.is_some_and(|deadline| deadline <= soon)
    }

    /// Ends a call whose request could not be read. A unary call is not counted in that case.
    fn reject_request<T>(&mut self, status: &Status) -> Option<T> {
        if self.record.is_started() {
            self.finish(status);
        } else {
            self.outbound.finish(status);
        }
        None
    }
}

/// Returns an error if a message is longer than `MESSAGE_BYTES_MAX`. The text depends on the kind
/// of call, as in grpc-go.
pub(super) fn fits(len: u64, method: Method) -> Result<(), Status> {
    if len <= MESSAGE_BYTES_MAX {
        return Ok(());
    }
    let library = match method.description().kind {
        Kind::Unary => "grpc: ",
        _ => "",
    };
    let text =
        format!("{library}trying to send message larger than max ({len} vs. {MESSAGE_BYTES_MAX})");
    Err(Status::new(Code::ResourceExhausted, text))
}

/// Runs `work` until it is done, the deadline passes or the client has gone. The timer is created
/// only if the work has to wait, and no reminder of the connection ends that wait. The work is passed
/// pinned, so that the future does not store it twice.
pub(super) async fn race<F: Future>(
    outbound: &mut impl Outgoing,
    deadline: Option<Instant>,
    mut work: Pin<&mut F>,
) -> Result<F::Output, Status> {
    let mut timer = pin!(None);
    let mut is_first_wait = true;
    poll_fn(|cx| {
        if let Poll::Ready(done) = work.as_mut().poll(cx) {
            return Poll::Ready(Ok(done));
        }
        if outbound.poll_gone(cx).is_ready() {
            return Poll::Ready(Err(Status::CANCELED));
        }
        if let Some(deadline) = deadline {
            if std::mem::take(&mut is_first_wait) && outbound.remind_by(cx, deadline) {
                return Poll::Pending;
            }
            if timer.is_none() {
                timer.set(Some(sleep_until(deadline)));
            }
            if let Some(timer) = timer.as_mut().as_pin_mut()
                && timer.poll(cx).is_ready()
            {
                return Poll::Ready(Err(Status::DEADLINE));
            }
        }
        Poll::Pending
    })
    .await
}
