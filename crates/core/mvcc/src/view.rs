//! The readers' side of the key-value store: published views.

use crate::hash::{self, CompactionHashes, Visibility};
use crate::index::{KeyRange, PREFETCH_KEYS_MAX, Tree};
use crate::range::Reader;
use crate::{KvHash, MvccError, NewestHash, Opened, RangeResult, Size};
use arc_swap::ArcSwap;
use std::sync::Arc;
use tenet_base::crc::{self, Combiner};
use tenet_base::{Index, Revision, Term};
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::mvccpb::KeyValue;
use tenet_store::{CachedView, ReadMode, Records, Rev};

/// Gives readers the newest published [`View`]. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Views(pub(crate) Arc<ArcSwap<View>>);

impl Views {
    /// The newest published view.
    #[must_use]
    pub fn load(&self) -> Arc<View> {
        self.0.load_full()
    }
}

/// An immutable state of the key-value store, as of one applied entry.
///
/// Holding a view keeps its memory, so long reads use a newer view for each chunk.
#[derive(Clone, Debug)]
pub struct View {
    pub(crate) tree: Tree,
    pub(crate) store: tenet_store::View,
    pub(crate) revision: i64,
    /// -1 if never.
    pub(crate) compacted: i64,
    pub(crate) applied: Index,
    pub(crate) term: Term,
    pub(crate) hashes: CompactionHashes,
    pub(crate) dropped: u64,
    pub(crate) size: Size,
}

impl View {
    /// The revision of each of these keys, or `None` if it is not alive.
    #[must_use]
    pub fn revisions_of(&self, keys: &[impl AsRef<[u8]>]) -> Vec<Option<Rev>> {
        let mut revs = Vec::with_capacity(keys.len());
        for group in keys.chunks(PREFETCH_KEYS_MAX) {
            let group = group.iter().map(AsRef::as_ref);
            let mut paths = self.tree.prefetch(group.clone());
            let heads = group.map(|key| self.tree.head_by(key, paths.take(key)));
            revs.extend(heads.map(|head| Some(head?.rev())));
        }
        revs
    }

    pub(crate) fn reader<R: Records>(&self, records: R) -> Reader<'_, R> {
        Reader {
            tree: &self.tree,
            records,
            leaves_placeholders: false,
            revision: self.revision,
            compacted: self.compacted,
        }
    }

    /// The current revision.
    #[must_use]
    pub fn revision(&self) -> Revision {
        Revision(self.revision)
    }

    /// The revision below which nothing can be read; `None` if there was no compaction.
    #[must_use]
    pub fn compact_revision(&self) -> Option<Revision> {
        (self.compacted >= 0).then_some(Revision(self.compacted))
    }

    /// The index of the last entry whose effects the view includes.
    #[must_use]
    pub fn applied(&self) -> Index {
        self.applied
    }

    /// The term of that entry.
    #[must_use]
    pub fn term(&self) -> Term {
        self.term
    }

    /// Runs a range by etcd's rules. The caller must reject invalid sort enums; here they count as
    /// their zero values.
    ///
    /// # Errors
    /// If the requested revision is compacted or in the future, or a record cannot be read.
    pub fn range(&self, req: &RangeRequest) -> Result<RangeResult, MvccError> {
        self.reader(&self.store).range(req)
    }

    /// Like [`View::range`] for a result short enough to hold in memory; otherwise returns how to
    /// read it in pieces.
    ///
    /// # Errors
    /// Like [`View::range`]; with [`ReadMode::Cached`] also one that [is cold](MvccError::is_cold).
    pub fn open_range(&self, req: &RangeRequest, mode: ReadMode) -> Result<Opened, MvccError> {
        match mode {
            ReadMode::Blocking => self.reader(&self.store).open(req),
            ReadMode::Cached => self.reader(CachedView(&self.store)).open(req),
        }
    }

    /// Whether `holds` is true of each live key of a range; `None` if there is none. Records are read in
    /// pieces until one decides. Without a `mode` none is: `holds` sees only revisions and versions.
    ///
    /// # Errors
    /// If a record cannot be read in that mode.
    pub fn all_hold(
        &self,
        key: &[u8],
        range_end: &[u8],
        mode: Option<ReadMode>,
        holds: impl Fn(&KeyValue) -> bool,
    ) -> Result<Option<bool>, MvccError> {
        let (range, whole) = (KeyRange::new(key, range_end), mode.is_some());
        match mode {
            Some(ReadMode::Blocking) | None => {
                self.reader(&self.store).all_hold(range, whole, holds)
            }
            Some(ReadMode::Cached) => self
                .reader(CachedView(&self.store))
                .all_hold(range, whole, holds),
        }
    }

    /// The hash of what is visible at `revision` (0 means the current one), by etcd's rules: if the
    /// store was compacted at exactly `revision`, the hash taken then.
    ///
    /// # Errors
    /// If the revision is compacted or in the future.
    pub fn hash_kv(&self, revision: i64) -> Result<KvHash, MvccError> {
        if let Some(hash) = self.hashes.get(revision) {
            return Ok(hash);
        }
        if revision > self.revision {
            return Err(MvccError::FutureRevision);
        }
        if revision > 0 && revision < self.compacted {
            return Err(MvccError::Compacted);
        }
        let at = if revision == 0 {
            self.revision
        } else {
            revision
        };
        Ok(hash::hash_kv(
            &self.tree,
            &self.store,
            Visibility::Alive,
            at,
            self.compacted,
        )
        .0)
    }

    /// The hash at the newest revision, to be compared with those of other members.
    #[must_use]
    pub fn hash_newest(&self) -> NewestHash {
        NewestHash::of(&self.tree, &self.store, self.revision, self.compacted)
    }

    /// The hashes of the latest compactions, newest first. They are equal on all members.
    pub fn compaction_hashes(&self) -> impl Iterator<Item = KvHash> {
        self.hashes.newest_first()
    }

    /// Extends `crc` by the bucket name `key` and all entries that a finished compaction leaves,
    /// for Maintenance.Hash.
    #[must_use]
    pub fn hash_all(&self, crc: u32) -> u32 {
        let mut combiner = Combiner::default();
        let begun = crc::extend(crc, hash::BUCKET);
        self.export()
            .infos()
            .fold(begun, |crc, info| hash::extend(&mut combiner, crc, &info))
    }

    /// The number of revisions that compactions have dropped since the start, for metrics.
    #[must_use]
    pub fn dropped_revisions(&self) -> u64 {
        self.dropped
    }

    /// The bytes of files and buffers that would be freed if this view gave way to a `newer` one.
    #[must_use]
    pub fn bytes_missing_in(&self, newer: &View) -> u64 {
        self.store.bytes_missing_in(&newer.store)
    }

    /// How much space the store takes.
    #[must_use]
    pub fn size(&self) -> Size {
        self.size
    }

    /// The stored bytes of a revision, for a peer whose own are damaged. `None` if there are none, or
    /// they cannot be read.
    #[must_use]
    pub fn record(&self, rev: Rev) -> Option<bytes::Bytes> {
        self.store.get(rev).ok()?
    }
}
