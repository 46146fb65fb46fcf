//! The KV service on this member.

use crate::LocalMember;
use crate::member::is_long;
use crate::task::own_task;
use futures_util::TryFutureExt as _;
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

    async fn put(&self, call: &Call, request: pb::PutRequest) -> Result<pb::PutResponse, Status> {
        let who = self.user_of(call);
        Ok(timed(call, pin!(self.node.put(request, &who))).await?)
    }

    async fn delete_range(
        &self,
        call: &Call,
        request: pb::DeleteRangeRequest,
    ) -> Result<pb::DeleteRangeResponse, Status> {
        let who = self.user_of(call);
        Ok(timed(call, pin!(self.node.delete_range(request, &who))).await?)
    }

    async fn txn(&self, call: &Call, request: pb::TxnRequest) -> Result<pb::TxnResponse, Status> {
        let who = self.user_of(call);
        if has_long_range(&request) {
            let (node, who) = (self.node.clone(), who.into_owned());
            return Ok(own_task(async move { node.txn(request, &who).await }).await?);
        }
        Ok(timed(call, pin!(self.node.txn(request, &who))).await?)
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
pub(crate) async fn timed<F: Future>(call: &Call, write: Pin<&mut F>) -> F::Output {
    let (result, steps) = with_steps(write).await;
    if let Some(steps) = steps {
        call.steps.set(steps.proposed, steps.committed);
    }
    result
}

fn has_long_range(request: &pb::TxnRequest) -> bool {
    let mut ops = request.success.iter().chain(&request.failure);
    ops.any(|op| match &op.request {
        Some(Request::RequestRange(range)) => is_long(range),
        Some(Request::RequestTxn(txn)) => has_long_range(txn),
        _ => false,
    })
}
