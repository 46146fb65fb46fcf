//! The KV service: ranges, puts, deletes, transactions and compactions.
//!
//! A block captures the request of a common call, since an `async fn` may store it twice.

use crate::Node;
use crate::task::own_task;
use crate::write::unpack;
use tenet_api::{Answer, Call, KvService, Opened, Status};
use tenet_member::Write;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::etcdserverpb::request_op::Request;

/// Ranges that return at most this many keys run in the task of the caller.
const SHORT_RANGE_KEYS: i64 = 16;

impl KvService for Node {
    fn range(
        &self,
        call: &Call,
        request: pb::RangeRequest,
    ) -> impl Answer<Opened<pb::RangeResponse>> {
        let who = self.user_of(call);
        async move {
            Ok(if is_long(&request) {
                let (node, who) = (self.clone(), who.into_owned());
                own_task(async move { node.read_range(request, &who).await }).await?
            } else {
                self.read_range(request, &who).await?
            })
        }
    }

    fn put(&self, call: &Call, request: pb::PutRequest) -> impl Answer<pb::PutResponse> {
        let who = self.user_of(call);
        async move {
            let (response, _) = self.write(Write::Put(request), &who, Some(call)).await?;
            Ok(unpack!(Put, response))
        }
    }

    fn delete_range(
        &self,
        call: &Call,
        request: pb::DeleteRangeRequest,
    ) -> impl Answer<Opened<pb::DeleteRangeResponse>> {
        let who = self.user_of(call);
        async move {
            let long = match self
                .write(Write::DeleteRange(request), &who, Some(call))
                .await?
            {
                (response, None) => return Ok(Opened::Whole(unpack!(DeleteRange, response))),
                (response, Some(view)) => self.open_long(response, view),
            };
            long.await.map(Opened::Long)
        }
    }

    fn txn(&self, call: &Call, request: pb::TxnRequest) -> impl Answer<Opened<pb::TxnResponse>> {
        let who = self.user_of(call);
        async move {
            let long = {
                let (response, unread) = if has_long_range(&request) {
                    let (node, who) = (self.clone(), who.into_owned());
                    own_task(async move { node.run_txn(request, &who, None).await }).await?
                } else {
                    self.run_txn(request, &who, Some(call)).await?
                };
                match unread {
                    None => return Ok(Opened::Whole(unpack!(Txn, response))),
                    Some(view) => self.open_long(response, view),
                }
            };
            long.await.map(Opened::Long)
        }
    }

    /// A physical compaction returns only once this member has freed the space.
    async fn compact(
        &self,
        _: &Call,
        request: pb::CompactionRequest,
    ) -> Result<pb::CompactionResponse, Status> {
        Ok(unpack!(
            Compaction,
            self.write_as_member(Write::Compact(request)).await?
        ))
    }
}

/// Whether a range may read many keys. Such a range runs in a separate task, so that it does not
/// block other calls of its connection.
fn is_long(request: &pb::RangeRequest) -> bool {
    !request.range_end.is_empty() && !(1..=SHORT_RANGE_KEYS).contains(&request.limit)
}

fn has_long_range(request: &pb::TxnRequest) -> bool {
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
    use tenet_api::{Front, KvPut};

    fn future_bytes<R, F>(_: fn(&'static Front<Node>, &'static Call, R) -> F) -> usize {
        size_of::<F>()
    }

    #[test]
    fn the_futures_of_common_calls_stay_small() {
        // Every call of a connection takes the memory of the largest.
        let sizes = [
            future_bytes(Front::run::<KvPut>),
            future_bytes(|front, call, request| front.backend().delete_range(call, request)),
            future_bytes(|front, call, request| front.backend().txn(call, request)),
            future_bytes(Front::range),
        ];
        assert!(sizes.iter().all(|bytes| *bytes <= 576), "{sizes:?}");
    }
}
