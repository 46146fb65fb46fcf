//! A running member that the tests call as the server itself, with all rights.

use std::sync::LazyLock;
use tenet_api::{
    Backend as _, Call, KvService as _, LeaseService as _, LongResponse, MaintenanceService as _,
    Messages, Method, Opened, Origin, Status, WatchStream,
};
use tenet_datadir::StartError;
use tenet_node::Options;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb as pb;

/// A backend does not look at the method of a call.
static CALL: LazyLock<Call> = LazyLock::new(|| Call::of_server(Method::KvRange, Origin::Client));

#[derive(Clone, Debug)]
pub(crate) struct Node(tenet_node::Node);

pub(crate) fn start(options: &Options) -> Result<Node, StartError> {
    tenet_node::start(options).map(Node)
}

impl std::ops::Deref for Node {
    type Target = tenet_node::Node;

    fn deref(&self) -> &tenet_node::Node {
        &self.0
    }
}

pub(crate) fn known(status: Status) -> ApiError {
    ApiError::from_text(&status.text).unwrap_or_else(|| panic!("{status:?}"))
}

/// Methods with one response. `whole` reads a long one.
macro_rules! unary {
    ($($method:ident($Request:ident) -> $Response:ident $(, $whole:ident)?;)*) => {$(
        pub(crate) async fn $method(&self, request: pb::$Request) -> Result<pb::$Response, ApiError> {
            let response = self.0.$method(&CALL, request).await;
            $(let response = response.map_err(known)?.$whole().await;)?
            response.map_err(known)
        }
    )*};
}

impl Node {
    unary! {
        range(RangeRequest) -> RangeResponse, whole;
        delete_range(DeleteRangeRequest) -> DeleteRangeResponse, whole;
        txn(TxnRequest) -> TxnResponse, whole;
        put(PutRequest) -> PutResponse;
        compact(CompactionRequest) -> CompactionResponse;
        hash(HashRequest) -> HashResponse;
        hash_kv(HashKvRequest) -> HashKvResponse;
        defragment(DefragmentRequest) -> DefragmentResponse;
        lease_grant(LeaseGrantRequest) -> LeaseGrantResponse;
        lease_revoke(LeaseRevokeRequest) -> LeaseRevokeResponse;
        lease_time_to_live(LeaseTimeToLiveRequest) -> LeaseTimeToLiveResponse;
    }

    pub(crate) async fn open_range(
        &self,
        request: pb::RangeRequest,
    ) -> Result<Opened<pb::RangeResponse>, Status> {
        self.0.range(&CALL, request).await
    }

    pub(crate) async fn range_stream(
        &self,
        request: pb::RangeRequest,
    ) -> Result<impl Messages<LongResponse> + use<>, Status> {
        self.0.range_stream(&CALL, request).await
    }

    pub(crate) async fn lease_keep_alive(
        &self,
        request: pb::LeaseKeepAliveRequest,
    ) -> Result<pb::LeaseKeepAliveResponse, ApiError> {
        let renewed = self.0.keep_alive(&CALL, vec![request]).await;
        Ok(renewed.map_err(known)?.remove(0))
    }

    pub(crate) async fn snapshot(
        &self,
    ) -> Result<impl Messages<pb::SnapshotResponse> + 'static, ApiError> {
        let snapshot = self.0.snapshot(&CALL, pb::SnapshotRequest {}).await;
        snapshot.map_err(known)
    }

    pub(crate) fn watch(&self) -> impl WatchStream + use<> {
        self.0.watch(&CALL)
    }

    /// Whether the page of metrics has this line.
    pub(crate) fn shows_metric(&self, line: &str) -> bool {
        let mut page = tenet_api::metrics::Page::new();
        self.collect(&mut page);
        page.print().lines().any(|other| other == line)
    }
}
