//! What can be wrong with an archive, in words for an operator.

use crate::name::{KeyId, Mark, Name};
use std::fmt;

/// Why an archive cannot be read or written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The directory or the object store has failed.
    #[error("{0}")]
    Bucket(String),
    /// One object cannot be used.
    #[error("{0} {1}")]
    Object(Box<Name>, Flaw),
    /// What was asked for cannot be restored.
    #[error("{cause}. {}", nearest_text(*.nearest))]
    Unavailable {
        /// Why not.
        cause: String,
        /// What can be, instead.
        nearest: Option<Mark>,
    },
    /// The archive has no objects.
    #[error("the archive is empty. Check the URL, and that a member runs with it as --backup-url")]
    Empty,
    /// The archive has the history of another cluster.
    #[error(
        "not writing into this archive: it has another history ({0}). To go on from it, start the \
         members with empty data directories and --backup-restore=latest. Otherwise move it away, or \
         choose another --backup-url"
    )]
    Foreign(String),
    /// A restored state is not the one that the cluster had.
    #[error("the state that is restored from {0} differs from the cluster's: {1}")]
    Differs(Box<Name>, String),
    /// The values of a restore cannot be written.
    #[error("failed to write the restored values: {0}")]
    Scratch(String),
    /// The member cannot give its state.
    #[error("failed to read the state of this member: {0}")]
    Member(String),
}

impl Error {
    pub(crate) fn of(name: &Name, flaw: Flaw) -> Error {
        Error::Object(Box::new(*name), flaw)
    }
}

fn nearest_text(nearest: Option<Mark>) -> String {
    match nearest {
        Some(mark) => format!("The nearest second that can be had is {}", Utc(mark.second)),
        None => "Nothing in the archive can be restored".to_owned(),
    }
}

/// What is wrong with an object.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Flaw {
    /// It is listed, or needed, but not there.
    #[error("is missing")]
    Missing,
    /// Its checksum or its tag is wrong.
    #[error("is damaged: it was cut, changed or renamed")]
    Damaged,
    /// A later release wrote it.
    #[error("has format {0}, which only a newer release of Tenet reads")]
    Newer(u8),
    /// The key that it was written with is not known.
    #[error("{}", key_text(*.0))]
    Key(KeyId),
    /// It does not continue the objects before it.
    #[error("belongs to another history than the objects before it")]
    Foreign,
    /// Its checksum is right, but its content is not.
    #[error("is invalid: {0}")]
    Invalid(String),
}

impl Flaw {
    /// Whether nobody can read the object, whatever their release and keys.
    pub(crate) fn is_lasting(&self) -> bool {
        !matches!(self, Flaw::Newer(_) | Flaw::Key(_))
    }
}

fn key_text(key: KeyId) -> String {
    match key {
        KeyId::NONE => {
            "is not encrypted. If the archive is from before --backup-key-file, add a last \
                        line \"none\" to that file"
                .to_owned()
        }
        key => format!("is encrypted with key {key}. Give a --backup-key-file that has this key"),
    }
}

/// A second as RFC 3339 writes it.
#[derive(Clone, Copy, Debug)]
pub struct Utc(pub i64);

impl fmt::Display for Utc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match jiff::Timestamp::from_second(self.0) {
            Ok(time) => time.fmt(f),
            Err(_) => write!(f, "second {}", self.0),
        }
    }
}
