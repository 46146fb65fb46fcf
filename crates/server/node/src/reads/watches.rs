//! The watch session of one client stream, with a pool for reads of the history that may block.

use super::message::{LongMessage, Part};
use crate::node::Node;
use bytes::Bytes;
use std::task::Waker;
use tenet_base::Revision;
use tenet_base::limits::WATCH_STEP_WATCHERS;
use tenet_member::{AuthInfo, LongEvents, Pulled, WatchSession};
use tenet_proto::etcdserverpb::WatchRequest;
use tenet_proto::{ApiError, Parted};
use tenet_runtime::hand_over_long;
use tenet_store::ReadMode;

/// The watches of one client stream.
#[derive(Debug)]
pub struct Watches {
    session: WatchSession,
    node: Node,
}

impl Watches {
    pub(crate) fn new(session: WatchSession, node: Node) -> Watches {
        Watches { session, node }
    }

    /// Requests the CORRUPT alarm if a value was unreadable.
    fn checked(&self, pulled: Pulled) -> Pulled {
        if matches!(pulled, Pulled::Unreadable(_)) {
            self.node.progress().set_damage_seen();
        }
        pulled
    }

    /// Whether another request is accepted. If not, call [`Watches::pull`] first.
    #[must_use]
    pub fn takes_requests(&self) -> bool {
        self.session.takes_requests()
    }

    /// See [`WatchSession::set_frugal`].
    pub fn set_frugal(&mut self, is_frugal: bool) {
        self.session.set_frugal(is_frugal);
    }

    /// The responses that follow those of a pull which has returned [`Pulled::Long`].
    pub fn take_long(&mut self) -> Vec<LongMessage> {
        let Some(long) = self.session.take_long() else {
            return Vec::new();
        };
        let revision = long
            .messages
            .first()
            .map_or(0, |(_, events)| events.revision());
        // The previous values are those of the revision before.
        let view = self
            .node
            .kept_views()
            .keep(long.view, Revision(revision - 1));
        let message = |(head, events): (Bytes, LongEvents)| {
            let len = head.len() as u64 + events.len_bytes();
            let parts = [Part::Bytes(head, 0), Part::Events(Box::new(events))];
            LongMessage::new(&self.node, view.clone(), parts.into(), len)
        };
        long.messages.into_iter().map(message).collect()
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

    /// Like [`Watches::pull`], without a copy of the events for each large response. Long ones are not read.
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

    /// Like [`Watches::pull_parted`], on a thread that may block. No waker is registered for later events.
    ///
    /// # Errors
    /// If the member stops meanwhile.
    pub async fn pull_waiting(
        mut self,
        budget_bytes: usize,
    ) -> Result<(Watches, Vec<Bytes>, Pulled), ApiError> {
        let pool = self.node.cold_reads().clone();
        let read = move || {
            let (mut out, session) = (Vec::new(), &mut self.session);
            let pulled =
                session.pull_parted(Waker::noop(), budget_bytes, ReadMode::Blocking, &mut out);
            let pulled = self.checked(pulled);
            (self, out.into_iter().map(Bytes::from).collect(), pulled)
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
