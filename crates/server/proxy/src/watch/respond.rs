//! Makes the responses of watches.

use bytes::Bytes;
use prost::Message as _;
use tenet_base::limits;
use tenet_proto::etcdserverpb::{ResponseHeader, WatchResponse};
use tenet_proto::mvccpb::Event;
use tenet_proto::mvccpb::event::EventType;

use super::create::Spec;

/// The watch id of responses that belong to no watch, or to all.
pub(super) const NO_WATCH: i64 = -1;

pub(super) fn head(header: ResponseHeader, watch_id: i64) -> WatchResponse {
    WatchResponse {
        header: Some(header),
        watch_id,
        ..WatchResponse::default()
    }
}

pub(super) fn encode(response: &WatchResponse) -> Bytes {
    response.encode_to_vec().into()
}

/// The responses with those events that a watch wants; none if it wants none of them.
pub(super) fn with_events(head: WatchResponse, spec: &Spec, events: Vec<Event>) -> Vec<Bytes> {
    let wanted = |event: &Event| match event.r#type() {
        EventType::Put => !spec.no_put,
        EventType::Delete => !spec.no_delete,
    };
    let mut events: Vec<Event> = events.into_iter().filter(wanted).collect();
    if !spec.prev_kv {
        events.iter_mut().for_each(|event| event.prev_kv = None);
    }
    if events.is_empty() {
        return Vec::new();
    }
    let len_max = limits::REQUEST_BYTES_MAX + limits::GRPC_OVERHEAD_BYTES;
    let mut responses = vec![head.clone()];
    let mut len = 0;
    for event in events {
        let event_len = event.encoded_len();
        let last = responses.last_mut().expect("one at least");
        if spec.fragment && !last.events.is_empty() && len + event_len > len_max {
            last.fragment = true;
            len = 0;
            responses.push(head.clone());
        }
        len += event_len;
        responses
            .last_mut()
            .expect("one at least")
            .events
            .push(event);
    }
    responses.iter().map(encode).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_proto::etcdserverpb::WatchCreateRequest;
    use tenet_proto::mvccpb::KeyValue;

    fn event(kind: EventType, len_bytes: usize) -> Event {
        let kv = KeyValue {
            value: vec![0; len_bytes].into(),
            ..KeyValue::default()
        };
        Event {
            r#type: kind.into(),
            prev_kv: Some(KeyValue::default()),
            kv: Some(kv),
        }
    }

    fn responses(spec: &Spec, events: Vec<Event>) -> Vec<WatchResponse> {
        let encoded = with_events(WatchResponse::default(), spec, events);
        let decoded = encoded.into_iter().map(WatchResponse::decode);
        decoded.collect::<Result<_, _>>().unwrap()
    }

    #[test]
    fn a_watch_gets_only_what_it_wants() {
        let mut spec = Spec::new(&WatchCreateRequest::default()).unwrap();
        spec.no_put = true;
        let events = vec![event(EventType::Put, 1), event(EventType::Delete, 1)];
        let found = responses(&spec, events.clone());
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].events.len(), 1);
        assert_eq!(found[0].events[0].prev_kv, None);
        spec.no_delete = true;
        assert!(responses(&spec, events).is_empty());
    }

    #[test]
    fn large_responses_are_split_if_the_client_takes_fragments() {
        let mut spec = Spec::new(&WatchCreateRequest::default()).unwrap();
        let events = vec![event(EventType::Put, 1 << 20); 5];
        assert_eq!(responses(&spec, events.clone()).len(), 1);
        spec.fragment = true;
        let found = responses(&spec, events);
        assert!(found.len() > 1 && found.iter().all(|part| !part.events.is_empty()));
        let flags: Vec<bool> = found.iter().map(|part| part.fragment).collect();
        assert_eq!(flags.iter().filter(|more| !**more).count(), 1);
        assert!(!flags.last().unwrap());
        let count: usize = found.iter().map(|part| part.events.len()).sum();
        assert_eq!(count, 5);
    }
}
