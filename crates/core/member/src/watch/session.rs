//! One watch stream of a client: handles its requests and encodes its responses.

use super::encode::{self, Events, Suffix};
use super::fill::{Filled, fill};
use super::hub::{Filter, Hub, WatchSpec, Watcher};
use super::inbox::{Inbox, Item, WatchRef};
use super::lag::{self, CatchUp};
use super::long::LongResponses;
use super::places::{Changes, Places};
use super::shared::Shared;
use super::source::Source;
use crate::auth_info::AuthInfo;
use bytes::Bytes;
use parking_lot::MutexGuard;
use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Waker;
use tenet_base::incidents::{Incident, planted};
use tenet_base::limits;
use tenet_base::sizes::{WATCH_RESPONSE_BYTES, WATCH_STEP_WATCHERS};
use tenet_mvcc::{Interest, View};
use tenet_proto::etcdserverpb::watch_create_request::FilterType;
use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tenet_proto::etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse};
use tenet_proto::{ApiError, Parted};
use tenet_state::{Access, Auth, Authorized};
use tenet_store::{ReadError, ReadMode, Rev};

/// The watch id of responses that belong to no watch.
const NO_WATCH: i64 = -1;
/// What `WATCH_RESPONSE_BYTES` is for a session that has to save memory.
const FRUGAL_RESPONSE_BYTES: usize = 16 * 1024;

/// The result of [`WatchSession::pull`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pulled {
    /// Everything was sent; the waker is called when there is more.
    All,
    /// There may be more: pull again, after other tasks have run.
    Part,
    /// The next event has to be read from the medium, which the caller did not allow.
    Cold,
    /// The next responses have to be taken with [`WatchSession::take_long`].
    Long,
    /// The history cannot be read: the stream must be closed.
    Unreadable(Box<ReadError>),
    /// Authentication was enabled, and the client has sent no user: the stream must be closed, so
    /// that the client opens another as its user.
    Anonymous,
}

impl Pulled {
    fn of(error: ReadError) -> Pulled {
        match error {
            ReadError::Cold => Pulled::Cold,
            error => Pulled::Unreadable(Box::new(error)),
        }
    }
}

/// A watch of this session.
#[derive(Debug)]
struct Watch {
    epoch: u64,
    /// Its slot in the hub; `None` after it was cancelled because of a compaction. As in etcd, its
    /// id stays in use until the client cancels it, too.
    slot: Option<u32>,
    spec: WatchSpec,
    who: AuthInfo,
}

impl Watch {
    fn check_rights(&self, auth: &Auth) -> Result<(), ApiError> {
        let (key, range_end) = match &self.spec.interest {
            Interest::Key(key) => (key, &[][..]),
            Interest::Range(key, None) => (key, &[0][..]),
            Interest::Range(key, Some(end)) => (key, &end[..]),
        };
        may_read(auth, &self.who, key, range_end)
    }
}

/// A lagging watch, and the revision before which it has all events.
#[derive(Clone, Copy, Debug)]
struct Lag {
    watch: WatchRef,
    cursor: i64,
}

/// The events of the last response, encoded: often the next watch needs the same.
#[derive(Debug, Default)]
struct Memo {
    /// Their places, and whether they have previous values. `None` if they suit no other watch.
    of: Option<(Places, bool)>,
    events: Option<Arc<Events>>,
}

