//! Encodes watch responses.
//!
//! A stored record is an encoded `KeyValue` already, so an event is that record after a few bytes.
//! Responses with events are therefore assembled by hand, and tests compare them with the encoding
//! of prost. All others are encoded by prost.

use crate::identity::Identity;
use bytes::Bytes;
use std::sync::Arc;
use tenet_mvcc::Event;
use tenet_proto::Parted;
use tenet_proto::etcdserverpb::{ResponseHeader, WatchResponse};
use tenet_proto::prost::Message as _;
use tenet_proto::prost::encoding::{encode_varint, encoded_len_varint};

const EVENTS: u8 = (11 << 3) | 2;
pub(super) const FRAGMENT: [u8; 2] = [7 << 3, 1];
const EVENT_IS_DELETE: [u8; 2] = [1 << 3, 1];
const EVENT_KV: u8 = (2 << 3) | 2;
const EVENT_PREV_KV: u8 = (3 << 3) | 2;
const KV_MOD_REVISION: u8 = 3 << 3;

/// From this size on a response refers to its events instead of having a copy.
const SHARED_BYTES_MIN: usize = 4 * 1024;

/// The encoded events of one response.
#[derive(Debug, Default)]
pub(super) struct Events {
    bytes: Vec<u8>,
    ends: Vec<End>,
}

/// The end of an event in the bytes of all.
#[derive(Clone, Copy, Debug)]
struct End {
    offset: usize,
    revision: i64,
}

/// The last events of some [`Events`], or all of them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Suffix<'a> {
    all: &'a Arc<Events>,
    /// The offset of its first event.
    start: usize,
    ends: &'a [End],
}

impl Suffix<'_> {
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }
}

impl Events {
    pub(super) fn all(self: &Arc<Self>) -> Suffix<'_> {
        self.suffix(0)
    }

    /// The events from `revision` on.
    pub(super) fn since(self: &Arc<Self>, revision: i64) -> Suffix<'_> {
        self.suffix(self.ends.partition_point(|end| end.revision < revision))
    }

    fn suffix(self: &Arc<Self>, first: usize) -> Suffix<'_> {
        let (before, ends) = self.ends.split_at(first);
        Suffix {
            all: self,
            start: before.last().map_or(0, |end| end.offset),
            ends,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn clear(&mut self) {
        self.bytes.clear();
        self.ends.clear();
    }

    /// Removes the events from `revision` on.
    pub(super) fn truncate(&mut self, revision: i64) {
        self.ends
            .truncate(self.ends.partition_point(|end| end.revision < revision));
        self.bytes
            .truncate(self.ends.last().map_or(0, |end| end.offset));
    }

    pub(super) fn into_bytes(self) -> Bytes {
        self.bytes.into()
    }

    /// Makes room for so many more bytes and events.
    pub(super) fn reserve(&mut self, bytes: usize, events: usize) {
        self.bytes.reserve(bytes);
        self.ends.reserve(events);
    }

    /// Appends an event, with the previous key-value if there is one.
    pub(super) fn push(&mut self, event: &Event, prev_kv: Option<&[u8]>) {
        let out = &mut self.bytes;
        out.push(EVENTS);
        encode_varint(event_len(event, prev_kv.map(<[u8]>::len)) as u64, out);
        if event.is_delete {
            out.extend_from_slice(&EVENT_IS_DELETE);
        }
        out.push(EVENT_KV);
        encode_varint(kv_len(event) as u64, out);
        out.extend_from_slice(&event.record);
        if event.is_delete {
            out.push(KV_MOD_REVISION);
            encode_varint(event.revision.0 as u64, out);
        }
        if let Some(kv) = prev_kv {
            out.push(EVENT_PREV_KV);
            encode_varint(kv.len() as u64, out);
            out.extend_from_slice(kv);
        }
        self.ends.push(End {
            offset: out.len(),
            revision: event.revision.0,
        });
    }
}

/// The bytes that [`Events::push`] appends.
pub(super) fn event_bytes(event: &Event, prev_kv_len: Option<usize>) -> usize {
    field_len(event_len(event, prev_kv_len))
}

fn event_len(event: &Event, prev_kv_len: Option<usize>) -> usize {
    let kind_len = usize::from(event.is_delete) * EVENT_IS_DELETE.len();
    kind_len + field_len(kv_len(event)) + prev_kv_len.map_or(0, field_len)
}

/// The record of a delete lacks its revision.
fn kv_len(event: &Event) -> usize {
    match event.is_delete {
        true => event.record.len() + 1 + encoded_len_varint(event.revision.0 as u64),
        false => event.record.len(),
    }
}

/// Keeps events alive for the responses that refer to their bytes.
struct Owner(Arc<Events>);

impl AsRef<[u8]> for Owner {
    fn as_ref(&self) -> &[u8] {
        &self.0.bytes
    }
}

/// Length of a field with a tag of one byte, its length prefix, and its content.
fn field_len(len: usize) -> usize {
    1 + encoded_len_varint(len as u64) + len
}

/// The header of responses.
pub(super) fn header(identity: Identity, term: u64, revision: i64) -> ResponseHeader {
    ResponseHeader {
        cluster_id: identity.cluster.get(),
        member_id: identity.member.get(),
        revision,
        raft_term: term,
    }
}

/// Encodes a response without events.
pub(super) fn response(response: &WatchResponse) -> Bytes {
    response.encode_to_vec().into()
}

