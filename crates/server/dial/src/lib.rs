//! TCP for hosts with several addresses: connecting to the first that accepts, as Happy Eyeballs (RFC
//! 8305) says, and listening on those of both families.
//!
//! A host name may have IPv4 and IPv6 addresses, and those of one family may be refused or
//! unreachable. Addresses are tried in the order of the system, alternating between the families.
//! The next attempt starts when one fails, or after a short delay. The first connection is kept,
//! and the other attempts are canceled.
//!
//! There is no timeout here: the caller drops the future.

mod listen;
mod tunnel;

pub use listen::listen;
pub use tunnel::connect_or_tunnel;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::net::{TcpSocket, TcpStream, ToSocketAddrs};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Head start of an address before the next is tried in parallel, as RFC 8305 recommends.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Why connecting failed.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    /// The host name does not resolve.
    #[error("lookup {host}: no such host")]
    Lookup {
        /// The host.
        host: String,
        /// The system's error, if there was one.
        error: Option<io::Error>,
    },
    /// No address accepts a connection.
    #[error("{address}: {error}")]
    Connect {
        /// The first address that was tried.
        address: SocketAddr,
        /// Its error.
        error: io::Error,
    },
    /// The proxy in `HTTPS_PROXY` opens no tunnel.
    #[error("proxyconnect {proxy}: {reason}; add the host to NO_PROXY to connect directly")]
    Tunnel {
        /// The URL of the proxy, without credentials.
        proxy: String,
        /// The error and its causes.
        reason: String,
    },
}

impl From<DialError> for io::Error {
    fn from(error: DialError) -> io::Error {
        match error {
            DialError::Connect { error, .. } => error,
            DialError::Lookup {
                error: Some(error), ..
            } => error,
            DialError::Lookup { .. } => io::Error::new(io::ErrorKind::NotFound, error),
            DialError::Tunnel { .. } => io::Error::other(error),
        }
    }
}

/// Connects to a port of a host, which is a name or an IP address without brackets. As in Go, an
/// empty one is this machine.
///
/// # Errors
/// If the host has no address, or none is reachable. The error is that of the first address.
pub async fn connect(host: &str, port: u16) -> Result<TcpStream, DialError> {
    connect_from(host, port, None).await
}

/// Like [`connect`], from the local address `source` if one is given.
///
/// # Errors
/// As [`connect`].
pub async fn connect_from(
    host: &str,
    port: u16,
    source: Option<IpAddr>,
) -> Result<TcpStream, DialError> {
    let host = if host.is_empty() { "localhost" } else { host };
    connect_to((host, port), host, source).await
}

/// Connects to `host:port`, where an IPv6 address is in brackets.
///
/// # Errors
/// As [`connect`], and if the text has another form.
pub async fn connect_text(address: &str) -> Result<TcpStream, DialError> {
    match address.strip_prefix(':').map(str::parse) {
        Some(Ok(port)) => connect("", port).await,
        _ => connect_to(address, address, None).await,
    }
}

async fn connect_to(
    place: impl ToSocketAddrs,
    shown: &str,
    source: Option<IpAddr>,
) -> Result<TcpStream, DialError> {
    let unknown = |error| DialError::Lookup {
        host: shown.to_owned(),
        error,
    };
    let found = tokio::net::lookup_host(place).await;
    let found = found.map_err(|error| unknown(Some(error)))?.collect();
    first_of(found, source).await.ok_or_else(|| unknown(None))?
}

/// Connects to the first address that accepts; `None` if there is no address.
async fn first_of(
    addresses: Vec<SocketAddr>,
    source: Option<IpAddr>,
) -> Option<Result<TcpStream, DialError>> {
    let mut waiting = in_turns(addresses).into_iter().enumerate();
    let mut attempts = JoinSet::new();
    let mut failure: Option<(usize, DialError)> = None;
    loop {
        if let Some((place, address)) = waiting.next() {
            attempts.spawn(async move { (place, address, attempt(address, source).await) });
        }
        let ended = tokio::select! {
            ended = attempts.join_next() => ended,
            () = sleep(ATTEMPT_DELAY), if waiting.len() > 0 => continue,
        };
        match ended {
            Some(Ok((_, _, Ok(stream)))) => return Some(Ok(stream)),
            Some(Ok((place, address, Err(error)))) => {
                if failure.as_ref().is_none_or(|(first, _)| place < *first) {
                    failure = Some((place, DialError::Connect { address, error }));
                }
            }
            // No attempt panics, and none is aborted before this function returns.
            Some(Err(_)) => {}
            None => return failure.map(|(_, failure)| Err(failure)),
        }
    }
}

