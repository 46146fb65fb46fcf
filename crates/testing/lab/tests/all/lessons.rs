//! Tests that the lessons of the page show what they teach.

use super::*;
use tenet_lab::{Condition, DiskState, Role};

#[test]
fn first_election() {
    let mut fresh = session(3, 3_000, &[]);
    fresh.start = Start::Fresh;
    let trace = run(fresh);
    let start = Moment::start_of(&trace);
    assert_eq!(start.leader(), None);
    let end = Moment::end_of(&trace);
    end.check();
    let leader = end.leader().expect("somebody leads");
    assert!(end.nodes.values().all(|node| node.vitals.leader == leader));
}

#[test]
fn a_write_reaches_a_quorum() {
    let (trace, end) = end_of(3, 1_000, &[(100, write(2, "x", "2"))]);
    assert_eq!(end.client(1), (Outcome::Done, "written"));
    assert!(
        (1..=3).all(|node| end.kv(node, "x") == Some("2")),
        "{}",
        lines(&trace)
    );
    let commit = trace.events.iter().find(|event| event.kind == "commit");
    let why = commit.and_then(|event| event.why.as_deref());
    assert!(
        why.is_some_and(|why| why.contains("2 of 3 voters")),
        "{}",
        lines(&trace)
    );
}

#[test]
fn losing_a_follower() {
    let crash = Action::Crash { node: 3 };
    let (_, end) = end_of(3, 1_000, &[(0, crash), (100, write(1, "x", "2"))]);
    assert_eq!(end.client(1).0, Outcome::Done);
    assert_eq!(
        end.kv(3, "x"),
        None,
        "what it had applied since its state was durable is gone"
    );
    assert_eq!(end.nodes[&3].vitals.state, Condition::Down);
}

#[test]
fn losing_the_leader() {
    let actions = [
        (0, Action::Crash { node: 1 }),
        (3_000, write(2, "x", "2")),
        (4_000, Action::Restart { node: 1 }),
    ];
    let (trace, end) = end_of(3, 5_000, &actions);
    let leader = end.leader().expect("somebody leads");
    assert_ne!(leader, 1);
    assert_eq!(end.client(1).0, Outcome::Done, "{}", lines(&trace));
    assert_eq!(end.kv(1, "x"), Some("2"));
    assert_eq!(end.nodes[&1].vitals.role, Role::Follower);
}

#[test]
fn the_split_brain_that_does_not_happen() {
    let apart = [
        (0, partition(&[&[1], &[2, 3]])),
        (50, write(1, "x", "old side")),
        (4_000, write(2, "x", "new side")),
    ];
    let (trace, split) = end_of(3, 5_500, &apart);
    assert_eq!(
        split.client(1),
        (Outcome::Unknown, "timed out"),
        "{}",
        lines(&trace)
    );
    assert_eq!(split.client(2).0, Outcome::Done);
    assert_ne!(
        split.nodes[&1].vitals.role,
        Role::Leader,
        "it has stepped down"
    );
    assert_eq!(split.kv(1, "x"), Some("1"));
    let mut healed = apart.to_vec();
    healed.push((6_000, Action::Heal));
    let (trace, end) = end_of(3, 7_000, &healed);
    assert_eq!(end.kv(1, "x"), Some("new side"));
    assert!(
        trace.events.iter().any(|event| event.kind == "overwrite"),
        "{}",
        lines(&trace)
    );
}

#[test]
fn four_members_are_no_better_than_three() {
    let actions = [
        (0, partition(&[&[1, 2], &[3, 4]])),
        (3_000, write(1, "x", "2")),
        (3_000, write(4, "x", "3")),
    ];
    let (trace, end) = end_of(4, 9_000, &actions);
    assert_eq!(end.leader(), None, "{}", lines(&trace));
    assert_eq!(end.client(1), (Outcome::Refused, "timed out"));
    assert_eq!(end.client(2), (Outcome::Refused, "timed out"));
}

#[test]
fn a_slow_disk_of_a_leader_does_not_slow_writes() {
    let slow = Action::Disk {
        node: 1,
        state: DiskState::Slow,
    };
    let (trace, end) = end_of(3, 1_000, &[(0, slow), (100, write(1, "x", "2"))]);
    let client = &end.clients[&1];
    assert_eq!(client.state, Outcome::Done, "{}", lines(&trace));
    // The disk of the leader needs at least 250 ms, and a member applies only durable entries.
    assert!(end.nodes[&2].vitals.commit >= end.nodes[&1].vitals.synced);
    let committed = trace.events.iter().find(|event| event.kind == "commit");
    assert!(
        committed.is_some_and(|event| event.at_us < 250_000),
        "{}",
        lines(&trace)
    );
}

#[test]
fn a_leader_whose_disk_hangs_hands_over() {
    let hung = Action::Disk {
        node: 1,
        state: DiskState::Hung,
    };
    let (trace, end) = end_of(3, 4_000, &[(0, hung), (100, write(1, "x", "2"))]);
    let leader = end.leader().expect("somebody leads");
    assert_ne!(leader, 1, "{}", lines(&trace));
    assert!(
        trace
            .events
            .iter()
            .any(|event| event.text.contains("offers leadership"))
    );
    assert_eq!(end.kv(leader, "x"), Some("2"));
}

#[test]
fn catching_up_by_a_snapshot() {
    let mut actions = vec![(0, Action::Crash { node: 3 })];
    actions.extend((1..=5).map(|n| (n * 100, write(1, "x", &n.to_string()))));
    actions.push((1_000, Action::Compact { node: 1 }));
    actions.push((1_100, Action::Restart { node: 3 }));
    let (trace, end) = end_of(3, 2_500, &actions);
    assert_eq!(end.kv(3, "x"), Some("5"), "{}", lines(&trace));
    let node = &end.nodes[&3].vitals;
    assert!(node.first > 1 && node.snapshot.index == node.first - 1);
    assert!(
        trace
            .events
            .iter()
            .any(|e| e.kind == "snapshot" && e.node == Some(3))
    );
}

#[test]
fn a_stale_read_and_a_linearizable_one() {
    let actions = [
        (0, partition(&[&[1], &[2, 3]])),
        (3_000, write(2, "x", "2")),
        (4_000, read(1, "x", false)),
        (4_000, read(1, "x", true)),
        (4_000, read(3, "x", true)),
    ];
    let (trace, end) = end_of(3, 10_000, &actions);
    assert_eq!(end.client(2), (Outcome::Done, "1"), "{}", lines(&trace));
    assert!(end.clients[&2].stale);
    assert_eq!(end.client(3), (Outcome::Refused, "timed out"));
    assert_eq!(end.client(4), (Outcome::Done, "2"));
}
