//! Transfers snapshots: writes received ones to files, and streams the pieces of sent ones.
//!
//! The file of a received snapshot is deleted once it is installed or the transfer has failed.
//! Files that a killed process has left are deleted at the next start.

use bytes::Bytes;
use futures_core::Stream;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::task::{Context, Poll};
use tenet_disk::{Pacer, SnapshotSpace};
use tenet_peer::{Database, DatabaseError};
use tokio::io::AsyncWriteExt as _;
use tokio::sync::mpsc;

const PREFIX: &str = "received-";

/// Deletes the files that an earlier process has left.
pub(super) fn clean(dir: &Path) {
    let Ok(entries) = fs::read_dir(dir) else {
        return;
    };
    for entry in entries.flatten() {
        if entry.file_name().to_string_lossy().starts_with(PREFIX) {
            // A file that remains only takes space.
            let _ = fs::remove_file(entry.path());
        }
    }
}

pub(super) fn path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{PREFIX}{number}"))
}

/// Forwards the pieces of a received snapshot until the receiver is dropped.
pub(crate) async fn pass_on(
    mut database: Database,
    to: mpsc::Sender<Bytes>,
) -> Result<(), DatabaseError> {
    while let Some(piece) = database.next().await? {
        if to.send(piece).await.is_err() {
            break;
        }
    }
    Ok(())
}

/// The file of a received snapshot, deleted when dropped.
pub(super) struct Incoming(PathBuf, Pacer);

impl Incoming {
    pub(super) fn new(path: PathBuf, pacer: Pacer) -> Self {
        Incoming(path, pacer)
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// Receives the snapshot and writes it to the file.
    pub(super) async fn take(&self, mut database: Database) -> io::Result<()> {
        let file = tokio::fs::File::create(&self.0).await?;
        let mut file = tokio::io::BufWriter::with_capacity(256 * 1024, file);
        let mut space = SnapshotSpace::new(self.0.clone());
        while let Some(piece) = database.next().await.map_err(io::Error::other)? {
            space.take(piece.len() as u64)?;
            file.write_all(&piece).await?;
        }
        file.flush().await
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        let _ = tenet_disk::remove_large_file(&self.0, &self.1);
    }
}

/// The pieces of a snapshot that is being sent, as a stream.
pub(crate) struct Pieces(pub(crate) mpsc::Receiver<Result<Bytes, String>>);

impl Stream for Pieces {
    type Item = Result<Bytes, String>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.0.poll_recv(cx)
    }
}
