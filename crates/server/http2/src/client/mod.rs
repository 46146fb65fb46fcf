//! The client's side of HTTP/2, for the load generator.
//!
//! A general client takes more CPU time for a short call than our server does, and would set the rate of a
//! benchmark. Here all requests of a connection have the same header fields but one, a request is framed
//! at once, and its response needs no map.
//!
//! Requests wake the task of the connection, which runs after all tasks that are ready. So these share
//! one write, as with Go's library.
//!
//! Invariants: no input causes a panic; every stream ends, with its response or with a [`Failure`]; a stream
//! holds at most its window of received bytes. What its owner sends is kept without a limit.

mod receive;
mod state;

use crate::frame::{PAYLOAD_BYTES_MAX, StreamId, Violation};
use crate::hpack::field_bytes;
use crate::output::Output;
use crate::streams::register;
use bytes::BytesMut;
use parking_lot::Mutex;
use receive::Receiver;
use state::State;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The most bytes of a write: the buffer of Go's library.
const WRITE_BYTES_MAX: usize = 32 * 1024;
/// The most bytes that are read before other tasks run.
const READ_BYTES_MAX: usize = 64 * 1024;

/// Why a stream has ended before its response.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Failure {
    /// The server has reset it, with this code. Other streams go on.
    #[error("the server has reset the stream with error code {0}")]
    Reset(u32),
    /// The server takes no more requests, with this code.
    #[error("the server is closing the connection with error code {0}")]
    GoingAway(u32),
    /// The server has closed the connection.
    #[error("the server has closed the connection")]
    Closed,
    /// The socket has failed.
    #[error(transparent)]
    Io(Arc<io::Error>),
    /// The server has broken the protocol.
    #[error("the server does not speak HTTP/2: {0}")]
    Violation(#[from] Violation),
    /// The connection has had a billion requests.
    #[error("the connection has used up its stream ids")]
    Exhausted,
    /// The header fields of a request do not fit into one frame.
    #[error("the header fields of a request are too long")]
    LongFields,
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure::Io(Arc::new(error))
    }
}

/// What the owner of a stream keeps of the headers and trailers of its response.
pub trait ResponseFields: Default {
    /// Notes a field.
    fn add(&mut self, name: &[u8], value: &[u8]);
}

/// How many bytes the server may send ahead.
#[derive(Clone, Copy, Debug)]
pub struct Windows {
    /// On a stream whose owner does not read.
    pub stream_bytes: u32,
    /// On the connection, until they have arrived.
    pub connection_bytes: u32,
}

/// A connection, shared by its clones. It is closed with the last clone and the last stream.
#[derive(Debug)]
pub struct Client<F>(Arc<Handle<F>>);

#[derive(Debug)]
struct Handle<F>(Arc<Mutex<State<F>>>);

impl<F> Clone for Client<F> {
    fn clone(&self) -> Self {
        Client(Arc::clone(&self.0))
    }
}

impl<F> Drop for Handle<F> {
    fn drop(&mut self) {
        self.0.lock().end(&Failure::Closed);
    }
}

