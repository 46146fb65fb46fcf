//! The Auth service on this member.

use super::jwt::Jwt;
use super::passwords::HashError;
use super::tokens::TokenKind;
use crate::Node;
use crate::write::unpack;
use aws_lc_rs::rand::{SecureRandom as _, SystemRandom};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use std::sync::Arc;
use tenet_api::{AuthService, Backend as _, Call, Status};
use tenet_member::AuthInfo;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::{InternalAuthenticateRequest, InternalRaftRequest, ResponseHeader};
use tenet_proto::{ApiError, Code};
use tenet_state::Response;

/// Length of the random part of a simple token, as in etcd.
const TOKEN_LETTERS: usize = 16;

/// The log entry with one field.
macro_rules! entry {
    ($field:ident: $request:expr) => {
        InternalRaftRequest {
            $field: Some(Box::new($request)),
            ..InternalRaftRequest::default()
        }
    };
}

/// Methods that read users or roles, each with its field of the entry and its response.
macro_rules! reads {
    ($($method:ident, $Request:ident, $field:ident => $answer:ident, $Response:ident;)*) => {$(
        async fn $method(
            &self,
            call: &Call,
            request: pb::$Request,
        ) -> Result<pb::$Response, Status> {
            let (entry, who) = (entry!($field: request), self.user_of(call));
            Ok(unpack!($answer, self.read_auth(&entry, &who).await?))
        }
    )*};
}

/// Methods that change users or roles, each with its field of the entry.
macro_rules! changes {
    ($($method:ident, $Request:ident, $field:ident => $Response:ident;)*) => {$(
        async fn $method(
            &self,
            call: &Call,
            request: pb::$Request,
        ) -> Result<pb::$Response, Status> {
            let header = self.change(call, entry!($field: request)).await?;
            Ok(pb::$Response { header })
        }
    )*};
}

impl Node {
    /// Runs a request that changes users or roles. All responses have only a header.
    async fn change(
        &self,
        call: &Call,
        request: InternalRaftRequest,
    ) -> Result<Option<ResponseHeader>, Status> {
        let who = self.user_of(call);
        let mut response = self.write_auth(request, &who).await?;
        Ok(response.header_mut().copied().flatten())
    }

    /// The stored form of a new password.
    async fn hashed(&self, password: String) -> Result<String, Status> {
        match self.auth.passwords.hash(password).await {
            Ok(hash) => Ok(BASE64_STANDARD.encode(hash)),
            Err(HashError::Api(error)) => Err(error.into()),
            Err(HashError::TooLong) => {
                let text = "bcrypt: password length exceeds 72 bytes";
                Err(Status::new(Code::Unknown, text))
            }
        }
    }

    /// Registers a new simple token of `user` on all members.
    async fn issue_token(&self, user: &str) -> Result<pb::AuthenticateResponse, ApiError> {
        if self.is_standby() {
            return Ok(self.issue_own_token(user));
        }
        let entry = entry!(authenticate: InternalAuthenticateRequest {
            name: user.to_owned(),
            simple_token: random_letters(),
            ..InternalAuthenticateRequest::default()
        });
        match self.write_auth(entry, &AuthInfo::None).await? {
            Response::Authenticate(response) => Ok(response),
            _ => Err(ApiError::UnknownMethod),
        }
    }

    /// A stand-by cannot write its log, so it registers a token by itself, with an index that no log reaches.
    fn issue_own_token(&self, user: &str) -> pb::AuthenticateResponse {
        let token = format!("{}.{}", random_letters(), self.frontend.next_id() | 1 << 63);
        self.tokens.assign(&token, user);
        let header = Some(self.header());
        pb::AuthenticateResponse { header, token }
    }

    /// A token with which the leader takes a forwarded call for one of its user. The caller's own
    /// simple token will not do: each member forgets those that are not used there.
    pub(crate) async fn token_for_leader(&self, call: &Call) -> Result<Option<String>, ApiError> {
        match (&self.auth.tokens, &*self.user_of(call)) {
            (TokenKind::Simple, AuthInfo::User(user)) => {
                Ok(Some(self.issue_token(user).await?.token))
            }
            _ => Ok(call
                .token()
                .and_then(|token| String::from_utf8(token.text().to_vec()).ok())),
        }
    }

    /// Answers with a token for the auth revision that the password is of. If that has changed
    /// since, the token is old, and the client asks for another one.
    async fn sign_token(
        &self,
        jwt: &Arc<Jwt>,
        user: String,
        revision: u64,
    ) -> Result<pb::AuthenticateResponse, Status> {
        let jwt = Arc::clone(jwt);
        let signed = self.auth.passwords.run(move || jwt.issue(&user, revision));
        let token = signed
            .await?
            .map_err(|text| Status::new(Code::Unknown, text))?;
        Ok(pb::AuthenticateResponse {
            header: Some(self.header()),
            token,
        })
    }

    /// Checks a name and a password. Returns the auth revision that the password is of.
    async fn check_password(
        &self,
        call: &Call,
        request: &pb::AuthenticateRequest,
    ) -> Result<u64, ApiError> {
        let (revision, stored) = {
            let view = self.views().load();
            let auth = &view.cluster.auth;
            if !auth.is_enabled() {
                return Err(ApiError::AuthNotEnabled);
            }
            let user = auth.user(&request.name);
            if user.is_some_and(|user| user.options.is_some_and(|options| options.no_password)) {
                return Err(ApiError::NoPasswordUser);
            }
            (auth.revision(), user.map(|user| user.password.clone()))
        };
        let known = || {
            self.auth
                .passwords
                .known(stored.as_ref()?, &request.password)
        };
        let verify = |priority| {
            let passwords = Arc::clone(&self.auth.passwords);
            let (stored, password) = (stored.clone(), request.password.clone());
            async move {
                match stored {
                    Some(stored) => passwords.check(&stored, password, priority).await,
                    None => Ok(false),
                }
            }
        };
        let address = host_of(&call.caller.address);
        let right = self.auth.attempts.check(address, known, verify).await?;
        right.then_some(revision).ok_or(ApiError::AuthFailed)
    }
}

