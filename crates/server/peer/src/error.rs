//! The error of a call to a peer.

use crate::body::ReadError;
use http::StatusCode;
use std::io;
use std::time::Duration;
use tenet_tls::TlsError;

/// Why a call to a peer has failed.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The connection failed.
    #[error("cannot connect: {0}")]
    Connect(io::Error),
    /// The URL requires TLS, but this member has no certificate.
    #[error("the peer URL requires TLS; set --peer-cert-file and --peer-key-file")]
    NoTls,
    /// TLS failed.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// A step timed out.
    #[error("{what} timed out after {} ms", after.as_millis())]
    Slow {
        /// The step.
        what: &'static str,
        /// The timeout.
        after: Duration,
    },
    /// The connection broke, or the peer did not send HTTP.
    #[error("{0}")]
    Http(String),
    /// The response is too long.
    #[error("the response is longer than {0} bytes")]
    TooLong(usize),
    /// The peer has returned an error.
    #[error("{status}: {text}")]
    Status {
        /// The HTTP status.
        status: StatusCode,
        /// The body as text.
        text: String,
    },
    /// The peer says that this member was removed from the cluster.
    #[error("the member has been permanently removed from the cluster")]
    Removed,
    /// The response is invalid.
    #[error("invalid response: {0}")]
    Answer(String),
    /// The snapshot to be sent could not be generated.
    #[error("{0}")]
    Snapshot(String),
}

impl CallError {
    /// Whether the host has answered that no member runs there.
    pub(crate) fn is_closed(&self) -> bool {
        match self {
            CallError::Connect(error) => error.kind() == io::ErrorKind::ConnectionRefused,
            other => other.is_out_of_service(),
        }
    }

    /// Whether a process has answered that it repairs its data, or waits for a cluster.
    pub(crate) fn is_out_of_service(&self) -> bool {
        matches!(self, CallError::Status { text, .. } if text.starts_with(tenet_proto::OUT_OF_SERVICE))
    }

    /// Converts an error of the HTTP library, with its source.
    pub(crate) fn http(error: hyper::Error) -> CallError {
        use std::error::Error as _;
        CallError::Http(match error.source() {
            // In TLS 1.3, a rejection of our certificate arrives after the handshake.
            Some(source) => match source.downcast_ref() {
                Some(source) => format!("{error}: {}", tenet_tls::reason_of(source)),
                None => format!("{error}: {source}"),
            },
            None => error.to_string(),
        })
    }
}

impl From<ReadError> for CallError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::TooLong(max) => CallError::TooLong(max),
            other => CallError::Http(other.to_string()),
        }
    }
}
