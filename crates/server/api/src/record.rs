//! Records a call in metrics, and in the log if it was slow.
//!
//! The counts are those of the interceptors of grpc-go. A unary call is counted as started once its
//! request is decoded, a streaming call once its headers are accepted. A unary call counts as one
//! sent message even if it fails. Invariant: a call that was counted as started is counted as
//! handled exactly once. If its record is dropped before, the client has gone, and the code is
//! Canceled.

use crate::activity::Activity;
use crate::audit::{Audit, Audited, revision_of};
use crate::metrics::{MethodCounters, Tally};
use crate::slow::{Described, SlowLog};
use crate::trace::Sampler;
use crate::{Backend, Call, Kind, Method, SampledCall, StepTimes, TracedCall};
use bytes::Bytes;
use prost::Message;
use std::time::Duration;
use tenet_proto::Code;
use tenet_proto::etcdserverpb::WatchRequest;
use tenet_proto::etcdserverpb::watch_request::RequestUnion;
use tokio::time::Instant;

/// The record of a call.
#[derive(Debug)]
pub struct Record<'a> {
    metrics: &'a Tally,
    counters: &'a MethodCounters,
    is_unary: bool,
    slow: &'a SlowLog,
    /// The time when the request was received, and its bytes.
    request: Option<(Instant, Bytes)>,
    /// Whether the request is a transaction that only reads.
    only_reads: bool,
    /// The duration of a unary call, once its result is known.
    took: Option<Duration>,
    /// That of its steps, if it wrote.
    steps: Option<StepTimes>,
    observers: Observers<'a>,
    /// The call, if it may have to be recorded in the audit log.
    audited: Option<Box<Audited>>,
    /// The call, if it is traced.
    traced: Option<SampledCall>,
    state: State,
}

/// What else looks at calls.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Observers<'a> {
    pub activity: &'a Activity,
    pub audit: Option<&'a Audit>,
    pub sampler: Option<&'a Sampler>,
}

/// Records the watches that a stream creates.
#[derive(Clone, Debug)]
pub struct AuditedWatches(Audit, Audited);

