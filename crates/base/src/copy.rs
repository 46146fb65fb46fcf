//! Copies long byte strings behind a short header without the slow path of AMD's processors.
//!
//! glibc copies more than about 2 kB with `rep movsb`. On Zen 3 that is thirty times slower if the target
//! lies 1 to 31 bytes behind the source, counted within their pages. This is no rare case: long buffers
//! begin with a page, and one is copied into another behind the header of a frame.
//! The example `copy_cost` measures it.
//!
//! Invariant: addresses only decide how bytes are copied, never the result or its capacity.

use bytes::{BufMut, BytesMut};

const PAGE_BYTES: usize = 4096;
/// From this distance on, a copy is fast.
const APART_BYTES: usize = 32;
/// Copies up to this size use vector instructions.
const PIECE_BYTES: usize = 2048;

/// A buffer to which long byte strings are appended.
pub trait PutLong: BufMut + AsRef<[u8]> {
    /// Reserves room for so many more bytes.
    fn make_room(&mut self, bytes: usize);

    /// Appends `bytes`.
    #[inline]
    fn put_long(&mut self, bytes: &[u8]) {
        if bytes.len() > PIECE_BYTES {
            self.make_room(bytes.len());
            if is_slow(bytes.as_ptr(), self.as_ref().as_ptr_range().end) {
                return put_pieces(self, bytes);
            }
        }
        self.put_slice(bytes);
    }
}

impl PutLong for Vec<u8> {
    fn make_room(&mut self, bytes: usize) {
        self.reserve(bytes);
    }
}

impl PutLong for BytesMut {
    fn make_room(&mut self, bytes: usize) {
        self.reserve(bytes);
    }
}

/// An empty buffer for `bytes`, for an encoder that cannot use [`PutLong`]. A long one begins so far into
/// its allocation that a copy from the beginning of a page is fast.
#[must_use]
#[inline]
pub fn shifted_buffer(bytes: usize) -> BytesMut {
    if bytes <= PIECE_BYTES {
        return BytesMut::with_capacity(bytes);
    }
    let mut buffer = BytesMut::with_capacity(APART_BYTES + bytes);
    buffer.put_bytes(0, APART_BYTES);
    bytes::Buf::advance(&mut buffer, APART_BYTES);
    buffer
}

fn is_slow(source: *const u8, target: *const u8) -> bool {
    (1..APART_BYTES).contains(&(target.addr().wrapping_sub(source.addr()) % PAGE_BYTES))
}

#[inline(never)]
fn put_pieces(out: &mut (impl BufMut + ?Sized), bytes: &[u8]) {
    for piece in bytes.chunks(PIECE_BYTES) {
        // With a known length the compiler may use `rep movsb` itself.
        out.put_slice(std::hint::black_box(piece));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_and_capacity_are_those_of_a_plain_copy_at_every_distance() {
        let source = Vec::from_iter((0..3 * PAGE_BYTES).map(|at| (at % 251) as u8));
        for len in [0, PIECE_BYTES, PIECE_BYTES + 1, 2 * PAGE_BYTES] {
            for bytes in source.windows(len.max(1)).take(PAGE_BYTES) {
                let (mut long, mut plain) = (vec![9; 5], vec![9; 5]);
                long.put_long(&bytes[..len]);
                plain.extend_from_slice(&bytes[..len]);
                assert!(long == plain && long.capacity() == plain.capacity());
            }
        }
    }

    #[test]
    fn only_a_target_just_behind_the_source_is_slow() {
        let at = |address| std::ptr::without_provenance(address);
        for (target, expected) in [
            (0, false),
            (1, true),
            (31, true),
            (32, false),
            (4095, false),
        ] {
            for page in [0, 9] {
                let slow = is_slow(at(5 * PAGE_BYTES + 7), at(page * PAGE_BYTES + 7 + target));
                assert_eq!(slow, expected, "{target} in page {page}");
            }
        }
    }

    #[test]
    fn a_shifted_buffer_is_empty_and_has_the_room() {
        for bytes in [0, PIECE_BYTES, PIECE_BYTES + 1] {
            let buffer = shifted_buffer(bytes);
            assert_eq!((buffer.len(), buffer.capacity()), (0, bytes));
        }
    }
}
