//! An outgoing stream: messages to a peer in the response to its request.
//!
//! While the peer has no request open there is no stream, and messages are not queued for one. A
//! new request replaces an older one, whose response ends.

use crate::contact::Contact;
use crate::queue::{QueueReceiver, QueueSender, queue};
use bytes::{Bytes, BytesMut};
use http_body::{Body, Frame};
use parking_lot::Mutex;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tenet_base::limits::{PEER_QUEUE_BYTES_MAX, PEER_QUEUE_MESSAGES_MAX};
use tenet_base::sizes::PEER_CHUNK_BYTES;
use tenet_proto::peer::{AppendEncoder, append, message};
use tenet_proto::raftpb::Message;
use tokio::task::{JoinHandle, yield_now};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// Time after which an idle stream sends a heartbeat.
const PEER_HEARTBEAT_MS: u64 = 1_666;

/// The kind of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Messages of any type.
    Message,
    /// Appended entries.
    Append,
}

impl Kind {
    /// etcd's name for it in log lines.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Kind::Message => "stream Message",
            Kind::Append => "stream MsgApp v2",
        }
    }

    /// The path of requests for it.
    pub(crate) fn path(self) -> &'static str {
        match self {
            Kind::Message => "/raft/stream/message",
            Kind::Append => "/raft/stream/msgapp",
        }
    }
}

/// Why a message was not queued.
#[derive(Debug)]
pub(crate) enum NotSent {
    /// There is no stream. Returns the message, to be posted instead.
    NoStream(Message),
    /// The queue is full.
    Full,
}

/// An outgoing stream to a peer, open or not.
#[derive(Debug)]
pub(crate) struct Link {
    kind: Kind,
    contact: Arc<Contact>,
    slot: Mutex<Slot>,
}

#[derive(Debug, Default)]
struct Slot {
    /// The number of the newest stream, which distinguishes it from older ones.
    number: u64,
    queue: Option<QueueSender>,
    stopped: bool,
}

impl Link {
    pub(crate) fn new(kind: Kind, contact: Arc<Contact>) -> Arc<Link> {
        Arc::new(Link {
            kind,
            contact,
            slot: Mutex::default(),
        })
    }

    /// Queues a message, if there is a stream.
    #[expect(
        clippy::result_large_err,
        reason = "the message is returned, to be posted instead"
    )]
    pub(crate) fn send(&self, message: Message) -> Result<(), NotSent> {
        match &self.slot.lock().queue {
            None => Err(NotSent::NoStream(message)),
            Some(queue) if queue.push(message) => Ok(()),
            Some(_) => Err(NotSent::Full),
        }
    }

    /// Opens a stream, replacing an older one. `None` once the link is stopped.
    pub(crate) fn attach(self: &Arc<Self>) -> Option<Outgoing> {
        let (sender, receiver) = queue(PEER_QUEUE_MESSAGES_MAX, PEER_QUEUE_BYTES_MAX);
        let (number, replaced) = {
            let mut slot = self.slot.lock();
            if slot.stopped {
                return None;
            }
            slot.number += 1;
            (slot.number, slot.queue.replace(sender).is_some())
        };
        self.contact.status.activate();
        if replaced {
            self.log("closed TCP streaming connection with remote peer");
        }
        self.log("established TCP streaming connection with remote peer");
        let first_beat = Instant::now() + Duration::from_millis(PEER_HEARTBEAT_MS);
        let mut heartbeat = interval_at(first_beat, Duration::from_millis(PEER_HEARTBEAT_MS));
        heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Some(Outgoing {
            link: self.clone(),
            number,
            queue: receiver,
            encoder: AppendEncoder::new(),
            heartbeat,
            out: BytesMut::new(),
            pause: None,
        })
    }

    /// The peer at the other end.
    pub(crate) fn contact(&self) -> &Contact {
        &self.contact
    }

    /// Whether the stream is open.
    pub(crate) fn is_open(&self) -> bool {
        self.slot.lock().queue.is_some()
    }

    /// Closes the stream for good.
    pub(crate) fn stop(&self) {
        let mut slot = self.slot.lock();
        slot.stopped = true;
        slot.queue = None;
    }

    /// Handles the end of a response. `left` says whether messages were not sent.
    fn detach(&self, number: u64, left: bool) {
        let lost = {
            let mut slot = self.slot.lock();
            slot.number == number && slot.queue.take().is_some()
        };
        if lost {
            let reason = "the connection was closed";
            self.contact
                .status
                .deactivate(self.kind.name(), "write", reason);
            self.contact.counts.sent_failures.add(1);
            self.log("lost TCP streaming connection with remote peer");
        }
        if left {
            self.contact.report_unreachable();
        }
    }

    fn log(&self, what: &str) {
        tracing::info!(
            "stream-writer-type" = self.kind.name(),
            "local-member-id" = %self.contact.shared.options.local,
            "remote-peer-id" = %self.contact.id,
            "{what}"
        );
    }
}

/// The body of a response that is a stream of messages.
#[derive(Debug)]
pub(crate) struct Outgoing {
    link: Arc<Link>,
    number: u64,
    queue: QueueReceiver,
    encoder: AppendEncoder,
    heartbeat: Interval,
    out: BytesMut,
    /// Ends when the other tasks of the worker have had their turn. It is a task of its own, since hyper
    /// polls a pending body again at once.
    pause: Option<JoinHandle<()>>,
}

impl Outgoing {
    /// Encodes queued messages, up to the size of a piece. Ready if the queue has ended.
    fn encode_queued(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while self.out.len() < PEER_CHUNK_BYTES {
            let Some(next) = ready!(self.queue.poll_next(cx)) else {
                return Poll::Ready(());
            };
            match self.link.kind {
                Kind::Message => message::encode(&next, &mut self.out),
                Kind::Append => self.encoder.encode(&next, &mut self.out),
            }
        }
        // A follower that catches up gets megabytes at once, and other peers would wait for all of them.
        // Only appends can pause: Raft limits how many are queued meanwhile.
        if self.link.kind == Kind::Append && !self.queue.is_empty() {
            self.pause = Some(tokio::spawn(yield_now()));
        }
        // There may be more messages. The caller has data to return, so it will be polled again.
        Poll::Pending
    }

    fn link_heartbeat(&self) -> Bytes {
        Bytes::from_static(match self.link.kind {
            Kind::Message => message::LINK_HEARTBEAT,
            Kind::Append => append::LINK_HEARTBEAT,
        })
    }
}

impl Body for Outgoing {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let this = self.get_mut();
        if let Some(pause) = &mut this.pause {
            // It fails only when the runtime ends.
            let _ = ready!(Pin::new(pause).poll(cx));
            this.pause = None;
        }
        let ended = this.encode_queued(cx).is_ready();
        if !this.out.is_empty() {
            let piece = this.out.split().freeze();
            this.link.contact.counts.sent_bytes.add(piece.len() as u64);
            return Poll::Ready(Some(Ok(Frame::data(piece))));
        }
        if ended {
            return Poll::Ready(None);
        }
        ready!(this.heartbeat.poll_tick(cx));
        let piece = this.link_heartbeat();
        this.link.contact.counts.sent_bytes.add(piece.len() as u64);
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }
}

impl Drop for Outgoing {
    fn drop(&mut self) {
        self.link.detach(self.number, !self.queue.is_empty());
    }
}
