//! The interface to distributed tracing, and what is known of a call there.

use crate::method::{decode_again as of, only_ranges};
use crate::{Call, Caller, Method, StepTimes, TraceContext};
use bytes::Bytes;
use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};
use tenet_cli::log::Field;
use tenet_proto::Code;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::nested::decode_txn;

/// Bytes of a key that a span shows.
const TRACED_KEY_BYTES_MAX: usize = 1_024;

/// The name of a span, and its attributes.
type Work = (&'static str, Vec<(&'static str, Field)>);

/// What its spans need of a call. It is small enough to be kept without an allocation.
#[derive(Debug)]
pub struct SampledCall {
    /// Its method.
    pub method: Method,
    /// The client.
    pub caller: Arc<Caller>,
    /// The client's trace, if it sent one.
    pub trace: Option<Box<TraceContext>>,
}

impl From<&Call> for SampledCall {
    fn from(call: &Call) -> SampledCall {
        SampledCall {
            method: call.method,
            caller: Arc::clone(&call.caller),
            trace: call.trace.clone(),
        }
    }
}

/// A call that has ended.
#[derive(Debug)]
pub struct TracedCall {
    /// The call.
    pub call: SampledCall,
    /// Its encoded request.
    pub request: Bytes,
    /// Its result.
    pub code: Code,
    /// When it began.
    pub since: Instant,
    /// Its duration.
    pub took: Duration,
    /// How long its steps took, if it wrote.
    pub steps: Option<StepTimes>,
}

impl TracedCall {
    /// What it did, as etcd names it. It has no name for some methods.
    #[must_use]
    pub fn work(&self) -> Option<Work> {
        work(self.call.method, &self.request)
    }
}

/// Records calls as spans of a trace.
pub trait Tracer: fmt::Debug + Send + Sync {
    /// The share that is traced of the calls whose client has not decided, from 0 to 1.
    fn share(&self) -> f64;

    /// Records a traced call that has ended now. It must not block.
    fn ended(&self, call: TracedCall);
}

/// Chooses the calls for a tracer, without calling it.
#[derive(Debug)]
pub(crate) struct Sampler {
    pub tracer: Arc<dyn Tracer>,
    /// A draw below this is traced.
    draws_traced: u64,
}

impl Sampler {
    pub(crate) fn new(tracer: Arc<dyn Tracer>) -> Sampler {
        let draws = f64::from(u32::MAX) + 1.0;
        Sampler {
            draws_traced: (tracer.share() * draws) as u64,
            tracer,
        }
    }

    /// Whether a call is traced. A client's decision holds.
    #[inline]
    pub(crate) fn is_traced(&self, call: &Call) -> bool {
        match &call.trace {
            Some(parent) => parent.is_sampled,
            None => u64::from(call.caller.trace_draws.next()) < self.draws_traced,
        }
    }
}

/// Numbers for the calls of a connection. They begin at random and advance by the golden ratio, so
/// they are spread evenly, also over the calls of a short cycle that a client repeats.
#[derive(Debug)]
pub(crate) struct Draws(AtomicU32);

impl Default for Draws {
    fn default() -> Draws {
        Draws(AtomicU32::new(RandomState::new().hash_one(0) as u32))
    }
}

impl Draws {
    #[inline]
    fn next(&self) -> u32 {
        const GOLDEN_STEP: u32 = 0x9e37_79b9;
        // Calls of one connection seldom run on two threads at once, and a repeated draw does no harm.
        let draw = self.0.load(Ordering::Relaxed).wrapping_add(GOLDEN_STEP);
        self.0.store(draw, Ordering::Relaxed);
        draw
    }
}

