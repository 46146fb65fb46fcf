//! The backend that runs calls on another cluster.

use futures_util::future::try_join_all;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use tenet_api::metrics::Page;
use tenet_api::policy::{Effect, Rights};
use tenet_api::{
    AuthRoleList, AuthService, Backend, BrowseService, Call, ClusterMemberList, ClusterService,
    Fallback, KvService, LeaseService, MaintenanceService, Messages, Method, Opened,
    OverviewService, Rpc, ServerStream, Status, Unary,
};
use tenet_base::ids::MemberId;
use tenet_base::sizes::RANGE_WHOLE_BYTES;
use tenet_client::{Client, LeaderWatch, Responses};
use tenet_proto::etcdserverpb as pb;
use tenet_proto::{Code, Versions};

use crate::callers::{Callers, token};
use crate::members::{Members, Registration};
use crate::received::{Received, ReceivedChunks, status};
use crate::watch::{Reader, WatchedRanges, Watches};

/// The settings of a proxy.
#[derive(Clone, Debug, Default)]
pub struct ProxyOptions {
    /// The prefix of all keys, which callers do not see (`--namespace`).
    pub namespace: String,
    /// The URL that the proxy gives as the only member of the cluster; empty to name the real ones
    /// (`--advertise-client-url`).
    pub advertised: String,
    /// Where the proxies of the cluster register themselves.
    pub registration: Option<Registration>,
    /// Whether revisions never go back from one read to the next
    /// (`--experimental-serializable-ordering`).
    pub ordered: bool,
}

/// The backend. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Proxy(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    callers: Callers,
    leader: LeaderWatch,
    ranges: Arc<WatchedRanges>,
    members: Members,
    has_namespace: bool,
    /// The highest revision that a caller has seen, if reads must not be older.
    seen: Option<AtomicI64>,
}

impl Proxy {
    /// Creates the backend for the cluster of a client. Must be called within a Tokio runtime.
    #[must_use]
    pub fn new(client: &Client, options: &ProxyOptions) -> Proxy {
        let client = client.namespace(&options.namespace);
        Proxy(Arc::new(Inner {
            leader: client.watch_leader(),
            ranges: Arc::default(),
            members: Members::new(&client, &options.advertised, options.registration.as_ref()),
            has_namespace: !options.namespace.is_empty(),
            callers: Callers::new(client),
            seen: options.ordered.then(AtomicI64::default),
        }))
    }

    /// Rejects Tenet's own methods behind a namespace: passed on as they are, they would show keys
    /// outside of it.
    fn check_namespace<M: Rpc>(&self) -> Result<(), Status> {
        if self.0.has_namespace && path::<M>().starts_with("/tenetpb.") {
            let why = "a proxy with --namespace does not serve this method; call a member";
            return Err(Status::new(Code::Unimplemented, why));
        }
        Ok(())
    }

    /// Notes the revision of a response. Returns false if a caller has seen a newer one.
    fn is_in_order(&self, header: Option<&pb::ResponseHeader>) -> bool {
        let (Some(seen), Some(header)) = (&self.0.seen, header) else {
            return true;
        };
        seen.fetch_max(header.revision, Ordering::AcqRel) <= header.revision
    }
}

/// Methods without an implementation below run on the cluster as they are.
impl Fallback for Proxy {
    async fn run_other<M: Unary>(
        &self,
        call: &Call,
        request: M::Request,
    ) -> Result<M::Response, Status> {
        self.check_namespace::<M>()?;
        let is_read = M::METHOD.policy().effect == Effect::Read;
        let client = self.0.callers.client(call)?;
        let answer = client.invoke(path::<M>(), is_read, request).await;
        answer.map_err(status)
    }

    async fn open_other<M: ServerStream>(
        &self,
        call: &Call,
        request: M::Request,
    ) -> Result<impl Messages<M::Response> + 'static, Status> {
        self.check_namespace::<M>()?;
        let client = self.0.callers.client(call)?;
        let responses = client.invoke_stream(path::<M>(), request).await;
        responses.map(Passed).map_err(status)
    }
}

fn path<M: Rpc>() -> &'static str {
    M::METHOD.description().path
}

/// Responses that are passed on as they arrive.
struct Passed<T>(Responses<T>);

impl<T: Send> Messages<T> for Passed<T> {
    async fn next(&mut self) -> Option<Result<T, Status>> {
        self.0.next().await.map_err(status).transpose()
    }
}

/// Calls with keys, to which the client adds the namespace.
impl KvService for Proxy {
    async fn range(
        &self,
        call: &Call,
        mut request: pb::RangeRequest,
    ) -> Result<Opened<pb::RangeResponse>, Status> {
        let client = self.0.callers.client(call)?;
        let mut answer = client.range(request.clone()).await.map_err(status)?;
        if !self.is_in_order(answer.header.as_ref()) {
            // Another member has shown a newer revision, and a linearizable read includes that.
            request.serializable = false;
            answer = client.range(request).await.map_err(status)?;
        }
        let values = answer.kvs.iter().map(|kv| kv.value.len());
        Ok(match values.sum::<usize>() <= RANGE_WHOLE_BYTES {
            true => Opened::Whole(answer),
            false => Opened::Long(Box::new(Received::response(answer))),
        })
    }

