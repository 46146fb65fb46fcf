//! Tests of range responses that are read while they are sent, from a real disk.

use super::client::known;
use super::{Node, damage, options, put, start};
use bytes::Bytes;
use tenet_api::{Backend as _, LongResponse, Messages as _, Opened};
use tenet_node::Options;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    CompactionRequest, DefragmentRequest, DeleteRangeRequest, RangeRequest, RangeResponse,
    RequestOp, TxnRequest, request_op, response_op,
};
use tenet_proto::prost::Message as _;
use tenet_state::Authorized;

const KEYS: usize = 400;

fn all() -> RangeRequest {
    RangeRequest {
        key: Bytes::from_static(&[0]),
        range_end: Bytes::from_static(&[0]),
        ..RangeRequest::default()
    }
}

async fn put_all(node: &Node, what: &str) {
    for n in 0..KEYS {
        let value = format!("{what} value of key {n:03} {}", "x".repeat(1_000));
        node.put(put(&format!("key{n:03}"), &value)).await.unwrap();
    }
}

/// The response as the store gives it without pieces.
fn at_once(node: &Node, request: &RangeRequest) -> RangeResponse {
    let view = node.views().load();
    let found = view.keys(Authorized::internal()).range(request).unwrap();
    RangeResponse {
        header: Some(node.header()),
        kvs: found.kvs,
        more: found.more,
        count: found.count,
    }
}

async fn open(node: &Node, request: RangeRequest) -> Box<LongResponse> {
    match node.open_range(request).await.unwrap() {
        Opened::Long(answer) => answer,
        Opened::Whole(answer) => panic!("{} keys at once", answer.kvs.len()),
    }
}

