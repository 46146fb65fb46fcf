//! The part of the node API that deals with other members: messages, snapshots, leadership, and
//! changes of members.
//!
//! Messages to peers leave through an [`PeerTransport`], which is set after the start. Until then they are
//! dropped, which Raft handles like a lost message. Messages from peers are queued for the
//! consensus thread up to a limit of bytes; beyond it they are dropped, too.

use crate::forward::OnNewLeader;
use crate::node::Node;
use crate::snapshot::paced;
use bytes::Bytes;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tenet_base::{Index, LeaseId, MemberId, limits};
use tenet_bolt::{Source, SourceError};
use tenet_disk::{LateWrites, ScratchFile};
use tenet_member::{
    ApplyInput, Change, ClusterHealth, EntryStream, Input, Outcome, SnapshotError, SnapshotFile,
    TakeInError, members_of,
};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    LeaseTimeToLiveResponse, Member as PbMember, MemberAddRequest, MemberAddResponse,
    MemberPromoteRequest, MemberPromoteResponse, MemberRemoveRequest, MemberRemoveResponse,
    MemberUpdateRequest, MemberUpdateResponse, ResponseHeader,
};
use tenet_proto::peer::Form;
use tenet_proto::raftpb::{
    ConfChange, ConfChangeType, Message, MessageType, Snapshot, SnapshotMetadata,
};
use tenet_runtime::{Outlet, background};
use tenet_state::{Member, State, Version, added_member_id, promotion_json};
use tokio::sync::{mpsc, oneshot};

/// The future of a response.
pub type ResponseFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The last index in the log of each member that matches the log of the leader.
pub type Matched = Vec<(MemberId, Index)>;

/// Why a forwarded request has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ForwardError {
    /// The leader has rejected it; a retry would not help.
    Refused(ApiError),
    /// The member does not lead or cannot be reached; a retry may succeed.
    Unavailable(String),
}

/// The transport to other members. Its methods must not block.
pub trait PeerTransport: Outlet {
    /// How long a member has been connected; `None` if it is not.
    fn connected_for(&self, id: MemberId) -> Option<Duration>;
    /// Forwards the renewal of a lease to the leader. Returns the TTL in seconds.
    fn renew(&self, leader: MemberId, lease: LeaseId) -> ResponseFuture<Result<i64, ForwardError>>;
    /// Forwards renewals to the leader in one request. Returns the TTLs in the same order, zero for
    /// leases that do not exist.
    fn renew_all(
        &self,
        leader: MemberId,
        leases: Vec<LeaseId>,
    ) -> ResponseFuture<Result<Vec<i64>, ForwardError>> {
        let renewals = leases.into_iter().map(|id| self.renew(leader, id));
        let renewals: Vec<_> = renewals.collect();
        Box::pin(async move {
            let mut ttls = Vec::with_capacity(renewals.len());
            for renewal in renewals {
                ttls.push(ttl_or_zero(renewal.await)?);
            }
            Ok(ttls)
        })
    }
    /// Asks the leader for the remaining TTL of a lease.
    fn time_to_live(
        &self,
        leader: MemberId,
        lease: LeaseId,
        keys: bool,
    ) -> ResponseFuture<Result<LeaseTimeToLiveResponse, ForwardError>>;
    /// Asks the leader how far the logs of the members match its own. Empty if it does not tell, as etcd.
    fn matched(&self, leader: MemberId) -> ResponseFuture<Result<Matched, ForwardError>>;
    /// Forwards the promotion of a learner to the leader, with the token of the client.
    fn promote(
        &self,
        leader: MemberId,
        learner: MemberId,
        token: Option<String>,
    ) -> ResponseFuture<Result<Vec<PbMember>, ForwardError>>;
}

/// Replaces the error "lease not found" by a TTL of zero.
///
/// # Errors
/// Any other error is returned as it is.
pub fn ttl_or_zero(renewed: Result<i64, ForwardError>) -> Result<i64, ForwardError> {
    match renewed {
        Err(ForwardError::Refused(ApiError::LeaseNotFound)) => Ok(0),
        renewed => renewed,
    }
}

/// Why a received snapshot was not installed.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum InstallSnapshotError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    File(#[from] TakeInError),
    #[error("the member is stopping")]
    Stopped,
}

/// The state of a received snapshot.
type Made = Result<Box<State>, TakeInError>;