/// Appends the response with `events` to `out`. `head` is the response without events. With
/// `cut_at` it is split into fragments smaller than that, unless a single event is larger.
pub(super) fn push_responses(
    head: &WatchResponse,
    events: Suffix<'_>,
    cut_at: Option<usize>,
    out: &mut Vec<Parted>,
) {
    let bytes = &events.all.bytes;
    let all = &bytes[events.start..];
    let len = head.encoded_len() + all.len();
    let Some(max) = cut_at.filter(|max| len >= *max && events.len() > 1) else {
        if all.len() >= SHARED_BYTES_MIN {
            let shared = Bytes::from_owner(Owner(Arc::clone(events.all))).slice(events.start..);
            return out.push(Parted {
                own: response(head),
                shared,
            });
        }
        let mut message = Vec::with_capacity(len);
        head.encode_raw(&mut message);
        message.extend_from_slice(all);
        return out.push(Bytes::from(message).into());
    };
    let head = head.encode_to_vec();
    let (mut start, mut rest) = (events.start, events.ends);
    while !rest.is_empty() {
        let room = max.saturating_sub(head.len() + FRAGMENT.len());
        let fit = rest.partition_point(|end| end.offset - start < room).max(1);
        let end = rest[fit - 1].offset;
        rest = &rest[fit..];
        let mut message = head.clone();
        if !rest.is_empty() {
            message.extend_from_slice(&FRAGMENT);
        }
        message.extend_from_slice(&bytes[start..end]);
        out.push(Bytes::from(message).into());
        start = end;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Revision;
    use tenet_base::{ClusterId, MemberId};
    use tenet_proto::mvccpb::event::EventType;
    use tenet_proto::mvccpb::{self, KeyValue};

    fn kv(number: usize) -> KeyValue {
        KeyValue {
            key: format!("key/{number}").into(),
            create_revision: 300,
            mod_revision: 300 + number as i64,
            version: 1 + number as i64,
            value: vec![b'v'; 10 * number].into(),
            lease: 7,
        }
    }

    fn events(count: usize) -> (Arc<Events>, Vec<mvccpb::Event>) {
        let (mut events, mut wanted) = (Events::default(), Vec::new());
        for number in 0..count {
            let prev = (number % 3 == 0).then(|| kv(number + 50));
            let mut full = kv(number);
            let is_delete = number % 4 == 1;
            let revision = Revision(full.mod_revision);
            let record = if is_delete {
                full = KeyValue {
                    key: full.key,
                    ..KeyValue::default()
                };
                full.encode_to_vec()
            } else {
                full.encode_to_vec()
            };
            let event = Event {
                revision,
                sub: 0,
                is_delete,
                is_create: false,
                key: full.key.clone(),
                record: record.into(),
            };
            let prev_bytes = prev.as_ref().map(KeyValue::encode_to_vec);
            events.push(&event, prev_bytes.as_deref());
            if is_delete {
                full.mod_revision = revision.0;
            }
            let kind = if is_delete {
                EventType::Delete
            } else {
                EventType::Put
            };
            wanted.push(mvccpb::Event {
                r#type: kind.into(),
                kv: Some(full.clone()),
                prev_kv: prev,
            });
        }
        (Arc::new(events), wanted)
    }

    fn head() -> WatchResponse {
        let identity = Identity {
            cluster: ClusterId(0xcdf8_181e_3277_05ca),
            member: MemberId(0x8e9e_05c5_2164_694d),
        };
        WatchResponse {
            header: Some(header(identity, 3, 900)),
            watch_id: 5,
            ..WatchResponse::default()
        }
    }

    #[test]
    fn responses_equal_the_encoding_of_prost() {
        for (count, left_out) in [(1, 0), (2, 0), (3, 1), (40, 0), (40, 7)] {
            let (events, mut wanted) = events(count);
            wanted.drain(..left_out);
            let mut out = Vec::new();
            push_responses(
                &head(),
                events.since(kv(left_out).mod_revision),
                None,
                &mut out,
            );
            assert_eq!(out[0].shared.is_empty(), count < 40);
            let out = Vec::from_iter(out.into_iter().map(Bytes::from));
            let wanted = WatchResponse {
                events: wanted,
                ..head()
            };
            assert_eq!(out, [wanted.encode_to_vec()]);
        }
    }

    #[test]
    fn fragments_are_below_the_limit_and_hold_all_events_in_order() {
        let (events, wanted) = events(40);
        let sizes = [1, 100, 500, 2_000, 1_000_000].into_iter();
        for (max, left_out) in sizes.flat_map(|max| [(max, 0), (max, 7)]) {
            let (first, wanted) = (kv(left_out), &wanted[left_out..]);
            let mut out = Vec::new();
            push_responses(
                &head(),
                events.since(first.mod_revision),
                Some(max),
                &mut out,
            );
            let out = Vec::from_iter(out.into_iter().map(Bytes::from));
            let parts: Vec<WatchResponse> = out
                .iter()
                .map(|part| WatchResponse::decode(&part[..]).unwrap())
                .collect();
            let (last, others) = parts.split_last().unwrap();
            assert!(!last.fragment && others.iter().all(|part| part.fragment));
            for (part, bytes) in parts.iter().zip(&out) {
                assert!(
                    bytes.len() < max || part.events.len() == 1,
                    "{} bytes",
                    bytes.len()
                );
            }
            let found: Vec<_> = parts.into_iter().flat_map(|part| part.events).collect();
            assert_eq!(found, wanted, "cut at {max}");
        }
    }
}
