//! Decodes header blocks.
//!
//! A gRPC client sends most fields as one byte, an index of the dynamic table. Such a field is neither
//! copied nor checked again: all literals are decoded into one buffer, and fields are places in it.
//!
//! Invariant: the places of a block's fields are valid until [`Decoder::end_block`], also those of
//! fields that were evicted meanwhile.

use super::table::STATIC_TABLE;
use super::{TABLE_BYTES_DEFAULT, field_bytes, huffman};
use std::collections::VecDeque;

/// Bytes that the buffer may have beyond the size of the table before it is rebuilt.
const SLACK_BYTES: usize = 1024;

/// A name or a value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Text {
    Static(&'static str),
    /// Its start and end in the buffer of the decoder.
    Buffered(u32, u32),
}

impl Text {
    /// Its bytes.
    #[inline]
    pub(crate) fn of(self, buffer: &[u8]) -> &[u8] {
        match self {
            Text::Static(text) => text.as_bytes(),
            Text::Buffered(start, end) => &buffer[start as usize..end as usize],
        }
    }

    #[inline]
    fn len(self) -> usize {
        match self {
            Text::Static(text) => text.len(),
            Text::Buffered(start, end) => (end - start) as usize,
        }
    }
}

/// A decoded field.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Field {
    pub(crate) name: Text,
    pub(crate) value: Text,
    /// Whether each has only the characters that HTTP/2 allows.
    is_name_valid: bool,
    is_value_valid: bool,
}

/// The static table as fields.
static STATIC_FIELDS: [Field; STATIC_TABLE.len()] = {
    let mut fields = [Field::of_static(STATIC_TABLE[0]); _];
    let mut at = 1;
    while at < fields.len() {
        fields[at] = Field::of_static(STATIC_TABLE[at]);
        at += 1;
    }
    fields
};

impl Field {
    const fn of_static((name, value): (&'static str, &'static str)) -> Field {
        Field {
            name: Text::Static(name),
            value: Text::Static(value),
            is_name_valid: true,
            is_value_valid: true,
        }
    }

    pub(crate) fn is_valid(&self) -> bool {
        self.is_name_valid && self.is_value_valid
    }

    /// Its size in the table, and in a list of fields.
    #[inline]
    pub(crate) fn size_bytes(&self) -> usize {
        field_bytes(self.name.len(), self.value.len())
    }
}

/// The decoder of one connection.
#[derive(Debug)]
pub(crate) struct Decoder {
    buffer: Vec<u8>,
    /// No field of the table is in the buffer behind this.
    table_end: usize,
    /// The dynamic table, newest first.
    table: VecDeque<Field>,
    table_bytes: usize,
    table_bytes_max: usize,
}

impl Decoder {
    pub(crate) fn new() -> Decoder {
        Decoder {
            buffer: Vec::new(),
            table_end: 0,
            table: VecDeque::new(),
            table_bytes: 0,
            table_bytes_max: TABLE_BYTES_DEFAULT,
        }
    }

    /// What [`Text::of`] needs.
    pub(crate) fn buffer(&self) -> &[u8] {
        &self.buffer
    }

    /// Calls `visit` with each field of a whole block, and the buffer. `None` if the block is
    /// malformed; the table is then no longer that of the client.
    pub(crate) fn decode(
        &mut self,
        mut block: &[u8],
        mut visit: impl FnMut(&Field, &[u8]),
    ) -> Option<()> {
        while let Some(0x20..0x40) = block.first() {
            let size = integer(&mut block, 5).filter(|size| *size <= TABLE_BYTES_DEFAULT)?;
            self.table_bytes_max = size;
            self.evict();
        }
        while let Some(first) = block.first() {
            let added;
            let field = match first {
                // Not copied: to read a value right after it was written in parts stalls a processor.
                0x80.. => self.get(integer(&mut block, 7)?)?,
                0x40.. => {
                    added = self.literal(&mut block, 6)?;
                    self.insert(added);
                    &added
                }
                // The size may change only at the start of a block.
                0x20.. => return None,
                _ => &self.literal(&mut block, 4)?,
            };
            visit(field, &self.buffer);
        }
        Some(())
    }

