//! Logs slow unary calls, with the message `request stats`, and remembers the latest.
//!
//! The description is created from the encoded request, which is kept until the call ends. It has
//! only the sizes of values, since logs are less protected than the data.

use crate::{Call, Method, Origin, StepTimes};
use bytes::Bytes;
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use prost::Message;
use std::collections::VecDeque;
use std::fmt::Write;
use std::time::Duration;
use tenet_base::limits::SLOW_CALLS_MAX;
use tenet_cli::go::GoDuration;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::nested::decode_txn;
use tenet_proto::tenetpb::{SlowCall, Span};

/// Bytes of the description of a slow call that is remembered.
const SLOW_CALL_TEXT_BYTES_MAX: usize = 1024;

/// Describes an encoded request: the number of its operations, and its content. `None` for methods
/// whose requests etcd does not describe.
pub(crate) type Describe = fn(Bytes) -> Option<(i64, String)>;

/// The description of a response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Described {
    pub keys: i64,
    pub bytes: i64,
}

/// The log of slow calls.
#[derive(Debug)]
pub(crate) struct SlowLog {
    /// Calls that take longer are slow.
    pub threshold: Duration,
    latest: Mutex<VecDeque<SlowCall>>,
}

impl SlowLog {
    pub(crate) fn new(threshold: Duration) -> SlowLog {
        SlowLog {
            threshold,
            latest: Mutex::default(),
        }
    }

    /// The latest slow calls, the newest first.
    pub(crate) fn latest(&self) -> Vec<SlowCall> {
        self.latest.lock().iter().cloned().collect()
    }

    /// Adds a slow call. `response` is `None` if it failed.
    #[cold]
    pub(crate) fn add(
        &self,
        call: &Call,
        took: Duration,
        steps: Option<StepTimes>,
        request: &Bytes,
        response: Option<Described>,
    ) {
        // It waits for members that are down, and would displace the calls that explain an outage.
        if call.method == Method::OverviewMembers {
            return;
        }
        let (started, content) = log(call, took, steps, request, response);
        let us = |took: Duration| took.as_micros() as u64;
        let slow = SlowCall {
            start_unix_ms: started.as_millisecond(),
            took_us: us(took),
            method: call.method.description().path.to_owned(),
            remote: call.caller.address.clone(),
            request: content[..content.floor_char_boundary(SLOW_CALL_TEXT_BYTES_MAX)].to_owned(),
            failed: response.is_none(),
            response_keys: response.map_or(0, |response| response.keys),
            response_bytes: response.map_or(0, |response| response.bytes),
            propose_us: steps.map_or(0, |steps| us(steps.propose)),
            commit_us: steps.map_or(0, |steps| us(steps.commit)),
            apply_us: steps.map_or(0, |steps| us(steps.apply)),
        };
        let mut latest = self.latest.lock();
        latest.truncate(SLOW_CALLS_MAX - 1);
        latest.push_front(slow);
    }
}

/// Logs a slow call. Returns when it started, and the description of its request.
fn log(
    call: &Call,
    took: Duration,
    steps: Option<StepTimes>,
    request: &Bytes,
    response: Option<Described>,
) -> (Timestamp, String) {
    let described = (call.method.policy().describe)(request.clone());
    let started = SignedDuration::try_from(took)
        .ok()
        .and_then(|took| Timestamp::now().checked_sub(took).ok())
        .unwrap_or_default();
    let (request_count, request_size, content) = match &described {
        Some((count, content)) => (*count, request.len() as i64, content.as_str()),
        None => (-1, -1, ""),
    };
    let (response_count, response_size) = match (&described, response) {
        (None, _) => (-1, -1),
        (Some(_), None) => (0, 0),
        (Some(_), Some(response)) => (response.keys, response.bytes),
    };
    let origin = (call.origin != Origin::Client).then(|| call.origin.name());
    let shown = |took| tracing::field::display(GoDuration::from_std(took));
    tracing::warn!(
        "start time" = %started,
        "time spent" = shown(took),
        "time to propose" = steps.map(|steps| shown(steps.propose)),
        "time to commit" = steps.map(|steps| shown(steps.commit)),
        "time to apply" = steps.map(|steps| shown(steps.apply)),
        "remote" = call.caller.address,
        "response type" = call.method.description().path,
        "request count" = request_count,
        "request size" = request_size,
        "response count" = response_count,
        "response size" = response_size,
        "request content" = content,
        "common-name" = call.caller.common_name,
        "trace-id" = call.trace.as_deref().map(tracing::field::display),
        "origin" = origin,
        "request stats"
    );
    (started, described.unwrap_or_default().1)
}

pub(crate) fn nothing(_: Bytes) -> Option<(i64, String)> {
    None
}

pub(crate) fn range(request: Bytes) -> Option<(i64, String)> {
    let request = pb::RangeRequest::decode(request).ok()?;
    Some((0, written(|out| write_range(out, &request))))
}

/// What the requests that browse keys have in common.
#[derive(Message)]
struct Spanned {
    #[prost(message, optional, tag = "1")]
    span: Option<Span>,
}

