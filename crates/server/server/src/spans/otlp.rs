//! Builds the messages of OTLP, OpenTelemetry's protocol, from the few fields that Tenet's spans have.

use std::time::Duration;

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::resource::v1::Resource;
pub(super) use opentelemetry_proto::tonic::trace::v1::Span as SpanMessage;
use opentelemetry_proto::tonic::trace::v1::span::SpanKind;
use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans, SpanFlags, Status};
use tenet_cli::log::Field;

/// The trace is sampled, and it is known whether the parent is remote.
const FLAGS: u32 = 1 | SpanFlags::ContextHasIsRemoteMask as u32;

/// A span, without its attributes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    pub trace: u128,
    pub id: u64,
    pub parent: Option<u64>,
    pub name: &'static str,
    /// Whether it is that of a whole call, whose parent is the client's.
    pub is_call: bool,
    /// Since the Unix epoch.
    pub start: Duration,
    pub took: Duration,
    pub error: Option<&'static str>,
}

impl Span {
    /// Its message, with these attributes.
    pub(super) fn with(&self, attributes: Vec<KeyValue>) -> SpanMessage {
        let (kind, flags) = match (self.is_call, self.parent) {
            (true, Some(_)) => (
                SpanKind::Server,
                FLAGS | SpanFlags::ContextIsRemoteMask as u32,
            ),
            (true, None) => (SpanKind::Server, FLAGS),
            (false, _) => (SpanKind::Internal, FLAGS),
        };
        SpanMessage {
            trace_id: self.trace.to_be_bytes().into(),
            span_id: self.id.to_be_bytes().into(),
            parent_span_id: self.parent.map_or_default(|id| id.to_be_bytes().into()),
            flags,
            name: self.name.into(),
            kind: kind.into(),
            start_time_unix_nano: self.start.as_nanos() as u64,
            end_time_unix_nano: (self.start + self.took).as_nanos() as u64,
            attributes,
            status: self.error.map(|error| Status {
                message: error.into(),
                code: StatusCode::Error.into(),
            }),
            ..SpanMessage::default()
        }
    }
}

/// An attribute with the value of a log field.
pub(super) fn attribute(name: &str, value: Field) -> KeyValue {
    let value = Some(match value {
        Field::Text(text) => Value::StringValue(text),
        Field::Bool(flag) => Value::BoolValue(flag),
        Field::Int(number) => Value::IntValue(number),
        Field::Uint(number) => Value::IntValue(number.try_into().unwrap_or(i64::MAX)),
        Field::List(texts) => Value::StringValue(texts.join(",")),
    });
    KeyValue {
        key: name.into(),
        value: Some(AnyValue { value }),
        ..KeyValue::default()
    }
}

/// An attribute with a text.
pub(super) fn text(name: &str, value: &str) -> KeyValue {
    attribute(name, Field::Text(value.into()))
}

/// A request with spans of one member. `instance` may be empty. Encoded requests, one after the other, are one
/// request with all their spans.
pub(super) fn request(
    service: &str,
    instance: &str,
    spans: Vec<SpanMessage>,
) -> ExportTraceServiceRequest {
    let (mut resource, mut scope) = (Resource::default(), InstrumentationScope::default());
    resource.attributes.push(text("service.name", service));
    if !instance.is_empty() {
        resource
            .attributes
            .push(text("service.instance.id", instance));
    }
    scope.name = "tenet".into();
    let spans = ScopeSpans {
        scope: Some(scope),
        spans,
        schema_url: String::new(),
    };
    let resource_spans = vec![ResourceSpans {
        resource: Some(resource),
        scope_spans: vec![spans],
        schema_url: String::new(),
    }];
    ExportTraceServiceRequest { resource_spans }
}
