//! Tests of automatic compaction on a member whose applier is busy.

use crate::scene::{new_disk, options};
use tenet_base::world::SplitMix64;
use tenet_member::{Options, Retention, Write};
use tenet_proto::etcdserverpb::{CompactionRequest, PutRequest};
use tenet_sim::member::{ClientResults, SimMember};

/// The applier gets seven ticks at once. Returns the number of compactions that were due, and that of
/// revisions that are left. The request for a compaction is lost if `is_lost`.
fn run(seconds: u64, period_ms: u64, is_lost: impl Fn(u64) -> bool) -> (u64, i64) {
    let options = Options {
        auto_compaction: Some(Retention::PeriodMs(period_ms)),
        ..options()
    };
    let (mut disk, mut rng) = (new_disk(1), SplitMix64::new(1));
    let mut member = SimMember::start(&mut disk, &options, ClientResults::default()).unwrap();
    member.settle(&mut disk, &mut rng);
    let mut due = 0;
    for round in 0..seconds * 10 / 7 {
        let put = PutRequest {
            key: "k".into(),
            ..PutRequest::default()
        };
        member.write(round, Write::Put(put)).unwrap();
        (0..7).for_each(|_| member.tick());
        member.settle(&mut disk, &mut rng);
        let Some(revision) = member.take_due_compaction() else {
            continue;
        };
        due += 1;
        if !is_lost(due) {
            let compaction = CompactionRequest {
                revision: revision.get(),
                physical: false,
            };
            member.write(round, Write::Compact(compaction)).unwrap();
            member.settle(&mut disk, &mut rng);
        }
    }
    let view = member.state().views().load();
    let compacted = view.compact_revision().unwrap_or_default();
    (due, view.revision().get() - compacted.get())
}

#[test]
fn a_busy_applier_drops_no_compaction() {
    let (due, left) = run(30, 1_000, |_| false);
    assert!(due >= 27 && left <= 5, "{due} {left}");
}

#[test]
fn a_compaction_that_is_lost_does_not_wait_for_the_next_period() {
    let lossless = run(140, 60_000, |_| false);
    let (due, left) = run(140, 60_000, |number| number == 2);
    assert_eq!((due - 1, left), lossless);
}
