//! What the response of a collector means, by the OTLP specification: whether spans were rejected, and whether
//! and when a failed request is repeated.

use std::time::Duration;

use bytes::Bytes;
pub(super) use opentelemetry_proto::tonic::collector::trace::v1::ExportTracePartialSuccess as Rejected;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceResponse;
use prost::Message;
use tonic::{Code, Status};

/// The first wait before a request is repeated, and the longest, unless the collector asks for more.
const BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// `google.rpc.Status`.
#[derive(Message)]
struct Details {
    #[prost(message, repeated, tag = "3")]
    details: Vec<Detail>,
}

/// `google.protobuf.Any`.
#[derive(Message)]
struct Detail {
    #[prost(string, tag = "1")]
    type_url: String,
    #[prost(bytes = "bytes", tag = "2")]
    value: Bytes,
}

/// `google.rpc.RetryInfo`.
#[derive(Message)]
struct RetryInfo {
    #[prost(message, optional, tag = "1")]
    delay: Option<Delay>,
}

/// `google.protobuf.Duration`. A negative one reads as very long.
#[derive(Message)]
struct Delay {
    #[prost(uint64, tag = "1")]
    seconds: u64,
    #[prost(uint32, tag = "2")]
    nanos: u32,
}

/// What the response to a successful request says was rejected. Those spans must not be sent again. A reason
/// without spans is a warning.
pub(super) fn rejected(message: &[u8]) -> Option<Rejected> {
    let rejected = ExportTraceServiceResponse::decode(message)
        .ok()?
        .partial_success;
    rejected.filter(|rejected| *rejected != Rejected::default())
}

/// The wait before a request is repeated that has failed, and had been repeated so often; `None` if it must not
/// be. `random` spreads the waits of many members.
pub(super) fn retry_after(error: &Status, retries: u32, random: u64) -> Option<Duration> {
    let asked = asked_delay(error);
    match error.code() {
        Code::Cancelled
        | Code::DeadlineExceeded
        | Code::Aborted
        | Code::OutOfRange
        | Code::Unavailable
        | Code::DataLoss => {}
        Code::ResourceExhausted if asked.is_some() => {}
        _ => return None,
    }
    let backoff = BACKOFF
        .0
        .saturating_mul(2_u32.saturating_pow(retries))
        .min(BACKOFF.1);
    let spread = backoff * (500 + (random % 1_000) as u32) / 1_000;
    Some(spread.max(asked.unwrap_or_default()))
}

fn asked_delay(error: &Status) -> Option<Duration> {
    let details = Details::decode(error.details()).ok()?.details;
    let is_retry = |detail: &Detail| detail.type_url.ends_with("/google.rpc.RetryInfo");
    let info = RetryInfo::decode(details.into_iter().find(is_retry)?.value).ok()?;
    let Delay { seconds, nanos } = info.delay.unwrap_or_default();
    Some(Duration::from_secs(seconds).saturating_add(Duration::from_nanos(nanos.into())))
}
