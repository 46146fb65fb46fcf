//! Encodes spans in the format of OTLP (`opentelemetry.proto.trace.v1`).
//!
//! Fields go straight into one buffer. OpenTelemetry's library builds each span twice as a tree of
//! owned values.

use std::time::Duration;

use prost::encoding::{WireType, encode_varint, encoded_len_varint};
use tenet_base::varint;
use tenet_cli::log::Field;

const KIND_INTERNAL: i64 = 1;
const KIND_SERVER: i64 = 2;
const STATUS_ERROR: i64 = 2;
/// The trace is sampled, and it is known whether the parent is remote.
const FLAGS: u32 = 0x101;
const FLAG_REMOTE_PARENT: u32 = 0x200;

/// A span, without its attributes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    pub trace: u128,
    pub id: u64,
    pub parent: Option<u64>,
    pub name: &'static str,
    /// Whether it is that of a whole call, whose parent is the client's.
    pub is_call: bool,
    /// Since the Unix epoch.
    pub start: Duration,
    pub took: Duration,
    pub error: Option<&'static str>,
}

impl Span {
    /// Appends it as an element of `ScopeSpans.spans`.
    pub(super) fn encode(&self, out: &mut Vec<u8>, attributes: impl FnOnce(&mut Attributes<'_>)) {
        let (kind, flags) = match (self.is_call, self.parent) {
            (true, Some(_)) => (KIND_SERVER, FLAGS | FLAG_REMOTE_PARENT),
            (true, None) => (KIND_SERVER, FLAGS),
            (false, _) => (KIND_INTERNAL, FLAGS),
        };
        message(2, out, |out| {
            bytes(1, &self.trace.to_be_bytes(), out);
            bytes(2, &self.id.to_be_bytes(), out);
            if let Some(parent) = self.parent {
                bytes(4, &parent.to_be_bytes(), out);
            }
            bytes(5, self.name.as_bytes(), out);
            number(6, kind, out);
            time(7, self.start, out);
            time(8, self.start + self.took, out);
            attributes(&mut Attributes { field: 9, out });
            if let Some(error) = self.error {
                message(15, out, |out| {
                    bytes(2, error.as_bytes(), out);
                    number(3, STATUS_ERROR, out);
                });
            }
            key(16, WireType::ThirtyTwoBit, out);
            out.extend_from_slice(&flags.to_le_bytes());
        });
    }
}

/// Appends to a repeated field of `KeyValue`.
pub(super) struct Attributes<'a> {
    field: u32,
    out: &'a mut Vec<u8>,
}

impl Attributes<'_> {
    pub(super) fn text(&mut self, name: &str, text: &str) {
        self.pair(name, |out| bytes(1, text.as_bytes(), out));
    }

    pub(super) fn number(&mut self, name: &str, value: i64) {
        self.pair(name, |out| number(3, value, out));
    }

    pub(super) fn add(&mut self, name: &str, value: &Field) {
        match value {
            Field::Text(text) => self.text(name, text),
            Field::Bool(flag) => self.pair(name, |out| number(2, (*flag).into(), out)),
            Field::Int(number) => self.number(name, *number),
            Field::Uint(number) => self.number(name, i64::try_from(*number).unwrap_or(i64::MAX)),
            Field::List(texts) => self.text(name, &texts.join(",")),
        }
    }

    fn pair(&mut self, name: &str, value: impl FnOnce(&mut Vec<u8>)) {
        message(self.field, self.out, |out| {
            bytes(1, name.as_bytes(), out);
            message(2, out, value);
        });
    }
}

/// Appends spans of one member as an element of `ExportTraceServiceRequest.resource_spans`.
/// `instance` may be empty.
pub(super) fn resource_spans(
    service: &str,
    instance: &str,
    out: &mut Vec<u8>,
    spans: impl FnOnce(&mut Vec<u8>),
) {
    message(1, out, |out| {
        message(1, out, |out| {
            let mut attributes = Attributes { field: 1, out };
            attributes.text("service.name", service);
            if !instance.is_empty() {
                attributes.text("service.instance.id", instance);
            }
        });
        message(2, out, |out| {
            message(1, out, |scope| bytes(1, b"tenet", scope));
            spans(out);
        });
    });
}

#[inline]
fn key(field: u32, kind: WireType, out: &mut Vec<u8>) {
    varint::put(out, u64::from(field) << 3 | kind as u64);
}

#[inline]
fn number(field: u32, value: i64, out: &mut Vec<u8>) {
    key(field, WireType::Varint, out);
    varint::put(out, value as u64);
}

#[inline]
fn time(field: u32, since_epoch: Duration, out: &mut Vec<u8>) {
    key(field, WireType::SixtyFourBit, out);
    out.extend_from_slice(&(since_epoch.as_nanos() as u64).to_le_bytes());
}

#[inline]
fn bytes(field: u32, value: &[u8], out: &mut Vec<u8>) {
    key(field, WireType::LengthDelimited, out);
    varint::put(out, value.len() as u64);
    out.extend_from_slice(value);
}

/// Appends a nested message. Its length is known last; most have one byte for it.
fn message(field: u32, out: &mut Vec<u8>, content: impl FnOnce(&mut Vec<u8>)) {
    key(field, WireType::LengthDelimited, out);
    let place = out.len();
    out.push(0);
    content(out);
    let len = out.len() - place - 1;
    let len_bytes = encoded_len_varint(len as u64);
    if len_bytes == 1 {
        out[place] = len as u8;
        return;
    }
    out.resize(place + len_bytes + len, 0);
    out.copy_within(place + 1..place + 1 + len, place + len_bytes);
    encode_varint(len as u64, &mut &mut out[place..]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nested_message_has_its_length_however_long_that_is() {
        for len in [0, 127, 128, 16_383, 16_384] {
            let content: Vec<u8> = (0..len).map(|at| at as u8).collect();
            let (mut nested, mut plain) = (vec![9], vec![9]);
            message(2, &mut nested, |out| out.extend(&content));
            bytes(2, &content, &mut plain);
            assert_eq!(nested, plain, "{len}");
        }
    }
}
