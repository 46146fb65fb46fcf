//! The part of a member that runs on the callers' threads: it checks, admits and encodes writes,
//! and runs reads on a published view.
//!
//! It is shared by all threads and takes no locks. A write that passes becomes a [`Prepared`]
//! proposal. A read uses a single view, so its result is consistent. A read that finds a damaged
//! value returns the failure, and its caller sends [`DamageSeen`](crate::ApplyInput::DamageSeen).

use crate::auth_info::AuthInfo;
use crate::corruption::{HashKv, OwnHash};
use crate::entry_data;
use crate::identity::{Identity, RequestIds};
use crate::progress::Progress;
use crate::proposal::Prepared;
use bytes::Bytes;
use std::sync::Arc;
use tenet_base::{Index, Revision, Term, limits};
use tenet_mvcc::View;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    AlarmRequest, AlarmType, CompactionRequest, DeleteRangeRequest, HashKvRequest, HashKvResponse,
    InternalRaftRequest, LeaseGrantRequest, LeaseRevokeRequest, PutRequest, ResponseHeader,
    TxnRequest, TxnResponse,
};
use tenet_proto::membershippb::DowngradeInfoSetRequest;
use tenet_proto::nested::decode_entry;
use tenet_proto::prost::Message as _;
use tenet_state::{
    Access, Auth, Authorized, Checks, Member, Quota, ReadFailure, Requester, Response, StateViews,
    check_delete_range, check_put, check_txn, lease_grant_cost, put_cost, read_hash_kv,
    read_needed, read_txn, txn_cost,
};
use tenet_store::{ReadError, ReadMode};

/// Limits that are set by flags.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Largest encoded request (`--max-request-bytes`).
    pub request_bytes_max: usize,
    /// Operations in a transaction (`--max-txn-ops`).
    pub txn_ops_max: usize,
    /// Storage quota in bytes, as given: zero for the default, negative for none
    /// (`--quota-backend-bytes`).
    pub quota_bytes: i64,
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            request_bytes_max: limits::REQUEST_BYTES_MAX,
            txn_ops_max: limits::TXN_OPS_MAX,
            quota_bytes: 0,
        }
    }
}

/// A write request of a client.
#[derive(Clone, Debug)]
pub enum Write {
    /// A put.
    Put(PutRequest),
    /// A deletion.
    DeleteRange(DeleteRangeRequest),
    /// A transaction that may write.
    Txn(TxnRequest),
    /// A compaction.
    Compact(CompactionRequest),
    /// A grant of a lease. An id is generated if it has none.
    LeaseGrant(LeaseGrantRequest),
    /// A revoke of a lease, which deletes its keys.
    LeaseRevoke(LeaseRevokeRequest),
    /// An alarm request. As in etcd, listing alarms goes through the log too.
    Alarm(AlarmRequest),
    /// The start or the end of a downgrade.
    Downgrade(DowngradeInfoSetRequest),
    /// A request about users, roles or authentication, in its field of the entry.
    Auth(Box<InternalRaftRequest>),
}

impl Write {
    /// The bytes that the quota charges it with.
    fn cost(&self) -> usize {
        match self {
            Write::Put(put) => put_cost(put),
            Write::Txn(txn) => txn_cost(txn),
            Write::LeaseGrant(_) => lease_grant_cost(),
            _ => 0,
        }
    }

    /// Its name, for the log.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Write::Put(_) => "put",
            Write::DeleteRange(_) => "delete_range",
            Write::Txn(_) => "txn",
            Write::Compact(_) => "compaction",
            Write::LeaseGrant(_) => "lease_grant",
            Write::LeaseRevoke(_) => "lease_revoke",
            Write::Alarm(_) => "alarm",
            Write::Downgrade(_) => "downgrade_info_set",
            Write::Auth(_) => "auth",
        }
    }
}

/// Prepares writes and runs reads on the callers' threads.
#[derive(Debug)]
pub struct Frontend {
    identity: Identity,
    limits: Limits,
    progress: Arc<Progress>,
    views: StateViews,
    ids: Arc<RequestIds>,
    /// The end of the log when the member started.
    recovered: (Term, Index),
}

impl Frontend {
    /// Creates the frontend over the published views. `recovered` is the end of the log at the
    /// start.
    pub fn new(
        identity: Identity,
        limits: Limits,
        progress: Arc<Progress>,
        views: StateViews,
        ids: Arc<RequestIds>,
        recovered: (Term, Index),
    ) -> Self {
        Frontend {
            identity,
            limits,
            progress,
            views,
            ids,
            recovered,
        }
    }

    /// The published state.
    pub fn views(&self) -> &StateViews {
        &self.views
    }

    /// The members, for a peer that asks whether it is new ([`crate::newcomer`]).
    ///
    /// Empty until the state is at least as new as it was before the last restart. Since the commit
    /// index on disk may be old, this means that the whole log of that time was applied, or entries
    /// of a later leader that replaced it.
    pub fn known_members(&self) -> Vec<Member> {
        let view = self.views.load();
        let (applied, term) = view.applied();
        if (term, applied) < self.recovered {
            return Vec::new();
        }
        view.cluster.members.clone()
    }

