//! When a flush writes the index.

use super::{config, flushed};
use crate::State;
use bytes::Bytes;
use tenet_base::{Index, Term};
use tenet_proto::etcdserverpb::{InternalRaftRequest, PutRequest};

#[test]
fn few_long_values_make_the_index_due_until_it_is_written() {
    let mut state = State::new(config());
    let put = InternalRaftRequest {
        id: 1,
        put: Some(PutRequest {
            key: Bytes::from_static(b"key"),
            value: vec![7; 1 << 20].into(),
            ..PutRequest::default()
        }),
        ..InternalRaftRequest::default()
    };
    for index in 1..=66 {
        state.apply(Index(index), Term(1), &put).unwrap();
        assert_eq!(state.wants_index(), index == 64, "after {index} puts");
        if state.wants_index() {
            flushed(&mut state);
        }
    }
}
