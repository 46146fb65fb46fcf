//! Connections through the HTTP proxy in `HTTPS_PROXY`, for hosts that `NO_PROXY` does not name.
//!
//! As in Go, this machine is always reached directly.

use crate::{DialError, connect_from};
use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Matcher;
use std::error::Error;
use std::iter::successors;
use std::net::{IpAddr, SocketAddr};
use std::sync::LazyLock;
use tokio::net::TcpStream;
use tower::Service as _;

static PROXY: LazyLock<Matcher> = LazyLock::new(|| {
    let matcher = Matcher::builder().https(variable("HTTPS_PROXY"));
    matcher.no(variable("NO_PROXY")).build_lossy()
});

/// Like [`connect_from`], but through the proxy if the environment names one for this host.
///
/// # Errors
/// As [`connect_from`], and if the proxy is unreachable or refuses.
pub async fn connect_or_tunnel(
    host: &str,
    port: u16,
    source: Option<IpAddr>,
) -> Result<TcpStream, DialError> {
    let found = remote(host, port).and_then(|target| Some((PROXY.intercept(&target)?, target)));
    let Some((proxy, target)) = found else {
        return connect_from(host, port, source).await;
    };
    let mut connector = HttpConnector::new();
    connector.set_local_address(source);
    let mut tunnel = Tunnel::new(proxy.uri().clone(), connector);
    if let Some(credentials) = proxy.basic_auth() {
        tunnel = tunnel.with_auth(credentials.clone());
    }
    match tunnel.call(target).await {
        Ok(stream) => Ok(stream.into_inner()),
        Err(error) => {
            let causes = successors(Some(&error as &dyn Error), |&error| error.source());
            Err(DialError::Tunnel {
                proxy: proxy.uri().to_string(),
                reason: Vec::from_iter(causes.map(ToString::to_string)).join(": "),
            })
        }
    }
}

/// The URL of a host; `None` for this machine.
fn remote(host: &str, port: u16) -> Option<Uri> {
    let authority = match host.parse::<IpAddr>() {
        Ok(address) if address.is_loopback() || address.is_unspecified() => return None,
        Ok(address) => SocketAddr::new(address, port).to_string(),
        Err(_) if host.is_empty() || host == "localhost" => return None,
        Err(_) => format!("{host}:{port}"),
    };
    format!("https://{authority}").parse().ok()
}

/// The value of a variable, whose name may also be in lower case.
fn variable(name: &str) -> String {
    let names = [name.to_owned(), name.to_lowercase()];
    let mut values = names.iter().flat_map(std::env::var);
    values.find(|value| !value.is_empty()).unwrap_or_default()
}
