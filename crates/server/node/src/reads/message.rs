//! A long response, or a part of one, whose bytes are read while they are sent.
//!
//! Its length is known beforehand. Pieces are read on the calling task if they are in memory or in the page cache,
//! else in the pool of [`ColdReads`](super::ColdReads). A piece that the client does not take can be given back
//! and is read again, so such a client need not cost memory.

use super::kept::KeptView;
use crate::node::Node;
use bytes::{Buf as _, Bytes};
use futures_util::TryFutureExt as _;
use std::collections::VecDeque;
use std::sync::Arc;
use tenet_api::{NextPiece, Pieces, Status};
use tenet_member::LongEvents;
use tenet_mvcc::{LongRange, MvccError, View};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_store::ReadMode;

/// Encoded fields of a response.
#[derive(Debug)]
pub(crate) struct LongMessage {
    node: Node,
    view: Arc<KeptView>,
    /// The first is that of the last piece.
    parts: VecDeque<Part>,
    len_bytes: u64,
    /// Bytes that the next pieces have again, although they were sent.
    sent_bytes: usize,
    /// Memory that it holds besides its parts.
    extra_bytes: usize,
    has_failed: bool,
}

/// A part of a message.
#[derive(Debug)]
pub(crate) enum Part {
    /// These bytes, and how many of them were returned.
    Bytes(Bytes, usize),
    Range(Box<LongRange>),
    /// A sorted range as the field with this number. It is sorted again when its turn comes, so that a
    /// message does not hold the lists of many.
    Unsorted(Box<RangeRequest>, u8),
    Events(Box<LongEvents>),
}

impl Part {
    /// The next piece. Empty if nothing was found in this step, and `None` at the end.
    fn read(
        &mut self,
        view: &View,
        bytes_max: usize,
        mode: ReadMode,
    ) -> Result<Option<Bytes>, MvccError> {
        match self {
            Part::Bytes(bytes, given) => {
                let rest = bytes.slice(std::mem::replace(given, bytes.len())..);
                Ok(Some(rest).filter(|rest| !rest.is_empty()))
            }
            Part::Range(range) => match range.plan_piece(view, bytes_max) {
                None => Ok(Some(Bytes::new())),
                Some(0) => Ok(None),
                Some(_) => range.read_piece(view, mode).map(Some),
            },
            Part::Unsorted(..) => unreachable!("a range is sorted before it is read"),
            Part::Events(events) => Ok(events.read_piece(view, bytes_max, mode)?),
        }
    }

    /// Goes back to the start of the last piece. Returns how many bytes will be returned again.
    fn rewind(&mut self) -> usize {
        match self {
            Part::Bytes(_, given) => std::mem::take(given),
            Part::Range(range) => range.rewind(),
            Part::Unsorted(..) => 0,
            Part::Events(events) => events.rewind(),
        }
    }

    fn held_bytes(&self) -> usize {
        match self {
            Part::Bytes(bytes, _) => bytes.len(),
            Part::Range(range) => size_of::<LongRange>() + range.held_bytes(),
            Part::Unsorted(request, _) => request.key.len() + request.range_end.len(),
            Part::Events(_) => size_of::<LongEvents>(),
        }
    }
}

impl Pieces for LongMessage {
    fn len_bytes(&self) -> u64 {
        self.len_bytes
    }

    fn next(&mut self, bytes_max: usize) -> NextPiece<'_> {
        Box::pin(self.next_piece(bytes_max).map_err(Status::from))
    }

    fn held_bytes(&self) -> usize {
        self.extra_bytes + self.parts.front().map_or(0, Part::held_bytes)
    }

    fn take_back(&mut self, unsent_bytes: usize) -> bool {
        self.sent_bytes += self.parts.front_mut().map_or(0, Part::rewind);
        self.sent_bytes -= unsent_bytes;
        true
    }
}

impl LongMessage {
    /// A message whose parts have `len_bytes` together.
    pub(crate) fn new(
        node: &Node,
        view: Arc<KeptView>,
        parts: VecDeque<Part>,
        len_bytes: u64,
    ) -> Self {
        LongMessage {
            node: node.clone(),
            view,
            extra_bytes: parts.iter().skip(1).map(Part::held_bytes).sum(),
            parts,
            len_bytes,
            sent_bytes: 0,
            has_failed: false,
        }
    }

    /// Counts memory that lives as long as the message.
    pub(super) fn add_held_bytes(&mut self, bytes: usize) {
        self.extra_bytes += bytes;
    }

    /// Fails if a value cannot be read, or the member stops; with `Compacted` if the client was too slow
    /// after a compaction. Every later call fails too.
    async fn next_piece(&mut self, bytes_max: usize) -> Result<Bytes, ApiError> {
        if std::mem::replace(&mut self.has_failed, true) {
            return Err(ApiError::Stopped);
        }
        let mut piece = Bytes::new();
        while piece.is_empty()
            && let Some(part) = self.parts.pop_front()
        {
            let (Some(read), part) = self.read(part, bytes_max).await? else {
                continue;
            };
            self.parts.push_front(part);
            piece = read;
            let sent = self.sent_bytes.min(piece.len());
            piece.advance(sent);
            self.sent_bytes -= sent;
            if piece.is_empty() {
                tokio::task::yield_now().await;
            }
        }
        self.has_failed = false;
        Ok(piece)
    }

    async fn read(
        &self,
        mut part: Part,
        bytes_max: usize,
    ) -> Result<(Option<Bytes>, Part), ApiError> {
        let node = &self.node;
        let view = self
            .view
            .read(&node.kept_views.newest())
            .ok_or(ApiError::Compacted)?;
        if let Part::Unsorted(request, field) = &part {
            let mut range = Box::pin(node.sorted(&view, request)).await?.whole();
            range.set_field(*field);
            part = Part::Range(Box::new(range));
        }
        let (piece, part) = match part.read(&view, bytes_max, ReadMode::Cached) {
            Err(error) if error.is_cold() => {
                let read = move || (part.read(&view, bytes_max, ReadMode::Blocking), part);
                node.cold_reads.run(read).await?
            }
            piece => (piece, part),
        };
        Ok((piece.map_err(|error| node.failed_read(error))?, part))
    }
}
