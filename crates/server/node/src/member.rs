//! The backend that runs calls on this member.

use crate::auth::Authenticator;
use crate::kv::{has_long_range, timed};
use crate::task::own_task;
use crate::{LongMessage, LongRangeResponse, Node, OpenError, OpenedResponse, UnreadResponse};
use crate::{Peers, metrics};
use bytes::Bytes;
use futures_util::TryFutureExt as _;
use futures_util::future::Either;
use parking_lot::Mutex;
use std::future::ready;
use std::pin::pin;
use std::sync::Arc;
use std::task::Waker;
use tenet_api::metrics::Page;
use tenet_api::policy::Rights;
use tenet_api::{
    Answer, Backend, Call, Fallback, LeaseService, LongRange, NextPiece, Opened, Pieces, Pulled,
    RangeAnswer, RangeChunks, Status, WatchStream,
};
use tenet_base::ids::MemberId;
use tenet_browse::Timeline;
use tenet_mvcc::DirectorySize;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::tenetpb::Directory;
use tenet_proto::{ApiError, Code, Parted, Versions};
use tokio::sync::Semaphore;

/// Lists of all leases, or of the keys of one, that are made at once. Further ones wait.
const LISTINGS_MAX: usize = 16;

/// The backend. Cheap to clone.
#[derive(Clone, Debug)]
pub struct LocalMember {
    pub(crate) node: Node,
    pub(crate) auth: Arc<Authenticator>,
    pub(crate) peers: Option<Arc<Peers>>,
    pub(crate) timeline: Arc<Mutex<Timeline>>,
    /// Turns for lists of leases and of their keys, which are held until the list has reached its call.
    listings: Arc<Semaphore>,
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
            listings: Arc::new(Semaphore::new(LISTINGS_MAX)),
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
        let _turn = match request.keys {
            true => self.listings.acquire().await.ok(),
            false => None,
        };
        let who = self.user_of(call);
        Ok(self.node.lease_time_to_live(request, &who).await?)
    }

    /// Runs in a separate task, since sorting all leases may take long.
    async fn lease_leases(
        &self,
        call: &Call,
        _: pb::LeaseLeasesRequest,
    ) -> Result<pb::LeaseLeasesResponse, Status> {
        let _turn = self.listings.acquire().await;
        let (node, who) = (self.node.clone(), self.user_of(call).into_owned());
        Ok(own_task(async move { node.lease_leases(&who).await }).await?)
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
    type Watches = StreamWatches;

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
                crate::OpenedRange::Whole(response) => RangeAnswer::Whole(response),
                crate::OpenedRange::Long(range) => RangeAnswer::Long((*range).into()),
            })
        }
    }

    fn open_txn(
        &self,
        call: &Call,
        request: pb::TxnRequest,
    ) -> impl Answer<Opened<pb::TxnResponse>> {
        let who = self.user_of(call);
        async move {
            let opened = if has_long_range(&request) {
                let (node, who) = (self.node.clone(), who.into_owned());
                own_task(async move { node.open_txn(request, &who).await }).await?
            } else {
                timed(call, pin!(self.node.open_txn(request, &who))).await?
            };
            self.open(opened).await
        }
    }

    fn open_delete_range(
        &self,
        call: &Call,
        request: pb::DeleteRangeRequest,
    ) -> impl Answer<Opened<pb::DeleteRangeResponse>> {
        let who = self.user_of(call);
        async move {
            let opened = timed(call, pin!(self.node.open_delete_range(request, &who))).await?;
            self.open(opened).await
        }
    }

    fn prefetch<'a>(&self, keys: impl Iterator<Item = &'a [u8]>) {
        self.node.views().load().prefetch(keys);
    }

    async fn range_stream(&self, call: &Call, request: pb::RangeRequest) -> Result<Chunks, Status> {
        let who = self.reader_of(call);
        Ok(Chunks(self.node.range_stream(request, &who).await?))
    }

    fn watch(&self, call: &Call) -> StreamWatches {
        StreamWatches {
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
        self.check_signed_login(call)?;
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
        self.user_of(call).name().cloned()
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

impl LocalMember {
    #[inline]
    fn open<T: Send + 'static>(&self, opened: OpenedResponse<T>) -> impl Answer<Opened<T>> {
        match opened {
            OpenedResponse::Whole(response) => Either::Left(ready(Ok(Opened::Whole(response)))),
            OpenedResponse::Long(unread) => Either::Right(Box::pin(self.open_long(*unread))),
        }
    }

    /// Measures in a separate task, since that visits all keys.
    async fn open_long<T: Send + 'static>(
        &self,
        unread: UnreadResponse<T>,
    ) -> Result<Opened<T>, Status> {
        let node = self.node.clone();
        match own_task(async move { node.open_long(unread).await }).await {
            Ok((header, message)) => Ok(Opened::Long(header, Remaining::boxed(message))),
            Err(OpenError::Api(error)) => Err(error.into()),
            Err(error @ OpenError::GivenUp) => {
                Err(Status::new(Code::ResourceExhausted, error.to_string()))
            }
        }
    }
}

