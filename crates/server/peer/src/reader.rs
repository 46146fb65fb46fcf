//! Opens streams to a peer and reads its messages, reconnecting when a stream ends.

use crate::body::{ReadError, RequestBody, next_piece, read_all};
use crate::call::set_host;
use crate::connect::Connection;
use crate::contact::Contact;
use crate::error::CallError;
use crate::headers::{self, SERVER_VERSION, Version};
use crate::link::Kind;
use crate::log_limit::LogLimit;
use crate::log_limit::PEER_LOG_AGAIN_MS;
use crate::network;
use bytes::Bytes;
use http::header::HeaderValue;
use http::{Request, Response, StatusCode};
use hyper::body::Incoming;
use std::sync::Arc;
use std::time::Duration;
use tenet_base::limits::PEER_REQUEST_BYTES_MAX;
use tenet_base::sizes::PEER_DIAL_INTERVAL_MS;
use tenet_proto::peer::{AppendDecoder, MessageDecoder, StreamError, is_link_heartbeat};
use tenet_proto::raftpb::Message;
use tokio::time::{Instant, sleep_until, timeout};

/// After the end of a stream, so many attempts follow each other quickly. A process that dies closes its
/// sockets one by one, and an election waits for the news that all are closed.
const QUICK_DIALS: u32 = 10;

