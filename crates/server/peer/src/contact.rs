//! What the tasks of one peer share, and the owner that aborts them.

use crate::metrics::PeerCounts;
use crate::picker::Picker;
use crate::shared::Shared;
use crate::status::Status;
use crate::url::PeerUrl;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tenet_base::MemberId;
use tenet_proto::peer::Form;
use tokio::runtime::Handle;
use tokio::task::AbortHandle;

/// The state of a peer that its tasks share.
#[derive(Debug)]
pub(crate) struct Contact {
    pub(crate) shared: Arc<Shared>,
    pub(crate) id: MemberId,
    pub(crate) picker: Picker,
    pub(crate) status: Status,
    pub(crate) counts: Arc<PeerCounts>,
    paused: AtomicBool,
    /// Whether it accepts snapshots as streams of entries, by its last request.
    takes_entries: AtomicBool,
}

impl Contact {
    pub(crate) fn new(shared: &Arc<Shared>, id: MemberId, urls: Vec<PeerUrl>) -> Arc<Contact> {
        let counts = shared.metrics.add(id);
        Arc::new(Contact {
            shared: shared.clone(),
            id,
            picker: Picker::new(urls),
            status: Status::new(id, counts.clone()),
            counts,
            paused: AtomicBool::new(false),
            takes_entries: AtomicBool::new(false),
        })
    }

    /// Reports to Raft that messages to this peer were lost.
    pub(crate) fn report_unreachable(&self) {
        self.shared.handler.report_unreachable(self.id);
    }

    /// The preferred form of snapshots for it.
    pub(crate) fn snapshot_form(&self) -> Form {
        match self.takes_entries.load(Ordering::Relaxed) {
            true => Form::Entries,
            false => Form::File,
        }
    }

    pub(crate) fn set_takes_entries(&self, takes: bool) {
        self.takes_entries.store(takes, Ordering::Relaxed);
    }

    /// Whether messages in both directions are dropped. For tests.
    pub(crate) fn is_paused(&self) -> bool {
        self.paused.load(Ordering::Relaxed)
    }

    pub(crate) fn set_paused(&self, paused: bool) {
        self.paused.store(paused, Ordering::Relaxed);
    }
}

/// Tasks that are aborted when their owner is dropped.
#[derive(Debug, Default)]
pub(crate) struct Tasks(Vec<AbortHandle>);

impl Tasks {
    pub(crate) fn spawn(
        &mut self,
        runtime: &Handle,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        self.0.retain(|task| !task.is_finished());
        self.0.push(runtime.spawn(task).abort_handle());
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        for task in &self.0 {
            task.abort();
        }
    }
}
