//! The sending side of a call with JSON.
//!
//! It translates the frames that a gRPC client would get. They are taken from here after each poll of
//! the call, until that has a task of its own ([`super::running`]); only then are wakers needed.

use crate::grpc::{Gone, Outgoing, PREFIX_BYTES};
use crate::json::lines::JSON_UNSENT_BYTES;
use bytes::{Buf as _, Bytes};
use parking_lot::Mutex;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use tenet_api::Status;
use tenet_api::json::{Form, Writer};
use tenet_proto::Code;

/// What a call has sent and the client was not given yet.
#[derive(Debug, Default)]
pub(super) struct Unsent {
    pub(super) json: Vec<u8>,
    /// The end of the call.
    pub(super) status: Option<Status>,
    /// The call, while it waits for room.
    pub(super) writer: Option<Waker>,
    /// The response, while it waits for a call that has its own task.
    pub(super) reader: Option<Waker>,
}

impl Unsent {
    pub(super) fn is_full(&self) -> bool {
        self.json.len() >= JSON_UNSENT_BYTES
    }
}

/// The sending side.
pub(super) struct Output {
    form: &'static Form,
    /// Whether each message is a line of its own, as the field `result`.
    is_stream: bool,
    unsent: Arc<Mutex<Unsent>>,
    /// The message that is being sent, and the bytes that it still lacks.
    message: Option<(Writer, usize)>,
}

impl Output {
    /// Creates the sending side. Returns it with what it has sent.
    pub(super) fn new(form: &'static Form, is_stream: bool) -> (Output, Arc<Mutex<Unsent>>) {
        let unsent = Arc::<Mutex<Unsent>>::default();
        let output = Output {
            form,
            is_stream,
            unsent: unsent.clone(),
            message: None,
        };
        (output, unsent)
    }

    /// Translates frames while there is room. Fails if they do not fit the form.
    fn write(&mut self, frames: &mut Bytes) -> Result<(), Gone> {
        let mut unsent = self.unsent.lock();
        if let Some(reader) = unsent.reader.take() {
            reader.wake();
        }
        while !frames.is_empty() && !unsent.is_full() {
            let json = &mut unsent.json;
            let (mut writer, missing) = match self.message.take() {
                Some(message) => message,
                None => {
                    frames.advance(1);
                    let len = frames.get_u32() as usize;
                    if self.is_stream {
                        json.extend_from_slice(b"{\"result\":");
                    }
                    (Writer::begin(self.form, self.is_stream, json), len)
                }
            };
            let part = frames.split_to(missing.min(frames.len()).min(JSON_UNSENT_BYTES));
            if writer.fields(&part, json).is_err() {
                let text = "the response has no JSON form";
                unsent.status = Some(Status::new(Code::Internal, text));
                return Err(Gone);
            }
            if part.len() < missing {
                self.message = Some((writer, missing - part.len()));
                continue;
            }
            writer.end(json);
            if self.is_stream {
                json.extend_from_slice(b"}\n");
            }
        }
        Ok(())
    }
}

impl Outgoing for Output {
    fn gzip(&self) -> bool {
        false
    }

    /// A call whose client has gone is dropped.
    fn poll_gone(&mut self, _: &mut Context<'_>) -> Poll<Gone> {
        Poll::Pending
    }

    async fn send(&mut self, mut message: Bytes) -> Result<(), Gone> {
        debug_assert!(message.len() >= PREFIX_BYTES);
        poll_fn(|cx| self.poll_part(cx, &mut message)).await
    }

    fn poll_window(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Gone>> {
        let mut unsent = self.unsent.lock();
        if unsent.is_full() {
            unsent.writer = Some(cx.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(Ok(()))
    }

    fn poll_part(&mut self, cx: &mut Context<'_>, part: &mut Bytes) -> Poll<Result<(), Gone>> {
        while !part.is_empty() {
            ready!(self.poll_window(cx))?;
            self.write(part)?;
        }
        Poll::Ready(Ok(()))
    }

    fn finish(&mut self, status: &Status) {
        self.unsent.lock().status.get_or_insert(status.clone());
    }
}
