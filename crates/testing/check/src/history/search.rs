//! Searches for a sequential order of all operations that explains every answer.
//!
//! The algorithm is that of Wing and Gong (1993): it repeatedly takes an operation that was called
//! before the earliest answer that is not explained yet, and runs it in the model. As proposed by
//! Lowe (2017) it remembers the configurations that it has tried and never tries one twice. The
//! partition of Horn and Kroening (2015) is by time instead of by key: every answer names its
//! revision, so each operation fits at one revision only. What remains to be searched is the order
//! of the few operations at the same revision, the fate of requests without an answer, and the
//! expiry of leases. This does not trust the revisions: they are part of the answers, and an order
//! must explain them too.
//!
//! Invariant: every operation of an accepted order ran in the model, one after another, between its
//! call and its answer. So an accepted history is linearizable, however the steps were chosen.

mod dead_end;

use std::collections::BTreeSet;

use super::evidence::{Evidence, may_change, wrote};
use super::format::{Answer, Operation, Refusal, Request, json, millis};
use super::model::{Lease, Outcome, Store};
use super::report::Violation;

/// Steps that the checker of a history takes back before it gives up.
const CHECK_STEPS_BACK_MAX: usize = 100_000;
/// Configurations that the checker of a history remembers (32 bytes each) before it gives up.
const CHECK_CONFIGURATIONS_MAX: usize = 8_000_000;

const SECOND_NS: i64 = 1_000_000_000;

/// A step that the search can try next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// An operation takes effect.
    Operation(usize),
    /// A lease expires.
    Expiry(i64),
    /// The same, if the step makes a revision whose events all covering watches have reported.
    ReportedOperation(usize),
    ReportedExpiry(i64),
}

/// How to undo a part of a step.
#[derive(Debug)]
enum Undo {
    Placed(usize),
    Revision,
    Granted(i64),
    Ended(i64, Lease),
    /// A lease was renewed: its id, and its `until` and `given` before that.
    Until(i64, i64, i64),
    Compacted(i64),
    Configuration(u128),
    Expired,
    LostApplied,
}

/// How the search treats an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    /// It made the revision in its answer.
    Writes,
    /// It took effect while the revision in its answer was the newest.
    Pinned,
    /// It wrote nothing, and its answer has no revision that would date it.
    Unpinned,
    /// An acknowledged compaction. The revision in its answer may be newer than its effect.
    Compacts,
    /// It has no answer, and may have changed something.
    Lost,
    /// It proves nothing here: a read without an answer, or a serializable one, checked later.
    Ignored,
}

/// A point to backtrack to.
struct Choice {
    undo_len: usize,
    /// The steps that were not tried yet, the best last.
    left: Vec<Step>,
}

/// The state of the search.
pub(super) struct Search<'a> {
    ops: &'a [&'a Operation],
    roles: Vec<Role>,
    evidence: &'a Evidence<'a>,
    /// Whether an order is only accepted if no watch contradicts it.
    trusts_watches: bool,
    pub(super) store: Store,
    /// Places of operations by call time. Those before `next` are in the sets below or in the
    /// order.
    by_call: Vec<usize>,
    next: usize,
    /// Answered operations that are not in the order yet: (time of the answer, place).
    waiting: BTreeSet<(i64, usize)>,
    /// Those of [`Role::Pinned`]: (revision, place).
    pinned: BTreeSet<(i64, usize)>,
    /// Those of the other roles.
    unpinned: BTreeSet<usize>,
    compacting: BTreeSet<usize>,
    lost: BTreeSet<usize>,
    undo: Vec<Undo>,
    /// A hash of the operations in the order, and of the revisions and expiries that they made.
    configuration: u128,
    dead: BTreeSet<u128>,
    deepest: Option<(usize, Violation)>,
    pub(super) backtracks: usize,
    pub(super) aborted: bool,
    pub(super) expired: usize,
    pub(super) lost_applied: usize,
    /// The operation that made each revision; `None` for an expired lease.
    pub(super) makers: Vec<Option<usize>>,
}

