//! Bodies of HTTP requests and responses.
//!
//! A body is read piece by piece, with a timeout for each piece. Memory is allocated for received
//! bytes only, never for the claimed length.

use crate::metrics::PeerCounts;
use crate::network;
use crate::snapshot::PEER_SNAPSHOT_UNREAD_MS;
use bytes::{Bytes, BytesMut};
use futures_core::Stream;
use http_body::{Body, Frame};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tenet_base::limits::PEER_PARTIAL_BYTES_MAX;
use tenet_proto::peer::Form;
use tokio::time::timeout;

/// Shorter pieces are copied. A piece keeps hyper's whole buffer of at least 8 KiB in memory, for as long
/// as the log has an entry of it.
const SHARED_PIECE_BYTES_MIN: usize = 4 * 1024;

/// The body of a request that this member sends.
pub(crate) enum RequestBody {
    /// A complete body.
    Whole(Option<Bytes>),
    /// A body that is generated while it is sent.
    Stream(Pin<Box<dyn Stream<Item = Result<Bytes, String>> + Send>>),
}

impl RequestBody {
    pub(crate) fn empty() -> RequestBody {
        RequestBody::Whole(None)
    }
}

impl From<Bytes> for RequestBody {
    fn from(bytes: Bytes) -> Self {
        RequestBody::Whole((!bytes.is_empty()).then_some(bytes))
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = Box<dyn std::error::Error + Send + Sync>;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        match self.get_mut() {
            RequestBody::Whole(bytes) => {
                Poll::Ready(bytes.take().map(|bytes| Ok(Frame::data(bytes))))
            }
            RequestBody::Stream(stream) => stream
                .as_mut()
                .poll_next(cx)
                .map(|next| next.map(|piece| piece.map(Frame::data).map_err(Into::into))),
        }
    }

    fn is_end_stream(&self) -> bool {
        matches!(self, RequestBody::Whole(None))
    }

    fn size_hint(&self) -> http_body::SizeHint {
        match self {
            RequestBody::Whole(bytes) => {
                http_body::SizeHint::with_exact(bytes.as_ref().map_or(0, Bytes::len) as u64)
            }
            RequestBody::Stream(_) => http_body::SizeHint::default(),
        }
    }
}

/// Why a body could not be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ReadError {
    /// It is too long.
    #[error("the body is longer than {0} bytes")]
    TooLong(usize),
    /// Too many bytes of incomplete bodies are in memory.
    #[error("too many messages are being received at once")]
    Crowded,
    /// The next piece did not arrive in time.
    #[error("no data for {waited_ms} ms")]
    Slow { waited_ms: u128 },
    /// The connection broke, or the peer did not send HTTP.
    #[error("{0}")]
    Broken(String),
}

/// The next piece of a body, or `None` at its end.
pub(crate) async fn next_piece(body: &mut Incoming) -> Result<Option<Bytes>, ReadError> {
    next_piece_within(body, network::silence()).await
}

async fn next_piece_within(
    body: &mut Incoming,
    wait: Duration,
) -> Result<Option<Bytes>, ReadError> {
    loop {
        match timeout(wait, body.frame()).await {
            Err(_) => {
                return Err(ReadError::Slow {
                    waited_ms: wait.as_millis(),
                });
            }
            Ok(None) => return Ok(None),
            Ok(Some(Err(error))) => {
                return Err(ReadError::Broken(crate::CallError::http(error).to_string()));
            }
            Ok(Some(Ok(frame))) => {
                // Trailers are ignored.
                if let Ok(piece) = frame.into_data() {
                    return Ok(Some(match piece.len() < SHARED_PIECE_BYTES_MIN {
                        true => Bytes::copy_from_slice(&piece),
                        false => piece,
                    }));
                }
            }
        }
    }
}

