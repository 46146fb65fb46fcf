//! Why the files of a cluster were not written, and what the operator can do.

use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub(crate) enum InitError {
    #[error("{path}: {error}")]
    File {
        path: PathBuf,
        error: std::io::Error,
    },
    #[error(
        "{0} already has a cluster, and nothing was changed: use --renew or --add for that cluster, \
         or another --dir for a new one"
    )]
    Exists(PathBuf),
    #[error("{0} is not empty, and nothing was changed: choose another --dir")]
    NotEmpty(PathBuf),
    #[error("{0} exists, and nothing was changed: move it away, or choose another name")]
    Taken(PathBuf),
    #[error(
        "{0} does not exist: set --dir to the folder that `tenet init --members` wrote, on the machine \
         where it ran"
    )]
    NoCluster(PathBuf),
    #[error("another `tenet init` is running in {0}: wait for it to end")]
    Busy(PathBuf),
    #[error("{path} cannot be read: {error}; put back a copy of it")]
    Unreadable {
        path: PathBuf,
        error: serde_json::Error,
    },
    /// The request does not fit the cluster; the text says what to do.
    #[error("{0}")]
    Conflict(String),
    #[error(
        "the authority has ended: replace it, beginning with `tenet init --renew-authority add`"
    )]
    Ended,
    #[error("cannot make a certificate: {0}; if authority.json was edited, put back a copy of it")]
    Certificate(#[from] rcgen::Error),
}
