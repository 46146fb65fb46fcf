//! The open streams of a connection: the state that it shares with the two sides of each.
//!
//! Invariants: every received byte of a DATA frame is released to the connection's window once,
//! when it is taken or its stream closes; nothing is framed for a stream after it has closed.

mod reminders;
mod requests;
mod responses;

use crate::frame::{Reason, StreamId, WINDOW_BYTES_DEFAULT};
use crate::output::Output;
use crate::stream_table::StreamTable;
use crate::window::ReceiveWindow;
pub(crate) use reminders::remind_by;
use requests::Request;
pub(crate) use responses::Part;
use responses::{Response, Schedule};
use std::task::Waker;
use tenet_base::limits::CONNECTION_WINDOW_BYTES;
use tokio::time::Instant;

/// An open stream.
#[derive(Debug)]
struct Stream {
    request: Request,
    response: Response,
}

type OpenStreams = StreamTable<Stream>;

/// The open streams, and the frames for the client.
#[derive(Debug)]
pub(crate) struct Streams {
    open: OpenStreams,
    pub(crate) output: Output,
    receive_window: ReceiveWindow,
    schedule: Schedule,
    /// When the streams that await a reminder are woken.
    reminder: Option<Instant>,
    /// The task of the connection, while it would not write new frames by itself.
    pub(crate) idle_writer: Option<Waker>,
}

impl Streams {
    pub(crate) fn new(mut output: Output) -> Streams {
        let increment = CONNECTION_WINDOW_BYTES - WINDOW_BYTES_DEFAULT;
        output.window_update(StreamId::CONNECTION, Some(increment));
        Streams {
            open: OpenStreams::default(),
            output,
            receive_window: ReceiveWindow::new(CONNECTION_WINDOW_BYTES),
            schedule: Schedule::new(),
            reminder: None,
            idle_writer: None,
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.open.len()
    }

    pub(crate) fn is_open(&self, id: StreamId) -> bool {
        self.open.contains(id)
    }

    /// Opens a stream, whose request may have ended already, and may have announced its length.
    pub(crate) fn open(&mut self, id: StreamId, has_ended: bool, body_bytes: Option<u64>) {
        let stream = Stream {
            request: Request::new(has_ended, body_bytes),
            response: Response::default(),
        };
        self.open.insert(id, stream);
    }

    /// Resets a stream, if it is open.
    pub(crate) fn reset(&mut self, id: StreamId, reason: Reason) {
        if self.is_open(id) {
            self.output.reset(id, reason);
            self.abort(id);
        }
    }

    /// Closes a stream whose response has not ended, and wakes its sides.
    pub(crate) fn abort(&mut self, id: StreamId) {
        if let Some(mut stream) = self.close(id) {
            stream.request.wake();
            stream.response.wake();
        }
    }

    /// Closes all streams, because the connection ends.
    pub(crate) fn abort_all(&mut self) {
        self.schedule = Schedule::new();
        for (_, stream) in std::mem::take(&mut self.open).iter_mut() {
            stream.request.wake();
            stream.response.wake();
        }
    }

    /// Closes a stream whose response is framed. If the request has not ended, a reset without error
    /// asks the client to stop sending.
    fn finish(&mut self, id: StreamId) {
        if let Some(mut stream) = self.close(id)
            && !stream.request.has_ended
        {
            self.output.reset(id, Reason::NoError);
            stream.request.wake();
        }
    }

    #[inline]
    fn close(&mut self, id: StreamId) -> Option<Stream> {
        let stream = self.open.remove(id)?;
        self.release(stream.request.unread_bytes());
        self.schedule.forget(&stream.response, &self.open);
        Some(stream)
    }

    /// Gives consumed bytes back to the connection's window.
    #[inline]
    fn release(&mut self, bytes: usize) {
        let increment = self.receive_window.release(bytes);
        self.output.window_update(StreamId::CONNECTION, increment);
    }

    /// Wakes the task of the connection if there is something to write and it does not run.
    #[inline]
    pub(crate) fn wake_writer(&mut self) {
        if self.idle_writer.is_some() && (!self.output.unwritten().is_empty() || self.is_due()) {
            wake(&mut self.idle_writer);
        }
    }

    /// Frees what a burst has left behind.
    pub(crate) fn trim(&mut self) {
        self.output.trim();
        self.open.trim();
    }
}

#[inline]
pub(crate) fn register(place: &mut Option<Waker>, waker: &Waker) {
    match place {
        Some(known) => known.clone_from(waker),
        None => *place = Some(waker.clone()),
    }
}

#[inline]
pub(crate) fn wake(place: &mut Option<Waker>) {
    if let Some(waker) = place.take() {
        waker.wake();
    }
}

/// The stream has closed: the client has reset it or closed the connection, or the response has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the stream has closed")]
pub struct Gone;
