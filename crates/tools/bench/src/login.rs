//! Connects as a user.
//!
//! Like other clients, each connection gets a token of its own and sends it with every call.

use bytes::Bytes;
use tenet_proto::etcdserverpb::{AuthenticateRequest, AuthenticateResponse};

use crate::BenchError;
use crate::options::Common;
use crate::wire::{self, CallError, Connection};

const AUTHENTICATE: &str = "/etcdserverpb.Auth/Authenticate";

/// A name with its password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct User {
    name: String,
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
    fn login(&self) -> Bytes {
        wire::frame(&AuthenticateRequest {
            name: self.name.clone(),
            password: self.password.clone(),
        })
    }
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

    #[test]
    fn a_password_may_contain_colons() {
        let user = User::parse("ann:a:b").unwrap().unwrap();
        assert_eq!((&*user.name, &*user.password), ("ann", "a:b"));
        assert_eq!(User::parse(""), Ok(None));
        assert!(User::parse("ann").is_err() && User::parse(":x").is_err());
    }
}
