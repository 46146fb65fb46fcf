//! The stream with appended entries (etcd's msgappv2).
//!
//! Both ends remember the term and the last index of the previous message. A message that continues
//! there, in the same term, is sent without its envelope: only the entries and the commit index.
//! The first byte of each record is its type.

use super::StreamError;
use super::gather::Gather;
use super::message::{checked, decoded};
use crate::raftpb::{Entry, Message, MessageType};
use bytes::{BufMut, Bytes, BytesMut};
use prost::Message as _;
use tenet_base::MemberId;
use tenet_base::limits::PEER_MESSAGE_BYTES_MAX;
use tenet_base::sizes::PEER_ENTRY_OVERHEAD_BYTES;

/// The type of a record that only shows that the connection is alive.
const HEARTBEAT: u8 = 0;
/// The type of a record with entries that continue the last message.
const ENTRIES: u8 = 1;
/// The type of a record with a whole message.
const WHOLE: u8 = 2;

/// The bytes that show that a connection is alive.
pub const LINK_HEARTBEAT: &[u8] = &[HEARTBEAT];

/// The term and the last index of the previous message on a connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Position {
    term: u64,
    index: u64,
}

impl Position {
    /// Whether a message continues here, so that its envelope can be omitted.
    fn is_continued_by(self, message: &Message) -> bool {
        self.index == message.index
            && self.term == message.log_term
            && message.log_term == message.term
    }

    /// The position after a whole message.
    fn after(message: &Message) -> Position {
        Position {
            term: message.term,
            index: message
                .entries
                .last()
                .map_or(message.index, |entry| entry.index),
        }
    }

    /// The position `count` entries later.
    fn advanced(self, count: u64) -> Result<Position, StreamError> {
        let index = self
            .index
            .checked_add(count)
            .ok_or(StreamError::IndexOverflow)?;
        Ok(Position { index, ..self })
    }
}

/// Encodes the messages of one connection.
#[derive(Debug, Default)]
pub struct AppendEncoder {
    position: Position,
}

impl AppendEncoder {
    /// Creates the encoder of a new connection.
    #[must_use]
    pub fn new() -> Self {
        AppendEncoder::default()
    }

    /// Appends the encoded message to `out`.
    ///
    /// # Panics
    /// If the message has another type than `App`: the receiver would misread it.
    pub fn encode(&mut self, message: &Message, out: &mut BytesMut) {
        assert_eq!(
            message.msg_type,
            MessageType::App as i32,
            "only append messages are sent on this stream"
        );
        if self.position.is_continued_by(message) {
            self.encode_entries(message, out);
        } else {
            self.encode_whole(message, out);
        }
    }

    fn encode_entries(&mut self, message: &Message, out: &mut BytesMut) {
        // A buffer that grew with each entry would be copied again and again.
        let entries = message.entries.iter().map(|entry| 8 + entry.encoded_len());
        out.reserve(1 + 8 + entries.sum::<usize>() + 8);
        out.put_u8(ENTRIES);
        out.put_u64(message.entries.len() as u64);
        for entry in &message.entries {
            out.put_u64(entry.encoded_len() as u64);
            entry
                .encode(out)
                .expect("the buffer has space for the entry");
        }
        out.put_u64(message.commit);
        self.position = self
            .position
            .advanced(message.entries.len() as u64)
            .expect("a log has no more entries than indexes");
    }

    fn encode_whole(&mut self, message: &Message, out: &mut BytesMut) {
        out.put_u8(WHOLE);
        super::message::encode(message, out);
        self.position = Position::after(message);
    }
}

/// The next part of a record.
#[derive(Debug)]
enum Awaited {
    Kind,
    EntryCount,
    EntryLen,
    Entry(usize),
    Commit,
    WholeLen,
    Whole(usize),
}

/// Decodes the messages of one connection.
#[derive(Debug)]
pub struct AppendDecoder {
    gather: Gather,
    from: MemberId,
    to: MemberId,
    position: Position,
    awaited: Awaited,
    /// The entries of the record so far.
    entries: Vec<Entry>,
    /// The number of entries that are missing in the record.
    missing: u64,
    /// The size of the record so far, including its overhead in memory.
    record_bytes: u64,
}

impl AppendDecoder {
    /// Creates the decoder of a new connection on which `from` sends to `to`.
    #[must_use]
    pub fn new(from: MemberId, to: MemberId) -> Self {
        AppendDecoder {
            gather: Gather::default(),
            from,
            to,
            position: Position::default(),
            awaited: Awaited::Kind,
            entries: Vec::new(),
            missing: 0,
            record_bytes: 0,
        }
    }

    /// Adds received bytes.
    pub fn push(&mut self, piece: Bytes) {
        self.gather.push(piece);
    }

