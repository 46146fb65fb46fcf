//! Finds out who makes a call, and serves the Auth service.
//!
//! What a user may do is decided in `tenet-state`, from replicated users and roles. Here a token, a
//! certificate or a password becomes the name of a user.

mod attempts;
mod jwt;
mod login;
mod passwords;
mod rights;
mod service;
mod tokens;

use crate::Node;
use attempts::Attempts;
use passwords::Passwords;
use std::borrow::Cow;
use std::sync::Arc;
use tenet_api::policy::Rights;
use tenet_api::{Call, Credentials, Status, Token};
use tenet_member::{AuthInfo, IssuedToken};
use tenet_proto::ApiError;
use tokens::TokenKind;

/// The settings of authentication, from flags.
#[derive(Clone, Debug)]
pub struct AuthOptions {
    /// The type of token and its options (`--auth-token`).
    pub token: String,
    /// Cost of a new password hash (`--bcrypt-cost`).
    pub bcrypt_cost: u32,
    /// Whether a client without a token is the user that its certificate names
    /// (`--client-cert-auth`).
    pub by_certificate: bool,
}

impl Default for AuthOptions {
    fn default() -> Self {
        AuthOptions {
            token: "simple".to_owned(),
            bcrypt_cost: bcrypt::DEFAULT_COST,
            by_certificate: false,
        }
    }
}

/// The part of a member that knows how clients prove who they are.
#[derive(Debug)]
pub struct Authenticator {
    tokens: TokenKind,
    by_certificate: bool,
    passwords: Arc<Passwords>,
    attempts: Attempts,
}

impl Authenticator {
    /// Creates it from the flags.
    ///
    /// # Errors
    /// If the options of the tokens are invalid, or their keys cannot be read.
    pub fn new(options: &AuthOptions) -> Result<Self, String> {
        Ok(Authenticator {
            tokens: TokenKind::parse(&options.token)?,
            passwords: Arc::new(Passwords::new(options.bcrypt_cost)),
            attempts: Attempts::new(passwords::threads()),
            by_certificate: options.by_certificate,
        })
    }

    /// Whether a client without a token is the user that its certificate names.
    pub(crate) fn by_certificate(&self) -> bool {
        self.by_certificate
    }

    /// The user of a token.
    #[inline]
    pub(crate) fn user_of_token<'a>(&self, node: &Node, token: &'a Token) -> Cow<'a, AuthInfo> {
        let user = match &self.tokens {
            // Asking for its user also renews a token.
            TokenKind::Simple => token
                .known(|| KnownToken::find(node, token))
                .filter(|known| node.tokens.user(&known.issued).is_some())
                .map(|known| Cow::Borrowed(&known.user)),
            TokenKind::Jwt(jwt) => {
                let text = std::str::from_utf8(token.text()).ok();
                text.map(|text| Cow::Owned(jwt.user_of(text)))
            }
            TokenKind::None => None,
        };
        user.unwrap_or(Cow::Owned(AuthInfo::Invalid))
    }
}

/// A simple token that was found. Calls borrow its user, and so write to nothing that they share
/// with other connections.
struct KnownToken {
    issued: Arc<IssuedToken>,
    user: AuthInfo,
}

impl KnownToken {
    #[cold]
    fn find(node: &Node, token: &Token) -> Option<KnownToken> {
        let issued = node.tokens.find(token.text())?;
        let user = node.tokens.user(&issued);
        let user = user.map_or(AuthInfo::Invalid, |user| AuthInfo::User(Arc::clone(user)));
        Some(KnownToken { issued, user })
    }
}

impl Node {
    /// The user that makes a call. While authentication is disabled nobody asks for it.
    #[inline]
    pub(crate) fn user_of<'a>(&self, call: &'a Call) -> Cow<'a, AuthInfo> {
        Cow::Owned(match (&call.credentials, call.token()) {
            // Authentication may be enabled while the call waits, and nobody would repeat it.
            (Credentials::Server, _) => AuthInfo::Member,
            _ if !self.auth_is_enabled() => AuthInfo::None,
            (_, Some(token)) => return self.auth.user_of_token(self, token),
            (_, None) => match &call.caller.common_name {
                Some(name) if self.auth.by_certificate => AuthInfo::User(name.as_str().into()),
                _ => AuthInfo::None,
            },
        })
    }

    /// Waits until this member has applied the entry that a token names, or has verified its
    /// signature.
    #[inline]
    pub(crate) async fn await_token(&self, call: &Call) {
        let Some(token) = call.token() else {
            return;
        };
        match &self.auth.tokens {
            TokenKind::Simple if token.is_known() => {}
            TokenKind::Simple => self.await_simple_token(token.text()).await,
            TokenKind::Jwt(jwt) if self.auth_is_enabled() => {
                if let Ok(token) = std::str::from_utf8(token.text()) {
                    jwt.check_apart(token).await;
                }
            }
            TokenKind::Jwt(_) | TokenKind::None => {}
        }
    }

    /// Checks the rights that do not depend on the keys of a request. A role that was granted just
    /// now may not have arrived, so a rejection is confirmed on the newest state.
    pub(crate) async fn check_rights(&self, call: &Call, rights: Rights) -> Result<(), Status> {
        if !self.auth_is_enabled() {
            return Ok(());
        }
        let who = self.user_of(call);
        let check = || match rights {
            Rights::Root => self.check_root(&who),
            Rights::User => self.check_user(&who),
            Rights::Open | Rights::Keys | Rights::Own => Ok(()),
        };
        match check() {
            Err(ApiError::PermissionDenied | ApiError::UserNotFound) if !self.is_standby() => {
                self.read_barrier().await?;
                Ok(check()?)
            }
            checked => Ok(checked?),
        }
    }
}
