//! A connection: its socket, and the requests that wait to be accepted.
//!
//! Its owner works in rounds: read, accept and serve requests, write. All responses of a round leave
//! in one write.

use crate::frame::{HEADER_BYTES, StreamId, Violation, setting};
use crate::head::RequestHead;
use crate::output::Output;
use crate::receive::{Options, Receiver};
use crate::sides::{RequestBody, Responder, sides};
use crate::streams::{Streams, register};
use parking_lot::Mutex;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tenet_base::limits;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, ReadBuf};

/// Bytes that are read from a connection before its calls run.
const CONNECTION_TURN_BYTES: usize = 64 * 1024;

/// Writes in one round, so that a fast client with long responses does not keep the thread.
const ROUND_WRITES_MAX: usize = 4;
/// More requests than one round can read.
const TURN_REQUESTS_MAX: usize = CONNECTION_TURN_BYTES / HEADER_BYTES;
/// An empty queue with room for more requests than this is freed.
const KEPT_REQUESTS_MAX: usize = 256;

thread_local! {
    /// What a round reads into. Connections keep only the start of an incomplete frame.
    static READ_BUFFER: RefCell<Box<[u8]>> =
        RefCell::new(vec![0; CONNECTION_TURN_BYTES].into());
}

/// Why a connection has ended.
#[derive(Debug, thiserror::Error)]
pub enum Ended {
    /// The client has closed it.
    #[error("the client has closed the connection")]
    Closed,
    /// A graceful shutdown is complete.
    #[error("all streams have ended")]
    Drained,
    /// The socket has failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The client has broken the protocol or a limit.
    #[error(transparent)]
    Violation(#[from] Violation),
}

/// The server's side of a connection. `H` is what its owner keeps of the header fields of a request
/// until it accepts it.
#[derive(Debug)]
pub struct Connection<S, H> {
    socket: S,
    /// The start of a frame whose end has not arrived.
    partial: Vec<u8>,
    receiver: Receiver,
    streams: Arc<Mutex<Streams>>,
    waiting: VecDeque<(StreamId, H)>,
    /// Reads that returned data.
    reads: u64,
    /// Whether the socket was not read because of unread output, and so does not wake the task.
    is_paused: bool,
    /// Whether the socket may hold bytes back, as TLS does.
    is_unflushed: bool,
}

impl<S: AsyncRead + AsyncWrite + Unpin, H> Connection<S, H> {
    /// Starts a connection on a socket of which nothing has been read.
    pub fn new(socket: S, options: &Options) -> Self {
        let mut output = Output::new();
        output.settings(&[
            (setting::MAX_CONCURRENT_STREAMS, options.streams_max),
            (setting::INITIAL_WINDOW_SIZE, limits::STREAM_WINDOW_BYTES),
            (
                setting::MAX_HEADER_LIST_SIZE,
                limits::REQUEST_HEADER_BYTES_MAX,
            ),
        ]);
        Connection {
            socket,
            partial: Vec::new(),
            receiver: Receiver::new(options),
            streams: Arc::new(Mutex::new(Streams::new(output))),
            waiting: VecDeque::new(),
            reads: 0,
            is_paused: false,
            is_unflushed: false,
        }
    }

    /// Reads and handles frames, at most `CONNECTION_TURN_BYTES`; if there may be more, the task is
    /// woken. `keep` gets the header fields of each new request, and must not use a stream.
    /// [`Connection::poll_write`] must follow before the task ends its poll.
    ///
    /// Ready when the connection has ended.
    pub fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        keep: impl FnMut(RequestHead<'_>) -> H,
    ) -> Poll<Ended> {
        let mut streams = self.streams.lock();
        streams.idle_writer = None;
        self.is_paused = streams.output.is_flooded();
        drop(streams);
        if self.is_paused {
            return Poll::Pending;
        }
        READ_BUFFER.with_borrow_mut(|buffer| {
            let mut buffer = ReadBuf::new(buffer);
            buffer.put_slice(&self.partial);
            let filled = self.fill(cx, &mut buffer);
            if buffer.filled().len() > self.partial.len()
                && let Err(violation) = self.receive(buffer.filled(), keep)
            {
                return Poll::Ready(violation.into());
            }
            filled
        })
    }

