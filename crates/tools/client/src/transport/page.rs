//! Fetches pages from servers over HTTP/1.1, which serve metrics and health only there.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tenet_tls::ClientTls;

use super::endpoint::Endpoint;
use super::socket::Socket;

/// Largest page that the client fetches by HTTP, such as the metrics of a member.
const CLIENT_PAGE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Time for a page that the client fetches by HTTP.
const CLIENT_PAGE_TIMEOUT_MS: u64 = 10_000;

/// Gets a page. The error is text for a log.
pub(crate) async fn get(
    endpoint: &Endpoint,
    tls: Option<ClientTls>,
    path: &str,
) -> Result<Bytes, String> {
    let patience = Duration::from_millis(CLIENT_PAGE_TIMEOUT_MS);
    let fetching = tokio::time::timeout(patience, fetch(endpoint, tls, path));
    fetching
        .await
        .unwrap_or_else(|_| Err("the server did not respond in time".to_owned()))
}

async fn fetch(endpoint: &Endpoint, tls: Option<ClientTls>, path: &str) -> Result<Bytes, String> {
    let tls = tls.filter(|_| endpoint.tls != Some(false));
    let tls = tls.map(|tls| tls.speaking(&["http/1.1"]));
    let (socket, _, _) = Socket::connect(&endpoint.address, tls).await?;
    let text = |error: hyper::Error| error.to_string();
    let (mut sender, connection) = http1::handshake(TokioIo::new(socket)).await.map_err(text)?;
    let request = http::Request::get(path)
        .header(http::header::HOST, endpoint.authority.as_str())
        .header(http::header::CONNECTION, "close")
        .body(Empty::<Bytes>::new())
        .map_err(|error| error.to_string())?;
    let reading = async {
        let response = sender.send_request(request).await.map_err(text)?;
        let status = response.status();
        if !status.is_success() {
            return Err(format!("the server responded with {status}"));
        }
        let body = Limited::new(response.into_body(), CLIENT_PAGE_BYTES_MAX);
        let body = body.collect().await.map_err(|error| error.to_string())?;
        Ok(body.to_bytes())
    };
    let mut reading = std::pin::pin!(reading);
    tokio::select! {
        page = &mut reading => page,
        // The connection may end as soon as the response has arrived.
        _ = connection => reading.await,
    }
}
