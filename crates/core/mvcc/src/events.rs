//! Changes in the order in which they happened, as watchers need them.
//!
//! The store itself is the history: one record per change, in revision order. So an event is read
//! from its record, and no separate list of events is kept.
//!
//! Records below the compact revision may still exist, but the caller must not ask for them.
//!
//! With [`ReadMode::Cached`], reads that would wait for the disk fail with [`ReadError::Cold`].

use crate::index::{PREFETCH_KEYS_MAX, Tree};
use crate::interest::Interest;
use crate::view::View;
use crate::{record, request::MvccError};
use bytes::Bytes;
use std::ops::ControlFlow;
use tenet_base::Revision;
use tenet_base::sizes::{WATCH_GROUP_EVENTS, WATCH_RUN_BYTES_MAX};
use tenet_store::{ReadError, ReadMode, Record, RecordInfo, Rev};

/// One change of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The revision of its transaction.
    pub revision: Revision,
    /// Its number in the transaction, from zero.
    pub sub: u32,
    /// Whether the key was deleted.
    pub is_delete: bool,
    /// Whether a put created the key, so that there is no previous value.
    pub is_create: bool,
    /// The key.
    pub key: Bytes,
    /// The key-value that was put, as an encoded `mvccpb.KeyValue`. For a delete it holds only the
    /// key.
    pub record: Bytes,
}

impl Event {
    fn of(found: Record) -> Event {
        let parts = record::parse(&found.data).unwrap_or_else(|| malformed(found.rev));
        Event {
            revision: Revision(found.rev.main),
            sub: found.rev.sub,
            is_delete: found.tombstone,
            is_create: !found.tombstone && parts.numbers.create == found.rev.main,
            key: record::share(&found.data, parts.key),
            record: found.data,
        }
    }

    /// What decides who wants it.
    #[inline]
    #[must_use]
    pub fn head(&self) -> EventHead<'_> {
        EventHead {
            revision: self.revision,
            sub: self.sub,
            is_delete: self.is_delete,
            key: &self.key,
            record_bytes: self.record.len(),
        }
    }
}

/// The part of an [`Event`] that decides who wants it. It changes no reference count, for which the threads that
/// send the events would compete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventHead<'a> {
    /// The revision of its transaction.
    pub revision: Revision,
    /// Its number in the transaction, from zero.
    pub sub: u32,
    /// Whether the key was deleted.
    pub is_delete: bool,
    /// The key.
    pub key: &'a [u8],
    /// The length of its record.
    pub record_bytes: usize,
}

#[cold]
fn malformed(rev: Rev) -> ! {
    panic!("record {rev} is not a key-value: the memory of this process is damaged")
}

/// The records of the changes of some keys, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History(Vec<Rev>);

