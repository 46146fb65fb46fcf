//! Mutations that break a correct history in a known way, to test the checkers.
//!
//! A mutation changes one place of the history, chosen by a number, so that no correct server can
//! have answered like that. It relies on the recorders to use every value of a put only once.

use super::evidence::wrote;
use super::format::{
    Answer, Comparison, Event, History, LeaseAnswer, Line, Operand, Operation, Refusal, Request,
    Watch, WatchResponse,
};
use super::report::Property;

/// A way to break a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "each is described by `Mutation::meaning`")]
pub enum Mutation {
    ReadValue,
    ReadMissing,
    ReadStale,
    ReadOld,
    ReadCompacted,
    RefusedForNothing,
    RevisionTwice,
    RevisionsSwapped,
    WriteLost,
    CompareFlipped,
    DeletedCount,
    PreviousAnswer,
    LeaseEarly,
    LeaseAfterEnd,
    LeaseUnknown,
    LeaseEndMoved,
    EventLost,
    EventTwice,
    EventsSwapped,
    EventWrong,
    EventInvented,
    EventUnfiltered,
    EventBeforeStart,
    EventPrevious,
    RevisionSplit,
    BookmarkEarly,
    ResumeGap,
    ToldAfterEnd,
}

/// The mutation, its name, its meaning, and the properties that it violates.
type Row = (Mutation, &'static str, &'static str, &'static [Property]);

const ROWS: &[Row] = {
    use Mutation::*;
    use Property::*;
    &[
        (
            ReadValue,
            "read-value",
            "a read finds a value that was never there",
            &[Linearizable],
        ),
        (
            ReadMissing,
            "read-missing",
            "a read misses a key",
            &[Linearizable],
        ),
        (
            ReadStale,
            "read-stale",
            "a read returns a revision from before an acknowledged write",
            &[Revisions],
        ),
        (
            ReadOld,
            "read-old",
            "a read of an old revision finds another version",
            &[Linearizable, Revisions],
        ),
        (
            ReadCompacted,
            "read-compacted",
            "a read of a compacted revision is answered",
            &[Linearizable],
        ),
        (
            RefusedForNothing,
            "refused-for-nothing",
            "a read of the newest revision is rejected as compacted",
            &[Linearizable],
        ),
        (
            RevisionTwice,
            "revision-twice",
            "two writes make the same revision",
            &[Revisions],
        ),
        (
            RevisionsSwapped,
            "revisions-swapped",
            "a later write makes an earlier revision",
            &[Revisions],
        ),
        (
            WriteLost,
            "write-lost",
            "a revision has no write that made it",
            &[Linearizable],
        ),
        (
            CompareFlipped,
            "compare-flipped",
            "a transaction runs the wrong branch",
            &[Linearizable],
        ),
        (
            DeletedCount,
            "deleted-count",
            "a delete counts one key too many",
            &[Linearizable],
        ),
        (
            PreviousAnswer,
            "previous-answer",
            "a put returns a wrong previous value",
            &[Linearizable],
        ),
        (
            LeaseEarly,
            "lease-early",
            "a lease expires too early",
            &[Linearizable],
        ),
        (
            LeaseAfterEnd,
            "lease-after-end",
            "a lease is renewed after it was revoked",
            &[Linearizable],
        ),
        (
            LeaseUnknown,
            "lease-unknown",
            "a key is attached to a lease that was never granted",
            &[Linearizable],
        ),
        (
            LeaseEndMoved,
            "lease-end-moved",
            "a revoke returns another revision than that of its deletes",
            &[Linearizable, Revisions],
        ),
        (
            EventLost,
            "event-lost",
            "a watch misses an event",
            &[WatchReliable],
        ),
        (
            EventTwice,
            "event-twice",
            "a watch gets a response twice",
            &[WatchUnique],
        ),
        (
            EventsSwapped,
            "events-swapped",
            "a watch gets two responses in the wrong order",
            &[WatchOrdered],
        ),
        (
            EventWrong,
            "event-wrong",
            "an event has a value that was never there",
            &[WatchTrue, Linearizable],
        ),
        (
            EventInvented,
            "event-invented",
            "an event has a key that was never there",
            &[WatchTrue, Linearizable],
        ),
        (
            EventUnfiltered,
            "event-unfiltered",
            "a watch gets an event that does not match its keys and filters",
            &[WatchFiltered],
        ),
        (
            EventBeforeStart,
            "event-before-start",
            "a watch gets an event from before its start",
            &[WatchFiltered],
        ),
        (
            EventPrevious,
            "event-previous",
            "an event has a wrong previous version",
            &[WatchPrevious, Linearizable],
        ),
        (
            RevisionSplit,
            "revision-split",
            "the events of a revision come in two responses",
            &[WatchAtomic],
        ),
        (
            BookmarkEarly,
            "bookmark-early",
            "a watch gets a progress response before an event of that revision",
            &[WatchBookmark],
        ),
        (
            ResumeGap,
            "resume-gap",
            "a resumed watch misses its first events",
            &[WatchReliable],
        ),
        (
            ToldAfterEnd,
            "told-after-end",
            "a watch gets a response after it was canceled",
            &[WatchLife],
        ),
    ]
};

impl Mutation {
    /// All mutations.
    pub fn all() -> impl Iterator<Item = Mutation> {
        ROWS.iter().map(|row| row.0)
    }

    /// Its name, used for files.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.row().1
    }

    /// Its description.
    #[must_use]
    pub fn meaning(self) -> &'static str {
        self.row().2
    }

    /// The properties that it violates. A checker must report one of them.
    #[must_use]
    pub fn breaks(self) -> &'static [Property] {
        self.row().3
    }

    fn row(self) -> &'static Row {
        ROWS.iter()
            .find(|row| row.0 == self)
            .expect("each has a row")
    }

    /// Breaks a history at the first possible line from `pick` on. Returns `false` if there is
    /// none.
    #[must_use]
    pub fn apply(self, history: &mut History, pick: u64) -> bool {
        let count = history.lines.len();
        let from = (pick % count.max(1) as u64) as usize;
        let mut places = (from..count).chain(0..from);
        let Some(place) = places.find(|place| self.could(history, *place)) else {
            return false;
        };
        match history.lines[place] {
            Line::Op(_) => self.break_operation(history, place),
            _ => self.break_watch(history, place),
        }
        true
    }

    /// Whether the mutation is possible at this line.
    fn could(self, history: &History, place: usize) -> bool {
        match &history.lines[place] {
            Line::Op(op) => op.answer.is_some() && self.could_operation(history, op),
            Line::WatchResponse(response) => self.could_response(history, place, response),
            Line::Watch(_) | Line::Fault(_) => false,
        }
    }

    fn could_operation(self, history: &History, op: &Operation) -> bool {
        let answer = op.answer.as_ref().expect("checked by the caller");
        let earlier = |of: &dyn Fn(&Operation) -> bool| {
            history
                .operations()
                .any(|other| other.returned < op.call && of(other))
        };
        match (self, &op.request, answer) {
            (
                Mutation::ReadValue | Mutation::ReadMissing,
                Request::Range(_),
                Answer::Range(found),
            ) => !found.kvs.is_empty(),
            (Mutation::ReadOld, Request::Range(range), Answer::Range(found)) => {
                range.revision > 0 && !found.kvs.is_empty()
            }
            (Mutation::ReadStale, Request::Range(range), Answer::Range(_)) => {
                let newest = |other: &Operation| wrote(other) && other.revision == op.revision;
                range.revision == 0 && !range.serializable && earlier(&newest)
            }
            (Mutation::ReadCompacted, Request::Range(range), Answer::Range(_)) => {
                !range.serializable && earlier(&|other| compacts(other).is_some())
            }
            (Mutation::RefusedForNothing, Request::Range(range), Answer::Range(_)) => {
                range.revision == 0 && !range.serializable
            }
            (Mutation::RevisionTwice | Mutation::RevisionsSwapped, _, _) => {
                wrote(op) && earlier(&wrote)
            }
            (Mutation::WriteLost, Request::Put(_), Answer::Put(_)) => {
                was_reported(history, op.revision)
            }
            (Mutation::CompareFlipped, Request::Txn(txn), Answer::Txn(_)) => {
                let [compare] = &txn.compare[..] else {
                    return false;
                };
                let differ = txn.success != txn.failure;
                differ
                    && compare.keys.end.is_empty()
                    && !matches!(compare.with, Operand::Value(_))
                    && matches!(compare.result, Comparison::Equal | Comparison::NotEqual)
            }
            (Mutation::DeletedCount, Request::Delete(_), Answer::Delete(answer)) => {
                answer.deleted > 0
            }
            (Mutation::PreviousAnswer, Request::Put(_), Answer::Put(answer)) => {
                answer.prev.is_some()
            }
            _ => self.could_lease(history, op, answer),
        }
    }

    fn could_lease(self, history: &History, op: &Operation, answer: &Answer) -> bool {
        match (self, &op.request, answer) {
            (Mutation::LeaseEarly, Request::Grant(_), Answer::Grant(given)) => {
                gone(history, given.lease, op.returned)
                    && revokes(history, given.lease).next().is_none()
            }
            (Mutation::LeaseAfterEnd, Request::KeepAlive(name), Answer::Lease(answer)) => {
                let revoked = |other: &Operation| {
                    other.returned < op.call && other.answer == Some(Answer::Done)
                };
                answer.ttl <= 0 && revokes(history, name.lease).any(revoked)
            }
            (Mutation::LeaseUnknown, Request::Put(put), Answer::Put(_)) => put.lease != 0,
            (Mutation::LeaseEndMoved, Request::Revoke(_), Answer::Done) => {
                was_reported(history, op.revision)
                    && !history
                        .operations()
                        .any(|other| wrote(other) && other.revision == op.revision)
            }
            _ => false,
        }
    }

    fn could_response(self, history: &History, place: usize, response: &WatchResponse) -> bool {
        let of_last = |event: &&Event| {
            response
                .events
                .last()
                .is_some_and(|last| last.kv.modified == event.kv.modified)
        };
        // The checks that need only this line come first, since histories are long.
        let fits = match self {
            Mutation::ToldAfterEnd => response.canceled,
            Mutation::EventBeforeStart => response.created,
            Mutation::EventWrong => response.events.iter().any(|event| !event.deleted),
            Mutation::EventPrevious => response.events.iter().any(|event| event.prev.is_some()),
            Mutation::RevisionSplit => response.events.iter().filter(of_last).count() > 1,
            Mutation::EventTwice
            | Mutation::BookmarkEarly
            | Mutation::EventLost
            | Mutation::ResumeGap
            | Mutation::EventsSwapped
            | Mutation::EventInvented
            | Mutation::EventUnfiltered => !response.events.is_empty(),
            _ => false,
        };
        if !fits || response.fragment {
            return false;
        }
        let mut watches = history.watches();
        let Some(watch) = watches.find(|watch| Some(watch.id) == response.watch) else {
            return false;
        };
        let next = || next_of(history, place, watch.id);
        match self {
            Mutation::EventBeforeStart => early(history, watch).is_some(),
            Mutation::EventLost => next().is_some(),
            Mutation::ResumeGap => {
                watch.resumes.is_some()
                    && first_of(history, watch.id) == Some(place)
                    && next().is_some()
            }
            Mutation::EventsSwapped => {
                next().is_some_and(|next| direct(history, place, next, watch))
            }
            Mutation::EventUnfiltered => unwanted(history, watch).is_some(),
            _ => true,
        }
    }

    fn break_operation(self, history: &mut History, place: usize) {
        let copy = history.clone();
        let Line::Op(op) = &mut history.lines[place] else {
            unreachable!("checked by the caller");
        };
        let returned = |other: &&Operation| other.returned < op.call;
        let writes = copy
            .operations()
            .filter(returned)
            .filter(|other| wrote(other));
        let before = writes.last().map(|other| other.revision);
        match (
            self,
            &mut op.request,
            op.answer.as_mut().expect("checked by the caller"),
        ) {
            (Mutation::ReadValue, _, Answer::Range(found)) => found.kvs[0].value.push('?'),
            (Mutation::ReadMissing, _, Answer::Range(found)) => {
                found.kvs.pop();
                found.count -= 1;
            }
            (Mutation::ReadOld, _, Answer::Range(found)) => found.kvs[0].version += 1,
            (Mutation::ReadStale, ..) => op.revision -= 1,
            (Mutation::ReadCompacted, Request::Range(range), _) => {
                let compactions = copy.operations().filter(returned).filter_map(compacts);
                range.revision = compactions.max().expect("checked by the caller") - 1;
            }
            (Mutation::RefusedForNothing, _, answer) => {
                *answer = Answer::Refused(Refusal::Compacted);
                op.revision = 0;
            }
            (Mutation::RevisionTwice, ..) => op.revision = before.expect("checked by the caller"),
            (Mutation::RevisionsSwapped, ..) => swap_revisions(history, place),
            (Mutation::WriteLost, ..) => drop(history.lines.remove(place)),
            (Mutation::CompareFlipped, Request::Txn(txn), _) => {
                txn.compare[0].result = match txn.compare[0].result {
                    Comparison::Equal => Comparison::NotEqual,
                    _ => Comparison::Equal,
                };
            }
            (Mutation::DeletedCount, _, Answer::Delete(answer)) => answer.deleted += 1,
            (Mutation::PreviousAnswer, _, Answer::Put(answer)) => {
                answer
                    .prev
                    .as_mut()
                    .expect("checked by the caller")
                    .value
                    .push('?');
            }
            _ => self.break_lease(history, place, &copy),
        }
    }

    fn break_lease(self, history: &mut History, place: usize, copy: &History) {
        let Line::Op(op) = &mut history.lines[place] else {
            unreachable!("checked by the caller");
        };
        let answer = op.answer.as_mut().expect("checked by the caller");
        match (self, &mut op.request, answer) {
            (Mutation::LeaseEarly, _, Answer::Grant(given)) => {
                let (lease, ttl) = (given.lease, given.ttl);
                lengthen(history, lease, ttl);
            }
            (Mutation::LeaseAfterEnd, Request::KeepAlive(name), Answer::Lease(answer)) => {
                *answer = LeaseAnswer {
                    ttl: ttl_of(copy, name.lease),
                    ..LeaseAnswer::default()
                };
            }
            (Mutation::LeaseUnknown, Request::Put(put), _) => put.lease = i64::MAX,
            (Mutation::LeaseEndMoved, ..) => op.revision -= 1,
            _ => unreachable!("{self:?} does not fit this operation"),
        }
    }

    fn break_watch(self, history: &mut History, place: usize) {
        let copy = history.clone();
        let Line::WatchResponse(response) = &mut history.lines[place] else {
            unreachable!("checked by the caller");
        };
        let watch = copy
            .watches()
            .find(|watch| Some(watch.id) == response.watch);
        let watch = watch.expect("checked by the caller");
        match self {
            Mutation::EventLost => {
                response.events.remove(0);
                if response.events.is_empty() {
                    history.lines.remove(place);
                }
            }
            Mutation::ResumeGap => drop(history.lines.remove(place)),
            Mutation::EventTwice => {
                let again = Line::WatchResponse(response.clone());
                history.lines.insert(place, again);
            }
            Mutation::EventsSwapped => {
                let next = next_of(&copy, place, watch.id).expect("checked by the caller");
                if let Line::WatchResponse(later) = &copy.lines[next] {
                    response.at = later.at;
                }
                history.lines.swap(place, next);
            }
            Mutation::EventWrong => {
                let put = response.events.iter_mut().find(|event| !event.deleted);
                put.expect("checked by the caller").kv.value.push('?');
            }
            Mutation::EventInvented => response.events[0].kv.key.push('?'),
            Mutation::EventPrevious => {
                let event = response
                    .events
                    .iter_mut()
                    .find_map(|event| event.prev.as_mut());
                event.expect("checked by the caller").version += 1;
            }
            _ => self.add_response(history, place, &copy, watch),
        }
    }

    /// The mutations of watches that add a response.
    fn add_response(self, history: &mut History, place: usize, copy: &History, watch: &Watch) {
        let Line::WatchResponse(response) = &mut history.lines[place] else {
            unreachable!("checked by the caller");
        };
        match self {
            Mutation::EventUnfiltered => insert(history, place, unwanted(copy, watch)),
            Mutation::EventBeforeStart => insert(history, place, early(copy, watch)),
            Mutation::RevisionSplit => {
                let last = response.events.pop().expect("checked by the caller");
                let rest = WatchResponse {
                    events: vec![last],
                    ..response.clone()
                };
                history.lines.insert(place + 1, Line::WatchResponse(rest));
            }
            Mutation::BookmarkEarly => {
                let revision = response.events[0].kv.modified;
                let early = WatchResponse {
                    revision,
                    events: Vec::new(),
                    ..response.clone()
                };
                history.lines.insert(place, Line::WatchResponse(early));
            }
            Mutation::ToldAfterEnd => {
                let after = WatchResponse {
                    canceled: false,
                    compacted: 0,
                    ..response.clone()
                };
                history.lines.insert(place + 1, Line::WatchResponse(after));
            }
            _ => unreachable!("{self:?} is of operations"),
        }
    }
}

