//! The steps that lagging watches have read last, kept for others that want the same events.
//!
//! Watches of one range fall behind together, in a burst of writes or when their clients reconnect.
//! The first reads and encodes a step of the history. Each other whose cursor is within that step takes
//! the rest of it, and so has the same cursor as the first from then on.
//!
//! Invariants: a watch gets the events that it would have read from its own view. A step is dropped
//! at the second tick after its last use. Rights are not known here: the caller checks them.

use super::encode::Events;
use super::hub::WatchSpec;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use tenet_base::{Revision, limits};
use tenet_mvcc::View;

/// Bytes of the events of a step that is kept for other watches. Only a large revision makes one
/// larger.
const WATCH_KEPT_STEP_BYTES_MAX: usize = 2 * tenet_base::sizes::WATCH_RESPONSE_BYTES;

/// The events that a watch wants of some revisions.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) spec: WatchSpec,
    pub(super) revisions: Range<i64>,
    /// That of the view that it was read from. It decides which previous values there are.
    pub(super) compact_revision: Option<Revision>,
    pub(super) events: Arc<Events>,
}

impl Step {
    fn suits(&self, spec: &WatchSpec, cursor: i64, view: &View) -> bool {
        // The rights of a watch were checked in its view, so it gets nothing newer.
        self.revisions.contains(&cursor)
            && self.revisions.end <= view.revision().0 + 1
            && self.compact_revision == view.compact_revision()
            && self.spec.has_same_events(spec)
    }
}

#[derive(Debug)]
struct Kept {
    step: Arc<Step>,
    is_used_since_tick: bool,
}

/// The kept steps, the one that was used last first.
#[derive(Debug, Default)]
pub(super) struct Steps(Mutex<VecDeque<Kept>>);

impl Steps {
    /// A step with the next events of a watch.
    pub(super) fn find(&self, spec: &WatchSpec, cursor: i64, view: &View) -> Option<Arc<Step>> {
        let mut all = self.0.lock();
        let suits = |kept: &Kept| kept.step.suits(spec, cursor, view);
        let at = all.iter().position(suits)?;
        let Kept { step, .. } = all.remove(at)?;
        all.push_front(Kept::new(&step));
        Some(step)
    }

    pub(super) fn keep(&self, step: &Arc<Step>) {
        if step.events.bytes() <= WATCH_KEPT_STEP_BYTES_MAX {
            let mut all = self.0.lock();
            all.truncate(limits::WATCH_KEPT_STEPS_MAX - 1);
            all.push_front(Kept::new(step));
        }
    }

    /// Drops the steps that were not used since the last tick.
    pub(super) fn tick(&self) {
        let is_used = |kept: &mut Kept| std::mem::take(&mut kept.is_used_since_tick);
        self.0.lock().retain_mut(is_used);
    }
}

impl Kept {
    fn new(step: &Arc<Step>) -> Kept {
        Kept {
            step: Arc::clone(step),
            is_used_since_tick: true,
        }
    }
}
