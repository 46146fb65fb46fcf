//! The Cluster service on this member.

use crate::LocalMember;
use futures_util::TryFutureExt as _;
use std::time::{SystemTime, UNIX_EPOCH};
use tenet_api::{Answer, Call, ClusterService, Status};
use tenet_cli::value::parse_urls;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb as pb;

impl ClusterService for LocalMember {
    async fn member_add(
        &self,
        _: &Call,
        mut request: pb::MemberAddRequest,
    ) -> Result<pb::MemberAddResponse, Status> {
        request.peer_urls = normal_urls(&request.peer_urls)?;
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let added = self
            .node
            .member_add(request, now.unwrap_or_default().as_secs());
        Ok(added.await?)
    }

    fn member_remove(
        &self,
        _: &Call,
        request: pb::MemberRemoveRequest,
    ) -> impl Answer<pb::MemberRemoveResponse> {
        self.node.member_remove(request).map_err(Status::from)
    }

    async fn member_update(
        &self,
        _: &Call,
        mut request: pb::MemberUpdateRequest,
    ) -> Result<pb::MemberUpdateResponse, Status> {
        request.peer_urls = normal_urls(&request.peer_urls)?;
        Ok(self.node.member_update(request).await?)
    }

    fn member_list(
        &self,
        _: &Call,
        request: pb::MemberListRequest,
    ) -> impl Answer<pb::MemberListResponse> {
        self.node.member_list(request).map_err(Status::from)
    }

    fn member_promote(
        &self,
        call: &Call,
        request: pb::MemberPromoteRequest,
    ) -> impl Answer<pb::MemberPromoteResponse> {
        let promoted = self
            .node
            .member_promote(request, self.token_for_leader(call));
        promoted.map_err(Status::from)
    }
}

/// Checks and normalizes peer URLs. As in etcd there must be at least one, and each has only a
/// scheme, a host and a port. Spaces and letter case are normalized, so that all members store the
/// same text.
fn normal_urls(urls: &[String]) -> Result<Vec<String>, ApiError> {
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
