//! Encodes the header blocks of requests, with the choices of Go's library.
//!
//! Every field is added to the server's dynamic table, and is one byte while it stays there. So a field
//! whose value changes, such as a timeout, evicts the others from time to time, and a server has the work
//! that real clients cause.

use super::encode::{ADDED, INDEXED, TABLE_SIZE, integer};
use super::table::STATIC_TABLE;
use super::{TABLE_BYTES_DEFAULT, field_bytes, huffman};
use std::collections::VecDeque;

/// The encoder of one connection.
#[derive(Debug)]
pub(crate) struct RequestEncoder {
    /// The fields of every request.
    common: Vec<Common>,
    /// The name of the last field that a request had of its own, and its place.
    own: (&'static str, Place),
    table: Table,
    /// Whether the next block has to announce the size.
    is_resized: bool,
}

#[derive(Debug)]
struct Common {
    name: &'static str,
    value: String,
    place: Place,
}

/// Where the server may have a field.
#[derive(Clone, Copy, Debug)]
enum Place {
    Nowhere,
    Static(usize),
    /// It was added after so many others, and may have been evicted.
    Added(u64),
}

/// What is known of the server's dynamic table.
#[derive(Debug)]
struct Table {
    /// The size of each field, oldest first.
    sizes: VecDeque<usize>,
    len_bytes: usize,
    bytes_max: usize,
    added: u64,
}

impl RequestEncoder {
    pub(crate) fn new() -> RequestEncoder {
        RequestEncoder {
            common: Vec::new(),
            own: ("", Place::Nowhere),
            table: Table {
                sizes: VecDeque::new(),
                len_bytes: 0,
                bytes_max: TABLE_BYTES_DEFAULT,
                added: 0,
            },
            is_resized: false,
        }
    }

    /// Sets the fields of all later requests.
    pub(crate) fn set_common(&mut self, fields: &[(&'static str, &str)]) {
        let common = fields.iter().map(|&(name, value)| {
            let known = STATIC_TABLE.iter().position(|one| *one == (name, value));
            Common {
                name,
                value: value.to_owned(),
                place: known.map_or(Place::Nowhere, |at| Place::Static(at + 1)),
            }
        });
        self.common = common.collect();
    }

    /// Follows the server's limit for its table.
    pub(crate) fn limit_table(&mut self, bytes_max: usize) {
        if bytes_max < self.table.bytes_max {
            (self.table.bytes_max, self.is_resized) = (bytes_max, true);
            self.table.evict();
        }
    }

    /// Appends a block. Blocks must be sent in the order in which they were encoded.
    pub(crate) fn encode(&mut self, own: Option<(&'static str, &[u8])>, out: &mut Vec<u8>) {
        let table = &mut self.table;
        if std::mem::take(&mut self.is_resized) {
            integer(TABLE_SIZE, 5, table.bytes_max, out);
        }
        for Common { name, value, place } in &mut self.common {
            match table.index_of(*place) {
                Some(index) => integer(INDEXED, 7, index, out),
                None => *place = table.add((name, None), value.as_bytes(), out),
            }
        }
        if let Some((name, value)) = own {
            let index = table.index_of(self.own.1).filter(|_| self.own.0 == name);
            self.own = (name, table.add((name, index), value, out));
        }
    }
}

impl Table {
    #[inline]
    fn index_of(&self, place: Place) -> Option<usize> {
        match place {
            Place::Nowhere => None,
            Place::Static(index) => Some(index),
            Place::Added(nth) => {
                let age = usize::try_from(self.added - nth).ok()?;
                (age <= self.sizes.len()).then_some(STATIC_TABLE.len() + age)
            }
        }
    }

    /// Appends a field as a literal. `index` is that of a field with its name, if one is known.
    fn add(
        &mut self,
        (name, index): (&str, Option<usize>),
        value: &[u8],
        out: &mut Vec<u8>,
    ) -> Place {
        let in_static = || Some(STATIC_TABLE.iter().position(|one| one.0 == name)? + 1);
        let index = index.or_else(in_static);
        integer(ADDED, 6, index.unwrap_or(0), out);
        if index.is_none() {
            string(name.as_bytes(), out);
        }
        string(value, out);
        let size = field_bytes(name.len(), value.len());
        self.sizes.push_back(size);
        (self.len_bytes, self.added) = (self.len_bytes + size, self.added + 1);
        self.evict();
        Place::Added(self.added - 1)
    }

    fn evict(&mut self) {
        while self.len_bytes > self.bytes_max {
            self.len_bytes -= self.sizes.pop_front().expect("their sum is not zero");
        }
    }
}

/// Appends a string, in the Huffman code if that is shorter (section 5.2).
fn string(text: &[u8], out: &mut Vec<u8>) {
    let coded_bytes = huffman::coded_bytes(text);
    if coded_bytes < text.len() {
        integer(0x80, 7, coded_bytes, out);
        huffman::encode(text, out);
    } else {
        integer(0, 7, text.len(), out);
        out.extend_from_slice(text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hpack::Decoder;
    use proptest::prelude::*;

    /// Appendix C.4.1 and C.4.2 of the standard.
    #[test]
    fn requests_are_encoded_like_the_examples_of_the_standard() {
        let mut encoder = RequestEncoder::new();
        encoder.set_common(&[
            (":method", "GET"),
            (":scheme", "http"),
            (":path", "/"),
            (":authority", "www.example.com"),
        ]);
        let [mut first, mut second] = [Vec::new(), Vec::new()];
        encoder.encode(None, &mut first);
        encoder.encode(Some(("cache-control", b"no-cache")), &mut second);
        let host = b"\x41\x8c\xf1\xe3\xc2\xe5\xf2\x3a\x6b\xa0\xab\x90\xf4\xff";
        assert_eq!(first, [&b"\x82\x86\x84"[..], host].concat());
        assert_eq!(second, b"\x82\x86\x84\xbe\x58\x86\xa8\xeb\x10\x64\x9c\xbf");
    }

    proptest! {
        #[test]
        fn blocks_are_decoded_whatever_is_evicted(
            blocks in prop::collection::vec(
                (
                    prop::option::weighted(0.03, 0..600_usize),
                    prop::option::weighted(0.05, "[ -~]{0,200}"),
                    prop::option::weighted(0.8, (0..2_usize, "[0-9]{0,300}")),
                ),
                1..80,
            ),
        ) {
            let (mut encoder, mut decoder) = (RequestEncoder::new(), Decoder::new());
            let mut sent = Vec::new();
            for (table_bytes, token, own) in blocks {
                encoder.limit_table(table_bytes.unwrap_or(usize::MAX));
                if let Some(token) = token {
                    let common = [(":method", "POST"), (":path", "/a"), ("token", &token[..])];
                    encoder.set_common(&common);
                    sent = common.map(|(name, value)| format!("{name}={value}")).into();
                }
                let (own, mut block) = (own.map(|(at, value)| (["a", "b"][at], value)), Vec::new());
                encoder.encode(own.as_ref().map(|(name, value)| (*name, value.as_bytes())), &mut block);
                let mut found = Vec::new();
                let decoded = decoder.decode(&block, |field, buffer| {
                    let line = [field.name.of(buffer), field.value.of(buffer)].join(&b'=');
                    found.push(String::from_utf8(line).unwrap());
                });
                decoder.end_block();
                let own = own.map(|(name, value)| format!("{name}={value}"));
                let sent = Vec::from_iter(sent.iter().cloned().chain(own));
                prop_assert_eq!((decoded, found), (Some(()), sent));
            }
        }
    }
}
