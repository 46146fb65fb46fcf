//! The responses of transactions and deletes. A short one is returned whole; the key-values of a long one are
//! measured, and read while they are sent.

use super::message::{LongMessage, Part};
use crate::node::{Node, read_error, unexpected};
use std::sync::Arc;
use std::time::Instant;
use tenet_base::Revision;
use tenet_base::limits::RANGE_STEP_ENTRIES;
use tenet_member::{AuthInfo, Write};
use tenet_mvcc::{View, deferred};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{
    DeleteRangeRequest, DeleteRangeResponse, ResponseHeader, TxnRequest, TxnResponse,
};
use tenet_proto::nested::first_key;
use tenet_state::{
    GIVEN_UP, List, Outlined, ReadFailure, Response, check_txn, is_read_only, is_serializable,
    outline,
};
use tenet_store::ReadMode;

/// The view that has the values of a long response; `None` if the response is complete.
pub(crate) type Unread = Option<Arc<View>>;

/// The response to a transaction or a delete.
#[derive(Debug)]
pub enum OpenedResponse<T> {
    /// A short response, complete.
    Whole(T),
    /// A long one.
    Long(Box<UnreadResponse<T>>),
}

/// A response whose key-values are neither measured nor read.
#[derive(Debug)]
pub struct UnreadResponse<T> {
    response: Response,
    view: Arc<View>,
    unpack: fn(Response) -> T,
}

impl<T> OpenedResponse<T> {
    #[inline]
    fn new(response: Response, unread: Unread, unpack: fn(Response) -> T) -> Self {
        match unread {
            None => OpenedResponse::Whole(unpack(response)),
            Some(view) => OpenedResponse::Long(Box::new(UnreadResponse {
                response,
                view,
                unpack,
            })),
        }
    }
}

/// Why a long response cannot be sent.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// As in etcd.
    #[error("{0}")]
    Api(#[from] ApiError),
    /// The write has taken effect, but its response was given up.
    #[error(
        "the transaction was applied, but its response is lost: it reads too many keys between two writes \
         to their range; read them before the first write or after the last"
    )]
    GivenUp,
}

impl Node {
    /// Deletes keys.
    ///
    /// # Errors
    /// As etcd's DeleteRange.
    pub async fn delete_range(
        &self,
        request: DeleteRangeRequest,
        who: &AuthInfo,
    ) -> Result<DeleteRangeResponse, ApiError> {
        self.read_whole(self.open_delete_range(request, who).await?)
            .await
    }

    /// The same, but a long response is not read.
    ///
    /// # Errors
    /// As etcd's DeleteRange.
    pub fn open_delete_range(
        &self,
        request: DeleteRangeRequest,
        who: &AuthInfo,
    ) -> impl Future<Output = Result<OpenedResponse<DeleteRangeResponse>, ApiError>> {
        let open = |response, unread| OpenedResponse::new(response, unread, as_delete);
        self.write_and(Write::DeleteRange(request), who, open)
    }

    /// Runs a transaction; one that only reads is not proposed.
    ///
    /// # Errors
    /// As etcd's Txn.
    pub async fn txn(&self, request: TxnRequest, who: &AuthInfo) -> Result<TxnResponse, ApiError> {
        self.read_whole(self.open_txn(request, who).await?).await
    }

    /// The same, but a long response is not read.
    ///
    /// # Errors
    /// As etcd's Txn.
    pub fn open_txn(
        &self,
        request: TxnRequest,
        who: &AuthInfo,
    ) -> impl Future<Output = Result<OpenedResponse<TxnResponse>, ApiError>> {
        let open = |response, unread| OpenedResponse::new(response, unread, as_txn);
        async move {
            if !is_read_only(&request) {
                return self.write_and(Write::Txn(request), who, open).await;
            }
            check_txn(&request, self.frontend().limits().txn_ops_max)?;
            if !is_serializable(&request) {
                self.read_barrier().await?;
            }
            let begin = Instant::now();
            let result = self.read_txn(request, who).await;
            self.metrics()
                .read_txn(result.as_ref().ok().map(|(txn, _)| txn), begin);
            let (txn, view) = result?;
            let mut response = Response::Txn(txn);
            let unread = response.has_placeholders().then_some(view);
            Ok(open(response, unread))
        }
    }

    /// Runs a read-only transaction: on this task if it reads little, and from memory, else on a
    /// thread that may block.
    async fn read_txn(
        &self,
        request: TxnRequest,
        who: &AuthInfo,
    ) -> Result<(TxnResponse, Arc<View>), ApiError> {
        match self.frontend().open_txn(&request, who, ReadMode::Cached) {
            Ok(Some(opened)) => return Ok(opened),
            Ok(None) => {}
            Err(error) => {
                if error == ReadFailure::Refused(ApiError::PermissionDenied) {
                    let (key, range_end) = first_key(&request);
                    self.denied(who, "txn", key, range_end);
                }
                return Err(read_error(error));
            }
        }
        let (node, who) = (self.clone(), who.clone());
        let read = move || node.frontend().open_txn(&request, &who, ReadMode::Blocking);
        let opened = Box::pin(self.cold_reads().run(read)).await?;
        Ok(opened.map_err(read_error)?.expect("it may wait"))
    }

    async fn read_whole<T>(&self, opened: OpenedResponse<T>) -> Result<T, ApiError> {
        let UnreadResponse {
            mut response,
            view,
            unpack,
        } = match opened {
            OpenedResponse::Whole(response) => return Ok(response),
            OpenedResponse::Long(unread) => *unread,
        };
        let read = move || {
            response
                .read_placeholders(&view, ReadMode::Blocking)
                .map(|()| response)
        };
        let response = self.cold_reads().run(read).await?;
        response
            .map(unpack)
            .map_err(|error| self.failed_read(error))
    }

    /// Measures a long response. Returns its header, and all of its bytes.
    ///
    /// # Errors
    /// If a value that it is sorted by cannot be read, or it was given up.
    pub async fn open_long<T>(
        &self,
        unread: UnreadResponse<T>,
    ) -> Result<(Option<ResponseHeader>, LongMessage), OpenError> {
        let UnreadResponse {
            mut response, view, ..
        } = unread;
        let header = response.header_mut().and_then(|header| *header);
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
        let view = self.kept_views().keep(view, Revision(oldest));
        let message = LongMessage::new(self, view, parts.collect(), len);
        Ok((header, message))
    }

    /// Returns the part for the placeholders of a list, and its length.
    async fn measure(
        &self,
        list: &mut List<'_>,
        view: &Arc<View>,
        is_first: bool,
    ) -> Result<(Part, u64), OpenError> {
        let (request, mut unsorted) = (deferred(list.kvs()), None);
        let mut range = match &request {
            None => view.long_list(list.kvs()),
            Some(request) if request.revision == GIVEN_UP => return Err(OpenError::GivenUp),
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

fn as_delete(response: Response) -> DeleteRangeResponse {
    match response {
        Response::DeleteRange(response) => response,
        other => unexpected(&other),
    }
}

fn as_txn(response: Response) -> TxnResponse {
    match response {
        Response::Txn(response) => response,
        other => unexpected(&other),
    }
}
