//! Failures of commands: an exit code of etcdctl, and a text for standard error.

use std::io;

use tenet_client::Error;
use tenet_proto::ApiError;

/// etcdctl's exit codes, and two more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    Error,
    BadConnection,
    InvalidInput,
    BadFeature,
    Interrupted,
    Io,
    BadArgs,
    /// Standard output was closed. A shell reports this code for a program that SIGPIPE killed.
    ClosedPipe,
    /// A signal came while a password was typed.
    Signal,
    /// The exit code of a program that the command ran.
    Child(u8),
}

impl Exit {
    pub(crate) fn code(self) -> u8 {
        match self {
            Exit::Error => 1,
            Exit::BadConnection => 2,
            Exit::InvalidInput => 3,
            Exit::BadFeature => 4,
            Exit::Interrupted => 5,
            Exit::Io => 6,
            Exit::BadArgs => 128,
            Exit::ClosedPipe => 141,
            Exit::Signal => 255,
            Exit::Child(code) => code,
        }
    }
}

/// Why a command failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) exit: Exit,
    /// The text after `Error: `; `None` if everything has been printed.
    pub(crate) text: Option<String>,
    /// Whether the usage of the command is printed after the text.
    pub(crate) usage: bool,
}

impl Failure {
    pub(crate) fn new(exit: Exit, text: impl Into<String>) -> Failure {
        Failure {
            exit,
            text: Some(text.into()),
            usage: false,
        }
    }

    /// A wrong command line, which is answered with the usage.
    pub(crate) fn misused(text: impl Into<String>) -> Failure {
        Failure {
            usage: true,
            ..Failure::new(Exit::Error, text)
        }
    }

    pub(crate) fn silent(exit: Exit) -> Failure {
        Failure {
            exit,
            text: None,
            usage: false,
        }
    }

    /// A failure to write the output. If the reader closed the pipe, nothing is printed.
    pub(crate) fn of_output(error: io::Error) -> Failure {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Failure::silent(Exit::ClosedPipe),
            _ => Failure::new(Exit::Io, format!("cannot write the output: {error}")),
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::new(Exit::Error, error_text(&error))
    }
}

/// An error of a call in the words of etcd's client, which recognizes most of the API's errors, but
/// not all.
pub(crate) fn error_text(error: &Error) -> String {
    match error {
        Error::Api(api) if is_status_to_etcd(*api) => {
            format!("rpc error: code = {:?} desc = {api}", api.code())
        }
        error => error.to_string(),
    }
}

fn is_status_to_etcd(error: ApiError) -> bool {
    matches!(
        error,
        ApiError::InvalidClientApiVersion
            | ApiError::WatchCanceled
            | ApiError::PermissionNotGiven
            | ApiError::TimeoutWaitAppliedIndex
            | ApiError::Canceled
            | ApiError::DeadlineExceeded
            | ApiError::RangeStreamSortOrder
            | ApiError::RangeStreamFilters
            | ApiError::LeaderTransferTimeout
            | ApiError::UnknownMethod
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_the_words_of_etcds_client() {
        assert_eq!(
            error_text(&Error::Api(ApiError::Compacted)),
            "etcdserver: mvcc: required revision has been compacted"
        );
        assert_eq!(
            error_text(&Error::Api(ApiError::PermissionNotGiven)),
            "rpc error: code = InvalidArgument desc = etcdserver: permission not given"
        );
        assert_eq!(error_text(&Error::Deadline), "context deadline exceeded");
    }
}
