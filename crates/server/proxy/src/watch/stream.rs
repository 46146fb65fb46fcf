//! The watch stream of one client: handles its requests, and reads the events of its watches.

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use tenet_api::WatchStream;
use tenet_base::limits;
use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tenet_proto::etcdserverpb::{ResponseHeader, WatchCreateRequest, WatchRequest, WatchResponse};
use tenet_proto::{ApiError, Parted};

use super::WatchedRanges;
use super::create::{Spec, check};
use super::history::{Follower, Read, Subscription};
use super::inbox::{End, Inbox, Notice};
use super::range::{Reader, WatchedRange, is_about_token};
use super::respond::{NO_WATCH, encode, head, with_events};

/// The watches of one stream.
#[derive(Debug)]
pub struct Watches {
    ranges: Arc<WatchedRanges>,
    /// The user of the stream; `None` if the token is malformed.
    reader: Option<Reader>,
    inbox: Arc<Inbox>,
    watches: BTreeMap<i64, Slot>,
    next_id: i64,
    /// New watches, whose responses have the order of the requests.
    creating: FuturesOrdered<Creating>,
    /// Watches that may have more events to read.
    ready: VecDeque<i64>,
    responses: VecDeque<Bytes>,
    /// The watches of which the client awaits progress; `None` if it does not.
    awaited: Option<BTreeSet<i64>>,
    /// The newest header.
    header: ResponseHeader,
}

type Creating = Pin<Box<dyn Future<Output = Created> + Send>>;

/// A checked watch, or the reason why it is rejected.
struct Created {
    /// The claimed id; `None` if the parameters are wrong.
    id: Option<i64>,
    result: Result<(Spec, ResponseHeader), String>,
}

/// What an id stands for.
#[derive(Debug)]
enum Slot {
    /// A watch that is being created, and whether the client has canceled it already.
    Creating {
        canceled: bool,
    },
    Active(Box<Watcher>),
    /// A watch that ended by a compaction. As in etcd, its id is in use until the client cancels it.
    Compacted,
}

#[derive(Debug)]
struct Watcher {
    spec: Spec,
    watched: Arc<WatchedRange>,
    follower: Follower,
}

impl Watches {
    pub(crate) fn new(ranges: Arc<WatchedRanges>, reader: Option<Reader>) -> Watches {
        Watches {
            ranges,
            reader,
            inbox: Arc::default(),
            watches: BTreeMap::new(),
            next_id: 0,
            creating: FuturesOrdered::new(),
            ready: VecDeque::new(),
            responses: VecDeque::new(),
            awaited: None,
            header: ResponseHeader::default(),
        }
    }

    fn token(&self) -> Option<Bytes> {
        self.reader.as_ref()?.token.clone()
    }

    fn respond(&mut self, response: &WatchResponse) {
        self.responses.push_back(encode(response));
    }

    fn create(&mut self, request: &WatchCreateRequest) {
        let Some(client) = self.reader.as_ref().map(|reader| reader.client.clone()) else {
            return;
        };
        let (id, spec) = match self.claim(request) {
            Ok(claimed) => claimed,
            Err(reason) => {
                let rejected = Created {
                    id: None,
                    result: Err(reason),
                };
                self.creating
                    .push_back(Box::pin(std::future::ready(rejected)));
                return;
            }
        };
        self.watches.insert(id, Slot::Creating { canceled: false });
        let checking = check(client, spec.range.clone());
        self.creating.push_back(Box::pin(async move {
            let result = checking.await.map(|header| (spec, header));
            Created {
                id: Some(id),
                result,
            }
        }));
    }

    /// Checks the parameters of a new watch, and chooses its id.
    fn claim(&mut self, request: &WatchCreateRequest) -> Result<(i64, Spec), String> {
        let spec = Spec::new(request)?;
        if self.watches.len() >= limits::WATCHES_PER_STREAM_MAX {
            return Err(ApiError::RequestTooManyRequests.text().to_owned());
        }
        if request.watch_id != 0 {
            if self.watches.contains_key(&request.watch_id) {
                return Err("mvcc: duplicate watch ID provided on the WatchStream".to_owned());
            }
            return Ok((request.watch_id, spec));
        }
        while self.watches.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        Ok((self.next_id - 1, spec))
    }

    fn finish_creation(&mut self, created: Created) {
        let slot = created.id.and_then(|id| self.watches.remove(&id));
        let (id, (spec, header)) = match created.result {
            Ok(found) => (created.id.unwrap_or(NO_WATCH), found),
            Err(reason) => {
                let response = WatchResponse {
                    created: true,
                    canceled: true,
                    cancel_reason: reason,
                    ..head(self.header, NO_WATCH)
                };
                return self.respond(&response);
            }
        };
        self.header = header;
        let response = WatchResponse {
            created: true,
            ..head(header, id)
        };
        self.respond(&response);
        if matches!(slot, Some(Slot::Creating { canceled: true })) {
            return self.respond_canceled(id, String::new());
        }
        let next = match spec.start {
            0 => header.revision + 1,
            start => start,
        };
        let (watched, follower) = self.ranges.follow((spec.range.clone(), self.token()), next);
        let watcher = Box::new(Watcher {
            spec,
            watched,
            follower,
        });
        self.watches.insert(id, Slot::Active(watcher));
        self.ready.push_back(id);
    }

    fn respond_canceled(&mut self, id: i64, reason: String) {
        let response = WatchResponse {
            canceled: true,
            cancel_reason: reason,
            ..head(self.header, id)
        };
        self.respond(&response);
    }

    fn cancel(&mut self, id: i64) {
        match self.watches.get_mut(&id) {
            None => {}
            Some(Slot::Creating { canceled }) => *canceled = true,
            Some(Slot::Active(_) | Slot::Compacted) => {
                self.leave(id);
                self.respond_canceled(id, String::new());
            }
        }
    }

