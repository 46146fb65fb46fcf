//! A bidirectional stream, for watches and keep-alives.
//!
//! Invariants: the future that waits for a response may be dropped at any point without losing one.
//! Requests go out while the stream is still opening, since a server may send nothing before its
//! first response. This module knows neither the messages nor whether a stream is worth opening
//! again.

use std::future::Future;
use std::pin::Pin;
use tenet_base::sizes::CLIENT_STREAM_WAIT_MS;

use tenet_proto::Code;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use crate::transport::Channel;
use crate::{Client, Status};

/// Requests on a stream of the client that are not written yet.
const CLIENT_STREAM_QUEUE_MAX: usize = 64;
/// Longest wait of the client before it opens a broken stream again.
const CLIENT_STREAM_WAIT_MS_MAX: u64 = 5_000;

/// The result of a streaming method of a generated client.
pub(crate) type Opened<A> = Result<tonic::Response<tonic::Streaming<A>>, tonic::Status>;

type Opening<A> = Pin<Box<dyn Future<Output = Result<tonic::Streaming<A>, Status>> + Send>>;

pub(crate) struct Duplex<Q, A> {
    sender: mpsc::Sender<Q>,
    state: State<A>,
    client: Client,
}

enum State<A> {
    Opening(Opening<A>),
    Open(Box<tonic::Streaming<A>>),
}

impl<Q: Send + 'static, A: Send + 'static> Duplex<Q, A> {
    /// Starts to open a stream on the next connection that is up. `require_leader` asks the server
    /// to break the stream when there is no leader.
    pub(crate) fn open<F, R>(
        client: &Client,
        method: &'static str,
        require_leader: bool,
        send: F,
    ) -> Duplex<Q, A>
    where
        F: FnOnce(Channel, tonic::Request<ReceiverStream<Q>>) -> R + Send + 'static,
        R: Future<Output = Opened<A>> + Send,
    {
        let (sender, receiver) = mpsc::channel(CLIENT_STREAM_QUEUE_MAX);
        let opener = client.clone();
        let opening = async move {
            let channel = opener.channel(method).await;
            let mut message = opener.message(ReceiverStream::new(receiver), None);
            if require_leader {
                let yes = tonic::metadata::AsciiMetadataValue::from_static("true");
                message.metadata_mut().insert("hasleader", yes);
            }
            match send(channel, message).await {
                Ok(answers) => Ok(answers.into_inner()),
                Err(error) => Err(opener.status_of(&error)),
            }
        };
        Duplex {
            sender,
            state: State::Opening(Box::pin(opening)),
            client: client.clone(),
        }
    }

    /// Waits for space in the send queue. Never completes if `has_request` is false, or once the
    /// stream has ended: the next [`Self::answer`] reports that. Does not borrow the stream.
    pub(crate) fn reserve_if(
        &self,
        has_request: bool,
    ) -> impl Future<Output = mpsc::OwnedPermit<Q>> + Send + use<Q, A> {
        let sender = has_request.then(|| self.sender.clone());
        async move {
            if let Some(sender) = sender
                && let Ok(permit) = sender.reserve_owned().await
            {
                return permit;
            }
            std::future::pending().await
        }
    }

    /// The next response. If the server ends the stream without an error, this returns one.
    pub(crate) async fn answer(&mut self) -> Result<A, Status> {
        if let State::Opening(opening) = &mut self.state {
            let answers = opening.await?;
            self.state = State::Open(Box::new(answers));
        }
        let State::Open(answers) = &mut self.state else {
            unreachable!("a stream that is not opening is open")
        };
        match answers.message().await {
            Ok(Some(answer)) => Ok(answer),
            Ok(None) => Err(Status::new(
                Code::Unavailable,
                "the server ended the stream",
            )),
            Err(error) => Err(self.client.status_of(&error)),
        }
    }
}

/// Pauses before a broken stream is opened again. They double up to a limit, and start over once
/// the stream has worked.
#[derive(Debug, Default)]
pub(crate) struct ReopenWait {
    failures: u32,
}

impl ReopenWait {
    /// The stream has delivered a response.
    pub(crate) fn reset(&mut self) {
        self.failures = 0;
    }

    pub(crate) fn next(&mut self) -> std::time::Duration {
        let longest = CLIENT_STREAM_WAIT_MS_MAX;
        let base = CLIENT_STREAM_WAIT_MS.saturating_mul(1 << self.failures.min(16));
        self.failures = self.failures.saturating_add(1);
        crate::transport::jitter(std::time::Duration::from_millis(base.min(longest)), 0.2)
    }
}

/// Whether a stream that ended with this status is worth opening again, because the server or the
/// network may recover. Any other status would repeat itself.
pub(crate) fn is_transient(status: &Status) -> bool {
    let code = status
        .api_error()
        .map_or(status.code, tenet_proto::ApiError::code);
    matches!(code, Code::Unavailable | Code::Internal | Code::Canceled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_grow_to_a_limit_and_begin_anew_after_success() {
        let mut wait = ReopenWait::default();
        let waits: Vec<u128> = (0..20).map(|_| wait.next().as_millis()).collect();
        let limit = u128::from(CLIENT_STREAM_WAIT_MS_MAX);
        assert!(waits[0] < waits[2] && waits[2] < waits[19], "{waits:?}");
        assert!((limit / 2..limit * 2).contains(&waits[19]), "{waits:?}");
        wait.reset();
        assert!(wait.next().as_millis() < waits[2]);
    }

    #[test]
    fn only_transient_failures_are_retried() {
        for (code, text, again) in [
            (Code::Unavailable, "error reading from server: EOF", true),
            (Code::Unavailable, "etcdserver: no leader", true),
            (Code::Canceled, "etcdserver: watch canceled", true),
            (Code::Unimplemented, "unknown service", false),
            (
                Code::PermissionDenied,
                "etcdserver: permission denied",
                false,
            ),
            (
                Code::ResourceExhausted,
                "grpc: received message larger than max",
                false,
            ),
        ] {
            assert_eq!(is_transient(&Status::new(code, text)), again, "{text}");
        }
    }
}
