//! The key that a request touches first, and whether it writes.

use crate::Method;
use crate::method::{decode_again as of, only_ranges};
use bytes::Bytes;
use tenet_proto::etcdserverpb as pb;
use tenet_proto::nested::{decode_txn, first_key};

/// `None` if the request is not about keys.
pub(super) fn touched(method: Method, request: &Bytes) -> Option<(Bytes, bool)> {
    Some(match method {
        Method::KvRange | Method::KvRangeStream => (of::<pb::RangeRequest>(request)?.key, false),
        Method::KvPut => (of::<pb::PutRequest>(request)?.key, true),
        Method::KvDeleteRange => (of::<pb::DeleteRangeRequest>(request)?.key, true),
        Method::KvTxn => {
            let txn = decode_txn(request.clone()).ok()?;
            let (key, _) = first_key(&txn);
            (Bytes::copy_from_slice(key), !only_ranges(&txn))
        }
        _ => return None,
    })
}
