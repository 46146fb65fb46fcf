//! The health of a proxy: whether it can read from the cluster, and watch.

use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;
use tenet_api::{Backend as _, Call, KvService as _, Method, Origin, WatchStream as _};
use tenet_base::sizes::STREAM_TURN_BYTES;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tenet_proto::etcdserverpb::{RangeRequest, WatchCreateRequest, WatchRequest};
use tokio::time::timeout;

use crate::Proxy;

/// Time for the read of a proxy's health check.
const PROXY_HEALTH_READ_MS: u64 = 1_000;
/// Time for the watch of a proxy's health check.
const PROXY_HEALTH_WATCH_MS: u64 = 3_000;

/// The key that etcd's proxy reads and watches, too.
const KEY: &str = "a";

impl Proxy {
    /// Reads a key. Returns why that fails, in etcd's words; `None` if it does not. A user without
    /// rights is a sign of health.
    pub async fn read_failure(&self) -> Option<String> {
        let call = Call::of_server(Method::KvRange, Origin::Health);
        let request = RangeRequest {
            key: KEY.into(),
            ..RangeRequest::default()
        };
        let patience = Duration::from_millis(PROXY_HEALTH_READ_MS);
        let error = match timeout(patience, self.range(&call, request)).await {
            Ok(Ok(_)) => return None,
            Ok(Err(status)) if status.text == ApiError::PermissionDenied.text() => return None,
            Ok(Err(status)) => status.text,
            Err(_) => "context deadline exceeded".into(),
        };
        Some(format!("GET ERROR:{error}"))
    }

    /// Does the same, and then creates a watch.
    pub async fn watch_failure(&self) -> Option<String> {
        if let Some(failure) = self.read_failure().await {
            return Some(failure);
        }
        let call = Call::of_server(Method::WatchWatch, Origin::Health);
        let mut watches = self.watch(&call);
        watches.request(WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(WatchCreateRequest {
                key: KEY.into(),
                ..WatchCreateRequest::default()
            })),
        });
        let mut responses = std::collections::VecDeque::new();
        let created = poll_fn(|cx| {
            let pulled = watches.pull(cx.waker(), STREAM_TURN_BYTES, &mut responses);
            if pulled.is_err() || !responses.is_empty() {
                return Poll::Ready(pulled.is_ok());
            }
            Poll::Pending
        });
        let patience = Duration::from_millis(PROXY_HEALTH_WATCH_MS);
        let is_created = timeout(patience, created).await.unwrap_or(false);
        (!is_created).then(|| "WATCH TIMEOUT".to_owned())
    }
}
