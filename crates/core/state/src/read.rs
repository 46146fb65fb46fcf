//! Reads from a published view, on the calling thread.

use crate::failure::ReadFailure;
use crate::kv::header;
use crate::txn::{self, Reader as _, ViewReader};
use tenet_mvcc::View;
use tenet_proto::etcdserverpb::{
    HashKvRequest, HashKvResponse, InternalRaftRequest, TxnRequest, TxnResponse,
};
use tenet_store::{ReadError, ReadMode};

/// Runs a transaction that is [read-only](crate::is_read_only) and has passed [`crate::check_txn`].
/// Ranges that would make the response long are left as placeholders. `None` if `mode` does not
/// allow it to wait for the disk, or to compare many keys.
///
/// # Errors
/// `Compacted` or `FutureRevision` of one of its ranges.
///
/// # Panics
/// If the path that the transaction takes holds anything but ranges.
pub fn read_txn(
    view: &View,
    request: &TxnRequest,
    mode: ReadMode,
) -> Result<Option<TxnResponse>, ReadFailure> {
    match txn::read(&ViewReader(view, mode), request) {
        Ok(response) => Ok(Some(response)),
        Err(ReadFailure::Store(error)) if *error == ReadError::Cold => Ok(None),
        Err(error) => Err(error),
    }
}

/// Whether the effects of a write depend on records, not on the index alone.
#[must_use]
pub fn needs_records(request: &InternalRaftRequest) -> bool {
    request
        .txn
        .as_ref()
        .is_some_and(|txn| txn::needs_records(txn))
        || request.put.as_ref().is_some_and(txn::keeps)
}

/// Reads the records that a write depends on, as the keys are now. If one is lost, the write must
/// not enter the log: no member without the record could apply the entry. With [`ReadMode::Cached`]
/// the error may be [`ReadError::Cold`].
///
/// # Errors
/// Those of the store.
pub fn read_needed(
    view: &View,
    request: &InternalRaftRequest,
    mode: ReadMode,
) -> Result<(), ReadFailure> {
    let state = ViewReader(view, mode);
    if let Some(txn) = &request.txn {
        txn::read_needed(&state, txn)?;
    }
    if let Some(put) = &request.put {
        state.newest(&put.key, true)?;
    }
    Ok(())
}

/// Answers HashKV. It reads every record visible at the revision, so it belongs on a thread that
/// may be busy for long.
///
/// # Errors
/// `Compacted`, `FutureRevision`.
pub fn read_hash_kv(view: &View, request: &HashKvRequest) -> Result<HashKvResponse, ReadFailure> {
    let hash = view.hash_kv(request.revision)?;
    Ok(HashKvResponse {
        header: header(view.revision().get()),
        hash: hash.hash,
        compact_revision: hash.compact_revision,
        hash_revision: hash.hash_revision,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::whole_txn;
    use tenet_base::{Index, LeaseId, Term};
    use tenet_proto::etcdserverpb::request_op::Request;
    use tenet_proto::etcdserverpb::{Compare, RangeRequest, RequestOp};

    #[test]
    fn a_transaction_over_many_keys_is_left_to_a_thread_that_may_be_busy() {
        let mut mvcc = tenet_mvcc::Mvcc::default();
        let mut writes = mvcc.begin();
        for number in 0..3_000 {
            writes.put(&format!("{number:04}").into(), &"v".into(), LeaseId::ZERO);
        }
        writes.end();
        mvcc.publish(Index::ZERO, Term::ZERO);
        let view = mvcc.views().load();
        for (end, is_short) in [("0100", true), ("9", false), ("\0", false)] {
            let (mut compares, mut gets) = (TxnRequest::default(), TxnRequest::default());
            compares.compare.push(Compare {
                key: "0".into(),
                range_end: end.into(),
                ..Compare::default()
            });
            let request = Some(Request::RequestRange(RangeRequest {
                key: "0".into(),
                range_end: end.into(),
                ..RangeRequest::default()
            }));
            gets.success.push(RequestOp { request });
            let expected = is_short.then_some(whole_txn(&view, &compares).unwrap());
            assert_eq!(read_txn(&view, &compares, ReadMode::Cached), Ok(expected));
            let opened = read_txn(&view, &gets, ReadMode::Cached).unwrap().unwrap();
            assert_eq!(opened == whole_txn(&view, &gets).unwrap(), is_short);
        }
    }
}
