//! Recent events of one watched range, shared by its watchers.
//!
//! A state machine without I/O. Events are in segments: runs of revisions without a gap, each fed by
//! one watch on the cluster. Usually there is one segment, which grows with the newest events. A
//! watcher that starts at an older revision, or was too slow, begins another one at that revision.
//! It is read from the cluster until it reaches the next segment, and is shared by all watchers that
//! begin in it.
//!
//! Invariants:
//! - A segment has every event of the range from its first revision up to its next one.
//! - A [`Follower`] reads each of these events once, in order, wherever they are.
//! - A follower that has read everything is registered as waiting, and is notified once.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tenet_base::limits;
use tenet_proto::etcdserverpb::ResponseHeader;
use tenet_proto::mvccpb::{Event, KeyValue};

use super::inbox::{End, Inbox, Notice};

/// A segment of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SegmentId(u64);

/// The position of a watcher in a history.
#[derive(Debug)]
pub(super) struct Follower {
    key: u64,
    /// The first revision whose events it has not read.
    pub(super) next: i64,
    segment: Option<SegmentId>,
}

/// How to notify a follower.
#[derive(Clone, Debug)]
pub(super) struct Subscription {
    pub(super) inbox: Arc<Inbox>,
    /// The id of the watch on its stream.
    pub(super) watch: i64,
    /// Whether it is notified of progress without events.
    pub(super) wants_progress: bool,
    /// Whether it is to be asked for now.
    pub(super) asks_progress: bool,
}

/// The result of [`History::read`].
#[derive(Debug, PartialEq)]
pub(super) enum Read {
    /// The next events, whole revisions. There may be more.
    Events(ResponseHeader, Vec<Event>),
    /// Everything was read. The follower is notified of what comes next.
    Waiting,
    /// The events have to be read from the cluster, into this new segment.
    Missing(SegmentId),
}

/// What the task that feeds a segment has to do besides that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Task {
    /// Stop, since nobody reads the segment, or it has reached another one.
    Stop,
    /// Ask the cluster for progress.
    AskProgress,
}

/// See the module.
#[derive(Debug, Default)]
pub(super) struct History {
    segments: BTreeMap<SegmentId, Segment>,
    last_segment: u64,
    last_follower: u64,
    pub(super) followers: usize,
}

#[derive(Debug)]
struct Segment {
    first: i64,
    next: i64,
    events: VecDeque<(i64, Event)>,
    len_bytes: usize,
    header: ResponseHeader,
    /// Whether it is still fed.
    grows: bool,
    /// Followers that read from here.
    attached: usize,
    waiting: BTreeMap<u64, Subscription>,
    asks_progress: bool,
}

impl History {
    /// Adds a follower that reads from revision `next` on.
    pub(super) fn follow(&mut self, next: i64) -> Follower {
        self.followers += 1;
        self.last_follower += 1;
        Follower {
            key: self.last_follower,
            next,
            segment: None,
        }
    }

    /// Removes a follower.
    pub(super) fn leave(&mut self, mut follower: Follower) {
        self.followers -= 1;
        self.detach(&mut follower);
    }

    /// Reads the next events of a follower: at most about `bytes_max`, but at least one revision.
    pub(super) fn read(
        &mut self,
        follower: &mut Follower,
        bytes_max: usize,
        subscription: impl FnOnce() -> Subscription,
    ) -> Read {
        let Some(id) = self.attach(follower) else {
            return self.begin(follower, subscription());
        };
        let segment = self.segments.get_mut(&id).expect("just attached");
        if follower.next >= segment.next {
            let subscription = subscription();
            segment.asks_progress |= subscription.asks_progress;
            segment.waiting.insert(follower.key, subscription);
            if segment.waiting.len() == segment.attached {
                segment.evict(limits::PROXY_EVENTS_KEPT_BYTES);
            }
            return Read::Waiting;
        }
        let events = segment.read(&mut follower.next, bytes_max);
        if events.is_empty() {
            // The segment has only progress after this revision.
            return self.read(follower, bytes_max, subscription);
        }
        let header = ResponseHeader {
            revision: follower.next - 1,
            ..segment.header
        };
        Read::Events(header, events)
    }

    /// Finds the segment in which a follower continues.
    fn attach(&mut self, follower: &mut Follower) -> Option<SegmentId> {
        if let Some(id) = follower.segment {
            if self
                .segments
                .get(&id)
                .is_some_and(|it| it.has(follower.next))
            {
                return Some(id);
            }
            self.detach(follower);
        }
        let found = self.segments.iter_mut();
        let found = found.filter(|(_, segment)| segment.has(follower.next));
        let (id, segment) = found.max_by_key(|(_, segment)| segment.first)?;
        segment.attached += 1;
        follower.segment = Some(*id);
        Some(*id)
    }

    fn detach(&mut self, follower: &mut Follower) {
        let Some(id) = follower.segment.take() else {
            return;
        };
        let Some(segment) = self.segments.get_mut(&id) else {
            return;
        };
        segment.attached -= 1;
        segment.waiting.remove(&follower.key);
        if segment.attached == 0 {
            self.segments.remove(&id);
        }
    }

    /// Begins a segment with this follower.
    fn begin(&mut self, follower: &mut Follower, subscription: Subscription) -> Read {
        self.last_segment += 1;
        let id = SegmentId(self.last_segment);
        follower.segment = Some(id);
        // Without events in between, only progress tells that it has reached the next segment.
        let mut others = self.segments.values();
        let is_behind = others.any(|it| it.first > follower.next && it.grows);
        let segment = Segment {
            first: follower.next,
            next: follower.next,
            events: VecDeque::new(),
            len_bytes: 0,
            header: ResponseHeader::default(),
            grows: true,
            attached: 1,
            asks_progress: subscription.asks_progress || is_behind,
            waiting: BTreeMap::from([(follower.key, subscription)]),
        };
        self.segments.insert(id, segment);
        Read::Missing(id)
    }

