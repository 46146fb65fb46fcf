//! Checks recorded histories of concurrent clients: their requests and answers with the times, and
//! the responses of their watches.
//!
//! [`check`] searches for a sequential order of the requests that explains every answer about keys,
//! transactions, leases and compaction. Then it checks the guarantees of watches against the writes
//! in that order. `docs/internals/histories.md` describes the format. [`Mutation`] breaks a
//! correct history in a known way, to test the checkers.
//!
//! Nothing in a history is trusted, neither its revisions nor that it is well formed.

mod coverage;
mod evidence;
mod format;
mod model;
mod mutate;
mod report;
mod search;
mod watch;

use std::collections::BTreeSet;

pub use format::{
    Answer, Compact, Compare, Comparison, Delete, DeleteAnswer, Event, Fault, Grant, History, Keys,
    Kv, LeaseAnswer, LeaseName, Line, Operand, Operation, ParseError, Put, PutAnswer, Range,
    RangeAnswer, Refusal, Request, Txn, TxnAnswer, Watch, WatchResponse,
};
pub use mutate::Mutation;
pub use report::{Property, Report, Violation};

use evidence::{Evidence, wrote};
use search::Search;

/// Checks a history for all [properties](Property).
#[must_use]
pub fn check(history: &History) -> Report {
    let operations: Vec<&Operation> = history.operations().collect();
    let mut report = Report {
        answered: operations.iter().filter(|op| op.answer.is_some()).count(),
        lost: operations.iter().filter(|op| op.answer.is_none()).count(),
        ..Report::default()
    };
    report.violations.extend(form(&operations));
    if !report.violations.is_empty() {
        return report;
    }
    let (evidence, contradictions) = Evidence::gather(history, &operations);
    report.violations.extend(contradictions);
    report.violations.extend(real_time(&operations));
    report.revision = evidence.newest;
    // Which of several writes without an answer made a revision may show only later, by what watches
    // saw. If no order agrees with them, one has missed an event, and another search finds out which.
    let mut search = Search::new(&operations, &evidence, true);
    let mut found = search.run();
    if found.is_err() {
        search = Search::new(&operations, &evidence, false);
        found = search.run();
    }
    report.backtracks = search.backtracks;
    report.undecided = search.aborted;
    report.expired = search.expired;
    report.lost_applied = search.lost_applied;
    match found {
        Err(violation) => report.violations.push(violation),
        Ok(()) => {
            report.violations.extend(old_reads(&operations, &search));
            watch::check(history, &search.store, &mut report);
        }
    }
    report
}

/// Checks that each operation is well formed.
fn form(operations: &[&Operation]) -> Vec<Violation> {
    let (mut ids, mut leases) = (BTreeSet::new(), BTreeSet::new());
    let mut violations = Vec::new();
    for op in operations {
        let mut wrong = |what: &str| {
            let violation = Violation::of(Property::Form, what.into(), &[op]);
            violations.push(violation);
        };
        if !ids.insert(op.id) {
            wrong("the id of this operation is used twice");
        }
        if op.returned < op.call {
            wrong("its answer came before its call");
        }
        if op
            .answer
            .as_ref()
            .is_some_and(|answer| !answers(&op.request, answer))
        {
            wrong("the answer is of another kind than the request");
        }
        let unnamed = matches!(
            op.answer,
            None | Some(Answer::Refused(_) | Answer::Lease(_))
        );
        if !unnamed && op.revision < model::FIRST {
            wrong("the answer names no revision");
        }
        if let Some(Answer::Grant(grant)) = &op.answer
            && !leases.insert(grant.lease)
        {
            wrong("a lease with this id was granted before; ids must be new");
        }
    }
    violations
}

/// Whether an answer is of the kind that belongs to the request.
fn answers(request: &Request, answer: &Answer) -> bool {
    match (request, answer) {
        (_, Answer::Refused(_))
        | (Request::Range(_), Answer::Range(_))
        | (Request::Put(_), Answer::Put(_))
        | (Request::Delete(_), Answer::Delete(_))
        | (Request::Compact(_) | Request::Revoke(_), Answer::Done)
        | (Request::KeepAlive(_) | Request::TimeToLive(_), Answer::Lease(_)) => true,
        (Request::Grant(asked), Answer::Grant(given)) => {
            given.lease != 0 && (asked.lease == 0 || asked.lease == given.lease)
        }
        (Request::Txn(txn), Answer::Txn(answer)) => {
            let branch = if answer.succeeded {
                &txn.success
            } else {
                &txn.failure
            };
            branch.len() == answer.results.len()
                && branch
                    .iter()
                    .zip(&answer.results)
                    .all(|(next, answer)| answers(next, answer))
        }
        _ => false,
    }
}

/// Checks that revisions never go back: a request that starts after an answer gets no older
/// revision, and a write gets a newer one.
fn real_time(operations: &[&Operation]) -> Vec<Violation> {
    // The revisions of serializable reads and of answers about leases may lag.
    let lags = |op: &Operation| match (&op.request, &op.answer) {
        (Request::Range(range), _) => range.serializable,
        (_, answer) => matches!(answer, Some(Answer::Lease(_))),
    };
    let stated = operations.iter().filter(|op| op.revision > 0 && !lags(op));
    let mut by_call: Vec<&Operation> = stated.copied().collect();
    let mut by_return = by_call.clone();
    by_call.sort_by_key(|op| op.call);
    by_return.sort_by_key(|op| op.returned);
    let mut newest: Option<&Operation> = None;
    let mut returned = by_return.into_iter().peekable();
    let mut violations = Vec::new();
    for op in by_call {
        while let Some(before) = returned.next_if(|before| before.returned < op.call) {
            newest = newest
                .into_iter()
                .chain([before])
                .max_by_key(|op| op.revision);
        }
        let Some(before) = newest else { continue };
        if op.revision < before.revision {
            let what = format!(
                "revision {} was returned after revision {}",
                op.revision, before.revision
            );
            violations.push(Violation::of(Property::Revisions, what, &[before, op]));
        } else if wrote(op) && op.revision == before.revision {
            let what = format!("revision {} was returned before its write", op.revision);
            violations.push(Violation::of(Property::Revisions, what, &[before, op]));
        }
    }
    violations
}

/// Checks serializable reads: each must have found the state at the revision of its answer.
fn old_reads(operations: &[&Operation], search: &Search<'_>) -> Vec<Violation> {
    let mut violations = Vec::new();
    for op in operations {
        let (Request::Range(range), Some(Answer::Range(answer))) = (&op.request, &op.answer) else {
            continue;
        };
        if !range.serializable {
            continue;
        }
        let revision = if range.revision > 0 {
            range.revision
        } else {
            op.revision
        };
        let expected = search.store.range(range, revision);
        if *answer != expected {
            let what = format!(
                "a read of revision {revision} should have found {}",
                format::json(&expected)
            );
            violations.push(Violation::of(Property::Linearizable, what, &[op]));
        }
    }
    violations
}

#[cfg(test)]
mod tests;
