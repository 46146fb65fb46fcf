//! Watches keys of the backend, for the lock and election services.

use super::{Failure, Keys};
use crate::backend::read_all;
use crate::{Backend, Pieces, Status, WatchStream};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use prost::Message as _;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::{Context, Poll, ready};
use tenet_base::sizes::STREAM_TURN_BYTES;
use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tenet_proto::etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse};
use tenet_proto::mvccpb::Event;
use tenet_proto::{ApiError, Parted};

/// A watch. It ends when it is dropped.
pub(super) struct Watching<S> {
    stream: S,
    pulled: VecDeque<Parted>,
    /// Reads the long responses that follow those in `pulled`.
    long: Option<BoxFuture<'static, Result<VecDeque<Parted>, Status>>>,
}

impl<S: WatchStream> Watching<S> {
    /// Watches a key, starting at a revision.
    pub(super) fn key<B: Backend<Watches = S>>(keys: &Keys<B>, key: &Bytes, from: i64) -> Self {
        Self::new(keys, key.clone(), Bytes::new(), from)
    }

    /// Watches a range of keys, starting at a revision.
    pub(super) fn range<B: Backend<Watches = S>>(
        keys: &Keys<B>,
        key: Bytes,
        range_end: Bytes,
        from: i64,
    ) -> Self {
        Self::new(keys, key, range_end, from)
    }

    fn new<B: Backend<Watches = S>>(
        keys: &Keys<B>,
        key: Bytes,
        range_end: Bytes,
        start_revision: i64,
    ) -> Self {
        let mut stream = keys.front.backend().watch(&keys.call);
        stream.request(WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(WatchCreateRequest {
                key,
                range_end,
                start_revision,
                ..WatchCreateRequest::default()
            })),
        });
        Watching {
            stream,
            pulled: VecDeque::new(),
            long: None,
        }
    }

    /// The events of the next response that has any.
    pub(super) async fn next_events(&mut self) -> Result<Vec<Event>, Failure> {
        Ok(self.next().await?.events)
    }

    /// The next response that has events.
    pub(super) async fn next(&mut self) -> Result<WatchResponse, Failure> {
        loop {
            let response = poll_fn(|cx| self.poll_next(cx)).await?;
            if response.canceled {
                return Err(match response.compact_revision {
                    0 => Failure::LostWatcher,
                    _ => Status::from(ApiError::Compacted).into(),
                });
            }
            if !response.events.is_empty() {
                return Ok(response);
            }
        }
    }

    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<WatchResponse, Failure>> {
        loop {
            if let Some(response) = self.pulled.pop_front() {
                let response = WatchResponse::decode(Bytes::from(response));
                return Poll::Ready(response.map_err(|_| Failure::LostWatcher));
            }
            if let Some(long) = &mut self.long {
                let read = ready!(long.as_mut().poll(cx));
                self.long = None;
                self.pulled = read.map_err(|_| Failure::LostWatcher)?;
                continue;
            }
            let more = self
                .stream
                .pull(cx.waker(), STREAM_TURN_BYTES, &mut self.pulled);
            let more = more.map_err(|_| Failure::LostWatcher)?;
            let long = self.stream.take_long();
            if !long.is_empty() {
                self.long = Some(Box::pin(read_each(long)));
            } else if self.pulled.is_empty() {
                if more {
                    cx.waker().wake_by_ref();
                }
                return Poll::Pending;
            }
        }
    }
}

async fn read_each(long: Vec<Box<dyn Pieces>>) -> Result<VecDeque<Parted>, Status> {
    let mut responses = VecDeque::new();
    for mut pieces in long {
        let mut response = Vec::new();
        read_all(&mut *pieces, &mut response).await?;
        responses.push_back(Bytes::from(response).into());
    }
    Ok(responses)
}
