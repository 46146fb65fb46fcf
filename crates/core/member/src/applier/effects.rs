//! What follows from applied entries beside the state: for leases, tokens and watches.

use super::Applier;
use crate::auth_info::AuthInfo;
use crate::waiter::Waiter;
use std::sync::Arc;
use tenet_base::LeaseId;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_state::{Access, Auth, Response, logged_out};

impl<W: Waiter> Applier<W> {
    pub(super) fn check_lease_rights(
        &self,
        leases: Option<&[LeaseId]>,
        who: &AuthInfo,
        access: Access,
    ) -> Result<(), ApiError> {
        let requester = who.requester(self.state.auth())?;
        self.state.check_lease_rights(leases, requester, access)?;
        if let (Some(leases), Access::Write) = (leases, access) {
            self.lessor
                .renewers()
                .passed(leases, requester.user, &self.state);
        }
        Ok(())
    }

    pub(super) fn update_lessor(
        &mut self,
        request: &InternalRaftRequest,
        result: &Result<Response, ApiError>,
    ) {
        self.lessor.renewers().applied(request, result, &self.state);
        let retries = &mut self.lease_retries;
        match result {
            Ok(Response::LeaseGrant(grant)) => self.lessor.granted(LeaseId(grant.id), grant.ttl),
            Ok(Response::LeaseRevoke(_)) => {
                let id = request.lease_revoke.as_ref().map_or(0, |revoke| revoke.id);
                self.lessor.revoked(LeaseId(id), retries);
                self.revoked = true;
            }
            Ok(Response::LeaseCheckpoint(_)) => {
                if let Some(checkpoint) = &request.lease_checkpoint {
                    let id = request.header.as_ref().map_or(0, |header| header.id);
                    self.lessor.checkpointed(id, checkpoint, retries);
                }
            }
            // As in etcd, a grant that exceeds the quota returns an error, but the lease exists.
            Err(ApiError::NoSpace) => {
                if let Some(grant) = &request.lease_grant
                    && let Some(ttl_s) = self.state.lease_ttl_s(LeaseId(grant.id))
                    && !self.lessor.knows(LeaseId(grant.id))
                {
                    self.lessor.granted(LeaseId(grant.id), ttl_s);
                }
            }
            _ => {}
        }
    }

    pub(super) fn update_tokens(
        &self,
        request: &InternalRaftRequest,
        result: &Result<Response, ApiError>,
    ) {
        match result {
            // Members with another kind of tokens propose no token.
            Ok(Response::Authenticate(issued)) => {
                let Some(r) = request.authenticate.as_deref() else {
                    return;
                };
                match logged_out(r) {
                    Some(token) => self.tokens.forget(token),
                    None if r.simple_token.is_empty() => {}
                    None => self.tokens.assign(&issued.token, &r.name),
                }
            }
            Ok(Response::AuthUserDelete(_)) => {
                let name = request.auth_user_delete.as_ref().map(|r| &r.name);
                self.tokens.forget_user(name.map_or("", |name| name));
            }
            Ok(Response::AuthUserChangePassword(_)) => {
                let name = request.auth_user_change_password.as_ref();
                self.tokens.forget_user(name.map_or("", |r| &r.name));
            }
            Ok(Response::AuthDisable(_)) => self.tokens.clear(),
            _ => {}
        }
    }

    /// Has the rights for running watches checked again if users or roles have changed. This comes
    /// before the next changes are routed.
    pub(super) fn check_watches(&mut self, auth: &Arc<Auth>) {
        if !Arc::ptr_eq(&self.auth, auth) {
            self.auth = Arc::clone(auth);
            self.watches.rights_changed();
        }
    }
}
