//! Tracks whether a peer is active, and since when. The log lines are etcd's.
//!
//! A new member takes posted messages while it receives its snapshot, but rejects streams until it knows
//! the members. It is inactive all that time, instead of changing its status with each message.

use crate::metrics::PeerCounts;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use tenet_base::MemberId;

/// The status of a peer.
#[derive(Debug)]
pub(crate) struct Status {
    id: MemberId,
    since: Mutex<Option<Instant>>,
    /// Whether it has rejected the last stream that was requested.
    rejects_streams: AtomicBool,
    counts: Arc<PeerCounts>,
}

impl Status {
    pub(crate) fn new(id: MemberId, counts: Arc<PeerCounts>) -> Status {
        Status {
            id,
            since: Mutex::new(None),
            rejects_streams: AtomicBool::new(false),
            counts,
        }
    }

    /// Notes whether the peer has responded to the request for a stream with an error.
    pub(crate) fn dialled(&self, is_rejected: bool) {
        self.rejects_streams.store(is_rejected, Ordering::Relaxed);
    }

    /// Marks the peer as active after it has taken a posted message, unless it rejects streams.
    pub(crate) fn posted(&self) {
        if !self.rejects_streams.load(Ordering::Relaxed) {
            self.activate();
        }
    }

    /// Marks the peer as active after a success.
    pub(crate) fn activate(&self) {
        let mut since = self.since.lock();
        if since.is_none() {
            *since = Some(Instant::now());
            self.counts.active.set(1);
            tracing::info!("peer-id" = %self.id, "peer became active");
        }
    }

    /// Marks the peer as inactive because `action` on `source` has failed.
    pub(crate) fn deactivate(&self, source: &str, action: &str, reason: &str) {
        let mut since = self.since.lock();
        let was = since.take().is_some();
        self.counts.active.set(0);
        let error = format!("failed to {action} {} on {source} ({reason})", self.id);
        if was {
            self.counts.disconnected.add(1);
            tracing::warn!(
                "peer-id" = %self.id,
                error,
                "peer became inactive (message send to peer failed)"
            );
        } else {
            tracing::debug!("peer-id" = %self.id, error, "peer deactivated again");
        }
    }

    /// Since when the peer has been active; `None` if it is not.
    pub(crate) fn since(&self) -> Option<Instant> {
        *self.since.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn active_since_the_first_success_and_until_the_first_failure() {
        let counts = Arc::new(PeerCounts::default());
        let status = Status::new(MemberId(1), counts.clone());
        assert_eq!(status.since(), None);
        status.deactivate("stream Message", "dial", "refused");
        assert_eq!(counts.disconnected.get(), 0);
        status.activate();
        let since = status.since();
        assert!(since.is_some());
        status.activate();
        assert_eq!((status.since(), counts.active.get()), (since, 1));
        status.deactivate("stream Message", "read", "broken");
        assert_eq!(status.since(), None);
        assert_eq!((counts.active.get(), counts.disconnected.get()), (0, 1));
    }
}
