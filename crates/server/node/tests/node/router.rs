//! More watchers than the applier routes to.

use super::*;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;
use tenet_api::WatchStream;
use tenet_base::sizes::WATCH_COSTLY_PLACES_MIN;
use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tenet_proto::etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse};
use tenet_proto::prost::Message as _;

async fn next_responses(watches: &mut impl WatchStream) -> Vec<WatchResponse> {
    let mut out = VecDeque::new();
    let pulled = poll_fn(
        |cx| match watches.pull(cx.waker(), usize::MAX, &mut out).unwrap() {
            false if out.is_empty() => Poll::Pending,
            _ => Poll::Ready(()),
        },
    );
    let pulled = tokio::time::timeout(Duration::from_secs(60), pulled).await;
    pulled.expect("events are missing");
    let decode = |parted| WatchResponse::decode(bytes::Bytes::from(parted)).unwrap();
    out.into_iter().map(decode).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_of_many_watchers_gets_all_writes_in_order() {
    const PUTS: i64 = 200;
    let dir = tempfile::tempdir().unwrap();
    let node = start(&options(dir.path())).unwrap();
    node.ready().await;
    let mut watches = node.watch();
    let mut last_revisions = vec![1; WATCH_COSTLY_PLACES_MIN as usize];
    for _ in &last_revisions {
        let request_union = Some(RequestUnion::CreateRequest(WatchCreateRequest {
            key: "k".into(),
            ..WatchCreateRequest::default()
        }));
        watches.request(WatchRequest { request_union });
        assert!(next_responses(&mut watches).await[0].created);
    }
    let write = async {
        for _ in 0..PUTS {
            node.put(put("k", "v")).await.unwrap();
        }
    };
    let read = async {
        while last_revisions.iter().any(|last| *last <= PUTS) {
            for response in next_responses(&mut watches).await {
                let last = &mut last_revisions[response.watch_id as usize];
                for event in response.events {
                    *last += 1;
                    assert_eq!(event.kv.unwrap().mod_revision, *last);
                }
            }
        }
    };
    tokio::join!(write, read);
    node.stop().await;
}
