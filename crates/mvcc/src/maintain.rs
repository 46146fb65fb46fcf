//! The physical work of compactions, done in steps between log entries.
//!
//! Compactions are processed in the order in which they were scheduled. For each, the hash of
//! everything that it covers is computed first; then superseded entries are dropped from the index
//! and released in the store, which frees their space later.

use crate::Mvcc;
use crate::hash::{HashJob, Visibility};
use crate::index::PruneAt;
use std::collections::VecDeque;
use tenet_base::limits::COMPACTION_HASHES_MAX;

/// Entries that a compaction examines for each that is written: so many at first,
const BUDGET_PER_ENTRY: u64 = 4;
/// and so many more if the whole index is newer than its request. With its three passes, it then ends before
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
    Hash(Box<HashJob>, i64),
    Prune(PruneAt, i64),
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
        self.stage = Stage::Prune(PruneAt::default(), at);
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
        while budget > 0 {
            match std::mem::take(&mut self.maintenance.stage) {
                Stage::Idle => {
                    let Some(next) = self.maintenance.queue.pop_front() else {
                        return Maintained {
                            left: false,
                            changed,
                        };
                    };
                    self.maintenance.added_entries = next.added_entries;
                    let (tree, store) = (self.tree.share(), self.store.view());
                    let job = HashJob::new(tree, store, Visibility::Kept, next.at, next.before);
                    self.maintenance.stage = Stage::Hash(Box::new(job), next.at);
                }
                Stage::Hash(mut job, at) => {
                    self.maintenance.stage = match job.step(&mut budget) {
                        None => Stage::Hash(job, at),
                        Some(hash) => {
                            self.hashes.push(hash);
                            changed = true;
                            Stage::Prune(PruneAt::default(), at)
                        }
                    };
                }
                Stage::Prune(from, at) => {
                    let pruned = self.tree.prune(at, from, budget);
                    changed |= !pruned.dropped.is_empty();
                    self.dropped += pruned.dropped.len() as u64;
                    for rev in pruned.dropped {
                        self.store.release(rev);
                    }
                    budget = budget.saturating_sub(pruned.looked);
                    if let Some(next) = pruned.next {
                        self.maintenance.stage = Stage::Prune(next, at);
                    }
                }
            }
        }
        Maintained {
            left: true,
            changed,
        }
    }
}
