//! Builds the store from the entries of etcd's bucket `key`, in their order.
//!
//! Every entry is validated: its key must be a revision above the last one, and its value the
//! canonical form of a key-value that follows from the key's previous one. So the imported entries
//! have the same hash as in etcd, and a snapshot that etcd could not have written is rejected.
//!
//! One kind of entry belongs to no key: `etcdutl snapshot restore --bump-revision` writes an empty
//! value at the revision that it raises the store to. It is kept because it is part of the hash; no
//! request can read it.

use crate::Mvcc;
use crate::hash::CompactionHashes;
use crate::index::{Entry, Paths, TreeWriter};
use crate::record::{self, Numbers, Parts};
use tenet_base::disk::{DiskError, Scratch};
use tenet_base::sizes::SNAPSHOT_UNWRITTEN_BYTES_MAX;
use tenet_base::{Index, LeaseId, Revision, Term};
use tenet_store::{Rev, Store};

/// Why an entry cannot be imported.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImportError {
    /// etcd could not have written it.
    #[error("{0}")]
    Invalid(String),
    /// The scratch space takes no more values, and too many wait in memory.
    #[error(transparent)]
    Scratch(DiskError),
}

/// An import in progress.
#[derive(Debug, Default)]
pub struct Import {
    tree: TreeWriter,
    paths: Paths,
    store: Store,
    last: Rev,
    values: Values,
    /// The bytes of values that may follow in memory once the scratch space has failed.
    unwritten_bytes_left: u64,
}

/// Where values go until the first flush.
#[derive(Debug, Default)]
enum Values {
    #[default]
    Memory,
    Scratch(Box<dyn Scratch>),
    /// To memory, since the scratch space has failed.
    Unwritten(DiskError),
}

/// An imported entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Imported<'a> {
    /// Its key.
    pub key: &'a [u8],
    /// The lease that the key is attached to now.
    pub lease: Option<LeaseId>,
}

impl Import {
    /// An import into an empty store.
    #[must_use]
    pub fn new(store: Store) -> Self {
        Import {
            store,
            ..Import::default()
        }
    }

    /// Goes on with keys that were never flushed, so that their revision can be raised.
    #[must_use]
    pub fn resume(mvcc: Mvcc) -> Self {
        Import {
            tree: mvcc.tree,
            store: mvcc.store,
            last: Rev::new(mvcc.revision, 0),
            ..Import::default()
        }
    }

    /// Takes the scratch space back, for [`Mvcc::spill`].
    ///
    /// # Errors
    /// If it has failed.
    pub fn take_scratch(&mut self) -> Result<Option<Box<dyn Scratch>>, DiskError> {
        match std::mem::take(&mut self.values) {
            Values::Memory => Ok(None),
            Values::Scratch(scratch) => Ok(Some(scratch)),
            Values::Unwritten(error) => Err(error),
        }
    }

    /// Keeps the values in `scratch`, as long as it has space. Then memory takes
    /// `SNAPSHOT_UNWRITTEN_BYTES_MAX` more.
    #[must_use]
    pub fn with_scratch(self, scratch: Box<dyn Scratch>) -> Self {
        Import {
            values: Values::Scratch(scratch),
            unwritten_bytes_left: SNAPSHOT_UNWRITTEN_BYTES_MAX,
            ..self
        }
    }

    /// Sets another limit than that of [`Import::with_scratch`], after that call.
    #[must_use]
    pub fn with_unwritten_bytes_max(self, bytes_max: u64) -> Self {
        Import {
            unwritten_bytes_left: bytes_max,
            ..self
        }
    }

