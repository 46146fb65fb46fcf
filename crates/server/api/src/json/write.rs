//! Translates messages to JSON, as Go's `protojson` writes them: names of the .proto files, no
//! spaces, no empty values, 64-bit numbers as texts.

use super::{Field, Form, Kind};
use crate::json::read::JSON_MESSAGE_DEPTH_MAX;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Buf as _;
use prost::DecodeError;
use prost::encoding::{WireType, decode_key, decode_varint};
use std::fmt::NumBuffer;

/// Translates one message, which can come in parts that end anywhere.
#[derive(Debug)]
pub struct Writer {
    outermost: Level,
    /// The messages in it that have begun, each with the position of its end.
    open: Vec<(Level, usize)>,
    /// The bytes that a field of bytes still lacks, if one has begun.
    missing_bytes: usize,
    /// The number of translated bytes.
    position: usize,
    /// The end of the last part, which cannot be translated by itself.
    rest: Vec<u8>,
}

impl Writer {
    /// Begins a message.
    #[must_use]
    pub fn begin(form: &'static Form, is_html: bool, out: &mut Vec<u8>) -> Writer {
        Writer {
            outermost: Level::begin(form, is_html, 0, out),
            open: Vec::new(),
            missing_bytes: 0,
            position: 0,
            rest: Vec::new(),
        }
    }

    /// Writes the next part. Fields are in the order of their numbers.
    ///
    /// # Errors
    /// If the bytes are not fields of the message.
    pub fn fields(&mut self, part: &[u8], out: &mut Vec<u8>) -> Result<(), DecodeError> {
        let mut joined = std::mem::take(&mut self.rest);
        let mut part = match joined.is_empty() {
            true => part,
            false => {
                joined.extend_from_slice(part);
                &joined
            }
        };
        while let taken @ 1.. = self.step(part, out)? {
            part = &part[taken..];
            self.position += taken;
            while let Some((level, _)) = self.open.pop_if(|(_, end)| *end == self.position) {
                level.end(out);
            }
        }
        self.rest = part.to_vec();
        Ok(())
    }

    /// Ends the message.
    pub fn end(self, out: &mut Vec<u8>) {
        self.outermost.end(out);
    }

    /// Translates a field, or as much of it as is there. Returns the number of bytes that this took.
    fn step(&mut self, part: &[u8], out: &mut Vec<u8>) -> Result<usize, DecodeError> {
        if self.missing_bytes > 0 {
            // Base64 has groups of three bytes.
            let is_whole = part.len() >= self.missing_bytes;
            let len = if is_whole {
                self.missing_bytes
            } else {
                part.len() / 3 * 3
            };
            write_base64(&part[..len], out);
            out.extend(is_whole.then_some(b'"'));
            self.missing_bytes -= len;
            return Ok(len);
        }
        let level = self
            .open
            .last_mut()
            .map_or(&mut self.outermost, |(level, _)| level);
        let mut value = part;
        // The key, and the number or length, each end with a byte below 128.
        if part.iter().filter(|byte| **byte < 0x80).nth(1).is_none() {
            return Ok(0);
        }
        let (field, wire_type, number) = level.head(&mut value)?;
        let head_bytes = part.len() - value.len();
        let len = if wire_type == WireType::Varint {
            0
        } else {
            number as usize
        };
        if len <= value.len() {
            level.fields(&part[..head_bytes + len], out)?;
            return Ok(head_bytes + len);
        }
        match field.kind {
            Kind::Message(form) => {
                level.name(field, out);
                let inner = level.inner(form, out)?;
                self.open.push((inner, self.position + head_bytes + len));
            }
            Kind::Bytes => {
                level.name(field, out);
                out.push(b'"');
                self.missing_bytes = len;
            }
            _ => return Ok(0),
        }
        Ok(head_bytes)
    }
}

/// A message whose fields are being written.
#[derive(Debug)]
struct Level {
    form: &'static Form,
    /// Whether texts are safe inside of HTML. They are in streams, which etcd writes in two steps.
    is_html: bool,
    /// The number of the last field, if there was one.
    last: Option<u32>,
    /// Whether the last field is a list, which can continue.
    in_list: bool,
    depth: usize,
}

impl Level {
    fn begin(form: &'static Form, is_html: bool, depth: usize, out: &mut Vec<u8>) -> Level {
        out.push(b'{');
        Level {
            form,
            is_html,
            last: None,
            in_list: false,
            depth,
        }
    }

    /// Begins a message that is the value of a field.
    fn inner(&self, form: &'static Form, out: &mut Vec<u8>) -> Result<Level, DecodeError> {
        if self.depth == JSON_MESSAGE_DEPTH_MAX {
            return Err(damaged());
        }
        Ok(Level::begin(form, self.is_html, self.depth + 1, out))
    }

