//! Keeps the cluster version up to date.
//!
//! As in etcd, the leader gets the versions of all peers every four seconds, and proposes the
//! version of the cluster by the rules of [`tenet_member::next_version`].

use super::{Peers, parse};
use std::sync::Arc;
use std::time::Duration;
use tenet_member::{next_version, propose_version};
use tenet_state::Version;

const INTERVAL: Duration = Duration::from_secs(4);
/// The interval while the cluster has no version, since many features need one.
const FIRST_INTERVAL: Duration = Duration::from_millis(250);

/// Updates the version while this member leads, and logs changes.
pub(super) async fn monitor(peers: Arc<Peers>) {
    let mut logged = None;
    loop {
        let known = peers.node.views().load().cluster.cluster_version;
        log_change(logged, known);
        logged = known;
        let undecided = known.is_none_or(|version| version == Version::LOWEST);
        tokio::time::sleep(if undecided { FIRST_INTERVAL } else { INTERVAL }).await;
        // The only member of a cluster proposes the first version when it starts.
        if peers.leads_others() || (known.is_some() && peers.node.is_leader()) {
            decide(&peers).await;
        }
    }
}

/// Logs a new version of the cluster with the messages of etcd.
fn log_change(before: Option<Version>, now: Option<Version>) {
    let Some(version) = now.filter(|_| now != before) else {
        return;
    };
    match before {
        None => tracing::info!("cluster-version" = %version, "set initial cluster version"),
        Some(before) => {
            tracing::info!(from = %before, to = %version, "updated cluster version");
        }
    }
    tracing::info!("cluster-version" = %version, "enabled capabilities for version");
}

async fn decide(peers: &Peers) {
    let view = peers.node.views().load();
    let own = peers.node.identity().member;
    let mut versions = Vec::new();
    for member in view.cluster.members.iter().filter(|m| m.id != own) {
        let urls = parse(&member.peer_urls).unwrap_or_default();
        let answer = peers.client.versions(&urls).await;
        versions.push(answer.ok().and_then(|v| Version::of_cluster(&v.server)));
    }
    if let Some(next) = next_version(&view.cluster, versions) {
        tracing::info!(version = %next, "updating cluster version using v3 API");
        let proposal = propose_version(&peers.node.frontend, next);
        peers.node.threads.mailboxes.tell(proposal);
    }
}
