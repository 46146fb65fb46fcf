//! The Overview service: the whole cluster, for a caller that reaches only this member.

use crate::Node;
use crate::members::normal_urls;
use crate::peers::{out_of_service, own_report};
use futures_util::future::join_all;
use std::time::{Duration, SystemTime};
use tenet_api::{Backend as _, Call, OverviewService, Status};
use tenet_base::MemberId;
use tenet_base::limits::JOIN_TOKEN_MS;
use tenet_doctor::{Cluster, Page, Seen, findings};
use tenet_member::repair::succession::{Right, is_placeholder};
use tenet_member::repair::{Entrant, Reply};
use tenet_proto::etcdserverpb::{Member, MoveLeaderRequest, MoveLeaderResponse};
use tenet_proto::tenetpb as pb;
use tenet_proto::{ApiError, Code};

impl OverviewService for Node {
    async fn members(
        &self,
        _: &Call,
        _: pb::MembersRequest,
    ) -> Result<pb::MembersResponse, Status> {
        let mut members: Vec<Member> = self
            .frontend
            .known_members()
            .iter()
            .map(Into::into)
            .collect();
        members.sort_by(|a, b| a.name.cmp(&b.name));
        let answers = join_all(members.into_iter().map(|member| self.report_of(member))).await;
        let (seen, round_trips): (Vec<Seen>, Vec<Duration>) = answers.into_iter().unzip();
        let cluster = Cluster {
            seen,
            alarms: self.alarms(),
            program: "etcdctl",
        };
        let findings = findings(&cluster).into_iter().map(|finding| pb::Finding {
            weight: finding.weight.name().to_owned(),
            what: finding.what,
            remedy: finding.remedy,
        });
        let members = cluster.seen.iter().zip(round_trips);
        Ok(pb::MembersResponse {
            header: Some(self.header()),
            members: members
                .map(|(seen, round_trip)| report(&cluster, seen, round_trip))
                .collect(),
            findings: findings.collect(),
            alarms: cluster.alarms,
            compact_revision: self.compact_revision(),
        })
    }

    async fn move_leader(
        &self,
        _: &Call,
        request: MoveLeaderRequest,
    ) -> Result<MoveLeaderResponse, Status> {
        self.request_leadership(MemberId(request.target_id)).await?;
        Ok(MoveLeaderResponse {
            header: Some(self.header()),
        })
    }

    async fn join_token(
        &self,
        _: &Call,
        _: pb::JoinTokenRequest,
    ) -> Result<pb::JoinTokenResponse, Status> {
        let peers = self.peers.get().ok_or(ApiError::Stopped)?;
        Ok(pb::JoinTokenResponse {
            header: Some(self.header()),
            token: peers.repairs.issue_token(),
            ttl_s: JOIN_TOKEN_MS / 1_000,
        })
    }

    async fn replace_member(
        &self,
        _: &Call,
        request: pb::ReplaceMemberRequest,
    ) -> Result<pb::ReplaceMemberResponse, Status> {
        let peers = self.peers.get().ok_or(ApiError::Stopped)?;
        self.read_barrier().await?;
        let listed = || self.views().load().cluster.members.clone();
        let old = listed()
            .into_iter()
            .find(|member| member.id.get() == request.id);
        let old = old.ok_or(ApiError::MemberNotFound)?;
        // An earlier call was cut short after the removal, which has taken the old URLs with it.
        let is_successor = is_placeholder(&old.peer_urls);
        let mut peer_urls = match request.peer_urls.is_empty() && !is_successor {
            true => old.peer_urls,
            false => normal_urls(&request.peer_urls)?,
        };
        peer_urls.sort();
        let entrant = Entrant {
            name: old.name,
            peer_urls,
            replaces: (!is_successor).then_some(old.id),
        };
        match peers.seat(&entrant, Right::Root).await {
            Ok(member) => Ok(pb::ReplaceMemberResponse {
                header: Some(self.header()),
                member: Some((&member).into()),
                members: listed().iter().map(Into::into).collect(),
            }),
            Err(Reply::Wait(why) | Reply::Refuse(why)) => Err(Status::new(
                Code::FailedPrecondition,
                format!("cannot replace the member: {why}"),
            )),
            Err(other) => unreachable!("unexpected refusal: {other:?}"),
        }
    }

