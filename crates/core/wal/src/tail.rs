//! Decides whether damage at the end of the last segment is a torn write or rot.
//!
//! Only what was never acknowledged may be truncated: the last batch, if power failed before its
//! sync completed. Each sector then holds either the new bytes or the zeros that were there before,
//! since a batch is written over zeros and the next one only after its sync. So damage counts as
//! torn only if both hold:
//!
//! - Something is missing at the first invalid record: its part of some sector is zero, or the rest
//!   of the file is. A record that is complete but invalid has rotted.
//! - Nothing was written after the batch: its hard-state record is followed by zeros only. The
//!   search continues over missing parts at every 8-byte offset. If the entries after the damage
//!   continue the log without a gap, the damaged part between held the end of a batch.
//!
//! etcd's format cannot distinguish whether zero sectors were never written or were lost later if
//! they belong to the very last batch, or if they hold the hard states of earlier batches and only
//! one hard state follows. If the value of a torn entry looks like records, the only possible
//! result is an error.

use crate::frame::{
    FRAME_ALIGN, FRAME_HEADER_BYTES, FrameLen, Kind, parse_head, parse_leading_record, parse_record,
};
use crate::payload::Payload;

/// Data is lost in whole sectors.
const SECTOR_BYTES: u64 = 512;
/// The maximum length of a record before its data: kind, checksum, tag and length.
const RECORD_HEAD_BYTES_MAX: usize = 19;
/// Zeros that callers include after the last non-zero byte, so that a record that ends in zeros is
/// still seen as a whole.
pub(crate) const TRAILING_ZEROS: u64 = 64;

/// The end of the last segment, from the first invalid record on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tail<'a> {
    /// The bytes from there to the last non-zero one, and up to [`TRAILING_ZEROS`] more.
    pub(crate) bytes: &'a [u8],
    /// The offset of the first of them in the file.
    pub(crate) start: u64,
    /// The end of the last non-zero byte.
    pub(crate) end: u64,
    /// The running checksum at `start`.
    pub(crate) crc: u32,
    /// The lowest possible index of the next entry in the damaged batch.
    pub(crate) least_next: u64,
}

/// The cause of the damage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The batch was never acknowledged and can be truncated.
    Torn,
    /// Acknowledged data may be lost, for this reason.
    Rot(String),
}

fn rot(reason: &str) -> Verdict {
    Verdict::Rot(reason.to_owned())
}

/// The progress of the search.
#[derive(Clone, Copy, Debug)]
struct Search {
    at: u64,
    /// Whether the batch's hard state was passed.
    ended: bool,
    /// Whether the start of the next frame is unknown.
    lost: bool,
    /// Whether something of unknown kind was passed since the last record.
    gap: bool,
    least_next: u64,
}

/// A frame whose bounds are known but whose record is invalid.
#[derive(Clone, Copy, Debug)]
struct Extent {
    end: u64,
    /// The record's kind, unless that part is missing.
    kind: Option<Kind>,
    /// Whether any part is missing.
    incomplete: bool,
}

/// A complete record found after the damage.
#[derive(Clone, Copy, Debug)]
enum Found {
    Entry(u64),
    State,
    Other,
}

