//! An HTTP/2 connection, as the transport of gRPC calls.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tenet_base::sizes::CLIENT_CONNECT_TIMEOUT_MS;

use http::uri::{Authority, Scheme, Uri};
use http_body_util::BodyExt as _;
use http_body_util::combinators::MapErr;
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tenet_tls::ClientTls;
use tonic::body::Body;

use super::endpoint::Endpoint;
use super::failure::Failure;
use super::socket::{Peer, Socket};
use crate::KeepAlive;

/// Bytes that a server may send on one connection before the client has read them. Unread small
/// messages may take half as much memory in addition to their bytes, by the rules of the library,
/// and a stream, which may have 2 MiB in flight, must be able to be full of them.
const CLIENT_CONNECTION_WINDOW_BYTES: u32 = 64 * 1024 * 1024;

/// Servers reject pings that come more often than every five seconds.
const PING_INTERVAL_MIN: Duration = Duration::from_secs(10);

/// An open connection, shared by its clones.
#[derive(Clone)]
pub(crate) struct Connection {
    sender: http2::SendRequest<Body>,
    pub(crate) peer: Arc<Peer>,
    authority: Authority,
}

impl Connection {
    /// Connects, and waits for the server's first byte. Returns the connection and a future that
    /// drives it and ends with it. The error is text for a log.
    pub(crate) async fn open(
        endpoint: &Endpoint,
        authority: &Authority,
        tls: Option<ClientTls>,
        keep_alive: Option<KeepAlive>,
    ) -> Result<
        (
            Connection,
            impl Future<Output = hyper::Result<()>> + Send + use<>,
        ),
        String,
    > {
        let limit = Duration::from_millis(CLIENT_CONNECT_TIMEOUT_MS);
        tokio::time::timeout(
            limit,
            Self::open_unbounded(endpoint, authority, tls, keep_alive),
        )
        .await
        .unwrap_or_else(|_| Err("transport: Error while dialing: i/o timeout".to_owned()))
    }

    async fn open_unbounded(
        endpoint: &Endpoint,
        authority: &Authority,
        tls: Option<ClientTls>,
        keep_alive: Option<KeepAlive>,
    ) -> Result<
        (
            Connection,
            impl Future<Output = hyper::Result<()>> + Send + use<>,
        ),
        String,
    > {
        let (socket, peer, first_byte) = Socket::connect(&endpoint.address, tls)
            .await
            .map_err(|error| format!("transport: {error}"))?;
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder
            .timer(TokioTimer::new())
            .initial_connection_window_size(CLIENT_CONNECTION_WINDOW_BYTES)
            // The limit counts over the whole life of a connection, and every call that is dropped
            // adds to it.
            .max_local_error_reset_streams(None);
        if let Some(keep_alive) = keep_alive {
            builder
                .keep_alive_interval(keep_alive.interval.max(PING_INTERVAL_MIN))
                .keep_alive_timeout(keep_alive.timeout)
                .keep_alive_while_idle(false);
        }
        let (sender, driver) = builder
            .handshake(TokioIo::new(socket))
            .await
            .map_err(|error| format!("error writing the preface: {error}"))?;
        let mut driver = Box::pin(driver);
        tokio::select! {
            () = first_byte.wait() => {}
            ended = &mut driver => {
                let reason = ended.err().and_then(|error| reason_of(&error));
                let reason = reason.unwrap_or_else(|| "EOF".to_owned());
                return Err(format!("error reading server preface: {reason}"));
            }
        }
        let connection = Connection {
            sender,
            peer: Arc::new(peer),
            authority: authority.clone(),
        };
        Ok((connection, driver))
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.sender.is_closed()
    }
}

/// The reason why the socket failed, if it did.
fn reason_of(error: &(dyn std::error::Error + 'static)) -> Option<String> {
    std::iter::successors(Some(error), |error| error.source())
        .find_map(|error| error.downcast_ref())
        .map(tenet_tls::reason_of)
}

/// A connection for one call, as the transport of a generated client.
pub(crate) struct Channel {
    pub(crate) connection: Connection,
    /// The full name of the method.
    pub(crate) method: &'static str,
    pub(crate) receive_bytes_max: usize,
}

/// The body of a response, with its errors as [`Failure`]s.
pub(crate) type Answer = MapErr<Incoming, fn(hyper::Error) -> Failure>;

impl tower_service::Service<http::Request<Body>> for Channel {
    type Response = http::Response<Answer>;
    type Error = Failure;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Failure>> + Send>>;

    /// A closed connection is reported by the call. Generated clients keep only the text of an error
    /// from here, so nothing would be sent again.
    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Failure>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: http::Request<Body>) -> Self::Future {
        let path = request.uri().path_and_query().cloned();
        debug_assert_eq!(
            request.uri().path(),
            self.method,
            "the request is for another method"
        );
        let mut parts = http::uri::Parts::default();
        parts.scheme = Some(match self.connection.peer.secure {
            true => Scheme::HTTPS,
            false => Scheme::HTTP,
        });
        parts.authority = Some(self.connection.authority.clone());
        parts.path_and_query = path;
        if let Ok(uri) = Uri::from_parts(parts) {
            *request.uri_mut() = uri;
        }
        let sending = self.connection.sender.try_send_request(request);
        Box::pin(async move {
            match sending.await {
                Ok(response) => Ok(response
                    .map(|body| body.map_err((|error| Failure::of_answer(&error)) as fn(_) -> _))),
                Err(mut error) => Err(match error.take_message() {
                    // A request that is returned was never written.
                    Some(_) => Failure::unsent(),
                    None => Failure::of_request(error.error()),
                }),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::{kv_client::KvClient, watch_client::WatchClient};
    use tenet_proto::etcdserverpb::PutRequest;

    /// A channel whose connection has ended after the pool chose it.
    async fn closed(method: &'static str) -> Channel {
        let (socket, _server) = tokio::io::duplex(1024);
        let handshake = http2::handshake(TokioExecutor::new(), TokioIo::new(socket));
        let (sender, driver) = handshake.await.unwrap();
        drop(driver);
        let connection = Connection {
            sender,
            peer: Arc::new(Peer {
                remote: String::new(),
                local: String::new(),
                secure: false,
            }),
            authority: Authority::from_static("member"),
        };
        Channel {
            connection,
            method,
            receive_bytes_max: usize::MAX,
        }
    }

    #[tokio::test]
    async fn a_call_on_a_connection_that_has_just_closed_is_unsent() {
        let mut kv = KvClient::new(closed("/etcdserverpb.KV/Put").await);
        let put = kv.put(PutRequest::default()).await.unwrap_err();
        let mut watches = WatchClient::new(closed("/etcdserverpb.Watch/Watch").await);
        let watch = watches.watch(tokio_stream::pending()).await.unwrap_err();
        for error in [put, watch] {
            assert_eq!(Failure::below(&error), Some(&Failure::unsent()), "{error}");
        }
    }
}
