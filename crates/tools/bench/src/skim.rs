//! Finds the values in an encoded `WatchResponse` without decoding the rest.
//!
//! With many watchers of a key, an event costs the generator more than the server, so the rate that
//! is measured depends on this code.

use tenet_proto::prost::DecodeError;
use tenet_proto::prost::encoding::{
    DecodeContext, WireType, decode_key, decode_varint, skip_field,
};

const RESPONSE_EVENTS: u32 = 11;
const EVENT_KV: u32 = 2;
const KV_VALUE: u32 = 5;

/// Calls `each` with the value of each event, and returns the number of events.
pub(crate) fn values(mut response: &[u8], mut each: impl FnMut(&[u8])) -> Result<u64, DecodeError> {
    let mut events = 0;
    while let Some(mut event) = next_field(&mut response, RESPONSE_EVENTS)? {
        let mut kv = next_field(&mut event, EVENT_KV)?.unwrap_or_default();
        each(next_field(&mut kv, KV_VALUE)?.unwrap_or_default());
        events += 1;
    }
    Ok(events)
}

/// The content of the next field with this number. `message` is left with what follows it.
fn next_field<'a>(message: &mut &'a [u8], wanted: u32) -> Result<Option<&'a [u8]>, DecodeError> {
    while !message.is_empty() {
        let (number, wire_type) = decode_key(message)?;
        let before = *message;
        skip_field(wire_type, number, message, DecodeContext::default())?;
        if number == wanted && wire_type == WireType::LengthDelimited {
            let mut field = &before[..before.len() - message.len()];
            decode_varint(&mut field)?;
            return Ok(Some(field));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_proto::etcdserverpb::{ResponseHeader, WatchResponse};
    use tenet_proto::mvccpb::{Event, KeyValue};
    use tenet_proto::prost::Message as _;

    fn response(values: &[Vec<u8>]) -> Vec<u8> {
        let kv = |value: &[u8]| KeyValue {
            key: "key".into(),
            mod_revision: 300,
            value: value.to_vec().into(),
            lease: 7,
            ..KeyValue::default()
        };
        let event = |value: &Vec<u8>| Event {
            kv: Some(kv(value)),
            prev_kv: Some(kv(b"previous")),
            ..Event::default()
        };
        let response = WatchResponse {
            header: Some(ResponseHeader::default()),
            watch_id: 5,
            events: values.iter().map(event).collect(),
            ..WatchResponse::default()
        };
        response.encode_to_vec()
    }

    #[test]
    fn each_event_gives_its_new_value() {
        let sent = [vec![1; 8], Vec::new(), vec![2; 300]];
        let mut found = Vec::new();
        let events = values(&response(&sent), |value| found.push(value.to_vec()));
        assert_eq!((events, &found[..]), (Ok(3), &sent[..]));
    }

    #[test]
    fn torn_event_is_an_error() {
        let whole = response(&[vec![1; 300]]);
        for len in response(&[]).len() + 1..whole.len() {
            assert!(values(&whole[..len], |_| ()).is_err(), "{len} bytes");
        }
    }
}
