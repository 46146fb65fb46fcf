//! Asks the peers before `--force-new-cluster` removes them, and weighs the word of a peer that this
//! member was removed.
//!
//! The rules, and the reason for them, are in [`tenet_member::force_new_cluster`].

use super::{Peers, parse};
use futures_util::future::join_all;
use tenet_base::{ClusterId, MemberId};
use tenet_member::force_new_cluster::{Response, is_removed, objection};
use tenet_peer::{Client, PeerUrl};
use tenet_state::Member;

/// Asks the `others` of `cluster` whether they are lost.
///
/// # Errors
/// If they can go on, with the text for the operator.
pub async fn check_forced_out(
    cluster: ClusterId,
    others: &[Member],
    client: &Client,
) -> Result<(), String> {
    let asked = others.iter().map(async |member| {
        let urls = parse(&member.peer_urls).unwrap_or_default();
        (member.clone(), ask(cluster, &urls, client).await)
    });
    objection(&join_all(asked).await).map_or(Ok(()), Err)
}

async fn ask(cluster: ClusterId, urls: &[PeerUrl], client: &Client) -> Response {
    if urls.is_empty() {
        return Response::None;
    }
    // Of the requests that etcd has too, this one is a linearizable read. It waits for an election.
    let has_leader = client.downgrade_enabled(urls).await.is_ok();
    match (cluster_of(urls, client).await == Some(cluster), has_leader) {
        (false, _) => Response::None,
        (true, false) => Response::NoLeader,
        (true, true) => Response::HasLeader,
    }
}

/// etcd has no report, and a member that was restarted without a quorum lists no members.
async fn cluster_of(urls: &[PeerUrl], client: &Client) -> Option<ClusterId> {
    match client.self_report(urls).await.ok()? {
        Some(report) => Some(ClusterId(report.status?.header?.cluster_id)),
        None => Some(client.members(urls).await.ok()?.cluster),
    }
}

impl Peers {
    /// Notes that a peer rejects this member as removed, and ends it if that is to be believed.
    pub(super) fn rejected_by(&self, by: MemberId) {
        let progress = self.node.progress();
        // While the log is replayed, the view lists the members of the past. The peer is asked again.
        if progress.applied() < progress.committed() && !progress.is_stuck() {
            return;
        }
        let mut rejecting = self.rejecting.lock();
        let is_news = rejecting.insert(by);
        self.spawn(async move |peers| peers.heed_rejection(by).await);
        let members = &self.node.views().load().cluster.members;
        if is_removed(self.node.identity().member, members, &rejecting) {
            tracing::error!(%by, "the member has been permanently removed from the cluster");
            self.removed.send_replace(true);
        } else if is_news {
            tracing::warn!(
                %by,
                "a peer says that this member was removed, but no quorum does; going on. If that peer \
                 was started with --force-new-cluster, there are two clusters now: stop the one that \
                 you do not want"
            );
        }
    }
}
