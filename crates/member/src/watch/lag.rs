//! Reads the history for a lagging watch.

use super::encode::Events;
use super::hub::WatchSpec;
use super::steps::{Step, Steps};
use std::sync::Arc;
use tenet_base::incidents::{Incident, planted};
use tenet_base::{Revision, limits};
use tenet_mvcc::{Event, MvccError, View};
use tenet_store::{ReadError, ReadMode};

/// The result of one step.
#[derive(Debug)]
pub(super) enum CatchUp {
    /// It has the next events, and may begin before the cursor.
    Step(Arc<Step>),
    /// The cursor is below this compact revision.
    Compacted(i64),
}

/// The events that a watch wants from revision `cursor` on: up to the newest revision, or as many as
/// fit into one response or one step. They are read only if none of the kept `steps` has them.
///
/// # Errors
/// If a value is damaged, or has to be waited for and `mode` does not allow it.
pub(super) fn read(
    spec: &WatchSpec,
    cursor: i64,
    view: &View,
    mode: ReadMode,
    steps: &Steps,
) -> Result<CatchUp, ReadError> {
    let compacted = view.compact_revision().map_or(-1, |at| at.0);
    if cursor < compacted {
        return Ok(CatchUp::Compacted(compacted));
    }
    if let Some(step) = steps.find(spec, cursor, view) {
        return Ok(CatchUp::Step(step));
    }
    let from = Revision(cursor);
    let newest = view.revision().0;
    let mut taking = Taking {
        spec,
        view,
        mode,
        events: Events::default(),
        revision: 0,
        revisions: 0,
        visited: 0,
    };
    // If few keys match in a long history, their changes are found through the index.
    let budget = usize::try_from((newest - cursor) / 4).unwrap_or(0);
    let budget = budget.min(limits::WATCH_STEP_CHANGES);
    let found = match view.history(&spec.interest, from, budget) {
        Some(history) => taking.take(view.events_of(&history, mode))?,
        None => taking.take(view.events(from, mode))?,
    };
    let step = Arc::new(Step {
        spec: spec.clone(),
        revisions: cursor..found.unwrap_or(newest + 1),
        compact_revision: view.compact_revision(),
        events: Arc::new(taking.events),
    });
    steps.keep(&step);
    Ok(CatchUp::Step(step))
}

struct Taking<'a> {
    spec: &'a WatchSpec,
    view: &'a View,
    mode: ReadMode,
    events: Events,
    /// The current revision.
    revision: i64,
    /// Number of revisions with events that were taken.
    revisions: usize,
    /// Number of changes that were visited.
    visited: usize,
}

impl Taking<'_> {
    /// Takes the wanted events until a limit is reached. Returns the first revision after that.
    fn take(
        &mut self,
        found: impl Iterator<Item = Result<Event, ReadError>>,
    ) -> Result<Option<i64>, ReadError> {
        let mut taken_of = 0;
        for event in found {
            let event = event?;
            if event.revision.0 != self.revision {
                let full = self.revisions >= limits::WATCH_RESPONSE_REVISIONS_MAX
                    || self.events.bytes() >= limits::WATCH_RESPONSE_BYTES
                    || self.visited >= limits::WATCH_STEP_CHANGES;
                if full {
                    return Ok(Some(event.revision.0));
                }
                self.revision = event.revision.0;
            }
            self.visited += 1;
            if planted(Incident::DeletionsLeftOut)
                && event.is_delete
                && self.view.compact_revision() == Some(event.revision)
            {
                continue;
            }
            if self.spec.interest.covers(&event.key) && self.spec.filter.passes(&event) {
                push(self.spec, &event, self.view, self.mode, &mut self.events)?;
                self.revisions += usize::from(taken_of != event.revision.0);
                taken_of = event.revision.0;
            }
        }
        Ok(None)
    }
}

/// Appends one event, with the previous key-value if that is wanted and not compacted.
///
/// # Errors
/// If the previous value is damaged, or has to be waited for and `mode` does not allow it.
pub(super) fn push(
    spec: &WatchSpec,
    event: &Event,
    view: &View,
    mode: ReadMode,
    events: &mut Events,
) -> Result<(), ReadError> {
    let prev = if spec.prev_kv && !event.is_create {
        match view.before(&event.key, event.revision, mode) {
            Ok(prev) => prev,
            Err(MvccError::Read(error)) => return Err(*error),
            Err(MvccError::Compacted | MvccError::FutureRevision) => None,
        }
    } else {
        None
    };
    events.push(event, prev.as_deref());
    Ok(())
}
