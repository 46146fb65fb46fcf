//! Serves HTTP: health, version and metrics with etcd's responses, calls with JSON, and the pages for
//! browsers.

mod body;
mod guard;
mod health;
mod redirect;

use crate::access::AccessRules;
use crate::grpc::Phase;
use crate::json::{JsonCalls, Session, is_call};
use crate::pages::{self, Pages};
pub(crate) use body::{HttpBody, discard};
use bytes::Bytes;
use health::HealthMetrics;
pub use health::health_response;
use http::header::{
    ACCEPT_ENCODING, ALLOW, CONTENT_ENCODING, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS,
};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::Full;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use parking_lot::Mutex;
use std::convert::Infallible;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;
use tenet_api::metrics::{Collectors, Page};
use tenet_api::{Backend, Caller, Front};
use tenet_base::counters::Counter;
use tenet_base::sizes::HTTP_HEADER_SECONDS;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;

/// A response.
pub(crate) type HttpResponse = Response<HttpBody>;

/// A response that is complete.
type WholeResponse = Response<Full<Bytes>>;

/// The set of paths that a listener serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Surface {
    /// All paths, with checks of the Host header.
    Client,
    /// All paths over TLS. The certificate has confirmed the name of the server, so the Host header
    /// is checked only for pages.
    SecureClient,
    /// Health and metrics.
    Metrics,
}

/// The client of a request.
#[derive(Clone, Copy)]
pub(crate) struct Peer<'a> {
    pub(crate) caller: &'a Arc<Caller>,
    pub(crate) surface: Surface,
    /// What follows on the connection if the request turns it into a WebSocket. `None` if it cannot.
    pub(crate) upgraded: Option<&'a Mutex<Option<Session>>>,
}

/// The HTTP handlers.
pub(crate) struct Http<B> {
    front: Front<B>,
    access: AccessRules,
    health: HealthMetrics,
    collectors: Collectors,
    /// Requests for the metrics page.
    scrapes: Counter,
    pages: Option<Arc<dyn Pages>>,
    json: Option<JsonCalls<B>>,
}

/// Writes the metrics of the metrics page itself, which never fails.
fn collect_scrapes(before: u64, page: &mut Page) {
    let name = "promhttp_metric_handler_requests_in_flight";
    page.gauge(name, "Scrapes being served.", 1.0);
    let name = "promhttp_metric_handler_requests_total";
    let mut rows = page.counters(name, "Scrapes by HTTP status code.");
    for (code, count) in [("200", before), ("500", 0), ("503", 0)] {
        rows.row(&[("code", code)], count as f64);
    }
}

impl<B: Backend> Http<B> {
    pub(crate) fn new(
        front: Front<B>,
        access: AccessRules,
        collectors: Collectors,
        pages: Option<Arc<dyn Pages>>,
        json: Option<JsonCalls<B>>,
    ) -> Http<B> {
        Http {
            front,
            access,
            collectors,
            scrapes: Counter::new(),
            health: HealthMetrics::default(),
            pages,
            json,
        }
    }

    /// Serves the requests of one connection until it ends or the server stops.
    pub(crate) async fn serve_connection(
        self: Arc<Self>,
        socket: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        surface: Surface,
        caller: Caller,
        mut phase: watch::Receiver<Phase>,
    ) {
        let client = Arc::new((Arc::new(caller), Mutex::new(None)));
        let service = service_fn(|request: Request<hyper::body::Incoming>| {
            let (this, client) = (self.clone(), client.clone());
            async move {
                let peer = Peer {
                    caller: &client.0,
                    surface,
                    upgraded: Some(&client.1),
                };
                Ok::<_, Infallible>(this.answer(request, peer).await)
            }
        });
        let connection = hyper::server::conn::http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(Duration::from_secs(HTTP_HEADER_SECONDS))
            .title_case_headers(true)
            .serve_connection(TokioIo::new(socket), service)
            .with_upgrades();
        let mut connection = std::pin::pin!(connection);
        loop {
            tokio::select! {
                // An error concerns only the client of this connection.
                _ = connection.as_mut() => break,
                changed = phase.changed() => {
                    let now = changed.map_or(Phase::Abort, |()| *phase.borrow_and_update());
                    match now {
                        Phase::Serve => {}
                        Phase::Drain => connection.as_mut().graceful_shutdown(),
                        Phase::Abort => return,
                    }
                }
            }
        }
        let session = client.1.lock().take();
        if let Some(session) = session {
            tokio::select! {
                () = session => {}
                // An error means that the server has stopped.
                _ = phase.wait_for(|phase| *phase == Phase::Abort) => {}
            }
        }
    }

    /// Handles one request. Only pages and calls with JSON read its body.
    pub(crate) async fn answer<D>(&self, request: Request<D>, peer: Peer<'_>) -> HttpResponse
    where
        D: http_body::Body<Data = Bytes> + Send + 'static,
        D::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        let path = request.uri().path();
        let is_metrics = peer.surface == Surface::Metrics;
        let pages = self.pages.as_deref();
        let pages = pages.filter(|pages| !is_metrics && pages.has(path));
        if let Some(rejection) = self.reject(&request, peer, pages.is_some()) {
            return without_reading(request, rejection).await;
        }
        let redirect = redirect::to_clean_path(request.uri());
        if let (Some(pages), None) = (pages, &redirect) {
            // No CORS headers: pages of other origins must not read these responses.
            return self.page(pages, request, peer.caller).await;
        }
        let cors = (!is_metrics).then(|| self.cors(request.headers()));
        let json = self.json.as_ref().filter(|_| !is_metrics && is_call(path));
        let mut answer = if request.method() == Method::OPTIONS && !is_metrics {
            without_reading(request, plain(StatusCode::OK, "")).await
        } else if let Some(redirect) = redirect {
            without_reading(request, redirect).await
        } else if let Some(json) = json {
            json.answer(request, peer).await
        } else {
            let (head, body) = request.into_parts();
            let request = Request::from_parts(head, ());
            let whole = self.route(&request, peer.surface).await;
            without_reading(request.map(|()| body), whole).await
        };
        answer.headers_mut().extend(cors.unwrap_or_default());
        answer
    }

