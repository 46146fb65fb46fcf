//! The framing of Raft messages on the streams between members, as in etcd.
//!
//! There are three forms: [`message`] is for messages of any type, [`append`] is for appended
//! entries and omits what the receiver already knows, [`snapshot`] is a message followed by a
//! database. All numbers are 8 bytes, big-endian.
//!
//! Invariants: a decoder accepts bytes in pieces of any length and returns the same messages; of an
//! unfinished message it holds at most twice the received bytes, whatever length the message
//! claims; after its first error a stream is unusable. A decoded message shares the memory of the
//! received piece. Nothing here knows connections, or what a message means.

pub mod append;
pub mod message;
pub mod renewals;
pub mod snapshot;

mod gather;

use crate::raftpb::{Message, MessageType};

pub use append::{AppendDecoder, AppendEncoder};
pub use message::MessageDecoder;
pub use renewals::{RENEWALS_PATH, decode_renewals, encode_renewals};
pub use snapshot::{Form, SnapshotDecoder};

/// The path at which a member has its [`SelfReport`](crate::tenetpb::SelfReport). etcd lacks it.
pub const REPORT_PATH: &str = "/tenet/report";
/// The path at which members help each other to repair themselves and to join. etcd lacks it.
pub const REPAIR_PATH: &str = "/tenet/repair";

/// Why a stream cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamError {
    /// A length exceeds its limit.
    TooLong {
        /// What is too long.
        what: &'static str,
        /// The length that was claimed or reached.
        len_bytes: u64,
        /// The limit.
        max_bytes: u64,
    },
    /// A message or an entry cannot be decoded.
    Undecodable {
        /// What was decoded.
        what: &'static str,
        /// The error text of the decoder.
        reason: String,
    },
    /// The type of a record is unknown.
    UnknownRecord(u8),
    /// There are more entries than indexes.
    IndexOverflow,
    /// The stream ended within a message.
    Truncated {
        /// Bytes of the incomplete part that had arrived.
        held_bytes: usize,
    },
}

impl std::fmt::Display for StreamError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            StreamError::TooLong {
                what,
                len_bytes,
                max_bytes,
            } => write!(
                f,
                "{what} of {len_bytes} bytes is longer than the {max_bytes} bytes that are accepted"
            ),
            StreamError::Undecodable { what, reason } => {
                write!(f, "the bytes of {what} cannot be decoded: {reason}")
            }
            StreamError::UnknownRecord(kind) => {
                write!(
                    f,
                    "a record of the unknown type {kind}: this is not a stream of append messages"
                )
            }
            StreamError::IndexOverflow => f.write_str("more entries than there are indexes"),
            StreamError::Truncated { held_bytes } => write!(
                f,
                "the stream ended in the middle of a message, {held_bytes} bytes into its last part"
            ),
        }
    }
}

impl std::error::Error for StreamError {}

/// Whether a message only shows that the connection is alive.
#[must_use]
pub fn is_link_heartbeat(message: &Message) -> bool {
    message.msg_type == MessageType::Heartbeat as i32 && message.from == 0 && message.to == 0
}

#[cfg(test)]
mod tests;
