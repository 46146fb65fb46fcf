//! Sends a snapshot to a peer: a message followed by the content, which is streamed while it is
//! generated.
//!
//! Only the current piece is in memory. If the source pauses, a warning is logged; if it pauses for
//! too long, sending is aborted, since the peer would time out, too.

use crate::body::RequestBody;
use crate::call::{PeerResponse, set_host};
use crate::contact::Contact;
use crate::error::CallError;
use crate::metrics::InFlightGuard;
use crate::pipeline::{check, failed, request};
use crate::{PeerUrl, body};
use bytes::Bytes;
use futures_core::Stream;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tenet_base::limits::PEER_REQUEST_BYTES_MAX;
use tenet_proto::peer::Form;
use tenet_proto::peer::snapshot::encode_head;
use tenet_proto::raftpb::Message;
use tokio::sync::Notify;
use tokio::time::{Instant, Sleep, sleep};

/// Time without progress after which a snapshot for a member is broken off by its sender, and one of
/// entries also by its receiver.
pub(crate) const PEER_SNAPSHOT_UNREAD_MS: u64 = 30_000;
/// Time after which a pause in the data of a snapshot is logged: a member of etcd's gives up after
/// `PEER_SILENCE_MS`.
const PEER_SNAPSHOT_PAUSE_MS: u64 = 2_000;
/// Time for a member to respond after it has received all of a snapshot.
const PEER_SNAPSHOT_ANSWER_MS: u64 = 300_000;

/// The content of a snapshot in pieces, or why the rest could not be generated.
pub type DatabaseStream = Pin<Box<dyn Stream<Item = Result<Bytes, String>> + Send>>;

/// Marks a peer as busy with a snapshot until it is dropped.
#[derive(Debug)]
pub(crate) struct Busy(pub(crate) Arc<AtomicBool>);

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

/// Reports the result to Raft when dropped, also if the task is aborted.
pub(crate) struct Report {
    contact: Arc<Contact>,
    arrived: bool,
}

impl Report {
    pub(crate) fn new(contact: Arc<Contact>) -> Report {
        Report {
            contact,
            arrived: false,
        }
    }
}

impl Drop for Report {
    fn drop(&mut self) {
        let handler = &self.contact.shared.handler;
        if !self.arrived {
            handler.report_unreachable(self.contact.id);
        }
        handler.report_snapshot(self.contact.id, self.arrived);
    }
}

/// Sends a snapshot, and reports the result. `busy` is dropped before `report`, since Raft may send
/// the next snapshot right after the report.
pub(crate) async fn send(
    mut report: Report,
    busy: Busy,
    message: Message,
    form: Form,
    database: DatabaseStream,
) {
    let (contact, began) = (Arc::clone(&report.contact), Instant::now());
    let index = message
        .snapshot
        .as_ref()
        .map_or(0, |snapshot| snapshot.index());
    let sent = Arc::new(Sent::default());
    let _one = InFlightGuard::new(contact.counts.clone(), |counts| {
        &counts.snapshots_being_sent
    });
    tracing::info!(
        "snapshot-index" = index,
        "remote-peer-id" = %contact.id,
        "sending database snapshot"
    );
    let url = contact.picker.pick();
    let result = post(&contact, &url, message, form, database, &sent).await;
    let bytes = sent.bytes.load(Ordering::Relaxed);
    drop(busy);
    match result {
        Ok(()) => {
            report.arrived = true;
            contact.status.posted();
            contact.counts.sent_bytes.add(bytes);
            contact.counts.snapshots_sent.add(1);
            contact
                .counts
                .snapshot_send_seconds
                .record(began.elapsed().as_secs_f64());
            tracing::info!(
                "snapshot-index" = index,
                "remote-peer-id" = %contact.id,
                bytes,
                ?form,
                "sent database snapshot"
            );
        }
        Err(error) => {
            failed(&contact, &url, &error);
            contact
                .status
                .deactivate("sendMsgSnap", "post", &error.to_string());
            contact.counts.sent_failures.add(1);
            contact.counts.snapshot_send_failures.add(1);
            tracing::warn!(
                "snapshot-index" = index,
                "remote-peer-id" = %contact.id,
                bytes,
                %error,
                "failed to send database snapshot"
            );
        }
    }
}

