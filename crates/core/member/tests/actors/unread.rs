//! Tests that the applier reads no value for a response.

use crate::driver::{Driver, UNREAD};
use tenet_proto::etcdserverpb::PutRequest;

#[test]
fn only_the_waiter_of_a_previous_value_is_left_to_read_it() {
    let mut driver = Driver::new();
    driver.settle();
    for (who, prev_kv) in [("new", true), ("swap", true), ("plain", false)] {
        let put = PutRequest {
            key: "k".into(),
            prev_kv,
            ..PutRequest::default()
        };
        driver.propose(who, put);
    }
    driver.settle();
    let expected = ["new", UNREAD, "plain"].map(|who| (who, Ok(())));
    assert_eq!(driver.take_answers(), expected);
}