/// Returns a state once all its values are on the disk. A failed write comes first, since it may be why
/// the state could not be made.
fn when_written(made: Made, writes: &LateWrites) -> Result<Box<State>, InstallSnapshotError> {
    writes.wait().map_err(io::Error::other)?;
    Ok(made?)
}

/// A snapshot of this member's state, to be sent to a peer.
#[derive(Debug)]
pub struct OutgoingSnapshot {
    /// Its index, term and configuration, and the members for those that run etcd 3.6.
    pub snapshot: Snapshot,
    /// The content in pieces, or why the rest could not be generated.
    pub pieces: mpsc::Receiver<Result<Bytes, String>>,
}

/// A received snapshot file.
struct SnapshotOnDisk {
    file: File,
    len_bytes: u64,
}

impl Source for SnapshotOnDisk {
    fn len_bytes(&self) -> u64 {
        self.len_bytes
    }

    fn read_at(&self, offset: u64, len: usize) -> Result<Bytes, SourceError> {
        let mut bytes = vec![0; len];
        self.file
            .read_exact_at(&mut bytes, offset)
            .map_err(|error| SourceError(error.to_string()))?;
        Ok(bytes.into())
    }
}

/// Sends all pieces, or stops when the receiver is gone. Tells `begun` when the first is sent.
fn send_all(
    pieces: impl Iterator<Item = Result<Bytes, SnapshotError>>,
    to: &mpsc::Sender<Result<Bytes, String>>,
    begun: oneshot::Sender<()>,
) {
    let mut begun = Some(begun);
    for piece in pieces {
        let piece = piece.map_err(|error| error.to_string());
        if to.blocking_send(piece).is_err() {
            return;
        }
        if let Some(begun) = begun.take() {
            let _ = begun.send(());
        }
    }
}

impl Node {
    /// Sets the transport to other members.
    ///
    /// # Panics
    /// If it is set already.
    pub fn connect(&self, outlet: Arc<dyn PeerTransport>) {
        let is_first = self.mailboxes().connect(Arc::clone(&outlet) as _)
            && self.transport().set(Arc::clone(&outlet)).is_ok();
        assert!(is_first, "the outlet is set twice");
        outlet.members_changed();
    }

    /// Queues a message of a peer. Returns false if it was dropped because the queue is full.
    pub fn receive(&self, message: Message) -> bool {
        self.mailboxes().receive(message)
    }

    /// Reports that messages to a peer were lost.
    pub fn unreachable(&self, id: MemberId) {
        self.mailboxes().tell(Input::Unreachable(id));
    }

    /// Reports whether a snapshot has reached a peer.
    pub fn snapshot_sent(&self, to: MemberId, ok: bool) {
        self.mailboxes().tell(Input::SnapshotSent { to, ok });
    }

    /// Skips `ticks` of the wait for the first election, since other members are connected.
    pub fn advance_first_election(&self, ticks: u32) {
        self.mailboxes().tell(Input::Advance(ticks));
    }

    /// Lets a newcomer vote and acknowledge entries, once it is sure that it has never done so
    /// before (see [`tenet_member::newcomer`]).
    pub fn take_part(&self) {
        self.mailboxes().tell(Input::TakePart);
    }

    /// Installs a snapshot that was received as a file.
    ///
    /// # Errors
    /// If the file is rejected; then the state is unchanged.
    pub async fn receive_snapshot(
        &self,
        message: Message,
        path: &Path,
    ) -> Result<(), InstallSnapshotError> {
        let file = File::open(path)?;
        let len_bytes = file.metadata()?.len();
        let source = SnapshotOnDisk { file, len_bytes };
        let receiver = self.receiver().clone();
        self.install(message, path, move |snapshot, scratch| {
            receiver.state(source, snapshot, scratch)
        })
        .await
    }

    /// Installs a snapshot that arrives as a stream of entries. A scratch file is made beside `path`.
    ///
    /// # Errors
    /// If an entry is rejected or the stream ends too early; then the state is unchanged.
    pub async fn receive_entries(
        &self,
        message: Message,
        path: &Path,
        mut pieces: mpsc::Receiver<Bytes>,
    ) -> Result<(), InstallSnapshotError> {
        let receiver = self.receiver().clone();
        self.install(message, path, move |snapshot, scratch| {
            let mut import = receiver.incoming(scratch);
            while let Some(piece) = pieces.blocking_recv() {
                import.push(&piece)?;
            }
            import.finish(snapshot)
        })
        .await
    }

