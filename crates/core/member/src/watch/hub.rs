//! The registry of watchers, which routes each published change to the matching ones.
//!
//! Lagging watchers are not in the index, so a client that does not read soon costs a change nothing.

use super::inbox::{Inbox, Item, Routed, Tail, WatchRef};
use super::places::Changes;
use super::shared::WatchCounts;
use super::source::{LastSource, Source};
use super::unrouted::News;
use crate::slab::Slab;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::Peekable;
use std::sync::Arc;
use std::task::Waker;
use tenet_base::incidents::{Incident, planted};
use tenet_base::limits::{WATCHED_KEY_BYTES_MAX, WATCHES_MAX};
use tenet_base::sizes::WATCH_RUN_BYTES_MAX;
use tenet_base::world::SplitMix64;
use tenet_base::{Revision, Rng as _};
use tenet_mvcc::{Event, EventHead, Interest, InterestIndex, View};
use tenet_store::ReadMode;

/// Watchers of a stream that get their changes under one lock of its inbox, for which the stream may wait.
pub(crate) const WATCH_ROUTED_PER_LOCK_MAX: usize = 64;
/// Revisions that a watch may still miss when it rejoins the live watches.
const WATCH_GAP_REVISIONS_MAX: i64 = 128;

/// Visits of watchers and of their groups after which one pass of routing is overloaded. Writes may be waiting
/// for it, so crowds of watchers then read the further changes from the history themselves.
pub(super) const ROUTED_VISITS_MAX: u64 = 2_000_000;
/// Watchers of one key that are such a crowd.
const CROWD_WATCHERS_MIN: usize = 64;
/// Bytes of changes that a watcher may still miss when it rejoins. They are read under the lock.
const GAP_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Bytes of its key and its range end that a watch may always have,
const KEY_BYTES_FREE: usize = 512;

/// The registration of a watch in the hub.
#[derive(Debug)]
pub(super) struct Watcher {
    pub(super) watch: WatchRef,
    pub(super) session: u32,
    pub(super) interest: Interest,
    slot: u32,
    /// Its position among the watchers with this interest, while it is in the index.
    position: Option<u32>,
    pub(super) filter: Filter,
    /// Whether it gets periodic progress notifications.
    pub(super) notify: bool,
    /// Changes before this revision are not wanted, or were sent.
    pub(super) min_revision: i64,
    /// The requested start revision, or 0. As in etcd, there are no progress responses before the
    /// store has reached it.
    pub(super) start_revision: i64,
    /// It reads the history, and no changes are routed to it.
    pub(super) lagging: bool,
    /// Nothing was routed to it since the last progress notification.
    pub(super) quiet: bool,
    /// What it wants of the transaction that is being routed.
    part: Option<Part>,
    tail: Option<Tail>,
}

impl Watcher {
    pub(super) fn new(session: u32, watch: WatchRef, of: &WatchSpec) -> Self {
        Watcher {
            watch,
            session,
            interest: of.interest.clone(),
            slot: 0,
            position: None,
            filter: of.filter,
            notify: of.notify,
            min_revision: 0,
            start_revision: 0,
            lagging: false,
            quiet: true,
            part: None,
            tail: None,
        }
    }

    /// Whether all its events up to `routed` are in its inbox or were sent.
    fn is_current(&self, routed: i64) -> bool {
        !self.lagging && self.min_revision <= routed + 1 && self.start_revision <= routed
    }

    /// Whether it wants a change like `event` at a revision.
    fn wants(&self, event: EventHead<'_>, revision: i64) -> bool {
        !self.lagging && revision >= self.min_revision && self.filter.passes(event)
    }
}

/// Changes that a watcher wants.
#[derive(Clone, Copy, Debug)]
struct Part {
    changes: Changes,
    /// The size of their records.
    bytes: usize,
}

/// The parameters of a watch, except for its start revision.
#[derive(Clone, Debug)]
pub(super) struct WatchSpec {
    pub(super) interest: Interest,
    pub(super) filter: Filter,
    pub(super) notify: bool,
    pub(super) prev_kv: bool,
    pub(super) fragment: bool,
}

impl WatchSpec {
    pub(super) fn wants(&self, event: &Event) -> bool {
        self.interest.covers(&event.key) && self.filter.passes(event.head())
    }