    /// Forgets the fields of the last block that are not in the table.
    #[inline]
    pub(crate) fn end_block(&mut self) {
        if self.buffer.len() > self.table_bytes + SLACK_BYTES {
            self.rebuild_buffer();
        }
        self.buffer.truncate(self.table_end);
    }

    #[cold]
    fn rebuild_buffer(&mut self) {
        let old = std::mem::replace(&mut self.buffer, Vec::with_capacity(self.table_bytes));
        for field in &mut self.table {
            for text in [&mut field.name, &mut field.value] {
                let start = self.buffer.len() as u32;
                self.buffer.extend_from_slice(text.of(&old));
                *text = Text::Buffered(start, self.buffer.len() as u32);
            }
        }
        self.table_end = self.buffer.len();
    }

    #[inline]
    fn get(&self, index: usize) -> Option<&Field> {
        let at = index.checked_sub(1)?;
        let dynamic = || self.table.get(at - STATIC_FIELDS.len());
        STATIC_FIELDS.get(at).or_else(dynamic)
    }

    /// Decodes a field with a literal value. The index of its name has so many bits.
    fn literal(&mut self, block: &mut &[u8], index_bits: u32) -> Option<Field> {
        let (name, is_name_valid) = match integer(block, index_bits)? {
            0 => self
                .string(block)
                .map(|name| (name, is_name(name.of(&self.buffer))))?,
            index => self
                .get(index)
                .map(|known| (known.name, known.is_name_valid))?,
        };
        let value = self.string(block)?;
        Some(Field {
            name,
            value,
            is_name_valid,
            is_value_valid: is_value(value.of(&self.buffer)),
        })
    }

    /// Takes a string and appends it to the buffer (section 5.2).
    fn string(&mut self, block: &mut &[u8]) -> Option<Text> {
        let is_coded = *block.first()? >= 0x80;
        let len = integer(block, 7)?;
        let (bytes, start) = (block.split_off(..len)?, self.buffer.len() as u32);
        match is_coded {
            true => huffman::decode(bytes, &mut self.buffer)?,
            false => self.buffer.extend_from_slice(bytes),
        }
        Some(Text::Buffered(start, self.buffer.len() as u32))
    }

    fn insert(&mut self, field: Field) {
        self.table_bytes += field.size_bytes();
        self.table.push_front(field);
        self.table_end = self.buffer.len();
        // A field that is larger than the table leaves it empty.
        self.evict();
    }

    fn evict(&mut self) {
        while self.table_bytes > self.table_bytes_max
            && let Some(oldest) = self.table.pop_back()
        {
            self.table_bytes -= oldest.size_bytes();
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

/// Whether a name is a token in lower case, which may follow a colon.
fn is_name(name: &[u8]) -> bool {
    let token = name.trim_prefix(b":");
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
        let mut fields = Vec::new();
        decoder.decode(block, |field, _| fields.push(*field))?;
        for field in fields {
            let [name, value] = [field.name, field.value].map(|text| text.of(decoder.buffer()));
            let mark = if field.is_valid() { "" } else { "invalid " };
            lines.push(format!(
                "{mark}{}: {}",
                name.escape_ascii(),
                value.escape_ascii()
            ));
        }
        decoder.end_block();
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

    /// Go clients add a new timeout with each call.
    #[test]
    fn the_buffer_stays_small_while_the_table_changes() {
        let mut decoder = Decoder::new();
        lines(&mut decoder, b"\x40\x01t\x040000").unwrap();
        for number in 1..10_000 {
            let block = [
                b"\x7e\x04",
                format!("{number:04}").as_bytes(),
                b"\xbf\x01\x01x",
            ]
            .concat();
            let timeouts = [number, number - 1].map(|number| format!("t: {number:04}"));
            assert_eq!(lines(&mut decoder, &block).unwrap()[..2], timeouts);
            assert!(decoder.buffer.len() <= TABLE_BYTES_DEFAULT + SLACK_BYTES);
        }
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
