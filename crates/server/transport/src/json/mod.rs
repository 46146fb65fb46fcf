//! Calls with JSON over HTTP, as etcd's gateway serves them.
//!
//! etcd's gateway is a gRPC client of its own server. Here the messages are translated too, but
//! nothing is sent: a call runs in the same steps as one of a gRPC client
//! ([`crate::grpc::Exchange`]), and only the two sides of its stream differ ([`input`], [`output`]).
//! The call runs inside the response: it goes on only while the client reads, and dropped when
//! the client has gone.

mod head;
mod input;
mod lines;
mod output;
mod running;
mod status;
mod websocket;

use crate::grpc::{Exchange, run};
use crate::http::{HttpResponse, Peer, discard};
use bytes::Bytes;
use head::Head;
use http::Request;
use http::request::Parts;
use http_body::Body;
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use input::Input;
use output::Output;
use running::Running;
use std::borrow::Cow;
use std::error::Error;
use std::sync::Arc;
use tenet_api::json::{JsonMethod, decode};
use tenet_api::{Backend, Caller, Front, Kind, Status};
use tenet_base::limits;
use tenet_proto::Code;
use tokio::sync::Semaphore;
use tokio::time::Instant;

pub(crate) use running::{BrokenOff, CallBody};
pub(crate) use websocket::Session;
use websocket::is_upgrade;

/// Bytes of a JSON request for each byte of the largest message: base64 needs a third more, and there
/// may be names and spaces.
const JSON_BYTES_PER_MESSAGE_BYTE: usize = 2;

/// The beginning of all paths, and what it was for older clients.
const PREFIX: &str = "/v3/";
const OLD_PREFIX: &str = "/v3beta/";

/// Whether a path is for calls with JSON.
pub(crate) fn is_call(path: &str) -> bool {
    path.starts_with(PREFIX) || path.starts_with(OLD_PREFIX)
}

/// Finds the method for such a path.
fn method_at(path: &str) -> Result<JsonMethod, Status> {
    let path = match path.strip_prefix(OLD_PREFIX) {
        Some(rest) => Cow::Owned(format!("{PREFIX}{rest}")),
        None => Cow::Borrowed(path),
    };
    JsonMethod::at(&path).ok_or_else(|| Status::new(Code::NotFound, "Not Found"))
}

/// Runs calls with JSON.
pub(crate) struct JsonCalls<B> {
    front: Front<B>,
    /// Maximum size of a message, as for gRPC.
    message_bytes_max: usize,
    /// The bytes of long messages that streams may still hold.
    lines_budget: Arc<Semaphore>,
}

impl<B: Backend> JsonCalls<B> {
    pub(crate) fn new(front: Front<B>, message_bytes_max: usize) -> JsonCalls<B> {
        JsonCalls {
            front,
            message_bytes_max,
            lines_budget: Arc::new(Semaphore::new(limits::JSON_LINES_BYTES_MAX)),
        }
    }

    /// Handles a request.
    pub(crate) async fn answer<D>(&self, request: Request<D>, peer: Peer<'_>) -> HttpResponse
    where
        D: Body<Data = Bytes> + Send + 'static,
        D::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        if let Some(session) = peer.upgraded.filter(|_| is_upgrade(request.headers())) {
            return self.upgrade(request, peer.caller, session);
        }
        let (parts, body) = request.into_parts();
        match self.open(parts, body, peer.caller).await {
            Ok(running) => running.respond(&self.lines_budget).await,
            Err(status) => status::response(&status),
        }
    }

    async fn open<D>(&self, parts: Parts, body: D, caller: &Arc<Caller>) -> Result<Running, Status>
    where
        D: Body<Data = Bytes> + Send + 'static,
        D::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        let (method, head) = match accept(parts) {
            Ok(accepted) => accepted,
            Err(status) => {
                discard(body).await;
                return Err(status);
            }
        };
        let input = match method.method.description().kind {
            Kind::Unary | Kind::ServerStream => {
                let message = self.only_message(method, body).await?;
                if head
                    .deadline
                    .is_some_and(|deadline| deadline <= Instant::now())
                {
                    return Err(Status::DEADLINE);
                }
                Input::only(message, self.message_bytes_max)
            }
            Kind::ClientStream | Kind::BidiStream => {
                Input::stream(method.request, body, false, self.message_bytes_max)
            }
        };
        Ok(self.start(method, head, caller, input))
    }

    /// Receives the request of a method that has only one.
    async fn only_message<D>(&self, method: JsonMethod, body: D) -> Result<Bytes, Status>
    where
        D: Body<Data = Bytes>,
        D::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        let bytes_max = body_bytes_max(self.message_bytes_max);
        if body.size_hint().lower() > bytes_max as u64 {
            return Err(too_long(bytes_max));
        }
        let body = match Limited::new(body, bytes_max).collect().await {
            Ok(collected) => collected.to_bytes(),
            Err(error) if error.is::<LengthLimitError>() => return Err(too_long(bytes_max)),
            Err(_) => return Err(Status::new(Code::InvalidArgument, "unexpected EOF")),
        };
        decode(method.request, &body).map_err(|text| Status::new(Code::InvalidArgument, text))
    }

    /// Creates a call, which runs when its response is polled.
    fn start(&self, method: JsonMethod, head: Head, caller: &Arc<Caller>, input: Input) -> Running {
        let is_stream = method.method.description().kind != Kind::Unary;
        let (output, shared) = Output::new(method.response, is_stream);
        let (front, caller) = (self.front.clone(), anonymous(caller));
        let call = async move {
            let (metadata, deadline) = (head.metadata().parse(&caller), head.deadline);
            let sides = (input, output);
            let mut exchange =
                Exchange::new(&front, method.method, caller, deadline, metadata, sides);
            run(&front, &mut exchange).await;
        };
        Running::new(Box::pin(call), shared, is_stream)
    }
}

/// Finds the method of a request, and checks its headers.
fn accept(parts: Parts) -> Result<(JsonMethod, Head), Status> {
    let method = method_at(parts.uri.path())?;
    if parts.method != http::Method::POST {
        return Err(Status::new(Code::Unimplemented, "Method Not Allowed"));
    }
    Ok((method, Head::new(parts.headers)?))
}

/// The caller without the name in its certificate: as in etcd, only a token says who makes a call
/// with JSON.
fn anonymous(caller: &Arc<Caller>) -> Arc<Caller> {
    match caller.common_name {
        None => caller.clone(),
        Some(_) => Arc::new(Caller::new(caller.address.clone(), None, caller.is_local)),
    }
}

/// Maximum size of JSON that is held for one message.
fn body_bytes_max(message_bytes_max: usize) -> usize {
    message_bytes_max.saturating_mul(JSON_BYTES_PER_MESSAGE_BYTE)
}

fn too_long(bytes_max: usize) -> Status {
    let text = format!(
        "the request has more than {bytes_max} bytes; send less, or raise --max-request-bytes"
    );
    Status::new(Code::ResourceExhausted, text)
}
