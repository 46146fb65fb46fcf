//! Builds a state from a received snapshot.
//!
//! All of it is validated before any of it is used. A snapshot is rejected if it is damaged, if its
//! index differs from what the sender says, or if it has something that this version does not
//! support. This module must not know where the bytes are stored.

use super::entries::EntryReader;

use crate::directory::Layout;
use crate::identity::Identity;
use bytes::Bytes;
use tenet_base::disk::{DiskError, Scratch};
use tenet_base::{Index, Revision, Term};
use tenet_bolt::{BoltError, Content, Db, Entry, ReadAhead, Source};
use tenet_mvcc::PREFETCH_KEYS_MAX;
use tenet_proto::raftpb::Snapshot;
use tenet_state::{Export, Import, ImportError, State};
use tenet_store::chunk::ChunkError;

/// Why a snapshot is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TakeInError {
    /// It is not a valid bbolt file.
    #[error(transparent)]
    File(#[from] BoltError),
    /// It is not a valid stream of entries.
    #[error(transparent)]
    Stream(#[from] ChunkError),
    /// An entry is invalid.
    #[error("byte {offset}: {error}")]
    Entry {
        /// The offset of the entry, or of its chunk in a stream.
        offset: u64,
        /// What is wrong with it.
        error: ImportError,
    },
    /// Its values cannot be written.
    #[error("failed to write the values of the snapshot: {0}; {remedy}", remedy = remedy(.0))]
    Scratch(DiskError),
    /// The buckets are not nested as in etcd's database.
    #[error("byte {offset}: {what}")]
    Shape {
        /// The offset in the file.
        offset: u64,
        /// What is wrong.
        what: String,
    },
    /// The index or term is not what the sender says.
    #[error(
        "the snapshot has the state at entry {index} of term {term}, but its sender announced entry \
         {sent_index} of term {sent_term}"
    )]
    OtherPlace {
        #[allow(missing_docs)]
        index: Index,
        #[allow(missing_docs)]
        term: Term,
        #[allow(missing_docs)]
        sent_index: Index,
        #[allow(missing_docs)]
        sent_term: Term,
    },
}

fn remedy(error: &DiskError) -> &'static str {
    match error.no_space {
        true => "make space for about its size on the disk of the data directory",
        false => "check the disk of the data directory",
    }
}

/// Checks a snapshot file and passes all its entries to `import`. Returns its newest revision.
///
/// # Errors
/// See [`TakeInError`]. Then `import` must be discarded.
pub fn take_in(source: impl Source, import: &mut Import) -> Result<Revision, TakeInError> {
    let db = Db::open(ReadAhead::new(source))?;
    import_all(&db, import).map_err(|error| match error {
        TakeInError::File(_) | TakeInError::Scratch(_) => error,
        // Damage to the file is the likelier cause, and has another remedy.
        _ => db
            .walk_all()
            .find_map(Result::err)
            .map_or(error, Into::into),
    })
}

fn import_all(db: &Db<impl Source>, import: &mut Import) -> Result<Revision, TakeInError> {
    let (mut bucket, mut group, mut newest) = (Bytes::new(), Vec::new(), 0);
    for found in db.walk_all() {
        let (
            depth,
            Entry {
                key,
                content,
                offset,
            },
        ) = found?;
        if group.len() == PREFETCH_KEYS_MAX || depth == 0 {
            import_group(import, &bucket, &group)?;
            group.clear();
        }
        let misshapen = |what| Err(TakeInError::Shape { offset, what });
        let shown = key.escape_ascii();
        match (depth, content) {
            (0, Content::Bucket(_)) => bucket = key,
            (0, Content::Value(_)) => {
                return misshapen(format!("{shown} is a value, but must be a bucket"));
            }
            (_, Content::Bucket(_)) => {
                let bucket = bucket.escape_ascii();
                return misshapen(format!(
                    "bucket {bucket} has a nested bucket {shown}, which etcd never writes"
                ));
            }
            (_, Content::Value(value)) => {
                if bucket == Export::KEYS {
                    newest = key
                        .first_chunk()
                        .map_or(0, |main| i64::from_be_bytes(*main));
                }
                group.push((offset, key, value));
            }
        }
    }
    import_group(import, &bucket, &group).map(|()| Revision(newest))
}

/// Imports up to [`PREFETCH_KEYS_MAX`] entries of a bucket, each with its offset, key and value.
fn import_group<B: AsRef<[u8]>>(
    import: &mut Import,
    bucket: &[u8],
    group: &[(u64, B, B)],
) -> Result<(), TakeInError> {
    import.prefetch(bucket, group.iter().map(|(_, _, value)| value.as_ref()));
    for &(offset, ref key, ref value) in group {
        let taken = import.entry(bucket, key.as_ref(), value.as_ref());
        taken.map_err(|error| match error {
            ImportError::Scratch(error) => TakeInError::Scratch(error),
            error => TakeInError::Entry { offset, error },
        })?;
    }
    Ok(())
}

/// Builds states from the snapshots that a member receives.
#[derive(Clone, Debug)]
pub struct Receiver {
    config: tenet_state::Config,
    identity: Identity,
}

impl Receiver {
    /// For the member with this identity.
    #[must_use]
    pub fn new(config: tenet_state::Config, identity: Identity) -> Self {
        Receiver { config, identity }
    }

