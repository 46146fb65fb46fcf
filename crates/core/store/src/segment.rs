//! A run of records, immutable once built: its directory, and its data in memory or in a file.

use crate::damaged::DamagedRecords;
use crate::directory::{Directory, DirectoryBuilder, SLOT_BYTES};
use crate::file;
use crate::hot::HotRecords;
use crate::{ReadError, ReadMode, Rev};
use bytes::{Bytes, BytesMut};
use std::ops::Range;
use std::sync::Arc;
use tenet_base::cache_lines::prefetch;
use tenet_base::crc;
use tenet_base::disk::{DiskError, FilePath, FileReader, Scratch};

/// The usual size of a page in the page cache.
pub(crate) const PAGE_BYTES: u64 = 4 * 1024;

/// The place of a record in a view. Meaningless in any other view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    /// The number of the segment.
    pub(crate) segment: u32,
    /// The number of the record in it.
    pub(crate) slot: u32,
}

/// A record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Its revision.
    pub rev: Rev,
    /// Whether it was appended as a tombstone.
    pub tombstone: bool,
    /// Its bytes.
    pub data: Bytes,
    /// The CRC-32C of its bytes when it was appended.
    pub crc: u32,
    /// Where the view holds it.
    pub place: Place,
}

impl Record {
    /// Checks the bytes against the checksum.
    ///
    /// # Panics
    /// If they differ: memory is damaged, and continuing would spread the damage. (Bytes from a
    /// file are checked when they are read.)
    pub fn verify(&self) {
        let found = crc::crc32c(&self.data);
        assert!(
            found == self.crc,
            "record {} has checksum {found:08x} instead of {:08x}: the memory of this process is \
             damaged",
            self.rev,
            self.crc
        );
    }
}

/// The metadata of a record, known without reading it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordInfo {
    /// Its revision.
    pub rev: Rev,
    /// Whether it was appended as a tombstone.
    pub tombstone: bool,
    /// Its length in bytes.
    pub len: usize,
    /// The CRC-32C of its bytes.
    pub crc: u32,
    /// Where the view holds it.
    pub place: Place,
}

impl RecordInfo {
    /// The record, once its bytes are read.
    #[inline]
    #[must_use]
    pub fn with_data(self, data: Bytes) -> Record {
        Record {
            rev: self.rev,
            tombstone: self.tombstone,
            data,
            crc: self.crc,
            place: self.place,
        }
    }
}

/// The file that holds the records of a segment.
#[derive(Debug)]
pub(crate) struct Stored {
    path: FilePath,
    reader: Arc<dyn FileReader>,
    /// The offset of the records in the file.
    offset: u64,
    is_draft: bool,
    damaged: DamagedRecords,
}

#[derive(Debug)]
enum Data {
    Memory(Bytes),
    File(Stored),
}

/// The records of a span of revisions.
#[derive(Debug)]
pub(crate) struct Segment {
    directory: Directory,
    data: Data,
}

impl Segment {
    pub(crate) fn stored(directory: Directory, stored: Stored) -> Segment {
        Segment {
            directory,
            data: Data::File(stored),
        }
    }

    /// Moves the records out of memory. Returns `false` if they are not in memory or the segment is
    /// shared.
    pub(crate) fn spill(
        self: &mut Arc<Self>,
        scratch: &mut dyn Scratch,
    ) -> Result<bool, DiskError> {
        let Some(segment) = Arc::get_mut(self) else {
            return Ok(false);
        };
        let Data::Memory(bytes) = &segment.data else {
            return Ok(false);
        };
        let (reader, offset) = scratch.keep(bytes)?;
        segment.data = Data::File(Stored {
            path: FilePath::new("scratch"),
            reader,
            offset,
            is_draft: false,
            damaged: DamagedRecords::default(),
        });
        Ok(true)
    }

    /// The path of its file, if that is a draft.
    pub(crate) fn draft(&self) -> Option<&FilePath> {
        match &self.data {
            Data::File(stored) if stored.is_draft => Some(&stored.path),
            _ => None,
        }
    }

    /// The bytes of a segment in memory, after [`Record::verify`] of each record.
    pub(crate) fn verified_bytes(&self) -> Bytes {
        let block = self.block(0..self.directory.len(), ReadMode::Cached);
        let block = block.expect("it is in memory");
        for at in block.range.clone() {
            let record = self.record_of(0, at, &block);
            record.expect("it is in memory").verify();
        }
        block.bytes
    }

    /// Marks records as damaged and returns their revisions.
    pub(crate) fn mark_damaged(&self, range: Range<usize>) -> Vec<Rev> {
        if let Data::File(stored) = &self.data {
            stored.damaged.mark(range.clone());
        }
        range.map(|at| self.directory.rev(at)).collect()
    }

