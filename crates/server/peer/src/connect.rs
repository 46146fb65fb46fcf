//! Opens connections to peers over TCP or Unix sockets, with or without TLS.

use crate::body::RequestBody;
use crate::error::CallError;
use crate::network;
use crate::url::{PeerUrl, Place};
use crate::write_timeout::WriteTimeout;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::time::Duration;
use tenet_tls::ClientTls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};
use tokio::task::AbortHandle;
use tokio::time::timeout;

/// TCP keepalive interval.
const PROBE_INTERVAL: Duration = Duration::from_secs(30);

/// A connection that sends one request at a time.
///
/// Dropping it closes the connection and aborts a request that is being sent, so it has to be kept
/// while a response is read.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) sender: http1::SendRequest<RequestBody>,
    task: AbortHandle,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Opens connections.
#[derive(Clone, Debug)]
pub(crate) struct Connector {
    pub(crate) dial_timeout: Duration,
    pub(crate) tls: Option<ClientTls>,
}

trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> Socket for S {}

impl Connector {
    /// Connects to `url`. A write that makes no progress for `patience` breaks the connection.
    ///
    /// # Errors
    /// If no connection can be opened.
    pub(crate) async fn open(
        &self,
        url: &PeerUrl,
        patience: Duration,
    ) -> Result<Connection, CallError> {
        let socket = match timeout(self.dial_timeout, self.socket(url)).await {
            Ok(socket) => socket?,
            Err(_) => {
                return Err(CallError::Slow {
                    what: "connecting",
                    after: self.dial_timeout,
                });
            }
        };
        let socket = TokioIo::new(WriteTimeout::new(socket, patience));
        let (sender, connection) = http1::Builder::new()
            .title_case_headers(true)
            .handshake(socket)
            .await
            .map_err(CallError::http)?;
        // Errors of the connection are returned to the pending request.
        let task = tokio::spawn(async move {
            let _ = connection.await;
        });
        Ok(Connection {
            sender,
            task: task.abort_handle(),
        })
    }

    async fn socket(&self, url: &PeerUrl) -> Result<Box<dyn Socket>, CallError> {
        match url.place() {
            Place::Tcp { host, port } => {
                let source = network::source();
                let stream = match url.is_secure() {
                    true => tenet_dial::connect_or_tunnel(host, *port, source).await,
                    false => tenet_dial::connect_from(host, *port, source).await,
                };
                let stream = stream.map_err(io::Error::from).and_then(prepared);
                let stream = stream.map_err(CallError::Connect)?;
                self.secured(stream, url, host).await
            }
            Place::Unix(path) => {
                let stream = UnixStream::connect(path)
                    .await
                    .map_err(CallError::Connect)?;
                self.secured(stream, url, "localhost").await
            }
        }
    }

    async fn secured(
        &self,
        stream: impl Socket + 'static,
        url: &PeerUrl,
        host: &str,
    ) -> Result<Box<dyn Socket>, CallError> {
        if !url.is_secure() {
            return Ok(Box::new(stream));
        }
        let tls = self.tls.as_ref().ok_or(CallError::NoTls)?;
        Ok(Box::new(tls.connect(stream, host).await?))
    }
}

/// Sets options of a socket: no delay, since messages are written whole, and keepalive, to detect a
/// host that has disappeared.
fn prepared(stream: TcpStream) -> io::Result<TcpStream> {
    stream.set_nodelay(true)?;
    let probes = TcpKeepalive::new()
        .with_time(PROBE_INTERVAL)
        .with_interval(PROBE_INTERVAL);
    SockRef::from(&stream).set_tcp_keepalive(&probes)?;
    Ok(stream)
}
