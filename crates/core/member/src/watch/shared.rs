//! What the applier, the router and all sessions share, and who routes when.
//!
//! Invariant: once the applier has passed something on, [`Shared::route_waiting`] returns only after it is routed.

use super::hub::Hub;
use super::session::WatchSession;
use super::steps::Steps;
use super::unrouted::{News, Turn, Unrouted};
use crate::identity::Identity;
use crate::progress::Progress;
use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Waker;
use tenet_base::limits;
use tenet_base::sizes::WATCH_PROGRESS_INTERVAL_MS;
use tenet_mvcc::View;
use tenet_state::StateViews;

/// The options of watches.
#[derive(Clone, Copy, Debug)]
pub struct WatchOptions {
    /// Responses of this size are split into fragments for clients that accept them.
    pub response_bytes_max: usize,
    /// How long a watch is silent before it gets a progress notification
    /// (`--watch-progress-notify-interval`).
    pub progress_interval_ms: u64,
    /// Seed of the random spread of the sessions' intervals.
    pub seed: u64,
}

impl Default for WatchOptions {
    fn default() -> Self {
        WatchOptions {
            response_bytes_max: limits::REQUEST_BYTES_MAX + limits::GRPC_OVERHEAD_BYTES,
            progress_interval_ms: WATCH_PROGRESS_INTERVAL_MS,
            seed: 0,
        }
    }
}

/// The metrics of watches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WatchCounts {
    /// Open sessions.
    pub sessions: u64,
    /// Watches.
    pub watches: u64,
    /// Watches that read the history to catch up.
    pub lagging: u64,
    /// Changes that are queued to be sent.
    pub waiting: u64,
    /// Events sent since the start.
    pub events: u64,
}

/// The state that all sessions share.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) identity: Identity,
    pub(super) progress: Arc<Progress>,
    pub(super) views: StateViews,
    pub(super) options: WatchOptions,
    pub(super) hub: Mutex<Hub>,
    unrouted: Mutex<Unrouted>,
    pub(super) steps: Steps,
    pub(super) events: AtomicU64,
    /// The time of the last tick.
    pub(super) now_ms: AtomicU64,
}

impl Shared {
    /// Routes all that the applier has passed on.
    pub(super) fn route_waiting(&self) {
        let (mut wakes, mut news) = (Vec::new(), Vec::new());
        let mut hub = self.hub.lock();
        // Taken under the lock of the hub, which keeps their order.
        let tick_ms = self.unrouted.lock().take(&mut news);
        if let Some(now_ms) = tick_ms {
            hub.tick(now_ms, self.options.progress_interval_ms, &mut wakes);
        }
        let places = news.iter().map(|one| hub.announce(one, &mut wakes)).sum();
        drop(hub);
        self.unrouted.lock().routed(places);
        wakes.into_iter().for_each(Waker::wake);
    }

    fn pass_on(&self, news: News) {
        let (turn, _replaced) = self.unrouted.lock().push(news);
        self.start(turn);
    }

    fn start(&self, turn: Turn) {
        match turn {
            Turn::Caller => self.route_waiting(),
            Turn::Router(waker) => waker.wake(),
        }
    }
}

/// Connects the applier with the sessions. A clone is another handle to the same hub.
#[derive(Clone, Debug)]
pub struct WatchHub(pub(super) Arc<Shared>);

impl WatchHub {
    /// Creates a hub without watches over the published views.
    #[must_use]
    pub fn new(
        identity: Identity,
        progress: Arc<Progress>,
        views: StateViews,
        options: WatchOptions,
    ) -> Self {
        let routed = views.load().revision().get();
        WatchHub(Arc::new(Shared {
            identity,
            progress,
            views,
            options,
            hub: Mutex::new(Hub::new(routed, options.seed)),
            unrouted: Mutex::new(Unrouted::new(routed)),
            steps: Steps::default(),
            events: AtomicU64::new(0),
            now_ms: AtomicU64::new(0),
        }))
    }

    /// Opens a session for one client stream.
    #[must_use]
    pub fn open(&self) -> WatchSession {
        WatchSession::new(Arc::clone(&self.0))
    }

    /// Relieves the applier: for a while after routing has made `costly_places` for watchers, it only wakes the
    /// router, which then has to call [`WatchHub::route_waiting`].
    pub fn set_router(&self, router: Waker, costly_places: u64) {
        self.0.unrouted.lock().set_router(router, costly_places);
    }

    /// Routes what the applier has left to the [router](WatchHub::set_router).
    pub fn route_waiting(&self) {
        self.0.route_waiting();
    }

    /// Has the changes up to `view`, the newest published one, routed.
    pub(crate) fn route(&self, view: &Arc<View>) {
        self.0.pass_on(News::Changes(Arc::clone(view)));
    }

    /// Handles a state that was replaced by that of a snapshot, published as `view`. The changes
    /// between were not routed, so every watcher that may want some of them starts to lag.
    pub(crate) fn jump(&self, view: &View) {
        self.0.pass_on(News::Jump(view.revision().0));
    }

    /// Has each session check again whether its user may have its watches.
    pub(crate) fn rights_changed(&self) {
        self.0.pass_on(News::RightsChanged);
    }

    /// Sends due progress notifications, and empties inboxes that are not read. To be called about
    /// ten times a second.
    pub fn tick(&self, now_ms: u64) {
        self.0.now_ms.store(now_ms, Ordering::Relaxed);
        let turn = self.0.unrouted.lock().tick(now_ms);
        self.0.start(turn);
        self.0.steps.tick();
    }

    /// The metrics of watches.
    #[must_use]
    pub fn counts(&self) -> WatchCounts {
        let events = self.0.events.load(Ordering::Relaxed);
        self.0.hub.lock().counts(events)
    }

    /// The first key of each watch.
    #[must_use]
    pub fn watched_keys(&self) -> Vec<Bytes> {
        self.0.hub.lock().watched_keys()
    }
}
