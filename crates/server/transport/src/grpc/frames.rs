//! Encodes messages as length-prefixed frames of gRPC, plain or compressed.

use super::inbound::PREFIX_BYTES;
use bytes::buf::Writer;
use bytes::{BufMut, Bytes, BytesMut};
use prost::Message;
use std::io::Write;

/// Encodes a message of `len` bytes with its prefix.
pub(super) fn framed(message: &impl Message, len: usize) -> Bytes {
    let mut out = BytesMut::with_capacity(PREFIX_BYTES + len);
    put_prefix(&mut out, 0, len);
    message.encode_raw(&mut out);
    out.freeze()
}

/// Encodes and compresses a message, with its prefix.
pub(super) fn gzipped(message: &impl Message) -> Bytes {
    gzipped_bytes(&message.encode_to_vec())
}

/// Like [`gzipped`], for an encoded message.
pub(super) fn gzipped_bytes(plain: &[u8]) -> Bytes {
    Gzipped::new(plain).finish()
}

/// Builds a compressed message from parts.
pub(super) struct Gzipped(flate2::write::GzEncoder<Writer<BytesMut>>);

impl Gzipped {
    /// Starts a message with these bytes.
    pub(super) fn new(plain: &[u8]) -> Gzipped {
        let mut out = BytesMut::new();
        // The length is filled in by `finish`.
        put_prefix(&mut out, 1, 0);
        let writer = flate2::write::GzEncoder::new(out.writer(), flate2::Compression::default());
        let mut message = Gzipped(writer);
        message.push(plain);
        message
    }

    /// Appends the next part.
    pub(super) fn push(&mut self, plain: &[u8]) {
        // Writing to memory does not fail.
        let _ = self.0.write_all(plain);
    }

    /// The message with its prefix.
    pub(super) fn finish(self) -> Bytes {
        let writer = self.0.finish();
        let mut out = writer.map(Writer::into_inner).unwrap_or_default();
        let mut prefix = BytesMut::new();
        put_prefix(&mut prefix, 1, out.len() - PREFIX_BYTES);
        out[..PREFIX_BYTES].copy_from_slice(&prefix);
        out.freeze()
    }
}

/// Writes the prefix of a message: the flag for compression and the length.
///
/// # Panics
/// If the length does not fit into 32 bits.
pub(super) fn put_prefix(out: &mut BytesMut, flag: u8, len: usize) {
    let Ok(short) = u32::try_from(len) else {
        panic!(
            "a message of {len} bytes exceeds the {} bytes that a gRPC prefix can encode",
            u32::MAX
        )
    };
    out.put_u8(flag);
    out.put_u32(short);
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_proto::etcdserverpb::LeaseKeepAliveRequest;

    #[test]
    fn messages_have_a_prefix_and_unpack_to_themselves() {
        let message = LeaseKeepAliveRequest { id: 7 };
        let plain = message.encode_to_vec();
        let framed = framed(&message, plain.len());
        assert_eq!(framed, [&[0, 0, 0, 0, 2][..], &plain].concat());
        let packed = gzipped(&message);
        assert_eq!(packed[0], 1);
        assert_eq!(packed[1..5], u32::to_be_bytes(packed.len() as u32 - 5));
        let mut unpacked = Vec::new();
        let mut reader = flate2::read::GzDecoder::new(&packed[5..]);
        std::io::Read::read_to_end(&mut reader, &mut unpacked).expect("valid gzip");
        assert_eq!(unpacked, plain);
    }
}
