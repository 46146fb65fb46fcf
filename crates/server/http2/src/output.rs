//! The frames that wait for the socket, in one buffer.

use crate::frame::{
    HEADER_BYTES, Header, PAYLOAD_BYTES_MAX, PREFACE, Reason, StreamId, flag, kind,
};
use crate::hpack::{Encoder, Fields};
use tenet_base::limits::CONNECTION_CONTROL_BYTES_MAX;
use tenet_base::sizes::CONNECTION_FRAMED_BYTES;

/// Responses above this size are encoded and sent in pieces of about this size.
pub(crate) const RESPONSE_PIECE_BYTES: usize = 64 * 1024;

/// A buffer up to this size is kept while it is empty.
const KEPT_BYTES_MAX: usize = 16 * 1024;
/// The size of a buffer that has taken a last piece, with the headers of its frames.
const FULL_BYTES: usize = CONNECTION_FRAMED_BYTES + RESPONSE_PIECE_BYTES + 1024;

/// The frames that wait for the socket.
#[derive(Debug)]
pub(crate) struct Output {
    bytes: Vec<u8>,
    /// The socket has taken the bytes before this.
    written: usize,
    pub(crate) encoder: Encoder,
    /// Whether a HEADERS or DATA frame was added since this was last cleared.
    pub(crate) has_responded: bool,
}

impl Output {
    pub(crate) fn new() -> Output {
        Output {
            bytes: Vec::new(),
            written: 0,
            encoder: Encoder::new(),
            has_responded: false,
        }
    }

    /// The first output of a client.
    pub(crate) fn with_preface() -> Output {
        Output {
            bytes: PREFACE.to_vec(),
            ..Output::new()
        }
    }

    /// The bytes that the socket has not taken.
    pub(crate) fn unwritten(&self) -> &[u8] {
        &self.bytes[self.written..]
    }

    /// Whether frames of responses may be added. Other frames always may.
    pub(crate) fn has_room(&self) -> bool {
        self.bytes.len() < CONNECTION_FRAMED_BYTES
    }

    /// Whether the client leaves so many acknowledgements and resets unread that nothing may be read
    /// which would cause more.
    pub(crate) fn is_flooded(&self) -> bool {
        self.bytes.len() > CONNECTION_CONTROL_BYTES_MAX
    }

    /// Drops bytes that the socket has taken.
    pub(crate) fn advance(&mut self, bytes: usize) {
        self.written += bytes;
        if self.written == self.bytes.len() {
            self.bytes.clear();
            self.written = 0;
        }
    }

    /// Frees a large buffer if it is empty.
    pub(crate) fn trim(&mut self) {
        if self.bytes.is_empty() && self.bytes.capacity() > KEPT_BYTES_MAX {
            self.bytes = Vec::new();
        }
    }

    #[inline]
    pub(crate) fn frame(&mut self, kind: u8, flags: u8, stream: StreamId, payload: &[u8]) {
        let header = Header {
            len_bytes: payload.len(),
            kind,
            flags,
            stream,
        };
        self.bytes.extend_from_slice(&header.encode());
        self.bytes.extend_from_slice(payload);
    }

    /// Adds DATA frames, which the windows must allow.
    pub(crate) fn data(&mut self, stream: StreamId, mut data: &[u8], ends: bool) {
        self.has_responded = true;
        let frames = data.len() / PAYLOAD_BYTES_MAX + 1;
        self.reserve(data.len() + frames * HEADER_BYTES);
        while data.len() > PAYLOAD_BYTES_MAX {
            self.frame(kind::DATA, 0, stream, &data[..PAYLOAD_BYTES_MAX]);
            data = &data[PAYLOAD_BYTES_MAX..];
        }
        let flags = if ends { flag::END_STREAM } else { 0 };
        self.frame(kind::DATA, flags, stream, data);
    }

    #[inline]
    fn reserve(&mut self, more_bytes: usize) {
        let len = self.bytes.len();
        // A buffer that has come so far is usually filled, and each doubling would copy it.
        let is_growing = len > KEPT_BYTES_MAX && len + more_bytes > self.bytes.capacity();
        let full = if is_growing {
            FULL_BYTES.saturating_sub(len)
        } else {
            0
        };
        self.bytes.reserve(more_bytes.max(full));
    }

    /// Adds a HEADERS frame, and CONTINUATION frames if the block does not fit.
    pub(crate) fn fields(&mut self, stream: StreamId, fields: &Fields, ends: bool) {
        self.has_responded = true;
        let start = self.bytes.len();
        let block = start + HEADER_BYTES;
        self.bytes.extend_from_slice(&[0; HEADER_BYTES]);
        self.encoder.encode(fields, &mut self.bytes);
        let len_bytes = (self.bytes.len() - block).min(PAYLOAD_BYTES_MAX);
        let rest = self.bytes.split_off(block + len_bytes);
        let last = |is_last: bool| if is_last { flag::END_HEADERS } else { 0 };
        let header = Header {
            len_bytes,
            kind: kind::HEADERS,
            flags: last(rest.is_empty()) | if ends { flag::END_STREAM } else { 0 },
            stream,
        };
        self.bytes[start..block].copy_from_slice(&header.encode());
        let mut parts = rest.chunks(PAYLOAD_BYTES_MAX).peekable();
        while let Some(part) = parts.next() {
            let flags = last(parts.peek().is_none());
            self.frame(kind::CONTINUATION, flags, stream, part);
        }
    }

    pub(crate) fn reset(&mut self, stream: StreamId, reason: Reason) {
        self.frame(kind::RST_STREAM, 0, stream, &(reason as u32).to_be_bytes());
    }

    /// Adds a WINDOW_UPDATE frame if there is an increment.
    #[inline]
    pub(crate) fn window_update(&mut self, stream: StreamId, increment: Option<u32>) {
        if let Some(increment) = increment {
            self.frame(kind::WINDOW_UPDATE, 0, stream, &increment.to_be_bytes());
        }
    }

    pub(crate) fn ping(&mut self, flags: u8, payload: [u8; 8]) {
        self.frame(kind::PING, flags, StreamId::CONNECTION, &payload);
    }

    pub(crate) fn go_away(&mut self, last: StreamId, reason: Reason, text: &str) {
        let (last, code) = (last.0.to_be_bytes(), (reason as u32).to_be_bytes());
        let payload = [&last, &code, text.as_bytes()].concat();
        self.frame(kind::GOAWAY, 0, StreamId::CONNECTION, &payload);
    }

    pub(crate) fn settings(&mut self, settings: &[(u16, u32)]) {
        let mut payload = Vec::new();
        for (id, value) in settings {
            payload.extend(id.to_be_bytes());
            payload.extend(value.to_be_bytes());
        }
        self.frame(kind::SETTINGS, 0, StreamId::CONNECTION, &payload);
    }
}
