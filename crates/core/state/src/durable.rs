//! The durable form of the state: the keys in the files of the store, and the small tables in one
//! file beside them, both as of the same applied entry.
//!
//! Format of the tables file, numbers big-endian:
//! - `TENETST1`, eight bytes;
//! - one frame per entry: length of the rest (u32), CRC-32C of the rest (u32), bucket (u8), key
//!   length (u32), key, value;
//! - an end frame: bucket 0, whose value is the number of frames before it (u64).
//!
//! Entries are those of etcd's buckets (see `tables`), leases before the keys attached to them. The
//! tables are written whole with each cut, which is cheap enough because a cut is made only after
//! the log has grown by twice their size.

use crate::later_entries::LaterEntries;
use crate::state::{Config, State};
use crate::tables::{APPLIED, Bucket, TERM, Tables, compaction_entries};
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use std::sync::Arc;
use tenet_base::disk::{DiskError, DiskView, FilePath};
use tenet_base::incidents::{Incident, planted};
use tenet_base::sizes::WAL_RECORD_BYTES_MAX;
use tenet_base::{Index, crc};
use tenet_mvcc::{Mvcc, View};
use tenet_store::{Done, Job, Losses, Opened, ReadError, ScrubStep, Scrubbed};

const MAGIC: &[u8; 8] = b"TENETST1";
const END: u8 = 0;
/// Minimum size of the chunks that entries are collected into.
const CHUNK_BYTES: usize = 64 * 1024;

/// Why a state cannot be recovered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecoverError {
    /// A file of the store cannot be read or is damaged.
    #[error(transparent)]
    Keys(#[from] ReadError),
    /// The tables cannot be read.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// Not a tables file, or one of another format.
    #[error("{path} does not begin with {}: another version of this program wrote it", MAGIC.escape_ascii())]
    NotTables {
        /// The file.
        path: FilePath,
    },
    /// The tables file is damaged or truncated.
    #[error("{path} is damaged at byte {offset}: {reason}")]
    Damaged {
        /// The file.
        path: FilePath,
        /// Where the damage was found, in bytes from the start.
        offset: u64,
        /// What is wrong there.
        reason: String,
    },
    /// Keys and small tables are of different entries.
    #[error("{path} holds tables as of log entry {tables}, but the keys are as of entry {keys}")]
    Mixed {
        /// The file of the tables.
        path: FilePath,
        /// The entry that the tables are as of.
        tables: u64,
        /// The entry that the keys are as of.
        keys: u64,
    },
}

/// Computes the hash over the whole state; belongs on a thread that may be busy for long.
#[derive(Debug)]
pub struct HashJob {
    before_keys: Vec<(Bucket, LaterEntries)>,
    keys: Arc<View>,
    after_keys: Vec<(Bucket, LaterEntries)>,
}

impl HashJob {
    /// Reads all keys and returns the hash.
    #[must_use]
    pub fn run(&self) -> u32 {
        let crc = self.before_keys.iter().fold(0, hash_bucket);
        let crc = self.keys.hash_all(crc);
        self.after_keys.iter().fold(crc, hash_bucket)
    }
}

fn hash_bucket(crc: u32, (bucket, entries): &(Bucket, LaterEntries)) -> u32 {
    let named = crc::extend(crc, bucket.name().as_bytes());
    entries.clone().encode().fold(named, |crc, (key, value)| {
        crc::extend(crc::extend(crc, &key), &value)
    })
}

impl State {
    /// Publishes the state and starts a job that makes it durable.
    ///
    /// # Panics
    /// If another job is running.
    pub fn flush(&mut self, with_index: bool) -> Job {
        self.publish();
        let applied = self.tables.applied;
        if planted(Incident::AppliedApart) {
            self.tables.applied = Index(applied.get() - 1);
        }
        let tables = chunks(&self.tables);
        self.tables.applied = applied;
        self.mvcc.flush(Box::new(tables), with_index)
    }

    /// Lets the first flush of this state, which came as a snapshot, replace the files of `other`,
    /// which must not start another job.
    ///
    /// # Panics
    /// If this state is already durable, or if `other` has a running job.
    pub fn supersede(&mut self, other: &State) {
        self.mvcc.supersede(&other.mvcc);
    }

    /// Starts a job that frees the space of compacted records, if there is enough to free.
    pub fn rewrite(&mut self) -> Option<Job> {
        self.mvcc.rewrite()
    }

    /// Takes over the result of a job and publishes it.
    pub fn finished(&mut self, done: Done) {
        self.mvcc.finished(done);
        self.publish();
    }

