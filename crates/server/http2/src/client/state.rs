//! The streams of a client's connection, and the frames that they send.

use super::{Failure, Received, Windows};
use crate::frame::{Reason, StreamId, Violation, WINDOW_BYTES_DEFAULT, flag, kind, setting};
use crate::hpack::RequestEncoder;
use crate::output::Output;
use crate::stream_table::StreamTable;
use crate::streams::{register, wake};
use crate::window::ReceiveWindow;
use bytes::{Buf as _, BytesMut};
use std::collections::VecDeque;
use std::task::{Context, Poll, Waker};

const BEYOND_WINDOW: Violation = Violation::new(Reason::FlowControl, "data exceeds a window");

/// What the task of a connection shares with the owners of its streams.
#[derive(Debug)]
pub(super) struct State<F> {
    pub(super) output: Output,
    pub(super) encoder: RequestEncoder,
    /// The task of the connection, unless it was woken.
    pub(super) driver: Option<Waker>,
    /// The header block that was encoded last.
    block: Vec<u8>,
    /// Streams stay until their owner drops them, and count against `streams_max` so long.
    streams: StreamTable<Stream<F>>,
    next: StreamId,
    /// `None` until the server has sent its settings.
    streams_max: Option<usize>,
    /// The tasks that wait for another stream to be allowed.
    opening: Vec<Waker>,
    /// Streams with unsent bytes that wait for the window of the connection, oldest first.
    blocked: VecDeque<StreamId>,
    send_window_bytes: i64,
    /// The send window of a new stream.
    first_window_bytes: i64,
    receive_window: ReceiveWindow,
    windows: Windows,
    /// Why no more streams can be opened.
    refusal: Option<Failure>,
    has_ended: bool,
}

#[derive(Debug)]
struct Stream<F> {
    unsent: BytesMut,
    request: Request,
    send_window_bytes: i64,
    receive_window: ReceiveWindow,
    body: BytesMut,
    fields: F,
    /// How the response has ended.
    outcome: Option<Result<(), Failure>>,
    owner: Option<Waker>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Request {
    Open,
    /// It ends with the unsent bytes.
    Ending,
    Ended,
}

impl<F> Stream<F> {
    /// Frames as much of `data` as both windows allow, and returns how much.
    #[inline]
    fn frame(
        &mut self,
        id: StreamId,
        data: &[u8],
        (out, window): (&mut Output, &mut i64),
    ) -> usize {
        let len = data
            .len()
            .min(self.send_window_bytes.min(*window).max(0) as usize);
        let ends = len == data.len() && self.request == Request::Ending;
        if len > 0 || ends {
            out.data(id, &data[..len], ends);
        }
        if ends {
            self.request = Request::Ended;
        }
        self.send_window_bytes -= len as i64;
        *window -= len as i64;
        len
    }

    /// Ends the response, unless it has ended. Nothing is sent from then on.
    fn finish(&mut self, outcome: Result<(), Failure>) {
        self.outcome.get_or_insert(outcome);
        self.unsent.clear();
        wake(&mut self.owner);
    }

