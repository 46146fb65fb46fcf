//! The context of a call: method, caller, deadline, trace and origin.

use crate::activity::PassedOver;
use crate::metrics::{ClientVersions, VersionCounters};
use crate::trace::Draws;
use crate::{Method, Steps, Token};
use bytes::Bytes;
use parking_lot::Mutex;
use std::fmt;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, OnceLock};
use tokio::time::Instant;

/// A call, independent of its transport. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Call {
    /// The method.
    pub method: Method,
    /// The client at the other end of the connection.
    pub caller: Arc<Caller>,
    /// The deadline of the client.
    pub deadline: Option<Instant>,
    /// The client's trace, if it sent one.
    pub trace: Option<Box<TraceContext>>,
    /// What made the call.
    pub origin: Origin,
    /// How the caller proves who it is.
    pub credentials: Credentials,
    /// When its write, if it is one, reached its steps.
    pub steps: Steps,
}

/// How a caller proves who it is.
#[derive(Clone, Debug, Default)]
pub enum Credentials {
    /// By nothing but the certificate of its connection, if it has one.
    #[default]
    Connection,
    /// By a token, which takes precedence over the certificate.
    Token(Arc<Token>),
    /// By the first token of its connection. Most connections never have another, and their calls need
    /// no reference to it.
    FirstToken,
    /// The server itself makes the call, and has all rights.
    Server,
}

/// What made a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The client itself.
    Client,
    /// The lock service, for a client.
    Lock,
    /// The election service, for a client.
    Election,
    /// A health check.
    Health,
    /// Automatic compaction.
    AutoCompaction,
}

impl Origin {
    /// The value of the log field `origin`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Origin::Client => "client",
            Origin::Lock => "lock",
            Origin::Election => "election",
            Origin::Health => "health",
            Origin::AutoCompaction => "auto-compaction",
        }
    }
}

impl Call {
    /// Creates a call of the server itself.
    #[must_use]
    pub fn of_server(method: Method, origin: Origin) -> Call {
        Call {
            method,
            caller: Arc::default(),
            deadline: None,
            trace: None,
            origin,
            credentials: Credentials::Server,
            steps: Steps::default(),
        }
    }

    /// The token of the caller, if it sent one.
    #[inline]
    #[must_use]
    pub fn token(&self) -> Option<&Token> {
        match &self.credentials {
            Credentials::Token(token) => Some(token),
            Credentials::FirstToken => self.caller.first_token.get(),
            Credentials::Connection | Credentials::Server => None,
        }
    }

    /// Creates a call that a part of the server makes for the client of this one.
    #[must_use]
    pub fn derived(&self, origin: Origin, method: Method) -> Call {
        Call {
            method,
            origin,
            ..self.clone()
        }
    }
}

/// The client at the other end of a connection.
#[derive(Debug, Default)]
pub struct Caller {
    /// The address, as it is logged.
    pub address: String,
    /// The common name of the client certificate, if there is one.
    pub common_name: Option<String>,
    /// Whether the client runs on this machine.
    pub is_local: bool,
    /// Bytes of large responses that its calls have made, and that are not queued for its socket yet.
    pub unsent_bytes: AtomicUsize,
    /// The API version of the first call, cached because later calls usually have the same.
    version: OnceLock<KnownVersion>,
    first_token: OnceLock<Token>,
    /// The token of the last call that had another one.
    token: Mutex<Option<Arc<Token>>>,
    /// The calls since the last one that was looked at for the statistics of activity.
    pub(crate) passed_over: PassedOver,
    /// Decides which of its calls are traced.
    pub(crate) trace_draws: Draws,
}

#[derive(Debug)]
struct KnownVersion {
    /// The value of `client-api-version`, if the client sent one.
    name: Option<Box<[u8]>>,
    counters: Arc<VersionCounters>,
}

impl Caller {
    /// Creates the caller of a connection.
    #[must_use]
    pub fn new(address: String, common_name: Option<String>, is_local: bool) -> Caller {
        Caller {
            address,
            common_name,
            is_local,
            unsent_bytes: AtomicUsize::new(0),
            version: OnceLock::new(),
            first_token: OnceLock::new(),
            token: Mutex::default(),
            passed_over: PassedOver::default(),
            trace_draws: Draws::default(),
        }
    }

    /// Whether the client runs on this machine or has a certificate. Only such clients may look into
    /// the server and change it.
    #[must_use]
    pub fn is_near_or_certified(&self) -> bool {
        self.is_local || self.common_name.is_some()
    }

    /// The credentials of a call with this token.
    #[inline]
    #[must_use]
    pub fn credentials(&self, text: &[u8]) -> Credentials {
        let new = || Token::new(Bytes::copy_from_slice(text));
        match self.first_token.get_or_init(new).text() == text {
            true => Credentials::FirstToken,
            false => Credentials::Token(self.token(text)),
        }
    }