/// Inserts a response with an event from elsewhere in the history after a line.
fn insert(history: &mut History, place: usize, found: Option<(Event, i64, i64)>) {
    let (event, at, revision) = found.expect("checked by the caller");
    let Line::WatchResponse(response) = &history.lines[place] else {
        unreachable!("checked by the caller");
    };
    let more = WatchResponse {
        at: at.max(response.at),
        revision: revision.max(response.revision),
        created: false,
        events: vec![Event {
            prev: None,
            ..event
        }],
        ..response.clone()
    };
    history.lines.insert(place + 1, Line::WatchResponse(more));
}

fn compacts(op: &Operation) -> Option<i64> {
    match (&op.request, &op.answer) {
        (Request::Compact(compact), Some(Answer::Done)) if compact.revision > 1 => {
            Some(compact.revision)
        }
        _ => None,
    }
}

fn swap_revisions(history: &mut History, place: usize) {
    let Line::Op(op) = &history.lines[place] else {
        return;
    };
    let (call, revision) = (op.call, op.revision);
    let before = history.lines.iter_mut().find_map(|line| match line {
        Line::Op(other) if other.returned < call && wrote(other) => Some(other),
        _ => None,
    });
    let other = std::mem::replace(
        &mut before.expect("checked by the caller").revision,
        revision,
    );
    if let Line::Op(op) = &mut history.lines[place] {
        op.revision = other;
    }
}

