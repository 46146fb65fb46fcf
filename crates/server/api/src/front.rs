//! Admits and runs calls, for all transports.
//!
//! A transport creates the [`Record`] of a call, admits the call, and runs it. Admission has the
//! checks of etcd in their order: learner, API version, leader. The services for locks, elections
//! and health are implemented in this crate for any backend. The backend implements all others.

use crate::activity::Activity;
use crate::audit::Audit;
use crate::leader::{LeaderLoss, LeaderLosses};
use crate::metrics::CallMetrics;
use crate::policy::{Learner, Rights};
use crate::record::Observers;
use crate::slow::{Described, SlowLog};
use crate::trace::Sampler;
use crate::{
    Answer, Backend, Budget, Call, Fallback, Kind, Messages, Method, Opened, Origin, Record, Rpc,
    ServerStream, Status, Tracer, Unary,
};
use futures_util::future::Either;
use prost::Message as _;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{RangeRequest, RangeResponse};
use tokio::time::Instant;

/// Settings for calls, from flags.
#[derive(Clone, Debug)]
pub struct Options {
    /// Unary calls that take longer are logged (`--warning-unary-request-duration`).
    pub slow_request: Duration,
    /// Whether the duration of calls is measured for metrics (`--metrics extensive`).
    pub extensive_metrics: bool,
    /// The audit log, if there is one.
    pub audit: Option<Audit>,
    /// Distributed tracing, if it is enabled.
    pub tracer: Option<Arc<dyn Tracer>>,
}

/// The entry point for calls. Cheap to clone.
#[derive(Debug)]
pub struct Front<B>(Arc<Inner<B>>);

#[derive(Debug)]
struct Inner<B> {
    backend: B,
    budget: Budget,
    metrics: CallMetrics,
    activity: Activity,
    leader_losses: LeaderLosses,
    slow: SlowLog,
    audit: Option<Audit>,
    sampler: Option<Sampler>,
}

impl<B> Clone for Front<B> {
    fn clone(&self) -> Self {
        Front(Arc::clone(&self.0))
    }
}

impl<B: Backend> Fallback for Front<B> {}

impl<B: Backend> Front<B> {
    /// Creates the front of a backend.
    pub fn new(backend: B, options: Options) -> Front<B> {
        Front(Arc::new(Inner {
            backend,
            budget: Budget::default(),
            metrics: CallMetrics::new(options.extensive_metrics),
            activity: Activity::default(),
            leader_losses: LeaderLosses::default(),
            slow: SlowLog::new(options.slow_request),
            audit: options.audit,
            sampler: options.tracer.map(Sampler::new),
        }))
    }

    /// The backend that runs the calls.
    #[inline]
    pub fn backend(&self) -> &B {
        &self.0.backend
    }

    /// The account of the memory that responses hold.
    #[inline]
    pub fn budget(&self) -> &Budget {
        &self.0.budget
    }

    /// The metrics of calls.
    pub fn metrics(&self) -> &CallMetrics {
        &self.0.metrics
    }

