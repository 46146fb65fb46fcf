//! Checks the guarantees of watches against the writes in the order that the search found.
//!
//! Each watch walks along these changes. Matching changes that it passes without an event are
//! missed or, if their event comes later, out of order.
//!
//! The module must not know how a server serves watches, only what clients may rely on.

use std::collections::{BTreeMap, BTreeSet};

use super::format::{Event, History, Kv, Line, Request, Watch, WatchResponse, json, millis};
use super::model::{Change, Store};
use super::report::{Property, Report, Violation};

/// The position of a change: its revision, and its place within the revision.
type Position = (i64, usize);

/// A watch and its progress.
struct WatchState<'a> {
    watch: &'a Watch,
    /// The first revision that it covers; `None` until it was created.
    start: Option<i64>,
    /// Every matching change before here was reported, or is in `missed`.
    position: Position,
    missed: BTreeSet<Position>,
    /// The highest revision of a progress response.
    bookmark: i64,
    /// The last response was a fragment, and the rest follows.
    cut: bool,
    over: bool,
}

/// Checks all watches of a history.
pub(super) fn check(history: &History, store: &Store, report: &mut Report) {
    let mut checker = Checker {
        store,
        compactions: compactions(history),
        watches: BTreeMap::new(),
        streams: BTreeMap::new(),
        report,
    };
    for line in &history.lines {
        match line {
            Line::Watch(watch) => checker.begin(watch),
            Line::WatchResponse(response) => checker.response(response),
            Line::Op(_) | Line::Fault(_) => {}
        }
    }
    checker.finish();
}

/// The call time of each compaction, by its revision. Rejected ones are included, which does no
/// harm.
fn compactions(history: &History) -> BTreeMap<i64, i64> {
    let mut found = BTreeMap::new();
    for op in history.operations() {
        if let Request::Compact(compact) = &op.request {
            let first = found.entry(compact.revision).or_insert(op.call);
            *first = op.call.min(*first);
        }
    }
    found
}

struct Checker<'a, 'r> {
    store: &'a Store,
    compactions: BTreeMap<i64, i64>,
    watches: BTreeMap<u64, WatchState<'a>>,
    /// The watches of each stream.
    streams: BTreeMap<u64, Vec<u64>>,
    report: &'r mut Report,
}

