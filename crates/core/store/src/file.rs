//! The file format of segments, with its writer and reader.
//!
//! ```text
//! header     magic (8 bytes, names format and version) | file id u64 | zeros (12) | crc u32
//! data       the records' bytes, one after the other, in revision order
//! directory  for each record: main v (distance from the one before, the first from zero) |
//!            sub * 2 + tombstone v | length v | CRC-32C of its bytes u32
//! footer     file id u64 | directory's offset u64 | its length u64 | number of records u64 |
//!            crc of the directory u32 | crc of the footer before it u32 | magic (8 bytes)
//! ```
//! Fixed numbers are little-endian, `v` is protobuf's varint, checksums are CRC-32C. Every byte is
//! covered by a checksum, records by their own in the directory. A file never changes once it is
//! complete.

use crate::directory::{Directory, DirectoryBuilder, Step};
use crate::segment::Record;
use crate::{ReadError, Rev, varint};
use bytes::{BufMut, Bytes, BytesMut};
use std::fmt;
use tenet_base::crc;
use tenet_base::disk::{DiskError, DiskOp, DiskView, FilePath};

/// The number of a file of the store; never used twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileId(pub u64);

impl FileId {
    /// The number that is shown with exactly these digits.
    pub(crate) fn parse(digits: &str) -> Option<FileId> {
        let id = FileId(u64::from_str_radix(digits, 16).ok()?);
        (id.to_string() == digits).then_some(id)
    }
}

impl fmt::Display for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The kinds of files in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FileKind {
    /// Records.
    Segment,
    /// The small tables at a cut.
    Tables,
    /// The index at a cut.
    Index,
}

impl FileKind {
    const ALL: [FileKind; 3] = [FileKind::Segment, FileKind::Tables, FileKind::Index];

    fn ending(self) -> &'static str {
        match self {
            FileKind::Segment => "segment",
            FileKind::Tables => "tables",
            FileKind::Index => "index",
        }
    }
}

/// The path of a file of the store.
#[must_use]
pub fn path(dir: &FilePath, kind: FileKind, id: FileId) -> FilePath {
    dir.join(&format!("{id}.{}", kind.ending()))
}

/// The kind and number in a file name, if it is one of the store's.
#[must_use]
pub fn parse_name(name: &str) -> Option<(FileKind, FileId)> {
    let (digits, ending) = name.split_once('.')?;
    let kind = FileKind::ALL
        .into_iter()
        .find(|kind| kind.ending() == ending)?;
    Some((kind, FileId::parse(digits)?))
}

/// The offset of the first record in a segment.
pub const HEADER_BYTES: u64 = 32;
const FOOTER_BYTES: usize = 48;
const MAGIC: [u8; 8] = *b"TENETSG\x01";
/// Bytes that are collected for one write.
pub(crate) const PIECE_BYTES: usize = 256 * 1024;

/// What the manifest records of a segment's file, to tell it from any other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentMeta {
    /// Its number.
    pub id: FileId,
    /// Its length.
    pub bytes: u64,
    /// How many records it has.
    pub records: u64,
    /// The checksum of its footer.
    pub footer_crc: u32,
}

impl SegmentMeta {
    /// Appends it as the manifest and hint files have it.
    pub(crate) fn encode(&self, out: &mut impl BufMut) {
        for number in [self.id.0, self.bytes, self.records] {
            out.put_u64_le(number);
        }
        out.put_u32_le(self.footer_crc);
    }
}

/// Writes the file of a segment.
#[derive(Debug)]
pub(crate) struct FileWriter {
    id: FileId,
    path: FilePath,
    /// The offset of the next write.
    offset: u64,
    piece: BytesMut,
    /// The directory, as it is kept in memory and as it is written.
    directory: DirectoryBuilder,
    encoded: Vec<u8>,
    before: i64,
}

