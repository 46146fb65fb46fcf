//! Range responses whose key-values are read while they are sent.
//!
//! A response is opened on the newest view. A short one is returned whole. For a long one the
//! length is computed first, then the key-values are read piece by piece on demand.

use super::message::{LongMessage, Part};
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
    /// The response without its key-values.
    pub without_kvs: RangeResponse,
    /// The key-values, encoded as fields of the response.
    pub kvs: LongMessage,
}

impl LongRangeResponse {
    fn new(node: &Node, view: Arc<View>, range: Box<LongRange>) -> LongRangeResponse {
        let measured = range.measured().expect("the range was measured");
        let without_kvs = RangeResponse {
            header: Some(node.header_at(view.revision())),
            kvs: Vec::new(),
            more: measured.more,
            count: measured.count,
        };
        let (bytes, view) = (
            measured.bytes,
            node.kept_views().keep(view, range.revision()),
        );
        LongRangeResponse {
            without_kvs,
            kvs: LongMessage::new(node, view, [Part::Range(range)].into(), bytes),
        }
    }
}

impl Node {
    /// The error that a client gets for a failed read. Requests the CORRUPT alarm for a damaged
    /// value.
    pub(super) fn failed_read(&self, error: impl Into<ReadFailure>) -> ApiError {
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
                    let answer = LongRangeResponse::new(self, view, range);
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
        let sorted = self.sorted(&view, &request).await?;
        let answer = LongRangeResponse::new(self, view, Box::new(sorted.whole()));
        Ok(OpenedRange::Long(Box::new(answer)))
    }

    /// Sorts the keys of a range. Since this can take much time and memory, only some sorts run at once.
    pub(super) async fn sorted(
        &self,
        view: &Arc<View>,
        request: &RangeRequest,
    ) -> Result<SortedRange, ApiError> {
        let (of, request) = (Arc::clone(view), request.clone());
        let sorted = self.sorts().run(move || of.sort_range(&request)).await?;
        sorted.map_err(|error| self.failed_read(error))
    }

    /// Reads keys in chunks, all at one revision. The right of `who` is checked again for each.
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
        let keys = (request.key.clone(), request.range_end.clone());
        let (list_bytes, chunks) = if Chunks::needs_sort(&request) {
            let sorted = Box::pin(self.sorted(&view, &request)).await?;
            (
                sorted.held_bytes(),
                Chunks::of_sorted(request, sorted, view.revision(), chunk_bytes),
            )
        } else {
            (0, Chunks::new(request, chunk_bytes))
        };
        Ok(RangeStream {
            node: self.clone(),
            chunks: Some(chunks),
            keys,
            who: who.lasting(),
            list_bytes,
        })
    }
}

/// The chunks of a RangeStream call, read one by one.
#[derive(Debug)]
pub struct RangeStream {
    node: Node,
    /// `None` once the right to read them is lost.
    chunks: Option<Chunks>,
    /// The key and the range end of the request.
    keys: (Bytes, Bytes),
    who: AuthInfo,
    /// The memory of the list of a sorted range.
    list_bytes: usize,
}

impl RangeStream {
    /// The next chunk. Its key-values must be fetched before the next call. `None` after the last
    /// chunk and after an error.
    pub async fn next(&mut self) -> Option<Result<LongRangeResponse, ApiError>> {
        while let Some(chunks) = self.chunks.as_mut().filter(|chunks| !chunks.is_done()) {
            let (key, range_end) = &self.keys;
            let view = match self.node.frontend().readable(key, range_end, &self.who) {
                Ok(view) => view,
                Err(error) => return self.chunks.take().map(|_| Err(error)),
            };
            match chunks.step(&view, RANGE_STEP_ENTRIES) {
                Ok(Some(chunk)) => return Some(Ok(self.answer(view, chunk))),
                Ok(None) => tokio::task::yield_now().await,
                Err(error) => return Some(Err(self.node.failed_read(error))),
            }
        }
        None
    }

    fn answer(&self, view: Arc<View>, chunk: RangeChunk) -> LongRangeResponse {
        let RangeChunk { range, end } = chunk;
        let mut answer = LongRangeResponse::new(&self.node, view, Box::new(range));
        answer.kvs.add_held_bytes(self.list_bytes);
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
