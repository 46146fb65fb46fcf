//! Writes and reads a snapshot as a stream of the entries of etcd's buckets, for members that run
//! Tenet.
//!
//! ```text
//! stream   magic, then chunks (see tenet_store::chunk)
//! bucket   kind 1 | name: the bucket of the entries that follow
//! entries  kind 2 | ( key length varint | value length varint | key | value ) …
//! end      kind 3 | number of all entries u64, little-endian
//! ```
//! Buckets and entries are in the order of their names and keys, as in a bbolt file. No layout
//! has to be computed, and each piece can be processed as soon as it arrives. Only one chunk is in
//! memory: as many entries as fill a step, or a single larger one.

use super::SnapshotError;
use super::walk::{Sink, Walk};
use bytes::Bytes;
use std::collections::VecDeque;
use std::fmt;
use tenet_bolt::WriteError;
use tenet_mvcc::PREFETCH_KEYS_MAX;
use tenet_state::Export;
use tenet_store::chunk::{Chunk, ChunkError, ChunkReader, ChunkWriter};
use tenet_store::varint;

/// Largest chunk of a snapshot that is sent as entries: an almost full chunk and one entry of the
/// maximum message size.
const PEER_SNAPSHOT_CHUNK_BYTES_MAX: usize =
    tenet_base::limits::PEER_MESSAGE_BYTES_MAX + SNAPSHOT_STEP_BYTES;
/// Bytes of a snapshot that are produced in one step.
pub(crate) const SNAPSHOT_STEP_BYTES: usize = 8 * tenet_base::sizes::SNAPSHOT_BLOB_BYTES;

const MAGIC: [u8; 8] = *b"tntsnap\x01";
const BUCKET: u8 = 1;
const ENTRIES: u8 = 2;
const END: u8 = 3;

/// An iterator over the pieces of the stream.
pub struct EntryStream {
    walk: Walk,
    out: Out,
}

impl fmt::Debug for EntryStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EntryStream")
            .field("applied", &self.walk.export.applied)
            .finish_non_exhaustive()
    }
}

impl EntryStream {
    /// Starts a stream, which visits the whole index.
    #[must_use]
    pub fn new(export: Export) -> Self {
        EntryStream {
            walk: Walk::new(export),
            out: Out::default(),
        }
    }
}

impl Iterator for EntryStream {
    type Item = Result<Bytes, SnapshotError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.out.ready.is_empty() && !self.out.ended {
            match self.walk.fill(&mut self.out) {
                Ok(true) => {}
                Ok(false) => self.out.end(),
                Err(error) => {
                    self.out.ended = true;
                    return Some(Err(error));
                }
            }
        }
        self.out.ready.pop_front().map(Ok)
    }
}

/// Collects entries into chunks.
struct Out {
    frames: ChunkWriter,
    payload: Vec<u8>,
    ready: VecDeque<Bytes>,
    count: u64,
    /// The last chunk is in `ready`.
    ended: bool,
}

impl Default for Out {
    fn default() -> Self {
        Out {
            frames: ChunkWriter::new(MAGIC),
            payload: Vec::new(),
            ready: VecDeque::new(),
            count: 0,
            ended: false,
        }
    }
}

impl Sink for Out {
    fn bucket(&mut self, name: &str) -> Result<(), WriteError> {
        self.flush();
        self.ready
            .push_back(self.frames.frame(BUCKET, name.as_bytes()));
        Ok(())
    }

    fn entry(&mut self, key: &[u8], value: &[u8]) -> Result<(), WriteError> {
        varint::put(&mut self.payload, key.len() as u64);
        varint::put(&mut self.payload, value.len() as u64);
        self.payload.extend_from_slice(key);
        self.payload.extend_from_slice(value);
        self.count += 1;
        if self.payload.len() >= SNAPSHOT_STEP_BYTES {
            self.flush();
        }
        Ok(())
    }

    fn is_full(&self) -> bool {
        !self.ready.is_empty()
    }
}

impl Out {
    fn flush(&mut self) {
        if !self.payload.is_empty() {
            self.ready
                .push_back(self.frames.frame(ENTRIES, &self.payload));
            self.payload.clear();
        }
    }

