//! The queue of a watch session, filled under the hub's lock and emptied by the session.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::task::Waker;
use tenet_mvcc::View;

/// Identifies a watch of a session by the client's id and a unique number, so that items of a
/// cancelled watch do not reach a new one with the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct WatchRef {
    pub(super) id: i64,
    pub(super) epoch: u64,
}

/// Places in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Changes {
    /// The changes `first` and `last` of a revision, and some of those between.
    Part {
        revision: i64,
        first: u32,
        last: u32,
    },
    /// The revisions `first` to `last`, which have one change each.
    Run { first: i64, last: i64 },
}

impl Changes {
    /// The first and the last revision.
    pub(super) fn revisions(self) -> (i64, i64) {
        match self {
            Changes::Part { revision, .. } => (revision, revision),
            Changes::Run { first, last } => (first, last),
        }
    }

    /// Whether the watch wants every one of them.
    pub(super) fn are_all_wanted(self) -> bool {
        match self {
            Changes::Part { first, last, .. } => first == last,
            Changes::Run { .. } => true,
        }
    }
}

/// An item that a session turns into responses. The order of items is the order of responses.
#[derive(Debug)]
pub(super) enum Item {
    /// The watch wants changes.
    Changes {
        watch: WatchRef,
        changes: Changes,
        /// Keeps the changes readable after a compaction.
        view: Arc<View>,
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
        let Item::Changes { changes, .. } = self else {
            return 0;
        };
        let (first, last) = changes.revisions();
        last.abs_diff(first) + 1
    }
}

#[derive(Debug, Default)]
pub(super) struct Contents {
    pub(super) items: VecDeque<Item>,
    /// Number of `items` that are changes.
    pub(super) changes: usize,
    /// Their revisions. Kept, since the metrics read it under a lock that the applier needs.
    revisions: u64,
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
}

/// The queue of a session.
#[derive(Debug, Default)]
pub(super) struct Inbox(Mutex<Contents>);

impl Inbox {
    /// Adds an item. The waker for it is added to `wakes`, to be called once no lock is held.
    pub(super) fn push(&self, item: Item, now_ms: u64, wakes: &mut Vec<Waker>) {
        let mut contents = self.0.lock();
        if contents.items.is_empty() {
            contents.moved_ms = now_ms;
        }
        contents.count(&item);
        contents.items.push_back(item);
        wakes.extend(contents.waker.take());
    }

    /// Like [`Inbox::push`] for changes, but returns false if `changes_max` of them are queued
    /// already.
    pub(super) fn push_changes(
        &self,
        item: Item,
        changes_max: usize,
        now_ms: u64,
        wakes: &mut Vec<Waker>,
    ) -> bool {
        let mut contents = self.0.lock();
        if contents.changes >= changes_max {
            return false;
        }
        if contents.items.is_empty() {
            contents.moved_ms = now_ms;
        }
        contents.count(&item);
        contents.items.push_back(item);
        wakes.extend(contents.waker.take());
        true
    }

    /// The next item.
    pub(super) fn pop(&self, now_ms: u64) -> Option<Item> {
        let mut contents = self.0.lock();
        let item = contents.items.pop_front()?;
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

    /// Number of queued revisions.
    pub(super) fn waiting(&self) -> u64 {
        self.0.lock().revisions
    }

    /// Takes all items, if there are changes and none was taken since `since_ms`. A change of
    /// rights stays: it also guards the changes that are yet to come.
    pub(super) fn take_back(&self, since_ms: u64) -> Option<VecDeque<Item>> {
        let mut contents = self.0.lock();
        if contents.changes == 0 || contents.moved_ms > since_ms {
            return None;
        }
        (contents.changes, contents.revisions) = (0, 0);
        let items = std::mem::take(&mut contents.items);
        if items.iter().any(|item| matches!(item, Item::RightsChanged)) {
            contents.items.push_back(Item::RightsChanged);
        }
        Some(items)
    }
}
