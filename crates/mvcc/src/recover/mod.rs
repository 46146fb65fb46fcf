//! Recovers the index from its file (see [`crate::index_file`] for the format) and from the records
//! after it.
//!
//! Checked are the checksums and numbering of chunks, the order of entries, that the store has a
//! record for each, and that every record after the index follows from the previous state of its
//! key. The records that the index names are not read: that would make a start as slow as reading
//! everything.

mod named;

use crate::Mvcc;
use crate::import::is_mark;
use crate::index::{Builder, Entry, PREFETCH_KEYS_MAX, Paths, Tree};
use crate::index_file::{KIND_END, KIND_ENTRIES, KIND_HEAD, MAGIC};
use crate::record;
use named::Named;
use std::cmp::Ordering;
use tenet_base::disk::{DiskView, FilePath};
use tenet_base::incidents::{Incident, planted};
use tenet_store::chunk::{Chunk, ChunkReader};
use tenet_store::{Cut, Opened, ReadError, Record, Rev, varint};

/// Bytes of the file per read.
const READ_BYTES: usize = 1024 * 1024;
/// Reads that the medium works on while an earlier one is decoded.
const READS_AHEAD: u64 = 8;

impl Mvcc {
    /// Recovers the store at its cut and publishes it.
    ///
    /// # Errors
    /// If a file cannot be read, is damaged, or does not match the others.
    pub fn recover(disk: &dyn DiskView, opened: Opened) -> Result<Mvcc, ReadError> {
        let Opened {
            mut store,
            manifest,
            index: path,
            ..
        } = opened;
        let view = store.view();
        let records = manifest.segments.iter().map(|file| file.records).sum();
        let named = Named::new(&view, manifest.index.revision.get(), records);
        let mut reading = Reading::new(&path, named);
        reading.read(disk)?;
        let Reading {
            head,
            builder,
            named,
            ..
        } = reading;
        let mut live = named.into_records();
        let cut = manifest.cut;
        let compacted = cut.compacted.map_or(-1, |at| at.get());
        if head.revision != manifest.index.revision.get()
            || head.revision > cut.revision.get()
            || head.compacted > compacted
        {
            let reason = format!(
                "it is of revision {} compacted at {}, the manifest says {} for a store at {} \
                 compacted at {compacted}",
                head.revision, head.compacted, manifest.index.revision, cut.revision
            );
            return Err(damaged(&path, 0, reason));
        }
        let mut tree = builder.finish();
        let behind = Rev::new(head.revision + 1, 0);
        let mut behind_index = 0;
        let mut newest_put = head.revision;
        let mut records = view.scan(behind).peekable();
        while records.peek().is_some() {
            let group = records.by_ref().take(PREFETCH_KEYS_MAX);
            let group = group.collect::<Result<Vec<_>, _>>()?;
            let parsed = group.iter().filter_map(|found| record::parse(&found.data));
            let mut paths = tree.prefetch(parsed.map(|parts| parts.key));
            for found in &group {
                let followed = follow(&mut tree, &mut paths, found, &cut);
                followed.map_err(|reason| damaged(&path, 0, reason))?;
                live.insert(found.place);
                behind_index += 1;
                if !found.tombstone {
                    newest_put = found.rev.main;
                }
            }
        }
        store.recovered(&live, behind_index);
        let revision = match planted(Incident::RevisionOfKeys) {
            true => newest_put,
            false => cut.revision.get(),
        };
        let mut mvcc = Mvcc::from_parts(tree, store, revision, compacted);
        if compacted > head.compacted {
            mvcc.maintenance.resume(compacted);
        }
        mvcc.publish(cut.applied, cut.term);
        Ok(mvcc)
    }
}

