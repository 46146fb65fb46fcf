//! Assembles parts of a known length from pieces of any length.
//!
//! A part that lies within one piece is not copied.

use bytes::{Bytes, BytesMut};

/// Received bytes that were not returned yet.
#[derive(Debug, Default)]
pub(super) struct Gather {
    /// The beginning of an incomplete part.
    partial: BytesMut,
    /// The received bytes after it.
    input: Bytes,
}

impl Gather {
    /// Adds a piece. The previous one must be used up: [`Gather::take`] returned `None`.
    pub(super) fn push(&mut self, piece: Bytes) {
        if self.input.is_empty() {
            self.input = piece;
        } else {
            // Adding a piece before the previous one is used up costs a copy.
            let rest = std::mem::replace(&mut self.input, piece);
            let mut joined = BytesMut::with_capacity(rest.len() + self.input.len());
            joined.extend_from_slice(&rest);
            joined.extend_from_slice(&self.input);
            self.input = joined.freeze();
        }
    }

    /// The next `len` bytes, or `None` until they have all arrived; then the next call must have
    /// the same length.
    pub(super) fn take(&mut self, len: usize) -> Option<Bytes> {
        if self.partial.is_empty() && self.input.len() >= len {
            return Some(self.input.split_to(len));
        }
        assert!(
            self.partial.len() <= len,
            "{} bytes were collected for a part of {len}: the caller changed the length",
            self.partial.len()
        );
        let missing = len - self.partial.len();
        let arrived = self.input.split_to(missing.min(self.input.len()));
        self.partial.extend_from_slice(&arrived);
        (self.partial.len() == len).then(|| std::mem::take(&mut self.partial).freeze())
    }

    /// The next 8 bytes as a number.
    pub(super) fn take_u64(&mut self) -> Option<u64> {
        let bytes = self.take(8)?;
        Some(u64::from_be_bytes(
            bytes[..].try_into().expect("8 bytes were requested"),
        ))
    }

    /// All received bytes after the last part.
    pub(super) fn rest(&mut self) -> Bytes {
        assert!(self.partial.is_empty(), "a part is incomplete");
        std::mem::take(&mut self.input)
    }

    /// Bytes that are held and not returned yet.
    pub(super) fn held_bytes(&self) -> usize {
        self.partial.len() + self.input.len()
    }
}
