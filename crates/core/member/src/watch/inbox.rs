//! The queue of a watch session, filled under the hub's lock and emptied by the session.
//!
//! In a backlog, the changes of a watch are added to its last item. So a slow client gets fewer
//! responses, and its watches fall behind together. In a full inbox, those that are routed to first
//! would keep their places while the others wait for seconds.
//! Those of one publication are also added without a backlog, if they overtake no other item.

use super::places::{Changes, Places};
use super::source::Source;
use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::mem::replace;
use std::sync::Arc;
use std::task::Waker;
use tenet_base::limits;
use tenet_base::sizes::WATCH_RUN_BYTES_MAX;

/// Responses with events that wait on a watch stream, from which on the next changes of a watch are
/// added to its last one. Up to here etcd, too, keeps the order among the watches of a stream.
pub(crate) const WATCH_BACKLOG_CHANGES_MIN: usize = 128;
/// Revisions by which a stream may be behind while changes are added to its waiting responses.
/// Further back, watches read the history in steps, which streams share.
pub(crate) const WATCH_BACKLOG_REVISIONS_MAX: i64 = 16_384;

/// Identifies a watch of a session by the client's id and a unique number, so that items of a
/// cancelled watch do not reach a new one with the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct WatchRef {
    pub(super) id: i64,
    pub(super) epoch: u64,
}

/// An item that a session turns into responses. The order of items is the order of responses.
#[derive(Debug)]
pub(super) enum Item {
    /// The watch wants changes.
    Changes {
        watch: WatchRef,
        places: Places,
        /// Keeps the changes readable after a compaction.
        source: Arc<Source>,
    },
    /// The watch starts to lag: it has all events before this revision and reads the history from
    /// it.
    Behind { watch: WatchRef, revision: i64 },
    /// The watch has all events up to this revision, or all watches of the session if there is
    /// none.
    Progress {
        watch: Option<WatchRef>,
        revision: i64,
    },
    /// The rights for the watches have to be checked again.
    RightsChanged,
    /// Progress notifications are due.
    NotifyDue,
}

impl Item {
    /// The number of revisions whose changes it stands for.
    fn revisions(&self) -> u64 {
        let Item::Changes { places, .. } = self else {
            return 0;
        };
        places.iter().map(Changes::revision_count).sum()
    }
}

/// The last changes that were queued for a watch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tail {
    /// The position of their item.
    position: u64,
    /// The revision at which it begins.
    revision: i64,
    /// The size of their records.
    bytes: usize,
}

/// Changes that a watch wants, on their way into its inbox.
#[derive(Debug)]
pub(super) struct Routed<'a> {
    pub(super) watch: WatchRef,
    pub(super) changes: Changes,
    pub(super) source: &'a Arc<Source>,
    /// The size of their records.
    pub(super) bytes: usize,
    pub(super) tail: &'a mut Option<Tail>,
    /// The last revision of the publication before.
    pub(super) routed_before: i64,
}

#[derive(Debug, Default)]
pub(super) struct Contents {
    pub(super) items: VecDeque<Item>,
    /// The position of the first item, among all that were ever queued.
    start: u64,
    /// The position after the last item that has no changes. Nothing before it may grow: later
    /// events must not overtake a progress response or a change of rights.
    sealed: u64,
    /// Number of `items` that are changes.
    pub(super) changes: usize,
    /// Their revisions. Kept, since the metrics read it under a lock that the applier needs.
    revisions: u64,
    /// Number of `items` that are responses to progress requests.
    progress: usize,
    /// Whether `items` has [`Item::RightsChanged`], and [`Item::NotifyDue`]. One of each is enough, since they act
    /// on the state at the time when they are taken.
    has_rights_changed: bool,
    has_notify_due: bool,
    /// When `items` was last empty, or an item was last taken.
    pub(super) moved_ms: u64,
    /// Called for the next item.
    pub(super) waker: Option<Waker>,
}

impl Contents {
    /// Counts an item that is added.
    fn count(&mut self, item: &Item) {
        self.changes += usize::from(matches!(item, Item::Changes { .. }));
        self.revisions += item.revisions();
    }

    /// Notes that an item without changes is queued, or taken. Returns whether it is one of a kind that is
    /// queued only once, and was.
    fn note(&mut self, item: &Item, is_queued: bool) -> bool {
        match item {
            Item::RightsChanged => return replace(&mut self.has_rights_changed, is_queued),
            Item::NotifyDue => return replace(&mut self.has_notify_due, is_queued),
            Item::Progress { watch: None, .. } if is_queued => self.progress += 1,
            Item::Progress { watch: None, .. } => self.progress -= 1,
            Item::Progress { .. } | Item::Changes { .. } | Item::Behind { .. } => {}
        }
        false
    }

    /// The position of the next item.
    fn end(&self) -> u64 {
        self.start + self.items.len() as u64
    }

    fn push(&mut self, item: Item, now_ms: u64, wakes: &mut Vec<Waker>) {
        if self.items.is_empty() {
            self.moved_ms = now_ms;
        }
        self.count(&item);
        self.items.push_back(item);
        wakes.extend(self.waker.take());
    }

