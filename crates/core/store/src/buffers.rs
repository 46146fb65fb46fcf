//! Buffers of one size that are used again once nobody refers to their bytes.
//!
//! The allocator returns large free blocks to the system within a second. A writer would then wait for a page
//! fault in every few records.
//!
//! Invariant: a buffer is allocated only if none is free, so they never take more than at the highest need.

use bytes::BytesMut;
use std::collections::VecDeque;
use tenet_base::limits::STORE_BUFFERS_KEPT_MAX;
use tenet_base::sizes::STORE_SEGMENT_BYTES;

/// How long a free buffer is kept.
const STORE_BUFFER_KEPT_MS: u64 = 3_000;

/// The buffers that were filled lately.
#[derive(Debug, Default)]
pub(crate) struct Buffers {
    /// The empty end of each, and when it was last in use. The newest is last.
    kept: VecDeque<(BytesMut, u64)>,
    now_ms: u64,
}

impl Buffers {
    /// An empty buffer for at least so many bytes. The newest free one is taken, so that spare ones expire.
    pub(crate) fn take(&mut self, bytes: usize) -> BytesMut {
        if bytes > STORE_SEGMENT_BYTES {
            return BytesMut::with_capacity(bytes);
        }
        let free = self
            .kept
            .iter_mut()
            .rposition(|(end, _)| end.try_reclaim(STORE_SEGMENT_BYTES));
        let mut buffer = match free.and_then(|at| self.kept.remove(at)) {
            Some((buffer, _)) => buffer,
            None => BytesMut::with_capacity(STORE_SEGMENT_BYTES),
        };
        if self.kept.len() == STORE_BUFFERS_KEPT_MAX {
            self.kept.pop_front();
        }
        self.kept
            .push_back((buffer.split_off(STORE_SEGMENT_BYTES), self.now_ms));
        buffer
    }

    /// Frees those that were not in use for a while.
    pub(crate) fn expire(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        self.kept.retain_mut(|(end, used_ms)| {
            if !end.try_reclaim(STORE_SEGMENT_BYTES) {
                *used_ms = now_ms;
            }
            now_ms < *used_ms + STORE_BUFFER_KEPT_MS
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn filled(buffers: &mut Buffers, text: &str) -> Bytes {
        let mut buffer = buffers.take(text.len());
        buffer.extend_from_slice(text.as_bytes());
        buffer.freeze()
    }

    #[test]
    fn a_buffer_is_used_again_after_its_last_reader() {
        let mut buffers = Buffers::default();
        let first = filled(&mut buffers, "first");
        let (address, part) = (first.as_ptr(), first.slice(3..));
        drop(first);
        let second = filled(&mut buffers, "second");
        assert_eq!({ part }, "st");
        assert_eq!(filled(&mut buffers, "third").as_ptr(), address);
        assert!(buffers.take(STORE_SEGMENT_BYTES + 1).capacity() > STORE_SEGMENT_BYTES);
        assert_eq!((buffers.kept.len(), &second[..]), (2, &b"second"[..]));
    }

    #[test]
    fn spare_buffers_expire_although_others_are_taken() {
        let mut buffers = Buffers::default();
        drop([(); 2 * STORE_BUFFERS_KEPT_MAX].map(|()| filled(&mut buffers, "burst")));
        assert_eq!(buffers.kept.len(), STORE_BUFFERS_KEPT_MAX);
        let _in_use = filled(&mut buffers, "not flushed");
        for now_ms in 0..=STORE_BUFFER_KEPT_MS {
            buffers.expire(now_ms);
            filled(&mut buffers, "steady");
        }
        assert_eq!(buffers.kept.len(), 2);
    }
}
