//! Decodes header blocks.
//!
//! A gRPC client sends most fields as one byte, an index of the dynamic table. Such a field is lent
//! from the table, and its characters were checked when it was added.

use super::table::STATIC_TABLE;
use super::{TABLE_BYTES_DEFAULT, field_bytes, huffman};
use std::collections::VecDeque;

/// A decoded field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Field<'a> {
    pub(crate) name: &'a [u8],
    pub(crate) value: &'a [u8],
    /// Whether name and value have only the characters that HTTP/2 allows.
    pub(crate) is_valid: bool,
}

/// A field of the dynamic table.
#[derive(Debug)]
struct Entry {
    /// The name, then the value.
    text: Box<[u8]>,
    name_bytes: usize,
    is_valid: bool,
}

impl Entry {
    fn field(&self) -> Field<'_> {
        let (name, value) = self.text.split_at(self.name_bytes);
        Field {
            name,
            value,
            is_valid: self.is_valid,
        }
    }

    fn table_bytes(&self) -> usize {
        field_bytes(&self.text, &[])
    }
}

/// The decoder of one connection.
#[derive(Debug)]
pub(crate) struct Decoder {
    /// The dynamic table, newest first.
    table: VecDeque<Entry>,
    table_bytes: usize,
    table_bytes_max: usize,
}

impl Decoder {
    pub(crate) fn new() -> Decoder {
        Decoder {
            table: VecDeque::new(),
            table_bytes: 0,
            table_bytes_max: TABLE_BYTES_DEFAULT,
        }
    }

    /// Calls `visit` with each field of a whole block. `None` if the block is malformed; the table
    /// is then no longer that of the client.
    pub(crate) fn decode(
        &mut self,
        mut block: &[u8],
        mut visit: impl FnMut(Field<'_>),
    ) -> Option<()> {
        while let Some(0x20..0x40) = block.first() {
            let size = integer(&mut block, 5).filter(|size| *size <= TABLE_BYTES_DEFAULT)?;
            self.table_bytes_max = size;
            self.evict();
        }
        let mut text = Vec::new();
        while let Some(first) = block.first() {
            match first {
                0x80.. => visit(self.get(integer(&mut block, 7)?)?),
                0x40.. => {
                    let field = self.literal(&mut block, 6, &mut text)?;
                    visit(field);
                    self.insert(field);
                }
                // The size may change only at the start of a block.
                0x20.. => return None,
                _ => visit(self.literal(&mut block, 4, &mut text)?),
            }
        }
        Some(())
    }

    #[inline]
    fn get(&self, index: usize) -> Option<Field<'_>> {
        let at = index.checked_sub(1)?;
        match STATIC_TABLE.get(at) {
            Some((name, value)) => Some(Field {
                name: name.as_bytes(),
                value: value.as_bytes(),
                is_valid: true,
            }),
            None => self.table.get(at - STATIC_TABLE.len()).map(Entry::field),
        }
    }

    /// Decodes a field with a literal value into `text`. The index of its name has so many bits.
    fn literal<'a>(
        &self,
        block: &mut &[u8],
        index_bits: u32,
        text: &'a mut Vec<u8>,
    ) -> Option<Field<'a>> {
        text.clear();
        text.reserve(128);
        match integer(block, index_bits)? {
            0 => string(block, text)?,
            index => text.extend_from_slice(self.get(index)?.name),
        }
        let name_bytes = text.len();
        string(block, text)?;
        let (name, value) = text.split_at(name_bytes);
        Some(Field {
            name,
            value,
            is_valid: is_name(name) && is_value(value),
        })
    }

    fn insert(&mut self, field: Field<'_>) {
        let entry = Entry {
            text: [field.name, field.value].concat().into(),
            name_bytes: field.name.len(),
            is_valid: field.is_valid,
        };
        self.table_bytes += entry.table_bytes();
        self.table.push_front(entry);
        // A field that is larger than the table leaves it empty.
        self.evict();
    }

    fn evict(&mut self) {
        while self.table_bytes > self.table_bytes_max
            && let Some(oldest) = self.table.pop_back()
        {
            self.table_bytes -= oldest.table_bytes();
        }
    }
}