    /// Reads until the socket has no more or the buffer is full.
    fn fill(&mut self, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<Ended> {
        while buffer.remaining() > 0 {
            let before = buffer.remaining();
            if let Err(error) = ready!(Pin::new(&mut self.socket).poll_read(cx, buffer)) {
                return Poll::Ready(error.into());
            }
            if buffer.remaining() == before {
                return Poll::Ready(Ended::Closed);
            }
            self.reads += 1;
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    fn receive(
        &mut self,
        bytes: &[u8],
        mut keep: impl FnMut(RequestHead<'_>) -> H,
    ) -> Result<(), Violation> {
        let streams = &mut *self.streams.lock();
        let mut accept = |id, head: RequestHead<'_>| self.waiting.push_back((id, keep(head)));
        match self.receiver.receive(bytes, streams, &mut accept) {
            Ok(rest) => self.partial = rest.to_vec(),
            Err(violation) => {
                streams.abort_all();
                let last = self.receiver.last_served();
                let Violation { reason, text } = violation;
                streams.output.go_away(last, reason, text);
                return Err(violation);
            }
        }
        // Streams that have waited for a window come before new responses.
        streams.frame_queued();
        // A client can open and reset any number of streams while none is accepted.
        if self.waiting.len() > 2 * streams.count() + TURN_REQUESTS_MAX {
            self.waiting.retain(|(id, _)| streams.is_open(*id));
        }
        Ok(())
    }

    /// Takes the oldest request that was read.
    pub fn accept(&mut self) -> Option<(H, RequestBody, Responder)> {
        let (id, head) = self.waiting.pop_front()?;
        if self.waiting.is_empty() && self.waiting.capacity() > KEPT_REQUESTS_MAX {
            self.waiting = VecDeque::new();
        }
        let (body, responder) = sides(&self.streams, id);
        Some((head, body, responder))
    }

    /// Whether a request waits to be accepted.
    pub fn has_requests(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// The bytes of responses that wait for the client's windows or for the socket.
    pub fn unsent_bytes(&self) -> usize {
        let streams = self.streams.lock();
        streams.queued_bytes() + streams.output.unwritten().len()
    }

    /// Writes frames. The task is woken when there are more.
    ///
    /// Ready when the connection has ended.
    pub fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<Ended> {
        let flushed = self.poll_flush(cx);
        let streams = &mut *self.streams.lock();
        if self.is_paused && !streams.output.is_flooded() {
            cx.waker().wake_by_ref();
        }
        if let Err(error) = ready!(flushed) {
            return Poll::Ready(error.into());
        }
        let is_done = streams.count() == 0 && streams.output.unwritten().is_empty();
        if is_done && self.receiver.is_drained() {
            return Poll::Ready(Ended::Drained);
        }
        streams.trim();
        register(&mut streams.idle_writer, cx.waker());
        // Another task may have added frames after the flush.
        streams.wake_writer();
        Poll::Pending
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let streams = &mut *self.streams.lock();
        for _ in 0..ROUND_WRITES_MAX {
            streams.frame_queued();
            let bytes = streams.output.unwritten();
            if bytes.is_empty() {
                if self.is_unflushed {
                    ready!(Pin::new(&mut self.socket).poll_flush(cx))?;
                    self.is_unflushed = false;
                }
                return Poll::Ready(Ok(()));
            }
            match ready!(Pin::new(&mut self.socket).poll_write(cx, bytes))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => streams.output.advance(written),
            }
            self.is_unflushed = true;
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// The number of reads that returned data. An increase shows that the client is alive.
    pub fn reads(&self) -> u64 {
        self.reads
    }

    /// Pings the client with the next write. Its acknowledgement counts as a read.
    pub fn ping(&mut self) {
        self.streams.lock().output.ping(0, [0; 8]);
    }

    /// Starts a graceful shutdown with the next write: the connection ends after its open streams.
    pub fn drain(&mut self) {
        self.receiver.drain(&mut self.streams.lock());
    }

    /// Writes what is framed, such as the GOAWAY frame for a violation, and ends the socket.
    ///
    /// # Errors
    /// Those of the socket.
    pub async fn close(mut self) -> io::Result<()> {
        self.streams.lock().abort_all();
        poll_fn(|cx| self.poll_flush(cx)).await?;
        self.socket.shutdown().await
    }
}

impl<S, H> Drop for Connection<S, H> {
    fn drop(&mut self) {
        let mut streams = self.streams.lock();
        streams.idle_writer = None;
        streams.abort_all();
    }
}