    /// Loads what the next entries, which have these values, need of the index. It takes up to
    /// [`crate::PREFETCH_KEYS_MAX`], and changes no result.
    pub fn prefetch<'a>(&mut self, values: impl Iterator<Item = &'a [u8]>) {
        self.paths = self.tree.prefetch(values.filter_map(record::key));
    }

    /// Adds an entry of the bucket.
    ///
    /// # Errors
    /// See [`ImportError`]. Then the import must be discarded.
    pub fn entry<'a>(
        &mut self,
        bucket_key: &[u8],
        value: &'a [u8],
    ) -> Result<Imported<'a>, ImportError> {
        let Some((rev, tombstone)) = parse_bucket_key(bucket_key) else {
            let shown = bucket_key.escape_ascii();
            return Err(ImportError::Invalid(format!("{shown} is not a revision")));
        };
        let wrong = |what: &str| ImportError::Invalid(format!("revision {rev}: {what}"));
        if rev <= self.last {
            return Err(wrong("not above the previous one"));
        }
        if rev.main <= 1 {
            return Err(wrong("the first change of a store has revision 2"));
        }
        let parts = record::parse(value)
            .ok_or_else(|| wrong("its value is not a key-value in the form that etcd writes"))?;
        let judge = |head: Option<&Entry>| judge(&parts, rev, tombstone, head);
        let guess = self.paths.take(parts.key);
        self.tree
            .set_judged(parts.key, guess, judge)
            .map_err(wrong)?;
        self.store
            .append_in_place(rev, tombstone, value.len(), |out| {
                out.extend_from_slice(value)
            });
        self.spill(value.len() as u64)?;
        self.last = rev;
        let lease = parts.numbers.lease;
        Ok(Imported {
            key: parts.key,
            lease: (lease != 0).then_some(LeaseId(lease)),
        })
    }

    /// Moves values out of memory, after one of `len_bytes` was added.
    fn spill(&mut self, len_bytes: u64) -> Result<(), ImportError> {
        match &mut self.values {
            Values::Memory => {}
            Values::Scratch(scratch) => {
                if let Err(error) = self.store.spill(scratch.as_mut()) {
                    self.values = Values::Unwritten(error);
                }
            }
            Values::Unwritten(error) => {
                let left = self.unwritten_bytes_left.checked_sub(len_bytes);
                self.unwritten_bytes_left =
                    left.ok_or_else(|| ImportError::Scratch(error.clone()))?;
            }
        }
        Ok(())
    }

    /// Raises the revision to `by` above the newest entry and returns it. The store must then be
    /// compacted there.
    ///
    /// # Errors
    /// If there is no such revision.
    pub fn bump(&mut self, by: u64) -> Result<Revision, ImportError> {
        let main = i64::try_from(by)
            .ok()
            .and_then(|by| self.last.main.checked_add(by))
            .filter(|main| *main < i64::MAX);
        let Some(main) = main else {
            let last = self.last.main;
            return Err(ImportError::Invalid(format!(
                "{by} revisions do not fit above {last}"
            )));
        };
        let mut key = [0; 17];
        key[..8].copy_from_slice(&main.to_be_bytes());
        key[8] = b'_';
        self.entry(&key, &[])?;
        Ok(Revision(main))
    }

    /// Completes the import as of log entry (`applied`, `term`). The snapshot's compaction at
    /// `compacted` may have been done only in part.
    #[must_use]
    pub fn finish(mut self, compacted: Option<Revision>, applied: Index, term: Term) -> Mvcc {
        if let Values::Scratch(scratch) = &mut self.values
            && let Some(drafts) = scratch.drafts()
        {
            // After an error the flush writes the rest.
            let _ = self.store.spill_rest(drafts);
        }
        let at = compacted.map_or(-1, |at| at.0);
        let revision = self.last.main.max(at).max(1);
        let mut mvcc = Mvcc::from_parts(self.tree, self.store, revision, -1);
        if at >= 0 {
            let compaction = mvcc.compact(at);
            assert!(
                compaction.is_ok(),
                "compacting {revision} at {at}: {compaction:?}"
            );
            while mvcc.compaction_pending() {
                mvcc.step_maintenance(usize::MAX);
            }
            // This is not the hash of what the original compaction covered.
            mvcc.hashes = CompactionHashes::default();
        }
        mvcc.publish(applied, term);
        mvcc
    }
}

/// The revision in a key of the bucket, and whether it is a tombstone's.
fn parse_bucket_key(key: &[u8]) -> Option<(Rev, bool)> {
    let (main, rest) = key.split_first_chunk()?;
    let (sub, tombstone) = rest.strip_prefix(b"_")?.split_first_chunk()?;
    let tombstone = match tombstone {
        b"" => false,
        b"t" => true,
        _ => return None,
    };
    let main = i64::from_be_bytes(*main);
    let sub = u32::try_from(i64::from_be_bytes(*sub)).ok()?;
    (main >= 0 && sub < 1 << 31).then(|| (Rev::new(main, sub), tombstone))
}

/// The index entry of a record, if it can follow the newest entry of its key.
fn judge(
    parts: &Parts<'_>,
    rev: Rev,
    tombstone: bool,
    head: Option<&Entry>,
) -> Result<Entry, &'static str> {
    let Numbers {
        create,
        modified,
        version,
        ..
    } = parts.numbers;
    if is_mark(parts) && !tombstone {
        return Ok(Entry::new(rev, 0, 0, false));
    }
    if parts.key.is_empty() {
        return Err("its key is empty");
    }
    let alive = head.filter(|head| !head.tombstone);
    if tombstone {
        let only_key = parts.numbers == Numbers::default() && parts.value.is_empty();
        if !only_key {
            return Err("a tombstone has more than a key");
        }
        if head.is_some() && alive.is_none() {
            return Err("a tombstone of a key that is already deleted");
        }
        return Ok(Entry::new(rev, 0, 0, true));
    }
    let follows = match (head, alive) {
        (_, Some(alive)) => create == alive.create && version == alive.version + 1,
        (Some(_), None) => create == rev.main && version == 1,
        // Earlier revisions may have been compacted.
        (None, None) => create > 1 && create <= rev.main && version >= 1,
    };
    match follows && modified == rev.main {
        true => Ok(Entry::new(rev, create, version, false)),
        false => Err("its key-value does not follow from the key's previous one"),
    }
}

/// Whether a record is the marker that a bump of the revision leaves.
pub(crate) fn is_mark(parts: &Parts<'_>) -> bool {
    parts.key.is_empty() && parts.value.is_empty() && parts.numbers == Numbers::default()
}