/// Describes only the keys: the pattern of a search may be part of a value.
pub(crate) fn span(request: Bytes) -> Option<(i64, String)> {
    let span = Spanned::decode(request).ok()?.span?;
    let content = written(|out| {
        text(out, "key", &span.key);
        text(out, "range_end", &span.range_end);
        number(out, "revision", span.revision);
    });
    Some((0, content))
}

pub(crate) fn put(request: Bytes) -> Option<(i64, String)> {
    let request = pb::PutRequest::decode(request).ok()?;
    Some((1, written(|out| write_put(out, &request))))
}

pub(crate) fn delete_range(request: Bytes) -> Option<(i64, String)> {
    let request = pb::DeleteRangeRequest::decode(request).ok()?;
    Some((0, written(|out| write_delete(out, &request))))
}

pub(crate) fn txn(request: Bytes) -> Option<(i64, String)> {
    let request = decode_txn(request).ok()?;
    let content = written(|out| write_txn(out, &request));
    Some((request.success.len() as i64, content))
}

pub(crate) fn written(write: impl FnOnce(&mut String)) -> String {
    let mut out = String::new();
    write(&mut out);
    out.truncate(out.trim_end().len());
    out
}

pub(crate) fn text(out: &mut String, name: &str, value: &[u8]) {
    if !value.is_empty() {
        let _ = write!(out, "{name}:\"{}\" ", value.escape_ascii());
    }
}

pub(crate) fn number(out: &mut String, name: &str, value: i64) {
    if value != 0 {
        let _ = write!(out, "{name}:{value} ");
    }
}

fn flag(out: &mut String, name: &str, value: bool) {
    if value {
        let _ = write!(out, "{name}:true ");
    }
}

fn write_range(out: &mut String, request: &pb::RangeRequest) {
    text(out, "key", &request.key);
    text(out, "range_end", &request.range_end);
    number(out, "limit", request.limit);
    number(out, "revision", request.revision);
    number(out, "sort_order", request.sort_order.into());
    number(out, "sort_target", request.sort_target.into());
    flag(out, "serializable", request.serializable);
    flag(out, "keys_only", request.keys_only);
    flag(out, "count_only", request.count_only);
    number(out, "min_mod_revision", request.min_mod_revision);
    number(out, "max_mod_revision", request.max_mod_revision);
    number(out, "min_create_revision", request.min_create_revision);
    number(out, "max_create_revision", request.max_create_revision);
}

fn write_put(out: &mut String, request: &pb::PutRequest) {
    text(out, "key", &request.key);
    number(out, "value_size", request.value.len() as i64);
    number(out, "lease", request.lease);
    flag(out, "prev_kv", request.prev_kv);
    flag(out, "ignore_value", request.ignore_value);
    flag(out, "ignore_lease", request.ignore_lease);
}

fn write_delete(out: &mut String, request: &pb::DeleteRangeRequest) {
    text(out, "key", &request.key);
    text(out, "range_end", &request.range_end);
    flag(out, "prev_kv", request.prev_kv);
}

fn write_txn(out: &mut String, request: &pb::TxnRequest) {
    number(out, "compare_count", request.compare.len() as i64);
    for (name, ops) in [("success", &request.success), ("failure", &request.failure)] {
        for op in ops {
            let _ = write!(out, "{name}:<");
            match &op.request {
                Some(Request::RequestRange(request)) => write_range(out, request),
                Some(Request::RequestPut(request)) => write_put(out, request),
                Some(Request::RequestDeleteRange(request)) => write_delete(out, request),
                Some(Request::RequestTxn(request)) => write_txn(out, request),
                None => {}
            }
            out.truncate(out.trim_end().len());
            out.push_str("> ");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_proto::tenetpb::SearchRequest;

    #[test]
    fn the_latest_slow_calls_are_kept_with_their_keys_but_no_pattern() {
        let log = SlowLog::new(Duration::ZERO);
        let call = Call::of_server(Method::BrowseSearch, Origin::Client);
        let request = SearchRequest {
            span: Some(Span {
                key: "k".into(),
                ..Span::default()
            }),
            pattern: "secret".to_owned(),
            ..SearchRequest::default()
        };
        for us in 0..=500 {
            log.add(
                &call,
                Duration::from_micros(us),
                None,
                &request.encode_to_vec().into(),
                None,
            );
        }
        let latest = log.latest();
        assert_eq!(latest.len(), SLOW_CALLS_MAX);
        assert_eq!((latest[0].took_us, &*latest[0].request), (500, "key:\"k\""));
    }

    #[test]
    fn requests_are_described_without_their_values() {
        let request = pb::PutRequest {
            key: Bytes::from_static(b"k\n"),
            value: Bytes::from_static(b"secret"),
            prev_kv: true,
            ..pb::PutRequest::default()
        };
        let bytes = Bytes::from(request.encode_to_vec());
        let described = "key:\"k\\n\" value_size:6 prev_kv:true";
        assert_eq!(put(bytes.clone()), Some((1, described.to_owned())));
        let op = pb::RequestOp {
            request: Some(Request::RequestPut(request)),
        };
        let request = pb::TxnRequest {
            success: vec![op],
            ..pb::TxnRequest::default()
        };
        let (count, content) = txn(request.encode_to_vec().into()).expect("a txn");
        assert_eq!((count, content), (1, format!("success:<{described}>")));
        assert_eq!(nothing(bytes), None);
    }
}
