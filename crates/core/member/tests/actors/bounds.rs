//! Tests that what a member keeps in memory has an end.

use crate::driver::Driver;
use tenet_base::Index;
use tenet_member::ApplyInput;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::PutRequest;

#[test]
fn a_sole_member_keeps_few_large_entries() {
    let mut member = Driver::new();
    member.settle();
    let put = PutRequest {
        key: "k".into(),
        value: vec![7; 1 << 20].into(),
        ..PutRequest::default()
    };
    for _ in 0..40 {
        member.propose("writer", put.clone());
        member.settle();
    }
    assert_eq!(member.take_answers(), [("writer", Ok(())); 40]);
    assert!(member.log_bytes() < 10 << 20, "{}", member.log_bytes());
}

#[test]
fn a_read_of_an_index_that_is_never_applied_times_out() {
    let mut member = Driver::new();
    member.settle();
    let read = member.confirmed_read("reader", Index(1_000));
    member.apply(vec![ApplyInput::Time(500), read, ApplyInput::Time(7_499)]);
    assert_eq!(member.take_answers(), []);
    member.apply(vec![ApplyInput::Time(7_500)]);
    assert_eq!(member.take_answers(), [("reader", Err(ApiError::Timeout))]);
}