impl FileWriter {
    pub(crate) fn new(dir: &FilePath, id: FileId) -> FileWriter {
        let mut piece = BytesMut::with_capacity(PIECE_BYTES * 5 / 4);
        piece.put_slice(&header(id));
        FileWriter {
            id,
            path: path(dir, FileKind::Segment, id),
            offset: 0,
            piece,
            directory: DirectoryBuilder::default(),
            encoded: Vec::new(),
            before: 0,
        }
    }

    /// The operation that creates the file.
    pub(crate) fn create(&self) -> DiskOp {
        DiskOp::Create {
            path: self.path.clone(),
            reserve_bytes: 0,
        }
    }

    pub(crate) fn path(&self) -> &FilePath {
        &self.path
    }

    pub(crate) fn push(&mut self, record: &Record) {
        self.piece.put_slice(&record.data);
        self.list(record.rev, record.tombstone, record.data.len(), record.crc);
    }

    /// Adds a record to the directory.
    fn list(&mut self, rev: Rev, tombstone: bool, len: usize, crc: u32) {
        let end = self.directory.end() + len;
        self.directory.push(rev, tombstone, end, crc);
        varint::put(&mut self.encoded, (rev.main - self.before) as u64);
        let sub = u64::from(rev.sub) << 1 | u64::from(tombstone);
        varint::put(&mut self.encoded, sub);
        varint::put(&mut self.encoded, len as u64);
        self.encoded.put_u32_le(crc);
        self.before = rev.main;
    }

    /// The operations that begin the file with a draft that has all its records, instead of
    /// [`FileWriter::create`]. The draft keeps its own name, so that an abandoned job can be repeated.
    pub(crate) fn link(&mut self, draft: &FilePath, records: &Directory) -> Vec<DiskOp> {
        let link = DiskOp::Link {
            from: draft.clone(),
            to: self.path.clone(),
        };
        let header = self.write();
        self.offset += records.data_bytes() as u64;
        for at in 0..records.len() {
            let (rev, len) = (records.rev(at), records.span(at).len());
            self.list(rev, records.is_tombstone(at), len, records.crc(at));
        }
        vec![link, header]
    }

    /// Whether enough is collected for a write.
    pub(crate) fn is_full(&self) -> bool {
        self.piece.len() >= PIECE_BYTES
    }

    /// Writes what is collected.
    pub(crate) fn write(&mut self) -> DiskOp {
        let data = self.piece.split().freeze();
        let offset = self.offset;
        self.offset += data.len() as u64;
        DiskOp::Write {
            path: self.path.clone(),
            offset,
            data,
        }
    }

    /// Finishes the file: returns the last operations, the manifest's entry and the directory.
    /// `None` if the file has no records.
    pub(crate) fn finish(mut self) -> Option<(Vec<DiskOp>, SegmentMeta, Directory)> {
        let directory = self.directory.cut()?;
        let directory_offset = self.offset + self.piece.len() as u64;
        self.piece.put_slice(&self.encoded);
        let footer = footer(
            self.id,
            directory_offset,
            self.encoded.len() as u64,
            directory.len() as u64,
            crc::crc32c(&self.encoded),
        );
        let meta = SegmentMeta {
            id: self.id,
            bytes: directory_offset + (self.encoded.len() + FOOTER_BYTES) as u64,
            records: directory.len() as u64,
            footer_crc: crc::crc32c(&footer[..36]),
        };
        self.piece.put_slice(&footer);
        let write = self.write();
        let path = self.path;
        let ops = vec![
            write,
            DiskOp::SyncData { path: path.clone() },
            DiskOp::Close { path },
        ];
        Some((ops, meta, directory))
    }
}

fn header(id: FileId) -> [u8; HEADER_BYTES as usize] {
    let mut header = [0; HEADER_BYTES as usize];
    header[..8].copy_from_slice(&MAGIC);
    header[8..16].copy_from_slice(&id.0.to_le_bytes());
    let sum = crc::crc32c(&header[..28]);
    header[28..].copy_from_slice(&sum.to_le_bytes());
    header
}

