//! The receiving side of a call with JSON.

use super::{body_bytes_max, too_long};
use crate::grpc::{Incoming, Received, too_large};
use bytes::Bytes;
use http_body::Body;
use http_body_util::BodyExt as _;
use http_body_util::combinators::UnsyncBoxBody;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tenet_api::Status;
use tenet_api::json::{Form, Requests};
use tenet_proto::Code;

/// The client's messages.
pub(super) struct Input {
    source: Source,
    message_bytes_max: usize,
}

enum Source {
    /// One message, which has arrived.
    Only(Bytes),
    /// The messages of a body that is arriving.
    Stream {
        requests: Requests,
        /// Boxed, or else all methods would be compiled again for each kind of body.
        body: UnsyncBoxBody<Bytes, ()>,
        has_ended: bool,
        /// Whether the first message is the only one.
        is_single: bool,
    },
    /// There are no more.
    End,
}

impl Input {
    /// A single message, as protobuf.
    pub(super) fn only(message: Bytes, message_bytes_max: usize) -> Input {
        Input {
            source: Source::Only(message),
            message_bytes_max,
        }
    }

    /// The messages in a body, or only the first.
    pub(super) fn stream(
        form: &'static Form,
        body: impl Body<Data = Bytes> + Send + 'static,
        is_single: bool,
        message_bytes_max: usize,
    ) -> Input {
        Input {
            source: Source::Stream {
                requests: Requests::new(form),
                body: body.map_err(drop).boxed_unsync(),
                has_ended: false,
                is_single,
            },
            message_bytes_max,
        }
    }

    fn checked(&self, message: Bytes) -> Result<Received, Status> {
        if message.len() > self.message_bytes_max {
            return Err(too_large(message.len(), self.message_bytes_max));
        }
        Ok(Received::Message(message))
    }
}

impl Incoming for Input {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Received, Status>> {
        let Source::Stream {
            requests,
            body,
            has_ended,
            is_single,
        } = &mut self.source
        else {
            let Source::Only(message) = std::mem::replace(&mut self.source, Source::End) else {
                return Poll::Ready(Ok(Received::End));
            };
            return Poll::Ready(self.checked(message));
        };
        loop {
            let next = requests.next(*has_ended).map_err(|text| {
                let text = format!("Failed to decode request: {text}");
                Status::new(Code::InvalidArgument, text)
            })?;
            if let Some(message) = next {
                if *is_single {
                    self.source = Source::End;
                }
                return Poll::Ready(self.checked(message));
            }
            if *has_ended {
                self.source = Source::End;
                return Poll::Ready(Ok(Received::End));
            }
            match ready!(Pin::new(&mut *body).poll_frame(cx)) {
                Some(Ok(frame)) => {
                    let part = frame.into_data().unwrap_or_default();
                    let bytes_max = body_bytes_max(self.message_bytes_max);
                    if requests.held_bytes() + part.len() > bytes_max {
                        return Poll::Ready(Err(too_long(bytes_max)));
                    }
                    requests.push(&part);
                }
                // The connection ends as well, and with it the call.
                Some(Err(())) | None => *has_ended = true,
            }
        }
    }
}
