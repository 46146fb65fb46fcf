//! What follows from applied entries beside the state: for leases, tokens and watches.

use crate::auth_info::AuthInfo;
use crate::lease::Lessor;
use crate::messages::Input;
use crate::tokens::Tokens;
use crate::waiter::{Outcome, Waiter};
use crate::watch::WatchHub;
use std::sync::Arc;
use tenet_base::{LeaseId, Term};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_state::{Access, Auth, Authorized, Response, State, logged_out};

/// The parts of a member that follow the state.
#[derive(Debug)]
pub(crate) struct Effects<W> {
    watches: WatchHub,
    lessor: Arc<Lessor<W>>,
    tokens: Arc<Tokens>,
    /// The users and roles that the watches were checked with last.
    auth: Arc<Auth>,
    /// Waiters of the lessor that can retry after the next publication.
    lease_retries: Vec<W>,
    /// A revoke was applied since the last publication.
    revoked: bool,
}

impl<W: Waiter> Effects<W> {
    pub(crate) fn new(
        state: &State,
        watches: WatchHub,
        lessor: Arc<Lessor<W>>,
        tokens: Arc<Tokens>,
    ) -> Self {
        Effects {
            watches,
            lessor,
            tokens,
            auth: Arc::clone(&state.views().load().cluster.auth),
            lease_retries: Vec::new(),
            revoked: false,
        }
    }

    pub(super) fn tick(&self, now_ms: u64) {
        self.watches.tick(now_ms);
        self.tokens.tick(now_ms);
    }

    pub(super) fn term_began(&mut self, term: Term) {
        self.lessor.term_began(term, &mut self.lease_retries);
    }

    /// Routes the changes of the newest published view to the watches.
    pub(super) fn route(&mut self, state: &State) {
        let view = state.views().load();
        self.check_watches(&view.cluster.auth);
        self.watches.route(view.keys(Authorized::internal()));
    }

    /// Wakes the waiters of the lessor after a publication. Returns what it wants to propose next.
    pub(super) fn resume_leases(&mut self) -> Option<Input<W>> {
        for waiter in self.lease_retries.drain(..) {
            waiter.complete(Ok(Outcome::Retry));
        }
        std::mem::take(&mut self.revoked).then(|| self.lessor.batch())?
    }

    /// A snapshot has replaced the state.
    pub(super) fn replaced(&mut self, state: &State) {
        let view = state.views().load();
        self.check_watches(&view.cluster.auth);
        self.watches.jump(view.keys(Authorized::internal()));
        self.lessor.replace(state.lease_times());
    }

    pub(super) fn check_lease_rights(
        &self,
        state: &State,
        leases: Option<&[LeaseId]>,
        who: &AuthInfo,
        access: Access,
    ) -> Result<(), ApiError> {
        let requester = who.requester(state.auth())?;
        state.check_lease_rights(leases, requester, access)?;
        if let (Some(leases), Access::Write) = (leases, access) {
            self.lessor.renewers().passed(leases, requester.user, state);
        }
        Ok(())
    }

    pub(super) fn update_lessor(
        &mut self,
        state: &State,
        request: &InternalRaftRequest,
        result: &Result<Response, ApiError>,
    ) {
        self.lessor.renewers().applied(request, result, state);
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
                    && let Some(ttl_s) = state.lease_ttl_s(LeaseId(grant.id))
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
    fn check_watches(&mut self, auth: &Arc<Auth>) {
        if !Arc::ptr_eq(&self.auth, auth) {
            self.auth = Arc::clone(auth);
            self.watches.rights_changed();
        }
    }
}
