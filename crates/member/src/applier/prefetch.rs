//! Loads the entries that are applied next, and their paths in the index, into the processor's cache.
//!
//! Other threads have written them, so each pointer of a request leads to a cache miss. A pass follows one
//! pointer of all requests, in a loop that is short enough for these misses to overlap.

use super::Applier;
use crate::waiter::Waiter;
use tenet_base::cache_lines::{lines, load, load_bytes};
use tenet_mvcc::PREFETCH_KEYS_MAX;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::nested::{first_key, written_key};

/// Bytes of a value that are loaded. The processor reads ahead by itself in a longer one.
const VALUE_BYTES_MAX: usize = 512;

impl<W: Waiter> Applier<W> {
    /// Prefetches for the first [`PREFETCH_KEYS_MAX`] entries of the backlog.
    pub(super) fn prefetch(&mut self) {
        let count = self.backlog.len().min(PREFETCH_KEYS_MAX);
        if count < 2 {
            return;
        }
        // A local proposal is applied from its request, so the bytes of its entry are not read.
        let requests = &mut [None; PREFETCH_KEYS_MAX][..count];
        let bytes = &mut [&[][..]; PREFETCH_KEYS_MAX][..count];
        for (at, (entry, local)) in self.backlog.range(..count).enumerate() {
            match local {
                Some(local) => requests[at] = Some(&*local.request),
                None => bytes[at] = &entry.data,
            }
        }
        load_requests(requests.iter().copied().flatten());
        for (bytes, request) in bytes.iter_mut().zip(&*requests) {
            *bytes = request.and_then(value_of).unwrap_or(bytes);
        }
        load_bytes(
            requests
                .iter()
                .filter_map(|request| key_of((*request)?)?.first()),
        );
        load_bytes(bytes.iter().filter_map(|bytes| bytes.last()));
        for bytes in &*bytes {
            load_bytes(lines(&bytes[..bytes.len().min(VALUE_BYTES_MAX)]));
        }
        let all = requests.iter().zip(&*bytes);
        let keys =
            all.filter_map(|(request, bytes)| request.map_or_else(|| written_key(bytes), key_of));
        self.state.prefetch(keys);
    }
}

/// Loads the fields that are read of every request, and what a transaction begins with.
fn load_requests<'a>(requests: impl Iterator<Item = &'a InternalRaftRequest> + Clone) {
    load(requests.clone(), |request| {
        let put = request.put.as_ref().map_or(0, |put| put.key.len());
        let id = request.header.as_ref().map_or(0, |header| header.id) ^ request.id;
        put ^ id as usize ^ usize::from(request.txn.is_some() ^ request.alarm.is_some())
    });
    let txns = requests.filter_map(|request| request.txn.as_deref());
    load(txns.clone(), |txn| txn.compare.len() ^ txn.failure.len());
    load(txns, |txn| {
        let compare = txn.compare.first().map_or(0, |compare| {
            compare.target as usize
                ^ compare.key.len()
                ^ usize::from(compare.target_union.is_some())
        });
        let [success, failure] = [&txn.success, &txn.failure]
            .map(|ops| ops.first().is_some_and(|op| op.request.is_some()));
        compare ^ usize::from(success ^ failure)
    });
}

/// The key that a request is likely to write.
#[inline]
fn key_of(request: &InternalRaftRequest) -> Option<&[u8]> {
    match (&request.put, &request.txn) {
        (Some(put), _) => Some(&put.key),
        (_, Some(txn)) => Some(first_key(txn).0),
        _ => Some(&request.delete_range.as_ref()?.key),
    }
}

/// The value that a request is likely to write.
#[inline]
fn value_of(request: &InternalRaftRequest) -> Option<&[u8]> {
    let of_txn = || match &request.txn.as_ref()?.success.first()?.request {
        Some(Request::RequestPut(put)) => Some(put),
        _ => None,
    };
    Some(&request.put.as_ref().or_else(of_txn)?.value)
}
