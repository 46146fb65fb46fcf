//! The view from which waiting changes are read.
//!
//! Each old view keeps its own copies of index nodes and records in memory. So waiting changes share a
//! [`Source`], whose view is replaced at each publication. Only a compaction leaves one behind.
//!
//! Invariant: whichever view a source has, it gives the same events and previous values for the
//! changes that were routed with it.

use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use tenet_mvcc::View;

/// A view that has the changes from some revision on.
#[derive(Debug)]
pub(super) struct Source {
    first_revision: i64,
    view: Mutex<Arc<View>>,
}

impl Source {
    pub(super) fn new(view: &Arc<View>, first_revision: i64) -> Arc<Source> {
        Arc::new(Source {
            first_revision,
            view: Mutex::new(Arc::clone(view)),
        })
    }

    pub(super) fn view(&self) -> Arc<View> {
        Arc::clone(&self.view.lock())
    }
}

/// The source of the changes that were routed last, while any of its changes wait.
#[derive(Debug, Default)]
pub(super) struct LastSource(Weak<Source>);

impl LastSource {
    /// The source for the changes of the next publication, which begin at `first_revision`.
    pub(super) fn advance(&mut self, view: &Arc<View>, first_revision: i64) -> Arc<Source> {
        let compacted = view.compact_revision();
        if let Some(source) = self.0.upgrade()
            && compacted.is_none_or(|at| at.0 < source.first_revision)
        {
            // It is freed after the lock is released.
            let _older = std::mem::replace(&mut *source.view.lock(), Arc::clone(view));
            return source;
        }
        let source = Source::new(view, first_revision);
        self.0 = Arc::downgrade(&source);
        source
    }
}
