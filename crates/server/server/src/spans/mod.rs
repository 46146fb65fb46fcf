//! Sends spans of calls to an OpenTelemetry collector, with etcd's names and attributes.

mod collector;
mod otlp;
mod responses;

use std::cell::RefCell;
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use tenet_api::{StepTimes, TracedCall, Tracer, code_name};
use tenet_base::Rng as _;
use tenet_base::world::SplitMix64;
use tenet_cli::log::Field;

use crate::config::TracingSettings;
use collector::Collector;
use otlp::{Span, SpanMessage, attribute, text};

const MILLION: u64 = 1_000_000;

/// The spans of a member.
#[derive(Debug)]
pub(crate) struct Spans {
    collector: Arc<Collector>,
    share: f64,
}

impl Spans {
    /// Opens the way to the collector.
    ///
    /// # Errors
    /// If the address is invalid, or no thread can be started.
    pub(crate) fn open(settings: &TracingSettings) -> Result<Spans, String> {
        Ok(Spans {
            collector: Collector::open(settings)?,
            share: settings.samples_per_million.min(MILLION) as f64 / MILLION as f64,
        })
    }

    /// Sends the last spans.
    pub(crate) async fn close(&self) {
        self.collector.close().await;
    }
}

impl Tracer for Spans {
    fn share(&self) -> f64 {
        self.share
    }

    fn ended(&self, traced: TracedCall) {
        self.collector.add(traced);
    }
}

/// The spans of calls.
fn spans_of(calls: &[TracedCall]) -> Vec<SpanMessage> {
    let mut out = Vec::new();
    let (now, unix_now) = (Instant::now(), UNIX_EPOCH.elapsed().unwrap_or_default());
    for traced in calls {
        let start = unix_now.saturating_sub(now - traced.since);
        let call = add_call(traced, start, &mut out);
        let Some((name, fields)) = traced.work() else {
            continue;
        };
        let work = child(&call, name);
        let attributes = fields
            .into_iter()
            .map(|(name, value)| attribute(name, value));
        out.push(work.with(attributes.collect()));
        let mut start = work.start;
        let steps = traced.steps.iter().flat_map(StepTimes::in_order);
        for (name, took) in StepTimes::NAMES.into_iter().zip(steps) {
            let step = Span {
                start,
                took,
                ..child(&work, name)
            };
            out.push(step.with(Vec::new()));
            start += took;
        }
    }
    out
}

/// Appends the span of a whole call, and returns it.
fn add_call(traced: &TracedCall, start: Duration, out: &mut Vec<SpanMessage>) -> Span {
    let (call, code) = (&traced.call, traced.code as usize);
    let (row, client) = (call.method.description(), call.trace.as_deref());
    let new_trace = || u128::from(new_id()) << 64 | u128::from(new_id());
    let span = Span {
        trace: client.map_or_else(new_trace, |client| client.trace_id),
        id: new_id(),
        parent: client.map(|client| client.parent_id),
        name: row.path.trim_start_matches('/'),
        is_call: true,
        start,
        took: traced.took,
        error: (code != 0).then(|| code_name(code)),
    };
    out.push(span.with(vec![
        text("rpc.system", "grpc"),
        text("rpc.service", row.service),
        text("rpc.method", row.name),
        attribute("rpc.grpc.status_code", Field::Int(code as i64)),
        text("client.address", &call.caller.address),
    ]));
    span
}

/// A span within another, for all of its time.
fn child(parent: &Span, name: &'static str) -> Span {
    Span {
        id: new_id(),
        parent: Some(parent.id),
        name,
        is_call: false,
        error: None,
        ..*parent
    }
}

/// A random ID, from a generator of this thread. Zero would mean none.
fn new_id() -> u64 {
    thread_local! {
        static RANDOM: RefCell<SplitMix64> = RefCell::new(SplitMix64::new(seed()));
    }
    1 + RANDOM.with_borrow_mut(|random| random.below(u64::MAX))
}

fn seed() -> u64 {
    use std::hash::{BuildHasher as _, RandomState};
    RandomState::new().hash_one(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn settings(samples_per_million: u64) -> TracingSettings {
        TracingSettings {
            address: "127.0.0.1:1".to_owned(),
            service_name: "etcd".to_owned(),
            instance_id: String::new(),
            samples_per_million,
        }
    }

    #[test]
    fn the_rate_is_a_share_of_a_million() {
        let share = |rate| {
            Spans::open(&settings(rate))
                .expect("a valid address")
                .share()
        };
        let rates = [0, 10_000, MILLION, 2 * MILLION];
        assert_eq!(
            rates.map(|rate| share(rate).to_string()),
            ["0", "0.01", "1", "1"]
        );
    }
}