/// The rest of a long response. `T` is what else is known of it.
#[derive(Debug)]
pub struct Remaining<T>(Box<(LongMessage, T)>);

/// The rest of a long Range response.
pub type RemainingRange = Remaining<pb::RangeResponse>;

impl Remaining<()> {
    fn boxed(message: LongMessage) -> Box<dyn Pieces> {
        Box::new(Remaining(Box::new((message, ()))))
    }
}

impl From<LongRangeResponse> for RemainingRange {
    fn from(range: LongRangeResponse) -> RemainingRange {
        Remaining(Box::new((range.kvs, range.without_kvs)))
    }
}

impl LongRange for RemainingRange {
    fn without_kvs(&self) -> &pb::RangeResponse {
        &self.0.1
    }
}

impl<T: Send> Pieces for Remaining<T> {
    fn len_bytes(&self) -> u64 {
        self.0.0.len_bytes()
    }

    fn next(&mut self, bytes_max: usize) -> NextPiece<'_> {
        Box::pin(self.0.0.next(bytes_max).map_err(Status::from))
    }

    fn held_bytes(&self) -> usize {
        self.0.0.held_bytes()
    }

    fn take_back(&mut self, unsent_bytes: usize) -> bool {
        self.0.0.take_back(unsent_bytes);
        true
    }
}

/// The responses of a `RangeStream` call.
#[derive(Debug)]
pub struct Chunks(crate::RangeStream);

impl RangeChunks for Chunks {
    type Range = RemainingRange;

    async fn next(&mut self) -> Option<Result<RemainingRange, Status>> {
        let chunk = self.0.next().await?;
        Some(chunk.map(RemainingRange::from).map_err(Status::from))
    }
}

/// The watches of one stream.
#[derive(Debug)]
pub struct StreamWatches {
    watches: crate::reads::Watches,
    /// Finds the user of the call, anew for each watch.
    member: LocalMember,
    call: Call,
}

impl WatchStream for StreamWatches {
    fn takes_requests(&self) -> bool {
        self.watches.takes_requests()
    }

    fn request(&mut self, request: pb::WatchRequest) {
        let who = self.member.reader_of(&self.call);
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

    fn take_long(&mut self) -> Vec<Box<dyn Pieces>> {
        let long = self.watches.take_long();
        long.into_iter().map(Remaining::boxed).collect()
    }

    fn set_frugal(&mut self, is_frugal: bool) {
        self.watches.set_frugal(is_frugal);
    }

    async fn pull_waiting(self, budget_bytes: usize) -> Result<(Self, Vec<Bytes>), ApiError> {
        let (watches, out, rest) = self.watches.pull_waiting(budget_bytes).await?;
        pulled(rest)?;
        Ok((StreamWatches { watches, ..self }, out))
    }
}

fn pulled(rest: tenet_member::Pulled) -> Result<Pulled, ApiError> {
    match rest {
        tenet_member::Pulled::All => Ok(Pulled::All),
        tenet_member::Pulled::Part => Ok(Pulled::Part),
        tenet_member::Pulled::Cold => Ok(Pulled::Cold),
        tenet_member::Pulled::Long => Ok(Pulled::Long),
        tenet_member::Pulled::Anonymous => Err(ApiError::AuthEnabled),
        tenet_member::Pulled::Unreadable(error) => {
            tracing::error!(%error, "failed to read the history for a watch");
            Err(ApiError::Corrupt)
        }
    }
}
