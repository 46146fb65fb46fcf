//! What a parent knows of a subtree.
//!
//! The writer updates it in nodes that readers share, when it adds a write to a leaf in place. A reader
//! that sees a later count of live keys also sees the later revision that changed it, and so knows that
//! the count is not that of its own tree.

use super::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use super::{Entry, Sole};
use tenet_store::Rev;

/// The counts of a subtree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Summary {
    /// The number of entries, without the overwrites that were added in place. Only for the writer.
    pub(super) entries: u64,
    /// The number of live keys whose head is in the subtree.
    pub(super) live: u64,
    /// The newest revision at which a key was created or deleted, according to the entries here.
    pub(super) liveness_changed: i64,
}

impl Summary {
    /// That of a leaf. `continues` says that the head of its first key is in another one.
    #[inline]
    pub(super) fn of(entries: impl Iterator<Item = Entry>, continues: bool) -> Summary {
        let (mut sum, mut last) = (Summary::default(), continues.then_some(0));
        for entry in entries {
            sum.add_entry(&entry, last.replace(entry.key) != Some(entry.key));
        }
        sum
    }

    #[inline]
    pub(super) fn add_entry(&mut self, entry: &Entry, head: bool) {
        self.entries += 1;
        self.live += u64::from(head && !entry.tombstone);
        let liveness_changed = if entry.tombstone {
            entry.main
        } else {
            entry.create
        };
        self.liveness_changed = self.liveness_changed.max(liveness_changed);
    }

    /// Notes a tombstone that was added in place.
    #[inline]
    pub(super) fn delete_key(&mut self, rev: Rev) {
        self.live -= 1;
        self.liveness_changed = self.liveness_changed.max(rev.main);
    }

    pub(super) fn add(&mut self, other: &Summary) {
        self.entries += other.entries;
        self.live += other.live;
        self.liveness_changed = self.liveness_changed.max(other.liveness_changed);
    }
}

/// A [`Summary`] in a node that readers may share.
#[derive(Debug)]
pub(super) struct SharedSummary {
    entries: AtomicU64,
    live: AtomicU64,
    liveness_changed: AtomicI64,
}

impl SharedSummary {
    #[inline]
    pub(super) fn new(sum: Summary) -> SharedSummary {
        SharedSummary {
            entries: sum.entries.into(),
            live: sum.live.into(),
            liveness_changed: sum.liveness_changed.into(),
        }
    }

    /// For a reader, `liveness_changed` is at least as new as `live`.
    #[inline]
    pub(super) fn get(&self) -> Summary {
        let live = self.live.load(Ordering::Acquire);
        Summary {
            entries: self.entries.load(Ordering::Relaxed),
            live,
            liveness_changed: self.liveness_changed.load(Ordering::Relaxed),
        }
    }

    /// Changes it in a node that no reader has.
    #[inline]
    pub(super) fn edit(&mut self, change: impl FnOnce(&mut Summary)) {
        let mut sum = self.get();
        change(&mut sum);
        *self = SharedSummary::new(sum);
    }

    /// Changes it in a node that readers may share.
    #[inline]
    pub(super) fn update(&self, _: &mut Sole, change: impl FnOnce(&mut Summary)) {
        let mut sum = self.get();
        change(&mut sum);
        self.entries.store(sum.entries, Ordering::Relaxed);
        self.liveness_changed
            .store(sum.liveness_changed, Ordering::Relaxed);
        self.live.store(sum.live, Ordering::Release);
    }
}

impl Clone for SharedSummary {
    #[inline]
    fn clone(&self) -> SharedSummary {
        SharedSummary::new(self.get())
    }
}

/// A flag that the writer sets in a node that readers share. They never look at it.
#[derive(Debug)]
pub(super) struct Flag(AtomicBool);

impl Flag {
    pub(super) fn new(is_set: bool) -> Flag {
        Flag(AtomicBool::new(is_set))
    }

    #[inline]
    pub(super) fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Writes only if it has to, since a write takes the cache line from the readers.
    pub(super) fn set(&self, _: &mut Sole) {
        if !self.is_set() {
            self.0.store(true, Ordering::Relaxed);
        }
    }
}

impl Clone for Flag {
    fn clone(&self) -> Flag {
        Flag::new(self.is_set())
    }
}
