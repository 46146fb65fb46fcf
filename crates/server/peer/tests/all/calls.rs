//! Tests of the calls between members that carry no Raft messages, from both ends.

use crate::world::{CLUSTER, Member, answer, connect, read_until, request};
use std::assert_matches;
use std::time::Duration;
use tenet_base::{ClusterId, LeaseId, MemberId, Revision, Term};
use tenet_member::Witness;
use tenet_member::corruption::HashKv;
use tenet_peer::{CallError, Client, HashKvAnswer, LeaseError, PeerUrl, PromoteError};
use tenet_proto::Versions;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

fn client() -> Client {
    Client::new(Duration::from_secs(2), Duration::from_secs(5), None)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_call_gets_its_response() {
    let member = Member::start(1).await;
    let nobody = PeerUrl::parse("http://127.0.0.1:1").unwrap();
    let urls = [nobody, member.url.clone()];
    let client = client();
    let members = client.members(&urls).await.unwrap();
    assert_eq!(members.cluster, CLUSTER);
    assert!(members.members.starts_with(b"[{\"id\":1,") && members.members.ends_with(b"]\n"));
    assert_eq!(
        client.versions(&urls).await.unwrap(),
        Versions {
            server: "3.7.1".into(),
            cluster: None,
            storage: "unknown".into()
        }
    );
    assert!(client.downgrade_enabled(&urls).await.unwrap());
    assert_eq!(client.keep_alive(&urls, LeaseId(1)).await.unwrap(), Ok(60));
    let together = client.keep_alive_all(&urls, &[LeaseId(1), LeaseId(2), LeaseId(1)]);
    assert_eq!(together.await.unwrap(), Ok(Some(vec![60, 0, 60])));
    let left = client
        .time_to_live(&urls, LeaseId(-7), true)
        .await
        .unwrap()
        .unwrap();
    assert_eq!((left.id, left.ttl, left.granted_ttl), (-7, 59, 60));
    assert_eq!(left.keys, ["k"]);
    let hash = client.hash_kv(&urls, CLUSTER, Revision(0)).await.unwrap();
    assert_eq!(
        hash,
        HashKvAnswer::Hash(HashKv {
            revision: Revision(8),
            hash: 0xffff_fff0,
            compact_revision: -1,
            hash_revision: Revision(4),
        })
    );
    let promoted = client.promote(&urls, MemberId(1), None).await.unwrap();
    assert!(promoted.unwrap().starts_with(b"[{"));
}

#[tokio::test(flavor = "multi_thread")]
async fn renewals_name_their_witness_only_if_they_have_one() {
    let member = Member::start(1).await;
    let (client, urls) = (client(), [member.url.clone()]);
    let sent = [
        None,
        Some(Witness {
            member: MemberId(0xab),
            term: Term(17),
        }),
    ];
    for witness in sent {
        let renewed = client.keep_alive_witnessed(&urls, &[LeaseId(1)], witness);
        assert_eq!(renewed.await.unwrap(), Ok(Some(vec![60])));
    }
    member
        .until("the witnesses", |seen| seen.witnesses == sent)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_are_returned_with_their_cause() {
    let member = Member::start(1).await;
    let urls = [member.url.clone()];
    let client = client();
    for (lease, refusal) in [
        (2, LeaseError::NotFound),
        (3, LeaseError::Timeout),
        (4, LeaseError::NotPrimary),
    ] {
        let lease = LeaseId(lease);
        assert_eq!(
            client.keep_alive(&urls, lease).await.unwrap(),
            Err(refusal.clone())
        );
        let left = client.time_to_live(&urls, lease, false).await.unwrap();
        assert_eq!(left, Err(refusal));
    }
    for (id, refusal) in [
        (2, PromoteError::NotLearner),
        (3, PromoteError::NotReady),
        (5, PromoteError::NotFound),
    ] {
        let answered = client.promote(&urls, MemberId(id), None).await.unwrap();
        assert_eq!(answered, Err(refusal));
    }
    // Other errors are only in the log of the server.
    let other = client
        .promote(&urls, MemberId(4), Some("token"))
        .await
        .unwrap();
    assert_eq!(
        other,
        Err(PromoteError::Other(
            r#"member promote: unknown error({"message":"Internal Server Error"})"#.into()
        ))
    );
    for (revision, expected) in [(1, HashKvAnswer::Compacted), (9, HashKvAnswer::Future)] {
        let answered = client
            .hash_kv(&urls, CLUSTER, Revision(revision))
            .await
            .unwrap();
        assert_eq!(answered, expected);
    }
    let other = client
        .hash_kv(&urls, ClusterId(7), Revision(0))
        .await
        .unwrap();
    assert_eq!(other, HashKvAnswer::OtherCluster);
    let nobody = [PeerUrl::parse("http://127.0.0.1:1").unwrap()];
    let error = client.members(&nobody).await.unwrap_err();
    assert_matches!(error, CallError::Connect(_));
    let secure = [PeerUrl::parse(&format!("https://{}", member.address)).unwrap()];
    let error = client.members(&secure).await.unwrap_err();
    assert!(error.to_string().contains("--peer-cert-file"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn statuses_and_bodies_are_etcds() {
    let member = Member::start(1).await;
    let json = br#"{"revision":4}"#;
    for (method, path, body, status, text) in [
        (
            "GET",
            "/version",
            &b""[..],
            200,
            r#"{"etcdserver":"3.7.1","etcdcluster":"not_decided","storage":"unknown"}"#,
        ),
        ("GET", "/downgrade/enabled", b"", 200, "true"),
        (
            "GET",
            "/members/hashkv",
            json,
            200,
            r#"{"header":{"revision":8},"hash":4294967280,"compact_revision":-1,"hash_revision":4}"#,
        ),
        (
            "GET",
            "/members/hashkv",
            b"x",
            400,
            "error unmarshalling request\n",
        ),
        (
            "GET",
            "/members/hashkv",
            br#"{"revision":1}"#,
            400,
            "mvcc: required revision has been compacted\n",
        ),
        (
            "POST",
            "/members/promote/x",
            b"",
            404,
            "member x not found in cluster\n",
        ),
        (
            "POST",
            "/members/promote/9",
            b"",
            404,
            "membership: ID not found\n",
        ),
        ("POST", "/leases", &[8, 2], 404, "lease not found\n"),
        (
            "POST",
            "/leases",
            &[8, 3],
            408,
            "waiting for node to catch up its applied index has timed out\n",
        ),
        ("POST", "/leases", &[8, 4], 400, "not a primary lessor\n"),
        (
            "POST",
            "/leases",
            &[0xff],
            400,
            "error unmarshalling request\n",
        ),
        (
            "POST",
            "/leases/internal",
            &[0x0a, 2, 8, 4],
            500,
            "not a primary lessor\n",
        ),
        (
            "POST",
            "/leases/internal",
            b"",
            400,
            "error unmarshalling request\n",
        ),
        (
            "POST",
            "/leases",
            &[1; 70_000],
            413,
            "request body too large\n",
        ),
    ] {
        let mut socket = connect(member.address, &request(method, path, &[], body)).await;
        let (got, said) = answer(&mut socket).await;
        assert_eq!((got, said.as_str()), (status, text), "{method} {path}");
    }
}

#[tokio::test]
async fn calls_beyond_the_limit_of_a_client_wait_without_a_connection() {
    let (calls_max, rounds) = (4, 5);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = PeerUrl::parse(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
    let (limited, mut calls) = (client().limited_to(calls_max), JoinSet::new());
    for _ in 0..calls_max * rounds {
        let (client, urls) = (limited.clone(), [url.clone()]);
        calls.spawn(async move { client.downgrade_enabled(&urls).await.unwrap() });
    }
    for _ in 0..rounds {
        let mut sockets = Vec::new();
        for _ in 0..calls_max {
            let (mut socket, _) = listener.accept().await.unwrap();
            read_until(&mut socket, |read| read.ends_with(b"\r\n\r\n")).await;
            sockets.push(socket);
        }
        let another = tokio::time::timeout(Duration::ZERO, listener.accept());
        assert!(another.await.is_err());
        for mut socket in sockets {
            let response = b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 4\r\n\r\ntrue";
            socket.write_all(response).await.unwrap();
        }
    }
    assert_eq!(calls.join_all().await, vec![true; calls_max * rounds]);
}
