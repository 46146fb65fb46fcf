//! Encodes a response around the key-values that its placeholders stand for.
//!
//! Invariant: with those key-values filled in, the bytes equal those of the encoded whole response.

use crate::Response;
use tenet_mvcc::are_placeholders;
use tenet_proto::etcdserverpb::response_op::Response as Op;
use tenet_proto::etcdserverpb::{DeleteRangeResponse, PutResponse, RangeResponse, TxnResponse};
use tenet_proto::prost::Message;
use tenet_proto::prost::encoding::{WireType, encode_key, encode_varint};

/// The number of `responses` in `TxnResponse`.
const RESPONSES: u32 = 3;

/// A part of an encoded response.
#[derive(Debug, PartialEq, Eq)]
pub enum Outlined {
    /// These bytes.
    Bytes(Vec<u8>),
    /// The key-values of the next of the [unread lists](Response::unread_lists), with this length.
    List(u64),
}

impl Outlined {
    /// Its length.
    #[must_use]
    pub fn len_bytes(&self) -> u64 {
        match self {
            Outlined::Bytes(bytes) => bytes.len() as u64,
            Outlined::List(bytes) => *bytes,
        }
    }
}

/// The parts of a response. `lens` has the encoded length of each of its [unread lists](Response::unread_lists).
///
/// # Panics
/// If the response is of a kind without key-values, or `lens` is too short.
pub fn outline(response: Response, lens: impl IntoIterator<Item = u64>) -> Vec<Outlined> {
    let op = match response {
        Response::Range(range) => Op::ResponseRange(range),
        Response::Put(put) => Op::ResponsePut(put),
        Response::DeleteRange(delete) => Op::ResponseDeleteRange(delete),
        Response::Txn(txn) => Op::ResponseTxn(txn),
        other => unreachable!("{other:?} has no key-values"),
    };
    of_op(op, &mut lens.into_iter()).1
}

/// The number of its field in `ResponseOp`, and the parts of an operation's response.
fn of_op(op: Op, lens: &mut impl Iterator<Item = u64>) -> (u32, Vec<Outlined>) {
    let mut list = || Outlined::List(lens.next().expect("each list was measured"));
    match op {
        Op::ResponseRange(mut range) if are_placeholders(&range.kvs) => {
            let head = RangeResponse {
                header: range.header.take(),
                ..RangeResponse::default()
            };
            range.kvs.clear();
            (1, vec![encoded(&head), list(), encoded(&range)])
        }
        Op::ResponsePut(PutResponse { header, prev_kv })
            if are_placeholders(prev_kv.as_slice()) =>
        {
            let prev_kv = None;
            (2, vec![encoded(&PutResponse { header, prev_kv }), list()])
        }
        Op::ResponseDeleteRange(delete) if are_placeholders(&delete.prev_kvs) => {
            let prev_kvs = Vec::new();
            (
                3,
                vec![encoded(&DeleteRangeResponse { prev_kvs, ..delete }), list()],
            )
        }
        Op::ResponseRange(range) => (1, vec![encoded(&range)]),
        Op::ResponsePut(put) => (2, vec![encoded(&put)]),
        Op::ResponseDeleteRange(delete) => (3, vec![encoded(&delete)]),
        Op::ResponseTxn(txn) => (4, of_txn(txn, lens)),
    }
}

fn of_txn(mut txn: TxnResponse, lens: &mut impl Iterator<Item = u64>) -> Vec<Outlined> {
    let responses = std::mem::take(&mut txn.responses);
    let mut parts = vec![encoded(&txn)];
    for op in responses {
        let mut inner = Vec::new();
        if let Some(op) = op.response {
            let (number, content) = of_op(op, lens);
            append_field(&mut inner, number, content);
        }
        append_field(&mut parts, RESPONSES, inner);
    }
    parts
}

fn encoded(message: &impl Message) -> Outlined {
    Outlined::Bytes(message.encode_to_vec())
}

/// Appends a message as a field. Neighbouring bytes become one part.
fn append_field(parts: &mut Vec<Outlined>, number: u32, content: Vec<Outlined>) {
    let mut head = Vec::new();
    encode_key(number, WireType::LengthDelimited, &mut head);
    encode_varint(content.iter().map(Outlined::len_bytes).sum(), &mut head);
    for part in std::iter::once(Outlined::Bytes(head)).chain(content) {
        match (parts.last_mut(), part) {
            (Some(Outlined::Bytes(last)), Outlined::Bytes(bytes)) => last.extend(bytes),
            (_, part) => parts.push(part),
        }
    }
}
