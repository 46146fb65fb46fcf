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
//! A hash is computed from the checksums of the records, so no value is read.

use crate::index::{Entry, Leaves, Tree};
use crate::record;
use crate::record::named;
use crate::request::KvHash;
use std::ops::{ControlFlow, RangeInclusive};
use std::sync::Arc;
use tenet_base::crc::{self, Combiner};
use tenet_store::{RecordInfo, RecordSet, Rev, View};

/// Hashes of past compactions that are kept.
pub(crate) const COMPACTION_HASHES_MAX: usize = 10;

/// The name of etcd's bucket, with which each hash begins.
pub(crate) const BUCKET: &[u8] = b"key";
/// Visible records that are searched in the store together.
const SEARCHED_RECORDS: usize = 1024;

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

/// Finds the records up to `compacted` that are visible at `at`.
#[derive(Debug)]
struct VisibleRecords {
    shown: Visibility,
    at: i64,
    compacted: i64,
    /// Whether the newest entry up to `at` was found for the key of the next entry.
    found: bool,
    /// That entry, while a tombstone of the same revision may still follow.
    candidate: Option<Entry>,
    /// Those that are not among the `records` yet.
    revs: Vec<Rev>,
    records: RecordSet,
    /// Whether any key is visible at `at`, whatever the revision of its entry.
    any: bool,
}

impl VisibleRecords {
    /// Reads the whole index. `None` if no key is visible.
    fn of(
        tree: &Tree,
        store: &View,
        shown: Visibility,
        at: i64,
        compacted: i64,
    ) -> Option<RecordSet> {
        if compacted < 0 {
            return Some(RecordSet::default());
        }
        let mut visible = VisibleRecords {
            shown,
            at,
            compacted,
            found: false,
            candidate: None,
            revs: Vec::new(),
            records: RecordSet::default(),
            any: false,
        };
        for leaf in Leaves::new(tree) {
            leaf.for_each(|_, entry, head| {
                if head {
                    visible.settle();
                }
                visible.consider(entry);
            });
            if visible.revs.len() >= SEARCHED_RECORDS {
                visible.search(store);
            }
        }
        visible.settle();
        visible.search(store);
        visible.any.then_some(visible.records)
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

    /// Completes a key: adds its newest entry up to `at`, if that is visible.
    #[inline]
    fn settle(&mut self) {
        self.found = false;
        if let Some(entry) = self.candidate.take()
            && self.shown.shows(entry.main, entry.tombstone, self.at)
        {
            self.any = true;
            if entry.main <= self.compacted {
                self.revs.push(entry.rev());
            }
        }
    }

    fn search(&mut self, store: &View) {
        for (place, rev) in store.places(&self.revs).zip(&self.revs) {
            self.records.insert(named(*rev, place));
        }
        self.revs.clear();
    }
}

/// The records up to `compacted` that a finished compaction there leaves. Reads the whole index.
pub(crate) fn kept_records(tree: &Tree, store: &View, compacted: i64) -> RecordSet {
    VisibleRecords::of(tree, store, Visibility::Kept, compacted, compacted).unwrap_or_default()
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
        let hash = |shown| hash_kv(tree, store, shown, revision, compacted);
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

/// The hash at revision `at` of a store compacted at `compacted` (-1 if never), and whether it is that for no
/// visible key. Reads the whole index.
pub(crate) fn hash_kv(
    tree: &Tree,
    store: &View,
    shown: Visibility,
    at: i64,
    compacted: i64,
) -> (KvHash, bool) {
    let visible = VisibleRecords::of(tree, store, shown, at, compacted);
    let nothing_shown = visible.is_none() && at != compacted;
    let older = match nothing_shown {
        true => kept_records(tree, store, compacted),
        false => visible.unwrap_or_default(),
    };
    let includes = |record: &RecordInfo| {
        record.rev.main > compacted || (older.contains(record.place) && !record.tombstone)
    };
    let mut all = PartialHash::new(0..=at);
    all.step(store, &mut { usize::MAX }, includes);
    (PartialHash::join(&[&all], at, compacted), nothing_shown)
}

/// The checksum of selected records of some main revisions, computed in steps. It holds no view.
#[derive(Debug)]
pub(crate) struct PartialHash {
    next: Rev,
    last: i64,
    crc: u32,
    bytes: usize,
    combiner: Box<Combiner>,
}

impl PartialHash {
    pub(crate) fn new(revisions: RangeInclusive<i64>) -> Self {
        PartialHash {
            next: Rev::new(*revisions.start(), 0),
            last: *revisions.end(),
            crc: 0,
            bytes: 0,
            combiner: Box::default(),
        }
    }

    /// Examines up to `budget` records and subtracts them from it. Returns whether it is complete.
    pub(crate) fn step(
        &mut self,
        store: &View,
        budget: &mut usize,
        includes: impl Fn(&RecordInfo) -> bool,
    ) -> bool {
        let ended = store.scan_infos(self.next).try_for_each(|record| {
            if record.rev.main > self.last {
                return ControlFlow::Break(true);
            }
            if *budget == 0 {
                self.next = record.rev;
                return ControlFlow::Break(false);
            }
            *budget -= 1;
            if includes(&record) {
                self.crc = extend(&mut self.combiner, self.crc, &record);
                self.bytes += record::bucket_key(record.rev, record.tombstone).1 + record.len;
            }
            ControlFlow::Continue(())
        });
        ended.break_value().unwrap_or(true)
    }

    /// The hash of complete parts, oldest first.
    pub(crate) fn join(parts: &[&PartialHash], at: i64, compacted: i64) -> KvHash {
        let append = |crc, part: &&PartialHash| crc::combine(crc, part.crc, part.bytes);
        KvHash {
            hash: parts.iter().fold(crc::crc32c(BUCKET), append),
            compact_revision: compacted,
            hash_revision: at,
        }
    }
}

/// Extends a CRC by one entry of the bucket. The record is not read, since its own CRC is known.
#[inline]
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