fn footer(
    id: FileId,
    directory_offset: u64,
    directory_len: u64,
    records: u64,
    directory_crc: u32,
) -> [u8; FOOTER_BYTES] {
    let mut footer = [0; FOOTER_BYTES];
    for (at, number) in [id.0, directory_offset, directory_len, records]
        .into_iter()
        .enumerate()
    {
        footer[8 * at..8 * at + 8].copy_from_slice(&number.to_le_bytes());
    }
    footer[32..36].copy_from_slice(&directory_crc.to_le_bytes());
    let sum = crc::crc32c(&footer[..36]);
    footer[36..40].copy_from_slice(&sum.to_le_bytes());
    footer[40..].copy_from_slice(&MAGIC);
    footer
}

/// Announces the reads of [`read_directory`].
pub(crate) fn announce_directory(view: &dyn DiskView, dir: &FilePath, meta: &SegmentMeta) {
    /// What a record of less than 16 kB usually takes in the directory.
    const RECORD_BYTES: u64 = 8;
    let path = path(dir, FileKind::Segment, meta.id);
    // Twice the footer leaves room for the first revision, which is written in full.
    let len = meta
        .records
        .saturating_mul(RECORD_BYTES)
        .saturating_add(2 * FOOTER_BYTES as u64);
    view.read_ahead(&path, 0, HEADER_BYTES);
    view.read_ahead(&path, meta.bytes.saturating_sub(len), len);
}

/// Checks that a file is there, with the length that `meta` describes.
pub fn check_len(
    view: &dyn DiskView,
    path: &FilePath,
    meta: &SegmentMeta,
) -> Result<(), ReadError> {
    let damaged = |offset: u64, reason: &str| ReadError::damaged(path, offset, reason);
    let Some(len) = view.len(path)? else {
        return Err(damaged(0, "the file is missing, but the manifest names it"));
    };
    if len != meta.bytes || len < HEADER_BYTES + FOOTER_BYTES as u64 {
        let reason = format!("the file has {len} bytes, the manifest says {}", meta.bytes);
        return Err(damaged(len.min(meta.bytes), &reason));
    }
    Ok(())
}

/// Reads the directory of a file that has passed [`check_len`]. It must be the one that `meta` describes.
/// `read` takes an offset and a length.
pub fn read_directory(
    read: impl Fn(u64, usize) -> Result<Bytes, DiskError>,
    path: &FilePath,
    meta: &SegmentMeta,
) -> Result<Directory, ReadError> {
    let damaged = |offset: u64, reason: &str| ReadError::damaged(path, offset, reason);
    if read(0, HEADER_BYTES as usize)? != header(meta.id)[..] {
        return Err(damaged(0, "its header is wrong"));
    }
    let at = meta.bytes - FOOTER_BYTES as u64;
    let found = read(at, FOOTER_BYTES)?;
    let number = |from: usize| {
        let bytes = found
            .get(from..from + 8)
            .and_then(|bytes| bytes.try_into().ok());
        bytes.map_or(0, u64::from_le_bytes)
    };
    let (offset, directory_len, records) = (number(8), number(16), number(24));
    let sum = (number(32) & u64::from(u32::MAX)) as u32;
    let expected = footer(meta.id, offset, directory_len, records, sum);
    let footer_crc = crc::crc32c(&expected[..36]);
    if found != expected[..] || footer_crc != meta.footer_crc || records != meta.records {
        return Err(damaged(at, "its footer is wrong"));
    }
    if offset < HEADER_BYTES || offset.checked_add(directory_len) != Some(at) {
        return Err(damaged(at, "its directory is not where the footer says"));
    }
    let encoded = read(offset, directory_len as usize)?;
    if crc::crc32c(&encoded) != sum {
        return Err(damaged(
            offset,
            "the checksum of its directory does not match",
        ));
    }
    let data_bytes = offset - HEADER_BYTES;
    decode_directory(&encoded, records, data_bytes)
        .ok_or_else(|| damaged(offset, "its directory cannot be decoded"))
}

