//! Writes the index to a file, so that a start need not read every record.
//!
//! The stream is framed by [`tenet_store::chunk`]: checksummed, numbered chunks after a magic that
//! names the version. The kinds of chunks, in this order:
//!
//! ```text
//! 1 head     revision i64 | compact revision i64 (-1: never) | applied u64 | term u64
//! 2 entries  any number of: length of the prefix shared with the previous key v |
//!            length of the rest v | the rest |
//!            main v | sub * 2 + tombstone v | unless a tombstone: main - create v | version v
//! 3 end      number of entries u64
//! ```
//! Fixed numbers are little-endian, `v` is protobuf's varint. The first key of a chunk shares no
//! prefix. Entries are in key order and, within a key, from the newest revision to the oldest. Each
//! names a record of the store.
//!
//! The file holds what a finished compaction at the compact revision leaves, whatever the progress
//! of the physical compaction.

use crate::View;
use crate::index::{Delta, Entry, Leaves, WholeLeaf};
use bytes::Bytes;
use tenet_base::{Index, Term};
use tenet_store::chunk::ChunkWriter;
use tenet_store::varint;

/// Target size of a chunk of a checkpoint.
const CHECKPOINT_CHUNK_BYTES: usize = 256 * 1024;

/// The first bytes of the file; the last one is the version.
pub(crate) const MAGIC: [u8; 8] = *b"TENETIX\x01";
pub(crate) const KIND_HEAD: u8 = 1;
pub(crate) const KIND_ENTRIES: u8 = 2;
pub(crate) const KIND_END: u8 = 3;

/// Entries examined in one step.
const STEP_ENTRIES: usize = 10_000;

/// Encodes the index: an iterator over its bytes, in pieces of about `CHECKPOINT_CHUNK_BYTES`.
///
/// It works on an immutable view and may run on any thread. A piece can be empty if a step found
/// nothing to write.
#[derive(Debug)]
pub struct IndexWriter {
    cut: Cut,
    leaves: Leaves,
    frames: ChunkWriter,
    stage: Stage,
    /// Whether the entry that the compaction keeps was found for the last key examined.
    found: bool,
    entries: u64,
}

/// The state that the view shows.
#[derive(Debug)]
struct Cut {
    revision: i64,
    compacted: i64,
    applied: Index,
    term: Term,
}

/// The key of a chunk that was examined last.
#[derive(Default)]
struct LastKey {
    bytes: Vec<u8>,
    /// What it has in common with the one that was written last.
    shared: usize,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    Head,
    Entries,
    End,
    Done,
}

impl IndexWriter {
    pub(crate) fn new(view: &View) -> Self {
        IndexWriter {
            cut: Cut {
                revision: view.revision,
                compacted: view.compacted,
                applied: view.applied,
                term: view.term,
            },
            leaves: Leaves::new(&view.tree),
            frames: ChunkWriter::new(MAGIC),
            stage: Stage::Head,
            found: false,
            entries: 0,
        }
    }

    fn head(&mut self) -> Bytes {
        let mut payload = Vec::new();
        payload.extend_from_slice(&self.cut.revision.to_le_bytes());
        payload.extend_from_slice(&self.cut.compacted.to_le_bytes());
        payload.extend_from_slice(&self.cut.applied.0.to_le_bytes());
        payload.extend_from_slice(&self.cut.term.0.to_le_bytes());
        self.stage = Stage::Entries;
        self.frames.frame(KIND_HEAD, &payload)
    }

    fn entries(&mut self) -> Bytes {
        let mut payload = Vec::with_capacity(CHECKPOINT_CHUNK_BYTES * 5 / 4);
        let mut last = LastKey::default();
        let mut looked = 0;
        while payload.len() < CHECKPOINT_CHUNK_BYTES && looked < STEP_ENTRIES {
            let Some(leaf) = self.leaves.next() else {
                self.stage = Stage::End;
                break;
            };
            looked += self.put_leaf(&leaf, &mut payload, &mut last);
        }
        if payload.is_empty() {
            return Bytes::new();
        }
        self.frames.frame(KIND_ENTRIES, &payload)
    }

    /// Appends what the compaction keeps of a leaf, and returns how many entries it has examined.
    fn put_leaf(&mut self, leaf: &WholeLeaf, payload: &mut Vec<u8>, last: &mut LastKey) -> usize {
        let (compacted, mut looked) = (self.cut.compacted, 0);
        leaf.for_each(|mut key, entry, head| {
            if looked == 0 {
                key = Delta::between(&last.bytes, key.suffix);
            }
            key.apply(&mut last.bytes);
            last.shared = last.shared.min(key.shared);
            looked += 1;
            self.found &= !head;
            let newest = entry.main > compacted || !std::mem::replace(&mut self.found, true);
            if !newest || (entry.main < compacted && entry.tombstone) {
                return;
            }
            put_key(payload, Delta::of(&last.bytes, last.shared));
            last.shared = usize::MAX;
            put_numbers(payload, entry);
            self.entries += 1;
        });
        looked
    }

    fn end(&mut self) -> Bytes {
        self.stage = Stage::Done;
        self.frames.frame(KIND_END, &self.entries.to_le_bytes())
    }
}

impl Iterator for IndexWriter {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        Some(match self.stage {
            Stage::Head => self.head(),
            Stage::Entries => self.entries(),
            Stage::End => self.end(),
            Stage::Done => return None,
        })
    }
}

/// Appends the key of an entry.
#[inline(always)]
pub(crate) fn put_key(payload: &mut Vec<u8>, key: Delta<'_>) {
    put_varints(payload, [key.shared as u64, key.suffix.len() as u64]);
    key.append_suffix(payload);
}

/// Appends what follows the key of an entry.
#[inline(always)]
pub(crate) fn put_numbers(payload: &mut Vec<u8>, entry: &Entry) {
    let sub = u64::from(entry.sub) << 1 | u64::from(entry.tombstone);
    varint::put(payload, entry.main as u64);
    match entry.tombstone {
        true => varint::put(payload, sub),
        false => put_varints(
            payload,
            [
                sub,
                (entry.main - entry.create) as u64,
                entry.version as u64,
            ],
        ),
    }
}

/// Appends numbers, at once if each takes one byte.
#[inline(always)]
fn put_varints<const N: usize>(payload: &mut Vec<u8>, numbers: [u64; N]) {
    if numbers.iter().fold(0, |bits, number| bits | number) < 0x80 {
        return payload.extend_from_slice(&numbers.map(|number| number as u8));
    }
    for number in numbers {
        varint::put(payload, number);
    }
}