    /// What is known about damage in its file. `None` if there is none.
    #[inline]
    pub(crate) fn damage(&self) -> Option<&DamagedRecords> {
        match &self.data {
            Data::File(stored) if stored.damaged.is_any() => Some(&stored.damaged),
            _ => None,
        }
    }

    /// Whether any of its records is marked as damaged.
    pub(crate) fn has_damaged(&self) -> bool {
        self.damage().is_some_and(DamagedRecords::has_certain)
    }

    pub(crate) fn is_in_memory(&self) -> bool {
        matches!(self.data, Data::Memory(_))
    }

    pub(crate) fn directory(&self) -> &Directory {
        &self.directory
    }

    /// The size of this segment, data and directory.
    pub(crate) fn bytes(&self) -> u64 {
        (self.directory.data_bytes() + self.directory.len() * SLOT_BYTES) as u64
    }

    /// The size of record `at`, with its part of the directory.
    pub(crate) fn record_bytes(&self, at: usize) -> u64 {
        (self.directory.span(at).len() + SLOT_BYTES) as u64
    }

    /// Reads the bytes of record `at`.
    pub(crate) fn data(&self, at: usize, mode: ReadMode) -> Result<Bytes, ReadError> {
        match &self.data {
            Data::Memory(bytes) => Ok(bytes.slice(self.directory.span(at))),
            Data::File(stored) => {
                self.reject_damaged(stored, at)?;
                self.read_checked(stored, at, mode)
            }
        }
    }

    /// Borrows the bytes of record `at`. `None` if they are in a file.
    #[inline]
    pub(crate) fn data_in_memory(&self, at: usize) -> Option<&[u8]> {
        match &self.data {
            Data::Memory(bytes) => Some(&bytes[self.directory.span(at)]),
            Data::File(_) => None,
        }
    }

    /// Like [`Segment::data`], from a copy if there is one. `segment` is its number in the view.
    pub(crate) fn data_or_copy(
        &self,
        segment: usize,
        at: usize,
        mode: ReadMode,
        hot: &HotRecords,
    ) -> Result<Bytes, ReadError> {
        let Data::File(stored) = &self.data else {
            return self.data(at, mode);
        };
        self.reject_damaged(stored, at)?;
        hot.read(self.info(segment, at), || {
            self.read_checked(stored, at, mode)
        })
    }

    fn read_checked(&self, stored: &Stored, at: usize, mode: ReadMode) -> Result<Bytes, ReadError> {
        if let Some(fetched) = stored.damaged.fetched(at) {
            return Ok(fetched);
        }
        let read = stored.read(&self.directory.span(at), mode);
        let bytes = read.inspect_err(|error| stored.damaged.suspect(at..at + 1, error))?;
        self.check(at, &bytes)?;
        Ok(bytes)
    }

    /// Reads the bytes of neighbouring records at once, to be split by [`Segment::record_of`].
    pub(crate) fn block(&self, range: Range<usize>, mode: ReadMode) -> Result<Block, ReadError> {
        self.block_by(range, |stored, span| stored.read(span, mode))
    }

    /// Like [`Segment::block`], without filling the page cache. `before` is the last block that a pass
    /// has read from this segment.
    ///
    /// The system drops a page once it was read, so a page that two blocks share would be fetched twice.
    /// Hence a read ends with a page, and the next block begins with what was left over.
    pub(crate) fn block_once(
        &self,
        range: Range<usize>,
        before: Option<&Block>,
    ) -> Result<Block, ReadError> {
        self.block_by(range, |stored, span| {
            let known = before.and_then(|block| block.behind_from(span.start));
            let known = known.unwrap_or_default();
            if known.len() >= span.len() {
                return Ok(known);
            }
            let start = stored.offset_of(span.start + known.len());
            let end = stored.offset_of(span.end).next_multiple_of(PAGE_BYTES);
            let end = end.min(stored.offset_of(self.directory.data_bytes()));
            let read = stored.reader.read_once(start, (end - start) as usize)?;
            Ok(match known.is_empty() {
                true => read,
                false => [known, read].concat().into(),
            })
        })
    }

    /// `read` may return more than the span.
    fn block_by(
        &self,
        range: Range<usize>,
        read: impl FnOnce(&Stored, &Range<usize>) -> Result<Bytes, ReadError>,
    ) -> Result<Block, ReadError> {
        let start = self.directory.span(range.start).start;
        let span = start..self.directory.span(range.end - 1).end;
        let mut bytes = match &self.data {
            Data::Memory(bytes) => bytes.slice(span.clone()),
            Data::File(stored) if stored.damaged.has_fetched() => {
                self.patched(stored, range.clone(), read(stored, &span))?
            }
            Data::File(stored) => read(stored, &span)
                .inspect_err(|error| stored.damaged.suspect(range.clone(), error))?,
        };
        Ok(Block {
            range,
            start,
            behind: bytes.split_off(span.len()),
            bytes,
        })
    }

