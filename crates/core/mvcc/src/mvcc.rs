//! The writer's side of the key-value store.

use crate::hash::CompactionHashes;
use crate::index::{IndexStats, PREFETCH_KEYS_MAX, Paths, TreeWriter};
use crate::index_file::IndexWriter;
use crate::maintain::Maintenance;
use crate::txn::WriteTxn;
use crate::{MvccError, Size, View, Views};
use arc_swap::ArcSwap;
use arrayvec::ArrayVec;
use std::cell::OnceCell;
use std::sync::Arc;
use tenet_base::disk::{DiskError, Scratch};
use tenet_base::incidents::{Incident, planted};
use tenet_base::{Index, Revision, Term};
use tenet_store::{
    Chunks, Cut, Done, Job, ReadError, Rev, ScrubStep, Scrubbed, SideContents, Store,
};

/// The writer's side of the key-value store, owned by the applier.
#[derive(Debug)]
pub struct Mvcc {
    pub(crate) tree: TreeWriter,
    /// Where the keys that are written next probably are.
    pub(crate) paths: Paths,
    pub(crate) store: Store,
    /// The first failed read that the writer depends on: it cannot continue.
    pub(crate) read_error: OnceCell<ReadError>,
    /// The first failed read that only a response needs, since the last call of
    /// [`Mvcc::take_response_error`].
    pub(crate) response_error: OnceCell<ReadError>,
    /// See [`WriteTxn::count_listed`].
    pub(crate) listed_keys: u64,
    pub(crate) revision: i64,
    /// -1 if never.
    pub(crate) compacted: i64,
    pub(crate) hashes: CompactionHashes,
    /// Revisions that compactions have dropped since the start, for metrics.
    pub(crate) dropped: u64,
    /// Whether there are changes that readers cannot see yet.
    pub(crate) unpublished: bool,
    /// The last published entry.
    pub(crate) applied: Index,
    pub(crate) term: Term,
    pub(crate) maintenance: Maintenance,
    views: Views,
}

impl Default for Mvcc {
    /// An empty key-value store that belongs to no member, for tests.
    fn default() -> Self {
        Mvcc::new(Store::default())
    }
}

impl Mvcc {
    /// An empty key-value store: at revision 1, never compacted.
    #[must_use]
    pub fn new(store: Store) -> Self {
        Self::from_parts(TreeWriter::default(), store, 1, -1)
    }

    pub(crate) fn from_parts(
        tree: TreeWriter,
        mut store: Store,
        revision: i64,
        compacted: i64,
    ) -> Self {
        store.set_hint_of(crate::record::hint);
        let view = View {
            tree: tree.share(),
            store: store.view(),
            revision,
            compacted,
            applied: Index::ZERO,
            term: Term::ZERO,
            hashes: CompactionHashes::default(),
            dropped: 0,
            size: size_of_store(&store),
        };
        Mvcc {
            tree,
            paths: Paths::default(),
            store,
            read_error: OnceCell::new(),
            response_error: OnceCell::new(),
            listed_keys: 0,
            revision,
            compacted,
            hashes: CompactionHashes::default(),
            dropped: 0,
            unpublished: false,
            applied: Index::ZERO,
            term: Term::ZERO,
            maintenance: Maintenance::default(),
            views: Views(Arc::new(ArcSwap::from_pointee(view))),
        }
    }

    /// The readers' side.
    #[must_use]
    pub fn views(&self) -> Views {
        self.views.clone()
    }

    /// The current revision, including changes that are not yet published.
    #[must_use]
    pub fn revision(&self) -> Revision {
        Revision(self.revision)
    }

    /// The compact revision; `None` if there was no compaction (etcd shows -1).
    #[must_use]
    pub fn compact_revision(&self) -> Option<Revision> {
        (self.compacted >= 0).then_some(Revision(self.compacted))
    }

