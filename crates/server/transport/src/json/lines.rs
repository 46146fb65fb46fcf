//! Cuts the JSON of a stream into its messages, so that each is one HTTP chunk.
//!
//! Clients such as etcd3gw parse each chunk by itself. The length of a chunk comes first, so a long
//! message is held until it is complete.
//!
//! Invariant: long messages draw on one budget until they are written. A message that does not fit
//! is sent in pieces, so nobody waits for a client that does not read.

use bytes::{Bytes, BytesMut};
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bytes of a JSON response that are translated before the client has taken them.
pub(crate) const JSON_UNSENT_BYTES: usize = 64 * 1024;

/// The JSON that a stream has not sent yet.
pub(super) struct Lines {
    held: BytesMut,
    /// The bytes before this have no newline.
    searched: usize,
    /// A permit for each byte.
    budget: Arc<Semaphore>,
    charge: Option<OwnedSemaphorePermit>,
}

/// A chunk, which is charged until it is dropped.
struct Charged {
    chunk: BytesMut,
    _charge: Option<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.chunk
    }
}

impl Lines {
    pub(super) fn new(budget: Arc<Semaphore>) -> Lines {
        Lines {
            held: BytesMut::new(),
            searched: 0,
            budget,
            charge: None,
        }
    }

    pub(super) fn push(&mut self, json: &[u8]) {
        self.held.extend_from_slice(json);
    }

    /// The next chunk; `None` if more JSON is needed for it.
    pub(super) fn next(&mut self, has_ended: bool) -> Option<Bytes> {
        let mut unsearched = self.held[self.searched..].iter();
        let len = match unsearched.position(|byte| *byte == b'\n') {
            Some(at) => self.searched + at + 1,
            None if self.held.is_empty() || (!has_ended && self.may_hold()) => {
                self.searched = self.held.len();
                return None;
            }
            None => self.held.len(),
        };
        self.searched = 0;
        let chunk = self.held.split_to(len);
        if self.charge.is_some() || self.held.is_empty() {
            // The rest must not keep the memory of the chunk.
            self.held = BytesMut::from(&self.held[..]);
        }
        let _charge = self.charge.take();
        Some(Bytes::from_owner(Charged { chunk, _charge }))
    }

    /// Charges the start of a message. Returns whether it fits.
    fn may_hold(&mut self) -> bool {
        let charged = self
            .charge
            .as_ref()
            .map_or(0, |charge| charge.num_permits());
        let missing = self.held.len().saturating_sub(JSON_UNSENT_BYTES + charged);
        if missing == 0 {
            return true;
        }
        let missing = u32::try_from(missing).unwrap_or(u32::MAX);
        let Ok(more) = Arc::clone(&self.budget).try_acquire_many_owned(missing) else {
            return false;
        };
        match &mut self.charge {
            Some(charge) => charge.merge(more),
            None => self.charge = Some(more),
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_is_one_chunk() {
        let mut lines = Lines::new(Arc::new(Semaphore::new(0)));
        lines.push(b"a\nb\nc");
        let chunks = Vec::from_iter(std::iter::from_fn(|| lines.next(false)));
        assert_eq!(chunks, ["a\n", "b\n"]);
        lines.push(b"d\ne");
        let chunks = Vec::from_iter(std::iter::from_fn(|| lines.next(true)));
        assert_eq!(chunks, ["cd\n", "e"]);
    }

    #[test]
    fn a_long_line_is_cut_only_while_unsent_ones_use_the_budget() {
        let budget = Arc::new(Semaphore::new(JSON_UNSENT_BYTES));
        let long = vec![b'x'; 2 * JSON_UNSENT_BYTES];
        let first_chunk = || {
            let mut lines = Lines::new(Arc::clone(&budget));
            lines.push(&long);
            lines.next(false).unwrap_or_else(|| {
                lines.push(b"\n");
                lines.next(false).expect("a line")
            })
        };
        let unsent = first_chunk();
        assert!(unsent.ends_with(b"\n"));
        assert!(!first_chunk().ends_with(b"\n"));
        drop(unsent);
        assert!(first_chunk().ends_with(b"\n"));
    }
}
