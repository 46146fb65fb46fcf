//! The body of a snapshot that is sent to a member: a length, the snapshot message, and the
//! database up to the end of the body.

use super::StreamError;
use super::message::{MessageDecoder, encode};
use crate::raftpb::{Message, MessageType};
use bytes::{Bytes, BytesMut};

/// Largest message in front of a snapshot's database, as in etcd.
pub(crate) const PEER_SNAPSHOT_MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The format of the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// A bbolt file, which every member accepts.
    File,
    /// A sequence of entries, which only members of Tenet accept.
    Entries,
}

impl Form {
    /// The content type of the request.
    #[must_use]
    pub const fn content_type(self) -> &'static str {
        match self {
            Form::File => "application/octet-stream",
            Form::Entries => "application/x-tenet-entries",
        }
    }

    /// The format for a content type. etcd does not check it, so any other type means a file.
    #[must_use]
    pub fn of_content_type(text: &str) -> Form {
        match text == Form::Entries.content_type() {
            true => Form::Entries,
            false => Form::File,
        }
    }
}

/// Encodes the part before the database.
///
/// # Panics
/// If the message is not a snapshot message.
#[must_use]
pub fn encode_head(message: &Message) -> Bytes {
    assert_eq!(
        message.msg_type,
        MessageType::Snap as i32,
        "only a snapshot message is followed by a database"
    );
    let mut out = BytesMut::new();
    encode(message, &mut out);
    out.freeze()
}

/// Decodes the message at the beginning of a body.
#[derive(Debug)]
pub struct SnapshotDecoder(MessageDecoder);

impl Default for SnapshotDecoder {
    fn default() -> Self {
        SnapshotDecoder::new()
    }
}

impl SnapshotDecoder {
    /// Creates the decoder of a new body.
    #[must_use]
    pub fn new() -> Self {
        SnapshotDecoder(MessageDecoder::with_limit(PEER_SNAPSHOT_MESSAGE_BYTES_MAX))
    }

    /// Adds received bytes. Once the message is complete, returns it and the bytes after it, which
    /// belong to the database; later pieces belong to the database too and must not be added here.
    ///
    /// # Errors
    /// If the body does not begin with a message.
    pub fn push(&mut self, piece: Bytes) -> Result<Option<(Message, Bytes)>, StreamError> {
        self.0.push(piece);
        let message = self.0.next_message()?;
        Ok(message.map(|message| (message, self.0.rest())))
    }

    /// The error of a body that ended before its message was complete.
    #[must_use]
    pub fn truncated(&self) -> StreamError {
        StreamError::Truncated {
            held_bytes: self.0.held_bytes(),
        }
    }
}
