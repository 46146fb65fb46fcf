//! Encodes the header blocks of responses.
//!
//! The few fields that nearly all responses have are added to the client's dynamic table once, and
//! are one byte from then on. All others are plain literals. So nothing is ever evicted.

use super::table::STATIC_TABLE;
use super::{TABLE_BYTES_DEFAULT, field_bytes};

/// Names and values that many responses have. They are recognized by their address, so they must be
/// in a `static`.
pub type CommonFields = &'static [(&'static str, &'static str)];

/// The fields of headers or trailers.
#[derive(Debug, Default)]
pub struct Fields {
    common: CommonFields,
    /// The encoded fields that follow.
    literals: Vec<u8>,
}

impl Fields {
    /// Adds a field. The name must be in lower case, and the value without control characters.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl AsRef<[u8]>) -> Fields {
        literal(NOT_INDEXED, name, value.as_ref(), &mut self.literals);
        self
    }

    /// The memory that it takes while it waits.
    pub(crate) fn len_bytes(&self) -> usize {
        self.literals.len()
    }
}

impl From<CommonFields> for Fields {
    fn from(common: CommonFields) -> Fields {
        Fields {
            common,
            literals: Vec::new(),
        }
    }
}

/// The first bits of each kind of instruction.
pub(super) const INDEXED: u8 = 0x80;
pub(super) const ADDED: u8 = 0x40;
pub(super) const TABLE_SIZE: u8 = 0x20;
const NOT_INDEXED: u8 = 0;

/// The encoder of one connection.
#[derive(Debug)]
pub(crate) struct Encoder {
    /// The client's dynamic table, oldest first.
    table: Vec<&'static (&'static str, &'static str)>,
    table_bytes: usize,
    table_bytes_max: usize,
    /// Whether the next block has to announce the size.
    is_resized: bool,
}

impl Encoder {
    pub(crate) fn new() -> Encoder {
        Encoder {
            table: Vec::new(),
            table_bytes: 0,
            table_bytes_max: TABLE_BYTES_DEFAULT,
            is_resized: false,
        }
    }

    /// Follows the client's limit for its table.
    pub(crate) fn limit_table(&mut self, bytes_max: usize) {
        if bytes_max < self.table_bytes_max {
            *self = Encoder {
                table_bytes_max: bytes_max,
                is_resized: true,
                ..Encoder::new()
            };
        }
    }

    /// Appends a block. Blocks must be sent in the order in which they were encoded.
    pub(crate) fn encode(&mut self, fields: &Fields, out: &mut Vec<u8>) {
        if std::mem::take(&mut self.is_resized) {
            // Fields that the client still has are older than all that are added from now on, so
            // they are evicted first and do not change any index.
            integer(TABLE_SIZE, 5, self.table_bytes_max, out);
        }
        for field in fields.common {
            let mut newest_first = self.table.iter().rev();
            match newest_first.position(|known| std::ptr::eq(*known, field)) {
                Some(at) => integer(INDEXED, 7, STATIC_TABLE.len() + 1 + at, out),
                None => self.add(field, out),
            }
        }
        out.extend_from_slice(&fields.literals);
    }

    #[cold]
    fn add(&mut self, field: &'static (&'static str, &'static str), out: &mut Vec<u8>) {
        let (name, value) = (field.0, field.1.as_bytes());
        let table_bytes = self.table_bytes + field_bytes(name.len(), value.len());
        if table_bytes > self.table_bytes_max {
            return literal(NOT_INDEXED, name, value, out);
        }
        self.table_bytes = table_bytes;
        self.table.push(field);
        literal(ADDED, name, value, out);
    }
}

fn literal(kind: u8, name: &str, value: &[u8], out: &mut Vec<u8>) {
    out.push(kind);
    for string in [name.as_bytes(), value] {
        integer(0, 7, string.len(), out);
        out.extend_from_slice(string);
    }
}

/// Appends an integer that starts in the lowest bits of the first byte (section 5.1).
#[inline]
pub(super) fn integer(kind: u8, bits: u32, value: usize, out: &mut Vec<u8>) {
    let full = (1 << bits) - 1;
    out.push(kind | value.min(full) as u8);
    let Some(mut rest) = value.checked_sub(full) else {
        return;
    };
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hpack::Decoder;
    use proptest::prelude::*;

    static COMMON: [CommonFields; 3] = [
        &[(":status", "200"), ("content-type", "application/grpc")],
        &[("grpc-status", "0"), ("grpc-message", "")],
        &[],
    ];

    #[test]
    fn a_common_field_takes_one_byte_the_second_time() {
        let (mut encoder, mut block) = (Encoder::new(), Vec::new());
        encoder.encode(&COMMON[0].into(), &mut Vec::new());
        encoder.encode(&COMMON[0].into(), &mut block);
        assert_eq!(block, [0xbf, 0xbe]);
    }

    proptest! {
        #[test]
        fn blocks_are_decoded_whatever_the_size_of_the_table(
            blocks in prop::collection::vec(
                (prop::option::weighted(0.2, 0..300_usize), 0..COMMON.len(), 0..400_usize),
                1..30,
            ),
        ) {
            let (mut encoder, mut decoder) = (Encoder::new(), Decoder::new());
            for (table_bytes, common, len) in blocks {
                encoder.limit_table(table_bytes.unwrap_or(usize::MAX));
                let (value, mut block) = ("v".repeat(len), Vec::new());
                encoder.encode(&Fields::from(COMMON[common]).with("own", &value), &mut block);
                let mut found = Vec::new();
                let decoded = decoder.decode(&block, |field, buffer| {
                    found.push([field.name.of(buffer), field.value.of(buffer)].join(&b'='));
                });
                let own = [("own", &value[..])];
                let sent = COMMON[common].iter().chain(&own);
                let sent: Vec<_> = sent.map(|(name, value)| format!("{name}={value}").into_bytes()).collect();
                prop_assert_eq!((decoded, found), (Some(()), sent));
            }
        }
    }
}