/// Why a stream has ended.
#[derive(Debug, thiserror::Error)]
enum End {
    /// The peer has closed it, after a complete message.
    #[error("EOF")]
    Closed,
    /// The peer sent nothing for too long, or the connection broke.
    #[error("{0}")]
    Broken(#[from] ReadError),
    /// The peer sent invalid data.
    #[error("{0}")]
    Garbage(#[from] StreamError),
}

/// Reads streams of one kind from a peer until the task is aborted.
pub(crate) async fn run(contact: Arc<Contact>, kind: Kind) {
    let mut log_limit = LogLimit::default();
    let mut quick_dials: u32 = 0;
    loop {
        let began = Instant::now();
        let mut interval = Duration::from_millis(PEER_DIAL_INTERVAL_MS);
        match dial(&contact, kind).await {
            Ok((body, _connection)) => {
                contact.status.activate();
                tracing::debug!(
                    "stream-reader-type" = kind.name(),
                    "remote-peer-id" = %contact.id,
                    "established TCP streaming connection with remote peer"
                );
                let end = read(&contact, kind, body).await;
                if !matches!(end, End::Closed) {
                    contact
                        .status
                        .deactivate(kind.name(), "read", &end.to_string());
                }
                if began.elapsed() > Duration::from_millis(PEER_LOG_AGAIN_MS) {
                    log_limit.reset();
                }
                log_end(&contact, kind, &mut log_limit, &end);
                quick_dials = QUICK_DIALS;
            }
            Err(error) => {
                contact
                    .status
                    .deactivate(kind.name(), "dial", &error.to_string());
                log_rejection(&contact, kind, &mut log_limit, &error);
                if error.is_closed() {
                    contact.shared.handler.report_closed(contact.id);
                }
                if let Some(left) = quick_dials.checked_sub(1) {
                    (quick_dials, interval) = (left, interval / (2 * QUICK_DIALS));
                }
            }
        }
        sleep_until(began + interval).await;
    }
}

/// Logs the end of a stream.
fn log_end(contact: &Contact, kind: Kind, log_limit: &mut LogLimit, end: &End) {
    if log_limit.should_log(end.to_string()) {
        tracing::warn!(
            "stream-reader-type" = kind.name(),
            "local-member-id" = %contact.shared.options.local,
            "remote-peer-id" = %contact.id,
            error = %end,
            "lost TCP streaming connection with remote peer"
        );
    }
}

/// Logs that a peer has rejected a stream. Failed connections are logged by
/// [`Status`](crate::status::Status).
fn log_rejection(contact: &Contact, kind: Kind, log_limit: &mut LogLimit, error: &CallError) {
    let is_answer = matches!(
        error,
        CallError::Status { .. } | CallError::Removed | CallError::Answer(_) | CallError::Tls(_)
    );
    // A peer that repairs itself has a log of its own, and is counted as inactive here.
    if is_answer && !error.is_out_of_service() && log_limit.should_log(error.to_string()) {
        tracing::warn!(
            "stream-reader-type" = kind.name(),
            "local-member-id" = %contact.shared.options.local,
            "remote-peer-id" = %contact.id,
            %error,
            "remote peer rejected the stream"
        );
    }
}

/// Opens a stream at the current URL of a peer.
async fn dial(contact: &Contact, kind: Kind) -> Result<(Incoming, Connection), CallError> {
    let url = contact.picker.pick();
    let opened = open(contact, kind, &url).await;
    let is_rejected = matches!(opened, Err(CallError::Status { .. }));
    contact.status.dialled(is_rejected);
    if let Err(error) = &opened {
        contact.picker.failed(&url);
        if matches!(error, CallError::Removed) {
            contact.shared.handler.report_removed(contact.id);
        }
    }
    opened
}

async fn open(
    contact: &Contact,
    kind: Kind,
    url: &crate::PeerUrl,
) -> Result<(Incoming, Connection), CallError> {
    let options = &contact.shared.options;
    let patience = network::silence();
    let mut request = Request::new(RequestBody::empty());
    *request.uri_mut() = format!("{}/{}", kind.path(), options.local)
        .parse()
        .expect("a path of letters and digits");
    *request.headers_mut() = contact.shared.own_headers.clone();
    let to = HeaderValue::from_str(&contact.id.to_string()).expect("numbers are valid in headers");
    request.headers_mut().insert(headers::TO, to);
    set_host(&mut request, url);
    let mut connection = contact.shared.pool.connector.open(url, patience).await?;
    let response = timeout(patience, connection.sender.send_request(request)).await;
    let response = response
        .map_err(|_| CallError::Slow {
            what: "waiting for a response",
            after: patience,
        })?
        .map_err(CallError::http)?;
    Ok((accepted(contact, response).await?, connection))
}

/// Returns the stream if the peer has accepted the request.
async fn accepted(contact: &Contact, response: Response<Incoming>) -> Result<Incoming, CallError> {
    let version = Version::of(response.headers(), &SERVER_VERSION);
    // Old members without these streams send no version, and neither do other servers.
    if version.is_none_or(|version| version < Version::FIRST_WITH_STREAMS) {
        return Err(CallError::Answer(format!(
            "peer version {:?} does not support this stream",
            headers::text(response.headers(), &SERVER_VERSION)
        )));
    }
    match response.status() {
        StatusCode::OK => Ok(response.into_body()),
        StatusCode::GONE => Err(CallError::Removed),
        status => {
            let text = read_all(response.into_body(), PEER_REQUEST_BYTES_MAX, None).await?;
            let text = String::from_utf8_lossy(&text).trim_end().to_owned();
            let text = match status {
                StatusCode::NOT_FOUND => format!(
                    "peer {} failed to find local node {} ({text})",
                    contact.id, contact.shared.options.local
                ),
                _ => text,
            };
            Err(CallError::Status { status, text })
        }
    }
}

/// Decodes the messages of a stream of either kind.
enum Decoder {
    Message(MessageDecoder),
    Append(AppendDecoder),
}

impl Decoder {
    fn push(&mut self, piece: Bytes) {
        match self {
            Decoder::Message(decoder) => decoder.push(piece),
            Decoder::Append(decoder) => decoder.push(piece),
        }
    }

    fn next(&mut self) -> Result<Option<Message>, StreamError> {
        match self {
            Decoder::Message(decoder) => decoder.next_message(),
            Decoder::Append(decoder) => decoder.next_message(),
        }
    }

    fn finish(&self) -> Result<(), StreamError> {
        match self {
            Decoder::Message(decoder) => decoder.finish(),
            Decoder::Append(decoder) => decoder.finish(),
        }
    }
}

/// Reads a stream to its end.
async fn read(contact: &Contact, kind: Kind, mut body: Incoming) -> End {
    let mut decoder = match kind {
        Kind::Message => Decoder::Message(MessageDecoder::new()),
        Kind::Append => {
            Decoder::Append(AppendDecoder::new(contact.id, contact.shared.options.local))
        }
    };
    let mut log_limit = LogLimit::default();
    loop {
        let piece = match next_piece(&mut body).await {
            Ok(Some(piece)) => piece,
            Ok(None) => match decoder.finish() {
                Ok(()) => return End::Closed,
                Err(error) => return error.into(),
            },
            Err(error) => return error.into(),
        };
        contact.counts.received_bytes.add(piece.len() as u64);
        decoder.push(piece);
        loop {
            match decoder.next() {
                Ok(None) => break,
                Ok(Some(_)) if contact.is_paused() => {}
                // A post or a snapshot can fail while the streams work, and none may follow it.
                Ok(Some(message)) if is_link_heartbeat(&message) => contact.status.activate(),
                Ok(Some(message)) => take(contact, message, &mut log_limit),
                Err(error) => return error.into(),
            }
        }
    }
}

/// Delivers a message to the member, and logs a failure.
fn take(contact: &Contact, message: Message, log_limit: &mut LogLimit) {
    let kind = message.msg_type;
    if let Err(error) = contact.shared.deliver(message) {
        contact.counts.received_failures.add(1);
        if log_limit.should_log(error.to_string()) {
            tracing::warn!(
                "message-type" = kind,
                "local-member-id" = %contact.shared.options.local,
                "remote-peer-id" = %contact.id,
                %error,
                "dropped Raft message of remote peer"
            );
        }
    }
}