    /// Whether both get the same events, with the same content.
    pub(super) fn has_same_events(&self, other: &WatchSpec) -> bool {
        self.interest == other.interest
            && self.filter == other.filter
            && self.prev_kv == other.prev_kv
    }
}

/// The kinds of changes that are filtered out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Filter {
    pub(super) no_put: bool,
    pub(super) no_delete: bool,
}

impl Filter {
    pub(super) fn passes(self, event: EventHead<'_>) -> bool {
        !(if event.is_delete {
            self.no_delete
        } else {
            self.no_put
        })
    }
}

#[derive(Debug)]
pub(super) struct Session {
    inbox: Arc<Inbox>,
    watches: usize,
    /// Number of watches with `notify`.
    notify: usize,
    /// When the next progress notifications are due.
    notify_due_ms: u64,
    /// When its inbox may first count as unread. Looking into each at every tick would keep the applier busy.
    unread_due_ms: u64,
    /// The slots of its watchers that are not current, and of some that are.
    doubtful: BTreeSet<u32>,
}

/// The watchers and sessions of a member.
#[derive(Debug)]
pub(super) struct Hub {
    /// All changes up to this revision have been routed.
    pub(super) routed: i64,
    source: LastSource,
    index: InterestIndex<u32>,
    watchers: Slab<Watcher>,
    sessions: Slab<Session>,
    lagging: u64,
    next_epoch: u64,
    now_ms: u64,
    rng: SplitMix64,
    /// Watchers that want changes of the revision that is being routed.
    touched: Vec<u32>,
    /// The places that were made for the news that are being routed.
    places: u64,
    /// The watchers and groups that were visited for them.
    pub(super) visits: u64,
    /// Watchers that have begun to lag, and are still in the index.
    fallen: Vec<u32>,
    /// What counts for [`WATCHED_KEY_BYTES_MAX`].
    key_bytes: usize,
}

impl Hub {
    pub(super) fn new(routed: i64, seed: u64) -> Self {
        Hub {
            routed,
            source: LastSource::default(),
            index: InterestIndex::default(),
            watchers: Slab::default(),
            sessions: Slab::default(),
            lagging: 0,
            next_epoch: 0,
            now_ms: 0,
            rng: SplitMix64::new(seed),
            touched: Vec::new(),
            places: 0,
            visits: 0,
            fallen: Vec::new(),
            key_bytes: 0,
        }
    }

    pub(super) fn add_session(&mut self, inbox: Arc<Inbox>) -> u32 {
        self.sessions.insert(Session {
            inbox,
            watches: 0,
            notify: 0,
            notify_due_ms: 0,
            unread_due_ms: 0,
            doubtful: BTreeSet::new(),
        })
    }

    pub(super) fn remove_session(&mut self, number: u32) {
        let left = self.sessions.remove(number).watches;
        assert!(
            left == 0,
            "a session was closed with {left} watches in the hub"
        );
    }

    /// The metrics, with so many events that were sent.
    pub(super) fn counts(&self, events: u64) -> WatchCounts {
        WatchCounts {
            sessions: self.sessions.len() as u64,
            watches: self.watchers.len() as u64,
            lagging: self.lagging,
            waiting: self.sessions.iter().map(|s| s.inbox.waiting()).sum(),
            events,
        }
    }

    /// The first key of each watch.
    pub(super) fn watched_keys(&self) -> Vec<Bytes> {
        let first = |watcher: &Watcher| match &watcher.interest {
            Interest::Key(key) | Interest::Range(key, _) => key.clone(),
        };
        self.watchers.iter().map(first).collect()
    }

    /// Tells the watchers that it concerns. Returns the number of places that this has made for them.
    pub(super) fn announce(&mut self, news: &News, wakes: &mut Vec<Waker>) -> u64 {
        (self.places, self.visits) = (0, 0);
        match news {
            News::Changes(view) => self.route(view, wakes),
            News::Jump(revision) => self.jump(*revision, wakes),
            News::RightsChanged => self.rights_changed(wakes),
        }
        self.places
    }

    fn rights_changed(&self, wakes: &mut Vec<Waker>) {
        for session in self.sessions.iter() {
            session.inbox.push(Item::RightsChanged, self.now_ms, wakes);
        }
    }

    /// A number that no watch has had before.
    pub(super) fn new_epoch(&mut self) -> u64 {
        self.next_epoch += 1;
        self.next_epoch
    }

