//! Snapshots between peers: makes the pieces of one that is sent, and the state of one that was received.
//!
//! Both run on a background thread. The state of this member changes only once a snapshot is whole.

use crate::node::Node;
use crate::snapshot::SNAPSHOT_STEPS_WAITING_MAX;
use crate::snapshot::piece_bytes;
use bytes::Bytes;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use tenet_bolt::{Source, SourceError};
use tenet_disk::{LateWrites, ScratchFile};
use tenet_member::{
    ApplyInput, EntryStream, Input, Outcome, SnapshotError, SnapshotFile, TakeInError, members_of,
};
use tenet_proto::ApiError;
use tenet_proto::peer::Form;
use tenet_proto::raftpb::{Message, Snapshot, SnapshotMetadata};
use tenet_runtime::background;
use tenet_state::State;
use tokio::sync::{mpsc, oneshot};

/// Why a received snapshot was not installed.
#[derive(Debug, thiserror::Error)]
pub(super) enum InstallSnapshotError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    File(#[from] TakeInError),
    #[error("the member is stopping")]
    Stopped,
}

/// The state of a received snapshot.
type Made = Result<Box<State>, TakeInError>;

/// Returns a state once all its values are on the disk. A failed write comes first, since it may be why
/// the state could not be made.
fn when_written(made: Made, writes: &LateWrites) -> Result<Box<State>, InstallSnapshotError> {
    writes.wait().map_err(io::Error::other)?;
    Ok(made?)
}

/// A snapshot of this member's state, to be sent to a peer.
#[derive(Debug)]
pub struct OutgoingSnapshot {
    /// Its index, term and configuration, and the members for those that run etcd 3.6.
    pub snapshot: Snapshot,
    /// The content in pieces, or why the rest could not be generated.
    pub pieces: mpsc::Receiver<Result<Bytes, String>>,
}

/// A received snapshot file.
struct SnapshotOnDisk {
    file: File,
    len_bytes: u64,
}

impl Source for SnapshotOnDisk {
    fn len_bytes(&self) -> u64 {
        self.len_bytes
    }

    fn read_at(&self, offset: u64, len: usize) -> Result<Bytes, SourceError> {
        let mut bytes = vec![0; len];
        self.file
            .read_exact_at(&mut bytes, offset)
            .map_err(|error| SourceError(error.to_string()))?;
        Ok(bytes.into())
    }
}

/// Sends all pieces, or stops when the receiver is gone. Tells `begun` when the first is sent.
fn send_all(
    pieces: impl Iterator<Item = Result<Bytes, SnapshotError>>,
    to: &mpsc::Sender<Result<Bytes, String>>,
    begun: oneshot::Sender<()>,
) {
    let mut begun = Some(begun);
    for piece in pieces {
        let piece = piece.map_err(|error| error.to_string());
        if to.blocking_send(piece).is_err() {
            return;
        }
        if let Some(begun) = begun.take() {
            let _ = begun.send(());
        }
    }
}

impl Node {
    /// Installs a snapshot that was received as a file.
    ///
    /// # Errors
    /// If the file is rejected; then the state is unchanged.
    pub(super) async fn receive_snapshot(
        &self,
        message: Message,
        path: &Path,
    ) -> Result<(), InstallSnapshotError> {
        let file = File::open(path)?;
        let len_bytes = file.metadata()?.len();
        let source = SnapshotOnDisk { file, len_bytes };
        let receiver = self.receiver.clone();
        self.install(message, path, move |snapshot, scratch| {
            receiver.state(source, snapshot, scratch)
        })
        .await
    }

    /// Installs a snapshot that arrives as a stream of entries. A scratch file is made beside `path`.
    ///
    /// # Errors
    /// If an entry is rejected or the stream ends too early; then the state is unchanged.
    pub(super) async fn receive_entries(
        &self,
        message: Message,
        path: &Path,
        mut pieces: mpsc::Receiver<Bytes>,
    ) -> Result<(), InstallSnapshotError> {
        let receiver = self.receiver.clone();
        self.install(message, path, move |snapshot, scratch| {
            let mut import = receiver.incoming(scratch);
            while let Some(piece) = pieces.blocking_recv() {
                import.push(&piece)?;
            }
            import.finish(snapshot)
        })
        .await
    }

    /// Builds the state in the background and hands it to the consensus actor. Its values go into drafts of
    /// the store, or else into a file beside `path`. Unlike sending, building is not paced, since this
    /// member is behind until it is done.
    async fn install(
        &self,
        message: Message,
        path: &Path,
        make: impl FnOnce(&Snapshot, Box<ScratchFile>) -> Made + Send + 'static,
    ) -> Result<(), InstallSnapshotError> {
        let snapshot = message.snapshot.as_deref().cloned().unwrap_or_default();
        let writes = LateWrites::default();
        let scratch = ScratchFile::create(&path.with_extension("scratch"))?;
        let cached_bytes_max = tenet_disk::cached_bytes_max(self.preload_bytes);
        let scratch = scratch.of_member(self.directory.roots().clone(), cached_bytes_max, &writes);
        let (sender, made) = oneshot::channel();
        background::spawn("snapshot", move || {
            let made = make(&snapshot, Box::new(scratch));
            drop(sender.send(when_written(made, &writes)));
        })
        .map_err(|_| InstallSnapshotError::Stopped)?;
        let state = made.await.map_err(|_| InstallSnapshotError::Stopped)??;
        let message = Box::new(message);
        self.threads
            .mailboxes
            .tell(Input::Snapshot { message, state });
        Ok(())
    }

    /// Starts a snapshot of what this member has applied, for a peer that takes the given form.
    ///
    /// Returns once the first piece is there. That takes a pass over the index, for which a peer that
    /// has been told of the snapshot would not wait.
    ///
    /// # Errors
    /// If the member stops.
    pub async fn outgoing_snapshot(&self, form: Form) -> Result<OutgoingSnapshot, ApiError> {
        let export = match self.ask_applier(ApplyInput::Export).await? {
            Outcome::Export(export) => export,
            other => unreachable!("unexpected outcome of an export: {other:?}"),
        };
        let snapshot = Snapshot {
            data: match form {
                Form::Entries => Bytes::new(),
                Form::File => members_of(&export),
            },
            metadata: Some(SnapshotMetadata {
                conf_state: Some(export.conf_state.clone()),
                index: export.applied.0.get(),
                term: export.applied.1.get(),
            }),
        };
        let (sender, pieces) = mpsc::channel(SNAPSHOT_STEPS_WAITING_MAX);
        let pacer = self.pacer.clone();
        // Only its bytes count, not its time: the peer is behind until it is done.
        let pay = move |piece: &_| pacer.spend(piece_bytes(piece), std::time::Duration::ZERO);
        let (begun, has_begun) = oneshot::channel();
        background::spawn("snapshot", move || match form {
            Form::Entries => {
                let entries = EntryStream::new(*export);
                send_all(entries.inspect(pay), &sender, begun);
            }
            Form::File => match SnapshotFile::plan(*export) {
                Ok(file) => send_all(file.inspect(pay), &sender, begun),
                Err(error) => send_all(std::iter::once(Err(error)), &sender, begun),
            },
        })?;
        has_begun.await.map_err(|_| ApiError::Stopped)?;
        Ok(OutgoingSnapshot { snapshot, pieces })
    }
}