/// Reads a body of at most `bytes_max` bytes. They count against `budget` until it is complete.
pub(crate) async fn read_all(
    mut body: Incoming,
    bytes_max: usize,
    budget: Option<&Budget>,
) -> Result<Bytes, ReadError> {
    if body.size_hint().lower() > bytes_max as u64 {
        return Err(ReadError::TooLong(bytes_max));
    }
    let mut share = budget.map(Budget::share);
    let Some(first) = next_piece(&mut body).await? else {
        return Ok(Bytes::new());
    };
    let mut whole = BytesMut::new();
    let mut piece = first;
    loop {
        if whole.len() + piece.len() > bytes_max {
            return Err(ReadError::TooLong(bytes_max));
        }
        if !share.as_mut().is_none_or(|share| share.grow(piece.len())) {
            return Err(ReadError::Crowded);
        }
        match next_piece(&mut body).await? {
            None if whole.is_empty() => return Ok(piece),
            next => {
                whole.extend_from_slice(&piece);
                match next {
                    None => return Ok(whole.freeze()),
                    Some(next) => piece = next,
                }
            }
        }
    }
}

/// The memory budget of all incomplete bodies.
#[derive(Debug, Default)]
pub(crate) struct Budget(AtomicUsize);

/// The part of a [`Budget`] that one body uses, released when dropped.
#[derive(Debug)]
pub(crate) struct Share<'a> {
    budget: &'a Budget,
    bytes: usize,
}

impl Budget {
    fn share(&self) -> Share<'_> {
        Share {
            budget: self,
            bytes: 0,
        }
    }
}

impl Share<'_> {
    /// Charges more bytes. Returns whether they are within the budget.
    fn grow(&mut self, bytes: usize) -> bool {
        self.bytes += bytes;
        self.budget.0.fetch_add(bytes, Ordering::Relaxed) + bytes <= PEER_PARTIAL_BYTES_MAX
    }
}

impl Drop for Share<'_> {
    fn drop(&mut self) {
        self.budget.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// Why the content of a snapshot was not received.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("after {received_bytes} bytes: {reason}")]
pub struct DatabaseError {
    /// Bytes received before the failure.
    pub received_bytes: u64,
    /// The cause.
    pub reason: String,
}

/// The content of a snapshot that a peer sends. An incomplete one ends with an error.
#[derive(Debug)]
pub struct Database {
    form: Form,
    first: Option<Bytes>,
    body: Incoming,
    received_bytes: u64,
    counts: Arc<PeerCounts>,
}

impl Database {
    /// `first` was received together with the message.
    pub(crate) fn new(
        form: Form,
        first: Bytes,
        body: Incoming,
        counts: Arc<PeerCounts>,
    ) -> Database {
        Database {
            form,
            first: Some(first),
            body,
            received_bytes: 0,
            counts,
        }
    }

    /// Its form.
    #[must_use]
    pub fn form(&self) -> Form {
        self.form
    }

    /// The next piece, or `None` after the last.
    ///
    /// # Errors
    /// If the sender sends nothing for too long, or the connection breaks.
    pub async fn next(&mut self) -> Result<Option<Bytes>, DatabaseError> {
        let wait = match self.form {
            Form::File => network::silence(),
            // They are generated while they are sent, and one stall must not waste gigabytes.
            Form::Entries => Duration::from_millis(PEER_SNAPSHOT_UNREAD_MS).max(network::silence()),
        };
        let piece = match self.first.take().filter(|first| !first.is_empty()) {
            Some(first) => Some(first),
            None => next_piece_within(&mut self.body, wait)
                .await
                .map_err(|error| DatabaseError {
                    received_bytes: self.received_bytes,
                    reason: error.to_string(),
                })?,
        };
        if let Some(piece) = &piece {
            self.received_bytes += piece.len() as u64;
            self.counts.received_bytes.add(piece.len() as u64);
        }
        Ok(piece)
    }

    /// Bytes received so far.
    pub fn received_bytes(&self) -> u64 {
        self.received_bytes
    }
}