    /// The indexes, term and role of the running member.
    pub fn progress(&self) -> &Arc<Progress> {
        &self.progress
    }

    /// The ids of this member and its cluster.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// The limits in force.
    pub fn limits(&self) -> Limits {
        self.limits
    }

    /// A new request id.
    pub fn next_id(&self) -> u64 {
        self.ids.next()
    }

    /// A header with the newest published revision.
    pub fn header(&self) -> ResponseHeader {
        self.header_at(self.views.load().revision())
    }

    /// A header with `revision`.
    pub fn header_at(&self, revision: Revision) -> ResponseHeader {
        ResponseHeader {
            cluster_id: self.identity.cluster.get(),
            member_id: self.identity.member.get(),
            revision: revision.get(),
            raft_term: self.progress.term().get(),
        }
    }

    /// Completes a header in which the state machine has set only the revision. A missing revision
    /// becomes the newest.
    fn complete_header(&self, header: &mut Option<ResponseHeader>) {
        let revision = header.as_ref().map_or(0, |header| header.revision);
        let revision = if revision == 0 {
            self.views.load().revision()
        } else {
            Revision(revision)
        };
        *header = Some(self.header_at(revision));
    }

    /// Checks, admits and encodes a write.
    ///
    /// # Errors
    /// The errors with which etcd rejects a write before it is proposed.
    pub fn prepare(&self, write: Write, who: &AuthInfo) -> Result<Prepared, ApiError> {
        if self.progress.is_stuck() {
            return Err(ApiError::Corrupt);
        }
        // As in etcd, the quota is checked before the request.
        if (self.progress.is_space_low() && write.cost() > 0) || self.exceeds_quota(&write) {
            return Err(ApiError::NoSpace);
        }
        let mut request = InternalRaftRequest::default();
        match write {
            Write::Put(put) => {
                check_put(&put)?;
                request.put = Some(put);
            }
            Write::DeleteRange(delete) => {
                check_delete_range(&delete)?;
                request.delete_range = Some(Box::new(delete));
            }
            Write::Txn(txn) => {
                check_txn(&txn, self.limits.txn_ops_max)?;
                request.txn = Some(Box::new(txn));
            }
            Write::Compact(compaction) => request.compaction = Some(Box::new(compaction)),
            Write::LeaseGrant(mut grant) => {
                while grant.id == 0 {
                    grant.id = (self.ids.next() & i64::MAX as u64) as i64;
                }
                request.lease_grant = Some(Box::new(grant));
            }
            Write::LeaseRevoke(revoke) => request.lease_revoke = Some(Box::new(revoke)),
            Write::Alarm(alarm) => request.alarm = Some(Box::new(alarm)),
            Write::Downgrade(info) => request.downgrade_info_set = Some(Box::new(info)),
            Write::Auth(auth) => request = *auth,
        }
        self.admit(request, who)
    }

    /// Whether a write would exceed the quota, by the newest published view.
    fn exceeds_quota(&self, write: &Write) -> bool {
        let quota = Quota::from_config(self.limits.quota_bytes);
        let used = self.views.load().size().db_in_use_bytes as i64;
        // Far from the quota the exact cost need not be computed.
        !quota.admits(used, 2 * self.limits.request_bytes_max) && !quota.admits(used, write.cost())
    }

    /// Whether a write would be rejected for the quota, and so raise the alarm. The view may be of
    /// the past, or count compacted revisions: the caller should let it catch up before
    /// [`Frontend::prepare`].
    #[inline]
    pub(crate) fn would_raise_quota_alarm(&self, write: &Write) -> bool {
        self.exceeds_quota(write) && !self.has_space_alarm()
    }

    /// Whether the NOSPACE alarm of this member is active.
    pub(crate) fn has_space_alarm(&self) -> bool {
        self.views.load().cluster.alarms.iter().any(|alarm| {
            alarm.member_id == self.identity.member.get() && alarm.alarm() == AlarmType::Nospace
        })
    }

