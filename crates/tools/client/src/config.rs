//! The settings of a client: endpoints, limits, credentials, and the observer of failed attempts.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tenet_tls::ClientTls;

use crate::{Peer, Status};

/// Largest request that the client sends (etcdctl's `--max-request-bytes` 0).
const CLIENT_SEND_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Largest response that the client accepts (etcdctl's `--max-recv-bytes` 0).
const CLIENT_RECEIVE_BYTES_MAX: usize = (1 << 31) - 1;
/// Attempts of the client for one call.
const CLIENT_ATTEMPTS_MAX: u32 = 100;

/// The settings of a [`Client`](crate::Client). [`Config::new`] gives etcd's defaults.
#[derive(Clone)]
pub struct Config {
    /// Where the members listen: `host:port`, `http://host:port`, `https://host:port`, `unix:path`,
    /// `unixs:path`.
    pub endpoints: Vec<String>,
    /// Certificates, for endpoints that do not say `http`. Without them, TLS is used only for
    /// endpoints that ask for it, with the authorities that the system trusts.
    pub tls: Option<ClientTls>,
    /// Pings on connections with running calls; `None` for no pings.
    pub keep_alive: Option<KeepAlive>,
    /// Largest request in bytes.
    pub send_bytes_max: usize,
    /// Largest response in bytes.
    pub receive_bytes_max: usize,
    /// Most attempts at one call.
    pub attempts_max: u32,
    /// The user of the calls, for clusters with authentication.
    pub credentials: Option<Credentials>,
    /// Receives every failed attempt at a unary call.
    pub observer: Option<Arc<dyn Observer>>,
}

impl Config {
    /// The defaults, with these endpoints.
    pub fn new<E: Into<String>>(endpoints: impl IntoIterator<Item = E>) -> Config {
        Config {
            endpoints: endpoints.into_iter().map(Into::into).collect(),
            tls: None,
            keep_alive: None,
            send_bytes_max: CLIENT_SEND_BYTES_MAX,
            receive_bytes_max: CLIENT_RECEIVE_BYTES_MAX,
            attempts_max: CLIENT_ATTEMPTS_MAX,
            credentials: None,
            observer: None,
        }
    }

    /// Limits the size of messages, as flags give it: numbers below 1 leave the default.
    pub fn limit_messages(&mut self, send_bytes_max: i64, receive_bytes_max: i64) {
        for (given, limit) in [
            (send_bytes_max, &mut self.send_bytes_max),
            (receive_bytes_max, &mut self.receive_bytes_max),
        ] {
            if let Ok(given @ 1..) = usize::try_from(given) {
                *limit = given;
            }
        }
    }
}

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config")
            .field("endpoints", &self.endpoints)
            .field("keep_alive", &self.keep_alive)
            .field("send_bytes_max", &self.send_bytes_max)
            .field("receive_bytes_max", &self.receive_bytes_max)
            .field("attempts_max", &self.attempts_max)
            .field("credentials", &self.credentials)
            .finish_non_exhaustive()
    }
}

/// When to ping the server, and how long to wait for its reply before the connection is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeepAlive {
    /// Silence before a ping. Servers reject pings that come too often, so less than 10 s counts as
    /// 10 s.
    pub interval: Duration,
    /// Time that the server has to reply to a ping.
    pub timeout: Duration,
}

impl KeepAlive {
    /// Pings after this silence, as flags give it: zero disables pings.
    #[must_use]
    pub fn after(interval: Duration, timeout: Duration) -> Option<KeepAlive> {
        (!interval.is_zero()).then_some(KeepAlive { interval, timeout })
    }
}

/// The user that the client calls as.
#[derive(Clone, PartialEq, Eq)]
pub enum Credentials {
    /// A name and a password, which the client exchanges for a token.
    Password {
        /// Name of the user.
        user: String,
        /// Password of the user.
        password: String,
    },
    /// A token that was issued elsewhere.
    Token(String),
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Credentials::Password { user, .. } => write!(f, "Password({user:?})"),
            Credentials::Token(_) => f.write_str("Token"),
        }
    }
}

/// Why the settings make no client.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// There is no endpoint.
    #[error("etcdclient: no available endpoints")]
    NoEndpoints,
    /// TLS cannot be set up.
    #[error("{0}")]
    Tls(String),
    /// The token cannot be sent.
    #[error("the authentication token has characters that metadata cannot carry")]
    Token,
    /// The limits contradict each other.
    #[error(
        "gRPC message recv limit ({receive} bytes) must be greater than send limit ({send} bytes)"
    )]
    Limits {
        /// Largest response in bytes.
        receive: usize,
        /// Largest request in bytes.
        send: usize,
    },
}

/// Receives failures that calls may hide by a retry, for logs.
pub trait Observer: Send + Sync {
    /// An attempt at a unary call has failed. The call may be repeated.
    fn attempt_failed(&self, attempt: &FailedAttempt<'_>);
}

/// One failed attempt.
#[derive(Clone, Copy, Debug)]
pub struct FailedAttempt<'a> {
    /// First endpoint of the client, without its scheme.
    pub target: &'a str,
    /// Full name of the method: `/etcdserverpb.KV/Range`.
    pub method: &'a str,
    /// The number of the attempt, from 0.
    pub attempt: u32,
    /// The connection that was used; `None` if there was none.
    pub peer: Option<&'a Peer>,
    /// The outcome.
    pub status: &'a Status,
}
