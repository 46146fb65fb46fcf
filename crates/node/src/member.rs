//! The backend that runs calls on this member.

use crate::auth::Authenticator;
use crate::kv::timed;
use crate::task::own_task;
use crate::{Peers, metrics};
use bytes::Bytes;
use futures_util::TryFutureExt as _;
use parking_lot::Mutex;
use std::pin::pin;
use std::sync::Arc;
use std::task::Waker;
use tenet_api::metrics::Page;
use tenet_api::policy::Rights;
use tenet_api::{
    Answer, Backend, Call, Fallback, LeaseService, LongRange, Pulled, RangeAnswer, RangeChunks,
    Status, WatchStream,
};
use tenet_base::ids::MemberId;
use tenet_browse::Timeline;
use tenet_member::AuthInfo;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::tenetpb::Directory;
use tenet_proto::{ApiError, Parted, Versions};
use tenet_runtime::{DirectorySize, Node};

/// The backend. Cheap to clone.
#[derive(Clone, Debug)]
pub struct LocalMember {
    pub(crate) node: Node,
    pub(crate) auth: Arc<Authenticator>,
    pub(crate) peers: Option<Arc<Peers>>,
    pub(crate) timeline: Arc<Mutex<Timeline>>,
}

impl LocalMember {
    /// Creates the backend of a running member.
    #[must_use]
    pub fn new(node: Node, auth: Arc<Authenticator>) -> LocalMember {
        LocalMember {
            node,
            auth,
            peers: None,
            timeline: Arc::default(),
        }
    }

    /// Lets the backend ask the other members for their status.
    #[must_use]
    pub fn with_peers(self, peers: Arc<Peers>) -> LocalMember {
        LocalMember {
            peers: Some(peers),
            ..self
        }
    }
}

impl Fallback for LocalMember {}

impl LeaseService for LocalMember {
    async fn lease_grant(
        &self,
        call: &Call,
        request: pb::LeaseGrantRequest,
    ) -> Result<pb::LeaseGrantResponse, Status> {
        Ok(timed(call, pin!(self.node.lease_grant(request))).await?)
    }

    async fn lease_revoke(
        &self,
        call: &Call,
        request: pb::LeaseRevokeRequest,
    ) -> Result<pb::LeaseRevokeResponse, Status> {
        self.check_rights(call, Rights::User).await?;
        let who = self.user_of(call);
        Ok(timed(call, pin!(self.node.lease_revoke(request, &who))).await?)
    }

    async fn lease_time_to_live(
        &self,
        call: &Call,
        request: pb::LeaseTimeToLiveRequest,
    ) -> Result<pb::LeaseTimeToLiveResponse, Status> {
        self.check_rights(call, Rights::User).await?;
        let who = self.user_of(call);
        Ok(self.node.lease_time_to_live(request, &who).await?)
    }

    /// Runs in a separate task, since sorting all leases may take long.
    fn lease_leases(
        &self,
        call: &Call,
        _: pb::LeaseLeasesRequest,
    ) -> impl Answer<pb::LeaseLeasesResponse> {
        let (node, who) = (self.node.clone(), self.user_of(call).into_owned());
        own_task(async move { node.lease_leases(&who).await }).map_err(Status::from)
    }
}

/// Ranges that return at most this many keys run in the task of the caller.
const SHORT_RANGE_KEYS: i64 = 16;

/// Whether a range may read many keys. Such a range runs in a separate task, so that it does not
/// block other calls of its connection.
pub(crate) fn is_long(request: &pb::RangeRequest) -> bool {
    !request.range_end.is_empty() && !(1..=SHORT_RANGE_KEYS).contains(&request.limit)
}

impl Backend for LocalMember {
    type LongRange = RemainingRange;
    type Chunks = Chunks;
    type Watches = Watches;

    fn open_range(
        &self,
        call: &Call,
        request: pb::RangeRequest,
    ) -> impl Answer<RangeAnswer<RemainingRange>> {
        let who = self.user_of(call);
        async move {
            let opened = if is_long(&request) {
                let (node, who) = (self.node.clone(), who.into_owned());
                own_task(async move { node.open_range(request, &who).await }).await?
            } else {
                self.node.open_range(request, &who).await?
            };
            Ok(match opened {
                tenet_runtime::OpenedRange::Whole(response) => RangeAnswer::Whole(response),
                tenet_runtime::OpenedRange::Long(range) => RangeAnswer::Long(RemainingRange(range)),
            })
        }
    }