impl View {
    /// All changes from revision `from` on, oldest first. Ends after the first error.
    pub fn events(
        &self,
        from: Revision,
        mode: ReadMode,
    ) -> impl Iterator<Item = Result<Event, ReadError>> + '_ {
        let records = self.store.scan_with(Rev::new(from.0, 0), mode);
        records.map(|found| found.map(Event::of))
    }

    /// The heads of all changes from revision `from` on, oldest first; `None` for each that was flushed to a file.
    ///
    /// # Panics
    /// If a record in memory is damaged.
    #[inline]
    pub fn event_heads(&self, from: Revision) -> impl Iterator<Item = Option<EventHead<'_>>> {
        self.store.scan_infos(Rev::new(from.0, 0)).map(|info| {
            let key = record::key(self.store.in_memory(info.place)?);
            Some(EventHead {
                revision: Revision(info.rev.main),
                sub: info.rev.sub,
                is_delete: info.tombstone,
                key: key.unwrap_or_else(|| malformed(info.rev)),
                record_bytes: info.len,
            })
        })
    }

    /// The changes numbered `first` to `last` of the transaction at `revision`.
    pub fn changes(
        &self,
        revision: Revision,
        first: u32,
        last: u32,
        mode: ReadMode,
    ) -> impl Iterator<Item = Result<Event, ReadError>> + '_ {
        self.events_between(
            Rev::new(revision.0, first),
            Rev::new(revision.0, last),
            mode,
        )
    }

    /// The changes from `first` to `last`. No others are read.
    pub fn events_between(
        &self,
        first: Rev,
        last: Rev,
        mode: ReadMode,
    ) -> impl Iterator<Item = Result<Event, ReadError>> + '_ {
        let records = self.store.scan_between(first, last, mode);
        records.map(|found| found.map(Event::of))
    }

    /// The changes of a history, which must come from this view.
    ///
    /// # Panics
    /// If a change is missing in the store: the index and the store disagree.
    pub fn events_of<'a>(
        &'a self,
        history: &'a History,
        mode: ReadMode,
    ) -> impl Iterator<Item = Result<Event, ReadError>> + 'a {
        let mut rest = history.0.iter().map(|rev| self.record_info(*rev));
        let groups = std::iter::from_fn(move || {
            let (mut group, mut bytes) = (Vec::new(), 0);
            while group.len() < WATCH_GROUP_EVENTS
                && bytes < WATCH_RUN_BYTES_MAX
                && let Some(next) = rest.next()
            {
                bytes += next.len;
                group.push(next);
            }
            (!group.is_empty()).then_some(group)
        });
        groups.flat_map(move |group| self.read_events(group, mode))
    }

    /// A result for each record. They are read one by one only if some cannot be read.
    fn read_events(
        &self,
        records: Vec<RecordInfo>,
        mode: ReadMode,
    ) -> impl Iterator<Item = Result<Event, ReadError>> {
        let mut together = self
            .read_records(records.iter().map(|info| info.rev).collect(), mode)
            .ok();
        let read = move |info: RecordInfo| {
            let data = match &mut together {
                Some(all) => all.next(),
                None => self.store.read(info.rev, mode)?,
            };
            Ok(Event::of(info.with_data(record::named(info.rev, data))))
        };
        records.into_iter().map(read)
    }

    /// The changes of `keys` from revision `from` on; `None` if finding them takes more than
    /// `budget_entries` index entries. Cheaper than [`View::events`] for few keys over a long time.
    #[must_use]
    pub fn history(
        &self,
        keys: &Interest,
        from: Revision,
        budget_entries: usize,
    ) -> Option<History> {
        let mut revs = history(&self.tree, keys, from.0, budget_entries)?;
        revs.sort_unstable();
        Some(History(revs))
    }

    /// The key-value that `key` had just before `revision`, as an encoded `mvccpb.KeyValue`; `None`
    /// if it had none.
    ///
    /// # Errors
    /// If that revision is compacted, or the record cannot be read.
    pub fn before(
        &self,
        key: &[u8],
        revision: Revision,
        mode: ReadMode,
    ) -> Result<Option<Bytes>, MvccError> {
        let at = revision.0 - 1;
        if at < self.compacted {
            return Err(MvccError::Compacted);
        }
        let entry = self.tree.find(key, at).filter(|entry| !entry.tombstone);
        let Some(rev) = entry.map(|entry| entry.rev()) else {
            return Ok(None);
        };
        Ok(Some(record::named(rev, self.store.read(rev, mode)?)))
    }

    /// The record that [`View::before`] would read for each event; `None` also if it is compacted or the
    /// event creates its key.
    #[must_use]
    pub fn previous_records(&self, events: &[Event]) -> Vec<Option<RecordInfo>> {
        let has_one = |event: &&Event| !event.is_create && event.revision.0 > self.compacted;
        let mut revs = Vec::with_capacity(events.len());
        for group in events.chunks(PREFETCH_KEYS_MAX) {
            let keys = group.iter().filter(has_one).map(|event| &event.key[..]);
            let mut paths = self.tree.prefetch(keys);
            revs.extend(group.iter().map(|event| {
                let Event { key, revision, .. } = Some(event).filter(has_one)?;
                let entry = self.tree.find_by(key, revision.0 - 1, paths.take(key))?;
                (!entry.tombstone).then(|| entry.rev())
            }));
        }
        // In a loop of their own the cache misses in the directories overlap.
        Vec::from_iter(revs.into_iter().map(|rev| Some(self.record_info(rev?))))
    }

    /// Reads records of this view together.
    ///
    /// # Errors
    /// If one of them cannot be read.
    ///
    /// # Panics
    /// If the view lacks one.
    pub fn read_records(
        &self,
        revs: Vec<Rev>,
        mode: ReadMode,
    ) -> Result<impl Iterator<Item = Bytes> + use<>, ReadError> {
        let read = self.store.read_many(&revs, mode)?;
        Ok(revs
            .into_iter()
            .zip(read)
            .map(|(rev, data)| record::named(rev, data)))
    }

    fn record_info(&self, rev: Rev) -> RecordInfo {
        record::named(rev, self.store.info(rev))
    }
}

fn history(tree: &Tree, keys: &Interest, from: i64, budget_entries: usize) -> Option<Vec<Rev>> {
    let (start, end) = match keys {
        Interest::Key(key) => (key, None),
        Interest::Range(start, end) => (start, end.as_ref()),
    };
    let mut revs = Vec::new();
    let mut looked = 0;
    let walk = tree.visit_entries(start, |key, entry, _| {
        let inside = match keys {
            Interest::Key(wanted) => key == wanted,
            Interest::Range(..) => end.is_none_or(|end| key < end),
        };
        if !inside {
            return ControlFlow::Break(true);
        }
        looked += 1;
        if looked > budget_entries {
            return ControlFlow::Break(false);
        }
        if entry.main >= from {
            revs.push(entry.rev());
        } else if matches!(keys, Interest::Key(_)) {
            // A key's entries come newest first.
            return ControlFlow::Break(true);
        }
        ControlFlow::Continue(())
    });
    let whole = walk.break_value().unwrap_or(true);
    whole.then_some(revs)
}
