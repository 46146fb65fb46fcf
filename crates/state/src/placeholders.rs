//! Finds and reads the placeholders that [`State::apply_unread`](crate::State::apply_unread) leaves in a
//! response.

use crate::Response;
use tenet_mvcc::{MvccError, View, are_placeholders};
use tenet_proto::etcdserverpb::TxnResponse;
use tenet_proto::etcdserverpb::response_op::Response as Op;
use tenet_proto::mvccpb::KeyValue;
use tenet_store::ReadMode;

impl Response {
    /// Whether it needs [`Response::read_placeholders`]. Changes nothing.
    #[inline]
    pub fn has_placeholders(&mut self) -> bool {
        let stop = &|kvs: &mut [KeyValue]| (!are_placeholders(kvs)).then_some(()).ok_or(());
        self.each_list(stop).is_err()
    }

    /// Calls [`View::read_placeholders`] for each operation.
    ///
    /// # Errors
    /// As that. Another call reads what is left.
    pub fn read_placeholders(&mut self, view: &View, mode: ReadMode) -> Result<(), MvccError> {
        self.each_list(&|kvs| view.read_placeholders(kvs, mode))
    }

    fn each_list<E>(&mut self, see: &impl Fn(&mut [KeyValue]) -> Result<(), E>) -> Result<(), E> {
        match self {
            Response::Range(range) => see(&mut range.kvs),
            Response::Put(put) => see(put.prev_kv.as_mut_slice()),
            Response::DeleteRange(delete) => see(&mut delete.prev_kvs),
            Response::Txn(txn) => each_list_of_txn(txn, see),
            _ => Ok(()),
        }
    }
}

fn each_list_of_txn<E>(
    txn: &mut TxnResponse,
    see: &impl Fn(&mut [KeyValue]) -> Result<(), E>,
) -> Result<(), E> {
    let mut ops = txn.responses.iter_mut().flat_map(|op| &mut op.response);
    ops.try_for_each(|op| match op {
        Op::ResponseRange(range) => see(&mut range.kvs),
        Op::ResponsePut(put) => see(put.prev_kv.as_mut_slice()),
        Op::ResponseDeleteRange(delete) => see(&mut delete.prev_kvs),
        Op::ResponseTxn(txn) => each_list_of_txn(txn, see),
    })
}
