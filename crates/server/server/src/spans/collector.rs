//! Gathers traced calls, encodes their spans and sends them to the collector, one request at a time.
//!
//! A request that fails is repeated for a while. A collector that is slow or gone loses spans, and delays no call. Two buffers take turns as the
//! body of the request, since a new one would cost page faults each time.

use std::future::poll_fn;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http::header::{CONTENT_TYPE, TE};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Uri};
use http_body_util::{BodyExt as _, Full, Limited};
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use prost::Message as _;
use tenet_api::TracedCall;
use tenet_base::limits::SPANS_WAITING_BYTES_MAX;
use tokio::runtime;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};
use tonic::body::Body;
use tonic::client::GrpcService as _;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

use super::otlp;
use super::responses::{Rejected, rejected, retry_after};
use crate::config::TracingSettings;

/// Bytes of spans that are sent without waiting for more.
const SPANS_SENT_BYTES: usize = 512 * 1024;
/// Traced calls that are encoded together. For one call in a hundred the encoder is in no cache, which
/// makes it several times as slow.
const SPANS_GROUP_CALLS: usize = 128;
/// A traced call with a longer request does not wait for its group, which would keep it in memory.
const SPANS_GROUPED_REQUEST_BYTES_MAX: usize = 16 * 1024;

const EXPORT: &str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
/// OpenTelemetry's variables with headers for the collector. The first that is set counts.
const HEADERS: [&str; 2] = [
    "OTEL_EXPORTER_OTLP_TRACES_HEADERS",
    "OTEL_EXPORTER_OTLP_HEADERS",
];
/// A message of gRPC begins with a flag for compression and its length.
const PREFIX: [u8; 5] = [0; 5];
/// How long spans wait for others, if they do not fill a request.
const GATHER: Duration = Duration::from_secs(1);
/// How long a request may take.
const REQUEST: Duration = Duration::from_secs(10);
/// How long a request is repeated.
const RETRIES: Duration = Duration::from_secs(60);
/// The largest response that is read.
const RESPONSE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Time after which rejected spans are logged again.
const LOG_AGAIN: Duration = Duration::from_secs(60);
/// How long a member that stops waits for the collector.
const CLOSE: Duration = Duration::from_secs(1);

/// The way to a collector.
#[derive(Debug)]
pub(super) struct Collector {
    headers: HeaderMap,
    settings: TracingSettings,
    waiting: Mutex<Waiting>,
    /// The waiting spans fill a request.
    full: Notify,
    stop: Notify,
    stopped: Notify,
}

/// What is not sent yet.
#[derive(Debug, Default)]
struct Waiting {
    /// Calls that are not encoded yet.
    group: Vec<TracedCall>,
    /// Space for copies of their requests.
    requests: BytesMut,
    /// The body of the next request; empty if there are no spans.
    body: Vec<u8>,
}

impl Waiting {
    /// Copies a request into a large block. A small one that outlives its neighbours keeps the
    /// allocator from starting its page afresh, and all calls pay for that with cache misses.
    fn copy(&mut self, request: &[u8]) -> Bytes {
        if self.requests.capacity() < request.len() {
            self.requests.reserve(SPANS_GROUPED_REQUEST_BYTES_MAX);
        }
        self.requests.extend_from_slice(request);
        self.requests.split().freeze()
    }
}

