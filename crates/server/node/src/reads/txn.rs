//! Transactions, and the long responses of transactions and deletes, whose key-values are measured, and
//! read while they are sent.

use super::message::{LongMessage, Part};
use crate::node::Node;
use crate::task::own_task;
use crate::write::Unread;
use std::sync::Arc;
use std::time::Instant;
use tenet_api::{Answer, Call, LongResponse, Status};
use tenet_base::Revision;
use tenet_base::sizes::RANGE_STEP_ENTRIES;
use tenet_member::{AuthInfo, Write};
use tenet_mvcc::{View, deferred};
use tenet_proto::etcdserverpb::{RangeResponse, TxnRequest, TxnResponse};
use tenet_proto::nested::first_key;
use tenet_proto::{ApiError, Code};
use tenet_state::{
    GIVEN_UP, List, Outlined, ReadFailure, Response, check_txn, is_read_only, is_serializable,
    outline,
};
use tenet_store::ReadMode;

/// The error of a write that has taken effect, but whose response was given up.
const RESPONSE_LOST: &str = "the transaction was applied, but its response is lost: it reads too many keys \
    between two writes to their range; read them before the first write or after the last";

impl Node {
    /// Runs a transaction; one that only reads is not proposed.
    #[expect(clippy::manual_async_fn, reason = "it would store the request twice")]
    pub(crate) fn run_txn(
        &self,
        request: TxnRequest,
        who: &AuthInfo,
        call: Option<&Call>,
    ) -> impl Future<Output = Result<(Response, Unread), ApiError>> {
        async move {
            if !is_read_only(&request) {
                return self.write(Write::Txn(request), who, call).await;
            }
            check_txn(&request, self.frontend.limits().txn_ops_max)?;
            if !is_serializable(&request) {
                self.read_barrier().await?;
            }
            let begin = Instant::now();
            let result = self.read_txn(request, who).await;
            self.threads
                .metrics
                .read_txn(result.as_ref().ok().map(|(txn, _)| txn), begin);
            let (txn, view) = result?;
            let mut response = Response::Txn(txn);
            let unread = response.has_placeholders().then_some(view);
            Ok((response, unread))
        }
    }

    /// Runs a read-only transaction: on this task if it reads little, and from memory, else on a
    /// thread that may block.
    async fn read_txn(
        &self,
        request: TxnRequest,
        who: &AuthInfo,
    ) -> Result<(TxnResponse, Arc<View>), ApiError> {
        match self.frontend.txn(&request, who, ReadMode::Cached) {
            Ok(Some(opened)) => return Ok(opened),
            Ok(None) => {}
            Err(error) => {
                if error == ReadFailure::Refused(ApiError::PermissionDenied) {
                    let (key, range_end) = first_key(&request);
                    self.denied(who, "txn", key, range_end);
                }
                return Err(self.failed_read(error));
            }
        }
        let (node, who) = (self.clone(), who.clone());
        let read = move || node.frontend.txn(&request, &who, ReadMode::Blocking);
        let opened = Box::pin(self.cold_reads.run(read)).await?;
        Ok(opened
            .map_err(|error| self.failed_read(error))?
            .expect("it may wait"))
    }

    /// Measures a long response in a separate task, since that visits all its keys.
    pub(crate) fn open_long(
        &self,
        response: Response,
        view: Arc<View>,
    ) -> impl Answer<Box<LongResponse>> + use<> {
        let node = self.clone();
        own_task(async move { node.measure_all(response, view).await.map(Box::new) })
    }

    async fn measure_all(
        &self,
        mut response: Response,
        view: Arc<View>,
    ) -> Result<LongResponse, Status> {
        let frame = RangeResponse {
            header: response.header_mut().and_then(Option::take),
            ..RangeResponse::default()
        };
        let mut lists = response.unread_lists();
        // A record is kept while no compaction has passed its revision.
        let revisions = lists.iter_mut().flat_map(|list| list.kvs().iter());
        let oldest = revisions
            .map(|kv| kv.mod_revision)
            .min()
            .unwrap_or_default();
        let view = view.reaching_back_to(oldest);
        let (mut lens, mut unread) = (Vec::new(), Vec::new());
        for list in &mut lists {
            let (part, len) = self.measure(list, &view, unread.is_empty()).await?;
            lens.push(len);
            unread.push(part);
        }
        let (outlined, mut unread) = (outline(response, lens), unread.into_iter());
        let len = outlined.iter().map(Outlined::len_bytes).sum();
        let parts = outlined.into_iter().filter_map(|part| match part {
            Outlined::Bytes(bytes) => Some(Part::Bytes(bytes.into(), 0)),
            Outlined::List(_) => unread.next(),
        });
        let view = self.kept_views.keep(view, Revision(oldest));
        let pieces = Box::new(LongMessage::new(self, view, parts.collect(), len));
        Ok(LongResponse { frame, pieces })
    }

    /// Returns the part for the placeholders of a list, and its length.
    async fn measure(
        &self,
        list: &mut List<'_>,
        view: &Arc<View>,
        is_first: bool,
    ) -> Result<(Part, u64), Status> {
        let (request, mut unsorted) = (deferred(list.kvs()), None);
        let mut range = match &request {
            None => view.long_list(list.kvs()),
            Some(request) if request.revision == GIVEN_UP => {
                return Err(Status::new(Code::ResourceExhausted, RESPONSE_LOST));
            }
            Some(request) => match view
                .long_range(request)
                .map_err(|error| self.failed_read(error))?
            {
                Some(range) => range,
                None => {
                    unsorted = (!is_first).then(|| Box::new(request.clone()));
                    self.sorted(view, request).await?.whole()
                }
            },
        };
        let measured = loop {
            match range.measure(view, RANGE_STEP_ENTRIES) {
                Some(measured) => break measured.clone(),
                None => tokio::task::yield_now().await,
            }
        };
        if request.is_some() {
            list.set_count(measured.more, measured.count);
        }
        range.set_field(list.field());
        let part = match unsorted {
            Some(request) => Part::Unsorted(request, list.field()),
            None => Part::Range(Box::new(range)),
        };
        Ok((part, measured.bytes))
    }
}