    /// Whether another watcher and its keys fit.
    pub(super) fn has_room_for(&self, interest: &Interest) -> bool {
        self.watchers.len() < WATCHES_MAX
            && self.key_bytes + counted_bytes(interest) <= WATCHED_KEY_BYTES_MAX
    }

    /// Registers a watcher for changes from revision `from` on. It lags if some of them are routed
    /// already. Returns its slot.
    pub(super) fn join(&mut self, mut watcher: Watcher, from: i64, interval_ms: u64) -> u32 {
        watcher.min_revision = from;
        watcher.lagging = from <= self.routed;
        self.lagging += u64::from(watcher.lagging);
        let session = self.sessions.get_mut(watcher.session);
        session.watches += 1;
        if watcher.notify {
            if session.notify == 0 {
                session.notify_due_ms = self.now_ms + spread(&mut self.rng, interval_ms);
            }
            session.notify += 1;
        }
        self.key_bytes += counted_bytes(&watcher.interest);
        let (lagging, is_current) = (watcher.lagging, watcher.is_current(self.routed));
        let slot = self.watchers.insert(watcher);
        self.watchers.get_mut(slot).slot = slot;
        if !is_current {
            session.doubtful.insert(slot);
        }
        if !lagging {
            self.add_to_index(slot);
        }
        slot
    }

    pub(super) fn leave(&mut self, slot: u32) {
        self.remove_from_index(slot);
        let watcher = self.watchers.remove(slot);
        self.lagging -= u64::from(watcher.lagging);
        self.key_bytes -= counted_bytes(&watcher.interest);
        let session = self.sessions.get_mut(watcher.session);
        session.watches -= 1;
        session.notify -= usize::from(watcher.notify);
        session.doubtful.remove(&slot);
    }

    fn add_to_index(&mut self, slot: u32) {
        let watcher = self.watchers.get_mut(slot);
        watcher.position = Some(self.index.push(&watcher.interest, slot) as u32);
    }

    fn remove_from_index(&mut self, slot: u32) {
        let watcher = self.watchers.get_mut(slot);
        if let Some(position) = watcher.position.take()
            && let Some(moved) = self
                .index
                .swap_remove(&watcher.interest, slot, position as usize)
        {
            self.watchers.get_mut(moved).position = Some(position);
        }
    }

    /// Makes a watcher read the history from `revision` on. [`Hub::remove_fallen`] has to follow.
    fn fall_behind(&mut self, slot: u32, revision: i64, wakes: &mut Vec<Waker>) {
        let watcher = self.watchers.get_mut(slot);
        if !std::mem::replace(&mut watcher.lagging, true) {
            self.fallen.push(slot);
        }
        watcher.part = None;
        let (watch, inbox) = (watcher.watch, &self.sessions.get(watcher.session).inbox);
        inbox.push(Item::Behind { watch, revision }, self.now_ms, wakes);
    }

    fn remove_fallen(&mut self) {
        for slot in std::mem::take(&mut self.fallen) {
            self.remove_from_index(slot);
            self.lagging += 1;
            let session = self.watchers.get(slot).session;
            self.sessions.get_mut(session).doubtful.insert(slot);
        }
    }

    /// Ends the lag of a watcher that has all events before `cursor`, if it is close enough.
    /// Returns whether changes are routed to it from now on; if not, it has to read further.
    pub(super) fn rejoin(&mut self, slot: u32, cursor: i64, view: &Arc<View>) -> bool {
        let behind = self.routed + 1 - cursor;
        let readable = view.compact_revision().is_none_or(|at| at.0 <= cursor);
        if behind > WATCH_GAP_REVISIONS_MAX || (behind > 0 && !readable) {
            return false;
        }
        let missing = if behind > 0 {
            self.missing(cursor, view)
        } else {
            Some(Vec::new())
        };
        // If the missing changes cannot be read, the watcher keeps lagging and fails at its next
        // read.
        let Some(missing) = missing else {
            return false;
        };
        self.lagging -= 1;
        let watcher = self.watchers.get_mut(slot);
        watcher.lagging = false;
        watcher.min_revision = cursor;
        self.add_to_index(slot);
        self.route_missing(slot, &missing, &Source::new(view, cursor));
        self.remove_fallen();
        true
    }

