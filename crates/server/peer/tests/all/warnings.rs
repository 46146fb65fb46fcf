//! Tests of what is logged about peers that try again and again.

use crate::world::{Member, answer, connect, headers, message, request};
use std::fmt::{Debug, Write as _};
use std::sync::{Mutex, Once};
use tenet_base::MemberId;
use tenet_proto::peer::snapshot::encode_head;
use tenet_proto::raftpb::MessageType;
use tracing::field::Field;
use tracing::{Event, Level, Metadata, Subscriber, span};

/// The warnings of all tests of this program.
static WARNINGS: Mutex<Vec<String>> = Mutex::new(Vec::new());

struct Keep;

impl Subscriber for Keep {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() == Level::WARN
    }
    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }
    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn event(&self, event: &Event<'_>) {
        let mut line = String::new();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            write!(line, "{field}={value:?} ").unwrap();
        });
        WARNINGS.lock().unwrap().push(line);
    }
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}

fn keep_warnings() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| tracing::subscriber::set_global_default(Keep).unwrap());
}

#[track_caller]
fn assert_logged_once(detail: &str, text: &str) {
    let matches = |line: &&String| line.contains(detail) && line.contains(text);
    let count = WARNINGS.lock().unwrap().iter().filter(matches).count();
    assert_eq!(count, 1, "{detail}: {text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_rejected_peer_is_logged_once() {
    keep_warnings();
    let member = Member::start(1).await;
    let removed = &member.recorder.removed;
    removed.lock().unwrap().insert(MemberId(0x00de_ad03));
    let peers = [
        ("dead01", "c1", "nowhere", 404, "failed to find remote peer"),
        ("dead02", "c1", "", 404, "failed to find remote peer"),
        ("dead03", "c1", "", 410, "because it was removed"),
        ("dead04", "c2", "", 412, "incompatible peer"),
    ];
    for (from, cluster, urls, status, _) in peers.iter().cycle().take(20) {
        let mut headers = headers(from, "1");
        for (name, value) in &mut headers {
            match &**name {
                "X-Etcd-Cluster-ID" => *value = (*cluster).into(),
                "X-PeerURLs" => *value = (*urls).into(),
                _ => {}
            }
        }
        let stream = request(
            "GET",
            &format!("/raft/stream/message/{from}"),
            &headers,
            b"",
        );
        let mut socket = connect(member.address, &stream).await;
        assert_eq!(answer(&mut socket).await.0, *status);
    }
    let expected = peers.iter().map(|(from, .., text)| (*from, *text));
    for (from, text) in expected.chain([("dead01", "invalid peer URLs")]) {
        assert_logged_once(from, text);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_rejected_snapshot_is_logged_once() {
    keep_warnings();
    let member = Member::start(1).await;
    let without_index =
        |from| encode_head(&message(MessageType::Snap, MemberId(from), MemberId(1))).to_vec();
    let too_long = 987_654_321_u64.to_be_bytes().to_vec();
    let snapshots = [
        (without_index(0x00de_ad05), "dead05", "rejected incoming"),
        (without_index(0x00de_ad06), "dead06", "rejected incoming"),
        (too_long, "987654321", "failed to decode"),
    ];
    for (body, ..) in snapshots.iter().cycle().take(9) {
        let post = request("POST", "/raft/snapshot", &headers("2", ""), body);
        let mut socket = connect(member.address, &post).await;
        assert_eq!(answer(&mut socket).await.0, 400);
    }
    for (_, detail, text) in snapshots {
        assert_logged_once(detail, text);
    }
}
