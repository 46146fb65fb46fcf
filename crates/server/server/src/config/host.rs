//! Finds the address of this machine that other machines can reach.

use std::net::UdpSocket;

/// The source address of packets to the default route, which etcd advertises for a listener on
/// `0.0.0.0`. No packet is sent.
///
/// # Errors
/// If there is no default route. The text is etcd's.
pub fn default_host() -> Result<String, String> {
    // Connecting a datagram socket makes the kernel choose a route and a source address. The
    // destinations are from the ranges for documentation, so only a default route matches them.
    for (any, outside) in [("0.0.0.0:0", "192.0.2.1:9"), ("[::]:0", "[2001:db8::1]:9")] {
        let socket =
            UdpSocket::bind(any).and_then(|socket| socket.connect(outside).map(|()| socket));
        if let Ok(address) = socket.and_then(|socket| socket.local_addr())
            && !address.ip().is_unspecified()
        {
            return Ok(address.ip().to_string());
        }
    }
    Err("could not find default route".to_owned())
}
