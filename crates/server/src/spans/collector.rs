//! Gathers traced calls, encodes their spans and sends them to the collector, one request at a time.
//!
//! A collector that is slow or gone loses spans, and delays no call.

use std::sync::Arc;
use std::time::Duration;

use http::uri::PathAndQuery;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use tenet_api::TracedCall;
use tenet_base::limits::{
    SPANS_GROUP_CALLS, SPANS_GROUPED_REQUEST_BYTES_MAX, SPANS_SENT_BYTES, SPANS_WAITING_BYTES_MAX,
};
use tokio::sync::Notify;
use tokio::time::timeout;
use tonic::client::Grpc;
use tonic::metadata::{AsciiMetadataKey, MetadataMap};
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};
use tonic_prost::ProstCodec;

use super::otlp::Export;
use crate::config::TracingSettings;

const EXPORT: &str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
/// OpenTelemetry's variables with headers for the collector. The first that is set counts.
const HEADERS: [&str; 2] = [
    "OTEL_EXPORTER_OTLP_TRACES_HEADERS",
    "OTEL_EXPORTER_OTLP_HEADERS",
];
/// How long spans wait for others, if they do not fill a request.
const GATHER: Duration = Duration::from_secs(1);
/// How long a request may take.
const REQUEST: Duration = Duration::from_secs(10);
/// How long a member that stops waits for the collector.
const CLOSE: Duration = Duration::from_secs(1);

/// The way to a collector.
#[derive(Debug)]
pub(super) struct Collector {
    channel: Channel,
    headers: MetadataMap,
    settings: TracingSettings,
    /// Calls that are not encoded yet.
    group: Mutex<Vec<TracedCall>>,
    waiting: Mutex<Vec<u8>>,
    /// The waiting spans fill a request.
    full: Notify,
    stop: Notify,
    stopped: Notify,
}

impl Collector {
    /// Starts the task that sends. It connects when there is something to send.
    pub(super) fn open(settings: &TracingSettings) -> Result<Arc<Collector>, String> {
        let endpoint = Endpoint::from_shared(format!("http://{}", settings.address))
            .map_err(|error| format!("--distributed-tracing-address: {error}: give HOST:PORT"))?;
        let given = HEADERS.iter().find_map(|name| std::env::var(name).ok());
        let collector = Arc::new(Collector {
            channel: endpoint
                .connect_timeout(REQUEST)
                .timeout(REQUEST)
                .connect_lazy(),
            headers: headers(&given.unwrap_or_default()),
            settings: settings.clone(),
            group: Mutex::default(),
            waiting: Mutex::default(),
            full: Notify::new(),
            stop: Notify::new(),
            stopped: Notify::new(),
        });
        tokio::spawn(Arc::clone(&collector).run());
        Ok(collector)
    }

    /// Queues a call.
    pub(super) fn add(&self, call: TracedCall) {
        let is_long = call.request.len() > SPANS_GROUPED_REQUEST_BYTES_MAX;
        let mut group = self.group.lock();
        group.push(call);
        if is_long || group.len() >= SPANS_GROUP_CALLS {
            let calls = std::mem::replace(&mut *group, Vec::with_capacity(SPANS_GROUP_CALLS));
            drop(group);
            self.encode(&calls);
        }
    }

    /// Queues the spans of calls, unless too many wait.
    fn encode(&self, calls: &[TracedCall]) {
        let mut waiting = self.waiting.lock();
        let before = waiting.len();
        super::encode(calls, &mut waiting);
        if waiting.len() > SPANS_WAITING_BYTES_MAX {
            waiting.truncate(before);
        }
        if waiting.len() >= SPANS_SENT_BYTES {
            self.full.notify_one();
        }
    }

    /// Sends the last spans. A collector that does not answer in time loses them.
    pub(super) async fn close(&self) {
        self.stop.notify_one();
        let _ = timeout(CLOSE, self.stopped.notified()).await;
    }

    async fn run(self: Arc<Self>) {
        let (mut is_stopping, mut is_failing) = (false, false);
        while !is_stopping {
            tokio::select! {
                _ = timeout(GATHER, self.full.notified()) => {}
                () = self.stop.notified() => is_stopping = true,
            }
            let spans = self.take();
            if spans.is_empty() {
                continue;
            }
            let error = self.send(spans).await.err();
            if let Some(error) = error.as_ref().filter(|_| !is_failing) {
                tracing::warn!(
                    address = self.settings.address,
                    error = error.message(),
                    "failed to send spans; check --distributed-tracing-address"
                );
            }
            is_failing = error.is_some();
        }
        self.stopped.notify_one();
    }

    fn take(&self) -> Vec<u8> {
        let calls = std::mem::take(&mut *self.group.lock());
        self.encode(&calls);
        let mut waiting = self.waiting.lock();
        let next = Vec::with_capacity(waiting.len() * 5 / 4);
        std::mem::replace(&mut waiting, next)
    }

    async fn send(&self, spans: Vec<u8>) -> Result<(), Status> {
        let (service, instance) = (&self.settings.service_name, &self.settings.instance_id);
        let mut request = Request::new(Export::new(service, instance, spans));
        request.metadata_mut().clone_from(&self.headers);
        let mut grpc = Grpc::new(self.channel.clone());
        let ready = grpc.ready().await;
        ready.map_err(|error| Status::unavailable(error.to_string()))?;
        let codec = ProstCodec::<Export, ()>::default();
        let sent = grpc.unary(request, PathAndQuery::from_static(EXPORT), codec);
        sent.await.map(drop)
    }
}

/// Parses `NAME=VALUE,…` with percent-encoded values.
fn headers(text: &str) -> MetadataMap {
    let parse = |pair: &str| {
        let (name, value) = pair.split_once('=')?;
        let name: AsciiMetadataKey = name.trim().parse().ok()?;
        let value = percent_decode_str(value.trim()).decode_utf8().ok()?;
        Some((name, value.parse().ok()?))
    };
    let mut headers = MetadataMap::new();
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
    use prost::Message as _;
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

    #[tokio::test]
    async fn a_short_call_waits_for_its_group_until_the_next_request() {
        let collector = Collector::open(&crate::spans::tests::settings(0)).unwrap();
        collector.add(traced(SPANS_GROUPED_REQUEST_BYTES_MAX));
        assert!(collector.group.lock().is_empty() && !collector.take().is_empty());
        collector.add(traced(1));
        assert!(collector.waiting.lock().is_empty() && !collector.take().is_empty());
    }

    #[tokio::test]
    async fn spans_that_are_not_sent_have_a_limit() {
        let collector = Collector::open(&crate::spans::tests::settings(0)).unwrap();
        let add_group = || (0..SPANS_GROUP_CALLS).for_each(|_| collector.add(traced(1_000)));
        add_group();
        let group_bytes = collector.take().len();
        let fitting = SPANS_WAITING_BYTES_MAX / group_bytes;
        (0..fitting + 2).for_each(|_| add_group());
        assert_eq!(collector.take().len(), fitting * group_bytes);
    }
}
