//! Sends the response on one stream: headers, messages and trailers.
//!
//! Invariants: headers are sent with the first message; a response without messages has only
//! trailers, sent as headers; nothing follows the trailers.

use super::head::{ContentType, Rejection};
use super::sides::{Gone, Outgoing};
use super::trailers;
use crate::grpc::exchange::STREAM_QUEUED_BYTES_MAX;
use bytes::Bytes;
use http::StatusCode;
use std::future::poll_fn;
use std::task::{Context, Poll, ready};
use tenet_api::Status;
use tenet_http2::{CommonFields, Fields, Responder};
use tokio::time::Instant;

/// The headers of nearly all responses.
static USUAL_HEADERS: CommonFields = &[(":status", "200"), ("content-type", "application/grpc")];

/// The sending side of a stream.
pub(crate) struct Outbound {
    responder: Responder,
    /// Present until the headers are sent.
    content_type: Option<ContentType>,
    gzip: bool,
}

impl Outbound {
    pub(super) fn new(responder: Responder, content_type: ContentType, gzip: bool) -> Outbound {
        Outbound {
            responder,
            content_type: Some(content_type),
            gzip,
        }
    }

    /// The stream, once its headers are sent.
    #[inline]
    fn begun(&mut self) -> Result<&mut Responder, Gone> {
        if let Some(content_type) = self.content_type.take() {
            let mut fields = headers(StatusCode::OK, &content_type);
            if self.gzip {
                fields = fields.with("grpc-encoding", "gzip");
            }
            self.responder.headers(fields)?;
        }
        Ok(&mut self.responder)
    }
}

impl Outgoing for Outbound {
    fn gzip(&self) -> bool {
        self.gzip
    }

    #[inline]
    fn poll_gone(&mut self, cx: &mut Context<'_>) -> Poll<Gone> {
        self.responder.poll_gone(cx)
    }

    #[inline]
    fn remind_by(&mut self, cx: &Context<'_>, deadline: Instant) -> bool {
        self.responder.remind_by(cx, deadline)
    }

    async fn send(&mut self, message: Bytes) -> Result<(), Gone> {
        if self.begun()?.data(message)? > STREAM_QUEUED_BYTES_MAX {
            poll_fn(|cx| self.responder.poll_framed(cx)).await?;
        }
        Ok(())
    }

    fn poll_window(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Gone>> {
        self.begun()?.poll_room(cx)
    }

    fn poll_part(&mut self, cx: &mut Context<'_>, part: &mut Bytes) -> Poll<Result<(), Gone>> {
        if !part.is_empty() {
            ready!(self.begun()?.poll_data(cx, part))?;
        }
        Poll::Ready(Ok(()))
    }

    #[inline]
    fn finish(&mut self, status: &Status) {
        let fields = match self.content_type.take() {
            Some(content_type) => trailers::after(headers(StatusCode::OK, &content_type), status),
            None => trailers::alone(status),
        };
        // After its deadline a client need not read on to get the status. What it has not read is freed.
        match *status == Status::DEADLINE || *status == Status::UNREAD {
            true => self.responder.break_off_with(fields),
            false => self.responder.end_with(fields),
        }
    }
}

#[inline]
fn headers(status: StatusCode, content_type: &ContentType) -> Fields {
    if status == StatusCode::OK && *content_type == ContentType::Plain {
        return USUAL_HEADERS.into();
    }
    let fields = Fields::default().with(":status", status.as_str());
    fields.with("content-type", content_type.text())
}

/// Responds to a request whose headers were rejected.
pub(super) fn reject(mut responder: Responder, rejection: &Rejection) {
    let fields = headers(rejection.http, &rejection.content_type);
    responder.end_with(trailers::after(fields, &rejection.status));
}