    /// Loads the index for keys that are written next into the processor's cache, for the first
    /// [`PREFETCH_KEYS_MAX`] of them. Changes no result.
    pub fn prefetch<'a>(&mut self, keys: impl Iterator<Item = &'a [u8]>) {
        self.paths = self.tree.prefetch(keys);
    }

    /// Like [`Mvcc::prefetch`]. Returns a guess of the revisions that writes of these keys will supersede.
    pub fn prefetch_revisions<'a>(&mut self, keys: impl Iterator<Item = &'a [u8]>) -> Vec<Rev> {
        let mut taken = ArrayVec::<_, PREFETCH_KEYS_MAX>::new();
        self.prefetch(keys.take(PREFETCH_KEYS_MAX).inspect(|key| taken.push(*key)));
        let head = |key: &&[u8]| Some(self.tree.head_by(key, Some(self.paths.peek(key)?))?.rev());
        taken.iter().filter_map(head).collect()
    }

    /// Starts a transaction for the effects of one log entry. It must be ended with
    /// [`WriteTxn::end`].
    pub fn begin(&mut self) -> WriteTxn<'_> {
        WriteTxn::new(self)
    }

    /// Compacts at `at`: after the next publication nothing below it can be read. The physical work
    /// is left to [`Mvcc::step_maintenance`].
    ///
    /// # Errors
    /// If `at` is not above the compact revision, or in the future; then nothing changes.
    pub fn compact(&mut self, at: i64) -> Result<(), MvccError> {
        if at <= self.compacted {
            return Err(MvccError::Compacted);
        }
        if at > self.revision {
            return Err(MvccError::FutureRevision);
        }
        self.maintenance
            .schedule(at, self.compacted, self.added_entries());
        self.compacted = at;
        self.unpublished = true;
        Ok(())
    }

    /// Does about `budget_entries` index entries or records of background work: hashes what a
    /// compaction covers, and drops what it supersedes. Returns whether any work is left. The
    /// result is published at once, or together with the next writes if some are not published yet.
    pub fn step_maintenance(&mut self, budget_entries: usize) -> bool {
        let done = self.maintain(budget_entries);
        if done.changed && !self.unpublished {
            self.show();
        }
        done.left
    }

    /// Whether a scheduled compaction still has work to do.
    #[must_use]
    pub fn compaction_pending(&self) -> bool {
        self.maintenance.is_compacting()
    }

    /// Makes all changes visible to readers, as the state after entry (`applied`, `term`).
    pub fn publish(&mut self, applied: Index, term: Term) {
        assert!(
            applied >= self.applied,
            "the state after entry {applied} was published after that of entry {}: the applied \
             index must not go back",
            self.applied
        );
        self.applied = applied;
        self.term = term;
        (self.unpublished, self.listed_keys) = (false, 0);
        self.show();
    }

    fn show(&mut self) {
        let view = View {
            tree: self.tree.share(),
            store: self.store.view(),
            revision: self.revision,
            compacted: self.compacted,
            applied: self.applied,
            term: self.term,
            hashes: self.hashes.clone(),
            dropped: self.dropped,
            size: self.size(),
        };
        self.views.0.store(Arc::new(view));
    }

    /// The error of a failed read that the writer depends on, if there was one. Everything written
    /// since is wrong and must not be published: the member must stop.
    #[must_use]
    pub fn read_failure(&self) -> Option<&ReadError> {
        self.read_error.get()
    }

    /// See [`Store::losses`].
    pub fn losses(&mut self) -> tenet_store::Losses {
        self.store.losses()
    }

    /// Lets the writer go on after a [`Mvcc::read_failure`] that came before its first write.
    pub fn forget_read_failure(&mut self) {
        self.read_error.take();
    }

    /// The error of a failed read, since the last call, that only a response needs. The writes are
    /// correct.
    pub fn take_response_error(&mut self) -> Option<ReadError> {
        self.response_error.take()
    }

    /// Starts a job that makes the published state durable, with the small tables that belong to
    /// it. The index is written too if `with_index`, and always by the first flush.
    ///
    /// # Panics
    /// If there are unpublished changes, or another job is running.
    pub fn flush(&mut self, tables: Chunks, with_index: bool) -> Job {
        assert!(
            !self.unpublished,
            "a flush at revision {} with changes that are not published",
            self.revision
        );
        let view = self.views.load();
        let with_index = with_index || !self.store.has_durable();
        self.store.flush(SideContents {
            cut: Cut {
                applied: older_if(planted(Incident::AppliedApart), self.applied),
                term: self.term,
                revision: self.revision(),
                compacted: self.compact_revision(),
            },
            tables,
            index: with_index.then(|| Box::new(IndexWriter::new(&view)) as Chunks),
        })
    }

    /// Moves values out of memory before the first flush: see [`Store::spill`].
    ///
    /// # Errors
    /// If they cannot be written.
    pub fn spill(&mut self, scratch: &mut dyn Scratch) -> Result<(), DiskError> {
        self.store.spill(scratch)
    }

    /// Makes the first flush replace the files of `other`: see [`Store::supersede`].
    ///
    /// # Panics
    /// Like [`Store::supersede`].
    pub fn supersede(&mut self, other: &Mvcc) {
        self.store.supersede(&other.store);
    }

    /// Starts a job that frees the space of compacted records: see [`Store::rewrite`].
    pub fn rewrite(&mut self) -> Option<Job> {
        self.store.rewrite()
    }

    /// Takes over the result of a job and publishes it.
    pub fn finished(&mut self, done: Done) {
        self.store.finished(done);
        if !self.unpublished {
            self.show();
        }
    }

    /// Notes that a job was abandoned. The store is as before the job.
    pub fn given_up(&mut self) {
        self.store.given_up();
    }

    /// The next step of the scrub over the store's files: see [`Store::scrub`].
    pub fn scrub(&mut self) -> Option<ScrubStep> {
        self.store.scrub()
    }

    /// Takes over the result of a scrub step: see [`Store::scrubbed`].
    pub fn scrubbed(&mut self, found: &Scrubbed) -> bool {
        self.store.scrubbed(found)
    }

    /// Frees unused memory: see [`Store::expire_buffers`].
    pub fn expire_buffers(&mut self, now_ms: u64) {
        self.store.expire_buffers(now_ms);
    }

    /// Sets whether a client waits for space: see [`Store::set_hurry`].
    pub fn set_hurry(&mut self, hurry: bool) {
        self.store.set_hurry(hurry);
    }

    /// Sets how much free space there is: see [`Store::set_free_bytes`].
    pub fn set_free_bytes(&mut self, bytes: u64) {
        self.store.set_free_bytes(bytes);
    }

    /// The store, for queries about it.
    #[must_use]
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// The number of entries in the index.
    #[must_use]
    pub fn index_entries(&self) -> u64 {
        self.tree.entries()
    }

    /// How much space the store takes.
    #[must_use]
    pub fn size(&self) -> Size {
        size_of_store(&self.store)
    }

    /// Size statistics of the index. Visits every node, so it is for measurements only.
    #[must_use]
    pub fn index_stats(&self) -> IndexStats {
        self.tree.stats()
    }
}

/// The previous index, for a planted bug.
fn older_if(older: bool, index: Index) -> Index {
    Index(index.get() - u64::from(older))
}

fn size_of_store(store: &Store) -> Size {
    let size = store.size();
    Size {
        db_bytes: size.total_bytes,
        db_in_use_bytes: size.live_bytes,
    }
}