    /// Adds the next events of a segment: whole revisions, in order.
    pub(super) fn push(&mut self, id: SegmentId, header: ResponseHeader, events: Vec<Event>) {
        let Some(segment) = self.segments.get_mut(&id) else {
            return;
        };
        let from = segment.next;
        for event in events {
            let revision = event.kv.as_ref().map_or(0, |kv| kv.mod_revision);
            // The client repeats no event. If a server did, its watchers would still get each once.
            if revision < from {
                continue;
            }
            segment.next = revision + 1;
            segment.len_bytes += len_bytes(&event);
            segment.events.push_back((revision, event));
        }
        segment.header = header;
        for waiting in std::mem::take(&mut segment.waiting).into_values() {
            waiting.inbox.push(waiting.watch, Notice::News);
        }
    }

    /// Notes that a segment has all events up to and including `revision`.
    pub(super) fn progress(&mut self, id: SegmentId, header: ResponseHeader) {
        let Some(segment) = self.segments.get_mut(&id) else {
            return;
        };
        segment.next = segment.next.max(header.revision + 1);
        segment.header = header;
        let notified = segment.waiting.extract_if(.., |_, it| it.wants_progress);
        for (_, waiting) in notified {
            let notice = Notice::Progress(header);
            waiting.inbox.push(waiting.watch, notice);
        }
    }

    /// The next task of what feeds a segment.
    pub(super) fn task(&mut self, id: SegmentId) -> Option<Task> {
        if self.is_complete(id) {
            return Some(Task::Stop);
        }
        let segment = self.segments.get_mut(&id)?;
        std::mem::take(&mut segment.asks_progress).then_some(Task::AskProgress)
    }

    /// Whether a segment needs no more events: nobody reads it, or it has reached another one.
    pub(super) fn is_complete(&mut self, id: SegmentId) -> bool {
        let Some(segment) = self.segments.get(&id) else {
            return true;
        };
        let (first, next) = (segment.first, segment.next);
        let mut others = self.segments.iter();
        // Of two that begin at the same revision, the newer one goes on.
        let reached = others
            .any(|(other, it)| it.grows && it.first <= next && (it.first, *other) > (first, id));
        if reached {
            self.stop(id);
        }
        reached
    }

    /// Ends the growth of a segment. Waiting followers continue in another one.
    fn stop(&mut self, id: SegmentId) {
        if let Some(segment) = self.segments.get_mut(&id) {
            segment.grows = false;
            for waiting in std::mem::take(&mut segment.waiting).into_values() {
                waiting.inbox.push(waiting.watch, Notice::News);
            }
        }
    }

    /// Removes a segment whose watch has ended. Followers that have read all of it get the reason;
    /// the others read the rest again from the cluster, or learn there that it is gone.
    pub(super) fn end(&mut self, id: SegmentId, end: &End) {
        for waiting in self
            .segments
            .remove(&id)
            .into_iter()
            .flat_map(|it| it.waiting)
        {
            let waiting = waiting.1;
            waiting
                .inbox
                .push(waiting.watch, Notice::Ended(end.clone()));
        }
    }

    /// Whether a segment has all events up to and including `revision`.
    pub(super) fn has_all(&self, id: SegmentId, revision: i64) -> bool {
        let segment = self.segments.get(&id);
        segment.is_some_and(|it| revision < it.next)
    }

    /// Whether a segment holds more than it may for followers that have not read it.
    pub(super) fn is_full(&self, id: SegmentId) -> bool {
        let segment = self.segments.get(&id);
        segment.is_some_and(|it| it.len_bytes > limits::PROXY_EVENTS_BYTES_MAX)
    }

    /// Drops the older half of a full segment.
    pub(super) fn drop_oldest(&mut self, id: SegmentId) {
        if let Some(segment) = self.segments.get_mut(&id) {
            segment.evict(limits::PROXY_EVENTS_BYTES_MAX / 2);
        }
    }

    /// The number of watches on the cluster.
    pub(super) fn growing(&self) -> usize {
        self.segments.values().filter(|it| it.grows).count()
    }
}

impl Segment {
    /// Whether a follower at this revision can continue here.
    fn has(&self, revision: i64) -> bool {
        self.first <= revision && (revision < self.next || self.grows)
    }

    fn read(&self, next: &mut i64, bytes_max: usize) -> Vec<Event> {
        let start = self
            .events
            .partition_point(|(revision, _)| *revision < *next);
        let (mut found, mut len) = (Vec::new(), 0);
        for (revision, event) in self.events.range(start..) {
            if len >= bytes_max && *revision >= *next {
                return found;
            }
            len += len_bytes(event);
            found.push(event.clone());
            *next = revision + 1;
        }
        *next = self.next;
        found
    }

    /// Drops the oldest revisions until at most `bytes_max` are left.
    fn evict(&mut self, bytes_max: usize) {
        while self.len_bytes > bytes_max
            && let Some((revision, event)) = self.events.pop_front()
        {
            self.len_bytes -= len_bytes(&event);
            self.first = revision + 1;
        }
        // A revision is kept as a whole or not at all.
        while let Some((revision, event)) = self.events.front()
            && *revision < self.first
        {
            self.len_bytes -= len_bytes(event);
            self.events.pop_front();
        }
    }
}

fn len_bytes(event: &Event) -> usize {
    let len = |kv: &KeyValue| size_of::<KeyValue>() + kv.key.len() + kv.value.len();
    event.kv.iter().chain(&event.prev_kv).map(len).sum()
}

#[cfg(test)]
#[path = "history_tests.rs"]
mod tests;