    /// Builds the state in the background and hands it to the consensus actor. Its values go into drafts of
    /// the store, or else into a file beside `path`. Unlike sending, building is not paced, since this
    /// member is behind until it is done.
    async fn install(
        &self,
        message: Message,
        path: &Path,
        make: impl FnOnce(&Snapshot, Box<ScratchFile>) -> Made + Send + 'static,
    ) -> Result<(), InstallSnapshotError> {
        let snapshot = message.snapshot.as_deref().cloned().unwrap_or_default();
        let writes = LateWrites::default();
        let scratch = ScratchFile::create(&path.with_extension("scratch"))?;
        let cached_bytes_max = tenet_disk::cached_bytes_max(self.preload_bytes());
        let scratch = scratch.of_member(self.roots().clone(), cached_bytes_max, &writes);
        let (sender, made) = oneshot::channel();
        background::spawn("snapshot", move || {
            let made = make(&snapshot, Box::new(scratch));
            drop(sender.send(when_written(made, &writes)));
        })
        .map_err(|_| InstallSnapshotError::Stopped)?;
        let state = made.await.map_err(|_| InstallSnapshotError::Stopped)??;
        let message = Box::new(message);
        self.mailboxes().tell(Input::Snapshot { message, state });
        Ok(())
    }

    /// Starts a snapshot of what this member has applied, for a peer that takes the given form.
    ///
    /// Returns once the first piece is there. That takes a pass over the index, for which a peer that
    /// has been told of the snapshot would not wait.
    ///
    /// # Errors
    /// If the member stops.
    pub async fn outgoing_snapshot(&self, form: Form) -> Result<OutgoingSnapshot, ApiError> {
        let export = match self.ask_applier(ApplyInput::Export).await? {
            Outcome::Export(export) => export,
            other => unreachable!("unexpected outcome of an export: {other:?}"),
        };
        let snapshot = Snapshot {
            data: match form {
                Form::Entries => Bytes::new(),
                Form::File => members_of(&export),
            },
            metadata: Some(SnapshotMetadata {
                conf_state: Some(export.conf_state.clone()),
                index: export.applied.0.get(),
                term: export.applied.1.get(),
            }),
        };
        let (sender, pieces) = mpsc::channel(limits::SNAPSHOT_STEPS_WAITING_MAX);
        let pacer = self.pacer().clone();
        let (begun, has_begun) = oneshot::channel();
        background::spawn("snapshot", move || match form {
            Form::Entries => {
                let entries = EntryStream::new(*export);
                send_all(paced(entries, &pacer), &sender, begun);
            }
            Form::File => match SnapshotFile::plan(*export) {
                Ok(file) => send_all(paced(file, &pacer), &sender, begun),
                Err(error) => send_all(std::iter::once(Err(error)), &sender, begun),
            },
        })?;
        has_begun.await.map_err(|_| ApiError::Stopped)?;
        Ok(OutgoingSnapshot { snapshot, pieces })
    }

    /// Transfers leadership to `to`, or to the best candidate, and waits until it leads.
    ///
    /// # Errors
    /// As etcd's MoveLeader.
    pub async fn transfer_leadership(&self, to: Option<MemberId>) -> Result<(), ApiError> {
        if let Some(to) = to {
            let view = self.views().load();
            let known = view.cluster.members.iter().find(|member| member.id == to);
            if known.is_none_or(|member| member.is_learner) {
                return Err(ApiError::BadLeaderTransferee);
            }
        }
        self.ask(|waiter| Input::TransferLeader { to, waiter })
            .await
            .map(drop)
    }

    /// Like [`Node::transfer_leadership`], but a follower forwards the request to the leader, as
    /// Raft's own message, which etcd understands too.
    ///
    /// # Errors
    /// As etcd's MoveLeader, and `NoLeader`.
    pub async fn move_leader(&self, to: MemberId) -> Result<(), ApiError> {
        match self.transfer_leadership(Some(to)).await {
            Err(ApiError::NotLeader) if self.leader().is_none() => return Err(ApiError::NoLeader),
            Err(ApiError::NotLeader) => {}
            done => return done,
        }
        let moved = async {
            // The message may be lost, and the leader ignores it while that transfer is under way.
            while self.leader() != Some(to) {
                self.receive(Message {
                    msg_type: MessageType::TransferLeader.into(),
                    from: to.get(),
                    to: self.identity().member.get(),
                    term: self.progress().term().get(),
                    ..Message::default()
                });
                tokio::time::sleep(self.election_timeout() / 10).await;
            }
        };
        let moved = tokio::time::timeout(self.request_timeout(), moved).await;
        moved.map_err(|_| ApiError::LeaderTransferTimeout)
    }