/// Adds a record that is newer than the index.
fn follow(tree: &mut Tree, paths: &mut Paths, found: &Record, cut: &Cut) -> Result<(), String> {
    let rev = found.rev;
    let Some(parts) = record::parse(&found.data) else {
        return Err(format!("record {rev} is not a key-value"));
    };
    if rev.main > cut.revision.get() {
        return Err(format!(
            "record {rev} is above revision {} of the cut",
            cut.revision
        ));
    }
    if found.tombstone {
        if tree.head_by(parts.key, paths.peek(parts.key)).is_none() {
            return Err(format!("record {rev} deletes a key that does not exist"));
        }
        tree.delete(parts.key, rev, paths.take(parts.key));
        return Ok(());
    }
    if is_mark(&parts) {
        tree.set(parts.key, rev, Entry::new(rev, 0, 0, false));
        return Ok(());
    }
    let entry = tree.put(parts.key, rev, paths.take(parts.key));
    let numbers = parts.numbers;
    if (numbers.create, numbers.modified, numbers.version)
        != (entry.create, rev.main, entry.version)
    {
        return Err(format!(
            "record {rev} is version {} of a key created at {}, but the index before it says {} \
             and {}",
            numbers.version, numbers.create, entry.version, entry.create
        ));
    }
    Ok(())
}

#[derive(Clone, Copy, Debug)]
struct Head {
    revision: i64,
    compacted: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Head,
    Entries,
    Done,
}

/// The index while it is read.
struct Reading<'a> {
    path: &'a FilePath,
    chunks: ChunkReader,
    stage: Stage,
    head: Head,
    builder: Builder,
    named: Named<'a>,
    /// The key and the revision of the last entry.
    key: Vec<u8>,
    last_rev: Rev,
    entries: u64,
}

/// A position in a chunk, for reading and for errors.
struct Cursor<'a> {
    rest: &'a [u8],
    end: u64,
}

impl<'a> Cursor<'a> {
    fn new(chunk: &'a Chunk) -> Self {
        Cursor {
            rest: &chunk.payload,
            end: chunk.offset + chunk.payload.len() as u64,
        }
    }

    fn offset(&self) -> u64 {
        self.end - self.rest.len() as u64
    }

    #[inline(always)]
    fn number(&mut self) -> Option<u64> {
        varint::take(&mut self.rest)
    }

    fn fixed(&mut self) -> Option<u64> {
        let bytes = self.bytes(8)?;
        Some(u64::from_le_bytes(bytes.try_into().ok()?))
    }

    fn bytes(&mut self, len: u64) -> Option<&'a [u8]> {
        let (bytes, rest) = self.rest.split_at_checked(usize::try_from(len).ok()?)?;
        self.rest = rest;
        Some(bytes)
    }
}

fn damaged(path: &FilePath, offset: u64, reason: impl Into<String>) -> ReadError {
    ReadError::Damaged {
        path: path.clone(),
        offset,
        reason: reason.into(),
    }
}

impl<'a> Reading<'a> {
    fn new(path: &'a FilePath, named: Named<'a>) -> Self {
        Reading {
            path,
            chunks: ChunkReader::new(MAGIC),
            stage: Stage::Head,
            head: Head {
                revision: 0,
                compacted: 0,
            },
            builder: Builder::default(),
            named,
            key: Vec::new(),
            last_rev: Rev::MAX,
            entries: 0,
        }
    }

    fn read(&mut self, disk: &dyn DiskView) -> Result<(), ReadError> {
        let (mut offset, mut announced) = (0, 0);
        loop {
            while announced <= offset + READS_AHEAD * READ_BYTES as u64 {
                disk.read_ahead(self.path, announced, READ_BYTES as u64);
                announced += READ_BYTES as u64;
            }
            let piece = disk.read_at(self.path, offset, READ_BYTES)?;
            if piece.is_empty() {
                break;
            }
            offset += piece.len() as u64;
            self.chunks.push(&piece);
            while let Some(chunk) = self.next_chunk()? {
                self.chunk(&chunk)?;
            }
        }
        if self.stage == Stage::Done && !self.chunks.has_rest() {
            return Ok(());
        }
        let reason = "the end is missing";
        Err(damaged(self.path, self.chunks.offset(), reason))
    }

    fn next_chunk(&mut self) -> Result<Option<Chunk>, ReadError> {
        let chunk = self.chunks.next_chunk();
        chunk.map_err(|error| damaged(self.path, error.offset, error.reason))
    }