impl Collector {
    /// Starts the thread that sends. It connects when there is something to send.
    ///
    /// It has a heap of its own. In that of a worker, the small blocks of its connection would have
    /// the effect that [`Waiting::copy`] avoids.
    pub(super) fn open(settings: &TracingSettings) -> Result<Arc<Collector>, String> {
        let endpoint = Endpoint::from_shared(format!("http://{}", settings.address))
            .map_err(|error| format!("--distributed-tracing-address: {error}: give HOST:PORT"))?;
        let collector = Arc::new(Collector::new(settings));
        let sending = Arc::clone(&collector);
        let send = move || match runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime.block_on(sending.run(endpoint)),
            Err(error) => tracing::error!(%error, "failed to start sending spans"),
        };
        let started = thread::Builder::new().name("spans".to_owned()).spawn(send);
        started.map_err(|error| format!("cannot start the thread that sends spans: {error}"))?;
        Ok(collector)
    }

    fn new(settings: &TracingSettings) -> Collector {
        let given = HEADERS.iter().find_map(|name| std::env::var(name).ok());
        Collector {
            headers: headers(&given.unwrap_or_default()),
            settings: settings.clone(),
            waiting: Mutex::default(),
            full: Notify::new(),
            stop: Notify::new(),
            stopped: Notify::new(),
        }
    }

    /// Queues a call.
    pub(super) fn add(&self, mut call: TracedCall) {
        let is_long = call.request.len() > SPANS_GROUPED_REQUEST_BYTES_MAX;
        let mut waiting = self.waiting.lock();
        if !is_long {
            call.request = waiting.copy(&call.request);
        }
        waiting.group.push(call);
        if is_long || waiting.group.len() >= SPANS_GROUP_CALLS {
            self.encode(&mut waiting);
            if waiting.body.len() >= SPANS_SENT_BYTES {
                self.full.notify_one();
            }
        }
    }

    /// Moves the group into the body, unless that gets too long.
    fn encode(&self, Waiting { group, body, .. }: &mut Waiting) {
        if group.is_empty() {
            return;
        }
        let before = body.len();
        if before == 0 {
            body.extend(PREFIX);
        }
        let (service, instance) = (&self.settings.service_name, &self.settings.instance_id);
        let request = otlp::request(service, instance, super::spans_of(group));
        request.encode(body).expect("a vector grows");
        group.clear();
        if body.len() > SPANS_WAITING_BYTES_MAX {
            body.truncate(before);
        }
    }

    /// Sends the last spans. A collector that does not answer in time loses them.
    pub(super) async fn close(&self) {
        self.stop.notify_one();
        let _ = timeout(CLOSE, self.stopped.notified()).await;
    }

    async fn run(&self, endpoint: Endpoint) {
        let endpoint = endpoint.connect_timeout(REQUEST).timeout(REQUEST);
        let mut channel = endpoint.connect_lazy();
        let (mut report, mut spare) = (Report::default(), Vec::new());
        let mut is_stopping = false;
        while !is_stopping {
            tokio::select! {
                _ = timeout(GATHER, self.full.notified()) => {}
                () = self.stop.notified() => is_stopping = true,
            }
            self.swap(&mut spare);
            if !spare.is_empty() {
                let body = Bytes::from(spare);
                self.deliver(&mut channel, &body, is_stopping, &mut report)
                    .await;
                spare = body.into();
            }
        }
        self.stopped.notify_one();
    }

    /// Sends a request, and repeats it while that is allowed and the member does not stop.
    async fn deliver(
        &self,
        channel: &mut Channel,
        body: &Bytes,
        mut is_stopping: bool,
        report: &mut Report,
    ) {
        let began = Instant::now();
        for retries in 0.. {
            let sent = self.send(channel, body.clone()).await;
            report.note(&self.settings.address, &sent);
            let wait = sent
                .err()
                .and_then(|error| retry_after(&error, retries, super::new_id()));
            let Some(wait) = wait
                .filter(|wait| !is_stopping && *wait <= RETRIES.saturating_sub(began.elapsed()))
            else {
                return;
            };
            is_stopping = timeout(wait, self.stop.notified()).await.is_ok();
            if is_stopping {
                // The spans that wait are sent after one more attempt.
                self.stop.notify_one();
            }
        }
    }

    /// Exchanges a used buffer for the body of the next request.
    fn swap(&self, body: &mut Vec<u8>) {
        body.clear();
        let mut waiting = self.waiting.lock();
        self.encode(&mut waiting);
        std::mem::swap(&mut waiting.body, body);
        if let Some(len) = body.len().checked_sub(PREFIX.len()) {
            body[1..PREFIX.len()].copy_from_slice(&(len as u32).to_be_bytes());
        }
    }

    async fn send(&self, channel: &mut Channel, body: Bytes) -> Result<Option<Rejected>, Status> {
        let mut request = Request::new(Body::new(Full::new(body)));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = Uri::from_static(EXPORT);
        let headers = request.headers_mut();
        headers.clone_from(&self.headers);
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        headers.insert(TE, HeaderValue::from_static("trailers"));
        // A connection that fails or breaks is worth another attempt.
        let failed = |error| Status::unavailable(Status::from_error(Box::new(error)).message());
        poll_fn(|cx| channel.poll_ready(cx)).await.map_err(failed)?;
        let (head, rest) = channel.call(request).await.map_err(failed)?.into_parts();
        let rest = timeout(REQUEST, Limited::new(rest, RESPONSE_BYTES_MAX).collect()).await;
        let rest = rest.map_err(|_| Status::deadline_exceeded("the response does not end"))?;
        let rest = rest.map_err(Status::from_error)?;
        match Status::from_header_map(rest.trailers().unwrap_or(&head.headers)) {
            Some(status) if status.code() == Code::Ok => {
                Ok(rest.to_bytes().get(PREFIX.len()..).and_then(rejected))
            }
            Some(status) => Err(status),
            None => Err(Status::unknown(format!("not gRPC: HTTP {}", head.status))),
        }
    }
}