/// Whether any watch reported a revision.
fn was_reported(history: &History, revision: i64) -> bool {
    let mut events = history
        .watch_responses()
        .flat_map(|response| &response.events);
    events.any(|event| event.kv.modified == revision)
}

/// Whether a request after `after` found that a lease no longer exists.
fn gone(history: &History, lease: i64, after: i64) -> bool {
    history
        .operations()
        .any(|op| match (&op.request, &op.answer) {
            (Request::KeepAlive(name) | Request::TimeToLive(name), Some(Answer::Lease(answer))) => {
                op.call > after && name.lease == lease && answer.ttl <= 0 && answer.granted == 0
            }
            _ => false,
        })
}

fn revokes(history: &History, lease: i64) -> impl Iterator<Item = &Operation> {
    history
        .operations()
        .filter(move |op| matches!(&op.request, Request::Revoke(name) if name.lease == lease))
}

fn ttl_of(history: &History, lease: i64) -> i64 {
    let mut grants = history.operations().filter_map(|op| match &op.answer {
        Some(Answer::Grant(given)) if given.lease == lease => Some(given.ttl),
        _ => None,
    });
    grants.next().unwrap_or(1)
}

/// Changes the history as if a lease had been granted for much longer.
fn lengthen(history: &mut History, lease: i64, ttl: i64) {
    let longer = ttl * 1_000;
    for line in &mut history.lines {
        let Line::Op(op) = line else { continue };
        match (&mut op.request, &mut op.answer) {
            (Request::Grant(asked), Some(Answer::Grant(given))) if given.lease == lease => {
                (asked.ttl, given.ttl) = (longer, longer);
            }
            (Request::KeepAlive(name), Some(Answer::Lease(answer)))
                if name.lease == lease && answer.ttl > 0 =>
            {
                answer.ttl = longer;
            }
            (Request::TimeToLive(name), Some(Answer::Lease(answer)))
                if name.lease == lease && answer.granted > 0 =>
            {
                answer.granted = longer;
                answer.ttl += longer - ttl;
            }
            _ => {}
        }
    }
}

