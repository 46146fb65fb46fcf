//! What the applier has published and the hub has not routed yet.
//!
//! The applier usually routes at once. While that takes many steps it leaves it to the router, so that writes do
//! not wait for watchers. Publications that wait become one, which costs each watcher one step.
//!
//! Invariants: the order is that of the applier. A waiting view gives the same events and previous values as the
//! views that it has replaced, and has the events in memory. Nothing here knows of watchers.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::Waker;
use tenet_base::{Revision, limits};
use tenet_mvcc::View;

/// How long the router's turn lasts after routing was last costly.
pub(crate) const WATCH_ROUTER_TURN_MS: u64 = 1_000;
/// Views that wait for the router, of which one more is kept after each flush, compaction or change
/// of rights. Beyond that the applier routes them.
pub(crate) const WATCH_UNROUTED_VIEWS_MAX: usize = 8;

/// Something that the watchers have to learn.
#[derive(Debug)]
pub(super) enum News {
    /// There are changes after the last ones, up to the revision of this view.
    Changes(Arc<View>),
    /// A snapshot has replaced the state by one with this revision.
    Jump(i64),
    /// Users or roles have changed.
    RightsChanged,
}

/// Whoever routes in place of the applier.
#[derive(Debug)]
struct Router {
    waker: Waker,
    /// Routing with so many places for watchers is costly.
    costly_places: u64,
    /// Its turn lasts until this time.
    until_ms: u64,
}

/// The queue from the applier to the hub.
#[derive(Debug)]
pub(super) struct Unrouted {
    /// Each with the revision before it.
    news: VecDeque<(i64, News)>,
    /// The last revision that was queued.
    revision: i64,
    now_ms: u64,
    is_tick_due: bool,
    router: Option<Router>,
}

/// Who has to route what was queued.
#[derive(Debug)]
#[must_use]
pub(super) enum Turn {
    Caller,
    Router(Waker),
}

impl Unrouted {
    pub(super) fn new(revision: i64) -> Self {
        Unrouted {
            news: VecDeque::new(),
            revision,
            now_ms: 0,
            is_tick_due: false,
            router: None,
        }
    }

    pub(super) fn set_router(&mut self, waker: Waker, costly_places: u64) {
        self.router = Some(Router {
            waker,
            costly_places,
            until_ms: 0,
        });
    }

    /// Adds news. Also returns those that it has replaced, to be freed once no lock is held.
    pub(super) fn push(&mut self, news: News) -> (Turn, Option<News>) {
        let before = self.revision;
        self.revision = before.max(match &news {
            News::Changes(view) => view.revision().0,
            News::Jump(revision) => *revision,
            News::RightsChanged => before,
        });
        let replaced = match (self.news.back_mut(), &news) {
            (Some((start, last @ News::Changes(_))), News::Changes(view))
                if has_changes_after(view, *start) =>
            {
                Some(std::mem::replace(last, news))
            }
            _ => {
                self.news.push_back((before, news));
                None
            }
        };
        (self.turn(), replaced)
    }

    pub(super) fn tick(&mut self, now_ms: u64) -> Turn {
        (self.now_ms, self.is_tick_due) = (now_ms, true);
        self.turn()
    }

    /// A router that is far behind gets help, which slows the writes down to its pace.
    fn turn(&self) -> Turn {
        let routed = self.news.front().map_or(self.revision, |(start, _)| *start);
        let has_space = self.news.len() <= WATCH_UNROUTED_VIEWS_MAX
            && self.revision - routed <= limits::WATCH_UNROUTED_REVISIONS_MAX;
        match &self.router {
            Some(router) if has_space && self.now_ms < router.until_ms => {
                Turn::Router(router.waker.clone())
            }
            _ => Turn::Caller,
        }
    }

    /// Takes the time of a tick that is due, and moves all news to `into`.
    pub(super) fn take(&mut self, into: &mut Vec<News>) -> Option<u64> {
        into.extend(self.news.drain(..).map(|(_, news)| news));
        std::mem::take(&mut self.is_tick_due).then_some(self.now_ms)
    }

    /// Notes how many places routing has just made.
    pub(super) fn routed(&mut self, places: u64) {
        if let Some(router) = &mut self.router
            && places >= router.costly_places
        {
            router.until_ms = self.now_ms + WATCH_ROUTER_TURN_MS;
        }
    }
}

/// Whether neither a compaction nor a flush has reached the changes after a revision. Flushes go in order.
fn has_changes_after(view: &View, revision: i64) -> bool {
    let first = view.event_heads(Revision(revision + 1)).next();
    view.compact_revision().is_none_or(|at| at.0 <= revision) && first != Some(None)
}
