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
    ///
    /// # Panics
    /// If it cannot be encoded.
    pub(crate) fn of(export: Export) -> Self {
        if export.applied.0.get().is_multiple_of(2) {
            return SentState::gather(Form::Entries, EntryStream::new(export));
        }
        let file = SnapshotFile::plan(export).expect("it fits into the format");
        SentState::gather(Form::File, file)
    }

    fn gather(form: Form, pieces: impl Iterator<Item = Result<Bytes, SnapshotError>>) -> Self {
        let mut bytes = BytesMut::new();
        for piece in pieces {
            bytes.extend_from_slice(&piece.expect("all values can be read"));
        }
        let bytes = bytes.freeze();
        SentState { form, bytes }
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