    /// The routed changes from revision `from` on; `None` if they cannot be read, or are too many.
    fn missing(&self, from: i64, view: &View) -> Option<Vec<Event>> {
        let (routed, mut bytes) = (self.routed, 0);
        let within = |event: &Event| event.revision.0 <= routed;
        let mut fitting = |event: Event| {
            bytes += size_of::<Event>() + event.record.len();
            (bytes <= GAP_BYTES_MAX).then_some(event)
        };
        view.events(Revision(from), ReadMode::Blocking)
            .take_while(|event| event.as_ref().map_or(true, within))
            .map(|event| fitting(event.ok()?))
            .collect()
    }

    /// Routes the missing changes to one watcher.
    fn route_missing(&mut self, slot: u32, missing: &[Event], source: &Arc<Source>) {
        // No wake-up is needed: the session of the watcher is the caller.
        let mut wakes = Vec::new();
        let mut revision = 0;
        for event in missing {
            if event.revision.0 != revision {
                self.flush(source, &mut wakes);
                revision = event.revision.0;
            }
            if self.watchers.get(slot).interest.covers(&event.key) {
                touch(&mut self.watchers, &mut self.touched, slot, event.head());
            }
        }
        self.flush(source, &mut wakes);
    }

    fn route(&mut self, view: &Arc<View>, wakes: &mut Vec<Waker>) {
        if self.watchers.len() > 0 {
            let source = &self.source.advance(view, self.routed + 1);
            let mut events = view
                .event_heads(Revision(self.routed + 1))
                .map(|event| event.expect("the newest changes are in memory"))
                .peekable();
            while events.peek().is_some() {
                // Taken out, so that what was found in it can be kept while watchers change.
                let index = std::mem::take(&mut self.index);
                if self.visits > ROUTED_VISITS_MAX {
                    self.route_overloaded(&index, &mut events, source, wakes);
                } else {
                    self.route_changes(&index, &mut events, source, wakes);
                }
                self.index = index;
                self.remove_fallen();
            }
        }
        self.routed = self.routed.max(view.revision().0);
    }