    /// Reads the stored values that a write depends on; see [`tenet_state::read_needed`]. Returns
    /// false if that would have to wait for the medium and `mode` does not allow it.
    ///
    /// # Errors
    /// If a value is damaged.
    pub fn read_needed(&self, write: &Prepared, mode: ReadMode) -> Result<bool, ReadFailure> {
        // Only the damage of a value is reported, never its content.
        let view = self.views.load();
        match read_needed(view.keys(Authorized::internal()), &write.request, mode) {
            Ok(()) => Ok(true),
            Err(ReadFailure::Store(error)) if *error == ReadError::Cold => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Checks the rights for a prepared write as the newest published view has them, except those
    /// for the keys of leases. The applier checks all of them, so this only saves entries. While
    /// there is an alarm only the applier does, since the alarm is the first reason to reject.
    ///
    /// # Errors
    /// As [`Auth::check`]. A right that was granted just now may be missing in the view: wait for
    /// a linearizable read and check again before the client gets the error.
    pub(crate) fn check_rights(&self, write: &Prepared) -> Result<(), ApiError> {
        let view = self.views.load();
        match view.cluster.alarms.is_empty() {
            true => view.cluster.auth.check_entry(&write.request),
            false => Ok(()),
        }
    }

    /// Puts a write whose entry was rejected for an old auth revision under the present one, as a
    /// new request.
    ///
    /// # Errors
    /// As [`Frontend::prepare`].
    pub(crate) fn prepare_again(
        &self,
        rejected: Bytes,
        who: &AuthInfo,
    ) -> Result<Prepared, ApiError> {
        let request = decode_entry(rejected).map_err(|_| ApiError::AuthOldRevision)?;
        self.admit(request, who)
    }

    /// Admits and encodes a request on behalf of `who`.
    fn admit(
        &self,
        mut request: InternalRaftRequest,
        who: &AuthInfo,
    ) -> Result<Prepared, ApiError> {
        let mut header = self.ids.header();
        let view = self.views.load();
        let auth = &view.cluster.auth;
        if auth.is_enabled() {
            let requester = who.requester(auth)?;
            header.username = requester.user.into();
            header.auth_revision = requester.auth_revision;
        }
        request.header = Some(header);
        let bytes = request.encoded_len();
        if bytes > self.limits.request_bytes_max {
            return Err(ApiError::RequestTooLarge);
        }
        let permit = self.progress.admit(bytes)?;
        Ok(Prepared {
            data: entry_data::encode(&request, bytes),
            request: Box::new(request),
            permit,
        })
    }

    /// Runs a validated read-only transaction on the newest published view, which is returned for the
    /// placeholders of a long response. `None` if `mode` does not allow the wait.
    ///
    /// # Errors
    /// A compacted or future revision.
    pub fn txn(
        &self,
        request: &TxnRequest,
        who: &AuthInfo,
        mode: ReadMode,
    ) -> Result<Option<(TxnResponse, Arc<View>)>, ReadFailure> {
        let view = self.readable_txn(request, who)?;
        let mut response = read_txn(&view, request, mode)?;
        if let Some(response) = &mut response {
            self.complete_header(&mut response.header);
        }
        Ok(response.map(|response| (response, view)))
    }

    /// The newest published keys, if the user may read this key or range in the same state. Every
    /// range begins here, and goes on with [`View::open_range`].
    ///
    /// # Errors
    /// As [`Auth::check`], and `InvalidAuthToken`.
    pub fn readable(
        &self,
        key: &[u8],
        range_end: &[u8],
        who: &AuthInfo,
    ) -> Result<Arc<View>, ApiError> {
        let view = self.views.load();
        let auth = &view.cluster.auth;
        let authorized = auth.check(reader(auth, who)?, Access::Read, key, range_end)?;
        Ok(Arc::clone(view.keys(authorized)))
    }

    fn readable_txn(&self, request: &TxnRequest, who: &AuthInfo) -> Result<Arc<View>, ApiError> {
        let view = self.views.load();
        let auth = &view.cluster.auth;
        let checks = Checks::before_proposal(auth, reader(auth, who)?);
        Ok(Arc::clone(view.keys(checks.txn(request)?)))
    }

    /// The hash of the store up to a revision.
    ///
    /// # Errors
    /// A compacted or future revision.
    pub fn hash_kv(&self, request: &HashKvRequest) -> Result<HashKvResponse, ReadFailure> {
        let view = self.views.load();
        let mut response = read_hash_kv(view.keys(Authorized::internal()), request)?;
        self.complete_header(&mut response.header);
        Ok(response)
    }

    /// The hash of the newest revision, to be compared with those of the peers.
    #[must_use]
    pub fn own_hash(&self) -> OwnHash {
        let view = self.views.load();
        let hash = view.keys(Authorized::internal()).hash_newest();
        OwnHash {
            asked: HashKv {
                revision: view.revision(),
                hash: hash.requested.hash,
                compact_revision: hash.requested.compact_revision,
                hash_revision: Revision(hash.requested.hash_revision),
            },
            compacting: hash.compacting.hash,
        }
    }

    /// Completes the header of a write's response.
    pub fn complete(&self, response: &mut Response) {
        if let Some(header) = response.header_mut() {
            self.complete_header(header);
        }
    }
}

/// The user of a read. As in etcd, its token must be of the present auth revision: one of a later
/// revision comes from another cluster with the same key.
fn reader<'a>(auth: &Auth, who: &'a AuthInfo) -> Result<Requester<'a>, ApiError> {
    let requester = who.requester(auth)?;
    match requester.auth_revision > auth.revision() {
        true => Err(ApiError::AuthOldRevision),
        false => Ok(requester),
    }
}
