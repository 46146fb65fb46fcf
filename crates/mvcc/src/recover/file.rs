//! Reads an index file, and joins what its chunks hold.

use super::damaged;
use super::decode::{self, Body, Head, misplaced, unordered};
use super::named::{Named, Numbering};
use crate::index::{Built, Tree};
use crate::index_file::{KIND_END, MAGIC};
use tenet_base::cores::map_in_order;
use tenet_base::disk::{DiskView, FilePath};
use tenet_store::chunk::{Chunk, ChunkReader};
use tenet_store::{ReadError, RecordSet, View};

/// Bytes of the file per read.
const READ_BYTES: usize = 1024 * 1024;
/// Reads that the medium works on while an earlier one is decoded.
const READS_AHEAD: u64 = 8;

/// Reads the index of a store with so many `records`. Also returns the records that it names.
pub(super) fn read(
    disk: &dyn DiskView,
    path: &FilePath,
    view: &View,
    records: u64,
) -> Result<(Head, Tree, RecordSet), ReadError> {
    let mut chunks = Chunks::new(disk, path);
    let head = decode::head(path, &chunks.expected()?)?;
    let numbering = Numbering::new(view, head.revision, records);
    let (mut all, mut named) = (Built::default(), Named::new(numbering));
    let work = |chunk: Result<Chunk, ReadError>| {
        chunk.and_then(|chunk| Ok((chunk.offset, decode::body(path, &chunk, numbering)?)))
    };
    map_in_order(disk.cores(), chunks.up_to_end(), work, |decoded| {
        let (offset, body) = decoded?;
        let joined = match body {
            Body::Entries(built, names) => {
                let appended = all.append(built).map_err(unordered);
                appended.and_then(|()| named.add(&names))
            }
            Body::End { entries } if entries == named.entries() => named.check(),
            Body::End { entries } => Err(format!(
                "the end says {entries} entries, but there are {}",
                named.entries()
            )),
        };
        joined.map_err(|reason| damaged(path, offset, reason))
    })?;
    chunks.finish()?;
    Ok((head, all.into_tree(), named.into_records()))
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

    /// The next chunks. The last item is the end, or an error.
    fn up_to_end(&mut self) -> impl Iterator<Item = Result<Chunk, ReadError>> {
        let mut has_more = true;
        std::iter::from_fn(move || {
            let chunk = has_more.then(|| self.expected())?;
            has_more = chunk.as_ref().is_ok_and(|chunk| chunk.kind != KIND_END);
            Some(chunk)
        })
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