impl AuthService for Node {
    /// The password is checked here and does not enter the log. All members register the token when
    /// they apply the entry.
    async fn authenticate(
        &self,
        call: &Call,
        request: pb::AuthenticateRequest,
    ) -> Result<pb::AuthenticateResponse, Status> {
        if !self.is_standby() {
            self.read_barrier().await?;
        }
        loop {
            let checked = self.check_password(call, &request).await;
            let revision = checked.inspect_err(|error| {
                if *error != ApiError::AuthNotEnabled {
                    let (user, address) = (&request.name, &call.caller.address);
                    tracing::warn!(user, address, %error, "invalid authentication was requested");
                }
            })?;
            match &self.auth.tokens {
                TokenKind::Simple => {}
                TokenKind::Jwt(jwt) => return self.sign_token(jwt, request.name, revision).await,
                TokenKind::None => return Err(ApiError::AuthFailed.into()),
            }
            let response = self.issue_token(&request.name).await?;
            // The password may have changed since it was checked.
            if self.views().load().cluster.auth.revision() == revision {
                return Ok(response);
            }
        }
    }

    async fn user_add(
        &self,
        call: &Call,
        mut request: pb::AuthUserAddRequest,
    ) -> Result<pb::AuthUserAddResponse, Status> {
        if !request.options.is_some_and(|options| options.no_password) {
            let password = std::mem::take(&mut request.password);
            request.hashed_password = self.hashed(password).await?;
        }
        let request = entry!(auth_user_add: request);
        let header = self.change(call, request).await?;
        Ok(pb::AuthUserAddResponse { header })
    }

    async fn user_change_password(
        &self,
        call: &Call,
        mut request: pb::AuthUserChangePasswordRequest,
    ) -> Result<pb::AuthUserChangePasswordResponse, Status> {
        if !request.password.is_empty() {
            let password = std::mem::take(&mut request.password);
            request.hashed_password = self.hashed(password).await?;
        }
        let request = entry!(auth_user_change_password: request);
        let header = self.change(call, request).await?;
        Ok(pb::AuthUserChangePasswordResponse { header })
    }

    reads! {
        auth_status, AuthStatusRequest, auth_status => AuthStatus, AuthStatusResponse;
        user_get, AuthUserGetRequest, auth_user_get => AuthUserGet, AuthUserGetResponse;
        user_list, AuthUserListRequest, auth_user_list => AuthUserList, AuthUserListResponse;
        role_get, AuthRoleGetRequest, auth_role_get => AuthRoleGet, AuthRoleGetResponse;
        role_list, AuthRoleListRequest, auth_role_list => AuthRoleList, AuthRoleListResponse;
    }

    changes! {
        auth_enable, AuthEnableRequest, auth_enable => AuthEnableResponse;
        auth_disable, AuthDisableRequest, auth_disable => AuthDisableResponse;
        user_delete, AuthUserDeleteRequest, auth_user_delete => AuthUserDeleteResponse;
        user_grant_role, AuthUserGrantRoleRequest, auth_user_grant_role => AuthUserGrantRoleResponse;
        user_revoke_role, AuthUserRevokeRoleRequest, auth_user_revoke_role => AuthUserRevokeRoleResponse;
        role_add, AuthRoleAddRequest, auth_role_add => AuthRoleAddResponse;
        role_delete, AuthRoleDeleteRequest, auth_role_delete => AuthRoleDeleteResponse;
        role_grant_permission, AuthRoleGrantPermissionRequest, auth_role_grant_permission
            => AuthRoleGrantPermissionResponse;
        role_revoke_permission, AuthRoleRevokePermissionRequest, auth_role_revoke_permission
            => AuthRoleRevokePermissionResponse;
    }
}

/// The address of a client without its port.
fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// The random part of a simple token.
fn random_letters() -> String {
    let random = SystemRandom::new();
    let mut letters = String::with_capacity(TOKEN_LETTERS);
    while letters.len() < TOKEN_LETTERS {
        let mut bytes = [0; 2 * TOKEN_LETTERS];
        random
            .fill(&mut bytes)
            .expect("the system has random numbers");
        // Bytes that are no letters are skipped, so that all letters are equally likely.
        let found = bytes.iter().filter(|byte| byte.is_ascii_alphabetic());
        letters.extend(
            found
                .take(TOKEN_LETTERS - letters.len())
                .map(|b| char::from(*b)),
        );
    }
    letters
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_random_letters() {
        let (one, other) = (random_letters(), random_letters());
        assert_ne!(one, other);
        assert_eq!(one.len(), TOKEN_LETTERS);
        assert!(one.bytes().all(|byte| byte.is_ascii_alphabetic()), "{one}");
    }

    #[test]
    fn an_address_is_judged_without_its_port() {
        assert_eq!(host_of("127.0.0.1:4711"), "127.0.0.1");
        assert_eq!(host_of("[::1]:4711"), "[::1]");
        assert_eq!(host_of("@"), "@");
    }
}
