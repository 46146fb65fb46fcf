//! Range responses whose key-values are read while they are sent.
//!
//! A response is opened on the newest view. A short one is returned whole. For a long one the
//! length is computed first, then the key-values are read piece by piece on demand: on the calling
//! task if they are in memory or in the page cache, else in the pool of [`ColdReads`]. The view is
//! replaced by newer ones while they still show the same revision, so a slow reader keeps an old
//! state alive only once a compaction has passed its revision.
//!
//! [`ColdReads`]: super::ColdReads

use super::Share;
use super::budget::Reserved;
use crate::node::{Node, read_error};
use bytes::Bytes;
use std::sync::Arc;
use std::time::Instant;
use tenet_base::limits::RANGE_STEP_ENTRIES;
use tenet_member::AuthInfo;
use tenet_mvcc::RangeStream as Chunks;
use tenet_mvcc::{LongRange, MvccError, Opened, RangeChunk, RangeEnd, SortedRange, View};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{RangeRequest, RangeResponse, ResponseHeader};
use tenet_state::{ReadFailure, check_range, check_range_stream};
use tenet_store::ReadMode;

/// Bytes held for each key of a sorted response.
const LISTED_BYTES: usize = 16;

/// The response to a range request.
#[derive(Debug)]
pub enum OpenedRange<L = Box<LongRangeResponse>> {
    /// A short response, complete.
    Whole(RangeResponse),
    /// A response whose key-values are read while it is sent.
    Long(L),
}

/// A long range response: one message whose key-values follow in pieces.
#[derive(Debug)]
pub struct LongRangeResponse {
    node: Node,
    view: Arc<View>,
    /// `None` while a thread of the pool reads from it, and after an error.
    range: Option<Box<LongRange>>,
    without_kvs: RangeResponse,
    kvs_bytes: u64,
    share: Share,
    _list: Option<Reserved>,
}

impl LongRangeResponse {
    fn new(node: &Node, view: Arc<View>, range: Box<LongRange>, share: Share) -> LongRangeResponse {
        let measured = range.measured().expect("the range was measured");
        LongRangeResponse {
            without_kvs: RangeResponse {
                header: Some(node.header_at(view.revision())),
                kvs: Vec::new(),
                more: measured.more,
                count: measured.count,
            },
            kvs_bytes: measured.bytes,
            node: node.clone(),
            view,
            range: Some(range),
            share,
            _list: None,
        }
    }

    /// The response without its key-values.
    #[must_use]
    pub fn without_kvs(&self) -> &RangeResponse {
        &self.without_kvs
    }

    /// Length of all key-values, encoded as fields of the response.
    #[must_use]
    pub fn kvs_bytes(&self) -> u64 {
        self.kvs_bytes
    }

    /// The next key-values, encoded as fields of the response: at most `bytes_max`, or a single one
    /// that is longer. Empty after the last. Waits for the medium and for the shared memory budget.
    ///
    /// # Errors
    /// If a value cannot be read, or the member stops. Every later call fails too.
    pub async fn next(&mut self, bytes_max: usize) -> Result<Bytes, ApiError> {
        let mut range = self.range.take().ok_or(ApiError::Stopped)?;
        let newest = self.node.newest();
        if newest.shows(range.revision()) {
            self.view = newest;
        }
        let bytes = loop {
            match range.plan_piece(&self.view, bytes_max) {
                Some(bytes) => break bytes,
                None => tokio::task::yield_now().await,
            }
        };
        if bytes == 0 {
            self.range = Some(range);
            return Ok(Bytes::new());
        }
        let charge = self.share.take(bytes).await;
        let piece = match range.read_piece(&self.view, ReadMode::Cached) {
            Err(error) if error.is_cold() => {
                let view = Arc::clone(&self.view);
                let read = move || (range.read_piece(&view, ReadMode::Blocking), range);
                let (piece, back) = self.node.cold_reads().run(read).await?;
                range = back;
                piece
            }
            other => other,
        };
        let piece = piece.map_err(|error| self.node.failed_read(error))?;
        self.range = Some(range);
        Ok(charge.attach_to(piece))
    }
}

impl Node {
    /// The error that a client gets for a failed read. Requests the CORRUPT alarm for a damaged
    /// value.
    fn failed_read(&self, error: impl Into<ReadFailure>) -> ApiError {
        let error = error.into();
        if matches!(error, ReadFailure::Store(_)) {
            self.progress().set_damage_seen();
        }
        read_error(error)
    }

    /// Reads keys. A long response is read while it is sent.
    ///
    /// # Errors
    /// As etcd's Range.
    #[expect(clippy::manual_async_fn, reason = "it would store the request twice")]
    pub fn open_range(
        &self,
        request: RangeRequest,
        who: &AuthInfo,
    ) -> impl Future<Output = Result<OpenedRange, ApiError>> {
        async move {
            check_range(&request)?;
            if !request.serializable {
                self.read_barrier().await?;
            }
            let view = self.readable(&request, who)?;
            let begin = Instant::now();
            let opened = match view.open_range(&request, ReadMode::Cached) {
                // Rare paths are boxed to keep this future small.
                Err(error) if error.is_cold() => {
                    Box::pin(self.open_cold(&view, &request, error)).await?
                }
                other => other,
            };
            self.metrics().read(opened.is_ok(), begin);
            match opened.map_err(|error| self.failed_read(error))? {
                Opened::Whole(result) => Ok(OpenedRange::Whole(RangeResponse {
                    header: Some(self.header_at(view.revision())),
                    kvs: result.kvs,
                    more: result.more,
                    count: result.count,
                })),
                Opened::Long(mut range) => {
                    while range.measure(&view, RANGE_STEP_ENTRIES).is_none() {
                        tokio::task::yield_now().await;
                    }
                    let share = self.read_budget().share();
                    let answer = LongRangeResponse::new(self, view, range, share);
                    Ok(OpenedRange::Long(Box::new(answer)))
                }
                Opened::Sorted => Box::pin(self.sort(view, request)).await,
            }
        }
    }

