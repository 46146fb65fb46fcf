//! The report of the history checkers: violated properties, and counts of what was checked.

use std::fmt;

use super::format::Operation;

/// A property that every history must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    /// Ids are used once, and every answer is of the kind that belongs to its request.
    Form,
    /// Every revision has one maker, and revisions grow in real time.
    Revisions,
    /// There is an order of all operations that explains every answer and in which each operation
    /// takes effect between its call and its answer (Herlihy and Wing 1990).
    Linearizable,
    /// Events come in the order of their revisions, and within one in the order of the changes.
    WatchOrdered,
    /// No event comes twice.
    WatchUnique,
    /// No event is missing between the start of a watch and its last response.
    WatchReliable,
    /// The events of a revision come in one response, unless the watch allows fragments.
    WatchAtomic,
    /// A progress response comes after all events up to its revision, and before all later ones.
    WatchBookmark,
    /// Every event is a change that was made, with the key-value that it left.
    WatchTrue,
    /// Events have the previous key-value if, and only if, the watch asked for it.
    WatchPrevious,
    /// All events match the keys, filters and start revision of the watch.
    WatchFiltered,
    /// A watch is created once, canceled once, and canceled by a compaction only if there was one.
    WatchLife,
}

/// A violation of a property.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The violated property.
    pub property: Property,
    /// What is wrong.
    pub what: String,
    /// The lines of the history that show it.
    pub evidence: Vec<String>,
}

impl Violation {
    pub(super) fn new(property: Property, what: String, evidence: Vec<String>) -> Violation {
        Violation {
            property,
            what,
            evidence,
        }
    }

    pub(super) fn of(property: Property, what: String, operations: &[&Operation]) -> Violation {
        let evidence = operations.iter().map(ToString::to_string).collect();
        Violation::new(property, what, evidence)
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:?}: {}", self.property, self.what)?;
        for line in &self.evidence {
            write!(out, "\n    {line}")?;
        }
        Ok(())
    }
}

/// The result of [`check`](super::check).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// All violations. If there are any, the counts are not reliable.
    pub violations: Vec<Violation>,
    /// Operations with an answer.
    pub answered: usize,
    /// Operations without an answer.
    pub lost: usize,
    /// How many of those took effect.
    pub lost_applied: usize,
    /// Expired leases.
    pub expired: usize,
    /// The newest revision.
    pub revision: i64,
    /// Watches.
    pub watches: usize,
    /// How many of those resumed an earlier one.
    pub resumed: usize,
    /// Events of all watches.
    pub events: usize,
    /// Progress responses, counted for each watch.
    pub bookmarks: usize,
    /// The search for an order reached a limit: an order may exist, although a violation says that
    /// there is none.
    pub undecided: bool,
    /// Choices that the search gave up.
    pub backtracks: usize,
}
