//! The policy table: for each method its effect, its requirements and its limits.
//!
//! The match in [`Method::policy`] has no default, so a method without a row does not compile.
//! Admission, the log of slow requests and the table of RPCs in docs/reference/compatibility.md
//! use the rows.

use crate::Method;
use crate::slow::{self, Describe};

/// The effect of a method on the state of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Reads replicated state.
    Read,
    /// Proposes an entry.
    Write,
    /// Affects only the called member.
    Local,
}

/// Whether a method needs a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leader {
    /// It always does.
    Needed,
    /// It does, unless the request is serializable and so accepts a stale response.
    UnlessSerializable,
    /// It never does.
    NotNeeded,
}

/// Whether a learner serves a method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Learner {
    /// It always does.
    Serves,
    /// It does if the request is serializable, or with `--learner-reads`.
    Serializable,
    /// It does with `--learner-reads`.
    Replica,
    /// It never does.
    Rejects,
}

/// Who may call a method while authentication is enabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rights {
    /// Everyone.
    Open,
    /// Every user.
    User,
    /// Users with the right to read or write the keys that the request touches.
    Keys,
    /// Users with the root role. Others may see their own user and their own roles.
    Own,
    /// Users with the root role.
    Root,
}

/// The limits of a method, in addition to the maximum size of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limits {
    /// No others.
    None,
    /// The limits of proposals: their size, and the number that are pending.
    Proposal,
    /// The limits of proposals, and the storage quota.
    Space,
}

/// The row of a method.
#[derive(Clone, Copy, Debug)]
pub struct Policy {
    /// Its effect on the state.
    pub effect: Effect,
    /// Whether it needs a leader.
    pub leader: Leader,
    /// Whether a learner serves it.
    pub learner: Learner,
    /// Its limits.
    pub limits: Limits,
    /// Who may call it.
    pub rights: Rights,
    /// Describes its requests for the log of slow requests.
    pub(crate) describe: Describe,
}

/// Creates a row. Without [`Policy::described`], a slow call is logged without its content.
const fn row(
    effect: Effect,
    leader: Leader,
    learner: Learner,
    limits: Limits,
    rights: Rights,
) -> Policy {
    Policy {
        effect,
        leader,
        learner,
        limits,
        rights,
        describe: slow::nothing,
    }
}

impl Policy {
    const fn described(self, describe: Describe) -> Policy {
        Policy { describe, ..self }
    }
}

