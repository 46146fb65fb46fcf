//! A call with JSON while it runs, and its response.

use super::lines::Lines;
use super::output::Unsent;
use super::status::{self, JSON};
use crate::http::{HttpBody, HttpResponse, with_type};
use bytes::Bytes;
use http::{HeaderName, HeaderValue, Response, StatusCode};
use http_body::{Body, Frame};
use parking_lot::Mutex;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tenet_api::Status;
use tenet_proto::Code;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// The header with the content type of the translated response.
const TRANSLATED_TYPE: HeaderName = HeaderName::from_static("grpc-metadata-content-type");

type Call = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A running call. It runs only while it is polled, until it first has to wait for its client. Then it gets a task,
/// since nobody polls a response that is not read, and the call must notice when its memory is evicted.
pub(crate) struct Running {
    call: Call,
    unsent: Arc<Mutex<Unsent>>,
    pub(super) is_stream: bool,
    has_ended: bool,
    has_task: bool,
}

/// What a call has sent since the last time.
pub(super) struct Sent {
    pub(super) json: Vec<u8>,
    /// The status if this is the end.
    pub(super) status: Option<Status>,
}

impl Running {
    pub(super) fn new(call: Call, unsent: Arc<Mutex<Unsent>>, is_stream: bool) -> Running {
        Running {
            call,
            unsent,
            is_stream,
            has_ended: false,
            has_task: false,
        }
    }

    /// Ready when the call has sent something, or has ended. Must not be called after its end.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Sent> {
        self.has_ended = self.call.as_mut().poll(cx).is_ready();
        let mut unsent = self.unsent.lock();
        let json = std::mem::take(&mut unsent.json);
        if let Some(writer) = unsent.writer.take() {
            writer.wake();
            if !self.has_ended && !std::mem::replace(&mut self.has_task, true) {
                let mut task = JoinSet::new();
                task.spawn(std::mem::replace(&mut self.call, Box::pin(async {})));
                // Dropping the set ends the call.
                self.call = Box::pin(async move { drop(task.join_all().await) });
            }
        }
        if self.has_task {
            unsent.reader = Some(cx.waker().clone());
        }
        let status = self
            .has_ended
            .then(|| unsent.status.take().unwrap_or(Status::CANCELED));
        if json.is_empty() && status.is_none() {
            return Poll::Pending;
        }
        Poll::Ready(Sent { json, status })
    }

    /// Runs the call until its response is known, or has begun.
    pub(super) async fn respond(mut self, lines_budget: &Arc<Semaphore>) -> HttpResponse {
        let first = poll_fn(|cx| self.poll(cx)).await;
        let has_lines = self.is_stream && !first.json.is_empty();
        let Some(end) = first.status.as_ref().filter(|_| !has_lines) else {
            let lines = self.is_stream.then(|| Lines::new(Arc::clone(lines_budget)));
            let body = CallBody {
                first: Some(first),
                lines,
                running: self,
            };
            return translated(HttpBody::Call(Box::new(body)));
        };
        match (end.code, self.is_stream) {
            // A stream without messages has no content type.
            (Code::Ok, true) => Response::new(HttpBody::whole(Bytes::new())),
            (Code::Ok, false) => translated(HttpBody::whole(first.json)),
            (code, true) => {
                let line = status::last_line(end);
                with_type(status::http_status(code), JSON, line).map(HttpBody::Whole)
            }
            (_, false) => status::response(end),
        }
    }
}

/// A response with messages.
fn translated(body: HttpBody) -> HttpResponse {
    let mut response = Response::new(body);
    *response.status_mut() = StatusCode::OK;
    let headers = response.headers_mut();
    headers.insert(http::header::CONTENT_TYPE, HeaderValue::from_static(JSON));
    headers.insert(
        TRANSLATED_TYPE,
        HeaderValue::from_static("application/grpc"),
    );
    response
}

/// The body of a response whose call is still running.
pub(crate) struct CallBody {
    first: Option<Sent>,
    /// The messages of a stream. The only one of another call is sent while it is made.
    lines: Option<Lines>,
    running: Running,
}

/// The error that breaks off the response of a call that has failed in the middle of its only
/// message.
#[derive(Debug, thiserror::Error)]
#[error("the response cannot be completed: {0}")]
pub(crate) struct BrokenOff(Status);

impl Body for CallBody {
    type Data = Bytes;
    type Error = BrokenOff;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BrokenOff>>> {
        let CallBody {
            first,
            lines,
            running,
        } = &mut *self;
        loop {
            if let Some(line) = lines.as_mut().and_then(|all| all.next(running.has_ended)) {
                return Poll::Ready(Some(Ok(Frame::data(line))));
            }
            let sent = match first.take() {
                Some(sent) => sent,
                None if running.has_ended => return Poll::Ready(None),
                None => ready!(running.poll(cx)),
            };
            let failure = sent.status.filter(|status| status.code != Code::Ok);
            match (lines.as_mut(), failure) {
                (Some(lines), failure) => {
                    lines.push(&sent.json);
                    lines.push(&failure.as_ref().map(status::last_line).unwrap_or_default());
                }
                (None, Some(status)) => return Poll::Ready(Some(Err(BrokenOff(status)))),
                (None, None) if sent.json.is_empty() => {}
                (None, None) => return Poll::Ready(Some(Ok(Frame::data(sent.json.into())))),
            }
        }
    }
}
