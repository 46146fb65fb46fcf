//! Sends requests with short responses over pooled connections.
//!
//! A request that was sent is not retried when the connection breaks: the peer may have received
//! it, and a forwarded write must not run twice. To avoid such failures, a connection is not reused
//! once it has been idle for nearly as long as etcd keeps idle connections.

use crate::body::{RequestBody, read_all};
use crate::connect::{Connection, Connector};
use crate::error::CallError;
use crate::network;
use crate::url::PeerUrl;
use bytes::Bytes;
use http::header::HOST;
use http::{HeaderMap, HeaderValue, Request, StatusCode};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tenet_base::sizes::PEER_SILENCE_MS;
use tokio::time::timeout;

/// Idle connections kept for each address of a member.
const PEER_IDLE_CONNECTIONS_MAX: usize = 16;

/// Idle time after which a connection is not reused: a second less than the timeout of the server.
const IDLE_MAX: Duration = Duration::from_millis(PEER_SILENCE_MS - 1_000);

/// A complete response.
#[derive(Debug)]
pub(crate) struct PeerResponse {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl PeerResponse {
    /// The body as text, without the newline at its end.
    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body)
            .trim_end_matches('\n')
            .to_owned()
    }
}

/// A pool of idle connections.
#[derive(Debug)]
pub(crate) struct Pool {
    pub(crate) connector: Connector,
    idle: Mutex<BTreeMap<PeerUrl, Vec<Idle>>>,
}

#[derive(Debug)]
struct Idle {
    since: Instant,
    connection: Connection,
}

impl Pool {
    pub(crate) fn new(connector: Connector) -> Pool {
        Pool {
            connector,
            idle: Mutex::default(),
        }
    }

    /// Sends a request and waits for the response. The URI of `request` has only a path.
    ///
    /// # Errors
    /// If there is no response in time. A response with an error status is not an error here.
    pub(crate) async fn call(
        &self,
        url: &PeerUrl,
        mut request: Request<RequestBody>,
        bytes_max: usize,
        patience: Duration,
    ) -> Result<PeerResponse, CallError> {
        set_host(&mut request, url);
        let answered = timeout(patience, async {
            let (response, connection) = self.send(url, request).await?;
            let (head, body) = response.into_parts();
            let body = read_all(body, bytes_max, None).await?;
            self.keep(url, connection);
            Ok(PeerResponse {
                status: head.status,
                headers: head.headers,
                body,
            })
        });
        answered.await.unwrap_or(Err(CallError::Slow {
            what: "waiting for a response",
            after: patience,
        }))
    }

    /// Sends a request on an idle connection, or on a new one if there is none.
    async fn send(
        &self,
        url: &PeerUrl,
        mut request: Request<RequestBody>,
    ) -> Result<(http::Response<hyper::body::Incoming>, Connection), CallError> {
        while let Some(mut connection) = self.kept(url) {
            match connection.sender.try_send_request(request).await {
                Ok(response) => return Ok((response, connection)),
                Err(mut error) => match error.take_message() {
                    // The request was not sent.
                    Some(unsent) => request = unsent,
                    None => return Err(CallError::http(error.into_error())),
                },
            }
        }
        let patience = network::silence();
        let mut connection = self.connector.open(url, patience).await?;
        let response = connection
            .sender
            .send_request(request)
            .await
            .map_err(CallError::http)?;
        Ok((response, connection))
    }

    /// Takes an idle connection that can be reused.
    fn kept(&self, url: &PeerUrl) -> Option<Connection> {
        let mut idle = self.idle.lock();
        let kept = idle.get_mut(url)?;
        kept.retain(|idle| idle.since.elapsed() < IDLE_MAX && !idle.connection.sender.is_closed());
        let connection = kept.pop().map(|idle| idle.connection);
        if kept.is_empty() {
            idle.remove(url);
        }
        connection
    }

    /// Returns a connection to the pool, after its response was read completely.
    fn keep(&self, url: &PeerUrl, connection: Connection) {
        if connection.sender.is_closed() {
            return;
        }
        let mut idle = self.idle.lock();
        // Removes expired connections, also to URLs that are not used any more.
        idle.retain(|_, kept| {
            kept.retain(|idle| idle.since.elapsed() < IDLE_MAX);
            !kept.is_empty()
        });
        let kept = idle.entry(url.clone()).or_default();
        if kept.len() < PEER_IDLE_CONNECTIONS_MAX {
            kept.push(Idle {
                since: Instant::now(),
                connection,
            });
        }
    }
}

/// Sets the `Host` header.
pub(crate) fn set_host(request: &mut Request<RequestBody>, url: &PeerUrl) {
    let host = HeaderValue::from_str(url.authority()).expect("parsed URLs are valid in headers");
    request.headers_mut().insert(HOST, host);
}
