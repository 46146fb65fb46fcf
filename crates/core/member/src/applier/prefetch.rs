//! Loads the entries that are applied next, and their paths in the index, into the processor's cache.
//!
//! Other threads have written them, so each pointer of a request leads to a cache miss. A pass follows one
//! pointer of all requests, so that these misses overlap.

use super::Applier;
use crate::waiter::Waiter;
use tenet_base::cache_lines::prefetch;
use tenet_mvcc::PREFETCH_KEYS_MAX;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::nested::{first_key, written_key};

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
        let local = requests.iter().copied().flatten();
        prefetch_requests(local.clone());
        local.clone().filter_map(key_of).for_each(prefetch);
        bytes.iter().copied().for_each(prefetch);
        // They arrive while the index is searched.
        local.filter_map(value_of).for_each(prefetch);
        let all = requests.iter().zip(&*bytes);
        let keys =
            all.filter_map(|(request, bytes)| request.map_or_else(|| written_key(bytes), key_of));
        self.state.prefetch(keys);
    }
}

/// Prefetches the requests, and what a transaction begins with.
fn prefetch_requests<'a>(requests: impl Iterator<Item = &'a InternalRaftRequest> + Clone) {
    requests.clone().for_each(prefetch);
    let txns = requests.filter_map(|request| request.txn.as_deref());
    txns.clone().for_each(prefetch);
    for txn in txns {
        txn.compare.iter().take(1).for_each(prefetch);
        let branches = [&txn.success, &txn.failure].into_iter();
        branches.filter_map(|ops| ops.first()).for_each(prefetch);
    }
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
