//! The body of a response: complete, or that of a call with JSON that is still running.

use crate::json::{BrokenOff, CallBody};
use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use http_body_util::{BodyExt as _, Full};
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

/// Bytes of an HTTP request's body that are received although nobody reads them, as in Go.
const HTTP_DISCARDED_BYTES_MAX: usize = 256 * 1024;

/// The body of a response.
pub(crate) enum HttpBody {
    /// A complete body.
    Whole(Full<Bytes>),
    /// The body of a call that is still running.
    Call(Box<CallBody>),
}

impl HttpBody {
    /// A complete body.
    pub(crate) fn whole(bytes: impl Into<Bytes>) -> HttpBody {
        HttpBody::Whole(Full::new(bytes.into()))
    }
}

/// Receives the body of a request that nobody reads, up to a limit. A client that is still sending would
/// lose the response if the connection was closed before.
pub(crate) async fn discard<D: Body<Data = Bytes>>(body: D) {
    let mut body = pin!(body);
    let mut left = HTTP_DISCARDED_BYTES_MAX;
    while let Some(Ok(frame)) = body.frame().await {
        let bytes = frame.data_ref().map_or(0, Bytes::len);
        match left.checked_sub(bytes) {
            Some(rest) => left = rest,
            None => return,
        }
    }
}

impl Body for HttpBody {
    type Data = Bytes;
    type Error = BrokenOff;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BrokenOff>>> {
        match &mut *self {
            HttpBody::Whole(whole) => Pin::new(whole)
                .poll_frame(cx)
                .map_err(|never| match never {}),
            HttpBody::Call(call) => Pin::new(&mut **call).poll_frame(cx),
        }
    }

    fn is_end_stream(&self) -> bool {
        matches!(self, HttpBody::Whole(whole) if whole.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            HttpBody::Whole(whole) => whole.size_hint(),
            HttpBody::Call(_) => SizeHint::default(),
        }
    }
}
