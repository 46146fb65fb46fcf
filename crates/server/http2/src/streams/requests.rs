//! The bodies of requests, from their DATA frames until they are taken.
//!
//! The frames of a stream are joined in one buffer, so many small ones cost no more than their bytes.

use super::{Gone, Streams, register, wake};
use crate::frame::{PAYLOAD_BYTES_MAX, Reason, StreamId, Violation};
use crate::window::ReceiveWindow;
use bytes::Bytes;
use std::task::{Context, Poll, Waker};
use tenet_base::limits::STREAM_WINDOW_BYTES;

/// The receiving side of a stream.
#[derive(Debug)]
pub(super) struct Request {
    received: Vec<u8>,
    /// The bytes before this were taken.
    taken: usize,
    /// The bytes that the request has announced and not sent yet.
    missing_bytes: Option<u64>,
    window: ReceiveWindow,
    pub(super) has_ended: bool,
    reader: Option<Waker>,
}

impl Request {
    pub(super) fn new(has_ended: bool, missing_bytes: Option<u64>) -> Request {
        Request {
            received: Vec::new(),
            taken: 0,
            missing_bytes,
            window: ReceiveWindow::new(STREAM_WINDOW_BYTES),
            has_ended,
            reader: None,
        }
    }

    pub(super) fn unread_bytes(&self) -> usize {
        self.received.len() - self.taken
    }

    pub(super) fn wake(&mut self) {
        wake(&mut self.reader);
    }

    /// Counts a DATA frame. Fails with the reason for which the stream is reset.
    #[inline]
    fn admit(&mut self, data_bytes: usize, frame_bytes: usize, ends: bool) -> Result<(), Reason> {
        if self.has_ended {
            return Err(Reason::StreamClosed);
        }
        if !self.window.receive(frame_bytes) {
            return Err(Reason::FlowControl);
        }
        if let Some(missing) = &mut self.missing_bytes {
            let left = missing.checked_sub(data_bytes as u64);
            let left = left.filter(|left| *left == 0 || !ends);
            *missing = left.ok_or(Reason::Protocol)?;
        }
        Ok(())
    }

    /// Takes at most a frame's worth, in an allocation that holds nothing else.
    fn take(&mut self) -> Bytes {
        if self.taken == 0 && self.received.capacity() <= PAYLOAD_BYTES_MAX {
            return std::mem::take(&mut self.received).into();
        }
        let len = self.unread_bytes().min(PAYLOAD_BYTES_MAX);
        let piece = Bytes::copy_from_slice(&self.received[self.taken..][..len]);
        self.taken += len;
        if self.taken >= self.unread_bytes() {
            self.received = self.received[std::mem::take(&mut self.taken)..].to_vec();
        }
        piece
    }

    /// Gives consumed bytes back to the stream's window. Returns the increment, if one is due.
    fn release(&mut self, bytes: usize) -> Option<u32> {
        self.window.release(bytes).filter(|_| !self.has_ended)
    }
}

impl Streams {
    /// Receives a DATA frame of `frame_bytes`, which include the padding.
    pub(crate) fn receive(
        &mut self,
        id: StreamId,
        data: &[u8],
        frame_bytes: usize,
        ends: bool,
    ) -> Result<(), Violation> {
        if !self.receive_window.receive(frame_bytes) {
            let text = "data exceeds the window of the connection";
            return Err(Violation::new(Reason::FlowControl, text));
        }
        // A client may go on sending until it learns that the stream has closed.
        let Some(request) = self.open.get_mut(id).map(|stream| &mut stream.request) else {
            self.release(frame_bytes);
            return Ok(());
        };
        if let Err(reason) = request.admit(data.len(), frame_bytes, ends) {
            self.reset(id, reason);
            self.release(frame_bytes);
            return Ok(());
        }
        request.received.extend_from_slice(data);
        request.has_ended = ends;
        request.wake();
        let padding = frame_bytes - data.len();
        self.output.window_update(id, request.release(padding));
        self.release(padding);
        Ok(())
    }

    /// Whether a stream is open and its client has ended its side.
    pub(crate) fn has_request_ended(&self, id: StreamId) -> bool {
        let stream = self.open.get(id);
        stream.is_some_and(|stream| stream.request.has_ended)
    }

    /// Takes the next bytes of a request; `None` at its end.
    pub(crate) fn poll_data(
        &mut self,
        id: StreamId,
        cx: &Context<'_>,
    ) -> Poll<Result<Option<Bytes>, Gone>> {
        let request = &mut self.open.get_mut(id).ok_or(Gone)?.request;
        if request.unread_bytes() == 0 {
            if request.has_ended {
                return Poll::Ready(Ok(None));
            }
            register(&mut request.reader, cx.waker());
            return Poll::Pending;
        }
        let data = request.take();
        self.output.window_update(id, request.release(data.len()));
        self.release(data.len());
        Poll::Ready(Ok(Some(data)))
    }
}
