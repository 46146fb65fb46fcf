//! Checks rights, and reads and changes users, roles and tokens.

use crate::node::Node;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tenet_base::Index;
use tenet_member::{AuthInfo, Write};
use tenet_mvcc::View;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tenet_proto::etcdserverpb::{
    InternalAuthenticateRequest, InternalRaftRequest, RangeRequest, WatchRequest,
};
use tenet_proto::tenetpb::CallerResponse;
use tenet_state::Response;

/// Time between two looks whether an entry is applied.
const APPLIED_LOOK: Duration = Duration::from_millis(2);

impl Node {
    /// Counts and logs a request for which its user has no right.
    #[cold]
    pub(crate) fn denied(&self, who: &AuthInfo, request: &str, key: &[u8], range_end: &[u8]) {
        let Some(user) = who.name() else {
            return;
        };
        self.denials.fetch_add(1, Ordering::Relaxed);
        tracing::warn!(
            "user-name" = &**user,
            request,
            key = %key.escape_ascii(),
            "range-end" = %range_end.escape_ascii(),
            "permission denied"
        );
    }

    /// The newest keys for a read of a key or range, if the user may read it.
    pub(crate) fn readable(
        &self,
        request: &RangeRequest,
        who: &AuthInfo,
    ) -> Result<Arc<View>, ApiError> {
        let (key, range_end) = (&request.key, &request.range_end);
        let readable = self.frontend.readable(key, range_end, who);
        readable.inspect_err(|error| {
            if *error == ApiError::PermissionDenied {
                self.denied(who, "range", key, range_end);
            }
        })
    }

    /// Counts and logs a new watch if its user has no right to it.
    pub(crate) fn note_watch(&self, request: &WatchRequest, who: &AuthInfo) {
        if let Some(RequestUnion::CreateRequest(create)) = &request.request_union {
            let (key, range_end) = (&create.key, &create.range_end);
            let readable = self.frontend.readable(key, range_end, who);
            if let Err(ApiError::PermissionDenied) = readable {
                self.denied(who, "watch", key, range_end);
            }
        }
    }

    /// Whether authentication is enabled.
    #[inline]
    #[must_use]
    pub fn auth_is_enabled(&self) -> bool {
        self.views().load().cluster.auth.is_enabled()
    }

    /// Waits until this member has applied the entry that issued a simple token, but not longer than
    /// a request may take, since a forged token may name an entry that does not come.
    pub(super) async fn await_simple_token(&self, token: &[u8]) {
        if let Some(index) = self.tokens.unseen_index(token)
            && index >= self.progress().applied()
            && self.auth_is_enabled()
        {
            let applied = Box::pin(self.wait_applied(index));
            let _ = tokio::time::timeout(self.request_timeout(), applied).await;
        }
    }

    async fn wait_applied(&self, index: Index) {
        // The number is the index of the entry before the one that issued the token.
        while self.progress().applied() <= index {
            tokio::time::sleep(APPLIED_LOOK).await;
        }
    }

    /// Checks whether a user has the root role.
    ///
    /// # Errors
    /// As [`tenet_state::Auth::check_root`], and `InvalidAuthToken`.
    pub(crate) fn check_root(&self, who: &AuthInfo) -> Result<(), ApiError> {
        let view = self.views().load();
        let auth = &view.cluster.auth;
        auth.check_root(who.requester(auth)?).map(|_| ())
    }

    /// Checks whether a request has valid credentials.
    ///
    /// # Errors
    /// `UserEmpty` and `InvalidAuthToken`.
    pub(crate) fn check_user(&self, who: &AuthInfo) -> Result<(), ApiError> {
        let view = self.views().load();
        let auth = &view.cluster.auth;
        auth.check_credentials(who.requester(auth)?).map(|_| ())
    }

    /// The name, the roles and the permissions of a caller, and the limits of its requests.
    ///
    /// # Errors
    /// `InvalidAuthToken`, and `AuthOldRevision` for a token from before the users last changed.
    pub(crate) fn describe_caller(&self, who: &AuthInfo) -> Result<CallerResponse, ApiError> {
        let view = self.views().load();
        let auth = &view.cluster.auth;
        let requester = who.requester(auth)?;
        if !requester.user.is_empty() && requester.auth_revision < auth.revision() {
            return Err(ApiError::AuthOldRevision);
        }
        let roles = auth
            .user(requester.user)
            .map(|user| user.roles.clone())
            .unwrap_or_default();
        let held = roles.iter().filter_map(|role| auth.role(role));
        let limits = self.frontend.limits();
        let is_root = auth.check_root(requester).is_ok();
        let without_password = auth.users_without_password().filter(|_| is_root);
        Ok(CallerResponse {
            header: Some(self.frontend.header()),
            auth_enabled: auth.is_enabled(),
            user: requester.user.to_owned(),
            is_root,
            users_without_password: without_password.map(str::to_owned).collect(),
            permissions: held.flat_map(|role| role.iter().cloned()).collect(),
            roles,
            txn_ops_max: limits.txn_ops_max as u64,
            request_bytes_max: limits.request_bytes_max as u64,
        })
    }

    /// Answers a request about users or roles that changes nothing, from the newest state.
    ///
    /// # Errors
    /// As etcd's UserGet, UserList, RoleGet and RoleList.
    pub(crate) async fn read_auth(
        &self,
        request: &InternalRaftRequest,
        who: &AuthInfo,
    ) -> Result<Response, ApiError> {
        self.read_barrier().await?;
        let view = self.views().load();
        let auth = &view.cluster.auth;
        let answer = auth.read(who.requester(auth)?, request, self.frontend.header());
        answer.unwrap_or(Err(ApiError::UnknownMethod))
    }

    /// Ends a simple token: here at once, and on the other members through the log.
    ///
    /// # Errors
    /// If the others cannot be told. There it ends with its time to live.
    pub(crate) async fn log_out(&self, token: &str) -> Result<(), ApiError> {
        self.tokens.forget(token);
        let request = InternalAuthenticateRequest {
            simple_token: token.to_owned(),
            ..InternalAuthenticateRequest::default()
        };
        let entry = InternalRaftRequest {
            authenticate: Some(Box::new(request)),
            ..InternalRaftRequest::default()
        };
        self.write_auth(entry, &AuthInfo::None).await.map(drop)
    }

    /// Changes users or roles, enables or disables authentication, or issues a token.
    ///
    /// # Errors
    /// As the methods of etcd's Auth service.
    pub(crate) async fn write_auth(
        &self,
        request: InternalRaftRequest,
        who: &AuthInfo,
    ) -> Result<Response, ApiError> {
        Ok(self
            .write(Write::Auth(Box::new(request)), who, None)
            .await?
            .0)
    }
}
