//! Collects what answers and watches say about each revision, before the search.
//!
//! An acknowledged write names its revision, so most revisions have a known maker. The others were
//! made by writes without an answer or by expired leases; what reads and watches saw of them shows
//! by which. The time at which a revision was first seen limits the search as well: its maker was
//! called before that.

use std::collections::BTreeMap;

use super::coverage::Coverage;
use super::format::{Answer, History, Kv, Operation, Request, WatchResponse};
use super::model::{Change, FIRST};
use super::report::{Property, Violation};

/// What a read or a watch saw of one key in one revision; `kv` is `None` if it was deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Fact {
    pub(super) key: String,
    pub(super) kv: Option<Kv>,
}

/// For each key, spans of revisions: those after the first, up to the last.
#[derive(Debug, Default)]
struct Spans(BTreeMap<String, BTreeMap<i64, i64>>);

impl Spans {
    fn add(&mut self, key: &str, first: i64, last: i64) {
        let spans = self.0.entry(key.to_owned()).or_default();
        let known = spans.entry(first).or_insert(last);
        *known = last.max(*known);
    }

    fn cover(&self, key: &str, revision: i64) -> bool {
        let spans = self.0.get(key);
        let span = spans.and_then(|spans| spans.range(..revision).next_back());
        span.is_some_and(|(_, last)| revision <= *last)
    }
}

/// The evidence of a history.
#[derive(Debug)]
pub(super) struct Evidence<'a> {
    /// By revision, the place in the history of the operation whose answer claims to have made it.
    makers: BTreeMap<i64, usize>,
    /// What was seen of the revisions without a known maker.
    facts: BTreeMap<i64, Vec<Fact>>,
    /// Revisions that later answers show not to have changed a key, and not to have deleted it.
    unchanged: Spans,
    undeleted: Spans,
    /// For each revision that was seen, the first time at which it or a later one was.
    first_seen: BTreeMap<i64, i64>,
    /// The newest revision that any client saw.
    pub(super) newest: i64,
    coverage: Coverage<'a>,
}

impl<'a> Evidence<'a> {
    /// Collects the evidence. Returns the contradictions within it as violations.
    pub(super) fn gather(
        history: &'a History,
        operations: &[&Operation],
    ) -> (Evidence<'a>, Vec<Violation>) {
        let mut evidence = Evidence {
            makers: BTreeMap::new(),
            facts: BTreeMap::new(),
            unchanged: Spans::default(),
            undeleted: Spans::default(),
            first_seen: BTreeMap::new(),
            newest: FIRST,
            coverage: Coverage::default(),
        };
        let mut violations = Vec::new();
        for (place, op) in operations.iter().enumerate() {
            violations.extend(evidence.note_maker(place, op, operations));
        }
        for op in operations {
            violations.extend(evidence.note_answer(op));
        }
        for response in history.watch_responses() {
            evidence.note_response(response);
        }
        evidence.settle_first_seen();
        evidence.coverage = Coverage::gather(history, &evidence.makers);
        (evidence, violations)
    }

    /// The operation whose answer claims to have made a revision.
    pub(super) fn maker(&self, revision: i64) -> Option<usize> {
        self.makers.get(&revision).copied()
    }

    /// The first time at which any client saw a revision or a later one.
    pub(super) fn first_seen_at(&self, revision: i64) -> i64 {
        self.first_seen
            .range(revision..)
            .next()
            .map_or(i64::MAX, |(_, at)| *at)
    }

    /// Whether these changes agree with everything that was seen of a revision.
    pub(super) fn fits(&self, revision: i64, changes: &[Change]) -> bool {
        let is_refuted = |change: &Change| {
            self.unchanged.cover(&change.key, revision)
                || (change.now.is_none() && self.undeleted.cover(&change.key, revision))
        };
        // With a known maker, it is the later answer that is reported.
        if self.maker(revision).is_none() && changes.iter().any(is_refuted) {
            return false;
        }
        self.facts(revision).iter().all(|fact| {
            changes
                .iter()
                .any(|change| change.key == fact.key && change.now.as_deref() == fact.kv.as_ref())
        })
    }

    /// Whether the watches that cover `revision` have reported all of these changes.
    pub(super) fn was_reported(&self, revision: i64, changes: &[Change]) -> bool {
        self.coverage.allows(revision, changes)
    }

    /// What was seen of a revision without a known maker.
    pub(super) fn facts(&self, revision: i64) -> &[Fact] {
        self.facts.get(&revision).map_or(&[], Vec::as_slice)
    }

