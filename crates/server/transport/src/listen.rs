//! Listening sockets for etcd's listen URLs, over TCP or Unix sockets, and accepted connections.

use bytes::Bytes;
use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tenet_cli::go::{Url, error_words};
use tenet_tls::ServerStream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};

/// Bytes that the socket of a client's connection takes beyond those that it can send at once.
const SOCKET_UNSENT_BYTES: u32 = 128 * 1024;

/// TCP keepalive interval.
const PROBE_INTERVAL: Duration = Duration::from_secs(30);

/// Options of listening sockets and their connections.
#[derive(Clone, Copy, Debug)]
pub struct SocketOptions {
    /// Whether other processes may listen on the same port (`--socket-reuse-port`).
    pub reuse_port: bool,
}

/// Why listening on a URL failed. The texts are Go's.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// The host or the port is invalid, or the host does not resolve.
    #[error("listen tcp: {host}: {reason}")]
    Address {
        /// The host and port of the URL.
        host: String,
        /// The cause.
        reason: String,
    },
    /// The socket could not be opened or bound.
    #[error("listen {network} {address}: bind: {reason}")]
    Bind {
        /// `tcp` or `unix`.
        network: &'static str,
        /// The address or the path.
        address: String,
        /// The error of the system.
        reason: String,
        /// The process that uses the address already, if `/proc` shows it.
        owner: Option<String>,
    },
}

/// A listening socket.
#[derive(Debug)]
pub struct Listener {
    kind: Kind,
    /// Whether connections with TLS, without it or both are accepted.
    pub schemes: Schemes,
    /// The address as it is logged, with the port that the system has chosen for port 0.
    pub address: String,
}

/// The schemes of the URLs with the address of a listener. Two URLs with one address can allow
/// both.
#[derive(Clone, Copy, Debug, Default)]
pub struct Schemes {
    pub plain: bool,
    pub tls: bool,
}

impl Schemes {
    /// Adds the scheme of a URL.
    pub fn add(&mut self, url: &Url) {
        self.tls |= url.is_tls();
        self.plain |= !url.is_tls();
    }
}

#[derive(Debug)]
enum Kind {
    Tcp(TcpListener),
    Unix(UnixListener, PathBuf),
}

/// An accepted connection.
#[derive(Debug)]
pub enum Connection {
    /// Over TCP.
    Tcp(TcpStream),
    /// Over a Unix socket.
    Unix(UnixStream),
    /// TLS over one of the others.
    Secure(Box<ServerStream<Prefixed>>),
}

impl Connection {
    /// Keeps a backlog out of the socket. Linux would take megabytes for each slow client, which no later response
    /// can overtake, and whose events cannot be gathered into fewer responses.
    pub(crate) fn limit_unsent(&self) {
        if let Connection::Tcp(stream) = self {
            // Without it the connection works too, as in a sandbox that lacks the option.
            let _ = SockRef::from(stream).set_tcp_notsent_lowat(SOCKET_UNSENT_BYTES);
        }
    }

    /// Whether the client runs on this machine: then both ends have the same address.
    pub(crate) fn is_local(&self) -> bool {
        match self {
            Connection::Tcp(stream) => match (stream.peer_addr(), stream.local_addr()) {
                (Ok(client), Ok(own)) => client.ip() == own.ip() || client.ip().is_loopback(),
                _ => false,
            },
            Connection::Unix(_) => true,
            Connection::Secure(stream) => stream.get_ref().0.connection.is_local(),
        }
    }
}

/// A connection whose first bytes were already read. Reading it returns them again.
#[derive(Debug)]
pub struct Prefixed {
    pub prefix: Bytes,
    pub connection: Connection,
}

impl Listener {
    /// Listens on a URL.
    ///
    /// # Errors
    /// If the address does not resolve or is in use.
    pub fn bind(url: &Url, options: SocketOptions) -> Result<Listener, ListenError> {
        let mut listener = if url.is_unix() {
            bind_unix(url)?
        } else {
            bind_tcp(url, options)?
        };
        listener.schemes.add(url);
        Ok(listener)
    }

    /// Whether this is a Unix socket.
    pub fn is_unix(&self) -> bool {
        matches!(self.kind, Kind::Unix(..))
    }

    /// Accepts a connection. Returns it with the address of the client.
    pub async fn accept(&self) -> io::Result<(Connection, String)> {
        match &self.kind {
            Kind::Tcp(listener) => {
                let (stream, remote) = listener.accept().await?;
                prepare(&stream)?;
                Ok((Connection::Tcp(stream), plain(remote).to_string()))
            }
            Kind::Unix(listener, path) => {
                let (stream, _) = listener.accept().await?;
                Ok((Connection::Unix(stream), path.display().to_string()))
            }
        }
    }
}

/// Sets options of a connection: no delay, since responses are written whole, and keepalive, to
/// detect clients that have disappeared. `TCP_USER_TIMEOUT` would also reset a client that pauses.
fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let probes = TcpKeepalive::new()
        .with_time(PROBE_INTERVAL)
        .with_interval(PROBE_INTERVAL);
    SockRef::from(stream).set_tcp_keepalive(&probes)
}

impl Drop for Listener {
    fn drop(&mut self) {
        if let Kind::Unix(_, path) = &self.kind {
            // The file may have been deleted already.
            let _ = std::fs::remove_file(path);
        }
    }
}

fn bind_unix(url: &Url) -> Result<Listener, ListenError> {
    let path = url.socket_path();
    let address = path.display().to_string();
    // A process that was killed leaves its socket behind.
    let _ = std::fs::remove_file(&path);
    let listener = UnixListener::bind(&path).map_err(|error| ListenError::Bind {
        network: "unix",
        address: address.clone(),
        reason: error_words(&error),
        owner: None,
    })?;
    Ok(Listener {
        kind: Kind::Unix(listener, path),
        schemes: Schemes::default(),
        address,
    })
}