    async fn put(&self, call: &Call, request: pb::PutRequest) -> Result<pb::PutResponse, Status> {
        let client = self.0.callers.client(call)?;
        let answer = client.put(request).await.map_err(status)?;
        self.is_in_order(answer.header.as_ref());
        Ok(answer)
    }

    async fn delete_range(
        &self,
        call: &Call,
        request: pb::DeleteRangeRequest,
    ) -> Result<Opened<pb::DeleteRangeResponse>, Status> {
        let client = self.0.callers.client(call)?;
        let answer = client.delete_range(request).await.map_err(status)?;
        self.is_in_order(answer.header.as_ref());
        Ok(Opened::Whole(answer))
    }

    async fn txn(
        &self,
        call: &Call,
        request: pb::TxnRequest,
    ) -> Result<Opened<pb::TxnResponse>, Status> {
        let client = self.0.callers.client(call)?;
        let answer = client.txn(request).await.map_err(status)?;
        self.is_in_order(answer.header.as_ref());
        Ok(Opened::Whole(answer))
    }
}

impl LeaseService for Proxy {
    /// The response has keys, from which the client removes the namespace.
    async fn lease_time_to_live(
        &self,
        call: &Call,
        request: pb::LeaseTimeToLiveRequest,
    ) -> Result<pb::LeaseTimeToLiveResponse, Status> {
        let client = self.0.callers.client(call)?;
        client.lease_time_to_live(request).await.map_err(status)
    }
}

impl ClusterService for Proxy {
    /// Clients that look for members have to find the proxies, not the members behind them.
    async fn member_list(
        &self,
        call: &Call,
        request: pb::MemberListRequest,
    ) -> Result<pb::MemberListResponse, Status> {
        match self.0.members.list() {
            Some(members) => Ok(pb::MemberListResponse {
                header: None,
                members,
            }),
            None => self.run_other::<ClusterMemberList>(call, request).await,
        }
    }
}

impl MaintenanceService for Proxy {}

impl AuthService for Proxy {}

impl BrowseService for Proxy {}

impl OverviewService for Proxy {}

impl Backend for Proxy {
    type Chunks = ReceivedChunks;
    type Watches = Watches;

    async fn range_stream(
        &self,
        call: &Call,
        request: pb::RangeRequest,
    ) -> Result<ReceivedChunks, Status> {
        let client = self.0.callers.client(call)?;
        let chunks = client.range_stream(request).await;
        chunks.map(ReceivedChunks).map_err(status)
    }

    fn watch(&self, call: &Call) -> Watches {
        let client = self.0.callers.client(call).ok();
        let reader = client.map(|client| Reader {
            client,
            token: token(call).cloned(),
        });
        Watches::new(Arc::clone(&self.0.ranges), reader)
    }

    async fn keep_alive(
        &self,
        call: &Call,
        requests: Vec<pb::LeaseKeepAliveRequest>,
    ) -> Result<Vec<pb::LeaseKeepAliveResponse>, Status> {
        let client = self.0.callers.client(call)?;
        let renewals = requests
            .iter()
            .map(|request| client.lease_renew(request.id));
        try_join_all(renewals).await.map_err(status)
    }

    /// The cluster judges credentials.
    async fn await_credentials(&self, _: &Call) {}

    async fn authorize(&self, call: &Call, _: Rights) -> Result<(), Status> {
        // It would never reach the cluster, and shows the keys in the calls of other users.
        if call.method == Method::InsightSlow {
            let why = "a proxy does not show slow calls; read its log, or call a member";
            return Err(Status::new(Code::Unimplemented, why));
        }
        // The proxy answers this itself, so it asks the cluster something that only root may ask.
        if call.method == Method::InsightTop {
            self.run_other::<AuthRoleList>(call, pb::AuthRoleListRequest {})
                .await?;
        }
        Ok(())
    }

    /// Only members know which one it is.
    fn leader(&self) -> Option<MemberId> {
        self.0.leader.has_leader().then_some(MemberId(0))
    }

    fn is_learner(&self) -> bool {
        false
    }

    /// The health of a proxy does not depend on the alarms of members.
    fn alarms(&self) -> Vec<pb::AlarmMember> {
        Vec::new()
    }

    /// Only members have versions.
    fn versions(&self) -> Versions {
        Versions::default()
    }

    fn collect(&self, page: &mut Page) {
        let counts = self.0.ranges.counts();
        let shared = counts.watchers.saturating_sub(counts.upstream);
        page.gauge(
            "etcd_grpc_proxy_watchers_coalescing_total",
            "Watchers that share the watch of another one.",
            shared as f64,
        );
        page.counter(
            "etcd_grpc_proxy_events_coalescing_total",
            "Events that were sent to watchers.",
            self.0.ranges.events_sent.get(),
        );
        page.gauge(
            "tenet_proxy_watchers",
            "Watchers of clients.",
            counts.watchers as f64,
        );
        page.gauge(
            "tenet_proxy_upstream_watches",
            "Watches on the cluster.",
            counts.upstream as f64,
        );
        let cache = [
            (
                "etcd_grpc_proxy_cache_hits_total",
                "Always 0: nothing is cached.",
            ),
            (
                "etcd_grpc_proxy_cache_keys_total",
                "Always 0: nothing is cached.",
            ),
            (
                "etcd_grpc_proxy_cache_misses_total",
                "Always 0: nothing is cached.",
            ),
        ];
        for (name, help) in cache {
            page.gauge(name, help, 0.0);
        }
    }
}
