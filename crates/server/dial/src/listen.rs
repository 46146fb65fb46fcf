//! Listening TCP sockets.

use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};

/// Connections that may wait to be accepted.
const BACKLOG: i32 = 4096;

/// Listens on an address, without blocking. As in Go, `0.0.0.0` and `[::]` are the same: all
/// addresses of both families. With `reuse_port` other processes may listen on the same port.
///
/// # Errors
/// If the address is in use or not one of this machine.
pub fn listen(at: SocketAddr, reuse_port: bool) -> io::Result<TcpListener> {
    either_family(at, |at| {
        let socket = Socket::new(Domain::for_address(at), Type::STREAM, Some(Protocol::TCP))?;
        if at.is_ipv6() {
            // The default depends on the settings of the system.
            socket.set_only_v6(false)?;
        }
        socket.set_reuse_address(true)?;
        if reuse_port {
            socket.set_reuse_port(true)?;
        }
        socket.set_nonblocking(true)?;
        socket.bind(&at.into())?;
        socket.listen(BACKLOG)?;
        Ok(socket.into())
    })
}

/// Opens a socket. For the unspecified address it is one of both families, or of IPv4 if the system
/// has no IPv6.
fn either_family<T>(at: SocketAddr, open: impl Fn(SocketAddr) -> io::Result<T>) -> io::Result<T> {
    if !at.ip().is_unspecified() {
        return open(at);
    }
    let all = |address: IpAddr| SocketAddr::new(address, at.port());
    match open(all(Ipv6Addr::UNSPECIFIED.into())) {
        // The error depends on how IPv6 was disabled.
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            open(all(Ipv4Addr::UNSPECIFIED.into()))
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NO_IPV6: i32 = 97; // EAFNOSUPPORT

    #[test]
    fn the_unspecified_address_accepts_both_families() {
        for all in ["0.0.0.0:0", "[::]:0"] {
            let listener = listen(all.parse().expect(all), false).expect(all);
            let port = listener.local_addr().expect("an address").port();
            for host in ["127.0.0.1", "::1"] {
                let connected = std::net::TcpStream::connect((host, port));
                assert!(connected.is_ok(), "{host} at {all}: {connected:?}");
            }
        }
    }

    #[test]
    fn without_ipv6_the_unspecified_address_falls_back_to_ipv4() {
        let only_ipv4 = |at: SocketAddr| match at {
            SocketAddr::V4(at) => Ok(at.to_string()),
            SocketAddr::V6(_) => Err(io::Error::from_raw_os_error(NO_IPV6)),
        };
        let opened = |at: &str| either_family(at.parse().expect(at), only_ipv4);
        assert_eq!(opened("[::]:2379").expect("IPv4"), "0.0.0.0:2379");
        assert!(opened("[::1]:2379").is_err(), "not another address");
    }

    #[test]
    fn a_port_in_use_does_not_fall_back_to_ipv4() {
        let calls = std::cell::Cell::new(0);
        let result = either_family("[::]:2379".parse().expect("an address"), |_| {
            calls.set(calls.get() + 1);
            Err::<(), _>(io::Error::from(io::ErrorKind::AddrInUse))
        });
        assert!(result.is_err());
        assert_eq!(calls.get(), 1);
    }
}