    /// Adds a member.
    ///
    /// # Errors
    /// As etcd's MemberAdd.
    pub async fn member_add(
        &self,
        request: MemberAddRequest,
        unix_s: u64,
    ) -> Result<MemberAddResponse, ApiError> {
        self.check_strictly(|health| health.check_add(request.is_learner))?;
        let mut peer_urls = request.peer_urls;
        peer_urls.sort();
        let member = Member {
            id: added_member_id(&peer_urls, unix_s),
            peer_urls,
            is_learner: request.is_learner,
            ..Member::default()
        };
        let kind = match request.is_learner {
            true => ConfChangeType::AddLearnerNode,
            false => ConfChangeType::AddNode,
        };
        let context = member.to_json().into();
        let members = self.change(kind, member.id, context).await?;
        Ok(MemberAddResponse {
            header: Some(self.cluster_header()),
            member: Some((&member).into()),
            members,
        })
    }

    /// Removes a member.
    ///
    /// # Errors
    /// As etcd's MemberRemove.
    pub async fn member_remove(
        &self,
        request: MemberRemoveRequest,
    ) -> Result<MemberRemoveResponse, ApiError> {
        let id = MemberId(request.id);
        self.check_strictly(|health| health.check_remove(id))?;
        let members = self
            .change(ConfChangeType::RemoveNode, id, Bytes::new())
            .await?;
        Ok(MemberRemoveResponse {
            header: Some(self.cluster_header()),
            members,
        })
    }

    /// Changes the peer URLs of a member.
    ///
    /// # Errors
    /// As etcd's MemberUpdate.
    pub async fn member_update(
        &self,
        request: MemberUpdateRequest,
    ) -> Result<MemberUpdateResponse, ApiError> {
        let member = Member {
            id: MemberId(request.id),
            // Not sorted, unlike those of an added member: etcd does the same.
            peer_urls: request.peer_urls,
            ..Member::default()
        };
        let context = member.to_json().into();
        let members = self
            .change(ConfChangeType::UpdateNode, member.id, context)
            .await?;
        Ok(MemberUpdateResponse {
            header: Some(self.cluster_header()),
            members,
        })
    }

    /// Makes a learner a voter, for a client whose rights were checked.
    ///
    /// A follower asks the leader how far the learner is, and proposes the change like any other. So
    /// it does not matter how the client has proved who it is. A leader that runs etcd does not
    /// tell; it gets the request, with a `token` that it accepts.
    ///
    /// # Errors
    /// As etcd's MemberPromote.
    pub async fn member_promote(
        &self,
        request: MemberPromoteRequest,
        token: impl Future<Output = Result<Option<String>, ApiError>>,
    ) -> Result<MemberPromoteResponse, ApiError> {
        let id = MemberId(request.id);
        let ask = |leader| self.through_outlet(|outlet| outlet.matched(leader));
        let members = match self.forward(OnNewLeader::Repeat, ask).await? {
            None => self.promote_here(id).await?,
            Some(matched) if matched.is_empty() => self.forward_promotion(id, token.await?).await?,
            Some(matched) => {
                // The learner may have been added through another member a moment ago.
                self.read_barrier().await?;
                self.promote(id, &matched).await?
            }
        };
        Ok(MemberPromoteResponse {
            header: Some(self.cluster_header()),
            members,
        })
    }

    async fn forward_promotion(
        &self,
        id: MemberId,
        token: Option<String>,
    ) -> Result<Vec<PbMember>, ApiError> {
        let promote = |leader| self.through_outlet(|o| o.promote(leader, id, token.clone()));
        match self.forward(OnNewLeader::Wait, promote).await? {
            Some(members) => Ok(members),
            None => self.promote_here(id).await,
        }
    }

    /// Makes a learner a voter, if this member leads.
    ///
    /// # Errors
    /// As etcd's MemberPromote, or that another member leads.
    pub async fn promote_here(&self, id: MemberId) -> Result<Vec<PbMember>, ApiError> {
        self.promote(id, &self.matched().await?).await
    }

