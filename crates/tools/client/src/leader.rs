//! Observes whether the cluster has a leader: a server ends a stream that requires one when there is
//! none.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tenet_proto::etcdserverpb::{WatchCreateRequest, WatchRequest};
use tokio::task::AbortHandle;
use tokio::time::Instant;

use crate::duplex::ReopenWait;
use crate::{Client, watch};

/// Time without a leader on any endpoint after which the client reports that there is none.
const CLIENT_LEADER_LOST_MS: u64 = 3_000;

/// Whether the cluster has a leader. The stream for it closes when this value is dropped.
#[derive(Debug)]
pub struct LeaderWatch {
    /// Since when no server has a leader; `None` while one has.
    lost: Arc<Mutex<Option<Instant>>>,
    task: AbortHandle,
}

impl Client {
    /// Starts to observe whether the cluster has a leader. Costs one stream, without a watch.
    #[must_use]
    pub fn watch_leader(&self) -> LeaderWatch {
        let lost = Arc::new(Mutex::new(Some(Instant::now())));
        let task = tokio::spawn(observe(self.without_deadline(), lost.clone()));
        LeaderWatch {
            lost,
            task: task.abort_handle(),
        }
    }
}

impl LeaderWatch {
    /// False once no endpoint has had a leader for a few seconds. Shorter times are those in which
    /// the stream moves to another server, or an election runs.
    #[must_use]
    pub fn has_leader(&self) -> bool {
        let lost = *self.lost.lock().unwrap_or_else(PoisonError::into_inner);
        let patience = Duration::from_millis(CLIENT_LEADER_LOST_MS);
        lost.is_none_or(|since| since.elapsed() < patience)
    }
}

impl Drop for LeaderWatch {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn observe(client: Client, lost: Arc<Mutex<Option<Instant>>>) {
    let mut wait = ReopenWait::default();
    let set = |since| *lost.lock().unwrap_or_else(PoisonError::into_inner) = since;
    loop {
        if hold(&client, || set(None)).await {
            wait.reset();
            set(Some(Instant::now()));
        }
        tokio::time::sleep(wait.next()).await;
    }
}

/// Holds a stream open until it fails. Returns whether its server had a leader.
async fn hold(client: &Client, has_leader: impl Fn()) -> bool {
    let mut stream = watch::open(client, true);
    // A server may send nothing on a stream before its first response. The range is empty, so the
    // response is a rejection, and nothing is watched.
    let request = WatchCreateRequest {
        key: "b".into(),
        range_end: "a".into(),
        ..WatchCreateRequest::default()
    };
    let permit = stream.reserve_if(true).await;
    permit.send(WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(request)),
    });
    let mut had_leader = false;
    while stream.answer().await.is_ok() {
        had_leader = true;
        has_leader();
    }
    had_leader
}
