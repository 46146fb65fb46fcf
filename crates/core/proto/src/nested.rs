//! Decodes nested transactions, as deep as etcd accepts them.
//!
//! The protobuf library decodes a hundred nested messages, which are fifty transactions in a
//! request and fewer in a log entry. etcd accepts 128, and a member must be able to read what
//! another one has written to the log. So where the library fails, this module decodes the levels
//! one by one, each with a new count. Anything deeper than a valid transaction is left to the
//! library again, so that hostile bytes cannot exhaust the stack.

use crate::etcdserverpb::request_op::Request;
use crate::etcdserverpb::{InternalRaftRequest, RequestOp, TxnRequest};
use bytes::{Buf as _, Bytes};
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint};
use prost::{DecodeError, Message};

/// Nested transactions that are decoded here; a request with more is rejected anyway.
const DEPTH_MAX: usize = 128;

/// `put`, `delete_range` and `txn` in `InternalRaftRequest`.
const ENTRY_PUT: u32 = 4;
const ENTRY_DELETE: u32 = 5;
const ENTRY_TXN: u32 = 6;
/// `key` in the requests of a range, a put and a deletion, `compare` in `TxnRequest`, and `key` in `Compare`.
const KEY: u32 = 1;
const COMPARE: u32 = 1;
const COMPARE_KEY: u32 = 3;
/// `success` and `failure` in `TxnRequest`.
const SUCCESS: u32 = 2;
const FAILURE: u32 = 3;
/// `request_txn` in `RequestOp`.
const OP_TXN: u32 = 4;

/// Decodes a transaction.
///
/// # Errors
/// If the bytes are not a transaction.
pub fn decode_txn(bytes: Bytes) -> Result<TxnRequest, DecodeError> {
    TxnRequest::decode(bytes.clone()).or_else(|_| {
        let mut txn = TxnRequest::default();
        merge_txn(&mut txn, bytes, 1)?;
        Ok(txn)
    })
}

/// The first key or range that a transaction names: its key and its end.
#[must_use]
pub fn first_key(request: &TxnRequest) -> (&[u8], &[u8]) {
    if let Some(compare) = request.compare.first() {
        return (&compare.key, &compare.range_end);
    }
    let mut ops = request.success.iter().chain(&request.failure);
    match ops.find_map(|op| op.request.as_ref()) {
        Some(Request::RequestRange(range)) => (&range.key, &range.range_end),
        Some(Request::RequestPut(put)) => (&put.key, &[]),
        Some(Request::RequestDeleteRange(delete)) => (&delete.key, &delete.range_end),
        Some(Request::RequestTxn(txn)) => first_key(txn),
        None => (&[], &[]),
    }
}

/// The key that an encoded log entry is likely to write, found without decoding it: that of a put or a
/// deletion, or the first that a transaction compares. It is a hint; the bytes may be anything.
#[must_use]
pub fn written_key(entry: &[u8]) -> Option<&[u8]> {
    match first_part(entry)? {
        (ENTRY_PUT | ENTRY_DELETE, request) => first_content(request, KEY),
        (ENTRY_TXN, txn) => first_content(first_content(txn, COMPARE)?, COMPARE_KEY),
        _ => None,
    }
}

/// The content of the [`first_part`], if it has the number `wanted`.
fn first_content(bytes: &[u8], wanted: u32) -> Option<&[u8]> {
    first_part(bytes).and_then(|(tag, content)| (tag == wanted).then_some(content))
}

/// The number and the content of the first length-delimited field, which only numbers may precede.
fn first_part(mut bytes: &[u8]) -> Option<(u32, &[u8])> {
    loop {
        let (tag, kind) = decode_key(&mut bytes).ok()?;
        let number = decode_varint(&mut bytes).ok()?;
        match kind {
            WireType::Varint => {}
            WireType::LengthDelimited => return Some((tag, bytes.get(..number as usize)?)),
            _ => return None,
        }
    }
}

/// Decodes the payload of a normal log entry.
///
/// # Errors
/// If the bytes are not a request.
pub fn decode_entry(bytes: Bytes) -> Result<InternalRaftRequest, DecodeError> {
    InternalRaftRequest::decode(bytes.clone()).or_else(|_| {
        let mut request = InternalRaftRequest::default();
        each_field(bytes, |tag, kind, rest| match (tag, kind) {
            (ENTRY_TXN, WireType::LengthDelimited) => {
                let txn = request.txn.get_or_insert_default();
                merge_txn(txn, part(rest)?, 1)
            }
            _ => request.merge_field(tag, kind, rest, DecodeContext::default()),
        })?;
        Ok(request)
    })
}

