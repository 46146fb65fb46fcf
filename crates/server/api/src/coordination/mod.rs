//! The lock and election services (etcd's v3lock and v3election), for any backend.
//!
//! They use the keys of etcd's client libraries, so clients of the services and of the libraries
//! can share locks and elections. A client that wants the name `N` with the lease `L` writes the
//! key `N/<L in hex>`, attached to the lease. The key under `N/` with the lowest create revision
//! owns the name. Each of the others waits until the key before its own is deleted.
//!
//! **Fencing.** A lease can expire while its owner still assumes that it holds the name, for
//! example because the owner was paused. If an action must not run twice, the response of `Lock` or
//! `Campaign` is not enough. Either write to this store in a transaction that compares the create
//! revision of the ownership key, or pass that revision to the other system, which must reject
//! lower ones: the revision grows from one owner to the next.
//!
//! Invariants: no state is kept between calls; a call that is canceled while it waits deletes its
//! key.

mod election;
mod lock;
mod watching;

use crate::method::{KvDeleteRange, KvRange, KvTxn, LeaseGrant};
use crate::{Backend, Call, Front, Origin, Status};
use bytes::Bytes;
use tenet_proto::Code;
use tenet_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use tenet_proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::response_op::Response;
use tenet_proto::etcdserverpb::{
    Compare, DeleteRangeRequest, DeleteRangeResponse, LeaseGrantRequest, PutRequest, RangeRequest,
    RangeResponse, RequestOp, ResponseHeader, ResponseOp, TxnRequest, TxnResponse,
};
use tenet_proto::mvccpb::KeyValue;
use watching::Watching;

/// The TTL of the lease that is granted to a call without one.
const LEASE_TTL_SECONDS: i64 = 60;

/// Why a call failed. The code is always Unknown, as in etcd, whose services run their calls
/// through a client.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Failure {
    /// An error of the backend.
    #[error("{0}")]
    Status(#[from] Status),
    /// The request has no leader.
    #[error("\"leader\" field must be provided")]
    NoLeaderField,
    /// The caller does not own the name.
    #[error("election: not leader")]
    NotLeader,
    /// The name has no owner.
    #[error("election: no leader")]
    NoLeader,
    /// The key was deleted during the wait, because its lease has expired or was revoked.
    #[error("mutex: session is expired")]
    SessionExpired,
    /// A watch has ended before the expected event.
    #[error("lost watcher waiting for delete")]
    LostWatcher,
}

impl From<Failure> for Status {
    fn from(failure: Failure) -> Status {
        Status::new(Code::Unknown, failure.to_string())
    }
}

/// Accesses the key space for the client of a call.
#[derive(Clone)]
struct Keys<B> {
    front: Front<B>,
    call: Call,
    origin: Origin,
}

impl<B: Backend> Keys<B> {
    fn new(front: &Front<B>, call: &Call, origin: Origin) -> Self {
        Keys {
            front: front.clone(),
            call: call.clone(),
            origin,
        }
    }

    async fn range(&self, request: RangeRequest) -> Result<RangeResponse, Status> {
        let front = &self.front;
        front
            .run_for::<KvRange>(&self.call, self.origin, request)
            .await
    }

    async fn txn(&self, request: TxnRequest) -> Result<TxnResponse, Status> {
        let front = &self.front;
        front
            .run_for::<KvTxn>(&self.call, self.origin, request)
            .await
    }

    async fn delete(&self, key: Bytes) -> Result<DeleteRangeResponse, Status> {
        let request = DeleteRangeRequest {
            key,
            ..DeleteRangeRequest::default()
        };
        let front = &self.front;
        front
            .run_for::<KvDeleteRange>(&self.call, self.origin, request)
            .await
    }

    /// Returns the lease of the request, or grants one, which is never renewed.
    async fn lease(&self, given: i64) -> Result<i64, Status> {
        if given != 0 {
            return Ok(given);
        }
        let request = LeaseGrantRequest {
            ttl: LEASE_TTL_SECONDS,
            id: 0,
        };
        let front = &self.front;
        let granted = front.run_for::<LeaseGrant>(&self.call, self.origin, request);
        Ok(granted.await?.id)
    }
}

/// The prefix of all keys of a name.
fn prefix_of(name: &Bytes) -> Vec<u8> {
    let mut prefix = name.to_vec();
    prefix.push(b'/');
    prefix
}

fn key_of(prefix: &[u8], lease: i64) -> Bytes {
    let sign = if lease < 0 { "-" } else { "" };
    let mut key = prefix.to_vec();
    key.extend_from_slice(format!("{sign}{:x}", lease.unsigned_abs()).as_bytes());
    key.into()
}