    /// Routes the next change, or makes its watchers lag if they are a crowd.
    fn route_overloaded<'a>(
        &mut self,
        index: &InterestIndex<u32>,
        events: &mut Peekable<impl Iterator<Item = EventHead<'a>>>,
        source: &Arc<Source>,
        wakes: &mut Vec<Waker>,
    ) {
        let Some((event, is_last)) = next_change(events) else {
            return;
        };
        let mut slots = Vec::new();
        index.each(event.key, |slot| slots.push(slot));
        self.visits += slots.len() as u64;
        for &slot in &slots {
            if slots.len() < CROWD_WATCHERS_MIN {
                touch(&mut self.watchers, &mut self.touched, slot, event);
            } else {
                let revision = self.watchers.get(slot).min_revision.max(event.revision.0);
                self.fall_behind(slot, revision, wakes);
            }
        }
        if is_last {
            self.flush(source, wakes);
        }
    }

    /// Routes changes until there are no more, or the pass is overloaded.
    fn route_changes<'a>(
        &mut self,
        index: &InterestIndex<u32>,
        events: &mut Peekable<impl Iterator<Item = EventHead<'a>>>,
        source: &Arc<Source>,
        wakes: &mut Vec<Waker>,
    ) {
        let mut run: Option<Run<'_>> = None;
        // The watchers of each interest in the change, and in the one before.
        let (mut groups, mut before) = (Vec::new(), Vec::new());
        while self.visits <= ROUTED_VISITS_MAX
            && let Some((event, is_last)) = next_change(events)
        {
            if event.sub > 0 || !is_last {
                self.route_run(run.take(), &groups, source, wakes);
                let (watchers, touched) = (&mut self.watchers, &mut self.touched);
                index.each(event.key, |slot| {
                    self.visits += 1;
                    touch(watchers, touched, slot, event);
                });
                if is_last {
                    self.flush(source, wakes);
                }
                continue;
            }
            std::mem::swap(&mut groups, &mut before);
            groups.clear();
            index.each_group(event.key, |slots| {
                self.watchers.prefetch(slots[0]);
                groups.push(slots);
            });
            self.visits += groups.len() as u64;
            let first = |slots: &&[u32]| slots[0];
            let is_same = groups.iter().map(first).eq(before.iter().map(first));
            if !(is_same && run.as_mut().is_some_and(|run| run.extend(event))) {
                self.route_run(run.take(), &before, source, wakes);
                run = (!groups.is_empty()).then(|| Run::new(event));
            }
        }
        self.route_run(run, &groups, source, wakes);
    }

    fn route_run(
        &mut self,
        run: Option<Run<'_>>,
        groups: &[&[u32]],
        source: &Arc<Source>,
        wakes: &mut Vec<Waker>,
    ) {
        let Some(Run { event, last, bytes }) = run else {
            return;
        };
        for slots in groups {
            self.deliver(slots, source, wakes, |watcher| {
                let first = event.revision.0.max(watcher.min_revision);
                let changes = Changes::Run { first, last };
                watcher
                    .wants(event, last)
                    .then_some(Part { changes, bytes })
            });
        }
    }

    fn jump(&mut self, newest: i64, wakes: &mut Vec<Waker>) {
        let routed = self.routed;
        if newest <= routed {
            return;
        }
        if planted(Incident::WatchesPassedOver) {
            self.routed = newest;
            return;
        }
        let missing = self
            .watchers
            .iter()
            .filter(|it| !it.lagging && it.min_revision <= newest);
        let missing = missing.map(|watcher| (watcher.slot, watcher.min_revision.max(routed + 1)));
        for (slot, revision) in Vec::from_iter(missing) {
            self.fall_behind(slot, revision, wakes);
        }
        self.remove_fallen();
        self.routed = newest;
    }

    /// Puts the changes of one revision into the inboxes of the touched watchers.
    fn flush(&mut self, source: &Arc<Source>, wakes: &mut Vec<Waker>) {
        let mut touched = std::mem::take(&mut self.touched);
        self.deliver(&touched, source, wakes, |watcher| watcher.part.take());
        touched.clear();
        self.touched = touched;
    }

    /// Puts the part that each of these watchers wants into its inbox.
    fn deliver(
        &mut self,
        slots: &[u32],
        source: &Arc<Source>,
        wakes: &mut Vec<Waker>,
        part_of: impl Fn(&mut Watcher) -> Option<Part>,
    ) {
        self.places += slots.len() as u64;
        self.visits += slots.len() as u64;
        for group in slots.chunks(WATCH_ROUTED_PER_LOCK_MAX) {
            group.iter().for_each(|slot| self.watchers.prefetch(*slot));
            let mut locked: Option<(u32, _, _)> = None;
            for &slot in group {
                let watcher = self.watchers.get_mut(slot);
                let Some(Part { changes, bytes }) = part_of(watcher) else {
                    continue;
                };
                locked.take_if(|(number, ..)| *number != watcher.session);
                let (_, watches, inbox) = locked.get_or_insert_with(|| {
                    let session = self.sessions.get(watcher.session);
                    (watcher.session, session.watches, session.inbox.lock())
                });
                let routed = Routed {
                    watch: watcher.watch,
                    changes,
                    source,
                    bytes,
                    tail: &mut watcher.tail,
                    routed_before: self.routed,
                };
                watcher.quiet = false;
                if !inbox.push_changes(routed, *watches, self.now_ms, wakes) {
                    watcher.lagging = true;
                    self.fallen.push(slot);
                }
            }
        }
    }

    pub(super) fn tick(&mut self, now_ms: u64, interval_ms: u64, wakes: &mut Vec<Waker>) {
        self.now_ms = now_ms;
        let mut taken = Vec::new();
        for session in self.sessions.iter_mut() {
            if session.notify > 0 && session.notify_due_ms <= now_ms {
                session.notify_due_ms = now_ms + spread(&mut self.rng, interval_ms);
                session.inbox.push(Item::NotifyDue, self.now_ms, wakes);
            }
            if session.unread_due_ms <= now_ms {
                session.unread_due_ms = session.inbox.take_unread(now_ms, &mut taken);
            }
        }
        if !taken.is_empty() {
            self.set_back(taken, wakes);
        }
    }

    /// Replaces the items of unread inboxes by one cursor per watcher.
    fn set_back(&mut self, items: Vec<Item>, wakes: &mut Vec<Waker>) {
        let mut behind = BTreeMap::new();
        for item in items {
            let (watch, revision) = match item {
                Item::Changes { watch, places, .. } => (watch, places.revisions().0),
                Item::Behind { watch, revision } => (watch, revision),
                // Progress items are dropped: the events before them are not sent yet.
                _ => continue,
            };
            behind.entry(watch.epoch).or_insert(revision);
        }
        let cursor = |watcher: &Watcher| Some((watcher.slot, *behind.get(&watcher.watch.epoch)?));
        for (slot, revision) in Vec::from_iter(self.watchers.iter().filter_map(cursor)) {
            self.fall_behind(slot, revision, wakes);
        }
        self.remove_fallen();
    }

    /// Queues a progress response after everything that was routed to a session, if it has watchers and all
    /// are up to date. Each is looked at once after it has joined or lagged, however often this is called.
    pub(super) fn progress_of_all(&mut self, number: u32) {
        let (revision, session) = (self.routed, self.sessions.get_mut(number));
        while let Some(slot) = session.doubtful.first()
            && self.watchers.get(*slot).is_current(revision)
        {
            session.doubtful.pop_first();
        }
        if session.watches > 0 && (session.doubtful.is_empty() || planted(Incident::ProgressAhead))
        {
            let progress = Item::Progress {
                watch: None,
                revision,
            };
            session.inbox.push(progress, self.now_ms, &mut Vec::new());
        }
    }

    /// Queues a progress notification after everything that was routed to a watcher, if it wants
    /// them, is up to date and got no events since the last one.
    pub(super) fn notify(&mut self, slot: u32) {
        let (routed, now_ms) = (self.routed, self.now_ms);
        let watcher = self.watchers.get_mut(slot);
        if !watcher.notify {
            return;
        }
        if watcher.quiet && watcher.is_current(routed) {
            let progress = Item::Progress {
                watch: Some(watcher.watch),
                revision: routed,
            };
            let inbox = &self.sessions.get(watcher.session).inbox;
            inbox.push(progress, now_ms, &mut Vec::new());
        }
        watcher.quiet = true;
    }
}