/// etcd's name and attributes for what a call does. It has none for some methods.
fn work(method: Method, request: &Bytes) -> Option<Work> {
    Some(match method {
        Method::KvRange | Method::KvRangeStream => {
            let r: pb::RangeRequest = of(request)?;
            let name = match method {
                Method::KvRange => "range",
                _ => "range_streaming",
            };
            let attributes = vec![
                text("range_begin", &r.key),
                text("range_end", &r.range_end),
                ("rev", r.revision.into()),
                ("limit", r.limit.into()),
                ("count_only", r.count_only.into()),
                ("keys_only", r.keys_only.into()),
            ];
            (name, attributes)
        }
        Method::KvPut => (
            "put",
            vec![text("key", &of::<pb::PutRequest>(request)?.key)],
        ),
        Method::KvDeleteRange => {
            let r: pb::DeleteRangeRequest = of(request)?;
            let attributes = vec![text("range_begin", &r.key), text("range_end", &r.range_end)];
            ("delete_range", attributes)
        }
        Method::KvTxn => ("txn", txn(&decode_txn(request.clone()).ok()?)),
        Method::KvCompact => {
            let r: pb::CompactionRequest = of(request)?;
            let attributes = vec![
                ("is_physical", r.physical.into()),
                ("rev", r.revision.into()),
            ];
            ("compact", attributes)
        }
        Method::LeaseGrant => {
            let r: pb::LeaseGrantRequest = of(request)?;
            let attributes = vec![("id", r.id.into()), ("ttl", r.ttl.into())];
            ("lease_grant", attributes)
        }
        Method::LeaseRevoke => {
            let id = of::<pb::LeaseRevokeRequest>(request)?.id;
            ("lease_revoke", vec![("id", id.into())])
        }
        _ => return None,
    })
}

fn txn(request: &pb::TxnRequest) -> Vec<(&'static str, Field)> {
    let compared = request
        .compare
        .first()
        .map_or(&[][..], |compare| &compare.key);
    let first = request.success.first().and_then(|op| op.request.as_ref());
    let (kind, key, lease) = match first {
        Some(Request::RequestRange(r)) => ("range", &r.key[..], 0),
        Some(Request::RequestPut(r)) => ("put", &r.key[..], r.lease),
        Some(Request::RequestDeleteRange(r)) => ("delete_range", &r.key[..], 0),
        Some(Request::RequestTxn(_)) => ("txn", &[][..], 0),
        None => ("", &[][..], 0),
    };
    vec![
        text("compare_first_key", compared),
        text("success_first_key", key),
        ("success_first_type", kind.into()),
        ("success_first_lease", lease.into()),
        ("compare_len", (request.compare.len() as i64).into()),
        ("success_len", (request.success.len() as i64).into()),
        ("failure_len", (request.failure.len() as i64).into()),
        ("read_only", only_ranges(request).into()),
    ]
}

fn text(name: &'static str, value: &[u8]) -> (&'static str, Field) {
    let value = &value[..value.len().min(TRACED_KEY_BYTES_MAX)];
    (name, String::from_utf8_lossy(value).into_owned().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Origin;

    #[derive(Debug)]
    struct Share(f64);

    impl Tracer for Share {
        fn share(&self) -> f64 {
            self.0
        }

        fn ended(&self, _: TracedCall) {}
    }

    fn sampler(share: f64) -> Sampler {
        Sampler::new(Arc::new(Share(share)))
    }

    fn undecided() -> Call {
        Call::of_server(Method::KvPut, Origin::Client)
    }

    #[test]
    fn the_decision_of_a_client_holds() {
        for (share, is_sampled) in [(0.0, true), (1.0, false)] {
            let trace = Some(Box::new(TraceContext {
                trace_id: 1,
                parent_id: 2,
                is_sampled,
            }));
            let call = Call {
                trace,
                ..undecided()
            };
            assert_eq!(sampler(share).is_traced(&call), is_sampled);
        }
    }

    #[test]
    fn each_call_of_a_cycle_is_traced_at_the_rate() {
        for (share, expected) in [(0.0, 0..=0), (0.01, 80..=120), (1.0, 10_000..=10_000)] {
            for cycle in [1, 2, 3, 10, 100] {
                let (sampler, call) = (sampler(share), undecided());
                let drawn = Vec::from_iter((0..10_000 * cycle).map(|_| sampler.is_traced(&call)));
                let traced = drawn.iter().step_by(cycle).filter(|is| **is).count();
                assert!(expected.contains(&traced), "{traced} in a cycle of {cycle}");
            }
        }
    }

    #[test]
    fn the_first_call_of_a_connection_is_as_likely_as_any_other() {
        let sampler = sampler(0.1);
        let traced = (0..10_000).filter(|_| sampler.is_traced(&undecided()));
        assert!((700..1_300).contains(&traced.count()));
    }
}