impl Memo {
    /// The events at `places`, up to about `bytes_max`.
    fn read(
        &mut self,
        places: &Places,
        (spec, bytes_max): (&WatchSpec, usize),
        (source, mode): (&Source, ReadMode),
    ) -> Result<(&Arc<Events>, Filled), ReadError> {
        let events = self.events.get_or_insert_default();
        if matches!(&self.of, Some((of, prev_kv)) if of == places && *prev_kv == spec.prev_kv) {
            return Ok((events, Filled::All));
        }
        self.of = None;
        // A response that is not sent yet may refer to them.
        if Arc::get_mut(events).map(Events::clear).is_none() {
            *events = Arc::default();
        }
        let own = Arc::get_mut(events).expect("not shared");
        let (view, are_all_wanted) = (source.view(), places.iter().all(Changes::are_all_wanted));
        let bounds = places.iter().map(Changes::bounds);
        let all = bounds.flat_map(|[first, last]| view.events_between(first, last, mode));
        let wanted =
            all.filter(|read| are_all_wanted || read.iter().all(|event| spec.wants(event)));
        let filled = fill(wanted, (spec.prev_kv, bytes_max), (&view, mode), own)?;
        if filled == Filled::All && are_all_wanted {
            self.of = Some((places.clone(), spec.prev_kv));
        }
        Ok((events, filled))
    }
}

/// One watch stream of a client.
#[derive(Debug)]
pub struct WatchSession {
    shared: Arc<Shared>,
    inbox: Arc<Inbox>,
    number: u32,
    /// Boxed, since most streams have one watch, and the smallest map has room for eleven.
    watches: BTreeMap<i64, Box<Watch>>,
    next_id: i64,
    answers: VecDeque<Bytes>,
    /// May have watches that were cancelled since.
    lags: VecDeque<Lag>,
    /// An item of the inbox whose events have to be read from the medium.
    held: Option<Item>,
    memo: Memo,
    /// The next responses. No others are made until they are taken.
    long: Option<Box<LongResponses>>,
    /// The size at which a response with events ends.
    response_bytes: usize,
    /// Whether the inbox may have responses to progress requests.
    has_asked_progress: bool,
    /// See [`Pulled::Anonymous`].
    is_anonymous: bool,
}

