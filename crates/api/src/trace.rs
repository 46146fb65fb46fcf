//! The interface to distributed tracing, and what is known of a call there.

use crate::method::{decode_again as of, only_ranges};
use crate::{Call, Caller, Method, StepTimes, TraceContext};
use bytes::Bytes;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tenet_base::limits::TRACED_KEY_BYTES_MAX;
use tenet_cli::log::Field;
use tenet_proto::Code;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::nested::decode_txn;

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
    /// Draws which of the next calls is traced, of those whose client has not decided: 1 for the first.
    fn draw_next(&self) -> u64;

    /// Records a traced call that has ended now. It must not block.
    fn ended(&self, call: TracedCall);
}

/// Whether a call is traced. A client's decision holds. Other calls are counted down on their connection,
/// so that the tracer is asked only once for each that is traced.
#[inline]
pub(crate) fn is_traced(call: &Call, tracer: &dyn Tracer) -> bool {
    if let Some(parent) = &call.trace {
        return parent.is_sampled;
    }
    // Calls of one connection seldom run on two threads at once, and a lost count does no harm.
    let until_traced = &call.caller.until_traced;
    let left = match until_traced.load(Ordering::Relaxed) {
        0 => tracer.draw_next().max(1),
        left => left,
    };
    until_traced.store(left - 1, Ordering::Relaxed);
    left == 1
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
    struct EveryThird;

    impl Tracer for EveryThird {
        fn draw_next(&self) -> u64 {
            3
        }

        fn ended(&self, _: TracedCall) {}
    }

    #[test]
    fn the_client_decides_and_other_calls_are_counted() {
        let undecided = Call::of_server(Method::KvPut, Origin::Client);
        let decided = |is_sampled| Call {
            trace: Some(Box::new(TraceContext {
                trace_id: 1,
                parent_id: 2,
                is_sampled,
            })),
            ..undecided.clone()
        };
        for number in 1..=7 {
            assert_eq!(is_traced(&undecided, &EveryThird), number % 3 == 0);
            assert!(is_traced(&decided(true), &EveryThird));
            assert!(!is_traced(&decided(false), &EveryThird));
        }
    }
}
