//! Finds and reads the placeholders that [`State::apply_unread`](crate::State::apply_unread) and
//! [`read_txn`](crate::read_txn) leave in a response.

use crate::Response;
use std::convert::Infallible;
use std::sync::Arc;
use tenet_base::sizes::RANGE_WHOLE_BYTES;
use tenet_mvcc::{MvccError, View, are_placeholders, deferred};
use tenet_proto::etcdserverpb::response_op::Response as Op;
use tenet_proto::etcdserverpb::{DeleteRangeResponse, PutResponse, RangeResponse, TxnResponse};
use tenet_proto::mvccpb::KeyValue;
use tenet_store::{ReadError, ReadMode};

/// The revision of a deferred range that cannot be read: its transaction writes to its keys before and
/// after it, and there were too many to list.
pub const GIVEN_UP: i64 = i64::MAX;

/// The response to an operation, which may have key-values.
#[derive(Debug)]
pub enum List<'a> {
    /// Those of a range.
    Range(&'a mut RangeResponse),
    /// The one that a put has replaced.
    Put(&'a mut PutResponse),
    /// Those that were deleted.
    Delete(&'a mut DeleteRangeResponse),
}

impl List<'_> {
    /// Its key-values or placeholders.
    pub fn kvs(&mut self) -> &mut [KeyValue] {
        match self {
            List::Range(range) => &mut range.kvs,
            List::Put(put) => put.prev_kv.as_mut_slice(),
            List::Delete(delete) => &mut delete.prev_kvs,
        }
    }

    /// The number of their field in the response.
    #[must_use]
    pub fn field(&self) -> u8 {
        match self {
            List::Range(_) | List::Put(_) => 2,
            List::Delete(_) => 3,
        }
    }

    /// Sets what is known only once a deferred range was run.
    pub fn set_count(&mut self, more: bool, count: i64) {
        if let List::Range(range) = self {
            (range.more, range.count) = (more, count);
        }
    }

    fn read(&mut self, view: &View, mode: ReadMode) -> Result<(), MvccError> {
        let Some(request) = deferred(self.kvs()) else {
            return view.read_placeholders(self.kvs(), mode);
        };
        if mode == ReadMode::Cached {
            return Err(ReadError::Cold.into());
        }
        let view = Arc::new(view.clone()).reaching_back_to(request.revision);
        let result = view.range(&request)?;
        self.set_count(result.more, result.count);
        match self {
            List::Range(range) => range.kvs = result.kvs,
            List::Put(put) => put.prev_kv = result.kvs.into_iter().next(),
            List::Delete(delete) => delete.prev_kvs = result.kvs,
        }
        Ok(())
    }
}

impl Response {
    /// Whether it needs [`Response::read_placeholders`]. Changes nothing.
    #[inline]
    pub fn has_placeholders(&mut self) -> bool {
        let mut stop = |mut list: List<'_>| (!are_placeholders(list.kvs())).then_some(()).ok_or(());
        self.each_list(&mut stop).is_err()
    }

    /// Whether its placeholders stand for more than is held in memory at once. Changes nothing.
    pub fn is_long(&mut self, view: &View) -> bool {
        let mut bytes = 0;
        let mut add = |mut list: List<'_>| {
            let kvs = list.kvs();
            if deferred(kvs).is_some() {
                return Err(());
            }
            if are_placeholders(kvs) {
                bytes += view.placeholder_bytes(kvs);
            }
            (bytes <= RANGE_WHOLE_BYTES).then_some(()).ok_or(())
        };
        self.each_list(&mut add).is_err()
    }

    /// Replaces all placeholders by their key-values. See [`View::read_placeholders`].
    ///
    /// # Errors
    /// As that. Another call reads what is left.
    pub fn read_placeholders(&mut self, view: &View, mode: ReadMode) -> Result<(), MvccError> {
        self.each_list(&mut |mut list| list.read(view, mode))
    }

    /// The responses that have placeholders, in order.
    pub fn unread_lists(&mut self) -> Vec<List<'_>> {
        let mut lists = Vec::new();
        let Ok(()) = self.each_list(&mut |mut list| {
            if are_placeholders(list.kvs()) {
                lists.push(list);
            }
            Ok::<_, Infallible>(())
        });
        lists
    }

    fn each_list<'a, E>(
        &'a mut self,
        see: &mut impl FnMut(List<'a>) -> Result<(), E>,
    ) -> Result<(), E> {
        match self {
            Response::Range(range) => see(List::Range(range)),
            Response::Put(put) => see(List::Put(put)),
            Response::DeleteRange(delete) => see(List::Delete(delete)),
            Response::Txn(txn) => each_list_of_txn(txn, see),
            _ => Ok(()),
        }
    }
}

fn each_list_of_txn<'a, E>(
    txn: &'a mut TxnResponse,
    see: &mut impl FnMut(List<'a>) -> Result<(), E>,
) -> Result<(), E> {
    let mut ops = txn.responses.iter_mut().flat_map(|op| &mut op.response);
    ops.try_for_each(|op| match op {
        Op::ResponseRange(range) => see(List::Range(range)),
        Op::ResponsePut(put) => see(List::Put(put)),
        Op::ResponseDeleteRange(delete) => see(List::Delete(delete)),
        Op::ResponseTxn(txn) => each_list_of_txn(txn, see),
    })
}
