//! What the archive needs of a running member, and the reading of its log.

use crate::object::Link;
use std::sync::OnceLock;
use tenet_base::disk::{DiskView, Medium};
use tenet_base::{Index, Term};
use tenet_member::Frontend;
use tenet_member::directory::Layout;
use tenet_proto::raftpb::Entry;
use tenet_state::Export;
use tenet_wal::Span;

/// A running member. Calls may block.
pub trait Source {
    /// Its ids, progress and views.
    fn frontend(&self) -> &Frontend;
    /// Its data directory.
    fn disk(&self) -> &dyn DiskView;
    /// See [`tenet_member::LogWriter::locate`].
    fn locate(&self, lo: Index, hi: Index) -> Option<Span>;
    /// Waits until it has applied all that its cluster has committed. Returns whether it has.
    fn catch_up(&self) -> bool;
    /// Its state; `None` if it stops.
    fn export(&self) -> Option<Export>;
    /// See [`tenet_state::Config::min_lease_ttl_s`].
    fn min_lease_ttl_s(&self) -> i64;
    /// Whether it has found the archive to be another cluster's. It remembers that on its disk, since its log
    /// may no longer show it later.
    fn has_refused(&self) -> bool;
    /// Whether a peer has. A member that has joined since cannot tell from its own log.
    fn peer_has_refused(&self) -> bool;
    /// Sets what [`Source::has_refused`] returns.
    fn set_refused(&self, is_refused: bool);
}

/// Reads the applied entries of a member from its WAL.
#[derive(Debug, Default)]
pub struct Log {
    /// The segments that the start of the member has not read. They are scanned at most once.
    older: OnceLock<Option<Span>>,
}

impl Log {
    /// Entries after `after` and up to `last`: at least one, and about `bytes_max` at most. `None` if the
    /// first is not applied yet, is no longer there, or cannot be read.
    pub(crate) fn read(
        &self,
        source: &dyn Source,
        after: u64,
        last: u64,
        bytes_max: u64,
    ) -> Option<Vec<Entry>> {
        let last = last.min(source.frontend().progress().applied().get());
        if after >= last {
            return None;
        }
        let (lo, hi) = (Index(after + 1), Index(last + 1));
        // The WAL is written past the page cache, which a read must not fill with stale pages.
        let disk = Medium(source.disk());
        let span = source.locate(lo, hi).or_else(|| {
            let scan = || tenet_wal::locate_committed(&disk, &Layout::new().wal).ok();
            self.older.get_or_init(scan).as_ref()?.part(lo, hi)
        })?;
        let entries = tenet_wal::entries(&disk, &span, bytes_max).ok();
        entries.filter(|entries| !entries.is_empty())
    }

    /// The applied entry at `index`.
    pub(crate) fn entry(&self, source: &dyn Source, index: u64) -> Option<Entry> {
        self.read(source, index.checked_sub(1)?, index, 0)?.pop()
    }

    /// The link to an applied entry.
    pub(crate) fn link(&self, source: &dyn Source, (index, term): (Index, Term)) -> Link {
        let entry = self.entry(source, index.get());
        entry.map_or(Link::without_hash((index, term)), |entry| Link::to(&entry))
    }
}
