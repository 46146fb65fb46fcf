//! Handles messages and requests from peers.

use super::transfer::InstallSnapshotError;
use super::{Peers, corruption, own_report, snapshots};
use crate::snapshot::SNAPSHOT_STEPS_WAITING_MAX;
use bytes::Bytes;
use std::sync::atomic::{AtomicU64, Ordering};
use tenet_api::{Backend as _, Token};
use tenet_base::{LeaseId, MemberId, Revision};
use tenet_member::corruption::HashKv;
use tenet_member::repair::{Reply, Request};
use tenet_member::{AuthInfo, Input, Witness};
use tenet_peer::{
    Database, Handler, LeaseError, PromoteError, QueueFull, ReceiveSnapshotError, ResponseFuture,
};
use tenet_proto::etcdserverpb::LeaseTimeToLiveResponse;
use tenet_proto::peer::Form;
use tenet_proto::raftpb::Message;
use tenet_proto::tenetpb::{Matched, SelfReport};
use tenet_proto::{ApiError, Versions};
use tenet_state::Member;
use tokio::sync::mpsc;

/// Numbers the files of received snapshots, since several can be received at the same time.
static SNAPSHOTS: AtomicU64 = AtomicU64::new(0);

impl Handler for Peers {
    fn receive(&self, message: Message) -> Result<(), QueueFull> {
        match self.node.threads.mailboxes.receive(message) {
            true => Ok(()),
            false => Err(QueueFull),
        }
    }

    fn receive_snapshot(
        &self,
        message: Message,
        database: Database,
    ) -> ResponseFuture<Result<(), ReceiveSnapshotError>> {
        let number = SNAPSHOTS.fetch_add(1, Ordering::Relaxed);
        let path = snapshots::path(&self.snapshot_dir, number);
        let node = self.node.clone();
        Box::pin(async move {
            let process =
                |error: InstallSnapshotError| ReceiveSnapshotError::Process(error.to_string());
            if database.form() == Form::Entries {
                let (to, pieces) = mpsc::channel(SNAPSHOT_STEPS_WAITING_MAX);
                let taken = node.receive_entries(message, &path, pieces);
                let (passed, taken) = tokio::join!(snapshots::pass_on(database, to), taken);
                // If the member stops receiving early, `taken` has the reason.
                passed.map_err(|error| ReceiveSnapshotError::Save(error.to_string()))?;
                return taken.map_err(process);
            }
            let file = snapshots::Incoming::new(path, node.pacer.clone());
            let saved = file.take(database).await;
            saved.map_err(|error| ReceiveSnapshotError::Save(error.to_string()))?;
            let taken = node.receive_snapshot(message, file.path()).await;
            taken.map_err(process)
        })
    }

    fn is_removed(&self, id: MemberId) -> bool {
        let view = self.node.views().load();
        view.cluster.removed.binary_search(&id).is_ok()
    }

    fn report_unreachable(&self, id: MemberId) {
        self.node.threads.mailboxes.tell(Input::Unreachable(id));
    }

    fn report_closed(&self, id: MemberId) {
        // A leader behind a firewall that rejects new connections still has its own to this member.
        if self.node.progress().leader() == Some(id) && self.transport().streams_to(id) == 0 {
            self.node.threads.mailboxes.tell(Input::Gone(id));
        }
    }

    fn repair(&self, request: Request, secret: String) -> ResponseFuture<Option<Reply>> {
        let (peers, runtime) = (self.node.peers.get().cloned(), self.runtime.clone());
        // A change of members goes on if its caller hangs up.
        Box::pin(async move {
            let peers = peers?;
            runtime
                .spawn(async move { peers.reply(request, &secret).await })
                .await
                .ok()
        })
    }

    fn report_snapshot(&self, to: MemberId, ok: bool) {
        self.node
            .threads
            .mailboxes
            .tell(Input::SnapshotSent { to, ok });
    }

    fn report_removed(&self, by: MemberId) {
        self.rejected_by(by);
    }

    fn members(&self) -> Bytes {
        list_of(&self.node.frontend.known_members())
    }

