//! Encodes requests for the log, short ones side by side in a block of their thread.
//!
//! The log keeps an entry until its memory has left the cache, and then frees it with its neighbours. With an
//! allocation and a reference count for each, that and the next allocations would miss the cache each time.
//!
//! A block lives as long as any of its entries, so what is kept for longer than the log must be a copy.

use bytes::{Bytes, BytesMut};
use std::cell::RefCell;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_proto::prost::Message as _;

const BLOCK_BYTES: usize = 16 * 1024;
/// At most so much of a block stays unused.
const SHORT_BYTES_MAX: usize = BLOCK_BYTES / 16;

thread_local! {
    /// The unused rest of the block.
    static BLOCK: RefCell<BytesMut> = RefCell::new(BytesMut::new());
}

/// Encodes a request of that length.
pub(crate) fn encode(request: &InternalRaftRequest, len_bytes: usize) -> Bytes {
    if len_bytes > SHORT_BYTES_MAX {
        // With spare capacity `Bytes` allocates its reference count here, not at the first clone on
        // the consensus thread.
        let mut data = Vec::with_capacity(len_bytes + 1);
        request.encode_raw(&mut data);
        return data.into();
    }
    BLOCK.with_borrow_mut(|block| {
        if block.capacity() < len_bytes {
            *block = BytesMut::with_capacity(BLOCK_BYTES);
        }
        request.encode_raw(block);
        block.split().freeze()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_proto::etcdserverpb::PutRequest;

    fn put(value_bytes: usize) -> InternalRaftRequest {
        let put = PutRequest {
            value: vec![value_bytes as u8; value_bytes].into(),
            ..PutRequest::default()
        };
        InternalRaftRequest {
            put: Some(put),
            ..InternalRaftRequest::default()
        }
    }

    fn encoded(value_bytes: usize) -> Bytes {
        let request = put(value_bytes);
        encode(&request, request.encoded_len())
    }

    #[test]
    fn requests_of_any_length_stay_as_they_were_encoded() {
        let all = Vec::from_iter((0..SHORT_BYTES_MAX + 20).map(encoded));
        for (value_bytes, data) in all.iter().enumerate() {
            assert_eq!(*data, put(value_bytes).encode_to_vec());
        }
    }

    #[test]
    fn short_requests_fill_a_block_and_long_ones_have_their_own() {
        BLOCK.take();
        let with_long_one = |_| (encoded(300), encoded(SHORT_BYTES_MAX));
        let (short, long): (Vec<_>, Vec<_>) = (0..200).map(with_long_one).unzip();
        assert!(long.iter().all(Bytes::is_unique));
        let mut blocks = short.chunk_by(|one, next| one.as_ptr_range().end == next.as_ptr());
        let fitting = BLOCK_BYTES / short[0].len();
        assert_eq!(blocks.nth(2).map(<[_]>::len), Some(fitting));
    }
}