impl<'a> Checker<'a, '_> {
    fn begin(&mut self, watch: &'a Watch) {
        self.report.watches += 1;
        self.report.resumed += usize::from(watch.resumes.is_some());
        self.streams.entry(watch.stream).or_default().push(watch.id);
        let state = WatchState {
            watch,
            start: None,
            position: (0, 0),
            missed: BTreeSet::new(),
            bookmark: 0,
            cut: false,
            over: false,
        };
        if self.watches.insert(watch.id, state).is_some() {
            let what = format!("two watches have the id {}", watch.id);
            let violation = Violation::new(Property::Form, what, vec![json(watch)]);
            self.report.violations.push(violation);
        }
    }

    fn response(&mut self, response: &WatchResponse) {
        let Some(id) = response.watch else {
            return self.stream_bookmark(response);
        };
        let Some(mut state) = self.watches.remove(&id) else {
            let what = format!("a response is for watch {id}, which no client requested");
            let violation = Violation::new(Property::Form, what, vec![json(response)]);
            return self.report.violations.push(violation);
        };
        self.apply(&mut state, response);
        self.watches.insert(id, state);
    }

    /// Applies a progress response for all watches of a stream.
    fn stream_bookmark(&mut self, response: &WatchResponse) {
        for id in self
            .streams
            .get(&response.stream)
            .cloned()
            .unwrap_or_default()
        {
            let mut state = self.watches.remove(&id).expect("it is on the stream");
            if state.start.is_some() && !state.over {
                self.bookmark(&mut state, response);
            }
            self.watches.insert(id, state);
        }
    }

    fn apply(&mut self, state: &mut WatchState<'a>, response: &WatchResponse) {
        if state.over {
            let what = "it got a response after it was canceled".into();
            return self.broken(state, Property::WatchLife, what, response);
        }
        if response.created {
            self.created(state, response);
        } else if state.start.is_none() && !response.canceled {
            let what = "it got a response before it was created".into();
            return self.broken(state, Property::WatchLife, what, response);
        }
        if response.canceled {
            self.canceled(state, response);
        } else if response.is_progress() {
            self.bookmark(state, response);
        } else {
            self.events(state, response);
        }
    }

    fn created(&mut self, state: &mut WatchState<'a>, response: &WatchResponse) {
        if state.start.is_some() {
            let what = "it was created twice".into();
            self.broken(state, Property::WatchLife, what, response);
        }
        let start = match state.watch.start {
            0 => response.revision + 1,
            start => start,
        };
        state.start = Some(start);
        state.position = (start, 0);
    }

    fn canceled(&mut self, state: &mut WatchState<'a>, response: &WatchResponse) {
        state.over = true;
        if response.compacted == 0 {
            return;
        }
        let asked = self.compactions.get(&response.compacted);
        if asked.is_none_or(|asked| *asked > response.at) {
            let what = format!(
                "it was canceled by a compaction at revision {} that no client had requested",
                response.compacted
            );
            self.broken(state, Property::WatchLife, what, response);
        } else if state.position.0 >= response.compacted {
            let what = format!(
                "it was canceled by a compaction at revision {}, but needed only revisions from {} on",
                response.compacted, state.position.0
            );
            self.broken(state, Property::WatchLife, what, response);
        }
    }

    fn bookmark(&mut self, state: &mut WatchState<'a>, response: &WatchResponse) {
        self.report.bookmarks += 1;
        if response.revision >= state.start.unwrap_or(i64::MAX) {
            state.bookmark = state.bookmark.max(response.revision);
            self.advance(state, (response.revision + 1, 0));
        }
    }

    /// Moves a watch forward. The matching changes on the way are missing.
    fn advance(&self, state: &mut WatchState<'a>, to: Position) {
        while state.position < to {
            let (revision, place) = state.position;
            let changes = self.store.changes(revision);
            match changes.get(place) {
                Some(change) => {
                    if wants(state.watch, change) {
                        state.missed.insert(state.position);
                    }
                    state.position.1 += 1;
                }
                // There are no changes after the last revision.
                None if revision > self.store.revision() => state.position = to,
                None => state.position = (revision + 1, 0),
            }
        }
    }

    fn events(&mut self, state: &mut WatchState<'a>, response: &WatchResponse) {
        let (revision, place) = state.position;
        let first = response.events.first().map(|event| event.kv.modified);
        if place > 0 && first == Some(revision) && !state.cut {
            let next = (revision, place);
            if !self.is_repeated(state, &response.events[0], next) {
                let what = format!("revision {revision} was split over two responses");
                self.broken(state, Property::WatchAtomic, what, response);
            }
        }
        for event in &response.events {
            self.report.events += 1;
            self.event(state, event, response);
        }
        state.cut = response.fragment;
        if response.fragment && !state.watch.fragment {
            let what = "a response was fragmented, which the watch does not allow".into();
            self.broken(state, Property::WatchAtomic, what, response);
        }
    }

    /// Whether an event is a repetition, which does not split a revision.
    fn is_repeated(&self, state: &WatchState<'a>, event: &Event, next: Position) -> bool {
        let place = self.place_of(event);
        place.is_some_and(|place| place < next && !state.missed.contains(&place))
    }

    fn place_of(&self, event: &Event) -> Option<Position> {
        let revision = event.kv.modified;
        let mut changes = self.store.changes(revision).iter();
        let place = changes.position(|change| change.key == event.kv.key)?;
        Some((revision, place))
    }

    fn event(&mut self, state: &mut WatchState<'a>, event: &Event, response: &WatchResponse) {
        let revision = event.kv.modified;
        if response.revision < revision {
            let what = format!("an event of revision {revision} came with an older header");
            self.broken(state, Property::WatchTrue, what, response);
        }
        let Some(place) = self.place_of(event) else {
            let what = format!("revision {revision} did not change {}", event.kv.key);
            return self.broken(state, Property::WatchTrue, what, response);
        };
        let change = &self.store.changes(revision)[place.1];
        if !tells(event, change) {
            let was = json(&change.now.as_deref());
            let what = format!("after revision {revision}, {} was {was}", change.key);
            return self.broken(state, Property::WatchTrue, what, response);
        }
        if revision < state.start.unwrap_or(0) || !wants(state.watch, change) {
            let what = format!("an event of revision {revision} does not match the watch");
            return self.broken(state, Property::WatchFiltered, what, response);
        }
        self.previous(state, event, change, response);
        self.in_order(state, place, response);
    }

    fn in_order(&mut self, state: &mut WatchState<'a>, place: Position, response: &WatchResponse) {
        if place.0 <= state.bookmark {
            state.missed.remove(&place);
            let what = format!(
                "an event of revision {} came after a progress response for revision {}",
                place.0, state.bookmark
            );
            self.broken(state, Property::WatchBookmark, what, response);
        } else if place >= state.position {
            self.advance(state, place);
            state.position.1 += 1;
        } else if state.missed.remove(&place) {
            let what = format!("an event of revision {} came after later ones", place.0);
            self.broken(state, Property::WatchOrdered, what, response);
        } else {
            let what = format!("an event of revision {} came twice", place.0);
            self.broken(state, Property::WatchUnique, what, response);
        }
    }

    fn previous(
        &mut self,
        state: &WatchState<'a>,
        event: &Event,
        change: &Change,
        response: &WatchResponse,
    ) {
        let revision = event.kv.modified;
        let before = change.before.as_deref().filter(|_| state.watch.prev_kv);
        if event.prev.as_ref() == before {
            return;
        }
        // A compaction may have removed the previous version.
        let mut gone = self.compactions.range(revision..);
        if event.prev.is_none() && gone.any(|(_, asked)| *asked <= response.at) {
            return;
        }
        let what = format!(
            "before revision {revision}, {} was {}, but the event has {}",
            change.key,
            json(&before),
            json(&event.prev)
        );
        self.broken(state, Property::WatchPrevious, what, response);
    }

    /// Reports the events that never came.
    fn finish(&mut self) {
        let watches = std::mem::take(&mut self.watches);
        for state in watches.values() {
            let Some((revision, place)) = state.missed.first().copied() else {
                continue;
            };
            let change = &self.store.changes(revision)[place];
            let what = format!(
                "watch {} missed {} events, the first of {} in revision {revision}",
                state.watch.id,
                state.missed.len(),
                change.key
            );
            let evidence = vec![json(state.watch)];
            let violation = Violation::new(Property::WatchReliable, what, evidence);
            self.report.violations.push(violation);
        }
    }

    fn broken(
        &mut self,
        state: &WatchState<'a>,
        property: Property,
        what: String,
        response: &WatchResponse,
    ) {
        let what = format!("watch {}: {what}", state.watch.id);
        let evidence = vec![
            json(state.watch),
            format!("at {}: {}", millis(response.at), json(response)),
        ];
        let violation = Violation::new(property, what, evidence);
        self.report.violations.push(violation);
    }
}

/// Whether a change matches the keys and filters of a watch, at any revision.
pub(super) fn wants(watch: &Watch, change: &Change) -> bool {
    let kind = match change.now {
        Some(_) => !watch.no_put,
        None => !watch.no_delete,
    };
    kind && watch.keys.contain(&change.key)
}

/// Whether an event has the key-value that the change left.
fn tells(event: &Event, change: &Change) -> bool {
    match change.now.as_deref() {
        Some(kv) => !event.deleted && *kv == event.kv,
        None => {
            let rest = Kv {
                key: change.key.clone(),
                modified: event.kv.modified,
                ..Kv::default()
            };
            event.deleted && event.kv == rest
        }
    }
}
