//! Unary calls: connection, deadline, metadata and retries.
//!
//! Invariant: a write is sent again only if the transport says that the server cannot have
//! processed it.

use std::future::Future;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use tenet_proto::prost::Message;
use tenet_proto::{ApiError, Code};
use tokio::time::Instant;
use tonic::codegen::http::uri::PathAndQuery;
use tonic_prost::ProstCodec;

use crate::client::Client;
use crate::error::code_of;
use crate::transport::{Channel, Failure, Peer, jitter};
use crate::{Credentials, Error, FailedAttempt, Status};

/// Whether a call may be repeated when its outcome is unknown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Read,
    Write,
    /// Fetches a token, so it never waits for a new one itself.
    Authenticate,
}

/// Makes a unary call, from the full name of the method, its kind, the method of the generated
/// client and the request.
macro_rules! call {
    ($client:expr, $name:expr, $kind:ident, $service:ident :: $method:ident, $request:expr) => {
        $client
            .unary(
                $name,
                $crate::call::Kind::$kind,
                $request,
                |channel, request| async move {
                    let limit = channel.receive_bytes_max;
                    $service::new(channel)
                        .max_decoding_message_size(limit)
                        .$method(request)
                        .await
                },
            )
            .await
    };
}
pub(crate) use call;

/// Wait of the client between two rounds of attempts.
const CLIENT_RETRY_WAIT_MS: u64 = 25;

/// An attempt that got no response.
struct Failed {
    status: Status,
    peer: Option<Arc<Peer>>,
    /// Whether this client's own deadline ended it.
    timed_out: bool,
}

/// The API version that requests announce.
const API_VERSION: &str = "3.7";

impl Client {
    /// Makes the unary call with this full name (`/etcdserverpb.KV/Range`), for callers that treat
    /// all methods alike. Neither requests nor responses are changed, so namespaces have no effect.
    /// `is_read` says whether the call may be repeated when its outcome is unknown.
    ///
    /// # Errors
    /// As the typed function for the method.
    pub async fn invoke<Q, A>(
        &self,
        method: &'static str,
        is_read: bool,
        request: Q,
    ) -> Result<A, Error>
    where
        Q: Message + Clone + 'static,
        A: Message + Default + 'static,
    {
        let kind = if is_read { Kind::Read } else { Kind::Write };
        self.unary(method, kind, request, |channel, request| async move {
            let mut service = service(channel);
            let path = PathAndQuery::from_static(method);
            service.unary(request, path, ProstCodec::default()).await
        })
        .await
    }

    /// Makes a unary call, and repeats it while that is safe and may help.
    pub(crate) async fn unary<Q, A, F, R>(
        &self,
        method: &'static str,
        kind: Kind,
        request: Q,
        send: F,
    ) -> Result<A, Error>
    where
        Q: Message + Clone,
        F: Fn(Channel, tonic::Request<Q>) -> R,
        R: Future<Output = Result<tonic::Response<A>, tonic::Status>>,
    {
        let deadline = self.deadline.instant();
        let mut attempt = 0;
        loop {
            let failed = match self.attempt(method, &request, deadline, &send).await {
                Ok(answer) => return Ok(answer),
                Err(failed) => failed,
            };
            if let Some(observer) = &self.shared.config.observer {
                observer.attempt_failed(&FailedAttempt {
                    target: self.shared.pool.target(),
                    method,
                    attempt,
                    peer: failed.peer.as_deref(),
                    status: &failed.status,
                });
            }
            attempt += 1;
            if failed.timed_out {
                return Err(Error::Deadline);
            }
            if attempt >= self.shared.config.attempts_max
                || !self
                    .is_worth_repeating(kind, &failed.status, deadline)
                    .await?
            {
                return Err(failed.status.into_error());
            }
            within(deadline, tokio::time::sleep(self.wait_before(attempt)))
                .await
                .ok_or(Error::Deadline)?;
        }
    }

    async fn attempt<Q, A, F, R>(
        &self,
        method: &'static str,
        request: &Q,
        deadline: Option<Instant>,
        send: &F,
    ) -> Result<A, Failed>
    where
        Q: Message + Clone,
        F: Fn(Channel, tonic::Request<Q>) -> R,
        R: Future<Output = Result<tonic::Response<A>, tonic::Status>>,
    {
        let mut peer = None;
        let outcome = within(deadline, async {
            loop {
                let channel = self.channel(method).await;
                peer = Some(channel.connection.peer.clone());
                self.check_size(request)?;
                let message = self.message(request.clone(), deadline);
                match send(channel, message).await {
                    Ok(answer) => return Ok(answer.into_inner()),
                    // The connection closed before the request went out: this is no attempt, and
                    // the next connection is taken.
                    Err(error) if is_unsent(&error) => peer = None,
                    Err(error) => return Err(self.status_of(&error)),
                }
            }
        })
        .await;
        match outcome {
            Some(Ok(answer)) => Ok(answer),
            Some(Err(status)) => Err(Failed {
                status,
                peer,
                timed_out: false,
            }),
            None => {
                let status = self.deadline_status(peer.is_some());
                Err(Failed {
                    status,
                    peer,
                    timed_out: true,
                })
            }
        }
    }

    /// The next connection that is up, for one call of `method`.
    pub(crate) async fn channel(&self, method: &'static str) -> Channel {
        let connection = self.shared.pool.connection().await;
        Channel {
            connection,
            method,
            receive_bytes_max: self.shared.config.receive_bytes_max,
        }
    }

