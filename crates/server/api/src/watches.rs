//! Polls a watch stream without blocking.
//!
//! A response that must be read from disk is read in a separate future, which owns the stream until
//! the disk has responded.

use crate::{Pieces, Pulled, WatchStream};
use bytes::Bytes;
use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use tenet_base::limits::RANGE_PIECE_BYTES;
use tenet_proto::etcdserverpb::WatchRequest;
use tenet_proto::{ApiError, Parted};

/// A watch stream that can be polled.
pub struct PolledWatches<S> {
    state: State<S>,
    pulled: Vec<Parted>,
    /// The responses after those that were pulled last.
    long: Vec<Box<dyn Pieces>>,
}

type Reading<S> = Pin<Box<dyn Future<Output = Result<(S, Vec<Bytes>), ApiError>> + Send>>;

enum State<S> {
    Ready(S),
    /// The future that reads from disk and owns the stream.
    Reading(Reading<S>),
    Failed,
}

impl<S: WatchStream> PolledWatches<S> {
    /// Wraps a stream.
    pub fn new(stream: S) -> Self {
        PolledWatches {
            state: State::Ready(stream),
            pulled: Vec::new(),
            long: Vec::new(),
        }
    }

    /// Whether [`PolledWatches::request`] may be called. If not, pull first.
    #[must_use]
    pub fn takes_requests(&self) -> bool {
        match &self.state {
            State::Ready(stream) => stream.takes_requests(),
            State::Reading(_) | State::Failed => false,
        }
    }

    /// Handles a request of the client.
    ///
    /// # Panics
    /// If [`PolledWatches::takes_requests`] is false.
    pub fn request(&mut self, request: WatchRequest) {
        match &mut self.state {
            State::Ready(stream) => stream.request(request),
            State::Reading(_) | State::Failed => panic!("a request for a stream that takes none"),
        }
    }

    /// Appends encoded `WatchResponse`s, up to about `budget_bytes`. Returns whether there may be
    /// more. If not, the task is woken once there are.
    ///
    /// # Errors
    /// If the history cannot be read, or the member is stopping. The stream has ended then.
    pub fn pull(
        &mut self,
        cx: &mut Context<'_>,
        budget_bytes: usize,
        out: &mut VecDeque<Bytes>,
    ) -> Result<bool, ApiError> {
        let mut parted = VecDeque::new();
        let more = self.pull_parted(cx, budget_bytes, &mut parted);
        out.extend(parted.into_iter().map(Bytes::from));
        if !self.long.is_empty()
            && let State::Ready(stream) = std::mem::replace(&mut self.state, State::Failed)
        {
            self.state = State::Reading(Box::pin(read_whole(stream, self.take_long())));
        }
        more
    }

    /// See [`WatchStream::set_frugal`].
    pub fn set_frugal(&mut self, is_frugal: bool) {
        if let State::Ready(stream) = &mut self.state {
            stream.set_frugal(is_frugal);
        }
    }

    /// The long responses that follow those of the last [`PolledWatches::pull_parted`]. They must be taken
    /// before the next.
    pub fn take_long(&mut self) -> Vec<Box<dyn Pieces>> {
        std::mem::take(&mut self.long)
    }

    /// Like [`PolledWatches::pull`], but may leave events apart that several responses share.
    ///
    /// # Errors
    /// As [`PolledWatches::pull`].
    pub fn pull_parted(
        &mut self,
        cx: &mut Context<'_>,
        budget_bytes: usize,
        out: &mut VecDeque<Parted>,
    ) -> Result<bool, ApiError> {
        loop {
            match std::mem::replace(&mut self.state, State::Failed) {
                State::Ready(mut stream) => {
                    let pulled = stream.pull_parted(cx.waker(), budget_bytes, &mut self.pulled)?;
                    out.extend(self.pulled.drain(..));
                    if pulled == Pulled::Long {
                        self.long = stream.take_long();
                    }
                    if pulled != Pulled::Cold {
                        self.state = State::Ready(stream);
                        return Ok(pulled != Pulled::All);
                    }
                    let reading = stream.pull_waiting(budget_bytes);
                    self.state = State::Reading(Box::pin(reading));
                }
                State::Reading(mut reading) => {
                    let Poll::Ready(read) = reading.as_mut().poll(cx) else {
                        self.state = State::Reading(reading);
                        return Ok(false);
                    };
                    let (stream, responses) = read?;
                    self.state = State::Ready(stream);
                    out.extend(responses.into_iter().map(Parted::from));
                    return Ok(true);
                }
                State::Failed => return Err(ApiError::Stopped),
            }
        }
    }
}

async fn read_whole<S>(stream: S, long: Vec<Box<dyn Pieces>>) -> Result<(S, Vec<Bytes>), ApiError> {
    let mut responses = Vec::new();
    for mut pieces in long {
        let mut response = Vec::new();
        while (response.len() as u64) < pieces.len_bytes() {
            let piece = pieces.next(RANGE_PIECE_BYTES).await;
            let known = |status: crate::Status| ApiError::from_text(&status.text);
            response.extend(piece.map_err(|status| known(status).unwrap_or(ApiError::Stopped))?);
        }
        responses.push(response.into());
    }
    Ok((stream, responses))
}
