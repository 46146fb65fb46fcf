//! The responses of streams, from their parts to frames.
//!
//! A part is framed at once if the windows and the output have room, which is the usual case.
//! Otherwise it is queued, and streams with queues take turns, a piece at a time.
//!
//! Invariants: the parts of a stream are framed in order; a stream with a queue is in a line of
//! the [`Schedule`], unless it waits for its own window; headers and trailers wait for no window.

use super::{Gone, OpenStreams, Stream, Streams, register, wake};
use crate::frame::{Reason, StreamId, U31_MAX, Violation, WINDOW_BYTES_DEFAULT};
use crate::hpack::Fields;
use crate::output::Output;
use crate::output::RESPONSE_PIECE_BYTES;
use bytes::{Buf as _, Bytes};
use std::collections::VecDeque;
use std::task::{Context, Poll, Waker};
use tenet_base::limits::CONNECTION_UNSENT_BYTES_MAX;

/// Streams may queue more while fewer bytes than this are queued. It is less than the number at which
/// a connection accepts no further calls, so that streams cannot block new calls for long.
const ROOM_BYTES: usize = CONNECTION_UNSENT_BYTES_MAX / 2;

/// A part of a response.
#[derive(Debug)]
pub(crate) enum Part {
    Headers(Fields),
    Data(Bytes),
    /// Trailers, or the headers of a response without a body.
    LastFields(Fields),
    /// The end of a body without trailers.
    End,
}

impl Part {
    fn len_bytes(&self) -> usize {
        match self {
            Part::Headers(fields) | Part::LastFields(fields) => fields.len_bytes(),
            Part::Data(data) => data.len(),
            Part::End => 0,
        }
    }

    fn is_last(&self) -> bool {
        matches!(self, Part::LastFields(_) | Part::End)
    }
}

/// The sending side of a stream.
#[derive(Debug, Default)]
pub(super) struct Response {
    queue: VecDeque<Part>,
    queued_bytes: usize,
    /// Increments less sent bytes. The window is this and the client's initial window, so a new
    /// setting changes all windows at once.
    credit_bytes: i64,
    is_in_line: bool,
    waits_for_room: bool,
    pub(super) awaits_reminder: bool,
    pub(super) writer: Option<Waker>,
}

impl Response {
    pub(super) fn wake(&mut self) {
        wake(&mut self.writer);
    }
}

/// The client's windows, and the streams that wait for what all of them share.
#[derive(Debug)]
pub(super) struct Schedule {
    connection_window_bytes: i64,
    initial_window_bytes: i64,
    /// Whether the initial window has grown, and the streams have not been looked at since.
    has_grown: bool,
    queued_bytes: usize,
    /// Streams whose turn comes when the output has room.
    ready: VecDeque<StreamId>,
    /// Streams that wait for the connection's window.
    windowless: VecDeque<StreamId>,
    /// Streams whose writers wait until less is queued.
    roomless: Vec<StreamId>,
}

impl Schedule {
    pub(super) fn new() -> Schedule {
        Schedule {
            connection_window_bytes: WINDOW_BYTES_DEFAULT.into(),
            initial_window_bytes: WINDOW_BYTES_DEFAULT.into(),
            has_grown: false,
            queued_bytes: 0,
            ready: VecDeque::new(),
            windowless: VecDeque::new(),
            roomless: Vec::new(),
        }
    }

    /// The window of a stream, which a new setting may have made negative.
    fn window_bytes(&self, response: &Response) -> i64 {
        self.initial_window_bytes + response.credit_bytes
    }

    /// Frames a part, or as much of one piece as the windows allow. Returns whether that was all.
    #[inline]
    fn frame(
        &mut self,
        id: StreamId,
        part: &mut Part,
        credit_bytes: &mut i64,
        output: &mut Output,
    ) -> bool {
        match part {
            Part::Headers(fields) => output.fields(id, fields, false),
            Part::LastFields(fields) => output.fields(id, fields, true),
            Part::End => output.data(id, &[], true),
            Part::Data(data) => {
                let window = self.initial_window_bytes + *credit_bytes;
                let window = window.min(self.connection_window_bytes).max(0) as usize;
                let len = data.len().min(window).min(RESPONSE_PIECE_BYTES);
                if len > 0 {
                    output.data(id, &data[..len], false);
                    data.advance(len);
                    *credit_bytes -= len as i64;
                    self.connection_window_bytes -= len as i64;
                }
                return data.is_empty();
            }
        }
        true
    }

