//! The state of one peer, and the tasks that exchange messages with it.

use crate::contact::{Contact, Tasks};
use crate::link::{Kind, Link, NotSent};
use crate::log_limit::LogLimit;
use crate::pipeline::Pipeline;
use crate::shared::Shared;
use crate::snapshot::{self, DatabaseStream};
use crate::url::PeerUrl;
use crate::{probe, reader};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tenet_base::MemberId;
use tenet_proto::peer::Form;
use tenet_proto::raftpb::{Message, MessageType};

/// A member of the cluster.
#[derive(Debug)]
pub(crate) struct Peer {
    pub(crate) contact: Arc<Contact>,
    messages: Arc<Link>,
    appends: Arc<Link>,
    pipeline: Pipeline,
    /// Whether a snapshot is being sent to it.
    snapshot: Arc<AtomicBool>,
    tasks: Mutex<Tasks>,
    log_limit: Mutex<LogLimit>,
}

impl Peer {
    /// Starts the tasks that exchange messages with a peer.
    pub(crate) fn start(shared: &Arc<Shared>, id: MemberId, urls: Vec<PeerUrl>) -> Peer {
        let contact = Contact::new(shared, id, urls);
        let mut tasks = Tasks::default();
        for kind in [Kind::Append, Kind::Message] {
            tasks.spawn(&shared.runtime, reader::run(contact.clone(), kind));
        }
        tasks.spawn(&shared.runtime, probe::run(contact.clone()));
        Peer {
            messages: Link::new(Kind::Message, contact.clone()),
            appends: Link::new(Kind::Append, contact.clone()),
            pipeline: Pipeline::start(&contact, &mut tasks),
            snapshot: Arc::default(),
            tasks: Mutex::new(tasks),
            log_limit: Mutex::default(),
            contact,
        }
    }

    /// Its outgoing stream of a kind.
    pub(crate) fn link(&self, kind: Kind) -> &Arc<Link> {
        match kind {
            Kind::Message => &self.messages,
            Kind::Append => &self.appends,
        }
    }

    /// Queues a message for a stream, or for the pipeline if there is none. Drops it if the queue
    /// is full.
    pub(crate) fn send(&self, message: Message) {
        if self.contact.is_paused() {
            return;
        }
        if message.msg_type == MessageType::Snap as i32 {
            // An etcd member panics if it gets a snapshot message without its content.
            tracing::error!(
                "remote-peer-id" = %self.contact.id,
                "dropped a snapshot message without its content; this is a bug"
            );
            self.contact
                .shared
                .handler
                .report_snapshot(self.contact.id, false);
            return;
        }
        let sent = if message.msg_type == MessageType::App as i32 {
            match self.appends.send(message) {
                Err(NotSent::NoStream(message)) => self.messages.send(message),
                other => other,
            }
        } else {
            self.messages.send(message)
        };
        match sent {
            Ok(()) => {}
            Err(NotSent::NoStream(message)) => {
                if !self.pipeline.send(message) {
                    self.dropped("pipeline");
                }
            }
            Err(NotSent::Full) => self.dropped("stream"),
        }
    }

    fn dropped(&self, way: &str) {
        self.contact.counts.sent_failures.add(1);
        self.contact.report_unreachable();
        if self.log_limit.lock().should_log(way) {
            tracing::warn!(
                "local-member-id" = %self.contact.shared.options.local,
                "remote-peer-id" = %self.contact.id,
                "remote-peer-name" = way,
                "remote-peer-active" = self.contact.status.since().is_some(),
                "dropped internal Raft message since sending buffer is full"
            );
        }
    }

    /// Sends a snapshot, unless another is being sent.
    pub(crate) fn send_snapshot(&self, message: Message, form: Form, database: DatabaseStream) {
        if self.snapshot.swap(true, Ordering::AcqRel) {
            self.contact
                .shared
                .handler
                .report_snapshot(self.contact.id, false);
            return;
        }
        let report = snapshot::Report::new(self.contact.clone());
        let busy = snapshot::Busy(self.snapshot.clone());
        self.tasks.lock().spawn(
            &self.contact.shared.runtime,
            snapshot::send(report, busy, message, form, database),
        );
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        self.messages.stop();
        self.appends.stop();
        self.contact.counts.active.set(0);
    }
}

/// A member that has sent a request but is not known here yet, because this member has not applied
/// its addition. Messages to it are posted.
#[derive(Debug)]
pub(crate) struct Remote {
    pub(crate) contact: Arc<Contact>,
    pipeline: Pipeline,
    _tasks: Tasks,
}

impl Remote {
    pub(crate) fn start(shared: &Arc<Shared>, id: MemberId, urls: Vec<PeerUrl>) -> Remote {
        let contact = Contact::new(shared, id, urls);
        let mut tasks = Tasks::default();
        Remote {
            pipeline: Pipeline::start(&contact, &mut tasks),
            contact,
            _tasks: tasks,
        }
    }

    /// Queues a message, or drops it if the queue is full.
    pub(crate) fn send(&self, message: Message) {
        if message.msg_type == MessageType::Snap as i32 {
            self.contact
                .shared
                .handler
                .report_snapshot(self.contact.id, false);
        } else if !self.contact.is_paused() && !self.pipeline.send(message) {
            self.contact.counts.sent_failures.add(1);
        }
    }
}
