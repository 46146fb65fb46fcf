//! Requests the automatic compactions that are due, like a client.

use crate::Node;
use tenet_api::{Call, Front, KvCompact, Method, Origin};
use tenet_proto::etcdserverpb::CompactionRequest;

/// Runs as long as the member.
pub fn compact_when_due(front: Front<Node>) -> impl Future<Output = ()> {
    // Subscribed at once, so that no revision is missed before the first poll.
    let mut due = front.backend().threads.mailboxes.due_compactions();
    async move {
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
}
