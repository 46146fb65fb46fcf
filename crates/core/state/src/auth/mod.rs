//! Users and roles, in the form that etcd stores, and what follows from them for a request.
//!
//! [`Auth`] is part of the replicated state and of each published view. Members of etcd apply the
//! same entries, so every decision must be theirs, down to the errors and their order: a
//! transaction that one member rejects and another applies would fork the cluster.
//!
//! The auth revision counts successful changes; an entry that changes nothing leaves it alone, and
//! so does the one that enables authentication.

mod go_sort;
mod grants;
mod key_ranges;
mod requests;
mod rights;
#[cfg(test)]
mod tests;

pub use grants::Grants;
pub use requests::Checks;
pub use rights::{Access, Authorized, Requester};

use crate::applied::{Fatal, Response};
use base64::Engine as _;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};
use bytes::Bytes;
use rights::{Rights, RightsByUser};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use tenet_base::Index;
use tenet_proto::ApiError;
use tenet_proto::authpb::permission::Type;
use tenet_proto::authpb::{Permission, Role, User, UserAddOptions};
use tenet_proto::etcdserverpb::{
    AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGetRequest, AuthRoleGetResponse,
    AuthRoleGrantPermissionRequest, AuthRoleListResponse, AuthRoleRevokePermissionRequest,
    AuthStatusResponse, AuthUserAddRequest, AuthUserChangePasswordRequest, AuthUserDeleteRequest,
    AuthUserGetRequest, AuthUserGetResponse, AuthUserGrantRoleRequest, AuthUserListResponse,
    AuthUserRevokeRoleRequest, AuthenticateResponse, InternalAuthenticateRequest,
    InternalRaftRequest, ResponseHeader,
};

/// The name of the user and of the role with all permissions.
pub const ROOT: &str = "root";

type Done = Result<(), ApiError>;

/// All users and roles, by name.
#[derive(Clone, PartialEq)]
pub struct Auth {
    enabled: bool,
    /// Whether authentication was ever enabled. etcd stores the switch only since then.
    was_enabled: bool,
    revision: u64,
    // Each change is made to a copy, which shares what stays.
    users: Arc<BTreeMap<Arc<str>, Arc<User>>>,
    roles: Arc<BTreeMap<Arc<str>, Grants>>,
    /// Derived from `users` and `roles`.
    rights: RightsByUser,
}

impl fmt::Debug for Auth {
    /// Leaves out the hashes of the passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Auth")
            .field("enabled", &self.enabled)
            .field("revision", &self.revision)
            .field("users", &self.users.keys())
            .field("roles", &self.roles)
            .finish_non_exhaustive()
    }
}

impl Auth {
    pub(crate) fn new() -> Self {
        Auth {
            enabled: false,
            was_enabled: false,
            revision: 1,
            users: Arc::default(),
            roles: Arc::default(),
            rights: RightsByUser::default(),
        }
    }

    /// Whether authentication is enabled.
    #[must_use]
    pub fn is_enabled(&self) -> bool {
        self.enabled
    }

    /// Whether authentication was ever enabled.
    #[must_use]
    pub fn was_enabled(&self) -> bool {
        self.was_enabled
    }

    /// The auth revision: the number of changes, plus one.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// The record of a user.
    #[must_use]
    pub fn user(&self, name: &str) -> Option<&User> {
        self.users.get(name).map(Arc::as_ref)
    }

    /// The names of the users that cannot log in with a password.
    pub fn users_without_password(&self) -> impl Iterator<Item = &str> {
        let without = self.users().filter(|(_, user)| no_password(user.options));
        without.map(|(name, _)| name)
    }

    /// The permissions of a role.
    #[must_use]
    pub fn role(&self, name: &str) -> Option<&Grants> {
        self.roles.get(name)
    }

    /// The stored switch; `None` if authentication was never enabled.
    pub(crate) fn switch(&self) -> Option<bool> {
        self.was_enabled.then_some(self.enabled)
    }

    pub(crate) fn users(&self) -> impl Iterator<Item = (&str, &User)> {
        self.users.iter().map(|(name, user)| (&**name, &**user))
    }

