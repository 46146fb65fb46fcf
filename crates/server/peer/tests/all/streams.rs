//! Tests of streams and posted messages, and of broken connections.

use crate::world::{
    CLUSTER, Member, append, connect, connected, headers, message, pair, read_until, request, until,
};
use bytes::Bytes;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tenet_base::MemberId;
use tenet_base::limits::PEER_QUEUE_MESSAGES_MAX;
use tenet_base::sizes::{PEER_CHUNK_BYTES, PEER_DIAL_INTERVAL_MS, PEER_POSTS_WAITING_MAX};
use tenet_peer::PeerUrl;
use tenet_proto::raftpb::{Entry, Message, MessageType};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket};

/// A message of each type that is sent between members.
fn every_kind(from: MemberId, to: MemberId) -> Vec<Message> {
    let entry = Entry {
        data: Bytes::from_static(b"payload"),
        ..Entry::default()
    };
    [
        MessageType::Prop,
        MessageType::App,
        MessageType::AppResp,
        MessageType::Vote,
        MessageType::VoteResp,
        MessageType::Heartbeat,
        MessageType::HeartbeatResp,
        MessageType::TransferLeader,
        MessageType::TimeoutNow,
        MessageType::ReadIndex,
        MessageType::ReadIndexResp,
        MessageType::PreVote,
        MessageType::PreVoteResp,
    ]
    .map(|kind| Message {
        entries: vec![entry.clone()],
        context: Bytes::from_static(b"context"),
        reject: kind == MessageType::AppResp,
        reject_hint: 7,
        ..message(kind, from, to)
    })
    .to_vec()
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_of_every_kind_arrive_in_both_directions() {
    let (a, b) = pair().await;
    for (from, to) in [(&a, &b), (&b, &a)] {
        let sent = every_kind(from.id, to.id);
        from.transport.send(sent.clone());
        to.until("all", |seen| seen.messages.len() == sent.len())
            .await;
        let mut came = to.messages();
        // Messages of the two streams may arrive in any order.
        came.sort_by_key(|message| message.msg_type);
        let mut sent = sent;
        sent.sort_by_key(|message| message.msg_type);
        assert_eq!(came, sent);
    }
    assert!(a.transport.active_since(b.id).is_some());
    assert_eq!(
        (a.transport.active_count(), b.transport.active_count()),
        (1, 1)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn appended_entries_arrive_in_order_and_whole() {
    let (a, b) = pair().await;
    let sent: Vec<Message> = (0..2_000)
        .map(|at| append(a.id, b.id, at, usize::try_from(at * 37 % 5_000).unwrap()))
        .collect();
    for some in sent.chunks(50) {
        a.transport.send(some.to_vec());
        // As in Raft, at most a window of messages is in flight.
        let so_far = usize::try_from(some[0].index).unwrap();
        b.until("progress", |seen| seen.messages.len() + 500 > so_far)
            .await;
    }
    b.until("all", |seen| seen.messages.len() == sent.len())
        .await;
    assert!(b.messages() == sent, "different order or content");
    assert!(a.recorder.seen(|seen| seen.unreachable.is_empty()));
    let counts = a.transport.metrics().members()[0].1.clone();
    assert!(counts.sent_bytes.get() > 2_000 * 2_400);
    let counts = b.transport.metrics().members()[0].1.clone();
    assert!(counts.received_bytes.get() > 2_000 * 2_400);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_entry_does_not_keep_the_buffer_of_its_connection() {
    let (a, b) = pair().await;
    for at in 0..3 {
        a.transport.send(vec![append(a.id, b.id, at, 100)]);
        b.until("the next", |seen| seen.messages.len() as u64 > at)
            .await;
    }
    let mut first = b.recorder.take_messages().swap_remove(0);
    let memory = first.entries.swap_remove(0).data.try_into_mut();
    let kept_bytes = memory.expect("nothing else uses it").capacity();
    assert!((100..200).contains(&kept_bytes), "{kept_bytes}");
}

/// On one thread, this task sees how much the stream has sent between two of its own turns.
#[tokio::test]
async fn other_tasks_run_between_the_long_messages_of_a_backlog() {
    let (a, b) = pair().await;
    let counts = a.transport.metrics().members()[0].1.clone();
    let len = 2 * PEER_CHUNK_BYTES;
    let sent = Vec::from_iter((0..32).map(|at| append(a.id, b.id, at, len)));
    a.transport.send(sent.clone());
    while b.recorder.seen(|seen| seen.messages.len() < sent.len()) {
        let before = counts.sent_bytes.get();
        tokio::task::yield_now().await;
        let messages = (counts.sent_bytes.get() - before) / len as u64;
        assert!(messages <= 2, "{messages} in one turn");
    }
    assert!(b.messages() == sent, "different order or content");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_stream_messages_are_posted() {
    let (a, b) = (Member::start(1).await, Member::start(2).await);
    // B does not know A, so it opens no stream to it.
    a.knows(&b);
    let sent = every_kind(a.id, b.id);
    a.transport.send(sent.clone());
    b.until("all", |seen| seen.messages.len() == sent.len())
        .await;
    assert_eq!(a.transport.streams_to(b.id), 0);
    // B has learned the URLs of A from its message, and can post a response.
    b.transport
        .send([message(MessageType::AppResp, b.id, a.id)]);
    a.until("the answer", |seen| seen.messages.len() == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_rejects_streams_does_not_change_its_status_with_each_message() {
    let (a, b) = (Member::start(1).await, Member::start(2).await);
    a.knows(&b);
    let counts = a.transport.metrics().members()[0].1.clone();
    for sent in 1..=10 {
        a.transport
            .send([message(MessageType::Heartbeat, a.id, b.id)]);
        b.until("a message", |seen| seen.messages.len() == sent)
            .await;
        tokio::time::sleep(Duration::from_millis(PEER_DIAL_INTERVAL_MS)).await;
    }
    // Each of the two streams may be rejected for the first time after a message.
    assert!(counts.disconnected.get() <= 2, "{counts:?}");
    b.knows(&a);
    connected(&a, &b).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn broken_streams_are_opened_again() {
    let (a, b) = pair().await;
    let counts = a.transport.metrics().members()[0].1.clone();
    for round in 0..5 {
        let before = counts.disconnected.get();
        a.cut();
        b.cut();
        // New streams may be open before the lack of the old ones can be seen.
        until("the end", || counts.disconnected.get() > before).await;
        connected(&a, &b).await;
        let before = b.messages().len();
        let sent = append(a.id, b.id, round, 100);
        until("the message", || {
            a.transport.send([sent.clone()]);
            b.messages().len() > before
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_is_unreachable_until_one_of_its_urls_works() {
    let (a, b) = (Member::start(1).await, Member::start(2).await);
    // A port without a listener that no other process can take meanwhile.
    let held = TcpSocket::new_v4().unwrap();
    held.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let down = PeerUrl::parse(&format!("http://{}", held.local_addr().unwrap())).unwrap();
    let urls = [down, b.url.clone()];
    a.transport.add_peer(b.id, &urls[..1]);
    a.transport
        .send([message(MessageType::Heartbeat, a.id, b.id)]);
    a.until("report", |seen| seen.unreachable.contains(&b.id))
        .await;
    assert_eq!(a.transport.active_since(b.id), None);
    a.transport.update_peer(b.id, &urls);
    b.knows(&a);
    connected(&a, &b).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_removed_member_is_told_that_it_was_removed() {
    let (a, b) = (Member::start(1).await, Member::start(2).await);
    b.knows(&a);
    // A does not know B, which does not mean that B was removed.
    until("calls", || a.transport.metrics().members().len() == 1).await;
    assert!(b.recorder.seen(|seen| seen.report_removed.is_empty()));
    a.recorder.removed.lock().unwrap().insert(b.id);
    b.until("the word", |seen| seen.report_removed.contains(&a.id))
        .await;
    // Its messages are rejected, from a stream or posted.
    let post = request("POST", "/raft", &headers("2", ""), &{
        use prost::Message as _;
        message(MessageType::Heartbeat, b.id, a.id).encode_to_vec()
    });
    let mut socket = connect(a.address, &post).await;
    let answer = crate::world::answer(&mut socket).await;
    assert_eq!(answer, (500, "error processing raft message\n".into()));
    assert!(a.messages().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_is_removed_loses_its_streams() {
    let (a, b) = pair().await;
    a.transport.remove_peer(b.id);
    until("the end", || b.transport.streams_to(a.id) == 0).await;
    assert_eq!(a.transport.streams_to(b.id), 0);
    assert_eq!(a.transport.active_since(b.id), None);
    a.knows(&b);
    connected(&a, &b).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_stream_replaces_an_older_one() {
    let a = Member::start(1).await;
    a.transport.add_peer(
        MemberId(2),
        &[PeerUrl::parse("http://127.0.0.1:1").unwrap()],
    );
    let get = request("GET", "/raft/stream/message/2", &headers("2", "1"), b"");
    let mut first = connect(a.address, &get).await;
    until("the first", || a.transport.streams_to(MemberId(2)) == 1).await;
    let mut second = connect(a.address, &get).await;
    let first = read_until(&mut first, |read| read.ends_with(b"0\r\n\r\n")).await;
    assert!(first.starts_with(b"HTTP/1.1 200 OK\r\n"), "{first:?}");
    assert!(
        first.ends_with(b"0\r\n\r\n"),
        "the response ends properly: {first:?}"
    );
    a.transport
        .send([message(MessageType::Heartbeat, a.id, MemberId(2))]);
    let second = read_until(&mut second, |read| {
        read.windows(3).any(|bytes| bytes == [0x08, 0x08, 0x10])
    });
    let second = second.await;
    let text = String::from_utf8_lossy(&second).to_ascii_lowercase();
    assert!(text.contains("x-server-version: 3.7.1\r\n"), "{text}");
    assert!(text.contains("x-etcd-cluster-id: c1\r\n"), "{text}");
    assert!(text.contains("transfer-encoding: chunked\r\n"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_stream_sends_heartbeats() {
    let a = Member::start(1).await;
    a.transport.add_peer(
        MemberId(2),
        &[PeerUrl::parse("http://127.0.0.1:1").unwrap()],
    );
    for (kind, sign) in [
        ("message", &b"\r\n\0\0\0\0\0\0\0\x02\x08\x08\r\n"[..]),
        ("msgapp", b"\r\n\0\r\n"),
    ] {
        let path = format!("/raft/stream/{kind}/2");
        let mut socket = connect(a.address, &request("GET", &path, &headers("2", "1"), b"")).await;
        let twice = |read: &[u8]| {
            read.windows(sign.len())
                .filter(|bytes| *bytes == sign)
                .count()
                >= 2
        };
        let read = read_until(&mut socket, twice).await;
        assert!(twice(&read), "{kind}: {read:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_that_a_peer_does_not_read_are_dropped_and_reported() {
    let a = Member::start(1).await;
    let slow = MemberId(2);
    a.transport
        .add_peer(slow, &[PeerUrl::parse("http://127.0.0.1:1").unwrap()]);
    let get = request("GET", "/raft/stream/msgapp/2", &headers("2", "1"), b"");
    let socket = connect(a.address, &get).await;
    until("the stream", || a.transport.streams_to(slow) == 1).await;
    // Failed connections were reported as unreachable, too, so only later reports count.
    let before = a.recorder.seen(|seen| seen.unreachable.len());
    for at in 0..2 * PEER_QUEUE_MESSAGES_MAX as u64 {
        a.transport.send([append(a.id, slow, at, 64 * 1024)]);
    }
    assert!(a.recorder.seen(|seen| seen.unreachable.len()) > before);
    let counts = a.transport.metrics().members()[0].1.clone();
    assert!(
        counts.sent_failures.get() > PEER_QUEUE_MESSAGES_MAX as u64,
        "512 MiB were to be sent, and 64 MiB may wait: {}",
        counts.sent_failures.get()
    );
    // A stream that is not read is closed after a while.
    until("the end", || a.transport.streams_to(slow) == 0).await;
    drop(socket);
}

#[tokio::test(flavor = "multi_thread")]
async fn posted_messages_to_a_peer_that_hangs_are_dropped_and_reported() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let a = Member::start(1).await;
    a.transport
        .add_peer(MemberId(2), &[PeerUrl::parse(&url).unwrap()]);
    let sent = 10 * PEER_POSTS_WAITING_MAX;
    for _ in 0..sent {
        a.transport
            .send([message(MessageType::Heartbeat, a.id, MemberId(2))]);
    }
    let reported = a.recorder.seen(|seen| seen.unreachable.len());
    assert!(reported >= sent - PEER_POSTS_WAITING_MAX - 8, "{reported}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_the_member_cannot_queue_counts_as_a_failure() {
    let (a, b) = pair().await;
    b.recorder.full.store(true, Ordering::Relaxed);
    a.transport
        .send([message(MessageType::Heartbeat, a.id, b.id)]);
    let counts = b.transport.metrics().members()[0].1.clone();
    until("the count", || counts.received_failures.get() == 1).await;
    b.recorder.full.store(false, Ordering::Relaxed);
    a.transport.send([message(MessageType::Vote, a.id, b.id)]);
    b.until("the next", |seen| seen.messages.len() == 1).await;
}

/// On one thread, so that a message whose bytes are counted has been handled.
#[tokio::test]
async fn a_paused_peer_gets_and_sends_no_messages() {
    // More than all heartbeats of the test.
    const CONTEXT: &[u8] = &[0; 1_000];
    let (a, b) = pair().await;
    let vote = |from: &Member, to: &Member| Message {
        context: Bytes::from_static(CONTEXT),
        ..message(MessageType::Vote, from.id, to.id)
    };
    b.transport.pause(a.id);
    a.transport.send([vote(&a, &b)]);
    b.transport.send([vote(&b, &a)]);
    let counts = b.transport.metrics().members()[0].1.clone();
    let has_arrived = || counts.received_bytes.get() > CONTEXT.len() as u64;
    until("bytes", has_arrived).await;
    b.transport.resume(a.id);
    for (from, to) in [(&a, &b), (&b, &a)] {
        let sent = [message(MessageType::PreVote, from.id, to.id)];
        from.transport.send(sent.clone());
        to.until("a message", |seen| !seen.messages.is_empty())
            .await;
        assert_eq!(to.messages(), sent);
    }
}

/// A server that responds to every request with these bytes and nothing else. Counts the requests.
async fn canned(answer: Vec<u8>) -> (PeerUrl, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = PeerUrl::parse(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
    let count = Arc::new(AtomicUsize::new(0));
    let counted = count.clone();
    tokio::spawn(async move {
        loop {
            let (mut socket, _) = listener.accept().await.unwrap();
            let (answer, counted) = (answer.clone(), counted.clone());
            tokio::spawn(async move {
                let mut read = vec![0; 4096];
                let len = socket.read(&mut read).await.unwrap_or(0);
                let read = String::from_utf8_lossy(&read[..len]).into_owned();
                if read.starts_with("GET /raft/stream") {
                    counted.fetch_add(1, Ordering::Relaxed);
                    let _ = socket.write_all(&answer).await;
                }
                // Until the client closes the connection.
                let _ = socket.read(&mut [0; 1]).await;
            });
        }
    });
    (url, count)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_without_heartbeats_is_reopened() {
    let head = b"HTTP/1.1 200 OK\r\nX-Server-Version: 3.7.1\r\nTransfer-Encoding: chunked\r\n\r\n";
    let (url, count) = canned(head.to_vec()).await;
    let a = Member::start(1).await;
    a.transport.add_peer(MemberId(2), &[url]);
    until("a stream", || a.transport.active_count() == 1).await;
    until("two more", || count.load(Ordering::Relaxed) >= 4).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn other_responses_are_not_taken_for_a_stream() {
    for answer in [
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n",
        "HTTP/1.1 200 OK\r\nX-Server-Version: 2.0.0\r\nTransfer-Encoding: chunked\r\n\r\n",
        "HTTP/1.1 200 OK\r\nX-Server-Version: new\r\nTransfer-Encoding: chunked\r\n\r\n",
        "HTTP/1.1 404 Not Found\r\nX-Server-Version: 3.7.1\r\nContent-Length: 0\r\n\r\n",
        "HTTP/1.1 412 Precondition Failed\r\nX-Server-Version: 3.7.1\r\nContent-Length: 2\r\n\r\nx\n",
        "HTTP/1.1 410 Gone\r\nContent-Length: 0\r\n\r\n",
        "SSH-2.0-OpenSSH\r\n",
    ] {
        let (url, count) = canned(answer.as_bytes().to_vec()).await;
        let a = Member::start(1).await;
        a.transport.add_peer(MemberId(2), &[url]);
        until("attempts", || count.load(Ordering::Relaxed) >= 4).await;
        assert_eq!(a.transport.active_since(MemberId(2)), None, "{answer}");
        // The status for a removed member counts only with a version header.
        assert!(
            a.recorder.seen(|seen| seen.report_removed.is_empty()),
            "{answer}"
        );
    }
    assert_eq!(CLUSTER.to_string(), "c1");
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_data_closes_the_stream_and_is_not_delivered() {
    let head = "HTTP/1.1 200 OK\r\nX-Server-Version: 3.7.1\r\nTransfer-Encoding: chunked\r\n\r\n";
    for garbage in [
        &[0xff; 32][..],
        b"\0\0\0\0\0\0\0\x04\xff\xff\xff\xff",
        b"\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff",
    ] {
        let chunk = [
            format!("{:x}\r\n", garbage.len()).as_bytes(),
            garbage,
            b"\r\n",
        ]
        .concat();
        let (url, count) = canned([head.as_bytes(), &chunk].concat()).await;
        let a = Member::start(1).await;
        a.transport.add_peer(MemberId(2), &[url]);
        until("attempts", || count.load(Ordering::Relaxed) >= 4).await;
        assert!(a.messages().is_empty());
    }
}
