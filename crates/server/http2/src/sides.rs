//! The two sides of a stream, for whoever serves its request. They may be used from any task.

use crate::frame::{Reason, StreamId};
use crate::hpack::Fields;
use crate::output::RESPONSE_PIECE_BYTES;
use crate::streams::{Gone, Part, Streams, remind_by};
use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::time::Instant;

/// A stream of a connection.
#[derive(Clone, Debug)]
struct Handle {
    streams: Arc<Mutex<Streams>>,
    id: StreamId,
}

impl Handle {
    /// Runs an operation that may add frames.
    #[inline]
    fn with<T>(&self, operation: impl FnOnce(&mut Streams, StreamId) -> T) -> T {
        let mut streams = self.streams.lock();
        let result = operation(&mut streams, self.id);
        streams.wake_writer();
        result
    }
}

/// Creates both sides of a stream.
pub(crate) fn sides(streams: &Arc<Mutex<Streams>>, id: StreamId) -> (RequestBody, Responder) {
    let handle = || Handle {
        streams: Arc::clone(streams),
        id,
    };
    let responder = Responder {
        stream: handle(),
        has_ended: false,
    };
    (RequestBody(handle()), responder)
}

/// The body of a request. Clones take from the same bytes, and only one may wait at a time.
#[derive(Clone, Debug)]
pub struct RequestBody(Handle);

impl RequestBody {
    /// The next bytes, at most 16 KiB in an allocation of their own; `None` at the end. The client
    /// may then send as many more.
    #[inline]
    pub fn poll_data(&mut self, cx: &Context<'_>) -> Poll<Result<Option<Bytes>, Gone>> {
        self.0.with(|streams, id| streams.poll_data(id, cx))
    }
}

/// Sends a response: headers, data, and its end. The stream is reset if this is dropped before.
#[derive(Debug)]
pub struct Responder {
    stream: Handle,
    has_ended: bool,
}

impl Responder {
    /// Sends the headers of a response that has a body.
    ///
    /// # Errors
    /// If the stream has closed.
    #[inline]
    pub fn headers(&mut self, fields: Fields) -> Result<(), Gone> {
        self.send(Part::Headers(fields)).map(drop)
    }

    /// Sends data, and queues what the client cannot take yet. Returns the bytes that the stream has
    /// queued then; [`Responder::poll_framed`] waits for them.
    ///
    /// # Errors
    /// If the stream has closed.
    #[inline]
    pub fn data(&mut self, data: Bytes) -> Result<usize, Gone> {
        if data.is_empty() {
            return Ok(0);
        }
        self.send(Part::Data(data))
    }

    /// Sends `data` in pieces, as the client reads. Ready once all of it is taken.
    pub fn poll_data(&mut self, cx: &Context<'_>, data: &mut Bytes) -> Poll<Result<(), Gone>> {
        if self.has_ended {
            return Poll::Ready(Err(Gone));
        }
        self.stream.with(|streams, id| {
            while !data.is_empty() {
                let room = ready!(streams.poll_room(id, cx))?;
                let piece = data.split_to(data.len().min(room).min(RESPONSE_PIECE_BYTES));
                streams.send(id, Part::Data(piece))?;
            }
            Poll::Ready(Ok(()))
        })
    }

    /// Ready while [`Responder::poll_data`] would take something.
    pub fn poll_room(&mut self, cx: &Context<'_>) -> Poll<Result<(), Gone>> {
        let Handle { streams, id } = &self.stream;
        streams.lock().poll_room(*id, cx).map_ok(drop)
    }

    /// Ready once the stream has nothing queued.
    pub fn poll_framed(&mut self, cx: &Context<'_>) -> Poll<Result<(), Gone>> {
        self.stream.streams.lock().poll_framed(self.stream.id, cx)
    }

    /// Ready once the stream has closed.
    #[inline]
    pub fn poll_gone(&mut self, cx: &Context<'_>) -> Poll<Gone> {
        self.stream.streams.lock().poll_gone(self.stream.id, cx)
    }

    /// Asks to be woken once, no later than `deadline`, which costs less than a timer. Returns whether
    /// that will happen.
    #[inline]
    #[must_use]
    pub fn remind_by(&mut self, cx: &Context<'_>, deadline: Instant) -> bool {
        remind_by(&self.stream.streams, self.stream.id, cx.waker(), deadline)
    }

    /// Ends the response with trailers, or with its headers if it has no body. Does nothing if the
    /// stream has closed.
    #[inline]
    pub fn end_with(&mut self, fields: Fields) {
        let _ = self.send(Part::LastFields(fields));
        self.has_ended = true;
    }

    /// Like [`Responder::end_with`], but drops the data that still waits for the client.
    pub fn break_off_with(&mut self, fields: Fields) {
        if !self.has_ended {
            self.stream.with(Streams::drop_queued_data);
            self.end_with(fields);
        }
    }

    /// Ends the body. Does nothing if the stream has closed.
    pub fn end(&mut self) {
        let _ = self.send(Part::End);
        self.has_ended = true;
    }

    /// Gives the response up.
    pub fn reset(&mut self, reason: Reason) {
        self.stream.with(|streams, id| streams.reset(id, reason));
        self.has_ended = true;
    }

    #[inline]
    fn send(&mut self, part: Part) -> Result<usize, Gone> {
        if self.has_ended {
            return Err(Gone);
        }
        self.stream.with(|streams, id| streams.send(id, part))
    }
}

impl Drop for Responder {
    #[inline]
    fn drop(&mut self) {
        if !self.has_ended {
            self.reset(Reason::Cancel);
        }
    }
}
