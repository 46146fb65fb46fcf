//! The header fields of a request, as places in the buffer of the decoder.

use crate::hpack::{Field, Text};
use tenet_base::limits::REQUEST_HEADER_BYTES_MAX;

/// A list with room for more fields than this is not kept for the next request.
const KEPT_FIELDS_MAX: usize = 64;

/// The header fields of a request. Names are tokens in lower case, and values have no control
/// characters but tabs. The authority may be any text, as in grpc-go: over a Unix socket, clients
/// send its path.
#[derive(Clone, Copy, Debug)]
pub struct RequestHead<'a> {
    pub(crate) list: &'a FieldList,
    pub(crate) buffer: &'a [u8],
}

impl<'a> RequestHead<'a> {
    /// The value of `:method`.
    #[inline]
    #[must_use]
    pub fn method(self) -> &'a [u8] {
        self.part(self.list.method)
    }

    /// The value of `:authority`; empty if there is none.
    #[must_use]
    pub fn authority(self) -> &'a [u8] {
        self.part(self.list.authority)
    }

    /// The value of `:path`.
    #[inline]
    #[must_use]
    pub fn path(self) -> &'a [u8] {
        self.part(self.list.path)
    }

    /// The names and values of the other fields, in their order.
    #[inline]
    pub fn fields(self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let fields = self.list.regular.iter();
        fields.map(move |(name, value)| (name.of(self.buffer), value.of(self.buffer)))
    }

    /// The size of all fields, with 32 bytes for each beside its text.
    #[must_use]
    pub fn list_bytes(self) -> usize {
        self.list.size_bytes
    }

    #[inline]
    fn part(self, part: Option<Text>) -> &'a [u8] {
        part.map_or(&[], |text| text.of(self.buffer))
    }

    pub(crate) fn flaw(self) -> Option<Flaw> {
        let list = self.list;
        if list.is_too_large() {
            return Some(Flaw::TooLarge);
        }
        let is_incomplete = list.method.is_none() || list.scheme.is_none();
        (list.is_malformed || is_incomplete || self.path().is_empty()).then_some(Flaw::Malformed)
    }
}

/// Why a request is not served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flaw {
    Malformed,
    TooLarge,
}

/// Collects the fields of a block. All requests of a connection reuse it.
#[derive(Debug, Default)]
pub(crate) struct FieldList {
    regular: Vec<(Text, Text)>,
    method: Option<Text>,
    scheme: Option<Text>,
    authority: Option<Text>,
    path: Option<Text>,
    /// The value of `content-length`.
    pub(crate) body_bytes: Option<u64>,
    size_bytes: usize,
    is_malformed: bool,
}

impl FieldList {
    pub(crate) fn clear(&mut self) {
        self.regular.clear();
        self.regular.shrink_to(KEPT_FIELDS_MAX);
        *self = FieldList {
            regular: std::mem::take(&mut self.regular),
            ..FieldList::default()
        };
    }

    #[inline]
    pub(crate) fn add(&mut self, field: &Field, buffer: &[u8]) {
        self.size_bytes = self.size_bytes.saturating_add(field.size_bytes());
        if self.is_too_large() {
            return;
        }
        let name = field.name.of(buffer);
        self.is_malformed |= !field.is_valid();
        if name.first() != Some(&b':') {
            self.check(name, field.value, buffer);
            return self.regular.push((field.name, field.value));
        }
        let part = match name {
            b":method" => &mut self.method,
            b":scheme" => &mut self.scheme,
            b":authority" => &mut self.authority,
            b":path" => &mut self.path,
            _ => return self.is_malformed = true,
        };
        let is_repeated = part.replace(field.value).is_some();
        self.is_malformed |= is_repeated || !self.regular.is_empty();
    }

    /// Applies the rules for single fields (RFC 9113, sections 8.1.1 and 8.2.2).
    #[inline]
    fn check(&mut self, name: &[u8], value: Text, buffer: &[u8]) {
        self.is_malformed |= match name {
            b"connection" | b"keep-alive" | b"proxy-connection" | b"transfer-encoding"
            | b"upgrade" => true,
            b"te" => !value.of(buffer).eq_ignore_ascii_case(b"trailers"),
            b"content-length" => {
                let digits = str::from_utf8(value.of(buffer)).ok();
                let digits = digits.filter(|digits| !digits.starts_with('+'));
                let len = digits.and_then(|digits| digits.parse().ok());
                let before = std::mem::replace(&mut self.body_bytes, len);
                len.is_none() || before.is_some_and(|before| Some(before) != len)
            }
            _ => false,
        };
    }

    /// Whether the block has fields that only the head of a request may have.
    pub(crate) fn has_pseudo_fields(&self) -> bool {
        let parts = [self.method, self.scheme, self.authority, self.path];
        parts.iter().any(Option::is_some)
    }

    fn is_too_large(&self) -> bool {
        self.size_bytes > REQUEST_HEADER_BYTES_MAX as usize
    }
}
