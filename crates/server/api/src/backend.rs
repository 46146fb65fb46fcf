//! The interface to the backend, which runs calls on this member or another cluster.
//!
//! Methods with a single request are in the generated service traits ([`KvService`] and others).
//! This module adds streams, and the state that transports need. Callers are generic over the
//! backend, so calls are neither boxed nor dispatched at run time. Dropping the future of a call
//! loses only its response; a write may still be applied.

use crate::metrics::Page;
use crate::policy::Rights;
use crate::{
    AuthService, BrowseService, Call, ClusterService, KvService, LeaseService, MaintenanceService,
    OverviewService, Status,
};
use bytes::Bytes;
use futures_util::TryFutureExt as _;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Waker;
use tenet_base::ids::MemberId;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::tenetpb::Directory;
use tenet_proto::{ApiError, Parted, Versions};

/// A backend. A clone is another handle to the same backend.
pub trait Backend:
    KvService
    + LeaseService
    + ClusterService
    + MaintenanceService
    + AuthService
    + BrowseService
    + OverviewService
    + Clone
    + Send
    + Sync
    + 'static
{
    /// The rest of a Range response that is too long to be held in memory.
    type LongRange: LongRange;
    /// The responses of a `RangeStream` call.
    type Chunks: RangeChunks<Range = Self::LongRange>;
    /// The watches of one stream.
    type Watches: WatchStream;

    /// Runs Range, for a transport that can send a long response while it is read.
    fn open_range(
        &self,
        call: &Call,
        request: pb::RangeRequest,
    ) -> impl Answer<RangeAnswer<Self::LongRange>>;
    /// The same for Txn.
    fn open_txn(
        &self,
        call: &Call,
        request: pb::TxnRequest,
    ) -> impl Answer<Opened<pb::TxnResponse>> {
        self.txn(call, request).map_ok(Opened::Whole)
    }
    /// The same for DeleteRange.
    fn open_delete_range(
        &self,
        call: &Call,
        request: pb::DeleteRangeRequest,
    ) -> impl Answer<Opened<pb::DeleteRangeResponse>> {
        self.delete_range(call, request).map_ok(Opened::Whole)
    }
    /// Announces the first keys of ranges that are about to run, so that their cache misses can overlap.
    /// The calls are not admitted yet. It must not wait, and changes no result.
    fn prefetch<'a>(&self, keys: impl Iterator<Item = &'a [u8]>) {
        let _ = keys;
    }
    /// Runs RangeStream.
    fn range_stream(&self, call: &Call, request: pb::RangeRequest) -> impl Answer<Self::Chunks>;
    /// Opens a watch stream.
    fn watch(&self, call: &Call) -> Self::Watches;
    /// Renews several leases. Returns one response for each request. After an error, any of the
    /// leases may have been renewed.
    fn keep_alive(
        &self,
        call: &Call,
        requests: Vec<pb::LeaseKeepAliveRequest>,
    ) -> impl Answer<Vec<pb::LeaseKeepAliveResponse>>;

    /// Waits until the credentials of a call can be judged: a member that is behind may not know
    /// a new token yet.
    fn await_credentials(&self, call: &Call) -> impl Future<Output = ()> + Send;
    /// Checks whether the caller may make a call with these requirements. Those for keys are
    /// checked by the method itself, with the keys.
    fn authorize(&self, call: &Call, rights: Rights) -> impl Answer<()>;

    /// The user that makes a call, for the audit log.
    fn user_name(&self, call: &Call) -> Option<Arc<str>> {
        let _ = call;
        None
    }

    /// Measures the largest directories of keys, the largest first.
    fn directory_sizes(&self, depth: usize, max: usize) -> impl Answer<Vec<Directory>> {
        let _ = (depth, max);
        std::future::ready(Ok(Vec::new()))
    }

    /// The first key of each open watch.
    fn watched_keys(&self) -> Vec<Bytes> {
        Vec::new()
    }

    /// The header of a response that no method of the backend has made.
    fn header(&self) -> pb::ResponseHeader {
        pb::ResponseHeader::default()
    }

    /// Whether a caller without a token is the user that its certificate names.
    fn trusts_certificates(&self) -> bool {
        false
    }

    /// The leader, if one is known.
    fn leader(&self) -> Option<MemberId>;
    /// Whether this member is a learner.
    fn is_learner(&self) -> bool;
    /// Why this member has not joined its cluster yet, and what to do; `None` if it has.
    fn held_back(&self) -> Option<String> {
        None
    }
    /// The active alarms.
    fn alarms(&self) -> Vec<pb::AlarmMember>;
    /// The reported versions.
    fn versions(&self) -> Versions;
    /// Writes the metrics of the backend.
    fn collect(&self, page: &mut Page);
}

