//! The lock service.

use super::{
    DeleteOnCancel, Failure, Keys, found, get, if_created_at, key_of, one_by_creation, op,
    prefix_of, put, revision_of, wait_for_turn,
};
use crate::{Backend, Call, Front, LockService, Origin, Status};
use bytes::Bytes;
use tenet_proto::etcdserverpb::range_request::SortOrder;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::{RangeRequest, RangeResponse};
use tenet_proto::v3lockpb::{LockRequest, LockResponse, UnlockRequest, UnlockResponse};

impl<B: Backend> LockService for Front<B> {
    /// Waits for the lock. The response has the ownership key: the caller owns the lock while that
    /// key exists.
    async fn lock(&self, call: &Call, request: LockRequest) -> Result<LockResponse, Status> {
        let keys = Keys::new(self, call, Origin::Lock);
        Ok(lock(&keys, request).await?)
    }

    /// Releases the lock by deleting its ownership key.
    async fn unlock(&self, call: &Call, request: UnlockRequest) -> Result<UnlockResponse, Status> {
        let keys = Keys::new(self, call, Origin::Lock);
        let deleted = keys.delete(request.key).await.map_err(Failure::from)?;
        Ok(UnlockResponse {
            header: deleted.header,
        })
    }
}

async fn lock<B: Backend>(keys: &Keys<B>, request: LockRequest) -> Result<LockResponse, Failure> {
    let lease = keys.lease(request.lease).await?;
    let prefix = prefix_of(&request.name);
    let key = key_of(&prefix, lease);
    let owner = || {
        let first = one_by_creation(&prefix, SortOrder::Ascend);
        op(Request::RequestRange(first))
    };
    let enter = if_created_at(
        &key,
        0,
        vec![put(&key, Bytes::new(), lease), owner()],
        vec![get(&key), owner()],
    );
    let retreat = DeleteOnCancel::new(keys, &key);
    let entered = match keys.txn(enter).await {
        Ok(entered) => entered,
        Err(error) => {
            retreat.cancel();
            return Err(error.into());
        }
    };
    let mine = match found(&entered.responses[0]) {
        [own, ..] => own.create_revision,
        [] => revision_of(entered.header.as_ref()),
    };
    let first = found(&entered.responses[1]).first();
    let header = if first.is_none_or(|first| first.create_revision == mine) {
        entered.header
    } else {
        let still = match wait_for_lock(keys, &prefix, &key, mine).await {
            Ok(still) => still,
            Err(failure) => {
                retreat.delete().await;
                return Err(failure);
            }
        };
        if still.kvs.is_empty() {
            retreat.cancel();
            return Err(Failure::SessionExpired);
        }
        still.header
    };
    retreat.cancel();
    Ok(LockResponse { header, key })
}

/// Waits for all earlier holders. Returns the ownership key, if it still exists.
async fn wait_for_lock<B: Backend>(
    keys: &Keys<B>,
    prefix: &[u8],
    key: &Bytes,
    created: i64,
) -> Result<RangeResponse, Failure> {
    wait_for_turn(keys, prefix, created).await?;
    let still = keys.range(RangeRequest {
        key: key.clone(),
        ..RangeRequest::default()
    });
    Ok(still.await?)
}
