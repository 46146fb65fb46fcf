//! The result of a call: a gRPC code and a text.

use std::borrow::Cow;
use tenet_proto::{ApiError, Code};

/// The status that ends a call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Status {
    /// The code.
    pub code: Code,
    /// The text for the client.
    pub text: Cow<'static, str>,
}

impl Status {
    /// Success.
    pub const OK: Status = Status {
        code: Code::Ok,
        text: Cow::Borrowed(""),
    };
    /// The status of a call whose client has gone. It is only recorded.
    pub const CANCELED: Status = Status {
        code: Code::Canceled,
        text: Cow::Borrowed("context canceled"),
    };
    /// The client's deadline has passed.
    pub const DEADLINE: Status = Status {
        code: Code::DeadlineExceeded,
        text: Cow::Borrowed("context deadline exceeded"),
    };
    /// The response was dropped to make space for others.
    pub const UNREAD: Status = Status {
        code: Code::Unavailable,
        text: Cow::Borrowed(
            "the response was dropped: the client did not read it, and the server is short of memory; \
             a write may have been applied",
        ),
    };

    /// Creates a status.
    pub fn new(code: Code, text: impl Into<Cow<'static, str>>) -> Status {
        Status {
            code,
            text: text.into(),
        }
    }
}

impl From<ApiError> for Status {
    fn from(error: ApiError) -> Status {
        Status::new(error.code(), error.text())
    }
}

/// The names that Go has for the codes, by number.
const NAMES: [&str; 17] = [
    "OK",
    "Canceled",
    "Unknown",
    "InvalidArgument",
    "DeadlineExceeded",
    "NotFound",
    "AlreadyExists",
    "PermissionDenied",
    "ResourceExhausted",
    "FailedPrecondition",
    "Aborted",
    "OutOfRange",
    "Unimplemented",
    "Internal",
    "Unavailable",
    "DataLoss",
    "Unauthenticated",
];

/// The name of the code with this number, for labels of metrics.
#[must_use]
pub fn code_name(number: usize) -> &'static str {
    NAMES[number]
}
