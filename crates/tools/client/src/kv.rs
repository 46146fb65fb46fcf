//! Calls of the KV service: keys, transactions and compaction.

use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest,
    PutResponse, RangeRequest, RangeResponse, RangeStreamResponse, TxnRequest, TxnResponse,
};

use crate::call::call;
use crate::responses::Responses;
use crate::services::kv_client::KvClient;
use crate::transport::Channel;
use crate::{Client, Error};

#[allow(clippy::missing_errors_doc)]
impl Client {
    /// Reads a range of keys.
    pub async fn range(&self, request: RangeRequest) -> Result<RangeResponse, Error> {
        let request = self.range_request_inward(request)?;
        let name = "/etcdserverpb.KV/Range";
        let answer = call!(self, name, Read, KvClient::range, request)?;
        Ok(self.range_outward(answer))
    }

    /// Puts one key.
    pub async fn put(&self, request: PutRequest) -> Result<PutResponse, Error> {
        let request = self.put_inward(request)?;
        let name = "/etcdserverpb.KV/Put";
        let answer = call!(self, name, Write, KvClient::put, request)?;
        Ok(self.put_outward(answer))
    }

    /// Deletes a range of keys.
    pub async fn delete_range(
        &self,
        request: DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Error> {
        let request = self.delete_inward(request)?;
        let name = "/etcdserverpb.KV/DeleteRange";
        let answer = call!(self, name, Write, KvClient::delete_range, request)?;
        Ok(self.delete_outward(answer))
    }

    /// Runs a transaction.
    pub async fn txn(&self, request: TxnRequest) -> Result<TxnResponse, Error> {
        let request = self.txn_inward(request)?;
        let name = "/etcdserverpb.KV/Txn";
        let answer = if only_reads(&request) {
            call!(self, name, Read, KvClient::txn, request)?
        } else {
            call!(self, name, Write, KvClient::txn, request)?
        };
        Ok(self.txn_outward(answer))
    }

    /// Compacts the history below a revision.
    pub async fn compact(&self, request: CompactionRequest) -> Result<CompactionResponse, Error> {
        call!(
            self,
            "/etcdserverpb.KV/Compact",
            Write,
            KvClient::compact,
            request
        )
    }

    /// Reads a large range in parts, all from one revision. A failure is not repeated.
    pub async fn range_stream(&self, request: RangeRequest) -> Result<RangeStream, Error> {
        let request = self.range_request_inward(request)?;
        let name = "/etcdserverpb.KV/RangeStream";
        let send = |channel: Channel, request| async move {
            let limit = channel.receive_bytes_max;
            let mut service = KvClient::new(channel).max_decoding_message_size(limit);
            service.range_stream(request).await
        };
        Ok(RangeStream {
            parts: Responses::open(self, name, request, send).await?,
            client: self.clone(),
        })
    }
}

/// Whether a transaction changes nothing, so that it can be repeated like any other read.
fn only_reads(request: &TxnRequest) -> bool {
    let mut operations = request.success.iter().chain(&request.failure);
    operations.all(|operation| match &operation.request {
        Some(Request::RequestRange(_)) | None => true,
        Some(Request::RequestTxn(inner)) => only_reads(inner),
        Some(Request::RequestPut(_) | Request::RequestDeleteRange(_)) => false,
    })
}

/// The parts of a range that [`Client::range_stream`] reads.
pub struct RangeStream {
    parts: Responses<RangeStreamResponse>,
    client: Client,
}

impl RangeStream {
    /// The next part; `None` after the last. Keys come in order; the header, the count and `more`
    /// come with the last part.
    #[allow(clippy::missing_errors_doc)]
    pub async fn next(&mut self) -> Result<Option<RangeResponse>, Error> {
        let part = self.parts.next().await?;
        Ok(part.map(|part| {
            let part = part.range_response.unwrap_or_default();
            self.client.range_outward(part)
        }))
    }

    /// Collects the remaining parts into one response.
    #[allow(clippy::missing_errors_doc)]
    pub async fn collect(mut self) -> Result<RangeResponse, Error> {
        let mut whole = RangeResponse::default();
        while let Some(mut part) = self.next().await? {
            whole.kvs.append(&mut part.kvs);
            whole.header = part.header.or(whole.header);
            whole.more |= part.more;
            whole.count = if part.count == 0 {
                whole.count
            } else {
                part.count
            };
        }
        Ok(whole)
    }
}

impl std::fmt::Debug for RangeStream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RangeStream").finish_non_exhaustive()
    }
}
