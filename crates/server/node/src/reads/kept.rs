//! The views that long responses are read from, and the limit on what old ones keep alive.
//!
//! A view keeps its files and buffers, also after they were deleted. So once a second each is replaced by the
//! newest, until a compaction has passed its revision. If the views that are then left behind keep too much, those
//! that are not read are dropped, and their responses fail.

use parking_lot::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tenet_base::Revision;
use tenet_base::limits::STALLED_BYTES_MAX;
use tenet_mvcc::View;
use tenet_state::{Authorized, StateViews};

const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// Sweeps without a read after which a response counts as stalled.
const STALLED_SWEEPS: u32 = 3;

/// The views of all long responses.
#[derive(Debug)]
pub(crate) struct KeptViews {
    views: StateViews,
    quota_bytes: u64,
    /// The oldest first. A task sweeps them while there are any.
    all: Mutex<Vec<Weak<KeptView>>>,
}

/// The view of a long response.
#[derive(Debug)]
pub(crate) struct KeptView {
    /// Any view that shows this revision serves.
    revision: Revision,
    /// `None` once it was dropped.
    view: Mutex<Option<Arc<View>>>,
    /// Sweeps since the last read.
    idle_sweeps: AtomicU32,
}

impl KeptView {
    /// The view for the next read; `None` if it was dropped.
    pub(crate) fn read(&self, newest: &Arc<View>) -> Option<Arc<View>> {
        self.idle_sweeps.store(0, Ordering::Relaxed);
        self.refresh(newest)
    }

    fn refresh(&self, newest: &Arc<View>) -> Option<Arc<View>> {
        let mut view = self.view.lock();
        if newest.shows(self.revision) {
            *view = Some(Arc::clone(newest));
        }
        view.clone()
    }
}

impl KeptViews {
    /// `quota_bytes` is negative if there is no quota.
    pub(crate) fn new(views: StateViews, quota_bytes: i64) -> Arc<KeptViews> {
        Arc::new(KeptViews {
            views,
            quota_bytes: u64::try_from(quota_bytes).unwrap_or(u64::MAX),
            all: Mutex::default(),
        })
    }

    /// Keeps a view for a response that needs `revision`.
    pub(crate) fn keep(self: &Arc<Self>, view: Arc<View>, revision: Revision) -> Arc<KeptView> {
        let kept = Arc::new(KeptView {
            revision,
            view: Mutex::new(Some(view)),
            idle_sweeps: AtomicU32::new(0),
        });
        let mut all = self.all.lock();
        if all.is_empty() {
            tokio::spawn(sweep_while_needed(Arc::downgrade(self)));
        }
        all.push(Arc::downgrade(&kept));
        kept
    }

    /// The newest published view of the keys, for a read that goes on after its rights were checked.
    pub(crate) fn newest(&self) -> Arc<View> {
        Arc::clone(self.views.load().keys(Authorized::internal()))
    }

    /// The number of long responses.
    pub(crate) fn count(&self) -> usize {
        let all = self.all.lock();
        all.iter().filter(|kept| kept.strong_count() > 0).count()
    }

    /// Returns whether there are views left.
    fn sweep(&self) -> bool {
        let mut all = self.all.lock();
        all.retain(|kept| kept.strong_count() > 0);
        let (alive, any_left) = (
            Vec::from_iter(all.iter().filter_map(Weak::upgrade)),
            !all.is_empty(),
        );
        drop(all);
        let newest = self.newest();
        // The views that stay behind, and their bytes. The responses that began last keep theirs.
        let (mut staying, mut bytes) = (Vec::new(), 0);
        for kept in alive.iter().rev() {
            let is_stalled = kept.idle_sweeps.fetch_add(1, Ordering::Relaxed) >= STALLED_SWEEPS;
            let is_counted = |view: &Arc<View>| {
                (staying.iter().chain([&newest])).any(|other| Arc::ptr_eq(view, other))
            };
            let Some(view) = kept.refresh(&newest).filter(|view| !is_counted(view)) else {
                continue;
            };
            let with_it = bytes + view.bytes_missing_in(&newest);
            let fits = match is_stalled {
                true => with_it <= STALLED_BYTES_MAX.min(self.quota_bytes / 4),
                false => with_it <= self.quota_bytes || staying.is_empty(),
            };
            if fits {
                staying.push(view);
                bytes = with_it;
            } else {
                *kept.view.lock() = None;
                tracing::warn!(
                    revision = kept.revision.get(),
                    "ended a response that its client reads too slowly; it kept compacted data"
                );
            }
        }
        any_left
    }
}

async fn sweep_while_needed(views: Weak<KeptViews>) {
    loop {
        tokio::time::sleep(SWEEP_INTERVAL).await;
        if !views.upgrade().is_some_and(|views| views.sweep()) {
            return;
        }
    }
}
