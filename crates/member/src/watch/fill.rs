//! Fills a response with events and their previous values.
//!
//! Previous values lie anywhere in the index and in the files. So events are taken in groups, whose cache
//! misses and reads from the disk overlap.
//!
//! Invariants: a response has whole revisions, at least one; no previous value is read that it does not get.

use super::encode::{Events, event_bytes};
use tenet_base::limits::{WATCH_GROUP_EVENTS, WATCH_RESPONSE_BYTES};
use tenet_mvcc::{Event, View};
use tenet_store::{ReadError, ReadMode, RecordInfo};

/// The size of a response so far.
#[derive(Clone, Copy, Debug, Default)]
struct Size {
    bytes: usize,
    last_revision: i64,
}

impl Size {
    /// Counts an event. Returns false if it belongs into the next response.
    fn add(&mut self, event: &Event, previous: Option<RecordInfo>) -> bool {
        let fits = self.bytes < WATCH_RESPONSE_BYTES || event.revision.0 == self.last_revision;
        if fits {
            self.bytes += event_bytes(event, previous.map(|record| record.len));
            self.last_revision = event.revision.0;
        }
        fits
    }
}

/// Encodes `wanted` into `out`, which must be empty. If not all fit, returns the last revision that did.
///
/// # Errors
/// If a value is damaged, or has to be waited for and `mode` does not allow it.
pub(super) fn fill(
    wanted: impl Iterator<Item = Result<Event, ReadError>>,
    prev_kv: bool,
    (view, mode): (&View, ReadMode),
    out: &mut Events,
) -> Result<Option<i64>, ReadError> {
    let (mut wanted, mut size, mut group) = (wanted.fuse(), Size::default(), Vec::new());
    loop {
        take_group(&mut wanted, size, &mut group)?;
        if group.is_empty() {
            return Ok(None);
        }
        let previous = match prev_kv {
            true => view.previous_records(&group),
            false => Vec::new(),
        };
        let previous = |at: usize| previous.get(at).copied().flatten();
        let fitting = (0..group.len()).take_while(|at| size.add(&group[*at], previous(*at)));
        let count = fitting.count();
        let revs = (0..count).filter_map(|at| Some(previous(at)?.rev));
        let mut values = view.read_records(revs.collect(), mode)?;
        out.reserve(size.bytes - out.bytes(), count);
        for (at, event) in group[..count].iter().enumerate() {
            out.push(event, previous(at).and_then(|_| values.next()).as_deref());
        }
        if count < group.len() {
            return Ok(Some(size.last_revision));
        }
    }
}

/// Replaces `group` by the next events. It ends with the first that certainly does not fit.
fn take_group(
    wanted: impl Iterator<Item = Result<Event, ReadError>>,
    mut size: Size,
    group: &mut Vec<Event>,
) -> Result<(), ReadError> {
    group.clear();
    for event in wanted.take(WATCH_GROUP_EVENTS) {
        let event = event?;
        let fits = size.add(&event, None);
        group.push(event);
        if !fits {
            break;
        }
    }
    Ok(())
}