/// The end of the range of all keys that begin with `prefix`, which ends with a slash.
fn end_of(prefix: &[u8]) -> Bytes {
    let mut end = prefix.to_vec();
    *end.last_mut().expect("a slash at least") += 1;
    end.into()
}

/// A request for the first or the last created key under `prefix`.
fn one_by_creation(prefix: &[u8], order: SortOrder) -> RangeRequest {
    RangeRequest {
        key: prefix.to_vec().into(),
        range_end: end_of(prefix),
        limit: 1,
        sort_order: order.into(),
        sort_target: SortTarget::Create.into(),
        ..RangeRequest::default()
    }
}

fn op(request: Request) -> RequestOp {
    RequestOp {
        request: Some(request),
    }
}

fn get(key: &Bytes) -> RequestOp {
    op(Request::RequestRange(RangeRequest {
        key: key.clone(),
        ..RangeRequest::default()
    }))
}

fn put(key: &Bytes, value: Bytes, lease: i64) -> RequestOp {
    op(Request::RequestPut(PutRequest {
        key: key.clone(),
        value,
        lease,
        ..PutRequest::default()
    }))
}

fn delete(key: &Bytes) -> RequestOp {
    op(Request::RequestDeleteRange(DeleteRangeRequest {
        key: key.clone(),
        ..DeleteRangeRequest::default()
    }))
}

/// A transaction that runs `then` if `key` was created at `revision` (zero: if it does not exist),
/// or else `otherwise`.
fn if_created_at(
    key: &Bytes,
    revision: i64,
    then: Vec<RequestOp>,
    otherwise: Vec<RequestOp>,
) -> TxnRequest {
    TxnRequest {
        compare: vec![Compare {
            result: CompareResult::Equal.into(),
            target: CompareTarget::Create.into(),
            key: key.clone(),
            target_union: Some(TargetUnion::CreateRevision(revision)),
            ..Compare::default()
        }],
        success: then,
        failure: otherwise,
    }
}

/// The key-values that a range in a transaction has returned.
fn found(response: &ResponseOp) -> &[KeyValue] {
    match &response.response {
        Some(Response::ResponseRange(RangeResponse { kvs, .. })) => kvs,
        _ => &[],
    }
}

fn revision_of(header: Option<&ResponseHeader>) -> i64 {
    header.map_or(0, |header| header.revision)
}

/// Waits until all keys under `prefix` that were created before `revision` are deleted. It watches
/// only the youngest of them, so that a deletion wakes only one waiting call.
async fn wait_for_turn<B: Backend>(
    keys: &Keys<B>,
    prefix: &[u8],
    revision: i64,
) -> Result<(), Failure> {
    loop {
        let mut youngest = one_by_creation(prefix, SortOrder::Descend);
        youngest.max_create_revision = revision - 1;
        youngest.keys_only = true;
        let found = keys.range(youngest).await?;
        let Some(before) = found.kvs.into_iter().next() else {
            return Ok(());
        };
        let from = revision_of(found.header.as_ref());
        let mut watching = Watching::key(keys, &before.key, from);
        while !watching.next_events().await?.iter().any(is_delete) {}
    }
}

fn is_delete(event: &tenet_proto::mvccpb::Event) -> bool {
    event.r#type() == tenet_proto::mvccpb::event::EventType::Delete
}

/// Deletes a key when it is dropped, which happens if the call is canceled.
struct DeleteOnCancel<B: Backend> {
    keys: Keys<B>,
    key: Option<Bytes>,
}

impl<B: Backend> DeleteOnCancel<B> {
    fn new(keys: &Keys<B>, key: &Bytes) -> Self {
        DeleteOnCancel {
            keys: keys.clone(),
            key: Some(key.clone()),
        }
    }

    /// Keeps the key.
    fn cancel(mut self) {
        self.key = None;
    }

    /// Deletes the key now. As in etcd, it is gone before the caller gets an error.
    async fn delete(mut self) {
        if let Some(key) = self.key.clone() {
            // If this fails, the key is deleted when its lease expires.
            let _ = self.keys.delete(key).await;
            self.key = None;
        }
    }
}

impl<B: Backend> Drop for DeleteOnCancel<B> {
    fn drop(&mut self) {
        let Some(key) = self.key.take() else { return };
        let keys = self.keys.clone();
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move {
                // If this fails, the key is deleted when its lease expires.
                let _ = keys.delete(key).await;
            });
        }
    }
}