    async fn promote(
        &self,
        _: &Call,
        request: pb::PromoteRequest,
    ) -> Result<pb::PromoteResponse, Status> {
        Ok(pb::PromoteResponse {
            unix_s: self.promote_standby(request.force).await?,
            header: Some(self.header()),
        })
    }

    async fn caller(
        &self,
        call: &Call,
        _: pb::CallerRequest,
    ) -> Result<pb::CallerResponse, Status> {
        Ok(self.describe_caller(&self.user_of(call))?)
    }

    async fn logout(
        &self,
        call: &Call,
        _: pb::LogoutRequest,
    ) -> Result<pb::LogoutResponse, Status> {
        // Only a valid token reaches the log, so that a caller without one cannot fill it.
        let valid = call
            .token()
            .filter(|token| self.tokens.find(token.text()).is_some());
        match valid.map(|token| String::from_utf8_lossy(token.text())) {
            Some(token) if self.is_standby() => self.tokens.forget(&token),
            Some(token) => self.log_out(&token).await?,
            None => {}
        }
        Ok(pb::LogoutResponse {
            header: Some(self.header()),
        })
    }
}

impl Node {
    /// What a member says about itself, and the time of a round trip to it.
    async fn report_of(&self, member: Member) -> (Seen, Duration) {
        let id = MemberId(member.id);
        let answer = match self.peers.get() {
            _ if id == self.identity().member => Ok((own_report(self), Duration::ZERO)),
            Some(peers) => peers.report_of(id).await,
            None => Err("this member is not connected to its peers".to_owned()),
        };
        let (status, metrics, round_trip) = match answer {
            Ok((report, took)) => match out_of_service(&report) {
                Some(why) => (Err(why), report.metrics, took),
                None => (Ok(report.status.unwrap_or_default()), report.metrics, took),
            },
            Err(reason) => (Err(reason), String::new(), Duration::ZERO),
        };
        let page = Page::parse(&metrics, SystemTime::now());
        (
            Seen {
                member,
                status,
                page,
            },
            round_trip,
        )
    }
}

fn report(cluster: &Cluster, seen: &Seen, round_trip: Duration) -> pb::MemberReport {
    let status = seen.status.as_ref().ok();
    let buckets = seen.page.syncs();
    let us = |seconds: f64| {
        if seconds.is_finite() {
            (seconds * 1e6).round() as u64
        } else {
            0
        }
    };
    // A percentile beyond the last bound is shown as that bound.
    let bounds = buckets.iter().map(|(bound_s, _)| *bound_s);
    let sync_p99_us = seen
        .page
        .sync_p99_s()
        .and_then(|p99_s| bounds.filter(|bound_s| *bound_s <= p99_s).map(us).max());
    let mut faster = 0.0;
    let syncs = buckets.iter().map(|&(bound_s, count)| pb::SyncBucket {
        le_us: us(bound_s),
        count: (count - std::mem::replace(&mut faster, count)) as u64,
    });
    pb::MemberReport {
        member: Some(seen.member.clone()),
        role: seen.role().to_owned(),
        error: seen.status.as_ref().err().cloned().unwrap_or_default(),
        status: status.cloned(),
        behind: status
            .and_then(|status| cluster.behind(status))
            .unwrap_or(0),
        sync_p99_us: sync_p99_us.unwrap_or(0),
        syncs: syncs.collect(),
        round_trip_us: round_trip.as_micros() as u64,
        uptime_s: seen.page.uptime_s().unwrap_or(0.0) as u64,
        backup: seen.backup_age_s().map(|age_s| pb::Backup {
            is_restorable: seen.is_restorable(),
            age_s: age_s as u64,
        }),
        standby_lag_s: seen.standby_lag_s().unwrap_or(0.0) as u64,
    }
}
