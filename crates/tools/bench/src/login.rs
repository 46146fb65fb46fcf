//! Connects as a user, and logs in with right and wrong passwords.
//!
//! Like other clients, each connection gets a token of its own and sends it with every call.

use std::time::UNIX_EPOCH;

use bytes::Bytes;
use tenet_proto::Code;
use tenet_proto::etcdserverpb::{AuthenticateRequest, AuthenticateResponse};

use crate::BenchError;
use crate::options::Common;
use crate::wire::{self, CallError, Connection};

pub(crate) const AUTHENTICATE: &str = "/etcdserverpb.Auth/Authenticate";

/// A name with its password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct User {
    pub(crate) name: String,
    password: String,
}

impl User {
    /// Parses `NAME:PASSWORD`; an empty text is no user.
    pub(crate) fn parse(text: &str) -> Result<Option<User>, String> {
        if text.is_empty() {
            return Ok(None);
        }
        match text.split_once(':') {
            Some((name, password)) if !name.is_empty() => Ok(Some(User {
                name: name.to_owned(),
                password: password.to_owned(),
            })),
            _ => Err("--user must have the form NAME:PASSWORD".into()),
        }
    }

    /// The framed request for a token.
    pub(crate) fn login(&self) -> Bytes {
        self.login_with(self.password.clone())
    }

    /// The same with a wrong password. It has the time in it, because a server may remember the
    /// passwords of an earlier run.
    pub(crate) fn wrong_login(&self, operation: u64) -> Bytes {
        let time = UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
        self.login_with(format!("{time}-{operation}"))
    }

    fn login_with(&self, password: String) -> Bytes {
        wire::frame(&AuthenticateRequest {
            name: self.name.clone(),
            password,
        })
    }
}

/// Whether an error rejects a password, or says that too many wait to be checked.
pub(crate) fn is_refusal(error: &CallError) -> bool {
    let codes = [Code::InvalidArgument, Code::ResourceExhausted].map(|code| code as i32);
    matches!(error, CallError::Status { code, .. } if codes.contains(code))
}

/// Opens the connection with this number for calls of the method at `path`, and logs in if there is
/// a user. The connections are spread over the endpoints.
pub(crate) async fn connect(
    common: &Common,
    number: usize,
    path: &'static str,
) -> Result<Connection, BenchError> {
    let endpoint = common.endpoint(number);
    let opened = async {
        let Some(user) = &common.user else {
            return Connection::open(endpoint, path).await;
        };
        let mut connection = Connection::open(endpoint, AUTHENTICATE).await?;
        let answer: AuthenticateResponse = connection.call_decoded(user.login()).await?;
        connection.with_method(path, Some(&answer.token))
    };
    let opened = opened
        .await
        .map(|opened| opened.with_timeout(common.timeout));
    opened.map_err(|source| match source {
        CallError::Status { .. } => BenchError::Login(source),
        source => BenchError::Connect {
            endpoint: endpoint.to_owned(),
            source,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_proto::prost::Message;

    #[test]
    fn a_password_may_contain_colons() {
        let user = User::parse("ann:a:b").unwrap().unwrap();
        assert_eq!((&*user.name, &*user.password), ("ann", "a:b"));
        assert_eq!(User::parse(""), Ok(None));
        assert!(User::parse("ann").is_err() && User::parse(":x").is_err());
    }

    #[test]
    fn every_wrong_password_is_another_one() {
        let user = User::parse("ann:secret").unwrap().unwrap();
        let password = |request: Bytes| {
            let request = AuthenticateRequest::decode(request.slice(5..)).unwrap();
            request.password
        };
        assert_eq!(password(user.login()), "secret");
        let wrong = [1, 2].map(|operation| password(user.wrong_login(operation)));
        assert!(wrong[0] != wrong[1] && !wrong.contains(&"secret".to_owned()));
    }
}
