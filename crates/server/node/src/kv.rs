//! The KV service on this member.
//!
//! A block captures the request of a common call, since an `async fn` may store it twice.

use crate::LocalMember;
use crate::member::is_long;
use futures_util::{FutureExt as _, TryFutureExt as _};
use std::future::Future;
use std::pin::{Pin, pin};
use tenet_api::{Answer, Call, KvService, Status};
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_runtime::with_steps;

impl KvService for LocalMember {
    async fn range(
        &self,
        call: &Call,
        request: pb::RangeRequest,
    ) -> Result<pb::RangeResponse, Status> {
        let who = self.user_of(call);
        Ok(self.node.range(request, &who).await?)
    }

    fn put(&self, call: &Call, request: pb::PutRequest) -> impl Answer<pb::PutResponse> {
        let who = self.user_of(call);
        async move { Ok(timed(call, pin!(self.node.put(request, &who))).await?) }
    }

    fn delete_range(
        &self,
        call: &Call,
        request: pb::DeleteRangeRequest,
    ) -> impl Answer<pb::DeleteRangeResponse> {
        let who = self.user_of(call);
        async move { Ok(timed(call, pin!(self.node.delete_range(request, &who))).await?) }
    }

    fn txn(&self, call: &Call, request: pb::TxnRequest) -> impl Answer<pb::TxnResponse> {
        let who = self.user_of(call);
        async move { Ok(timed(call, pin!(self.node.txn(request, &who))).await?) }
    }

    fn compact(
        &self,
        _: &Call,
        request: pb::CompactionRequest,
    ) -> impl Answer<pb::CompactionResponse> {
        self.node.compact(request).map_err(Status::from)
    }
}

/// Runs a write, and tells the call when it reached its steps.
pub(crate) fn timed<F: Future>(call: &Call, write: Pin<&mut F>) -> impl Future<Output = F::Output> {
    with_steps(write).map(|(result, steps)| {
        if let Some(steps) = steps {
            call.steps.set(steps.proposed, steps.committed);
        }
        result
    })
}

pub(crate) fn has_long_range(request: &pb::TxnRequest) -> bool {
    let mut ops = request.success.iter().chain(&request.failure);
    ops.any(|op| match &op.request {
        Some(Request::RequestRange(range)) => is_long(range),
        Some(Request::RequestTxn(txn)) => has_long_range(txn),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_api::{Backend as _, Front, KvPut};

    fn future_bytes<R, F>(_: fn(&'static Front<LocalMember>, &'static Call, R) -> F) -> usize {
        size_of::<F>()
    }

    #[test]
    fn the_futures_of_common_calls_stay_small() {
        // Every call of a connection takes the memory of the largest.
        let sizes = [
            future_bytes(Front::run::<KvPut>),
            future_bytes(|front, call, request| front.backend().open_delete_range(call, request)),
            future_bytes(|front, call, request| front.backend().open_txn(call, request)),
            future_bytes(Front::open_range),
        ];
        assert!(sizes.iter().all(|bytes| *bytes <= 576), "{sizes:?}");
    }
}