async fn attempt(address: SocketAddr, source: Option<IpAddr>) -> io::Result<TcpStream> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if let Some(source) = source {
        socket.bind(SocketAddr::new(source, 0))?;
    }
    socket.connect(address).await
}

/// The addresses with alternating families, starting with that of the first.
fn in_turns(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let begins_with_ipv4 = addresses.first().is_some_and(SocketAddr::is_ipv4);
    let count = addresses.len();
    let (first, other): (Vec<_>, Vec<_>) = addresses
        .into_iter()
        .partition(|address| address.is_ipv4() == begins_with_ipv4);
    let (mut first, mut other) = (first.into_iter(), other.into_iter());
    let mut ordered = Vec::with_capacity(count);
    while ordered.len() < count {
        ordered.extend(first.next());
        ordered.extend(other.next());
    }
    ordered
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    fn listener(address: &str) -> (TcpListener, SocketAddr) {
        let listener = TcpListener::bind(address).unwrap();
        let address = listener.local_addr().unwrap();
        (listener, address)
    }

    /// An address that refuses connections. The socket reserves the port.
    fn refusing() -> (tokio::net::TcpSocket, SocketAddr) {
        let socket = tokio::net::TcpSocket::new_v6().unwrap();
        socket.bind("[::1]:0".parse().unwrap()).unwrap();
        let address = socket.local_addr().unwrap();
        (socket, address)
    }

    /// An address whose listener has a full backlog, so that Linux leaves further connections
    /// pending.
    async fn silent() -> (impl Sized, SocketAddr) {
        let socket = tokio::net::TcpSocket::new_v6().unwrap();
        socket.bind("[::1]:0".parse().unwrap()).unwrap();
        let listener = socket.listen(0).unwrap();
        let address = listener.local_addr().unwrap();
        let waiting = TcpStream::connect(address).await.unwrap();
        ((listener, waiting), address)
    }

    #[tokio::test]
    async fn a_connection_comes_from_the_given_address() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let source = IpAddr::from([127, 0, 0, 7]);
        let _stream = connect_from("localhost", port, Some(source)).await.unwrap();
        assert_eq!(listener.accept().await.unwrap().1.ip(), source);
    }

    #[tokio::test]
    async fn a_port_without_a_host_is_on_this_machine() {
        let (_listener, address) = listener("127.0.0.1:0");
        let stream = connect_text(&format!(":{}", address.port())).await;
        assert_eq!(stream.unwrap().peer_addr().unwrap(), address);
    }

    #[tokio::test]
    async fn a_refusing_address_is_followed_by_the_next() {
        let (_refusing, refuses) = refusing();
        let (_listener, answers) = listener("127.0.0.1:0");
        let stream = first_of(vec![refuses, answers], None)
            .await
            .unwrap()
            .unwrap();
        assert_eq!(stream.peer_addr().unwrap(), answers);
    }

    /// The paused clock advances when all tasks wait.
    #[tokio::test(start_paused = true)]
    async fn a_silent_address_is_followed_by_the_next() {
        let (_held, hangs) = silent().await;
        let (_listener, answers) = listener("127.0.0.1:0");
        let stream = first_of(vec![hangs, answers], None).await.unwrap().unwrap();
        assert_eq!(stream.peer_addr().unwrap(), answers);
    }

    #[tokio::test]
    async fn the_error_is_that_of_the_first_address() {
        let (_one, first) = refusing();
        let (_two, second) = refusing();
        let error = first_of(vec![first, second], None)
            .await
            .unwrap()
            .unwrap_err();
        let DialError::Connect { address, error } = error else {
            panic!("{error:?}")
        };
        assert_eq!(address, first);
        assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
        assert!(first_of(Vec::new(), None).await.is_none());
    }

    #[tokio::test]
    async fn an_unknown_host_is_named_in_the_error() {
        let error = connect("nowhere.invalid", 1).await.unwrap_err();
        assert_eq!(error.to_string(), "lookup nowhere.invalid: no such host");
    }

    #[test]
    fn address_families_alternate() {
        let parse = |texts: &[&str]| -> Vec<SocketAddr> {
            texts.iter().map(|text| text.parse().unwrap()).collect()
        };
        let found = parse(&["[::1]:1", "[::2]:1", "[::3]:1", "1.1.1.1:1", "1.1.1.2:1"]);
        let tried = parse(&["[::1]:1", "1.1.1.1:1", "[::2]:1", "1.1.1.2:1", "[::3]:1"]);
        assert_eq!(in_turns(found), tried);
    }
}