impl<'a> Search<'a> {
    pub(super) fn new(
        ops: &'a [&'a Operation],
        evidence: &'a Evidence<'a>,
        trusts_watches: bool,
    ) -> Search<'a> {
        let mut by_call: Vec<_> = (0..ops.len()).collect();
        let roles: Vec<_> = ops.iter().map(|op| role(op)).collect();
        by_call.retain(|place| roles[*place] != Role::Ignored);
        by_call.sort_by_key(|place| ops[*place].call);
        Search {
            ops,
            roles,
            evidence,
            trusts_watches,
            store: Store::new(),
            by_call,
            next: 0,
            waiting: BTreeSet::new(),
            pinned: BTreeSet::new(),
            unpinned: BTreeSet::new(),
            compacting: BTreeSet::new(),
            lost: BTreeSet::new(),
            undo: Vec::new(),
            configuration: 0,
            dead: BTreeSet::new(),
            deepest: None,
            backtracks: 0,
            aborted: false,
            expired: 0,
            lost_applied: 0,
            makers: vec![None; 2],
        }
    }

    /// Searches until an order is found.
    ///
    /// # Errors
    /// If there is none, or the search reached its limit. The violation describes the dead end that
    /// was reached after the most steps.
    pub(super) fn run(&mut self) -> Result<(), Violation> {
        let mut choices: Vec<Choice> = Vec::new();
        loop {
            self.observe();
            if self.is_done() {
                return Ok(());
            }
            if self.dead.insert(self.configuration) {
                let mut left = self.options();
                left.reverse();
                let undo_len = self.undo.len();
                choices.push(Choice { undo_len, left });
            }
            self.advance(&mut choices)?;
        }
    }

    /// Takes the best remaining step, and backtracks to an earlier choice if there is none.
    fn advance(&mut self, choices: &mut Vec<Choice>) -> Result<(), Violation> {
        let mut fresh = true;
        loop {
            let Some(choice) = choices.last_mut() else {
                return Err(self.verdict(false));
            };
            let undo_len = choice.undo_len;
            match choice.left.pop() {
                Some(step) => {
                    self.undo_to(undo_len);
                    if self.take(step).is_ok() {
                        return Ok(());
                    }
                    self.undo_to(undo_len);
                }
                None => {
                    if fresh {
                        self.undo_to(undo_len);
                        self.note_dead_end();
                    }
                    fresh = false;
                    choices.pop();
                    self.backtracks += 1;
                }
            }
            let over_limit = self.backtracks > CHECK_STEPS_BACK_MAX
                || self.dead.len() > CHECK_CONFIGURATIONS_MAX;
            if over_limit {
                self.aborted = true;
                return Err(self.verdict(true));
            }
        }
    }

    /// Whether all answers and all seen revisions are explained.
    fn is_done(&self) -> bool {
        self.next == self.by_call.len()
            && self.waiting.is_empty()
            && self.store.revision() >= self.evidence.newest
    }

    /// The time of the earliest answer that is not explained yet. Nothing that was called later can
    /// come next.
    fn horizon(&self) -> i64 {
        self.waiting
            .first()
            .map_or(i64::MAX, |(returned, _)| *returned)
    }

    /// Adds the operations that were called before the horizon to the sets.
    fn admit(&mut self) {
        while let Some(place) = self.by_call.get(self.next) {
            if self.ops[*place].call > self.horizon() {
                return;
            }
            self.next += 1;
            self.enqueue(*place);
        }
    }

    fn enqueue(&mut self, place: usize) {
        let op = self.ops[place];
        match self.roles[place] {
            Role::Lost => {
                self.lost.insert(place);
                return;
            }
            Role::Pinned => drop(self.pinned.insert((op.revision, place))),
            Role::Unpinned => drop(self.unpinned.insert(place)),
            Role::Compacts => drop(self.compacting.insert(place)),
            Role::Writes | Role::Ignored => {}
        }
        self.waiting.insert((op.returned, place));
    }

    fn place(&mut self, place: usize) {
        let op = self.ops[place];
        self.waiting.remove(&(op.returned, place));
        self.pinned.remove(&(op.revision, place));
        self.unpinned.remove(&place);
        self.compacting.remove(&place);
        self.lost.remove(&place);
        self.undo.push(Undo::Placed(place));
        self.hash_in(1, place as u64);
    }

    fn hash_in(&mut self, kind: u64, what: u64) {
        self.undo.push(Undo::Configuration(self.configuration));
        self.configuration ^= mixed(kind, what);
    }

    fn undo_to(&mut self, len: usize) {
        while self.undo.len() > len {
            match self.undo.pop().expect("longer than that") {
                Undo::Placed(place) => self.enqueue(place),
                Undo::Revision => {
                    self.store.undo_revision();
                    self.makers.pop();
                }
                Undo::Granted(id) => drop(self.store.remove_lease(id)),
                Undo::Ended(id, lease) => self.store.insert_lease(id, lease),
                Undo::Until(id, until, given) => {
                    let lease = self.store.lease_mut(id).expect("it was renewed");
                    (lease.until, lease.given) = (until, given);
                }
                Undo::Compacted(revision) => self.store.set_compacted(revision),
                Undo::Configuration(before) => self.configuration = before,
                Undo::Expired => self.expired -= 1,
                Undo::LostApplied => self.lost_applied -= 1,
            }
        }
    }

    /// Adds all read-only operations to the order whose answers match now. This needs no
    /// backtracking, since they do not affect the others.
    fn observe(&mut self) {
        loop {
            self.admit();
            let (now, horizon) = (self.store.revision(), self.horizon());
            let here = self.pinned.range((now, 0)..=(now, usize::MAX));
            let here = here.map(|(_, place)| *place);
            let ready = here.chain(self.unpinned.iter().copied());
            let ready = ready.filter(|place| self.ops[*place].call <= horizon);
            let ready: Vec<_> = ready.filter(|place| self.matches_now(*place)).collect();
            if ready.is_empty() {
                return;
            }
            for place in ready {
                self.renew(place);
                self.place(place);
            }
        }
    }

    /// Whether a read-only operation would get its recorded answer now.
    fn matches_now(&self, place: usize) -> bool {
        let op = self.ops[place];
        let answer = op
            .answer
            .as_ref()
            .expect("operations without an answer are not in these sets");
        match (&op.request, answer) {
            (request, Answer::Refused(refusal)) => self.store.refusal(request) == Some(*refusal),
            (Request::KeepAlive(name), Answer::Lease(answer)) => match self.store.lease(name.lease)
            {
                Some(lease) => answer.ttl == lease.ttl_s,
                None => answer.ttl <= 0,
            },
            (Request::TimeToLive(name), Answer::Lease(answer)) => {
                match self.store.lease(name.lease) {
                    Some(lease) => {
                        let promised = (lease.until - op.returned).div_euclid(SECOND_NS);
                        answer.granted == lease.ttl_s
                            // If the lease was renewed meanwhile, the order of the two is unknown.
                            && (lease.given >= op.call || answer.ttl >= promised)
                            && answer.keys.iter().all(|key| lease.keys.contains(key))
                    }
                    None => answer.ttl < 0,
                }
            }
            (Request::Compact(_) | Request::Grant(_) | Request::Revoke(_), _) => false,
            (request, answer) => {
                self.store.refusal(request).is_none()
                    && self.store.peek(request) == Some(answer.clone())
            }
        }
    }

    /// Extends a lease after an acknowledged renewal, counted from its call.
    fn renew(&mut self, place: usize) {
        let op = self.ops[place];
        if let Request::KeepAlive(name) = &op.request
            && let Some(lease) = self.store.lease_mut(name.lease)
        {
            let until = after(op.call, lease.ttl_s);
            if until > lease.until {
                let undo = Undo::Until(name.lease, lease.until, lease.given);
                self.undo.push(undo);
                (lease.until, lease.given) = (until, op.returned);
            }
        }
    }

    /// The steps that are possible now, the best first.
    fn options(&self) -> Vec<Step> {
        let (now, horizon) = (self.store.revision(), self.horizon());
        let ready = |place: &usize| self.ops[*place].call <= horizon;
        let here = self.pinned.range((now, 0)..=(now, usize::MAX));
        let here: Vec<usize> = here.map(|(_, place)| *place).filter(ready).collect();
        let mut steps = Vec::new();
        // All operations at this revision come before the next revision is made.
        if here.is_empty() {
            steps.extend(self.known_writers().map(Step::Operation));
        }
        steps.extend(here.iter().copied().map(Step::Operation));
        let knows_next = self.evidence.maker(now + 1).is_some();
        let may_write = here.is_empty() && !knows_next;
        let first = self.waiting.first().map(|(_, place)| *place);
        let due = here
            .iter()
            .copied()
            .chain(self.known_writers())
            .chain(first);
        for place in due.filter(ready) {
            self.needs(place, may_write, &mut steps);
        }
        let mut unreported = Vec::new();
        if may_write && now < self.evidence.newest {
            let lost: Vec<usize> = self.lost.iter().copied().filter(ready).collect();
            let ended = self
                .store
                .leases()
                .filter(|(_, lease)| !lease.keys.is_empty());
            let ended: Vec<i64> = ended.map(|(id, _)| id).collect();
            // Steps that agree with all watches come first; if none fits, a watch missed an event.
            // Expiries are far fewer than lost writes, so a wrong guess of one costs little.
            steps.extend(ended.iter().copied().map(Step::ReportedExpiry));
            steps.extend(lost.iter().copied().map(Step::ReportedOperation));
            if !self.trusts_watches {
                unreported.extend(lost.into_iter().map(Step::Operation));
                unreported.extend(ended.into_iter().map(Step::Expiry));
            }
        }
        // These can still wait. What they need is only a guess now, which may fail much later.
        for place in self
            .unpinned
            .iter()
            .chain(&self.lost)
            .copied()
            .filter(ready)
        {
            self.needs(place, may_write, &mut steps);
        }
        steps.extend(unreported);
        steps
    }

    /// Operations whose answers say that they made the next revision. For a revoke that holds only
    /// if its lease had keys.
    fn known_writers(&self) -> impl Iterator<Item = usize> {
        let next = self.store.revision() + 1;
        let revokes = self.pinned.range((next, 0)..=(next, usize::MAX));
        let revokes = revokes.map(|(_, place)| *place);
        let revokes =
            revokes.filter(|place| matches!(self.ops[*place].request, Request::Revoke(_)));
        self.evidence.maker(next).into_iter().chain(revokes)
    }

    /// Adds the unacknowledged steps that would have to come before an operation for its answer to
    /// be right. With `may_write` they may make the next revision.
    fn needs(&self, place: usize, may_write: bool, steps: &mut Vec<Step>) {
        let op = self.ops[place];
        match (&op.request, &op.answer) {
            (Request::KeepAlive(name) | Request::TimeToLive(name), Some(Answer::Lease(answer))) => {
                match answer.ttl > 0 || answer.granted > 0 {
                    true => self.needs_lease(name.lease, steps),
                    false => self.needs_end(name.lease, may_write, steps),
                }
            }
            (request, Some(Answer::Refused(Refusal::LeaseNotFound))) => {
                each_lease(request, &mut |id| self.needs_end(id, may_write, steps));
            }
            (Request::Grant(grant), Some(Answer::Refused(Refusal::LeaseExists))) => {
                self.needs_lease(grant.lease, steps);
            }
            (request, Some(Answer::Refused(Refusal::Compacted))) => {
                let above = asked_revision(request).max(self.store.compacted());
                self.needs_compaction(|other| other > above, steps);
            }
            (Request::Compact(_), Some(_)) => self.needs_compaction(|_| false, steps),
            (Request::Put(_) | Request::Txn(_) | Request::Revoke(_), _) => {
                each_lease(&op.request, &mut |id| self.needs_lease(id, steps));
            }
            _ => {}
        }
    }

    fn needs_lease(&self, id: i64, steps: &mut Vec<Step>) {
        if id == 0 || self.store.lease(id).is_some() {
            return;
        }
        let grants = self.lost.iter().copied().filter(
            |place| matches!(&self.ops[*place].request, Request::Grant(grant) if grant.lease == id),
        );
        steps.extend(grants.map(Step::Operation));
    }

    fn needs_end(&self, id: i64, may_write: bool, steps: &mut Vec<Step>) {
        let Some(lease) = self.store.lease(id) else {
            return;
        };
        if lease.keys.is_empty() || may_write {
            let revokes = self.lost.iter().copied().filter(|place| {
                matches!(&self.ops[*place].request, Request::Revoke(name) if name.lease == id)
            });
            steps.extend(revokes.map(Step::Operation));
            steps.push(Step::Expiry(id));
        }
    }

    fn needs_compaction(&self, enough: impl Fn(i64) -> bool, steps: &mut Vec<Step>) {
        let revision = |place: &usize| match &self.ops[*place].request {
            Request::Compact(compact) => Some((compact.revision, *place)),
            _ => None,
        };
        let lost = self.lost.iter().filter_map(revision);
        let lost = lost.filter(|(revision, _)| enough(*revision));
        // Acknowledged compactions come in the order of their revisions, whether needed or not.
        let known = self.compacting.iter().filter_map(revision);
        let mut found: Vec<(i64, usize)> = known.chain(lost).collect();
        // The lowest revision first: it removes least.
        found.sort_unstable();
        steps.extend(found.into_iter().map(|(_, place)| Step::Operation(place)));
    }

    /// Whether an acknowledged compaction remains that would be rejected after this one.
    fn comes_first(&self, revision: i64, place: usize) -> bool {
        self.compacting
            .iter()
            .any(|other| match &self.ops[*other].request {
                Request::Compact(compact) => *other != place && compact.revision <= revision,
                _ => false,
            })
    }

    /// Takes a step, if it is possible now. After an error the caller must undo what was done.
    fn take(&mut self, step: Step) -> Result<(), String> {
        match step {
            Step::ReportedOperation(place) => self.take_reported(Step::Operation(place)),
            Step::ReportedExpiry(id) => self.take_reported(Step::Expiry(id)),
            Step::Expiry(id) => {
                self.end(id)?;
                self.undo.push(Undo::Expired);
                self.expired += 1;
                self.hash_in(2, id as u64);
                Ok(())
            }
            Step::Operation(place) => {
                let op = self.ops[place];
                if op.call > self.horizon() {
                    return Err("it was called too late".into());
                }
                self.perform(place, op)?;
                if op.answer.is_none() {
                    self.undo.push(Undo::LostApplied);
                    self.lost_applied += 1;
                }
                self.place(place);
                Ok(())
            }
        }
    }

    fn take_reported(&mut self, step: Step) -> Result<(), String> {
        let revision = self.store.revision() + 1;
        self.take(step)?;
        if self.store.revision() < revision {
            return Err("it makes no revision".into());
        }
        match self
            .evidence
            .was_reported(revision, self.store.changes(revision))
        {
            true => Ok(()),
            false => Err("a watch would have reported it".into()),
        }
    }

    fn perform(&mut self, place: usize, op: &Operation) -> Result<(), String> {
        match &op.request {
            Request::Grant(_) => self.grant(op),
            Request::Revoke(name) => self.revoke(name.lease, place),
            Request::Compact(compact) => match self.store.refusal(&op.request) {
                Some(refusal) => Err(format!("the model rejects it: {refusal:?}")),
                None if self.comes_first(compact.revision, place) => {
                    Err("another compaction must come before it".into())
                }
                None => {
                    self.undo.push(Undo::Compacted(self.store.compacted()));
                    self.store.set_compacted(compact.revision);
                    Ok(())
                }
            },
            request => self.write(request, op, place),
        }
    }

    fn write(&mut self, request: &Request, op: &Operation, place: usize) -> Result<(), String> {
        let Outcome { answer, wrote } = self.store.run(request);
        if wrote {
            self.made(Some(place), place as u64);
        }
        match &op.answer {
            Some(given) if *given != answer => {
                let model = json(&answer);
                Err(format!("the model answers {model}"))
            }
            Some(_) if op.revision != self.store.revision() => Err(format!(
                "the model is at revision {} after it",
                self.store.revision()
            )),
            None if !wrote => Err("it would change nothing".into()),
            _ if wrote => self.new_revision_fits(op.call),
            _ => Ok(()),
        }
    }

    /// Notes that the model made a revision, by an operation or by the expiry of lease `name`.
    fn made(&mut self, by: Option<usize>, name: u64) {
        self.undo.push(Undo::Revision);
        self.makers.push(by);
        self.hash_in(3 + self.store.revision() as u64, name);
    }

    /// Checks the newest revision against the evidence: made by something called at `call`, it must
    /// not have been seen before that, nor with other changes.
    fn new_revision_fits(&self, call: i64) -> Result<(), String> {
        let revision = self.store.revision();
        let first_seen = self.evidence.first_seen_at(revision);
        if call > first_seen {
            return Err(format!(
                "revision {revision} was already seen at {}",
                millis(first_seen)
            ));
        }
        if !self.evidence.fits(revision, self.store.changes(revision)) {
            return Err(format!(
                "it would make other changes than those seen in revision {revision}"
            ));
        }
        Ok(())
    }

    fn grant(&mut self, op: &Operation) -> Result<(), String> {
        let (Request::Grant(asked), answer) = (&op.request, &op.answer) else {
            return Err("it is not a grant".into());
        };
        let given = match answer {
            Some(Answer::Grant(given)) => given,
            _ => asked,
        };
        if self.store.lease(given.lease).is_some() {
            return Err(format!("lease {} exists", given.lease));
        }
        if given.ttl < asked.ttl {
            return Err(format!(
                "it grants {} s instead of {} s",
                given.ttl, asked.ttl
            ));
        }
        let lease = Lease {
            ttl_s: given.ttl,
            until: after(op.call, given.ttl),
            given: op.answer.as_ref().map_or(i64::MAX, |_| op.returned),
            keys: BTreeSet::new(),
        };
        self.store.insert_lease(given.lease, lease);
        self.undo.push(Undo::Granted(given.lease));
        Ok(())
    }

    fn revoke(&mut self, id: i64, place: usize) -> Result<(), String> {
        let op = self.ops[place];
        if self.store.lease(id).is_none() {
            return Err(format!("there is no lease {id}"));
        }
        let wrote = self.remove(id, Some(place));
        if op.answer.is_some() && op.revision != self.store.revision() {
            return Err(format!(
                "the model is at revision {} after it",
                self.store.revision()
            ));
        }
        match wrote {
            true => self.new_revision_fits(op.call),
            false => Ok(()),
        }
    }

    /// Expires a lease, which is possible only after its time to live.
    fn end(&mut self, id: i64) -> Result<(), String> {
        let until = self.store.lease(id).ok_or("there is no such lease")?.until;
        if until > self.horizon() {
            return Err(format!("lease {id} lives until {}", millis(until)));
        }
        match self.remove(id, None) {
            true => self.new_revision_fits(until),
            false => Ok(()),
        }
    }

    fn remove(&mut self, id: i64, by: Option<usize>) -> bool {
        let wrote = self.store.delete_keys_of(id);
        if wrote {
            self.made(by, by.map_or(id as u64, |place| place as u64));
        }
        let lease = self.store.remove_lease(id);
        self.undo.push(Undo::Ended(id, lease));
        wrote
    }
}

