//! Handles the frames that a server sends.
//!
//! Every header block is decoded, also that of a stream which was dropped, since it may change the dynamic
//! table.

use super::state::State;
use super::{Failure, ResponseFields};
use crate::frame::{
    Header, MALFORMED_BLOCK, PAYLOAD_BYTES_MAX, StreamId, U31_MAX, Violation, WRONG_SIZE, flag,
    kind, number, settings_in, take_frame,
};
use crate::hpack::Decoder;
use tenet_base::limits::REQUEST_HEADER_FRAMES_MAX;

/// The receiving side of a connection.
#[derive(Debug)]
pub(super) struct Receiver {
    decoder: Decoder,
    /// The first frame and the bytes of a header block whose last frame has not arrived.
    open_block: Option<(Header, Vec<u8>)>,
}

impl Receiver {
    pub(super) fn new() -> Receiver {
        Receiver {
            decoder: Decoder::new(),
            open_block: None,
        }
    }

    /// Handles all whole frames in `bytes`. Returns the rest.
    pub(super) fn receive<'a, F: ResponseFields>(
        &mut self,
        mut bytes: &'a [u8],
        state: &mut State<F>,
    ) -> Result<&'a [u8], Violation> {
        while let Some((header, payload)) = take_frame(&mut bytes)? {
            match self.open_block.take() {
                None => self.frame(header, payload, state)?,
                Some(block) => self.continue_block(block, (header, payload), state)?,
            }
        }
        state.frame_blocked();
        Ok(bytes)
    }

    fn frame<F: ResponseFields>(
        &mut self,
        header: Header,
        payload: &[u8],
        state: &mut State<F>,
    ) -> Result<(), Violation> {
        let id = header.stream;
        match header.kind {
            kind::HEADERS if header.has(flag::END_HEADERS) => {
                self.block(header, header.block(payload)?, state)?;
            }
            kind::HEADERS => self.open_block = Some((header, header.block(payload)?.to_vec())),
            kind::DATA => {
                state.add_data(id, header.unpadded(payload)?, payload.len())?;
                if header.has(flag::END_STREAM) {
                    state.end_response(id);
                }
            }
            kind::WINDOW_UPDATE => state.enlarge_window(id, (number(payload)? & U31_MAX).into()),
            kind::RST_STREAM => state.reset(id, number(payload)?),
            kind::PING if !header.has(flag::ACK) => {
                let payload = payload.try_into().map_err(|_| WRONG_SIZE)?;
                state.output.ping(flag::ACK, payload);
            }
            kind::SETTINGS => {
                if let Some(settings) = settings_in(header, payload)? {
                    state.configure(settings);
                }
            }
            kind::GOAWAY => {
                let (last, code) = payload.get(..8).ok_or(WRONG_SIZE)?.split_at(4);
                let last = StreamId(number(last)? & U31_MAX);
                state.refuse_after(last, &Failure::GoingAway(number(code)?));
            }
            kind::PUSH_PROMISE | kind::CONTINUATION => {
                return Err(Violation::protocol("a frame is out of place"));
            }
            _ => {}
        }
        Ok(())
    }

    #[cold]
    fn continue_block<F: ResponseFields>(
        &mut self,
        (first, mut block): (Header, Vec<u8>),
        (header, payload): (Header, &[u8]),
        state: &mut State<F>,
    ) -> Result<(), Violation> {
        if header.kind != kind::CONTINUATION || header.stream != first.stream {
            return Err(Violation::protocol("a header block is interrupted"));
        }
        block.extend_from_slice(payload);
        if block.len() > REQUEST_HEADER_FRAMES_MAX * PAYLOAD_BYTES_MAX {
            return Err(Violation::protocol("a header block is too long"));
        }
        if header.has(flag::END_HEADERS) {
            return self.block(first, &block, state);
        }
        self.open_block = Some((first, block));
        Ok(())
    }

    /// Handles a whole header block.
    fn block<F: ResponseFields>(
        &mut self,
        first: Header,
        block: &[u8],
        state: &mut State<F>,
    ) -> Result<(), Violation> {
        let mut fields = state.fields_of(first.stream);
        let decoded = self.decoder.decode(block, |field, buffer| {
            if let Some(fields) = &mut fields {
                fields.add(field.name.of(buffer), field.value.of(buffer));
            }
        });
        decoded.ok_or(MALFORMED_BLOCK)?;
        self.decoder.end_block();
        if first.has(flag::END_STREAM) {
            state.end_response(first.stream);
        }
        Ok(())
    }
}