    fn push_sealing(&mut self, item: Item, now_ms: u64, wakes: &mut Vec<Waker>) {
        self.push(item, now_ms, wakes);
        self.sealed = self.end();
    }

    /// Like [`Inbox::push`] for changes. If too many are queued for a session with so many `watches`, it queues
    /// [`Item::Behind`] instead and returns false.
    pub(super) fn push_changes(
        &mut self,
        mut routed: Routed<'_>,
        watches: usize,
        now_ms: u64,
        wakes: &mut Vec<Waker>,
    ) -> bool {
        if self.grow(&mut routed).is_some() {
            return true;
        }
        let (watch, (revision, _)) = (routed.watch, routed.changes.revisions());
        if self.changes >= limits::WATCH_CHANGES_WAITING_MAX + 2 * watches {
            self.push_sealing(Item::Behind { watch, revision }, now_ms, wakes);
            return false;
        }
        *routed.tail = Some(Tail {
            position: self.end(),
            revision,
            bytes: routed.bytes,
        });
        let item = Item::Changes {
            watch,
            places: Places::new(routed.changes),
            source: Arc::clone(routed.source),
        };
        self.push(item, now_ms, wakes);
        true
    }

    /// Adds changes to the last item of their watch. `None` if they need one of their own.
    fn grow(&mut self, next: &mut Routed<'_>) -> Option<()> {
        let tail = next.tail.as_mut()?;
        let follows = tail.position + 1 == self.end() && tail.revision > next.routed_before;
        if !follows && self.changes < WATCH_BACKLOG_CHANGES_MIN {
            return None;
        }
        let Item::Changes { places: oldest, .. } = self.items.front()? else {
            return None;
        };
        let behind = next.changes.revisions().1 - oldest.revisions().0;
        if tail.position < self.start.max(self.sealed)
            || tail.bytes + next.bytes > WATCH_RUN_BYTES_MAX
            || behind > WATCH_BACKLOG_REVISIONS_MAX
        {
            return None;
        }
        let at = usize::try_from(tail.position - self.start).ok()?;
        let Item::Changes {
            watch,
            places,
            source,
        } = self.items.get_mut(at)?
        else {
            return None;
        };
        if *watch != next.watch || !Arc::ptr_eq(source, next.source) || !places.push(next.changes) {
            return None;
        }
        tail.bytes += next.bytes;
        self.revisions += next.changes.revision_count();
        Some(())
    }
}

/// The queue of a session.
#[derive(Debug, Default)]
pub(super) struct Inbox(Mutex<Contents>);

impl Inbox {
    /// Adds an item without changes. The waker for it is added to `wakes`, to be called once no lock
    /// is held.
    pub(super) fn push(&self, item: Item, now_ms: u64, wakes: &mut Vec<Waker>) {
        let mut contents = self.0.lock();
        if !contents.note(&item, true) {
            contents.push_sealing(item, now_ms, wakes);
        }
    }

    /// Locks it for the changes of several watches.
    pub(super) fn lock(&self) -> MutexGuard<'_, Contents> {
        self.0.lock()
    }

    /// The next item.
    pub(super) fn pop(&self, now_ms: u64) -> Option<Item> {
        let mut contents = self.0.lock();
        let item = contents.items.pop_front()?;
        contents.start += 1;
        contents.note(&item, false);
        contents.changes -= usize::from(matches!(item, Item::Changes { .. }));
        contents.revisions -= item.revisions();
        contents.moved_ms = now_ms;
        Some(item)
    }

    /// Returns the unsent rest of the changes that were taken last.
    pub(super) fn put_back(&self, rest: Item) {
        let mut contents = self.0.lock();
        contents.count(&rest);
        contents.items.push_front(rest);
        contents.start -= 1;
    }

    /// Whether the queue is empty. Then `waker` is registered for the next item.
    pub(super) fn is_drained(&self, waker: &Waker) -> bool {
        let mut contents = self.0.lock();
        if contents.items.is_empty() {
            contents.waker = Some(waker.clone());
            true
        } else {
            false
        }
    }

    /// Number of queued responses to progress requests.
    pub(super) fn progress(&self) -> usize {
        self.0.lock().progress
    }

    /// Number of queued revisions.
    pub(super) fn waiting(&self) -> u64 {
        self.0.lock().revisions
    }

    /// Moves all items to `taken`, if there are changes and the session has taken none for too long. A
    /// change of rights stays: it also guards the changes that are yet to come. Returns when to ask again.
    pub(super) fn take_unread(&self, now_ms: u64, taken: &mut Vec<Item>) -> u64 {
        let mut contents = self.0.lock();
        if contents.changes > 0 {
            let due_ms = contents.moved_ms + limits::WATCH_UNREAD_MS;
            if due_ms > now_ms {
                return due_ms;
            }
            (contents.changes, contents.revisions) = (0, 0);
            contents.start = contents.end();
            let items = std::mem::take(&mut contents.items);
            (contents.progress, contents.has_notify_due) = (0, false);
            if contents.has_rights_changed {
                contents.items.push_back(Item::RightsChanged);
            }
            taken.extend(items);
        }
        now_ms + limits::WATCH_UNREAD_MS
    }
}
