//! The content of a snapshot between simulated members, in either form.

use bytes::{Bytes, BytesMut};
use tenet_base::disk::Scratch;
use tenet_member::{EntryStream, Receiver, SnapshotError, SnapshotFile, TakeInError};
use tenet_proto::peer::Form;
use tenet_proto::raftpb::Snapshot;
use tenet_state::{Export, State};

/// Bytes that are received at once.
const PIECE_BYTES: usize = 1_000;

/// An encoded state.
#[derive(Clone, Debug)]
pub struct SentState {
    form: Form,
    bytes: Bytes,
}

impl SentState {
    /// Encodes a state. The form alternates with the applied index, so that both are used.
    /// `None` if a value cannot be read.
    pub(crate) fn of(export: Export) -> Option<Self> {
        if export.applied.0.get().is_multiple_of(2) {
            return SentState::gather(Form::Entries, EntryStream::new(export));
        }
        SentState::gather(Form::File, SnapshotFile::plan(export).ok()?)
    }

    fn gather(
        form: Form,
        pieces: impl Iterator<Item = Result<Bytes, SnapshotError>>,
    ) -> Option<Self> {
        let mut bytes = BytesMut::new();
        for piece in pieces {
            bytes.extend_from_slice(&piece.ok()?);
        }
        let bytes = bytes.freeze();
        Some(SentState { form, bytes })
    }

    /// Decodes the state of a snapshot with the metadata `snapshot`.
    pub(crate) fn take_in(
        self,
        receiver: &Receiver,
        snapshot: &Snapshot,
        scratch: Box<dyn Scratch>,
    ) -> Result<Box<State>, TakeInError> {
        if self.form == Form::File {
            return receiver.state(self.bytes, snapshot, scratch);
        }
        let mut import = receiver.incoming(scratch);
        for piece in self.bytes.chunks(PIECE_BYTES) {
            import.push(piece)?;
        }
        import.finish(snapshot)
    }
}