    fn prefetch<'a>(&self, keys: impl Iterator<Item = &'a [u8]>) {
        self.node.views().load().prefetch(keys);
    }

    async fn range_stream(&self, call: &Call, request: pb::RangeRequest) -> Result<Chunks, Status> {
        let who = self.user_of(call);
        Ok(Chunks(self.node.range_stream(request, &who).await?))
    }

    fn watch(&self, call: &Call) -> Watches {
        Watches {
            watches: self.node.watch(),
            member: self.clone(),
            call: call.clone(),
        }
    }

    async fn keep_alive(
        &self,
        call: &Call,
        requests: Vec<pb::LeaseKeepAliveRequest>,
    ) -> Result<Vec<pb::LeaseKeepAliveResponse>, Status> {
        let who = self.user_of(call);
        Ok(self.node.lease_keep_alive_all(requests, &who).await?)
    }

    async fn await_credentials(&self, call: &Call) {
        self.await_token(call).await;
    }

    fn authorize(&self, call: &Call, rights: Rights) -> impl Answer<()> {
        self.check_rights(call, rights)
    }

    fn user_name(&self, call: &Call) -> Option<Arc<str>> {
        match self.user_of(call).into_owned() {
            AuthInfo::User(name) | AuthInfo::UserAt(name, _) => Some(name),
            AuthInfo::None | AuthInfo::Invalid | AuthInfo::Member => None,
        }
    }

    async fn directory_sizes(&self, depth: usize, max: usize) -> Result<Vec<Directory>, Status> {
        let sizes = self.node.directory_sizes(depth, max).await?;
        let directory = |size: DirectorySize| Directory {
            name: size.name,
            keys: size.keys,
            revisions: size.revisions,
            bytes: size.bytes,
            ..Directory::default()
        };
        Ok(sizes.into_iter().map(directory).collect())
    }

    fn watched_keys(&self) -> Vec<Bytes> {
        self.node.watched_keys()
    }

    fn header(&self) -> pb::ResponseHeader {
        self.node.header()
    }

    fn trusts_certificates(&self) -> bool {
        self.auth.by_certificate() && self.node.auth_is_enabled()
    }

    fn leader(&self) -> Option<MemberId> {
        self.node.leader()
    }

    fn is_learner(&self) -> bool {
        self.node.is_learner()
    }

    fn held_back(&self) -> Option<String> {
        self.node.held_back()
    }

    fn alarms(&self) -> Vec<pb::AlarmMember> {
        self.node.alarms()
    }

    fn versions(&self) -> Versions {
        self.node.versions()
    }

    fn collect(&self, page: &mut Page) {
        metrics::collect(&self.node, page);
    }
}

/// The rest of a long Range response.
#[derive(Debug)]
pub struct RemainingRange(Box<tenet_runtime::LongRangeResponse>);

impl LongRange for RemainingRange {
    fn without_kvs(&self) -> &pb::RangeResponse {
        self.0.without_kvs()
    }

    fn kvs_bytes(&self) -> u64 {
        self.0.kvs_bytes()
    }

    fn next(&mut self, bytes_max: usize) -> impl Answer<Bytes> {
        self.0.next(bytes_max).map_err(Status::from)
    }
}

/// The responses of a `RangeStream` call.
#[derive(Debug)]
pub struct Chunks(tenet_runtime::RangeStream);

impl RangeChunks for Chunks {
    type Range = RemainingRange;

    async fn next(&mut self) -> Option<Result<RemainingRange, Status>> {
        let chunk = self.0.next().await?;
        let range = chunk.map(|range| RemainingRange(Box::new(range)));
        Some(range.map_err(Status::from))
    }
}

/// The watches of one stream.
#[derive(Debug)]
pub struct Watches {
    watches: tenet_runtime::Watches,
    /// Finds the user of the call, anew for each watch.
    member: LocalMember,
    call: Call,
}

impl WatchStream for Watches {
    fn takes_requests(&self) -> bool {
        self.watches.takes_requests()
    }

    fn request(&mut self, request: pb::WatchRequest) {
        let who = self.member.user_of(&self.call);
        self.member.node.note_watch(&request, &who);
        self.watches.request(request, &who);
    }

    fn pull(
        &mut self,
        waker: &Waker,
        budget_bytes: usize,
        out: &mut Vec<Bytes>,
    ) -> Result<Pulled, ApiError> {
        pulled(self.watches.pull(waker, budget_bytes, out))
    }

    fn pull_parted(
        &mut self,
        waker: &Waker,
        budget_bytes: usize,
        out: &mut Vec<Parted>,
    ) -> Result<Pulled, ApiError> {
        pulled(self.watches.pull_parted(waker, budget_bytes, out))
    }

    async fn pull_waiting(self, budget_bytes: usize) -> Result<(Self, Vec<Bytes>), ApiError> {
        let (watches, out, rest) = self.watches.pull_waiting(budget_bytes).await?;
        pulled(rest)?;
        Ok((Watches { watches, ..self }, out))
    }
}

fn pulled(rest: tenet_runtime::Pulled) -> Result<Pulled, ApiError> {
    match rest {
        tenet_runtime::Pulled::All => Ok(Pulled::All),
        tenet_runtime::Pulled::Part => Ok(Pulled::Part),
        tenet_runtime::Pulled::Cold => Ok(Pulled::Cold),
        tenet_runtime::Pulled::Anonymous => Err(ApiError::AuthEnabled),
        tenet_runtime::Pulled::Unreadable(error) => {
            tracing::error!(%error, "failed to read the history for a watch");
            Err(ApiError::Corrupt)
        }
    }
}