/// What was logged about the collector.
#[derive(Debug, Default)]
struct Report {
    is_failing: bool,
    /// When rejected spans were last logged, and their number since the start.
    rejected: (Option<Instant>, i64),
}

impl Report {
    fn note(&mut self, address: &str, sent: &Result<Option<Rejected>, Status>) {
        match sent {
            Err(error) if !self.is_failing => tracing::warn!(
                address,
                error = error.message(),
                "failed to send spans; check --distributed-tracing-address"
            ),
            Ok(Some(Rejected {
                rejected_spans: spans,
                error_message: reason,
            })) => {
                let (logged, total) = &mut self.rejected;
                *total = total.saturating_add(*spans);
                if logged.is_none_or(|at| at.elapsed() >= LOG_AGAIN) {
                    *logged = Some(Instant::now());
                    tracing::warn!(
                        address,
                        spans,
                        total = *total,
                        reason,
                        "the collector rejected spans, or warns about them"
                    );
                }
            }
            _ => {}
        }
        self.is_failing = sent.is_err();
    }
}

/// Parses `NAME=VALUE,…` with percent-encoded values.
fn headers(text: &str) -> HeaderMap {
    let parse = |pair: &str| {
        let (name, value) = pair.split_once('=')?;
        let name: HeaderName = name.trim().parse().ok()?;
        let value = percent_decode_str(value.trim()).decode_utf8().ok()?;
        Some((name, value.parse().ok()?))
    };
    let mut headers = HeaderMap::new();
    for pair in text.split(',').filter(|pair| !pair.trim().is_empty()) {
        if let Some((name, value)) = parse(pair) {
            headers.insert(name, value);
        } else {
            // The pair may be a secret.
            tracing::warn!(
                "ignored a header in {}: write NAME=VALUE",
                HEADERS.join(" or ")
            );
        }
    }
    headers
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_api::{Call, Method, Origin};
    use tenet_proto::etcdserverpb::PutRequest;

    #[test]
    fn headers_are_decoded_and_invalid_ones_left_out() {
        let headers = headers(" Authorization = Basic%20YQ== ,nothing,line=a%0Ab,");
        assert_eq!(headers.len(), 1);
        assert_eq!(headers.get("authorization").unwrap(), "Basic YQ==");
    }

    fn traced(key_bytes: usize) -> TracedCall {
        let put = PutRequest {
            key: vec![b'k'; key_bytes].into(),
            ..PutRequest::default()
        };
        TracedCall {
            call: (&Call::of_server(Method::KvPut, Origin::Client)).into(),
            request: put.encode_to_vec().into(),
            code: tenet_proto::Code::Ok,
            since: std::time::Instant::now(),
            took: Duration::ZERO,
            steps: None,
        }
    }

    fn collector() -> Collector {
        Collector::new(&crate::spans::tests::settings(0))
    }

    fn next_body(collector: &Collector) -> Vec<u8> {
        let mut body = b"of an earlier request".to_vec();
        collector.swap(&mut body);
        body
    }

    #[test]
    fn a_short_call_waits_for_its_group_until_the_next_request() {
        let collector = collector();
        collector.add(traced(SPANS_GROUPED_REQUEST_BYTES_MAX));
        assert!(collector.waiting.lock().group.is_empty() && !next_body(&collector).is_empty());
        collector.add(traced(1));
        assert!(collector.waiting.lock().body.is_empty() && !next_body(&collector).is_empty());
        assert!(next_body(&collector).is_empty());
    }

    #[test]
    fn spans_that_are_not_sent_have_a_limit() {
        let collector = collector();
        let add_group = || (0..SPANS_GROUP_CALLS).for_each(|_| collector.add(traced(1_000)));
        add_group();
        let group_bytes = next_body(&collector).len() - PREFIX.len();
        let fitting = (SPANS_WAITING_BYTES_MAX - PREFIX.len()) / group_bytes;
        (0..fitting + 2).for_each(|_| add_group());
        let body = next_body(&collector);
        assert_eq!(body.len() - PREFIX.len(), fitting * group_bytes);
    }
}