/// Takes an integer that starts in the lowest bits of the first byte (section 5.1).
#[inline]
fn integer(block: &mut &[u8], bits: u32) -> Option<usize> {
    let full = (1 << bits) - 1;
    let mut value = usize::from(*block.split_off_first()?) & full;
    if value < full {
        return Some(value);
    }
    // Four more bytes are more than any length or index needs.
    for shift in [0, 7, 14, 21] {
        let byte = *block.split_off_first()?;
        value += usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

/// Takes a string and appends it (section 5.2).
fn string(block: &mut &[u8], out: &mut Vec<u8>) -> Option<()> {
    let is_coded = *block.first()? >= 0x80;
    let len = integer(block, 7)?;
    let bytes = block.split_off(..len)?;
    if is_coded {
        return huffman::decode(bytes, out);
    }
    out.extend_from_slice(bytes);
    Some(())
}

/// Whether a name is a token in lower case, which may follow a colon.
fn is_name(name: &[u8]) -> bool {
    let token = name.strip_prefix(b":").unwrap_or(name);
    let allowed = |byte: &u8| {
        matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-') || b"!#$%&'*+.^_`|~".contains(byte)
    };
    !token.is_empty() && token.iter().all(allowed)
}

/// Whether a value has no control character but tabs.
fn is_value(value: &[u8]) -> bool {
    value
        .iter()
        .all(|byte| !byte.is_ascii_control() || *byte == b'\t')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(decoder: &mut Decoder, block: &[u8]) -> Option<Vec<String>> {
        let mut lines = Vec::new();
        decoder.decode(block, |field| {
            let (name, value) = (field.name.escape_ascii(), field.value.escape_ascii());
            let mark = if field.is_valid { "" } else { "invalid " };
            lines.push(format!("{mark}{name}: {value}"));
        })?;
        Some(lines)
    }

    /// Appendix C.4.
    #[test]
    fn the_requests_of_the_standard_are_decoded() {
        let mut decoder = Decoder::new();
        let first = b"\x82\x86\x84\x41\x8c\xf1\xe3\xc2\xe5\xf2\x3a\x6b\xa0\xab\x90\xf4\xff";
        let host = ":authority: www.example.com";
        let common = [":method: GET", ":scheme: http", ":path: /", host];
        assert_eq!(lines(&mut decoder, first).unwrap(), common);
        let second = b"\x82\x86\x84\xbe\x58\x86\xa8\xeb\x10\x64\x9c\xbf";
        let second = lines(&mut decoder, second).unwrap();
        assert_eq!(second[3..], [host, "cache-control: no-cache"]);
        let third = b"\x82\x87\x85\xbf\x40\x88\x25\xa8\x49\xe9\x5b\xa9\x7d\x7f\
                      \x89\x25\xa8\x49\xe9\x5b\xb8\xe8\xb4\xbf";
        let third = lines(&mut decoder, third).unwrap();
        assert_eq!(third[3..], [host, "custom-key: custom-value"]);
        assert_eq!(decoder.table_bytes, 164);
    }

    #[test]
    fn old_fields_are_evicted_also_by_one_that_takes_their_name() {
        let mut decoder = Decoder::new();
        // A table of 40 bytes holds one field.
        let block = b"\x3f\x09\x40\x01a\x011\x7e\x012\xbe";
        let found = lines(&mut decoder, block).unwrap();
        assert_eq!(found, ["a: 1", "a: 2", "a: 2"]);
        assert_eq!(lines(&mut decoder, b"\xbf"), None);
        lines(&mut decoder, b"\x7e\x08too long").unwrap();
        assert_eq!(lines(&mut decoder, b"\xbe"), None);
    }

    #[test]
    fn invalid_characters_are_remembered_in_the_table() {
        let block = b"\x40\x01A\x011\xbe\x00\x01a\x01\n\x00\x00\x00";
        let found = lines(&mut Decoder::new(), block).unwrap();
        let expected = [
            "invalid A: 1",
            "invalid A: 1",
            "invalid a: \\n",
            "invalid : ",
        ];
        assert_eq!(found, expected);
    }

    #[test]
    fn malformed_blocks_are_rejected() {
        for block in [
            &b"\x80"[..],
            b"\xbe",
            b"\xff\xff\xff\xff\xff\x01",
            b"\x41\x05abc",
            b"\x41",
            b"\x82\x20",
            b"\x3f\xe2\x1f",
        ] {
            assert_eq!(lines(&mut Decoder::new(), block), None, "{block:?}");
        }
    }
}