    async fn open_cold(
        &self,
        view: &Arc<View>,
        request: &RangeRequest,
        cold: MvccError,
    ) -> Result<Result<Opened, MvccError>, ApiError> {
        let (view, request) = (Arc::clone(view), request.clone());
        let read = move |opened: &mut Result<Opened, MvccError>, mode| {
            *opened = view.open_range(&request, mode);
            Ok(!opened.as_ref().is_err_and(MvccError::is_cold))
        };
        self.cold_reads().read_cold(Err(cold), read).await
    }

    /// Opens a range in another order than that of the keys.
    async fn sort(&self, view: Arc<View>, request: RangeRequest) -> Result<OpenedRange, ApiError> {
        let (sorted, list) = self.sorted(&view, &request).await?;
        let share = self.read_budget().share();
        let mut answer = LongRangeResponse::new(self, view, Box::new(sorted.whole()), share);
        answer._list = Some(list);
        Ok(OpenedRange::Long(Box::new(answer)))
    }

    /// Sorts the keys of a range. Since this can take much time and memory, only some sorts run at
    /// once, and each waits for the shared budget. The sorted list is charged as long as it is
    /// held.
    async fn sorted(
        &self,
        view: &Arc<View>,
        request: &RangeRequest,
    ) -> Result<(SortedRange, Reserved), ApiError> {
        let turn = self.sorts().acquire().await;
        let _turn = turn.map_err(|_| ApiError::Stopped)?;
        let bytes = view.sort_bytes(request);
        let reserved = self.read_budget().reserve(bytes).await;
        let mut reserved = reserved.ok_or(ApiError::Stopped)?;
        let (of, request) = (Arc::clone(view), request.clone());
        let sorted = self
            .cold_reads()
            .run(move || of.sort_range(&request))
            .await?;
        let sorted = sorted.map_err(|error| self.failed_read(error))?;
        reserved.shrink_to(sorted.keys() * LISTED_BYTES);
        Ok((sorted, reserved))
    }

    /// Reads keys in chunks, all at one revision.
    ///
    /// # Errors
    /// As etcd's RangeStream, for errors that are known before the first chunk.
    pub async fn range_stream(
        &self,
        request: RangeRequest,
        who: &AuthInfo,
    ) -> Result<RangeStream, ApiError> {
        check_range_stream(&request)?;
        if !request.serializable {
            self.read_barrier().await?;
        }
        let view = self.readable(&request, who)?;
        self.metrics().read_stream();
        let chunk_bytes = self.request_bytes_max();
        let (chunks, list) = if Chunks::needs_sort(&request) {
            let (sorted, list) = Box::pin(self.sorted(&view, &request)).await?;
            let chunks = Chunks::of_sorted(request, sorted, view.revision(), chunk_bytes);
            (chunks, Some(list))
        } else {
            (Chunks::new(request, chunk_bytes), None)
        };
        Ok(RangeStream {
            node: self.clone(),
            chunks,
            share: self.read_budget().share(),
            _list: list,
        })
    }
}

/// The chunks of a RangeStream call, read one by one.
#[derive(Debug)]
pub struct RangeStream {
    node: Node,
    chunks: Chunks,
    share: Share,
    _list: Option<Reserved>,
}

impl RangeStream {
    /// The next chunk. Its key-values must be fetched before the next call. `None` after the last
    /// chunk and after an error.
    pub async fn next(&mut self) -> Option<Result<LongRangeResponse, ApiError>> {
        while !self.chunks.is_done() {
            let view = self.node.newest();
            match self.chunks.step(&view, RANGE_STEP_ENTRIES) {
                Ok(Some(chunk)) => return Some(Ok(self.answer(view, chunk))),
                Ok(None) => tokio::task::yield_now().await,
                Err(error) => return Some(Err(self.node.failed_read(error))),
            }
        }
        None
    }

    fn answer(&self, view: Arc<View>, chunk: RangeChunk) -> LongRangeResponse {
        let RangeChunk { range, end } = chunk;
        let mut answer =
            LongRangeResponse::new(&self.node, view, Box::new(range), self.share.clone());
        answer.without_kvs = end.map_or_else(RangeResponse::default, |end| self.last(end));
        answer
    }

    fn last(&self, end: RangeEnd) -> RangeResponse {
        RangeResponse {
            header: Some(ResponseHeader {
                revision: end.revision.get(),
                ..self.node.header()
            }),
            kvs: Vec::new(),
            more: end.more,
            count: end.count,
        }
    }
}
