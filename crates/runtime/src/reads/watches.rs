//! The watch session of one client stream, with a pool for reads of the history that may block.

use super::ColdReads;
use crate::hand_over::hand_over_long;
use bytes::Bytes;
use std::sync::Arc;
use std::task::Waker;
use tenet_base::limits::WATCH_STEP_WATCHERS;
use tenet_member::{AuthInfo, Progress, Pulled, WatchSession};
use tenet_proto::etcdserverpb::WatchRequest;
use tenet_proto::{ApiError, Parted};
use tenet_store::ReadMode;

/// The watches of one client stream.
#[derive(Debug)]
pub struct Watches {
    session: WatchSession,
    pool: ColdReads,
    progress: Arc<Progress>,
}

impl Watches {
    pub(crate) fn new(session: WatchSession, pool: ColdReads, progress: Arc<Progress>) -> Watches {
        Watches {
            session,
            pool,
            progress,
        }
    }

    /// Requests the CORRUPT alarm if a value was unreadable.
    fn checked(&self, pulled: Pulled) -> Pulled {
        if matches!(pulled, Pulled::Unreadable(_)) {
            self.progress.set_damage_seen();
        }
        pulled
    }

    /// Whether another request is accepted. If not, call [`Watches::pull`] first.
    #[must_use]
    pub fn takes_requests(&self) -> bool {
        self.session.takes_requests()
    }

    /// Handles a request of the client. Its responses come with the next [`Watches::pull`].
    pub fn request(&mut self, request: WatchRequest, who: &AuthInfo) {
        self.session.request(request, who);
    }

    /// Appends encoded `WatchResponse`s to `out`, up to about `budget_bytes`. Does not block.
    pub fn pull(&mut self, waker: &Waker, budget_bytes: usize, out: &mut Vec<Bytes>) -> Pulled {
        let pulled = self
            .session
            .pull(waker, budget_bytes, ReadMode::Cached, out);
        self.checked(pulled)
    }

    /// Like [`Watches::pull`], without a copy of the events for each long response.
    pub fn pull_parted(
        &mut self,
        waker: &Waker,
        budget_bytes: usize,
        out: &mut Vec<Parted>,
    ) -> Pulled {
        let pulled = self
            .session
            .pull_parted(waker, budget_bytes, ReadMode::Cached, out);
        self.checked(pulled)
    }

    /// Like [`Watches::pull`], on a thread that may block. No waker is registered for later events.
    ///
    /// # Errors
    /// If the member stops meanwhile.
    pub async fn pull_waiting(
        mut self,
        budget_bytes: usize,
    ) -> Result<(Watches, Vec<Bytes>, Pulled), ApiError> {
        let pool = self.pool.clone();
        let read = move || {
            let (mut out, session) = (Vec::new(), &mut self.session);
            let pulled = session.pull(Waker::noop(), budget_bytes, ReadMode::Blocking, &mut out);
            let pulled = self.checked(pulled);
            (self, out, pulled)
        };
        pool.run(read).await
    }
}

impl Drop for Watches {
    fn drop(&mut self) {
        if self.session.watch_count() > WATCH_STEP_WATCHERS {
            let session = self.session.take();
            hand_over_long(move || drop(session));
        }
    }
}
