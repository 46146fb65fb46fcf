//! TCP, unix sockets and TLS behind one type, whose errors read like those of Go's `net`.
//!
//! A socket knows whether the peer has sent anything. A peer that accepts a connection and stays
//! silent, or closes it at once, is not sent any request.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use tenet_dial::DialError;
use tenet_tls::ClientTls;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::UnixStream;
use tokio::sync::Notify;

use super::endpoint::Address;

pub(crate) struct Socket {
    stream: Box<dyn Stream>,
    first_byte: Arc<FirstByte>,
}

/// TCP, a unix socket, or TLS over one of them.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// Signals the first byte from the peer.
#[derive(Default)]
pub(crate) struct FirstByte {
    yes: AtomicBool,
    changed: Notify,
}

impl FirstByte {
    pub(crate) async fn wait(&self) {
        while !self.yes.load(Ordering::Acquire) {
            // Notified once, by the driver only, and the permit is kept for a waiter that comes
            // later.
            self.changed.notified().await;
        }
    }

    fn set(&self) {
        if !self.yes.swap(true, Ordering::AcqRel) {
            self.changed.notify_one();
        }
    }
}

impl Socket {
    /// Connects, with TLS if there are settings for it. The error is text for a log.
    pub(crate) async fn connect(
        address: &Address,
        tls: Option<ClientTls>,
    ) -> Result<(Socket, Peer, Arc<FirstByte>), String> {
        let dialled = match address {
            Address::Tcp(address) => tcp(address).await,
            Address::Unix(path) => unix(path).await,
        };
        let (mut stream, mut peer) =
            dialled.map_err(|error| format!("Error while dialing: {error}"))?;
        if let Some(tls) = tls {
            let secured = tls.connect(stream, &name_of(address)).await;
            let secured =
                secured.map_err(|error| format!("authentication handshake failed: {error}"))?;
            stream = Box::new(secured);
            peer.secure = true;
        }
        let first_byte = Arc::new(FirstByte::default());
        let socket = Socket {
            stream,
            first_byte: first_byte.clone(),
        };
        Ok((socket, peer, first_byte))
    }
}

/// The name that the server's certificate must be for: the host, or the file name of the socket.
fn name_of(address: &Address) -> String {
    match address {
        Address::Tcp(address) => {
            split_host_port(address).map_or_else(|_| address.clone(), |(host, _)| host.to_owned())
        }
        Address::Unix(path) => {
            let name = path.file_name().unwrap_or_default();
            name.to_string_lossy().into_owned()
        }
    }
}

async fn unix(path: &Path) -> Result<(Box<dyn Stream>, Peer), String> {
    let stream = UnixStream::connect(path).await.map_err(|error| {
        let (path, error) = (path.display(), system_text(&error));
        format!("dial unix {path}: connect: {error}")
    })?;
    let remote = stream.peer_addr().ok();
    let remote = remote.and_then(|address| address.as_pathname().map(Into::into));
    let remote: PathBuf = remote.unwrap_or_else(|| path.to_owned());
    let peer = Peer {
        remote: remote.display().to_string(),
        local: "@".to_owned(),
        secure: false,
    };
    Ok((Box::new(stream), peer))
}

async fn tcp(address: &str) -> Result<(Box<dyn Stream>, Peer), String> {
    let (host, port) = split_host_port(address).map_err(|error| format!("dial tcp: {error}"))?;
    let port: u16 = match port {
        "" => 0,
        port => port
            .parse()
            .map_err(|_| format!("dial tcp: lookup tcp/{port}: unknown port"))?,
    };
    let stream = tenet_dial::connect_or_tunnel(host, port, None).await;
    let stream = stream.map_err(|error| match error {
        DialError::Lookup { .. } | DialError::Tunnel { .. } => format!("dial tcp: {error}"),
        DialError::Connect { address, error } => {
            format!("dial tcp {address}: connect: {}", system_text(&error))
        }
    })?;
    // Requests are small and wait for responses, so delaying them gains nothing.
    let _ = stream.set_nodelay(true);
    let text = |address: io::Result<SocketAddr>| {
        address
            .map(|address| address.to_string())
            .unwrap_or_default()
    };
    let peer = Peer {
        remote: text(stream.peer_addr()),
        local: text(stream.local_addr()),
        secure: false,
    };
    Ok((Box::new(stream), peer))
}

/// The system's text for an error in Go's form: in lower case, without the number.
fn system_text(error: &io::Error) -> String {
    let text = error.to_string();
    let text = text.split(" (os error").next().unwrap_or(&text);
    let mut chars = text.chars();
    chars.next().map_or_else(String::new, |first| {
        first.to_lowercase().chain(chars).collect()
    })
}

/// Splits `host:port` and `[host]:port`.
fn split_host_port(address: &str) -> Result<(&str, &str), String> {
    let error = |reason| format!("address {address}: {reason}");
    let (host, port) = address
        .rsplit_once(':')
        .ok_or_else(|| error("missing port in address"))?;
    match host
        .strip_prefix('[')
        .and_then(|host| host.strip_suffix(']'))
    {
        Some(host) => Ok((host, port)),
        None if address.ends_with(']') => Err(error("missing port in address")),
        None if host.contains(':') => Err(error("too many colons in address")),
        None => Ok((host, port)),
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let result = Pin::new(&mut self.stream).poll_read(cx, buffer);
        if buffer.filled().len() > before {
            self.first_byte.set();
        }
        result
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// The two ends of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Address of the server: `ip:port`, or the path of a unix socket.
    pub remote: String,
    /// Address of this end: `ip:port`, or `@` for a unix socket.
    pub local: String,
    /// Whether the connection uses TLS.
    pub secure: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_and_port_are_split_or_explained() {
        assert_eq!(split_host_port("h:1"), Ok(("h", "1")));
        assert_eq!(split_host_port("[::1]:1"), Ok(("::1", "1")));
        for (address, reason) in [
            ("h", "address h: missing port in address"),
            ("[::1]", "address [::1]: missing port in address"),
            ("::1", "address ::1: too many colons in address"),
            ("dns://x:1", "address dns://x:1: too many colons in address"),
        ] {
            assert_eq!(split_host_port(address), Err(reason.to_owned()));
        }
    }

    #[tokio::test]
    async fn a_refused_connection_reads_as_in_go() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        drop(listener);
        let error = Socket::connect(&Address::Tcp(address.clone()), None)
            .await
            .err()
            .unwrap();
        assert_eq!(
            error,
            format!("Error while dialing: dial tcp {address}: connect: connection refused")
        );
        let error = Socket::connect(&Address::Unix("/nonexistent/s".into()), None)
            .await
            .err()
            .unwrap();
        assert_eq!(
            error,
            "Error while dialing: dial unix /nonexistent/s: connect: no such file or directory"
        );
    }
}