    /// Notes that a job was abandoned. The state is as before the job.
    pub fn given_up(&mut self) {
        self.mvcc.given_up();
    }

    /// The next step of the scrub over all files; `None` at the end of a pass, or while a job is
    /// running.
    pub fn scrub(&mut self) -> Option<ScrubStep> {
        self.mvcc.scrub()
    }

    /// Takes over what a step of the scrub found. Returns whether values were lost that are still
    /// readable.
    pub fn scrubbed(&mut self, found: &Scrubbed) -> bool {
        self.mvcc.scrubbed(found)
    }

    /// The values that cannot be read and are still needed.
    pub fn losses(&mut self) -> Losses {
        self.mvcc.losses()
    }

    /// Allows another attempt at an entry that has ended in [`Fatal::Unreadable`](crate::Fatal). Such an
    /// entry has changed nothing: it reads what it depends on before its first write.
    pub fn forget_unreadable(&mut self) {
        self.mvcc.forget_read_failure();
    }

    /// Frees the memory that writes have not needed for a while.
    pub fn expire_buffers(&mut self, now_ms: u64) {
        self.mvcc.expire_buffers(now_ms);
    }

    /// Sets whether a client is waiting for space to be freed.
    pub fn set_hurry(&mut self, hurry: bool) {
        self.mvcc.set_hurry(hurry);
    }

    /// Sets how much free space there is for files.
    pub fn set_free_bytes(&mut self, bytes: u64) {
        self.mvcc.set_free_bytes(bytes);
    }

    /// Bytes of the small tables when they were last written.
    #[must_use]
    pub fn tables_bytes(&self) -> u64 {
        self.store().tables_bytes()
    }

    /// Recovers the state at the cut of a store.
    ///
    /// # Errors
    /// If any of its files is damaged or incomplete.
    pub fn recover(
        config: Config,
        disk: &dyn DiskView,
        opened: Opened,
    ) -> Result<State, RecoverError> {
        let path = opened.tables.clone();
        // The manifest's length was compared with the file's when the store was opened.
        let bytes = disk.read_at(&path, 0, opened.manifest.tables.bytes as usize)?;
        let mut source = Source {
            path: &path,
            bytes: &bytes,
            offset: 0,
        };
        let mut tables = read_tables(&config, &mut source)?;
        // The index can use its memory.
        drop(bytes);
        let cut = opened.manifest.cut;
        if (tables.applied, tables.term) != (cut.applied, cut.term) {
            return Err(RecoverError::Mixed {
                path,
                tables: tables.applied.get(),
                keys: cut.applied.get(),
            });
        }
        let mvcc = Mvcc::recover(disk, opened)?;
        let restored = tables
            .leases
            .finish_restore(&mvcc.views().load(), disk.cores());
        restored.map_err(|reason| RecoverError::Damaged {
            path,
            offset: 0,
            reason,
        })?;
        Ok(State::of(config, mvcc, tables))
    }

    /// Publishes the state and prepares the hash of etcd's Maintenance.Hash: over all buckets,
    /// without the entries that differ between members by nature.
    pub fn hash_job(&mut self) -> HashJob {
        self.publish();
        let hashed = |bucket| (bucket, self.hashed_entries(bucket));
        HashJob {
            before_keys: Bucket::BEFORE_KEYS.map(hashed).into(),
            keys: self.mvcc.views().load(),
            after_keys: Bucket::AFTER_KEYS.map(hashed).into(),
        }
    }

    fn hashed_entries(&self, bucket: Bucket) -> LaterEntries {
        let entries = self.tables.entries(bucket);
        if bucket != Bucket::Meta {
            return entries;
        }
        let equal = entries
            .encode()
            .filter(|(key, _)| key != APPLIED && key != TERM);
        let compaction = compaction_entries(self.mvcc.compact_revision());
        LaterEntries::Encoded(equal.chain(compaction).collect())
    }
}

/// The members in a tables file, for a store whose other files may be damaged.
///
/// # Errors
/// If the file is damaged or incomplete.
pub fn stored_members(
    config: &Config,
    path: &FilePath,
    bytes: &[u8],
) -> Result<Vec<crate::Member>, RecoverError> {
    let mut source = Source {
        path,
        bytes,
        offset: 0,
    };
    let tables = read_tables(config, &mut source)?;
    Ok(tables.members.iter().cloned().collect())
}