    /// Reads the key of a field, and its number or length.
    fn head(&self, part: &mut &[u8]) -> Result<(&'static Field, WireType, u64), DecodeError> {
        let (number, wire_type) = decode_key(part)?;
        let value = decode_varint(part)?;
        let field = self.form.fields.iter().find(|field| field.number == number);
        Ok((field.ok_or_else(damaged)?, wire_type, value))
    }

    /// Writes whole fields.
    fn fields(&mut self, mut part: &[u8], out: &mut Vec<u8>) -> Result<(), DecodeError> {
        while part.has_remaining() {
            let (field, wire_type, number) = self.head(&mut part)?;
            let value = match wire_type {
                WireType::Varint => Value::Number(number),
                WireType::LengthDelimited => {
                    let (value, rest) =
                        part.split_at_checked(number as usize).ok_or_else(damaged)?;
                    part = rest;
                    Value::Bytes(value)
                }
                _ => return Err(damaged()),
            };
            self.field(field, value, out)?;
        }
        Ok(())
    }

    fn end(self, out: &mut Vec<u8>) {
        if self.in_list {
            out.push(b']');
        }
        out.push(b'}');
    }

    fn field(
        &mut self,
        field: &Field,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), DecodeError> {
        let has_presence = field.is_list || field.oneof.is_some();
        if !has_presence && !matches!(field.kind, Kind::Message(_)) && value.is_default() {
            return Ok(());
        }
        self.name(field, out);
        self.value(field.kind, value, out)
    }

    /// Writes what precedes a value.
    fn name(&mut self, field: &Field, out: &mut Vec<u8>) {
        if self.in_list && self.last == Some(field.number) {
            out.push(b',');
        } else {
            if self.in_list {
                out.push(b']');
            }
            if self.last.is_some() {
                out.push(b',');
            }
            out.push(b'"');
            out.extend_from_slice(field.name.as_bytes());
            out.extend_from_slice(b"\":");
            if field.is_list {
                out.push(b'[');
            }
            self.last = Some(field.number);
            self.in_list = field.is_list;
        }
    }

    fn value(&self, kind: Kind, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), DecodeError> {
        match (kind, value) {
            (Kind::Bool, Value::Number(value)) => {
                out.extend_from_slice(if value == 0 { b"false" } else { b"true" });
            }
            (Kind::Int64, Value::Number(value)) => {
                write_quoted((value as i64).format_into(&mut NumBuffer::new()), out);
            }
            (Kind::Uint64, Value::Number(value)) => {
                write_quoted(value.format_into(&mut NumBuffer::new()), out);
            }
            (Kind::Uint32, Value::Number(value)) => {
                out.extend_from_slice((value as u32).format_into(&mut NumBuffer::new()).as_bytes());
            }
            (Kind::Enum(values), Value::Number(value)) => {
                let number = value as i32;
                match values.iter().find(|(known, _)| *known == number) {
                    Some((_, name)) => write_quoted(name, out),
                    None => {
                        out.extend_from_slice(number.format_into(&mut NumBuffer::new()).as_bytes())
                    }
                }
            }
            (Kind::String, Value::Bytes(value)) => {
                let text = std::str::from_utf8(value).map_err(|_| damaged())?;
                write_text(text, self.is_html, out);
            }
            (Kind::Bytes, Value::Bytes(value)) => {
                out.push(b'"');
                write_base64(value, out);
                out.push(b'"');
            }
            (Kind::Message(form), Value::Bytes(value)) => {
                let mut writer = self.inner(form, out)?;
                writer.fields(value, out)?;
                writer.end(out);
            }
            _ => return Err(damaged()),
        }
        Ok(())
    }
}

enum Value<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

impl Value<'_> {
    fn is_default(&self) -> bool {
        match self {
            Value::Number(number) => *number == 0,
            Value::Bytes(bytes) => bytes.is_empty(),
        }
    }
}

/// The error for bytes that do not fit the form of the message.
fn damaged() -> DecodeError {
    decode_varint(&mut &[][..]).expect_err("no bytes are no number")
}

fn write_quoted(plain: &str, out: &mut Vec<u8>) {
    out.push(b'"');
    out.extend_from_slice(plain.as_bytes());
    out.push(b'"');
}

fn write_base64(value: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    out.resize(start + value.len().div_ceil(3) * 4, 0);
    let written = STANDARD.encode_slice(value, &mut out[start..]);
    debug_assert_eq!(written.ok(), Some(out.len() - start));
}

