//! The failure of a read, and the error that a client gets for it.

use tenet_mvcc::MvccError;
use tenet_proto::ApiError;
use tenet_store::ReadError;

/// Why a read has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadFailure {
    /// The request itself is at fault.
    #[error("{0}")]
    Refused(ApiError),
    /// The store cannot read a record; an operator must be informed.
    #[error(transparent)]
    Store(Box<ReadError>),
}

impl From<ApiError> for ReadFailure {
    fn from(error: ApiError) -> Self {
        ReadFailure::Refused(error)
    }
}

impl From<MvccError> for ReadFailure {
    fn from(error: MvccError) -> Self {
        ReadFailure::Refused(match error {
            MvccError::Compacted => ApiError::Compacted,
            MvccError::FutureRevision => ApiError::FutureRevision,
            MvccError::Read(error) => return ReadFailure::Store(error),
        })
    }
}

/// The error that a client gets.
impl From<ReadFailure> for ApiError {
    fn from(error: ReadFailure) -> Self {
        match error {
            ReadFailure::Refused(error) => error,
            ReadFailure::Store(_) => ApiError::Corrupt,
        }
    }
}
