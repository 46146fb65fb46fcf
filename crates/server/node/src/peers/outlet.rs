//! Sends messages, snapshots and forwarded requests of the member to peers.

use super::renewals::Renewed;
use super::{Peers, snapshots, urls_of};
use crate::members::Matched;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use tenet_base::{Index, LeaseId, MemberId};
use tenet_member::repair::files::Part;
use tenet_member::{ForwardError, Input, Witness};
use tenet_peer::{CallError, Client, LeaseError, PeerUrl, PromoteError, ResponseFuture};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{LeaseTimeToLiveResponse, Member};
use tenet_proto::peer::Form;
use tenet_proto::raftpb::Message;
use tenet_store::Rev;

/// Requests with the renewals of a single stream that a follower has under way to Tenet, each on a connection.
const PEER_RENEWAL_CALLS_MAX: usize = 64;
/// Requests with the renewals of many streams that a follower has under way.
const PEER_SHARED_RENEWAL_CALLS_MAX: usize = 32;
/// Queries of a lease's time to live that a follower has under way, also to etcd.
const PEER_QUERY_CALLS_MAX: usize = 32;
// Six followers leave a quarter of the leader's connections to Raft and other requests.
const _: () = assert!(
    6 * (PEER_RENEWAL_CALLS_MAX + PEER_SHARED_RENEWAL_CALLS_MAX + PEER_QUERY_CALLS_MAX)
        <= tenet_base::limits::PEER_CONNECTIONS_MAX / 4 * 3
);
/// Renewals that one member requests from another in parallel if that member accepts only one in a
/// request, as etcd does.
const LEASE_RENEWALS_APART_MAX: usize = 16;

/// The clients for what callers make this member forward, which could otherwise use up the connections of the
/// leader. Each kind has its own limit, so that it cannot delay the others.
pub(super) struct LeaseClients {
    shared: Client,
    alone: Client,
    queries: Client,
}

impl LeaseClients {
    pub(super) fn of(client: &Client) -> LeaseClients {
        LeaseClients {
            shared: client.limited_to(PEER_SHARED_RENEWAL_CALLS_MAX),
            alone: client.limited_to(PEER_RENEWAL_CALLS_MAX),
            queries: client.limited_to(PEER_QUERY_CALLS_MAX),
        }
    }
}

impl tenet_runtime::Outlet for Peers {
    fn send(&self, messages: Vec<Message>) {
        self.transport().send(messages);
    }

    fn send_snapshot(&self, mut message: Message) {
        let (node, transport) = (self.node.clone(), self.transport().clone());
        self.runtime.spawn(async move {
            let to = MemberId(message.to);
            let form = transport.snapshot_form(to);
            tracing::info!("remote-peer-id" = %to, "preparing database snapshot");
            match node.outgoing_snapshot(form).await {
                Ok(snapshot) => {
                    message.snapshot = Some(Box::new(snapshot.snapshot));
                    let pieces = snapshots::Pieces(snapshot.pieces);
                    transport.send_snapshot(message, form, Box::pin(pieces));
                }
                Err(_) => node
                    .threads
                    .mailboxes
                    .tell(Input::SnapshotSent { to, ok: false }),
            }
        });
    }

    fn members_changed(&self) {
        self.follow_members();
        self.members_changed.notify_one();
    }

    fn removed(&self) {
        self.removed.send_replace(true);
    }

    fn fetch(&self, wanted: Vec<Rev>) {
        self.spawn(async move |peers| peers.fetch_values(wanted).await);
    }

    fn replace(&self, part: Part, reason: String) {
        self.spawn(async move |peers| match part {
            Part::Store => peers.rebuild_if_possible(&reason).await,
            Part::Member => peers.repairs.restart(Some(part), &reason).await,
        });
    }
}

impl Peers {
    /// Forwards renewals to the leader. Returns the TTLs in the same order, zero for leases that do not
    /// exist.
    pub(crate) async fn ask_to_renew(
        &self,
        leader: MemberId,
        leases: Vec<LeaseId>,
    ) -> Result<Vec<i64>, ForwardError> {
        // Only Tenet takes this form, and several renewals in a request. etcd needs a connection for each
        // renewal under way, and does not limit them.
        if self.transport().snapshot_form(leader) != Form::Entries {
            return Box::pin(renew_alone(&self.client, &self.urls_of(leader), leases)).await;
        }
        let (node, client) = (self.node.clone(), self.lease_clients.shared.clone());
        let send = move |leases: Vec<LeaseId>| -> ResponseFuture<Renewed> {
            let (client, urls) = (client.clone(), urls_of(&node, leader));
            let witness = Some(Witness {
                member: node.identity().member,
                term: node.progress().term(),
            });
            Box::pin(
                async move { shared(client.keep_alive_witnessed(&urls, &leases, witness).await) },
            )
        };
        let (node, client) = (self.node.clone(), self.lease_clients.alone.clone());
        let own = leases.clone();
        let alone = move || -> ResponseFuture<_> {
            Box::pin(async move { renew_alone(&client, &urls_of(&node, leader), own).await })
        };
        self.renewals.renew(leader, leases, send, alone).await
    }