    /// The bytes of neighbouring records, with those that peers have sent in place of damaged ones.
    /// If the disk cannot `read` them together, they are read one by one, and zeros stand for those
    /// that are lost: these fail their check only if they are needed.
    #[cold]
    fn patched(
        &self,
        stored: &Stored,
        range: Range<usize>,
        read: Result<Bytes, ReadError>,
    ) -> Result<Bytes, ReadError> {
        if read == Err(ReadError::Cold) {
            return read;
        }
        let start = self.directory.span(range.start).start;
        let mut bytes = BytesMut::new();
        for at in range {
            let span = self.directory.span(at);
            let own = || match &read {
                Ok(all) => Some(all.slice(span.start - start..span.end - start)),
                Err(_) => stored.read(&span, ReadMode::Blocking).ok(),
            };
            bytes.extend_from_slice(&stored.damaged.fetched(at).or_else(own).unwrap_or_default());
            bytes.resize(span.end - start, 0);
        }
        Ok(bytes.freeze())
    }

    /// Returns record `at` from a block that holds it.
    pub(crate) fn record_of(
        &self,
        segment: usize,
        at: usize,
        block: &Block,
    ) -> Result<Record, ReadError> {
        let span = self.directory.span(at);
        let data = block
            .bytes
            .slice(span.start - block.start..span.end - block.start);
        if let Data::File(stored) = &self.data {
            self.reject_damaged(stored, at)?;
            self.check(at, &data)?;
        }
        Ok(self.info(segment, at).with_data(data))
    }

    /// The records from `at` on that have about `bytes` together, at least one; all if they are in
    /// memory.
    pub(crate) fn run_of(&self, at: usize, bytes: usize) -> Range<usize> {
        self.run_up_to(at, bytes, Rev::MAX)
    }

    /// The same without those behind revision `last`, which may leave none.
    pub(crate) fn run_up_to(&self, at: usize, bytes: usize, last: Rev) -> Range<usize> {
        let end = self.directory.upper_bound(last);
        if self.is_in_memory() {
            return at..end;
        }
        let limit = self.directory.span(at).start + bytes;
        let beyond = (at + 1..end).find(|next| self.directory.span(*next).end > limit);
        at..beyond.unwrap_or(end)
    }

    #[inline]
    pub(crate) fn info(&self, segment: usize, at: usize) -> RecordInfo {
        RecordInfo {
            rev: self.directory.rev(at),
            tombstone: self.directory.is_tombstone(at),
            len: self.directory.span(at).len(),
            crc: self.directory.crc(at),
            place: Place {
                segment: segment as u32,
                slot: at as u32,
            },
        }
    }

    fn reject_damaged(&self, stored: &Stored, at: usize) -> Result<(), ReadError> {
        if !stored.damaged.rejects(at) {
            return Ok(());
        }
        let reason = format!("record {} was found damaged", self.directory.rev(at));
        let offset = stored.offset_of(self.directory.span(at).start);
        Err(ReadError::damaged(&stored.path, offset, reason))
    }

    /// Checks the bytes of record `at`, as read from its file, against its checksum.
    pub(crate) fn check(&self, at: usize, bytes: &[u8]) -> Result<(), ReadError> {
        let (found, written) = (crc::crc32c(bytes), self.directory.crc(at));
        let Data::File(stored) = &self.data else {
            return Ok(());
        };
        if found == written {
            return Ok(());
        }
        let offset = stored.offset_of(self.directory.span(at).start);
        let reason = format!(
            "record {} of {} bytes has checksum {found:08x} instead of {written:08x}",
            self.directory.rev(at),
            bytes.len()
        );
        let error = ReadError::damaged(&stored.path, offset, reason);
        stored.damaged.suspect(at..at + 1, &error);
        Err(error)
    }
}

impl Stored {
    pub(crate) fn new(path: FilePath, reader: Arc<dyn FileReader>) -> Self {
        Stored {
            path,
            reader,
            offset: file::HEADER_BYTES,
            is_draft: false,
            damaged: DamagedRecords::default(),
        }
    }

    /// A file that has only the records of a segment so far.
    pub(crate) fn draft(path: FilePath, reader: Arc<dyn FileReader>) -> Self {
        Stored {
            is_draft: true,
            ..Stored::new(path, reader)
        }
    }

    /// Converts an offset in the data to one in the file.
    fn offset_of(&self, start: usize) -> u64 {
        self.offset + start as u64
    }

