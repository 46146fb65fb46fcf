//! Where the events of one response are in the history.
//!
//! Invariant: places ascend, and no two have a revision in common. Nothing here knows of events.

use tenet_store::Rev;

/// Places in the history that are added to one waiting response.
pub(crate) const WATCH_BACKLOG_PLACES_MAX: usize = 32;

/// A place in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Changes {
    /// The changes `first` and `last` of a revision, and some of those between.
    Part {
        revision: i64,
        first: u32,
        last: u32,
    },
    /// The revisions `first` to `last`, which have one change each.
    Run { first: i64, last: i64 },
}

impl Changes {
    /// The first and the last revision.
    pub(super) fn revisions(self) -> (i64, i64) {
        match self {
            Changes::Part { revision, .. } => (revision, revision),
            Changes::Run { first, last } => (first, last),
        }
    }

    /// The first and the last change.
    pub(super) fn bounds(self) -> [Rev; 2] {
        match self {
            Changes::Part {
                revision,
                first,
                last,
            } => [first, last].map(|sub| Rev::new(revision, sub)),
            Changes::Run { first, last } => [first, last].map(|main| Rev::new(main, 0)),
        }
    }

    /// The number of revisions.
    pub(super) fn revision_count(self) -> u64 {
        let (first, last) = self.revisions();
        last.abs_diff(first) + 1
    }

    /// What is left of it after a revision.
    fn after(self, revision: i64) -> Option<Changes> {
        match self {
            _ if self.revisions().1 <= revision => None,
            Changes::Run { first, last } => Some(Changes::Run {
                first: first.max(revision + 1),
                last,
            }),
            part => Some(part),
        }
    }

    /// Whether the watch wants every one of them.
    pub(super) fn are_all_wanted(self) -> bool {
        match self {
            Changes::Part { first, last, .. } => first == last,
            Changes::Run { .. } => true,
        }
    }
}

/// The places of one response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Places {
    first: Changes,
    later: Vec<Changes>,
}

impl Places {
    pub(super) fn new(first: Changes) -> Places {
        Places {
            first,
            later: Vec::new(),
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Changes> {
        std::iter::once(self.first).chain(self.later.iter().copied())
    }

    /// The first and the last revision.
    pub(super) fn revisions(&self) -> (i64, i64) {
        let last = self.later.last().unwrap_or(&self.first);
        (self.first.revisions().0, last.revisions().1)
    }

    /// Adds a later place. Returns false if there are too many.
    pub(super) fn push(&mut self, next: Changes) -> bool {
        let is_full = self.later.len() >= WATCH_BACKLOG_PLACES_MAX;
        match (self.later.last_mut().unwrap_or(&mut self.first), next) {
            (Changes::Run { last: end, .. }, Changes::Run { first, last }) if *end + 1 == first => {
                *end = last;
            }
            _ if is_full => return false,
            _ => self.later.push(next),
        }
        true
    }

    /// What is left of them after a revision.
    pub(super) fn after(&self, revision: i64) -> Option<Places> {
        let mut rest = self.iter().filter_map(|changes| changes.after(revision));
        Some(Places {
            first: rest.next()?,
            later: rest.collect(),
        })
    }
}