/// The file of the tables as they are now. It is encoded while its chunks are taken.
fn chunks(tables: &Tables) -> impl Iterator<Item = Bytes> + use<> {
    let all = Bucket::BEFORE_KEYS
        .into_iter()
        .chain(Bucket::AFTER_KEYS)
        .chain([Bucket::LeasedKeys]);
    let buckets = Vec::from_iter(all.map(|bucket| (bucket, tables.entries(bucket).encode())));
    let mut entries = buckets
        .into_iter()
        .flat_map(|(bucket, entries)| entries.map(move |entry| (bucket, entry)));
    let mut next = Some(BytesMut::from(&MAGIC[..]));
    let mut frames: u64 = 0;
    std::iter::from_fn(move || {
        let mut chunk = next.take()?;
        for (bucket, (key, value)) in &mut entries {
            put_frame(&mut chunk, bucket as u8, &key, &value);
            frames += 1;
            if chunk.len() >= CHUNK_BYTES {
                next = Some(BytesMut::with_capacity(2 * CHUNK_BYTES));
                return Some(chunk.freeze());
            }
        }
        put_frame(&mut chunk, END, &[], &frames.to_be_bytes());
        Some(chunk.freeze())
    })
}

fn put_frame(out: &mut BytesMut, bucket: u8, key: &[u8], value: &[u8]) {
    let start = out.len();
    let key_len = u32::try_from(key.len()).expect("keys are limited");
    let len = u32::try_from(5 + key.len() + value.len()).expect("entries are limited");
    out.put_u32(len);
    out.put_u32(0);
    out.put_u8(bucket);
    out.put_u32(key_len);
    out.put_slice(key);
    out.put_slice(value);
    let sum = crc::crc32c(&out[start + 8..]);
    out[start + 4..start + 8].copy_from_slice(&sum.to_be_bytes());
}

fn read_tables(config: &Config, source: &mut Source<'_>) -> Result<Tables, RecoverError> {
    if source.take(MAGIC.len())? != MAGIC {
        let path = source.path.clone();
        return Err(RecoverError::NotTables { path });
    }
    let mut tables = Tables::new(config);
    let mut frames: u64 = 0;
    loop {
        let offset = source.offset;
        let frame = read_frame(source)?;
        let damaged = |reason: String| source.damaged(offset, reason);
        if frame.bucket == END {
            if frame.value != frames.to_be_bytes() || !source.bytes.is_empty() {
                return Err(damaged(format!(
                    "the end frame does not match the {frames} entries before it"
                )));
            }
            return Ok(tables);
        }
        let bucket = Bucket::from_number(frame.bucket)
            .ok_or_else(|| damaged(format!("unknown table {}", frame.bucket)))?;
        let restored = tables.restore(bucket, frame.key, frame.value);
        restored.map_err(damaged)?;
        frames += 1;
    }
}

struct Frame<'a> {
    bucket: u8,
    key: &'a [u8],
    value: &'a [u8],
}

fn read_frame<'a>(source: &mut Source<'a>) -> Result<Frame<'a>, RecoverError> {
    let offset = source.offset;
    let mut head = source.take(8)?;
    let (len, sum) = (head.get_u32() as usize, head.get_u32());
    // No entry can be longer than the log record that it came in.
    if !(5..=WAL_RECORD_BYTES_MAX as usize).contains(&len) {
        return Err(source.damaged(offset, "the length of an entry is out of bounds"));
    }
    let mut body = source.take(len)?;
    if crc::crc32c(body) != sum {
        return Err(source.damaged(offset, "the checksum of an entry does not match"));
    }
    let (bucket, key_len) = (body.get_u8(), body.get_u32() as usize);
    if key_len > body.len() {
        return Err(source.damaged(offset, "the key of an entry is longer than the entry"));
    }
    let (key, value) = body.split_at(key_len);
    Ok(Frame { bucket, key, value })
}

/// The part of the tables file that is not read yet.
struct Source<'a> {
    path: &'a FilePath,
    bytes: &'a [u8],
    offset: u64,
}

impl<'a> Source<'a> {
    fn take(&mut self, len: usize) -> Result<&'a [u8], RecoverError> {
        let Some(taken) = self.bytes.split_off(..len) else {
            let end = self.offset + self.bytes.len() as u64;
            return Err(self.damaged(end, "the file ends in the middle of an entry"));
        };
        self.offset += len as u64;
        Ok(taken)
    }

    fn damaged(&self, offset: u64, reason: impl Into<String>) -> RecoverError {
        RecoverError::Damaged {
            path: self.path.clone(),
            offset,
            reason: reason.into(),
        }
    }
}
