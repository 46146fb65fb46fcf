//! The Overview service: the whole cluster, for a caller that reaches only this member.

use crate::Node;
use crate::peers::own_report;
use futures_util::future::join_all;
use std::time::{Duration, SystemTime};
use tenet_api::{Backend as _, Call, OverviewService, Status};
use tenet_base::MemberId;
use tenet_doctor::{Cluster, Page, Seen, findings};
use tenet_proto::etcdserverpb::{Member, MoveLeaderRequest, MoveLeaderResponse};
use tenet_proto::tenetpb as pb;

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
        if let Some(token) = valid {
            self.log_out(&String::from_utf8_lossy(token.text())).await?;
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
            Ok((report, took)) => (Ok(report.status.unwrap_or_default()), report.metrics, took),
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
    }
}
