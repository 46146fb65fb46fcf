//! This member as the archive sees it, from a thread that may block.

use crate::Node;
use futures_util::future::join_all;
use std::cell::Cell;
use tenet_backup::{Now, Source};
use tenet_base::disk::{DiskView, FilePath};
use tenet_base::{Clock as _, Index};
use tenet_disk::RealDisk;
use tenet_member::directory::Layout;
use tenet_member::repair::files;
use tenet_member::{ApplyInput, Frontend, Outcome};
use tenet_state::Export;
use tokio::runtime::Handle;

pub(super) struct OwnSource {
    node: Node,
    disk: RealDisk,
    has_refused: Cell<bool>,
}

/// The file that says that the archive is another cluster's.
fn refusal() -> FilePath {
    Layout::new().member.join("foreign-archive")
}

impl OwnSource {
    pub(super) fn new(node: &Node) -> OwnSource {
        let disk = node.directory.view();
        OwnSource {
            has_refused: Cell::new(disk.len(&refusal()) != Ok(None)),
            node: node.clone(),
            disk,
        }
    }
}

impl Node {
    pub(super) fn both_clocks(&self) -> Now {
        Now {
            ms: self.now_ms(),
            unix_ms: self.threads.clock.unix_ms(),
        }
    }
}

impl Source for OwnSource {
    fn frontend(&self) -> &Frontend {
        &self.node.frontend
    }

    fn disk(&self) -> &dyn DiskView {
        &self.disk
    }

    fn locate(&self, lo: Index, hi: Index) -> Option<tenet_wal::Span> {
        self.node.threads.log_writer.lock().locate(lo, hi)
    }

    fn catch_up(&self) -> bool {
        Handle::current().block_on(self.node.read_barrier()).is_ok()
    }

    fn export(&self) -> Option<Export> {
        match Handle::current().block_on(self.node.ask_applier(ApplyInput::Export)) {
            Ok(Outcome::Export(export)) => Some(*export),
            _ => None,
        }
    }

    fn min_lease_ttl_s(&self) -> i64 {
        self.node.receiver.config().min_lease_ttl_s
    }

    fn has_refused(&self) -> bool {
        self.has_refused.get()
    }

    fn peer_has_refused(&self) -> bool {
        let (node, view) = (&self.node, self.node.views().load().cluster.clone());
        let others = view
            .members
            .iter()
            .filter(|one| one.id != node.identity().member);
        let reports = node
            .peers
            .get()
            .into_iter()
            .flat_map(|peers| others.clone().map(|one| peers.report_of(one.id)));
        let reports = Handle::current().block_on(join_all(reports));
        let mut lines = reports
            .iter()
            .flatten()
            .flat_map(|(report, _)| report.metrics.lines());
        lines.any(|line| line == "tenet_backup_failing{cause=\"foreign\"} 1")
    }

    fn set_refused(&self, is_refused: bool) {
        let ops = match (self.has_refused.replace(is_refused), is_refused) {
            (false, true) => files::write(&refusal(), Vec::new()),
            (true, false) => files::remove(&refusal()),
            _ => return,
        };
        if let Err(error) = self.node.directory.run(ops) {
            tracing::warn!(%error, "failed to note whose archive it is");
        }
    }
}