impl<F: ResponseFields> Client<F> {
    /// Starts a connection. The future drives it, and ends with it.
    pub fn new<S>(socket: S, windows: Windows) -> (Client<F>, impl Future<Output = ()>)
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let state = Arc::new(Mutex::new(State::new(windows)));
        let mut driver = Driver {
            socket,
            state: Arc::clone(&state),
            receiver: Receiver::new(),
            input: vec![0; READ_BYTES_MAX].into(),
            input_bytes: 0,
            writing: Output::new(),
        };
        let client = Client(Arc::new(Handle(state)));
        (client, poll_fn(move |cx| driver.poll(cx)))
    }

    /// Sets the header fields of all later requests, those with a colon first. Names must be in lower case.
    ///
    /// # Errors
    /// If they are too long.
    pub fn set_fields(&self, fields: &[(&'static str, &str)]) -> Result<(), Failure> {
        let size = |(name, value): &(&str, &str)| field_bytes(name.len(), value.len());
        if fields.iter().map(size).sum::<usize>() > PAYLOAD_BYTES_MAX / 2 {
            return Err(Failure::LongFields);
        }
        self.0.0.lock().encoder.set_common(fields);
        Ok(())
    }

    /// Starts a request, as soon as the server allows another stream. It may have one field of its `own`.
    ///
    /// # Errors
    /// If the connection takes no more requests, or the field is too long.
    pub async fn open(&self, own: Option<(&'static str, &[u8])>) -> Result<Stream<F>, Failure> {
        let size = |(name, value): (&str, &[u8])| field_bytes(name.len(), value.len());
        if own.map_or(0, size) > PAYLOAD_BYTES_MAX / 2 {
            return Err(Failure::LongFields);
        }
        let id = poll_fn(|cx| self.0.0.lock().poll_open(own, cx)).await?;
        let client = self.clone();
        Ok(Stream { client, id })
    }
}

/// The next part of a response.
#[derive(Debug)]
pub enum Received<F> {
    /// Bytes of its body.
    Data(BytesMut),
    /// The rest of its body, and the fields of its headers and trailers.
    End(BytesMut, F),
}

/// A request and its response. It is canceled if it is dropped before both have ended.
#[derive(Debug)]
pub struct Stream<F> {
    client: Client<F>,
    id: StreamId,
}

impl<F: ResponseFields> Stream<F> {
    /// Sends bytes of the body, which `ends` with them or not. What the windows do not allow yet is kept. Does
    /// nothing once the response has ended or failed.
    pub fn send(&mut self, data: &[u8], ends: bool) {
        self.client.0.0.lock().send(self.id, data, ends);
    }

    /// Takes what has arrived. After the end, the fields are empty. A canceled wait loses nothing.
    ///
    /// # Errors
    /// If the stream has failed, once the bytes before that were taken.
    pub fn receive(&mut self) -> impl Future<Output = Result<Received<F>, Failure>> {
        poll_fn(|cx| self.client.0.0.lock().poll_receive(self.id, cx))
    }
}

impl<F> Drop for Stream<F> {
    fn drop(&mut self) {
        self.client.0.0.lock().remove(self.id);
    }
}

/// Moves bytes between the socket and the state.
struct Driver<S, F> {
    socket: S,
    state: Arc<Mutex<State<F>>>,
    receiver: Receiver,
    input: Box<[u8]>,
    /// The start of a frame whose end has not arrived.
    input_bytes: usize,
    /// Frames that were taken from the state.
    writing: Output,
}

impl<S: AsyncRead + AsyncWrite + Unpin, F: ResponseFields> Driver<S, F> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        // Responses that have arrived are delivered even if the write fails.
        let (written, read) = (self.poll_write(cx), self.poll_read(cx));
        let state = &mut *self.state.lock();
        if let (_, Poll::Ready(Err(failure))) | (Poll::Ready(Err(failure)), _) = (&written, &read) {
            state.end(failure);
        }
        if state.has_ended() {
            return Poll::Ready(());
        }
        register(&mut state.driver, cx.waker());
        if read.is_ready() || (written.is_ready() && !state.output.unwritten().is_empty()) {
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    }

    fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Failure>> {
        if self.writing.unwritten().is_empty() {
            std::mem::swap(&mut self.writing, &mut self.state.lock().output);
        }
        while let Some(bytes) = self.writing.unwritten().chunks(WRITE_BYTES_MAX).next() {
            match ready!(Pin::new(&mut self.socket).poll_write(cx, bytes))? {
                0 => return Poll::Ready(Err(Failure::Closed)),
                written => self.writing.advance(written),
            }
        }
        Pin::new(&mut self.socket)
            .poll_flush(cx)
            .map_err(Failure::from)
    }

    /// Reads once. Ready if the socket may have more.
    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Failure>> {
        let mut buffer = ReadBuf::new(&mut self.input[self.input_bytes..]);
        ready!(Pin::new(&mut self.socket).poll_read(cx, &mut buffer))?;
        let end = match buffer.filled().len() {
            0 => return Poll::Ready(Err(Failure::Closed)),
            read => self.input_bytes + read,
        };
        let state = &mut *self.state.lock();
        self.input_bytes = self.receiver.receive(&self.input[..end], state)?.len();
        self.input.copy_within(end - self.input_bytes..end, 0);
        Poll::Ready(Ok(()))
    }
}

impl<S, F> Drop for Driver<S, F> {
    fn drop(&mut self) {
        self.state.lock().end(&Failure::Closed);
    }
}
