//! Reads an index file, and joins what its chunks hold.

use super::damaged;
use super::decode::{self, Body, Head, misplaced, unordered};
use super::named::{Named, Numbering};
use super::run::Run;
use crate::index::{Built, TreeWriter};
use crate::index_file::{KIND_END, KIND_ENTRIES, MAGIC};
use bytes::Bytes;
use tenet_base::cores::map_in_order;
use tenet_base::disk::{DiskView, FilePath};
use tenet_store::chunk::{Chunk, ChunkReader};
use tenet_store::{ReadError, RecordSet, View};

/// Bytes of the file per read.
const READ_BYTES: usize = 1024 * 1024;
/// Reads that the medium works on while an earlier one is decoded.
const READS_AHEAD: u64 = 8;

/// An index file whose head was read.
pub(super) struct IndexFile<'a> {
    pub(super) head: Head,
    first: Chunk,
    chunks: Chunks<'a>,
}

impl<'a> IndexFile<'a> {
    pub(super) fn open(disk: &'a dyn DiskView, path: &'a FilePath) -> Result<Self, ReadError> {
        let mut chunks = Chunks::new(disk, path);
        let first = chunks.expected()?;
        let head = decode::head(path, &first)?;
        Ok(IndexFile {
            head,
            first,
            chunks,
        })
    }

    /// Builds the index of a store with so many `records`, from the file and the `runs` of those `behind` it. Also
    /// returns the records that this index names.
    pub(super) fn merge(
        self,
        (runs, behind): (&[Run], u64),
        view: &View,
        records: u64,
    ) -> Result<(TreeWriter, RecordSet), ReadError> {
        let mut chunks = self.chunks;
        let (disk, path) = (chunks.disk, chunks.path);
        let numbering = Numbering::new(view, self.head.revision, records);
        let (mut all, mut named) = (Built::default(), Named::new(numbering));
        let work = |read: Result<(Chunk, Bytes), ReadError>| {
            let (chunk, next) = read?;
            decode::body(path, &chunk, &next, (numbering, runs)).map(|body| (chunk.offset, body))
        };
        map_in_order(
            disk.cores(),
            chunks.up_to_end(self.first),
            work,
            |decoded| {
                let (offset, body) = decoded?;
                let joined = match body {
                    Body::Entries(built, names) => {
                        let appended = all.append(built).map_err(unordered);
                        appended.and_then(|()| named.add(&names))
                    }
                    Body::End { entries } if entries == named.entries() => {
                        named.check(behind, disk.cores())
                    }
                    Body::End { entries } => Err(format!(
                        "the end says {entries} entries, but there are {}",
                        named.entries()
                    )),
                };
                joined.map_err(|reason| damaged(path, offset, reason))
            },
        )?;
        chunks.finish()?;
        Ok((all.into_tree(), named.into_records()))
    }
}

/// The chunks of the file.
struct Chunks<'a> {
    disk: &'a dyn DiskView,
    path: &'a FilePath,
    reader: ChunkReader,
    read_bytes: u64,
    announced_bytes: u64,
}

impl<'a> Chunks<'a> {
    fn new(disk: &'a dyn DiskView, path: &'a FilePath) -> Self {
        Chunks {
            disk,
            path,
            reader: ChunkReader::new(MAGIC),
            read_bytes: 0,
            announced_bytes: 0,
        }
    }

    /// `first` and the next chunks, each with the entries of the one behind it. The last item is the end, or an
    /// error.
    fn up_to_end(
        &mut self,
        first: Chunk,
    ) -> impl Iterator<Item = Result<(Chunk, Bytes), ReadError>> {
        let mut waiting = Some(first);
        std::iter::from_fn(move || {
            let chunk = waiting.take()?;
            if chunk.kind != KIND_END {
                match self.entries_or_end() {
                    Ok(next) => waiting = Some(next),
                    Err(error) => return Some(Err(error)),
                }
            }
            let next = waiting.as_ref().filter(|next| next.kind == KIND_ENTRIES);
            Some(Ok((
                chunk,
                next.map_or_else(Bytes::new, |next| next.payload.clone()),
            )))
        })
    }

    /// The next chunk with at least one entry, or the end.
    fn entries_or_end(&mut self) -> Result<Chunk, ReadError> {
        loop {
            let chunk = self.expected()?;
            if chunk.kind != KIND_ENTRIES || !chunk.payload.is_empty() {
                return decode::check_beginning(self.path, &chunk).map(|()| chunk);
            }
        }
    }

    /// The next chunk, which must be there.
    fn expected(&mut self) -> Result<Chunk, ReadError> {
        self.next_chunk()?
            .ok_or_else(|| self.damaged("the end is missing"))
    }

    /// Checks that nothing is left.
    fn finish(mut self) -> Result<(), ReadError> {
        match self.next_chunk()? {
            Some(chunk) => Err(damaged(self.path, chunk.offset, misplaced(chunk.kind))),
            None if self.reader.has_rest() => Err(self.damaged("there are bytes behind the end")),
            None => Ok(()),
        }
    }

    fn damaged(&self, reason: &str) -> ReadError {
        damaged(self.path, self.reader.offset(), reason)
    }

    fn next_chunk(&mut self) -> Result<Option<Chunk>, ReadError> {
        loop {
            let chunk = self.reader.next_chunk();
            let chunk = chunk.map_err(|error| damaged(self.path, error.offset, error.reason))?;
            if chunk.is_some() || !self.read_more()? {
                return Ok(chunk);
            }
        }
    }

    /// Returns false at the end of the file.
    fn read_more(&mut self) -> Result<bool, ReadError> {
        let (disk, step) = (self.disk, READ_BYTES as u64);
        while self.announced_bytes <= self.read_bytes + READS_AHEAD * step {
            disk.read_ahead(self.path, self.announced_bytes, step);
            self.announced_bytes += step;
        }
        let piece = disk.read_at(self.path, self.read_bytes, READ_BYTES)?;
        self.read_bytes += piece.len() as u64;
        self.reader.push(&piece);
        Ok(!piece.is_empty())
    }
}