impl Tail<'_> {
    /// Decides the cause of the damage.
    pub(crate) fn judge(&self) -> Verdict {
        let mut search = Search {
            at: self.start,
            ended: false,
            lost: false,
            gap: false,
            least_next: self.least_next,
        };
        match self.field(self.start) {
            0 => {
                if let Some(verdict) = self.judge_missing_length(&mut search) {
                    return verdict;
                }
            }
            field => match FrameLen::parse(field) {
                Some(len) => match self.extent(self.start, len) {
                    None => return rot("the record does not match its length"),
                    Some(extent) if !extent.incomplete => {
                        return rot("the record is complete, but its checksum does not match");
                    }
                    Some(extent) => search.pass(extent),
                },
                // Only part of a length field was written, and nothing after it.
                None if self.end <= self.start + FRAME_HEADER_BYTES => return Verdict::Torn,
                None => return rot("the length of the record is invalid"),
            },
        }
        self.search(search)
    }

    /// Handles a zero length field, which is missing together with the rest of its sector or was
    /// never written.
    fn judge_missing_length(&self, search: &mut Search) -> Option<Verdict> {
        let body_at = self.start + FRAME_HEADER_BYTES;
        let alone_in_sector = body_at.is_multiple_of(SECTOR_BYTES);
        let body = self.from(body_at);
        let intact = parse_leading_record(body).filter(|(record, _)| record.follows(self.crc));
        if !alone_in_sector && (intact.is_some() || parse_head(body).is_some()) {
            return Some(rot(
                "the length of the record is zero, but not the record itself",
            ));
        }
        if intact.is_none() {
            search.skip();
        }
        None
    }

    /// Searches the bytes after the damage.
    fn search(&self, mut search: Search) -> Verdict {
        while search.at < self.end {
            if search.ended {
                return rot("more was written after the damaged batch");
            }
            if let Some((found, end)) = self.record_at(search.at, search.lost) {
                if let Found::Entry(index) = found {
                    if index < search.least_next || (search.gap && index == search.least_next) {
                        return rot("entries of a later batch follow the damage");
                    }
                    search.least_next = index + 1;
                }
                search.ended = matches!(found, Found::State);
                (search.lost, search.gap) = (false, false);
                search.at = end;
                continue;
            }
            let len = FrameLen::parse(self.field(search.at)).filter(|_| !search.lost);
            match len.and_then(|len| self.extent(search.at, len)) {
                Some(extent) => search.pass(extent),
                None => search.skip(),
            }
        }
        Verdict::Torn
    }

    /// The record of the frame at `at` if it is complete, judged by its encoding and kind, and the
    /// end of the frame. If the start of the frame is known, its length field may be missing at the
    /// end of a sector.
    fn record_at(&self, at: u64, lost: bool) -> Option<(Found, u64)> {
        let body_at = at + FRAME_HEADER_BYTES;
        let body = self.from(body_at);
        let (record, len) = match self.field(at) {
            0 if !lost && body_at.is_multiple_of(SECTOR_BYTES) => {
                let (record, len) = parse_leading_record(body)?;
                (record, FrameLen::of(len as u64))
            }
            field => {
                let len = FrameLen::parse(field)?;
                (
                    parse_record(body.get(..usize::try_from(len.record).ok()?)?)?,
                    len,
                )
            }
        };
        let found = match Payload::decode(&record)? {
            Payload::Entry(entry) if entry.index == 0 || entry.term == 0 => return None,
            Payload::Entry(entry) => Found::Entry(entry.index),
            Payload::State(_) => Found::State,
            Payload::Metadata(_) | Payload::Crc | Payload::Position(_) => Found::Other,
        };
        Some((found, at + len.frame()))
    }

    /// The bounds of a frame of length `len` at `at`; `None` if the existing part of its record
    /// contradicts them.
    fn extent(&self, at: u64, len: FrameLen) -> Option<Extent> {
        let body_at = at + FRAME_HEADER_BYTES;
        let record_end = body_at + len.record;
        let known = self.known_start(body_at, record_end);
        let mut kind = None;
        if !known.is_empty() {
            // The first eight bytes of a record are in one sector.
            let short = known.len() < RECORD_HEAD_BYTES_MAX.min(len.record as usize);
            match parse_head(known) {
                Some((head, data_at)) => {
                    let natural = head.data_len.map(|data_len| (data_at + data_len) as u64);
                    if natural.is_some_and(|natural| natural != len.record)
                        || (natural.is_none() && !short)
                    {
                        return None;
                    }
                    kind = Some(head.kind);
                }
                None if short && self.end < record_end && known.len() < 8 => {}
                None => return None,
            }
        }
        let incomplete = self.end < record_end || self.misses_a_sector(body_at, record_end);
        Some(Extent {
            end: at + len.frame(),
            kind,
            incomplete,
        })
    }

    /// The bytes of `from..to` before the first missing part of a sector.
    fn known_start(&self, from: u64, to: u64) -> &[u8] {
        let to = to.min(self.end);
        let mut known_end = from;
        while known_end < to {
            let sector_end = (known_end / SECTOR_BYTES + 1) * SECTOR_BYTES;
            let part_end = sector_end.min(to);
            if self.is_zero(known_end, part_end) {
                break;
            }
            known_end = part_end;
        }
        &self.from(from)[..(known_end - from.min(known_end)) as usize]
    }

    /// Whether the part of `from..to` in any sector is all zeros.
    fn misses_a_sector(&self, from: u64, to: u64) -> bool {
        let mut at = from;
        while at < to {
            let part_end = ((at / SECTOR_BYTES + 1) * SECTOR_BYTES).min(to);
            if self.is_zero(at, part_end) {
                return true;
            }
            at = part_end;
        }
        false
    }

    fn is_zero(&self, from: u64, to: u64) -> bool {
        let bytes = self.from(from);
        bytes
            .iter()
            .take((to - from) as usize)
            .all(|byte| *byte == 0)
    }

    /// The bytes from `offset` on.
    fn from(&self, offset: u64) -> &[u8] {
        let skip = usize::try_from(offset - self.start).unwrap_or(usize::MAX);
        self.bytes.get(skip..).unwrap_or_default()
    }

    /// The length field at `offset`; bytes beyond the end of the data are zero.
    fn field(&self, offset: u64) -> u64 {
        let mut field = [0; 8];
        let bytes = self.from(offset);
        let len = bytes.len().min(8);
        field[..len].copy_from_slice(&bytes[..len]);
        u64::from_le_bytes(field)
    }
}

impl Search {
    /// Moves past a frame whose record is invalid.
    fn pass(&mut self, extent: Extent) {
        self.at = extent.end;
        match extent.kind {
            Some(Kind::State) => self.ended = true,
            Some(Kind::Entry) => self.least_next += 1,
            Some(_) => {}
            None => self.gap = true,
        }
    }

    /// Moves to the next offset at which a frame can begin.
    fn skip(&mut self) {
        self.at += FRAME_ALIGN;
        (self.lost, self.gap) = (true, true);
    }
}