impl AuditedWatches {
    /// Records a request of the client, if it creates a watch.
    pub fn request(&self, request: &WatchRequest) {
        if let Some(RequestUnion::CreateRequest(create)) = &request.request_union {
            self.0.watch(&self.1, create);
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Not counted yet.
    Fresh,
    /// Counted as started.
    Started,
    /// Counted as handled.
    Handled,
}

impl<'a> Record<'a> {
    pub(crate) fn new(
        metrics: &'a Tally,
        method: Method,
        slow: &'a SlowLog,
        observers: Observers<'a>,
    ) -> Record<'a> {
        Record {
            metrics,
            counters: metrics.method(method),
            is_unary: method.description().kind == Kind::Unary,
            slow,
            request: None,
            only_reads: false,
            took: None,
            steps: None,
            observers,
            audited: None,
            traced: None,
            state: State::Fresh,
        }
    }

    /// Records the request of a call that has only one.
    pub fn request(&mut self, bytes: &Bytes) {
        self.metrics.received_bytes.add(bytes.len() as u64);
        self.request = Some((Instant::now(), bytes.clone()));
    }

    /// Counts a call with a single request for its user, and remembers it for the audit log and for
    /// tracing, once its credentials are known.
    #[inline]
    pub fn observe<B: Backend>(&mut self, call: &Call, backend: &B) {
        if let Some(stands_for) = self.observers.activity.looks_at(call) {
            self.look(call, stands_for, backend);
        }
        if let Some(sampler) = self.observers.sampler
            && sampler.is_traced(call)
        {
            self.traced = Some(call.into());
        }
        if self.observers.audit.is_some() {
            self.audited = self.audited(call, backend).map(Box::new);
        }
        // A campaign may wait for days, and the log of slow requests does not show its value.
        if call.method == Method::ElectionCampaign
            && self.audited.is_none()
            && self.traced.is_none()
            && let Some((_, request)) = &mut self.request
        {
            *request = Bytes::new();
        }
    }

    #[cold]
    fn look<B: Backend>(&self, call: &Call, stands_for: u32, backend: &B) {
        if let Some((_, request)) = &self.request {
            let user = backend.user_name(call);
            self.observers
                .activity
                .look(call, stands_for, request, user);
        }
    }

    fn audited<B: Backend>(&self, call: &Call, backend: &B) -> Option<Audited> {
        let wanted = self.observers.audit?.may_want(call.method);
        wanted.then(|| Audited {
            call: call.clone(),
            user: backend.user_name(call),
            revision: 0,
        })
    }

    /// Records the watches of a stream, if there is an audit log.
    pub fn audit_watches<B: Backend>(&self, call: &Call, backend: &B) -> Option<AuditedWatches> {
        let audited = self.audited(call, backend)?;
        Some(AuditedWatches(self.observers.audit?.clone(), audited))
    }

    /// Sets the response, whose revision the audit log has.
    #[inline]
    pub fn response(&mut self, response: &impl Message) {
        if let Some(audited) = &mut self.audited {
            audited.revision = revision_of(response);
        }
    }

    /// Marks a transaction that only reads.
    pub fn set_only_reads(&mut self, only_reads: bool) {
        self.only_reads = only_reads;
    }

    /// Counts a call with a single request as started.
    pub fn start(&mut self) {
        self.begin();
        self.counters.received.add(1);
    }

    /// Counts a call in which the client streams as started.
    pub fn start_stream(&mut self) {
        self.begin();
        self.request = Some((Instant::now(), Bytes::new()));
    }

    fn begin(&mut self) {
        debug_assert_eq!(self.state, State::Fresh);
        self.state = State::Started;
        self.counters.started.add(1);
    }

    /// Whether the call was counted as started.
    #[must_use]
    pub fn is_started(&self) -> bool {
        self.state != State::Fresh
    }

    /// Counts a message of a client that streams.
    pub fn received(&self, bytes: usize) {
        self.counters.received.add(1);
        self.metrics.received_bytes.add(bytes as u64);
    }

    /// Counts messages that will be sent, and their bytes.
    pub fn sent(&self, messages: u64, bytes: u64) {
        self.counters.sent.add(messages);
        self.metrics.sent_bytes.add(bytes);
    }

    /// Ends the time of a unary call, and logs it if it was slow. `response` returns the number of
    /// keys in the response and its size, or `None` if the call failed.
    pub fn log_if_slow(&mut self, call: &Call, response: impl FnOnce() -> Option<(i64, i64)>) {
        if let Some((since, request)) = &self.request {
            let response = || response().map(|(keys, bytes)| Described { keys, bytes });
            let took = since.elapsed();
            self.steps = call.steps.times(since.into_std(), took);
            if took > self.slow.threshold {
                self.slow.add(call, took, self.steps, request, response());
            }
            self.took = Some(took);
        }
    }

    /// Counts the call as handled.
    pub fn handled(&mut self, code: Code) {
        if self.state != State::Started {
            return;
        }
        self.state = State::Handled;
        self.counters.handled[code as usize].add(1);
        if self.audited.is_some() || self.traced.is_some() {
            self.observed(code);
        }
        if let Some(took) = self.took {
            self.metrics
                .requests(self.counters, self.only_reads)
                .record(code == Code::Ok, took);
        }
        if let Some(steps) = &self.steps {
            self.metrics.steps.record(steps);
        }
        if let (Some(histogram), Some((since, _))) = (&self.counters.seconds, &self.request) {
            let took = self.took.unwrap_or_else(|| since.elapsed());
            histogram.record(took.as_secs_f64());
        }
    }
}

impl Record<'_> {
    #[cold]
    fn observed(&mut self, code: Code) {
        let Some((since, request)) = &self.request else {
            return;
        };
        let took = since.elapsed();
        if let (Some(audit), Some(audited)) = (self.observers.audit, self.audited.take()) {
            audit.ended(&audited, request, code, took);
        }
        if let (Some(sampler), Some(call)) = (self.observers.sampler, self.traced.take()) {
            sampler.tracer.ended(TracedCall {
                call,
                request: request.clone(),
                since: since.into_std(),
                code,
                took,
                steps: self.steps,
            });
        }
    }
}

impl Drop for Record<'_> {
    fn drop(&mut self) {
        if self.state == State::Started {
            if self.is_unary {
                self.counters.sent.add(1);
            }
            self.handled(Code::Canceled);
        }
    }
}
