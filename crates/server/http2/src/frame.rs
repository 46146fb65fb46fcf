//! The layout of frames, and the codes of errors (RFC 9113, sections 4, 6 and 7).

/// What a client sends first.
pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
pub(crate) const HEADER_BYTES: usize = 9;
/// The largest payload in both directions: the default, which every peer accepts.
pub(crate) const PAYLOAD_BYTES_MAX: usize = 16 * 1024;
/// The size of a window until a frame changes it.
pub(crate) const WINDOW_BYTES_DEFAULT: u32 = 65_535;
/// The largest stream id, and the largest window.
pub(crate) const U31_MAX: u32 = i32::MAX as u32;
/// The length of the priority in a HEADERS or PRIORITY frame.
pub(crate) const PRIORITY_BYTES: usize = 5;

pub(crate) const WRONG_SIZE: Violation =
    Violation::new(Reason::FrameSize, "a frame has the wrong length");
pub(crate) const MALFORMED_BLOCK: Violation =
    Violation::new(Reason::Compression, "a header block cannot be decoded");

/// The types of frames.
pub(crate) mod kind {
    pub(crate) const DATA: u8 = 0;
    pub(crate) const HEADERS: u8 = 1;
    pub(crate) const PRIORITY: u8 = 2;
    pub(crate) const RST_STREAM: u8 = 3;
    pub(crate) const SETTINGS: u8 = 4;
    pub(crate) const PUSH_PROMISE: u8 = 5;
    pub(crate) const PING: u8 = 6;
    pub(crate) const GOAWAY: u8 = 7;
    pub(crate) const WINDOW_UPDATE: u8 = 8;
    pub(crate) const CONTINUATION: u8 = 9;
}

/// The flags of frames.
pub(crate) mod flag {
    pub(crate) const END_STREAM: u8 = 0x1;
    pub(crate) const ACK: u8 = 0x1;
    pub(crate) const END_HEADERS: u8 = 0x4;
    pub(crate) const PADDED: u8 = 0x8;
    pub(crate) const PRIORITY: u8 = 0x20;
}

/// The identifiers of settings.
pub(crate) mod setting {
    pub(crate) const HEADER_TABLE_SIZE: u16 = 1;
    pub(crate) const ENABLE_PUSH: u16 = 2;
    pub(crate) const MAX_CONCURRENT_STREAMS: u16 = 3;
    pub(crate) const INITIAL_WINDOW_SIZE: u16 = 4;
    pub(crate) const MAX_FRAME_SIZE: u16 = 5;
    pub(crate) const MAX_HEADER_LIST_SIZE: u16 = 6;
}

/// The number of a stream. Zero is the connection itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct StreamId(pub(crate) u32);

impl StreamId {
    pub(crate) const CONNECTION: StreamId = StreamId(0);
    pub(crate) const MAX: StreamId = StreamId(U31_MAX);

    pub(crate) fn is_of_client(self) -> bool {
        self.0 % 2 == 1
    }
}

/// The header of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    pub(crate) len_bytes: usize,
    pub(crate) kind: u8,
    pub(crate) flags: u8,
    pub(crate) stream: StreamId,
}

impl Header {
    pub(crate) fn decode(bytes: [u8; HEADER_BYTES]) -> Header {
        let [a, b, c, kind, flags, stream @ ..] = bytes;
        Header {
            len_bytes: u32::from_be_bytes([0, a, b, c]) as usize,
            kind,
            flags,
            stream: StreamId(u32::from_be_bytes(stream) & U31_MAX),
        }
    }

    pub(crate) fn encode(self) -> [u8; HEADER_BYTES] {
        let [_, a, b, c] = (self.len_bytes as u32).to_be_bytes();
        let [d, e, f, g] = self.stream.0.to_be_bytes();
        [a, b, c, self.kind, self.flags, d, e, f, g]
    }

    pub(crate) fn has(self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    /// The payload of a DATA or HEADERS frame without its padding.
    pub(crate) fn unpadded(self, payload: &[u8]) -> Result<&[u8], Violation> {
        if !self.has(flag::PADDED) {
            return Ok(payload);
        }
        let content = payload
            .split_first()
            .and_then(|(padding, rest)| rest.get(..rest.len().checked_sub(usize::from(*padding))?));
        content.ok_or(Violation::protocol("padding is longer than its frame"))
    }

    /// The part of a header block in the payload of a HEADERS frame.
    #[inline]
    pub(crate) fn block(self, payload: &[u8]) -> Result<&[u8], Violation> {
        let content = self.unpadded(payload)?;
        match self.has(flag::PRIORITY) {
            true => content.get(PRIORITY_BYTES..).ok_or(WRONG_SIZE),
            false => Ok(content),
        }
    }
}

/// Takes the first frame, if all of it has arrived.
#[inline]
pub(crate) fn take_frame<'a>(
    bytes: &mut &'a [u8],
) -> Result<Option<(Header, &'a [u8])>, Violation> {
    let Some((header, rest)) = bytes.split_first_chunk::<HEADER_BYTES>() else {
        return Ok(None);
    };
    let header = Header::decode(*header);
    if header.len_bytes > PAYLOAD_BYTES_MAX {
        return Err(WRONG_SIZE);
    }
    let Some((payload, rest)) = rest.split_at_checked(header.len_bytes) else {
        return Ok(None);
    };
    *bytes = rest;
    Ok(Some((header, payload)))
}

/// The identifiers and values in a SETTINGS frame; `None` for an acknowledgement.
pub(crate) fn settings_in(
    header: Header,
    payload: &[u8],
) -> Result<Option<impl Iterator<Item = (u16, u32)>>, Violation> {
    let (settings, rest) = payload.as_chunks::<6>();
    if !rest.is_empty() || (header.has(flag::ACK) && !settings.is_empty()) {
        return Err(WRONG_SIZE);
    }
    let decode = |&[high, low, ref value @ ..]: &[u8; 6]| {
        (u16::from_be_bytes([high, low]), u32::from_be_bytes(*value))
    };
    Ok((!header.has(flag::ACK)).then(|| settings.iter().map(decode)))
}

/// The payload of a frame that has one number.
pub(crate) fn number(payload: &[u8]) -> Result<u32, Violation> {
    let bytes = payload.try_into().map_err(|_| WRONG_SIZE)?;
    Ok(u32::from_be_bytes(bytes))
}

/// Why a stream or a connection ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// It has ended in order.
    NoError = 0,
    /// The peer has broken the protocol.
    Protocol = 1,
    /// The server has failed.
    Internal = 2,
    /// The peer has exceeded a window.
    FlowControl = 3,
    /// The peer has sent on a stream that it had ended.
    StreamClosed = 5,
    /// A frame has the wrong length.
    FrameSize = 6,
    /// The request was not looked at, and may be repeated.
    RefusedStream = 7,
    /// The response was given up.
    Cancel = 8,
    /// A header block cannot be decoded.
    Compression = 9,
    /// The peer has exceeded a limit.
    EnhanceYourCalm = 11,
}

/// An error of the peer that ends its connection. A client gets both fields in a GOAWAY frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Violation {
    pub(crate) reason: Reason,
    pub(crate) text: &'static str,
}

impl Violation {
    pub(crate) const fn new(reason: Reason, text: &'static str) -> Violation {
        Violation { reason, text }
    }

    pub(crate) const fn protocol(text: &'static str) -> Violation {
        Violation::new(Reason::Protocol, text)
    }
}