fn role(op: &Operation) -> Role {
    match (&op.request, &op.answer) {
        (Request::Range(range), _) if range.serializable => Role::Ignored,
        (request, None) if may_change(request) => Role::Lost,
        (_, None) => Role::Ignored,
        (_, Some(Answer::Refused(_) | Answer::Lease(_))) => Role::Unpinned,
        (Request::Compact(_), _) => Role::Compacts,
        _ if wrote(op) => Role::Writes,
        _ => Role::Pinned,
    }
}

fn after(time_ns: i64, seconds: i64) -> i64 {
    time_ns.saturating_add(seconds.saturating_mul(SECOND_NS))
}

fn each_lease(request: &Request, visit: &mut dyn FnMut(i64)) {
    match request {
        Request::Put(put) => visit(put.lease),
        Request::Revoke(name) => visit(name.lease),
        Request::Txn(txn) => {
            let all = txn.success.iter().chain(&txn.failure);
            all.for_each(|next| each_lease(next, visit));
        }
        _ => {}
    }
}

fn asked_revision(request: &Request) -> i64 {
    match request {
        Request::Range(range) => range.revision,
        // A compaction is rejected if it is at or below the last one.
        Request::Compact(compact) => compact.revision - 1,
        _ => i64::MAX,
    }
}

/// Hashes a part of a configuration to 128 bits (the finalizer of SplitMix64, twice).
fn mixed(kind: u64, what: u64) -> u128 {
    let mix = |mut z: u64| {
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    };
    let seed = kind.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let low = mix(seed ^ what);
    let high = mix(low ^ seed.rotate_left(32) ^ what.wrapping_mul(0xd6e8_feb8_6659_fd93));
    u128::from(high) << 64 | u128::from(low)
}