fn decode_directory(mut encoded: &[u8], records: u64, data_bytes: u64) -> Option<Directory> {
    // A record takes at least seven bytes, so a wrong count cannot make this allocate more than was
    // read.
    let records = usize::try_from(records).ok()?;
    if records > encoded.len() / 7 {
        return None;
    }
    let first = take_step(&mut encoded)?;
    let directory = Directory::of_steps(first, records, || take_step(&mut encoded))?;
    (encoded.is_empty() && directory.data_bytes() as u64 == data_bytes).then_some(directory)
}

#[inline(always)]
fn take_step(encoded: &mut &[u8]) -> Option<Step> {
    let [gap, sub, len] = take_numbers(encoded)?;
    let len = u32::try_from(len).ok()?;
    let (crc, rest) = encoded.split_first_chunk()?;
    *encoded = rest;
    Some(Step {
        gap,
        sub: u32::try_from(sub >> 1).ok()?,
        tombstone: sub & 1 != 0,
        len,
        crc: u32::from_le_bytes(*crc),
    })
}

/// The gap, the sub-revision and the length of a record. Its checksum must follow.
#[inline(always)]
fn take_numbers(encoded: &mut &[u8]) -> Option<[u64; 3]> {
    let [gap, sub, low, high] = *encoded.first_chunk()?;
    // Most records have 128 bytes to 16 kB, and follow the one before closely.
    if let (..0x80, 0x80.., 1..0x80) = (gap | sub, low, high) {
        *encoded = &encoded[4..];
        let len = u64::from(low & 0x7f) | u64::from(high) << 7;
        return Some([gap.into(), sub.into(), len]);
    }
    let (gap, sub) = (varint::take(encoded)?, varint::take(encoded)?);
    Some([gap, sub, varint::take(encoded)?])
}

/// Writes a side file: one with opaque bytes, beside the segments.
pub(crate) struct SideWriter {
    pub(crate) path: FilePath,
    pub(crate) offset: u64,
    /// The checksum of the bytes so far.
    pub(crate) crc: u32,
    created: bool,
    chunks: Box<dyn Iterator<Item = Bytes> + Send>,
}

impl fmt::Debug for SideWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SideWriter")
            .field("path", &self.path)
            .field("offset", &self.offset)
            .finish_non_exhaustive()
    }
}

impl SideWriter {
    pub(crate) fn new(path: FilePath, chunks: Box<dyn Iterator<Item = Bytes> + Send>) -> Self {
        SideWriter {
            path,
            offset: 0,
            crc: 0,
            created: false,
            chunks,
        }
    }

    /// The next write, or `None` at the end. An empty chunk only lets the producer work in steps.
    pub(crate) fn next(&mut self) -> Option<Vec<DiskOp>> {
        let data = self.chunks.next()?;
        let mut ops = Vec::new();
        if !std::mem::replace(&mut self.created, true) {
            ops.push(DiskOp::Create {
                path: self.path.clone(),
                reserve_bytes: 0,
            });
        }
        let offset = self.offset;
        self.offset += data.len() as u64;
        self.crc = crc::extend(self.crc, &data);
        ops.push(DiskOp::Write {
            path: self.path.clone(),
            offset,
            data,
        });
        Some(ops)
    }

    pub(crate) fn seal(&self) -> Vec<DiskOp> {
        let path = self.path.clone();
        vec![
            DiskOp::SyncData { path: path.clone() },
            DiskOp::Close { path },
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_numbers_of_a_record_are_three_varints() {
        const BORDERS: [u8; 5] = [0, 1, 0x7f, 0x80, 0xff];
        for case in 0..5usize.pow(4) {
            let start = [1, 5, 25, 125].map(|digit| BORDERS[case / digit % 5]);
            let bytes = [start, [1; 4]].concat();
            let (mut found, mut expected) = (&bytes[..], &bytes[..]);
            let numbers = Option::from_iter((0..3).map(|_| varint::take(&mut expected)));
            assert_eq!(
                take_numbers(&mut found).map(Vec::from),
                numbers,
                "{start:?}"
            );
            assert_eq!(found, expected);
        }
    }
}