async fn post(
    contact: &Contact,
    url: &PeerUrl,
    message: Message,
    form: Form,
    database: DatabaseStream,
    sent: &Arc<Sent>,
) -> Result<(), CallError> {
    let patience = Duration::from_millis(PEER_SNAPSHOT_UNREAD_MS);
    let pieces = Pieces {
        head: Some(encode_head(&message)),
        database,
        sent: sent.clone(),
        pause: Box::pin(sleep(Duration::from_millis(PEER_SNAPSHOT_PAUSE_MS))),
        warned: false,
        paused: false,
    };
    let body = RequestBody::Stream(Box::pin(pieces));
    let mut request = request(contact, "/raft/snapshot", form.content_type(), body);
    set_host(&mut request, url);
    let mut connection = contact.shared.pool.connector.open(url, patience).await?;
    let waited_for = async {
        sent.all.notified().await;
        sleep(Duration::from_millis(PEER_SNAPSHOT_ANSWER_MS)).await;
    };
    let response = tokio::select! {
        response = connection.sender.send_request(request) => response.map_err(|error| {
            // A failure of the source is the cause of the broken request.
            match sent.failure.lock().take() {
                Some(text) => CallError::Snapshot(text),
                None => CallError::http(error),
            }
        })?,
        () = waited_for => return Err(CallError::Slow {
            what: "waiting for the response to a snapshot",
            after: Duration::from_millis(PEER_SNAPSHOT_ANSWER_MS),
        }),
    };
    let (head, answer) = response.into_parts();
    let text = body::read_all(answer, PEER_REQUEST_BYTES_MAX, None).await?;
    check(&PeerResponse {
        status: head.status,
        headers: head.headers,
        body: text,
    })
}

/// The progress of the request's body.
#[derive(Debug, Default)]
struct Sent {
    bytes: AtomicU64,
    all: Notify,
    failure: parking_lot::Mutex<Option<String>>,
}

/// The body of the request.
struct Pieces {
    head: Option<Bytes>,
    database: DatabaseStream,
    sent: Arc<Sent>,
    /// The timeout of a pause: first for the warning, then for the failure.
    pause: Pin<Box<Sleep>>,
    warned: bool,
    paused: bool,
}

impl Pieces {
    fn fail(&self, text: String) -> Option<Result<Bytes, String>> {
        *self.sent.failure.lock() = Some(text.clone());
        Some(Err(text))
    }

    fn on_piece(&mut self, piece: Bytes) -> Option<Result<Bytes, String>> {
        self.paused = false;
        self.warned = false;
        self.sent
            .bytes
            .fetch_add(piece.len() as u64, Ordering::Relaxed);
        Some(Ok(piece))
    }

    /// Checks how long the source has been paused.
    fn check_pause(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, String>>> {
        if !self.paused {
            self.paused = true;
            let deadline = Instant::now() + Duration::from_millis(PEER_SNAPSHOT_PAUSE_MS);
            self.pause.as_mut().reset(deadline);
        }
        while self.pause.as_mut().poll(cx).is_ready() {
            if self.warned {
                let text = format!("no snapshot data generated for {PEER_SNAPSHOT_UNREAD_MS} ms");
                return Poll::Ready(self.fail(text));
            }
            self.warned = true;
            tracing::warn!(
                "no snapshot data generated for {PEER_SNAPSHOT_PAUSE_MS} ms; the receiver may time \
                 out"
            );
            let rest = PEER_SNAPSHOT_UNREAD_MS - PEER_SNAPSHOT_PAUSE_MS;
            self.pause
                .as_mut()
                .reset(Instant::now() + Duration::from_millis(rest));
        }
        Poll::Pending
    }
}

impl Stream for Pieces {
    type Item = Result<Bytes, String>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        if let Some(head) = this.head.take() {
            return Poll::Ready(this.on_piece(head));
        }
        match this.database.as_mut().poll_next(cx) {
            Poll::Ready(Some(Ok(piece))) => Poll::Ready(this.on_piece(piece)),
            Poll::Ready(Some(Err(text))) => Poll::Ready(this.fail(text)),
            Poll::Ready(None) => {
                this.sent.all.notify_one();
                Poll::Ready(None)
            }
            Poll::Pending => this.check_pause(cx),
        }
    }
}