    /// A request with its metadata.
    pub(crate) fn message<Q>(&self, request: Q, deadline: Option<Instant>) -> tonic::Request<Q> {
        let mut message = tonic::Request::new(request);
        let metadata = message.metadata_mut();
        metadata.insert(
            "client-api-version",
            tonic::metadata::AsciiMetadataValue::from_static(API_VERSION),
        );
        let token = self
            .shared
            .token
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        if let Some(token) = &*token {
            metadata.insert("token", token.clone());
        }
        if let Some(deadline) = deadline {
            message.set_timeout(deadline.saturating_duration_since(Instant::now()));
        }
        message
    }

    pub(crate) fn check_size(&self, request: &impl Message) -> Result<(), Status> {
        let (len, max) = (request.encoded_len(), self.shared.config.send_bytes_max);
        if len <= max {
            return Ok(());
        }
        let text = format!("trying to send message larger than max ({len} vs. {max})");
        Err(Status::new(Code::ResourceExhausted, text))
    }

    /// The status behind an error of the gRPC layer, with the transport failure below it if there
    /// is one.
    pub(crate) fn status_of(&self, error: &tonic::Status) -> Status {
        if let Some(failure) = Failure::below(error) {
            return failure.status.clone();
        }
        if let Some(len) = oversized(error) {
            let max = self.shared.config.receive_bytes_max;
            let text = format!("grpc: received message larger than max ({len} vs. {max})");
            return Status::new(Code::ResourceExhausted, text);
        }
        if lacks_trailers(error) {
            let text = "server closed the stream without sending trailers";
            return Status::new(Code::Internal, text);
        }
        Status::new(code_of(error.code()), error.message())
    }

    /// The status of a call whose deadline passed. If no endpoint was reached, it names the last
    /// failure to connect.
    pub(crate) fn deadline_status(&self, was_connected: bool) -> Status {
        let text = match self.shared.pool.failure() {
            Some(failure) if !was_connected => {
                format!("latest balancer error: connection error: desc = {failure:?}")
            }
            _ => "context deadline exceeded".to_owned(),
        };
        Status::new(Code::DeadlineExceeded, text)
    }

    async fn is_worth_repeating(
        &self,
        kind: Kind,
        status: &Status,
        deadline: Option<Instant>,
    ) -> Result<bool, Error> {
        let error = status.api_error();
        if kind != Kind::Authenticate && self.wants_new_token(error) {
            self.renew_token(deadline).await?;
            return Ok(true);
        }
        // A learner rejects calls that a voter accepts, so another endpoint may help.
        if error == Some(ApiError::NotSupportedForLearner) {
            return Ok(self.shared.pool.len() > 1);
        }
        let code = error.map_or(status.code, ApiError::code);
        // `DeadlineExceeded` and `Canceled` are the server's here; this client's own deadline was
        // handled before.
        let may_pass = matches!(
            code,
            Code::Unavailable | Code::DeadlineExceeded | Code::Canceled
        );
        Ok(kind == Kind::Read && may_pass)
    }

    /// Whether a call that ended with this error may succeed with a new token.
    pub(crate) fn wants_new_token(&self, error: Option<ApiError>) -> bool {
        let renewable = matches!(self.shared.credentials, Some(Credentials::Password { .. }));
        match error {
            Some(ApiError::UserEmpty | ApiError::InvalidAuthToken) => renewable,
            // The users changed while the call was running, and it had no effect.
            Some(ApiError::AuthOldRevision) => {
                !matches!(self.shared.credentials, Some(Credentials::Token(_)))
            }
            _ => false,
        }
    }

    /// The pause before the next attempt: none until a quorum of the endpoints has been tried once.
    fn wait_before(&self, attempt: u32) -> Duration {
        let quorum = self.shared.pool.len() / 2 + 1;
        if (attempt as usize).is_multiple_of(quorum) {
            jitter(Duration::from_millis(CLIENT_RETRY_WAIT_MS), 0.1)
        } else {
            Duration::ZERO
        }
    }
}

/// The client side of a service. A [`Channel`] is always ready for a request.
pub(crate) fn service(channel: Channel) -> tonic::client::Grpc<Channel> {
    let limit = channel.receive_bytes_max;
    tonic::client::Grpc::new(channel).max_decoding_message_size(limit)
}

/// The output of the future, or `None` once the deadline has passed.
pub(crate) async fn within<T>(
    deadline: Option<Instant>,
    future: impl Future<Output = T>,
) -> Option<T> {
    match deadline {
        Some(deadline) if deadline <= Instant::now() => None,
        Some(deadline) => tokio::time::timeout_at(deadline, future).await.ok(),
        None => Some(future.await),
    }
}

pub(crate) fn is_unsent(error: &tonic::Status) -> bool {
    Failure::below(error).is_some_and(|failure| !failure.reached)
}

/// Whether a stream ended without a status, as when a load balancer resets it with `NO_ERROR`. The gRPC
/// layer only reports that in its text, with a code after which no watch would go on.
fn lacks_trailers(error: &tonic::Status) -> bool {
    let text = "protocol error: missing grpc-status trailer";
    error.message().starts_with(text)
}

/// The length of a response above the limit, which the gRPC layer only reports in its text.
fn oversized(error: &tonic::Status) -> Option<usize> {
    let text = error
        .message()
        .strip_prefix("Error, decoded message length too large: found ")?;
    text.split(' ').next()?.parse().ok()
}
