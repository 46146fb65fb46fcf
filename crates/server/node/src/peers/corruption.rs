//! Compares hashes of the key space with the peers, and has a member that differs from the majority
//! rebuild its store. If it will not, or there is no majority, the alarm CORRUPT is raised.
//!
//! The rules that decide which member is corrupt are in [`tenet_member::corruption`].

use super::{Peers, parse};
use crate::Node;
use crate::repair::Repairs;
use std::sync::Arc;
use std::time::Duration;
use tenet_base::{MemberId, Revision};
use tenet_member::Write;
use tenet_member::corruption::{self, CompactionCheck, HashKv, Verdict, compare_all, outvoted};
use tenet_member::repair::files::Part;
use tenet_member::repair::succession::is_placeholder;
use tenet_member::repair::{Reply, Request};
use tenet_peer::{Client, HashKvAnswer};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    AlarmRequest, AlarmType, HashKvRequest, alarm_request::AlarmAction,
};

/// Why a member that was outvoted rebuilds its store.
pub(crate) const HASH_DIFFERS: &str = "the hash of its store differs from that of the majority";
/// The interval of the check of the whole key space, unless `--corrupt-check-time` sets one.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(300);
/// How often, and after which pause, peers are asked again who have not reached a revision.
const ASK_AGAIN: (u32, Duration) = (10, Duration::from_millis(200));

/// Hashes the keys of this member up to a revision, as asked by a peer; 0 means the newest.
pub(super) async fn hash_at(node: &Node, revision: Revision) -> Result<HashKv, ApiError> {
    let request = HashKvRequest {
        revision: revision.get(),
    };
    Ok(node.hash_keys(request).await?.into())
}

/// Gets the hash of each peer; `None` if a peer has none for this revision or does not respond.
async fn ask_peers(
    node: &Node,
    client: &Client,
    revision: Revision,
) -> Vec<(MemberId, Option<HashKv>)> {
    let identity = node.identity();
    let view = node.views().load();
    let mut others = Vec::new();
    for member in view
        .cluster
        .members
        .iter()
        .filter(|m| m.id != identity.member && !is_placeholder(&m.peer_urls))
    {
        let Ok(urls) = parse(&member.peer_urls) else {
            continue;
        };
        let hash = match client.hash_kv(&urls, identity.cluster, revision).await {
            Ok(HashKvAnswer::Hash(hash)) => Some(hash),
            Ok(other) => {
                tracing::debug!("remote-peer-id" = %member.id, answer = ?other, "peer has no hash for this revision");
                None
            }
            Err(error) => {
                tracing::debug!("remote-peer-id" = %member.id, %error, "failed hash kv request");
                None
            }
        };
        others.push((member.id, hash));
    }
    others
}

/// Compares this member with its peers before it joins the cluster. If the majority has another hash, the
/// process is to restart and rebuild the store.
///
/// # Errors
/// If it differs from one of them otherwise. The text is etcd's.
pub async fn check_at_start(
    node: &Node,
    client: &Client,
    repairs: &Arc<Repairs>,
) -> Result<(), String> {
    let local = node.identity().member;
    tracing::info!("local-member-id" = %local, "starting initial corruption check");
    let own = node.own_hash().await;
    let own = own.map_err(|error| format!("{local} failed to fetch hash ({})", error.text()))?;
    let others = ask_peers(node, client, own.asked.hash_revision).await;
    let differs = |other: &&HashKv| corruption::differs(&own, other);
    let mut found = false;
    for (id, other) in &others {
        if let Some(other) = other.as_ref().filter(differs) {
            log_difference(
                "found different hash values from remote peer",
                &own.asked,
                *id,
                other,
            );
            found = true;
        }
    }
    if repairs.settings.is_on && outvoted(local, &own, &others) == [local] {
        repairs.restart(Some(Part::Store), HASH_DIFFERS).await;
        return Ok(());
    }
    if found {
        let error = format!("{local} found data inconsistency with peers");
        tracing::error!(error, "checkInitialHashKV failed");
        return Err(error);
    }
    tracing::info!("local-member-id" = %local, "initial corruption checking passed; no corruption");
    Ok(())
}

fn log_difference(what: &str, own: &HashKv, id: MemberId, other: &HashKv) {
    tracing::warn!(
        "local-member-revision" = own.hash_revision.get(),
        "local-member-compact-revision" = own.compact_revision,
        "local-member-hash" = own.hash,
        "remote-peer-id" = %id,
        "remote-peer-revision" = other.revision.get(),
        "remote-peer-compact-revision" = other.compact_revision,
        "remote-peer-hash" = other.hash,
        "{what}"
    );
}

/// Compares the whole key space at this interval while this member leads.
pub(super) async fn monitor_all(peers: Arc<Peers>, interval: Duration) {
    loop {
        tokio::time::sleep(interval).await;
        if peers.leads_others()
            && let Err(error) = check_all(&peers).await
        {
            tracing::warn!(error = error.text(), "failed to check hash KV");
        }
    }
}

