//! Tests of writes that return values from a real disk.

use super::{Node, damage, options, put, start, value_of};
use tenet_base::sizes::RANGE_PIECE_KEYS;
use tenet_node::Options;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{DeleteRangeRequest, PutRequest};

/// So many that a thread of the pool reads them.
const KEYS: usize = RANGE_PIECE_KEYS + 1;

fn value(number: usize) -> String {
    format!("value number {number:03}")
}

/// A member with keys in files, after `meddle` has run between its two starts.
async fn restarted(dir: &tempfile::TempDir, meddle: impl FnOnce(&Options)) -> Node {
    let few = Options {
        snapshot_count: 200,
        ..options(dir.path())
    };
    let node = start(&few).unwrap();
    for number in 0..KEYS {
        let put = put(&format!("k{number:03}"), &value(number));
        node.put(put).await.unwrap();
    }
    node.stop().await;
    drop(node);
    meddle(&few);
    start(&few).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delete_returns_all_values_from_files_and_memory() {
    let dir = tempfile::tempdir().unwrap();
    let node = restarted(&dir, |_| {}).await;
    let delete = DeleteRangeRequest {
        key: "k".into(),
        range_end: "l".into(),
        prev_kv: true,
    };
    let deleted = node.delete_range(delete).await.unwrap();
    let values = Vec::from_iter(deleted.prev_kvs.into_iter().map(|kv| kv.value));
    assert_eq!(values, Vec::from_iter((0..KEYS).map(value)));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_put_takes_effect_and_raises_the_alarm_if_the_value_to_return_is_damaged() {
    let dir = tempfile::tempdir().unwrap();
    let node = restarted(&dir, |few| damage(few, value(1).as_bytes())).await;
    let swap = |key| {
        let request = PutRequest {
            prev_kv: true,
            ..put(key, "new")
        };
        node.put(request)
    };
    assert_eq!(swap("k000").await.unwrap().prev_kv.unwrap().value, value(0));
    assert_eq!(swap("k001").await, Err(ApiError::Corrupt));
    assert_eq!(value_of(&node, "k001").await.as_deref(), Some("new"));
    while !node
        .own_status()
        .errors
        .iter()
        .any(|e| e.contains("CORRUPT"))
    {
        tokio::task::yield_now().await;
    }
    node.stop().await;
}
