//! Reads the segments of a log record by record.
//!
//! Invariant: every record passed to [`Replay`] is verified by the running checksum, from the head
//! of the first segment read to the last record of the last one.

use crate::error::WalError;
use crate::frame::{FRAME_HEADER_BYTES, FrameLen, Kind, Record, parse_record};
use crate::log_map::Place;
use crate::name::SegmentName;
use crate::payload::Payload;
use crate::replay::Replay;
use crate::tail::{TRAILING_ZEROS, Tail, Verdict};
use crate::window::Window;
use bytes::Bytes;
use tenet_base::disk::{DiskView, FilePath};

/// Largest damaged end of the WAL that is examined; many times the size of a batch.
const WAL_TAIL_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// The records at the head of a segment. They are synced before the segment gets its name, so they
/// cannot be torn.
fn head_of(segment: SegmentName) -> &'static [Kind] {
    match segment.seq {
        0 => &[Kind::Crc, Kind::Metadata, Kind::Position],
        _ => &[Kind::Crc, Kind::Metadata],
    }
}

/// The end of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct End {
    /// The last segment.
    pub(crate) segment: SegmentName,
    /// The end of the last valid record.
    pub(crate) offset: u64,
    /// The running checksum there.
    pub(crate) crc: u32,
    /// The start of the last write. Everything before it was synced earlier.
    pub(crate) last_write: u64,
    /// The end of the last non-zero byte.
    pub(crate) data_end: u64,
    /// What is wrong with the bytes after the last valid record, if there are any.
    pub(crate) damage: Option<Verdict>,
}

/// Reads `segments` in order into `replay`.
pub(crate) fn scan(
    view: &dyn DiskView,
    dir: &FilePath,
    segments: &[SegmentName],
    replay: &mut Replay,
) -> Result<End, WalError> {
    let mut crc = None;
    let (last, closed) = segments
        .split_last()
        .expect("callers choose at least one segment");
    for segment in closed {
        let mut reader = Reader::open(view, dir, *segment, crc)?;
        reader.run(replay)?;
        let at = reader.offset;
        if reader.window.end_of_data(at)? > at {
            return Err(reader.damaged(
                at,
                "the record cannot be read, although its segment is closed",
            ));
        }
        crc = Some(reader.crc);
    }
    let mut reader = Reader::open(view, dir, *last, crc)?;
    reader.run(replay)?;
    reader.end(replay)
}

/// Reads the bytes of one record; `None` if its length is invalid or exceeds the file.
pub(crate) fn frame_at(
    window: &mut Window<'_>,
    offset: u64,
) -> Result<Option<(Bytes, FrameLen)>, WalError> {
    let Some(rest) = window.len().checked_sub(offset + FRAME_HEADER_BYTES) else {
        return Ok(None);
    };
    let field = window.get(offset, FRAME_HEADER_BYTES)?;
    let field = u64::from_le_bytes((*field).try_into().expect("eight bytes were read"));
    match FrameLen::parse(field) {
        Some(len) if len.record <= rest => Ok(Some((
            window.get(offset + FRAME_HEADER_BYTES, len.record)?,
            len,
        ))),
        _ => Ok(None),
    }
}

struct Reader<'a> {
    window: Window<'a>,
    segment: SegmentName,
    /// The checksum at the end of the previous segment; `None` for the first one that is read.
    before: Option<u32>,
    offset: u64,
    crc: u32,
    records: usize,
    /// The start of the last write. A write ends with a hard state or with the head of a segment.
    last_write: u64,
    write_ended: bool,
}

impl<'a> Reader<'a> {
    fn open(
        view: &'a dyn DiskView,
        dir: &FilePath,
        segment: SegmentName,
        before: Option<u32>,
    ) -> Result<Reader<'a>, WalError> {
        let window = Window::open(view, segment.path(dir))?;
        Ok(Reader {
            window,
            segment,
            before,
            offset: 0,
            crc: 0,
            records: 0,
            last_write: 0,
            write_ended: false,
        })
    }

    /// Reads up to the first invalid record.
    fn run(&mut self, replay: &mut Replay) -> Result<(), WalError> {
        while let Some((bytes, len)) = frame_at(&mut self.window, self.offset)? {
            let Some(record) = parse_record(&bytes) else {
                break;
            };
            match self.records {
                0 => self.begin_chain(&record)?,
                _ if !record.follows(self.crc) => break,
                _ => {}
            }
            self.take(&record, replay)
                .map_err(|reason| self.damaged(self.offset, &reason))?;
            if std::mem::take(&mut self.write_ended) {
                self.last_write = self.offset;
            }
            self.crc = record.crc;
            // If the file ends with this record but without its padding, the next frame would still
            // begin after the padding.
            self.offset += len.frame();
            self.records += 1;
            self.write_ended =
                record.kind == Kind::State || self.records == head_of(self.segment).len();
        }
        if self.records < head_of(self.segment).len() {
            return Err(self.damaged(self.offset, "the head of the segment cannot be read"));
        }
        Ok(())
    }

    fn begin_chain(&mut self, record: &Record<'_>) -> Result<(), WalError> {
        if record.kind != Kind::Crc {
            return Err(self.damaged(0, "the segment does not begin with a checksum"));
        }
        let expected = self.before.or((self.segment.seq == 0).then_some(0));
        if expected.is_some_and(|expected| expected != record.crc) {
            return Err(self.damaged(
                0,
                "its checksum does not continue that of the previous segment: that one is \
                 incomplete, or one of them belongs to another log",
            ));
        }
        Ok(())
    }

    fn take(&mut self, record: &Record<'_>, replay: &mut Replay) -> Result<(), String> {
        let in_place = match head_of(self.segment).get(self.records) {
            Some(kind) => record.kind == *kind,
            None => !matches!(record.kind, Kind::Crc | Kind::Metadata),
        };
        if !in_place {
            return Err(format!(
                "a record of kind {:?} is out of place",
                record.kind
            ));
        }
        let payload = Payload::decode(record)
            .ok_or_else(|| format!("a record of kind {:?} cannot be decoded", record.kind))?;
        replay.apply(
            payload,
            Place {
                segment: self.segment,
                offset: self.offset,
                crc: self.crc,
            },
        )
    }

    /// Examines what follows the last valid record of the last segment.
    fn end(mut self, replay: &Replay) -> Result<End, WalError> {
        let data_end = self.window.end_of_data(self.offset)?;
        let damage = if data_end == self.offset {
            None
        } else {
            Some(self.judge(data_end, replay.least_next())?)
        };
        Ok(End {
            segment: self.segment,
            offset: self.offset,
            crc: self.crc,
            last_write: self.last_write,
            data_end,
            damage,
        })
    }

    fn judge(&mut self, end: u64, least_next: u64) -> Result<Verdict, WalError> {
        if end - self.offset > WAL_TAIL_BYTES_MAX {
            return Ok(Verdict::Rot(format!(
                "{} bytes cannot be read, which is more than one batch",
                end - self.offset
            )));
        }
        let len = (end + TRAILING_ZEROS).min(self.window.len()) - self.offset;
        let bytes = self.window.get(self.offset, len)?;
        let tail = Tail {
            bytes: &bytes,
            start: self.offset,
            end,
            crc: self.crc,
            least_next,
        };
        Ok(tail.judge())
    }

    fn damaged(&self, offset: u64, reason: &str) -> WalError {
        WalError::Damaged {
            file: self.window.path().clone(),
            offset,
            reason: reason.to_owned(),
        }
    }
}
