//! Fills a response with events and their previous values.
//!
//! Previous values lie anywhere in the index and in the files. So events are taken in groups, whose cache
//! misses and reads from the disk overlap.
//!
//! Invariants: a response has whole revisions, none of them longer than its limit; no previous value is read
//! beyond that limit.

use super::encode::{Events, event_bytes};
use tenet_base::sizes::WATCH_GROUP_EVENTS;
use tenet_mvcc::{Event, View};
use tenet_store::{ReadError, ReadMode, RecordInfo, Rev};

/// How far a response has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Filled {
    /// It has all events.
    All,
    /// It has those up to this revision.
    Until(i64),
    /// It has none: the revision that begins with this change is too long to hold.
    Long(Rev),
}

/// The size of a response so far.
#[derive(Clone, Copy, Debug, Default)]
struct Size {
    bytes: usize,
    /// A response ends with the revision that takes it to this size.
    bytes_max: usize,
    /// The first change of the last revision, and the bytes before it.
    last: (Rev, usize),
}

impl Size {
    /// Counts an event. Returns false if it is not part of the response.
    fn add(&mut self, event: &Event, previous: Option<RecordInfo>) -> bool {
        if event.revision.0 != self.last.0.main {
            if self.bytes >= self.bytes_max {
                return false;
            }
            self.last = (Rev::new(event.revision.0, event.sub), self.bytes);
        }
        self.bytes += event_bytes(event, previous.map(|record| record.len));
        !self.ends_in_long_revision()
    }

    fn ends_in_long_revision(&self) -> bool {
        self.bytes - self.last.1 > self.bytes_max
    }
}

/// Encodes `wanted` into `out`, which must be empty, up to about `bytes_max`.
///
/// # Errors
/// If a value is damaged, or has to be waited for and `mode` does not allow it.
pub(super) fn fill(
    wanted: impl Iterator<Item = Result<Event, ReadError>>,
    (prev_kv, bytes_max): (bool, usize),
    (view, mode): (&View, ReadMode),
    out: &mut Events,
) -> Result<Filled, ReadError> {
    let (mut wanted, mut group) = (wanted.fuse(), Vec::new());
    let mut size = Size {
        bytes_max,
        ..Size::default()
    };
    loop {
        take_group(&mut wanted, size, &mut group)?;
        if group.is_empty() {
            return Ok(Filled::All);
        }
        let previous = match prev_kv {
            true => view.previous_records(&group),
            false => Vec::new(),
        };
        let fits = |at: &usize| size.add(&group[*at], previous.get(*at).copied().flatten());
        let count = (0..group.len()).take_while(fits).count();
        let (last, bytes_before) = size.last;
        if size.ends_in_long_revision() {
            let count = group.partition_point(|event| event.revision.0 < last.main);
            out.truncate(last.main);
            push_group(&group[..count], &previous, (view, mode), out)?;
            return Ok(match bytes_before {
                0 => Filled::Long(last),
                _ => Filled::Until(last.main - 1),
            });
        }
        out.reserve(size.bytes - out.bytes(), count);
        push_group(&group[..count], &previous, (view, mode), out)?;
        if count < group.len() {
            return Ok(Filled::Until(last.main));
        }
    }
}

/// Encodes events with the previous records at their positions, which are read together.
pub(super) fn push_group(
    group: &[Event],
    previous: &[Option<RecordInfo>],
    (view, mode): (&View, ReadMode),
    out: &mut Events,
) -> Result<(), ReadError> {
    let previous = |at: usize| previous.get(at).copied().flatten();
    let revs = (0..group.len()).filter_map(|at| Some(previous(at)?.rev));
    let mut values = view.read_records(revs.collect(), mode)?;
    for (at, event) in group.iter().enumerate() {
        out.push(event, previous(at).and_then(|_| values.next()).as_deref());
    }
    Ok(())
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