    fn note_maker(
        &mut self,
        place: usize,
        op: &Operation,
        all: &[&Operation],
    ) -> Option<Violation> {
        if !wrote(op) {
            return None;
        }
        let other = *self.makers.entry(op.revision).or_insert(place);
        (other != place).then(|| {
            let what = format!(
                "the answers of two writes say that they made revision {}",
                op.revision
            );
            Violation::of(Property::Revisions, what, &[all[other], op])
        })
    }

    fn note_answer(&mut self, op: &Operation) -> Option<Violation> {
        let answer = op.answer.as_ref()?;
        self.note_seen(op.revision, op.returned);
        let mut wrong = None;
        each_kv(answer, &mut |kv| {
            let in_order = FIRST < kv.created && kv.created <= kv.modified && kv.version >= 1;
            if !in_order || kv.modified > op.revision {
                wrong = Some(format!(
                    "a key has create revision {}, mod revision {} and version {} in an answer of \
                     revision {}",
                    kv.created, kv.modified, kv.version, op.revision
                ));
            }
            self.fact(kv.modified, &kv.key, Some(kv));
            self.undeleted.add(&kv.key, kv.created, kv.modified);
            if matches!(&op.request, Request::Range(range) if range.revision == 0 && !range.serializable)
            {
                self.unchanged.add(&kv.key, kv.modified, op.revision);
            }
        });
        wrong.map(|what| Violation::of(Property::Revisions, what, &[op]))
    }

    fn note_response(&mut self, response: &WatchResponse) {
        self.note_seen(response.revision, response.at);
        for event in &response.events {
            self.note_seen(event.kv.modified, response.at);
            let kv = (!event.deleted).then_some(&event.kv);
            self.fact(event.kv.modified, &event.kv.key, kv);
            if let Some(prev) = &event.prev {
                self.fact(prev.modified, &prev.key, Some(prev));
            }
        }
    }

    fn note_seen(&mut self, revision: i64, at: i64) {
        self.newest = self.newest.max(revision);
        let first = self.first_seen.entry(revision).or_insert(at);
        *first = at.min(*first);
    }

    /// Notes a fact, if the maker of its revision is not known.
    fn fact(&mut self, revision: i64, key: &str, kv: Option<&Kv>) {
        if self.makers.contains_key(&revision) {
            return;
        }
        let facts = self.facts.entry(revision).or_default();
        let fact = Fact {
            key: key.to_owned(),
            kv: kv.cloned(),
        };
        if !facts.contains(&fact) {
            facts.push(fact);
        }
    }

    /// Lowers the time of each revision to that of the later ones: who sees a revision knows that
    /// all earlier ones exist.
    fn settle_first_seen(&mut self) {
        let mut first = i64::MAX;
        for at in self.first_seen.values_mut().rev() {
            first = first.min(*at);
            *at = first;
        }
    }
}

/// Whether the answer says that the operation made a revision. The answer to a revoke does not say.
pub(super) fn wrote(op: &Operation) -> bool {
    op.answer.as_ref().is_some_and(answer_wrote)
}

fn answer_wrote(answer: &Answer) -> bool {
    match answer {
        Answer::Put(_) => true,
        Answer::Delete(delete) => delete.deleted > 0,
        Answer::Txn(txn) => txn.results.iter().any(answer_wrote),
        _ => false,
    }
}

/// Whether a request can change anything that a later answer depends on.
pub(super) fn may_change(request: &Request) -> bool {
    match request {
        Request::Range(_) | Request::KeepAlive(_) | Request::TimeToLive(_) => false,
        Request::Txn(txn) => txn.success.iter().chain(&txn.failure).any(may_change),
        Request::Put(_) | Request::Delete(_) | Request::Compact(_) | Request::Revoke(_) => true,
        // Without an answer the id that the server chose is unknown, so no client can use the
        // lease.
        Request::Grant(grant) => grant.lease != 0,
    }
}

fn each_kv(answer: &Answer, visit: &mut dyn FnMut(&Kv)) {
    match answer {
        Answer::Range(range) => range.kvs.iter().for_each(visit),
        Answer::Put(put) => put.prev.iter().for_each(visit),
        Answer::Delete(delete) => delete.prevs.iter().for_each(visit),
        Answer::Txn(txn) => txn.results.iter().for_each(|next| each_kv(next, visit)),
        Answer::Refused(_) | Answer::Done | Answer::Grant(_) | Answer::Lease(_) => {}
    }
}
