//! Applies each kind of request by etcd's rules, with errors in etcd's order: alarms first, then
//! the request's own checks, then its effects, then the quota.

use crate::applied::{Applied, Fatal, Response};
use crate::auth::{Auth, Checks, Requester};
use crate::kv::{Returned, Writer, api_error, header, range_response};
use crate::state::State;
use crate::tables::Tables;
use crate::txn::{self, Check, Path};
use crate::{Version, quota};
use tenet_base::{Index, LeaseId, MemberId};
use tenet_mvcc::RangeResult;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    AlarmRequest, AlarmResponse, AlarmType, CompactionRequest, CompactionResponse, DowngradeInfo,
    InternalRaftRequest, LeaseCheckpointRequest, LeaseCheckpointResponse, LeaseGrantRequest,
    LeaseGrantResponse, LeaseRevokeRequest, LeaseRevokeResponse, PutRequest, RangeRequest,
    ResponseHeader, TxnRequest,
};
use tenet_proto::membershippb::{ClusterMemberAttrSetRequest, ClusterVersionSetRequest};

impl State {
    /// Applies the one operation in the request.
    pub(crate) fn apply_request(
        &mut self,
        index: Index,
        request: &InternalRaftRequest,
        returned: Returned,
    ) -> Result<Applied, Fatal> {
        if let Some(applied) = self.apply_kv(request, returned) {
            return Ok(applied);
        }
        // All other operations change the small tables, which readers see.
        self.cluster_changed = true;
        if self.apply_cluster(index, request)? {
            return Ok(done(Ok(Response::Done)));
        }
        let header = self.header().unwrap_or_default();
        let result = Auth::apply(&mut self.tables.auth, index, request, header);
        Ok(done(result.ok_or(Fatal::UnknownOperation { index })??))
    }

    /// Applies a request about keys, leases or alarms; `None` if it is not one. The most frequent
    /// come first, since a request holds a single operation.
    fn apply_kv(&mut self, request: &InternalRaftRequest, returned: Returned) -> Option<Applied> {
        Some(if let Some(r) = &request.put {
            self.gated(quota::put_cost(r), |state| {
                state.check_rights(request)?;
                state.put(r, returned)
            })
        } else if let Some(r) = &request.txn {
            self.gated(quota::txn_cost(r), |state| {
                state.check_rights(request)?;
                state.txn(r, returned)
            })
        } else if let Some(r) = &request.delete_range {
            self.gated(0, |state| {
                state.check_rights(request)?;
                let write = |writer: &mut Writer<'_>| Ok(writer.delete_range(r));
                state.write(returned, write).map(Response::DeleteRange)
            })
        } else if let Some(r) = &request.range {
            self.gated(0, |state| {
                state.check_rights(request)?;
                state.range(r, returned)
            })
        } else if let Some(r) = &request.compaction {
            self.gated(0, |state| state.compact(r))
        } else if let Some(r) = &request.lease_grant {
            self.gated(quota::lease_grant_cost(), |state| state.lease_grant(r))
        } else if let Some(r) = &request.lease_revoke {
            self.gated(0, |state| {
                state.check_rights(request)?;
                state.lease_revoke(r)
            })
        } else if let Some(r) = &request.lease_checkpoint {
            done(Ok(self.lease_checkpoint(r)))
        } else if let Some(r) = &request.alarm {
            done(Ok(self.alarm(r)))
        } else {
            return None;
        })
    }

    /// Applies a request about the cluster itself. Returns whether it was one.
    fn apply_cluster(
        &mut self,
        index: Index,
        request: &InternalRaftRequest,
    ) -> Result<bool, Fatal> {
        if let Some(r) = &request.cluster_version_set {
            self.set_cluster_version(index, r)?;
        } else if let Some(r) = &request.cluster_member_attr_set {
            self.set_attributes(index, r)?;
        } else if let Some(r) = &request.downgrade_info_set {
            self.tables.downgrade = Some(DowngradeInfo {
                enabled: r.enabled,
                target_version: if r.enabled {
                    r.ver.clone()
                } else {
                    String::new()
                },
            });
        } else {
            // etcd has this request for its own tests only; it does nothing.
            return Ok(request.downgrade_version_test.is_some());
        }
        Ok(true)
    }

    /// Whether the quota admits a request charged with `cost` bytes. Space of compacted revisions does
    /// not count, and while a compaction is at work it is not known yet.
    #[must_use]
    pub fn has_room_for(&self, cost: usize) -> bool {
        let size = i64::try_from(self.mvcc.size().db_in_use_bytes).unwrap_or(i64::MAX);
        self.quota.admits(size, cost) || self.compaction_pending()
    }

    /// Runs `work`, a request charged with `cost` bytes, unless an active alarm forbids it. A
    /// request that exceeds this member's quota is applied anyway: other members may have had the
    /// space.
    fn gated(
        &mut self,
        cost: usize,
        work: impl FnOnce(&mut Self) -> Result<Response, ApiError>,
    ) -> Applied {
        if self.tables.alarms.has(AlarmType::Corrupt) {
            return done(Err(ApiError::Corrupt));
        }
        if cost > 0 && self.tables.alarms.has(AlarmType::Nospace) {
            return done(Err(ApiError::NoSpace));
        }
        let fits = self.has_room_for(cost);
        match work(self) {
            Ok(_) if !fits => Applied {
                result: Err(ApiError::NoSpace),
                wants_alarm: true,
                damaged: None,
            },
            result => done(result),
        }
    }

