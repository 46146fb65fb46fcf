//! Streams a range in chunks (etcd's RangeStream).
//!
//! The stream holds no view between chunks, so a slow reader keeps no old state alive: each chunk
//! is read at the pinned revision from the newest view, or the stream ends with "compacted". A
//! chunk is a [`LongRange`] like any other, so it is not held in memory either.
//!
//! A range in another order than that of keys is sorted as a whole before the stream starts, and
//! its list of records is split into chunks.

use crate::index::KeyRange;
use crate::plan::{self, Plan};
use crate::{LongRange, Measured, MvccError, SortedRange, View};
use bytes::Bytes;
use tenet_base::Revision;
use tenet_proto::etcdserverpb::range_request::SortTarget;
use tenet_proto::etcdserverpb::{RangeRequest, RangeResponse, ResponseHeader};
use tenet_proto::prost::Message;

/// Keys in the first message of a RangeStream.
const RANGE_STREAM_FIRST_CHUNK_KEYS: usize = 10;

/// One message of a stream.
#[derive(Debug)]
pub struct RangeChunk {
    /// Its keys.
    pub range: LongRange,
    /// The fields that only the last message has; `None` in all others.
    pub end: Option<RangeEnd>,
}

/// The fields of the last message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RangeEnd {
    /// The revision of the store when the stream started, for the header.
    pub revision: Revision,
    /// Whether more keys matched than the limit.
    pub more: bool,
    /// The number of keys in the range, whatever the limit.
    pub count: i64,
}

/// A range that is being streamed. The caller must reject explicit orders and revision filters.
#[derive(Debug)]
pub struct RangeStream {
    /// The request for the next chunk, with the limit of that chunk.
    next: RangeRequest,
    /// How many keys may still be sent; negative if all go into one message.
    left: i64,
    /// The target size of a message.
    target_bytes: usize,
    begun: Option<Begun>,
    /// The next chunk, while it is measured.
    chunk: Option<LongRange>,
    /// The rest of a sorted range.
    sorted: Option<SortedRange>,
    done: bool,
}

/// What the first chunk determines.
#[derive(Clone, Copy, Debug)]
struct Begun {
    revision: Revision,
    count: i64,
}

impl RangeStream {
    /// A stream for `req`. A chunk smaller than half of `target_bytes` (`--max-request-bytes` in
    /// etcd) doubles the number of keys of the next one; a chunk larger than twice `target_bytes`
    /// halves it.
    #[must_use]
    pub fn new(mut req: RangeRequest, target_bytes: usize) -> Self {
        let left = if req.limit == 0 { i64::MAX } else { req.limit };
        // A negative limit means none, and then everything goes into one message.
        req.limit = left.min(RANGE_STREAM_FIRST_CHUNK_KEYS as i64);
        RangeStream {
            next: req,
            left,
            target_bytes,
            begun: None,
            chunk: None,
            sorted: None,
            done: false,
        }
    }

    /// Whether every key of a request must be examined before the first is known, as by
    /// [`View::sort_range`].
    #[must_use]
    pub fn needs_sort(req: &RangeRequest) -> bool {
        req.sort_target != SortTarget::Key as i32 && !req.count_only
    }

    /// A stream of a range that was sorted for `req` on a view at `revision`.
    #[must_use]
    pub fn of_sorted(
        req: RangeRequest,
        sorted: SortedRange,
        revision: Revision,
        target_bytes: usize,
    ) -> Self {
        let mut stream = RangeStream::new(req, target_bytes);
        stream.next.revision = sorted.revision().0;
        stream.begun = Some(Begun {
            revision,
            count: sorted.count(),
        });
        stream.sorted = Some(sorted);
        stream
    }

    /// Whether the last chunk, or an error, was returned.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.done
    }

    /// Prepares the next chunk by examining about `entries_max` index entries of `view`, which must
    /// not be older than that of the previous call. Returns the chunk once it is measured.
    ///
    /// # Errors
    /// If the revision is compacted or in the future. The stream ends with an error.
    ///
    /// # Panics
    /// If the stream is done.
    pub fn step(
        &mut self,
        view: &View,
        entries_max: usize,
    ) -> Result<Option<RangeChunk>, MvccError> {
        assert!(!self.done, "a chunk was requested after the last one");
        let stepped = self.measure(view, entries_max);
        self.done = match &stepped {
            Ok(chunk) => chunk.as_ref().is_some_and(|chunk| chunk.end.is_some()),
            Err(_) => true,
        };
        stepped
    }

    fn measure(
        &mut self,
        view: &View,
        entries_max: usize,
    ) -> Result<Option<RangeChunk>, MvccError> {
        // Checked again in each step, since the view may be a newer one.
        let at = plan::revision_of(&self.next, view.revision, view.compacted)?;
        let mut range = match (self.chunk.take(), &mut self.sorted) {
            (Some(range), _) => range,
            (None, Some(sorted)) => {
                sorted.take(usize::try_from(self.next.limit).unwrap_or(usize::MAX))
            }
            (None, None) => self.begin(view, at),
        };
        let Some(measured) = range.measure(view, entries_max).cloned() else {
            self.chunk = Some(range);
            return Ok(None);
        };
        let end = self.end_of(view, &measured);
        Ok(Some(RangeChunk { range, end }))
    }

    fn begin(&mut self, view: &View, at: i64) -> LongRange {
        self.next.revision = at;
        let count_only = self.next.count_only;
        let begun = self.begun.get_or_insert_with(|| Begun {
            revision: view.revision(),
            count: view.count(&self.next.key, &self.next.range_end, at),
        });
        if count_only {
            return LongRange::of_nothing(at, begun.count);
        }
        let plan = Plan::new(&self.next, at);
        LongRange::in_order(&self.next.key, &self.next.range_end, &plan, &[], false)
    }

    /// The fields of the last message, if this chunk is the last. Otherwise sets up the next chunk.
    fn end_of(&mut self, view: &View, measured: &Measured) -> Option<RangeEnd> {
        if self.left > 0 {
            self.left -= measured.keys as i64;
        }
        let next = match &self.sorted {
            Some(sorted) => (sorted.keys() > 0).then(|| self.next.key.clone()),
            None => measured.next_key.clone().filter(|_| self.left != 0),
        };
        let Some(next) = next else {
            let begun = self.begun.expect("the first chunk has begun");
            return Some(RangeEnd {
                revision: begun.revision,
                more: measured.more,
                count: begun.count,
            });
        };
        self.next.key = next;
        let around = RangeResponse {
            header: Some(ResponseHeader {
                revision: view.revision().0,
                ..ResponseHeader::default()
            }),
            // etcd reads one key more than the chunk holds, and counts as far as it reads.
            count: measured.keys as i64 + 1,
            more: true,
            kvs: Vec::new(),
        };
        self.next.limit = self.next_keys(around.encoded_len() as u64 + measured.bytes);
        None
    }

    /// The number of keys in the next chunk, after one of `bytes`.
    fn next_keys(&self, bytes: u64) -> i64 {
        let keys = self.next.limit;
        let target = self.target_bytes as u64;
        let keys = if bytes < target / 2 {
            keys.saturating_mul(2)
        } else if bytes > target.saturating_mul(2) {
            keys / 2
        } else {
            keys
        };
        keys.clamp(1, self.left)
    }
}

impl View {
    /// The number of keys in a range that are alive at `at`.
    fn count(&self, key: &Bytes, range_end: &Bytes, at: i64) -> i64 {
        self.tree.count(KeyRange::new(key, range_end), at) as i64
    }
}
