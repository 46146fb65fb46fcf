//! Calls of the Lease service. [`Client::keep_alive`] keeps a lease alive in the background.

use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveResponse, LeaseLeasesRequest,
    LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse,
};

use crate::call::{call, within};
use crate::services::lease_client::LeaseClient;
use crate::{Client, Error};

#[allow(clippy::missing_errors_doc)]
impl Client {
    /// Grants a lease. The server chooses the id if none is given, and raises a time to live that
    /// is too short. If the outcome of a grant is unknown, it may have left a lease behind, which
    /// then expires.
    pub async fn lease_grant(
        &self,
        request: LeaseGrantRequest,
    ) -> Result<LeaseGrantResponse, Error> {
        let name = "/etcdserverpb.Lease/LeaseGrant";
        call!(self, name, Write, LeaseClient::lease_grant, request)
    }

    /// Revokes a lease, which deletes its keys in one revision.
    pub async fn lease_revoke(
        &self,
        request: LeaseRevokeRequest,
    ) -> Result<LeaseRevokeResponse, Error> {
        let name = "/etcdserverpb.Lease/LeaseRevoke";
        call!(self, name, Write, LeaseClient::lease_revoke, request)
    }

    /// The remaining time to live of a lease, and its keys if asked for. A lease that does not
    /// exist has −1.
    pub async fn lease_time_to_live(
        &self,
        request: LeaseTimeToLiveRequest,
    ) -> Result<LeaseTimeToLiveResponse, Error> {
        let name = "/etcdserverpb.Lease/LeaseTimeToLive";
        let answer = call!(self, name, Read, LeaseClient::lease_time_to_live, request)?;
        Ok(self.time_to_live_outward(answer))
    }

    /// The ids of all leases.
    pub async fn leases(&self) -> Result<LeaseLeasesResponse, Error> {
        let name = "/etcdserverpb.Lease/LeaseLeases";
        let request = LeaseLeasesRequest {};
        call!(self, name, Read, LeaseClient::lease_leases, request)
    }

    /// Renews a lease once. A renewal is idempotent, so it is repeated while the server is
    /// unavailable.
    pub async fn lease_keep_alive_once(&self, id: i64) -> Result<LeaseKeepAliveResponse, Error> {
        let answer = self.lease_renew(id).await?;
        if answer.ttl <= 0 {
            return Err(Error::Api(ApiError::LeaseNotFound));
        }
        Ok(answer)
    }

    /// Does the same, and returns the response with a time to live of 0 if the lease does not
    /// exist. All renewals of a client and its clones share one stream.
    pub async fn lease_renew(&self, id: i64) -> Result<LeaseKeepAliveResponse, Error> {
        let renewing = self.shared.renewals.renew(self, id);
        within(self.deadline.instant(), renewing)
            .await
            .unwrap_or(Err(Error::Deadline))
    }
}