    /// Checks the rights of the user that the entry names.
    fn check_rights(&self, request: &InternalRaftRequest) -> Result<(), ApiError> {
        let Tables { auth, leases, .. } = &self.tables;
        if !auth.is_enabled() {
            return Ok(());
        }
        let checks = Checks {
            auth,
            who: Requester::of_entry(request),
            leases: Some(leases),
        };
        checks.entry(request)
    }

    fn write<T>(
        &mut self,
        returned: Returned,
        work: impl FnOnce(&mut Writer<'_>) -> Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        let (leases, counts) = (&mut self.tables.leases, &mut self.counts);
        Writer::run(&mut self.mvcc, leases, counts, returned, work)
    }

    /// A response header with the current revision.
    fn header(&self) -> Option<ResponseHeader> {
        header(self.mvcc.revision().get())
    }

    /// A range in the log changes nothing, so it runs only if a client awaits its response.
    fn range(&mut self, request: &RangeRequest, returned: Returned) -> Result<Response, ApiError> {
        let revision = self.mvcc.revision().get();
        let result = if returned != Returned::Nothing {
            self.write(returned, |writer| {
                writer.count_ranges(1);
                let range = writer.txn().range_for_response(request);
                range.map_err(api_error)
            })?
        } else {
            RangeResult::default()
        };
        Ok(Response::Range(range_response(revision, result)))
    }

    fn put(&mut self, request: &PutRequest, returned: Returned) -> Result<Response, ApiError> {
        let lease = LeaseId(request.lease);
        if !lease.is_zero() && !self.tables.leases.contains(lease) {
            return Err(ApiError::LeaseNotFound);
        }
        self.write(returned, |writer| writer.put(request))
            .map(Response::Put)
    }

    fn txn(&mut self, request: &TxnRequest, returned: Returned) -> Result<Response, ApiError> {
        let compacted = self.mvcc.compact_revision();
        let compacted = compacted.map_or(-1, |revision| revision.get());
        self.write(returned, |writer| {
            let path = Path::choose(writer.txn(), request).map_err(api_error)?;
            writer.count_ranges(path.compares());
            path.read_kept(writer.txn()).map_err(api_error)?;
            if writer.txn().has_failed() {
                // Before the first write; the entry then ends in [`Fatal::Unreadable`].
                return Err(ApiError::Corrupt);
            }
            let check = Check {
                state: writer.txn(),
                compacted,
                leases: Some(writer.leases()),
            };
            check.path(&path)?;
            Ok(txn::execute(writer, &path))
        })
        .map(Response::Txn)
    }

    fn compact(&mut self, request: &CompactionRequest) -> Result<Response, ApiError> {
        self.mvcc.compact(request.revision).map_err(api_error)?;
        let header = self.header();
        Ok(Response::Compaction(CompactionResponse { header }))
    }

    fn lease_grant(&mut self, request: &LeaseGrantRequest) -> Result<Response, ApiError> {
        let ttl = self.tables.leases.grant(request)?;
        self.cluster_changed = true;
        Ok(Response::LeaseGrant(LeaseGrantResponse {
            header: self.header(),
            id: request.id,
            ttl,
            error: String::new(),
        }))
    }

    fn lease_revoke(&mut self, request: &LeaseRevokeRequest) -> Result<Response, ApiError> {
        let keys = self.tables.leases.revoke(LeaseId(request.id))?;
        self.cluster_changed = true;
        self.write(Returned::Nothing, |writer| {
            writer.delete_leased(&keys);
            Ok(())
        })?;
        let header = self.header();
        Ok(Response::LeaseRevoke(LeaseRevokeResponse { header }))
    }

    fn lease_checkpoint(&mut self, request: &LeaseCheckpointRequest) -> Response {
        self.tables.leases.checkpoint(request);
        let header = self.header();
        Response::LeaseCheckpoint(LeaseCheckpointResponse { header })
    }

    fn alarm(&mut self, request: &AlarmRequest) -> Response {
        self.cluster_changed = true;
        Response::Alarm(AlarmResponse {
            header: self.header(),
            alarms: self.tables.alarms.apply(request),
        })
    }

    fn set_cluster_version(
        &mut self,
        index: Index,
        request: &ClusterVersionSetRequest,
    ) -> Result<(), Fatal> {
        let version = Version::parse(&request.ver).ok_or_else(|| Fatal::BadClusterVersion {
            index,
            text: request.ver.clone(),
        })?;
        let max = Version::CLUSTER_MAX;
        if version > max {
            return Err(Fatal::ClusterVersionTooHigh {
                index,
                version,
                max,
            });
        }
        self.tables.cluster_version = Some(version);
        Ok(())
    }

    fn set_attributes(
        &mut self,
        index: Index,
        request: &ClusterMemberAttrSetRequest,
    ) -> Result<(), Fatal> {
        let attributes = request.member_attributes.clone().unwrap_or_default();
        let member = MemberId(request.member_id);
        self.tables
            .members
            .set_attributes(index, member, attributes)
    }
}

fn done(result: Result<Response, ApiError>) -> Applied {
    Applied {
        result,
        wants_alarm: false,
        damaged: None,
    }
}
