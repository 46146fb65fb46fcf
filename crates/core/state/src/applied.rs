//! Results of applying an entry: the response or error for the client, or the reason why this
//! member must stop.

use tenet_base::{Index, MemberId};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    AlarmResponse, AuthRoleGetResponse, AuthRoleListResponse, AuthStatusResponse,
    AuthUserGetResponse, AuthUserListResponse, AuthenticateResponse, CompactionResponse,
    DeleteRangeResponse, LeaseCheckpointResponse, LeaseGrantResponse, LeaseRevokeResponse, Member,
    PutResponse, RangeResponse, ResponseHeader, TxnResponse,
};
use tenet_proto::raftpb::ConfChange;
use tenet_store::ReadError;

/// The response to a request. Headers carry the revision only; the server adds cluster, member and
/// term.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs)]
pub enum Response {
    Range(RangeResponse),
    Put(PutResponse),
    DeleteRange(DeleteRangeResponse),
    Txn(TxnResponse),
    Compaction(CompactionResponse),
    LeaseGrant(LeaseGrantResponse),
    LeaseRevoke(LeaseRevokeResponse),
    LeaseCheckpoint(LeaseCheckpointResponse),
    Alarm(AlarmResponse),
    Authenticate(AuthenticateResponse),
    AuthStatus(AuthStatusResponse),
    AuthUserGet(AuthUserGetResponse),
    AuthUserList(AuthUserListResponse),
    AuthRoleGet(AuthRoleGetResponse),
    AuthRoleList(AuthRoleListResponse),
    AuthEnable(Option<ResponseHeader>),
    AuthDisable(Option<ResponseHeader>),
    AuthUserAdd(Option<ResponseHeader>),
    AuthUserDelete(Option<ResponseHeader>),
    AuthUserChangePassword(Option<ResponseHeader>),
    AuthUserGrantRole(Option<ResponseHeader>),
    AuthUserRevokeRole(Option<ResponseHeader>),
    AuthRoleAdd(Option<ResponseHeader>),
    AuthRoleDelete(Option<ResponseHeader>),
    AuthRoleGrantPermission(Option<ResponseHeader>),
    AuthRoleRevokePermission(Option<ResponseHeader>),
    /// Success without a message, for requests that the cluster itself proposes.
    Done,
}

impl Response {
    /// The header field, in the responses that have one.
    pub fn header_mut(&mut self) -> Option<&mut Option<ResponseHeader>> {
        Some(match self {
            Response::Range(response) => &mut response.header,
            Response::Put(response) => &mut response.header,
            Response::DeleteRange(response) => &mut response.header,
            Response::Txn(response) => &mut response.header,
            Response::Compaction(response) => &mut response.header,
            Response::LeaseGrant(response) => &mut response.header,
            Response::LeaseRevoke(response) => &mut response.header,
            Response::LeaseCheckpoint(response) => &mut response.header,
            Response::Alarm(response) => &mut response.header,
            Response::Authenticate(response) => &mut response.header,
            Response::AuthStatus(response) => &mut response.header,
            Response::AuthUserGet(response) => &mut response.header,
            Response::AuthUserList(response) => &mut response.header,
            Response::AuthRoleGet(response) => &mut response.header,
            Response::AuthRoleList(response) => &mut response.header,
            Response::AuthEnable(header)
            | Response::AuthDisable(header)
            | Response::AuthUserAdd(header)
            | Response::AuthUserDelete(header)
            | Response::AuthUserChangePassword(header)
            | Response::AuthUserGrantRole(header)
            | Response::AuthUserRevokeRole(header)
            | Response::AuthRoleAdd(header)
            | Response::AuthRoleDelete(header)
            | Response::AuthRoleGrantPermission(header)
            | Response::AuthRoleRevokePermission(header) => header,
            Response::Done => return None,
        })
    }
}

/// The outcome of applying a request.
#[derive(Clone, Debug, PartialEq)]
pub struct Applied {
    /// The response, or the error that every member finds.
    pub result: Result<Response, ApiError>,
    /// This entry took this member's store over its quota while no NOSPACE alarm was active, so the
    /// member should propose one. The entry was applied in any case: other members may have had
    /// the space.
    pub wants_alarm: bool,
    /// The damaged record, if only the response needed it.
    pub damaged: Option<Box<ReadError>>,
}

/// The outcome of a configuration change.
#[derive(Clone, Debug, PartialEq)]
pub struct ConfApplied {
    /// The change to pass to Raft. A rejected change has node id 0, which changes nothing. The
    /// configuration that Raft returns goes into [`crate::State::set_conf_state`].
    pub change: ConfChange,
    /// The members after the change, or why it was rejected.
    pub result: Result<Vec<Member>, ApiError>,
    /// Whether this member was removed and has to stop.
    pub removes_self: bool,
}

/// An entry that this member cannot apply as the others did. Nothing of it was applied; the member
/// must report the error and apply nothing more.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fatal {
    /// A record that the entry depends on cannot be read.
    #[error(
        "log entry {index} needs a value that cannot be read: {error}. Restore this member from a \
         snapshot, or remove it and add it again"
    )]
    Unreadable {
        /// The entry.
        index: Index,
        /// Why.
        error: Box<ReadError>,
    },
    /// The payload has no request header.
    #[error(
        "log entry {index} has no request header; it was not written by etcd 3.x or is damaged. \
         Restore this member from a snapshot, or remove it and add it again"
    )]
    NoHeader {
        /// The entry.
        index: Index,
    },
    /// The payload holds no operation known to this version.
    #[error(
        "log entry {index} holds no operation known to this version; a newer version or an etcd \
         older than 3.5 wrote it. Run a version that knows it, or restore from a snapshot"
    )]
    UnknownOperation {
        /// The entry.
        index: Index,
    },
    /// The entry holds a password in plain text, which each member would have to hash itself.
    #[error(
        "log entry {index} holds a password that is not hashed, as etcd before 3.5 wrote it. \
         Upgrade that cluster to etcd 3.5 or later, take a snapshot and restore from that"
    )]
    UnhashedPassword {
        /// The entry.
        index: Index,
    },
    /// The cluster version is malformed.
    #[error(
        "log entry {index} sets the cluster version to {text:?}, which is not of the form X.Y.Z"
    )]
    BadClusterVersion {
        /// The entry.
        index: Index,
        /// What it says.
        text: String,
    },
    /// The cluster has moved to a version that this server does not implement.
    #[error(
        "log entry {index} raises the cluster version to {version}; this server supports up to \
         {max}. Start this member with the newer version that the cluster runs"
    )]
    ClusterVersionTooHigh {
        /// The entry.
        index: Index,
        /// The version that the entry sets.
        version: crate::Version,
        /// The highest version that this server supports.
        max: crate::Version,
    },
    /// The entry publishes attributes of an unknown member.
    #[error(
        "log entry {index} publishes attributes of member {member}, which was never in the \
         cluster. The state of this member differs from the cluster's: remove it and add it again"
    )]
    UnknownMember {
        /// The entry.
        index: Index,
        /// The unknown member.
        member: MemberId,
    },
    /// A configuration change that cannot be decoded.
    #[error("log entry {index} holds a configuration change that cannot be applied: {reason}")]
    BadConfChange {
        /// The entry.
        index: Index,
        /// Why it cannot be decoded.
        reason: String,
    },
}
