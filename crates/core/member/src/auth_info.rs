//! The identity of a client, as its token or certificate proves it.

use bytes::Bytes;
use std::sync::Arc;
use tenet_proto::ApiError;
use tenet_state::{Auth, ROOT, Requester};

/// The identity of a client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum AuthInfo {
    /// It sent no credentials.
    #[default]
    None,
    /// It sent a token that is not valid.
    Invalid,
    /// A user, whatever the auth revision: by a simple token or a certificate.
    User(Arc<str>),
    /// A user by a token that holds for one auth revision (JWT).
    UserAt(Arc<str>, u64),
    /// A user by a token, for as long as the user has the password with this hash.
    Login(Arc<(Arc<str>, Bytes)>),
    /// The member itself, with all rights.
    Member,
}

impl AuthInfo {
    /// The user of a request under the present rules.
    ///
    /// # Errors
    /// `InvalidAuthToken`, or `PermissionDenied` for a login that has ended, if authentication is enabled.
    pub fn requester<'a>(&'a self, auth: &Auth) -> Result<Requester<'a>, ApiError> {
        let (user, auth_revision) = match self {
            _ if !auth.is_enabled() => return Ok(Requester::default()),
            AuthInfo::None => return Ok(Requester::default()),
            AuthInfo::Invalid => return Err(ApiError::InvalidAuthToken),
            AuthInfo::User(name) => (&**name, auth.revision()),
            AuthInfo::UserAt(name, revision) => (&**name, *revision),
            AuthInfo::Login(login) => match auth.user(&login.0) {
                Some(user) if user.password == login.1 => (&*login.0, auth.revision()),
                _ => return Err(ApiError::PermissionDenied),
            },
            AuthInfo::Member => (ROOT, auth.revision()),
        };
        Ok(Requester {
            user,
            auth_revision,
        })
    }

    /// The name of the user, if it is one.
    #[must_use]
    pub fn name(&self) -> Option<&Arc<str>> {
        match self {
            AuthInfo::User(name) | AuthInfo::UserAt(name, _) => Some(name),
            AuthInfo::Login(login) => Some(&login.0),
            AuthInfo::None | AuthInfo::Invalid | AuthInfo::Member => None,
        }
    }

    /// The user of a token, until the password that the user has in `auth` is changed or the user is deleted.
    /// Each hash has its own salt, so no later one equals it.
    #[must_use]
    pub fn login(&self, auth: &Auth) -> AuthInfo {
        let Some(name) = self.name() else {
            return self.clone();
        };
        match auth.user(name) {
            Some(user) => AuthInfo::Login(Arc::new((Arc::clone(name), user.password.clone()))),
            None => AuthInfo::Invalid,
        }
    }

    /// The same user at any auth revision: for what goes on after the token was checked.
    #[must_use]
    pub fn lasting(&self) -> AuthInfo {
        match self {
            AuthInfo::UserAt(name, _) => AuthInfo::User(Arc::clone(name)),
            other => other.clone(),
        }
    }

    /// Whether a write that was rejected for an old auth revision may be proposed again: the
    /// identity does not depend on the revision.
    #[must_use]
    pub fn outlives_revisions(&self) -> bool {
        matches!(self, AuthInfo::User(_) | AuthInfo::Member)
    }
}