impl WatchSession {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        let inbox = Arc::new(Inbox::default());
        let number = shared.hub.lock().add_session(Arc::clone(&inbox));
        WatchSession {
            shared,
            inbox,
            number,
            watches: BTreeMap::new(),
            next_id: 0,
            answers: VecDeque::new(),
            lags: VecDeque::new(),
            held: None,
            memo: Memo::default(),
            long: None,
            response_bytes: WATCH_RESPONSE_BYTES,
            has_asked_progress: false,
            is_anonymous: false,
        }
    }

    /// The number of its watches. Dropping it takes time for each.
    #[must_use]
    pub fn watch_count(&self) -> usize {
        self.watches.len()
    }

    /// Returns this session, and leaves a new one in its place.
    #[must_use]
    pub fn take(&mut self) -> WatchSession {
        std::mem::replace(self, WatchSession::new(Arc::clone(&self.shared)))
    }

    /// Whether another request is accepted. If not, call [`WatchSession::pull`] first: this limits
    /// the responses that are queued for a client that does not read.
    #[must_use]
    pub fn takes_requests(&self) -> bool {
        let progress = if self.has_asked_progress {
            self.inbox.progress()
        } else {
            0
        };
        self.answers.len() + progress < limits::WATCH_RESPONSES_WAITING_MAX
    }

    /// Sets whether memory is short. Responses are small then, unless they are [long](Pulled::Long).
    pub fn set_frugal(&mut self, is_frugal: bool) {
        self.response_bytes = match is_frugal {
            true => FRUGAL_RESPONSE_BYTES,
            false => WATCH_RESPONSE_BYTES,
        };
    }

    /// The responses that follow those of a pull which has returned [`Pulled::Long`].
    pub fn take_long(&mut self) -> Option<LongResponses> {
        self.long.take().map(|long| *long)
    }

    /// Handles a request of the client. Its responses come with the next [`WatchSession::pull`].
    /// `who` has to have the right to read the keys of a new watch, and to keep it.
    pub fn request(&mut self, request: WatchRequest, who: &AuthInfo) {
        match request.request_union {
            Some(RequestUnion::CreateRequest(create)) => self.create(create, who),
            Some(RequestUnion::CancelRequest(cancel)) => self.cancel(cancel.watch_id),
            Some(RequestUnion::ProgressRequest(_)) => {
                // The response has to cover the writes that the client knows of.
                self.shared.route_waiting();
                self.shared.hub.lock().progress_of_all(self.number);
                self.has_asked_progress = true;
            }
            None => {}
        }
    }

    /// Appends encoded `WatchResponse`s to `out`, up to about `budget_bytes`. Events that several
    /// large responses share are not copied. `mode` says whether it may wait for the medium.
    pub fn pull(
        &mut self,
        waker: &Waker,
        budget_bytes: usize,
        mode: ReadMode,
        out: &mut Vec<Parted>,
    ) -> Pulled {
        let mut budget = Budget {
            left: budget_bytes,
            seen: out.len(),
        };
        let now_ms = self.shared.now_ms.load(Ordering::Relaxed);
        if self.long.is_some() {
            return Pulled::Long;
        }
        loop {
            out.extend(self.answers.drain(..).map(Parted::from));
            while budget.is_left(out) {
                let held = self.held.take();
                let Some(item) = held.or_else(|| self.inbox.pop(now_ms)) else {
                    break;
                };
                if let Err(error) = self.send_item(&item, mode, out) {
                    self.held = Some(item);
                    return Pulled::of(error);
                }
                if self.is_anonymous {
                    return Pulled::Anonymous;
                }
                if self.long.is_some() {
                    return Pulled::Long;
                }
            }
            if self.has_lag()
                && let Some(lag) = self.lags.pop_front()
            {
                return match self.catch_up(lag, mode, out) {
                    Ok(()) if self.is_anonymous => Pulled::Anonymous,
                    Ok(()) if self.long.is_some() => Pulled::Long,
                    Ok(()) => Pulled::Part,
                    Err(error) => {
                        self.lags.push_front(lag);
                        Pulled::of(error)
                    }
                };
            }
            if !budget.is_left(out) {
                return Pulled::Part;
            }
            if self.answers.is_empty() && self.inbox.is_drained(waker) {
                // An idle stream keeps no buffer.
                (self.memo, self.has_asked_progress) = (Memo::default(), false);
                return Pulled::All;
            }
        }
    }

    fn head(&self, revision: i64, watch_id: i64) -> WatchResponse {
        let term = self.shared.progress.term().get();
        WatchResponse {
            header: Some(encode::header(self.shared.identity, term, revision)),
            watch_id,
            ..WatchResponse::default()
        }
    }

    fn answer(&mut self, response: &WatchResponse) {
        self.answers.push_back(encode::response(response));
    }

    fn reject(&mut self, revision: i64, reason: &str) {
        let response = WatchResponse {
            created: true,
            canceled: true,
            cancel_reason: reason.to_owned(),
            ..self.head(revision, NO_WATCH)
        };
        self.answer(&response);
    }

    fn create(&mut self, request: WatchCreateRequest, who: &AuthInfo) {
        let shared = Arc::clone(&self.shared);
        if request.start_revision > 0 {
            // Or it would get changes that the client knows to be compacted.
            shared.route_waiting();
        }
        let mut hub = shared.hub.lock();
        // Loaded under the lock, so that no change is routed between this revision and the
        // registration of the watcher.
        let view = shared.views.load();
        let revision = view.revision().get();
        let start = request.start_revision;
        let (spec, id) = match self.check(&request, (&view.cluster.auth, who), &hub) {
            Ok(found) => found,
            Err(reason) => return self.reject(revision, &reason),
        };
        let watch = WatchRef {
            id,
            epoch: hub.new_epoch(),
        };
        let from = if start > 0 { start } else { revision + 1 };
        let mut watcher = Watcher::new(self.number, watch, &spec);
        watcher.start_revision = start;
        let slot = hub.join(watcher, from, shared.options.progress_interval_ms);
        if from <= hub.routed {
            self.lags.push_back(Lag {
                watch,
                cursor: from,
            });
        }
        drop(hub);
        let watch = Watch {
            epoch: watch.epoch,
            slot: Some(slot),
            spec,
            who: who.lasting(),
        };
        self.watches.insert(id, Box::new(watch));
        let created = WatchResponse {
            created: true,
            ..self.head(revision, id)
        };
        self.answer(&created);
    }

    /// Validates a request. Returns the parameters and the id of the watch, or why it is rejected.
    fn check(
        &mut self,
        request: &WatchCreateRequest,
        (auth, who): (&Auth, &AuthInfo),
        hub: &Hub,
    ) -> Result<(WatchSpec, i64), Cow<'static, str>> {
        if request.start_revision < 0 {
            return Err("etcdserver: mvcc: required revision has been compacted".into());
        }
        let key = match &request.key[..] {
            [] => &[0],
            key => key,
        };
        may_read(auth, who, key, &request.range_end).map_err(rejection)?;
        let interest =
            interest(&request.key, &request.range_end).ok_or("mvcc: watcher range is empty")?;
        if self.watches.len() >= limits::WATCHES_PER_STREAM_MAX || !hub.has_room_for(&interest) {
            return Err("etcdserver: too many requests".into());
        }
        let id = match request.watch_id {
            0 => self.free_id(),
            id if self.watches.contains_key(&id) => {
                return Err("mvcc: duplicate watch ID provided on the WatchStream".into());
            }
            id => id,
        };
        let has = |filter| request.filters.contains(&i32::from(filter));
        let spec = WatchSpec {
            interest,
            filter: Filter {
                no_put: has(FilterType::Noput),
                no_delete: has(FilterType::Nodelete),
            },
            notify: request.progress_notify,
            prev_kv: request.prev_kv,
            fragment: request.fragment,
        };
        Ok((spec, id))
    }

    fn free_id(&mut self) -> i64 {
        while self.watches.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        self.next_id - 1
    }

    fn cancel(&mut self, id: i64) {
        self.end(id, String::new());
    }

    /// Cancels the watches that their users may not have any more.
    fn check_rights(&mut self, auth: &Auth) {
        let mut ended = Vec::new();
        for (id, watch) in &self.watches {
            match watch.check_rights(auth) {
                Ok(()) => {}
                Err(ApiError::UserEmpty) => self.is_anonymous = true,
                Err(error) => ended.push((*id, rejection(error))),
            }
        }
        for (id, reason) in ended {
            self.end(id, reason.into_owned());
        }
    }

    fn end(&mut self, id: i64, reason: String) {
        let Some(watch) = self.watches.remove(&id) else {
            return;
        };
        if let Some(slot) = watch.slot {
            self.shared.hub.lock().leave(slot);
        }
        // A search for each would take quadratic time.
        if self.lags.len() > 2 * self.watches.len() {
            let mut lags = std::mem::take(&mut self.lags);
            lags.retain(|lag| self.watch(lag.watch).is_some());
            self.lags = lags;
        }
        let revision = self.shared.views.load().revision().get();
        let canceled = WatchResponse {
            canceled: true,
            cancel_reason: reason,
            ..self.head(revision, id)
        };
        self.answer(&canceled);
    }

    /// The watch that an item refers to, unless it was cancelled.
    fn watch(&self, watch: WatchRef) -> Option<&Watch> {
        let found = self.watches.get(&watch.id).map(Box::as_ref);
        found.filter(|found| found.epoch == watch.epoch)
    }

    /// Whether a watch lags. Then the first of `lags` is one.
    fn has_lag(&mut self) -> bool {
        while let Some(lag) = self.lags.front()
            && self.watch(lag.watch).is_none()
        {
            self.lags.pop_front();
        }
        !self.lags.is_empty()
    }

    #[cfg(test)]
    pub(super) fn queued_lags(&self) -> usize {
        self.lags.len()
    }

    /// Calls `change` with the slot of each watch. Routing needs the same lock, so the lock is
    /// released between steps, and changes may be routed in between.
    fn each_in_hub(&self, change: impl Fn(&mut Hub, u32)) {
        let mut hub = self.shared.hub.lock();
        let slots = self.watches.values().filter_map(|watch| watch.slot);
        for (slot, done) in slots.zip(1..) {
            change(&mut hub, slot);
            if done % WATCH_STEP_WATCHERS == 0 {
                MutexGuard::bump(&mut hub);
            }
        }
    }

    fn send_item(
        &mut self,
        item: &Item,
        mode: ReadMode,
        out: &mut Vec<Parted>,
    ) -> Result<(), ReadError> {
        match *item {
            Item::Changes {
                watch,
                ref places,
                ref source,
            } => return self.send_changes(watch, places, (source, mode), out),
            Item::Behind { watch, revision } => {
                if self.watch(watch).is_some() {
                    self.lags.push_back(Lag {
                        watch,
                        cursor: revision,
                    });
                }
            }
            Item::Progress { watch, revision } => {
                // A lagging watch may have been added since the item was queued.
                let holds = match watch {
                    Some(watch) => self.watch(watch).is_some(),
                    None => !self.has_lag() || planted(Incident::ProgressAhead),
                };
                if holds {
                    let id = watch.map_or(NO_WATCH, |watch| watch.id);
                    out.push(encode::response(&self.head(revision, id)).into());
                }
            }
            Item::RightsChanged => self.check_rights(&self.shared.views.load().cluster.auth),
            Item::NotifyDue => self.each_in_hub(Hub::notify),
        }
        Ok(())
    }

    fn send_changes(
        &mut self,
        watch: WatchRef,
        places: &Places,
        (source, mode): (&Arc<Source>, ReadMode),
        out: &mut Vec<Parted>,
    ) -> Result<(), ReadError> {
        let found = self.watches.get(&watch.id).map(Box::as_ref);
        let Some(Watch { spec, .. }) = found.filter(|found| found.epoch == watch.epoch) else {
            return Ok(());
        };
        let (events, filled) =
            self.memo
                .read(places, (spec, self.response_bytes), (source, mode))?;
        let events = Arc::clone(events);
        let sent = match filled {
            Filled::All => places.revisions().1,
            Filled::Until(last) => last,
            Filled::Long(first) => first.main,
        };
        let head = self.head(sent, watch.id);
        match filled {
            Filled::Long(first) => {
                self.long = self.measure(&head, (spec, first), (source.view(), mode))?
            }
            _ => send(&self.shared, &head, events.all(), spec.fragment, out),
        }
        if let Some(places) = places.after(sent) {
            let source = Arc::clone(source);
            self.inbox.put_back(Item::Changes {
                watch,
                places,
                source,
            });
        }
        Ok(())
    }

    /// Prepares the responses for a long revision, and counts its events as sent.
    #[cold]
    fn measure(
        &self,
        head: &WatchResponse,
        (spec, first): (&WatchSpec, Rev),
        source: (Arc<View>, ReadMode),
    ) -> Result<Option<Box<LongResponses>>, ReadError> {
        let cut_at = spec
            .fragment
            .then_some(self.shared.options.response_bytes_max);
        let long = LongResponses::measure((head, cut_at), (spec, first), source)?;
        self.shared
            .events
            .fetch_add(long.count(), Ordering::Relaxed);
        Ok(Some(Box::new(long)))
    }

    fn catch_up(
        &mut self,
        mut lag: Lag,
        mode: ReadMode,
        out: &mut Vec<Parted>,
    ) -> Result<(), ReadError> {
        let Some(slot) = self.watch(lag.watch).and_then(|watch| watch.slot) else {
            return Ok(());
        };
        let view = self.shared.views.load();
        // This view may be newer than the last change of rights that was taken from the inbox.
        let auth = &view.cluster.auth;
        if self.watches[&lag.watch.id].check_rights(auth).is_err() {
            self.check_rights(auth);
            return Ok(());
        }
        let keys = view.keys(Authorized::internal());
        let spec = &self.watches[&lag.watch.id].spec;
        let (revision, from) = (view.revision().get(), (lag.cursor, self.response_bytes));
        let head = self.head(revision, lag.watch.id);
        let next = match lag::read(spec, from, (keys, mode), &self.shared.steps)? {
            CatchUp::Compacted(at) => {
                self.end_compacted(lag.watch.id, at);
                return Ok(());
            }
            CatchUp::Long(first) => {
                self.long = self.measure(&head, (spec, first), (Arc::clone(keys), mode))?;
                first.main + 1
            }
            CatchUp::Step(step) => {
                let events = step.events.since(lag.cursor);
                if !events.is_empty() {
                    send(&self.shared, &head, events, spec.fragment, out);
                }
                step.revisions.end
            }
        };
        lag.cursor = lag.cursor.max(next);
        let at_head = next > revision;
        if !(at_head && self.rejoin(slot, lag.cursor)) {
            self.lags.push_back(lag);
        }
        Ok(())
    }

    fn rejoin(&self, slot: u32, cursor: i64) -> bool {
        let mut hub = self.shared.hub.lock();
        let view = self.shared.views.load();
        hub.rejoin(slot, cursor, view.keys(Authorized::internal()))
    }

    fn end_compacted(&mut self, id: i64, compact_revision: i64) {
        let watch = self.watches.get_mut(&id).expect("looked up above");
        let slot = watch.slot.take().expect("it was not ended before");
        self.shared.hub.lock().leave(slot);
        let canceled = WatchResponse {
            canceled: true,
            compact_revision,
            ..self.head(0, id)
        };
        self.answer(&canceled);
    }
}