    pub(crate) fn roles(&self) -> impl Iterator<Item = (&str, Role)> {
        self.roles
            .iter()
            .map(|(name, role)| (&**name, role.record()))
    }

    pub(crate) fn restore_switch(&mut self, enabled: bool) {
        (self.was_enabled, self.enabled) = (true, enabled);
    }

    pub(crate) fn restore_revision(&mut self, revision: u64) {
        self.revision = revision;
    }

    /// Restores a user. Roles must come first, since the rights of the user follow from them.
    pub(crate) fn restore_user(&mut self, name: String, user: User) {
        let name = Arc::from(name);
        self.rights.insert(&name, Rights::of(&user, &self.roles));
        Arc::make_mut(&mut self.users).insert(name, Arc::new(user));
    }

    pub(crate) fn restore_role(&mut self, name: String, role: Role) {
        Arc::make_mut(&mut self.roles).insert(name.into(), role.into());
    }

    /// Applies a request about users, roles or authentication; `None` if it is not one. Readers may
    /// hold the present state, so it is copied before a change.
    pub(crate) fn apply(
        this: &mut Arc<Self>,
        index: Index,
        request: &InternalRaftRequest,
        header: ResponseHeader,
    ) -> Option<Result<Result<Response, ApiError>, Fatal>> {
        if let Some(fatal) = unhashed_password(index, request) {
            return Some(Err(fatal));
        }
        if let Some(r) = request.authenticate.as_deref() {
            return Some(Ok(this.authenticate(index, r, header)));
        }
        // This checks the root role for changes, too.
        this.read(Requester::of_entry(request), request, header)
            .or_else(|| Arc::make_mut(this).change(request, header))
            .map(Ok)
    }

    fn enable(&mut self) -> Done {
        if self.enabled {
            return Ok(());
        }
        let root = self.users.get(ROOT).ok_or(ApiError::RootUserNotExist)?;
        if !root.roles.iter().any(|role| role == ROOT) {
            return Err(ApiError::RootRoleNotExist);
        }
        self.restore_switch(true);
        Ok(())
    }

    fn disable(&mut self) {
        if self.enabled {
            self.enabled = false;
            self.revision += 1;
        }
    }

    /// Issues a simple token to a user whose password was checked by the proposer. Every member
    /// accepts it from now on.
    fn authenticate(
        &self,
        index: Index,
        r: &InternalAuthenticateRequest,
        header: ResponseHeader,
    ) -> Result<Response, ApiError> {
        if !self.enabled {
            return Err(ApiError::AuthNotEnabled);
        }
        if logged_out(r).is_some() {
            let (header, token) = (Some(header), String::new());
            return Ok(Response::Authenticate(AuthenticateResponse {
                header,
                token,
            }));
        }
        let user = self.user(&r.name).ok_or(ApiError::AuthFailed)?;
        if no_password(user.options) {
            return Err(ApiError::AuthFailed);
        }
        // As in etcd, the number is the index of the entry before this one.
        let token = format!("{}.{}", r.simple_token, index.get() - 1);
        Ok(Response::Authenticate(AuthenticateResponse {
            header: Some(header),
            token,
        }))
    }

    /// Answers a request about users or roles that changes nothing; `None` if it is not one.
    #[must_use]
    pub fn read(
        &self,
        who: Requester<'_>,
        request: &InternalRaftRequest,
        header: ResponseHeader,
    ) -> Option<Result<Response, ApiError>> {
        if needs_root(request)
            && let Err(error) = self.check_root(who)
        {
            return Some(Err(error));
        }
        let header = Some(header);
        Some(if request.auth_status.is_some() {
            Ok(Response::AuthStatus(AuthStatusResponse {
                header,
                enabled: self.enabled,
                auth_revision: self.revision,
            }))
        } else if let Some(r) = request.auth_user_get.as_deref() {
            self.user_get(who, r, header)
        } else if request.auth_user_list.is_some() {
            let users = self.users.keys().map(|name| name.to_string()).collect();
            Ok(Response::AuthUserList(AuthUserListResponse {
                header,
                users,
            }))
        } else if let Some(r) = request.auth_role_get.as_deref() {
            self.role_get(who, r, header)
        } else if request.auth_role_list.is_some() {
            let roles = self.roles.keys().map(|name| name.to_string()).collect();
            Ok(Response::AuthRoleList(AuthRoleListResponse {
                header,
                roles,
            }))
        } else {
            return None;
        })
    }

