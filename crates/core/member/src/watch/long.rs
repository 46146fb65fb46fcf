//! Responses whose events are too long to hold: one revision, which is measured first and read in pieces.
//!
//! Invariant: every view that shows the revision before gives the same bytes, and so does the one that it was
//! measured in.

use super::encode::{Events, FRAGMENT, event_bytes};
use super::fill::push_group;
use super::hub::WatchSpec;
use crate::watch::lag::WATCH_STEP_CHANGES;
use bytes::Bytes;
use std::ops::ControlFlow;
use std::sync::Arc;
use tenet_base::sizes::{WATCH_GROUP_EVENTS, WATCH_RUN_BYTES_MAX};
use tenet_mvcc::{Event, View};
use tenet_proto::etcdserverpb::WatchResponse;
use tenet_proto::prost::Message as _;
use tenet_store::{ReadError, ReadMode, RecordInfo, Rev};

/// The responses for one revision: one, or its fragments.
#[derive(Debug)]
pub struct LongResponses {
    /// The view that has their events.
    pub view: Arc<View>,
    /// Each encoded response without its events, and the events that follow on the wire.
    pub messages: Vec<(Bytes, LongEvents)>,
}

/// The events of one response.
#[derive(Clone, Debug)]
pub struct LongEvents {
    spec: WatchSpec,
    /// The first change that is not returned yet.
    next: Rev,
    last: Rev,
    /// The first change of the last piece, and its length.
    mark: (Rev, usize),
    bytes: u64,
    count: u64,
}

impl LongResponses {
    /// Measures the wanted events of a revision from the change `first` on. With `cut_at` they are split as
    /// [`push_responses`](super::encode::push_responses) does it.
    ///
    /// # Errors
    /// If a change cannot be read, or `mode` does not allow it to take long.
    pub(super) fn measure(
        (head, cut_at): (&WatchResponse, Option<usize>),
        (spec, first): (&WatchSpec, Rev),
        (view, mode): (Arc<View>, ReadMode),
    ) -> Result<LongResponses, ReadError> {
        let head = Bytes::from(head.encode_to_vec());
        let room = cut_at.map_or(u64::MAX, |max| {
            max.saturating_sub(head.len() + FRAGMENT.len()) as u64
        });
        let mut parts: Vec<LongEvents> = Vec::new();
        let mut add = |event: Event, previous: Option<RecordInfo>| {
            let bytes = event_bytes(&event, previous.map(|record| record.len)) as u64;
            let one = LongEvents::of_one(spec, Rev::new(first.main, event.sub), bytes);
            match parts.last_mut() {
                Some(part) if part.bytes + bytes < room => part.extend(&one),
                _ => parts.push(one),
            }
            ControlFlow::Continue(())
        };
        let (mut from, last) = (Some(first), Rev::new(first.main, u32::MAX));
        while let Some(next) = from {
            from = walk(spec, [next, last], (&view, mode), &mut add)?;
            if from.is_some() && mode == ReadMode::Cached {
                return Err(ReadError::Cold);
            }
        }
        let len = head.len() as u64 + parts.iter().map(|part| part.bytes).sum::<u64>();
        if cut_at.is_some_and(|max| len < max as u64) {
            parts.dedup_by(|later, first| {
                first.extend(later);
                true
            });
        }
        let mut heads =
            vec![Bytes::from([&head[..], &FRAGMENT].concat()); parts.len().saturating_sub(1)];
        heads.push(head);
        let messages = heads.into_iter().zip(parts).collect();
        Ok(LongResponses { view, messages })
    }

    /// The number of their events.
    pub(super) fn count(&self) -> u64 {
        self.messages.iter().map(|(_, events)| events.count).sum()
    }

