//! The user of a call that goes on after its token was checked.
//!
//! Such a call outlives the token, as in etcd, but not the password that the token was issued for. A user by
//! certificate has not used a password.

use super::tokens::TokenKind;
use crate::Node;
use tenet_api::Call;
use tenet_member::AuthInfo;
use tenet_proto::ApiError;

impl Node {
    /// The user of a call, until the password changes or the user is deleted.
    pub(crate) fn login_of(&self, call: &Call) -> AuthInfo {
        // Loaded first: a simple token that is valid afterwards is not older than this password.
        let view = self.views().load();
        let who = self.user_of(call);
        match call.token() {
            Some(_) => who.login(&view.cluster.auth),
            None => who.into_owned(),
        }
    }

    /// The same for a read of keys, which rejects a signed token from before the users last changed.
    pub(crate) fn reader_of(&self, call: &Call) -> AuthInfo {
        let login = self.login_of(call);
        let revision = self.views().load().cluster.auth.revision();
        match self.user_of(call).into_owned() {
            old @ AuthInfo::UserAt(_, signed) if signed < revision => old,
            _ => login,
        }
    }

    /// Rejects a signed token if the password has changed since the token was first checked here on its
    /// connection. A simple token ends by itself.
    pub(crate) fn check_signed_login(&self, call: &Call) -> Result<(), ApiError> {
        let (TokenKind::Jwt(_), Some(token)) = (&self.auth.tokens, call.token()) else {
            return Ok(());
        };
        let view = self.views().load();
        let auth = &view.cluster.auth;
        let login = token.known(|| match &*self.user_of(call) {
            // A member that is behind does not know the password yet.
            who @ AuthInfo::UserAt(_, signed) if *signed <= auth.revision() => {
                Some(who.login(auth))
            }
            _ => None,
        });
        match login.map(|login| login.requester(auth)) {
            Some(Err(_)) => Err(ApiError::InvalidAuthToken),
            _ => Ok(()),
        }
    }
}
