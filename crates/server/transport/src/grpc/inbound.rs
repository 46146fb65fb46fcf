//! Receives the messages that a client sends on one stream.
//!
//! Each message has an allocation of its own: slices of it are kept as keys, which must not keep a
//! buffer with many requests alive. Memory is allocated for received bytes only, never for the claimed length.
//! The bytes of an incomplete message are charged to the connection's budget.

use super::budget::{Budget, Charge};
use super::head::Encoding;
use super::sides::{Incoming, Received};
use bytes::{Buf, Bytes, BytesMut};
use std::io::Read;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tenet_api::Status;
use tenet_base::limits;
use tenet_http2::RequestBody;
use tenet_proto::Code;

/// The length of the prefix of each message: a flag byte and four bytes for the length.
pub(crate) const PREFIX_BYTES: usize = 5;

/// The receiving side of a stream.
pub(crate) struct Inbound {
    body: RequestBody,
    encoding: Encoding,
    message_bytes_max: usize,
    /// Received bytes that are not part of a returned message.
    buffer: BytesMut,
    charge: Charge,
}

impl Inbound {
    pub(super) fn new(
        body: RequestBody,
        encoding: Encoding,
        message_bytes_max: usize,
        budget: &Arc<Budget>,
    ) -> Inbound {
        Inbound {
            body,
            encoding,
            message_bytes_max,
            buffer: BytesMut::new(),
            charge: budget.charge(),
        }
    }

    /// The prefix of the message in `data` if it is exactly one, which is the usual case.
    fn whole(&self, data: &[u8]) -> Result<Option<Prefix>, Status> {
        let prefix = Prefix::read(data, self.message_bytes_max)?;
        Ok(prefix.filter(|prefix| data.len() == PREFIX_BYTES + prefix.len))
    }

    fn keep(&mut self, data: &[u8]) -> Result<(), Status> {
        if !self.charge.add(data.len()) {
            return Err(Status::new(
                Code::ResourceExhausted,
                format!(
                    "too many unfinished requests on this connection (more than {} bytes)",
                    limits::CONNECTION_PARTIAL_BYTES_MAX
                ),
            ));
        }
        self.buffer.extend_from_slice(data);
        Ok(())
    }

    fn take_buffered(&mut self) -> Result<Option<Bytes>, Status> {
        let Some(prefix) = Prefix::read(&self.buffer, self.message_bytes_max)? else {
            return Ok(None);
        };
        let end = PREFIX_BYTES + prefix.len;
        if self.buffer.len() < end {
            return Ok(None);
        }
        let message = Bytes::copy_from_slice(&self.buffer[PREFIX_BYTES..end]);
        self.buffer.advance(end);
        if self.buffer.is_empty() {
            // An idle stream uses no memory.
            self.buffer = BytesMut::new();
        }
        self.charge.shrink_to(self.buffer.len());
        self.decompressed(prefix, message).map(Some)
    }

    fn decompressed(&self, prefix: Prefix, message: Bytes) -> Result<Bytes, Status> {
        match (prefix.flag, &self.encoding) {
            (0, _) => Ok(message),
            (1, Encoding::Identity) => Err(internal(
                "grpc: compressed flag set with identity or empty encoding",
            )),
            (1, Encoding::Gzip) => gunzip(&message, self.message_bytes_max),
            (flag, _) => Err(internal(format!(
                "grpc: received unexpected payload format {flag}"
            ))),
        }
    }
}

impl Incoming for Inbound {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Received, Status>> {
        loop {
            if let Some(message) = self.take_buffered()? {
                return Poll::Ready(Ok(Received::Message(message)));
            }
            let data = ready!(self.body.poll_data(cx)).map_err(|_| Status::CANCELED)?;
            let Some(mut data) = data else {
                return Poll::Ready(Ok(match self.buffer.len() {
                    0 => Received::End,
                    1..PREFIX_BYTES => Received::TornPrefix,
                    _ => Received::TornMessage,
                }));
            };
            if self.buffer.is_empty()
                && let Some(prefix) = self.whole(&data)?
            {
                data.advance(PREFIX_BYTES);
                return Poll::Ready(self.decompressed(prefix, data).map(Received::Message));
            }
            self.keep(&data)?;
        }
    }
}

/// The error for a message above the maximum size.
pub(crate) fn too_large(len: usize, message_bytes_max: usize) -> Status {
    Status::new(
        Code::ResourceExhausted,
        format!("grpc: received message larger than max ({len} vs. {message_bytes_max})"),
    )
}

#[derive(Clone, Copy)]
struct Prefix {
    flag: u8,
    len: usize,
}

impl Prefix {
    fn read(data: &[u8], message_bytes_max: usize) -> Result<Option<Prefix>, Status> {
        let Some((&[flag, a, b, c, d], _)) = data.split_first_chunk::<PREFIX_BYTES>() else {
            return Ok(None);
        };
        let len = u32::from_be_bytes([a, b, c, d]) as usize;
        if len > message_bytes_max {
            return Err(too_large(len, message_bytes_max));
        }
        Ok(Some(Prefix { flag, len }))
    }
}

/// Decompresses a message, which may have several members. Stops one byte after the maximum size.
fn gunzip(message: &[u8], message_bytes_max: usize) -> Result<Bytes, Status> {
    let mut out = Vec::new();
    let mut reader = flate2::read::MultiGzDecoder::new(message).take(message_bytes_max as u64 + 1);
    if let Err(error) = reader.read_to_end(&mut out) {
        let reason = match error.kind() {
            std::io::ErrorKind::UnexpectedEof => "unexpected EOF".into(),
            _ => format!("gzip: {error}"),
        };
        // Go reads the gzip header separately, with another text for its errors.
        let text = if message.starts_with(&[0x1f, 0x8b]) {
            format!("grpc: failed to read decompressed data: {reason}")
        } else {
            format!("grpc: failed to decompress the message: {reason}")
        };
        return Err(internal(text));
    }
    if out.len() > message_bytes_max {
        return Err(Status::new(
            Code::ResourceExhausted,
            format!(
                "grpc: received message after decompression larger than max {message_bytes_max}"
            ),
        ));
    }
    Ok(out.into())
}

fn internal(text: impl Into<std::borrow::Cow<'static, str>>) -> Status {
    Status::new(Code::Internal, text)
}