    /// Applies requests that may change users, roles or the switch.
    fn change(
        &mut self,
        request: &InternalRaftRequest,
        header: ResponseHeader,
    ) -> Option<Result<Response, ApiError>> {
        let h = Some(header);
        Some(if request.auth_enable.is_some() {
            self.enable().map(|()| Response::AuthEnable(h))
        } else if request.auth_disable.is_some() {
            self.disable();
            Ok(Response::AuthDisable(h))
        } else if let Some(r) = request.auth_user_add.as_deref() {
            self.user_add(r).map(|()| Response::AuthUserAdd(h))
        } else if let Some(r) = request.auth_user_delete.as_deref() {
            self.user_delete(r).map(|()| Response::AuthUserDelete(h))
        } else if let Some(r) = request.auth_user_change_password.as_deref() {
            self.user_change_password(r)
                .map(|()| Response::AuthUserChangePassword(h))
        } else if let Some(r) = request.auth_user_grant_role.as_deref() {
            self.user_grant_role(r)
                .map(|()| Response::AuthUserGrantRole(h))
        } else if let Some(r) = request.auth_user_revoke_role.as_deref() {
            self.user_revoke_role(r)
                .map(|()| Response::AuthUserRevokeRole(h))
        } else if let Some(r) = request.auth_role_add.as_deref() {
            self.role_add(r).map(|()| Response::AuthRoleAdd(h))
        } else if let Some(r) = request.auth_role_delete.as_deref() {
            self.role_delete(r).map(|()| Response::AuthRoleDelete(h))
        } else if let Some(r) = request.auth_role_grant_permission.as_deref() {
            self.role_grant(r)
                .map(|()| Response::AuthRoleGrantPermission(h))
        } else {
            self.role_revoke(request.auth_role_revoke_permission.as_deref()?)
                .map(|()| Response::AuthRoleRevokePermission(h))
        })
    }

    fn user_mut(&mut self, name: &str) -> Result<&mut User, ApiError> {
        let user = Arc::make_mut(&mut self.users).get_mut(name);
        user.map(Arc::make_mut).ok_or(ApiError::UserNotFound)
    }

    fn role_mut(&mut self, name: &str) -> Result<&mut Grants, ApiError> {
        Arc::make_mut(&mut self.roles)
            .get_mut(name)
            .ok_or(ApiError::RoleNotFound)
    }

    fn changed(&mut self) -> Done {
        self.revision += 1;
        Ok(())
    }

    fn user_changed(&mut self, name: &str) -> Done {
        self.derive_rights(|user, _| user == name);
        self.changed()
    }

    fn role_changed(&mut self, name: &str) -> Done {
        self.derive_rights(|_, roles| roles.iter().any(|role| role == name));
        self.changed()
    }

    /// Derives the rights of the users that `concerns` selects by name and roles.
    fn derive_rights(&mut self, concerns: impl Fn(&str, &[String]) -> bool) {
        for (name, user) in &*self.users {
            if concerns(name, &user.roles) {
                self.rights.insert(name, Rights::of(user, &self.roles));
            }
        }
    }

    /// Rejects what would leave nobody who may administer the users.
    fn protect_root(&self, concerns_root: bool) -> Done {
        if self.enabled && concerns_root {
            return Err(ApiError::InvalidAuthMgmt);
        }
        Ok(())
    }

