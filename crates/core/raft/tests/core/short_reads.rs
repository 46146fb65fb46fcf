//! Tests reads for which the follower that asks counts for the quorum.

use crate::native::{message, raft, settle};
use bytes::Bytes;
use tenet_base::MemberId;
use tenet_proto::raftpb::{
    ConfChangeSingle, ConfChangeType, ConfChangeV2, Entry, Message, MessageType,
};
use tenet_raft::{MemoryLog, Raft};

/// Member 1 as the leader of term 2. The last member has not responded to it.
fn leader(members: u64, has_committed: bool) -> Raft<MemoryLog> {
    let mut raft = raft(1, members).with_short_reads();
    raft.campaign();
    settle(&mut raft);
    let acks = has_committed.then_some(MessageType::AppResp);
    for kind in [MessageType::VoteResp].into_iter().chain(acks) {
        for from in 2..members {
            let index = members + 1;
            step(
                &mut raft,
                Message {
                    from,
                    index,
                    ..message(kind, 2)
                },
            );
        }
    }
    raft
}

/// Returns the types of the messages that are sent.
fn step(raft: &mut Raft<MemoryLog>, message: Message) -> Vec<MessageType> {
    raft.step(message).unwrap();
    settle(raft).iter().filter_map(Message::kind).collect()
}

fn of_read(kind: MessageType, term: u64) -> Message {
    Message {
        entries: vec![Entry::default()],
        ..message(kind, term)
    }
}

fn responds_at_once(mut leader: Raft<MemoryLog>) -> bool {
    step(&mut leader, of_read(MessageType::ReadIndex, 0)).contains(&MessageType::ReadIndexResp)
}

#[test]
fn no_heartbeat_is_needed_only_if_the_two_are_a_quorum_and_the_term_has_a_commit() {
    assert!(responds_at_once(leader(3, true)));
    assert!(!responds_at_once(leader(3, false)));
    assert!(!responds_at_once(leader(4, true)));
    let mut alone = leader(3, true);
    alone.read_index(Bytes::new());
    assert!(alone.take_output().read_states.is_empty());
}

#[test]
fn only_voters_count_and_both_halves_of_a_joint_configuration() {
    use ConfChangeType::{AddLearnerNode, AddNode, RemoveNode};
    let cases: [(u64, &[_]); 4] = [
        (3, &[(AddLearnerNode, 2)]),
        (3, &[(RemoveNode, 1)]),
        (3, &[(AddNode, 4), (AddNode, 5)]),
        (5, &[(RemoveNode, 4), (RemoveNode, 5)]),
    ];
    for (members, changes) in cases {
        let single = |&(kind, node_id): &(ConfChangeType, u64)| ConfChangeSingle {
            change_type: kind as i32,
            node_id,
        };
        let change = ConfChangeV2 {
            changes: changes.iter().map(single).collect(),
            ..ConfChangeV2::default()
        };
        let mut leader = leader(members, true);
        leader.apply_conf_change(&change).unwrap();
        assert_eq!(leader.leader(), MemberId(1));
        assert!(!responds_at_once(leader), "{changes:?}");
    }
}

#[test]
fn a_follower_that_has_left_the_term_ignores_the_response() {
    for (term, reads) in [(2, 1), (3, 0)] {
        let mut follower = raft(1, 3);
        step(&mut follower, message(MessageType::Heartbeat, term));
        follower
            .step(of_read(MessageType::ReadIndexResp, 2))
            .unwrap();
        assert_eq!(follower.take_output().read_states.len(), reads);
    }
}

#[test]
fn a_probe_is_repeated_once_in_a_tick_however_many_reads_there_are() {
    let mut leader = leader(3, true);
    let echo = || Message {
        from: 3,
        ..message(MessageType::HeartbeatResp, 2)
    };
    for _ in 0..2 {
        assert_eq!(step(&mut leader, echo()), [MessageType::App]);
        assert_eq!(step(&mut leader, echo()), []);
        leader.tick();
        settle(&mut leader);
    }
}
