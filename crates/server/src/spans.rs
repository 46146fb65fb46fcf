//! Sends spans of calls to an OpenTelemetry collector, with etcd's names and attributes.
//!
//! Whether a call is traced is decided before anything is created for it: a client's decision
//! holds, other calls are drawn at random. So a call that is not traced costs a random number.
//!
//! A traced call only leaves its facts in a queue, and the spans of many are made together: code
//! that runs for one call in a hundred is in no cache of the processor.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use opentelemetry::trace::{
    SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState,
};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_otlp::{SpanExporter, WithExportConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanExporter as _, SpanLinks};
use tenet_api::{Caller, Method, StepTimes, TraceContext, TracedCall, Tracer, code_name};
use tenet_base::Rng as _;
use tenet_base::limits::{TRACED_CALLS_SENT_MAX, TRACED_CALLS_WAITING_MAX};
use tenet_base::world::SplitMix64;
use tenet_cli::log::Field;
use tokio::sync::{Notify, mpsc};
use tokio::time::timeout;

use crate::config::TracingSettings;

const MILLION: u64 = 1_000_000;
/// How long a call waits for others, if they do not fill a request.
const GATHER: Duration = Duration::from_secs(1);
/// How long a member that stops waits for the collector.
const CLOSE: Duration = Duration::from_secs(1);

/// The spans of a member.
#[derive(Debug)]
pub(crate) struct Spans {
    queue: mpsc::Sender<Ended>,
    signals: Arc<Signals>,
    /// Traced calls in a million, of those whose client has not decided.
    rate: u64,
}

/// What wakes the task that sends.
#[derive(Debug, Default)]
struct Signals {
    /// The queued calls fill a request.
    full: Notify,
    stop: Notify,
}

/// What the spans of a call are made of.
#[derive(Debug)]
struct Ended {
    method: Method,
    caller: Arc<Caller>,
    parent: Option<TraceContext>,
    code: usize,
    end: SystemTime,
    took: Duration,
    work: Option<(&'static str, Vec<(&'static str, Field)>)>,
    steps: Option<StepTimes>,
}

impl Spans {
    /// Opens the way to the collector, which is connected when there is something to send. To be
    /// called within the runtime.
    ///
    /// # Errors
    /// If the address is invalid.
    pub(crate) fn open(settings: &TracingSettings) -> Result<Spans, String> {
        let mut exporter = SpanExporter::builder()
            .with_tonic()
            .with_endpoint(format!("http://{}", settings.address))
            .build()
            .map_err(|error| format!("--distributed-tracing-address: {error}"))?;
        let mut resource = Resource::builder_empty()
            .with_attribute(KeyValue::new("service.name", settings.service_name.clone()));
        if !settings.instance_id.is_empty() {
            let id = KeyValue::new("service.instance.id", settings.instance_id.clone());
            resource = resource.with_attribute(id);
        }
        exporter.set_resource(&resource.build());
        let (queue, calls) = mpsc::channel(TRACED_CALLS_WAITING_MAX);
        let signals = Arc::new(Signals::default());
        tokio::spawn(export(exporter, calls, Arc::clone(&signals)));
        Ok(Spans {
            queue,
            signals,
            rate: settings.samples_per_million,
        })
    }

    /// Sends the last spans. A collector that does not answer in time loses them.
    pub(crate) async fn close(&self) {
        self.signals.stop.notify_one();
        let _ = timeout(CLOSE, self.queue.closed()).await;
    }
}

impl Tracer for Spans {
    fn samples(&self, parent: Option<&TraceContext>) -> bool {
        match parent {
            Some(parent) => parent.is_sampled,
            None => self.rate > 0 && draw(MILLION) < self.rate,
        }
    }

    fn ended(&self, traced: TracedCall<'_>) {
        // A slow collector loses spans, and delays no call.
        let _ = self.queue.try_send(Ended {
            method: traced.call.method,
            caller: Arc::clone(&traced.call.caller),
            parent: traced.call.trace.as_deref().copied(),
            code: traced.code as usize,
            end: SystemTime::now(),
            took: traced.took,
            work: traced.work,
            steps: traced.steps,
        });
        if TRACED_CALLS_WAITING_MAX - self.queue.capacity() == TRACED_CALLS_SENT_MAX {
            self.signals.full.notify_one();
        }
    }
}

/// Sends the spans of the queued calls, until the member stops and none is left.
async fn export(exporter: SpanExporter, mut calls: mpsc::Receiver<Ended>, signals: Arc<Signals>) {
    let (mut is_stopping, mut is_failing) = (false, false);
    while !(is_stopping && calls.is_empty()) {
        if !is_stopping && calls.len() < TRACED_CALLS_SENT_MAX {
            tokio::select! {
                _ = timeout(GATHER, signals.full.notified()) => {}
                () = signals.stop.notified() => is_stopping = true,
            }
        }
        let mut spans = Vec::new();
        for call in std::iter::from_fn(|| calls.try_recv().ok()).take(TRACED_CALLS_SENT_MAX) {
            call.add_spans(&mut spans);
        }
        if spans.is_empty() {
            continue;
        }
        let error = exporter.export(spans).await.err();
        if let Some(error) = error.as_ref().filter(|_| !is_failing) {
            tracing::warn!(%error, "failed to send spans; check --distributed-tracing-address");
        }
        is_failing = error.is_some();
    }
}