/// The next line after `place` with events of the watch.
fn next_of(history: &History, place: usize, watch: u64) -> Option<usize> {
    let rest = history.lines.iter().enumerate().skip(place + 1);
    has_events(rest, watch)
}

fn first_of(history: &History, watch: u64) -> Option<usize> {
    has_events(history.lines.iter().enumerate(), watch)
}

fn has_events<'a>(mut lines: impl Iterator<Item = (usize, &'a Line)>, watch: u64) -> Option<usize> {
    let of = |line: &Line| matches!(line, Line::WatchResponse(response) if response.watch == Some(watch) && !response.events.is_empty());
    lines.find(|(_, line)| of(line)).map(|(place, _)| place)
}

/// Whether there are no responses without events of the stream between two responses, and the two
/// share no revision.
fn direct(history: &History, from: usize, to: usize, watch: &Watch) -> bool {
    let revisions = |place: usize| match &history.lines[place] {
        Line::WatchResponse(response) => {
            let mut all = response.events.iter().map(|event| event.kv.modified);
            all.next()
                .map(|first| (first, all.next_back().unwrap_or(first), response.fragment))
        }
        _ => None,
    };
    let apart = match (revisions(from), revisions(to)) {
        (Some((_, last, _)), Some((first, _, cut))) => last < first && !cut,
        _ => false,
    };
    let of_stream = |line: &Line| matches!(line, Line::WatchResponse(response) if response.stream == watch.stream && response.events.is_empty());
    apart && !history.lines[from..to].iter().any(of_stream)
}

/// An event that does not match a watch, with the time and header revision of its response.
fn unwanted(history: &History, watch: &Watch) -> Option<(Event, i64, i64)> {
    let kind = |event: &Event| {
        if event.deleted {
            watch.no_delete
        } else {
            watch.no_put
        }
    };
    find_event(history, |event| {
        kind(event) || !watch.keys.contain(&event.kv.key)
    })
}

/// An event from before the start of a watch that matches it otherwise.
fn early(history: &History, watch: &Watch) -> Option<(Event, i64, i64)> {
    let kind = |event: &Event| {
        if event.deleted {
            watch.no_delete
        } else {
            watch.no_put
        }
    };
    let start = watch.start;
    find_event(history, |event| {
        event.kv.modified < start && !kind(event) && watch.keys.contain(&event.kv.key)
    })
}

fn find_event(history: &History, wanted: impl Fn(&Event) -> bool) -> Option<(Event, i64, i64)> {
    history.watch_responses().find_map(|response| {
        let event = response.events.iter().find(|event| wanted(event))?;
        Some((event.clone(), response.at, response.revision))
    })
}
