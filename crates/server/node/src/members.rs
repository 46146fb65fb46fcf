//! The Cluster service: lists, adds, removes, updates and promotes members.
//!
//! The rules for changes that could cost the quorum are in [`ClusterHealth`].

use crate::node::Node;
use bytes::Bytes;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tenet_api::{Backend as _, Call, ClusterService, Status};
use tenet_base::{Index, MemberId};
use tenet_cli::value::parse_urls;
use tenet_member::{Change, ClusterHealth, Input, OnNewLeader, Outcome};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::raftpb::{ConfChange, ConfChangeType};
use tenet_state::{Member, added_member_id, promotion_json};

/// How long a member must have been reachable to count as connected when members are changed (etcd:
/// 5 s).
const MEMBER_HEALTHY_MS: u64 = 5_000;

/// The last index in the log of each member that matches the log of the leader.
pub(crate) type Matched = Vec<(MemberId, Index)>;

impl ClusterService for Node {
    async fn member_add(
        &self,
        _: &Call,
        request: pb::MemberAddRequest,
    ) -> Result<pb::MemberAddResponse, Status> {
        let mut peer_urls = normal_urls(&request.peer_urls)?;
        self.check_strictly(|health| health.check_add(request.is_learner))?;
        peer_urls.sort();
        let unix_s = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .as_secs();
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
        let members = self.change_members(kind, member.id, context).await?;
        Ok(pb::MemberAddResponse {
            header: Some(self.cluster_header()),
            member: Some((&member).into()),
            members,
        })
    }

    async fn member_remove(
        &self,
        _: &Call,
        request: pb::MemberRemoveRequest,
    ) -> Result<pb::MemberRemoveResponse, Status> {
        let id = MemberId(request.id);
        self.check_strictly(|health| health.check_remove(id))?;
        let members = self
            .change_members(ConfChangeType::RemoveNode, id, Bytes::new())
            .await?;
        Ok(pb::MemberRemoveResponse {
            header: Some(self.cluster_header()),
            members,
        })
    }

    async fn member_update(
        &self,
        _: &Call,
        request: pb::MemberUpdateRequest,
    ) -> Result<pb::MemberUpdateResponse, Status> {
        let member = Member {
            id: MemberId(request.id),
            // Not sorted, unlike those of an added member: etcd does the same.
            peer_urls: normal_urls(&request.peer_urls)?,
            ..Member::default()
        };
        let context = member.to_json().into();
        let members = self
            .change_members(ConfChangeType::UpdateNode, member.id, context)
            .await?;
        Ok(pb::MemberUpdateResponse {
            header: Some(self.cluster_header()),
            members,
        })
    }

    async fn member_list(
        &self,
        _: &Call,
        request: pb::MemberListRequest,
    ) -> Result<pb::MemberListResponse, Status> {
        if request.linearizable {
            self.read_barrier().await?;
        }
        Ok(pb::MemberListResponse {
            header: Some(self.cluster_header()),
            members: self
                .views()
                .load()
                .cluster
                .members
                .iter()
                .map(Into::into)
                .collect(),
        })
    }

    /// A follower asks the leader how far the learner is, and proposes the change like any other. So
    /// it does not matter how the client has proved who it is. A leader that runs etcd does not
    /// tell; it gets the request, with a token that it accepts.
    async fn member_promote(
        &self,
        call: &Call,
        request: pb::MemberPromoteRequest,
    ) -> Result<pb::MemberPromoteResponse, Status> {
        let id = MemberId(request.id);
        let members = match self
            .forward(OnNewLeader::Repeat, crate::Peers::ask_matched)
            .await?
        {
            None => self.promote_here(id).await?,
            Some(matched) if matched.is_empty() => self.forward_promotion(call, id).await?,
            Some(matched) => {
                // The learner may have been added through another member a moment ago.
                self.read_barrier().await?;
                self.promote(id, &matched).await?
            }
        };
        Ok(pb::MemberPromoteResponse {
            header: Some(self.cluster_header()),
            members,
        })
    }
}

impl Node {
    async fn forward_promotion(
        &self,
        call: &Call,
        id: MemberId,
    ) -> Result<Vec<pb::Member>, ApiError> {
        let token = self.token_for_leader(call).await?;
        let forwarded = self.forward(OnNewLeader::Wait, |peers, leader| {
            peers.ask_to_promote(leader, id, token.as_deref())
        });
        match forwarded.await? {
            Some(members) => Ok(members),
            None => self.promote_here(id).await,
        }
    }

