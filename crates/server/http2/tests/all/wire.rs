//! A connection over a socket in memory, which a test drives step by step.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tenet_http2::{Connection, Ended, Options, RequestBody, Responder};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

pub(crate) const DATA: u8 = 0;
pub(crate) const HEADERS: u8 = 1;
pub(crate) const RST_STREAM: u8 = 3;
pub(crate) const SETTINGS: u8 = 4;
pub(crate) const PING: u8 = 6;
pub(crate) const GOAWAY: u8 = 7;
pub(crate) const WINDOW_UPDATE: u8 = 8;
pub(crate) const CONTINUATION: u8 = 9;
pub(crate) const END_STREAM: u8 = 1;
pub(crate) const END_HEADERS: u8 = 4;

pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// `POST`, `http` and `/`, from the static table.
pub(crate) const POST: &[u8] = b"\x83\x86\x84";

pub(crate) const OPTIONS: Options = Options {
    streams_max: 100,
    ping_interval_min: Some(Duration::from_secs(5)),
};

pub(crate) fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let len = (payload.len() as u32).to_be_bytes();
    [&len[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// The HEADERS frame of a request whose body follows.
pub(crate) fn open(stream: u32) -> Vec<u8> {
    frame(HEADERS, END_HEADERS, stream, POST)
}

pub(crate) fn number(kind: u8, stream: u32, number: u32) -> Vec<u8> {
    frame(kind, 0, stream, &number.to_be_bytes())
}

pub(crate) fn setting(id: u16, value: u32) -> Vec<u8> {
    let payload = [&id.to_be_bytes()[..], &value.to_be_bytes()].concat();
    frame(SETTINGS, 0, 0, &payload)
}

pub(crate) fn cx() -> Context<'static> {
    Context::from_waker(Waker::noop())
}

/// A frame of the server.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    pub(crate) kind: u8,
    pub(crate) flags: u8,
    pub(crate) stream: u32,
    pub(crate) payload: Vec<u8>,
}

#[derive(Debug, Default)]
pub(crate) struct Pipes {
    pub(crate) input: Vec<u8>,
    output: Vec<u8>,
    /// Whether the client reads nothing.
    pub(crate) is_full: bool,
}

#[derive(Debug)]
pub(crate) struct Socket(Arc<Mutex<Pipes>>);

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let input = &mut self.0.lock().unwrap().input;
        if input.is_empty() {
            return Poll::Pending;
        }
        let len = input.len().min(buffer.remaining());
        buffer.put_slice(input.drain(..len).as_slice());
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let mut pipes = self.0.lock().unwrap();
        if pipes.is_full {
            return Poll::Pending;
        }
        pipes.output.extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

/// A connection that keeps the authority of each request.
pub(crate) struct Wire {
    pub(crate) connection: Connection<Socket, Vec<u8>>,
    pub(crate) pipes: Arc<Mutex<Pipes>>,
    pub(crate) ended: Option<Ended>,
}

impl Wire {
    /// A connection on which nothing was sent.
    pub(crate) fn fresh() -> Wire {
        let pipes = Arc::<Mutex<Pipes>>::default();
        Wire {
            connection: Connection::new(Socket(pipes.clone()), &OPTIONS),
            pipes,
            ended: None,
        }
    }

    /// A connection after both prefaces.
    pub(crate) fn new() -> Wire {
        let mut wire = Wire::fresh();
        wire.send(&[PREFACE, &frame(SETTINGS, 0, 0, &[])].concat());
        wire
    }

    /// Sends bytes, runs rounds until nothing moves, and returns the frames of the server.
    pub(crate) fn send(&mut self, bytes: &[u8]) -> Vec<Frame> {
        self.pipes.lock().unwrap().input.extend_from_slice(bytes);
        loop {
            let before = self.lengths();
            self.round();
            if before == self.lengths() {
                break;
            }
        }
        let output = std::mem::take(&mut self.pipes.lock().unwrap().output);
        let (mut rest, mut frames) = (&output[..], Vec::new());
        while let Some((&[a, b, c, kind, flags, ref stream @ ..], after)) =
            rest.split_first_chunk::<9>()
        {
            let (payload, after) = after.split_at(u32::from_be_bytes([0, a, b, c]) as usize);
            frames.push(Frame {
                kind,
                flags,
                stream: u32::from_be_bytes(*stream),
                payload: payload.to_vec(),
            });
            rest = after;
        }
        frames
    }

    fn lengths(&self) -> (usize, usize) {
        let pipes = self.pipes.lock().unwrap();
        (pipes.input.len(), pipes.output.len())
    }

    fn round(&mut self) {
        let connection = &mut self.connection;
        if self.ended.is_none()
            && let Poll::Ready(ended) =
                connection.poll_read(&mut cx(), |head| head.authority().into())
        {
            self.ended = Some(ended);
        }
        if let Poll::Ready(ended) = connection.poll_write(&mut cx()) {
            self.ended.get_or_insert(ended);
        }
    }

    /// Opens a stream and accepts it.
    pub(crate) fn call(&mut self, stream: u32) -> (RequestBody, Responder) {
        self.send(&open(stream));
        let (_, body, responder) = self.connection.accept().expect("a request");
        (body, responder)
    }
}