    /// Ends a stream that the server has forgotten.
    fn abort(&mut self, failure: &Failure) {
        self.request = Request::Ended;
        self.finish(Err(failure.clone()));
    }
}

impl<F> State<F> {
    pub(super) fn new(windows: Windows) -> State<F> {
        let mut output = Output::with_preface();
        output.settings(&[
            (setting::ENABLE_PUSH, 0),
            (setting::INITIAL_WINDOW_SIZE, windows.stream_bytes),
        ]);
        let more = windows
            .connection_bytes
            .saturating_sub(WINDOW_BYTES_DEFAULT);
        output.window_update(StreamId::CONNECTION, (more > 0).then_some(more));
        State {
            output,
            encoder: RequestEncoder::new(),
            driver: None,
            block: Vec::new(),
            streams: StreamTable::default(),
            next: StreamId(1),
            streams_max: None,
            opening: Vec::new(),
            blocked: VecDeque::new(),
            send_window_bytes: WINDOW_BYTES_DEFAULT.into(),
            first_window_bytes: WINDOW_BYTES_DEFAULT.into(),
            receive_window: ReceiveWindow::new(WINDOW_BYTES_DEFAULT + more),
            windows,
            refusal: None,
            has_ended: false,
        }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// Ends the connection with all its streams.
    pub(super) fn end(&mut self, failure: &Failure) {
        self.has_ended = true;
        self.refuse_after(StreamId::CONNECTION, failure);
        wake(&mut self.driver);
    }

    /// Ends the streams after this one, and refuses new ones.
    pub(super) fn refuse_after(&mut self, last: StreamId, failure: &Failure) {
        self.refusal.get_or_insert_with(|| failure.clone());
        let later = self.streams.iter_mut().filter(|(id, _)| *id > last);
        later.for_each(|(_, stream)| stream.abort(failure));
        self.opening.drain(..).for_each(Waker::wake);
    }

    pub(super) fn send(&mut self, id: StreamId, data: &[u8], ends: bool) {
        let is_open =
            |stream: &&mut Stream<F>| stream.request == Request::Open && stream.outcome.is_none();
        let Some(stream) = self.streams.get_mut(id).filter(is_open) else {
            return;
        };
        if ends {
            stream.request = Request::Ending;
        }
        if !stream.unsent.is_empty() {
            return stream.unsent.extend_from_slice(data);
        }
        let sent = stream.frame(id, data, (&mut self.output, &mut self.send_window_bytes));
        if sent < data.len() {
            stream.unsent.extend_from_slice(&data[sent..]);
            self.blocked.push_back(id);
        }
        wake(&mut self.driver);
    }

    /// Forgets a stream, and cancels it if the server still has it.
    pub(super) fn remove(&mut self, id: StreamId) {
        let is_open = |one: Stream<F>| one.request != Request::Ended || one.outcome.is_none();
        if self.streams.remove(id).is_some_and(is_open) {
            self.output.reset(id, Reason::Cancel);
            wake(&mut self.driver);
        }
        self.opening.drain(..).for_each(Waker::wake);
    }

    /// Follows a SETTINGS frame.
    pub(super) fn configure(&mut self, settings: impl Iterator<Item = (u16, u32)>) {
        self.streams_max.get_or_insert(usize::MAX);
        for (name, value) in settings {
            match name {
                setting::HEADER_TABLE_SIZE => self.encoder.limit_table(value as usize),
                setting::MAX_CONCURRENT_STREAMS => self.streams_max = Some(value as usize),
                setting::INITIAL_WINDOW_SIZE => {
                    let more = i64::from(value) - self.first_window_bytes;
                    self.first_window_bytes += more;
                    for id in Vec::from_iter(self.streams.iter_mut().map(|(id, _)| id)) {
                        self.enlarge_window(id, more);
                    }
                }
                _ => {}
            }
        }
        self.output
            .frame(kind::SETTINGS, flag::ACK, StreamId::CONNECTION, &[]);
        self.opening.drain(..).for_each(Waker::wake);
    }

    /// Changes the send window of a stream or of the connection. [`State::frame_blocked`] must follow.
    pub(super) fn enlarge_window(&mut self, id: StreamId, more_bytes: i64) {
        if id == StreamId::CONNECTION {
            self.send_window_bytes = self.send_window_bytes.saturating_add(more_bytes);
        } else if let Some(stream) = self.streams.get_mut(id) {
            if stream.send_window_bytes <= 0 && !stream.unsent.is_empty() {
                self.blocked.push_back(id);
            }
            stream.send_window_bytes = stream.send_window_bytes.saturating_add(more_bytes);
        }
    }

    /// Frames what has waited for a window.
    pub(super) fn frame_blocked(&mut self) {
        while self.send_window_bytes > 0
            && let Some(id) = self.blocked.pop_front()
        {
            let has_unsent = |stream: &&mut Stream<F>| !stream.unsent.is_empty();
            let Some(stream) = self.streams.get_mut(id).filter(has_unsent) else {
                continue;
            };
            let mut unsent = std::mem::take(&mut stream.unsent);
            let to = (&mut self.output, &mut self.send_window_bytes);
            unsent.advance(stream.frame(id, &unsent, to));
            if !unsent.is_empty() && stream.send_window_bytes > 0 {
                self.blocked.push_front(id);
            }
            stream.unsent = unsent;
        }
    }

    /// Takes a DATA frame whose payload has so many bytes with its padding.
    pub(super) fn add_data(
        &mut self,
        id: StreamId,
        data: &[u8],
        payload_bytes: usize,
    ) -> Result<(), Violation> {
        if !self.receive_window.receive(payload_bytes) {
            return Err(BEYOND_WINDOW);
        }
        let increment = self.receive_window.release(payload_bytes);
        self.output.window_update(StreamId::CONNECTION, increment);
        let Some(stream) = self.streams.get_mut(id) else {
            return Ok(());
        };
        if !stream.receive_window.receive(payload_bytes) {
            return Err(BEYOND_WINDOW);
        }
        let increment = stream.receive_window.release(payload_bytes - data.len());
        self.output.window_update(id, increment);
        stream.body.extend_from_slice(data);
        wake(&mut stream.owner);
        Ok(())
    }

    /// The fields of a response, unless its stream was dropped.
    pub(super) fn fields_of(&mut self, id: StreamId) -> Option<&mut F> {
        self.streams.get_mut(id).map(|stream| &mut stream.fields)
    }

    pub(super) fn end_response(&mut self, id: StreamId) {
        if let Some(stream) = self.streams.get_mut(id) {
            stream.finish(Ok(()));
        }
    }

    pub(super) fn reset(&mut self, id: StreamId, code: u32) {
        if let Some(stream) = self.streams.get_mut(id) {
            stream.abort(&Failure::Reset(code));
        }
    }
}

impl<F: Default> State<F> {
    pub(super) fn poll_open(
        &mut self,
        own: Option<(&'static str, &[u8])>,
        cx: &Context<'_>,
    ) -> Poll<Result<StreamId, Failure>> {
        let id = self.next;
        if let Some(refusal) = &self.refusal {
            return Poll::Ready(Err(refusal.clone()));
        } else if id > StreamId::MAX {
            return Poll::Ready(Err(Failure::Exhausted));
        } else if self.streams.len() >= self.streams_max.unwrap_or(0) {
            self.opening.push(cx.waker().clone());
            return Poll::Pending;
        }
        self.next.0 += 2;
        self.block.clear();
        self.encoder.encode(own, &mut self.block);
        self.output
            .frame(kind::HEADERS, flag::END_HEADERS, id, &self.block);
        let stream = Stream {
            unsent: BytesMut::new(),
            request: Request::Open,
            send_window_bytes: self.first_window_bytes,
            receive_window: ReceiveWindow::new(self.windows.stream_bytes),
            body: BytesMut::new(),
            fields: F::default(),
            outcome: None,
            owner: None,
        };
        self.streams.insert(id, stream);
        wake(&mut self.driver);
        Poll::Ready(Ok(id))
    }

    pub(super) fn poll_receive(
        &mut self,
        id: StreamId,
        cx: &Context<'_>,
    ) -> Poll<Result<Received<F>, Failure>> {
        let stream = self.streams.get_mut(id).expect("its owner has it");
        let body = std::mem::take(&mut stream.body);
        Poll::Ready(match &stream.outcome {
            Some(Ok(())) => Ok(Received::End(body, std::mem::take(&mut stream.fields))),
            Some(Err(failure)) if body.is_empty() => Err(failure.clone()),
            Some(Err(_)) => Ok(Received::Data(body)),
            None if body.is_empty() => {
                register(&mut stream.owner, cx.waker());
                return Poll::Pending;
            }
            None => {
                if let increment @ Some(_) = stream.receive_window.release(body.len()) {
                    self.output.window_update(id, increment);
                    wake(&mut self.driver);
                }
                Ok(Received::Data(body))
            }
        })
    }
}