    /// Makes a learner a voter, if this member leads.
    ///
    /// # Errors
    /// As etcd's MemberPromote, or that another member leads.
    pub(crate) async fn promote_here(&self, id: MemberId) -> Result<Vec<pb::Member>, ApiError> {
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

    async fn promote(&self, id: MemberId, matched: &Matched) -> Result<Vec<pb::Member>, ApiError> {
        let indexes = || matched.iter().map(|(member, index)| (*member, index.get()));
        let learner = indexes()
            .find(|(member, _)| *member == id)
            .map_or(0, |one| one.1);
        let leader = indexes().map(|one| one.1).max().unwrap_or(0);
        let promoted = async {
            self.with_health(|health| health.check_promote(id, learner, leader))?;
            self.change_members(ConfChangeType::AddNode, id, promotion_json(id).into())
                .await
        };
        let promoted = promoted.await;
        match &promoted {
            Ok(_) => self.threads.metrics.promotions.add(1),
            Err(error) => {
                let mut failed = self.threads.metrics.failed_promotions.lock();
                *failed.entry(error.text()).or_default() += 1;
            }
        }
        promoted
    }

    async fn change_members(
        &self,
        kind: ConfChangeType,
        id: MemberId,
        context: Bytes,
    ) -> Result<Vec<pb::Member>, ApiError> {
        let change = ConfChange {
            id: 0,
            change_type: kind.into(),
            node_id: id.get(),
            context,
        };
        self.propose_change(change, None).await
    }

    /// Gives a change an id, and waits until it is applied. Returns the members after it.
    pub(crate) async fn propose_change(
        &self,
        mut change: ConfChange,
        decided_at: Option<Index>,
    ) -> Result<Vec<pb::Member>, ApiError> {
        change.id = self.frontend.next_id();
        let outcome = self.ask(|waiter| {
            Input::ProposeChange(Box::new(Change {
                change,
                decided_at,
                waiter,
            }))
        });
        match outcome.await.map_err(|error| self.with_cause(error))? {
            Outcome::Members(members) => Ok(members),
            other => unreachable!("unexpected outcome of a change of members: {other:?}"),
        }
    }

    fn check_strictly(
        &self,
        check: impl Fn(&ClusterHealth<'_>) -> Result<(), ApiError>,
    ) -> Result<(), ApiError> {
        match self.strict_reconfiguration {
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
            healthy_ms: MEMBER_HEALTHY_MS,
        })
    }

    /// The header of responses about members, which has no revision, as in etcd.
    fn cluster_header(&self) -> pb::ResponseHeader {
        pb::ResponseHeader {
            revision: 0,
            ..self.header()
        }
    }

    /// How long a member has been connected; `None` if it is not.
    pub(crate) fn connected_for(&self, id: MemberId) -> Option<Duration> {
        let since = self.peers.get()?.transport().active_since(id)?;
        Some(since.elapsed())
    }
}

/// Checks and normalizes peer URLs. As in etcd there must be at least one, and each has only a
/// scheme, a host and a port. Spaces and letter case are normalized, so that all members store the
/// same text.
pub(crate) fn normal_urls(urls: &[String]) -> Result<Vec<String>, ApiError> {
    let normal = |text: &String| {
        let [url] = &parse_urls(text).ok()?[..] else {
            return None;
        };
        let url = url.to_string();
        tenet_peer::PeerUrl::parse(&url).is_ok().then_some(url)
    };
    let normal: Option<Vec<String>> = urls.iter().map(normal).collect();
    normal
        .filter(|urls| !urls.is_empty())
        .ok_or(ApiError::MemberBadUrls)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_urls_are_normalized_or_rejected() {
        let normal = |urls: &[&str]| {
            let urls: Vec<String> = urls.iter().map(|&url| url.to_owned()).collect();
            normal_urls(&urls).map_err(|_| ())
        };
        let both = vec!["http://a:1".to_owned(), "https://[::1]:2".to_owned()];
        assert_eq!(normal(&["HTTP://a:1", " https://[::1]:2 "]), Ok(both));
        for bad in [
            &[][..],
            &[""],
            &["a:1"],
            &["http://a:1/"],
            &["http://a:1,http://b:1"],
        ] {
            assert_eq!(normal(bad), Err(()), "{bad:?}");
        }
    }
}
