//! The registry of peers, which routes outgoing messages to them.

use crate::handler::Handler;
use crate::link::{Kind, Link};
use crate::metrics::Metrics;
use crate::options::Options;
use crate::peer::{Peer, Remote};
use crate::serve::PeerServer;
use crate::shared::Shared;
use crate::snapshot::DatabaseStream;
use crate::url::PeerUrl;
use parking_lot::{Mutex, RwLock};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;
use tenet_base::MemberId;
use tenet_base::limits::PEER_REMOTES_MAX;
use tenet_proto::peer::Form;
use tenet_proto::raftpb::Message;
use tenet_tls::ServerTls;
use tokio::runtime::Handle;
use tokio::sync::watch;

/// The transport to all peers. Clones share their state.
#[derive(Clone, Debug)]
pub struct Transport(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    shared: Arc<Shared>,
    members: RwLock<Members>,
    /// QueueFull when the transport stops, which ends all served connections.
    running: Mutex<Option<watch::Sender<()>>>,
    stopping: watch::Receiver<()>,
}

#[derive(Debug, Default)]
struct Members {
    peers: BTreeMap<MemberId, Arc<Peer>>,
    remotes: BTreeMap<MemberId, Arc<Remote>>,
    stopped: bool,
}

impl Transport {
    /// Creates a transport without peers. Its tasks run on `runtime`.
    #[must_use]
    pub fn new(options: Options, handler: Arc<dyn Handler>, runtime: Handle) -> Transport {
        let (running, stopping) = watch::channel(());
        Transport(Arc::new(Inner {
            shared: Shared::new(options, handler, runtime),
            members: RwLock::default(),
            running: Mutex::new(Some(running)),
            stopping,
        }))
    }

    /// Creates the server for connections of peers.
    #[must_use]
    pub fn server(&self, tls: Option<ServerTls>) -> PeerServer {
        PeerServer::new(self.clone(), tls)
    }

    /// Sends messages, each to the member in its `to`. Never blocks: messages that cannot be queued
    /// are dropped, and reported to Raft. Messages to id zero are ignored.
    pub fn send(&self, messages: impl IntoIterator<Item = Message>) {
        let members = self.0.members.read();
        for message in messages {
            let to = MemberId(message.to);
            if let Some(peer) = members.peers.get(&to) {
                peer.send(message);
            } else if let Some(remote) = members.remotes.get(&to) {
                remote.send(message);
            } else if !to.is_zero() {
                tracing::debug!(
                    "type" = message.msg_type,
                    "unknown-target-peer-id" = %to,
                    "ignored message send request; unknown remote peer target"
                );
            }
        }
    }

    /// The preferred form of snapshots for a peer.
    #[must_use]
    pub fn snapshot_form(&self, id: MemberId) -> Form {
        let peer = self.peer(id);
        peer.map_or(Form::File, |peer| peer.contact.snapshot_form())
    }

    /// Sends a snapshot in the given form to a peer. The result is reported with
    /// [`Handler::report_snapshot`].
    pub fn send_snapshot(&self, message: Message, form: Form, database: DatabaseStream) {
        let to = MemberId(message.to);
        match self.peer(to) {
            Some(peer) => peer.send_snapshot(message, form, database),
            None => self.0.shared.handler.report_snapshot(to, false),
        }
    }

    /// Adds a peer and starts to connect to it, unless it is known.
    ///
    /// # Panics
    /// If it has no URLs.
    pub fn add_peer(&self, id: MemberId, urls: &[PeerUrl]) {
        let mut members = self.0.members.write();
        if members.stopped || members.peers.contains_key(&id) {
            return;
        }
        let peer = Peer::start(&self.0.shared, id, urls.to_vec());
        members.peers.insert(id, Arc::new(peer));
        drop(members);
        self.log("added remote peer", id, urls);
    }

    /// Remembers the URLs of a member whose addition this member has not applied yet. At most
    /// [`PEER_REMOTES_MAX`] are remembered.
    pub fn add_remote(&self, id: MemberId, urls: &[PeerUrl]) {
        let mut members = self.0.members.write();
        let known = members.peers.contains_key(&id) || members.remotes.contains_key(&id);
        if members.stopped || known || urls.is_empty() || id == self.0.shared.options.local {
            return;
        }
        if members.remotes.len() >= PEER_REMOTES_MAX {
            tracing::warn!(
                "remote-peer-id" = %id,
                "ignored peer URLs of an unknown member: the limit of {PEER_REMOTES_MAX} is reached"
            );
            return;
        }
        let remote = Remote::start(&self.0.shared, id, urls.to_vec());
        members.remotes.insert(id, Arc::new(remote));
        drop(members);
        self.log("added new remote peer", id, urls);
    }