    /// Asks the leader for the remaining TTL of a lease.
    pub(crate) async fn ask_time_to_live(
        &self,
        leader: MemberId,
        lease: LeaseId,
        keys: bool,
    ) -> Result<LeaseTimeToLiveResponse, ForwardError> {
        let (client, urls) = (&self.lease_clients.queries, self.urls_of(leader));
        flat(client.time_to_live(&urls, lease, keys).await)
    }

    /// Asks the leader how far the logs of the members match its own. Empty if it does not tell, as etcd.
    pub(crate) async fn ask_matched(&self, leader: MemberId) -> Result<Matched, ForwardError> {
        let report = self.client.self_report(&self.urls_of(leader)).await;
        let report = report.map_err(|error| ForwardError::Unavailable(error.to_string()))?;
        let matched = report.unwrap_or_default().matched.into_iter();
        Ok(matched
            .map(|one| (MemberId(one.member_id), Index(one.index)))
            .collect())
    }

    /// Forwards the promotion of a learner to the leader, with the token of the client.
    pub(crate) async fn ask_to_promote(
        &self,
        leader: MemberId,
        learner: MemberId,
        token: Option<&str>,
    ) -> Result<Vec<Member>, ForwardError> {
        match self
            .client
            .promote(&self.urls_of(leader), learner, token)
            .await
        {
            Ok(Ok(json)) => super::join::members_of(&json)
                .map(|members| members.iter().map(Into::into).collect())
                .map_err(ForwardError::Unavailable),
            Ok(Err(PromoteError::NotFound)) => Err(ForwardError::Refused(ApiError::MemberNotFound)),
            Ok(Err(PromoteError::NotLearner)) => {
                Err(ForwardError::Refused(ApiError::MemberNotLearner))
            }
            Ok(Err(PromoteError::NotReady)) => {
                Err(ForwardError::Refused(ApiError::LearnerNotReady))
            }
            Ok(Err(PromoteError::Other(why))) => Err(ForwardError::Unavailable(why)),
            Err(error) => Err(ForwardError::Unavailable(error.to_string())),
        }
    }
}

/// Forwards the renewals of one stream.
async fn renew_alone(
    client: &Client,
    urls: &[PeerUrl],
    leases: Vec<LeaseId>,
) -> Result<Vec<i64>, ForwardError> {
    // A single renewal uses the request that etcd also supports.
    if leases.len() > 1
        && let Some(ttls) = flat(client.keep_alive_all(urls, &leases).await)?
    {
        return Ok(ttls);
    }
    let renew = async |lease| match client.keep_alive(urls, lease).await {
        Ok(Err(LeaseError::NotFound)) => Ok(0),
        answered => flat(answered),
    };
    let renewals = stream::iter(leases).map(renew);
    renewals
        .buffered(LEASE_RENEWALS_APART_MAX)
        .try_collect()
        .await
}

/// The result of a request for several streams. The leader may refuse it because of one lease, which must
/// not keep the others from being renewed.
fn shared(answered: Result<Result<Option<Vec<i64>>, LeaseError>, CallError>) -> Renewed {
    match answered {
        Ok(Err(LeaseError::Timeout | LeaseError::Other(_))) => Ok(None),
        answered => flat(answered),
    }
}

fn flat<T>(answered: Result<Result<T, LeaseError>, CallError>) -> Result<T, ForwardError> {
    match answered {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(LeaseError::NotFound)) => Err(ForwardError::Refused(ApiError::LeaseNotFound)),
        Ok(Err(error)) => Err(ForwardError::Unavailable(error.to_string())),
        Err(error) => Err(ForwardError::Unavailable(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_ask_by_themselves_after_a_refusal_that_may_concern_only_one() {
        let full = LeaseError::Other(ApiError::RequestTooManyRequests.text().into());
        assert_eq!(shared(Ok(Err(full))), Ok(None));
        assert!(shared(Ok(Err(LeaseError::NotPrimary))).is_err());
    }
}
