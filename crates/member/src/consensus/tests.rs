//! Tests of the entries that a leader keeps for a learner, whose messages the test writes.

use super::*;
use tenet_base::Term;
use tenet_proto::raftpb::HardState;
use tenet_raft::Config;

const WINDOW: u64 = 10;
const REQUEST_TICKS: u64 = 70;
const LEARNER: MemberId = MemberId(2);

#[derive(Debug)]
struct Nobody;

impl Waiter for Nobody {
    fn complete(self, _: Result<Outcome, ApiError>) {}
}

struct Leader {
    actor: Consensus<Nobody>,
    snapshots: usize,
    notices: Vec<Notice>,
}

impl Leader {
    /// The only voter, which has begun to send a snapshot to its learner.
    fn sending() -> Leader {
        let conf = ConfState {
            voters: vec![1],
            learners: vec![LEARNER.get()],
            ..ConfState::default()
        };
        let start = (Index::ZERO, Term::ZERO);
        let log = MemoryLog::with_state(HardState::default(), conf.clone(), start, Vec::new());
        let raft = Raft::new(Config::new(MemberId(1)), log).unwrap();
        let mut leader = Leader {
            actor: Consensus::new(
                raft,
                conf,
                Arc::default(),
                REQUEST_TICKS,
                start.0,
                WINDOW,
                0,
                true,
            ),
            snapshots: 0,
            notices: Vec::new(),
        };
        leader.run(Input::Tick);
        leader.write(100, 1);
        leader.hear(MessageType::HeartbeatResp, Index::ZERO);
        assert_eq!(leader.snapshots, 1);
        leader
    }

    /// Handles an input, with a log writer and an applier that are done at once.
    fn run(&mut self, input: Input<Nobody>) {
        let mut inputs = vec![input];
        while !inputs.is_empty() {
            let mut out = Outputs::default();
            self.actor.handle(&mut inputs, &mut out);
            self.snapshots += out.snapshots.len();
            self.notices.append(&mut out.notices);
            inputs.extend(out.appends.iter().map(|_| Input::Appended(1)));
            let last = out
                .committed
                .iter()
                .filter_map(|batch| batch.entries.last());
            inputs.extend(last.map(|entry| Input::Applied(entry.index())));
        }
    }

    fn write(&mut self, count: u64, bytes: usize) {
        let data = Bytes::from(vec![1; bytes]);
        (0..count).for_each(|_| self.run(Input::ProposeOwn(data.clone())));
    }

    fn hear(&mut self, kind: MessageType, index: Index) {
        self.run(Input::Peer(Box::new(Message {
            msg_type: kind.into(),
            from: LEARNER.get(),
            to: 1,
            term: self.actor.raft.term().get(),
            index: index.get(),
            ..Message::default()
        })));
    }

    fn kept(&self) -> u64 {
        self.actor.applied.get() + 1 - self.actor.raft.log().first_index().get()
    }
}

#[test]
fn one_snapshot_is_enough_however_long_it_takes() {
    let mut leader = Leader::sending();
    let exported = leader.actor.applied;
    // While it is sent, the learner is too busy to answer.
    for is_installing in [false, true] {
        for _ in 0..2 * REQUEST_TICKS {
            leader.write(1, 1 << 19);
            leader.run(Input::Tick);
            if is_installing {
                leader.hear(MessageType::HeartbeatResp, Index::ZERO);
            }
        }
        leader.run(Input::SnapshotSent {
            to: LEARNER,
            ok: true,
        });
    }
    leader.hear(MessageType::AppResp, exported);
    assert_eq!(leader.snapshots, 1);
    leader.hear(MessageType::AppResp, leader.actor.applied);
    leader.write(100, 1);
    assert!(leader.kept() <= 2 * WINDOW, "it has caught up");
}

#[test]
fn nothing_is_kept_for_a_member_that_is_gone() {
    let mut leader = Leader::sending();
    leader.write(100, 1);
    assert!(leader.kept() > 100);
    leader.run(Input::SnapshotSent {
        to: LEARNER,
        ok: false,
    });
    (0..REQUEST_TICKS).for_each(|_| leader.run(Input::Tick));
    leader.write(1, 1);
    assert!(leader.kept() <= 2 * WINDOW);
}

#[test]
fn what_is_kept_has_a_limit() {
    let mut leader = Leader::sending();
    leader.write((limits::LOG_CATCH_UP_BYTES_MAX >> 20) + 1, 1 << 20);
    assert!(leader.kept() <= 2 * WINDOW);
    assert!(matches!(
        leader.notices.last(),
        Some(Notice::TooFarBehind(LEARNER))
    ));
}
