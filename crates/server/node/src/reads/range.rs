//! Ranges, from a get of one key to a stream of all keys.
//!
//! A range is opened on the newest view. A short response is returned whole. For a long one the
//! length is computed first, then the key-values are read piece by piece on demand.

use super::message::{LongMessage, Part};
use crate::node::Node;
use bytes::Bytes;
use std::sync::Arc;
use std::time::Instant;
use tenet_api::{Call, LongResponse, Messages, Opened, Status};
use tenet_base::sizes::RANGE_STEP_ENTRIES;
use tenet_member::AuthInfo;
use tenet_mvcc::Opened as Found;
use tenet_mvcc::{LongRange, MvccError, RangeChunk, RangeStream, SortedRange, View};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{RangeRequest, RangeResponse};
use tenet_state::{check_range, check_range_stream};
use tenet_store::ReadMode;

impl Node {
    /// Runs a range on the calling task, unless it has to wait for the medium or to sort many keys.
    #[expect(clippy::manual_async_fn, reason = "it would store the request twice")]
    pub(crate) fn read_range(
        &self,
        request: RangeRequest,
        who: &AuthInfo,
    ) -> impl Future<Output = Result<Opened<RangeResponse>, ApiError>> {
        async move {
            check_range(&request)?;
            if !request.serializable {
                self.read_barrier().await?;
            }
            let view = self.readable(&request, who)?;
            let begin = Instant::now();
            let found = match view.open_range(&request, ReadMode::Cached) {
                // Rare paths are boxed to keep this future small.
                Err(error) if error.is_cold() => {
                    Box::pin(self.open_cold(&view, &request, error)).await?
                }
                other => other,
            };
            self.threads.metrics.read(found.is_ok(), begin);
            let mut range = match found.map_err(|error| self.failed_read(error))? {
                Found::Whole(result) => {
                    return Ok(Opened::Whole(RangeResponse {
                        header: Some(self.frontend.header_at(view.revision())),
                        kvs: result.kvs,
                        more: result.more,
                        count: result.count,
                    }));
                }
                Found::Long(range) => range,
                Found::Sorted => Box::new(Box::pin(self.sorted(&view, &request)).await?.whole()),
            };
            while range.measure(&view, RANGE_STEP_ENTRIES).is_none() {
                tokio::task::yield_now().await;
            }
            Ok(Opened::Long(Box::new(self.long_range(view, range, 0))))
        }
    }

    async fn open_cold(
        &self,
        view: &Arc<View>,
        request: &RangeRequest,
        cold: MvccError,
    ) -> Result<Result<Found, MvccError>, ApiError> {
        let (view, request) = (Arc::clone(view), request.clone());
        let read = move |found: &mut Result<Found, MvccError>, mode| {
            *found = view.open_range(&request, mode);
            Ok(!found.as_ref().is_err_and(MvccError::is_cold))
        };
        Ok(self.cold_reads.read_cold(Err(cold), read).await?)
    }

    /// Sorts the keys of a range. Since this can take much time and memory, only some sorts run at once.
    pub(super) async fn sorted(
        &self,
        view: &Arc<View>,
        request: &RangeRequest,
    ) -> Result<SortedRange, ApiError> {
        let (of, request) = (Arc::clone(view), request.clone());
        let sorted = self.sorts.run(move || of.sort_range(&request)).await?;
        sorted.map_err(|error| self.failed_read(error))
    }

    /// The response for a range that was measured. `held_bytes` are charged as long as it lives.
    fn long_range(
        &self,
        view: Arc<View>,
        range: Box<LongRange>,
        held_bytes: usize,
    ) -> LongResponse {
        let measured = range.measured().expect("the range was measured");
        let frame = RangeResponse {
            header: Some(self.frontend.header_at(view.revision())),
            kvs: Vec::new(),
            more: measured.more,
            count: measured.count,
        };
        let (bytes, view) = (measured.bytes, self.kept_views.keep(view, range.revision()));
        let mut pieces = Box::new(LongMessage::new(
            self,
            view,
            [Part::Range(range)].into(),
            bytes,
        ));
        pieces.add_held_bytes(held_bytes);
        LongResponse { frame, pieces }
    }
}

/// The chunks of a RangeStream call, all at one revision. The right to read is checked again for each.
#[derive(Debug)]
pub struct Chunks {
    node: Node,
    /// `None` once the right to read them is lost.
    chunks: Option<RangeStream>,
    /// The key and the range end of the request.
    keys: (Bytes, Bytes),
    who: AuthInfo,
    /// The memory of the list of a sorted range.
    list_bytes: usize,
}

impl Chunks {
    pub(crate) async fn open(
        node: &Node,
        call: &Call,
        request: RangeRequest,
    ) -> Result<Chunks, Status> {
        let who = node.reader_of(call);
        check_range_stream(&request)?;
        if !request.serializable {
            node.read_barrier().await?;
        }
        let view = node.readable(&request, &who)?;
        node.threads.metrics.read_stream();
        let chunk_bytes = node.frontend.limits().request_bytes_max;
        let keys = (request.key.clone(), request.range_end.clone());
        let (list_bytes, chunks) = if RangeStream::needs_sort(&request) {
            let sorted = Box::pin(node.sorted(&view, &request)).await?;
            (
                sorted.held_bytes(),
                RangeStream::of_sorted(request, sorted, view.revision(), chunk_bytes),
            )
        } else {
            (0, RangeStream::new(request, chunk_bytes))
        };
        Ok(Chunks {
            node: node.clone(),
            chunks: Some(chunks),
            keys,
            who: who.lasting(),
            list_bytes,
        })
    }

    /// Only the last chunk has more than key-values.
    fn response(&self, view: Arc<View>, RangeChunk { range, end }: RangeChunk) -> LongResponse {
        let frame = end.map_or_else(RangeResponse::default, |end| RangeResponse {
            header: Some(self.node.frontend.header_at(end.revision)),
            kvs: Vec::new(),
            more: end.more,
            count: end.count,
        });
        let response = self.node.long_range(view, Box::new(range), self.list_bytes);
        LongResponse { frame, ..response }
    }
}

impl Messages<LongResponse> for Chunks {
    async fn next(&mut self) -> Option<Result<LongResponse, Status>> {
        while let Some(chunks) = self.chunks.as_mut().filter(|chunks| !chunks.is_done()) {
            let (key, range_end) = &self.keys;
            let view = match self.node.frontend.readable(key, range_end, &self.who) {
                Ok(view) => view,
                Err(error) => return self.chunks.take().map(|_| Err(error.into())),
            };
            match chunks.step(&view, RANGE_STEP_ENTRIES) {
                Ok(Some(chunk)) => return Some(Ok(self.response(view, chunk))),
                Ok(None) => tokio::task::yield_now().await,
                Err(error) => return Some(Err(self.node.failed_read(error).into())),
            }
        }
        None
    }
}