    /// The encoded responses, for a caller that has no limit on its memory.
    ///
    /// # Errors
    /// If a value cannot be read in this `mode`.
    pub fn read(&self, mode: ReadMode) -> Result<Vec<Bytes>, ReadError> {
        let read = |(head, events): &(Bytes, LongEvents)| {
            let (mut message, mut events) = (head.to_vec(), events.clone());
            while let Some(piece) = events.read_piece(&self.view, WATCH_RUN_BYTES_MAX, mode)? {
                message.extend_from_slice(&piece);
            }
            Ok(message.into())
        };
        self.messages.iter().map(read).collect()
    }
}

impl LongEvents {
    fn of_one(spec: &WatchSpec, change: Rev, bytes: u64) -> LongEvents {
        LongEvents {
            spec: spec.clone(),
            next: change,
            last: change,
            mark: (change, 0),
            bytes,
            count: 1,
        }
    }

    fn extend(&mut self, later: &LongEvents) {
        self.last = later.last;
        self.bytes += later.bytes;
        self.count += later.count;
    }

    /// Their revision.
    #[must_use]
    pub fn revision(&self) -> i64 {
        self.last.main
    }

    /// The length of all pieces.
    #[must_use]
    pub fn len_bytes(&self) -> u64 {
        self.bytes
    }

    /// The next events: at most `bytes_max`, or a single one that is longer. Empty if it only passed changes
    /// of other keys, and `None` after the last.
    ///
    /// # Errors
    /// If a value cannot be read in this `mode`. Nothing is changed then.
    pub fn read_piece(
        &mut self,
        view: &View,
        bytes_max: usize,
        mode: ReadMode,
    ) -> Result<Option<Bytes>, ReadError> {
        if self.next > self.last {
            return Ok(None);
        }
        let (mut group, mut records, mut bytes) = (Vec::new(), Vec::new(), 0);
        let mut add = |event: Event, previous: Option<RecordInfo>| {
            let len = event_bytes(&event, previous.map(|record| record.len));
            if bytes > 0 && bytes + len > bytes_max {
                return ControlFlow::Break(());
            }
            bytes += len;
            group.push(event);
            records.push(previous);
            ControlFlow::Continue(())
        };
        let rest = walk(&self.spec, [self.next, self.last], (view, mode), &mut add)?;
        let mut events = Events::default();
        events.reserve(bytes, group.len());
        push_group(&group, &records, (view, mode), &mut events)?;
        self.mark = (self.next, bytes);
        self.next = rest.unwrap_or(Rev::MAX);
        Ok(Some(events.into_bytes()))
    }

    /// Goes back to the start of the last piece. Returns how many bytes will be returned again.
    pub fn rewind(&mut self) -> usize {
        self.next = self.mark.0;
        std::mem::take(&mut self.mark.1)
    }
}

/// Calls `see` with each wanted event of some changes and its previous record, for one step or until it
/// breaks. Returns the first change that was not taken, unless all were.
fn walk(
    spec: &WatchSpec,
    [first, last]: [Rev; 2],
    (view, mode): (&View, ReadMode),
    see: &mut impl FnMut(Event, Option<RecordInfo>) -> ControlFlow<()>,
) -> Result<Option<Rev>, ReadError> {
    let mut changes = view.events_between(first, last, mode).fuse();
    for _ in 0..WATCH_STEP_CHANGES / WATCH_GROUP_EVENTS {
        let (mut group, mut bytes) = (Vec::new(), 0);
        while group.len() < WATCH_GROUP_EVENTS
            && bytes < WATCH_RUN_BYTES_MAX
            && let Some(event) = changes.next().transpose()?
        {
            bytes += event.record.len();
            group.push(event);
        }
        if group.is_empty() {
            return Ok(None);
        }
        group.retain(|event| spec.wants(event));
        let previous = match spec.prev_kv {
            true => view.previous_records(&group),
            false => vec![None; group.len()],
        };
        for (event, previous) in group.into_iter().zip(previous) {
            let change = Rev::new(event.revision.0, event.sub);
            if see(event, previous).is_break() {
                return Ok(Some(change));
            }
        }
    }
    let next = changes.next().transpose()?;
    Ok(next.map(|event| Rev::new(event.revision.0, event.sub)))
}
