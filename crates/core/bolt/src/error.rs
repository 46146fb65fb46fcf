//! The errors of reading and of writing a file.

/// Why a file cannot be read. Offsets count from the start of the file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoltError {
    /// Neither of the two meta pages is valid.
    #[error(
        "no bbolt database: neither of its two meta pages has the magic number, version 2 and a valid checksum"
    )]
    NotADatabase,
    /// The file is shorter than its meta page says.
    #[error(
        "the file ends at byte {len_bytes}, but its pages reach to byte {needed_bytes}: it was not copied whole"
    )]
    Truncated {
        /// The length of the file.
        len_bytes: u64,
        /// The length according to the meta page.
        needed_bytes: u64,
    },
    /// The bytes do not match the format.
    #[error("damaged at byte {offset}: {reason}")]
    Damaged {
        /// The position of the error.
        offset: u64,
        /// What is wrong.
        reason: String,
    },
    /// The bytes cannot be read.
    #[error("cannot read byte {offset}: {error}")]
    Source {
        /// The first requested byte.
        offset: u64,
        /// The error of the source.
        error: SourceError,
    },
}

impl BoltError {
    pub(crate) fn damaged(offset: u64, reason: impl Into<String>) -> Self {
        BoltError::Damaged {
            offset,
            reason: reason.into(),
        }
    }
}

/// Why entries cannot be written to a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// A key is not above the previous one.
    #[error("key {key} is not above {before}: keys must be unique and in ascending order")]
    Order {
        /// The key, escaped.
        key: String,
        /// The previous key, escaped.
        before: String,
    },
    /// A key or a value has a length that the format does not allow.
    #[error("a {what} of {len_bytes} bytes, but bbolt allows {allowed}")]
    Length {
        /// "key" or "value".
        what: &'static str,
        /// Its length.
        len_bytes: usize,
        /// The allowed lengths.
        allowed: &'static str,
    },
    /// There was an entry before the first bucket.
    #[error("an entry before the first bucket")]
    NoBucket,
    /// The second pass has other entries than the first.
    #[error("the second pass differs from the first: {pages} pages instead of {planned}")]
    Unplanned {
        /// Pages so far.
        pages: u64,
        /// Pages in the plan.
        planned: u64,
    },
}

/// Why bytes cannot be read, as text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SourceError(pub String);
