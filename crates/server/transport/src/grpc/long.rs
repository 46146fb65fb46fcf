//! Sends long responses in pieces, and charges what waits for the client to the [`Budget`].
//!
//! The length is sent first, then the pieces. The bytes equal those of the encoded message. A piece is
//! read only once the client's window is open, and while the budget is used up, what the client does not
//! take is given back. So a client that does not read uses no memory for key-values. Other calls of the
//! connection run between the pieces.
//!
//! If reading fails, the call ends with an error status in the middle of the message, so a client
//! cannot take the received part for a complete response.

use super::exchange::{Exchange, fits};
use super::frames::{Gzipped, put_prefix};
use super::holding::{Holding, Unsent};
use super::inbound::PREFIX_BYTES;
use super::sides::{Gone, Incoming, Outgoing};
use bytes::{Buf as _, BufMut, Bytes, BytesMut};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint, encoded_len_varint, key_len};
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use tenet_api::{Budget, LongResponse, Method, Pieces, Status};
use tenet_base::sizes::{RANGE_PIECE_BYTES, READ_BYTES_MAX};
use tenet_proto::etcdserverpb::RangeResponse;
use tokio::time::{Sleep, sleep_until};

/// The number of `range_response` in `RangeStreamResponse`.
const RANGE_TAG: u32 = 1;

/// The message that contains the `RangeResponse`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wrapping {
    /// None: it is sent as it is.
    Alone,
    /// It is the only field of a `RangeStreamResponse`.
    Streamed,
}

/// The encoded message without its key-values.
struct Parts {
    /// The bytes before the key-values.
    head: BytesMut,
    /// The bytes after the key-values.
    tail: Bytes,
    /// The length of the message.
    len: u64,
}

impl Parts {
    /// Those of a message that has nothing but its pieces.
    fn none(pieces: &dyn Pieces) -> Parts {
        Parts {
            head: BytesMut::new(),
            tail: Bytes::new(),
            len: pieces.len_bytes(),
        }
    }

    fn new(frame: &RangeResponse, kvs_bytes: u64, wrapping: Wrapping) -> Parts {
        let header = RangeResponse {
            header: frame.header,
            ..RangeResponse::default()
        };
        let behind = RangeResponse {
            header: None,
            kvs: Vec::new(),
            ..frame.clone()
        };
        let range_len = (header.encoded_len() + behind.encoded_len()) as u64 + kvs_bytes;
        let mut head = BytesMut::new();
        let mut len = range_len;
        if wrapping == Wrapping::Streamed {
            encode_key(RANGE_TAG, WireType::LengthDelimited, &mut head);
            encode_varint(range_len, &mut head);
            len += (key_len(RANGE_TAG) + encoded_len_varint(range_len)) as u64;
        }
        header.encode_raw(&mut head);
        Parts {
            head,
            tail: behind.encode_to_vec().into(),
            len,
        }
    }
}

/// What a call needs while it sends one message.
struct Sending<'a> {
    budget: &'a Budget,
    holding: Holding,
    /// For the deadline, from the first wait on.
    timer: Option<Pin<Box<Sleep>>>,
}

impl Sending<'_> {
    fn new(budget: &Budget) -> Sending<'_> {
        Sending {
            budget,
            holding: Holding::default(),
            timer: None,
        }
    }
}