    fn chunk(&mut self, chunk: &Chunk) -> Result<(), ReadError> {
        let mut cursor = Cursor::new(chunk);
        let read = match (self.stage, chunk.kind) {
            (Stage::Head, KIND_HEAD) => self.head(&mut cursor),
            (Stage::Entries, KIND_ENTRIES) => self.entries(&mut cursor),
            (Stage::Entries, KIND_END) => self.end(&mut cursor),
            (_, kind) => Err(format!("a chunk of kind {kind} does not belong here")),
        };
        let rest = cursor.rest.len();
        let read = match read {
            Ok(()) if rest > 0 => Err(format!("the chunk has {rest} bytes too many")),
            read => read,
        };
        read.map_err(|reason| damaged(self.path, cursor.offset(), reason))
    }

    fn head(&mut self, cursor: &mut Cursor<'_>) -> Result<(), String> {
        let mut number = || cursor.fixed().ok_or("the head is too short");
        self.head = Head {
            revision: number()? as i64,
            compacted: number()? as i64,
        };
        let (_applied, _term) = (number()?, number()?);
        let Head {
            revision,
            compacted,
        } = self.head;
        if revision < 1 || compacted < -1 || compacted > revision {
            return Err(format!(
                "revision {revision} cannot be compacted at {compacted}"
            ));
        }
        self.stage = Stage::Entries;
        Ok(())
    }

    fn entries(&mut self, cursor: &mut Cursor<'_>) -> Result<(), String> {
        // The first key of a chunk shares nothing.
        let mut shared_max = 0;
        while !cursor.rest.is_empty() {
            let order = take_key(cursor, &mut self.key, shared_max);
            let taken = order.zip(take_entry(cursor, &self.key));
            let (order, entry) = taken.ok_or("an entry cannot be decoded")?;
            self.entry(order, entry)?;
            shared_max = self.key.len();
        }
        Ok(())
    }

    /// Adds an entry of the current key. `order` is that of the previous key to it.
    fn entry(&mut self, order: Ordering, entry: Entry) -> Result<(), String> {
        let rev = entry.rev();
        let ordered = match order {
            Ordering::Less => true,
            Ordering::Equal => rev < self.last_rev,
            Ordering::Greater => false,
        };
        if !ordered {
            return Err(format!("entry {rev} is out of order"));
        }
        if rev.main > self.head.revision {
            return Err(format!(
                "entry {rev} is above revision {}",
                self.head.revision
            ));
        }
        self.named.insert(rev, entry.tombstone)?;
        self.builder.push(&self.key, order.is_eq(), entry);
        self.last_rev = rev;
        self.entries += 1;
        Ok(())
    }

    fn end(&mut self, cursor: &mut Cursor<'_>) -> Result<(), String> {
        let entries = cursor.fixed().ok_or("the end is too short")?;
        if entries != self.entries {
            return Err(format!(
                "the end says {entries} entries, but there are {}",
                self.entries
            ));
        }
        self.named.check()?;
        self.stage = Stage::Done;
        Ok(())
    }
}

/// Replaces the previous key by the next one. Returns the order of the previous to the next.
#[inline]
fn take_key(cursor: &mut Cursor<'_>, key: &mut Vec<u8>, shared_max: usize) -> Option<Ordering> {
    let shared = usize::try_from(cursor.number()?).ok();
    let shared = shared.filter(|shared| *shared <= shared_max)?;
    let rest = cursor.number()?;
    let rest = cursor.bytes(rest)?;
    // Within a chunk the first byte decides.
    let order = key[shared..].iter().cmp(rest);
    key.truncate(shared);
    key.extend_from_slice(rest);
    Some(order)
}

/// Decodes what follows the key of an entry.
#[inline]
fn take_entry(cursor: &mut Cursor<'_>, key: &[u8]) -> Option<Entry> {
    let main = i64::try_from(cursor.number()?).ok()?;
    let sub = cursor.number()?;
    let tombstone = sub & 1 != 0;
    let (age, version) = if tombstone {
        (main, 0)
    } else {
        let age = i64::try_from(cursor.number()?).ok()?;
        (age, i64::try_from(cursor.number()?).ok()?)
    };
    let create = main.checked_sub(age)?;
    // The marker that a restore with a raised revision leaves has neither.
    let is_mark = key.is_empty() && create == 0 && version == 0;
    let sane = main > 1 && (tombstone || is_mark || (create > 1 && version > 0));
    let rev = Rev::new(main, u32::try_from(sub >> 1).ok()?);
    sane.then_some(Entry::new(rev, create, version, tombstone))
}