    fn user_add(&mut self, r: &AuthUserAddRequest) -> Done {
        if r.name.is_empty() {
            return Err(ApiError::UserEmpty);
        }
        if self.user(&r.name).is_some() {
            return Err(ApiError::UserAlreadyExist);
        }
        let user = User {
            name: owned(r.name.as_bytes()),
            password: password(r.options, &r.hashed_password)?,
            roles: Vec::new(),
            options: Some(r.options.unwrap_or_default()),
        };
        self.restore_user(r.name.clone(), user);
        self.changed()
    }

    fn user_delete(&mut self, r: &AuthUserDeleteRequest) -> Done {
        self.protect_root(r.name == ROOT)?;
        let users = Arc::make_mut(&mut self.users);
        users
            .remove(r.name.as_str())
            .ok_or(ApiError::UserNotFound)?;
        self.rights.remove(&r.name);
        self.changed()
    }

    fn user_change_password(&mut self, r: &AuthUserChangePasswordRequest) -> Done {
        let user = self.user_mut(&r.name)?;
        user.password = password(user.options, &r.hashed_password)?;
        self.changed()
    }

    /// Users may see their own roles.
    fn user_get(
        &self,
        who: Requester<'_>,
        r: &AuthUserGetRequest,
        header: Option<ResponseHeader>,
    ) -> Result<Response, ApiError> {
        if r.name != who.user {
            self.check_root(who)?;
        }
        let roles = self
            .user(&r.name)
            .ok_or(ApiError::UserNotFound)?
            .roles
            .clone();
        Ok(Response::AuthUserGet(AuthUserGetResponse { header, roles }))
    }

    fn user_grant_role(&mut self, r: &AuthUserGrantRoleRequest) -> Done {
        // As in etcd: the user is looked up first, and the root role need not exist.
        self.user_mut(&r.user)?;
        if r.role != ROOT && self.role(&r.role).is_none() {
            return Err(ApiError::RoleNotFound);
        }
        let roles = &mut self.user_mut(&r.user)?.roles;
        match roles.binary_search(&r.role) {
            Ok(_) => Ok(()),
            Err(place) => {
                roles.insert(place, r.role.clone());
                self.user_changed(&r.user)
            }
        }
    }

    fn user_revoke_role(&mut self, r: &AuthUserRevokeRoleRequest) -> Done {
        self.protect_root(r.name == ROOT && r.role == ROOT)?;
        if !strip(&mut self.user_mut(&r.name)?.roles, &r.role) {
            return Err(ApiError::RoleNotGranted);
        }
        self.user_changed(&r.name)
    }

    fn role_add(&mut self, r: &AuthRoleAddRequest) -> Done {
        if r.name.is_empty() {
            return Err(ApiError::RoleEmpty);
        }
        if self.role(&r.name).is_some() {
            return Err(ApiError::RoleAlreadyExist);
        }
        let role = Role {
            name: owned(r.name.as_bytes()),
            key_permission: Vec::new(),
        };
        self.restore_role(r.name.clone(), role);
        self.changed()
    }

    fn role_delete(&mut self, r: &AuthRoleDeleteRequest) -> Done {
        self.protect_root(r.role == ROOT)?;
        let roles = Arc::make_mut(&mut self.roles);
        roles
            .remove(r.role.as_str())
            .ok_or(ApiError::RoleNotFound)?;
        for (name, user) in Arc::make_mut(&mut self.users) {
            if user.roles.contains(&r.role) {
                strip(&mut Arc::make_mut(user).roles, &r.role);
                self.rights.insert(name, Rights::of(user, &self.roles));
            }
        }
        self.changed()
    }

    /// Users may see the roles that they have.
    fn role_get(
        &self,
        who: Requester<'_>,
        r: &AuthRoleGetRequest,
        header: Option<ResponseHeader>,
    ) -> Result<Response, ApiError> {
        let own = self.user(who.user).map_or(&[][..], |user| &user.roles);
        if !own.contains(&r.role) {
            self.check_root(who)?;
        }
        let role = self.role(&r.role).ok_or(ApiError::RoleNotFound)?;
        let perm = if r.role == ROOT {
            vec![everything()]
        } else {
            role.iter().cloned().collect()
        };
        Ok(Response::AuthRoleGet(AuthRoleGetResponse { header, perm }))
    }

