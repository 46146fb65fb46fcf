//! The state and the versions that a member reports.

use crate::node::{ETCD_CLUSTER_VERSION, ETCD_VERSION, Node};
use tenet_api::Backend as _;
use tenet_base::MemberId;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{AlarmMember, AlarmType, StatusResponse};
use tenet_state::Version;

/// The database size that a member without keys reports. Not zero, since etcdctl divides by it.
const EMPTY_DB_BYTES: i64 = 4_096;

impl Node {
    /// The state of this member.
    #[must_use]
    pub fn own_status(&self) -> StatusResponse {
        let frontend = &self.frontend;
        let progress = frontend.progress();
        let view = frontend.views().load();
        let size = view.size();
        let leader = progress.leader();
        let mut errors = Vec::new();
        if leader.is_none() {
            errors.push(ApiError::NoLeader.text().to_owned());
        }
        errors.extend(self.held_back());
        errors.extend(view.cluster.alarms.iter().map(alarm_text));
        StatusResponse {
            header: Some(frontend.header()),
            version: ETCD_VERSION.to_owned(),
            db_size: (size.db_bytes as i64).max(EMPTY_DB_BYTES),
            leader: leader.map_or(0, MemberId::get),
            raft_index: progress.committed().get(),
            raft_term: progress.term().get(),
            raft_applied_index: progress.applied().get(),
            errors,
            db_size_in_use: (size.db_in_use_bytes as i64).max(EMPTY_DB_BYTES),
            is_learner: progress.is_learner(),
            storage_version: storage_version(view.cluster.cluster_version),
            db_size_quota: self.quota_bytes_shown,
            downgrade_info: Some(view.cluster.downgrade.clone()),
        }
    }
}

/// The storage version, which is the cluster version once that is decided.
pub(crate) fn storage_version(cluster: Option<Version>) -> String {
    let decided = cluster.filter(|version| *version != Version::LOWEST);
    decided.map_or_else(|| ETCD_CLUSTER_VERSION.to_owned(), |v| v.to_string())
}

/// An alarm in protobuf's text format, as in etcd's Status.
fn alarm_text(alarm: &AlarmMember) -> String {
    let mut fields = Vec::new();
    if alarm.member_id != 0 {
        fields.push(format!("memberID:{}", alarm.member_id));
    }
    match AlarmType::try_from(alarm.alarm) {
        Ok(AlarmType::None) => {}
        Ok(known) => fields.push(format!("alarm:{}", known.as_str_name())),
        Err(_) => fields.push(format!("alarm:{}", alarm.alarm)),
    }
    fields.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarms_have_the_text_form_of_protobuf() {
        let text = |member_id, alarm| alarm_text(&AlarmMember { member_id, alarm });
        assert_eq!(text(7, 1), "memberID:7 alarm:NOSPACE");
        assert_eq!(text(0, -1), "alarm:-1");
        assert_eq!(text(0, 0), "");
    }
}