impl Ended {
    /// Adds the span of the call, within it that of its work, and within that those of its steps.
    fn add_spans(self, spans: &mut Vec<SpanData>) {
        let (trace, client) = match self.parent {
            Some(parent) => (parent.trace_id, parent.parent_id),
            None => (u128::from(new_id()) << 64 | u128::from(new_id()), 0),
        };
        let mut start = self.end.checked_sub(self.took).unwrap_or(self.end);
        let row = self.method.description();
        let name = row.path.trim_start_matches('/');
        let served = SpanData {
            span_kind: SpanKind::Server,
            parent_span_is_remote: self.parent.is_some(),
            attributes: vec![
                KeyValue::new("rpc.system", "grpc"),
                KeyValue::new("rpc.service", row.service),
                KeyValue::new("rpc.method", row.name),
                KeyValue::new("rpc.grpc.status_code", self.code as i64),
                KeyValue::new("client.address", self.caller.address.clone()),
            ],
            status: match self.code {
                0 => Status::Unset,
                code => Status::error(code_name(code)),
            },
            ..span(trace, client.into(), name, start, self.took)
        };
        if let Some((name, attributes)) = self.work {
            let worked = SpanData {
                attributes: attributes.into_iter().map(attribute).collect(),
                ..span(trace, served.span_context.span_id(), name, start, self.took)
            };
            let steps = self.steps.iter().flat_map(StepTimes::in_order);
            for (name, took) in StepTimes::NAMES.into_iter().zip(steps) {
                spans.push(span(
                    trace,
                    worked.span_context.span_id(),
                    name,
                    start,
                    took,
                ));
                start += took;
            }
            spans.push(worked);
        }
        spans.push(served);
    }
}

/// A span with a new ID and without attributes.
fn span(
    trace: u128,
    parent: SpanId,
    name: &'static str,
    start: SystemTime,
    took: Duration,
) -> SpanData {
    let (trace, id) = (TraceId::from(trace), SpanId::from(new_id()));
    SpanData {
        span_context: SpanContext::new(trace, id, TraceFlags::SAMPLED, false, TraceState::NONE),
        parent_span_id: parent,
        parent_span_is_remote: false,
        span_kind: SpanKind::Internal,
        name: name.into(),
        start_time: start,
        end_time: start + took,
        attributes: Vec::new(),
        dropped_attributes_count: 0,
        events: SpanEvents::default(),
        links: SpanLinks::default(),
        status: Status::Unset,
        instrumentation_scope: InstrumentationScope::builder("tenet").build(),
    }
}

/// A random ID. Zero would mean none.
fn new_id() -> u64 {
    1 + draw(u64::MAX)
}

fn attribute((name, value): (&'static str, Field)) -> KeyValue {
    match value {
        Field::Text(text) => KeyValue::new(name, text),
        Field::Bool(value) => KeyValue::new(name, value),
        Field::Int(value) => KeyValue::new(name, value),
        Field::Uint(value) => KeyValue::new(name, i64::try_from(value).unwrap_or(i64::MAX)),
        Field::List(texts) => KeyValue::new(name, texts.join(",")),
    }
}

/// A random number below `limit`, from a generator of this thread.
fn draw(limit: u64) -> u64 {
    thread_local! {
        static RANDOM: Cell<SplitMix64> = Cell::new(SplitMix64::new(seed()));
    }
    RANDOM.with(|cell| {
        let mut random = cell.replace(SplitMix64::new(0));
        let drawn = random.below(limit);
        cell.set(random);
        drawn
    })
}

fn seed() -> u64 {
    use std::hash::{BuildHasher as _, RandomState};
    RandomState::new().hash_one(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_client_decides_and_others_are_drawn() {
        let spans = |samples_per_million| {
            let settings = TracingSettings {
                address: "127.0.0.1:1".to_owned(),
                service_name: "etcd".to_owned(),
                instance_id: String::new(),
                samples_per_million,
            };
            Spans::open(&settings).expect("a valid address")
        };
        let parent = |is_sampled| TraceContext {
            trace_id: 1,
            parent_id: 2,
            is_sampled,
        };
        let count = |spans: &Spans| (0..10_000).filter(|_| spans.samples(None)).count();
        let none = spans(0);
        assert!(none.samples(Some(&parent(true))));
        assert_eq!(count(&none), 0);
        let all = spans(MILLION);
        assert!(!all.samples(Some(&parent(false))));
        assert_eq!(count(&all), 10_000);
        let tenth = count(&spans(MILLION / 10));
        assert!((700..1_300).contains(&tenth), "{tenth}");
    }
}
