//! Counts applied requests by operation and result, for metrics.

use std::fmt;
use tenet_proto::etcdserverpb::InternalRaftRequest;

type Holds = fn(&InternalRaftRequest) -> bool;

/// etcd's names of the operations, the most frequent first, and whether a request holds one.
static OPERATIONS: [(&str, Holds); 29] = [
    ("Put", |r| r.put.is_some()),
    ("Txn", |r| r.txn.is_some()),
    ("DeleteRange", |r| r.delete_range.is_some()),
    ("LeaseGrant", |r| r.lease_grant.is_some()),
    ("LeaseRevoke", |r| r.lease_revoke.is_some()),
    ("LeaseCheckpoint", |r| r.lease_checkpoint.is_some()),
    ("Compaction", |r| r.compaction.is_some()),
    ("Range", |r| r.range.is_some()),
    ("Alarm", |r| r.alarm.is_some()),
    ("Authenticate", |r| r.authenticate.is_some()),
    ("AuthEnable", |r| r.auth_enable.is_some()),
    ("AuthDisable", |r| r.auth_disable.is_some()),
    ("AuthUserAdd", |r| r.auth_user_add.is_some()),
    ("AuthUserDelete", |r| r.auth_user_delete.is_some()),
    ("AuthUserChangePassword", |r| {
        r.auth_user_change_password.is_some()
    }),
    ("AuthUserGrantRole", |r| r.auth_user_grant_role.is_some()),
    ("AuthUserGet", |r| r.auth_user_get.is_some()),
    ("AuthUserRevokeRole", |r| r.auth_user_revoke_role.is_some()),
    ("AuthRoleAdd", |r| r.auth_role_add.is_some()),
    ("AuthRoleGrantPermission", |r| {
        r.auth_role_grant_permission.is_some()
    }),
    ("AuthRoleGet", |r| r.auth_role_get.is_some()),
    ("AuthRoleRevokePermission", |r| {
        r.auth_role_revoke_permission.is_some()
    }),
    ("AuthRoleDelete", |r| r.auth_role_delete.is_some()),
    ("AuthUserList", |r| r.auth_user_list.is_some()),
    ("AuthRoleList", |r| r.auth_role_list.is_some()),
    ("ClusterVersionSet", |r| r.cluster_version_set.is_some()),
    ("ClusterMemberAttrSet", |r| {
        r.cluster_member_attr_set.is_some()
    }),
    ("DowngradeInfoSet", |r| r.downgrade_info_set.is_some()),
    ("unknown", |_| true),
];

/// The number of operations.
pub const OPERATIONS_COUNT: usize = OPERATIONS.len();

/// The requests that one call of the applier has applied, by operation and result.
#[derive(Clone, Copy, Default)]
pub struct AppliedOperations {
    counts: [[u32; 2]; OPERATIONS_COUNT],
    total: u32,
}

impl AppliedOperations {
    pub(crate) fn add(&mut self, request: &InternalRaftRequest, succeeded: bool) {
        let operation = OPERATIONS.iter().position(|(_, holds)| holds(request));
        let operation = operation.unwrap_or(OPERATIONS_COUNT - 1);
        self.counts[operation][usize::from(succeeded)] += 1;
        self.total += 1;
    }

    /// The number of requests.
    #[must_use]
    pub fn total(&self) -> u32 {
        self.total
    }

    /// The operations that occurred, by their place in [`operation_name`], with whether they
    /// succeeded and how many did.
    pub fn iter(&self) -> impl Iterator<Item = (usize, bool, u32)> + '_ {
        let rows = self.counts.iter().enumerate();
        let cells = rows
            .flat_map(|(at, [failed, succeeded])| [(at, false, *failed), (at, true, *succeeded)]);
        cells.filter(|(_, _, count)| *count > 0)
    }
}

impl fmt::Debug for AppliedOperations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = self
            .iter()
            .map(|(at, succeeded, count)| (operation_name(at), succeeded, count));
        f.debug_list().entries(named).finish()
    }
}

/// etcd's name of an operation.
#[must_use]
pub fn operation_name(at: usize) -> &'static str {
    OPERATIONS[at].0
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_proto::etcdserverpb::PutRequest;

    #[test]
    fn requests_are_counted_by_operation_and_result() {
        let put = InternalRaftRequest {
            put: Some(PutRequest::default()),
            ..InternalRaftRequest::default()
        };
        let mut applied = AppliedOperations::default();
        applied.add(&put, true);
        applied.add(&put, true);
        applied.add(&put, false);
        applied.add(&InternalRaftRequest::default(), true);
        assert_eq!(applied.total(), 4);
        assert_eq!(
            format!("{applied:?}"),
            r#"[("Put", false, 1), ("Put", true, 2), ("unknown", true, 1)]"#
        );
    }
}
