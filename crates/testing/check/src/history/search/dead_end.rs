//! Describes the deepest dead end of a search that has found no order.

use super::{Role, Search, Step};
use crate::history::format::json;
use crate::history::report::{Property, Violation};

impl Search<'_> {
    pub(super) fn note_dead_end(&mut self) {
        let depth = self.undo.len();
        if self
            .deepest
            .as_ref()
            .is_none_or(|(before, _)| *before < depth)
        {
            let violation = self.explain();
            self.deepest = Some((depth, violation));
        }
    }

    /// Why no step is possible here.
    fn explain(&mut self) -> Violation {
        let now = self.store.revision();
        let mut what = format!("no order of the operations explains what follows revision {now}");
        let mut evidence = Vec::new();
        let first = self.waiting.first().map(|(_, place)| *place);
        let writer = self.evidence.maker(now + 1);
        if writer.is_none() && now < self.evidence.newest {
            what += &format!(": no request can have made revision {}", now + 1);
            for fact in self.evidence.facts(now + 1) {
                let seen = json(&fact.kv);
                evidence.push(format!(
                    "revision {}, {} was seen as {seen}",
                    now + 1,
                    fact.key
                ));
            }
        }
        for place in first
            .into_iter()
            .chain(writer.filter(|writer| Some(*writer) != first))
        {
            let why = self.why_not(place);
            evidence.push(format!("{}; {why}", self.ops[place]));
        }
        Violation::new(Property::Linearizable, what, evidence)
    }

    fn why_not(&mut self, place: usize) -> String {
        let (op, now) = (self.ops[place], self.store.revision());
        let (role, looks) = (self.roles[place], self.store.peek(&op.request));
        if role == Role::Pinned && op.revision < now {
            let next = self.makers.get(op.revision as usize + 1).copied().flatten();
            let by = match next {
                Some(next) => format!("operation {}", self.ops[next].id),
                None => "an expired lease".into(),
            };
            return format!("but {by} had made revision {}", op.revision + 1);
        }
        if matches!(role, Role::Pinned | Role::Writes) && op.revision > now + 1 {
            return format!("revision {} did not exist yet", op.revision - 1);
        }
        if role == Role::Unpinned {
            return match self.store.refusal(&op.request) {
                Some(refusal) => format!("the model rejects it: {refusal:?}"),
                None => "no lease or compaction in its time explains it".into(),
            };
        }
        if let (Role::Pinned, Some(answer)) = (role, looks) {
            return format!("the model answers {}", json(&answer));
        }
        let undo_len = self.undo.len();
        let why = self.take(Step::Operation(place));
        self.undo_to(undo_len);
        why.err()
            .unwrap_or_else(|| "it fits, but not what follows".into())
    }

    pub(super) fn verdict(&mut self, aborted: bool) -> Violation {
        let deepest = self.deepest.take().map(|(_, violation)| violation);
        let mut violation = deepest.unwrap_or_else(|| {
            let what = "no order of the operations explains the first answer".into();
            Violation::new(Property::Linearizable, what, Vec::new())
        });
        if aborted {
            violation.what += " (the search reached its limit: there may be an order)";
        }
        violation
    }
}
