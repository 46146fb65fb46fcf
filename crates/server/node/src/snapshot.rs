//! The Snapshot call: streams the database file to a client, followed by its SHA-256.
//!
//! The file is generated on a background thread, which waits while the client is slower than it, and
//! stops when the client disconnects or reads nothing for [`SNAPSHOT_UNREAD_MS`]. At most
//! `SNAPSHOTS_MAX` run at once, since each holds one state and the pages that it is filling.

use crate::node::{ETCD_CLUSTER_VERSION, Node};
use aws_lc_rs::digest::{Context, SHA256};
use bytes::Bytes;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenet_base::limits::SNAPSHOT_UNREAD_MS;
use tenet_base::sizes::SNAPSHOT_BLOB_BYTES;
use tenet_member::{ApplyInput, Outcome, SnapshotError, SnapshotFile};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::SnapshotResponse;
use tenet_runtime::background;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

/// Pieces of a snapshot that wait to be sent.
pub(crate) const SNAPSHOT_STEPS_WAITING_MAX: usize = 2;

/// The error of a client that did not read its snapshot.
const CLIENT_STALLED: &str = "snapshot aborted: the client read nothing of it for too long";

/// A piece of the file, or why it could not be generated.
type Piece = Result<Bytes, String>;

/// The messages of a snapshot, as etcd sends them: the file in blobs, then a message with its
/// SHA-256 alone.
#[derive(Debug)]
pub(crate) struct SnapshotStream {
    pieces: mpsc::Receiver<Piece>,
    /// The unsent rest of the last piece.
    piece: Bytes,
    /// Unsent bytes of the file.
    left_bytes: u64,
    ended: bool,
}

impl Node {
    /// Starts a snapshot of what this member has applied. Waits while too many are running.
    ///
    /// # Errors
    /// If the member stops meanwhile.
    pub(crate) async fn start_snapshot(&self) -> Result<SnapshotStream, ApiError> {
        let permits = Arc::clone(&self.snapshots);
        let permit = permits.acquire_owned().await;
        let permit = permit.map_err(|_| ApiError::Stopped)?;
        let export = match self.ask_applier(ApplyInput::Export).await? {
            Outcome::Export(export) => export,
            other => unreachable!("a snapshot was answered with {other:?}"),
        };
        let (sender, pieces) = mpsc::channel(SNAPSHOT_STEPS_WAITING_MAX);
        let (announce, announced) = tokio::sync::oneshot::channel();
        let node = self.clone();
        background::spawn("snapshot", move || {
            let _permit = permit;
            let began = Instant::now();
            match SnapshotFile::plan(*export) {
                Ok(file) => {
                    let _ = announce.send(file.len_bytes());
                    let file = node.pacer.paced(file, piece_bytes);
                    if make(file, &sender, Duration::from_millis(SNAPSHOT_UNREAD_MS)) {
                        node.threads.metrics.snapshots.record(began.elapsed());
                        *node.threads.metrics.last_snapshot.lock() = Instant::now();
                    }
                }
                Err(error) => {
                    let _ = announce.send(0);
                    let _ = sender.blocking_send(Err(error.to_string()));
                }
            }
        })?;
        Ok(SnapshotStream {
            pieces,
            piece: Bytes::new(),
            left_bytes: announced.await.map_err(|_| ApiError::Stopped)?,
            ended: false,
        })
    }
}

/// The bytes of a piece of a snapshot, for the budget of background work.
pub(crate) fn piece_bytes(piece: &Result<Bytes, SnapshotError>) -> u64 {
    piece.as_ref().map_or(0, |bytes| bytes.len() as u64)
}

/// Generates the file and sends it with its checksum. Stops if the receiver is gone or takes
/// nothing for `patience`. Returns whether everything was sent.
fn make(
    file: impl Iterator<Item = Result<Bytes, SnapshotError>>,
    to: &mpsc::Sender<Piece>,
    patience: Duration,
) -> bool {
    let runtime = Handle::current();
    let give = |piece: Piece| runtime.block_on(to.send_timeout(piece, patience)).is_ok();
    let mut sum = Context::new(&SHA256);
    for piece in file {
        match piece {
            Ok(bytes) => {
                sum.update(&bytes);
                if !give(Ok(bytes)) {
                    return false;
                }
            }
            Err(error) => {
                give(Err(error.to_string()));
                return false;
            }
        }
    }
    give(Ok(Bytes::copy_from_slice(sum.finish().as_ref())))
}

impl SnapshotStream {
    /// The next message; `None` after the last.
    ///
    /// # Errors
    /// With a text, if the rest of the file cannot be generated or the client was too slow.
    pub(crate) async fn next(&mut self) -> Option<Result<SnapshotResponse, String>> {
        if self.ended {
            return None;
        }
        if self.piece.is_empty() {
            match self.pieces.recv().await {
                Some(Ok(piece)) => self.piece = piece,
                Some(Err(error)) => {
                    self.ended = true;
                    return Some(Err(error));
                }
                None => {
                    self.ended = true;
                    return Some(Err(CLIENT_STALLED.to_owned()));
                }
            }
        }
        let blob_bytes = self.piece.len().min(SNAPSHOT_BLOB_BYTES);
        // When nothing of the file is left, this piece is the checksum.
        self.ended = self.left_bytes == 0;
        self.left_bytes = self.left_bytes.saturating_sub(blob_bytes as u64);
        Some(Ok(SnapshotResponse {
            header: None,
            remaining_bytes: self.left_bytes,
            blob: self.piece.split_to(blob_bytes),
            version: ETCD_CLUSTER_VERSION.to_owned(),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::{Index, MemberId, Term};
    use tenet_proto::etcdserverpb::{InternalRaftRequest, PutRequest};
    use tenet_state::{Config, State};

    fn file_of_some_mb() -> SnapshotFile {
        let mut state = State::new(Config {
            member: MemberId(1),
            min_lease_ttl_s: 2,
            quota_bytes: 0,
            learners_max: 1,
        });
        for index in 1..=4 {
            let request = InternalRaftRequest {
                id: index,
                put: Some(PutRequest {
                    key: format!("k{index}").into(),
                    value: vec![7; 1 << 20].into(),
                    ..PutRequest::default()
                }),
                ..InternalRaftRequest::default()
            };
            state.apply(Index(index), Term(1), &request).unwrap();
        }
        SnapshotFile::plan(state.export()).unwrap()
    }

    #[tokio::test]
    async fn a_client_that_reads_nothing_gets_an_error() {
        let (sender, pieces) = mpsc::channel(SNAPSHOT_STEPS_WAITING_MAX);
        let file = file_of_some_mb();
        let left_bytes = file.len_bytes();
        let made = tokio::task::spawn_blocking(move || make(file, &sender, Duration::ZERO));
        assert!(!made.await.unwrap());
        let mut stream = SnapshotStream {
            pieces,
            piece: Bytes::new(),
            left_bytes,
            ended: false,
        };
        let mut last = None;
        while let Some(message) = stream.next().await {
            last = Some(message);
        }
        assert_eq!(last, Some(Err(CLIENT_STALLED.to_owned())));
    }
}