impl Drop for WatchSession {
    fn drop(&mut self) {
        self.each_in_hub(Hub::leave);
        self.shared.hub.lock().remove_session(self.number);
    }
}

/// The byte budget of one call of [`WatchSession::pull`].
struct Budget {
    left: usize,
    /// Number of messages that are subtracted already.
    seen: usize,
}

impl Budget {
    fn is_left(&mut self, out: &[Parted]) -> bool {
        for message in &out[self.seen..] {
            self.left = self.left.saturating_sub(message.len_bytes());
        }
        self.seen = out.len();
        self.left > 0
    }
}

fn send(
    shared: &Shared,
    head: &WatchResponse,
    events: Suffix<'_>,
    fragment: bool,
    out: &mut Vec<Parted>,
) {
    let count = events.len() as u64;
    shared.events.fetch_add(count, Ordering::Relaxed);
    let cut_at = fragment.then_some(shared.options.response_bytes_max);
    encode::push_responses(head, events, cut_at, out);
}

/// Checks the right to read the keys of a watch.
fn may_read(auth: &Auth, who: &AuthInfo, key: &[u8], range_end: &[u8]) -> Result<(), ApiError> {
    let requester = who.requester(auth)?;
    auth.check(requester, Access::Read, key, range_end)
        .map(|_| ())
}

/// The reason that a client gets. As in etcd it is the text of a whole status.
fn rejection(error: ApiError) -> Cow<'static, str> {
    let (code, text) = (error.code(), error.text());
    format!("rpc error: code = {code:?} desc = {text}").into()
}

/// The key or range of a request, by etcd's rules; `None` if the range is empty.
fn interest(key: &Bytes, range_end: &Bytes) -> Option<Interest> {
    // Copied, since a slice would keep the whole request in memory.
    let key = match &key[..] {
        [] => Bytes::from_static(&[0]),
        key => Bytes::copy_from_slice(key),
    };
    match &range_end[..] {
        [] => Some(Interest::Key(key)),
        [0] => Some(Interest::Range(key, None)),
        end => (&key[..] < end).then(|| Interest::Range(key, Some(Bytes::copy_from_slice(end)))),
    }
}
