//! Calls of the Auth service: users, roles and their permissions. `token` fetches tokens.

use tenet_proto::etcdserverpb::{
    AuthDisableRequest, AuthDisableResponse, AuthEnableRequest, AuthEnableResponse,
    AuthRoleAddRequest, AuthRoleAddResponse, AuthRoleDeleteRequest, AuthRoleDeleteResponse,
    AuthRoleGetRequest, AuthRoleGetResponse, AuthRoleGrantPermissionRequest,
    AuthRoleGrantPermissionResponse, AuthRoleListRequest, AuthRoleListResponse,
    AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse, AuthStatusRequest,
    AuthStatusResponse, AuthUserAddRequest, AuthUserAddResponse, AuthUserChangePasswordRequest,
    AuthUserChangePasswordResponse, AuthUserDeleteRequest, AuthUserDeleteResponse,
    AuthUserGetRequest, AuthUserGetResponse, AuthUserGrantRoleRequest, AuthUserGrantRoleResponse,
    AuthUserListRequest, AuthUserListResponse, AuthUserRevokeRoleRequest,
    AuthUserRevokeRoleResponse,
};

use crate::call::call;
use crate::services::auth_client::AuthClient;
use crate::{Client, Error};

#[allow(clippy::missing_errors_doc)]
impl Client {
    /// Enables authentication. This needs a user `root` that has the role `root`.
    pub async fn auth_enable(&self) -> Result<AuthEnableResponse, Error> {
        let name = "/etcdserverpb.Auth/AuthEnable";
        call!(
            self,
            name,
            Write,
            AuthClient::auth_enable,
            AuthEnableRequest {}
        )
    }

    /// Disables authentication, for everyone.
    pub async fn auth_disable(&self) -> Result<AuthDisableResponse, Error> {
        let name = "/etcdserverpb.Auth/AuthDisable";
        call!(
            self,
            name,
            Write,
            AuthClient::auth_disable,
            AuthDisableRequest {}
        )
    }

    /// Whether authentication is enabled. Everyone may ask.
    pub async fn auth_status(&self) -> Result<AuthStatusResponse, Error> {
        let name = "/etcdserverpb.Auth/AuthStatus";
        call!(
            self,
            name,
            Read,
            AuthClient::auth_status,
            AuthStatusRequest {}
        )
    }

    /// Adds a user.
    pub async fn user_add(
        &self,
        request: AuthUserAddRequest,
    ) -> Result<AuthUserAddResponse, Error> {
        let name = "/etcdserverpb.Auth/UserAdd";
        call!(self, name, Write, AuthClient::user_add, request)
    }

    /// The roles of a user. Without the role `root`, a user only gets its own.
    pub async fn user_get(
        &self,
        request: AuthUserGetRequest,
    ) -> Result<AuthUserGetResponse, Error> {
        let name = "/etcdserverpb.Auth/UserGet";
        call!(self, name, Read, AuthClient::user_get, request)
    }

    /// The names of all users.
    pub async fn user_list(&self) -> Result<AuthUserListResponse, Error> {
        let name = "/etcdserverpb.Auth/UserList";
        call!(
            self,
            name,
            Read,
            AuthClient::user_list,
            AuthUserListRequest {}
        )
    }

    /// Deletes a user.
    pub async fn user_delete(
        &self,
        request: AuthUserDeleteRequest,
    ) -> Result<AuthUserDeleteResponse, Error> {
        let name = "/etcdserverpb.Auth/UserDelete";
        call!(self, name, Write, AuthClient::user_delete, request)
    }

    /// Changes the password of a user.
    pub async fn user_change_password(
        &self,
        request: AuthUserChangePasswordRequest,
    ) -> Result<AuthUserChangePasswordResponse, Error> {
        let name = "/etcdserverpb.Auth/UserChangePassword";
        call!(self, name, Write, AuthClient::user_change_password, request)
    }

    /// Grants a role to a user.
    pub async fn user_grant_role(
        &self,
        request: AuthUserGrantRoleRequest,
    ) -> Result<AuthUserGrantRoleResponse, Error> {
        let name = "/etcdserverpb.Auth/UserGrantRole";
        call!(self, name, Write, AuthClient::user_grant_role, request)
    }

    /// Revokes a role from a user.
    pub async fn user_revoke_role(
        &self,
        request: AuthUserRevokeRoleRequest,
    ) -> Result<AuthUserRevokeRoleResponse, Error> {
        let name = "/etcdserverpb.Auth/UserRevokeRole";
        call!(self, name, Write, AuthClient::user_revoke_role, request)
    }

    /// Adds a role, which has no permissions yet.
    pub async fn role_add(
        &self,
        request: AuthRoleAddRequest,
    ) -> Result<AuthRoleAddResponse, Error> {
        let name = "/etcdserverpb.Auth/RoleAdd";
        call!(self, name, Write, AuthClient::role_add, request)
    }

    /// The permissions of a role. Without the role `root`, a user only gets its own roles.
    pub async fn role_get(
        &self,
        request: AuthRoleGetRequest,
    ) -> Result<AuthRoleGetResponse, Error> {
        let name = "/etcdserverpb.Auth/RoleGet";
        call!(self, name, Read, AuthClient::role_get, request)
    }

    /// The names of all roles.
    pub async fn role_list(&self) -> Result<AuthRoleListResponse, Error> {
        let name = "/etcdserverpb.Auth/RoleList";
        call!(
            self,
            name,
            Read,
            AuthClient::role_list,
            AuthRoleListRequest {}
        )
    }

    /// Deletes a role, and revokes it from all users.
    pub async fn role_delete(
        &self,
        request: AuthRoleDeleteRequest,
    ) -> Result<AuthRoleDeleteResponse, Error> {
        let name = "/etcdserverpb.Auth/RoleDelete";
        call!(self, name, Write, AuthClient::role_delete, request)
    }

    /// Grants a permission to a role. It replaces one for the same range.
    pub async fn role_grant_permission(
        &self,
        request: AuthRoleGrantPermissionRequest,
    ) -> Result<AuthRoleGrantPermissionResponse, Error> {
        let name = "/etcdserverpb.Auth/RoleGrantPermission";
        call!(
            self,
            name,
            Write,
            AuthClient::role_grant_permission,
            request
        )
    }

    /// Revokes the permission for exactly this range from a role.
    pub async fn role_revoke_permission(
        &self,
        request: AuthRoleRevokePermissionRequest,
    ) -> Result<AuthRoleRevokePermissionResponse, Error> {
        let name = "/etcdserverpb.Auth/RoleRevokePermission";
        call!(
            self,
            name,
            Write,
            AuthClient::role_revoke_permission,
            request
        )
    }
}