    /// How far the logs of the members match that of this one.
    ///
    /// # Errors
    /// If it does not lead.
    pub async fn matched(&self) -> Result<Matched, ApiError> {
        match self.ask(Input::Matched).await? {
            Outcome::Matched(matched) => Ok(matched),
            other => unreachable!("unexpected outcome of a question for progress: {other:?}"),
        }
    }

    async fn promote(&self, id: MemberId, matched: &Matched) -> Result<Vec<PbMember>, ApiError> {
        let indexes = || matched.iter().map(|(member, index)| (*member, index.get()));
        let learner = indexes()
            .find(|(member, _)| *member == id)
            .map_or(0, |one| one.1);
        let leader = indexes().map(|one| one.1).max().unwrap_or(0);
        let promoted = async {
            self.with_health(|health| health.check_promote(id, learner, leader))?;
            self.change(ConfChangeType::AddNode, id, promotion_json(id).into())
                .await
        };
        let promoted = promoted.await;
        match &promoted {
            Ok(_) => self.metrics().promotions.add(1),
            Err(error) => {
                let mut failed = self.metrics().failed_promotions.lock();
                *failed.entry(error.text()).or_default() += 1;
            }
        }
        promoted
    }

    async fn change(
        &self,
        kind: ConfChangeType,
        id: MemberId,
        context: Bytes,
    ) -> Result<Vec<PbMember>, ApiError> {
        let change = ConfChange {
            id: self.next_id(),
            change_type: kind.into(),
            node_id: id.get(),
            context,
        };
        let outcome = self.ask(|waiter| Input::ProposeChange(Box::new(Change { change, waiter })));
        match outcome.await.map_err(|error| self.with_cause(error))? {
            Outcome::Members(members) => Ok(members),
            other => unreachable!("unexpected outcome of a change of members: {other:?}"),
        }
    }

    /// Proposes a cluster version. The result is not awaited.
    pub fn propose_cluster_version(&self, version: Version) {
        let proposal = tenet_member::propose_version(self.frontend(), version);
        self.mailboxes().tell(proposal);
    }

    fn check_strictly(
        &self,
        check: impl Fn(&ClusterHealth<'_>) -> Result<(), ApiError>,
    ) -> Result<(), ApiError> {
        match self.strict_reconfiguration() {
            true => self.with_health(check),
            false => Ok(()),
        }
    }

    fn with_health<T>(&self, ask: impl Fn(&ClusterHealth<'_>) -> T) -> T {
        let view = self.views().load();
        let connected_ms = |id| self.connected_for(id).map(|time| time.as_millis() as u64);
        ask(&ClusterHealth {
            local: self.identity().member,
            members: &view.cluster.members,
            connected_ms: &connected_ms,
            healthy_ms: limits::MEMBER_HEALTHY_MS,
        })
    }

    /// The header of responses about members, which has no revision, as in etcd.
    pub(crate) fn cluster_header(&self) -> ResponseHeader {
        ResponseHeader {
            revision: 0,
            ..self.header()
        }
    }

    fn through_outlet<T>(
        &self,
        ask: impl FnOnce(&dyn PeerTransport) -> ResponseFuture<Result<T, ForwardError>>,
    ) -> ResponseFuture<Result<T, ForwardError>>
    where
        T: Send + 'static,
    {
        let unconnected = || -> ResponseFuture<Result<T, ForwardError>> {
            Box::pin(async {
                Err(ForwardError::Unavailable(
                    "no peer is connected yet".to_owned(),
                ))
            })
        };
        self.transport()
            .get()
            .map_or_else(unconnected, |outlet| ask(&**outlet))
    }

    pub(crate) fn forward_renewals(
        &self,
        leader: MemberId,
        leases: Vec<LeaseId>,
    ) -> ResponseFuture<Result<Vec<i64>, ForwardError>> {
        self.through_outlet(|outlet| outlet.renew_all(leader, leases))
    }

    pub(crate) fn forward_time_to_live(
        &self,
        leader: MemberId,
        id: LeaseId,
        keys: bool,
    ) -> ResponseFuture<Result<LeaseTimeToLiveResponse, ForwardError>> {
        self.through_outlet(|outlet| outlet.time_to_live(leader, id, keys))
    }
}