/// Writes a text in quotes. With `is_html`, characters that have a meaning in HTML are escaped.
pub fn write_text(text: &str, is_html: bool, out: &mut Vec<u8>) {
    out.push(b'"');
    let mut rest = text;
    let needs_escape = |c: char| {
        matches!(c, '\0'..' ' | '"' | '\\')
            || is_html && matches!(c, '<' | '>' | '&' | '\u{2028}' | '\u{2029}')
    };
    while let Some(at) = rest.find(needs_escape) {
        out.extend_from_slice(&rest.as_bytes()[..at]);
        let mut after = rest[at..].chars();
        let escaped = after.next().unwrap_or_default();
        rest = after.as_str();
        let short = match escaped {
            '"' | '\\' => escaped,
            '\u{8}' => 'b',
            '\u{c}' => 'f',
            '\n' => 'n',
            '\r' => 'r',
            '\t' => 't',
            _ => {
                out.extend_from_slice(format!("\\u{:04x}", u32::from(escaped)).as_bytes());
                continue;
            }
        };
        out.extend_from_slice(&[b'\\', short as u8]);
    }
    out.extend_from_slice(rest.as_bytes());
    out.push(b'"');
}

#[cfg(test)]
mod tests {
    use super::super::JsonMethod;
    use super::*;
    use bytes::Bytes;
    use prost::Message;
    use tenet_proto::etcdserverpb as pb;
    use tenet_proto::mvccpb::{Event, KeyValue};

    fn json(path: &str, message: &impl Message) -> String {
        let (form, bytes) = (
            JsonMethod::at(path).expect(path).response,
            message.encode_to_vec(),
        );
        let in_parts_of = |len: usize| {
            let mut out = Vec::new();
            let mut writer = Writer::begin(form, false, &mut out);
            for part in bytes.chunks(len) {
                writer.fields(part, &mut out).expect("fits");
            }
            writer.end(&mut out);
            String::from_utf8(out).expect("UTF-8")
        };
        let whole = in_parts_of(usize::MAX);
        for len in 1..bytes.len() {
            assert_eq!(in_parts_of(len), whole, "in parts of {len} bytes");
        }
        whole
    }

    fn header() -> Option<pb::ResponseHeader> {
        Some(pb::ResponseHeader {
            cluster_id: u64::MAX,
            revision: -2,
            ..pb::ResponseHeader::default()
        })
    }

    #[test]
    fn messages_are_written_as_etcd_writes_them() {
        let kv = |key: &str| KeyValue {
            key: Bytes::copy_from_slice(key.as_bytes()),
            mod_revision: 7,
            ..KeyValue::default()
        };
        let range = pb::RangeResponse {
            header: header(),
            kvs: vec![kv("foo"), kv("")],
            more: false,
            count: 2,
        };
        assert_eq!(
            json("/v3/kv/range", &range),
            r#"{"header":{"cluster_id":"18446744073709551615","revision":"-2"},"kvs":[{"key":"Zm9v","mod_revision":"7"},{"mod_revision":"7"}],"count":"2"}"#
        );
        let watch = pb::WatchResponse {
            events: vec![Event {
                r#type: 1,
                kv: Some(kv("foo")),
                prev_kv: None,
            }],
            canceled: true,
            ..pb::WatchResponse::default()
        };
        assert_eq!(
            json("/v3/watch", &watch),
            r#"{"canceled":true,"events":[{"type":"DELETE","kv":{"key":"Zm9v","mod_revision":"7"}}]}"#
        );
        let members = pb::MemberListResponse {
            members: vec![pb::Member {
                id: 5,
                peer_urls: vec!["http://a".into(), "http://b".into()],
                ..pb::Member::default()
            }],
            ..pb::MemberListResponse::default()
        };
        assert_eq!(
            json("/v3/cluster/member/list", &members),
            r#"{"members":[{"ID":"5","peerURLs":["http://a","http://b"]}]}"#
        );
        let hash = pb::HashResponse {
            header: Some(pb::ResponseHeader::default()),
            hash: u32::MAX,
        };
        assert_eq!(
            json("/v3/maintenance/hash", &hash),
            r#"{"header":{},"hash":4294967295}"#
        );
    }

    #[test]
    fn texts_are_escaped() {
        let text = |is_html| {
            let mut out = Vec::new();
            write_text("a\"\\\n\u{1}<&>\u{e9}\u{2028}", is_html, &mut out);
            String::from_utf8(out).expect("UTF-8")
        };
        assert_eq!(text(false), "\"a\\\"\\\\\\n\\u0001<&>\u{e9}\u{2028}\"");
        assert_eq!(
            text(true),
            "\"a\\\"\\\\\\n\\u0001\\u003c\\u0026\\u003e\u{e9}\\u2028\""
        );
    }

    #[test]
    fn bytes_that_do_not_fit_are_errors() {
        let form = JsonMethod::at("/v3/kv/put").expect("a path").response;
        for bytes in [&b"\x0a\x01\x08"[..], b"\x08\x01", b"\x7a\x00", b"\x0d\x00"] {
            let mut out = Vec::new();
            let mut writer = Writer::begin(form, false, &mut out);
            assert!(writer.fields(bytes, &mut out).is_err(), "{bytes:?}");
        }
    }
}