fn merge_txn(txn: &mut TxnRequest, bytes: Bytes, depth: usize) -> Result<(), DecodeError> {
    each_field(bytes, |tag, kind, rest| {
        let branch = match (tag, kind) {
            (SUCCESS, WireType::LengthDelimited) => &mut txn.success,
            (FAILURE, WireType::LengthDelimited) => &mut txn.failure,
            _ => return txn.merge_field(tag, kind, rest, DecodeContext::default()),
        };
        branch.push(op(part(rest)?, depth)?);
        Ok(())
    })
}

fn op(bytes: Bytes, depth: usize) -> Result<RequestOp, DecodeError> {
    let mut op = RequestOp::default();
    each_field(bytes, |tag, kind, rest| match (tag, kind) {
        (OP_TXN, WireType::LengthDelimited) if depth < DEPTH_MAX => {
            // If a message occurs in several parts, they are merged.
            let mut txn = match op.request.take() {
                Some(Request::RequestTxn(txn)) => txn,
                _ => TxnRequest::default(),
            };
            merge_txn(&mut txn, part(rest)?, depth + 1)?;
            op.request = Some(Request::RequestTxn(txn));
            Ok(())
        }
        _ => op.merge_field(tag, kind, rest, DecodeContext::default()),
    })?;
    Ok(op)
}

fn each_field(
    mut bytes: Bytes,
    mut take: impl FnMut(u32, WireType, &mut Bytes) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    while bytes.has_remaining() {
        let (tag, kind) = decode_key(&mut bytes)?;
        take(tag, kind, &mut bytes)?;
    }
    Ok(())
}

/// The bytes of a length-delimited field.
fn part(rest: &mut Bytes) -> Result<Bytes, DecodeError> {
    let mut part = Bytes::new();
    let kind = WireType::LengthDelimited;
    prost::encoding::bytes::merge(kind, &mut part, rest, DecodeContext::default())?;
    Ok(part)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcdserverpb::{Compare, PutRequest};

    #[test]
    fn the_written_key_is_found_in_an_encoded_entry() {
        let key = Bytes::from_static(b"key");
        let compare = Compare {
            target: 2,
            key: key.clone(),
            ..Compare::default()
        };
        let mut entries = vec![InternalRaftRequest::default(); 2];
        entries[0].id = 7;
        entries[0].put.get_or_insert_default().key = key;
        entries[1].txn.get_or_insert_default().compare.push(compare);
        for entry in entries.iter().map(Message::encode_to_vec) {
            assert_eq!(written_key(&entry), Some(&b"key"[..]));
            assert!((0..entry.len()).all(|len| written_key(&entry[..len]).is_none()));
        }
    }

    /// As many transactions as `depth`, each but the last with another one between two puts.
    fn nested(depth: usize) -> TxnRequest {
        let put = |key: usize| RequestOp {
            request: Some(Request::RequestPut(PutRequest {
                key: key.to_string().into(),
                ..PutRequest::default()
            })),
        };
        (1..depth).fold(TxnRequest::default(), |inner, level| TxnRequest {
            compare: vec![Compare::default()],
            success: vec![
                put(level),
                RequestOp {
                    request: Some(Request::RequestTxn(inner)),
                },
            ],
            failure: vec![put(level)],
        })
    }

    #[test]
    fn as_many_are_read_as_etcd_takes() {
        for depth in [1, 2, 49, 50, 51, 52, 100, 127, 128] {
            let txn = nested(depth);
            let decoded = decode_txn(txn.encode_to_vec().into());
            assert_eq!(decoded.as_ref(), Ok(&txn), "{depth}");
            let entry = InternalRaftRequest {
                id: 7,
                txn: Some(Box::new(txn)),
                ..InternalRaftRequest::default()
            };
            let decoded = decode_entry(entry.encode_to_vec().into());
            assert_eq!(decoded, Ok(entry), "{depth}");
        }
    }

    #[test]
    fn hostile_depth_and_damage_are_errors() {
        assert!(decode_txn(nested(1_000).encode_to_vec().into()).is_err());
        let bytes = Bytes::from(nested(60).encode_to_vec());
        let cut = bytes.slice(..bytes.len() / 2);
        assert!(decode_txn(cut).is_err());
        // A group inside a group, and so on.
        assert!(decode_txn(vec![0x3b; 1_000_000].into()).is_err());
    }
}