    /// Lets a stream go on: its queue gets a turn, or its writer is woken if there is none.
    fn resume(&mut self, id: StreamId, response: &mut Response) {
        let Some(next) = response.queue.front() else {
            return response.wake();
        };
        let is_data = matches!(next, Part::Data(_));
        if response.is_in_line || (is_data && self.window_bytes(response) <= 0) {
            return;
        }
        response.is_in_line = true;
        match is_data && self.connection_window_bytes <= 0 {
            true => self.windowless.push_back(id),
            false => self.ready.push_back(id),
        }
    }

    /// The stream whose turn it is.
    fn next(&mut self) -> Option<StreamId> {
        let has_window = self.connection_window_bytes > 0;
        let waited = self.windowless.pop_front_if(|_| has_window);
        waited.or_else(|| self.ready.pop_front())
    }

    /// Forgets the response of a stream that has closed. Its id stays in the lines until there are
    /// more such ids than streams.
    #[inline]
    pub(super) fn forget(&mut self, closed: &Response, open: &OpenStreams) {
        self.queued_bytes -= closed.queued_bytes;
        let listed = self.ready.len() + self.windowless.len() + self.roomless.len();
        if listed > 4 * open.len() {
            self.ready.retain(|id| open.contains(*id));
            self.windowless.retain(|id| open.contains(*id));
            self.roomless.retain(|id| open.contains(*id));
        }
    }
}

impl Streams {
    /// The bytes of responses that wait to be framed.
    pub(crate) fn queued_bytes(&self) -> usize {
        self.schedule.queued_bytes
    }

    /// Adds a part to a response. Returns the bytes that the stream has queued then.
    #[inline]
    pub(crate) fn send(&mut self, id: StreamId, mut part: Part) -> Result<usize, Gone> {
        let response = &mut self.open.get_mut(id).ok_or(Gone)?.response;
        let (schedule, output) = (&mut self.schedule, &mut self.output);
        if response.queue.is_empty()
            && output.has_room()
            && schedule.frame(id, &mut part, &mut response.credit_bytes, output)
        {
            if part.is_last() {
                self.finish(id);
            }
            return Ok(0);
        }
        response.queued_bytes += part.len_bytes();
        schedule.queued_bytes += part.len_bytes();
        response.queue.push_back(part);
        schedule.resume(id, response);
        Ok(response.queued_bytes)
    }

    /// Drops the data that a stream has queued.
    pub(crate) fn drop_queued_data(&mut self, id: StreamId) {
        let Some(Stream { response, .. }) = self.open.get_mut(id) else {
            return;
        };
        response.queue.retain(|part| !matches!(part, Part::Data(_)));
        let left = response.queue.iter().map(Part::len_bytes).sum();
        self.schedule.queued_bytes -= std::mem::replace(&mut response.queued_bytes, left) - left;
        // Its turn in the line for the window may never come.
        response.is_in_line = false;
        self.schedule.resume(id, response);
    }

    /// Whether [`Streams::frame_queued`] has something to do.
    pub(super) fn is_due(&self) -> bool {
        let schedule = &self.schedule;
        let has_room = schedule.queued_bytes < ROOM_BYTES / 2;
        !schedule.ready.is_empty() || (has_room && !schedule.roomless.is_empty())
    }

    /// Frames queued parts while the output has room, and wakes the writers that may go on.
    pub(crate) fn frame_queued(&mut self) {
        if std::mem::take(&mut self.schedule.has_grown) {
            for (id, stream) in self.open.iter_mut() {
                self.schedule.resume(id, &mut stream.response);
            }
        }
        while self.output.has_room()
            && let Some(id) = self.schedule.next()
        {
            self.take_turn(id);
        }
        // Not as soon as there is room, or each piece that leaves would wake all of them.
        if self.schedule.queued_bytes < ROOM_BYTES / 2 {
            for id in std::mem::take(&mut self.schedule.roomless) {
                if let Some(stream) = self.open.get_mut(id) {
                    stream.response.waits_for_room = false;
                    stream.response.wake();
                }
            }
        }
    }

