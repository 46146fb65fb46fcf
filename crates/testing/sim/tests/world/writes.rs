//! Tests of writes that take more steps than one proposal.

use crate::scene::{new_disk, options};
use tenet_base::world::SplitMix64;
use tenet_member::Write;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{AlarmType, PutRequest};
use tenet_sim::member::{ClientResults, SimMember};

#[test]
fn a_write_over_the_quota_waits_for_a_read_and_then_raises_the_alarm() {
    let (mut disk, mut options, mut rng) = (new_disk(1), options(), SplitMix64::new(1));
    options.limits.quota_bytes = 1_000;
    let answers = ClientResults::default();
    let mut member = SimMember::start(&mut disk, &options, answers.clone()).unwrap();
    member.settle(&mut disk, &mut rng);
    let put = Write::Put(PutRequest {
        key: "k".into(),
        value: vec![0; 2_000].into(),
        ..PutRequest::default()
    });
    assert_eq!(member.write(1, put.clone()), Ok(()), "it waits first");
    member.settle(&mut disk, &mut rng);
    let answer = answers.lock().unwrap().pop().unwrap();
    assert_eq!(
        (answer.request, answer.result.err()),
        (1, Some(ApiError::NoSpace))
    );
    assert!(member.state().has_alarm(AlarmType::Nospace));
    assert_eq!(member.write(2, put), Err(ApiError::NoSpace), "now at once");
}