    fn role_grant(&mut self, r: &AuthRoleGrantPermissionRequest) -> Done {
        let given = r.perm.as_ref().ok_or(ApiError::PermissionNotGiven)?;
        if !is_range(&given.key, &given.range_end) {
            return Err(ApiError::InvalidAuthMgmt);
        }
        self.role_mut(&r.name)?.grant(Permission {
            perm_type: given.perm_type,
            key: owned(&given.key),
            range_end: owned(&given.range_end),
        });
        self.role_changed(&r.name)
    }

    fn role_revoke(&mut self, r: &AuthRoleRevokePermissionRequest) -> Done {
        if !self.role_mut(&r.role)?.revoke(&r.key, &r.range_end) {
            return Err(ApiError::PermissionNotGranted);
        }
        self.role_changed(&r.role)
    }
}

/// Requests that only users with the root role may make.
fn needs_root(request: &InternalRaftRequest) -> bool {
    request.auth_enable.is_some()
        || request.auth_disable.is_some()
        || request.auth_user_add.is_some()
        || request.auth_user_delete.is_some()
        || request.auth_user_change_password.is_some()
        || request.auth_user_grant_role.is_some()
        || request.auth_user_revoke_role.is_some()
        || request.auth_user_list.is_some()
        || request.auth_role_add.is_some()
        || request.auth_role_delete.is_some()
        || request.auth_role_grant_permission.is_some()
        || request.auth_role_revoke_permission.is_some()
        || request.auth_role_list.is_some()
}

/// The error for a password in plain text, which each member would hash with a salt of its own.
fn unhashed_password(index: Index, request: &InternalRaftRequest) -> Option<Fatal> {
    let unhashed = |password: &str, hashed: &str| !password.is_empty() && hashed.is_empty();
    let add = request.auth_user_add.as_deref();
    let change = request.auth_user_change_password.as_deref();
    let is_unhashed = add
        .is_some_and(|r| !no_password(r.options) && unhashed(&r.password, &r.hashed_password))
        || change.is_some_and(|r| unhashed(&r.password, &r.hashed_password));
    is_unhashed.then_some(Fatal::UnhashedPassword { index })
}

/// Copies the bytes, so that the log entry that they came in can be freed.
fn owned(bytes: &[u8]) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

/// The token that an entry ends. A log-out is a log-in without a name, which etcd rejects without
/// any effect, so that it can be in the log of a mixed cluster.
#[must_use]
pub fn logged_out(request: &InternalAuthenticateRequest) -> Option<&str> {
    request.name.is_empty().then_some(&request.simple_token)
}

fn no_password(options: Option<UserAddOptions>) -> bool {
    options.is_some_and(|options| options.no_password)
}

/// The stored form of a password: the hash made by the proposer, or nothing.
fn password(options: Option<UserAddOptions>, hashed: &str) -> Result<Bytes, ApiError> {
    if no_password(options) {
        return Ok(Bytes::new());
    }
    // Members of etcd decode the same entry. Go skips line breaks and ignores spare bits.
    const AS_IN_GO: GeneralPurpose = GeneralPurpose::new(
        &base64::alphabet::STANDARD,
        GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
    );
    let hash = AS_IN_GO.decode(hashed.replace(['\r', '\n'], ""));
    hash.map(Bytes::from).map_err(|_| ApiError::NoPasswordUser)
}

/// Removes a role from a user's list. Returns whether it was there.
fn strip(roles: &mut Vec<String>, role: &str) -> bool {
    let before = roles.len();
    roles.retain(|held| held != role);
    roles.len() < before
}

/// Whether a permission may have this key and range end.
fn is_range(key: &[u8], range_end: &[u8]) -> bool {
    !key.is_empty() && (range_end.is_empty() || key < range_end || range_end == [0])
}

/// The permission that the root role is shown with.
fn everything() -> Permission {
    Permission {
        perm_type: Type::Readwrite as i32,
        key: Bytes::new(),
        range_end: Bytes::from_static(&[0]),
    }
}