/// Reads a response to its end and puts it together.
async fn whole(answer: &mut LongResponse) -> Result<RangeResponse, (usize, ApiError)> {
    let mut kvs = Vec::new();
    loop {
        match answer.pieces.next(10_000).await {
            Ok(piece) if piece.is_empty() => break,
            Ok(piece) => kvs.extend_from_slice(&piece),
            Err(error) => return Err((kvs.len(), known(error))),
        }
    }
    assert_eq!(kvs.len() as u64, answer.pieces.len_bytes());
    Ok(RangeResponse {
        kvs: RangeResponse::decode(&kvs[..]).unwrap().kvs,
        ..answer.frame.clone()
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn long_responses_and_streams_equal_whole_responses() {
    let dir = tempfile::tempdir().unwrap();
    let few = Options {
        snapshot_count: 50,
        ..options(dir.path())
    };
    let mut node = start(&few).unwrap();
    put_all(&node, "the first").await;
    // From memory for the most part, then from files.
    for restarted in [false, true] {
        node.ready().await;
        for (sort_order, sort_target, keys_only, limit) in [
            (0, 0, false, 0),
            (0, 0, false, 300),
            (2, 0, false, 0),
            (1, 4, false, 350),
            (0, 4, false, 350),
            (2, 3, true, 0),
        ] {
            let request = RangeRequest {
                sort_order,
                sort_target,
                keys_only,
                limit,
                ..all()
            };
            let expected = at_once(&node, &request);
            let found = match node.open_range(request).await.unwrap() {
                Opened::Long(mut answer) => whole(&mut answer).await.unwrap(),
                Opened::Whole(answer) => {
                    assert!(keys_only, "an answer of 300 kB at once");
                    answer
                }
            };
            assert_eq!(found, expected);
        }
        let mut stream = node.range_stream(all()).await.unwrap();
        let mut merged = RangeResponse::default();
        while let Some(chunk) = stream.next().await {
            let chunk = whole(&mut chunk.unwrap()).await.unwrap();
            assert!(merged.header.is_none(), "a chunk behind the last");
            merged.kvs.extend(chunk.kvs);
            (merged.header, merged.more, merged.count) = (chunk.header, chunk.more, chunk.count);
        }
        assert_eq!(merged, at_once(&node, &all()));
        drop(stream);
        node.stop().await;
        if restarted {
            break;
        }
        drop(node);
        node = start(&few).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn long_transactions_and_deletes_have_their_header_and_all_values() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(&options(dir.path())).unwrap();
    put_all(&node, "the first").await;
    let expected = at_once(&node, &all());
    let request = Some(request_op::Request::RequestRange(all()));
    let txn = TxnRequest {
        success: vec![RequestOp { request }],
        ..TxnRequest::default()
    };
    let mut read = node.txn(txn).await.unwrap();
    assert_eq!((read.header, read.succeeded), (expected.header, true));
    let Some(response_op::Response::ResponseRange(range)) = read.responses.remove(0).response
    else {
        panic!("not a range");
    };
    assert_eq!((&range.kvs, range.count), (&expected.kvs, expected.count));

    let delete = DeleteRangeRequest {
        key: all().key,
        range_end: all().range_end,
        prev_kv: true,
    };
    let deleted = node.delete_range(delete).await.unwrap();
    assert_eq!(deleted.header, Some(node.header()));
    assert_eq!(
        (deleted.prev_kvs, deleted.deleted),
        (expected.kvs, expected.count)
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_response_is_not_changed_by_writes_and_compactions() {
    let dir = tempfile::tempdir().unwrap();
    let few = Options {
        snapshot_count: 50,
        ..options(dir.path())
    };
    let node = start(&few).unwrap();
    put_all(&node, "the first").await;
    let expected = at_once(&node, &all());
    let mut answer = open(&node, all()).await;
    let mut stream = node.range_stream(all()).await.unwrap();
    whole(&mut stream.next().await.unwrap().unwrap())
        .await
        .unwrap();
    let mut begun = stream.next().await.unwrap().unwrap();
    let first = answer.pieces.next(10_000).await.unwrap();

    put_all(&node, "the second").await;
    let revision = node.header().revision;
    let compaction = CompactionRequest {
        revision,
        physical: true,
    };
    node.compact(compaction).await.unwrap();
    put_all(&node, "the third").await;
    node.defragment(DefragmentRequest {}).await.unwrap();

    let rest = whole_behind(&mut answer, first).await;
    assert_eq!(rest.kvs, expected.kvs);
    // The chunk that was begun is whole; there is no further one.
    let chunk = whole(&mut begun).await.unwrap();
    assert_eq!(chunk.kvs[..], expected.kvs[10..10 + chunk.kvs.len()]);
    let next = stream.next().await.unwrap();
    assert_eq!(next.err().map(known), Some(ApiError::Compacted));
    assert!(stream.next().await.is_none());
    node.stop().await;
}

/// Reads the rest of a response and puts it together with its first piece.
async fn whole_behind(answer: &mut LongResponse, first: Bytes) -> RangeResponse {
    let mut kvs = first.to_vec();
    drop(first);
    loop {
        let piece = answer.pieces.next(10_000).await.unwrap();
        if piece.is_empty() {
            break;
        }
        kvs.extend_from_slice(&piece);
    }
    assert_eq!(kvs.len() as u64, answer.pieces.len_bytes());
    RangeResponse::decode(&kvs[..]).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_value_ends_the_response_that_includes_it() {
    let dir = tempfile::tempdir().unwrap();
    // Few files, so that only the response reads the damaged value.
    let few = Options {
        snapshot_count: 200,
        ..options(dir.path())
    };
    let node = start(&few).unwrap();
    // In the first flush, so that it is in the index and a start does not read it.
    let last = put("last", "the value to be damaged");
    let revision = node.put(last).await.unwrap().header.unwrap().revision;
    put_all(&node, "the first").await;
    node.put(put("last", "another")).await.unwrap();
    node.stop().await;
    drop(node);
    damage(&few, b"the value to be damaged");

    let node = start(&few).unwrap();
    let old = RangeRequest {
        revision: revision + KEYS as i64,
        ..all()
    };
    let mut answer = open(&node, old.clone()).await;
    let (bytes, error) = whole(&mut answer).await.unwrap_err();
    assert_eq!(error, ApiError::Corrupt);
    // The alarm is raised long before the scrub would find the damage.
    while !node
        .own_status()
        .errors
        .iter()
        .any(|e| e.contains("CORRUPT"))
    {
        tokio::task::yield_now().await;
    }
    assert!(
        bytes > 100_000 && (bytes as u64) < answer.pieces.len_bytes(),
        "{bytes}"
    );
    assert!(answer.pieces.next(10_000).await.is_err(), "nothing follows");
    let mut stream = node.range_stream(old).await.unwrap();
    let mut failed = None;
    while let Some(Ok(mut chunk)) = stream.next().await {
        if let Err((_, error)) = whole(&mut chunk).await {
            failed = Some(error);
            break;
        }
    }
    assert_eq!(failed, Some(ApiError::Corrupt));
    whole(&mut *open(&node, all()).await).await.unwrap();
    node.stop().await;
}
