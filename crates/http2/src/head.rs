//! The header fields of a request, in a buffer that all requests of a connection reuse.

use crate::hpack::{Field, field_bytes};
use std::ops::Range;
use tenet_base::limits::REQUEST_HEADER_BYTES_MAX;

/// A buffer that has grown beyond this is not kept for the next request.
const KEPT_BYTES_MAX: usize = 8 * 1024;

/// The header fields of a request. Names are tokens in lower case, and values have no control
/// characters but tabs. The authority may be any text, as in grpc-go: over a Unix socket, clients
/// send its path.
#[derive(Debug, Default)]
pub struct RequestHead {
    text: Vec<u8>,
    /// Where each regular field starts in `text`, where its value starts, and where it ends.
    fields: Vec<[u32; 3]>,
    method: Option<Range<usize>>,
    scheme: Option<Range<usize>>,
    authority: Option<Range<usize>>,
    path: Option<Range<usize>>,
    /// The size of the list, as the standard counts it.
    list_bytes: usize,
    is_malformed: bool,
}

/// Why a request is not served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flaw {
    Malformed,
    TooLarge,
}

impl RequestHead {
    /// The value of `:method`.
    #[must_use]
    pub fn method(&self) -> &[u8] {
        self.part(&self.method)
    }

    /// The value of `:authority`; empty if there is none.
    #[must_use]
    pub fn authority(&self) -> &[u8] {
        self.part(&self.authority)
    }

    /// The value of `:path`.
    #[must_use]
    pub fn path(&self) -> &[u8] {
        self.part(&self.path)
    }

    /// The names and values of the other fields, in their order.
    #[inline]
    pub fn fields(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.fields.iter().map(|field| {
            let [start, value, end] = field.map(|at| at as usize);
            self.text[start..end].split_at(value - start)
        })
    }

    /// The size of all fields, with 32 bytes for each beside its text.
    #[must_use]
    pub fn list_bytes(&self) -> usize {
        self.list_bytes
    }

    #[inline]
    fn part(&self, part: &Option<Range<usize>>) -> &[u8] {
        &self.text[part.clone().unwrap_or_default()]
    }

    pub(crate) fn clear(&mut self) {
        let (mut text, mut fields) = (Vec::new(), Vec::new());
        if self.list_bytes <= KEPT_BYTES_MAX {
            text = std::mem::take(&mut self.text);
            fields = std::mem::take(&mut self.fields);
            text.clear();
            fields.clear();
        }
        *self = RequestHead {
            text,
            fields,
            ..RequestHead::default()
        };
    }

    #[inline]
    pub(crate) fn add(&mut self, field: Field<'_>) {
        let Field { name, value, .. } = field;
        self.list_bytes = self.list_bytes.saturating_add(field_bytes(name, value));
        if self.is_too_large() {
            return;
        }
        self.is_malformed |= !field.is_valid || name == b"connection";
        let start = self.text.len();
        if name.first() != Some(&b':') {
            self.text.extend_from_slice(name);
            self.text.extend_from_slice(value);
            let places = [start, start + name.len(), self.text.len()];
            return self.fields.push(places.map(|at| at as u32));
        }
        let part = match name {
            b":method" => &mut self.method,
            b":scheme" => &mut self.scheme,
            b":authority" => &mut self.authority,
            b":path" => &mut self.path,
            _ => return self.is_malformed = true,
        };
        self.text.extend_from_slice(value);
        let is_repeated = part.replace(start..self.text.len()).is_some();
        self.is_malformed |= is_repeated || !self.fields.is_empty();
    }

    fn is_too_large(&self) -> bool {
        self.list_bytes > REQUEST_HEADER_BYTES_MAX as usize
    }

    pub(crate) fn flaw(&self) -> Option<Flaw> {
        if self.is_too_large() {
            return Some(Flaw::TooLarge);
        }
        let is_incomplete = self.method.is_none() || self.scheme.is_none();
        (self.is_malformed || is_incomplete || self.path().is_empty()).then_some(Flaw::Malformed)
    }
}