    /// The members that it knows only as remotes, each with one of its URLs.
    #[must_use]
    pub fn remotes(&self) -> Vec<(MemberId, PeerUrl)> {
        let members = self.0.members.read();
        let remotes = members.remotes.iter();
        remotes
            .map(|(id, remote)| (*id, remote.contact.picker.pick()))
            .collect()
    }

    /// Removes a peer and closes its streams.
    pub fn remove_peer(&self, id: MemberId) {
        let removed = self.0.members.write().peers.remove(&id);
        let (local, known) = (self.0.shared.options.local, removed.is_some());
        drop(removed);
        if known {
            tracing::info!("local-member-id" = %local, "removed-remote-peer-id" = %id, "removed remote peer");
        } else {
            tracing::warn!(
                "local-member-id" = %local,
                "removed-remote-peer-id" = %id,
                "skipped removing already removed peer"
            );
        }
    }

    /// Changes the URLs of a peer.
    ///
    /// # Panics
    /// If there are none.
    pub fn update_peer(&self, id: MemberId, urls: &[PeerUrl]) {
        if let Some(peer) = self.peer(id) {
            peer.contact.picker.update(urls.to_vec());
            self.log("updated remote peer", id, urls);
        }
    }

    /// Since when a peer has been active; `None` if it is not.
    #[must_use]
    pub fn active_since(&self, id: MemberId) -> Option<Instant> {
        self.peer(id)?.contact.status.since()
    }

    /// The number of active peers.
    #[must_use]
    pub fn active_count(&self) -> usize {
        let members = self.0.members.read();
        let peers = members.peers.values();
        peers
            .filter(|peer| peer.contact.status.since().is_some())
            .count()
    }

    /// How many of the two outgoing streams to a peer are open. Without any, messages are posted.
    #[must_use]
    pub fn streams_to(&self, id: MemberId) -> usize {
        let open = |peer: &Arc<Peer>| {
            let kinds = [Kind::Message, Kind::Append];
            kinds
                .into_iter()
                .filter(|kind| peer.link(*kind).is_open())
                .count()
        };
        self.peer(id).as_ref().map_or(0, open)
    }

    /// Drops all messages from and to a member. For tests.
    pub fn pause(&self, id: MemberId) {
        self.set_paused(id, true);
    }

    /// Ends [`Transport::pause`].
    pub fn resume(&self, id: MemberId) {
        self.set_paused(id, false);
    }

    /// The metrics of all peers.
    #[must_use]
    pub fn metrics(&self) -> Arc<Metrics> {
        self.0.shared.metrics.clone()
    }

    /// Closes all streams and connections.
    pub fn stop(&self) {
        let members = {
            let mut members = self.0.members.write();
            members.stopped = true;
            (
                std::mem::take(&mut members.peers),
                std::mem::take(&mut members.remotes),
            )
        };
        drop(members);
        *self.0.running.lock() = None;
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.0.shared
    }

    /// Whether a member is a peer, or its URLs are remembered.
    pub(crate) fn knows(&self, id: MemberId) -> bool {
        let members = self.0.members.read();
        members.peers.contains_key(&id) || members.remotes.contains_key(&id)
    }

    /// Closes when the transport stops.
    pub(crate) fn stopping(&self) -> watch::Receiver<()> {
        self.0.stopping.clone()
    }

    /// The outgoing stream of a kind to a peer.
    pub(crate) fn link(&self, id: MemberId, kind: Kind) -> Option<Arc<Link>> {
        Some(self.peer(id)?.link(kind).clone())
    }

    pub(crate) fn peer(&self, id: MemberId) -> Option<Arc<Peer>> {
        self.0.members.read().peers.get(&id).cloned()
    }

    fn set_paused(&self, id: MemberId, paused: bool) {
        let members = self.0.members.read();
        if let Some(peer) = members.peers.get(&id) {
            peer.contact.set_paused(paused);
        }
        if let Some(remote) = members.remotes.get(&id) {
            remote.contact.set_paused(paused);
        }
    }

    fn log(&self, what: &str, id: MemberId, urls: &[PeerUrl]) {
        let urls: Vec<String> = urls.iter().map(ToString::to_string).collect();
        tracing::info!(
            "local-member-id" = %self.0.shared.options.local,
            "remote-peer-id" = %id,
            "remote-peer-urls" = ?urls,
            "{what}"
        );
    }
}
