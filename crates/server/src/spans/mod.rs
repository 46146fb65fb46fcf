//! Sends spans of calls to an OpenTelemetry collector, with etcd's names and attributes.
//!
//! Whether a call is traced is decided before anything is created for it: a client's decision
//! holds, other calls are drawn at random. So a call that is not traced costs a count.

mod collector;
mod otlp;

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use tenet_api::{StepTimes, TracedCall, Tracer, code_name};
use tenet_base::Rng as _;
use tenet_base::world::SplitMix64;

use crate::config::TracingSettings;
use collector::Collector;
use otlp::Span;

const MILLION: u64 = 1_000_000;

/// The spans of a member.
#[derive(Debug)]
pub(crate) struct Spans {
    collector: Arc<Collector>,
    /// The logarithm of the share that is not traced, of the calls whose client has not decided.
    untraced_ln: f64,
}

impl Spans {
    /// Opens the way to the collector. To be called within the runtime.
    ///
    /// # Errors
    /// If the address is invalid.
    pub(crate) fn open(settings: &TracingSettings) -> Result<Spans, String> {
        let traced = settings.samples_per_million.min(MILLION) as f64 / MILLION as f64;
        Ok(Spans {
            collector: Collector::open(settings)?,
            untraced_ln: (1.0 - traced).ln(),
        })
    }

    /// Sends the last spans.
    pub(crate) async fn close(&self) {
        self.collector.close().await;
    }
}

impl Tracer for Spans {
    /// Geometrically distributed, as if each call were drawn by itself.
    fn draw_next(&self) -> u64 {
        const STEPS: u64 = 1 << f64::MANTISSA_DIGITS;
        if self.untraced_ln == 0.0 {
            return u64::MAX;
        }
        let uniform = (1 + draw(STEPS)) as f64 / STEPS as f64;
        1 + (uniform.ln() / self.untraced_ln) as u64
    }

    fn ended(&self, traced: TracedCall) {
        self.collector.add(traced);
    }
}

/// Appends the spans of calls.
fn encode(calls: &[TracedCall], out: &mut Vec<u8>) {
    let (now, unix_now) = (Instant::now(), UNIX_EPOCH.elapsed().unwrap_or_default());
    for traced in calls {
        let start = unix_now.saturating_sub(now - traced.since);
        let call = encode_call(traced, start, out);
        let Some((name, fields)) = traced.work() else {
            continue;
        };
        let work = child(&call, name);
        work.encode(out, |attributes| {
            for (name, value) in &fields {
                attributes.add(name, value);
            }
        });
        let mut start = work.start;
        let steps = traced.steps.iter().flat_map(StepTimes::in_order);
        for (name, took) in StepTimes::NAMES.into_iter().zip(steps) {
            let step = Span {
                start,
                took,
                ..child(&work, name)
            };
            step.encode(out, |_| {});
            start += took;
        }
    }
}

/// Appends the span of a whole call, and returns it.
fn encode_call(traced: &TracedCall, start: Duration, out: &mut Vec<u8>) -> Span {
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
    span.encode(out, |attributes| {
        attributes.text("rpc.system", "grpc");
        attributes.text("rpc.service", row.service);
        attributes.text("rpc.method", row.name);
        attributes.number("rpc.grpc.status_code", code as i64);
        attributes.text("client.address", &call.caller.address);
    });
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

/// A random ID. Zero would mean none.
fn new_id() -> u64 {
    1 + draw(u64::MAX)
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

    pub(super) fn settings(samples_per_million: u64) -> TracingSettings {
        TracingSettings {
            address: "127.0.0.1:1".to_owned(),
            service_name: "etcd".to_owned(),
            instance_id: String::new(),
            samples_per_million,
        }
    }

    #[tokio::test]
    async fn calls_are_drawn_at_the_rate() {
        let draws = |rate| {
            let spans = Spans::open(&settings(rate)).expect("a valid address");
            Vec::from_iter((0..10_000).map(|_| spans.draw_next()))
        };
        assert!(draws(0).iter().all(|next| *next == u64::MAX));
        assert!(draws(MILLION).iter().all(|next| *next == 1));
        let tenth = draws(MILLION / 10);
        let calls: u64 = tenth.iter().sum();
        assert!((93_000..107_000).contains(&calls), "{calls}");
        // So the first call of a new connection is as likely as any other.
        let first = tenth.iter().filter(|next| **next == 1).count();
        assert!((700..1_300).contains(&first), "{first}");
    }
}
