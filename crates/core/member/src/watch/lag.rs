//! Reads the history for a lagging watch.

use super::encode::Events;
use super::fill::{Filled, fill};
use super::hub::WatchSpec;
use super::steps::{Step, Steps};
use std::sync::Arc;
use tenet_base::Revision;
use tenet_base::incidents::{Incident, planted};
use tenet_mvcc::{Event, View};
use tenet_store::{ReadError, ReadMode, Rev};

/// Revisions in one response to a watch that is catching up.
const WATCH_RESPONSE_REVISIONS_MAX: usize = 1_000;
/// Changes that a watch examines in one step while it catches up.
pub(crate) const WATCH_STEP_CHANGES: usize = 10_000;

/// The result of one step.
#[derive(Debug)]
pub(super) enum CatchUp {
    /// It has the next events, and may begin before the cursor.
    Step(Arc<Step>),
    /// The next wanted change begins a revision that is too long to hold.
    Long(Rev),
    /// The cursor is below this compact revision.
    Compacted(i64),
}

/// The events that a watch wants from revision `cursor` on: up to the newest revision, or as many as
/// fit into one step or a response of about `bytes_max`. They are read only if none of the kept `steps` has them.
///
/// # Errors
/// If a value is damaged, or has to be waited for and `mode` does not allow it.
pub(super) fn read(
    spec: &WatchSpec,
    (cursor, bytes_max): (i64, usize),
    (view, mode): (&View, ReadMode),
    steps: &Steps,
) -> Result<CatchUp, ReadError> {
    let compacted = view.compact_revision().map_or(-1, |at| at.0);
    if cursor < compacted {
        return Ok(CatchUp::Compacted(compacted));
    }
    if let Some(step) = steps.find(spec, cursor, view)
        && step.events.bytes() <= 2 * bytes_max
    {
        return Ok(CatchUp::Step(step));
    }
    let from = Revision(cursor);
    let newest = view.revision().0;
    let mut events = Events::default();
    // If few keys match in a long history, their changes are found through the index.
    let budget = usize::try_from((newest - cursor) / 4).unwrap_or(0);
    let budget = budget.min(WATCH_STEP_CHANGES);
    let found = match view.history(&spec.interest, from, budget) {
        Some(history) => take(
            view.events_of(&history, mode),
            (spec, bytes_max),
            (view, mode),
            &mut events,
        )?,
        None => take(
            view.events(from, mode),
            (spec, bytes_max),
            (view, mode),
            &mut events,
        )?,
    };
    let last = match found {
        Filled::All => newest,
        Filled::Until(last) => last,
        Filled::Long(first) => return Ok(CatchUp::Long(first)),
    };
    let step = Arc::new(Step {
        spec: spec.clone(),
        revisions: cursor..last + 1,
        compact_revision: view.compact_revision(),
        events: Arc::new(events),
    });
    steps.keep(&step);
    Ok(CatchUp::Step(step))
}

/// Takes the wanted events until a limit is reached.
fn take(
    mut found: impl Iterator<Item = Result<Event, ReadError>>,
    (spec, bytes_max): (&WatchSpec, usize),
    (view, mode): (&View, ReadMode),
    out: &mut Events,
) -> Result<Filled, ReadError> {
    let mut walk = Walk::default();
    let wanted = std::iter::from_fn(|| walk.next_wanted(&mut found, spec, view).transpose());
    let filled = fill(wanted, (spec.prev_kv, bytes_max), (view, mode), out)?;
    Ok(match (filled, walk.stopped_at) {
        (Filled::All, Some(next)) => Filled::Until(next - 1),
        _ => filled,
    })
}

/// How far a step has come in the history.
#[derive(Debug, Default)]
struct Walk {
    /// The revision of the last change, and that of the last wanted one.
    revision: i64,
    wanted_revision: i64,
    /// Number of revisions with wanted changes.
    revisions: usize,
    /// Number of changes that were visited.
    visited: usize,
    /// The first revision beyond the limits.
    stopped_at: Option<i64>,
}

impl Walk {
    fn next_wanted(
        &mut self,
        found: impl Iterator<Item = Result<Event, ReadError>>,
        spec: &WatchSpec,
        view: &View,
    ) -> Result<Option<Event>, ReadError> {
        for event in found {
            let event = event?;
            let is_full = self.revisions >= WATCH_RESPONSE_REVISIONS_MAX
                || self.visited >= WATCH_STEP_CHANGES;
            if is_full && event.revision.0 != self.revision {
                self.stopped_at = Some(event.revision.0);
                break;
            }
            (self.revision, self.visited) = (event.revision.0, self.visited + 1);
            let is_left_out = planted(Incident::DeletionsLeftOut)
                && event.is_delete
                && view.compact_revision() == Some(event.revision);
            if spec.wants(&event) && !is_left_out {
                self.revisions += usize::from(self.wanted_revision != self.revision);
                self.wanted_revision = self.revision;
                return Ok(Some(event));
            }
        }
        Ok(None)
    }
}