impl Method {
    /// The row of this method.
    #[must_use]
    pub const fn policy(self) -> Policy {
        use Effect::{Local, Read, Write};
        use Leader::{Needed, NotNeeded, UnlessSerializable};
        use Learner::{Rejects, Replica, Serializable, Serves};
        use Limits::{Proposal, Space};
        use Rights::{Keys, Open, Own, Root, User};
        #[rustfmt::skip]
        let policy = match self {
            Method::KvRange => row(Read, UnlessSerializable, Serializable, Limits::None, Keys).described(slow::range),
            Method::KvRangeStream => row(Read, UnlessSerializable, Replica, Limits::None, Keys),
            Method::KvPut => row(Write, Needed, Rejects, Space, Keys).described(slow::put),
            Method::KvDeleteRange => row(Write, Needed, Rejects, Proposal, Keys).described(slow::delete_range),
            Method::KvTxn => row(Write, UnlessSerializable, Rejects, Space, Keys).described(slow::txn),
            Method::KvCompact => row(Write, Needed, Rejects, Proposal, Root),

            Method::WatchWatch => row(Read, NotNeeded, Replica, Limits::None, Keys),

            Method::LeaseGrant => row(Write, Needed, Rejects, Space, User),
            Method::LeaseRevoke => row(Write, Needed, Rejects, Proposal, Keys),
            Method::LeaseKeepAlive => row(Read, Needed, Rejects, Limits::None, Keys),
            Method::LeaseTimeToLive => row(Read, Needed, Rejects, Limits::None, Keys),
            Method::LeaseLeases => row(Read, NotNeeded, Rejects, Limits::None, Keys),

            Method::ClusterMemberAdd => row(Write, Needed, Rejects, Proposal, Root),
            Method::ClusterMemberRemove => row(Write, Needed, Rejects, Proposal, Root),
            Method::ClusterMemberUpdate => row(Write, Needed, Rejects, Proposal, Root),
            Method::ClusterMemberList => row(Read, UnlessSerializable, Replica, Limits::None, User),
            Method::ClusterMemberPromote => row(Write, Needed, Rejects, Proposal, Root),

            Method::MaintenanceAlarm => row(Write, Needed, Rejects, Proposal, User),
            Method::MaintenanceStatus => row(Local, NotNeeded, Serves, Limits::None, User),
            Method::MaintenanceDefragment => row(Local, NotNeeded, Rejects, Limits::None, Root),
            Method::MaintenanceHash => row(Local, NotNeeded, Rejects, Limits::None, Root),
            Method::MaintenanceHashKv => row(Local, NotNeeded, Rejects, Limits::None, Root),
            Method::MaintenanceSnapshot => row(Local, NotNeeded, Serves, Limits::None, Root),
            Method::MaintenanceMoveLeader => row(Local, Needed, Rejects, Limits::None, Root),
            Method::MaintenanceDowngrade => row(Write, Needed, Rejects, Proposal, Root),

            Method::LockLock => row(Write, Needed, Rejects, Space, Keys),
            Method::LockUnlock => row(Write, Needed, Rejects, Proposal, Keys),
            Method::ElectionCampaign => row(Write, Needed, Rejects, Space, Keys),
            Method::ElectionProclaim => row(Write, Needed, Rejects, Space, Keys),
            Method::ElectionLeader => row(Read, Needed, Rejects, Limits::None, Keys),
            Method::ElectionObserve => row(Read, Needed, Rejects, Limits::None, Keys),
            Method::ElectionResign => row(Write, Needed, Rejects, Proposal, Keys),

            Method::HealthCheck => row(Local, NotNeeded, Replica, Limits::None, Open),
            Method::HealthList => row(Local, NotNeeded, Replica, Limits::None, Open),
            Method::HealthWatch => row(Local, NotNeeded, Replica, Limits::None, Open),

            Method::InsightTop | Method::InsightSlow => row(Local, NotNeeded, Serves, Limits::None, Root),

            Method::BrowseChildren
            | Method::BrowseOutline
            | Method::BrowseSearch
            | Method::BrowseHistory
            | Method::BrowseChanges
            | Method::BrowseRead => row(Read, UnlessSerializable, Serializable, Limits::None, Keys).described(slow::span),
            Method::BrowseTimeline | Method::BrowseDecode => row(Local, NotNeeded, Serves, Limits::None, User),

            Method::OverviewMembers => row(Local, NotNeeded, Serves, Limits::None, User),
            Method::OverviewMoveLeader => row(Local, Needed, Rejects, Limits::None, Root),
            Method::OverviewJoinToken => row(Local, NotNeeded, Rejects, Limits::None, Root),
            Method::OverviewReplaceMember => row(Write, Needed, Rejects, Proposal, Root),
            Method::OverviewPromote => row(Local, NotNeeded, Serves, Limits::None, Root),
            Method::OverviewCaller | Method::OverviewLogout => row(Local, NotNeeded, Serves, Limits::None, Open),

            Method::AuthStatus => row(Read, Needed, Rejects, Limits::None, Open),
            Method::AuthUserGet | Method::AuthRoleGet => row(Read, Needed, Rejects, Limits::None, Own),
            Method::AuthUserList | Method::AuthRoleList => row(Read, Needed, Rejects, Limits::None, Root),
            Method::Authenticate => row(Write, Needed, Replica, Proposal, Open),
            Method::AuthEnable
            | Method::AuthDisable
            | Method::AuthUserAdd
            | Method::AuthUserDelete
            | Method::AuthUserChangePassword
            | Method::AuthUserGrantRole
            | Method::AuthUserRevokeRole
            | Method::AuthRoleAdd
            | Method::AuthRoleDelete
            | Method::AuthRoleGrantPermission
            | Method::AuthRoleRevokePermission => row(Write, Needed, Rejects, Proposal, Root),
        };
        policy
    }
}

/// The table of all RPCs, for docs/reference/compatibility.md.
#[must_use]
pub fn markdown() -> String {
    let mut out = String::from(
        "| RPC | does | needs a leader | on a learner | limits | who may |\n|---|---|---|---|---|---|\n",
    );
    for (method, description) in Method::all() {
        let policy = method.policy();
        let does = match policy.effect {
            Effect::Read => "reads",
            Effect::Write => "writes",
            Effect::Local => "this member",
        };
        let leader = match policy.leader {
            Leader::Needed => "yes",
            Leader::UnlessSerializable => "unless serializable",
            Leader::NotNeeded => "no",
        };
        let learner = match policy.learner {
            Learner::Serves => "served",
            Learner::Serializable => "if serializable, or with `--learner-reads`",
            Learner::Replica => "with `--learner-reads`",
            Learner::Rejects => "rejected",
        };
        let limits = match policy.limits {
            Limits::None => "–",
            Limits::Proposal => "size, queue",
            Limits::Space => "size, queue, quota",
        };
        let rights = match policy.rights {
            Rights::Open => "everyone",
            Rights::User => "every user",
            Rights::Keys => "with rights for the keys",
            Rights::Own => "root role, or about oneself",
            Rights::Root => "root role",
        };
        let (service, name) = (description.service, description.name);
        out += &format!(
            "| `{service}/{name}` | {does} | {leader} | {learner} | {limits} | {rights} |\n"
        );
    }
    out
}