    fn end(&mut self) {
        self.flush();
        let count = self.count.to_le_bytes();
        self.ready.push_back(self.frames.frame(END, &count));
        self.ended = true;
    }
}

/// Up to [`PREFETCH_KEYS_MAX`] entries, each with the offset of its chunk, its key and its value.
type Group<'a> = [(u64, &'a [u8], &'a [u8])];

/// Decodes the stream.
#[derive(Debug)]
pub(super) struct EntryReader {
    chunks: ChunkReader,
    bucket: Option<Bytes>,
    count: u64,
    ended: bool,
}

impl EntryReader {
    pub(super) fn new() -> Self {
        EntryReader {
            chunks: ChunkReader::new(MAGIC).with_limit(PEER_SNAPSHOT_CHUNK_BYTES_MAX),
            bucket: None,
            count: 0,
            ended: false,
        }
    }

    /// Decodes the next bytes. Calls `see` for each group of complete entries, with their bucket.
    pub(super) fn push<E: From<ChunkError>>(
        &mut self,
        bytes: &[u8],
        mut see: impl FnMut(&[u8], &Group<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.chunks.push(bytes);
        while let Some(chunk) = self.chunks.next_chunk()? {
            let wrong = |what: String| ChunkError::new(chunk.offset, what);
            match chunk.kind {
                _ if self.ended => {
                    return Err(wrong("data after the end of the snapshot".into()).into());
                }
                BUCKET => self.bucket = Some(chunk.payload),
                ENTRIES => {
                    let bucket = self.bucket.clone();
                    let bucket = bucket.ok_or_else(|| wrong("entries without a bucket".into()))?;
                    self.count += each_group(&chunk, |group| see(&bucket, group))?;
                }
                END if chunk.payload[..] == self.count.to_le_bytes() => self.ended = true,
                END => {
                    let count = self.count;
                    let what =
                        format!("received {count} entries, but the end record has another number");
                    return Err(wrong(what).into());
                }
                kind => return Err(wrong(format!("unknown chunk kind {kind}")).into()),
            }
        }
        Ok(())
    }

    /// Checks that the stream is complete.
    pub(super) fn finish(&self) -> Result<(), ChunkError> {
        match self.ended && !self.chunks.has_rest() {
            true => Ok(()),
            false => Err(ChunkError::new(
                self.chunks.offset(),
                "the snapshot is incomplete",
            )),
        }
    }
}

/// Calls `see` for each group of a chunk. Returns the number of entries.
fn each_group<E: From<ChunkError>>(
    chunk: &Chunk,
    mut see: impl FnMut(&Group<'_>) -> Result<(), E>,
) -> Result<u64, E> {
    let mut rest = &chunk.payload[..];
    let (mut count, mut group) = (0, Vec::with_capacity(PREFETCH_KEYS_MAX));
    while !rest.is_empty() {
        let Some((key, value)) = take_entry(&mut rest) else {
            return Err(ChunkError::new(chunk.offset, "an entry is longer than its chunk").into());
        };
        group.push((chunk.offset, key, value));
        if group.len() == PREFETCH_KEYS_MAX || rest.is_empty() {
            see(&group)?;
            group.clear();
        }
        count += 1;
    }
    Ok(count)
}

fn take_entry<'a>(rest: &mut &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
    let key_len = usize::try_from(varint::take(rest)?).ok()?;
    let value_len = usize::try_from(varint::take(rest)?).ok()?;
    let (key, behind) = rest.split_at_checked(key_len)?;
    let (value, behind) = behind.split_at_checked(value_len)?;
    *rest = behind;
    Some((key, value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::{Index, MemberId, Term};
    use tenet_proto::etcdserverpb::{InternalRaftRequest, LeaseGrantRequest, PutRequest};
    use tenet_state::{Config, State};

    type Entry = (Vec<u8>, Vec<u8>, Vec<u8>);
    /// Kinds and payloads.
    type Chunks<'a> = &'a [(u8, &'a [u8])];

    /// The pieces of a state with small values and one that is larger than a usual chunk.
    fn pieces() -> Vec<Bytes> {
        let mut state = State::new(Config {
            member: MemberId(1),
            min_lease_ttl_s: 2,
            quota_bytes: 0,
            learners_max: 1,
        });
        let grant = InternalRaftRequest {
            id: 1,
            lease_grant: Some(Box::new(LeaseGrantRequest { ttl: 60, id: 7 })),
            ..InternalRaftRequest::default()
        };
        state.apply(Index(1), Term(1), &grant).unwrap();
        for (index, value_bytes) in [(2, 10), (3, 2 * SNAPSHOT_STEP_BYTES), (4, 0), (5, 100)] {
            let put = InternalRaftRequest {
                id: index,
                put: Some(PutRequest {
                    key: format!("k{}", index % 3).into(),
                    value: vec![7; value_bytes].into(),
                    lease: 7,
                    ..PutRequest::default()
                }),
                ..InternalRaftRequest::default()
            };
            state.apply(Index(index), Term(1), &put).unwrap();
        }
        let pieces: Result<_, _> = EntryStream::new(state.export()).collect();
        pieces.unwrap()
    }

    fn read(stream: &[u8], piece_bytes: usize) -> Result<Vec<Entry>, ChunkError> {
        let mut reader = EntryReader::new();
        let mut entries = Vec::new();
        for piece in stream.chunks(piece_bytes) {
            reader.push(piece, |bucket, group| {
                for (_, key, value) in group {
                    entries.push((bucket.to_vec(), key.to_vec(), value.to_vec()));
                }
                Ok::<(), ChunkError>(())
            })?;
        }
        reader.finish()?;
        Ok(entries)
    }

    #[test]
    fn entries_come_in_the_order_of_a_file_however_the_stream_is_cut() {
        let pieces = pieces();
        assert!(pieces.len() > 3, "{} pieces", pieces.len());
        let stream = pieces.concat();
        let entries = read(&stream, stream.len()).unwrap();
        assert!(entries.is_sorted_by(|a, b| (&a.0, &a.1) < (&b.0, &b.1)));
        let keys = entries.iter().filter(|entry| entry.0 == b"key").count();
        assert_eq!(keys, 4);
        for piece_bytes in [7, 1_000, 65_536] {
            assert_eq!(read(&stream, piece_bytes), Ok(entries.clone()));
        }
    }

    #[test]
    fn an_incomplete_stream_is_rejected_wherever_it_ends() {
        let pieces = pieces();
        let stream = pieces.concat();
        let ends = pieces.iter().scan(0, |end, piece| {
            *end += piece.len();
            Some(*end)
        });
        for end in ends
            .flat_map(|end| [end - 1, end])
            .filter(|end| *end < stream.len())
        {
            let error = read(&stream[..end], 10_000).expect_err("the stream is incomplete");
            assert_eq!(error.reason, "the snapshot is incomplete");
        }
        let longer = [&stream[..], &[0]].concat();
        read(&longer, 10_000).expect_err("something follows");
    }

    #[test]
    fn invalid_chunks_are_rejected() {
        let cases: [(Chunks<'_>, &str); 6] = [
            (&[(ENTRIES, b"\x01\x01kv")], "entries without a bucket"),
            (
                &[(BUCKET, b"key"), (ENTRIES, b"\x01\x02kv")],
                "an entry is longer than its chunk",
            ),
            (
                &[(BUCKET, b"key"), (ENTRIES, b"\xff")],
                "an entry is longer than its chunk",
            ),
            (&[(9, b"")], "unknown chunk kind 9"),
            (
                &[(END, &[1, 0, 0, 0, 0, 0, 0, 0])],
                "received 0 entries, but the end record has another number",
            ),
            (
                &[(END, &[0; 8]), (BUCKET, b"key")],
                "data after the end of the snapshot",
            ),
        ];
        for (chunks, reason) in cases {
            let mut frames = ChunkWriter::new(MAGIC);
            let stream: Vec<Bytes> = chunks
                .iter()
                .map(|(kind, payload)| frames.frame(*kind, payload))
                .collect();
            let error = read(&stream.concat(), 1_000).expect_err(reason);
            assert_eq!(error.reason, reason);
        }
    }
}
