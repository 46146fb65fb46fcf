//! Which version the cluster is to have: the lowest of its members, or the target of a downgrade.
//!
//! The leader asks its peers for their versions from time to time and proposes what follows. The
//! version goes up only when all members have answered, since each must know what the new version
//! allows; it goes down only by a downgrade that an operator has enabled.

use crate::frontend::Frontend;
use crate::messages::Input;
use tenet_proto::etcdserverpb::{InternalRaftRequest, RequestHeader};
use tenet_proto::membershippb::ClusterVersionSetRequest;
use tenet_proto::prost::Message as _;
use tenet_state::{ClusterView, Version};

/// The version to propose, if it is another than the present one. `peers` has the versions that
/// the peers report, `None` for those that do not answer.
#[must_use]
pub fn next_version(
    cluster: &ClusterView,
    peers: impl IntoIterator<Item = Option<Version>>,
) -> Option<Version> {
    let lowest = peers
        .into_iter()
        .try_fold(Version::CLUSTER_MAX, |lowest, peer| Some(lowest.min(peer?)));
    let downgrade = &cluster.downgrade;
    let target = Version::parse(&downgrade.target_version).filter(|_| downgrade.enabled);
    next(cluster.cluster_version, lowest, target)
}

/// The proposal of a version, which is dropped if the term ends before it is made.
pub fn propose_version<W>(frontend: &Frontend, version: Version) -> Input<W> {
    let request = InternalRaftRequest {
        header: Some(RequestHeader {
            id: frontend.next_id(),
            ..RequestHeader::default()
        }),
        cluster_version_set: Some(Box::new(ClusterVersionSetRequest {
            ver: version.to_string(),
        })),
        ..InternalRaftRequest::default()
    };
    Input::ProposeInTerm {
        term: frontend.progress().term(),
        data: vec![request.encode_to_vec().into()],
    }
}

fn next(
    present: Option<Version>,
    lowest: Option<Version>,
    target: Option<Version>,
) -> Option<Version> {
    let Some(present) = present else {
        // Until all have answered, the lowest that any could have.
        return Some(lowest.unwrap_or(Version::LOWEST));
    };
    let lowest = lowest?;
    match target {
        None => (lowest > present).then_some(lowest),
        Some(target) => {
            let one_above = |version: Version| {
                (version.major, version.minor) == (target.major, target.minor + 1)
            };
            (one_above(present) && one_above(lowest)).then_some(target)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_the_lowest_of_the_members_or_the_target_of_a_downgrade() {
        let v = |minor| Some(Version::new(3, minor, 0));
        assert_eq!(next(None, None, None), Some(Version::LOWEST));
        assert_eq!(next(None, v(6), None), v(6));
        assert_eq!(next(v(6), v(7), None), v(7));
        assert_eq!(next(v(6), None, None), None);
        assert_eq!(next(v(7), v(7), None), None);
        assert_eq!(next(v(7), v(6), None), None, "it never goes down by itself");
        assert_eq!(next(v(7), v(7), v(6)), v(6));
        assert_eq!(next(v(6), v(7), v(6)), None, "it has arrived");
        assert_eq!(next(v(7), v(7), v(5)), None);
    }
}
