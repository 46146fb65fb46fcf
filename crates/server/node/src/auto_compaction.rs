//! Requests the automatic compactions that are due, like a client.

use crate::LocalMember;
use tenet_api::{Call, Front, KvCompact, Method, Origin};
use tenet_base::Revision;
use tenet_proto::etcdserverpb::CompactionRequest;
use tokio::sync::watch;

/// Runs as long as the member. `due` has the revisions at which compactions are due.
pub async fn compact_when_due(front: Front<LocalMember>, mut due: watch::Receiver<Revision>) {
    while due.changed().await.is_ok() {
        let revision = *due.borrow_and_update();
        tracing::info!(%revision, "starting auto compaction");
        let call = Call::of_server(Method::KvCompact, Origin::AutoCompaction);
        let request = CompactionRequest {
            revision: revision.get(),
            physical: false,
        };
        match front.run::<KvCompact>(&call, request).await {
            Ok(_) => tracing::info!(%revision, "completed auto compaction"),
            Err(error) => tracing::warn!(%revision, %error, "failed auto compaction"),
        }
    }
}
