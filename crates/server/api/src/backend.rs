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
use prost::Message;
use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Waker;
use tenet_base::ids::MemberId;
use tenet_base::sizes::RANGE_PIECE_BYTES;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::tenetpb::Directory;
use tenet_proto::{ApiError, Code, Parted, Versions};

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
    /// The responses of a `RangeStream` call. Each must be read to its end before the next is taken.
    type Chunks: Messages<LongResponse>;
    /// The watches of one stream.
    type Watches: WatchStream;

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
    /// Whether it serves linearizable reads and watches.
    fn serves_reads(&self) -> bool {
        !self.is_learner()
    }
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

/// The response to a Range, a Txn or a DeleteRange, which can have many key-values.
#[derive(Debug)]
pub enum Opened<T> {
    /// A complete response.
    Whole(T),
    /// A response that is too long to be held in memory.
    Long(Box<LongResponse>),
}

impl<T: Message + Default> Opened<T> {
    /// Reads all of the response, for a caller inside the server that expects few key-values.
    ///
    /// # Errors
    /// If a piece cannot be read.
    pub async fn whole(self) -> Result<T, Status> {
        let mut long = match self {
            Opened::Whole(response) => return Ok(response),
            Opened::Long(long) => long,
        };
        // The order of fields does not matter to a decoder.
        let mut encoded = long.frame.encode_to_vec();
        read_all(&mut *long.pieces, &mut encoded).await?;
        T::decode(Bytes::from(encoded))
            .map_err(|error| Status::new(Code::Internal, error.to_string()))
    }
}

/// Appends all pieces to `out`.
pub(crate) async fn read_all(pieces: &mut dyn Pieces, out: &mut Vec<u8>) -> Result<(), Status> {
    loop {
        match pieces.next(RANGE_PIECE_BYTES).await? {
            piece if piece.is_empty() => return Ok(()),
            piece => out.extend_from_slice(&piece),
        }
    }
}

/// A response whose key-values are read while they are sent.
pub struct LongResponse {
    /// The fields around the pieces: the header, which is the first field of every response, and for
    /// a range also `more` and `count`.
    pub frame: pb::RangeResponse,
    /// All other fields.
    pub pieces: Box<dyn Pieces>,
}

impl std::fmt::Debug for LongResponse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?} and {} bytes", self.frame, self.pieces.len_bytes())
    }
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
    /// Appends encoded `WatchResponse`s, up to about `budget_bytes`, without blocking. Returns whether
    /// there may be more. If not, the waker is woken once there are.
    ///
    /// # Errors
    /// If the history cannot be read, or the member is stopping. The stream has ended then.
    fn pull(
        &mut self,
        waker: &Waker,
        budget_bytes: usize,
        out: &mut VecDeque<Parted>,
    ) -> Result<bool, ApiError>;
    /// The long responses that follow those of the last pull. They must be taken before the next.
    fn take_long(&mut self) -> Vec<Box<dyn Pieces>> {
        Vec::new()
    }
    /// Sets whether memory is short, so that responses should be small or long.
    fn set_frugal(&mut self, is_frugal: bool) {
        let _ = is_frugal;
    }
}

/// The future of a response.
pub trait Answer<T>: Future<Output = Result<T, Status>> + Send {}

impl<T, F: Future<Output = Result<T, Status>> + Send> Answer<T> for F {}