    fn versions(&self) -> Versions {
        self.node.versions()
    }

    fn self_report(&self) -> ResponseFuture<Option<SelfReport>> {
        let (node, mut report) = (self.node.clone(), own_report(&self.node));
        Box::pin(async move {
            let matched = node.matched().await.unwrap_or_default().into_iter();
            report
                .matched
                .extend(matched.map(|(member, index)| Matched {
                    member_id: member.get(),
                    index: index.get(),
                }));
            Some(report)
        })
    }

    fn promote(
        &self,
        id: MemberId,
        token: Option<String>,
    ) -> ResponseFuture<Result<Bytes, PromoteError>> {
        let node = self.node.clone();
        let who = token.map_or(AuthInfo::None, |token| {
            node.auth
                .user_of_token(&node, &Token::new(token.into()))
                .into_owned()
        });
        Box::pin(async move {
            let promoted = match node.check_root(&who) {
                Ok(()) => node.promote_here(id).await,
                Err(error) => Err(error),
            };
            match promoted {
                Ok(_) => Ok(list_of(&node.views().load().cluster.members)),
                Err(ApiError::MemberNotFound) => Err(PromoteError::NotFound),
                Err(ApiError::MemberNotLearner) => Err(PromoteError::NotLearner),
                Err(ApiError::LearnerNotReady) => Err(PromoteError::NotReady),
                Err(error) => Err(PromoteError::Other(error.text().to_owned())),
            }
        })
    }

    fn hash_kv(&self, revision: Revision) -> ResponseFuture<Result<HashKv, String>> {
        let node = self.node.clone();
        Box::pin(async move {
            let hashed = corruption::hash_at(&node, revision).await;
            hashed.map_err(|error| error.text().to_owned())
        })
    }

    fn keep_alive(&self, lease: LeaseId) -> ResponseFuture<Result<i64, LeaseError>> {
        let renewal = self.keep_alive_witnessed(vec![lease], None);
        Box::pin(async move {
            match renewal.await?[0] {
                0 => Err(LeaseError::NotFound),
                ttl_s => Ok(ttl_s),
            }
        })
    }

    fn keep_alive_witnessed(
        &self,
        leases: Vec<LeaseId>,
        witness: Option<Witness>,
    ) -> ResponseFuture<Result<Vec<i64>, LeaseError>> {
        let node = self.node.clone();
        Box::pin(async move {
            if !node.is_leader() {
                return Err(LeaseError::NotPrimary);
            }
            node.renew_here(&leases, witness).await.map_err(refusal)
        })
    }

    fn time_to_live(
        &self,
        lease: LeaseId,
        keys: bool,
    ) -> ResponseFuture<Result<LeaseTimeToLiveResponse, LeaseError>> {
        let node = self.node.clone();
        Box::pin(async move {
            if !node.is_leader() {
                return Err(LeaseError::NotPrimary);
            }
            node.time_to_live_here(lease, keys).await.map_err(refusal)
        })
    }

    fn downgrade_enabled(&self) -> ResponseFuture<Result<bool, String>> {
        let node = self.node.clone();
        Box::pin(async move {
            // The linearizable read ensures that earlier changes are applied here.
            node.read_barrier()
                .await
                .map_err(|error| error.text().to_owned())?;
            Ok(node.views().load().cluster.downgrade.enabled)
        })
    }
}

fn refusal(error: ApiError) -> LeaseError {
    match error {
        ApiError::LeaseNotFound => LeaseError::NotFound,
        ApiError::Timeout => LeaseError::Timeout,
        ApiError::LeaderChanged | ApiError::NotLeader => LeaseError::NotPrimary,
        other => LeaseError::Other(other.text().to_owned()),
    }
}

/// Encodes the members as JSON, as etcd does for peers.
fn list_of(members: &[Member]) -> Bytes {
    let mut out = vec![b'['];
    for (at, member) in members.iter().enumerate() {
        if at > 0 {
            out.push(b',');
        }
        out.extend(member.to_json());
    }
    out.extend(b"]\n");
    out.into()
}
