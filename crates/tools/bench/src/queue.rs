//! The requests of queues and locks, each of which looks for one key among all with a prefix.

use bytes::Bytes;
use tenet_proto::etcdserverpb::compare::{CompareTarget, TargetUnion};
use tenet_proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::{Compare, PutRequest, RangeRequest, RequestOp, TxnRequest};

use crate::key::Keys;
use crate::wire;

/// What a call of `queue` asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ask {
    First,
    Last,
    Oldest,
    /// The oldest key, in a transaction that creates the caller's own if that is missing.
    Lock,
}

impl Ask {
    pub(crate) const NAMES: [&str; 4] = ["first", "last", "oldest", "lock"];

    pub(crate) fn named(name: &str) -> Option<Ask> {
        let all = [Ask::First, Ask::Last, Ask::Oldest, Ask::Lock];
        all.into_iter().find(|ask| ask.name() == name)
    }

    pub(crate) fn name(self) -> &'static str {
        Ask::NAMES[self as usize]
    }

    /// The framed request of an operation.
    pub(crate) fn request(self, keys: &Keys, operation: u64) -> Bytes {
        let one = |target: SortTarget, order: SortOrder| RangeRequest {
            key: keys.key(0),
            range_end: keys.end(),
            limit: 1,
            sort_target: target.into(),
            sort_order: order.into(),
            ..Default::default()
        };
        let oldest = || one(SortTarget::Create, SortOrder::Ascend);
        match self {
            Ask::First => wire::frame(&one(SortTarget::Key, SortOrder::Ascend)),
            Ask::Last => wire::frame(&one(SortTarget::Key, SortOrder::Descend)),
            Ask::Oldest => wire::frame(&oldest()),
            Ask::Lock => wire::frame(&lock(keys.key(keys.number(operation)), &oldest())),
        }
    }
}

/// The transaction with which a client of etcd queues for a lock and learns its owner.
fn lock(key: Bytes, owner: &RangeRequest) -> TxnRequest {
    let with_owner = |own| {
        let both = [own, Request::RequestRange(owner.clone())];
        both.map(Some).map(|request| RequestOp { request }).into()
    };
    TxnRequest {
        compare: vec![Compare {
            key: key.clone(),
            target: CompareTarget::Create.into(),
            target_union: Some(TargetUnion::CreateRevision(0)),
            ..Default::default()
        }],
        success: with_owner(Request::RequestPut(PutRequest {
            key: key.clone(),
            ..Default::default()
        })),
        failure: with_owner(Request::RequestRange(RangeRequest {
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
    fn each_call_asks_for_one_key_of_the_whole_prefix() {
        let keys = Keys::new("p", (KeyForm::Numbers, 3), 10, Order::Sequential, 0).unwrap();
        let request = |name| Ask::named(name).unwrap().request(&keys, 7).slice(5..);
        let range = |name| RangeRequest::decode(request(name)).unwrap();
        for (name, expected) in [
            ("first", (SortTarget::Key, SortOrder::Ascend)),
            ("last", (SortTarget::Key, SortOrder::Descend)),
            ("oldest", (SortTarget::Create, SortOrder::Ascend)),
        ] {
            let range = range(name);
            assert_eq!((range.sort_target(), range.sort_order()), expected);
            assert!(range.key == "p00" && range.range_end == "q" && range.limit == 1);
        }
        let lock = TxnRequest::decode(request("lock")).unwrap();
        assert_eq!(lock.compare[0].key, "p07");
        for branch in [lock.success, lock.failure] {
            assert_eq!(
                branch[1].request,
                Some(Request::RequestRange(range("oldest")))
            );
        }
    }
}
