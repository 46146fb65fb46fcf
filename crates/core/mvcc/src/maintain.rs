//! The physical work of compactions, done in steps between log entries.
//!
//! Compactions are processed in the order in which they were scheduled. Each has three stages:
//!
//! 1. The records since the previous compaction are hashed, while all are there.
//! 2. Superseded entries are dropped from the index and released in the store, which frees their space later.
//! 3. The older records that are not released are hashed. These are the visible ones (see [`crate::hash`]), so
//!    none is searched, and the index is read only where it has superseded entries.
//!
//! Invariant: a record is released if and only if the index has no entry for it.

use crate::Mvcc;
use crate::hash::COMPACTION_HASHES_MAX;
use crate::hash::{PartialHash, Visibility, hash_kv};
use crate::index::PruneAt;
use std::collections::VecDeque;
use tenet_store::Rev;

/// Entries that a compaction examines for each that is written: so many at first,
const BUDGET_PER_ENTRY: u64 = 4;
/// and so many more if the whole index is newer than its request. With its two passes, it then ends before
/// the index has grown by a quarter, and those that have waited for it end sooner.
const LATE_BUDGET_PER_ENTRY: u64 = 128;

/// A compaction and the previous compact revision.
#[derive(Clone, Copy, Debug)]
struct Scheduled {
    at: i64,
    before: i64,
    /// [`Mvcc::added_entries`] at that time.
    added_entries: u64,
}

#[derive(Debug, Default)]
enum Stage {
    #[default]
    Idle,
    HashNewer(Hashing),
    Prune(PruneAt, i64, Option<Hashing>),
    HashOlder(Hashing),
}

/// The hash of a compaction, in its parts up to the previous compact revision and after it.
#[derive(Debug)]
struct Hashing {
    of: Scheduled,
    older: PartialHash,
    newer: PartialHash,
}

/// The scheduled work and its progress.
#[derive(Debug, Default)]
pub(crate) struct Maintenance {
    queue: VecDeque<Scheduled>,
    stage: Stage,
    /// [`Mvcc::added_entries`] when the running compaction was scheduled or resumed.
    added_entries: u64,
}

impl Maintenance {
    /// Schedules a compaction. If more are waiting than hashes are kept, the oldest is skipped: its
    /// hash would be evicted before it could be read, and the next compaction supersedes the rest
    /// of its work.
    pub(crate) fn schedule(&mut self, at: i64, before: i64, added_entries: u64) {
        if self.queue.len() == COMPACTION_HASHES_MAX {
            self.queue.pop_front();
        }
        self.queue.push_back(Scheduled {
            at,
            before,
            added_entries,
        });
    }

    /// Resumes the compaction at `at` after a restart, without its hash: that depends on earlier
    /// compactions that are no longer known.
    pub(crate) fn resume(&mut self, at: i64, added_entries: u64) {
        assert!(
            !self.is_compacting(),
            "a compaction was resumed after others were scheduled"
        );
        self.stage = Stage::Prune(PruneAt::default(), at, None);
        self.added_entries = added_entries;
    }

    pub(crate) fn is_compacting(&self) -> bool {
        !self.queue.is_empty() || !matches!(self.stage, Stage::Idle)
    }
}

/// The result of a maintenance step.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Maintained {
    /// Whether work is left.
    pub(crate) left: bool,
    /// Whether readers would see a change.
    pub(crate) changed: bool,
}

impl Mvcc {
    /// The entries that the index has had since the start, with those that were dropped.
    #[inline]
    #[must_use]
    pub fn added_entries(&self) -> u64 {
        self.tree.entries() + self.dropped
    }

    /// The budget for [`Mvcc::step_maintenance`] with which compactions keep up with so many new entries.
    /// A fixed share would not do: the later they are, the larger is the index that each has to examine.
    #[must_use]
    pub fn maintenance_budget(&self, new_entries: u64) -> usize {
        let scheduled = match (&self.maintenance.stage, self.maintenance.queue.front()) {
            (Stage::Idle, Some(next)) => next.added_entries,
            _ => self.maintenance.added_entries,
        };
        let entries = self.tree.entries().max(1);
        let newer = self.added_entries().saturating_sub(scheduled).min(entries);
        (new_entries * (BUDGET_PER_ENTRY + LATE_BUDGET_PER_ENTRY * newer / entries)) as usize
    }

    /// Works until about `budget` entries or records were examined.
    pub(crate) fn maintain(&mut self, budget: usize) -> Maintained {
        let mut budget = budget.max(1);
        let mut changed = false;
        while budget > 0 && self.maintenance.is_compacting() {
            let dropped = self.dropped;
            self.maintenance.stage = match std::mem::take(&mut self.maintenance.stage) {
                Stage::Idle => self.begin_compaction(),
                Stage::HashNewer(hashing) => self.hash_newer(hashing, &mut budget),
                Stage::Prune(from, at, hashing) => match self.prune(from, at, &mut budget) {
                    Some(next) => Stage::Prune(next, at, hashing),
                    None => hashing.map_or(Stage::Idle, Stage::HashOlder),
                },
                Stage::HashOlder(hashing) => self.hash_older(hashing, &mut budget),
            };
            changed |= self.dropped > dropped || matches!(self.maintenance.stage, Stage::Idle);
        }
        Maintained {
            left: self.maintenance.is_compacting(),
            changed,
        }
    }

    fn begin_compaction(&mut self) -> Stage {
        let Some(of) = self.maintenance.queue.pop_front() else {
            return Stage::Idle;
        };
        self.maintenance.added_entries = of.added_entries;
        let store = self.store.view();
        let has_record = |first, last| {
            let next = store.scan_infos(Rev::new(first, 0)).next();
            next.is_some_and(|record| record.rev.main <= last)
        };
        // Without a record at that revision, no key may be visible, and the hash has another rule. It takes an
        // imported history with a gap, so the stall does not matter.
        if !has_record(of.at, of.at) && has_record(0, of.before) {
            let (hash, _) = hash_kv(&self.tree, &store, Visibility::Kept, of.at, of.before);
            self.hashes.push(hash);
            return Stage::Prune(PruneAt::default(), of.at, None);
        }
        Stage::HashNewer(Hashing {
            of,
            older: PartialHash::new(0..=of.before),
            newer: PartialHash::new(of.before + 1..=of.at),
        })
    }

    fn hash_newer(&mut self, mut hashing: Hashing, budget: &mut usize) -> Stage {
        match hashing.newer.step(&self.store.view(), budget, |_| true) {
            true => Stage::Prune(PruneAt::default(), hashing.of.at, Some(hashing)),
            false => Stage::HashNewer(hashing),
        }
    }

    /// Returns where to continue.
    fn prune(&mut self, from: PruneAt, at: i64, budget: &mut usize) -> Option<PruneAt> {
        let pruned = self.tree.prune(at, from, *budget);
        self.dropped += pruned.dropped.len() as u64;
        self.store.release_all(&pruned.dropped);
        *budget = budget.saturating_sub(pruned.looked);
        pruned.next
    }

    fn hash_older(&mut self, mut hashing: Hashing, budget: &mut usize) -> Stage {
        let (view, Hashing { of, older, newer }) = (self.store.view(), &mut hashing);
        if !older.step(&view, budget, |record| {
            !self.store.has_released(record.place)
        }) {
            return Stage::HashOlder(hashing);
        }
        self.hashes
            .push(PartialHash::join(&[older, newer], of.at, of.before));
        Stage::Idle
    }
}
