//! Notices for one stream of a client about its watches.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::task::Waker;
use tenet_proto::etcdserverpb::ResponseHeader;

/// Why the watch on the cluster has ended.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum End {
    /// Events below this revision are gone.
    Compacted(i64),
    /// The cluster rejects the watch, or the user who opened it, for this reason.
    Rejected { reason: String },
}

/// What has happened to a watch that had read everything.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Notice {
    /// There may be events to read.
    News,
    /// There are no events up to the revision of this header.
    Progress(ResponseHeader),
    Ended(End),
}

/// The notices of a stream, each with the id of its watch. A watch has at most one, since it is
/// notified only while it is registered as waiting.
#[derive(Debug, Default)]
pub(super) struct Inbox(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    notices: VecDeque<(i64, Notice)>,
    waker: Option<Waker>,
}

impl Inbox {
    pub(super) fn push(&self, watch: i64, notice: Notice) {
        let waker = {
            let mut state = self.0.lock();
            state.notices.push_back((watch, notice));
            state.waker.take()
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    pub(super) fn pop(&self) -> Option<(i64, Notice)> {
        self.0.lock().notices.pop_front()
    }

    /// Registers the waker for the next notice. Returns false if there is one already.
    pub(super) fn wait(&self, waker: &Waker) -> bool {
        let mut state = self.0.lock();
        if state.notices.is_empty() {
            state.waker = Some(waker.clone());
        }
        state.notices.is_empty()
    }
}