    async fn page<D>(
        &self,
        pages: &dyn Pages,
        request: Request<D>,
        caller: &Arc<Caller>,
    ) -> HttpResponse
    where
        D: http_body::Body<Data = Bytes> + Send + 'static,
        D::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        if pages.needs_root(request.uri().path())
            && let Some(rejection) = self.reject_user(request.headers(), caller).await
        {
            return without_reading(request, rejection).await;
        }
        let visitor = guard::visitor(caller, request.headers());
        let whole = pages.answer(request.map(pages::boxed), &visitor).await;
        whole.map(HttpBody::Whole)
    }

    async fn route(&self, request: &Request<()>, surface: Surface) -> WholeResponse {
        match request.uri().path() {
            "/metrics" => self.metrics(request.headers()),
            "/health" => get(request, self.health(request).await),
            "/version" if surface != Surface::Metrics => get(request, self.version()),
            path => match self.checks_of(path) {
                Some(checks) => get(request, self.run_checks(request, &checks).await),
                None => not_found(),
            },
        }
    }

    fn version(&self) -> WholeResponse {
        let versions = self.front.backend().versions();
        let cluster = versions.cluster.as_deref().unwrap_or("not_decided");
        let body = format!(
            "{{\"etcdserver\":\"{}\",\"etcdcluster\":\"{cluster}\",\"storage\":\"{}\"}}",
            versions.server, versions.storage
        );
        with_type(StatusCode::OK, "application/json", body)
    }

    fn metrics(&self, headers: &HeaderMap) -> WholeResponse {
        let mut page = Page::new();
        self.front.backend().collect(&mut page);
        self.front.metrics().collect(&mut page);
        self.health.collect(&mut page);
        self.collectors.collect(&mut page);
        collect_process(&mut page);
        collect_scrapes(self.scrapes.get(), &mut page);
        self.scrapes.add(1);
        page.gauges("tenet_build_info", "The version of Tenet, always 1.")
            .row(&[("version", env!("CARGO_PKG_VERSION"))], 1.0);
        let text = page.print();
        let kind = "text/plain; version=0.0.4; charset=utf-8; escaping=underscores";
        let wants_gzip = headers
            .get_all(ACCEPT_ENCODING)
            .iter()
            .filter_map(|value| value.to_str().ok())
            .any(|value| {
                value
                    .split(',')
                    .any(|part| part.trim().split(';').next() == Some("gzip"))
            });
        match wants_gzip.then(|| gzip(text.as_bytes())).flatten() {
            None => with_type(StatusCode::OK, kind, text),
            Some(packed) => {
                let mut answer = with_type(StatusCode::OK, kind, packed);
                let gzip = HeaderValue::from_static("gzip");
                answer.headers_mut().insert(CONTENT_ENCODING, gzip);
                answer
            }
        }
    }
}

/// Writes the metrics of this process.
pub fn collect_process(page: &mut Page) {
    for tenet_process::Metric { name, help, value } in tenet_process::metrics() {
        match name.ends_with("_total") {
            true => page.counters(name, help).row(&[], value),
            false => page.gauge(name, help, value),
        }
    }
}

/// Responds to a request whose body nobody reads.
async fn without_reading<D>(request: Request<D>, answer: WholeResponse) -> HttpResponse
where
    D: http_body::Body<Data = Bytes>,
{
    discard(request.into_body()).await;
    answer.map(HttpBody::Whole)
}

/// Returns the response, or an error if the method of the request is not GET.
fn get(request: &Request<()>, answer: WholeResponse) -> WholeResponse {
    if request.method() == Method::GET {
        return answer;
    }
    let path = request.uri().path();
    tracing::warn!(path, "status-code" = 405, "Health request error");
    let mut rejection = error(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed\n");
    rejection
        .headers_mut()
        .insert(ALLOW, HeaderValue::from_static("GET"));
    rejection
}

fn gzip(data: &[u8]) -> Option<Vec<u8>> {
    let mut writer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    writer.write_all(data).ok()?;
    writer.finish().ok()
}

fn not_found() -> WholeResponse {
    error(StatusCode::NOT_FOUND, "404 page not found\n")
}

/// An error in the form of Go's `http.Error`.
pub(crate) fn error(status: StatusCode, body: &str) -> WholeResponse {
    let mut answer = plain(status, body.to_owned());
    answer
        .headers_mut()
        .insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    answer
}

fn plain(status: StatusCode, body: impl Into<Bytes>) -> WholeResponse {
    let body = body.into();
    if body.is_empty() {
        let mut answer = Response::new(Full::new(body));
        *answer.status_mut() = status;
        return answer;
    }
    with_type(status, "text/plain; charset=utf-8", body)
}

pub(crate) fn with_type(
    status: StatusCode,
    kind: &'static str,
    body: impl Into<Bytes>,
) -> WholeResponse {
    let mut answer = Response::new(Full::new(body.into()));
    *answer.status_mut() = status;
    answer
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    answer
}
