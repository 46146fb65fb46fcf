//! The mailboxes of a member's threads, and the way from them to the peers.

use crate::late_wake::LateWake;
use crate::mailbox::Mailbox;
use crate::router::RouterMailbox;
use crate::waiter::TaskWaiter;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tenet_base::{Revision, limits};
use tenet_member::repair::files::Part;
use tenet_member::{ApplyInput, Input, KeeperInput, LogInput};
use tenet_proto::raftpb::Message;
use tenet_store::Rev;
use tokio::runtime::Handle;
use tokio::sync::watch;

/// What the threads tell the transport to other members. Its methods must not block.
pub trait Outlet: Send + Sync {
    /// Sends messages, each to the member in its `to`.
    fn send(&self, messages: Vec<Message>);
    /// Sends a snapshot of the state that is applied when sending starts. The result is reported as
    /// [`Input::SnapshotSent`].
    fn send_snapshot(&self, message: Message);
    /// The members have changed: see the published view.
    fn members_changed(&self);
    /// This member was removed from its cluster and has to stop soon.
    fn removed(&self);

    /// Asks the peers for damaged values. The result is reported as [`ApplyInput::Fetched`].
    fn fetch(&self, wanted: Vec<Rev>);

    /// This member has to replace a part of its data, for this reason.
    fn replace(&self, part: Part, reason: String);
}

/// A message to an actor, or the request to stop.
pub(crate) enum Mail<T> {
    Message(T),
    Stop,
}

/// The mailboxes of a member, and what its threads share beside them.
pub struct Mailboxes {
    pub(crate) consensus: Arc<Mailbox<Input<TaskWaiter>>>,
    pub(crate) late_wake: Arc<LateWake<Input<TaskWaiter>>>,
    pub(crate) log: Mailbox<Mail<LogInput>>,
    pub(crate) applier: Mailbox<Mail<ApplyInput<TaskWaiter>>>,
    pub(crate) store: Mailbox<Mail<KeeperInput>>,
    pub(crate) router: Arc<RouterMailbox>,
    outlet: OnceLock<Arc<dyn Outlet>>,
    /// Bytes of peers' messages that wait for the consensus thread.
    peer_bytes: AtomicUsize,
    /// When the current leader became known.
    pub(crate) led_since: Mutex<Option<Instant>>,
    stopping: AtomicBool,
    /// The runtime in which the member was started.
    pub(crate) workers: Option<Handle>,
    /// The revision of the last automatic compaction that was due.
    pub(crate) due_compaction: watch::Sender<Revision>,
}

impl Mailboxes {
    pub(crate) fn new() -> Self {
        let consensus = Arc::new(Mailbox::new());
        Mailboxes {
            late_wake: LateWake::new(&consensus),
            consensus,
            log: Mailbox::new(),
            applier: Mailbox::new(),
            store: Mailbox::new(),
            router: RouterMailbox::new(),
            outlet: OnceLock::new(),
            peer_bytes: AtomicUsize::new(0),
            led_since: Mutex::new(None),
            stopping: AtomicBool::new(false),
            workers: Handle::try_current().ok(),
            due_compaction: watch::Sender::default(),
        }
    }

    /// Sends a request to the consensus thread. Requests from one socket read share one wake-up.
    pub fn request(&self, input: Input<TaskWaiter>) {
        self.consensus.push_quietly(input, || self.late_wake.plan());
    }

    /// Sets the outlet for messages to peers. Returns false if there is one already.
    pub fn connect(&self, outlet: Arc<dyn Outlet>) -> bool {
        self.outlet.set(outlet).is_ok()
    }

    /// Calls `with` with the outlet, if there is one.
    pub(crate) fn outlet<T>(&self, with: impl FnOnce(&dyn Outlet) -> T) -> Option<T> {
        self.outlet.get().map(|outlet| with(&**outlet))
    }

    /// Queues a message of a peer for the consensus thread.
    /// Returns false if the message was dropped because too many bytes are queued.
    pub fn receive(&self, message: Message) -> bool {
        let weight = weight(&message);
        if self.peer_bytes.fetch_add(weight, Ordering::Relaxed) > limits::PEER_WAITING_BYTES_MAX {
            self.peer_bytes.fetch_sub(weight, Ordering::Relaxed);
            return false;
        }
        self.request(Input::Peer(Box::new(message)));
        true
    }

    /// Releases the bytes of peers' messages that the consensus thread has received.
    pub(crate) fn received(&self, inputs: &[Input<TaskWaiter>]) {
        let peer = inputs.iter().filter_map(|input| match input {
            Input::Peer(message) => Some(weight(message)),
            _ => None,
        });
        let bytes: usize = peer.sum();
        if bytes > 0 {
            self.peer_bytes.fetch_sub(bytes, Ordering::Relaxed);
        }
    }

    /// How long the current leader has been known.
    pub fn led_for(&self) -> Option<Duration> {
        self.led_since.lock().map(|since| since.elapsed())
    }

    /// Sends a report of the transport, or a proposal without a waiter, to the consensus thread.
    pub fn tell(&self, input: Input<TaskWaiter>) {
        self.consensus.push(input);
    }

    /// Sends a request to the applier.
    pub fn tell_applier(&self, input: ApplyInput<TaskWaiter>) {
        self.applier.push(Mail::Message(input));
    }

    /// Receives the revisions at which automatic compactions are due.
    pub fn due_compactions(&self) -> watch::Receiver<Revision> {
        self.due_compaction.subscribe()
    }

    /// Whether the member was told to stop.
    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::SeqCst)
    }

    /// Ends all threads, consensus first.
    pub(crate) fn stop(&self) {
        self.stopping.store(true, Ordering::SeqCst);
        self.consensus.push(Input::Stop);
    }

    /// Stops the log writer and the applier. The applier stops the router, and the keeper after a last flush.
    pub(crate) fn stop_others(&self) {
        self.log.push(Mail::Stop);
        self.applier.push(Mail::Stop);
    }
}

/// Moves the messages of `mail` to `into`. Returns whether the thread has to stop.
pub(crate) fn unpack<T>(mail: &mut Vec<Mail<T>>, into: &mut Vec<T>) -> bool {
    let mut stop = false;
    for item in mail.drain(..) {
        match item {
            Mail::Message(message) => into.push(message),
            Mail::Stop => stop = true,
        }
    }
    stop
}

/// Approximate bytes of memory that a queued message takes.
fn weight(message: &Message) -> usize {
    let entries = message.entries.iter().map(|entry| entry.data.len() + 64);
    64 + message.context.len() + entries.sum::<usize>()
}
