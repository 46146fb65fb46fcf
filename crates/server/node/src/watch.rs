//! The watches of one client stream.
//!
//! A pull never blocks. If the next event is on the medium, the session moves to a thread that may
//! block, and the stream takes no requests until the session is back.

use crate::node::Node;
use crate::reads::{LongMessage, Part};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use std::collections::VecDeque;
use std::task::{Context, Poll, Waker};
use tenet_api::{Call, Pieces, WatchStream};
use tenet_base::Revision;
use tenet_base::sizes::WATCH_STEP_WATCHERS;
use tenet_member::{LongEvents, LongResponses, Pulled, WatchSession};
use tenet_proto::etcdserverpb::WatchRequest;
use tenet_proto::{ApiError, Parted};
use tenet_runtime::hand_over_long;
use tenet_store::ReadMode;

/// The watches of one client stream.
pub struct Watches {
    node: Node,
    /// Its user is found anew for each watch.
    call: Call,
    state: State,
    /// A buffer for pulls, empty in between.
    pulled: Vec<Parted>,
    /// The responses after those that were pulled last.
    long: Vec<Box<dyn Pieces>>,
}

enum State {
    Ready(Session),
    Reading(BoxFuture<'static, Result<ColdPull, ApiError>>),
    Failed,
}

/// A session that is back from a blocking thread, with what it has pulled there.
type ColdPull = (Session, Vec<Parted>, Pulled);

/// A session that is freed on a blocking thread if it has many watchers.
struct Session(Box<WatchSession>);

impl Drop for Session {
    fn drop(&mut self) {
        if self.0.watch_count() > WATCH_STEP_WATCHERS {
            let session = self.0.take();
            hand_over_long(move || drop(session));
        }
    }
}

impl WatchStream for Watches {
    fn takes_requests(&self) -> bool {
        matches!(&self.state, State::Ready(session) if session.0.takes_requests())
    }

    fn request(&mut self, request: WatchRequest) {
        let State::Ready(session) = &mut self.state else {
            panic!("a request for a stream that takes none");
        };
        let who = self.node.reader_of(&self.call);
        self.node.note_watch(&request, &who);
        session.0.request(request, &who);
    }

    fn pull(
        &mut self,
        waker: &Waker,
        budget_bytes: usize,
        out: &mut VecDeque<Parted>,
    ) -> Result<bool, ApiError> {
        loop {
            match std::mem::replace(&mut self.state, State::Failed) {
                State::Ready(mut session) => {
                    let pulled =
                        session
                            .0
                            .pull(waker, budget_bytes, ReadMode::Cached, &mut self.pulled);
                    let more = pulled != Pulled::All;
                    if pulled == Pulled::Cold {
                        out.extend(self.pulled.drain(..));
                        self.state = self.read_cold(session, budget_bytes);
                        continue;
                    }
                    return self.deliver(session, pulled, out).map(|()| more);
                }
                State::Reading(mut reading) => {
                    let Poll::Ready(read) = reading.as_mut().poll(&mut Context::from_waker(waker))
                    else {
                        self.state = State::Reading(reading);
                        return Ok(false);
                    };
                    let (session, responses, pulled) = read?;
                    self.pulled.extend(responses);
                    // That pull has registered no waker, so another must follow.
                    return self.deliver(session, pulled, out).map(|()| true);
                }
                State::Failed => return Err(ApiError::Stopped),
            }
        }
    }

    fn take_long(&mut self) -> Vec<Box<dyn Pieces>> {
        std::mem::take(&mut self.long)
    }

    fn set_frugal(&mut self, is_frugal: bool) {
        if let State::Ready(session) = &mut self.state {
            session.0.set_frugal(is_frugal);
        }
    }
}

impl Watches {
    pub(crate) fn open(node: &Node, call: &Call) -> Watches {
        Watches {
            node: node.clone(),
            call: call.clone(),
            state: State::Ready(Session(Box::new(node.watches.open()))),
            pulled: Vec::new(),
            long: Vec::new(),
        }
    }

    fn read_cold(&self, mut session: Session, budget_bytes: usize) -> State {
        let pull = move || {
            let mut out = Vec::new();
            let pulled = session
                .0
                .pull(Waker::noop(), budget_bytes, ReadMode::Blocking, &mut out);
            (session, out, pulled)
        };
        let pool = self.node.cold_reads.clone();
        State::Reading(Box::pin(async move { pool.run(pull).await }))
    }

    /// Moves the responses of a pull to `out`, unless the pull has ended the stream.
    fn deliver(
        &mut self,
        mut session: Session,
        pulled: Pulled,
        out: &mut VecDeque<Parted>,
    ) -> Result<(), ApiError> {
        match pulled {
            Pulled::All | Pulled::Part | Pulled::Cold => {}
            Pulled::Long => self.keep_long(session.0.take_long().expect("the pull has said so")),
            Pulled::Anonymous => return Err(ApiError::AuthEnabled),
            Pulled::Unreadable(error) => {
                tracing::error!(%error, "failed to read the history for a watch");
                return Err(self.node.report_damage());
            }
        }
        out.extend(self.pulled.drain(..));
        self.state = State::Ready(session);
        Ok(())
    }

    /// Puts the view of long responses under the limit of kept views at once, since the client may stall.
    fn keep_long(&mut self, long: LongResponses) {
        let revision = long
            .messages
            .first()
            .map_or(0, |(_, events)| events.revision());
        // The previous values are those of the revision before.
        let view = self.node.kept_views.keep(long.view, Revision(revision - 1));
        let message = |(head, events): (Bytes, LongEvents)| {
            let len = head.len() as u64 + events.len_bytes();
            let parts = [Part::Bytes(head, 0), Part::Events(Box::new(events))];
            Box::new(LongMessage::new(
                &self.node,
                view.clone(),
                parts.into(),
                len,
            )) as Box<dyn Pieces>
        };
        self.long.extend(long.messages.into_iter().map(message));
    }
}
