//! The request of each operation of a load.

use bytes::Bytes;
use tenet_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
};

use crate::gateway;
use crate::key::{Keys, LeaseIds, Values};
use crate::queue::Ask;
use crate::wire;

/// The operations of a run. The request depends only on the operation's number, so a run can be
/// repeated.
#[derive(Clone, Debug)]
pub(crate) enum Workload {
    /// Puts a key, with JSON over HTTP/1.1 if `is_json`.
    Put {
        keys: Keys,
        values: Values,
        is_json: bool,
        leases: LeaseIds,
        prev_kv: bool,
    },
    /// Puts a key in a transaction.
    Txn { keys: Keys, values: Values },
    /// Deletes a key.
    Delete { keys: Keys },
    /// Reads `limit` keys from one key on; if it is 1, only that key.
    Range {
        keys: Keys,
        serializable: bool,
        limit: u32,
    },
    /// Finds one key among all with their prefix.
    Queue { keys: Keys, ask: Ask },
}

impl Workload {
    /// The path of the method.
    pub(crate) fn path(&self) -> &'static str {
        match self {
            Workload::Put { .. } => "/etcdserverpb.KV/Put",
            Workload::Txn { .. } | Workload::Queue { ask: Ask::Lock, .. } => "/etcdserverpb.KV/Txn",
            Workload::Delete { .. } => "/etcdserverpb.KV/DeleteRange",
            Workload::Range { .. } | Workload::Queue { .. } => "/etcdserverpb.KV/Range",
        }
    }

    /// Whether the requests are JSON over HTTP/1.1.
    pub(crate) fn is_json(&self) -> bool {
        matches!(self, Workload::Put { is_json: true, .. })
    }

    /// The request of an operation, framed for its protocol.
    pub(crate) fn request(&self, operation: u64) -> Bytes {
        match self {
            Workload::Put {
                keys,
                values,
                is_json: true,
                ..
            } => gateway::put(&keys.key(keys.number(operation)), &values.value(operation)),
            Workload::Put {
                keys,
                values,
                leases,
                prev_kv,
                ..
            } => wire::frame(&PutRequest {
                lease: leases.of(operation),
                prev_kv: *prev_kv,
                key: keys.key(keys.number(operation)),
                value: values.value(operation),
                ..Default::default()
            }),
            Workload::Range {
                keys,
                serializable,
                limit,
            } => {
                let first = keys.number(operation);
                let range_end = match *limit {
                    0 | 1 => Bytes::new(),
                    // The range must not extend further, because etcd counts all its keys.
                    limit => keys.bound(first + u64::from(limit)),
                };
                wire::frame(&RangeRequest {
                    key: keys.key(first),
                    range_end,
                    serializable: *serializable,
                    ..Default::default()
                })
            }
            Workload::Txn { keys, values } => wire::frame(&update(
                keys.key(keys.number(operation)),
                values.value(operation),
            )),
            Workload::Delete { keys } => wire::frame(&DeleteRangeRequest {
                key: keys.key(keys.number(operation)),
                ..Default::default()
            }),
            Workload::Queue { keys, ask } => ask.request(keys, operation),
        }
    }
}

/// The transaction with which Kubernetes updates an object. Its comparison always holds here, so that
/// no client has to remember revisions.
fn update(key: Bytes, value: Bytes) -> TxnRequest {
    let only = |request| {
        vec![RequestOp {
            request: Some(request),
        }]
    };
    TxnRequest {
        compare: vec![Compare {
            key: key.clone(),
            target: CompareTarget::Mod.into(),
            result: CompareResult::Less.into(),
            target_union: Some(TargetUnion::ModRevision(i64::MAX)),
            ..Default::default()
        }],
        success: only(Request::RequestPut(PutRequest {
            key: key.clone(),
            value,
            ..Default::default()
        })),
        failure: only(Request::RequestRange(RangeRequest {
            key,
            ..Default::default()
        })),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key::Order;
    use crate::key_form::KeyForm;
    use tenet_proto::prost::Message;

    #[test]
    fn a_delete_names_only_the_key_of_its_operation() {
        let keys = Keys::new("p", (KeyForm::Numbers, 5), 10, Order::Sequential, 0).unwrap();
        let request = Workload::Delete { keys }.request(3);
        let delete = DeleteRangeRequest::decode(request.slice(5..)).unwrap();
        assert_eq!((delete.key, delete.range_end), ("p0003".into(), "".into()));
    }

    #[test]
    fn a_range_of_one_key_has_no_end_and_no_limit() {
        let keys = Keys::new("p", (KeyForm::Numbers, 5), 10, Order::Sequential, 0).unwrap();
        let request = |limit| {
            let workload = Workload::Range {
                keys: keys.clone(),
                serializable: true,
                limit,
            };
            RangeRequest::decode(workload.request(3).slice(5..)).unwrap()
        };
        let one = request(1);
        assert_eq!((one.key.as_ref(), one.limit), (&b"p0003"[..], 0));
        assert!(one.range_end.is_empty() && one.serializable);
        assert_eq!(request(5).range_end.as_ref(), b"p0008");
        assert_eq!(request(500).range_end.as_ref(), b"q");
    }
}
