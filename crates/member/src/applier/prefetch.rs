//! Prefetches the index for the entries that are applied next.

use super::Applier;
use crate::waiter::Waiter;
use tenet_mvcc::PREFETCH_KEYS_MAX;
use tenet_proto::nested::written_key;

impl<W: Waiter> Applier<W> {
    /// Prefetches for the first [`PREFETCH_KEYS_MAX`] entries of the backlog.
    pub(super) fn prefetch(&self) {
        let mut keys = [&[][..]; PREFETCH_KEYS_MAX];
        let next = self.backlog.iter().take(PREFETCH_KEYS_MAX);
        let mut count = 0;
        for key in next.filter_map(|(entry, _)| written_key(&entry.data)) {
            keys[count] = key;
            count += 1;
        }
        self.state.prefetch(&keys[..count]);
    }
}