/// Successive revisions with one change each, of the same kind and for the same watchers. They are
/// routed at the cost of one, and sent in one response.
struct Run<'a> {
    /// The first change.
    event: EventHead<'a>,
    last: i64,
    bytes: usize,
}

impl<'a> Run<'a> {
    fn new(event: EventHead<'a>) -> Self {
        Run {
            last: event.revision.0,
            bytes: event.record_bytes,
            event,
        }
    }

    /// Adds the next revision, which has the same watchers. Returns false if it does not fit.
    fn extend(&mut self, next: EventHead<'_>) -> bool {
        let bytes = self.bytes + next.record_bytes;
        let fits = next.is_delete == self.event.is_delete && bytes <= WATCH_RUN_BYTES_MAX;
        if fits {
            (self.last, self.bytes) = (next.revision.0, bytes);
        }
        fits
    }
}

/// The next change, and whether it is the last of its revision.
#[inline]
fn next_change<'a>(
    events: &mut Peekable<impl Iterator<Item = EventHead<'a>>>,
) -> Option<(EventHead<'a>, bool)> {
    let event = events.next()?;
    let next = events.peek();
    Some((
        event,
        next.is_none_or(|next| next.revision != event.revision),
    ))
}

/// The bytes of an interest that count for [`WATCHED_KEY_BYTES_MAX`].
fn counted_bytes(interest: &Interest) -> usize {
    let bytes = match interest {
        Interest::Key(key) => key.len(),
        Interest::Range(start, end) => start.len() + end.as_ref().map_or(0, Bytes::len),
    };
    bytes.saturating_sub(KEY_BYTES_FREE)
}

/// Adds an event of the revision that is being routed to the part that a watcher wants.
fn touch(watchers: &mut Slab<Watcher>, touched: &mut Vec<u32>, slot: u32, event: EventHead<'_>) {
    let watcher = watchers.get_mut(slot);
    let revision = event.revision.0;
    if !watcher.wants(event, revision) {
        return;
    }
    let part = watcher.part.get_or_insert_with(|| {
        touched.push(slot);
        let (first, last) = (event.sub, event.sub);
        let changes = Changes::Part {
            revision,
            first,
            last,
        };
        Part { changes, bytes: 0 }
    });
    part.bytes += event.record_bytes;
    if let Changes::Part { last, .. } = &mut part.changes {
        *last = event.sub;
    }
}

/// The interval plus a random tenth at most, so that sessions are not notified all at once.
fn spread(rng: &mut SplitMix64, interval_ms: u64) -> u64 {
    interval_ms + rng.below(interval_ms / 10 + 1)
}