    /// Frames the queue of a stream until it ends, or a part is framed only in part.
    fn take_turn(&mut self, id: StreamId) {
        let Some(Stream { response, .. }) = self.open.get_mut(id) else {
            return;
        };
        let (schedule, output) = (&mut self.schedule, &mut self.output);
        response.is_in_line = false;
        while let Some(part) = response.queue.front_mut() {
            let before = part.len_bytes();
            let is_whole = schedule.frame(id, part, &mut response.credit_bytes, output);
            let framed = before - if is_whole { 0 } else { part.len_bytes() };
            response.queued_bytes -= framed;
            schedule.queued_bytes -= framed;
            if !is_whole {
                break;
            }
            if part.is_last() {
                return self.finish(id);
            }
            response.queue.pop_front();
        }
        if response.queue.is_empty() {
            // An idle stream uses no memory.
            response.queue = VecDeque::new();
        }
        schedule.resume(id, response);
    }

    /// Ready once the stream has closed.
    #[inline]
    pub(crate) fn poll_gone(&mut self, id: StreamId, cx: &Context<'_>) -> Poll<Gone> {
        let Some(stream) = self.open.get_mut(id) else {
            return Poll::Ready(Gone);
        };
        register(&mut stream.response.writer, cx.waker());
        Poll::Pending
    }

    /// Ready once the stream has nothing queued.
    pub(crate) fn poll_framed(&mut self, id: StreamId, cx: &Context<'_>) -> Poll<Result<(), Gone>> {
        let response = &mut self.open.get_mut(id).ok_or(Gone)?.response;
        if response.queue.is_empty() {
            return Poll::Ready(Ok(()));
        }
        register(&mut response.writer, cx.waker());
        Poll::Pending
    }

    /// Ready with the bytes that the stream's window allows, once it has nothing queued and the
    /// connection has room.
    pub(crate) fn poll_room(
        &mut self,
        id: StreamId,
        cx: &Context<'_>,
    ) -> Poll<Result<usize, Gone>> {
        let response = &mut self.open.get_mut(id).ok_or(Gone)?.response;
        let window_bytes = self.schedule.window_bytes(response);
        if response.queue.is_empty() && window_bytes > 0 {
            if self.schedule.queued_bytes < ROOM_BYTES {
                return Poll::Ready(Ok(window_bytes as usize));
            }
            if !std::mem::replace(&mut response.waits_for_room, true) {
                self.schedule.roomless.push(id);
            }
        }
        register(&mut response.writer, cx.waker());
        Poll::Pending
    }

    /// Enlarges the window of a stream.
    pub(crate) fn enlarge_window(&mut self, id: StreamId, increment: u32) {
        let Some(Stream { response, .. }) = self.open.get_mut(id) else {
            return;
        };
        let before = self.schedule.window_bytes(response);
        response.credit_bytes += i64::from(increment);
        if increment == 0 {
            self.reset(id, Reason::Protocol);
        } else if before + i64::from(increment) > U31_MAX.into() {
            self.reset(id, Reason::FlowControl);
        } else if before <= 0 {
            self.schedule.resume(id, response);
        }
    }

    /// Enlarges the window of the connection.
    pub(crate) fn enlarge_connection_window(&mut self, increment: u32) -> Result<(), Violation> {
        if increment == 0 {
            return Err(Violation::protocol("a window is enlarged by zero"));
        }
        self.schedule.connection_window_bytes += i64::from(increment);
        if self.schedule.connection_window_bytes > U31_MAX.into() {
            return Err(WINDOW_TOO_LARGE);
        }
        Ok(())
    }

    /// Sets the client's initial window, which changes those of all streams.
    pub(crate) fn set_initial_window(&mut self, bytes: u32) -> Result<(), Violation> {
        if bytes > U31_MAX {
            return Err(WINDOW_TOO_LARGE);
        }
        let schedule = &mut self.schedule;
        schedule.has_grown |= i64::from(bytes) > schedule.initial_window_bytes;
        schedule.initial_window_bytes = bytes.into();
        Ok(())
    }
}

const WINDOW_TOO_LARGE: Violation = Violation::new(Reason::FlowControl, "a window is too large");
