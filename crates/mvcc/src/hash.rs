//! The hashes that members compare: HashKV, the hash of a compaction, and Hash.
//!
//! All are CRC-32C over the bucket name `key` and selected entries of etcd's bucket, in revision
//! order. The selection depends on revisions only, never on which entries are physically left,
//! because members remove entries at different times. For a hash at revision R of a store compacted
//! at C:
//!
//! - Entries above R are excluded; those above C and up to R are included.
//! - An entry up to C is included if it is the one visible for its key at R. If no key is visible
//!   at R, the entries that the compaction at C left are included.
//! - A tombstone exactly at C is excluded.
//!
//! A key that one transaction deletes and puts again is not visible at that transaction's revision:
//! etcd looks at the generation that the tombstone ends.
//!
//! A compaction also counts the tombstones of its revision as visible. So if that revision deleted the
//! last keys, it takes another hash than a request does for the same revision ([`NewestHash`]).
//!
//! A hash is computed in steps over a fixed state, so nothing waits for it, and from the checksums
//! of the records, so no value is read.

use crate::index::{Entry, Position, SharedTree, Tree};
use crate::record;
use crate::record::named;
use crate::request::KvHash;
use std::ops::ControlFlow;
use std::sync::Arc;
use tenet_base::crc::{self, Combiner};
use tenet_base::limits::COMPACTION_HASHES_MAX;
use tenet_store::{RecordInfo, RecordSet, Rev, View};

/// Which entry of a key counts as visible at a revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Visibility {
    /// The newest, unless it is a tombstone.
    Alive,
    /// The newest, unless it is a tombstone below the revision: the entry that a compaction at the
    /// revision keeps.
    Kept,
}

impl Visibility {
    fn shows(self, main: i64, tombstone: bool, at: i64) -> bool {
        !tombstone || (self == Visibility::Kept && main == at)
    }
}

/// Finds the records up to `compacted` that are visible at `at`, by stepping through the index.
#[derive(Debug)]
pub(crate) struct VisibleRecords {
    shown: Visibility,
    at: i64,
    compacted: i64,
    next: Position,
    /// Whether the newest entry up to `at` was found for the key of the next entry.
    found: bool,
    /// That entry, while a tombstone of the same revision may still follow.
    candidate: Option<Entry>,
    records: RecordSet,
    /// Whether any key is visible at `at`, whatever the revision of its entry.
    any: bool,
}

impl VisibleRecords {
    pub(crate) fn new(shown: Visibility, at: i64, compacted: i64) -> Self {
        VisibleRecords {
            shown,
            at,
            compacted,
            next: Position::START,
            found: false,
            candidate: None,
            records: RecordSet::default(),
            any: false,
        }
    }

    /// Examines up to `budget` entries and subtracts them from it. Returns whether all are done.
    pub(crate) fn step(&mut self, tree: &Tree, store: &View, budget: &mut usize) -> bool {
        let from = std::mem::replace(&mut self.next, Position::START);
        let end = tree.visit_entries(&from, |key, entry, head| {
            if *budget == 0 {
                return ControlFlow::Break(Position::of(key, entry));
            }
            *budget -= 1;
            if head {
                self.settle(store);
                self.found = false;
            }
            self.consider(entry);
            ControlFlow::Continue(())
        });
        match end {
            ControlFlow::Break(next) => {
                self.next = next;
                false
            }
            ControlFlow::Continue(()) => {
                self.settle(store);
                true
            }
        }
    }

    /// Examines one entry. Those of a key come newest first.
    fn consider(&mut self, entry: &Entry) {
        if entry.main > self.at {
            return;
        }
        if !std::mem::replace(&mut self.found, true) {
            self.candidate = Some(*entry);
        } else if entry.main == self.at && entry.tombstone && self.shown == Visibility::Alive {
            self.candidate = None;
        }
    }

    /// Completes a key.
    fn settle(&mut self, store: &View) {
        if let Some(entry) = self.candidate.take() {
            self.see(store, &entry);
        }
    }

    /// Adds the newest entry of a key up to `at`, if it is visible.
    fn see(&mut self, store: &View, entry: &Entry) {
        if !self.shown.shows(entry.main, entry.tombstone, self.at) {
            return;
        }
        self.any = true;
        if entry.main > self.compacted {
            return;
        }
        let record = named(entry.rev(), store.info(entry.rev()));
        self.records.insert(record.place);
    }

    pub(crate) fn records(&self) -> &RecordSet {
        &self.records
    }
}

