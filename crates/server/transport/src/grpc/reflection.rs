//! The stream of gRPC's reflection service.
//!
//! It describes the API and reaches no backend, so it has no policy and no metrics. Each stream is
//! served in a separate task, like the requests that are not gRPC.

use super::budget::Budget;
use super::frames::framed;
use super::head::{ContentType, Encoding, Rejection};
use super::inbound::Inbound;
use super::outbound::Outbound;
use super::sides::{Gone, Incoming as _, Outgoing as _, Received};
use prost::Message as _;
use std::sync::Arc;
use tenet_api::{Status, reflection};
use tenet_http2::{RequestBody, RequestHead, Responder};
use tenet_proto::Code;

/// Largest request to the reflection service of gRPC, which has only a name.
const REFLECTION_REQUEST_BYTES_MAX: usize = 4 * 1024;

/// Whether a request that names no method of the API is one for reflection.
pub(super) fn takes(head: RequestHead<'_>, rejection: &Rejection) -> bool {
    let mut paths = reflection::PATHS.iter();
    rejection.status.code == Code::Unimplemented && paths.any(|path| path.as_bytes() == head.path())
}

/// Answers requests until the client ends the stream.
pub(super) async fn serve(body: RequestBody, responder: Responder, partial: Arc<Budget>) {
    let bytes_max = REFLECTION_REQUEST_BYTES_MAX;
    let mut inbound = Inbound::new(body, Encoding::Gzip, bytes_max, &partial);
    let mut outbound = Outbound::new(responder, ContentType::Plain, false);
    let status = answer_all(&mut inbound, &mut outbound).await.err();
    outbound.finish(&status.unwrap_or(Status::OK));
}

async fn answer_all(inbound: &mut Inbound, outbound: &mut Outbound) -> Result<(), Status> {
    while let Received::Message(request) = inbound.next().await? {
        // Responses are far longer than requests, so none is made for a client that does not read.
        let room = std::future::poll_fn(|cx| outbound.poll_window(cx)).await;
        room.map_err(|Gone| Status::CANCELED)?;
        let response = reflection::answer(request)?;
        let sent = outbound.send(framed(&response, response.encoded_len()));
        sent.await.map_err(|Gone| Status::CANCELED)?;
        tokio::task::yield_now().await;
    }
    Ok(())
}
