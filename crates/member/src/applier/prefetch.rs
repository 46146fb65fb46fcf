//! Prefetches the index for the entries that are applied next.

use super::Applier;
use crate::waiter::Waiter;
use tenet_mvcc::PREFETCH_KEYS_MAX;
use tenet_proto::nested::written_key;

impl<W: Waiter> Applier<W> {
    /// Prefetches for the first [`PREFETCH_KEYS_MAX`] entries of the backlog.
    pub(super) fn prefetch(&self) {
        if self.backlog.len() < 2 {
            return;
        }
        let next = self.backlog.iter().take(PREFETCH_KEYS_MAX);
        self.state.prefetch(next.filter_map(|(entry, local)| {
            // A local put is applied from its request, so its entry need not be loaded.
            let put = local.as_ref().and_then(|local| local.request.put.as_ref());
            put.map_or_else(|| written_key(&entry.data), |put| Some(&put.key[..]))
        }));
    }
}