/// The hash at the newest revision, in both ways.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewestHash {
    /// As for a request.
    pub requested: KvHash,
    /// As taken by a compaction at that revision. Members that compacted there answer requests with
    /// it.
    pub compacting: KvHash,
}

impl NewestHash {
    pub(crate) fn of(tree: &Tree, store: &View, revision: i64, compacted: i64) -> Self {
        let hash = |shown| {
            let mut job = HashJob::new(tree.share(), store.clone(), shown, revision, compacted);
            let hash = job.run();
            (hash, job.nothing_shown)
        };
        let (requested, nothing_shown) = hash(Visibility::Alive);
        let compacting = if nothing_shown {
            hash(Visibility::Kept).0
        } else {
            requested
        };
        NewestHash {
            requested,
            compacting,
        }
    }
}

/// Computes a hash in steps.
#[derive(Debug)]
pub(crate) struct HashJob {
    /// Emptied once it is examined: holding it costs memory while the writer goes on.
    tree: SharedTree,
    store: View,
    compacted: i64,
    at: i64,
    visible: VisibleRecords,
    visible_done: bool,
    /// No key is visible at `at`.
    nothing_shown: bool,
    next: Rev,
    crc: u32,
    combiner: Combiner,
}

impl HashJob {
    /// The hash at revision `at` of a store compacted at `compacted` (-1 if never).
    pub(crate) fn new(
        tree: SharedTree,
        store: View,
        shown: Visibility,
        at: i64,
        compacted: i64,
    ) -> Self {
        // Without a compaction every entry is included.
        let visible_done = compacted < 0;
        HashJob {
            tree: if visible_done {
                SharedTree::default()
            } else {
                tree
            },
            store,
            compacted,
            at,
            visible: VisibleRecords::new(shown, at, compacted),
            visible_done,
            nothing_shown: false,
            next: Rev::MIN,
            crc: crc::crc32c(b"key"),
            combiner: Combiner::default(),
        }
    }

    /// Examines up to `budget` entries and records and subtracts them from it. Returns the hash at
    /// the end.
    pub(crate) fn step(&mut self, budget: &mut usize) -> Option<KvHash> {
        while !self.visible_done {
            if !self.visible.step(&self.tree, &self.store, budget) {
                return None;
            }
            if !self.visible.any && self.visible.at != self.compacted {
                self.nothing_shown = true;
                self.visible =
                    VisibleRecords::new(Visibility::Kept, self.compacted, self.compacted);
            } else {
                self.visible_done = true;
                self.tree = SharedTree::default();
            }
        }
        for record in self.store.scan_infos(self.next) {
            if record.rev.main > self.at {
                break;
            }
            if *budget == 0 {
                self.next = record.rev;
                return None;
            }
            *budget -= 1;
            let old = record.rev.main <= self.compacted;
            let out = old && !self.visible.records.contains(record.place);
            let at_mark = record.rev.main == self.compacted && record.tombstone;
            if !out && !at_mark {
                self.crc = extend(&mut self.combiner, self.crc, &record);
            }
        }
        Some(KvHash {
            hash: self.crc,
            compact_revision: self.compacted,
            hash_revision: self.at,
        })
    }

    /// Runs to the end.
    pub(crate) fn run(&mut self) -> KvHash {
        let mut budget = usize::MAX;
        self.step(&mut budget).expect("the budget is not limited")
    }
}

/// Extends a CRC by one entry of the bucket. The record is not read, since its own CRC is known.
pub(crate) fn extend(combiner: &mut Combiner, crc: u32, record: &RecordInfo) -> u32 {
    let (key, len) = record::bucket_key(record.rev, record.tombstone);
    combiner.combine(crc::extend(crc, &key[..len]), record.crc, record.len)
}

/// The hashes of the latest compactions, oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct CompactionHashes(Arc<Vec<KvHash>>);

impl CompactionHashes {
    pub(crate) fn push(&mut self, hash: KvHash) {
        let hashes = Arc::make_mut(&mut self.0);
        if hashes.len() == COMPACTION_HASHES_MAX {
            hashes.remove(0);
        }
        hashes.push(hash);
    }

    /// All of them, newest first.
    pub(crate) fn newest_first(&self) -> impl Iterator<Item = KvHash> {
        self.0.iter().rev().copied()
    }

    /// The hash taken when the store was compacted at `revision`.
    pub(crate) fn get(&self, revision: i64) -> Option<KvHash> {
        self.0
            .iter()
            .find(|hash| hash.hash_revision == revision)
            .copied()
    }
}