    /// Removes a watch.
    fn leave(&mut self, id: i64) {
        if let Some(Slot::Active(watcher)) = self.watches.remove(&id) {
            let Watcher {
                spec,
                watched,
                follower,
            } = *watcher;
            self.ranges
                .leave(&(spec.range, self.token()), &watched, follower);
        }
        self.note_progress(id);
    }

    fn active(&mut self, id: i64) -> Option<&mut Watcher> {
        match self.watches.get_mut(&id) {
            Some(Slot::Active(watcher)) => Some(watcher),
            _ => None,
        }
    }

    fn handle(&mut self, id: i64, notice: Notice) -> Result<(), ApiError> {
        let Some(watcher) = self.active(id) else {
            return Ok(());
        };
        match notice {
            Notice::News => self.ready.push_back(id),
            Notice::Progress(header) => {
                let next = &mut watcher.follower.next;
                *next = (*next).max(header.revision + 1);
                let notify = watcher.spec.notify;
                self.header = header;
                if !self.note_progress(id) && notify {
                    self.respond(&head(header, id));
                }
                self.ready.push_back(id);
            }
            Notice::Ended(End::Compacted(compact_revision)) => {
                self.leave(id);
                self.watches.insert(id, Slot::Compacted);
                let header = ResponseHeader {
                    revision: 0,
                    ..self.header
                };
                let response = WatchResponse {
                    canceled: true,
                    compact_revision,
                    ..head(header, id)
                };
                self.respond(&response);
            }
            // The client has to open the stream again, with a new token.
            Notice::Ended(End::Rejected { reason }) if is_about_token(&reason) => {
                return Err(ApiError::AuthEnabled);
            }
            Notice::Ended(End::Rejected { reason }) => {
                self.leave(id);
                self.respond_canceled(id, reason);
            }
        }
        Ok(())
    }

    /// Reads the next events of a watch.
    fn read(&mut self, id: i64) {
        let inbox = Arc::clone(&self.inbox);
        let asks_progress = self.awaited.as_ref().is_some_and(|it| it.contains(&id));
        let (Some(reader), Some(Slot::Active(watcher))) = (&self.reader, self.watches.get_mut(&id))
        else {
            return;
        };
        let subscription = Subscription {
            inbox,
            watch: id,
            wants_progress: watcher.spec.notify || asks_progress,
            asks_progress,
        };
        let follower = &mut watcher.follower;
        let read = watcher.watched.read(follower, reader, || subscription);
        if let Read::Events(header, events) = read {
            let count = events.len() as u64;
            let responses = with_events(head(header, id), &watcher.spec, events);
            self.ranges.events_sent.add(count);
            self.header = header;
            self.responses.extend(responses);
            self.ready.push_back(id);
        }
    }

    /// Awaits progress of all watches, for one response.
    fn await_progress(&mut self) {
        let active = self.watches.iter();
        let active = active.filter(|(_, slot)| matches!(slot, Slot::Active(_)));
        let ids: BTreeSet<i64> = active.map(|(id, _)| *id).collect();
        if !ids.is_empty() {
            // Each asks for progress once it has read everything.
            self.ready = ids.iter().copied().collect();
            self.awaited = Some(ids);
        }
    }

    /// Notes that a watch has progressed or ended. Responds to the client after the last one that it
    /// awaits. Returns whether this watch was awaited.
    fn note_progress(&mut self, id: i64) -> bool {
        let Some(awaited) = &mut self.awaited else {
            return false;
        };
        let was_awaited = awaited.remove(&id);
        if awaited.is_empty() {
            self.awaited = None;
            let next = self.watches.values().filter_map(|slot| match slot {
                Slot::Active(watcher) => Some(watcher.follower.next),
                _ => None,
            });
            if let Some(next) = next.min() {
                let header = ResponseHeader {
                    revision: next - 1,
                    ..self.header
                };
                self.respond(&head(header, NO_WATCH));
            }
        }
        was_awaited
    }
}

impl WatchStream for Watches {
    fn takes_requests(&self) -> bool {
        self.creating.len() < limits::PROXY_WATCH_CREATES_MAX
            && self.responses.len() < limits::WATCH_RESPONSES_WAITING_MAX
    }

    fn request(&mut self, request: WatchRequest) {
        match request.request_union {
            Some(RequestUnion::CreateRequest(create)) => self.create(&create),
            Some(RequestUnion::CancelRequest(cancel)) => self.cancel(cancel.watch_id),
            Some(RequestUnion::ProgressRequest(_)) => self.await_progress(),
            None => {}
        }
    }

    fn pull(
        &mut self,
        waker: &Waker,
        budget_bytes: usize,
        out: &mut VecDeque<Parted>,
    ) -> Result<bool, ApiError> {
        if self.reader.is_none() {
            return Err(ApiError::InvalidAuthToken);
        }
        let mut cx = Context::from_waker(waker);
        let mut left = budget_bytes;
        loop {
            while let Poll::Ready(Some(created)) = self.creating.poll_next_unpin(&mut cx) {
                self.finish_creation(created);
            }
            for response in self.responses.drain(..) {
                left = left.saturating_sub(response.len());
                out.push_back(response.into());
            }
            if left == 0 {
                return Ok(true);
            }
            if let Some((id, notice)) = self.inbox.pop() {
                self.handle(id, notice)?;
            } else if let Some(id) = self.ready.pop_front() {
                self.read(id);
            } else if self.inbox.wait(waker) {
                return Ok(false);
            }
        }
    }
}

impl Drop for Watches {
    fn drop(&mut self) {
        let ids: Vec<i64> = self.watches.keys().copied().collect();
        for id in ids {
            self.leave(id);
        }
    }
}