/// The response to a Range.
#[derive(Debug)]
pub enum RangeAnswer<L> {
    /// A complete response.
    Whole(pb::RangeResponse),
    /// A long response, whose key-values are read while it is sent.
    Long(L),
}

/// The response to another call that can have many key-values.
pub enum Opened<T> {
    /// A complete response.
    Whole(T),
    /// The header of a long one, and all of its bytes.
    Long(Option<pb::ResponseHeader>, Box<dyn Pieces>),
}

/// Encoded fields of a response, which are read while they are sent.
pub trait Pieces: Send {
    /// The length of all pieces.
    fn len_bytes(&self) -> u64;
    /// Reads the next piece: at most about `bytes_max`, or a single larger key-value. Empty after the last.
    /// Must not be called again after an error.
    fn next(&mut self, bytes_max: usize) -> NextPiece<'_>;
    /// The memory that it holds, without the pieces that it has returned.
    fn held_bytes(&self) -> usize;
    /// Takes back so many bytes at the end of the last piece, to begin the next one with them, and frees what
    /// was read ahead. Returns false if it cannot read them again.
    fn take_back(&mut self, unsent_bytes: usize) -> bool {
        let _ = unsent_bytes;
        false
    }
}

/// The future of [`Pieces::next`].
pub type NextPiece<'a> = Pin<Box<dyn Future<Output = Result<Bytes, Status>> + Send + 'a>>;

/// A Range response whose pieces are its key-values.
pub trait LongRange: Pieces {
    /// The response without its key-values.
    fn without_kvs(&self) -> &pb::RangeResponse;
}

/// The responses of a `RangeStream` call, which are created one by one.
pub trait RangeChunks: Send {
    /// A response.
    type Range: LongRange;
    /// The next response. It must be read to its end before the next call. `None` after the last
    /// and after an error.
    fn next(&mut self) -> impl Future<Output = Option<Result<Self::Range, Status>>> + Send;
}

/// The responses of a call that streams them, which are created one by one.
pub trait Messages<T>: Send {
    /// Bytes that are sent before other calls of the connection get a turn. Messages that cost little
    /// for their size can share a turn, and so a write; by default each has its own.
    const TURN_BYTES: usize = 0;

    /// The next response; `None` after the last and after an error.
    fn next(&mut self) -> impl Future<Output = Option<Result<T, Status>>> + Send;
}

/// The watches of one stream.
pub trait WatchStream: Send + 'static {
    /// Whether [`WatchStream::request`] may be called. If not, pull first.
    fn takes_requests(&self) -> bool;
    /// Handles a request of the client.
    fn request(&mut self, request: pb::WatchRequest);
    /// Appends encoded `WatchResponse`s, up to about `budget_bytes`, without blocking. An error
    /// ends the stream.
    ///
    /// # Errors
    /// If the history cannot be read, or the member is stopping.
    fn pull(
        &mut self,
        waker: &Waker,
        budget_bytes: usize,
        out: &mut Vec<Bytes>,
    ) -> Result<Pulled, ApiError>;
    /// Does the same, but may leave events apart that several responses share, and long responses unread.
    ///
    /// # Errors
    /// As [`WatchStream::pull`].
    fn pull_parted(
        &mut self,
        waker: &Waker,
        budget_bytes: usize,
        out: &mut Vec<Parted>,
    ) -> Result<Pulled, ApiError> {
        let mut whole = Vec::new();
        let pulled = self.pull(waker, budget_bytes, &mut whole);
        out.extend(whole.into_iter().map(Parted::from));
        pulled
    }
    /// The responses that follow those of a pull which has returned [`Pulled::Long`].
    fn take_long(&mut self) -> Vec<Box<dyn Pieces>> {
        Vec::new()
    }
    /// Sets whether memory is short, so that responses should be small or long.
    fn set_frugal(&mut self, is_frugal: bool) {
        let _ = is_frugal;
    }
    /// Pulls after [`Pulled::Cold`], waiting for the disk. More responses may follow.
    fn pull_waiting(
        self,
        budget_bytes: usize,
    ) -> impl Future<Output = Result<(Self, Vec<Bytes>), ApiError>> + Send + 'static
    where
        Self: Sized;
}

/// What remains after a pull.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pulled {
    /// Nothing. The waker is woken when there is something.
    All,
    /// Possibly more. Pull again after other calls have run.
    Part,
    /// A response that must be read from disk.
    Cold,
    /// Responses that must be taken with [`WatchStream::take_long`].
    Long,
}

/// The future of a response.
pub trait Answer<T>: Future<Output = Result<T, Status>> + Send {}

impl<T, F: Future<Output = Result<T, Status>> + Send> Answer<T> for F {}