    fn read(&self, span: &Range<usize>, mode: ReadMode) -> Result<Bytes, ReadError> {
        if span.is_empty() {
            return Ok(Bytes::new());
        }
        let offset = self.offset_of(span.start);
        match mode {
            ReadMode::Blocking => Ok(self.reader.read(offset, span.len())?),
            ReadMode::Cached => {
                let cached = self.reader.read_cached(offset, span.len())?;
                cached.ok_or(ReadError::Cold)
            }
        }
    }
}

/// The bytes of neighbouring records.
#[derive(Debug)]
pub(crate) struct Block {
    pub(crate) range: Range<usize>,
    start: usize,
    bytes: Bytes,
    /// What was read beyond the last record.
    behind: Bytes,
}

impl Block {
    /// What was read beyond the last record, from an offset in the data on.
    fn behind_from(&self, offset: usize) -> Option<Bytes> {
        let skipped = offset.checked_sub(self.start + self.bytes.len())?;
        (skipped <= self.behind.len()).then(|| self.behind.slice(skipped..))
    }

    pub(crate) fn len_bytes(&self) -> u64 {
        self.bytes.len() as u64
    }
}

/// Builds segments in memory, one behind the other in a buffer that they share.
#[derive(Debug, Default)]
pub(crate) struct SegmentBuilder {
    directory: DirectoryBuilder,
    data: BytesMut,
}

impl SegmentBuilder {
    pub(crate) fn with_capacity(records: usize, data_bytes: usize) -> Self {
        SegmentBuilder {
            directory: DirectoryBuilder::with_capacity(records),
            data: BytesMut::with_capacity(data_bytes),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.directory.is_empty()
    }

    /// The size of what was built so far.
    pub(crate) fn bytes(&self) -> u64 {
        (self.data.len() + self.directory.len() * SLOT_BYTES) as u64
    }

    pub(crate) fn data_bytes(&self) -> usize {
        self.data.len()
    }

    /// Whether the buffer has space for so many more bytes.
    pub(crate) fn has_room(&self, bytes: usize) -> bool {
        self.data.capacity() - self.data.len() >= bytes
    }

    /// Gives an empty builder another buffer.
    pub(crate) fn set_buffer(&mut self, buffer: BytesMut) {
        assert!(self.is_empty(), "a new buffer would lose records");
        self.data = buffer;
    }

    /// Whether a record at `main` is within the span that a segment can address.
    pub(crate) fn reaches(&self, main: i64) -> bool {
        self.directory.reaches(main)
    }

    /// Adds a record whose bytes `encode` appends.
    pub(crate) fn push(&mut self, rev: Rev, tombstone: bool, encode: impl FnOnce(&mut BytesMut)) {
        let start = self.data.len();
        encode(&mut self.data);
        let (crc, len) = (crc::crc32c(&self.data[start..]), self.data.len() - start);
        // The next record is probably as long.
        let spare = self.data.spare_capacity_mut();
        prefetch(&spare[..len.min(spare.len())]);
        self.directory.push(rev, tombstone, self.data.len(), crc);
    }

    /// Copies all records of a segment in memory. They keep their checksums, which are verified
    /// before they are written to a file.
    pub(crate) fn extend(&mut self, segment: &Segment) {
        let block = segment.block(0..segment.directory.len(), ReadMode::Cached);
        self.data
            .extend_from_slice(&block.expect("it is in memory").bytes);
        self.directory.extend(&segment.directory);
    }

    /// The bytes of the record at `rev`.
    pub(crate) fn get(&self, rev: Rev) -> Option<&[u8]> {
        let at = self.directory.find(rev)?;
        Some(&self.data[self.directory.span(at)])
    }

    /// Returns the segment, and starts the next.
    pub(crate) fn cut(&mut self) -> Option<Segment> {
        Some(Segment {
            directory: self.directory.cut()?,
            data: Data::Memory(self.data.split().freeze()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "memory of this process is damaged")]
    fn a_record_with_a_flipped_bit_is_not_passed_on() {
        let mut builder = SegmentBuilder::default();
        builder.push(Rev::new(2, 0), false, |data| data.extend_from_slice(b"2.0"));
        let segment = builder.cut().expect("a record");
        let block = segment.block(0..1, ReadMode::Cached).expect("in memory");
        let mut record = segment.record_of(0, 0, &block).expect("in memory");
        record.data = Bytes::from_static(b"3.0");
        record.verify();
    }

    #[test]
    fn a_cut_leaves_the_builder_empty() {
        let mut builder = SegmentBuilder::default();
        builder.push(Rev::new(5, 0), false, |data| data.extend([1]));
        assert_eq!(builder.get(Rev::new(5, 0)), Some(&[1][..]));
        assert_eq!(builder.cut().expect("one record").directory().len(), 1);
        assert!(builder.is_empty() && builder.cut().is_none());
        assert!(builder.get(Rev::new(5, 0)).is_none());
    }
}