fn bind_tcp(url: &Url, options: SocketOptions) -> Result<Listener, ListenError> {
    let at = resolve(url)?;
    let failed = |error: io::Error| ListenError::Bind {
        network: "tcp",
        address: url.host.clone(),
        reason: error_words(&error),
        owner: (error.kind() == io::ErrorKind::AddrInUse)
            .then(|| tenet_process::listener(at.port()))
            .flatten(),
    };
    let listener = tenet_dial::listen(at, options.reuse_port)
        .and_then(TcpListener::from_std)
        .map_err(failed)?;
    let address = match listener.local_addr() {
        Ok(local) if at.port() == 0 => local.to_string(),
        _ => url.host.clone(),
    };
    Ok(Listener {
        kind: Kind::Tcp(listener),
        schemes: Schemes::default(),
        address,
    })
}

/// Converts the IPv4-mapped address that a dual-stack socket reports for an IPv4 client.
fn plain(remote: SocketAddr) -> SocketAddr {
    match remote.ip().to_canonical() {
        IpAddr::V4(address) => SocketAddr::new(address.into(), remote.port()),
        IpAddr::V6(_) => remote,
    }
}

/// Resolves the host of a URL, preferring IPv4. As in Go, `0.0.0.0`, `[::]` and an empty host all
/// mean every address of both families.
fn resolve(url: &Url) -> Result<SocketAddr, ListenError> {
    let wrong = |reason: String| ListenError::Address {
        host: url.host.clone(),
        reason,
    };
    let (host, port) = url.host_port().map_err(|error| wrong(error.to_string()))?;
    let port: u16 = port
        .parse()
        .map_err(|_| wrong(format!("invalid port \"{port}\"")))?;
    let all = SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), port);
    if host.is_empty() {
        return Ok(all);
    }
    let found: Vec<SocketAddr> = (host, port)
        .to_socket_addrs()
        .map_err(|error| wrong(error.to_string()))?
        .collect();
    let first = found
        .iter()
        .find(|address| address.is_ipv4())
        .or(found.first());
    match first {
        Some(address) if address.ip().is_unspecified() => Ok(all),
        Some(address) => Ok(*address),
        None => Err(wrong("no address".into())),
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Connection::Tcp(stream) => Pin::new(stream).poll_read(cx, buf),
            Connection::Unix(stream) => Pin::new(stream).poll_read(cx, buf),
            Connection::Secure(stream) => Pin::new(stream).poll_read(cx, buf),
        }
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Connection::Tcp(stream) => Pin::new(stream).poll_write(cx, buf),
            Connection::Unix(stream) => Pin::new(stream).poll_write(cx, buf),
            Connection::Secure(stream) => Pin::new(stream).poll_write(cx, buf),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Connection::Tcp(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
            Connection::Unix(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
            Connection::Secure(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Connection::Tcp(stream) => Pin::new(stream).poll_flush(cx),
            Connection::Unix(stream) => Pin::new(stream).poll_flush(cx),
            Connection::Secure(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Connection::Tcp(stream) => Pin::new(stream).poll_shutdown(cx),
            Connection::Unix(stream) => Pin::new(stream).poll_shutdown(cx),
            Connection::Secure(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}

impl AsyncRead for Prefixed {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.prefix.is_empty() {
            return Pin::new(&mut self.connection).poll_read(cx, buf);
        }
        let len = self.prefix.len().min(buf.remaining());
        buf.put_slice(&self.prefix.split_to(len));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Prefixed {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPTIONS: SocketOptions = SocketOptions { reuse_port: false };

    fn url(text: &str) -> Url {
        Url::parse(text).expect(text)
    }

    #[tokio::test]
    async fn a_port_in_use_names_the_process() {
        let first = Listener::bind(&url("http://127.0.0.1:0"), OPTIONS).expect("a free port");
        assert!(
            !first.address.ends_with(":0"),
            "the chosen port is shown: {}",
            first.address
        );
        let again = url(&format!("http://{}", first.address));
        let error = Listener::bind(&again, OPTIONS).expect_err("it is taken");
        assert_eq!(
            error.to_string(),
            format!("listen tcp {}: bind: address already in use", first.address)
        );
        let ListenError::Bind {
            owner: Some(owner), ..
        } = error
        else {
            panic!("{error:?}")
        };
        assert!(
            owner.contains(&format!("(pid {})", std::process::id())),
            "{owner}"
        );
    }

    #[tokio::test]
    async fn the_unspecified_address_accepts_both_families() {
        for all in ["http://0.0.0.0:0", "http://[::]:0", "http://:0"] {
            let listener = Listener::bind(&url(all), OPTIONS).expect(all);
            let port = listener.address.rsplit_once(':').expect("a port").1;
            for host in ["127.0.0.1", "[::1]"] {
                let caller = TcpStream::connect(format!("{host}:{port}")).await;
                let caller = caller.unwrap_or_else(|error| panic!("{host} at {all}: {error}"));
                let own = caller.local_addr().expect("an address").to_string();
                let (_, remote) = listener.accept().await.expect("a connection");
                assert_eq!(remote, own, "{all}");
            }
        }
    }

    #[tokio::test]
    async fn a_unix_socket_replaces_a_stale_one_and_is_removed_at_the_end() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("sock");
        std::fs::write(&path, "").expect("a stale file");
        let listener =
            Listener::bind(&url(&format!("unix://{}", path.display())), OPTIONS).expect("bound");
        assert!(UnixStream::connect(&path).await.is_ok());
        drop(listener);
        assert!(!path.exists());
    }
}
