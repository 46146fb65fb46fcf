//! Runs an HTTP/2 connection with a hostile client.
//!
//! The input is a list of steps: the client sends a frame or reads some bytes, or the server makes a
//! round or does something on one of its streams. Frames have the right length and any content, and
//! arrive in pieces.
//!
//! The connection must not panic. What it writes must be whole frames, within the client's window for
//! the connection, and no part of a response may follow its end.

#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tenet_fuzz::Input;
use tenet_http2::{Connection, Fields, Options, RequestBody, Responder};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const WINDOW_UPDATE: u8 = 8;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

#[derive(Default)]
struct Client {
    unsent: VecDeque<u8>,
    /// Bytes that the server may read now, and write.
    readable: usize,
    writable: usize,
    received: Vec<u8>,
    /// The window of the connection, with all increments.
    window: usize,
}

impl Client {
    fn send(&mut self, kind: u8, flags: u8, stream: u32, payload: &[u8]) {
        if let (WINDOW_UPDATE, 0, Ok(increment)) = (kind, stream, payload.try_into()) {
            self.window += (u32::from_be_bytes(increment) & 0x7fff_ffff) as usize;
        }
        let len = (payload.len() as u32).to_be_bytes();
        let parts = [&len[1..], &[kind, flags], &stream.to_be_bytes(), payload];
        self.unsent.extend(parts.concat());
    }

    fn check(&self) {
        let (mut rest, mut data_bytes, mut ended) = (&self.received[..], 0, BTreeSet::new());
        while let Some((&[a, b, c, kind, flags, stream @ ..], after)) =
            rest.split_first_chunk::<9>()
        {
            let len = u32::from_be_bytes([0, a, b, c]) as usize;
            assert!(len <= 16_384 && kind <= 9, "frame {kind} of {len} bytes");
            let is_part = matches!(kind, DATA | HEADERS);
            assert!(
                !is_part || !ended.contains(&stream),
                "a frame after the end"
            );
            if kind == RST_STREAM || (is_part && flags & END_STREAM != 0) {
                ended.insert(stream);
            }
            data_bytes += if kind == DATA { len } else { 0 };
            rest = after.get(len..).unwrap_or_default();
        }
        assert!(data_bytes <= self.window, "data beyond the window");
    }
}

struct Socket(Rc<RefCell<Client>>);

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let client = &mut *self.0.borrow_mut();
        let len = client.unsent.len().min(client.readable);
        let len = len.min(buffer.remaining());
        if len == 0 {
            return Poll::Pending;
        }
        client.readable -= len;
        buffer.put_slice(&Vec::from_iter(client.unsent.drain(..len)));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let client = &mut *self.0.borrow_mut();
        let len = bytes.len().min(client.writable);
        if len == 0 {
            return Poll::Pending;
        }
        client.writable -= len;
        client.received.extend_from_slice(&bytes[..len]);
        Poll::Ready(Ok(len))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

/// Does one thing on a stream. Its errors only say that it has closed.
fn serve((body, responder): &mut (RequestBody, Responder), input: &mut Input<'_>) {
    let cx = Context::from_waker(Waker::noop());
    let fields = || Fields::default().with("name", "value");
    let data = |input: &mut Input<'_>| Bytes::from(vec![7; input.pair()]);
    match input.byte() % 7 {
        0 => drop(body.poll_data(&cx)),
        1 => drop(responder.headers(fields())),
        2 => drop(responder.data(data(input))),
        3 => drop(responder.poll_data(&cx, &mut data(input))),
        4 => responder.end_with(fields()),
        5 => responder.break_off_with(fields()),
        _ => responder.end(),
    }
}

fn send_frame(client: &mut Client, input: &mut Input<'_>) {
    let (kind, flags, stream) = (input.byte() % 11, input.byte(), input.byte() % 32);
    let len = usize::from(input.byte());
    let mut payload = input.bytes(len % 128).to_vec();
    if len >= 128 {
        payload.resize(input.pair() % 16_400, input.byte());
    }
    client.send(kind, flags, stream.into(), &payload);
}

fuzz_target!(|data: &[u8]| {
    #[cfg(feature = "planted")]
    if data.len() % 64 == 40 {
        let bytes = data.to_vec();
        // SAFETY: none. This read beyond the buffer is the planted bug that a run must find.
        std::hint::black_box(unsafe { *bytes.as_ptr().add(bytes.capacity() + 8) });
    }
    let client = Rc::new(RefCell::new(Client {
        unsent: (*b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").into(),
        window: 65_535,
        ..Client::default()
    }));
    client.borrow_mut().send(SETTINGS, 0, 0, &[]);
    let options = Options {
        streams_max: 8,
        ping_interval_min: Some(Duration::ZERO),
    };
    let mut connection = Connection::new(Socket(Rc::clone(&client)), &options);
    let (mut input, mut streams) = (Input(data), Vec::new());
    let cx = &mut Context::from_waker(Waker::noop());
    while !input.0.is_empty() {
        let (step, at) = (input.byte() % 8, usize::from(input.byte()));
        match step {
            0 | 1 => send_frame(&mut client.borrow_mut(), &mut input),
            2 => {
                let (stream, post) = (at as u32 % 32 | 1, b"\x83\x86\x84");
                client.borrow_mut().send(HEADERS, END_HEADERS, stream, post);
            }
            3 if at < streams.len() => serve(&mut streams[at], &mut input),
            4 if at < streams.len() => drop(streams.remove(at)),
            5 if at == 0 => connection.drain(),
            _ => {
                client.borrow_mut().readable = at * at;
                client.borrow_mut().writable = input.pair() * 4;
                let read = connection.poll_read(cx, |head| head.fields().count());
                while let Some((_, body, responder)) = connection.accept() {
                    streams.push((body, responder));
                }
                if connection.poll_write(cx).is_ready() || read.is_ready() {
                    break;
                }
            }
        }
    }
    client.borrow().check();
});