    /// Creates the record of a new call.
    pub fn record(&self, method: Method) -> Record<'_> {
        let inner = &*self.0;
        let observers = Observers {
            activity: &inner.activity,
            audit: inner.audit.as_ref(),
            sampler: inner.sampler.as_ref(),
        };
        Record::new(inner.metrics.tally(), method, &inner.slow, observers)
    }

    pub(crate) fn slow_log(&self) -> &SlowLog {
        &self.0.slow
    }

    pub(crate) fn activity(&self) -> &Activity {
        &self.0.activity
    }

    /// Checks whether a call may run. `api_version` is the version in the client's metadata, and
    /// `requires_leader` says whether the client requires a leader.
    ///
    /// # Errors
    /// The first that applies, in the order of etcd.
    pub fn admit(
        &self,
        call: &Call,
        api_version: Option<&[u8]>,
        requires_leader: bool,
    ) -> Result<(), Status> {
        let backend = &self.0.backend;
        // Whether a read is serializable is known only from its request: see `range`.
        let is_rejected = match call.method.policy().learner {
            Learner::Rejects => backend.is_learner(),
            Learner::Replica => !backend.serves_reads(),
            Learner::Serves | Learner::Serializable => false,
        };
        if is_rejected {
            return Err(ApiError::NotSupportedForLearner.into());
        }
        let versions = &self.0.metrics.client_versions;
        let is_unary = call.method.description().kind == Kind::Unary;
        if !call.caller.count_version(versions, api_version, is_unary) {
            return Err(ApiError::InvalidClientApiVersion.into());
        }
        if requires_leader && backend.leader().is_none() {
            return Err(ApiError::NoLeader.into());
        }
        Ok(())
    }

    /// Runs an admitted call if the caller may make it.
    #[inline]
    pub fn run<M: Unary>(&self, call: &Call, request: M::Request) -> impl Answer<M::Response> {
        // Known at compile time, so a put or a get does not pay for the check of others.
        // The box keeps it out of their futures too.
        if const { is_checked_first(M::METHOD) } {
            Either::Left(Box::pin(async move {
                self.authorize(call).await?;
                M::run(self, call, request).await
            }))
        } else {
            Either::Right(M::run(self, call, request))
        }
    }

    /// Opens the responses of an admitted call if the caller may make it.
    ///
    /// # Errors
    /// Those of the method.
    pub async fn open<M: ServerStream>(
        &self,
        call: &Call,
        request: M::Request,
    ) -> Result<impl Messages<M::Response> + 'static, Status> {
        if const { is_checked_first(M::METHOD) } {
            self.authorize(call).await?;
        }
        M::open(self, call, request).await
    }

    fn authorize(&self, call: &Call) -> impl Answer<()> {
        let rights = call.method.policy().rights;
        self.0.backend.authorize(call, rights)
    }

    /// Runs an admitted Range, whose response may be too long to be held in memory.
    ///
    /// # Errors
    /// As etcd's Range.
    #[inline]
    pub fn range(&self, call: &Call, request: RangeRequest) -> impl Answer<Opened<RangeResponse>> {
        if !request.serializable && !self.0.backend.serves_reads() {
            return Either::Left(ready(Err(ApiError::NotSupportedForLearner.into())));
        }
        Either::Right(self.0.backend.range(call, request))
    }

    /// Runs a call that a part of the server makes for the client of `outer`. It is logged if it is
    /// slow, so that the log shows which step delayed the call of the client.
    ///
    /// # Errors
    /// Those of the method.
    pub async fn run_for<M: Unary>(
        &self,
        outer: &Call,
        origin: Origin,
        request: M::Request,
    ) -> Result<M::Response, Status> {
        let call = outer.derived(origin, M::METHOD);
        // The clone shares its keys and values.
        let (since, described) = (Instant::now(), request.clone());
        let result = self.run::<M>(&call, request).await;
        let took = since.elapsed();
        if took > self.0.slow.threshold {
            let steps = call.steps.times(since.into_std(), took);
            let response = result.as_ref().ok().map(describe::<M>);
            let encoded = described.encode_to_vec().into();
            self.0.slow.add(&call, took, steps, &encoded, response);
        }
        result
    }

    /// A future that completes when calls that require a leader must end because there is none.
    pub fn leader_loss(&self) -> LeaderLoss {
        self.0.leader_losses.next()
    }

    /// Checks at every `interval` whether a leader is known. Never completes. Without it,
    /// [`Front::leader_loss`] never completes either.
    pub async fn watch_leader(&self, interval: Duration) {
        let backend = &self.0.backend;
        self.0.leader_losses.look(backend, interval).await;
    }
}

/// Whether the rights of the caller are checked before a method runs, not by the method.
const fn is_checked_first(method: Method) -> bool {
    matches!(method.policy().rights, Rights::User | Rights::Root)
}

/// Describes a response for the log of slow requests.
pub(crate) fn describe<M: Rpc>(response: &M::Response) -> Described {
    Described {
        keys: M::key_count(response),
        bytes: response.encoded_len() as i64,
    }
}
