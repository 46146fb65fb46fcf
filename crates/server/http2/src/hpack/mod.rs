//! The compression of header fields (HPACK, RFC 7541).

mod decode;
mod encode;
mod huffman;
mod requests;
mod table;

pub(crate) use decode::{Decoder, Field, Text};
pub(crate) use encode::Encoder;
pub use encode::{CommonFields, Fields};
pub(crate) use requests::RequestEncoder;

/// The size of a dynamic table until a setting changes it. The server keeps it for what it decodes.
const TABLE_BYTES_DEFAULT: usize = 4096;

/// The size of a field in a dynamic table, and in a list of fields.
pub(crate) fn field_bytes(name_bytes: usize, value_bytes: usize) -> usize {
    name_bytes + value_bytes + 32
}
