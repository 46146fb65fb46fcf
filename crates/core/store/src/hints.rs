//! Hint files, as in Bitcask: the part of each record of a segment that a start needs for the index.
//!
//! ```text
//! magic (8 bytes) | the segment's file id u64 | length u64 | records u64 | footer's crc u32
//! for each record: length of its hint v | the hint
//! CRC-32C of all before u32
//! ```
//! Only a segment of long records has one, and only while some of them are newer than the index.
//!
//! Invariant: no result depends on a hint file. No manifest names it, and if it is missing, damaged or of
//! another segment, the records are read.

use crate::file::{FileId, PIECE_BYTES, SegmentMeta, SideWriter};
use crate::segment::Segment;
use crate::varint;
use bytes::{BufMut as _, Bytes};
use std::collections::BTreeSet;
use std::sync::Arc;
use tenet_base::crc;
use tenet_base::disk::{DiskView, FilePath, FileReader};

/// Mean bytes of the records of a segment from which on it gets a hint file,
const STORE_HINTED_RECORD_BYTES_MIN: usize = 512;
/// if the segment has so many bytes for each of that file.
const STORE_BYTES_PER_HINT_BYTE_MIN: u64 = 4;

const MAGIC: [u8; 8] = *b"TENETHT\x01";
const ENDING: &str = ".hints";
const HEADER_BYTES: usize = 36;

/// Returns the hint of a record.
pub type HintOf = fn(&[u8]) -> &[u8];

/// The hint files of a store.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hints {
    /// `None` if no new ones are written.
    pub(crate) hint_of: Option<HintOf>,
    /// The segments that have one.
    pub(crate) files: BTreeSet<FileId>,
}

impl Hints {
    /// A writer for the segment that is made of these, if their records are long enough.
    pub(crate) fn writer(&self, segments: &[Arc<Segment>]) -> Option<HintWriter> {
        let directories = segments.iter().map(|segment| segment.directory());
        let bytes: usize = directories.clone().map(|all| all.data_bytes()).sum();
        let records: usize = directories.map(|all| all.len()).sum();
        let hint_of = self.hint_of?;
        (bytes >= records.max(1) * STORE_HINTED_RECORD_BYTES_MIN).then(|| HintWriter {
            hint_of,
            bytes: vec![0; HEADER_BYTES],
        })
    }
}

pub(crate) fn path(dir: &FilePath, segment: FileId) -> FilePath {
    dir.join(&format!("{segment}{ENDING}"))
}

/// The segment of a hint file with this name.
pub(crate) fn parse_name(name: &str) -> Option<FileId> {
    FileId::parse(name.strip_suffix(ENDING)?)
}

fn header(meta: &SegmentMeta) -> Vec<u8> {
    let mut header = MAGIC.to_vec();
    meta.encode(&mut header);
    header
}

fn saves_enough(file_bytes: u64, meta: &SegmentMeta) -> bool {
    file_bytes <= meta.bytes / STORE_BYTES_PER_HINT_BYTE_MIN
}

/// Collects the hints of a segment that is being written.
#[derive(Debug)]
pub(crate) struct HintWriter {
    hint_of: HintOf,
    bytes: Vec<u8>,
}

impl HintWriter {
    pub(crate) fn push(&mut self, record: &[u8]) {
        let hint = (self.hint_of)(record);
        varint::put(&mut self.bytes, hint.len() as u64);
        self.bytes.extend_from_slice(hint);
    }

    /// The file for the complete segment; `None` if it would save too little.
    pub(crate) fn finish(mut self, dir: &FilePath, meta: &SegmentMeta) -> Option<SideWriter> {
        self.bytes[..HEADER_BYTES].copy_from_slice(&header(meta));
        self.bytes.put_u32_le(crc::crc32c(&self.bytes));
        let (len, bytes) = (self.bytes.len(), Bytes::from(self.bytes));
        let starts = (0..len).step_by(PIECE_BYTES);
        let pieces = starts.map(move |start| bytes.slice(start..len.min(start + PIECE_BYTES)));
        saves_enough(len as u64, meta)
            .then(|| SideWriter::new(path(dir, meta.id), Box::new(pieces)))
    }
}

/// An open hint file.
#[derive(Debug)]
pub(crate) struct HintReader {
    reader: Arc<dyn FileReader>,
    len_bytes: u64,
    meta: SegmentMeta,
}

impl HintReader {
    /// Opens that of a segment, and announces its read.
    pub(crate) fn open(disk: &dyn DiskView, dir: &FilePath, meta: SegmentMeta) -> Option<Self> {
        let path = path(dir, meta.id);
        let len_bytes = disk.len(&path).ok()?;
        let len_bytes = len_bytes.filter(|len| saves_enough(*len, &meta))?;
        disk.read_ahead(&path, 0, len_bytes);
        Some(HintReader {
            reader: disk.open(&path).ok()?,
            len_bytes,
            meta,
        })
    }

    /// Passes one hint for each record to `take`, if the whole file is intact.
    pub(crate) fn read<T>(&self, take: impl FnOnce(&[&[u8]]) -> T) -> Option<T> {
        let file = self.reader.read(0, self.len_bytes as usize).ok()?;
        let (checked, sum) = file.split_last_chunk()?;
        let mut rest = checked.strip_prefix(&header(&self.meta)[..])?;
        if crc::crc32c(checked) != u32::from_le_bytes(*sum) {
            return None;
        }
        let hints = (0..self.meta.records).map(|_| {
            let len = usize::try_from(varint::take(&mut rest)?).ok()?;
            rest.split_off(..len)
        });
        let hints: Vec<_> = hints.collect::<Option<_>>()?;
        rest.is_empty().then(|| take(&hints))
    }
}
