//! Who leads, and transfers of leadership.

use crate::node::Node;
use tenet_base::MemberId;
use tenet_member::Input;
use tenet_proto::ApiError;
use tenet_proto::raftpb::{Message, MessageType};

impl Node {
    /// Whether this member is the leader.
    pub(crate) fn is_leader(&self) -> bool {
        self.progress().leader() == Some(self.identity().member)
    }

    /// Transfers leadership to `to`, or to the best candidate, and waits until it leads.
    ///
    /// # Errors
    /// As etcd's MoveLeader.
    pub(crate) async fn transfer_leadership(&self, to: Option<MemberId>) -> Result<(), ApiError> {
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
    pub(crate) async fn request_leadership(&self, to: MemberId) -> Result<(), ApiError> {
        match self.transfer_leadership(Some(to)).await {
            Err(ApiError::NotLeader) if self.progress().leader().is_none() => {
                return Err(ApiError::NoLeader);
            }
            Err(ApiError::NotLeader) => {}
            done => return done,
        }
        let moved = async {
            // The message may be lost, and the leader ignores it while that transfer is under way.
            while self.progress().leader() != Some(to) {
                self.threads.mailboxes.receive(Message {
                    msg_type: MessageType::TransferLeader.into(),
                    from: to.get(),
                    to: self.identity().member.get(),
                    term: self.progress().term().get(),
                    ..Message::default()
                });
                tokio::time::sleep(self.election_timeout / 10).await;
            }
        };
        let moved = tokio::time::timeout(self.request_timeout(), moved).await;
        moved.map_err(|_| ApiError::LeaderTransferTimeout)
    }
}
