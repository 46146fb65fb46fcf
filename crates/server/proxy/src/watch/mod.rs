//! Watches: all watchers of a range with the same token share one watch on the cluster.
//!
//! [`Watches`] is the stream of one client. Its watchers follow the [`history`] of their ranges,
//! which tasks read from the cluster ([`range`]). So a watcher costs the cluster a check of its
//! rights when it is created, and nothing afterwards. Tokens are kept apart, since the cluster ends a watch
//! only when the user who opened it loses the right to it.
//!
//! Invariant: a watcher gets every event of its range from its first revision on, once and in order,
//! while members fail, and however slowly it reads.

mod create;
mod history;
mod inbox;
mod range;
mod respond;
mod stream;

use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use tenet_base::counters::Counter;
use tenet_client::KeyRange;

use history::Follower;
pub(crate) use range::Reader;
use range::WatchedRange;
pub use stream::Watches;

/// What the watchers of one history have in common: the range, and the token of their user.
type Shared = (KeyRange, Option<Bytes>);

/// All watched ranges.
#[derive(Debug, Default)]
pub(crate) struct WatchedRanges {
    ranges: Mutex<HashMap<Shared, Arc<WatchedRange>>>,
    /// Events that were sent to watchers.
    pub(crate) events_sent: Counter,
}

/// The number of watchers, and of the watches that they cost the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct WatchCounts {
    pub(crate) watchers: usize,
    pub(crate) upstream: usize,
}

impl WatchedRanges {
    /// Adds a watcher of a range that reads from revision `next` on.
    fn follow(&self, shared: Shared, next: i64) -> (Arc<WatchedRange>, Follower) {
        let mut ranges = self.ranges.lock();
        let watched = ranges
            .entry(shared)
            .or_insert_with_key(|(range, _)| Arc::new(WatchedRange::new(range.clone())));
        let follower = watched.history.lock().follow(next);
        (watched.clone(), follower)
    }

    /// Removes a watcher, and the range with its last one.
    fn leave(&self, shared: &Shared, watched: &WatchedRange, follower: Follower) {
        watched.leave(follower);
        let mut ranges = self.ranges.lock();
        // Another watcher may have come meanwhile, even after the range was removed and added.
        if let Some(found) = ranges.get(shared)
            && found.history.lock().followers == 0
        {
            ranges.remove(shared);
        }
    }

    pub(crate) fn counts(&self) -> WatchCounts {
        let mut counts = WatchCounts::default();
        for watched in self.ranges.lock().values() {
            let history = watched.history.lock();
            counts.watchers += history.followers;
            counts.upstream += history.growing();
        }
        counts
    }
}
