//! Tests of what is logged about peers that try again and again.

use crate::world::{Member, answer, connect, headers, request};
use std::fmt::{Debug, Write as _};
use std::sync::Mutex;
use tenet_base::MemberId;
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

#[tokio::test(flavor = "multi_thread")]
async fn each_rejected_peer_is_logged_once() {
    tracing::subscriber::set_global_default(Keep).unwrap();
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
    let warnings = WARNINGS.lock().unwrap();
    let expected = peers.iter().map(|(from, .., text)| (*from, *text));
    for (from, text) in expected.chain([("dead01", "invalid peer URLs")]) {
        let matches = |line: &&String| line.contains(from) && line.contains(text);
        assert_eq!(warnings.iter().filter(matches).count(), 1, "{from}: {text}");
    }
}
