//! Tests of three members whose leader is gone, or is only said to be.

use super::tests::{Nobody, options};
use super::*;
use tenet_base::Term;
use tenet_proto::raftpb::HardState;

const TICK_US: u64 = 100_000;

/// Members 1 to 3, on a network and disks that take no time.
struct Three {
    actors: Vec<Consensus<Nobody>>,
    /// The members that neither run nor get messages.
    down: Vec<u64>,
    now_us: u64,
}

impl Three {
    /// A cluster that member 1 leads.
    fn new(pre_vote: bool) -> Three {
        let conf = ConfState {
            voters: vec![1, 2, 3],
            ..ConfState::default()
        };
        let actor = |id| {
            let start = (Index::ZERO, Term::ZERO);
            let log = MemoryLog::with_state(HardState::default(), conf.clone(), start, Vec::new());
            let config = Config {
                pre_vote,
                check_quorum: true,
                ..limited_config(MemberId(id))
            };
            let options = ConsensusOptions {
                pre_vote,
                ..options(10, false)
            };
            let raft = Raft::new(config, log).unwrap();
            Consensus::new(raft, conf.clone(), Arc::default(), start.0, options)
        };
        let mut three = Three {
            actors: (1..=3).map(actor).collect(),
            down: Vec::new(),
            now_us: 0,
        };
        three.run(1, Input::Advance(20));
        three.pass(TICK_US);
        assert_eq!(three.leaders(), [1, 1, 1]);
        three
    }

    /// Handles an input, and all that follows from it.
    fn run(&mut self, id: u64, input: Input<Nobody>) {
        let mut queue = std::collections::VecDeque::from([(id, input)]);
        while let Some((id, input)) = queue.pop_front() {
            if self.down.contains(&id) {
                continue;
            }
            let (mut inputs, mut out) = (vec![Input::Time(self.now_us), input], Outputs::default());
            self.actors[id as usize - 1].handle(&mut inputs, &mut out);
            queue.extend(out.appends.iter().map(|_| (id, Input::Appended(1))));
            let last = out
                .committed
                .iter()
                .filter_map(|batch| batch.entries.last());
            queue.extend(last.map(|entry| (id, Input::Applied(entry.index()))));
            let messages = out.messages.into_iter();
            queue.extend(messages.map(|message| (message.to, Input::Peer(Box::new(message)))));
        }
    }

    fn pass(&mut self, us: u64) {
        for _ in 0..us / 1_000 {
            self.now_us += 1_000;
            for id in 1..=3 {
                match self.now_us % TICK_US {
                    0 => self.run(id, Input::Tick),
                    _ => self.run(id, Input::Time(self.now_us)),
                }
            }
        }
    }

    fn tell_gone(&mut self, ids: &[u64]) {
        for id in ids {
            self.run(*id, Input::Gone(MemberId(1)));
        }
    }

    fn leaders(&self) -> Vec<u64> {
        let leaders = self.actors.iter().map(|actor| actor.raft.leader().get());
        leaders.collect()
    }

    fn term(&self) -> Term {
        let terms = self.actors.iter().map(|actor| actor.raft.term());
        terms.max().unwrap()
    }
}

#[test]
fn the_first_follower_takes_over_at_once_in_the_next_term() {
    let mut three = Three::new(true);
    let term = three.term();
    three.down = vec![1];
    three.tell_gone(&[3, 2]);
    three.pass(TICK_US / 10);
    assert_eq!(three.leaders()[1..], [2, 2]);
    assert_eq!(three.term(), term.next());
}

#[test]
fn the_second_takes_over_if_its_log_is_longer() {
    let mut three = Three::new(true);
    three.down = vec![2];
    three.run(1, Input::ProposeOwn(Bytes::from_static(b"entry")));
    three.down = vec![1];
    three.tell_gone(&[2, 3]);
    three.pass(TICK_US / 2);
    assert_eq!(three.leaders()[1..], [3, 3]);
}

#[test]
fn a_follower_that_notices_late_delays_the_election_by_no_more() {
    let mut three = Three::new(true);
    three.down = vec![1];
    three.tell_gone(&[2]);
    three.pass(TICK_US / 2);
    assert_eq!(three.leaders()[1..], [0, 1]);
    three.tell_gone(&[3]);
    three.pass(TICK_US / 2);
    assert!(matches!(three.leaders()[1..], [2, 2] | [3, 3]));
}

#[test]
fn a_leader_that_lives_is_not_deposed() {
    for pre_vote in [true, false] {
        let mut three = Three::new(pre_vote);
        let term = three.term();
        for id in [2, 3].repeat(10) {
            three.tell_gone(&[id]);
            three.pass(2 * TICK_US);
        }
        assert_eq!((three.leaders(), three.term()), (vec![1, 1, 1], term));
    }
}

#[test]
fn a_silent_leader_takes_the_election_timeout() {
    let mut three = Three::new(true);
    three.down = vec![1];
    three.pass(8 * TICK_US);
    assert_eq!(three.leaders(), [1, 1, 1]);
    three.pass(40 * TICK_US);
    assert!(matches!(three.leaders()[1..], [2, 2] | [3, 3]));
}