    /// The settings of the states that it builds.
    #[must_use]
    pub fn config(&self) -> &tenet_state::Config {
        &self.config
    }

    /// Builds the state of a snapshot file that was received with the metadata `snapshot`. Its
    /// values are kept in `scratch` until they are in the store.
    ///
    /// # Errors
    /// See [`TakeInError`].
    pub fn state(
        &self,
        file: impl Source,
        snapshot: &Snapshot,
        scratch: Box<dyn Scratch>,
    ) -> Result<Box<State>, TakeInError> {
        let mut import = self.import(scratch);
        take_in(file, &mut import)?;
        finish(import, snapshot)
    }

    /// Starts to build the state of a snapshot that arrives as a stream of entries. Its values are
    /// kept in `scratch` until they are in the store.
    #[must_use]
    pub fn incoming(&self, scratch: Box<dyn Scratch>) -> StreamImport {
        StreamImport::over(self.import(scratch))
    }

    fn import(&self, scratch: Box<dyn Scratch>) -> Import {
        let store = Layout::new().empty_store(self.identity);
        Import::of_leader(self.config.clone(), store).with_scratch(scratch)
    }
}

/// Builds a state while its entries arrive.
#[derive(Debug)]
pub struct StreamImport {
    entries: EntryReader,
    import: Import,
}

impl StreamImport {
    /// Passes the entries to `import`.
    #[must_use]
    pub fn over(import: Import) -> Self {
        let entries = EntryReader::new();
        StreamImport { entries, import }
    }

    /// The import of a stream that is complete.
    ///
    /// # Errors
    /// If it is not.
    pub fn into_import(self) -> Result<Import, TakeInError> {
        self.entries.finish()?;
        Ok(self.import)
    }

    /// Processes the next bytes of the stream.
    ///
    /// # Errors
    /// See [`TakeInError`]. Then the whole snapshot must be discarded.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), TakeInError> {
        let import = &mut self.import;
        self.entries
            .push(bytes, |bucket, group| import_group(import, bucket, group))
    }

    /// Returns the state, after a check against the metadata `snapshot`.
    ///
    /// # Errors
    /// If the stream is incomplete, or the index or term differ.
    pub fn finish(self, snapshot: &Snapshot) -> Result<Box<State>, TakeInError> {
        finish(self.into_import()?, snapshot)
    }
}

fn finish(import: Import, snapshot: &Snapshot) -> Result<Box<State>, TakeInError> {
    let mut state = Box::new(import.finish_of_leader());
    let (index, term) = state.applied();
    let (sent_index, sent_term) = (Index(snapshot.index()), Term(snapshot.term()));
    if (index, term) != (sent_index, sent_term) {
        return Err(TakeInError::OtherPlace {
            index,
            term,
            sent_index,
            sent_term,
        });
    }
    let metadata = snapshot.metadata.as_ref();
    if let Some(conf_state) = metadata.and_then(|metadata| metadata.conf_state.clone()) {
        state.set_conf_state(conf_state);
    }
    Ok(state)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::snapshot::SnapshotFile;
    use tenet_base::MemberId;
    use tenet_base::memory_disk::MemoryScratch;
    use tenet_base::sizes::SNAPSHOT_UNWRITTEN_BYTES_MAX;
    use tenet_proto::etcdserverpb::{InternalRaftRequest, PutRequest};
    use tenet_state::Config;
    use tenet_store::Store;

    const MIB: usize = 1 << 20;

    fn config() -> Config {
        Config {
            member: MemberId(1),
            min_lease_ttl_s: 2,
            quota_bytes: 0,
            learners_max: 1,
        }
    }

    /// A snapshot with so many values of a MiB.
    fn file(values: u64) -> Bytes {
        let mut state = State::new(config());
        for index in 1..=values {
            let put = InternalRaftRequest {
                id: index,
                put: Some(PutRequest {
                    key: "k".into(),
                    value: vec![7; MIB].into(),
                    ..PutRequest::default()
                }),
                ..InternalRaftRequest::default()
            };
            state.apply(Index(index), Term(1), &put).unwrap();
        }
        let pieces = SnapshotFile::plan(state.export()).unwrap();
        Vec::from_iter(pieces.map(Result::unwrap)).concat().into()
    }

    #[test]
    fn a_snapshot_that_does_not_fit_on_the_disk_is_given_up_before_it_fills_the_memory() {
        let values = SNAPSHOT_UNWRITTEN_BYTES_MAX / MIB as u64 + 8;
        let (file, whole) = (file(values), Ok(Revision(values as i64 + 1)));
        let import = |room_bytes| {
            let scratch = Box::new(MemoryScratch { room_bytes });
            Import::new(config(), Store::default()).with_scratch(scratch)
        };
        let error = take_in(file.clone(), &mut import(2 * MIB)).unwrap_err();
        assert_eq!(
            error.to_string(),
            "failed to write the values of the snapshot: write scratch: there is no space left; \
             make space for about its size on the disk of the data directory"
        );
        assert_eq!(take_in(file.clone(), &mut import(12 * MIB)), whole);
        let mut unlimited = import(2 * MIB).with_unwritten_bytes_max(u64::MAX);
        assert_eq!(take_in(file, &mut unlimited), whole);
    }
}