impl<I: Incoming, O: Outgoing> Exchange<'_, I, O> {
    /// Ends a unary call with a long response.
    pub(super) async fn answer_long(&mut self, budget: &Budget, mut long: LongResponse) {
        let parts = Parts::new(&long.frame, long.pieces.len_bytes(), Wrapping::Alone);
        // The slow log has the size of the key-values for a range, else that of the message.
        let bytes = match self.call.method {
            Method::KvRange => long.pieces.len_bytes(),
            _ => parts.len,
        };
        let described = || Some((long.frame.count, bytes as i64));
        self.record.log_if_slow(&self.call, described);
        self.record.response(&long.frame);
        let sent = self.send_pieces(budget, parts, &mut *long.pieces).await;
        self.finish_unary(&sent.err().unwrap_or(Status::OK));
    }

    /// Sends a chunk of a RangeStream. If this fails, the call must end with the returned status.
    pub(super) async fn send_chunk(
        &mut self,
        budget: &Budget,
        mut chunk: LongResponse,
    ) -> Result<(), Status> {
        let parts = Parts::new(&chunk.frame, chunk.pieces.len_bytes(), Wrapping::Streamed);
        self.send_pieces(budget, parts, &mut *chunk.pieces).await
    }

    /// The same for a message that has nothing but its pieces.
    pub(super) async fn send_message(
        &mut self,
        budget: &Budget,
        pieces: &mut dyn Pieces,
    ) -> Result<(), Status> {
        self.send_pieces(budget, Parts::none(pieces), pieces).await
    }

    /// The same for a message that is framed already.
    pub(super) async fn send_framed(
        &mut self,
        budget: &Budget,
        mut framed: Bytes,
    ) -> Result<(), Status> {
        // A very long message counts only in part, or it would be evicted by itself whenever its client pauses.
        let (sending, held_bytes) = (
            &mut Sending::new(budget),
            framed.len().min(READ_BYTES_MAX / 2),
        );
        let _unsent = Unsent::new(&self.call.caller, framed.len());
        self.send_part(sending, &mut framed, held_bytes).await
    }

    async fn send_pieces(
        &mut self,
        budget: &Budget,
        mut parts: Parts,
        pieces: &mut dyn Pieces,
    ) -> Result<(), Status> {
        fits(parts.len, self.call.method)?;
        // The message of a unary call is counted when the call ends.
        self.record.sent(u64::from(!self.is_unary()), parts.len);
        // gRPC allows any message to be sent without compression.
        if self.outbound.gzip() && parts.len + budget.held_bytes() as u64 <= READ_BYTES_MAX as u64 {
            return self.send_gzipped(budget, parts, pieces).await;
        }
        let sending = &mut Sending::new(budget);
        let mut head = BytesMut::with_capacity(PREFIX_BYTES + parts.head.len());
        put_prefix(&mut head, 0, parts.len as usize);
        head.put(parts.head);
        if budget.is_used_up() {
            pieces.take_back(0);
        }
        self.send_part(sending, &mut head.freeze(), pieces.held_bytes())
            .await?;
        let mut turn_bytes = 0;
        while let sent @ 1.. = self.send_piece(sending, pieces).await? {
            turn_bytes += sent;
            // Yield, so that a fast client does not block other calls of the connection.
            if turn_bytes >= RANGE_PIECE_BYTES / 4 {
                turn_bytes = 0;
                tokio::task::yield_now().await;
            }
        }
        self.send_part(sending, &mut parts.tail, 0).await
    }

    /// Reads and sends the next piece. Returns its length, which is zero after the last.
    async fn send_piece(
        &mut self,
        sending: &mut Sending<'_>,
        pieces: &mut dyn Pieces,
    ) -> Result<usize, Status> {
        let held_bytes = pieces.held_bytes();
        self.wait(sending, held_bytes, |to, cx| (to.poll_window(cx), false))
            .await?;
        let mut piece = self.race(pin!(pieces.next(RANGE_PIECE_BYTES))).await??;
        let len = piece.len();
        if sending.budget.is_used_up() {
            self.send_copies(&mut piece).await?;
            if piece.is_empty() || pieces.take_back(piece.len()) {
                return Ok(len);
            }
        }
        self.send_part(sending, &mut piece, len + pieces.held_bytes())
            .await?;
        Ok(len)
    }

    /// Sends as much as the client takes without a wait. A slice that is queued would keep the whole piece.
    async fn send_copies(&mut self, piece: &mut Bytes) -> Result<(), Status> {
        poll_fn(|cx| {
            let mut polled = Poll::Ready(Ok(()));
            while !piece.is_empty() && polled == Poll::Ready(Ok(())) {
                let mut copy = Bytes::copy_from_slice(&piece[..piece.len().min(RANGE_PIECE_BYTES)]);
                let len = copy.len();
                polled = self.outbound.poll_part(cx, &mut copy);
                piece.advance(len - copy.len());
            }
            Poll::Ready(match polled {
                Poll::Ready(Err(Gone)) => Err(Status::CANCELED),
                _ => Ok(()),
            })
        })
        .await
    }

    /// Like [`Exchange::send_pieces`], with compression. The compressed length is known only at the
    /// end, so the compressed bytes are held in memory.
    async fn send_gzipped(
        &mut self,
        budget: &Budget,
        parts: Parts,
        pieces: &mut dyn Pieces,
    ) -> Result<(), Status> {
        /// The memory of a compressor.
        const STATE_BYTES: usize = 320 * 1024;
        let mut message = Gzipped::new(&parts.head);
        loop {
            let bytes = parts.len as usize + STATE_BYTES;
            let _hold = poll_fn(|cx| Poll::Ready(budget.hold(bytes, cx.waker()))).await;
            let piece = self.race(pin!(pieces.next(RANGE_PIECE_BYTES))).await??;
            if piece.is_empty() {
                break;
            }
            message.push(&piece);
            tokio::task::yield_now().await;
        }
        message.push(&parts.tail);
        self.send_framed(budget, message.finish()).await
    }

    /// Sends a part of the message as the client's window opens.
    async fn send_part(
        &mut self,
        sending: &mut Sending<'_>,
        part: &mut Bytes,
        held_bytes: usize,
    ) -> Result<(), Status> {
        let send = |to: &mut O, cx: &mut Context<'_>| {
            let before = part.len();
            (to.poll_part(cx, part), part.len() < before)
        };
        self.wait(sending, held_bytes, send).await
    }

    /// Waits for `poll`, which also returns whether the client has taken something. Meanwhile `held_bytes` are
    /// charged.
    async fn wait(
        &mut self,
        sending: &mut Sending<'_>,
        held_bytes: usize,
        mut poll: impl FnMut(&mut O, &mut Context<'_>) -> (Poll<Result<(), Gone>>, bool),
    ) -> Result<(), Status> {
        let (outbound, deadline) = (&mut self.outbound, self.call.deadline);
        let waited = poll_fn(|cx| {
            if let Some(timer) = &mut sending.timer
                && timer.as_mut().poll(cx).is_ready()
            {
                return Poll::Ready(Err(Status::DEADLINE));
            }
            let (polled, has_read) = poll(outbound, cx);
            if polled.is_ready() || outbound.poll_gone(cx).is_ready() {
                return Poll::Ready(
                    (polled == Poll::Ready(Ok(())))
                        .then_some(())
                        .ok_or(Status::CANCELED),
                );
            }
            sending
                .holding
                .wait(sending.budget, (held_bytes, has_read), cx)?;
            if let Some(deadline) = deadline.filter(|_| sending.timer.is_none()) {
                sending.timer = Some(Box::pin(sleep_until(deadline)));
                cx.waker().wake_by_ref();
            }
            Poll::Pending
        });
        let waited = waited.await;
        sending.holding.release();
        waited
    }
}
