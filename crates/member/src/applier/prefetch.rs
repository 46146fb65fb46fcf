//! Loads the entries that are applied next, and their paths in the index, into the processor's cache.

use super::Applier;
use crate::proposal::Local;
use crate::waiter::Waiter;
use tenet_base::cache_lines::lines;
use tenet_mvcc::PREFETCH_KEYS_MAX;
use tenet_proto::etcdserverpb::PutRequest;
use tenet_proto::nested::written_key;

/// Cache lines of a request that are loaded. The processor reads ahead by itself in a longer one.
const LINES_MAX: usize = 8;

impl<W: Waiter> Applier<W> {
    /// Prefetches for the first [`PREFETCH_KEYS_MAX`] entries of the backlog.
    pub(super) fn prefetch(&mut self) {
        if self.backlog.len() < 2 {
            return;
        }
        // A local put is applied from its request, so the bytes of its entry are not read.
        let next = self.backlog.iter().take(PREFETCH_KEYS_MAX);
        let next = next.map(|(entry, local)| (&entry.data, local.as_ref().and_then(put_of)));
        let mut sum = 0;
        for (data, put) in next.clone() {
            let read = put.map_or(data, |put| &put.value);
            sum = lines(read)
                .take(LINES_MAX)
                .fold(sum, |sum, byte| sum ^ byte);
            // Loads the reference count, for which the drop would wait.
            sum ^= u8::from(data.is_unique());
        }
        std::hint::black_box(sum);
        let keys = next.filter_map(|(data, put)| {
            put.map_or_else(|| written_key(data), |put| Some(&put.key[..]))
        });
        self.state.prefetch(keys);
    }
}

fn put_of<W>(local: &Local<W>) -> Option<&PutRequest> {
    local.request.put.as_ref()
}
