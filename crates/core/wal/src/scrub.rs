//! Reads the log back from the disk and checks it in small steps, so that damage is found while the
//! member still has all of it in memory.
//!
//! The writer goes on meanwhile: a step reads only what was durable before it began, and skips a
//! segment that is removed.

use crate::error::WalError;
use crate::frame::parse_record;
use crate::name::{self, SegmentName};
use crate::payload::Payload;
use crate::scan::frame_at;
use crate::window::Window;
use tenet_base::disk::{DiskView, FilePath, Medium};

/// A position in the files of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extent {
    /// The number of a segment.
    pub seq: u64,
    /// An offset in it.
    pub offset: u64,
}

/// The progress of a pass over a log.
#[derive(Clone, Copy, Debug, Default)]
pub struct Scrub {
    next: Extent,
    /// The running checksum there.
    crc: u32,
    /// The number of records before it in the segment, and their highest term.
    records: u64,
    term: u64,
}

/// The result of a step.
#[derive(Debug, Default)]
pub struct Scrubbed {
    /// How the pass goes on; `None` at its end.
    pub rest: Option<Scrub>,
    /// Bytes that were checked.
    pub bytes: u64,
    /// The number of a damaged segment, and what is wrong with it.
    pub damage: Option<(u64, WalError)>,
}

impl Scrub {
    /// Checks about `step_bytes` of the log in `dir`, which is durable up to `end`.
    #[must_use]
    pub fn step(
        self,
        view: &dyn DiskView,
        dir: &FilePath,
        end: Extent,
        step_bytes: u64,
    ) -> Scrubbed {
        let segments = name::list(view, dir).unwrap_or_default().segments;
        let is_left = |segment: &SegmentName| (self.next.seq..=end.seq).contains(&segment.seq);
        let Some(segment) = segments.into_iter().find(is_left) else {
            return Scrubbed::default();
        };
        let beginning = |seq| Scrub {
            next: Extent { seq, offset: 0 },
            ..Scrub::default()
        };
        let mut scrub = match segment.seq == self.next.seq {
            true => self,
            false => beginning(segment.seq),
        };
        let (from, path) = (scrub.next.offset, segment.path(dir));
        let durable = (segment.seq == end.seq).then_some(end.offset);
        let checked = scrub.check(&Medium(view), path.clone(), durable, from + step_bytes);
        let is_removed = || view.len(&path) == Ok(None);
        Scrubbed {
            bytes: scrub.next.offset - from,
            rest: Some(match checked {
                Ok(true) => scrub,
                _ => beginning(segment.seq + 1),
            }),
            damage: (checked.err().filter(|_| !is_removed())).map(|error| (segment.seq, error)),
        }
    }

    /// Checks the records of a segment up to the offset `until`. `durable` is its end if it is still
    /// being written. Returns whether records are left.
    fn check(
        &mut self,
        view: &dyn DiskView,
        path: FilePath,
        durable: Option<u64>,
        until: u64,
    ) -> Result<bool, WalError> {
        let mut window = Window::open(view, path)?;
        while self.next.offset < durable.unwrap_or(window.len()) {
            let offset = self.next.offset;
            if offset >= until {
                return Ok(true);
            }
            let frame = frame_at(&mut window, offset)?;
            let record = frame.as_ref().and_then(|(bytes, _)| parse_record(bytes));
            let record = record.filter(|record| offset == 0 || record.follows(self.crc));
            let record = record.filter(|record| {
                Payload::decode(record).is_some_and(|payload| self.takes(&payload))
            });
            let (Some((_, len)), Some(record)) = (&frame, record) else {
                // A closed segment may end with zeros.
                if durable.is_none() && offset > 0 && window.end_of_data(offset)? == offset {
                    break;
                }
                return Err(WalError::Damaged {
                    file: window.path().clone(),
                    offset,
                    reason: "a record that was valid is now damaged".to_owned(),
                });
            };
            (self.next.offset, self.crc) = (offset + len.frame(), record.crc);
        }
        Ok(false)
    }

    /// Whether a record of this kind can come next. The checksum does not cover the kind.
    fn takes(&mut self, payload: &Payload<'_>) -> bool {
        self.records += 1;
        let (term, fits) = match (self.records, payload) {
            (1, Payload::Crc) | (2, Payload::Metadata(_)) => (0, true),
            (3.., Payload::Position(_)) => (0, true),
            (3.., Payload::Entry(entry)) => (entry.term, entry.term > 0 && entry.entry_type <= 2),
            (3.., Payload::State(state)) => (state.term, state.term >= self.term),
            _ => (0, false),
        };
        self.term = self.term.max(term);
        fits
    }
}