    /// The next message, or `None` until more has arrived. A record that only shows that the
    /// connection is alive is returned as a heartbeat with zero as its sender and receiver, as on
    /// the other stream.
    ///
    /// # Errors
    /// If this is not a stream of append messages.
    pub fn next_message(&mut self) -> Result<Option<Message>, StreamError> {
        loop {
            match self.step()? {
                Step::Starved => return Ok(None),
                Step::Onward => {}
                Step::Complete(message) => return Ok(Some(message)),
            }
        }
    }

    /// Bytes that are held and not returned yet, including the entries of an unfinished record.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.gather.held_bytes() + usize::try_from(self.record_bytes).unwrap_or(usize::MAX)
    }

    /// Checks at the end of the stream that nothing is missing.
    ///
    /// # Errors
    /// If it ended within a record.
    pub fn finish(&self) -> Result<(), StreamError> {
        let held_bytes = self.gather.held_bytes();
        if held_bytes > 0 || !matches!(self.awaited, Awaited::Kind) {
            return Err(StreamError::Truncated { held_bytes });
        }
        Ok(())
    }

    /// Reads one part of a record.
    fn step(&mut self) -> Result<Step, StreamError> {
        match self.awaited {
            Awaited::Kind => self.on_kind(),
            Awaited::EntryCount => {
                let Some(count) = self.gather.take_u64() else {
                    return Ok(Step::Starved);
                };
                self.missing = count;
                Ok(self.await_entry())
            }
            Awaited::EntryLen => self.on_entry_len(),
            Awaited::Entry(len) => self.on_entry(len),
            Awaited::Commit => self.on_commit(),
            Awaited::WholeLen => {
                let Some(len) = self.gather.take_u64() else {
                    return Ok(Step::Starved);
                };
                let len = checked(len, PEER_MESSAGE_BYTES_MAX as u64, "a message")?;
                self.awaited = Awaited::Whole(len);
                Ok(Step::Onward)
            }
            Awaited::Whole(len) => self.on_whole(len),
        }
    }

    fn on_kind(&mut self) -> Result<Step, StreamError> {
        let Some(kind) = self.gather.take(1) else {
            return Ok(Step::Starved);
        };
        match kind[0] {
            HEARTBEAT => Ok(Step::Complete(Message {
                msg_type: MessageType::Heartbeat as i32,
                ..Message::default()
            })),
            ENTRIES => {
                self.awaited = Awaited::EntryCount;
                Ok(Step::Onward)
            }
            WHOLE => {
                self.awaited = Awaited::WholeLen;
                Ok(Step::Onward)
            }
            other => Err(StreamError::UnknownRecord(other)),
        }
    }

    fn await_entry(&mut self) -> Step {
        self.awaited = if self.missing == 0 {
            Awaited::Commit
        } else {
            Awaited::EntryLen
        };
        Step::Onward
    }

    fn on_entry_len(&mut self) -> Result<Step, StreamError> {
        let Some(len) = self.gather.take_u64() else {
            return Ok(Step::Starved);
        };
        checked(
            self.record_bytes.saturating_add(counted_bytes(len)),
            PEER_MESSAGE_BYTES_MAX as u64,
            "a record of entries",
        )?;
        let len = checked(len, PEER_MESSAGE_BYTES_MAX as u64, "an entry")?;
        self.awaited = Awaited::Entry(len);
        Ok(Step::Onward)
    }

    fn on_entry(&mut self, len: usize) -> Result<Step, StreamError> {
        let Some(bytes) = self.gather.take(len) else {
            return Ok(Step::Starved);
        };
        let entry = Entry::decode(bytes).map_err(|error| StreamError::Undecodable {
            what: "an entry",
            reason: error.to_string(),
        })?;
        self.record_bytes += counted_bytes(len as u64);
        self.entries.push(entry);
        self.missing -= 1;
        Ok(self.await_entry())
    }

    fn on_commit(&mut self) -> Result<Step, StreamError> {
        let Some(commit) = self.gather.take_u64() else {
            return Ok(Step::Starved);
        };
        let before = self.position;
        let entries = std::mem::take(&mut self.entries);
        self.position = before.advanced(entries.len() as u64)?;
        self.record_bytes = 0;
        self.awaited = Awaited::Kind;
        Ok(Step::Complete(Message {
            msg_type: MessageType::App as i32,
            to: self.to.get(),
            from: self.from.get(),
            term: before.term,
            log_term: before.term,
            index: before.index,
            entries,
            commit,
            ..Message::default()
        }))
    }

    fn on_whole(&mut self, len: usize) -> Result<Step, StreamError> {
        let Some(bytes) = self.gather.take(len) else {
            return Ok(Step::Starved);
        };
        let message = decoded(bytes)?;
        self.position = Position::after(&message);
        self.awaited = Awaited::Kind;
        Ok(Step::Complete(message))
    }
}

/// The memory that an entry with `len` bytes takes.
fn counted_bytes(len: u64) -> u64 {
    len.saturating_add(PEER_ENTRY_OVERHEAD_BYTES as u64)
}

/// The result of reading one part.
enum Step {
    Starved,
    Onward,
    Complete(Message),
}
