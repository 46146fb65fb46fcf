//! Handles the frames that a client sends.
//!
//! Every header block is decoded, also that of a stream which is refused or has closed, since it may
//! change the dynamic table.

use crate::frame::{
    Header, MALFORMED_BLOCK, PREFACE, PRIORITY_BYTES, Reason, StreamId, U31_MAX, Violation,
    WRONG_SIZE, flag, kind, number, setting, settings_in, take_frame,
};
use crate::head::{FieldList, Flaw, RequestHead};
use crate::hpack::{Decoder, Fields};
use crate::pings::{Activity, PingLimiter};
use crate::streams::{Part, Streams};
use std::time::{Duration, Instant};
use tenet_base::limits::{CONNECTION_EMPTY_FRAMES_MAX, REQUEST_HEADER_FRAMES_MAX};

/// The options of a connection.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Maximum number of open streams. Further ones are refused.
    pub streams_max: u32,
    /// Minimum interval between pings of the client; `None` allows any number.
    pub ping_interval_min: Option<Duration>,
}

/// The payload of the ping that follows the first GOAWAY frame of a shutdown.
const DRAIN_PING: [u8; 8] = *b"draining";

/// Takes the requests that the frames open.
pub(crate) trait Accept: FnMut(StreamId, RequestHead<'_>) {}
impl<F: FnMut(StreamId, RequestHead<'_>)> Accept for F {}

/// What the client has to send next.
#[derive(Debug)]
enum Expected {
    Preface,
    Settings,
    Any,
    Continuation(Box<OpenBlock>),
}

/// A header block whose last frame has not arrived.
#[derive(Debug)]
struct OpenBlock {
    first: Header,
    bytes: Vec<u8>,
    frames: usize,
}

/// The steps of a graceful shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Drain {
    No,
    /// The client was asked to open no more streams. Those that are on their way are still served.
    Announced,
    /// The client knows this last stream that is served.
    After(StreamId),
}

/// The receiving side of a connection.
#[derive(Debug)]
pub(crate) struct Receiver {
    expected: Expected,
    decoder: Decoder,
    fields: FieldList,
    /// The highest stream that the client has opened.
    last: StreamId,
    streams_max: usize,
    pings: Option<PingLimiter>,
    empty_frames: usize,
    drain: Drain,
}

impl Receiver {
    pub(crate) fn new(options: &Options) -> Receiver {
        Receiver {
            expected: Expected::Preface,
            decoder: Decoder::new(),
            fields: FieldList::default(),
            last: StreamId::default(),
            streams_max: options.streams_max as usize,
            pings: options.ping_interval_min.map(PingLimiter::new),
            empty_frames: 0,
            drain: Drain::No,
        }
    }

    /// Starts a graceful shutdown (RFC 9113, section 6.8).
    pub(crate) fn drain(&mut self, streams: &mut Streams) {
        if self.drain == Drain::No {
            self.drain = Drain::Announced;
            streams.output.go_away(StreamId::MAX, Reason::NoError, "");
            streams.output.ping(0, DRAIN_PING);
        }
    }

    /// Whether no further stream will be served.
    pub(crate) fn is_drained(&self) -> bool {
        matches!(self.drain, Drain::After(_))
    }

    /// The last stream that was or will be served.
    pub(crate) fn last_served(&self) -> StreamId {
        match self.drain {
            Drain::After(last) => last,
            Drain::No | Drain::Announced => self.last,
        }
    }

    /// Handles all whole frames in `bytes`. Returns the rest.
    pub(crate) fn receive<'a>(
        &mut self,
        mut bytes: &'a [u8],
        streams: &mut Streams,
        accept: &mut impl Accept,
    ) -> Result<&'a [u8], Violation> {
        if let Expected::Preface = self.expected {
            match bytes.strip_prefix(PREFACE) {
                Some(rest) => (bytes, self.expected) = (rest, Expected::Settings),
                None if PREFACE.starts_with(bytes) => return Ok(bytes),
                None => return Err(Violation::protocol("the preface is not that of HTTP/2")),
            }
        }
        while let Some((header, payload)) = take_frame(&mut bytes)? {
            match self.expected {
                Expected::Any => self.frame(header, payload, streams, accept)?,
                _ => self.expected_frame(header, payload, streams, accept)?,
            }
        }
        Ok(bytes)
    }

    /// Handles a frame where only one kind may come.
    #[cold]
    fn expected_frame(
        &mut self,
        header: Header,
        payload: &[u8],
        streams: &mut Streams,
        accept: &mut impl Accept,
    ) -> Result<(), Violation> {
        let expected = std::mem::replace(&mut self.expected, Expected::Any);
        let Expected::Continuation(mut block) = expected else {
            if header.kind != kind::SETTINGS {
                return Err(Violation::protocol("the first frame is not SETTINGS"));
            }
            return self.frame(header, payload, streams, accept);
        };
        if header.kind != kind::CONTINUATION || header.stream != block.first.stream {
            return Err(Violation::protocol("a header block is interrupted"));
        }
        block.frames += 1;
        if block.frames > REQUEST_HEADER_FRAMES_MAX {
            return Err(too_many("too_many_continuations"));
        }
        block.bytes.extend_from_slice(payload);
        if header.has(flag::END_HEADERS) {
            return self.block(block.first, &block.bytes, streams, accept);
        }
        self.expected = Expected::Continuation(block);
        Ok(())
    }

    fn frame(
        &mut self,
        header: Header,
        payload: &[u8],
        streams: &mut Streams,
        accept: &mut impl Accept,
    ) -> Result<(), Violation> {
        let id = header.stream;
        match (header.kind, id) {
            (kind::HEADERS, _) => self.headers(header, payload, streams, accept),
            (kind::DATA, _) => self.data(header, payload, streams),
            (kind::WINDOW_UPDATE, StreamId::CONNECTION) => {
                streams.enlarge_connection_window(number(payload)? & U31_MAX)
            }
            (kind::WINDOW_UPDATE, _) => {
                streams.enlarge_window(self.opened(id)?, number(payload)? & U31_MAX);
                Ok(())
            }
            (kind::RST_STREAM, _) => {
                number(payload)?;
                streams.abort(self.opened(id)?);
                Ok(())
            }
            (kind::PING, StreamId::CONNECTION) => self.ping(header, payload, streams),
            (kind::SETTINGS, StreamId::CONNECTION) => settings(header, payload, streams),
            // The client's open streams go on, and it closes the connection.
            (kind::GOAWAY, StreamId::CONNECTION) => Ok(()),
            (kind::PRIORITY, StreamId(1..)) if payload.len() == PRIORITY_BYTES => Ok(()),
            (kind::PRIORITY, StreamId(1..)) => Err(WRONG_SIZE),
            (kind::PUSH_PROMISE, _) => Err(Violation::protocol("a client cannot push")),
            (..=kind::CONTINUATION, _) => Err(Violation::protocol("a frame is out of place")),
            // Extensions are ignored.
            _ => Ok(()),
        }
    }

    /// Checks that the client has opened a stream, which may have closed since.
    fn opened(&self, id: StreamId) -> Result<StreamId, Violation> {
        match id.is_of_client() && id <= self.last {
            true => Ok(id),
            false => Err(Violation::protocol("a frame is on an idle stream")),
        }
    }

    fn data(
        &mut self,
        header: Header,
        payload: &[u8],
        streams: &mut Streams,
    ) -> Result<(), Violation> {
        let (data, ends) = (header.unpadded(payload)?, header.has(flag::END_STREAM));
        if data.is_empty() && !ends {
            self.empty_frames += 1;
            if self.empty_frames > CONNECTION_EMPTY_FRAMES_MAX {
                return Err(too_many("too_many_data_frames"));
            }
        }
        streams.receive(self.opened(header.stream)?, data, payload.len(), ends)
    }

    fn headers(
        &mut self,
        header: Header,
        payload: &[u8],
        streams: &mut Streams,
        accept: &mut impl Accept,
    ) -> Result<(), Violation> {
        if !header.stream.is_of_client() {
            return Err(Violation::protocol("a stream has an even number"));
        }
        let block = header.block(payload)?;
        if header.has(flag::END_HEADERS) {
            return self.block(header, block, streams, accept);
        }
        self.expected = Expected::Continuation(Box::new(OpenBlock {
            first: header,
            bytes: block.to_vec(),
            frames: 1,
        }));
        Ok(())
    }

    /// Handles a whole header block.
    fn block(
        &mut self,
        first: Header,
        block: &[u8],
        streams: &mut Streams,
        accept: &mut impl Accept,
    ) -> Result<(), Violation> {
        let decoded = self
            .decoder
            .decode(block, |field, buffer| self.fields.add(field, buffer));
        decoded.ok_or(MALFORMED_BLOCK)?;
        let (id, ends) = (first.stream, first.has(flag::END_STREAM));
        if id > self.last {
            self.last = id;
            self.request(id, ends, streams, accept);
        } else {
            self.trailers(id, ends, streams)?;
        }
        self.fields.clear();
        self.decoder.end_block();
        Ok(())
    }

    /// Handles a block on a stream that is not new. Nobody needs its fields.
    #[cold]
    fn trailers(&self, id: StreamId, ends: bool, streams: &mut Streams) -> Result<(), Violation> {
        let is_request = self.fields.has_pseudo_fields();
        // Trailers may cross the end of their stream, but a request needs a new one.
        if is_request && !streams.is_open(id) {
            return Err(match id == self.last {
                true => Violation::new(Reason::StreamClosed, "a request is on a closed stream"),
                false => Violation::protocol("a new stream has a lower number than the last"),
            });
        }
        if streams.has_request_ended(id) || (ends && !is_request) {
            return streams.receive(id, &[], 0, true);
        }
        streams.reset(id, Reason::Protocol);
        Ok(())
    }

    /// Opens the stream of the request in `fields`, or refuses it.
    fn request(&self, id: StreamId, ends: bool, streams: &mut Streams, accept: &mut impl Accept) {
        if self.is_drained() || streams.count() >= self.streams_max {
            return streams.output.reset(id, Reason::RefusedStream);
        }
        let body_bytes = self.fields.body_bytes;
        streams.open(id, ends, body_bytes);
        let head = RequestHead {
            list: &self.fields,
            buffer: self.decoder.buffer(),
        };
        match head.flaw() {
            None if ends && body_bytes > Some(0) => streams.reset(id, Reason::Protocol),
            None => accept(id, head),
            Some(Flaw::Malformed) => streams.reset(id, Reason::Protocol),
            Some(Flaw::TooLarge) => {
                let fields = Fields::default().with(":status", "431");
                // The stream was just opened.
                let _ = streams.send(id, Part::LastFields(fields));
            }
        }
    }

    fn ping(
        &mut self,
        header: Header,
        payload: &[u8],
        streams: &mut Streams,
    ) -> Result<(), Violation> {
        let payload = payload.try_into().map_err(|_| WRONG_SIZE)?;
        if header.has(flag::ACK) {
            if payload == DRAIN_PING && self.drain == Drain::Announced {
                self.drain = Drain::After(self.last);
                streams.output.go_away(self.last, Reason::NoError, "");
            }
            return Ok(());
        }
        streams.output.ping(flag::ACK, payload);
        let activity = if std::mem::take(&mut streams.output.has_responded) {
            Activity::Responded
        } else if streams.count() > 0 {
            Activity::Open
        } else {
            Activity::Idle
        };
        let pings = self.pings.as_mut();
        match pings.is_some_and(|pings| pings.count(Instant::now(), activity)) {
            true => Err(too_many("too_many_pings")),
            false => Ok(()),
        }
    }
}

fn settings(header: Header, payload: &[u8], streams: &mut Streams) -> Result<(), Violation> {
    let Some(settings) = settings_in(header, payload)? else {
        return Ok(());
    };
    for setting in settings {
        match setting {
            (setting::HEADER_TABLE_SIZE, bytes) => {
                streams.output.encoder.limit_table(bytes as usize);
            }
            (setting::INITIAL_WINDOW_SIZE, bytes) => streams.set_initial_window(bytes)?,
            (setting::ENABLE_PUSH, 2..) | (setting::MAX_FRAME_SIZE, ..0x4000 | 0x100_0000..) => {
                return Err(Violation::protocol("a setting is out of range"));
            }
            _ => {}
        }
    }
    let output = &mut streams.output;
    output.frame(kind::SETTINGS, flag::ACK, StreamId::CONNECTION, &[]);
    Ok(())
}

/// An exceeded limit, by the name that gRPC clients know.
const fn too_many(text: &'static str) -> Violation {
    Violation::new(Reason::EnhanceYourCalm, text)
}