async fn check_all(peers: &Peers) -> Result<(), ApiError> {
    let node = &peers.node;
    let first = node.own_hash().await?;
    let ask = || ask_peers(node, &peers.client, first.asked.hash_revision);
    let (local, mut others) = (node.identity().member, ask().await);
    for _ in 0..ASK_AGAIN.0 {
        let is_complete = others.iter().all(|(_, hash)| hash.is_some());
        if is_complete || outvoted(local, &first, &others) != [MemberId::ZERO] {
            break;
        }
        tokio::time::sleep(ASK_AGAIN.1).await;
        others = ask().await;
    }
    // After this linearizable read, this member has applied everything that the peers had.
    node.read_barrier().await?;
    let second = node.own_hash().await?.asked;
    if let Some((id, why)) = compare_all(local, &first, &second, &others) {
        let other = others.iter().find(|(other, _)| *other == id);
        let other = other.and_then(|(_, hash)| hash.as_ref());
        log_difference(why, &first.asked, id, other.unwrap_or(&second));
        let wrong = Some(outvoted(local, &first, &others)).filter(|wrong| !wrong.is_empty());
        for id in wrong.unwrap_or(vec![id]) {
            correct(peers, id).await;
        }
    }
    let checked = others.iter().filter(|(_, hash)| hash.is_some()).count();
    tracing::info!(
        "number-of-peers-checked" = checked,
        "finished peer corruption check"
    );
    Ok(())
}

/// Compares the hashes of compactions at this interval while this member leads.
pub(super) async fn monitor_compactions(peers: Arc<Peers>, interval: Duration) {
    let mut check = CompactionCheck::default();
    loop {
        tokio::time::sleep(interval).await;
        if peers.leads_others() {
            let checked = compare_compactions(&peers, &mut check).await;
            tracing::info!(
                "number-of-hashes-checked" = checked,
                "finished compaction hash check"
            );
        }
    }
}

/// Compares the hashes of compactions until one gives a result. Returns the number of compared
/// hashes.
async fn compare_compactions(peers: &Peers, check: &mut CompactionCheck) -> usize {
    let node = &peers.node;
    let local = node.identity().member;
    let revisions = {
        let view = node.views().load();
        let hashes = view
            .keys(tenet_state::Authorized::internal())
            .compaction_hashes();
        check.begin(hashes.map(|hash| Revision(hash.hash_revision)))
    };
    let count = revisions.len();
    for (at, revision) in revisions.into_iter().enumerate() {
        let Ok(own) = hash_at(node, revision).await else {
            continue;
        };
        let others = ask_compacted_peers(peers, &own).await;
        let (wrong, is_certain) = match check.judge(revision, (local, &own), &others) {
            Verdict::Unknown => continue,
            Verdict::Equal => {
                tracing::info!(
                    "number-of-peers-checked" = others.len(),
                    revision = revision.get(),
                    compactRevision = own.compact_revision,
                    "successfully checked hash on whole cluster"
                );
                return at + 1;
            }
            Verdict::Suspected(wrong) => (wrong, false),
            Verdict::Different(wrong) => (wrong, true),
        };
        tracing::error!(
            "leader-revision" = revision.get(),
            "leader-compact-revision" = own.compact_revision,
            "leader-hash" = own.hash,
            "peer-ids" = ?wrong,
            "Detected compaction hash mismatch"
        );
        if is_certain {
            for id in wrong {
                correct(peers, id).await;
            }
        }
        return at + 1;
    }
    count
}

/// Gets the peers' hashes of a compaction. If one differs, those of peers that have not applied it are left out.
async fn ask_compacted_peers(peers: &Peers, own: &HashKv) -> Vec<(MemberId, Option<HashKv>)> {
    let ask = |revision| ask_peers(&peers.node, &peers.client, revision);
    let mut others = ask(own.hash_revision).await;
    let differs =
        |other: HashKv| other.compact_revision == own.compact_revision && other.hash != own.hash;
    if others.iter().filter_map(|(_, hash)| *hash).any(differs) {
        let mut behind = ask(Revision(0)).await;
        behind.retain(|(_, newest)| {
            newest.is_some_and(|newest| corruption::is_behind(&newest, own.hash_revision))
        });
        for (id, hash) in &mut others {
            hash.take_if(|_| behind.iter().any(|(other, _)| other == id));
        }
    }
    others
}

/// Has a member rebuild its store, or raises the alarm. One that cannot be told is found again.
async fn correct(peers: &Peers, member: MemberId) {
    let leader = peers.node.identity().member;
    let is_settled = if member == leader {
        peers.leave_for_hash().await
    } else {
        let request = Request::Differs { leader };
        !member.is_zero()
            && !matches!(
                peers.ask_to_repair(member, &request).await,
                Ok(None | Some(Reply::Refuse(_)))
            )
    };
    if !is_settled {
        raise_alarm(&peers.node, member).await;
    }
}

async fn raise_alarm(node: &Node, member: MemberId) {
    let request = AlarmRequest {
        action: AlarmAction::Activate.into(),
        member_id: member.get(),
        alarm: AlarmType::Corrupt.into(),
    };
    if let Err(error) = node.write_as_member(Write::Alarm(request)).await {
        tracing::error!(%member, error = error.text(), "failed to raise the alarm CORRUPT");
    }
}
