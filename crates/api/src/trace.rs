//! The interface to distributed tracing, and what is known of a call there.

use crate::method::{decode_again as of, only_ranges};
use crate::{Call, Method, StepTimes, TraceContext};
use bytes::Bytes;
use std::fmt;
use std::time::{Duration, Instant};
use tenet_base::limits::TRACED_KEY_BYTES_MAX;
use tenet_cli::log::Field;
use tenet_proto::Code;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::nested::decode_txn;

/// The name of a span, and its attributes.
type Work = (&'static str, Vec<(&'static str, Field)>);

/// A call that has ended.
#[derive(Debug)]
pub struct TracedCall {
    /// The call.
    pub call: Box<Call>,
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
    /// Whether a call is traced. `parent` is the client's trace, if it sent one.
    fn samples(&self, parent: Option<&TraceContext>) -> bool;

    /// Records a traced call that has ended now. It must not block.
    fn ended(&self, call: TracedCall);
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