    /// The token with this text: that of the last call, if it had the same.
    fn token(&self, text: &[u8]) -> Arc<Token> {
        let mut last = self.token.lock();
        match &*last {
            Some(token) if token.text() == text => Arc::clone(token),
            _ => {
                let token = Arc::new(Token::new(Bytes::copy_from_slice(text)));
                Arc::clone(last.insert(token))
            }
        }
    }

    /// Counts a call by its `client-api-version`. Returns false if that is not valid UTF-8.
    pub(crate) fn count_version(
        &self,
        versions: &ClientVersions,
        version: Option<&[u8]>,
        is_unary: bool,
    ) -> bool {
        if let Some(known) = self.version.get()
            && known.name.as_deref() == version
        {
            known.counters.count(is_unary);
            return true;
        }
        let Ok(name) = version.map_or(Ok("unknown"), std::str::from_utf8) else {
            return false;
        };
        let counters = versions.get(name);
        counters.count(is_unary);
        // Only the version of the first call is cached. Others are looked up for each call.
        let _ = self.version.set(KnownVersion {
            name: version.map(Into::into),
            counters,
        });
        true
    }
}

/// The client's trace (W3C Trace Context, the header `traceparent`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TraceContext {
    /// The ID of the trace.
    pub trace_id: u128,
    /// The ID of the client's span.
    pub parent_id: u64,
    /// Whether the client records the trace.
    pub is_sampled: bool,
}

impl TraceContext {
    /// Parses a `traceparent`. `None` if it is malformed; the call continues without a trace then.
    #[must_use]
    pub fn parse(header: &[u8]) -> Option<TraceContext> {
        let text = std::str::from_utf8(header).ok()?;
        let is_hex = |part: &str| part.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
        let mut parts = text.split('-');
        let mut part = |len: usize| {
            parts
                .next()
                .filter(|part| part.len() == len && is_hex(part))
        };
        let (version, trace, parent, flags) = (part(2)?, part(32)?, part(16)?, part(2)?);
        // Only later versions of the format may have more parts.
        if version == "ff" || (version == "00" && parts.next().is_some()) {
            return None;
        }
        let context = TraceContext {
            trace_id: u128::from_str_radix(trace, 16).ok()?,
            parent_id: u64::from_str_radix(parent, 16).ok()?,
            is_sampled: u8::from_str_radix(flags, 16).ok()? & 1 == 1,
        };
        (context.trace_id != 0 && context.parent_id != 0).then_some(context)
    }
}

impl fmt::Display for TraceContext {
    /// Writes the ID of the trace.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.trace_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traces_are_read_as_the_standard_says() {
        let valid = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        let context = TraceContext::parse(valid.as_bytes()).expect("valid");
        assert_eq!(context.to_string(), "4bf92f3577b34da6a3ce929d0e0e4736");
        assert_eq!(context.parent_id, 0x00f0_67aa_0ba9_02b7);
        assert!(context.is_sampled);
        for bad in [
            "",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7",
            "00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01",
            "00-00000000000000000000000000000000-00f067aa0ba902b7-01",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-more",
            "ff-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
        ] {
            assert_eq!(TraceContext::parse(bad.as_bytes()), None, "{bad}");
        }
        let later = format!("01{}-more", &valid[2..]);
        assert!(TraceContext::parse(later.as_bytes()).is_some());
    }

    #[test]
    fn each_call_of_a_connection_has_the_token_that_it_sent() {
        let plain = Call::of_server(Method::KvPut, Origin::Client);
        let sent = ["first.1", "second.2", "first.1", "", "first.10", "second.2"];
        let calls = sent.map(|text| Call {
            credentials: plain.caller.credentials(text.as_bytes()),
            ..plain.clone()
        });
        for (call, text) in calls.iter().zip(sent) {
            assert_eq!(call.token().expect("one was sent").text(), text);
        }
        assert!(plain.token().is_none());
    }

    #[test]
    fn a_connection_counts_its_calls_by_version() {
        let (caller, versions) = (Caller::default(), ClientVersions::default());
        assert!(caller.count_version(&versions, Some(b"3.7"), true));
        assert!(caller.count_version(&versions, Some(b"3.7"), false));
        assert!(caller.count_version(&versions, None, true));
        assert!(!caller.count_version(&versions, Some(b"\xff"), true));
        let counted = |name: &str| {
            let counters = versions.get(name);
            let [(_, stream), (_, unary)] = counters.sums();
            (unary, stream)
        };
        assert_eq!(counted("3.7"), (1, 1));
        assert_eq!(counted("unknown"), (1, 0));
    }
}
